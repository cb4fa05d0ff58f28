//! Host tests for your application, store, transport and clock.
//!
//! [`Cluster`] runs your [`Application`](crate::Application) on a cluster in one process:
//!
//! ```
//! use quoring::testing::Cluster;
//! # use quoring::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};
//! # #[derive(Clone, Default)]
//! # struct Valves([u8; 16]);
//! # impl Application for Valves {
//! #     fn apply(&mut self, command: &[u8]) -> Response {
//! #         self.0[usize::from(command[0])] = command[1];
//! #         b"done".into()
//! #     }
//! #     async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
//! #         snapshot.write(&self.0).await
//! #     }
//! #     async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
//! #         snapshot.fill(&mut self.0).await
//! #     }
//! # }
//!
//! let cluster = Cluster::<3>::new(Valves::default());
//! assert_eq!(*cluster.propose(&[3, 1]), *b"done");
//! cluster.kill(cluster.leader());
//! assert_eq!(*cluster.propose(&[4, 1]), *b"done");
//! assert_eq!(cluster.state().0[3..5], [1, 1]);
//! ```
//!
//! | to test | call |
//! |---|---|
//! | a product on a `Controller`, with its bus, sensors and buttons | `Machine` |
//! | its availability under random field faults | `Machine::check_availability` |
//! | an application, with faults that you choose | [`Cluster`] |
//! | an application, with thousands of random faults | `quoring_sim::check` |
//! | a firmware update that changes a typed state | `check_typed_update` |
//! | a [`LogStore`](crate::LogStore) | [`check_store`], [`check_vote_payload`] |
//! | a [`Transport`](crate::Transport) | [`check_transport`] |
//! | a [`Clock`](crate::Clock) | [`check_clock`], [`check_clock_over_time`] |
//! | a clock on its board | [`check_runs_during`](crate::clock::check_runs_during) |
//!
//! Time is virtual: a test that waits for an election takes no longer than one that does not.

#[cfg(feature = "can")]
#[doc(hidden)]
pub mod can_bus;
mod check_clock;
mod check_store;
mod check_transport;
mod cluster;
mod executor;
mod flash;
#[cfg(feature = "controller")]
mod machine;
mod random;

#[cfg(feature = "typed")]
pub use crate::typed::update_test::check_typed_update;
pub use check_clock::{check_clock, check_clock_over_time};
pub use check_store::{check_store, check_vote_payload};
pub use check_transport::check_transport;
pub use cluster::{Cluster, TestNode, TestPlatform};
pub use executor::{Client, Executor, VirtualClock};
#[cfg(feature = "controller")]
pub use machine::{Availability, FieldFault, Machine, SentFrame};
#[cfg(feature = "controller")]
#[doc(hidden)]
pub use machine::{BoardObserver, NodeView, UsedBoard};
#[doc(hidden)]
pub use random::Random;
