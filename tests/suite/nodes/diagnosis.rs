//! The diagnosis names what is wrong with a node, and remembers it.

use crate::*;

/// Long enough for every fault that ends by itself.
const LONG: Duration = ms(12_000);

/// The diagnoses of three nodes, as their programs keep them.
#[derive(Default)]
struct Diagnoses([Diagnosis; 3]);

impl Diagnoses {
    /// Lets each node that is on look at itself twice a second, for a long time.
    fn watch(&mut self, cluster: &Nodes) -> &mut Self {
        for _ in 0..LONG.0 / 500_000 {
            sleep(ms(500));
            cluster.iter().filter(|node| !node.is_off()).for_each(|node| _ = self.of(node));
        }
        self
    }

    fn of(&mut self, node: Member) -> Health {
        node.health(&mut self.0[node.number])
    }
}

fn with_lease(config: &mut Config) {
    config.lease_drift = Some(1000);
}

fn trouble(cause: Cause, nodes: &[Member]) -> Trouble {
    Trouble { cause, nodes: set(nodes) }
}

#[test]
fn a_healthy_cluster_has_no_fault_and_remembers_none_of_its_start() {
    on_both_front_ends(|| {
        let (cluster, mut diagnoses) = (Setup::tuned(with_lease).start(), Diagnoses::default());
        diagnoses.watch(&cluster);
        cluster.leader().commit_numbers(0..20);
        diagnoses.watch(&cluster);
        for node in cluster.iter() {
            let health = diagnoses.of(node);
            assert_eq!((health.present, health.last, health.missing), (Trouble::NONE, Trouble::NONE, NodeSet::EMPTY));
            assert_eq!((health.id, health.role, health.holds_lease), (node.id, node.status().role, node.leads()));
            assert!(health.is_fit && health.uses_lease && !health.lasts);
        }
    });
}

#[test]
fn a_fault_counts_once_it_has_lasted_and_is_remembered_when_it_is_over() {
    on_both_front_ends(|| {
        let ((cluster, [leader, loose, _]), mut diagnoses) = (elect(), Diagnoses::default());
        let missing = trouble(Cause::MISSING_MEMBERS, &[loose]);
        for count in 1..=3 {
            diagnoses.watch(&cluster);
            loose.isolate();
            sleep(ms(1500));
            let early = diagnoses.of(leader);
            assert_eq!((early.present, early.lasts, early.count), (missing, false, count - 1));
            let late = diagnoses.watch(&cluster).of(leader);
            assert_eq!((late.present, late.lasts, late.missing), (missing, true, missing.nodes));
            cluster.links.heal();
            let after = diagnoses.watch(&cluster).of(leader);
            assert_eq!((after.present, after.last, after.count), (Trouble::NONE, missing, count));
        }
    });
}

#[test]
fn elections_are_counted_also_if_nobody_has_looked_meanwhile() {
    on_both_front_ends(|| {
        let ((cluster, [first, second, bystander]), mut diagnoses) = (elect(), Diagnoses::default());
        diagnoses.watch(&cluster);
        for (from, to) in [(first, second), (second, first), (first, second)] {
            from.hand_over(to);
            sleep(LONG);
        }
        let health = diagnoses.of(bystander);
        assert_eq!((health.present, health.last.cause, health.count), (Trouble::NONE, Cause::ELECTIONS, 3));
    });
}

/// The active node is cut off for so short a time that it sees the next leader soon after its loss.
#[test]
fn a_lost_lease_is_not_forgotten_for_the_election_that_follows_from_it() {
    on_both_front_ends(|| {
        let ((cluster, [active, ..]), mut diagnoses) = (Setup::tuned(with_lease).elect(), Diagnoses::default());
        let term = active.status().term;
        diagnoses.watch(&cluster);
        active.isolate();
        sleep(ms(2500));
        assert_eq!(diagnoses.of(active).last.cause, Cause::LOST_LEASE);
        cluster.links.heal();
        let health = diagnoses.watch(&cluster).of(active);
        assert!(active.status().term > term);
        assert_eq!((health.last.cause, health.count), (Cause::LOST_LEASE, 1));
    });
}

/// Nobody must wait for that, or a cluster could not get the lease node by node.
#[test]
fn the_leader_names_a_follower_without_a_drift_but_does_not_wait_for_it() {
    on_both_front_ends(|| {
        let ((cluster, [leader, odd, _]), mut diagnoses) = (Setup::tuned(with_lease).elect(), Diagnoses::default());
        odd.install(|config| config.lease_drift = None);
        let health = diagnoses.watch(&cluster).of(leader);
        assert_eq!((health.present, health.lasts), (trouble(Cause::NO_PROMISE, &[odd]), true));
        assert_eq!(leader.waits_for(), None);
        assert!(!diagnoses.of(odd).uses_lease);
    });
}

#[test]
fn a_node_that_reports_its_fitness_without_a_lease_names_itself() {
    on_both_front_ends(|| {
        let ((cluster, [leader, other, _]), mut diagnoses) = (Setup::new().elect(), Diagnoses::default());
        leader.set_fit_until(now() + ms(60_000));
        assert_eq!(diagnoses.watch(&cluster).of(leader).present, trouble(Cause::NO_PROMISE, &[leader]));
        assert_eq!(diagnoses.of(other).present.cause, Cause::NONE);
    });
}

#[test]
fn a_node_with_another_cluster_id_is_named_until_it_is_corrected() {
    on_both_front_ends(|| {
        let ((cluster, [leader, odd, _]), mut diagnoses) = (elect(), Diagnoses::default());
        odd.erase();
        odd.install(|config| config.cluster = ClusterId(4711));
        assert_eq!(diagnoses.watch(&cluster).of(leader).present, trouble(Cause::OTHER_SETTINGS, &[odd]));
        odd.erase();
        odd.install(|config| config.cluster = CLUSTER);
        assert_eq!(diagnoses.watch(&cluster).of(leader).present, Trouble::NONE);
        odd.kill();
        assert_eq!(diagnoses.watch(&cluster).of(leader).present, trouble(Cause::MISSING_MEMBERS, &[odd]));
    });
}

#[test]
fn a_board_with_the_log_of_another_machine_is_told_so_and_so_is_the_leader() {
    on_both_front_ends(|| {
        let ((cluster, [used, others @ ..]), mut diagnoses) = (elect(), Diagnoses::default());
        used.commit_numbers(0..5);
        let other_machine = used.store.image();
        cluster.iter().for_each(|node| node.kill());
        cluster.iter().for_each(|node| node.replace());
        sleep(LONG);
        used.kill();
        used.store.set_image(&other_machine);
        used.reboot();
        diagnoses.watch(&cluster);
        let leader = cluster.leader_among(&others);
        assert_eq!(diagnoses.of(leader).present, trouble(Cause::OTHER_LOG, &[used]));
        assert_eq!(used.waits_for(), Some(Wait::OtherCluster { nodes: set(&[leader]) }));
        used.replace();
        assert_eq!(diagnoses.watch(&cluster).of(leader).present, Trouble::NONE);
    });
}

#[test]
fn a_node_that_has_stopped_still_tells_why() {
    on_both_front_ends(|| {
        let (_, [leader, broken, _]) = elect();
        halt(broken, leader);
        let health = broken.health(&mut Diagnosis::new());
        assert_eq!((health.role, health.present.cause, health.is_fit), (Role::Halted, Cause::FLASH_FAILED, false));
    });
}

#[test]
fn the_guide_has_each_cause_with_its_remedy() {
    let rows = Cause::ALL.iter().map(|&(cause, name)| {
        let sentence = Trouble::own(cause).to_string().replacen("other nodes", "*nodes*", 1);
        let (what, remedy) = sentence.split_once(": ").unwrap_or((&sentence, ""));
        format!("| {} | `{name}` | {what} | {remedy} |\n", cause.0).replace("|  |", "| |")
    });
    assert_published(include_str!("../../../drivers/guide/diagnostics.md"), &rows.collect::<String>());
}

#[test]
fn health_frames_have_the_documented_bytes() {
    let leader = Health {
        id: node_id(1),
        role: Role::Leader,
        is_fit: true,
        holds_lease: true,
        uses_lease: true,
        missing: NodeSet::EMPTY,
        present: Trouble::NONE,
        lasts: false,
        last: Trouble::NONE,
        count: 0,
        frame: 256,
    };
    let missing = NodeSet::from_bits(0b110);
    let [present, last] = [missing, NodeSet::from_bits(0b10)].map(|nodes| Trouble { cause: Cause::NO_LEADER, nodes });
    let alone = Health { id: node_id(0), role: Role::PreCandidate, is_fit: false, holds_lease: false, ..leader };
    let alone = Health { missing, present, lasts: true, last, count: 3, ..alone };
    for (end_of_title, health) in [("no trouble", leader), ("in a row", alone)] {
        let bytes = health.encode().map(|byte| format!("{byte:02x}")).join(" ");
        assert_published(include_str!("../../../drivers/LINKS.md"), &format!("{end_of_title}\n{bytes}\n```"));
        assert_eq!(Health::decode(&health.encode()), Some(health));
    }
}

#[test]
fn only_the_known_version_and_roles_are_read_and_they_keep_all_bits() {
    let mut random = Random::new(1);
    for head in 0..=u8::MAX {
        let data = [vec![head], random.bytes(7)].concat();
        let is_known = head >> 6 == 1 && head >> 3 & 7 <= 4;
        assert_eq!(Health::decode(&data).map(|health| health.encode().to_vec()), is_known.then(|| data.clone()));
        assert_eq!(Health::decode(&data[..7]), None);
    }
}
