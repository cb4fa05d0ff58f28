//! A link of any kind.

use core::any::Any;

use quoring::plain::Link;
use quoring::transport::redundant::Redundant;

use crate::ffi::RawClock;
use crate::limits::MAX_NODES;

/// The link of a node, of any kind.
///
/// The linker keeps all methods of a trait object in each program. So the counters and the change
/// of keys, which only some programs use, find the link by its type instead.
pub trait AnyLink: Link + Any {}

impl<L: Link + Any> AnyLink for L {}

/// A link without a key, below the authentication layer or as one of two.
pub struct LinkBelow(pub &'static mut dyn AnyLink);

pub type TwoLinks = Redundant<LinkBelow, LinkBelow, RawClock, { MAX_NODES - 1 }>;

impl dyn AnyLink {
    /// Returns the link if it has the type `L`.
    pub(super) fn downcast<L: Any>(&self) -> Option<&L> {
        (self as &dyn Any).downcast_ref()
    }
}
