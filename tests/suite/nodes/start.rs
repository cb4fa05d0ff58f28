//! What a node does with its store, transport and clock, above all when it starts.

use std::cell::OnceCell;
use std::fs;
use std::marker::PhantomData;
use std::path::Path;

use quoring::clock::OnBoard;
use quoring::store::file::{self, FileLog, FileSize};
use quoring::store::paged;

use crate::*;

struct Board<S>(PhantomData<S>);

impl<S: LogStore> Platform for Board<S> {
    type Mutex = mutex::NoopRawMutex;
    type Store = S;
    type Transport = Mailboxes;
    type Clock = OnBoard<BoardClock>;
}

/// Returns the configuration of the only node of a cluster.
fn config() -> Config {
    Config { without_commissioning: true, ..Config::new(node_id(0), CLUSTER, NodeSet::first(1)) }
}

type Memory<'m, S> = Resources<'m, Board<S>, 256, 64, 2, 256, 16>;

/// Otherwise a second attempt would find the file locked and the port in use.
#[test]
fn a_failed_or_canceled_start_drops_the_devices() {
    let (node, clock) = (Setup::new().start()[0], BoardClock(Rc::new(|now| now)));
    node.clock.replace(OnBoard::new(clock.clone(), &[], 0));
    assert!(node.try_install(|config| config.snapshot_after = 0).is_err());
    let device = node.clock.replace(chip(&[], 0));
    let cancelled = quoring::new(config(), log(64 * 1024, 0), mailboxes()(0), device, leak(Memory::new()));
    assert!(size_of_val(&cancelled) < 1536, "the future contains neither store nor node");
    drop(cancelled);
    assert_eq!(Rc::strong_count(&clock.0), 1);
}

/// Such a timeout keeps a node from ever campaigning.
#[test]
fn a_node_follows_with_an_election_timeout_of_any_length() {
    let two_days: fn(&mut Config) = |config| config.election_timeout = ms(2 * 24 * 60 * 60 * 1000);
    let longest: fn(&mut Config) = |config| config.election_timeout = Duration(u64::MAX);
    for firmware in [two_days, longest] {
        let (cluster, [leader, patient, _]) = elect();
        leader.commit(b"one");
        patient.install(firmware);
        let mut watch = patient.watch_waits();
        patient.spawn(async move { while watch.next().await.is_some() {} });
        patient.spawn(async move { patient.prefer_leader(leader.id).await });
        sleep(ms(5000));
        assert!(patient.session().wait().unwrap().propose(b"two").wait().is_ok());
        assert_eq!(cluster.leader().number, leader.number);
    }
}

#[test]
fn the_failover_bound_of_the_longest_timeout_does_not_overflow() {
    let config = Config { election_timeout: Duration(u64::MAX), ..config() };
    assert_eq!(config.failover_bound(ms(1), ms(1)), Duration(u64::MAX));
}

/// The leader would accept a command that it cannot write.
#[test]
fn a_store_whose_records_are_smaller_than_the_largest_command_is_refused() {
    let memory = leak(Resources::<Board<Log>, 256, 64, 2, 512, 16>::new());
    let started = quoring::new(config(), log(64 * 1024, 0), mailboxes()(0), chip(&[], 0), memory).wait();
    assert_eq!(started.err(), Some(StartError::Config(ConfigError::RecordTooSmall)));
}

#[test]
fn a_ring_that_is_too_small_for_sessions_is_reported_at_the_start() {
    let is_reported = |setup: Setup| setup.nodes(1).start()[0].poll_event() == Some(Event::NoSpaceForSessions);
    assert!(is_reported(Setup::new().memory(sized::<_, 8, 4, 256, 1, 8, 256, 256>())));
    assert!(!is_reported(Setup::new().memory(sized::<_, 8, 4, 256, 1, 0, 256, 256>())));
    assert!(!is_reported(Setup::new().memory(sized::<_, 16, 4, 256, 1, 8, 256, 256>())));
}

/// Starts a board as node 0 of three with a blank log. Returns the time and the content of its
/// first message, which depend on its random numbers.
fn first_message(uid: &[u8], random: u64) -> (Instant, String) {
    let (cluster, first) = (Setup::new().start(), shared::<OnceCell<_>>());
    cluster.kill();
    cluster.links.filter(|_, _, message| first.set((now(), format!("{message:?}"))).is_ok());
    cluster[0].clock.replace(chip(uid, random));
    cluster[0].reboot();
    until(|| first.get().is_some());
    first.get().cloned().unwrap()
}

#[test]
fn the_random_numbers_of_a_board_depend_on_its_unique_id_and_its_generator() {
    assert_eq!(first_message(b"chip 1", 0), first_message(b"chip 1", 0));
    assert_ne!(first_message(b"chip 1", 0), first_message(b"chip 2", 0));
    assert_ne!(first_message(b"chip 1", 1), first_message(b"chip 1", 2));
}

/// The boards have their logs in RAM, so all their starts look alike. Their clocks begin at 0 and
/// count 32,768 ticks a second, and a message takes about 100 microseconds.
#[test]
fn boards_without_random_numbers_come_back_and_take_commands() {
    let random = &*leak(RefCell::new(Random::new(7)));
    let pause = move |least: u64, spread| Duration(least + random.borrow_mut().below(spread) as u64);
    let delayed = async move |link: Boxed, peer, message: &[u8]| {
        executor().sleep(pause(100, 20)).await;
        link.send(peer, message).await
    };
    let setup = Setup::wrapped::<256, 16>(move |link, _| link.sending(delayed));
    let boot = |board: Member| {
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

/// Starts a cluster of one node on the chips with these unique ids and salts, and moves its flash
/// from each to the next. Each commits 50 commands, which fill more than a page. Returns the
/// numbers of all commands in its log.
fn move_flash<const N: usize>(chips: [(&str, u32); N]) -> [Result<usize, NotStarted>; N] {
    let node = Setup::new().nodes(1).logs(16 * 1024, 4096).start()[0];
    node.erase();
    chips.map(|(uid, salt)| {
        node.store.reopen_with(log(16 * 1024, 4096).with_salt(salt));
        node.clock.replace(chip(uid.as_bytes(), 0));
        node.try_install(|_| {})?;
        sleep(ms(10_000));
        node.commit_numbers(0..50);
        Ok(node.applied().len())
    })
}

#[test]
fn a_copy_of_the_flash_starts_on_another_board_only_after_a_start_without_a_unique_id() {
    let outcomes = move_flash(["chip 1", "chip 2", "chip 1", "", "chip 2", "chip 1"].map(|uid| (uid, 0)));
    let refused = Err(StartError::Store(paged::Error::OtherBoard));
    assert_eq!(outcomes, [Ok(50), refused, Ok(100), Ok(150), Ok(200), refused]);
    assert_eq!(move_flash([("chip 1", 7), ("chip 1", 8)]), [Ok(50), Ok(100)], "a salt of the program names no board");
}

#[test]
fn a_copy_of_a_folder_starts_only_after_a_documented_move() {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("copied-log-{}", std::process::id()));
    let size = FileSize { page: 8192, log_pages: 8, snapshot_pages: 1 };
    let open = |name| FileLog::<256>::open(root.join(name), CLUSTER, node_id(0), size).expect("a folder");
    let mut original = open("original");
    original.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).wait().unwrap();
    original.append(&Bootstrap { id: 7, voters: NodeSet::first(1) }.records(CLUSTER, DEFAULT_CRC32C)).wait().unwrap();
    let last = |log, uid| {
        let mut memory = Memory::new();
        let started = quoring::new(config(), log, mailboxes()(0), chip(uid, 0), &mut memory).wait();
        started.map(|(node, ..)| node.status().last.0)
    };
    assert_eq!(last(original, b"machine 1").unwrap(), 1);
    let copy = |from: &str, to: &str| {
        // Birth times come from a coarse clock.
        std::thread::sleep(std::time::Duration::from_millis(30));
        fs::create_dir_all(root.join(to)).unwrap();
        for file in fs::read_dir(root.join(from)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), root.join(to).join(file.file_name())).unwrap();
        }
    };
    let is_refused = |name| {
        let opened = FileLog::<256>::open(root.join(name), CLUSTER, node_id(0), size);
        matches!(opened, Err(file::Error::OtherBoard(mark)) if mark.ends_with("board"))
    };
    copy("original", "backup");
    fs::rename(root.join("original"), root.join("renamed")).unwrap();
    assert_eq!(last(open("renamed"), b"machine 1").unwrap(), 1);
    let on_other_machine = last(open("renamed"), b"machine 2");
    assert!(matches!(on_other_machine, Err(StartError::Store(file::Error::OtherBoard(_)))), "{on_other_machine:?}");
    // The second copy overwrites the files that the node has written.
    copy("backup", "renamed");
    let has_birth_times = fs::metadata(&root).unwrap().created().is_ok();
    assert_eq!([is_refused("backup"), is_refused("renamed")], [has_birth_times; 2]);
    fs::remove_file(root.join("backup/board")).unwrap();
    assert_eq!(last(open("backup"), b"machine 2").unwrap(), 1);
    fs::remove_dir_all(root).unwrap();
}

#[test]
fn the_messages_that_a_link_refuses_are_counted_for_their_peer() {
    let is_down = shared::<Cell<bool>>();
    let setup: Setup = Setup::wrapped::<256, 16>(move |link, _| {
        link.sending(async move |link, to, message| match is_down.get() && to == node_id(2) {
            true => Err("the link is down".into()),
            false => link.send(to, message).await,
        })
    });
    let [leader, near, far] = setup.start().led_by_first();
    is_down.set(true);
    sleep(ms(500));
    assert_eq!([near, far].map(|peer| leader.peer_status(peer.id).unwrap().send_failures > 0), [false, true]);
}

#[test]
fn a_node_shows_worn_pages_and_names_them_as_the_reason_when_its_store_fails() {
    let (_, [leader, ..]) = elect();
    leader.store.worn.set(2);
    leader.commit(b"one");
    assert_eq!(leader.worn_pages(), 2);
    leader.store.set_fault(Fault::Fails);
    assert!(leader.propose(b"two").wait().is_err() && leader.halted() == Some(Halt::WornOut));
}

/// Only the transport can say that it rejects changed messages. One bit in each message to node 2
/// is flipped.
#[test]
fn checksums_are_verified_on_a_plain_link_whatever_the_configuration_says() {
    let flipped = shared::<Cell<Option<u32>>>();
    let setup: Setup = Setup::wrapped::<256, 16>(move |link, _| {
        link.sending(async move |link, to, message| {
            let mut message = message.to_vec();
            if let Some(count) = flipped.get().filter(|_| to == node_id(2)) {
                flipped.set(Some(count + 1));
                message[20] ^= 1;
            }
            link.send(to, &message).await
        })
    });
    let [leader, _, far] = setup.tune(|config| config.has_authentic_frames = true).start().led_by_first();
    leader.commit(b"one");
    idle();
    flipped.set(Some(0));
    leader.commit(b"two");
    idle();
    assert_eq!((&*far.history(), Some(far.refusals().damaged)), ("one", flipped.get()));
}
