//! A user's application, which a run tests. The nodes apply the lines of the workload to it.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use embassy_futures::block_on;
use quoring::parts::Readable;
use quoring::status::LogIndex;
use quoring::{Application, CommandContext, Duration, Response, Timestamp};

use crate::sim::faults::NEW;
use crate::sim::world::World;

/// The application under test, on one node.
trait Replica {
    fn apply(&mut self, command: &[u8], context: CommandContext) -> Response;
    fn deadline(&self) -> Option<Timestamp>;
    /// Handles the deadlines up to the time of `context`. Returns an error if one remains pending.
    fn pass_time(&mut self, context: CommandContext) -> Result<(), String>;
    fn save(&self) -> Vec<u8>;
    /// Replaces the state by a saved one. Returns the reason if it cannot.
    fn restore(&mut self, state: &[u8]) -> Result<(), String>;
}

impl<A: Application> Replica for A {
    fn apply(&mut self, command: &[u8], context: CommandContext) -> Response {
        self.apply_with_context(command, context)
    }

    fn deadline(&self) -> Option<Timestamp> {
        self.next_deadline()
    }

    fn pass_time(&mut self, context: CommandContext) -> Result<(), String> {
        let now = context.time().unwrap_or_default();
        while let Some(deadline) = self.next_deadline().filter(|deadline| *deadline <= now) {
            self.handle_deadline_with_context(context);
            if self.next_deadline().is_some_and(|next| next <= deadline) {
                return Err(quoring::UpdateError::DeadlineKept.to_string());
            }
        }
        Ok(())
    }

    fn save(&self) -> Vec<u8> {
        let mut state = Vec::new();
        block_on(Application::save(self, &mut state)).unwrap_or_else(|error| panic!("{error}"));
        state
    }

    fn restore(&mut self, mut state: &[u8]) -> Result<(), String> {
        block_on(Application::restore(self, &mut state)).map_err(|error| error.to_string())
    }
}

/// A user's application that a run tests, in its initial state. The lines of the workload are its
/// commands.
#[derive(Clone)]
pub struct Subject {
    create: Arc<dyn Fn() -> Box<dyn Replica> + Send + Sync>,
    /// Size in bytes of the largest state that it reaches.
    pub(crate) largest: usize,
    /// The command version of its new firmware. The old one has the version before.
    version: u8,
}

impl Subject {
    /// Prepares an application for a run with these commands. Applies them to a copy of it, to find
    /// out how large its state becomes.
    pub fn new(application: impl Application + Clone + Send + Sync + 'static, commands: &[Vec<u8>]) -> Self {
        Self::with_version(move || application.clone(), commands, 0)
    }

    /// Prepares an application that is updated to this version of its commands. `create` returns it
    /// in its initial state.
    pub(crate) fn with_version<A: Application + 'static>(
        create: impl Fn() -> A + Send + Sync + 'static,
        commands: &[Vec<u8>],
        version: u8,
    ) -> Self {
        // The state may be largest if no deadline comes, or if all do.
        let pauses = [Duration(1), Duration::from_millis(1000)];
        let sizes = |version| pauses.map(|pause| largest_state(&mut create(), commands, version, pause));
        let largest = [version.saturating_sub(1), version].into_iter().flat_map(sizes).max().unwrap_or(0);
        Self { create: Arc::new(move || Box::new(create())), largest, version }
    }
}

/// Applies commands with a pause before each, and returns the size in bytes of the largest state.
fn largest_state(replica: &mut dyn Replica, commands: &[Vec<u8>], version: u8, pause: Duration) -> usize {
    let sizes = (1..).zip(commands).map(|(index, command)| {
        let context = CommandContext::new(LogIndex(index)).with_time(Timestamp(index * pause.0));
        let context = context.with_command_version(version);
        // The run reports a deadline that remains pending.
        let _ = replica.pass_time(context);
        replica.apply(command, context);
        replica.save().len()
    });
    sizes.max().unwrap_or(0)
}

impl fmt::Debug for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subject").field("largest", &self.largest).finish_non_exhaustive()
    }
}

/// The application under test on all nodes.
pub(crate) struct Subjects {
    source: Subject,
    each: Vec<Box<dyn Replica>>,
    /// The response and the state after each entry, as the first node had them.
    effects: HashMap<u64, (Response, Vec<u8>)>,
    /// The state after each timer, by the number of commands before it and its time.
    timers: HashMap<(u64, u64), Vec<u8>>,
    /// The deadline that belongs to each saved state.
    deadlines: HashMap<Vec<u8>, Option<Timestamp>>,
}

impl Subjects {
    pub(crate) fn new(source: Subject, nodes: usize) -> Self {
        let each = (0..nodes).map(|_| (source.create)()).collect();
        Self { source, each, effects: HashMap::new(), timers: HashMap::new(), deadlines: HashMap::new() }
    }

    /// Replaces the version of the simulator's commands by that of the application under test.
    fn with_own_version(&self, context: CommandContext) -> CommandContext {
        context.with_command_version(self.source.version.saturating_sub((context.command_version() < NEW).into()))
    }

    /// Applies a command, and compares its effect with that on other nodes. Returns the new state.
    pub(crate) fn apply(&mut self, node: usize, context: CommandContext, command: &[u8]) -> Result<Vec<u8>, String> {
        let context = self.with_own_version(context);
        let subject = &mut self.each[node];
        let effect = (subject.apply(command, context), subject.save());
        let (response, state) = &*self.effects.entry(context.index().0).or_insert_with(|| effect.clone());
        let command = Readable(command);
        let [first, own] = [response, &effect.0].map(|response| Readable(response));
        require!(first == own, "responded to the command {command} with {own}, another time with {first}")?;
        let [first, own] = [state, &effect.1].map(|state| Readable(state));
        require!(first == own, "has the state {own} after the command {command}, another time {first}")?;
        self.check_deadline(node, effect.1)
    }

    /// Handles the deadlines that have come, and compares the effect with that on other nodes.
    fn pass_time(&mut self, node: usize, commands: u64, context: CommandContext) -> Result<Vec<u8>, String> {
        let now = context.time().unwrap_or_default();
        let context = self.with_own_version(context);
        self.each[node].pass_time(context)?;
        let state = self.each[node].save();
        let first = Readable(self.timers.entry((commands, now.0)).or_insert_with(|| state.clone()));
        let own = Readable(&state);
        require!(first == own, "has the state {own} after its deadline at {} us, another time {first}", now.0)?;
        self.check_deadline(node, state)
    }

    /// Checks that the deadline depends on the saved state alone, and returns that state.
    fn check_deadline(&mut self, node: usize, state: Vec<u8>) -> Result<Vec<u8>, String> {
        let own = self.each[node].deadline();
        let first = *self.deadlines.entry(state.clone()).or_insert(own);
        let saved = Readable(&state);
        require!(first == own, "has the deadline {own:?} with the saved state {saved}, another time {first:?}")?;
        Ok(state)
    }

    fn restore(&mut self, node: usize, state: &[u8]) -> Result<(), String> {
        let subject = &mut self.each[node];
        subject.restore(state).map_err(|error| format!("did not restore the state {}: {error}", Readable(state)))?;
        let restored = subject.save();
        require!(restored == state, "restored the state {} as {}", Readable(state), Readable(&restored))?;
        self.check_deadline(node, restored).map(drop)
    }
}

impl World {
    pub(crate) fn reset_subject(&self, node: usize) {
        if let Some(subjects) = &mut *self.subjects.borrow_mut() {
            subjects.each[node] = (subjects.source.create)();
        }
    }

    /// Returns the earliest deadline of a node: its alarm, or that of the application under test.
    pub(crate) fn next_deadline(&self, node: usize) -> Option<Timestamp> {
        let subject = self.subjects.borrow().as_ref().and_then(|subjects| subjects.each[node].deadline());
        subject.into_iter().chain(self.slots[node].application.borrow().alarm()).min()
    }

    /// Handles the deadlines of a node that have come. Returns what is wrong with the application
    /// under test.
    pub(crate) fn handle_deadlines(&self, node: usize, context: CommandContext) -> Result<(), String> {
        let now = context.time().unwrap_or_default();
        let application = &mut *self.slots[node].application.borrow_mut();
        if application.alarm().is_some_and(|alarm| alarm <= now) {
            application.raise_alarm(now);
        }
        if let Some(subjects) = &mut *self.subjects.borrow_mut()
            && subjects.each[node].deadline().is_some_and(|deadline| deadline <= now)
        {
            application.text = subjects.pass_time(node, application.machine.command_count(), context)?;
        }
        Ok(())
    }

    pub(crate) fn restore_subject(&self, node: usize, restored: &super::Application) -> Result<(), String> {
        self.reset_subject(node);
        match &mut *self.subjects.borrow_mut() {
            // Before the first line or timer, there is no state in the snapshot.
            Some(subjects) if restored.machine.command_count() > 0 || !restored.text.is_empty() => {
                subjects.restore(node, &restored.text)
            }
            _ => Ok(()),
        }
    }
}
