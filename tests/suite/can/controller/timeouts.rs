//! The timeouts that a controller derives. The flash always takes as long as its data sheet allows.

use quoring_kit::{Random, short_or_full};

use super::*;

const FAST_BUS: CanConfig = CanConfig::standard(0x680, 500_000);
const FD_BUS: CanConfig = FAST_BUS.with_fd().with_data_bit_rate(2_000_000);

/// Even with the small log of a [`Machine`], a catch-up rarely makes the leader drop a frame.
const NOTES_PER_DROP: u16 = 1000;

/// The bus of a [`Machine`] has few other frames.
const fn shortest(boards: u8, bus: CanConfig) -> Settings<Pump> {
    derived(boards, bus).with_bus_load(0)
}

/// A running machine, and a tool that sends it 20 commands a second.
struct Loaded {
    machine: Machine<Pump>,
    notes: u16,
    random: Random,
}

impl Loaded {
    fn new(settings: Settings<Pump>, flash: FlashTiming) -> Self {
        let machine = blank(settings, 1).with_flash(flash);
        machine.commission();
        switch_on(&machine);
        // The first leases of a term are short.
        machine.run_for(seconds(1));
        Self { machine, notes: 0, random: Random::new(7) }
    }

    fn send_note(&mut self) {
        self.notes += 1;
        self.machine.send(NOTE, &self.notes.to_le_bytes());
    }

    /// Sends commands, and checks that the pin does not go off for a microsecond.
    #[track_caller]
    fn drive_through(&mut self, commands: usize) {
        let (start, before) = (self.machine.now(), self.machine.pin_time());
        for _ in 0..commands {
            self.send_note();
            self.machine.run_for(ms(25) + Duration(self.random.below(50_000) as u64));
        }
        assert_eq!(self.machine.pin_time().0 - before.0, (self.machine.now() - start).0, "{}", self.machine);
    }

    /// Does the same while a standby catches up. The leader then saves no snapshot, so its small
    /// log can fill up, and then its queue of frames. It must report each frame that it drops.
    #[track_caller]
    fn drive_through_catch_up(&mut self, commands: usize, flash: FlashTiming) {
        for _ in 0..commands {
            let before = self.lost_notes();
            self.drive_through(1);
            let is_reported = warning(&self.machine, roles(&self.machine)[0]) == Some(Warning::DroppedCommand(NOTE));
            // A board that stalls can miss frames.
            assert!(self.lost_notes() == before || is_reported || !flash.erases_in_background, "a silent loss");
        }
    }

    /// Returns how many notes before the last applied one are missing.
    fn lost_notes(&self) -> u16 {
        let state = self.machine.state();
        state.last_note - state.notes
    }

    fn erases(&self, board: usize) -> u64 {
        self.machine.flash(board).counters().erases
    }
}

fn timeout(settings: Settings<Pump>, flash: FlashTiming) -> Duration {
    blank(settings, 0).with_flash(flash).election_timeout()
}

#[test]
fn whatever_can_delay_the_lease_lengthens_the_timeout() {
    let base = shortest(3, FAST_BUS);
    let least = timeout(base, SEPARATE_BANK);
    assert!(least < ms(70), "{least:?}");
    assert!(timeout(base, FlashTiming::STM32G0) > FlashTiming::STM32G0.erase.times(4));
    for slower in
        [base.with_bus_load(50), shortest(3, BUS), shortest(5, FAST_BUS), shortest(3, FAST_BUS.with_share(50))]
    {
        assert!(timeout(slower, SEPARATE_BANK) > least, "{slower:?}");
    }
    assert!(timeout(base.with_release(ms(100)), SEPARATE_BANK).0 >= least.0 + ms(99).0);
    assert!(timeout(shortest(3, FD_BUS), FlashTiming { write: ms(1), ..SEPARATE_BANK }) >= ms(50), "a slow `control`");
    assert_eq!(timeout(base.with_snapshot_pages(4), SEPARATE_BANK), least);
    assert_eq!(timeout(base.with_election_timeout(ms(777)), SEPARATE_BANK), ms(777));
}

#[test]
fn a_release_time_does_not_shorten_the_time_that_an_overdue_renewal_has() {
    let margin = |release| {
        let timeout = timeout(shortest(3, FAST_BUS).with_release(release), SEPARATE_BANK).0;
        // The lease is a heartbeat shorter than the timeout, and a renewal is overdue after another
        // heartbeat and an eighth of the timeout.
        timeout - release.0 - 2 * (timeout / 10) - timeout / 8
    };
    for release in [5, 20, 100, 1000].map(ms) {
        assert!(margin(release) + ms(1).0 >= margin(Duration::ZERO), "{release:?}");
    }
}

#[test]
#[should_panic = "the bus load must be at most 75 percent"]
fn a_bus_without_space_for_the_cluster_is_refused() {
    blank(derived(3, BUS).with_bus_load(76), 0);
}

#[test]
fn the_output_stays_on_through_erases_snapshots_and_the_catch_up_of_a_standby() {
    let machines = [
        (shortest(3, FAST_BUS), SEPARATE_BANK),
        (shortest(3, FD_BUS), SEPARATE_BANK),
        (shortest(3, FAST_BUS).with_release(ms(100)), SEPARATE_BANK),
        (shortest(5, FAST_BUS), SEPARATE_BANK),
        (shortest(3, BUS), FlashTiming::STM32G4.in_separate_bank()),
        (shortest(3, FAST_BUS), FlashTiming::STM32G0),
    ];
    for (settings, flash) in machines {
        println!("{settings:?}, {flash:?}");
        let mut loaded = Loaded::new(settings, flash);
        let [active, standby, _] = roles(&loaded.machine);
        for _ in 0..short_or_full(1, 20) {
            loaded.machine.cut_power(standby);
            // The others purge their logs meanwhile, so it needs a snapshot.
            let lost = loaded.lost_notes();
            loaded.drive_through(250);
            assert!(loaded.lost_notes() == lost || !flash.erases_in_background, "a command is lost");
            loaded.machine.restore_power(standby);
            loaded.drive_through_catch_up(40, flash);
            loaded.machine.replace(standby);
            loaded.drive_through_catch_up(120, flash);
        }
        loaded.machine.run_until_ready();
        assert!(loaded.erases(active) > 8, "the log has gone round");
        let dropped = loaded.notes - loaded.machine.state().notes;
        assert!(dropped <= loaded.notes / NOTES_PER_DROP || !flash.erases_in_background, "{dropped} are lost");
    }
}

/// The witness erases two pages for its vote, so the lease has no time for an erase of the leader.
#[test]
fn the_output_stays_on_when_the_leader_switches_to_the_witness_with_an_erase_due() {
    let pair = shortest(2, FAST_BUS).with_witness(MACHINE_ID);
    let with_frequent_snapshots = pair.with_config(|config| config.snapshot_after = 8);
    for (settings, rounds) in [(pair, short_or_full(150, 1500)), (with_frequent_snapshots, short_or_full(50, 500))] {
        let mut loaded = Loaded::new(settings, FlashTiming::STM32G0);
        let [active, ..] = roles(&loaded.machine);
        for _ in 0..rounds {
            loaded.drive_through(4);
            loaded.machine.cut_power(1 - active);
            loaded.drive_through(12);
            loaded.machine.restore_power(1 - active);
            loaded.machine.run_for(loaded.machine.election_timeout().times(6));
        }
        assert!(loaded.erases(2) >= rounds as u64, "the witness has stood in");
        // The long run warns of flash wear, which a `Machine` accepts only once it is printed.
        println!("{}", loaded.machine);
    }
}

#[test]
fn a_failover_ends_within_the_longest_gap_wherever_it_meets_the_erases() {
    for (settings, flash) in [(shortest(3, FAST_BUS), SEPARATE_BANK), (shortest(3, FD_BUS), SEPARATE_BANK)] {
        let mut loaded = Loaded::new(settings, flash);
        let mut gaps = Vec::new();
        for _ in 0..short_or_full(25, 1000) {
            // In turn, the votes land on all places of a page.
            let commands = 10 + loaded.random.below(10);
            loaded.drive_through(commands);
            loaded.send_note();
            loaded.machine.run_for(ms(3));
            let [active, ..] = roles(&loaded.machine);
            loaded.machine.cut_power(active);
            gaps.push(failover(&loaded.machine, active));
            loaded.machine.restore_power(active);
            loaded.machine.run_until_ready();
        }
        gaps.sort();
        let (median, worst) = (gaps[gaps.len() / 2], gaps[gaps.len() - 1]);
        assert!(
            median < loaded.machine.election_timeout().times(2) && worst <= loaded.machine.longest_gap(),
            "{gaps:?}"
        );
    }
}

/// A board erases no page in advance right after a restart, so its vote may have to wait for one.
#[test]
fn a_failover_waits_for_no_snapshot_and_ends_within_the_longest_gap_after_restarts() {
    // The gate would wait for a note, and a snapshot may begin meanwhile.
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(SWITCH, 1, |_| Some(Command::Switch(true))),
        CommandInput::new(NOTE, 2, |_| Some(Command::Note(0))).may_be_lost(),
    ];
    let settings = shortest(3, FAST_BUS).with_commands(COMMANDS).with_config(|config| config.snapshot_after = 1);
    let mut loaded = Loaded::new(settings, FlashTiming::STM32G4.in_separate_bank());
    let mut elections_with_erase = 0;
    for round in 0..1000 {
        if round >= short_or_full(40, 1000) && elections_with_erase > 0 {
            break;
        }
        let [active, standbys @ ..] = roles(&loaded.machine);
        for board in standbys {
            restart(&loaded.machine, board);
            loaded.machine.run_until_ready();
        }
        // The standbys may learn only from the next leader that this entry is committed.
        loaded.send_note();
        loaded.machine.run_for(Duration(loaded.random.below(5000) as u64));
        let (machine, start) = (&loaded.machine, loaded.machine.now());
        let statuses = || standbys.map(|board| machine.status(board).unwrap());
        let erases = || standbys.map(|board| loaded.erases(board));
        let old_term = statuses()[0].term;
        machine.cut_power(active);
        machine.run_until(|| statuses().iter().any(|status| status.term > old_term));
        let (applied, erased) = (statuses().map(|status| status.applied), erases());
        failover(machine, active);
        // A snapshot from before the failure may still finish, after the erase of a log page.
        assert!(statuses().iter().zip(applied).all(|(status, applied)| status.snapshot <= applied));
        assert!(machine.now() - start <= machine.longest_gap(), "{:?}", machine.now() - start);
        elections_with_erase += usize::from(erases() != erased);
        machine.restore_power(active);
        machine.run_until_ready();
    }
    assert!(elections_with_erase > 0);
}

#[test]
fn the_longest_gap_allows_for_fewer_erases_in_a_separate_bank() {
    let gap = |boards, flash| {
        blank(shortest(boards, FAST_BUS).with_commands(&[]).with_election_timeout(ms(200)), 0)
            .with_flash(flash)
            .longest_gap()
    };
    let erases = |boards, flash: FlashTiming| {
        (gap(boards, flash).0 - gap(boards, FlashTiming { erase: Duration::ZERO, ..flash }).0) / flash.erase.0
    };
    assert_eq!([erases(3, SEPARATE_BANK), erases(4, SEPARATE_BANK), erases(3, FlashTiming::STM32G0)], [2, 3, 5]);
    assert_eq!(erases(3, FlashTiming { erase: ms(200), ..SEPARATE_BANK }), 5, "the erase outlasts the timeout");
    let long_erase = FlashTiming { erase: ms(120), ..SEPARATE_BANK };
    assert_eq!([erases(4, long_erase), erases(5, long_erase)], [3, 5], "five boards may split the vote");
}

#[test]
fn a_command_frame_outlasts_a_failover_that_takes_several_short_timeouts() {
    let mut loaded = Loaded::new(shortest(3, FAST_BUS), SEPARATE_BANK);
    let [active, standby, _] = roles(&loaded.machine);
    loaded.machine.cut_power(active);
    loaded.send_note();
    loaded.machine.run_for(ms(5));
    loaded.machine.unplug(standby);
    loaded.machine.run_for(loaded.machine.longest_gap());
    loaded.machine.plug(standby);
    loaded.machine.run_until(|| loaded.machine.state().notes == 1);
}

/// Each erase loses frames, so the link backs off, and then retransmits in full.
#[test]
fn retransmissions_after_erases_do_not_delay_the_lease_renewal() {
    // The cluster cannot keep up with this rate, so some frames are lost.
    let plain = derived(3, BUS).with_release(ms(80)).without_stop_command();
    for settings in [plain, plain.with_election_timeout(TIMEOUT), plain.with_key(KEY)] {
        // With the key, seed 10 queues a follower's confirmation behind responses in full.
        for seed in (0..20).filter(|seed| short_or_full([0, 1, 10].contains(seed), true)) {
            let (machine, _) = running_with(settings, seed);
            for note in 0..1000u16 {
                machine.send(NOTE, &note.to_le_bytes());
                assert_stays(&machine, ms(25), || machine.is_pin_on());
            }
        }
    }
}
