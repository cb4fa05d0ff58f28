//! Tests of the Raft checkers: each accepts correct behavior, and detects violations.

use quoring_core::wire::{AppendResponse, Envelope, VoteRequest, VoteResponse, WitnessRequest};
use quoring_core::{Fingerprint, Generations, LogIndex, NodeSet, Role, Term, WitnessRecord, WitnessVote};
use quoring_ring::{DEFAULT_CRC32C, Position};

use super::*;
use crate::sim::node::encode_record;
use crate::sim::world::CLUSTER;

fn command(term: u32, text: &str) -> EntryDigest {
    EntryDigest::new(term, Kind::Command, text.as_bytes())
}

fn configuration(voters: u8) -> EntryDigest {
    EntryDigest::new(1, Kind::Configuration, &[1, 0, 0, 0, voters, 0, 0, 0])
}

fn snapshot(index: u64, term: u32) -> Snapshot {
    let last = EntryId { term: Term(term), index: LogIndex(index) };
    Snapshot { last, length: 0, checksum: 0, bootstrap_id: std::num::NonZeroU32::MIN, members: Members::default() }
}

/// Returns the logs of voters, given the terms of their entries. All commands are `x`.
fn logs(nodes: &[&[u32]]) -> DurableLogs {
    let mut logs = DurableLogs::new(nodes.len(), nodes.len());
    for (node, terms) in nodes.iter().enumerate() {
        logs.append_vote(node, 0, VOTER, 0);
        (1..).zip(*terms).for_each(|(index, &term)| logs.append_entry(node, index, command(term, "x")).unwrap());
    }
    logs
}

/// Returns the status of a follower among three voters.
fn follower(term: u32, [last, committed, applied, durable]: [u64; 4]) -> Status {
    Status {
        id: id_of(0),
        role: Role::Follower,
        term: Term(term),
        leader: None,
        members: Members::voters(NodeSet::first(3)),
        last: LogIndex(last),
        committed: LogIndex(committed),
        applied: LogIndex(applied),
        durable: LogIndex(durable),
        snapshot: LogIndex::ZERO,
        start: LogIndex::ZERO,
        accepted: Position::new(8),
        flushed: Position::new(8),
        is_recovering: false,
        unanswered: NodeSet::EMPTY,
        recovering: NodeSet::EMPTY,
    }
}

fn leader(term: u32, indices: [u64; 4]) -> Status {
    Status { role: Role::Leader, ..follower(term, indices) }
}

/// Lets node 0 consider entry `index` committed in this term.
fn committed(logs: &DurableLogs, term: u32, index: u64) -> Result<CommitChecker, String> {
    let mut commit = CommitChecker::default();
    commit.check_status(0, &follower(term, [index, index, 0, index]), logs).map(|()| commit)
}

/// Checks a message from one node to another in a term.
fn send((from, to, term): (usize, usize, u32), message: Message<'_>, check: impl FnOnce(&[u8]) -> CheckResult) -> bool {
    let envelope = Envelope { cluster: CLUSTER, bootstrap_id: 1, node: id_of(from), instance: 0, crc: DEFAULT_CRC32C };
    let mut bytes = [0; 256];
    let length = envelope.encode(id_of(to), Term(term), &message, &mut bytes).unwrap();
    check(&bytes[..length]).is_ok()
}

fn vote_response(term: u32, granted: bool) -> Message<'static> {
    Message::VoteResponse(VoteResponse { term: Term(term), granted })
}

#[test]
fn a_term_has_one_leader_with_the_votes_of_a_quorum() {
    let mut election = ElectionChecker::default();
    for (voter, term) in [(0, 1), (1, 1), (0, 2), (4, 2), (0, 3)] {
        election.check_vote((voter, 0), term, 0x80).unwrap();
    }
    let mut leads =
        |node, term, witness| election.check_status(node, &leader(term, [0; 4]), witness, Generations::default).is_ok();
    assert!(leads(0, 1, None) && leads(0, 1, None) && leads(0, 3, Some(id_of(2))));
    assert!(!leads(0, 2, None), "node 4 is no voter");
    assert!(!leads(1, 1, None), "another leader");
    assert_eq!(election.count(), 3);
}

#[test]
fn a_node_votes_once_in_a_term_unless_the_candidate_has_lost_its_medium() {
    let mut election = ElectionChecker::default();
    for (node, term, flags) in [(0, 1, 0), (0, 1, 0x81), (0, 1, 0x81), (0, 2, 0x80), (1, 5, 0x82), (1, 6, 0x82)] {
        election.check_vote((node, 0), term, flags).unwrap();
    }
    assert!(election.check_vote((0, 0), 2, 0x81).is_err());
    election.check_leader(2, 5).unwrap();
    election.on_medium_replaced(2);
    assert!(election.check_vote((1, 0), 5, 0x80).is_err() && election.check_vote((1, 0), 6, 0x80).is_ok());
    // A node that recovers gives its vote to itself. That does not count, and it has no other.
    election.check_vote((2, 0), 7, 0x81).unwrap();
    election.recovered_in.insert(2, 7);
    assert!(election.check_vote((2, 0), 7, 0x82).is_ok() && election.check_vote((2, 0), 7, 0x80).is_err());
}

/// Node 1 votes for node 0. Its next board recovers in the same term, is removed, and returns after
/// a third one has recovered (seed 93019910).
#[test]
fn the_vote_that_a_board_has_spent_in_its_recovery_does_not_count_when_it_returns() {
    let mut checkers = Checkers::new(3, 0, 0, None);
    checkers.election.check_vote((1, 0), 7, 0x80).unwrap();
    checkers.logs.append_vote(1, 7, VOTER | 0x81, 0);
    checkers.election.recovered_in.insert(1, 7);
    let board = checkers.seated_board(1).unwrap();
    checkers.election.recovered_in.insert(1, 8);
    checkers.on_board_returned(1, board);
    assert_eq!(checkers.election.check_vote((1, 0), 7, 0x81), Ok(()));
    assert!(checkers.election.check_vote((1, 0), 7, 0x82).is_err());
}

/// Node 1 writes its vote again with each new incarnation (seed 94056775).
#[test]
fn a_vote_for_a_lost_candidate_counts_only_if_that_node_campaigns_again() {
    for campaigns_again in [false, true] {
        let mut election = ElectionChecker::default();
        election.check_vote((0, 0), 8, 0x80).unwrap();
        election.on_medium_replaced(0);
        election.check_vote((1, 0), 8, 0x80).unwrap();
        if campaigns_again {
            election.check_vote((0, 0), 8, 0x80).unwrap();
        }
        assert_eq!(election.check_vote((1, 0), 8, 0x82).is_err(), campaigns_again);
    }
}

#[test]
fn only_the_votes_of_the_generations_in_the_leaders_log_count() {
    let mut election = ElectionChecker::default();
    for (voter, term) in [((0, 0), 1), ((1, 0), 1), ((0, 0), 2), ((1, 1), 2)] {
        election.check_vote(voter, term, 0x80).unwrap();
    }
    let generations = || Generations::from_bytes(&[0, 1]).unwrap();
    assert!(election.check_status(0, &leader(1, [0; 4]), None, generations).is_err());
    assert!(election.check_status(0, &leader(2, [0; 4]), None, generations).is_ok());
}

#[test]
fn logs_with_a_common_entry_are_equal_up_to_it() {
    let mut logs = logs(&[&[1, 1, 2], &[1, 1, 3], &[1, 4], &[1, 5], &[1]]);
    let mut append = |node, index, term, text| logs.append_entry(node, index, command(term, text)).is_ok();
    assert!(append(2, 2, 1, "x") && append(2, 3, 3, "x"));
    assert!(!append(2, 5, 3, "x"), "a gap");
    assert!(!append(4, 2, 1, "y"), "another command");
    assert!(!append(3, 3, 3, "x"), "after another log");
}

#[test]
fn a_reset_log_continues_after_an_entry_that_existed() {
    let mut logs = logs(&[&[1, 1, 2], &[1]]);
    logs.reset(1, 3, 2).unwrap();
    assert_eq!((logs[1].last(), logs[1].start, logs[1].get(1)), (3, 3, None));
    assert_eq!([4, 3].map(|index| logs.append_entry(1, index, command(2, "x")).is_ok()), [true, false]);
    assert!(logs.reset(1, 3, 7).is_err());
}

#[test]
fn a_lost_log_counts_until_the_node_has_recovered_or_has_all_its_entries_again() {
    let mut logs = logs(&[&[1, 1], &[1]]);
    let counted = |logs: &DurableLogs| logs.counted().map(|(_, log)| log.last()).collect::<Vec<_>>();
    let older = logs[1].clone();
    logs.on_medium_replaced(0, older);
    for (index, is_lost) in [(1, true), (2, false)] {
        logs.append_entry(0, index, command(1, "x")).unwrap();
        assert_eq!(logs.lost_log(0).is_some(), is_lost);
    }
    for _ in 0..2 {
        logs.on_medium_replaced(0, DurableLog::default());
        logs.append_entry(0, 1, command(1, "x")).unwrap();
        assert_eq!((counted(&logs), logs[0].last()), (vec![2, 1], 1));
    }
    assert!(logs.ends_recovery(0, VOTER) && !logs.ends_recovery(0, 0) && !logs.ends_recovery(1, VOTER));
    logs.append_vote(0, 1, VOTER | 0x80, 0);
    assert_eq!((counted(&logs), logs.lost_log(0).is_none()), (vec![1, 1], true));
}

#[test]
fn an_entry_is_committed_only_when_a_quorum_holds_it() {
    assert!(committed(&logs(&[&[1], &[2], &[3]]), 3, 1).is_err(), "different entries");
    let mut logs = logs(&[&[1, 1, 2], &[1, 1], &[]]);
    let commit = committed(&logs, 2, 2).unwrap();
    assert_eq!((commit.last(), commit.last_before(2), commit.last_before(3)), (2, 0, 2));
    let acknowledges = |(index, term)| commit.check_acknowledged(index, term).is_ok();
    assert_eq!([(1, Some(1)), (1, None), (1, Some(2)), (3, Some(2))].map(acknowledges), [true, true, false, false]);
    // A witness has the log of the leader that it voted for.
    for (vote, with_witness) in [(None, None), (Some(0), Some(3)), (Some(1), None)] {
        logs.witness = vote.map(|leader| (id_of(2), id_of(leader)));
        let count = |index| committed(&logs, 2, index).ok().map(|commit| commit.with_witness);
        assert_eq!([2, 3].map(count), [Some(0), with_witness]);
    }
}

#[test]
fn a_leader_commits_through_its_own_term_and_no_node_commits_another_entry() {
    let logs = logs(&[&[1, 2], &[1, 2], &[1, 1]]);
    assert!(CommitChecker::default().check_status(0, &leader(2, [2, 1, 0, 2]), &logs).is_err());
    let mut commit = CommitChecker::default();
    commit.check_status(0, &leader(2, [2, 2, 0, 2]), &logs).unwrap();
    let passes = |durable| commit.check_status(2, &follower(2, [2, 2, 0, durable]), &logs).is_ok();
    assert_eq!([1, 2].map(passes), [true, false]);
}

#[test]
fn a_committed_entry_is_neither_replaced_nor_truncated() {
    let logs = logs(&[&[1, 1, 1, 1], &[1, 1, 1], &[1, 2]]);
    let commit = committed(&logs, 1, 3).unwrap();
    let writes = |(node, index, term)| commit.check_write(&logs[node], index, &command(term, "x")).is_ok();
    assert_eq!([(0, 4, 3), (0, 3, 1), (2, 2, 1), (0, 2, 1), (0, 3, 3)].map(writes), [true, true, true, false, false]);
}

#[test]
fn a_new_leader_has_the_entries_of_earlier_terms_when_its_log_is_durable() {
    let logs = logs(&[&[1, 1, 2], &[1, 1], &[1, 3]]);
    let commit = committed(&logs, 1, 2).unwrap();
    let passes = |node: usize, statuses: &[Status]| {
        let mut completeness = CompletenessChecker::default();
        statuses.iter().all(|status| completeness.check(status, &logs[node], &commit).is_ok())
    };
    let with = |term, last| leader(term, [last, 0, 0, 0]);
    let unflushed = |last| Status { flushed: Position::new(6), ..with(4, last) };
    assert!(passes(1, &[with(4, 2)]) && passes(2, &[with(1, 1)]) && passes(2, &[unflushed(2)]));
    assert!(!passes(2, &[unflushed(1)]) && !passes(2, &[with(4, 2)]) && !passes(2, &[unflushed(2), with(4, 3)]));
    assert!(passes(2, &[unflushed(2), follower(4, [2, 0, 0, 0]), with(4, 3)]));
}

#[test]
fn watermarks_advance_in_order_from_what_was_durable() {
    let mut logs = logs(&[&[1, 1, 1]]);
    let at = follower(2, [3, 2, 2, 3]);
    let passes = |before, after| status::check_watermarks(Some(before), &after, &logs[0]).is_ok();
    assert!(passes(at, follower(3, [2, 2, 2, 2])) && passes(at, follower(2, [3, 3, 2, 2])));
    assert!(!passes(at, follower(1, [3, 2, 2, 3])));
    for indices in [[3, 1, 1, 3], [3, 2, 1, 3], [3, 2, 3, 3], [3, 3, 3, 2], [3, 4, 2, 3], [4, 2, 2, 4]] {
        assert!(!passes(at, follower(2, indices)), "{indices:?}");
    }
    let ring = |accepted, flushed| Status { accepted: Position::new(accepted), flushed: Position::new(flushed), ..at };
    assert!(!passes(at, ring(8, 6)) && !passes(at, ring(6, 6)) && !passes(at, ring(8, 10)));
    let (before_wrap, after_wrap) = (ring(u32::MAX - 1, u32::MAX - 1), ring(6, u32::MAX - 1));
    assert!(passes(before_wrap, after_wrap) && !passes(after_wrap, before_wrap));
    let starts = |(term, last)| status::check_start(&follower(term, [last, 0, 0, last]), &logs[0]).is_ok();
    assert_eq!([(1, 3), (1, 2), (0, 3)].map(starts), [true, false, false]);
    // A log that does not match the snapshot continues after the snapshot.
    for (index, term, last) in [(2, 1, 3), (3, 1, 3), (5, 1, 5), (2, 3, 2)] {
        logs.each[0].snapshot = Some(snapshot(index, term));
        assert_eq!(logs[0].last_after_restart(), last);
    }
}

#[test]
fn a_node_sends_no_commit_index_above_the_committed_entries() {
    let commit = committed(&logs(&[&[1, 1], &[1, 1]]), 1, 1).unwrap();
    assert_eq!([1, 2].map(|sent| messages::check_sent_commit(sent, &commit).is_ok()), [true, false]);
}

#[test]
fn a_message_claims_only_what_is_durable() {
    let mut logs = logs(&[&[1, 1], &[1, 1]]);
    let passes = |logs: &DurableLogs, route, message| {
        send(route, message, |bytes| {
            let decoded = check_sender(0, bytes)?;
            messages::check_voter(&decoded, 0, logs).and(messages::check_claims(&decoded, 0, logs))
        })
    };
    let request = |term| VoteRequest { term: Term(term), last: LogIndex(2), last_term: Term(1) };
    let acknowledge = |matched| {
        let (matched, received) = (LogIndex(matched), LogIndex(9));
        Message::AppendResponse(AppendResponse { pipeline: 1, credit: 0, matched, received })
    };
    let append = |commit| {
        let (prev, prev_fingerprint, commit) = (LogIndex(0), Fingerprint::default(), LogIndex(commit));
        let (is_acknowledged, pipeline, respond, bytes, records) = (true, 1, false, 0, &[]);
        Message::Append(Append { prev, prev_fingerprint, is_acknowledged, commit, pipeline, respond, bytes, records })
    };
    // Node 0 has voted for node 1 in term 3.
    logs.append_vote(0, 3, 0xC1, 0);
    for message in [vote_response(3, true), Message::PreVote(request(9)), acknowledge(2), append(1)] {
        assert!(passes(&logs, (0, 1, 3), message), "{message:?}");
    }
    for (route, message) in [
        ((0, 0, 3), vote_response(3, true)),
        ((0, 1, 4), vote_response(4, true)),
        ((0, 1, 3), Message::Vote(request(3))),
        ((0, 1, 4), Message::Vote(request(4))),
        ((0, 1, 3), acknowledge(3)),
        ((0, 1, 4), acknowledge(2)),
        ((1, 0, 1), append(0)),
    ] {
        assert!(!passes(&logs, route, message), "{route:?} {message:?}");
    }
    assert!(check_sender(0, b"nonsense").is_err());
    // While it recovers, it takes part in no quorum.
    logs.append_vote(0, 4, 0x80, 0);
    let messages = [vote_response(4, false), acknowledge(0), vote_response(4, true), acknowledge(1)];
    assert_eq!(messages.map(|message| passes(&logs, (0, 1, 4), message)), [true, true, false, false]);
}

#[test]
fn the_vote_of_a_witness_is_durable_twice_and_counts_for_one_node_in_one_term() {
    let vote = |term, node| Some(WitnessVote { bootstrap_id: 1, term: Term(term), node: id_of(node) });
    let grants = |witness: &mut WitnessChecker, to, votes: [Option<WitnessVote>; 2]| {
        let stored = votes.map(|vote| Some(WitnessRecord { vote: vote?, generation: 0, voted_generation: 0 }));
        send((2, to, 5), vote_response(5, true), |bytes| witness.check_message(&check_sender(2, bytes)?, stored))
    };
    let witness = &mut WitnessChecker::new(Some(2));
    for stored in [[None; 2], [vote(5, 1), None], [vote(4, 1); 2], [vote(5, 0); 2]] {
        assert!(!grants(witness, 1, stored), "{stored:?}");
    }
    assert!(witness.check_start(None).is_ok() && grants(witness, 1, [vote(5, 1); 2]));
    let voters = [(1, 5), (0, 5), (1, 6)].map(|(node, term)| witness.voter_for(node, term));
    assert_eq!(voters, [Some(id_of(2)), None, None]);
    let starts = [vote(5, 1), vote(6, 0), None, vote(5, 0), vote(4, 1)].map(|found| witness.check_start(found).is_ok());
    assert_eq!(starts, [true, true, false, false, false]);
    assert!(!grants(witness, 0, [vote(5, 0); 2]), "a second vote");
    witness.on_medium_replaced(2);
    assert!(witness.check_start(None).is_ok() && witness.last.is_none());
    // A node that adopts the witness may get its vote.
    for (adopted, may_count) in [(0, false), (3, true)] {
        let request = Message::WitnessRequest(WitnessRequest { nonce: 1, bootstrap_id: 1, adopted });
        send((1, 2, 7), request, |bytes| check_sender(1, bytes).map(|decoded| witness.on_send(1, &decoded)));
        let counts = [(1, 7), (1, 8), (0, 7)].map(|(node, term)| witness.may_count_for(node, term));
        assert_eq!(counts, [may_count, false, false]);
    }
}

#[test]
fn a_snapshot_covers_committed_entries_and_all_that_the_log_gives_up() {
    let logs = logs(&[&[1, 1, 2], &[1, 1, 2]]);
    let (commit, log) = (committed(&logs, 2, 2).unwrap(), &mut logs[0].clone());
    let saves = |log: &DurableLog, index, term| snapshot::check_new(log, &snapshot(index, term), &commit).is_ok();
    let status = Status { snapshot: LogIndex(2), ..follower(1, [2; 4]) };
    let needs_snapshot = |log: &DurableLog| {
        let checks = [snapshot::check_status(log, &status), snapshot::check_purge(log, 2)];
        checks.map(|result| result.is_ok())
    };
    assert!(saves(log, 2, 1) && !saves(log, 2, 2) && !saves(log, 3, 2));
    assert_eq!(needs_snapshot(log), [false; 2]);
    log.snapshot = Some(snapshot(2, 1));
    assert!(!saves(log, 2, 1) && !saves(log, 1, 1), "not newer");
    assert_eq!(needs_snapshot(log), [true; 2]);
    log.start = 2;
    assert!(snapshot::check_purge(log, 3).is_err() && snapshot::check_purge(log, 1).is_err());
}

#[test]
fn an_application_gets_the_committed_and_durable_commands_in_order() {
    let mut logs = logs(&[&[1], &[1], &[]]);
    let (first, no_op, third) = (command(1, "x"), EntryDigest::new(2, Kind::NoOp, b""), command(2, "x"));
    (0..2).for_each(|node| logs.append_entry(node, 2, no_op).and(logs.append_entry(node, 3, third)).unwrap());
    let (commit, mut sessions) = (committed(&logs, 2, 3).unwrap(), SessionChecker::default());
    sessions.follow(&commit);
    let mut machine = StateMachineChecker::new(3, 7);
    let mut applies = |node, entries: &[(u64, EntryDigest)]| {
        machine.restart(node);
        let seen = (&logs[node], &commit, &sessions);
        entries.iter().all(|(index, entry)| machine.check_apply(node, *index, entry, seen).is_ok())
    };
    assert!(applies(0, &[(1, first), (3, third)]) && applies(0, &[(1, first)]));
    assert!(!applies(0, &[(1, first), (1, first)]) && !applies(0, &[(3, third)]), "twice, and after a gap");
    assert!(!applies(0, &[(1, command(1, "y"))]) && !applies(0, &[(1, first), (2, no_op)]), "no such command");
    assert!(!applies(0, &[(1, first), (3, third), (4, third)]), "not committed");
    assert!(!applies(2, &[(1, first)]), "not durable");
}

#[test]
fn a_state_is_the_same_on_all_nodes_and_after_it_was_saved_and_restored() {
    let mut machine = StateMachineChecker::new(1, 7);
    assert!(machine.check_state(1, 8).is_ok() && machine.check_state(1, 9).is_err());
    let mut saves = |index, state, text: &str| machine.check_save(index, state, text.as_bytes()).is_ok();
    assert!(saves(1, 8, "eight") && saves(2, 8, "eight"), "a no-op changes nothing");
    assert!(!saves(1, 7, "seven") && !saves(1, 8, "ate"));
    let right = (Some(8), &b"eight"[..]);
    assert!(machine.clone().check_restore(0, 2, right, 0).is_err(), "there is no snapshot");
    for wrong in [(Some(9), right.1), (Some(8), b"ate"), (None, right.1)] {
        assert!(machine.clone().check_restore(0, 2, wrong, 2).is_err(), "{wrong:?}");
    }
    assert_eq!([(); 2].map(|()| machine.check_restore(0, 2, right, 2).is_ok()), [true, false], "only once");
}

/// Returns what replay finds on the medium of a voter.
fn found(terms: &[u32], term: u32, vote: u8) -> ReplayedState {
    let (entries, incarnation) = (terms.iter().map(|&term| command(term, "x")).collect(), if term > 1 { 5 } else { 0 });
    ReplayedState { term, vote, is_voter: true, incarnation, snapshot: None, start: 0, entries }
}

#[test]
fn replay_finds_what_was_durable_and_a_prefix_of_the_last_write() {
    let batch = [encode_record(Kind::Vote, (2, 5), 0xC1, b""), encode_record(Kind::Command, (2, 3), 0, b"x")].concat();
    let pending = PendingWrite { batch, snapshot: Some(snapshot(2, 1)) };
    let (durable, voted) = (|| found(&[1, 1], 1, 0), || found(&[1, 1], 2, 0x81));
    for (found, outcome) in [
        (durable(), Some((0, false))),
        (voted(), Some((1, false))),
        (found(&[1, 1, 2], 2, 0x81), Some((2, false))),
        (ReplayedState { snapshot: pending.snapshot, ..durable() }, Some((0, true))),
        (found(&[1], 1, 0), None),
        (found(&[1, 2], 1, 0), None),
        (found(&[1, 1, 2], 2, 0), None),
        (found(&[1, 1, 2, 2], 2, 0x81), None),
        (found(&[1, 1], 1, 0x81), None),
        (ReplayedState { snapshot: Some(snapshot(1, 1)), ..durable() }, None),
        (ReplayedState { start: 1, ..found(&[1], 1, 0) }, None),
        (ReplayedState { incarnation: 4, ..voted() }, None),
        (ReplayedState { is_voter: false, ..voted() }, None),
    ] {
        assert_eq!(recovery::match_write(&logs(&[&[1, 1]])[0], &found, &pending).ok(), outcome, "{found:?}");
    }
    let mut checkers = Checkers::new(1, 0, 0, None);
    checkers.on_replay(0, &Ok(ReplayedState::default()), true);
    assert!(checkers.report.violations.iter().map(|violation| violation.checker).eq([Checker::Contracts]), "it wrote");
}

#[test]
fn entries_that_the_found_snapshot_covers_may_be_purged() {
    let mut log = logs(&[&[1, 1]])[0].clone();
    log.snapshot = Some(snapshot(2, 1));
    let effect = |log: &DurableLog, start: u64, covered: Option<u64>| {
        let (snapshot, entries) = (covered.map(|index| snapshot(index, 1)), &[1, 1][start as usize..]);
        log.clone().on_bit_rot(&Ok(ReplayedState { start, snapshot, ..found(entries, 1, 0) }))
    };
    assert_eq!([effect(&log, 1, Some(2)), effect(&log, 0, Some(1))], [Corruption::Harmless, Corruption::FellBack]);
    assert_eq!([effect(&log, 0, Some(3)), effect(&log, 1, None)], [Corruption::Undetected; 2]);
    log.start = 2;
    assert_eq!(effect(&log, 1, Some(2)), Corruption::Undetected, "a purged entry comes back");
}

#[test]
fn a_recovered_node_has_no_second_vote_and_the_committed_entries_that_need_it() {
    let mut logs = logs(&[&[], &[], &[]]);
    (0..3).for_each(|node| logs.append_entry(node, 1, configuration(0b111)).unwrap());
    for (node, index) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
        logs.append_entry(node, index, command(1, "x")).unwrap();
    }
    let commit = committed(&logs, 1, 2).unwrap();
    let passes = |logs: &DurableLogs, vote| recovery::check_rejoin(logs, 0, vote, &commit).is_ok();
    logs.append_vote(0, 3, 0xC1, 0);
    logs.on_medium_replaced(0, DurableLog::default());
    assert!(!passes(&logs, (4, 0)), "only node 1 has entry 2");
    logs.append_entry(0, 1, configuration(0b111)).and(logs.append_entry(0, 2, command(1, "x"))).unwrap();
    assert_eq!([(4, 0), (3, 0x80), (3, 0)].map(|vote| passes(&logs, vote)), [true, true, false]);
    logs.on_medium_replaced(0, DurableLog::default());
    logs.append_entry(2, 2, command(1, "x")).unwrap();
    assert!(passes(&logs, (4, 0)), "a quorum of the others has the committed entries");
}
