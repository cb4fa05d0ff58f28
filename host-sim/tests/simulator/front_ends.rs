//! Runs with each choice of front ends.

use std::collections::HashSet;
use std::sync::mpsc;

use quoring_sim::{Action, Fault, FrontEnds, Happening, NodeRole, Options, Outcome, Outputs, RingSize};
use quoring_sim::{WitnessRuns, Workload, run_with};

/// What nodes have done in some runs.
#[derive(Default)]
struct Runs {
    outcomes: Vec<Outcome>,
    by_plain_nodes: HashSet<&'static str>,
    by_asynchronous_nodes: HashSet<&'static str>,
}

const DEEDS: [&str; 6] = ["led", "forwarded", "sent a snapshot", "saved", "restored", "fired a timer"];

/// Simulates twenty seeds, which must have no violation.
fn simulate(front_ends: FrontEnds) -> Runs {
    let mut runs = Runs::default();
    for seed in 1..=20 {
        let options = Options::new(seed, 3, Workload::Registers(300));
        let options = Options { ring: RingSize::Small, witness: WitnessRuns::None, ..options };
        let (sender, events) = mpsc::channel();
        let outcome = run_with(&options, front_ends, Outputs { events: Some(sender), ..Outputs::default() }).unwrap();
        assert!(outcome.is_clean(), "{options}: {:#?}", outcome.violations);
        runs.outcomes.push(outcome);
        // There may be a second board with the id of a node.
        let mut is_plain = [false; 4];
        for event in events.try_iter() {
            if let Happening::Note { node: Some(node), name, text } = &event.what
                && name == "start"
            {
                is_plain[*node] = text.ends_with("plain");
            } else if let Some((node, deed)) = deed(&event.what) {
                let deeds = if is_plain[node] { &mut runs.by_plain_nodes } else { &mut runs.by_asynchronous_nodes };
                deeds.insert(deed);
            }
        }
    }
    runs
}

fn deed(happening: &Happening) -> Option<(usize, &'static str)> {
    Some(match happening {
        Happening::State { node, state } if state.role == NodeRole::Leader => (*node, "led"),
        Happening::Frame(message) if message.text.contains("on: 1, client") => (message.from, "forwarded"),
        Happening::Frame(message) if message.text.contains("snapshot up to") => (message.from, "sent a snapshot"),
        Happening::Note { node: Some(node), name, .. } if name == "save" => (*node, "saved"),
        Happening::Note { node: Some(node), name, .. } if name == "restore" => (*node, "restored"),
        Happening::Note { node: Some(node), name, .. } if name == "timer" => (*node, "fired a timer"),
        _ => return None,
    })
}

#[test]
fn asynchronous_nodes_do_all_work_alone() {
    let runs = simulate(FrontEnds::Asynchronous);
    assert_eq!(runs.by_asynchronous_nodes, DEEDS.into());
    assert_eq!(runs.by_plain_nodes, [].into());
}

#[test]
fn plain_nodes_do_all_work_alone_through_the_faults_of_their_devices() {
    let runs = simulate(FrontEnds::Plain);
    assert_eq!(runs.by_plain_nodes, DEEDS.into());
    assert_eq!(runs.by_asynchronous_nodes, [].into());
    let of_chips = [Fault::TornWrites, Fault::StoreStalls, Fault::StoreSlowdowns, Fault::StoreFailures];
    for fault in of_chips.into_iter().chain([Fault::LinkErrors, Fault::Attacks, Fault::Cancelled]) {
        assert!(runs.outcomes.iter().any(|run| run.counts.fault(fault) > 0), "{fault:?} did not occur");
    }
    for action in [Action::ReadsAtFollower, Action::MemberChanges, Action::NewCommands] {
        assert!(runs.outcomes.iter().any(|run| run.counts.action(action) > 0), "{action:?} did not occur");
    }
    // Only few seeds complete a transfer.
    let run = |seed| run_with(&Options::new(seed, 3, Workload::Registers(300)), FrontEnds::Plain, Outputs::default());
    assert!((1..=1000).any(|seed| run(seed).unwrap().counts.action(Action::Transfers) > 0));
}

#[test]
fn both_kinds_of_nodes_do_all_work_in_mixed_clusters() {
    let runs = simulate(FrontEnds::Mixed);
    assert_eq!(runs.by_plain_nodes, DEEDS.into());
    assert_eq!(runs.by_asynchronous_nodes, DEEDS.into());
}
