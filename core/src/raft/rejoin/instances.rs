//! The instance numbers of a peer. Two nodes with one id have two; see `duplicate_id.rs`.

use crate::base::instance::is_unknown;

/// The last two instance numbers that were received from a peer; 0 for none.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Instances {
    /// The number in the peer's last message.
    pub(super) last: u8,
    /// The newer of the two numbers.
    pub(super) newest: u8,
    /// The older of the two numbers.
    previous: u8,
    /// The number of heartbeat intervals in which both numbers were received.
    alternations: u8,
    /// The heartbeat interval in which the number last changed.
    interval: u8,
}

impl Instances {
    pub(crate) const NONE: Self = Self { last: 0, newest: 0, previous: 0, alternations: 0, interval: 0 };

    /// Returns the number in the peer's last message.
    pub(crate) const fn last(&self) -> u8 {
        self.last
    }

    /// Returns whether only one instance number was received in the last three intervals. An idle
    /// node sends a message in every second one, and its clock may be slower.
    pub(super) const fn has_unique_id(&self, current: u8) -> bool {
        current.wrapping_sub(self.interval) > 3
    }

    /// Records that the sender of the last message has no log. The sender then counts as the newer
    /// of the two nodes, even if it was heard first. But the message may be a late one from a
    /// recovery that has ended, so it does not displace a node whose number shows that it has no
    /// log.
    pub(super) const fn note_missing_log(&mut self) {
        if self.last == self.previous && !is_unknown(self.newest) {
            (self.previous, self.newest) = (self.newest, self.previous);
        }
    }

    /// Records the instance number of a message, received in heartbeat interval `current`. Returns
    /// whether two running nodes are certain to have this id.
    pub(crate) const fn observe(&mut self, instance: u8, current: u8) -> bool {
        // After this many intervals, no delayed messages from before a restart arrive any more.
        const PROOF: u8 = 64;
        if instance != self.newest && instance != self.previous {
            if self.previous != 0 && !self.has_unique_id(current) {
                // A delayed message of a third, earlier instance.
                return false;
            }
            self.previous = self.last;
            self.newest = instance;
            self.alternations = 0;
        } else if self.interval != current {
            // After a long pause, the number may belong to a restarted node that drew an old number
            // again.
            self.alternations = if current.wrapping_sub(self.interval) > 8 { 0 } else { self.alternations + 1 };
        }
        self.last = instance;
        self.interval = current;
        // The interval wraps around, so a count may be left from an earlier duplicate. Only a
        // message of the older node shows that the newer one is not its replacement.
        let is_proven = self.alternations >= PROOF && instance == self.previous;
        if is_proven {
            self.alternations = 0;
        }
        is_proven
    }
}

#[cfg(test)]
mod tests {
    use super::Instances;
    use crate::base::instance::{of_known, of_unknown};

    /// The first board has recovered, and a blank one with its id starts. Then a request from the
    /// recovery of the first board arrives.
    #[test]
    fn a_late_recovery_request_does_not_stop_the_board_that_has_the_log() {
        let (first, blank, mut instances) = (of_known(0xF0 << 56), of_unknown(0x10 << 56), Instances::NONE);
        for (interval, instance) in [(10, first), (11, blank), (12, first)] {
            instances.observe(instance, interval);
            instances.note_missing_log();
        }
        let is_proven = (13..100).any(|at| instances.observe(if at % 2 == 0 { first } else { blank }, at));
        assert!(is_proven && instances.newest == blank);
    }

    /// Another peer has stopped a duplicate first. Much later, a blank board with the duplicate's
    /// number replaces the first board.
    #[test]
    fn an_earlier_duplicate_does_not_stop_a_replacement_board() {
        let (first, blank) = (of_known(0xF0 << 56), of_unknown(0x10 << 56));
        for last_heard in 60..=80 {
            let mut instances = Instances::NONE;
            instances.observe(first, 0);
            for at in 10..=last_heard {
                instances.observe(blank, at);
                instances.observe(first, at);
            }
            for at in 0..=u8::MAX {
                assert!(!{ instances }.observe(blank, at), "{last_heard}, {at}");
            }
        }
    }
}
