//! The product's view of one control cycle.

use core::cell::Cell;
use core::fmt;

#[cfg(feature = "time")]
use quoring_core::Timestamp;
use quoring_core::{Duration, Instant, Status};

use super::frame_data::DataRows;
use super::submissions::{CommandRoute, Submissions};
use super::{CLASSIC_DATA, EXTENDED, Input, Output, Pin, Reason};
use crate::parts::controller::{
    CycleSettings, FrameAddress, InputMailbox, InputState, OutgoingFrame, OutputSlot, OutputState, PinState,
};
#[cfg(feature = "time")]
use crate::state::LocalTimer;
use crate::typed::{Error, Replica, TypedState};

/// Calls [`Submissions::submit`] with the node.
type Submit<'c, C> = &'c mut dyn FnMut(&mut Submissions<C>, (&C, CommandRoute)) -> bool;

/// Queues a frame until a time, and returns whether there was space; `None` if it is invalid.
type SendFrame<'c> = &'c mut dyn FnMut(&OutgoingFrame<'_>, Instant) -> Option<bool>;

/// One control cycle of a product with the state `S`: read the inputs, and set the outputs.
///
/// Your function is called on every board whose node has started, even after a halt, at least every
/// 20 ms. It must not block. The outputs take effect only on the active board. **Set them in every
/// cycle:** otherwise the pins go off and the frames stop.
pub struct Cycle<'c, S: TypedState> {
    pub(super) state: &'c S,
    pub(super) now: Instant,
    pub(super) status: Status,
    pub(super) holds_lease: bool,
    pub(super) lease_end: Instant,
    #[cfg(feature = "time")]
    pub(super) timers: &'c [LocalTimer],
    #[cfg(feature = "time")]
    pub(super) time: Option<Timestamp>,
    pub(super) inputs: &'c [(Input, InputMailbox)],
    pub(super) input_states: &'c [InputState],
    pub(super) input_data: &'c DataRows<'c>,
    pub(super) outputs: &'c [Output],
    pub(super) output_states: &'c mut [OutputState],
    pub(super) output_data: DataRows<'c>,
    pub(super) submissions: &'c mut Submissions<S::Command>,
    pub(super) settings: &'c CycleSettings,
    pub(super) submit: Submit<'c, S::Command>,
    pub(super) send: SendFrame<'c>,
    pub(super) pins: &'c [Pin],
    pub(super) pin_states: &'c mut [PinState],
    pub(super) lacks_release: bool,
    /// Whether the product has called `submit`.
    pub(super) has_decided: bool,
    /// Why the product has failed in this cycle. Reading an input can set it.
    pub(super) failure: Cell<Option<Reason>>,
}

impl<'c, S: TypedState> Cycle<'c, S> {
    /// Returns the replicated state. On a standby board, it may be stale.
    pub const fn state(&self) -> &'c S {
        self.state
    }

    /// Returns whether this is the active board. At most one board is.
    ///
    /// If a pin has gone off because the lease was late, this is `false` in at least one cycle
    /// before the pin can go on again.
    pub fn is_active(&self) -> bool {
        self.holds_lease && self.failure.get().is_none() && !self.submissions.has_oversized
    }

    /// Returns the time of this board's clock.
    pub const fn now(&self) -> Instant {
        self.now
    }

    /// Returns the cluster time, which is that of the state's timestamps; `None` until it has
    /// started. Use it to show a remaining time, but not to end an output: it pauses while all
    /// boards are off. It is an estimate, which can step back a little when the leader changes.
    #[cfg(feature = "time")]
    pub const fn time(&self) -> Option<Timestamp> {
        self.time
    }

    /// Returns the only deadline in [`Settings::with_timers`](super::Settings::with_timers) on this
    /// board's clock. Use it to switch an output off in time even if the other boards have failed.
    ///
    /// The interval starts when its command is committed, and [can end early](crate::guide::time)
    /// by about a tenth of the election timeout. The result is in the past if there is no deadline,
    /// or if this board has restarted since it was set, as it does in a rescue.
    #[cfg(feature = "time")]
    pub const fn deadline(&self) -> Instant {
        let [timer] = self.timers else {
            self.fail(Reason::UnlistedTimer);
            return Instant(0);
        };
        timer.end()
    }

    /// Like [`deadline`](Self::deadline), for one of several deadlines of the state.
    /// [`Settings::with_timers`](super::Settings::with_timers) must list it.
    #[cfg(feature = "time")]
    pub fn deadline_of(&self, deadline: Option<Timestamp>) -> Instant {
        let timers = self.timers.iter().filter(|timer| timer.deadline() == deadline);
        let end = deadline.map_or(Some(Instant(0)), |_| timers.map(LocalTimer::end).min());
        if end.is_none() {
            self.fail(Reason::UnlistedTimer);
        }
        end.unwrap_or_default()
    }

    /// Returns the first 8 of an input's [`bytes`](Self::bytes), padded with zeros.
    pub fn data(&self, input: Input) -> [u8; 8] {
        let mut data = [0; CLASSIC_DATA];
        crate::plain::copy(self.bytes(input), &mut data);
        data
    }

    /// Returns the data of an input's last frame, with the input's size.
    ///
    /// **A missing input has zeros or old data.** If you read that without asking
    /// [`is_missing`](Self::is_missing) or [`age`](Self::age) in the same cycle, the input acts as
    /// a required one: the board is unhealthy and submits nothing, until a frame arrives or you
    /// ask. Ask before you call `submit` or `send_once`.
    pub fn bytes(&self, input: Input) -> &'c [u8] {
        if let Some(state) = self.input_state(input) {
            state.note_read();
        }
        match self.row(input) {
            Some(row) => self.input_data.row(row, input.size),
            // The board is unhealthy now, but the product must not panic on an index.
            None => [0; super::FD_DATA].get(..input.size.into()).unwrap_or_default(),
        }
    }

    /// Returns whether an input has never arrived, or its timeout has passed.
    pub fn is_missing(&self, input: Input) -> bool {
        self.age(input).is_none() || self.input_state(input).is_some_and(InputState::is_missing)
    }

    /// Returns the age of an input's last frame, overestimated by up to one cycle.
    pub fn age(&self, input: Input) -> Option<Duration> {
        let state = self.input_state(input)?;
        state.note_question();
        state.age()
    }

    /// Returns the identifier of an input's last frame, which can vary [with a
    /// mask](Input::with_mask); `None` before the first frame. An extended identifier up to 0x7FF
    /// includes [`EXTENDED`], so a reply to it has the same format.
    pub fn id(&self, input: Input) -> Option<u32> {
        let id = self.input_state(input).filter(|state| state.age().is_some())?.id();
        Some(if FrameAddress::of(id).is_extended == input.address.is_extended { id } else { EXTENDED | id })
    }

    /// Returns how many frames of an input have arrived since the last cycle.
    pub fn count(&self, input: Input) -> u32 {
        self.input_state(input).map_or(0, InputState::count)
    }

    /// Sets the data of an output. Its length must match the output's size.
    pub fn set(&mut self, output: Output, data: &[u8]) {
        let Some(row) = self.output_row(output, data.len(), output.is_repeated()) else { return };
        let Some(state) = self.output_states.get_mut(row) else { return };
        OutputSlot { output, state, data: self.output_data.row_mut(row) }.set(data);
    }

    /// Returns the data of the last frame of a [live](Output::live) output, from this board or
    /// another one; `None` if there was none since this board's start. `N` is the output's size.
    pub fn last_sent<const N: usize>(&self, output: Output) -> Option<[u8; N]> {
        let input = output.live_input();
        self.output_row(output, N, input.is_some())?;
        self.age(input?)?;
        self.bytes(input?).try_into().ok()
    }

    /// Sends one frame of an [`Output::once`], if this board is active. Returns whether the CAN
    /// controller accepted it. Like any output, it is withdrawn if it cannot arrive within the
    /// lease, so send it again if the device does not confirm it. Each call sends a frame, and a
    /// cycle can be shorter than a millisecond, so wait between two tries.
    pub fn send_once(&mut self, output: Output, data: &[u8]) -> bool {
        let frame = OutgoingFrame { address: output.address, is_fd: false, data };
        self.output_row(output, data.len(), !output.is_repeated()).is_some()
            && !self.has_read_missing_input()
            && self.is_active()
            && (self.send)(&frame, self.lease_end) == Some(true)
    }

    /// Keeps a pin on, as far as its [minimum off time](Pin::with_min_off) allows. In each cycle,
    /// the last call of this method or of [`drive_until`](Self::drive_until) for a pin wins.
    pub fn drive(&mut self, pin: Pin) {
        self.drive_until(pin, Instant(u64::MAX));
    }

    /// Keeps a pin on, so that its load is off at `end`: a hardware timer switches the pin off
    /// [the release time](Pin::with_release) earlier.
    ///
    /// **The last call for a pin wins**, also with an earlier `end`. So if several conditions can
    /// switch it on, pass the latest of their ends.
    pub fn drive_until(&mut self, pin: Pin, end: Instant) {
        if let Some(row) = self.pin_row(pin) {
            self.request_pin(row, end);
        }
    }

    /// Returns whether this board's pin is on at the start of this call, as for counting run hours.
    pub fn is_on(&self, pin: Pin) -> bool {
        self.pin_row(pin).and_then(|row| self.pin_states.get(row)).is_some_and(|state| state.is_on(self.now))
    }

    /// Like [`drive`](Self::drive), for the only pin, or the first one of the settings.
    pub const fn drive_pin(&mut self) {
        self.drive_pin_until(Instant(u64::MAX));
    }

    /// Like [`drive_until`](Self::drive_until), for the only pin, or the first one of the settings.
    pub const fn drive_pin_until(&mut self, end: Instant) {
        self.request_pin(0, end);
    }

    /// Reports that one of your own checks has failed. The board is unhealthy until a cycle passes
    /// without this call, and another board takes over.
    pub fn unfit(&mut self) {
        self.fail(Reason::OwnCheck);
    }

    /// Submits a decision: a command that follows from the state and the inputs. Returns whether it
    /// was submitted. **Call it in each cycle while the state is not what you want**, whether or
    /// not the board is [active](Self::is_active): a new leader decides before it drives.
    ///
    /// Only the leader decides, so on a standby this returns `false`. A decision takes effect at
    /// most once, even if it is a step such as "add 1". After a failover, the successor decides
    /// again from its own state. For what only this board knows, such as its own button, use
    /// [`submit_local`](Self::submit_local). For an event on the bus, use a
    /// [`CommandInput`](super::CommandInput).
    ///
    /// It also returns `false` after your function has [read a missing input](Self::bytes) without
    /// asking for it.
    ///
    /// Another command can take effect just before it, so let `apply` check what must still hold.
    /// One command of each enum variant can be in flight, and four in all. The others take turns.
    /// A command that is [too large](super::Settings) stops the machine, and makes the board
    /// unhealthy until its next reset.
    pub fn submit(&mut self, command: S::Command) -> bool {
        self.has_decided = true;
        self.submit_by(CommandRoute::Decision, &command)
    }

    /// Submits a command that only this board knows of, such as that of its own STOP button or its
    /// own fault. It works on any board, and takes effect at most once. Each board that calls this
    /// adds its own command, so do not use it for an input that all boards receive.
    ///
    /// It shares the slots of [`submit`](Self::submit), so repeat the call until it returns `true`.
    /// The command expires like that of a [`Handle`](super::Handle::submit).
    pub fn submit_local(&mut self, command: S::Command) -> bool {
        self.submit_by(CommandRoute::Session, &command)
    }

    /// Returns the reply or the error, if a submitted command of this variant has completed in this
    /// cycle. Check it before you submit the next one.
    pub fn result(&self, command: &S::Command) -> Option<Result<S::Reply, Error>> {
        Some(self.submissions.result(command)?.and_then(|response| Replica::<S, 0>::decode_reply(&response)))
    }

    /// Sends a frame of up to 8 bytes, or 64 on a CAN FD bus, from any board, even an unhealthy
    /// one. Returns whether the CAN controller accepted it. If it is still queued after `within`,
    /// all queued frames are withdrawn, so allow for a busy bus. The outputs are then sent again.
    ///
    /// The frame ignores the lease, so for an actuator use [`send_once`](Self::send_once). For 29
    /// bits, an identifier up to 0x7FF needs [`EXTENDED`].
    ///
    /// Give each board its own identifier. It must not match an input or a command input, which the
    /// other boards would take for a device's frame. This sends a status twice a second:
    ///
    /// ```
    /// # use quoring::{Duration, Instant, controller::Cycle, typed::TypedState};
    /// fn send_status<S: TypedState>(cycle: &mut Cycle<S>, due: &mut Instant) {
    ///     let (id, period) = (0x310 + u32::from(cycle.board()), Duration::from_millis(500));
    ///     if cycle.now() >= *due && cycle.send(id, &[cycle.is_active().into()], period) {
    ///         *due = cycle.now() + period;
    ///     }
    /// }
    /// ```
    pub fn send(&mut self, id: u32, data: &[u8], within: Duration) -> bool {
        self.send_to(FrameAddress::of(id), data, within)
    }

    /// Like [`send`](Self::send), on [the second bus](super::Settings::with_second_bus).
    pub fn send_on_second_bus(&mut self, id: u32, data: &[u8], within: Duration) -> bool {
        self.send_to(FrameAddress { bus: 1, ..FrameAddress::of(id) }, data, within)
    }

    /// Returns the id of this board, from 0.
    pub const fn board(&self) -> u8 {
        self.status.id.get()
    }

    /// Returns the status of the node, such as its role.
    pub const fn status(&self) -> &Status {
        &self.status
    }

    /// Returns a hash of the state, the inputs and the timers, and whether the product has called
    /// `submit`.
    #[cfg(feature = "testing")]
    pub(crate) fn wish(&self) -> (u64, bool) {
        use core::hash::{Hash, Hasher};

        let mut hasher = std::hash::DefaultHasher::new();
        self.status.applied.hash(&mut hasher);
        for (row, ((input, _), state)) in self.inputs.iter().zip(self.input_states).enumerate() {
            let is_read = input.kind != crate::parts::controller::InputKind::Command;
            is_read.then(|| (self.input_data.row(row, input.size), state.is_missing())).hash(&mut hasher);
        }
        #[cfg(feature = "time")]
        self.timers.iter().for_each(|timer| (self.now >= timer.end()).hash(&mut hasher));
        (hasher.finish(), self.has_decided)
    }

    fn submit_by(&mut self, route: CommandRoute, command: &S::Command) -> bool {
        !self.has_read_missing_input() && (self.submit)(self.submissions, (command, route))
    }

    /// Returns whether the product has read a missing input without asking, and then fails the
    /// cycle. A later question does not undo that, because a STOP may have been refused.
    pub(super) fn has_read_missing_input(&self) -> bool {
        let unchecked = self.inputs.iter().zip(self.input_states).find(|(_, state)| state.is_read_unchecked());
        unchecked.inspect(|((input, _), _)| self.fail(Reason::UncheckedInput(input.address.id))).is_some()
    }

    fn send_to(&mut self, address: FrameAddress, data: &[u8], within: Duration) -> bool {
        // The number of an extended output must not go out as a standard frame either.
        let is_output =
            |it: &Output| it.address == address || it.address == FrameAddress { is_extended: true, ..address };
        let is_received = self.inputs.iter().any(|(input, _)| input.accepts(address));
        let is_free = !is_received && !self.settings.reserved.contains(address) && !self.outputs.iter().any(is_output);
        let end = self.now + within + self.settings.margin;
        let sent = is_free.then(|| (self.send)(&OutgoingFrame { address, is_fd: false, data }, end)).flatten();
        if sent.is_none() {
            self.fail(Reason::InvalidFrame(address.id));
        }
        sent == Some(true)
    }

    fn input_state(&self, input: Input) -> Option<&InputState> {
        self.input_states.get(self.row(input)?)
    }

    fn row(&self, input: Input) -> Option<usize> {
        let row = self.inputs.iter().position(|(listed, _)| *listed == input);
        if row.is_none() {
            self.fail(Reason::Unlisted(input.address.id));
        }
        row
    }

    /// Returns the row of an output, if its size is `size` and its kind `suits` the call.
    fn output_row(&self, output: Output, size: usize, suits: bool) -> Option<usize> {
        let reason = match self.outputs.iter().position(|listed| *listed == output) {
            None => Reason::Unlisted,
            Some(_) if !suits => Reason::OutputKind,
            Some(_) if size != output.size.into() => Reason::OutputSize,
            row => return row,
        };
        self.fail(reason(output.address.id));
        None
    }

    const fn request_pin(&mut self, row: usize, end: Instant) {
        if self.lacks_release {
            self.fail(Reason::NoRelease);
        } else if row < self.pin_states.len() {
            self.pin_states[row].request(end);
        }
    }

    fn pin_row(&self, pin: Pin) -> Option<usize> {
        let row = self.pins.iter().position(|listed| *listed == pin);
        if row.is_none() {
            self.fail(Reason::UnlistedPin(pin.number));
        }
        row
    }

    const fn fail(&self, reason: Reason) {
        if self.failure.get().is_none() {
            _ = self.failure.replace(Some(reason));
        }
    }
}

impl<S: TypedState> fmt::Debug for Cycle<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cycle").field("now", &self.now).field("is_active", &self.is_active()).finish_non_exhaustive()
    }
}
