//! Applications that tell which commands they know. Other bytes do not enter the log through this
//! node, and are never skipped if they are in it, because other nodes may apply them.

use quoring_core::Admit;

use super::Applier;
use crate::engine::{FrontEnd, Halt};

impl<'a> Applier<'a> {
    /// Lets the node admit only the known commands.
    pub(crate) fn admit_only(&mut self, front: &mut impl FrontEnd<'a>, known: Option<Admit>) {
        if let Some(known) = known {
            front.with_core(|raft| raft.set_admit(known));
            self.use_typed_state(front);
        }
    }

    /// Stops the node unless the current command is a known one.
    pub(crate) fn check_command(&self, front: &mut impl FrontEnd<'a>, known: Option<Admit>) -> Result<(), Halt> {
        match known.map(|known| known(self.command())) {
            Some(Err(_)) => Err(front.halt(Halt::UnknownCommand(self.entry.index))),
            _ => Ok(()),
        }
    }
}
