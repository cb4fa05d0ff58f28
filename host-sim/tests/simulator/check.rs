//! Tests of users' applications with `quoring_sim::check`.

use std::collections::HashMap;
use std::panic::{UnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use quoring::typed::{Replica, TypedState};
use quoring::{Application, CommandContext, Response, RestoreError, SaveError, StateReader, StateWriter, Timestamp};
use quoring_sim::{check, check_typed, check_update, check_with};

use super::valve::Valve;

/// Values by name. A command is the name and the value.
#[derive(Clone, Default)]
struct Values {
    values: HashMap<u8, u8>,
    /// The number of commands so far.
    commands: u8,
    fault: Option<Fault>,
}

/// A mistake in the application.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    /// The response depends on the order of a hash table, which differs in each one.
    RespondWithAny,
    /// A snapshot does not hold all of the state.
    SaveInPart,
    /// An unknown command is a reason to panic.
    Panic,
}

impl Application for Values {
    fn apply(&mut self, command: &[u8]) -> Response {
        let &[name, value] = command else {
            assert_ne!(self.fault, Some(Fault::Panic), "unknown command");
            return Response::EMPTY;
        };
        self.values.insert(name, value);
        self.commands = self.commands.wrapping_add(1);
        match self.values.keys().next() {
            Some(&any) if self.fault == Some(Fault::RespondWithAny) => [any].into(),
            _ => [self.commands].into(),
        }
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let mut values: Vec<_> = self.values.iter().map(|(&name, &value)| [name, value]).collect();
        values.sort_unstable();
        let commands = if self.fault == Some(Fault::SaveInPart) { 0 } else { self.commands };
        snapshot.write(&[commands]).await?;
        snapshot.write(values.as_flattened()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut value = [0; 2];
        snapshot.fill(&mut value[..1]).await?;
        self.commands = value[0];
        self.values.clear();
        while snapshot.read(&mut value).await? == 2 {
            self.values.insert(value[0], value[1]);
        }
        Ok(())
    }
}

/// Returns the name and the value of a random command.
fn command(random: u64) -> Vec<u8> {
    vec![random as u8 % 50, (random >> 8) as u8]
}

/// Checks that a test fails with these words, and returns its message.
#[track_caller]
fn fails(words: &str, test: impl FnOnce() + UnwindSafe) -> String {
    let message = *catch_unwind(test).expect_err("the fault is found").downcast::<String>().expect("a message");
    assert!(message.contains(words), "{message}");
    message
}

#[test]
fn a_deterministic_application_passes() {
    check(Values::default(), command, 1..=20);
}

#[test]
fn an_application_with_a_mistake_is_found() {
    let with = |fault| move || Values { fault: Some(fault), ..Values::default() };
    fails("responded to the command", || check_with(with(Fault::RespondWithAny), 0, command, 1..=20));
    let message = fails("responded to the command", || check_with(with(Fault::SaveInPart), 0, command, 1..=20));
    let page = message.split(' ').find(|word| word.ends_with(".html")).expect("a picture of the run");
    assert!(std::fs::read_to_string(page).unwrap().contains("responded to the command"));
    let short_or_long = |random| vec![1; 1 + random as usize % 2];
    fails("unknown command", || check_with(with(Fault::Panic), 0, short_or_long, 1..=20));
}

#[test]
fn a_command_that_is_text_is_shown_as_text_and_stays_text_in_the_page() {
    let create = || Values { fault: Some(Fault::SaveInPart), ..Values::default() };
    let message = fails(r#"the command "</""#, || check_with(create, 0, |_| b"</".to_vec(), 21..=40));
    let (_, rest) = message.split_once("; ").unwrap();
    let page = std::fs::read_to_string(rest.split_once(" shows the run").unwrap().0).unwrap();
    assert!(page.contains(r#"the command \"\u003c/\""#));
}

fn open_or_close(random: u64) -> Vec<u8> {
    if random.is_multiple_of(8) { b"close".into() } else { b"open".into() }
}

#[test]
fn the_example_valve_passes() {
    check(Valve::default(), open_or_close, 1..=20);
}

/// The valve with other code for commands and deadlines.
#[derive(Clone)]
struct ChangedValve {
    valve: Valve,
    /// A number that is not part of the state.
    calls: Arc<AtomicU64>,
    before_command: fn(CommandContext),
    at_deadline: fn(Timestamp, u64) -> Option<Timestamp>,
    saves: bool,
}

impl ChangedValve {
    fn new() -> Self {
        let (valve, calls) = Default::default();
        Self { valve, calls, before_command: |_| {}, at_deadline: |_, _| None, saves: true }
    }
}

impl Application for ChangedValve {
    fn apply(&mut self, command: &[u8]) -> Response {
        self.valve.apply(command)
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        (self.before_command)(context);
        self.valve.apply_with_context(command, context)
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.valve.next_deadline()
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        let due = self.valve.open_until.expect("it is due");
        self.valve.open_until = (self.at_deadline)(due, self.calls.fetch_add(1, Relaxed));
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        Valve { open_until: self.valve.open_until.filter(|_| self.saves) }.save(snapshot).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        self.valve.restore(snapshot).await
    }
}

#[test]
fn mistakes_with_deadlines_are_found() {
    let is_found = |words, valve: ChangedValve| fails(words, || check_update(valve, 7, open_or_close, 1..=40));
    is_found("has the deadline", ChangedValve { saves: false, ..ChangedValve::new() });
    is_found("must remove the deadline", ChangedValve { at_deadline: |due, _| Some(due), ..ChangedValve::new() });
    let at_deadline = |due: Timestamp, calls| Some(Timestamp(due.0 + 1_000_000 + calls));
    is_found("after its deadline", ChangedValve { at_deadline, ..ChangedValve::new() });
}

#[test]
fn a_timer_that_runs_from_the_start_and_never_ends_passes() {
    let valve = Valve { open_until: Some(Timestamp(0)) };
    let at_deadline = |due: Timestamp, _| Some(Timestamp(due.0 + 50_000));
    check(ChangedValve { valve, at_deadline, ..ChangedValve::new() }, |_| b"open".into(), 1..=10);
}

#[test]
fn the_test_of_an_update_applies_commands_of_both_versions() {
    static SEEN: AtomicU64 = AtomicU64::new(0);
    let before_command = |context: CommandContext| {
        // Only a simulated cluster has more entries than commands.
        if context.index().0 > 200 {
            SEEN.fetch_or(1 << context.command_version(), Relaxed);
        }
    };
    check_update(ChangedValve { before_command, ..ChangedValve::new() }, 7, open_or_close, 1..=20);
    assert_eq!(SEEN.load(Relaxed), 1 << 6 | 1 << 7);
}

/// A counter whose clones share it.
#[derive(Clone, Default)]
struct SharedCounter(Arc<AtomicU64>);

impl Application for SharedCounter {
    fn apply(&mut self, _: &[u8]) -> Response {
        self.0.fetch_add(1, Relaxed).to_le_bytes().into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&self.0.load(Relaxed).to_le_bytes()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        self.0.store(u64::from_le_bytes(snapshot.read_rest().await?.try_into().unwrap()), Relaxed);
        Ok(())
    }
}

#[test]
fn shared_state_is_named_as_the_cause_and_a_factory_avoids_it() {
    let failure = catch_unwind(|| check(SharedCounter::default(), command, [1])).unwrap_err();
    assert!(failure.downcast_ref::<String>().unwrap().contains("probably share their state"));
    check_with(SharedCounter::default, 0, command, [1]);

    let cluster = quoring::testing::Cluster::<3>::with_factory(SharedCounter::default, |_| {});
    (0..20).for_each(|_| _ = cluster.propose(b"add"));
    cluster.restart(0);
    assert_eq!(cluster.state().0.load(Relaxed), 20);
}

/// Its handler forgets to remove a deadline of a week.
#[derive(Clone, Default, Debug, serde::Serialize, serde::Deserialize)]
struct Weekly(Option<quoring::Timestamp>);

impl TypedState for Weekly {
    type Command = ();
    type Reply = ();

    fn apply_with_context(&mut self, (): (), context: quoring::CommandContext) {
        self.0 = context.time().ok().map(|now| now + quoring::Duration::from_secs(7 * 24 * 3600));
    }

    fn next_deadline(&self) -> Option<quoring::Timestamp> {
        self.0
    }
}

#[test]
#[should_panic(expected = "must remove the deadline")]
fn a_long_deadline_that_a_typed_state_keeps_is_found() {
    check_typed(Replica::<_, 16>::new(Weekly::default()), |_| (), [1]);
}

/// Its snapshots lack a field on which nothing else depends.
#[derive(Clone, Default, Debug, serde::Serialize, serde::Deserialize)]
struct Forgetful {
    last: u8,
    #[serde(skip)]
    count: u32,
}

impl TypedState for Forgetful {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, value: u8) {
        (self.last, self.count) = (value, self.count + 1);
    }
}

#[test]
#[should_panic(expected = "count: 1 } is restored as")]
fn a_field_that_a_typed_state_skips_is_found() {
    check_typed(Replica::<_, 4>::new(Forgetful::default()), |random| random as u8, [1]);
}

#[derive(Clone, Default, Debug, serde::Serialize, serde::Deserialize)]
struct Unordered(HashMap<u8, ()>);

impl TypedState for Unordered {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, key: u8) {
        self.0.insert(key, ());
    }
}

#[test]
#[should_panic(expected = "replace each HashMap")]
fn a_hash_map_in_a_typed_state_is_found() {
    check_typed(Replica::<_, 300>::new(Unordered::default()), |random| random as u8, [1]);
}

/// Its conversion panics on the made-up commands of the fingerprint.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
#[serde(from = "u8")]
struct Milliamps(u8);

impl From<u8> for Milliamps {
    fn from(milliamps: u8) -> Self {
        assert!(milliamps >= 4, "below the loop's range");
        Self(milliamps)
    }
}

impl TypedState for Milliamps {
    type Command = Self;
    type Reply = ();

    fn apply(&mut self, current: Self) {
        *self = current;
    }
}

#[test]
#[should_panic(expected = "serde(try_from")]
fn a_conversion_that_panics_on_a_probe_is_found_with_its_fix() {
    check_typed(Replica::<_, 1>::new(Milliamps(4)), |random| Milliamps(4 + random as u8 % 17), [1]);
}
