//! The controller of a Rust program.

use core::cell::RefCell;
use core::fmt;

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Link, Medium, PolledStore};

use super::binding::RustBinding;
use super::frame_data::DataRows;
use super::hardware::Hardware;
use super::listener::Listener;
use super::node::{BoardNode, Launcher, NodeParts};
use super::submissions::Submissions;
use super::{Board, Cycle, Handle, Input, Memory, PINS, Reason, Report, Settings, SetupError, Warning};
use crate::UpdateError;
use crate::parts::controller::{
    BoardReason, CommandQueue, ControllerState, ErrorCode, FrameAddress, InputMailbox, InputState, Maintenance,
    MaintenanceInbox, MaintenanceSettings, OutputState, PinState, QueueCounters, step,
};
use crate::plain::{PlainNode, Request};
#[cfg(feature = "time")]
use crate::state::LocalTimer;
use crate::typed::{Replica, TRAILER_LIMIT, TypedState};

/// The controller of one board. The [Rust tutorial](crate::guide::integration) shows a complete
/// program.
///
/// Under an executor, await [`run`](Self::run). In a main loop, call [`step`](Self::step).
pub struct Controller<'a, S: TypedState + 'static, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
{
    pub(super) settings: Settings<S, BYTES, FRAME>,
    pub(super) hardware: &'a RefCell<Hardware<'a, B>>,
    pub(super) listener: &'a Listener<'a>,
    pub(super) clock: B::Clock,
    pub(super) launcher: Launcher<'a, B, FRAME, PAGES>,
    pub(super) node: Option<BoardNode<'a, B>>,
    pub(super) shared: ControllerState,
    pub(super) maintenance: &'a RefCell<Maintenance>,
    /// The button that a maintenance tool has pressed, or 0.
    pub(super) pressed: u8,
    /// Whether frames have arrived after this cycle's poll of the node.
    pub(super) has_news: bool,
    /// The command of a [`Handle`] that is still in flight, although its call has ended.
    pub(super) abandoned: Option<Request>,
    /// The details of the error in `shared`, if that comes from the node.
    pub(super) error: Option<Reason>,
    /// Why the last call of the control function has failed.
    pub(super) failure: Option<Reason>,
    /// The last error of the state, and until when it is reported.
    pub(super) state_error: Option<(UpdateError, Instant)>,
    pub(super) replica: Replica<S, BYTES>,
    #[cfg(feature = "time")]
    pub(super) timers: &'a mut [LocalTimer],
    /// Whether a trial keeps the node from starting timestamps.
    #[cfg(feature = "time")]
    pub(super) postpones_time: bool,
    pub(super) inputs: &'a mut [InputState],
    pub(super) input_data: DataRows<'a>,
    pub(super) outputs: &'a mut [OutputState],
    pub(super) output_data: DataRows<'a>,
    pub(super) pins: &'a mut [PinState],
    pub(super) submissions: Submissions<S::Command>,
}

impl<'a, S: TypedState + Default, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'a, S, B, BYTES, FRAME, PAGES>
{
    /// Checks the settings, and starts the CAN controllers. The state of a new machine is
    /// `S::default()`.
    ///
    /// On a small chip, use the result in place, with `match &mut Controller::new(..)`. Moving the
    /// controller out of it can cost several kilobytes of stack.
    ///
    /// # Errors
    /// The settings do not suit the board or the memory. A problem with the log is not an error:
    /// the controller runs, [reports](Self::report) it, and handles ERASE.
    #[inline(never)] // Its temporaries must not stay on the stack below the cycles.
    pub fn new<const PEERS: usize, const SLOTS: usize>(
        settings: Settings<S, BYTES, FRAME>,
        mut board: B,
        memory: &'a mut Memory<'a, B, PEERS, FRAME, PAGES, SLOTS>,
    ) -> Result<Self, SetupError> {
        board.drive_until(0, Instant(0));
        settings.check(PEERS, SLOTS)?;
        settings.check_pins(&mut board)?;
        let data = memory.long_data.take().unwrap_or_else(|| memory.data.lend());
        settings.check_data_sizes(data.inputs.width)?;
        let id = settings.board_id(board.id())?;
        let pages = board.flash().geometry().pages;
        let (config, longest_gap) = settings.config(id, board.flash_timing(), pages).map_err(SetupError::Config)?;
        settings.check_expiries(longest_gap)?;
        let clock = board.clock();
        let link = memory.links.open(board, &settings, &config, |bus, commands| settings.filters(bus, commands))?;
        let hardware = link.hardware;
        let shared = ControllerState::new(
            settings.for_cycles(&config, longest_gap, &mut hardware.borrow_mut().board),
            clock.now(),
        );
        let health = FrameAddress::of(settings.health_id);
        let has_id_page = hardware.borrow().has_id_page;
        let maintenance = Maintenance::new(MaintenanceSettings { health, id, boards: config.voters, has_id_page });

        let inputs = memory
            .mailboxes
            .fill(core::array::from_fn(|_| (Input::optional(0, 0, Duration::ZERO), InputMailbox::default())));
        let used = inputs.iter_mut().zip(settings.all_inputs()).map(|((place, _), input)| *place = input).count();
        let width = data.inputs.width;
        let listener = &*memory.listener.fill(Listener {
            inputs: inputs.get(..used).unwrap_or_default(),
            first_command: used - settings.commands.len(),
            outputs: settings.outputs,
            bytes: data.mailboxes,
            width,
            queue: CommandQueue::new(memory.queue.fill(QueueCounters::default()), data.queue, &memory.pending, width),
            health,
            inbox: MaintenanceInbox::default(),
        });
        hardware.borrow_mut().listener = Some(listener);
        let parts =
            NodeParts { node: memory.node.parts(), log_memory: &mut memory.log_memory, log: &mut memory.log, link };
        let launcher = Launcher::new(config, (settings.snapshot_pages, BYTES + TRAILER_LIMIT), parts)?;
        Ok(Self {
            settings,
            hardware,
            listener,
            clock,
            launcher,
            node: None,
            shared,
            maintenance: memory.maintenance.fill(RefCell::new(maintenance)),
            pressed: 0,
            has_news: false,
            abandoned: None,
            error: None,
            failure: None,
            state_error: None,
            replica: Replica::new(S::default()),
            #[cfg(feature = "time")]
            timers: memory.timers.fill([LocalTimer::for_one_field(); SLOTS]),
            #[cfg(feature = "time")]
            postpones_time: settings.postpones_time(),
            inputs: memory.inputs.fill(core::array::from_fn(|_| InputState::default())),
            input_data: data.inputs,
            outputs: memory.outputs.fill([OutputState::default(); SLOTS]),
            output_data: data.outputs,
            pins: memory.pins.fill([PinState::default(); PINS]),
            submissions: Submissions::new(),
        })
    }
}

impl<'a, S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize>
    Controller<'a, S, B, BYTES, FRAME, PAGES>
{
    /// Runs the cycles forever, and lets other tasks run in between. With the feature `defmt` or
    /// `log`, it logs each change of the [`report`](Self::report). Cancel-safe.
    pub async fn run(&mut self, control: impl FnMut(&mut Cycle<'_, S>)) -> ! {
        self.run_cycles(control, |_| false).await
    }

    /// Like [`run`](Self::run), and answers the calls that other tasks make on `handle`.
    /// Cancel-safe.
    pub async fn run_with(&mut self, handle: &Handle<S>, control: impl FnMut(&mut Cycle<'_, S>)) -> ! {
        self.run_cycles(control, |controller| controller.serve(handle)).await
    }

    /// `serve` runs after each cycle, and returns whether the next one has work at once.
    async fn run_cycles(&mut self, mut control: impl FnMut(&mut Cycle<'_, S>), serve: impl Fn(&mut Self) -> bool) -> ! {
        #[cfg(any(feature = "defmt", feature = "log"))]
        let mut logger = super::report::Logger::new();
        loop {
            let next = self.step(&mut control);
            let next = if serve(self) { Instant(0) } else { next };
            #[cfg(any(feature = "defmt", feature = "log"))]
            logger.update(self.clock.now(), || self.report());
            self.wait_until(next).await;
        }
    }

    /// Runs one cycle, and returns the time of the next one. Call it earlier when a frame arrives.
    ///
    /// It calls `control` if the node has started, and blocks for that and one [`PlainNode::poll`].
    /// Starting the node or repairing the log can take seconds, during which it feeds the watchdog.
    pub fn step(&mut self, control: impl FnOnce(&mut Cycle<'_, S>)) -> Instant {
        let next = step(&mut RustBinding { controller: self, control: Some(control) });
        // Frames that the board has already taken from the port wake no task.
        let mut inputs = self.listener.inputs.iter().zip(&*self.inputs);
        let has_news = self.has_news || inputs.any(|((_, mailbox), state)| state.has_news(mailbox));
        if has_news { Instant(0) } else { next }
    }

    /// Waits until `time`, which [`step`](Self::step) has returned, or until a frame arrives. Other
    /// tasks run at least once. Cancel-safe.
    pub async fn wait_until(&mut self, time: Instant) {
        Hardware::wait(self.hardware, &self.clock, time).await;
    }

    /// Returns this board's copy of the state, which may be stale.
    pub fn state(&self) -> &S {
        &self.replica
    }

    /// Returns the election timeout.
    pub const fn election_timeout(&self) -> Duration {
        self.launcher.config.election_timeout
    }

    /// Returns the worst-case failover time: the output gap after the active board fails, if
    /// nothing else fails, no frame is lost and the standbys are up to date. With command inputs,
    /// it includes one commit of the frames that wait. Most failovers take little more than the
    /// election timeout. The loss of [one of two buses](Settings::with_second_bus) can take longer.
    pub const fn longest_gap(&self) -> Duration {
        self.shared.checks.settings.longest_gap
    }

    #[cfg(feature = "testing")]
    pub(crate) const fn follows_outage(&self) -> bool {
        self.shared.follows_outage()
    }

    /// Returns what is wrong with the board, as of the last cycle.
    pub fn report(&self) -> Report {
        let reason = self.reason();
        // The attempts to save the state become rare, but their error explains a full log.
        let state_error =
            self.state_error.filter(|(_, end)| self.clock.now() < *end || reason == Some(Reason::Blocked));
        let state_error = state_error.map(|(error, _)| error);
        #[cfg(feature = "time")]
        let state_error =
            state_error.or_else(|| self.node.as_ref()?.keeps_deadline().then_some(UpdateError::DeadlineKept));
        let warning = state_error.map(Warning::State).or_else(|| Warning::of(self.shared.checks.warning()));
        Report {
            reason,
            wait: self.node.as_ref().and_then(PlainNode::waits_for),
            warning,
            stop: self.shared.last_stop(),
        }
    }

    /// Returns the node once it has started, for example to read its status or to prefer a leader.
    /// Leave polling and health reporting to the controller.
    ///
    /// The node's output lease ends soon after the required inputs would time out. If you subtract
    /// a margin from its end, include that margin in [`Settings::with_release`].
    pub fn node(
        &mut self,
    ) -> Option<
        &mut PlainNode<
            'a,
            impl PolledStore + use<'a, S, B, BYTES, FRAME, PAGES>,
            impl Link + use<'a, S, B, BYTES, FRAME, PAGES>,
            B::Clock,
        >,
    > {
        self.node.as_mut()
    }

    /// Replaces the keys, also while the node runs. New sessions use `key`, and other boards may
    /// also use `other`. After a reset, the key of the settings applies again.
    ///
    /// To rotate the key without an output gap, call this on each board with the old key and the
    /// new one, then on each with the new key and the old one, and then on each with the new key
    /// alone.
    ///
    /// # Errors
    /// A key is blank, or the settings have none. Nothing has changed.
    #[cfg(feature = "sealed")]
    pub fn set_keys(&mut self, key: [u8; 16], other: Option<[u8; 16]>) -> Result<(), SetupError> {
        self.settings.key.ok_or(SetupError::NoKey)?;
        let keys = super::key::Keys::new(key, other)?;
        if let Some(node) = &self.node {
            node.link().set_keys(keys);
        } else if let Some((_, planned)) = self.launcher.parts.as_mut().and_then(|parts| parts.link.seal.as_mut()) {
            *planned = keys;
        }
        Ok(())
    }

    fn reason(&self) -> Option<Reason> {
        match (self.shared.error(), self.shared.reason()) {
            (Some(ErrorCode::FLASH), _) => self.error.or(Some(Reason::Flash)),
            (Some(_), _) => self.error.or(Some(Reason::Restarting)),
            _ if self.node.is_none() => Some(Reason::NoMachineId),
            (_, Some(BoardReason::Input { id, .. })) => {
                let is_input = self.settings.inputs.iter().any(|input| input.address.id == id);
                Some(if is_input { Reason::MissingInput(id) } else { Reason::CommandBus(id) })
            }
            (_, Some(BoardReason::Output { id, .. })) => Some(Reason::BusFault(id)),
            (_, Some(BoardReason::Stopping(_))) => Some(Reason::Stopping),
            (_, Some(BoardReason::OtherMachine)) => Some(Reason::OtherMachine),
            (_, Some(BoardReason::Blocked)) => Some(Reason::Blocked),
            (_, Some(BoardReason::OversizedCommand)) => {
                self.node.as_ref().map(|node| Reason::OversizedCommand(node.command_limit().min(BYTES)))
            }
            _ => self.failure,
        }
    }
}

impl<S: TypedState, B: Board, const BYTES: usize, const FRAME: usize, const PAGES: usize> fmt::Debug
    for Controller<'_, S, B, BYTES, FRAME, PAGES>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Controller").field(&self.report()).finish()
    }
}
