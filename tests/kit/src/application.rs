//! The replicated application of the test clusters.

use std::cell::{Cell, RefCell};

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use quoring::client::RequestId;
use quoring::plain::{PlainEntry, StateMachine, StateRefused};
use quoring::state::{Restore, Save, Step};
use quoring::status::LogIndex;
use quoring::{Halt, Platform, Response, RestoreError, SaveError, Timestamp, UpdateError};

use crate::{Member, Round, Steps, copy_piece};

/// An application that stores all commands and responds with their number.
///
/// On a polled node it cannot pause, decline or detach, and it ignores empty commands.
#[derive(Default)]
pub struct TestApplication {
    /// The commands, each after a byte with its length. A snapshot has the same format.
    pub state: RefCell<Vec<u8>>,
    pub count: Cell<usize>,
    /// The request of each command that was applied, except for those from a snapshot.
    pub requests: RefCell<Vec<Option<RequestId>>>,
    /// Whether it drops commands without a response.
    pub is_unresponsive: Cell<bool>,
    /// Whether it only counts commands, so that its snapshots stay small.
    pub forgets: Cell<bool>,
    /// Whether it declines to take snapshots.
    pub declines: Cell<bool>,
    /// Whether it applies commands while it writes a snapshot.
    pub detaches: Cell<bool>,
    /// Whether it refuses snapshots. Only the application of a polled node can.
    pub refuses: Cell<bool>,
    /// How many snapshots it has taken, and restored.
    pub saved: Cell<usize>,
    pub restored: Cell<usize>,
    /// The size limit of its last snapshot.
    pub limit: Cell<u64>,
    /// The reason that it got when the node halted.
    pub halt: Cell<Option<Halt>>,
    stop: Cell<Option<Stop>>,
    resumed: Signal<NoopRawMutex, ()>,
}

/// The point at which an application pauses.
#[derive(Clone, Copy, PartialEq)]
enum Stop {
    BeforeStep,
    WithinStep,
}

impl TestApplication {
    /// Pauses the application in its next step, after it has received a command or a snapshot.
    pub fn stop(&self) {
        self.stop.set(Some(Stop::WithinStep));
    }

    pub fn pause_before_step(&self) {
        self.stop.set(Some(Stop::BeforeStep));
    }

    /// Lets a paused application go on until it comes to the same point again.
    pub fn finish_step(&self) {
        self.resumed.signal(());
    }

    pub fn resume(&self) {
        self.stop.set(None);
        self.finish_step();
    }

    pub(crate) fn applied(&self) -> Vec<Vec<u8>> {
        let (mut commands, state) = (Vec::new(), self.state.borrow());
        let mut rest = &state[..];
        while let Some((&len, behind)) = rest.split_first() {
            commands.push(behind[..len.into()].to_vec());
            rest = &behind[len.into()..];
        }
        commands
    }

    /// Applies committed commands until the node halts. Panics if the node violates its contract.
    pub(crate) async fn run<const T: usize>(&'static self, node: Member<T>, mut committed: Steps<T>) {
        loop {
            self.pause_at(Stop::BeforeStep).await;
            match committed.next().await {
                Ok(Step::Apply(entry)) => {
                    let status = node.status();
                    assert!(
                        entry.index() <= status.committed.min(status.durable),
                        "committed and durable: {entry:?}, {status:?}"
                    );
                    assert!(entry.index() > status.applied, "each entry once: {entry:?}, {status:?}");
                    self.pause_at(Stop::WithinStep).await;
                    if let Some(response) = self.store(entry.command(), entry.request()) {
                        entry.respond(&response);
                    }
                }
                Ok(Step::Save(save)) if !self.declines.get() => {
                    let state = self.state.borrow().clone();
                    self.limit.set(save.limit());
                    if !self.detaches.get() {
                        self.save(save, state).await;
                    } else if let Ok(save) =
                        save.detach().await.map_err(|error| assert_eq!(error, SaveError::Superseded))
                    {
                        node.spawn(self.save(save, state));
                    }
                }
                Ok(Step::Restore(restore)) => {
                    self.pause_at(Stop::WithinStep).await;
                    let restored = self.restore(restore).await;
                    assert!(matches!(restored, Ok(()) | Err(RestoreError::Superseded)), "{restored:?}");
                }
                Ok(Step::Save(_) | Step::Timer(_)) => {}
                Err(halt) => return self.halt.set(Some(halt)),
            }
        }
    }

    /// Returns the body of a main loop that applies commands. It panics if the node violates its
    /// contract.
    pub(crate) fn round<const T: usize>(&'static self, node: Member<T>) -> Round {
        let mut state = PlainState { application: self, last: LogIndex::ZERO, is_half_replaced: false };
        Box::new(move || {
            assert!(self.stop.get().is_none() && !self.declines.get(), "the application of a polled node cannot wait");
            let before = state.last;
            let polled = node.main_loop().poll(&mut state);
            let status = node.status();
            let is_safe = state.last == before || state.last <= status.committed.min(status.durable);
            assert!(is_safe, "committed and durable: {}, {status:?}", state.last);
            if let Err(UpdateError::Halted(halt)) = polled {
                self.halt.set(Some(halt));
            }
            polled
        })
    }

    /// Stores a command, and returns its response.
    fn store(&self, command: &[u8], request: Option<RequestId>) -> Option<Response> {
        self.requests.borrow_mut().push(request);
        let len = u8::try_from(command.len()).expect("commands of tests are short");
        if !self.forgets.get() {
            self.state.borrow_mut().extend([len].iter().chain(command));
        }
        self.count.update(|count| count + 1);
        (!self.is_unresponsive.get()).then(|| response(self.count.get()))
    }

    async fn save<P: Platform>(&self, mut save: Save<'_, 'static, P>, state: Vec<u8>) {
        let write = async {
            for piece in state.chunks(64) {
                save.write(piece).await?;
            }
            save.finish().await
        };
        match write.await {
            Ok(()) => self.saved.update(|saved| saved + 1),
            Err(error) => assert_eq!(error, SaveError::Superseded),
        }
    }

    async fn restore<P: Platform>(&self, mut restore: Restore<'_, 'static, P>) -> Result<(), RestoreError> {
        let (mut state, mut piece) = (Vec::new(), [0; 100]);
        while let len @ 1.. = restore.read(&mut piece).await? {
            state.extend(&piece[..len]);
        }
        assert_eq!(state.len() as u64, restore.length(), "nothing but what was saved");
        self.state.replace(state);
        self.count.set(self.applied().len());
        restore.finish()?;
        self.restored.update(|restored| restored + 1);
        Ok(())
    }

    async fn pause_at(&self, here: Stop) {
        if self.stop.get() == Some(here) {
            self.resumed.reset();
            self.resumed.wait().await;
        }
    }
}

/// A [`TestApplication`] on a polled node.
struct PlainState {
    application: &'static TestApplication,
    /// The entry of the last command.
    last: LogIndex,
    is_half_replaced: bool,
}

impl StateMachine for PlainState {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        assert!(entry.context().index() > self.last && !self.is_half_replaced, "each entry once: {entry:?}");
        self.last = entry.context().index();
        if entry.command().is_empty() {
            return Response::EMPTY;
        }
        self.application.store(entry.command(), entry.request()).unwrap_or(Response::EMPTY)
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        let len = copy_piece(&self.application.state.borrow(), offset, piece);
        self.application.saved.update(|saved| saved + usize::from(len == 0));
        len
    }

    fn restore(&mut self, offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        let application = self.application;
        if application.refuses.get() {
            return Err(StateRefused);
        }
        application.state.borrow_mut().splice(offset.., piece.iter().copied());
        self.is_half_replaced = !piece.is_empty();
        if !self.is_half_replaced {
            application.count.set(application.applied().len());
            application.restored.update(|restored| restored + 1);
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        assert!(!self.is_half_replaced, "the node looks at an incomplete state");
        None
    }
}

/// Returns the response of a [`TestApplication`] to its `count`th command.
pub fn response(count: usize) -> Response {
    (count as u64).to_le_bytes().into()
}

/// Converts numbers to commands of 8 bytes.
pub fn numbers(numbers: impl IntoIterator<Item = u64>) -> Vec<Vec<u8>> {
    numbers.into_iter().map(|number| number.to_le_bytes().to_vec()).collect()
}
