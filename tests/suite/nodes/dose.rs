//! Three boards share a pump, which runs while the lease and the local timer of one of them last.

use crate::*;

/// The command `[pump, seconds]` starts a dose of one of two pumps.
#[derive(Default)]
struct Pumps([Option<Timestamp>; 2]);

impl Application for Pumps {
    fn apply(&mut self, _: &[u8]) -> Response {
        Response::EMPTY
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        self.0[usize::from(command[0])] = Some(context.time().unwrap() + ms(1000).times(command[1].into()));
        Response::EMPTY
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.into_iter().flatten().min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.0 = self.0.map(|until| until.filter(|until| *until > now));
    }

    async fn save(&self, state: &mut impl StateWriter) -> Result<(), SaveError> {
        state.write(format!("{:?}", self.0).as_bytes()).await
    }

    async fn restore(&mut self, _: &mut impl StateReader) -> Result<(), RestoreError> {
        unreachable!("the log is short")
    }
}

struct Machine {
    cluster: Nodes,
    /// The end of each board's timer for the first pump.
    ends: &'static [Cell<Instant>; 3],
}

/// Runs `test` on several machines. It gets the active node and the two standbys.
fn on_machines(preferred: Option<usize>, test: impl Fn(&Machine, [Member; 3])) {
    on_both_front_ends(|| {
        for seed in 0..6 {
            let machine = Machine::new(seed, preferred.map(node_id));
            let [active, first, second] = machine.cluster.roles();
            test(&machine, if seed % 2 == 0 { [active, first, second] } else { [active, second, first] });
            machine.cluster.kill();
        }
    });
}

impl Machine {
    fn new(seed: u64, preferred: Option<NodeId>) -> Self {
        let ends = shared::<[Cell<Instant>; 3]>();
        let setup = Setup::tuned(move |config| {
            (config.time_stamps, config.lease_drift, config.snapshot_after) = (true, Some(200), 1000);
            config.seed += seed * 7919;
        });
        let setup = setup.program(async move |board, mut committed| {
            let (mut pumps, mut timers) = (Pumps::default(), [LocalTimer::for_one_field(); 2]);
            board.spawn(board.run_local_timers());
            preferred.inspect(|&preferred| board.spawn(board.prefer_leader(preferred)));
            ends[board.number].take();
            while committed.update(&mut pumps).await.is_ok() {
                ends[board.number].set([0, 1].map(|pump| timers[pump].update(&committed, pumps.0[pump]))[0]);
            }
        });
        let setup = setup.plain_program(move |board| {
            let (mut pumps, mut timers) = (Buffered::new(Pumps::default()), [LocalTimer::for_one_field(); 2]);
            board.main_loop().node().prefer_leader(preferred);
            Box::new(move || {
                let next = board.main_loop().poll(&mut pumps)?;
                let update = |pump: usize| {
                    board.main_loop().look().update_local_timer(&mut timers[pump], pumps.application.0[pump])
                };
                ends[board.number].set([0, 1].map(update)[0]);
                Ok(next)
            })
        });
        let cluster = setup.logs(16 * 1024, 4096).start();
        sleep(ms(8000));
        Self { cluster, ends }
    }

    fn dose(&self, seconds: u8) {
        self.cluster.leader().commit(&[0, seconds]);
        sleep(ms(500));
    }

    fn pumps(&self, board: Member) -> bool {
        has_lease(board) && self.ends[board.number].get() > now()
    }

    /// Checks that the same node keeps its lease without a gap.
    fn assert_steady(&self, millis: u64) {
        let active = self.cluster.leader();
        for _ in 0..millis / 10 {
            assert!(has_lease(active));
            sleep(ms(10));
        }
    }
}

fn has_lease(board: Member) -> bool {
    board.runs() && board.output_lease().holds(now())
}

fn restart(board: Member) {
    board.reboot();
    sleep(ms(3000));
}

#[test]
fn a_restarted_standby_never_gets_the_lease_before_one_whose_timer_runs() {
    for fault in [|active: Member| active.kill(), |active: Member| active.set_fit_until(Instant(0))] {
        on_machines(None, |machine, [active, restarted, standby]| {
            machine.dose(60);
            restart(restarted);
            // Its own checks have passed, and the other pump gets a dose that it knows.
            restarted.set_fit_until(Instant(u64::MAX));
            active.commit(&[1, 30]);
            sleep(ms(500));
            fault(active);
            let start = now();
            until(|| has_lease(restarted) || machine.pumps(standby));
            assert!(machine.pumps(standby) && now() - start < ms(1500));
        });
    }
}

#[test]
fn a_standby_with_a_penalty_and_its_timer_wins_a_failover_against_a_restarted_one() {
    on_machines(None, |machine, [penalized, first, second]| {
        machine.dose(60);
        penalized.set_fit_until(Instant(0));
        until(|| has_lease(first) || has_lease(second));
        penalized.set_fit_until(Instant(u64::MAX));
        let (active, restarted) = if has_lease(first) { (first, second) } else { (second, first) };
        restart(restarted);
        active.kill();
        until(|| has_lease(restarted) || has_lease(penalized));
        assert!(machine.pumps(penalized));
    });
}

#[test]
fn a_restarted_standby_that_wins_with_the_newest_log_hands_over() {
    on_machines(None, |machine, [active, restarted, standby]| {
        machine.dose(60);
        restart(restarted);
        active.cut_to(standby);
        active.commit(&[1, 0]);
        active.kill();
        sleep(ms(3000));
        assert!(machine.pumps(standby));
    });
}

#[test]
fn a_standby_that_has_got_the_command_late_hands_over_when_its_timer_ends() {
    on_machines(None, |machine, [active, late, standby]| {
        late.isolate();
        sleep(ms(20_000));
        active.commit(&[0, 30]);
        machine.cluster.links.heal();
        sleep(ms(3000));
        active.hand_over(late);
        active.kill();
        assert!(machine.pumps(late));
        sleep(ms(10_000));
        assert!(machine.pumps(standby));
    });
}

#[test]
fn the_only_board_with_a_timer_gets_the_output_back_but_not_after_each_fault() {
    on_machines(None, |machine, [active, first, second]| {
        machine.dose(200);
        [first, second].into_iter().for_each(restart);
        let fail = || {
            active.set_fit_until(Instant(0));
            until(|| has_lease(first) || has_lease(second));
            active.set_fit_until(Instant(u64::MAX));
            sleep(ms(5000));
            machine.pumps(active)
        };
        assert!(fail());
        assert!(!(fail() && fail()), "each standby hands back at once only the first time");
        machine.assert_steady(20_000);
        sleep(ms(45_000));
        assert!(machine.pumps(active));
    });
}

#[test]
fn after_a_restart_of_all_boards_the_lease_is_steady_and_the_next_dose_runs() {
    on_machines(None, |machine, _| {
        machine.dose(60);
        machine.cluster.reboot();
        let active = machine.cluster.leader();
        until(|| has_lease(active));
        machine.assert_steady(5000);
        assert!(!machine.pumps(active));
        active.set_fit_until(Instant(0));
        sleep(ms(2000));
        machine.dose(5);
        assert!(machine.pumps(machine.cluster.leader()));
        machine.assert_steady(10_000);
    });
}

#[test]
fn a_restarted_preferred_node_waits_for_the_end_of_the_dose() {
    on_machines(Some(2), |machine, [preferred, ..]| {
        assert_eq!(preferred.number, 2);
        machine.dose(30);
        restart(preferred);
        assert!(machine.pumps(machine.cluster.leader()));
        machine.assert_steady(25_000);
        sleep(ms(6000));
        assert!(has_lease(preferred));
    });
}

#[test]
fn a_transfer_to_a_restarted_standby_succeeds_and_is_undone() {
    on_machines(None, |machine, [active, restarted, standby]| {
        machine.dose(60);
        restart(restarted);
        active.hand_over(restarted);
        assert!(has_lease(restarted));
        sleep(ms(3500));
        assert!(machine.pumps(active) || machine.pumps(standby));
        assert_eq!(restarted.lease_drops(), 0);
    });
}
