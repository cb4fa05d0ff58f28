//! The reports of long waits on either front end.

use quoring::plain::WaitReports;
use quoring::status::{WaitReport, WaitWatch};

use crate::front_end::Started;
use crate::{MainLoop, Slot, TestPlatform};

/// A source of reports about one node.
pub enum WaitReporter<const T: usize = 0> {
    Asynchronous(WaitWatch<'static, TestPlatform<T>>),
    Plain(&'static MainLoop, WaitReports),
}

impl<const T: usize> Slot<T> {
    pub fn report_waits(&self) -> WaitReporter<T> {
        match self.started() {
            Started::Asynchronous(node) => WaitReporter::Asynchronous(node.watch_waits()),
            Started::Plain(main_loop) => WaitReporter::Plain(main_loop, WaitReports::new()),
        }
    }
}

impl<const T: usize> WaitReporter<T> {
    /// Returns the next report. Panics if the node halts.
    pub async fn next(&mut self) -> WaitReport {
        match self {
            Self::Asynchronous(watch) => watch.next().await.expect("the node runs"),
            Self::Plain(main_loop, reports) => main_loop.watch(|| main_loop.look().report_wait(reports)).await,
        }
    }
}
