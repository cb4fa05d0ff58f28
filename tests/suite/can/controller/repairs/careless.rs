//! The careless technician, who holds either button on any board, and installs any spare.

use quoring::controller::Button;
use quoring_kit::ms;

use super::bench::{Bench, Cut};

const MOST_ACTIONS: usize = 6;

type Misuse = (&'static str, fn(&mut Bench, usize, Button));

/// None of these is a request.
pub(super) const MISUSES: [Misuse; 5] = [
    ("is released early", Bench::release_early),
    ("is stuck", Bench::stick),
    ("is down at the start", Bench::press_at_start),
    ("is joined by the other button", Bench::press_both),
    ("has a loose contact", Bench::flicker),
];

impl Bench {
    pub(super) fn work_carelessly(&mut self) {
        self.commission_carelessly();
        for _ in 0..=self.random.below(MOST_ACTIONS) {
            if self.equipment.has_second_bus {
                self.cut_one_bus();
            }
            self.act();
            let longest = if self.random.one_in(2) { 1000 } else { 6000 };
            self.wait_randomly(ms(longest));
        }
    }

    /// A fifth of the machines lose power in their first start, and get no time to finish it.
    fn commission_carelessly(&mut self) {
        if !self.random.one_in(5) {
            return self.commission();
        }
        self.boards().for_each(|board| self.risk_power_cut(board));
        self.wait(ms(1000));
        self.hold(0, Button::Begin);
        self.wait_randomly(ms(10_000));
    }

    /// Either bus alone must be enough for all maintenance rules.
    fn cut_one_bus(&mut self) {
        let cut = Cut { bus: self.random.below(2), board: self.random.one_in(2).then(|| self.any_board()) };
        let cut = (!self.random.one_in(3)).then_some(cut);
        self.set_cut(cut);
    }

    fn act(&mut self) {
        let (board, button) = (self.any_board(), if self.random.one_in(2) { Button::Begin } else { Button::Erase });
        match self.random.below(12) {
            0 => {
                self.put_in_blank(board);
                self.risk_power_cut(board);
            }
            1 => {
                let origin = if self.random.one_in(8) { self.any_board() } else { board };
                self.put_in_used(board, origin);
            }
            2 => self.put_in_erased(board),
            3 => self.use_button(board, button),
            4 => self.use_button(0, Button::Begin),
            5 => self.fiddle(board),
            6 => self.use_button_unplugged(board, button),
            7 => {
                let time = self.time_below(ms(8000));
                self.suffer_field_faults(time);
            }
            _ => self.try_rescue(board),
        }
    }

    /// Erases a used board before connecting it, but does not check the result.
    fn put_in_erased(&mut self, board: usize) {
        self.unplug(board);
        self.put_in_used(board, board);
        if self.equipment.is_witness(board) {
            self.put_in_blank(board);
        } else {
            self.restart(board);
            self.risk_power_cut(board);
            self.wait(ms(1000));
            self.hold(board, Button::Erase);
        }
        self.plug(board);
    }

    fn use_button_unplugged(&mut self, board: usize, button: Button) {
        self.unplug(board);
        self.wait_randomly(ms(12_000));
        self.use_button(board, button);
        self.plug(board);
    }

    /// Now and then, a board that is only off or unplugged is taken for a blank spare.
    fn try_rescue(&mut self, survivor: usize) {
        for board in self.boards().filter(|board| *board != survivor) {
            if self.random.one_in(8) {
                self.fiddle(board);
            } else if self.random.one_in(8) {
                self.put_in_used(board, board);
            } else {
                self.put_in_blank(board);
            }
            self.risk_power_cut(board);
        }
        if self.random.one_in(4) {
            self.wait_randomly(ms(8000))
        } else {
            self.wait(ms(8000))
        }
        if self.random.one_in(3) {
            self.cut_power_soon(survivor, 20);
        }
        let board = if self.random.one_in(5) { self.any_board() } else { survivor };
        let button = if self.random.one_in(5) { Button::Erase } else { Button::Begin };
        self.use_button(board, button);
    }

    /// Brings a power supply or a plug into either state.
    fn fiddle(&mut self, board: usize) {
        match self.random.below(4) {
            0 => self.switch_off(board),
            1 => self.restart(board),
            2 => self.unplug(board),
            _ => self.plug(board),
        }
    }

    fn risk_power_cut(&mut self, board: usize) {
        if self.random.one_in(3) {
            let operations = [3, 14, 60][self.random.below(3)];
            self.cut_power_soon(board, operations);
        }
    }

    fn use_button(&mut self, board: usize, button: Button) {
        self.risk_power_cut(board);
        if !self.random.one_in(4) {
            return self.hold(board, button);
        }
        let misuse = MISUSES[self.random.below(MISUSES.len())];
        self.misuse_button(board, button, misuse);
    }

    pub(super) fn misuse_button(&mut self, board: usize, button: Button, (name, misuse): Misuse) {
        self.trace(format_args!("{button:?} of board {board} {name}"));
        misuse(self, board, button);
        self.keep(board, &[], ms(500));
    }

    fn release_early(&mut self, board: usize, button: Button) {
        let time = self.time_below(ms(2700));
        self.keep(board, &[button], time);
    }

    fn stick(&mut self, board: usize, button: Button) {
        self.keep(board, &[button], ms(15_500));
    }

    fn press_at_start(&mut self, board: usize, button: Button) {
        self.restart(board);
        self.keep(board, &[button], ms(4000));
    }

    fn press_both(&mut self, board: usize, button: Button) {
        self.keep(board, &[button], ms(4000));
        self.keep(board, &[Button::Begin, Button::Erase], ms(4000));
    }

    fn flicker(&mut self, board: usize, button: Button) {
        for _ in 0..8 {
            let time = self.time_below(ms(1000));
            self.keep(board, &[button], time);
            self.keep(board, &[], ms(250));
        }
    }
}
