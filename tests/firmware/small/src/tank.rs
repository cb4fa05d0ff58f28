//! The main loop of `main.rs` with a small typed state in place of the sum. An image with it is
//! only linked, for its size.

use core::sync::atomic::Ordering::Relaxed;
use core::task::Poll;

use quoring::typed::{Replica, TypedState};
use serde::{Deserialize, Serialize};

use crate::host::{self, Failure};
use crate::{APPLIED, Node, link};

#[derive(Serialize, Deserialize)]
struct Tank {
    liters: u32,
    limit: u16,
    is_open: bool,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u32),
    Drain,
    SetLimit(u16),
    SetValve(bool),
}

impl TypedState for Tank {
    type Command = Command;
    type Reply = u32;

    fn apply(&mut self, command: Command) -> u32 {
        APPLIED.store(APPLIED.load(Relaxed) + 1, Relaxed);
        match command {
            Command::Add(liters) => self.liters = self.liters.saturating_add(liters),
            Command::Drain => self.liters = 0,
            Command::SetLimit(limit) => self.limit = limit,
            Command::SetValve(is_open) => self.is_open = is_open,
        }
        self.liters
    }
}

#[inline(never)]
pub(crate) fn run(node: &mut Node) -> ! {
    let mut tank = Replica::<Tank, 16>::new(Tank { liters: 0, limit: 0, is_open: false });
    let mut request = None;
    let mut next_poll = host::now();
    loop {
        let step = host::begin_step();
        let now = host::now();
        link::begin_step(step.frames);
        if let Some(byte) = step.command {
            request = Some(tank.submit(node, &command(byte)).unwrap_or_else(|_| host::fail(Failure::Submit)));
            next_poll = now;
        }
        while next_poll <= now || link::has_frames() {
            next_poll = node.poll(&mut tank).unwrap_or_else(|_| host::fail(Failure::Poll));
        }
        if let Some(Poll::Ready(result)) = request.map(|request| tank.result(node, request)) {
            host::send_response(&result.unwrap_or_else(|_| host::fail(Failure::Result)).to_le_bytes());
            request = None;
        }
        host::end_step(&host::Report {
            state: u64::from(tank.liters).to_le_bytes(),
            applied: APPLIED.load(Relaxed),
            has_lease: node.output_lease().holds(now),
        });
    }
}

/// Returns a command of which the compiler knows nothing.
fn command(byte: u8) -> Command {
    core::hint::black_box(Command::Add(byte.into()))
}
