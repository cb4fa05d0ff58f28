//! One of three boards on an authenticated CAN link that add numbers. Its flash is a file, and its
//! bus and its clock are standard input and output: `scenarios/rack.py` describes the lines.
//!
//!     can_board ID FILE CHIP sealed

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{BufRead, BufWriter, Stdout, Write};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::{env, fs, io};

use futures_lite::future::block_on;
use quoring::clock::OnBoard;
use quoring::dependencies::embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring::mutex::NoopRawMutex as Mutex;
use quoring::state::{DigestWriter, OnDifference};
use quoring::store::nor::{Guarded, NorLog, Partition};
use quoring::store::paged::Error;
use quoring::testing::{Executor, VirtualClock};
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFrame, CanPort, SealedCan};
use quoring::transport::can::{Id, StandardId};
use quoring::transport::sealed::SipMac;
use quoring::{Application, ClusterId, CommandContext, Config, Duration, NodeId, NodeSet, Platform, Resources};
use quoring::{Response, RestoreError, SaveError, StartError, StateReader, StateWriter, Timestamp, resources};

const FRAME: usize = 256;
const SIZE: usize = 8 * 2048;

type Clock = OnBoard<VirtualClock>;

/// What is outside of the node.
struct World {
    out: RefCell<BufWriter<Stdout>>,
    frames: RefCell<VecDeque<CanFrame>>,
    waker: Cell<Option<Waker>>,
    flash: RefCell<Vec<u8>>,
}

impl World {
    fn say(&self, line: impl std::fmt::Display) {
        writeln!(self.out.borrow_mut(), "{line}").unwrap();
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

struct Port(&'static World);

impl CanPort for Port {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let Id::Standard(id) = frame.id() else { panic!("the bus has standard identifiers") };
        self.0.say(format!("frame {:03x} {}", id.as_raw(), hex(frame.data())));
        Poll::Ready(())
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.0.waker.set(Some(cx.waker().clone()));
        self.0.frames.borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        BusState::Active
    }
}

struct Flash(&'static World);

impl ErrorType for Flash {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        bytes.copy_from_slice(&self.0.flash.borrow()[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn capacity(&self) -> usize {
        SIZE
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 2048;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        self.0.flash.borrow_mut()[from as usize..to as usize].fill(0xFF);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        let place = &mut self.0.flash.borrow_mut()[offset as usize..];
        place.iter_mut().zip(bytes).for_each(|(old, new)| *old &= new);
        Ok(())
    }
}

struct Board;

impl Platform for Board {
    type Mutex = Mutex;
    type Store = NorLog<Partition<Guarded<Flash>, 0, { SIZE as u32 }>, 6, 4, FRAME>;
    type Transport = SealedCan<'static, Mutex, Port, Clock, 2>;
    type Clock = Clock;
}

/// The sum, the number of commands, a mix of their indices, times and versions, a deadline, and how
/// many deadlines have passed.
#[derive(Clone, Default)]
struct Sum(Rc<Cell<[u64; 5]>>);

impl Application for Sum {
    fn apply(&mut self, _: &[u8]) -> Response {
        unreachable!("a node calls apply_with_context")
    }

    fn apply_with_context(&mut self, command: &[u8], context: CommandContext) -> Response {
        let [sum, count, mix, deadline, passed] = self.0.get();
        let number = u64::from(u32::from_le_bytes(command[..4].try_into().unwrap()));
        let time = context.time().map_or(0, |time| time.0);
        let mix = mix.wrapping_mul(31) ^ context.index().0 ^ time << 8 ^ u64::from(context.command_version()) << 56;
        let deadline = if number % 10 == 0 && time > 0 { time + 30_000 } else { deadline };
        self.0.set([sum + number, count + 1, mix, deadline, passed]);
        (sum + number).to_le_bytes().into()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        Some(Timestamp(self.0.get()[3])).filter(|deadline| deadline.0 > 0)
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        let [sum, count, mix, _, passed] = self.0.get();
        self.0.set([sum, count, mix ^ now.0, 0, passed + 1]);
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(self.0.get().map(u64::to_le_bytes).as_flattened()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut numbers = [[0; 8]; 5];
        snapshot.fill(numbers.as_flattened_mut()).await?;
        self.0.set(numbers.map(u64::from_le_bytes));
        Ok(())
    }

    async fn digest(&self, digest: &mut DigestWriter) -> Result<(), SaveError> {
        for number in self.0.get() {
            digest.write(&number.to_le_bytes()).await?;
        }
        Ok(())
    }
}

fn main() {
    let words: Vec<String> = env::args().collect();
    let [_, id, file, chip, _] = &words[..] else { panic!("ID FILE CHIP sealed") };
    let mut lines = io::stdin().lock().lines().map_while(Result::ok);
    let random = lines.next().and_then(|line| line.strip_prefix("random ")?.parse().ok()).expect("random NUMBER");
    let world: &World = Box::leak(Box::new(World {
        out: RefCell::new(BufWriter::new(io::stdout())),
        frames: RefCell::default(),
        waker: Cell::new(None),
        flash: RefCell::new(fs::read(file).expect("an image")),
    }));
    let executor = Executor::default();
    let clock = OnBoard::new(executor.clock(), chip.as_bytes(), random);
    let (id, cluster) = (NodeId::new(id.parse().unwrap()).unwrap(), ClusterId::derive(b"sum on CAN"));
    let mut config = Config { without_commissioning: true, ..Config::new(id, cluster, NodeSet::first(3)) };
    (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(200), Duration::from_millis(20));
    (config.snapshot_after, config.time_stamps, config.command_version) = (25, true, 2);
    config.lease_drift = Some(200);
    config.hold_command_version(1);
    let settings = CanConfig::standard(0x680, 250_000);
    let buffers: &mut CanBuffers<FRAME, 2> = Box::leak(Box::default());
    let can = Can::new(Port(world), clock.clone(), &config, settings, buffers).expect("valid settings");
    let link = SealedCan::new(can, clock.clone(), &config, SipMac, *b"known to us only").unwrap();
    let state = Sum::default();
    let guarded = Guarded::new(Flash(world), |read| (read(), true).1);
    let store = NorLog::open_partition(guarded, cluster, id).expect("a layout");
    let memory: &mut resources!(Board, nodes: 3, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = match block_on(quoring::new(config, store, link, clock, memory)) {
        Ok(started) => started,
        Err(StartError::Store(Error::OtherBoard)) => return println!("refused other board"),
        Err(error) => return println!("refused {error:?}"),
    };
    committed.compare_states(8, OnDifference::Report);
    let mut sum = state.clone();
    executor.spawn(async move { while committed.update(&mut sum).await.is_ok() {} });
    executor.spawn(async move { _ = runner.run().await });
    println!("started");
    let session = Rc::new(Cell::new(None));
    for line in lines {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["frame", id, data] => {
                let id = StandardId::new(u16::from_str_radix(id, 16).unwrap()).unwrap().into();
                let bytes: Vec<_> =
                    (0..data.len()).step_by(2).map(|at| u8::from_str_radix(&data[at..at + 2], 16).unwrap()).collect();
                world.frames.borrow_mut().push_back(CanFrame::new(id, &bytes));
                world.waker.take().into_iter().for_each(Waker::wake);
            }
            ["add", number] => {
                let (number, kept) = (number.parse::<u32>().unwrap(), Rc::clone(&session));
                let mut command = number.to_le_bytes().to_vec();
                command.resize(4 + number as usize * 37 % 157, number as u8);
                executor.spawn(async move {
                    let added = async {
                        let mut session = match kept.take() {
                            Some(session) => session,
                            None => node.session().await?,
                        };
                        let response = session.propose(&command).await;
                        kept.set(Some(session));
                        response
                    };
                    match added.await {
                        Ok(sum) => world.say(format!("sum {}", u64::from_le_bytes(sum[..].try_into().unwrap()))),
                        Err(error) => world.say(format!("error {error}")),
                    }
                });
            }
            ["state"] => {
                let ([sum, count, mix, _, passed], refusals) = (state.0.get(), node.refusals());
                let [drives, ready, halt] =
                    [node.output_lease().holds(executor.now()), node.tolerates_failure(), node.halted().is_some()]
                        .map(u8::from);
                let refused = refusals.damaged + refusals.version;
                world.say(format!(
                    "state sum={sum} count={count} rest={mix:016x}-{passed} drives={drives} ready={ready} \
                     refused={refused} halt={halt}"
                ));
            }
            ["run", micros] => {
                executor.run(executor.sleep(Duration(micros.parse().unwrap())));
                world.say("ok");
                world.out.borrow_mut().flush().unwrap();
            }
            _ => panic!("unknown line {line}"),
        }
    }
}
