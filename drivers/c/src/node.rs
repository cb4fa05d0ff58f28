//! A running node, as the caller's pointer sees it.

use core::cell::Cell;
use core::sync::atomic::Ordering::{Relaxed, SeqCst};
use core::sync::atomic::{AtomicBool, compiler_fence};

use quoring::{Node, OutputLease};

use crate::code::Code;
use crate::config::RawApp;
use crate::devices::Board;
use crate::requests::{Request, Requests};
use crate::scheduler::{Scheduler, TaskSlot};

/// `quoring_t`
pub struct CNode {
    /// The only field that interrupts use.
    pub lease: OutputLease<'static>,
    pub raft: Node<'static, Board>,
    pub scheduler: &'static Scheduler,
    pub tasks: &'static [TaskSlot],
    pub requests: Requests,
    pub app: RawApp,
    pub command_limit: usize,
    /// The reason why the node has stopped; `OK` while it runs.
    pub halt: Cell<Code>,
    /// Whether the state is half replaced by a snapshot.
    pub is_restoring: Cell<bool>,
    /// Whether a call of the caller is running.
    pub is_entered: AtomicBool,
}

impl CNode {
    /// Runs a call of the caller, unless another one is running.
    ///
    /// This finds calls from callbacks and from interrupts, which end before the other call goes
    /// on. It is no lock between threads: a Cortex-M0 has no instruction for one.
    pub fn enter<R>(&self, call: impl FnOnce(&Self) -> Result<R, Code>) -> Result<R, Code> {
        if self.is_entered.load(Relaxed) {
            return Err(Code::E_CONTEXT);
        }
        self.is_entered.store(true, Relaxed);
        compiler_fence(SeqCst);
        let result = call(self);
        compiler_fence(SeqCst);
        self.is_entered.store(false, Relaxed);
        result
    }

    /// Does the work that is due, and returns the time of the next poll.
    pub fn poll(&self) -> Result<u64, Code> {
        self.check_running()?;
        self.scheduler.poll(self.tasks).inspect_err(|reason| {
            self.halt.set(*reason);
            self.requests.fail_all();
        })
    }

    /// Queues a request, and returns its number. The command is within the limit.
    pub fn request(&self, request: Request, command: &[u8]) -> Result<i32, Code> {
        self.check_running()?;
        self.requests.add(request, command)
    }

    /// Fails if the node has stopped.
    pub fn check_running(&self) -> Result<(), Code> {
        self.halt.get().check().map_err(|_| Code::E_HALTED)
    }
}
