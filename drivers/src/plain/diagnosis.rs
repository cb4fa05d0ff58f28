//! The diagnosis of a polled node.

use quoring_core::{Cause, Instant, Trouble};
use quoring_ports::{Clock, Link, LinkReport, PolledStore};

use super::PlainNode;
use crate::engine::diagnosis::Symptoms;
use crate::engine::health::NORMAL;
use crate::status::{Diagnosis, Health};

impl<S: PolledStore, L: Link, C: Clock> PlainNode<'_, S, L, C> {
    /// See [`crate::Node::diagnose`]. It needs the type of the link, because a `dyn Link` makes no
    /// [report](Link::report).
    pub fn diagnose(&self, diagnosis: &mut Diagnosis) {
        self.symptoms(self.link.report()).check_lease().update(diagnosis);
    }

    /// See [`crate::Node::health`].
    pub fn health(&self, diagnosis: &mut Diagnosis) -> Health {
        self.symptoms(self.link.report()).check_lease().health(diagnosis)
    }
}

impl<'a, S: PolledStore, L: Link + ?Sized, C: Clock> PlainNode<'a, S, L, C> {
    /// Returns the symptoms with this report of the link. The C library needs that, because its
    /// link is a trait object.
    #[doc(hidden)]
    pub fn symptoms(&self, mut link: LinkReport) -> Symptoms<'_, 'a> {
        let now = self.front.clock.now();
        if link.fault.is_none() && self.is_link_stuck(now) {
            link.fault = Trouble::own(Cause::CANNOT_SEND);
        }
        Symptoms { common: &self.front.common, raft: &self.front.raft, halt: self.front.halt, link, now }
    }

    /// Returns whether the link has been busy for longer than is normal.
    fn is_link_stuck(&self, now: Instant) -> bool {
        let normal = self.front.raft.config().election_timeout.times(NORMAL);
        self.replicators.busy_since().is_some_and(|since| now - since > normal)
    }
}
