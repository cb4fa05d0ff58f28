//! The product of `boards/controller.c` on the Rust controller, with the same arguments and lines.
//!
//!     controller_board ID FILE CHIP KIND

mod hardware;

use std::cell::Cell;
use std::io::{self, BufRead};
use std::{env, fs};

use quoring::controller::{CanConfig, Controller, Cycle, Input, Memory, Output, Reason, Settings};
use quoring::typed::TypedState;
use quoring::{Config, Duration};
use serde::{Deserialize, Serialize};

use self::hardware::{Hardware, NOW, PAGES, World};

const BYTES: usize = 4;
const FRAME: usize = 128;

const SENSOR: Input = Input::required(0x181, 1, Duration::from_millis(300));
const ACTUATOR: Output = Output::new(0x202, 4, Duration::from_millis(50));

thread_local! {
    /// The commands that this board has applied since its start.
    static APPLIES: Cell<u32> = const { Cell::new(0) };
}

/// Postcard encodes an array of bytes as it is, so snapshots and replies are the same as in C.
#[derive(Default, Serialize, Deserialize)]
struct Sum([u8; 4]);

impl TypedState for Sum {
    type Command = u8;
    type Reply = [u8; 4];

    fn apply(&mut self, number: u8) -> [u8; 4] {
        APPLIES.set(APPLIES.get() + 1);
        self.0 = (u32::from_le_bytes(self.0) + u32::from(number)).to_le_bytes();
        self.0
    }
}

#[derive(Default)]
struct Product {
    wanted: Option<u8>,
    is_unfit: bool,
    is_active: bool,
}

impl Product {
    fn control(&mut self, cycle: &mut Cycle<'_, Sum>) {
        match cycle.result(&0) {
            Some(Ok(sum)) => println!("sum {}", u32::from_le_bytes(sum)),
            Some(Err(error)) => println!("error {error}"),
            None => {}
        }
        self.wanted.take_if(|number| cycle.submit_local(*number));
        if self.is_unfit {
            cycle.unfit();
        }
        cycle.set(ACTUATOR, &cycle.state().0);
        self.is_active = cycle.is_active();
    }
}

struct Firmware<'a> {
    controller: Controller<'a, Sum, Hardware, BYTES, FRAME, PAGES>,
    product: Product,
    world: &'static World,
}

impl Firmware<'_> {
    fn handle(&mut self, line: &str) {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        match word {
            "frame" => self.world.hear(rest),
            "add" => self.product.wanted = Some(rest.parse().expect("a byte")),
            "begin" => self.world.is_begin_pressed.set(rest == "1"),
            "unfit" => self.product.is_unfit = rest == "1",
            "jam" => self.world.is_flash_jammed.set(true),
            "run" => {
                self.run(rest.parse().expect("microseconds"));
                self.print_state();
            }
            _ => {}
        }
    }

    fn run(&mut self, time: u64) {
        let end = NOW.get() + time;
        while !self.world.is_reset.get() {
            self.product.is_active = false;
            let next = self.controller.step(|cycle| self.product.control(cycle));
            if next.0 >= end {
                break;
            }
            NOW.set(next.0.max(NOW.get() + 1));
        }
        NOW.set(NOW.get().max(end));
    }

    fn print_state(&mut self) {
        let (sum, reason) = (u32::from_le_bytes(self.controller.state().0), self.controller.report().reason);
        let has_halted =
            matches!(reason, Some(Reason::Flash | Reason::Setup(_) | Reason::Start(_) | Reason::Halted(_)));
        let is_ready = self.controller.node().is_some_and(|node| node.tolerates_failure());
        let refused = self.controller.node().map(|node| node.refusals()).map_or(0, |it| it.damaged + it.version);
        let [drives, ready, reason, halt] =
            [self.product.is_active, is_ready, reason.is_some(), has_halted].map(u8::from);
        let applies = APPLIES.get();
        println!(
            "state sum={sum} drives={drives} ready={ready} reason={reason} halt={halt} refused={refused} applies={applies}\nok"
        );
    }
}

fn settings(kind: &str) -> Settings<Sum, BYTES, FRAME> {
    let bus = CanConfig::standard(0x680, 500_000);
    let configure: fn(&mut Config) = if kind.contains("time") {
        |config| config.snapshot_after = 25
    } else {
        |config| (config.snapshot_after, config.time_stamps) = (25, false)
    };
    Settings::new(3, if kind.contains("fd") { bus.with_fd() } else { bus }, 0x330)
        .with_election_timeout(Duration::from_millis(400))
        .with_inputs(&[SENSOR])
        .with_outputs(&[ACTUATOR])
        .without_stop_command()
        .with_config(configure)
}

fn main() -> io::Result<()> {
    let [_, id, file, _, kind] = &Vec::from_iter(env::args())[..] else { panic!("usage: ID FILE CHIP KIND") };
    let mut lines = io::stdin().lock().lines();
    let greeting = lines.next().expect("a first line")?;
    let random = greeting.strip_prefix("random ").and_then(|number| number.parse().ok()).expect("random N");
    let world = World::new(id.parse().expect("a board id"), random, fs::read(file).ok());
    let mut memory: Memory<_, 2, FRAME, PAGES> = Memory::new();
    let controller = Controller::new(settings(kind), Hardware(world), &mut memory).expect("the settings are valid");
    let mut firmware = Firmware { controller, product: Product::default(), world };
    println!("started");
    for line in lines {
        firmware.handle(&line?);
    }
    // The power fails.
    fs::write(file, &*world.flash.borrow())
}
