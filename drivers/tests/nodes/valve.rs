//! The valve of the guide: the timer of the cluster, and the local one.

#[path = "../../examples/valve/valve.rs"]
mod example;

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::select::select;
use quoring::testing::Cluster;
use quoring::{
    Application, CommandContext, Config, Duration, Event, Instant, LocalTimer, LogIndex, Response, RestoreError,
    SaveError, StateReader, StateWriter, TimeError, Timestamp,
};
use quoring_kit::Mailboxes;

use self::example::Valve;

const REFUSED: &[u8] = b"refused: the time does not run";

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn the_valve_opens_only_with_a_time_and_closes_at_its_deadline() {
    let (mut valve, context) = (Valve::default(), CommandContext::new(LogIndex(1)));
    assert_eq!(*valve.apply_with_context(b"open", context), *REFUSED);
    assert_eq!(valve.next_deadline(), None);
    assert_eq!(*valve.apply_with_context(b"open", context.with_time(Timestamp(5))), *b"open");
    assert_eq!(valve.next_deadline(), Some(Timestamp(2_000_005)));
    valve.handle_deadline(Timestamp(2_000_005));
    assert_eq!(valve.open_until, None);
}

/// covers: K5, X1
#[test]
fn the_valve_closes_in_a_test_cluster_whose_leader_dies() {
    let cluster = Cluster::<3>::with_config(Valve::default(), |config| config.time_stamps = true);
    assert_eq!(*cluster.propose(b"open"), *b"open");
    cluster.kill(cluster.leader());
    cluster.sleep(ms(1900));
    assert!(cluster.state().open_until.is_some());
    cluster.sleep(ms(200));
    assert_eq!(cluster.state().open_until, None);
}

#[test]
fn a_deadline_survives_snapshots_and_firmware_without_the_setting() {
    let is_set = Rc::new(Cell::new(true));
    let setting = Rc::clone(&is_set);
    let cluster = Cluster::<3>::with_config(Valve::default(), move |config| {
        (config.time_stamps, config.snapshot_after) = (setting.get(), 1);
    });
    assert_eq!(*cluster.propose(b"open"), *b"open");
    cluster.sleep(ms(10));
    is_set.set(false);
    (0..3).for_each(|node| cluster.restart(node));
    assert!(cluster.state().open_until.is_some());
    cluster.sleep(ms(2000));
    assert_eq!(cluster.state().open_until, None);
}

#[test]
fn without_time_stamps_the_valve_refuses_to_open() {
    let cluster = Cluster::<3>::new(Valve::default());
    assert_eq!(*cluster.propose(b"open"), *REFUSED);
    assert_eq!(cluster.node(0).check_time(), Err(TimeError::SwitchedOff));
}

#[test]
#[should_panic(expected = "switched off: set Config::time_stamps")]
fn without_time_stamps_a_deadline_is_an_error() {
    Cluster::<3>::new(Valve { open_until: Some(Timestamp(1)) }).leader();
}

/// Each command sets a deadline that has already come. `keep` sets one that is never removed.
#[derive(Clone, Default)]
struct Immediate {
    last: Option<CommandContext>,
    deadline: Option<Timestamp>,
    keeps: bool,
    fired: u8,
}

impl Application for Immediate {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.keeps = command == b"keep";
        Response::EMPTY
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        assert_eq!(self.deadline, None, "the timer goes first");
        (self.last, self.deadline) = (Some(context), context.time().ok());
        self.apply(command)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.deadline
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        assert_eq!(self.deadline, Some(now), "the time of the next entry has not come");
        self.deadline = self.deadline.filter(|_| self.keeps);
        self.fired += 1;
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&[self.fired]).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        snapshot.fill(std::slice::from_mut(&mut self.fired)).await
    }
}

#[test]
fn a_node_that_applies_many_commands_at_once_sees_the_same_contexts_and_timers() {
    let cluster = Cluster::<3>::with_config(Immediate::default(), |config| {
        (config.time_stamps, config.command_version, config.snapshot_after) = (true, 4, 1000);
    });
    let leader = cluster.leader();
    cluster.isolate((leader + 1) % 3);
    for _ in 0..10 {
        cluster.propose(b"");
        cluster.sleep(ms(5));
    }
    cluster.reconnect();
    let state = cluster.state();
    let last = state.last.expect("commands were applied");
    assert_eq!((state.fired, last.command_version(), last.index()), (10, 4, cluster.node(leader).status().last));
}

#[test]
#[should_panic(expected = "must remove the deadline")]
fn a_deadline_that_stays_is_an_error() {
    let cluster = Cluster::<3>::with_config(Immediate::default(), |config| config.time_stamps = true);
    cluster.propose(b"keep");
    cluster.state();
}

/// Three boards with a valve each.
struct Boards {
    cluster: quoring_kit::Cluster<Mailboxes, { 16 * 1024 }, 4096>,
    /// The latest time until which each board has opened its output since its start.
    ends: Rc<[Cell<Instant>; 3]>,
    /// The deadline in the state of each board.
    deadlines: Rc<[Cell<Option<Timestamp>>; 3]>,
    /// How long an application waits after each update.
    pause: Rc<Cell<Duration>>,
}

impl Boards {
    fn new(snapshot_after: u32) -> Self {
        let cluster = quoring_kit::Cluster::sized::<256, 64, 16, 8>(move |config: &mut Config| {
            (config.time_stamps, config.snapshot_after) = (true, snapshot_after);
        });
        let boards = Self { cluster, ends: Rc::default(), deadlines: Rc::default(), pause: Rc::default() };
        (0..3).for_each(|board| boards.restart(board));
        boards
    }

    fn restart(&self, board: usize) {
        let (ends, deadlines, pause) = (Rc::clone(&self.ends), Rc::clone(&self.deadlines), Rc::clone(&self.pause));
        let clock = self.cluster.clock();
        ends[board].take();
        self.cluster.reboot_with(board, move |_, node, mut committed| async move {
            let (mut valve, mut timer) = (Valve::default(), LocalTimer::default());
            let apply = async {
                loop {
                    committed.update(&mut valve).await.expect("the node runs");
                    ends[board].set(timer.update(&committed, valve.open_until).max(ends[board].get()));
                    deadlines[board].set(valve.open_until);
                    clock.sleep(pause.get()).await;
                }
            };
            select(apply, node.run_local_timers()).await;
        });
    }

    fn leader(&self) -> usize {
        self.cluster.run(self.cluster.leader())
    }

    fn open(&self, leader: usize) -> Response {
        self.cluster.run(self.cluster.node(leader).propose(b"open")).expect("the leader stays")
    }

    fn sleep(&self, millis: u64) {
        self.cluster.run(self.cluster.sleep(ms(millis)));
    }
}

/// covers: K5
#[test]
fn the_last_board_closes_its_valve_within_two_seconds_and_leaves_it_closed() {
    for last in 0..3 {
        let boards = Boards::new(1000);
        boards.sleep(5050);
        assert_eq!(*boards.open(boards.leader()), *b"open");
        let opened = boards.cluster.now();
        boards.sleep(500);
        let others = [(last + 1) % 3, (last + 2) % 3];
        others.into_iter().for_each(|board| boards.cluster.kill(board));
        boards.sleep(10_000);
        assert!(boards.deadlines[last].get().is_some(), "the timer of the cluster needs a majority");
        others.into_iter().for_each(|board| boards.restart(board));
        boards.sleep(10_000);
        assert_eq!(boards.deadlines[last].get(), None);
        let open_for = boards.ends[last].get() - opened;
        assert!((ms(1890)..=ms(2000)).contains(&open_for), "{open_for:?}");
    }
}

#[test]
fn an_old_command_in_the_log_or_in_a_snapshot_opens_nothing() {
    for snapshot_after in [1000, 1] {
        let boards = Boards::new(snapshot_after);
        boards.sleep(5000);
        let leader = boards.leader();
        let follower = (leader + 1) % 3;
        boards.open(leader);
        boards.sleep(1000);
        boards.restart(follower);
        boards.sleep(500);
        assert_eq!((boards.deadlines[follower].get().is_some(), boards.ends[follower].get()), (true, Instant(0)));
        boards.open(leader);
        boards.sleep(200);
        assert!(boards.ends[follower].get() > boards.cluster.now(), "a new command opens it");
    }
}

#[test]
fn a_command_that_is_applied_late_does_not_open_for_longer() {
    let boards = Boards::new(1000);
    boards.sleep(5000);
    let leader = boards.leader();
    boards.pause.set(ms(1500));
    boards.open(leader);
    boards.sleep(200);
    let (first_end, sent) = (boards.ends[leader].get(), boards.cluster.now());
    boards.open(leader);
    assert!(boards.cluster.now() > sent + ms(1000), "the application was late");
    boards.sleep(200);
    assert!(boards.ends.iter().all(|end| end.get() > first_end && end.get() <= sent + ms(2000)));
}

#[test]
fn the_valve_refuses_to_open_until_all_members_were_on() {
    let boards = Boards::new(1000);
    let leader = boards.leader();
    let absent = (leader + 1) % 3;
    boards.cluster.kill(absent);
    boards.sleep(5000);
    assert_eq!(boards.cluster.node(leader).check_time(), Err(TimeError::NotRunning));
    assert_eq!(*boards.open(leader), *REFUSED);

    boards.cluster.reboot_with(absent, |_, node, mut committed| {
        committed.set_timer(Some(Timestamp(1)));
        assert!(std::iter::from_fn(|| node.poll_event()).any(|event| event == Event::TimerWithoutTime));
        async {}
    });
    boards.restart(absent);
    boards.sleep(5000);
    assert_eq!(*boards.open(leader), *b"open");
}

#[test]
fn a_leader_that_stamps_before_it_has_applied_its_log_is_not_late() {
    let boards = Boards::new(1000);
    for _ in 0..6 {
        boards.sleep(10_000);
        boards.open(boards.leader());
    }
    boards.pause.set(ms(50));
    (0..3).for_each(|board| boards.restart(board));
    let leader = boards.leader();
    boards.sleep(100);
    assert!(boards.cluster.status(leader).applied < boards.cluster.status(leader).committed);
    assert_eq!(*boards.open(leader), *b"open");
    boards.sleep(2100);
    assert_eq!(boards.deadlines[leader].get(), None);
}
