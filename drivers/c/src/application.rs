//! The caller's application, as a node uses it.

use core::cell::Cell;

use quoring::parts::Raft;
use quoring::plain::{PlainEntry, StateMachine, StateRefused};
use quoring::state::{CommandContext, RESPONSE_LIMIT, Response};

use crate::ffi::RawApp;
use crate::node::Node;
#[cfg(feature = "time")]
use crate::timer::Timer;

/// The caller's application, and what its callbacks may ask about.
pub struct Application {
    pub raw: RawApp,
    pub after_poll: Option<AfterPoll>,
    /// The controller of the node, through which each entry is applied.
    pub controller: Cell<Option<&'static dyn ApplyHook>>,
    pub entry: Cell<RawEntry>,
    #[cfg(feature = "time")]
    pub timer: Timer,
}

/// A controller, which must see the entries.
pub trait ApplyHook {
    /// Lets `app` apply an entry. It is a copy, so that a node without a controller need not build
    /// it in memory.
    fn apply(&self, app: &Application, entry: PlainEntry<'_>, raft: &Raft<'_>) -> Response;
}

/// The work of an addition after each poll.
pub type AfterPoll = fn(&mut Node, &Application);

/// `quoring_entry_t`
#[repr(C)]
pub struct RawEntry {
    pub index: u64,
    pub time_us: u64,
    pub version: u8,
    pub reserved: [u8; 15],
}

impl RawEntry {
    pub const NONE: Self = Self { index: 0, time_us: 0, version: 0, reserved: [0; _] };

    fn of(context: CommandContext) -> Self {
        Self {
            index: context.index().0,
            #[cfg(feature = "time")]
            time_us: context.time().map_or(0, |time| time.0),
            #[cfg(feature = "time")]
            version: context.command_version(),
            ..Self::NONE
        }
    }
}

impl StateMachine for &Application {
    #[inline(always)] // A call would need the whole entry in memory.
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        self.entry.set(RawEntry::of(entry.context()));
        let mut response = [0; RESPONSE_LIMIT];
        let len = self.raw.apply(entry.command(), &mut response);
        Response::truncated(response.get(..len).unwrap_or(&response))
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        if self.raw.state_size() == 0 {
            return self.raw.save(offset, piece);
        }
        self.raw.with_state(|state| {
            let rest = state.get(offset..).unwrap_or_default();
            piece.iter_mut().zip(rest).for_each(|(to, from)| *to = *from);
            piece.len().min(rest.len())
        })
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        if self.raw.state_size() == 0 {
            return self.raw.restore(offset, piece).check().map_err(|_| StateRefused);
        }
        self.raw.with_state(|state| {
            let rest = state.get_mut(offset..).unwrap_or_default();
            if piece.is_empty() {
                // Earlier firmware may have saved a shorter state.
                rest.fill(0);
            }
            rest.iter_mut().zip(piece).for_each(|(to, from)| *to = *from);
            // Later firmware may have saved a longer one. Fields that are still 0 are no loss.
            let beyond = piece.get(rest.len()..).unwrap_or_default();
            if beyond.iter().all(|&byte| byte == 0) { Ok(()) } else { Err(StateRefused) }
        })
    }

    #[cfg(feature = "time")]
    fn next_deadline(&self) -> Option<quoring::state::Timestamp> {
        self.timer.deadline(&self.raw)
    }

    #[cfg(feature = "time")]
    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        let entry @ RawEntry { time_us, .. } = RawEntry::of(context);
        self.entry.set(entry);
        self.timer.functions.on_deadline(&self.raw, time_us);
    }

    #[cfg(feature = "digests")]
    fn digest(&self, digest: &mut quoring::state::DigestWriter) {
        digest.skip_trailing_zeros();
        digest.add_saved(self);
    }
}
