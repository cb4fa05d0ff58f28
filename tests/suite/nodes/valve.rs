//! The example `valve`: the cluster timer and the local timer.

#[path = "../../../drivers/examples/valve/valve.rs"]
mod example;

use quoring::testing::Cluster;

use self::example::Valve;
use crate::*;

const REFUSED: &[u8] = b"refused: the time does not run";

#[test]
fn the_valve_opens_only_with_a_time_and_closes_at_its_deadline() {
    let cluster = Cluster::<3>::new(Valve::default());
    assert_eq!((&*cluster.propose(b"open"), cluster.node(0).check_time()), (REFUSED, Err(TimeError::SwitchedOff)));
    let (mut valve, context) = (Valve::default(), CommandContext::new(LogIndex(1)));
    assert_eq!((&*valve.apply_with_context(b"open", context), valve.next_deadline()), (REFUSED, None));
    assert_eq!(*valve.apply_with_context(b"open", context.with_time(Timestamp(5))), *b"open");
    assert_eq!(valve.next_deadline(), Some(Timestamp(2_000_005)));
    valve.handle_deadline(Timestamp(2_000_005));
    assert_eq!(valve.open_until, None);
}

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
    let is_set = &*leak(Cell::new(true));
    let cluster = Cluster::<3>::with_config(Valve::default(), move |config| {
        (config.time_stamps, config.snapshot_after) = (is_set.get(), 1);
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

/// Has a deadline that has long passed, and never removes it. It grows by `drift` in each call.
struct Overdue {
    deadline: Cell<u64>,
    drift: u64,
}

impl Application for Overdue {
    fn apply(&mut self, _: &[u8]) -> Response {
        Response::EMPTY
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        Some(Timestamp(self.deadline.replace(self.deadline.get() + self.drift)))
    }

    async fn save(&self, _: &mut impl StateWriter) -> Result<(), SaveError> {
        Ok(())
    }

    async fn restore(&mut self, _: &mut impl StateReader) -> Result<(), RestoreError> {
        Ok(())
    }
}

/// Virtual time passes only while all tasks sleep.
#[test]
fn a_loop_that_goes_on_after_each_error_lets_the_processor_sleep() {
    let switched_off = UpdateError::Time(TimeError::SwitchedOff);
    for (time_stamps, drift, expected) in [(true, 0, UpdateError::DeadlineKept), (false, 1, switched_off)] {
        let (cluster, [_, node, _]) = Setup::tuned(move |config| config.time_stamps = time_stamps).elect();
        sleep(ms(5000));
        cluster.commit(0..1); // this entry brings the time
        let errors = shared::<Cell<u32>>();
        node.reboot_with(async move |_, mut committed| {
            let mut application = Overdue { deadline: Cell::new(1), drift };
            loop {
                if let Err(error) = committed.update(&mut application).await {
                    assert_eq!(error, expected);
                    errors.update(|count| count + 1);
                    assert!(errors.get() <= 1000, "`{error}` comes without a pause");
                }
            }
        });
        sleep(ms(5000));
        assert!(errors.get() > 1, "`{expected}` comes again");
        node.kill();
    }
}

/// The outputs of three boards with a valve each.
#[derive(Default)]
struct Valves {
    /// The latest time until which each board has opened its output since its start.
    ends: [Cell<Instant>; 3],
    /// Whether the state of each board has a deadline.
    has_deadline: [Cell<bool>; 3],
    /// How long an asynchronous application waits after each update.
    pause: Cell<Duration>,
}

fn start(snapshot_after: u32) -> (Nodes, &'static Valves) {
    let valves = shared::<Valves>();
    let setup = Setup::tuned(move |config| (config.time_stamps, config.snapshot_after) = (true, snapshot_after));
    let setup = setup.program(async move |board, mut committed| {
        let (mut valve, mut timer, end) = (Valve::default(), LocalTimer::for_one_field(), &valves.ends[board.number]);
        board.spawn(board.run_local_timers());
        end.take();
        loop {
            committed.update(&mut valve).await.expect("the node runs");
            end.set(timer.update(&committed, valve.open_until).max(end.get()));
            valves.has_deadline[board.number].set(valve.open_until.is_some());
            executor().sleep(valves.pause.get()).await;
        }
    });
    let setup = setup.plain_program(move |board| {
        let (mut valve, mut timer, end) =
            (Buffered::new(Valve::default()), LocalTimer::for_one_field(), &valves.ends[board.number]);
        end.take();
        Box::new(move || {
            let next = board.main_loop().poll(&mut valve)?;
            let deadline = valve.application.open_until;
            end.set(board.main_loop().look().update_local_timer(&mut timer, deadline).max(end.get()));
            valves.has_deadline[board.number].set(deadline.is_some());
            Ok(next)
        })
    });
    (setup.logs(16 * 1024, 4096).start(), valves)
}

#[test]
fn the_last_board_closes_its_valve_within_two_seconds_and_leaves_it_closed() {
    on_both_front_ends(|| {
        for last in 0..3 {
            let (cluster, valves) = start(1000);
            sleep(ms(5050));
            assert_eq!(*cluster.leader().commit(b"open"), *b"open");
            let (opened, [_, others @ ..]) = (now(), cluster.starting_at(last));
            sleep(ms(500));
            others.into_iter().for_each(Slot::kill);
            sleep(ms(10_000));
            assert!(valves.has_deadline[last].get(), "the timer of the cluster needs a majority");
            others.into_iter().for_each(Slot::reboot);
            sleep(ms(10_000));
            let open_for = valves.ends[last].get() - opened;
            assert!(!valves.has_deadline[last].get() && (ms(1890)..=ms(2000)).contains(&open_for), "{open_for:?}");
        }
    });
}

#[test]
fn a_deadline_comes_on_all_nodes() {
    on_both_front_ends(|| {
        let (cluster, valves) = start(1000);
        sleep(ms(5000));
        assert_eq!(*cluster.leader().commit(b"open"), *b"open");
        sleep(ms(1900));
        assert!(valves.has_deadline.iter().all(Cell::get));
        sleep(ms(200));
        assert!(!valves.has_deadline.iter().any(Cell::get));
    });
}

#[test]
fn a_local_timer_ends_in_time_even_if_its_node_gets_the_command_late() {
    on_both_front_ends(|| {
        let (cluster, valves) = start(1000);
        sleep(ms(5000));
        let [leader, _, late] = cluster.roles();
        late.isolate();
        leader.commit(b"open");
        let latest = now() + ms(2000);
        sleep(ms(500));
        cluster.links.heal();
        until(|| valves.has_deadline[late.number].get());
        let end = valves.ends[late.number].get();
        assert!(end > now(), "the valve opens");
        assert!(end <= latest, "the valve closes in time");
    });
}

#[test]
fn an_old_command_in_the_log_or_in_a_snapshot_opens_nothing() {
    on_both_front_ends(|| {
        for snapshot_after in [1000, 1] {
            let (cluster, valves) = start(snapshot_after);
            sleep(ms(5000));
            let [leader, follower, _] = cluster.roles();
            leader.commit(b"open");
            sleep(ms(1000));
            follower.reboot();
            sleep(ms(500));
            assert!(valves.has_deadline[follower.number].get() && valves.ends[follower.number].get() == Instant(0));
            leader.commit(b"open");
            sleep(ms(200));
            assert!(valves.ends[follower.number].get() > now(), "a new command opens it");
        }
    });
}

#[test]
fn a_command_that_is_applied_late_does_not_open_for_longer() {
    let (cluster, valves) = start(1000);
    sleep(ms(5000));
    let leader = cluster.leader();
    valves.pause.set(ms(1500));
    leader.commit(b"open");
    sleep(ms(200));
    let (first_end, sent) = (valves.ends[leader.number].get(), now());
    leader.commit(b"open");
    assert!(now() > sent + ms(1000), "the application was late");
    sleep(ms(200));
    assert!(valves.ends.iter().all(|end| end.get() > first_end && end.get() <= sent + ms(2000)));
}

#[test]
fn the_valve_refuses_to_open_until_all_members_were_on() {
    let [leader, absent, _] = start(1000).0.roles();
    absent.kill();
    sleep(ms(5000));
    assert_eq!((leader.check_time(), &*leader.commit(b"open")), (Err(TimeError::NotRunning), REFUSED));
    absent.reboot_with(async |_, mut committed| committed.set_timer(Some(Timestamp(1))));
    idle();
    assert!(absent.events().contains(&Event::TimerWithoutTime));
    sleep(ms(5000));
    assert_eq!(*leader.commit(b"open"), *b"open");
}

#[test]
fn a_leader_that_stamps_before_it_has_applied_its_log_is_not_late() {
    let (cluster, valves) = start(1000);
    for _ in 0..6 {
        sleep(ms(10_000));
        cluster.leader().commit(b"open");
    }
    valves.pause.set(ms(50));
    cluster.reboot();
    let leader = cluster.leader();
    sleep(ms(100));
    assert!(leader.status().applied < leader.status().committed);
    assert_eq!(*leader.commit(b"open"), *b"open");
    sleep(ms(2100));
    assert!(!valves.has_deadline[leader.number].get());
}

/// The first command starts it. It then moves its deadline by a second at a time.
#[derive(Clone, Default)]
struct Metronome {
    deadline: Option<Timestamp>,
    beats: u32,
}

impl Application for Metronome {
    fn apply(&mut self, _: &[u8]) -> Response {
        Response::EMPTY
    }

    fn apply_with_context(&mut self, _: &[u8], context: CommandContext) -> Response {
        self.deadline = self.deadline.or(context.time().ok().map(|now| now + ms(1000)));
        Response::EMPTY
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.deadline
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.deadline = self.deadline.map(|deadline| deadline + ms(1000));
        self.beats += 1;
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.beats.to_le_bytes()).await
    }

    async fn restore(&mut self, _: &mut impl StateReader) -> Result<(), RestoreError> {
        unreachable!("no node restarts or falls behind")
    }
}

#[test]
fn a_deadline_that_is_moved_comes_again() {
    let cluster = Cluster::<3>::with_config(Metronome::default(), |config| config.time_stamps = true);
    cluster.propose(b"start");
    cluster.sleep(ms(3500));
    assert_eq!(cluster.state().beats, 3);
}

/// Each command sets a deadline 100 ms later.
#[derive(Default)]
struct Recorder {
    deadline: Option<Timestamp>,
    seen: Rc<RefCell<Vec<CommandContext>>>,
}

impl Application for Recorder {
    fn apply(&mut self, _: &[u8]) -> Response {
        Response::EMPTY
    }

    fn apply_with_context(&mut self, _: &[u8], context: CommandContext) -> Response {
        self.deadline = context.time().ok().map(|now| now + ms(100));
        self.seen.borrow_mut().push(context);
        Response::EMPTY
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.deadline
    }

    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        assert!(self.deadline.take() <= context.time().ok());
        self.seen.borrow_mut().push(context);
    }

    async fn save(&self, _: &mut impl StateWriter) -> Result<(), SaveError> {
        unreachable!("the log is short")
    }

    async fn restore(&mut self, _: &mut impl StateReader) -> Result<(), RestoreError> {
        unreachable!("the log is short")
    }
}

#[test]
fn a_deadline_has_the_same_index_and_version_on_all_nodes_and_in_a_replay() {
    on_both_front_ends(|| {
        let seen = shared::<[Rc<RefCell<Vec<CommandContext>>>; 3]>();
        let recorder = |node: Member| {
            seen[node.number].take();
            Recorder { deadline: None, seen: seen[node.number].clone() }
        };
        let setup = Setup::tuned(|config| (config.time_stamps, config.snapshot_after) = (true, 1000));
        let setup = setup.program(async move |node, mut committed| {
            let mut recorder = recorder(node);
            while committed.update(&mut recorder).await.is_ok() {}
        });
        let setup = setup.plain_program(move |node| {
            let mut recorder = Buffered::new(recorder(node));
            Box::new(move || node.main_loop().poll(&mut recorder))
        });
        let (cluster, nodes) = setup.logs(16 * 1024, 4096).elect();
        for node in nodes {
            node.install(|config| config.command_version = 1);
            sleep(ms(5000));
            cluster.leader().commit(b"start");
            sleep(ms(500));
        }
        nodes[0].reboot();
        sleep(ms(5000));
        let first = seen[0].borrow();
        assert!(seen.iter().all(|other| *other.borrow() == *first));
        assert_eq!(first.iter().map(CommandContext::command_version).collect::<Vec<_>>(), [0, 0, 0, 0, 1, 1]);
        assert!(first.chunks(2).all(|pair| pair[1].index() == pair[0].index().next()));
    });
}

/// The deadline was set before the node had caught up, so the timer must keep the output off.
#[test]
fn a_local_timer_changes_only_with_its_deadline() {
    let ends = shared::<RefCell<Vec<Instant>>>();
    let setup = Setup::tuned(|config| config.time_stamps = true).nodes(1).program(async move |node, mut committed| {
        let deadline = Some(Timestamp(60_000_000));
        let mut timer = LocalTimer::for_one_field();
        node.spawn(node.run_local_timers());
        loop {
            ends.borrow_mut().push(timer.update(&committed, deadline));
            committed.next().await.expect("the node runs");
        }
    });
    let node = setup.start().leader();
    sleep(ms(1000));
    node.commit(b"later");
    assert_eq!(ends.take(), [Instant(0); 2]);
}
