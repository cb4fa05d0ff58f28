//! Once: each applied entry has one source, and comes in order and in time.

use quoring::Instant;
use quoring::status::{LogIndex, Term};

use super::super::plant::{Command, Pump};
use super::ledger::{Boards, Fate, Frame, Ledger};
use super::origins::{Origin, Origins};
use super::{CYCLE, Doubt, ERASE_STALL, Oracle};

impl Oracle {
    pub(super) fn note_command_frame(&mut self, command: Command, boards: &[usize]) {
        let keepers = Boards::from_iter(boards.iter().copied().filter(|board| self.boards[*board].node.is_some()));
        let known = keepers.iter().filter_map(|board| self.status(board)).filter(|status| status.leader.is_some());
        let live = self.leaders().filter_map(|board| self.status(board));
        let term = known.chain(live).map(|status| status.term).min().unwrap_or(Term(self.origins.last_term().0 + 1));
        let hearers = Boards::from_iter(boards.iter().copied());
        let at = self.ledger.add(Frame { time: self.now, command, hearers, keepers, term, fate: Fate::Pending });
        self.ledger.settle_repeats(self.newest.1.key);
        if !matches!(self.ledger.frames[at].fate, Fate::Repeat(_)) {
            self.log(format_args!("frame {command:?} reaches {hearers:?}"));
        }
        boards.iter().for_each(|board| self.boards[*board].last_frame = Some(at));
        self.tally.add("totals", "command frames", 1);
        self.doubt_frame(at);
    }

    /// Notes that a board applies an entry, which it knows to be committed in `term`.
    pub(super) fn note_entry(&mut self, board: usize, term: Term, index: LogIndex, command: Command) {
        let origin = self.origins.of(index, term).unwrap_or(Origin { board, term, time: self.now });
        if index > self.applied {
            self.applied = index;
            self.log(format_args!("entry {} is {command:?}, from {origin:?}", index.0));
            self.check_entry(index, command, origin);
        }
        self.ledger.note_applied_by(board, index, origin.term);
    }

    /// **Limit:** an entry that was appended in time can commit after an outage. So the expiry ends
    /// at the append.
    fn check_entry(&mut self, index: LogIndex, command: Command, origin: Origin) {
        match command {
            Command::Stop => {
                self.check_stop_cause(origin.time);
                self.ledger.stop(index, origin.time);
                self.stopped_at = origin.time;
                self.boards.iter_mut().for_each(|it| _ = it.unanswered.take_if(|(_, start)| *start <= origin.time));
            }
            Command::Select(is_on) => {
                // The node appends a decision in the next cycle.
                let seen_at = self.places[origin.board].selected_at[usize::from(is_on)];
                if origin.time > seen_at + CYCLE + ERASE_STALL.times(2) {
                    self.fail("one decider", format_args!("{command:?} contradicts the selector of {origin:?}"));
                }
            }
            Command::Step => {
                self.steps += 1;
                if self.steps > self.demanded_steps {
                    self.fail("step", format_args!("a step was applied twice, by {origin:?}"));
                }
            }
            Command::Axis(..) => {}
            Command::Alarm => self.fail("input data", format_args!("a level that no sensor has sent was submitted")),
            Command::Light(_) | Command::Call(_) | Command::Button(_) => match self.numbered.remove(&command) {
                None => self.fail("once", format_args!("{command:?} was applied twice")),
                Some(end) if origin.time > end => self.fail("expiry", format_args!("{command:?} came from {origin:?}")),
                Some(_) => {}
            },
            _ => {
                match command {
                    Command::Horn(_) => self.horn_applied_at = self.now,
                    Command::Key(key) if std::mem::replace(&mut self.key, key) == key => {
                        self.fail("repeat", format_args!("the filter has let {command:?} of {origin:?} pass"));
                    }
                    _ => {}
                }
                // The clocks of the boards are not exact.
                if !self.ledger.obey(index, command, origin, self.times.expiry + quoring_kit::ms(1)) {
                    let text = "has no frame that is unused, in order, and within its expiry";
                    self.fail("once", format_args!("{command:?} from {origin:?} {text}"));
                }
            }
        }
    }

    /// Starts a new history from the log of a survivor, which ends at `last` and has this state.
    pub(in super::super) fn note_rescue(&mut self, now: Instant, last: LogIndex, pump: &Pump) {
        (self.ledger, self.origins) = (Ledger::default(), Origins::default());
        self.ledger.rescue = Some(now);
        (self.applied, self.newest, self.steps, self.key) = (last, (last, pump.clone()), pump.steps, pump.key);
        self.last_doubt = Some((Doubt::Rescue, now));
    }
}
