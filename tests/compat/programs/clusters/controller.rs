//! A product on the Rust controller, and its hardware. This file is compiled with both versions.

use std::convert::Infallible;
use std::fmt::Debug;
use std::rc::Rc;
use std::task::{Context, Poll};

use quoring::clock::OnBoard;
use quoring::controller::{CanConfig, CommandInput, Controller, Cycle, Input, KeyMemory, Memory, Output, Report};
use quoring::controller::{SecondBusMemory, Settings, WitnessController, WitnessMemory};
use quoring::plain::Uptime;
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::can::{BusState, CanFrame, CanPort, Id, StandardId};
use quoring::typed::TypedState;
use quoring::{CommandContext, Duration, Instant, Timestamp};

use super::quoring;
use crate::machine::{Command, DOSE, Doser, Equipment, STOPS, TIME, VALVE, WITNESS};
use crate::rack::{Cabinet, Firmware, PAGE, PAGES, Slot, View};
use crate::{NOW, Stage, keep};

impl TypedState for Doser {
    type Command = Command;
    type Reply = ();

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        self.version = context.command_version();
        match command {
            Command::Dose(litres) => self.litres += u32::from(litres),
            Command::Time { seconds } => {
                let end = |seconds: u64| Some((context.time().expect("a timestamp") + Duration::from_secs(seconds)).0);
                self.ends = [end(seconds.into()), end(u64::from(seconds) + 2)];
            }
            Command::Stop => {
                self.ends = [None; 2];
                STOPS.set(STOPS.get() + 1);
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.ends.into_iter().flatten().min().map(Timestamp)
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        for end in &mut self.ends {
            self.ended += u8::from(end.take_if(|end| *end <= now.0).is_some());
        }
    }
}

const BUS: CanConfig = CanConfig::standard(0x680, 500_000);
const FLOW: Input = Input::required(0x181, 1, Duration::from_millis(300));
const VALVE_OUTPUT: Output = Output::new(VALVE, 4, Duration::from_millis(20));

const fn settings(boards: u8) -> Settings<Doser> {
    const COMMANDS: &[CommandInput<Command>] = &[
        CommandInput::new(DOSE, 1, |data| Some(Command::Dose(data[0]))),
        CommandInput::new(TIME, 1, |data| Some(Command::Time { seconds: data[0] })),
    ];
    super::upgrade(Settings::<Doser>::new(boards, BUS, 0x330))
        .with_inputs(&[FLOW])
        .with_outputs(&[VALVE_OUTPUT])
        .with_commands(COMMANDS)
        .with_timers(&[|doser| doser.ends[0].map(Timestamp), |doser| doser.ends[1].map(Timestamp)])
}

fn control(cycle: &mut Cycle<'_, Doser>) {
    cycle.drive_pin();
    cycle.set(VALVE_OUTPUT, &cycle.state().litres.to_le_bytes());
}

pub fn start(cabinet: Rc<Cabinet>, board: usize, equipment: Equipment, stage: Stage) -> Box<dyn Firmware> {
    let settings = match equipment {
        Equipment::Plain => settings(3),
        Equipment::KeyAndTwoBuses => settings(3).with_key(*b"known to us only").with_second_bus(BUS),
        Equipment::Witness => settings(2).with_witness(7),
    };
    let settings = settings.with_config(match stage {
        Stage::First => |config| config.snapshot_after = 8,
        Stage::Trial => |config| {
            (config.snapshot_after, config.command_version) = (8, 1);
            config.hold_command_version(0);
        },
        Stage::Final => |config| (config.snapshot_after, config.command_version) = (8, 1),
    });
    if (equipment, board) == (Equipment::Witness, WITNESS) {
        let memory: &mut WitnessMemory<_> = keep(WitnessMemory::new());
        return Box::new(WitnessController::new(settings, Hardware { cabinet, board, bus: 0 }, memory).unwrap());
    }
    let mut memory: &mut Memory<_> = keep(Memory::new());
    if equipment == Equipment::KeyAndTwoBuses {
        memory = memory.with_key(keep(KeyMemory::new())).with_second_bus(keep(SecondBusMemory::new()));
    }
    Box::new(Product(Controller::new(settings, Hardware { cabinet, board, bus: 0 }, memory).unwrap(), control))
}

/// A controller and its control function.
pub struct Product<S: TypedState + 'static, const BYTES: usize, const LOG_PAGES: usize>(
    pub Controller<'static, S, Hardware, BYTES, 128, LOG_PAGES>,
    pub fn(&mut Cycle<'_, S>),
);

impl<S: TypedState + Debug, const BYTES: usize, const LOG_PAGES: usize> Firmware for Product<S, BYTES, LOG_PAGES> {
    fn step(&mut self) {
        self.0.step(self.1);
    }

    fn view(&mut self) -> View {
        View {
            state: Some(format!("{:?}", self.0.state())),
            report: describe(self.0.report()),
            generations: self.0.node().map(|node| node.generations().as_bytes().to_vec()).unwrap_or_default(),
            longest_gap: self.0.longest_gap().0,
        }
    }
}

impl Firmware for WitnessController<'static, Hardware> {
    fn step(&mut self) {
        WitnessController::step(self);
    }

    fn view(&mut self) -> View {
        View { report: describe(self.report()), ..View::default() }
    }
}

fn describe(report: Report) -> Option<String> {
    (report != Report::default()).then(|| format!("{report:?}"))
}

/// The board, its flash and a CAN port in one.
#[derive(Clone)]
pub struct Hardware {
    pub cabinet: Rc<Cabinet>,
    pub board: usize,
    pub bus: usize,
}

impl Hardware {
    pub fn slot(&self) -> &Slot {
        &self.cabinet.slots[self.board]
    }

    pub fn port(&self, bus: usize) -> Self {
        Self { bus, ..self.clone() }
    }

    pub fn new_clock(&self) -> OnBoard<Uptime> {
        OnBoard::new(Uptime(|| Instant(NOW.get())), &[self.board as u8 + 1; 12], NOW.get())
    }

    pub fn send(&self, bus: usize, frame: &CanFrame) {
        let Id::Standard(id) = frame.id() else { panic!("the bus has standard identifiers") };
        self.cabinet.send(Some(self.board), bus, id.as_raw(), frame.data());
    }
}

impl Medium for Hardware {
    type Error = Infallible;

    fn geometry(&self) -> Geometry {
        Geometry::flash(8, PAGE as u32, PAGES as u32)
    }

    fn read(&mut self, at: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        bytes.copy_from_slice(&self.slot().flash.borrow()[at as usize..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, at: u32, bytes: &[u8]) -> Result<(), Infallible> {
        self.slot().flash.borrow_mut()[at as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    }

    async fn erase(&mut self, at: u32) -> Result<(), Infallible> {
        self.write(at, &[0xFF; PAGE])
    }

    async fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

impl CanPort for Hardware {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.send(self.bus, frame);
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        let Some((id, data)) = self.slot().inboxes[self.bus].borrow_mut().pop_front() else { return Poll::Pending };
        Poll::Ready(CanFrame::new(StandardId::new(id).unwrap().into(), &data))
    }

    fn state(&mut self) -> BusState {
        BusState::Active
    }
}
