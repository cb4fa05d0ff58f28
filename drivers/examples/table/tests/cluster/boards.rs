//! Boards on an Ethernet hub, with real `embassy-net` stacks, in virtual time.

use std::{cell::RefCell, rc::Rc};

use embassy_futures::join::join4;
use embassy_net::StackResources;
use embassy_net::driver::{HardwareAddress, LinkState};
use embassy_net_driver_channel as chip;
use embassy_time::MockDriver;
use quoring::clock::{OnBoard, embassy::EmbassyClock};
use quoring::dependencies::embassy_sync::channel::Channel;
use quoring::dependencies::embedded_storage::nor_flash::{
    ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash,
};
use quoring::{ClusterId, Duration, NodeId, mutex::NoopRawMutex};
use quoring::{store::nor::NorLog, testing::Executor};
use table::{Client, FRAME, Handle, Memory, PEERS, Queues, Replica, SNAPSHOT, SOCKETS, Table};

const CLUSTER: ClusterId = ClusterId(1);
const KEY: [u8; 16] = *b"only for testing";

const LOG_PAGES: usize = 8;
pub type Store = NorLog<Flash, LOG_PAGES, 4, FRAME>;

/// What outlasts a power loss.
pub struct Hub {
    pub executor: Executor,
    ports: [Channel<NoopRawMutex, Vec<u8>, 16>; PEERS + 1],
    flash: [Flash; PEERS + 1],
}

/// A running board. Dropping it cuts its power.
pub struct Board {
    pub node: Handle<Store>,
    pub replica: &'static Replica,
    tasks: Vec<usize>,
    hub: &'static Hub,
}

fn leak<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

impl Hub {
    /// Call it once per process, because the time of Embassy is global.
    pub fn start() -> &'static Self {
        let ports = [const { Channel::new() }; PEERS + 1];
        let hub = &*leak(Self { executor: Executor::default(), ports, flash: Default::default() });
        hub.executor.spawn(async {
            loop {
                hub.executor.sleep(Duration::from_millis(1)).await;
                MockDriver::get().advance(Duration::from_millis(1).into());
            }
        });
        hub
    }

    /// Starts the board `number`, and tells it that `boards` boards exist.
    pub async fn switch_on(&'static self, number: u8, boards: u32) -> Board {
        let (id, port) = (NodeId::new(number).unwrap(), &self.ports[usize::from(number)]);
        let random = 1 + self.executor.now().0 + u64::from(number);
        let mac = HardwareAddress::Ethernet([2, 0, 0, 0, 0, number]);
        let (chip, device) = chip::new(leak(chip::State::<1514, 8, 8>::new()), mac);
        let sockets = leak(StackResources::<SOCKETS>::new());
        let (stack, mut network) = embassy_net::new(device, table::network(id), sockets, random);

        let mut config = table::config(id, CLUSTER, boards);
        config.without_commissioning = true;
        let store = Store::open(self.flash[usize::from(number)].clone(), CLUSTER, id).unwrap();
        let clock = OnBoard::new(EmbassyClock, &[1 + number], random);
        let (memory, queues) = (leak(Memory::new()), leak(Queues::new()));
        let started = table::start(config, KEY, stack, store, clock, memory, queues);
        let (node, committed, runner) = started.await.unwrap();
        let replica = &*leak(Replica::new(Table::default()));

        let (link, mut rx, mut tx) = chip.split();
        link.set_link_state(LinkState::Up);
        port.clear();
        let send = async move {
            loop {
                let packet = tx.tx_buf().await;
                for other in self.ports.iter().filter(|other| !std::ptr::eq(*other, port)) {
                    _ = other.try_send(packet.to_vec());
                }
                tx.tx_done();
            }
        };
        let receive = async move {
            loop {
                let packet = port.receive().await;
                rx.rx_buf().await[..packet.len()].copy_from_slice(&packet);
                rx.rx_done(packet.len());
            }
        };
        let mut board = Board { node, replica, tasks: Vec::new(), hub: self };
        board.spawn(async move { network.run().await });
        board.spawn(async move {
            let follow = replica.follow(committed, |_| {}, |error| panic!("{error}"));
            let run = async { panic!("{}", runner.run().await) };
            join4(send, receive, run, follow).await;
        });
        board
    }
}

impl Board {
    /// Runs a task until this board loses power.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        self.tasks.push(self.hub.executor.spawn(task));
    }

    pub fn client(&self) -> Client<Store> {
        Client::new(self.node, self.replica)
    }
}

impl Drop for Board {
    fn drop(&mut self) {
        self.tasks.iter().for_each(|&task| self.hub.executor.kill(task));
    }
}

/// The flash for the log and two snapshots.
#[derive(Clone)]
pub struct Flash(Rc<RefCell<Vec<u8>>>);

impl Default for Flash {
    fn default() -> Self {
        let pages = LOG_PAGES + 2 * SNAPSHOT.div_ceil(Self::ERASE_SIZE);
        Self(Rc::new(vec![0xFF; pages * Self::ERASE_SIZE].into()))
    }
}

impl ErrorType for Flash {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        bytes.copy_from_slice(&self.0.borrow()[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.0.borrow().len()
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 4096;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        self.0.borrow_mut()[from as usize..to as usize].fill(0xFF);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        self.0.borrow_mut()[offset as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    }
}
