//! Simulated flash that survives the node that uses it.

use std::cell::RefCell;
use std::rc::Rc;

use quoring_flash_log::mock::{self, MockFlash};
use quoring_ports::{Geometry, Medium};

/// The flash of a test node. All clones are the same chip.
#[derive(Clone, Debug)]
pub struct TestFlash(pub(super) Rc<RefCell<MockFlash>>);

impl TestFlash {
    /// Creates an erased chip with this number of pages, of 4 KiB each.
    pub(super) fn new(pages: u32) -> Self {
        let geometry = Geometry { word: 4, page: 4096, pages, erased: Some(0xFF), ordered: true };
        Self(Rc::new(RefCell::new(MockFlash::new(geometry))))
    }
}

impl Medium for TestFlash {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.0.borrow().geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.0.borrow_mut().read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.0.borrow_mut().write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.0.borrow_mut().erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.0.borrow_mut().sync_now()
    }
}
