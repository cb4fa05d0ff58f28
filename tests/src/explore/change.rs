//! An input of a core and its effect, as the checks see it.

use quoring_core::{Members, Role};

use super::Input;
use super::history::{History, LogId, Logs};
use super::table::Facts;
use crate::Id;

/// An input of a core, and its effect.
pub(super) struct Change<'a> {
    /// The node that got the input.
    pub(super) id: Id,
    pub(super) input: Input,
    pub(super) before: &'a Facts,
    pub(super) after: &'a Facts,
    /// All nodes after the input.
    pub(super) nodes: &'a [Facts],
    pub(super) witness: Option<Id>,
    /// The leaders and the committed entries before the input.
    pub(super) history: History,
    pub(super) logs: &'a Logs,
}

impl Change<'_> {
    pub(super) fn check(&self, rule: &str, condition: &str, holds: bool) {
        assert!(holds, "node {} breaks the rule `{rule}: {condition}` of tests/proof", self.id);
    }

    /// Checks `append` for each entry that this leader has after the log `known`.
    pub(super) fn check_append(&self, known: LogId) {
        let Self { after: node, logs, .. } = *self;
        let term = node.term.0 as u8;
        self.check("append", "keepsLog", logs.has_prefix(node.log, known));
        let appended = logs.prefixes(node.log).take_while(|&log| log != known);
        for (longer, shorter) in appended.zip(logs.prefixes(node.log).skip(1)) {
            self.check("append", "ownTerm", logs[longer].last.0 == term);
            // `MayFollow`: old voters, joint configuration, new voters.
            let (old, new) = (logs[shorter].members, logs[longer].members);
            let may_follow =
                if old.is_joint() { new == Members::voters(old.voters) } else { new.outgoing == old.voters };
            let is_committed =
                logs[node.committed].last.0 == term && logs.has_prefix(node.committed, logs[shorter].up_to_members);
            self.check("append", "oneChange", old == new || is_committed && may_follow);
        }
    }

    pub(super) fn is_elected(&self) -> bool {
        self.after.role == Role::Leader && (self.before.role, self.before.term) != (Role::Leader, self.after.term)
    }

    /// Returns the node that leads this term now.
    pub(super) fn leader(&self, term: u8) -> Option<usize> {
        self.nodes.iter().position(|node| node.role == Role::Leader && node.term.0 == u32::from(term))
    }
}
