//! The fingerprint's probes run the user's `Deserialize` on made-up commands.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};

use quoring::mutex::NoopRawMutex;
use quoring::testing::Cluster;
use quoring::typed::{Replica, SharedReplica, TypedState};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use super::start;
use crate::*;

/// A loop current whose conversion panics on an invalid value.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "u8")]
pub(super) struct Asserted(pub(super) u8);

impl From<u8> for Asserted {
    fn from(milliamps: u8) -> Self {
        assert!((4..=20).contains(&milliamps), "{milliamps} mA");
        Self(milliamps)
    }
}

/// The same with the fix.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "u8")]
struct Validated(u8);

impl TryFrom<u8> for Validated {
    type Error = &'static str;

    fn try_from(milliamps: u8) -> Result<Self, Self::Error> {
        (4..=20).contains(&milliamps).then_some(Self(milliamps)).ok_or("out of range")
    }
}

/// The number of commands.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Count<C>(u8, PhantomData<C>);

impl<C: Serialize + DeserializeOwned> TypedState for Count<C> {
    type Command = C;
    type Reply = u8;

    fn apply(&mut self, _: C) -> u8 {
        self.0 += 1;
        self.0
    }
}

fn send<C: Clone + Serialize + DeserializeOwned + 'static>(command: &C) -> u8 {
    Cluster::<3>::new(Replica::<Count<C>, 8>::new(Count(0, PhantomData))).propose_typed(command)
}

#[test]
#[should_panic(expected = "serde(try_from")]
fn a_host_test_names_the_fix_for_a_conversion_that_panics() {
    send(&Asserted(4));
}

#[test]
fn a_conversion_may_reject_a_probe() {
    assert_eq!(send(&Validated(4)), 1);
}

thread_local! {
    static REPLICA: Cell<Option<&'static SharedReplica<NoopRawMutex, Watched<true>, 8>>> = const { Cell::new(None) };
    /// Whether a state (or else a command) was decoded, and whether that was within the lock.
    static DECODED: RefCell<BTreeSet<(bool, bool)>> = const { RefCell::new(BTreeSet::new()) };
}

/// A state or a command that notes whether it is decoded within the lock of `REPLICA`'s snapshot.
#[derive(Clone, Serialize)]
struct Watched<const IS_STATE: bool>(u8);

impl<'de, const IS_STATE: bool> Deserialize<'de> for Watched<IS_STATE> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if let Some(replica) = REPLICA.get() {
            // This takes the same lock, and panics if it is held.
            let is_locked = catch_unwind(AssertUnwindSafe(|| replica.known_commands())).is_err();
            DECODED.with_borrow_mut(|decoded| decoded.insert((IS_STATE, is_locked)));
        }
        u8::deserialize(from).map(Self)
    }
}

impl TypedState for Watched<true> {
    type Command = Watched<false>;
    type Reply = ();

    fn apply(&mut self, _: Watched<false>) {
        self.0 += 1;
    }
}

#[track_caller]
fn assert_only_states_were_decoded_in_the_lock() {
    let decoded = DECODED.take();
    assert!(decoded.contains(&(true, true)) && decoded.contains(&(false, false)), "{decoded:?}");
    assert!(!decoded.contains(&(false, true)), "a command was decoded within the lock");
}

/// With `CriticalSectionRawMutex`, the lock blocks interrupts.
#[test]
fn a_shared_replica_runs_the_probes_outside_of_its_lock() {
    let (cluster, [leader, follower, _]) = start::<_, 8>(&Watched(0));
    REPLICA.set(Some(follower.shared()));
    (0..12).for_each(|_| leader.propose(&Watched(0)).unwrap());
    assert_only_states_were_decoded_in_the_lock();

    let follower = follower.restart();
    REPLICA.set(Some(follower.shared()));
    cluster.leader();
    assert_eq!(follower.read().0, 12);
    assert_only_states_were_decoded_in_the_lock();
}
