//! Failovers and handovers, step by step.

use quoring::testing::Random;
use quoring::{Duration, Instant};
use quoring_core::{LogIndex, Role, Term};

use crate::Options;
use crate::bench::{ACTUATOR_ID, BOARDS, Bench, PIN};

/// The time between two looks at the boards.
const LOOK: Duration = Duration(20);
const LONGEST_SWITCHOVER: Duration = Duration::from_secs(20);
/// A trace starts this long before its switchover.
const TRACED: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    PowerLoss,
    Handover,
}

/// The steps from a power loss or a request to the new board's first output frame. A handover has
/// no pre-vote, and a board without power has no lease to give up.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    Begin,
    PinOff,
    PreVote,
    Vote,
    Leader,
    Commit,
    PinOn,
    Frame,
}

const STEPS: usize = Step::Frame as usize + 1;

/// The median and the worst of some times.
#[derive(Clone, Copy, Debug)]
pub struct Spread {
    /// The median.
    pub median: Duration,
    /// The longest time.
    pub worst: Duration,
}

/// The switchovers of one machine.
#[derive(Clone, Debug)]
pub struct Switchovers(Vec<Timeline>);

impl Switchovers {
    /// Returns the time for which no pin is on.
    #[must_use]
    pub fn gap(&self) -> Spread {
        self.between(Step::PinOff, Step::PinOn)
    }

    /// Returns after how many of them the old board is active again.
    #[must_use]
    pub fn given_up(&self) -> usize {
        self.0.iter().filter(|line| line.is_given_up).count()
    }

    pub(crate) fn between(&self, from: Step, to: Step) -> Spread {
        let mut times = Vec::from_iter(self.0.iter().map(|line| line.times[to as usize] - line.times[from as usize]));
        times.sort();
        Spread { median: times[times.len() / 2], worst: times[times.len() - 1] }
    }
}

#[derive(Clone, Debug)]
struct Timeline {
    /// The time of each step that has happened.
    times: Vec<Instant>,
    is_given_up: bool,
    /// The first entry of the new leader.
    first_entry: Option<LogIndex>,
}

impl Timeline {
    const fn has(&self, step: Step) -> bool {
        self.times.len() > step as usize
    }

    /// One cycle can pass several steps.
    fn note(&mut self, step: Step, time: Instant) {
        if !self.has(step) {
            self.times.resize(step as usize + 1, time.max(self.times[self.times.len() - 1]));
        }
    }

    /// A step of a node counts from the end of its cycle, so it includes the writes of that cycle.
    fn note_roles(&mut self, bench: &Bench, old_term: Term) {
        let boards = (0..BOARDS).filter_map(|board| bench.machine.status(board).zip(bench.machine.status_time(board)));
        for (status, time) in boards {
            match status.role {
                Role::PreCandidate => self.note(Step::PreVote, time),
                Role::Candidate => self.note(Step::Vote, time),
                Role::Leader if status.term > old_term => {
                    let first = *self.first_entry.get_or_insert(status.last.max(LogIndex(status.committed.0 + 1)));
                    self.note(if status.committed < first { Step::Leader } else { Step::Commit }, time);
                }
                _ => {}
            }
        }
    }
}

/// Lets the active board of one machine lose power or hand over, this many times.
pub(crate) fn measure(options: Options, cause: Cause, runs: u32) -> Switchovers {
    let (bench, mut random) = (Bench::start(options), Random::from_any(options.seed.into()));
    let rest = bench.machine.election_timeout().times(options.rest);
    let lines = Vec::from_iter((1..=runs).map(|run| {
        bench.machine.run_for(rest + Duration(random.below(1_000_000) as u64));
        bench.machine.bus(0).wires().log = (run == options.trace).then(String::new);
        bench.machine.run_for(TRACED);
        let line = switch_over(&bench, cause);
        if options.trace > 0 {
            print!("{}", bench.machine.bus(0).wires().log.take().unwrap_or_default());
            let steps = Vec::from_iter(line.times[1..STEPS].iter().map(|time| (*time - line.times[0]).0));
            println!("{cause:?} {run} at {} µs, steps after {steps:?} µs", line.times[0].0);
        }
        line
    }));
    bench.machine.run_for(Duration::from_secs(1));
    bench.assert_flash_work();
    Switchovers(lines)
}

fn switch_over(bench: &Bench, cause: Cause) -> Timeline {
    let machine = &bench.machine;
    let old = machine.active().expect("a board is active before a switchover");
    let old_term = machine.status(old).expect("the active board has a node").term;
    _ = machine.take_edges(PIN);
    match cause {
        Cause::PowerLoss => machine.cut_power(old),
        Cause::Handover => machine.request_handover(old),
    }
    let line = follow(bench, old, old_term);
    machine.restore_power(old);
    line
}

fn follow(bench: &Bench, old: usize, old_term: Term) -> Timeline {
    let (machine, begin) = (&bench.machine, bench.machine.now());
    let mut line = Timeline { times: vec![begin], is_given_up: false, first_entry: None };
    let mut successor = None;
    while !line.has(Step::Frame) {
        assert!(machine.now() - begin < LONGEST_SWITCHOVER, "no other board takes over:\n{machine}");
        if !line.has(Step::PinOff) && machine.now() - line.times[0] > machine.election_timeout().times(2) {
            // The handover was refused, because the standbys were saving a snapshot.
            machine.request_handover(old);
            line.times[0] = machine.now();
        }
        machine.run_for(LOOK);
        for (time, board, is_on) in machine.take_edges(PIN) {
            line.note(if is_on { Step::PinOn } else { Step::PinOff }, time);
            successor = is_on.then_some(board);
        }
        if line.has(Step::PinOff) {
            line.note_roles(bench, old_term);
        }
        let Some(successor) = successor else { continue };
        line.is_given_up = successor == old;
        let frames = machine.frames_after(ACTUATOR_ID, line.times[Step::PinOff as usize]);
        frames.iter().filter(|frame| frame.board == successor).for_each(|frame| line.note(Step::Frame, frame.time));
    }
    line
}
