//! What happens to a machine: faults, and commands at the worst moments.

mod probes;
mod updates;

use quoring::controller::Button;
use quoring_kit::ms;

use super::bench::{Bench, Fault};
use super::operator::FRAME_INTERVAL;
use super::plant::Command;
use super::product::pick;
use super::sensors::Sensor;

const HOUR: u32 = 3600;
/// More commands than the log of a `Machine` holds.
pub(super) const FULL_LOG: usize = 300;

/// A name, a weight, and the step.
type Step = (&'static str, usize, fn(&mut Bench));

const STEPS: &[Step] = &[
    ("commands", 2, Bench::operate),
    ("fault amid commands", 6, Bench::disturb_commands),
    ("one fault amid commands", 8, Bench::disturb_calm_commands),
    ("outage amid commands", 4, Bench::interrupt_commands),
    ("loose plugs", 3, Bench::loosen_plugs),
    ("heal", 2, Bench::heal),
    ("notes", 1, Bench::fill_log),
    ("absence amid notes", 1, Bench::leave_behind),
    ("interval", 1, Bench::set_interval),
    ("history", 1, Bench::resize_history),
    ("update", 4, Bench::update),
    ("spare", 1, Bench::insert_spare),
    ("rescue", 1, Bench::rescue),
    ("gaps", 2, Bench::probe_gaps),
    ("plain failover", 1, Bench::probe_failover),
    ("isolation", 2, Bench::probe_isolation),
    ("cluster time", 1, Bench::probe_time),
    ("devices", 3, Bench::probe_devices),
];

impl Bench {
    pub(super) fn take_step(&mut self) {
        let steps = Vec::from_iter(STEPS.iter().flat_map(|step| std::iter::repeat_n(step, step.1)));
        let (name, _, step) = pick(&mut self.random, &steps);
        self.log(format_args!("STEP {name}; {:?}, {:?}\n{}", self.faults, self.installed, self.machine));
        step(self);
        self.pause(&[20, 300, 1500]);
    }

    fn pause(&mut self, longest: &[u64]) {
        let longest = ms(pick(&mut self.random, longest));
        self.run_randomly(longest);
    }

    /// Faults of the active board matter most.
    fn any_board(&mut self) -> usize {
        let any = self.random.below(self.product.nodes());
        self.machine.active().filter(|_| self.random.one_in(2)).unwrap_or(any)
    }

    /// Gives a few commands of any source, in quick succession.
    fn operate(&mut self) {
        for _ in 0..self.random.below(4) {
            let board = self.any_board() % self.product.boards;
            match self.random.below(16) {
                0..5 => self.press(!self.operator.position),
                5 => self.press(self.operator.position),
                6..8 => self.send_note(),
                8..11 => self.demand_step(),
                11 => self.sound_horn(),
                12 => (0..pick(&mut self.random, &[1, 20])).for_each(|_| self.dim_light()),
                13 => _ = self.press_button(board),
                14 if self.has_handle(board) => {
                    let patience = ms(pick(&mut self.random, &[0, 10, 1000, 4000]));
                    self.call(board, patience);
                }
                15 if self.random.one_in(3) => self.flood(),
                _ => {}
            }
            self.pause(&[2, 30, 30, 200]);
        }
    }

    fn sound_horn(&mut self) {
        self.product.horn.into_iter().for_each(|(_, tenths)| self.send(Command::Horn(tenths)));
    }

    /// Lets one thing go wrong.
    fn disturb(&mut self) {
        let (board, bus) = (self.any_board(), self.random.below(self.product.buses));
        match self.random.below(8) {
            0 => return self.restart(board),
            1 => return self.hang(board),
            2 => return self.machine.active().into_iter().for_each(|active| self.hand_over(active)),
            _ => {}
        }
        let mut faults = [Fault::Off(board), Fault::Unplugged(board), Fault::UnpluggedFrom(board, bus)].repeat(2);
        // A witness that cannot read its flash does not start, which a `Machine` refuses.
        let node = board % self.product.boards;
        faults.extend([Fault::BusCut(bus), Fault::BrokenFlash(node), Fault::Unfit(node)]);
        faults.extend(self.machine.has_power(board).then_some(Fault::TornWrite(board)));
        if let sensors @ [_, ..] = &self.product.sensors[..] {
            let sensor = pick(&mut self.random, sensors);
            faults.extend([Fault::Deaf(board, sensor), Fault::Deaf(board, sensor), Fault::Silent(sensor)]);
        }
        let fault = pick(&mut self.random, &faults);
        self.inject(fault);
    }

    /// Gives commands just before and after a disturbance, and maybe its repair.
    fn disturb_commands(&mut self) {
        self.operate();
        self.disturb();
        self.pause(&[2, 30, 200]);
        self.operate();
        self.pause(&[2, 300, 2500]);
        if !self.random.one_in(3) {
            self.operate();
            self.heal();
            self.pause(&[2, 30, 200]);
            self.operate();
        }
    }

    fn disturb_calm_commands(&mut self) {
        self.settle();
        let stream = pick(&mut self.random, &[0, 0, 10]);
        (0..stream).for_each(|_| self.send_note());
        self.disturb_commands();
    }

    /// Takes the quorum away for a while, or the power of all boards.
    fn interrupt_commands(&mut self) {
        let (first, nodes) = (self.any_board(), self.product.nodes());
        let count = pick(&mut self.random, &[nodes, nodes - 1, nodes / 2 + 1]);
        self.operate();
        let is_blackout = self.random.one_in(2);
        for board in (first + 1..=first + count).map(|board| board % nodes) {
            let is_off = is_blackout || self.random.one_in(2);
            self.inject(if is_off { Fault::Off(board) } else { Fault::Unplugged(board) });
        }
        if (0..nodes).all(|board| !self.machine.has_power(board)) {
            self.outputs.blackout_at = self.machine.now();
        }
        for _ in 0..2 {
            self.pause(&[30, 300, 3000]);
            self.operate();
        }
        self.heal();
        self.pause(&[2, 30, 300]);
        self.operate();
    }

    /// Each press misses another board, and then the leader changes, all within one expiry.
    fn loosen_plugs(&mut self) {
        self.settle();
        for _ in 0..2 + self.random.below(3) {
            let board = self.any_board();
            self.inject(Fault::Unplugged(board));
            if self.random.one_in(3) {
                self.send_note()
            } else {
                self.press(!self.operator.position)
            }
            self.run_for(FRAME_INTERVAL);
            self.heal();
            self.pause(&[2, 30]);
        }
        let Some(board) = self.machine.active() else { return };
        if self.random.one_in(2) { self.hand_over(board) } else { self.restart(board) }
    }

    fn fill_log(&mut self) {
        let count = pick(&mut self.random, &[20, 100, FULL_LOG]);
        self.send_notes(count);
    }

    /// A board returns amid a stream of frames, and must catch up from a snapshot.
    fn leave_behind(&mut self) {
        self.settle();
        let board = self.any_board();
        let fault = pick(&mut self.random, &[Fault::Off(board), Fault::Unplugged(board), Fault::Unplugged(board)]);
        // It leaves with a frame whose entry it has not seen.
        self.send_note();
        self.run_for(ms(1));
        self.inject(fault);
        self.send_notes(FULL_LOG * 2 / 3);
        self.heal();
        self.send_notes(20);
    }

    fn set_interval(&mut self) {
        let intervals = [None, Some(0), Some(0), Some(2), Some(30), Some(6 * HOUR), Some(3 * 7 * 24 * HOUR)];
        let interval = pick(&mut self.random, &intervals);
        self.send(Command::Interval(interval));
    }

    fn insert_spare(&mut self) {
        if self.settle() {
            let board = self.any_board();
            self.machine.replace(board);
            self.note_disturbance("spare", Some(board));
            self.operate();
            self.settle();
        }
    }

    /// The machine is stopped while one board is off, and then rescued from that board.
    fn rescue(&mut self) {
        if self.product.has_witness || !self.is_installed(self.target) || !self.settle() {
            return;
        }
        // The survivor has applied its whole log, so that the oracle knows where history continues.
        let survivor = self.any_board();
        let log =
            |bench: &Self| bench.machine.status(survivor).filter(|it| it.applied == it.last && it.durable == it.last);
        self.run_until("a quiet log", |bench| log(bench).is_some());
        let (last, pump) = (log(self).map(|status| status.last), self.views.borrow()[survivor].pump.clone());
        self.inject(Fault::Off(survivor));
        self.press(false);
        self.run_for(ms(1000));
        for board in (0..self.product.boards).filter(|board| *board != survivor) {
            self.machine.replace(board);
            self.note_disturbance("spare", Some(board));
        }
        self.oracle().note_rescue(self.machine.now(), last.unwrap_or_default(), &pump);
        self.note_disturbance("rescue", None);
        self.heal();
        self.run_for(ms(10_200) + self.times.timeout.times(2));
        self.machine.set_buttons(survivor, &[Button::Begin]);
        self.run_for(ms(4000));
        self.machine.set_buttons(survivor, &[]);
        if self.random.one_in(2) {
            self.run_until("a rescue", |bench| {
                bench.machine.status(survivor).is_some_and(|it| it.members.voters.len() == 1)
            });
            self.pause(&[2, 300]);
            self.restart(survivor);
        }
        self.settle();
    }

    /// The engine claims another address, and sends with another priority.
    fn change_address(&mut self) {
        self.machine.silence_input(self.sender_of(Sensor::Engine));
        let (priority, address) = (self.random.below(7) as u32, self.random.below(254) as u32);
        self.engine_id = priority << 26 | self.engine_id & super::sensors::ENGINE_MASK | address;
        self.start_sensor(Sensor::Engine);
    }
}
