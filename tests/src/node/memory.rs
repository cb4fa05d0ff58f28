//! A core and the handles of its ring buffer, together with the memory that they borrow.
//!
//! Firmware keeps that memory in a static. Here it is freed at each power cut, because a long test
//! starts nodes about a million times.

use quoring_core::{Instant, Late, Progress, Raft, Recovered};
use quoring_ring::{Applier, Checksum, Flusher, Handles, Origin, Reader, Storage};
use self_cell::{MutBorrow, self_cell};

use crate::{Id, Settings};

self_cell! {
    /// The parts of a running node that borrow memory, and that memory.
    pub(super) struct OwnedParts {
        owner: MutBorrow<NodeMemory>,
        #[covariant]
        dependent: Parts,
    }
}

/// The parts of a running node that borrow its memory.
pub(super) struct Parts<'m> {
    pub(super) raft: Raft<'m>,
    pub(super) reader: Reader<'m>,
    pub(super) flusher: Flusher<'m>,
    pub(super) applier: Applier<'m>,
}

/// The memory of a running node.
pub(super) struct NodeMemory {
    ring: Box<dyn Ring>,
    peers: Vec<Progress>,
    forward_buffer: Vec<u8>,
}

/// A ring buffer whose size is chosen at run time.
trait Ring {
    fn handles(&mut self, origin: Origin, checksum: Checksum) -> Handles<'_>;
}

impl<const UNITS: usize, const SLOTS: usize> Ring for Storage<UNITS, SLOTS> {
    fn handles(&mut self, origin: Origin, checksum: Checksum) -> Handles<'_> {
        self.split(origin, checksum)
    }
}

impl OwnedParts {
    /// Starts a core in new memory.
    pub(super) fn start(id: Id, settings: &Settings, recovered: Recovered, now: Instant) -> Self {
        Self::new(MutBorrow::new(NodeMemory::new(settings)), |memory| {
            let NodeMemory { ring, peers, forward_buffer } = memory.borrow_mut();
            let config = settings.config(id);
            let checksum = Checksum::new(config.cluster.0, config.crc);
            let Handles { writer, flusher, applier, reader } = ring.handles(recovered.origin(config.origin), checksum);
            let mut place = Late::Empty;
            let raft = Raft::start(&mut place, &config, settings.message_size, &recovered, writer, peers, now);
            raft.expect("a valid configuration").set_forward_buffer(forward_buffer, settings.pipelines_forwarding);
            let Late::Filled(raft) = place else { unreachable!("the core has started") };
            Parts { raft, reader, flusher, applier }
        })
    }

    /// Lets a function change the parts.
    pub(super) fn change<T>(&mut self, change: impl FnOnce(&mut Parts<'_>) -> T) -> T {
        self.with_dependent_mut(|_, parts| change(parts))
    }
}

impl NodeMemory {
    fn new(settings: &Settings) -> Self {
        let ring: Box<dyn Ring> = match settings.ring {
            (16, 8) => Box::new(Storage::<16, 8>::new()),
            (32, 8) => Box::new(Storage::<32, 8>::new()),
            (64, 8) => Box::new(Storage::<64, 8>::new()),
            (64, 16) => Box::new(Storage::<64, 16>::new()),
            (128, 32) => Box::new(Storage::<128, 32>::new()),
            (256, 64) => Box::new(Storage::<256, 64>::new()),
            (1024, 256) => Box::new(Storage::<1024, 256>::new()),
            size => panic!("add {size:?} to the sizes of rings"),
        };
        let peers = vec![Progress::EMPTY; settings.nodes().len() as usize - 1];
        Self { ring, peers, forward_buffer: vec![0; settings.forward_buffer] }
    }
}
