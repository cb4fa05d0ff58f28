//! The caller's requests, from their submission until their results are fetched.

use core::cell::Cell;
use core::future::poll_fn;
use core::task::Poll;

use quoring::{NodeId, RESPONSE_LIMIT};

use crate::code::Code;
use crate::scheduler::{Scheduler, Waiting};

/// What the caller asks for.
#[derive(Clone, Copy)]
pub enum Request {
    Command,
    Read,
    Transfer(Option<NodeId>),
    /// The bits of voters and learners.
    Members(u8, u8),
}

/// The requests that the same tasks serve.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Queue {
    Commands,
    Reads,
    Changes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Free,
    Queued,
    Running,
    /// With the result, which is small.
    Done(i8),
}

/// The memory of one request.
pub struct Slot {
    /// The number that the caller knows.
    number: Cell<i32>,
    pub request: Cell<Request>,
    stage: Cell<Stage>,
    is_forgotten: Cell<bool>,
    /// The command, later the response, in the first `len` bytes. A task takes it while it runs.
    pub buffer: Cell<&'static mut [u8]>,
    pub len: Cell<u16>,
}

/// All requests of a node.
pub struct Requests {
    slots: &'static [Slot],
    scheduler: &'static Scheduler,
    /// The number of the newest request.
    last: Cell<i32>,
    /// The idle tasks of each queue.
    idle: [Waiting; 3],
}

impl Request {
    const fn queue(self) -> Queue {
        match self {
            Self::Command => Queue::Commands,
            Self::Read => Queue::Reads,
            Self::Transfer(_) | Self::Members(..) => Queue::Changes,
        }
    }
}

impl Slot {
    /// Returns the size in bytes of the buffer of a slot.
    pub fn buffer_size(command_limit: usize) -> usize {
        command_limit.max(RESPONSE_LIMIT)
    }

    pub const fn new(buffer: &'static mut [u8]) -> Self {
        Self {
            number: Cell::new(0),
            request: Cell::new(Request::Read),
            stage: Cell::new(Stage::Free),
            is_forgotten: Cell::new(false),
            buffer: Cell::new(buffer),
            len: Cell::new(0),
        }
    }

    /// Passes the response to `read`, frees the slot, and returns the result; or returns `BUSY`.
    pub fn take_result(&self, read: impl FnOnce(&[u8])) -> Code {
        let Stage::Done(result) = self.stage.get() else { return Code::BUSY };
        let buffer = self.buffer.take();
        read(buffer.get(..self.len.get().into()).unwrap_or_default());
        self.buffer.set(buffer);
        self.stage.set(Stage::Free);
        Code(result.into())
    }

    /// Frees the slot when the request has ended.
    pub fn forget(&self) {
        self.is_forgotten.set(true);
        self.take_result(|_| {});
    }

    /// Replaces the bytes in the buffer. They fit.
    fn set_bytes(&self, bytes: &[u8]) {
        let buffer = self.buffer.take();
        self.len.set(buffer.get_mut(..bytes.len()).map_or(0, |place| {
            place.copy_from_slice(bytes);
            bytes.len() as u16
        }));
        self.buffer.set(buffer);
    }

    fn is(&self, stage: Stage, queue: Queue) -> bool {
        self.stage.get() == stage && self.request.get().queue() == queue
    }
}

impl Requests {
    pub fn new(slots: &'static [Slot], scheduler: &'static Scheduler) -> Self {
        Self { slots, scheduler, last: Cell::new(0), idle: Default::default() }
    }

    /// Queues a request, and returns its number. The command fits into a slot.
    pub fn add(&self, request: Request, command: &[u8]) -> Result<i32, Code> {
        let slot = self.slots.iter().find(|slot| slot.stage.get() == Stage::Free).ok_or(Code::E_FULL)?;
        // After 2^31 requests the numbers repeat, and a result may still wait under one of them.
        loop {
            self.last.set(self.last.get().checked_add(1).unwrap_or(1));
            if self.find(self.last.get()).is_err() {
                break;
            }
        }
        slot.number.set(self.last.get());
        slot.request.set(request);
        slot.stage.set(Stage::Queued);
        slot.is_forgotten.set(false);
        slot.set_bytes(command);
        self.scheduler.wake(&self.idle[request.queue() as usize]);
        Ok(self.last.get())
    }

    /// Waits for the oldest request in `queue`, and marks it as running.
    pub fn next(&self, queue: Queue) -> impl Future<Output = &'static Slot> {
        poll_fn(move |_| {
            let age = |slot: &&Slot| self.last.get().wrapping_sub(slot.number.get()) & i32::MAX;
            let Some(slot) = self.slots.iter().filter(|slot| slot.is(Stage::Queued, queue)).max_by_key(age) else {
                return self.scheduler.wait(&self.idle[queue as usize]);
            };
            slot.stage.set(Stage::Running);
            Poll::Ready(slot)
        })
    }

    /// Marks all requests in `queue` as running.
    pub fn begin_all(&self, queue: Queue) {
        self.slots.iter().filter(|slot| slot.is(Stage::Queued, queue)).for_each(|slot| slot.stage.set(Stage::Running));
    }

    /// Ends all running requests of `queue`.
    pub fn finish_all(&self, queue: Queue, result: Code) {
        self.slots.iter().filter(|slot| slot.is(Stage::Running, queue)).for_each(|slot| self.finish(slot, result, &[]));
    }

    /// Ends a request with its result and its response.
    pub fn finish(&self, slot: &Slot, result: Code, response: &[u8]) {
        slot.set_bytes(response);
        slot.stage.set(if slot.is_forgotten.get() { Stage::Free } else { Stage::Done(result.0 as i8) });
        self.scheduler.announce_result();
    }

    /// Ends all requests, because the node has stopped.
    pub fn fail_all(&self) {
        for slot in self.slots {
            match (slot.stage.get(), slot.request.get()) {
                (Stage::Queued, _) | (Stage::Running, Request::Read) => self.finish(slot, Code::E_HALTED, &[]),
                (Stage::Running, _) => self.finish(slot, Code::E_UNKNOWN, &[]),
                (Stage::Free | Stage::Done(_), _) => {}
            }
        }
    }

    /// Returns the request that the caller knows by this number.
    pub fn find(&self, number: i32) -> Result<&'static Slot, Code> {
        let is_known = |slot: &Slot| slot.stage.get() != Stage::Free && !slot.is_forgotten.get();
        self.slots.iter().find(|slot| slot.number.get() == number && is_known(slot)).ok_or(Code::E_REQUEST)
    }
}
