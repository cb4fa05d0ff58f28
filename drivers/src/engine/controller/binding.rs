//! The interface between the controller and the board and product of one language.
//!
//! A binding moves data and calls drivers, and decides nothing. The controller's state is borrowed
//! from the binding, so no borrow of it is alive during a callback. A C product can therefore call
//! the controller from its `control` function.

use quoring_core::{Instant, NodeSet};
use quoring_ports::{Clock, Link, Medium, PolledStore};

use super::commands::QueuedFrame;
use super::cycle::ControllerState;
use super::dialect::Dialect;
use super::error_code::ErrorCode;
use super::identifiers::FrameAddress;
use super::margin::{LeaseReads, PortMargin};
use super::outputs::OutputFacts;
use super::pin::{PinFacts, PinState};
use crate::OutputLease;
use crate::plain::PlainNode;
use crate::repair::LogTag;
use crate::status::{Diagnosis, Health};

/// The node of the binding `B`.
pub type BoundNode<'a, B> =
    PlainNode<'a, <B as Binding<'a>>::Store, <B as Binding<'a>>::Link, <B as Binding<'a>>::Clock>;

/// A frame of the product or the maintenance part.
#[derive(Clone, Copy, Debug)]
pub struct OutgoingFrame<'d> {
    /// Its identifier and bus.
    pub address: FrameAddress,
    /// Whether it is a CAN FD frame even if it has no more than 8 bytes.
    pub is_fd: bool,
    /// Its data.
    pub data: &'d [u8],
}

/// The node, the board and the product, as a cycle uses them.
pub trait Binding<'a>: Sized {
    /// The behavior that programs in this language rely on.
    const DIALECT: Dialect;

    /// The node's log.
    type Store: PolledStore + 'a;
    /// The node's link.
    type Link: Link + ?Sized + 'a;
    /// The node's clock.
    type Clock: Clock;

    /// Returns the controller's state.
    fn state(&mut self) -> &mut ControllerState;

    // The node

    /// Starts the node.
    ///
    /// # Errors
    /// Why it has not started.
    fn start_node(&mut self) -> Result<(), ErrorCode>;

    /// Polls the node with the product's state. Returns the time of the next poll.
    ///
    /// # Errors
    /// Why the node has halted.
    fn poll_node(&mut self) -> Result<Instant, ErrorCode>;

    /// Runs `access`, if there is a node.
    fn with_node<R>(&mut self, access: impl FnOnce(&mut BoundNode<'a, Self>, &mut ControllerState) -> R) -> Option<R>;

    /// Returns the node's lease, if there is a node.
    fn lease(&mut self) -> Option<OutputLease<'a>>;

    // The board

    /// Reads the clock.
    fn now(&mut self) -> Instant;

    /// Returns whether the board has two buses, and cannot send on this one.
    fn has_bus_fault(&mut self, bus: u8) -> bool;

    /// Queues a frame, to be withdrawn unless it arrives by `end`. The result is
    /// [`BUSY`](ErrorCode::BUSY) if the CAN controller is full, and an error if the bus is absent.
    fn send_until(&mut self, frame: &OutgoingFrame<'_>, end: Instant) -> (ErrorCode, PortMargin);

    /// Keeps the pin with this number on until `end`.
    fn drive_until(&mut self, pin: u8, end: Instant) -> PortMargin;

    /// Feeds the watchdog.
    fn feed_watchdog(&mut self);

    // The product

    /// Takes the frames since the last cycle, and passes each input and each command input to
    /// [`Checks::check_input`](super::Checks::check_input).
    fn check_inputs(&mut self);

    /// Returns whether this cycle's `check_inputs` has left frames in a port, although the node may
    /// have got later ones from another port.
    fn has_backlog(&mut self) -> bool {
        false
    }

    /// Calls `visit` with each output, and the time at which its next frame is due. It returns
    /// whether the port has taken the frame, which a live output then counts as received.
    fn for_each_output(&mut self, visit: impl FnMut(&mut Self, &OutputFacts<'_>, &mut Instant) -> bool);

    /// Calls `visit` with each pin.
    fn for_each_pin(&mut self, visit: impl FnMut(&mut Self, &PinFacts, &mut PinState));

    /// Offers the queued frames of the command inputs to `take`, oldest first, each with its
    /// command. Removes them for as long as it returns `true`.
    fn offer_commands(
        &mut self,
        now: Instant,
        take: impl FnMut(&mut BoundNode<'a, Self>, &mut ControllerState, &QueuedFrame, &[u8]) -> bool,
    );

    /// Calls the product's control function. Its wishes reach the controller through
    /// [`PinState::request`] and [`report_failure`](super::report_failure). Returns
    /// whether it has made a request to the node.
    fn control(&mut self, now: Instant) -> bool;

    /// Returns how the product has read the lease since the last call. It is called only if the
    /// dialect [measures margins](Dialect::measures_margins).
    fn take_lease_reads(&mut self, now: Instant) -> LeaseReads {
        let _ = now;
        LeaseReads::default()
    }

    // The parts that a program links only if it uses them

    /// Calls [`BoardService::find_machine`](super::BoardService::find_machine), if there is a
    /// maintenance part.
    fn find_machine(&mut self);

    /// Calls [`BoardService::serve`](super::BoardService::serve), if there is a maintenance part.
    fn serve(&mut self);

    /// Calls [`forward_commands`](super::forward_commands), if there are command inputs.
    fn forward_commands(&mut self);
}

/// What the maintenance part needs in addition.
pub trait ServiceBinding<'a>: Binding<'a> {
    /// The pages of the node's log. The page with the machine id follows them.
    type Flash: Medium;

    /// Returns the buttons that are down, as a set of [`BEGIN`](super::BEGIN) and
    /// [`ERASE`](super::ERASE).
    fn buttons(&mut self) -> u8;

    /// Returns the node's health, if there is a node.
    fn health(&mut self, diagnosis: &mut Diagnosis) -> Option<Health>;

    /// Lets the ports recover from bus-off while no node polls them.
    fn tend_buses(&mut self);

    /// Returns the cluster id of the node's configuration, which is the machine id.
    fn machine_id(&mut self) -> u32;

    /// Sets that id, before the node starts.
    fn set_machine_id(&mut self, id: u32);

    /// Returns the board's random seed, and the checksum of its unique id.
    fn seeds(&mut self) -> (u64, u32);

    /// Sets the last flash page aside for the machine id. It is called at most once.
    ///
    /// # Errors
    /// The flash is unusable.
    fn reserve_id_page(&mut self) -> Result<(), ErrorCode>;

    /// Returns the flash. Its operations feed the watchdog, and fail if they stay pending.
    ///
    /// # Errors
    /// The configuration is invalid.
    fn flash(&mut self) -> Result<Self::Flash, ErrorCode>;

    /// Drops the node, so that its log can be repaired.
    fn stop_node(&mut self);

    /// Runs [`continue_log`](crate::repair::continue_log) on the log of the stopped node.
    fn continue_log(&mut self, tag: LogTag, voters: NodeSet);

    /// Erases the log. Returns whether that has worked.
    fn format_log(&mut self) -> bool;

    /// Resets the board.
    fn reset(&mut self);
}
