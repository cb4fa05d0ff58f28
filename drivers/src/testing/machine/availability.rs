//! The availability check: some board is active whenever a healthy board could be.

mod harm;
mod journal;
mod rules;
mod truth;

use std::string::String;

pub(super) use self::rules::AvailabilityRules;
use super::cabinet::Cabinet;
use super::{FieldFault, Machine};
use crate::{Clock, Duration, Instant};

/// The output gaps during [`Machine::check_availability`]. A gap is a time in which no board has
/// the output lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Availability {
    /// The number of gaps that began while a board could have been active.
    pub gaps: u32,
    /// The total time of all gaps.
    pub downtime: Duration,
    /// The part of the downtime in which a board could have been active.
    pub avoidable_downtime: Duration,
}

impl<S> Machine<S> {
    /// Calls `scenario`, which injects faults and runs the machine, and checks that a board is
    /// active whenever one could be.
    ///
    /// ```
    /// use quoring::testing::{FieldFault, Machine};
    /// # use quoring::Duration;
    /// # use quoring::controller::{CanConfig, Settings};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Fan;
    /// # impl quoring::typed::TypedState for Fan {
    /// #     type Command = ();
    /// #     type Reply = ();
    /// #     fn apply(&mut self, _: ()) {}
    /// # }
    /// # const BUS: CanConfig = CanConfig::standard(0x680, 250_000);
    /// # const SETTINGS: Settings<Fan> =
    /// #     Settings::new(3, BUS, 0x6C0).without_stop_command().with_release(Duration::ZERO);
    ///
    /// let machine = Machine::new(SETTINGS, |cycle| cycle.drive_pin());
    /// machine.commission();
    /// machine.run_for(Duration::from_secs(5));
    /// let availability = machine.check_availability(|| {
    ///     let active = machine.active().unwrap();
    ///     machine.inject(FieldFault::Stall(active), Duration::from_secs(2));
    ///     machine.run_for(Duration::from_secs(10));
    /// });
    /// assert_eq!(availability.gaps, 1);
    /// machine.check_availability(|| machine.run_with_faults(1, Duration::from_secs(30)));
    /// ```
    ///
    /// The check knows the faults of all methods of the machine. A board is *healthy* if it runs,
    /// is connected, has caught up, gets its inputs, passes its checks, and is not
    /// [marginal](Self::expect_recurrence). An EMI burst justifies no gap, and neither does the
    /// failure of one of two buses that has no sensor, tool or output.
    ///
    /// - **A.** Two boards never have the lease at once, and no output frame outlasts its lease.
    /// - **B.** The active board has no gap if it and a majority have been healthy for two election
    ///   timeouts. Only a request or a witness may cause a handover, of half a timeout.
    /// - **C.** With a healthy board and a majority, a gap ends within
    ///   [`longest_gap`](Self::longest_gap). A leader or candidate that fails starts a new gap.
    /// - **D.** A fault causes at most 2 gaps. A marginal board causes 4 in total, or 22 in a
    ///   machine with a witness.
    /// - **E.** No board halts.
    /// - **F.** While a fault makes all boards unhealthy, the lease moves at most once in three
    ///   timeouts. Beyond that, it may move twice for each board, and twice for each other fault.
    ///
    /// With a witness, a board that was away need not lead alone. If `control` calls
    /// [`unfit`](crate::controller::Cycle::unfit) for a reason of its own, also inject
    /// [`FieldFault::FailedCheck`].
    ///
    /// # Panics
    /// No board is active at the start, or a rule is broken. The message lists the faults and gaps
    /// before the first violation.
    #[track_caller]
    pub fn check_availability(&self, scenario: impl FnOnce()) -> Availability {
        assert!(self.cabinet.rules.borrow().is_none(), "an availability check is already running");
        assert!(self.active().is_some(), "the availability check needs an active board at its start:\n{self}");
        // The machine works without the sensors that are silent now.
        self.cabinet.field.silenced.take();
        let rules = AvailabilityRules::new(&self.cabinet, self.election_timeout(), self.longest_gap());
        self.cabinet.rules.replace(Some(rules));
        scenario();
        let rules = self.cabinet.rules.take().expect("the check is running");
        match rules.finish(&self.cabinet) {
            Ok(availability) => availability,
            Err(violations) => panic!("{violations}{self}"),
        }
    }

    /// Tells the [availability check](Self::check_availability) that a fault will keep coming back.
    /// Its board is then *marginal*: it need not become active, and all occurrences together may
    /// cause only a few gaps.
    ///
    /// # Panics
    /// The fault is not that of one board.
    #[track_caller]
    pub fn expect_recurrence(&self, fault: FieldFault) {
        self.check_fault(fault);
        let Some(board) = fault.board() else { panic!("{fault:?} is no fault of one board") };
        self.cabinet.with_rules(|rules| rules.expect_recurrence(&self.cabinet, board, fault));
    }

    /// Applies the rules now, and returns when that is next due.
    pub(super) fn apply_rules(&self) -> Option<Instant> {
        self.cabinet.with_rules(|rules| rules.look(&self.cabinet))
    }
}

impl Cabinet {
    /// Calls `action` if an availability check is running.
    pub(super) fn with_rules<R>(&self, action: impl FnOnce(&mut AvailabilityRules) -> R) -> Option<R> {
        self.rules.borrow_mut().as_mut().map(action)
    }

    /// Adds a line to the timeline that a violation shows.
    pub(super) fn note_event(&self, text: impl FnOnce() -> String) {
        self.with_rules(|rules| rules.journal.note(self.time.now(), text()));
    }

    /// Returns whether a bus has a sensor, a tool or an output, so that no other bus replaces it.
    pub(super) fn has_device_on(&self, bus: usize) -> bool {
        self.field.has_device[bus].get() || self.slots[0].firmware.borrow().outputs.iter().any(|(it, _)| *it == bus)
    }
}
