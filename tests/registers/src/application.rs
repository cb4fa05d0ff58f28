//! The task that applies committed commands to the registers.

use core::fmt;

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring::state::{Restore, Save, Step};
use quoring::{Committed, Halt, Platform, RestoreError, SaveError};

use crate::registers::Registers;

/// Registers that one task changes and others read. The mutex `M` protects them.
pub struct Application<M: RawMutex> {
    registers: Mutex<M, Registers>,
}

/// The reason why the application stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StopReason {
    /// The node halted.
    Node(Halt),
    /// The content of a snapshot is invalid.
    Snapshot,
}

impl<M: RawMutex> Application<M> {
    /// Creates registers that are all 0.
    #[expect(clippy::new_without_default, reason = "firmware needs a constant")]
    pub const fn new() -> Self {
        Self { registers: Mutex::new(Registers::new()) }
    }

    /// Calls `look` with the registers, and returns its result.
    pub fn with<R>(&self, look: impl FnOnce(&mut Registers) -> R) -> R {
        self.registers.lock(look)
    }

    /// Applies committed entries until the node halts. It responds to each entry with its index, in
    /// 8 bytes, little-endian, and then calls `after_each`.
    pub async fn run<P: Platform>(&self, mut committed: Committed<'_, P>, after_each: fn()) -> StopReason {
        #[cfg(feature = "digests")]
        committed.compare_states(100, quoring::state::OnDifference::Halt);
        loop {
            let done = match committed.next().await {
                Ok(Step::Apply(entry)) => {
                    let index = entry.index().0;
                    self.with(|registers| registers.apply(index, entry.command()));
                    entry.respond(&index.to_le_bytes());
                    after_each();
                    Ok(())
                }
                // If saving fails, the node requests another snapshot, or `next` returns the reason
                // why it halted.
                Ok(Step::Save(save)) => self.save(save).await.or(Ok(())),
                Ok(Step::Restore(restore)) => self.restore(restore).await,
                Ok(Step::Timer(_)) => Ok(()),
                Err(halt) => Err(StopReason::Node(halt)),
            };
            if let Err(ended) = done {
                return ended;
            }
            #[cfg(feature = "digests")]
            if committed.needs_digest() {
                committed.report_digest(self.with(|registers| registers.digest()));
            }
        }
    }

    /// Writes a snapshot. No other task changes the registers meanwhile.
    async fn save<P: Platform>(&self, mut save: Save<'_, '_, P>) -> Result<(), SaveError> {
        for number in 0..Registers::WORDS {
            let word = self.with(|registers| registers.word(number));
            save.write(&word.to_le_bytes()).await?;
        }
        save.finish().await
    }

    async fn restore<P: Platform>(&self, mut restore: Restore<'_, '_, P>) -> Result<(), StopReason> {
        if restore.length() != 4 * Registers::WORDS as u64 {
            return Err(StopReason::Snapshot);
        }
        for number in 0..Registers::WORDS {
            let (mut word, mut len) = ([0; 4], 0);
            while let Some(rest) = word.get_mut(len..).filter(|rest| !rest.is_empty()) {
                match restore.read(rest).await {
                    Ok(0) => return Err(StopReason::Snapshot),
                    Ok(read) => len += read,
                    // A newer snapshot has replaced this one. It is the next step.
                    Err(RestoreError::Superseded) => return Ok(()),
                    Err(RestoreError::Halted(halt)) => return Err(StopReason::Node(halt)),
                    Err(_) => return Err(StopReason::Snapshot),
                }
            }
            self.with(|registers| registers.set_word(number, u32::from_le_bytes(word)));
        }
        self.with(|registers| registers.applied = restore.index().0);
        match restore.finish() {
            Err(RestoreError::Halted(halt)) => Err(StopReason::Node(halt)),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for StopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(halt) => halt.fmt(f),
            Self::Snapshot => f.write_str("the snapshot is invalid"),
        }
    }
}
