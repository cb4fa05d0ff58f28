//! The nodes: their memory, their logs on flash, and their application.

use std::cell::Cell;
use std::hint::black_box;

use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner};
use quoring::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};
use quoring_kit::{CLUSTER, Log, Nodes, Setup, executor, ms, sized};

pub(crate) const NODES: usize = 3;

/// Starts the nodes, each with one of the `states` as its application.
pub(crate) fn start(states: &'static [State; NODES]) -> Nodes {
    // The ring buffer has space for some 20 commands, so it is often full.
    let setup = Setup::tuned(|config| config.snapshot_after = 400).memory(sized::<_, 128, 32, 256, 32, 8, 256, 256>());
    let setup = setup.in_one_future().program(async move |node, mut committed| {
        let mut state = &states[node.number];
        // After another error than a halt, the next update tries again.
        while node.halted().is_none() {
            _ = committed.update(&mut state).await;
            while state.is_stalled.get() {
                executor().sleep(ms(1)).await;
            }
        }
    });
    let nodes = setup.build();
    for node in nodes.iter() {
        // The log has space for some thousand entries, and there are two snapshots.
        let flash = MockFlash::new(Geometry::flash(8, 8192, 10));
        node.store.set_log(Log::new(flash, Owner::new(CLUSTER, node.id), Layout::new(8, 1)).expect("the layout fits"));
        node.store.maintains.set(true);
    }
    nodes.reboot();
    nodes
}

/// The application: the number of commands, and a digest that depends on their order.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) count: Cell<u64>,
    pub(crate) digest: Cell<u64>,
    pub(crate) is_stalled: Cell<bool>,
    pub(crate) leaks: bool,
}

impl Application for &State {
    fn apply(&mut self, command: &[u8]) -> Response {
        let number = command.first_chunk().map_or(0, |number| u64::from_le_bytes(*number));
        self.digest.update(|digest| (digest ^ number).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(31));
        self.count.update(|count| count + 1);
        if self.leaks {
            black_box(command.to_vec().leak());
        }
        Response::EMPTY
    }

    /// The state is repeated, so that a snapshot needs several frames.
    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        let words = [[self.count.get(), self.digest.get()].map(u64::to_le_bytes); 33];
        snapshot.write(words.as_flattened().as_flattened()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut words = [[0; 8]; 66];
        snapshot.fill(words.as_flattened_mut()).await?;
        self.count.set(u64::from_le_bytes(words[64]));
        self.digest.set(u64::from_le_bytes(words[65]));
        Ok(())
    }
}
