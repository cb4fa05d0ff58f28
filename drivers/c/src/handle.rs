//! A running node, as the caller's pointer sees it.

use core::cell::Cell;

use quoring::{OutputLease, plain};

use crate::application::Application;
use crate::code::Code;
use crate::ffi::Handle;
use crate::node::{Guarded, Node};

pub type NodeHandle = Handle<CNode>;

/// `quoring_t`
pub struct CNode {
    /// Interrupts use only this field.
    pub lease: OutputLease<'static>,
    pub app: Application,
    pub wait_reports: Cell<plain::WaitReports>,
    node: Guarded<Node>,
}

impl CNode {
    pub const fn new(node: &'static mut Node, app: Application) -> Self {
        Self {
            lease: node.output_lease(),
            app,
            wait_reports: Cell::new(plain::WaitReports::new()),
            node: Guarded::new(node),
        }
    }

    /// See [`Guarded::enter`].
    pub fn enter<R>(&self, call: impl FnOnce(&mut Node) -> Result<R, Code>) -> Result<R, Code> {
        self.node.enter(call)
    }

    /// Checks the clock, and then runs a report that depends on the time. After a counter has
    /// wrapped around, the time of the next poll does not come, so this may be the only call that
    /// can notice it.
    pub fn inspect(&self, report: impl FnOnce(&Node) -> Result<(), Code>) -> Result<(), Code> {
        self.enter(|node| {
            node.check_clock();
            report(node)
        })
    }
}
