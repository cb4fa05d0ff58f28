//! Replicated state and commands as your own Rust types, serialized with `serde` and `postcard`.
//!
//! Implement [`TypedState`] once, and put the state into the replica that suits your program:
//!
//! | environment | replica | methods for commands |
//! |---|---|---|
//! | on an executor, such as Embassy | [`SharedReplica`] | `propose` and `send` |
//! | in a main loop | [`Replica`] | `submit` |
//! | in a `Service` or a `testing::Cluster` | [`Replica`] | their `propose_typed` |
//!
//! # Testing
//!
//! Keep the state in a library crate without your HAL, so that `cargo test` can build it. Add
//! `quoring` with the feature `testing` to its `[dev-dependencies]`. This test cuts the power:
//!
//! ```
//! use quoring::testing::Cluster;
//! use quoring::typed::{Replica, TypedState};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone, Debug, Serialize, Deserialize)]
//! struct Tank { litres: u32 }
//!
//! #[derive(Serialize, Deserialize)]
//! enum Command { Add(u16), Drain }
//!
//! impl TypedState for Tank {
//!     type Command = Command;
//!     type Reply = u32;
//!
//!     fn apply(&mut self, command: Command) -> u32 {
//!         self.litres = match command {
//!             Command::Add(litres) => self.litres.saturating_add(litres.into()),
//!             Command::Drain => 0,
//!         };
//!         self.litres
//!     }
//! }
//!
//! let tank = Replica::<Tank, 16>::new(Tank { litres: 0 });
//! let cluster = Cluster::<3>::new(tank.clone());
//! assert_eq!(cluster.propose_typed(&Command::Add(5)), 5);
//! cluster.kill(cluster.leader());
//! assert_eq!(cluster.propose_typed(&Command::Add(3)), 8);
//! (0..3).for_each(|node| cluster.restart(node)); // all lose power, and start from their flash
//! assert_eq!(cluster.state().litres, 8);
//!
//! // The crate `quoring-sim`, in the folder `host-sim`, adds random faults for each seed.
//! quoring_sim::check_typed(tank, |random| Command::Add(random as u16), 1..=2);
//! ```
//!
//! # Sizes
//!
//! The replica's `BYTES` parameter is the maximum encoded size of the state or a command. A `u8` or
//! a `bool` takes one byte, a `u16` up to three, a `u32` up to five, a `u64` up to ten, and an
//! `f32` four. A variant or a length adds one byte below 128, and two below 16,384. For a list or a
//! string, use `heapless` 0.9 with its feature `serde`: a `Vec<u32, 8>` takes up to 1 + 8 × 5
//! bytes.
//!
//! A [`SharedReplica`] also has the parameter `COMMAND`, the maximum encoded size of a command,
//! which defaults to `BYTES`. **Set it if the state is large.** Besides the state itself, a replica
//! needs this RAM:
//!
//! | buffer | size | location |
//! |---|---|---|
//! | snapshot | `BYTES`, plus up to 400 | the replica |
//! | command of a `SharedReplica` | `COMMAND` | each future that sends a command |
//! | command of a [`Replica`] | none | `submit` encodes it into the node's memory |
//!
//! Only a command must fit into `FRAME`, plus 80 bytes. The state must fit into the flash for one
//! snapshot, plus 950 bytes. Saving and restoring need [four times its size in
//! stack](crate::guide::snapshots).
//!
//! - A longer command is not sent, and a reply of more than 32 bytes is not delivered: see
//!   [`Error`].
//! - A longer state is not saved. The node reports that and continues, until its log is full. Send
//!   commands that shrink the state, or install firmware with a higher `BYTES`.
//!
//! # Quoring's own types
//!
//! A state, command or reply may contain [`NodeId`](crate::NodeId), [`NodeSet`](crate::NodeSet),
//! [`ClusterId`](crate::ClusterId), [`Term`](crate::status::Term),
//! [`LogIndex`](crate::status::LogIndex), [`EntryId`](crate::status::EntryId),
//! [`Duration`](crate::Duration) and `Timestamp`. It cannot contain an `Instant`, which has a
//! meaning only on one board.
//!
//! # Determinism
//!
//! Healthy nodes diverge if a state or command uses one of these:
//!
//! - **`HashMap` or `HashSet`:** each node iterates and encodes in a different order. Use
//!   `BTreeMap` and `BTreeSet`. `check_typed` finds it.
//! - **`#[serde(skip)]` on a field:** a restore resets the field. `check_typed` finds it.
//! - **`#[serde(other)]`:** old firmware applies a new variant as that one instead of halting.
//!   `check_typed_update` finds it.
//!
//! Each command, reply and snapshot is decoded once before it is used, and refused with an error if
//! it would be misread. The usual causes are `#[serde(skip)]` on a variant that is not the last
//! one, and `tag`, `untagged`, `flatten` or `skip_serializing_if`.
//!
//! # Conversions
//!
//! `#[serde(from, into)]`, `with` and your own implementations may round, scale or clamp a value.
//! All nodes apply the decoded command. In a state, store only values that survive the conversion,
//! or a restored node differs from the others. `check_typed` finds that.
//!
//! **A command's conversions must not panic on any value.** Each node decodes and encodes made-up
//! commands for its [fingerprint](crate::guide::snapshots). Reject an invalid value with
//! `#[serde(try_from)]` instead of asserting in `From`. A host test with `check_typed`,
//! `testing::Cluster` or `testing::Machine` shows such a panic.
//!
//! # New firmware
//!
//! You can append variants to any enum, and fields to the outermost struct. Other changes of the
//! state need a `Migration`, and other changes of a command need a new variant. Without one, the
//! updated node halts and keeps its log. [Changing a typed state](crate::guide::typed_updates)
//! lists the rules, and a test for an update.
//!
//! Bytes that are not a valid command are rejected before they reach the log. That check replaces
//! `Config::admit`. A node that finds a command of newer firmware in its log never skips it, but
//! halts with [`Halt::UnknownCommand`](crate::Halt::UnknownCommand).

// The encoding is in `codec`, `command`, `snapshot` and `stored`. The fingerprint consists of the
// hashes from `meaning`, `shape` and `probe`.
mod codec;
mod command;
mod error;
mod fingerprint;
#[cfg(any(feature = "service", feature = "testing"))]
mod host;
mod meaning;
#[cfg(feature = "versions")]
mod migration;
mod probe;
mod replica;
mod shape;
mod shared;
mod snapshot;
mod state;
mod stored;
#[cfg(feature = "testing")]
pub(crate) mod update_test;

pub use self::error::Error;
#[cfg(feature = "controller")]
pub(crate) use self::fingerprint::TRAILER_LIMIT;
#[cfg(all(feature = "controller", feature = "testing"))]
pub(crate) use self::meaning::hash as meaning_hash;
#[cfg(feature = "versions")]
pub use self::migration::Migration;
pub use self::replica::Replica;
pub use self::shared::SharedReplica;
pub use self::state::TypedState;
