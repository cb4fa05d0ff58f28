//! What runs on each board: a PI controller whose state goes through the log in each cycle.

use quoring::clock::Clock;
use quoring::plain::{Link, PlainNode, PolledStore};
use quoring::state::{ByteState, Response};
use quoring::status::Term;
use quoring::{Duration, Instant, UpdateError};

/// The time of a cycle: 100 Hz.
pub(crate) const CYCLE: Duration = Duration::from_millis(10);

/// How long a cycle with a good reading makes the board fit. One cycle may fail.
const FIT_TIME: Duration = Duration::from_millis(25);

/// The proportional gain, and the integral gain per cycle, in percent of valve opening per bar.
const PROPORTIONAL_GAIN: f32 = 30.0;
const INTEGRAL_GAIN: f32 = 1.5;

/// All that a successor needs. A command is the next state.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub(crate) struct State {
    /// The number of cycles so far.
    pub(crate) cycle: u32,
    integral: f32,
    /// How far the valve is open, in percent.
    pub(crate) valve: f32,
}

pub(crate) struct Controller<S: 'static, L: 'static, C> {
    pub(crate) node: PlainNode<'static, S, L, C>,
    applied: ByteState<{ State::SIZE }>,
    next_cycle: Instant,
    /// The fencing token and the cycle of the last command.
    proposed: Option<(Term, u32)>,
}

impl<S: PolledStore, L: Link, C: Clock> Controller<S, L, C> {
    pub(crate) fn new(mut node: PlainNode<'static, S, L, C>) -> Self {
        let applied = ByteState::new(State::default().encode(), apply);
        // A board whose sensor is broken from the start must not drive.
        node.set_fit_until(Instant(0));
        Self { node, applied, next_cycle: Instant(0), proposed: None }
    }

    /// One pass of the main loop. `deviation` is the reading of the sensor, if that works.
    pub(crate) fn poll(&mut self, now: Instant, deviation: Option<f32>) -> Result<(), UpdateError> {
        if let Some(deviation) = deviation.filter(|_| now >= self.next_cycle) {
            self.next_cycle = now + CYCLE;
            self.node.set_fit_until(now + FIT_TIME);
            self.propose_next_state(now, deviation);
        }
        self.node.poll(&mut self.applied).map(drop)
    }

    /// Returns the state for the valve, if this board drives it. It is applied, so each successor
    /// has it, too.
    pub(crate) fn output(&self, now: Instant) -> Option<State> {
        self.node.output_lease().holds(now).then(|| State::decode(self.applied.bytes))
    }

    fn propose_next_state(&mut self, now: Instant, deviation: f32) {
        let Some(token) = self.node.output_lease().token(now) else { return };
        let next = State::decode(self.applied.bytes).next(deviation);
        let is_in_flight = self.proposed == Some((token, next.cycle));
        if !is_in_flight && self.node.try_propose_in_term(token, &next.encode()).is_ok() {
            self.proposed = Some((token, next.cycle));
        }
    }
}

fn apply(state: &mut [u8; State::SIZE], command: &[u8]) -> Response {
    let Ok(next) = command.try_into() else { return b"not a state".into() };
    *state = next;
    Response::EMPTY
}

impl State {
    const SIZE: usize = 12;

    /// Returns the state one cycle later. The integral leaves out the output gap, so the valve does
    /// not jump after it.
    pub(crate) fn next(self, deviation: f32) -> Self {
        let integral = (self.integral - INTEGRAL_GAIN * deviation).clamp(0.0, 100.0);
        let valve = (integral - PROPORTIONAL_GAIN * deviation).clamp(0.0, 100.0);
        Self { cycle: self.cycle.wrapping_add(1), integral, valve }
    }

    fn encode(self) -> [u8; Self::SIZE] {
        let words = [self.cycle.to_le_bytes(), self.integral.to_le_bytes(), self.valve.to_le_bytes()];
        core::array::from_fn(|offset| words.as_flattened()[offset])
    }

    fn decode(bytes: [u8; Self::SIZE]) -> Self {
        let (words, _) = bytes.as_chunks();
        Self {
            cycle: u32::from_le_bytes(words[0]),
            integral: f32::from_le_bytes(words[1]),
            valve: f32::from_le_bytes(words[2]),
        }
    }
}
