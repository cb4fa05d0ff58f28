//! The machine summary: which board is active, the output gaps, and whether the machine survives
//! another failure.

use quoring::status::Cause;
use quoring::{NodeId, NodeSet, Role};

use super::observer::Observer;
use super::rules::{LongestPause, NORMAL, all_nodes};
use super::service::{clause, lacks_node};
use super::words::{moment, nodes, span};

pub(super) struct BoardState {
    pub(super) id: NodeId,
    pub(super) condition: Condition,
    /// The condition in words that follow "is".
    pub(super) text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Silent,
    Unfit,
    Fit,
    /// It sends no health frames.
    Heard,
}

/// Returns each board as it is now.
pub(super) fn boards(observer: &Observer) -> impl Iterator<Item = BoardState> {
    let attendance = &observer.whole.attendance;
    let journal = &observer.journal;
    let has_no_node = |id: &NodeId| observer.health.fitness.nodes[*id].reason(journal).is_some_and(lacks_node);
    attendance.members().union(all_nodes().filter(has_no_node).collect()).iter().map(move |id| {
        let presence = &attendance.nodes[id];
        let fitness = &observer.health.fitness.nodes[id];
        let reason = clause(fitness.reason(journal), "it");
        let is_silent = presence.is_silent || journal.has_passed(NORMAL, observer.whole.load.last_own_frame());
        let (condition, words) = match fitness.health(journal) {
            Some((health, _)) if health.role == Role::Halted => (Condition::Unfit, "stopped"),
            _ if has_no_node(&id) => (Condition::Unfit, "not running"),
            _ if is_silent => (Condition::Silent, "silent"),
            Some((health, _)) if health.is_fit && reason.is_empty() => (Condition::Fit, "fit"),
            Some(_) => (Condition::Unfit, "not fit"),
            None => (Condition::Heard, "heard"),
        };
        BoardState { id, condition, text: format!("{words}{reason}") }
    })
}

/// Returns the sentences about the machine.
pub(super) fn describe(observer: &Observer) -> Vec<String> {
    let has_health = observer.health.has_frames();
    let mut sentences = vec![output_state(observer, has_health)];
    sentences.extend(gaps(observer));
    if observer.health.has_lapses && observer.output.since.is_some() {
        sentences.push(
            "Boards have said that they were not fit, or had lost the output. They send that only about once a \
             second, so gaps may be missing, or wrong by that time."
                .into(),
        );
    }
    sentences.extend(observer.output.active.map(|active| survival(observer, active)));
    if observer.health.has_link_fault && observer.journal.two_links.is_none() {
        sentences.push("The nodes have another link, so a board may have driven where this bus shows a gap.".into());
    }
    if !has_health && observer.journal.heartbeat.has_rounds {
        let remedy = match observer.options.health_id {
            Some(first) => format!("None has come from {first:#X} on: check --health-id"),
            None => "Give --health-id if the boards send them".into(),
        };
        sentences.push(format!("Only health frames tell whether a board is fit, and really drives. {remedy}."));
    }
    sentences
}

fn output_state(observer: &Observer, has_health: bool) -> String {
    let has_lease = observer.journal.heartbeat.has_rounds;
    match (observer.output.active, observer.output.since) {
        (Some(node), _) if !has_lease => format!("Node {node} leads. The log shows no lease for an output."),
        (Some(node), _) if has_health => format!("Node {node} drives the output."),
        (Some(node), _) => format!("Node {node} has the lease for the output."),
        (None, Some(since)) if has_lease => format!("No board has driven the output since {}.", moment(since)),
        (None, Some(since)) => format!("No node has led since {}.", moment(since)),
        (None, None) => "No board has driven the output in this log.".into(),
    }
}

fn gaps(observer: &Observer) -> Option<String> {
    let output = &observer.output;
    let LongestPause { length, start } = output.longest_gap;
    let subject = match (observer.journal.heartbeat.has_rounds, observer.health.has_frames()) {
        (true, true) => "The output was off",
        (true, false) => "No board had the lease",
        (false, _) => "There was no leader",
    };
    output.since.map(|_| match output.gaps {
        0 => "The frames of the cluster show no gap.".into(),
        1 => format!("{subject} once, for {} from {} on.", span(length), moment(start)),
        count => format!(
            "{subject} {count} times, for {} in all. The longest gap lasted {}, from {} on.",
            span(output.time_in_gaps),
            span(length),
            moment(start)
        ),
    })
}

/// Reports whether a majority and a healthy board would remain after the failure of any board.
fn survival(observer: &Observer, active: NodeId) -> String {
    let followers = observer.leadership.followers(&observer.journal);
    let with = |condition: Condition| {
        NodeSet::from_iter(boards(observer).filter(|it| it.condition == condition).map(|it| it.id))
    };
    let attendance = &observer.whole.attendance;
    let is_heard = |node: &NodeId| !observer.journal.has_passed(NORMAL, attendance.nodes[*node].silent_since());
    let members = attendance.missed(&observer.journal).union(attendance.known.iter().filter(is_heard).collect());
    let followers = followers.difference(with(Condition::Silent));
    let missing = members.without(active).difference(followers);
    let fit = followers.intersection(with(Condition::Fit));
    let standbys = followers.intersection(observer.leadership.with_log).difference(with(Condition::Unfit));
    let health = observer.health.fitness.nodes[active].health.map(|(health, _)| health);
    let wait = health.filter(|it| it.lasts && (Cause::LOST_LOGS..Cause::CATCHING_UP).contains(&it.present.cause));
    let obstacle = match wait {
        _ if !followers.is_quorum_of(members) && missing.is_empty() => "it has only two nodes".into(),
        _ if !followers.is_quorum_of(members) => format!("it already lacks {}", nodes(missing)),
        _ if standbys.is_empty() => "no other board is fit".into(),
        Some(health) if missing.is_empty() => format!("the leader {}", health.present),
        _ if fit.is_empty() => return "A majority of the nodes would remain after another failure.".into(),
        _ => return format!("The machine would survive another failure: {} could take over.", nodes(fit)),
    };
    format!("The machine would not survive another failure, because {obstacle}.")
}
