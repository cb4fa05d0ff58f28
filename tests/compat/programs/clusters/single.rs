//! The five kinds of flash that 0.1.0 has stored. Each belongs to a cluster of one node, whose
//! power failed in a write.

use quoring::mutex::NoopRawMutex as Mutex;
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ByteState, ClusterId, Config, NodeId, Platform, Resources, Response, resources};

use crate::{keep, read};

const FRAME: usize = 512;
/// The total size of the commands that were complete before the power loss.
const STORED_BYTES: u16 = 1425;

struct Alone;

impl Platform for Alone {
    type Mutex = Mutex;
    type Store = PagedLog<MockFlash, 16, 256, FRAME>;
    type Transport = MemoryTransport<'static, Mutex, FRAME, 4>;
    type Clock = VirtualClock;
}

fn add_size(sum: &mut [u8; 2], command: &[u8]) -> Response {
    *sum = (u16::from_le_bytes(*sum) + command.len() as u16).to_le_bytes();
    (*sum).into()
}

mod stored {
    use super::*;

    #[test]
    fn a_node_has_all_commands_but_the_torn_one() {
        for (case, word, page, erased) in [
            ("flash-word-1", 1, 2048, Some(0xFF)),
            ("flash-word-4", 4, 2048, Some(0xFF)),
            ("flash-word-8-erased-to-0", 8, 2048, Some(0)),
            ("flash-word-32", 32, 4096, Some(0xFF)),
            ("fram-word-1", 1, 2048, None),
        ] {
            let mut geometry = Geometry::flash(word, page, 6);
            (geometry.erased, geometry.ordered) = (erased, true);
            let flash = MockFlash::from_image(geometry, &read(&format!("0.1.0/stored/{case}/image")));
            let (cluster, id) = (ClusterId(40_000 + word), NodeId::new(3).unwrap());
            let store = PagedLog::new(flash, Owner::new(cluster, id), Layout::new(4, 1)).unwrap();
            let mut config =
                Config { without_commissioning: true, ..Config::new(id, cluster, [id].into_iter().collect()) };
            (config.snapshot_after, config.seed, config.time_stamps) = (12, 100, true);

            let (executor, network) = (Executor::default(), keep(MemoryNetwork::<Mutex, 4, FRAME, 4>::new()));
            let memory: &mut resources!(Alone, nodes: 4, frame: FRAME) = keep(Resources::new());
            let start = quoring::new(config, store, network.endpoint(id).unwrap(), executor.clock(), memory);
            let (node, mut committed, runner) = executor.run(start).expect(case);
            executor.spawn(async move { panic!("{}", runner.run().await) });
            executor.spawn(async move {
                let mut state = ByteState::new([0; 2], add_size);
                while committed.update(&mut state).await.is_ok() {}
            });
            let response = executor.run(async { node.session().await?.propose(&[0; 5]).await });
            assert_eq!(response.unwrap()[..], (STORED_BYTES + 5).to_le_bytes(), "{case}");
        }
    }
}
