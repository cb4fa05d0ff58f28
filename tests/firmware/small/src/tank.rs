//! The main loop of `main.rs` with a small typed state in place of the sum. An image with it is
//! only linked, for its size.

use core::sync::atomic::Ordering::Relaxed;
use core::task::Poll;

use quoring::typed::{Replica, TypedState};
use serde::{Deserialize, Serialize};

use crate::host::{self, Failure};
use crate::{APPLIED, Node, link};

// With its type checks, this node needs more than 116 KiB. It is only measured, on a Cortex-M3.
core::arch::global_asm!(".global ON_MPS2", "ON_MPS2 = 1");

#[derive(Default, Serialize, Deserialize)]
struct Tank {
    mode: Mode,
    low: u16,
    high: u16,
    is_open: bool,
    pumps: [Pump; 2],
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
enum Mode {
    #[default]
    Off,
    Manual,
    Automatic,
}

#[derive(Default, Serialize, Deserialize)]
struct Pump {
    hours: u32,
    is_locked: bool,
}

#[derive(Serialize, Deserialize)]
enum Command {
    SetMode(Mode),
    SetLevels { low: u16, high: u16 },
    SetValve(bool),
    CountHour(u8),
    Lock(u8),
    UnlockAll,
}

impl Tank {
    fn pump(&mut self, number: u8) -> &mut Pump {
        &mut self.pumps[usize::from(number % 2)]
    }

    fn hours(&self) -> u32 {
        self.pumps[0].hours + self.pumps[1].hours
    }
}

impl TypedState for Tank {
    type Command = Command;
    type Reply = u32;

    fn apply(&mut self, command: Command) -> u32 {
        APPLIED.store(APPLIED.load(Relaxed) + 1, Relaxed);
        match command {
            Command::SetMode(mode) => self.mode = mode,
            Command::SetLevels { low, high } => (self.low, self.high) = (low, high),
            Command::SetValve(is_open) => self.is_open = is_open,
            Command::CountHour(number) => self.pump(number).hours += 1,
            Command::Lock(number) => self.pump(number).is_locked = true,
            Command::UnlockAll => self.pumps.iter_mut().for_each(|pump| pump.is_locked = false),
        }
        self.hours()
    }
}

#[inline(never)]
pub(crate) fn run(node: &mut Node) -> ! {
    let mut tank = Replica::<Tank, 24>::new(Tank::default());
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
            state: u64::from(tank.hours()).to_le_bytes(),
            applied: APPLIED.load(Relaxed),
            has_lease: node.output_lease().holds(now),
        });
    }
}

/// Returns a command of which the compiler knows nothing.
fn command(byte: u8) -> Command {
    core::hint::black_box(Command::CountHour(byte))
}
