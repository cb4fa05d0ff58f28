// A product on the Rust controller, and its board. `machine.rs` includes this file once for each
// version of `quoring`.

use std::convert::Infallible;
use std::rc::Rc;
use std::task::{Context, Poll};

use quoring::clock::OnBoard;
use quoring::controller::{
    Board, CanConfig, CommandInput, Controller, FlashTiming, IdFilter, Input, Memory, Output, Report, Settings,
};
use quoring::plain::Uptime;
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::can::{BusState, CanFrame, CanPort, Id, NotSent, StandardId};
use quoring::typed::TypedState;
use quoring::{Duration, Instant};

use super::{Cabinet, DOSE, Doser, FLOW, Firmware, NOW, PAGE, PAGES, Slot, VALVE, View};

impl TypedState for Doser {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, litres: u8) {
        self.litres += u32::from(litres);
    }
}

const FLOW_INPUT: Input = Input::required(FLOW as u32, 1, Duration::from_millis(300));
const VALVE_OUTPUT: Output = Output::new(VALVE as u32, 4, Duration::from_millis(20));
const SETTINGS: Settings<Doser> = Settings::<Doser>::new(3, CanConfig::standard(0x680, 500_000), 0x330)
    .with_inputs(&[FLOW_INPUT])
    .with_outputs(&[VALVE_OUTPUT])
    .with_commands(&[CommandInput::new(DOSE as u32, 1, |data| Some(data[0]))])
    .with_config(|config| config.snapshot_after = 8);

pub fn start(cabinet: Rc<Cabinet>, board: usize) -> Firmware {
    let memory: &mut Memory<_> = Box::leak(Box::new(Memory::new()));
    let mut controller = Controller::new(SETTINGS, Hardware(cabinet, board), memory).unwrap();
    Box::new(move || {
        controller.step(|cycle| {
            cycle.drive_pin();
            cycle.set(VALVE_OUTPUT, &cycle.state().litres.to_le_bytes());
        });
        View {
            litres: controller.state().litres,
            is_ready: controller.report() == Report::default(),
            longest_gap: controller.longest_gap().0,
        }
    })
}

/// The flash, the CAN port and the board in one.
#[derive(Clone)]
struct Hardware(Rc<Cabinet>, usize);

impl Hardware {
    fn slot(&self) -> &Slot {
        &self.0.slots[self.1]
    }

    fn send(&self, frame: &CanFrame) {
        let Id::Standard(id) = frame.id() else { panic!("the bus has standard identifiers") };
        self.0.send(Some(self.1), id.as_raw(), frame.data());
    }
}

impl Medium for Hardware {
    type Error = Infallible;

    fn geometry(&self) -> Geometry {
        Geometry::flash(8, PAGE as u32, PAGES as u32)
    }
    fn read(&mut self, at: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        Ok(bytes.copy_from_slice(&self.slot().flash.borrow()[at as usize..][..bytes.len()]))
    }
    fn write(&mut self, at: u32, bytes: &[u8]) -> Result<(), Infallible> {
        Ok(self.slot().flash.borrow_mut()[at as usize..][..bytes.len()].copy_from_slice(bytes))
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
        Poll::Ready(self.send(frame))
    }
    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        let Some((id, data)) = self.slot().inbox.borrow_mut().pop_front() else { return Poll::Pending };
        Poll::Ready(CanFrame::new(StandardId::new(id).unwrap().into(), &data))
    }
    fn state(&mut self) -> BusState {
        BusState::Active
    }
}

impl Board for Hardware {
    type Flash = Self;
    type Port = Self;
    type Clock = OnBoard<Uptime>;

    fn id(&self) -> u8 {
        self.1 as u8
    }
    fn clock(&self) -> Self::Clock {
        OnBoard::new(Uptime(|| Instant(NOW.get())), &[self.1 as u8 + 1; 12], NOW.get())
    }
    fn flash(&mut self) -> &mut Self {
        self
    }
    fn flash_timing(&self) -> FlashTiming {
        FlashTiming::STM32G0
    }
    fn start_can(&mut self, _: CanConfig, _: &mut dyn Iterator<Item = IdFilter>) -> Result<Self, &'static str> {
        Ok(self.clone())
    }
    fn send_until(&mut self, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        Ok(self.send(frame))
    }
    fn drive_until(&mut self, end: Instant) {
        self.slot().pin_end.set(end.0)
    }
    fn margin(&self) -> Duration {
        Duration::ZERO
    }
    fn feed_watchdog(&mut self) {}
    fn is_begin_pressed(&mut self) -> bool {
        self.slot().is_begin_pressed.get()
    }
    fn is_erase_pressed(&mut self) -> bool {
        false
    }
    fn reset(&mut self) {
        panic!("board {} resets", self.1)
    }
}
