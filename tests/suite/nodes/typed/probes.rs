//! The fingerprint's probes run the user's `Deserialize` on made-up commands.

use std::marker::PhantomData;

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
struct Count<C>(u8, PhantomData<C>);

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

type Shared = SharedReplica<NoopRawMutex, Count<Watched>, 8>;

thread_local! {
    static WATCHED: Cell<Option<&'static Shared>> = const { Cell::new(None) };
    static DECODED: Cell<u32> = const { Cell::new(0) };
}

/// A command that counts its decodings, and panics within the lock of `WATCHED`'s snapshot buffer.
#[derive(Clone, Serialize)]
struct Watched(u8);

impl<'de> Deserialize<'de> for Watched {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // This borrows the buffer, which a save or a restore borrows mutably while it has the lock.
        WATCHED.get().map(|replica| replica.known_commands());
        DECODED.set(DECODED.get() + 1);
        u8::deserialize(from).map(Self)
    }
}

/// With `CriticalSectionRawMutex`, the lock blocks interrupts.
#[test]
fn a_shared_replica_runs_the_probes_outside_of_its_lock() {
    let (cluster, [leader, follower, _]) = start::<Count<Watched>, 8>(&Count(0, PhantomData));
    WATCHED.set(Some(follower.shared()));
    let first = follower.node.status().snapshot;
    (0..12).for_each(|_| _ = leader.propose(&Watched(0)).unwrap());
    assert!(follower.node.status().snapshot > first);

    let follower = follower.restart();
    WATCHED.set(Some(follower.shared()));
    DECODED.set(0);
    assert_eq!(follower.shared().read_local(|count| count.0), 0, "it has not restored its snapshot yet");
    cluster.leader();
    assert_eq!(follower.read().0, 12);
    assert!(DECODED.get() > 0);
}
