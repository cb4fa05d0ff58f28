//! Flash logs whose record limit is chosen at run time. With a limit in its type, the whole store
//! and the whole node would be compiled once for each limit.

use bumpalo::Bump;
use quoring::store::medium::Medium;
use quoring::store::paged::{Layout, LayoutError, Owner, PagedLog, Slices};
use quoring_ring::Memory;

/// A flash log with words of up to 256 bytes.
pub(crate) type FlashLog<'a, M> = PagedLog<M, 0, 256, 0, Slices<'a>>;
type Opened<'a, M> = Result<FlashLog<'a, M>, LayoutError>;

/// The memory for the buffers of logs.
#[derive(Default)]
pub(crate) struct LogMemory(Bump);

impl LogMemory {
    /// Returns a log for records of up to `record` bytes.
    pub(crate) fn open<M: Medium>(&self, medium: M, owner: Owner, layout: Layout, record: usize) -> Opened<'_, M> {
        let buffers = Slices::take(layout.log_pages.into(), record, &mut &*self).expect("the memory grows");
        buffers.into_log(medium, owner, layout)
    }
}

impl<'a> Memory<'a> for &'a LogMemory {
    fn take<T: 'a>(&mut self, count: usize, mut new: impl FnMut() -> T) -> Option<&'a mut [T]> {
        Some(self.0.alloc_slice_fill_with(count, |_| new()))
    }
}
