//! What a node does with its store, transport and clock, above all when it starts.

use std::fs;
use std::marker::PhantomData;
use std::path::Path;

use embassy_futures::select::select3;
use quoring::clock::OnBoard;
use quoring::store::file::{self, FileLog, FileSize};
use quoring::store::paged::{self, Layout, Owner, PagedLog};
use quoring::store::ram::Ram;

use crate::*;

struct Board<S>(PhantomData<S>);

impl<S: LogStore> Platform for Board<S> {
    type Mutex = mutex::NoopRawMutex;
    type Store = S;
    type Transport = Mailboxes;
    type Clock = OnBoard<BoardClock>;
}

type Flash = Ram<2048, 10>;
type Memory<S> = Resources<'static, Board<S>, 256, 64, 2, 256, 16>;

fn log_on(flash: &mut Flash) -> PagedLog<&mut Flash, 8, 4, 256> {
    let owner = Owner { cluster: CLUSTER, node: node_id(0) };
    PagedLog::new(flash, owner, Layout { log_pages: 8, snapshot_pages: 1 }).expect("enough pages")
}

fn blank() -> PagedLog<&'static mut Flash, 8, 4, 256> {
    log_on(leak(Flash::new()))
}

/// Returns the clock of a chip with this unique id and random number.
fn chip(uid: &[u8], random: u64) -> OnBoard<BoardClock> {
    OnBoard::new(BoardClock(Rc::new(|now| now)), uid, random)
}

/// Returns the configuration of the only node of a cluster.
fn config() -> Config {
    Config::new(node_id(0), CLUSTER, NodeSet::first(1))
}

/// Otherwise a second attempt would find the file locked and the port in use.
#[test]
fn a_failed_or_cancelled_start_drops_the_devices() {
    let clock = BoardClock(Rc::new(|now| now));
    let device = || OnBoard::new(clock.clone(), &[], 0);
    let start = |config| quoring::new(config, blank(), mailboxes()(0), device(), leak(Memory::new()));
    assert!(start(Config { snapshot_after: 0, ..config() }).wait().is_err());
    drop(start(config()));
    assert_eq!(Rc::strong_count(&clock.0), 1);
}

#[test]
fn the_future_of_the_start_contains_neither_store_nor_node() {
    let start = quoring::new(config(), log(64 * 1024, 0), mailboxes()(0), chip(&[], 0), leak(Memory::new()));
    assert!(size_of_val(&start) < 1536, "{}", size_of_val(&start));
}

#[test]
fn an_election_timeout_of_more_than_a_day_is_refused() {
    let start = |millis| {
        let config = Config { election_timeout: ms(millis), ..config() };
        quoring::new(config, blank(), mailboxes()(0), chip(&[], 0), leak(Memory::new())).wait().err()
    };
    let refused = Some(StartError::Config(ConfigError::TimeoutTooLong));
    assert_eq!([86_400_000, 86_400_001, 1_000_000_000_000, u64::MAX].map(start), [None, refused, refused, refused]);
}

#[test]
fn a_ring_that_is_too_small_for_sessions_is_reported_at_the_start() {
    let is_reported = |setup: Setup| setup.nodes(1).start()[0].poll_event() == Some(Event::NoSpaceForSessions);
    assert!(is_reported(Setup::new().memory::<8, 4, 256, 1, 8, 256, 256>()));
    assert!(!is_reported(Setup::new().memory::<8, 4, 256, 1, 0, 256, 256>()));
    assert!(!is_reported(Setup::new().memory::<16, 4, 256, 1, 8, 256, 256>()));
}

/// Starts a board as node 0 of three with a blank log. Returns the time and the content of its
/// first frame, which depend on its random numbers.
fn first_frame(uid: &[u8], random: u64) -> (Instant, Vec<u8>) {
    reset_time();
    let (connect, config, mut frame) = (mailboxes(), Config { voters: NodeSet::first(3), ..config() }, [0; 256]);
    let (.., runner) =
        quoring::new(config, blank(), connect(0), chip(uid, random), leak(Memory::new())).wait().unwrap();
    runner.run().start();
    let len = connect(1).receive(&mut frame).wait().expect("a frame");
    (now(), frame[..len].to_vec())
}

#[test]
fn the_random_numbers_of_a_board_depend_on_its_unique_id_and_its_generator() {
    assert_eq!(first_frame(b"chip 1", 0), first_frame(b"chip 1", 0));
    assert_ne!(first_frame(b"chip 1", 0), first_frame(b"chip 2", 0));
    assert_ne!(first_frame(b"chip 1", 1), first_frame(b"chip 1", 2));
}

/// The boards have their logs in RAM, so all their starts look alike. Their clocks begin at 0 and
/// count 32,768 ticks a second, and a frame takes about 100 microseconds.
///
/// covers: N2, C6
#[test]
fn boards_without_random_numbers_come_back_and_take_commands() {
    reset_time();
    let (connect, random) = (mailboxes::<256, 16>(), &*leak(RefCell::new(Random::new(7))));
    let pause = move |least: u64, spread| Duration(least + random.borrow_mut().below(spread) as u64);
    let setup = Setup::over(move |node| {
        Boxed::<0>::new(connect(node)).sending(async move |link, peer, frame| {
            executor().sleep(pause(100, 20)).await;
            link.send(peer, frame).await
        })
    });
    let boot = |board: Member<Boxed>| {
        let start = now();
        board.reboot_with_clock(move |now| Instant((now - start).0 * 32_768 / 1_000_000 * 1_000_000 / 32_768));
    };
    let cluster = setup.logs(32 * 1024, 8000).in_one_future().start();
    cluster.each(boot);
    cluster.leader();
    for number in 0..100 {
        let (board, command) = (*cluster.iter().rfind(|board| !board.leads()).unwrap(), format!("command {number}"));
        board.erase();
        sleep(pause(50_000, 300_000));
        boot(board);
        assert!(until_every(ms(1), || !board.status().is_recovering) <= ms(10_000), "restart {number}");
        let recovered = now();
        board.open_session().propose(command.as_bytes()).wait().expect("a response");
        board.read().wait().expect("a leader");
        assert!(now() - recovered < ms(10_000) && board.history().ends_with(&command), "restart {number}");
    }
}

/// Runs a cluster of one node on the chip with this unique id, for 50 commands, which fill more
/// than a page. Returns the number of all commands in its log.
fn run<S: LogStore>(store: S, uid: &[u8]) -> Result<u8, StartError<S::Error>> {
    let mut memory = Resources::<Board<S>, 256, 64, 2, 256, 16>::new();
    let (node, mut committed, runner) =
        quoring::new(config(), store, mailboxes()(0), chip(uid, 0), &mut memory).wait()?;
    let mut count = ByteState::new([0], |count, _| {
        count[0] += 1;
        Response::EMPTY
    });
    let propose = async {
        executor().sleep(ms(10_000)).await;
        for _ in 0..50 {
            node.propose(b"count").await.expect("the node leads");
        }
    };
    select3(runner.run(), async { while committed.update(&mut count).await.is_ok() {} }, propose).wait();
    Ok(count.bytes[0])
}

/// Firmware of version 0.1.0 passes no unique id either.
///
/// covers: N5
#[test]
fn a_copy_of_the_flash_starts_on_another_board_only_after_a_start_without_a_unique_id() {
    let (mut flash, refused) = (Flash::new(), Err(StartError::Store(paged::Error::OtherBoard)));
    let outcomes =
        ["chip 1", "chip 2", "chip 1", "", "chip 2", "chip 1"].map(|uid| run(log_on(&mut flash), uid.as_bytes()));
    assert_eq!(outcomes, [Ok(50), refused, Ok(100), Ok(150), Ok(200), refused]);
}

#[test]
fn a_salt_of_the_program_is_not_taken_for_a_board() {
    let mut flash = Flash::new();
    assert_eq!([7, 8].map(|salt| run(log_on(&mut flash).with_salt(salt), b"chip 1")), [Ok(50), Ok(100)]);
}

/// covers: N5
#[test]
fn a_copy_of_a_folder_does_not_start_on_another_machine() {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("copied-log-{}", std::process::id()));
    let size = FileSize { page: 8192, log_pages: 8, snapshot_pages: 1 };
    let open = |name| FileLog::<256>::open(root.join(name), CLUSTER, node_id(0), size).expect("a folder");
    assert_eq!(run(open("original"), b"machine 1").unwrap(), 50);
    for copy in ["backup", "clone"] {
        fs::create_dir(root.join(copy)).unwrap();
        for file in fs::read_dir(root.join("original")).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), root.join(copy).join(file.file_name())).unwrap();
        }
    }
    assert_eq!(run(open("backup"), b"machine 1").unwrap(), 100);
    let Err(StartError::Store(file::Error::OtherBoard(mark))) = run(open("clone"), b"machine 2") else {
        panic!("the copy was not refused");
    };
    fs::remove_file(mark).unwrap();
    assert_eq!(run(open("clone"), b"machine 2").unwrap(), 100);
    fs::remove_dir_all(root).unwrap();
}

/// The time after which a counter of milliseconds with 32 bits wraps around.
const WRAP: u64 = 1000 << 32;

/// Starts nodes whose clocks wrap around after a day. Returns how far each clock is set back, too.
fn with_counters(nodes: usize) -> (Nodes, &'static [Cell<u64>; 3]) {
    let (cluster, back) = (Setup::new().nodes(nodes).in_one_future().start(), shared::<[Cell<u64>; 3]>());
    for (node, back) in cluster.iter().zip(back) {
        node.reboot_with_clock(move |now| Instant((now.0 + WRAP - 86_400_000_000 - back.get()) % WRAP));
    }
    sleep(ms(10_000));
    (cluster, back)
}

#[test]
fn a_node_whose_clock_goes_back_stops_and_the_others_go_on() {
    for (role, step) in [(0, 2_000_000), (0, WRAP / 2), (1, 2_000_000), (1, WRAP / 2)] {
        let (cluster, back) = with_counters(3);
        let victim = cluster.roles()[role];
        back[victim.number].set(step);
        sleep(ms(3_000));
        assert!(cluster.iter().all(|&node| node.halted() == (node == victim).then_some(Halt::Clock)), "{step} us");
        assert!(cluster.iter().any(|node| node.leads()));
    }
}

#[test]
fn a_single_node_whose_clock_goes_back_stops_at_its_next_command() {
    let (cluster, back) = with_counters(1);
    assert!(cluster[0].leads());
    back[0].set(WRAP / 2);
    assert!(cluster[0].propose(b"one").wait().is_err() && cluster[0].halted() == Some(Halt::Clock));
}

#[test]
fn a_step_back_within_the_resolution_of_a_clock_stops_no_node() {
    let (cluster, back) = with_counters(3);
    cluster.leader().commit(b"one");
    back.iter().for_each(|back| back.set(10_000));
    cluster.leader().commit(b"two");
    sleep(ms(3_000));
    assert_eq!(cluster.each(Slot::runs), [true; 3]);
}
