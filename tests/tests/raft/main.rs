//! The protocol: clusters of cores that a test drives step by step.
//! [`quoring_tests::script`] lists the commands of `play`.

mod accidents;
mod capacity_limits;
mod catch_up;
mod elections;
mod exploration;
mod fair_admission;
mod fitness;
mod forged_messages;
mod formats;
mod forwarding;
mod full_log;
mod generations;
mod handover;
mod lost_log;
mod members;
mod members_recovery;
mod output_lease;
mod pair_commit;
mod random_traces;
mod reads;
mod recovery;
mod replication;
mod replicator_tasks;
mod rules;
mod scenarios;
mod sealed_links;
mod sealed_rig;
mod snapshots;
mod stored_commit;
mod timeout_change;
mod traffic;
mod transfers;
mod two_drivers;
mod wire;
mod witness;
