//! Firmware updates of single boards.

use std::any::{TypeId, type_name};

use super::firmware::BoardFirmware;
use super::{Machine, state_type};
use crate::controller::{Cycle, Settings};
use crate::typed::TypedState;

impl<S> Machine<S> {
    /// Restarts a board with other firmware and the same flash, as in a rolling update or a
    /// rollback. Each start gets a new clone of `control`. The witness takes only the settings.
    ///
    /// The firmware may have another state type, which [`state_as`](Self::state_as) returns.
    ///
    /// # Panics
    /// [`new`](Self::new) would refuse the firmware, or it changes what an update cannot: the
    /// number of boards, the witness, the snapshot pages, or a bus's bit rate.
    #[track_caller]
    pub fn install<T: TypedState + Default + 'static, const BYTES: usize, const FRAME: usize>(
        &self,
        board: usize,
        settings: Settings<T, BYTES, FRAME>,
        control: impl FnMut(&mut Cycle<'_, T>) + Clone + 'static,
    ) {
        self.check_update(&settings);
        state_type::check(&settings);
        let firmware = BoardFirmware::new(settings, move |_| control.clone());
        self.check_slots(&firmware);
        self.cut_power(board);
        self.slot(board).firmware.replace(firmware);
        self.restore_power(board);
        self.check_start();
    }

    /// Returns the newest state of any board whose firmware has the state type `T`.
    ///
    /// # Panics
    /// No board has such firmware.
    #[must_use]
    #[track_caller]
    pub fn state_as<T: TypedState + Default + 'static>(&self) -> T {
        let mut boards = self.boards().filter(|board| Some(*board) != self.cabinet.witness);
        assert!(
            boards.any(|board| self.slot(board).firmware.borrow().state_type.id == TypeId::of::<T>()),
            "no board has firmware with the state `{}`: call `state_as` with the type that you have installed",
            type_name::<T>()
        );
        let ledger = self.cabinet.ledger.borrow();
        let state = ledger.state(TypeId::of::<T>());
        state.map_or_else(T::default, |state| postcard::from_bytes(state).expect("serde can decode the state"))
    }

    #[track_caller]
    fn check_update<T: TypedState, const BYTES: usize, const FRAME: usize>(&self, new: &Settings<T, BYTES, FRAME>) {
        let has_witness = self.cabinet.witness.is_some();
        let boards = self.boards().len() - usize::from(has_witness);
        assert!(
            (usize::from(new.boards), new.witness.is_some()) == (boards, has_witness),
            "an update cannot add or remove a board or a witness: keep {boards} boards and `with_witness` as they are"
        );
        let pages = self.slot(0).firmware.borrow().snapshot_pages;
        assert!(
            new.snapshot_pages == pages,
            "an update cannot change the flash layout: keep `with_snapshot_pages({pages})`, or start with more pages"
        );
        for (bus, config) in [new.bus].into_iter().chain(new.second_bus).enumerate() {
            assert!(
                self.cabinet.cables.get(bus).is_some_and(|cable| cable.suits(config)),
                "an update cannot add bus {bus}, or change its bit rates or `with_fd`: keep the buses as they are"
            );
        }
    }
}
