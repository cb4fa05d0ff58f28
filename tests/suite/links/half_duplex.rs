//! The transport over a serial line that all nodes share.

use embedded_hal::digital::{ErrorType, OutputPin};
use embedded_io_async::{Read, Write};
use quoring::transport::half_duplex::{HalfDuplex, NoPin, tune};
use quoring::transport::serial::{FullDuplex, LineAccess, Serial};
use quoring_kit::rs485::{Rs485Bus, bus};

use crate::*;

/// Returns the transport of a node that listens and enables its transmitter with a pin.
fn listening(bus: &'static Rs485Bus, id: usize) -> Serial<NoopRawMutex, impl Read, impl Write, impl LineAccess> {
    bus.line(id, HalfDuplex::<NoopRawMutex, _, _>::new(node_id(id), bus.baud, clock(), Enable(bus, id)))
}

fn config_of(bus: &Rs485Bus, id: usize) -> Config {
    let mut config = Config {
        without_commissioning: true,
        ..Config::new(node_id(id), CLUSTER, NodeSet::first(bus.transceivers.len() as u32))
    };
    tune(&mut config, bus.baud);
    Config { seed: bus.seed, ..config }
}

/// Starts nodes. They have `time` to elect a leader, are idle as long, and have it again to
/// commit 20 commands one after the other.
fn run<const T: usize>(bus: &'static Rs485Bus, line: fn(&'static Rs485Bus, usize) -> Boxed, time: Duration) -> Report {
    let setup = Setup::<T>::over(move |id| line(bus, id)).nodes(bus.transceivers.len());
    let cluster = setup.tune(move |config| *config = config_of(bus, config.id.get().into())).start();
    cluster.each(|node| node.store.set_fault(Fault::Slow));
    let leader = || cluster.iter().find(|node| node.leads());
    let share = |bytes, span: Duration| 100.0 * bus.characters(bytes).0 as f64 / span.0 as f64;
    let election = until_every(ms(1), || leader().is_some() || now().0 >= time.0);
    let before = bus.sent.get();
    sleep(time);
    let (begin, idle, mut commands) = (now(), bus.sent.get() - before, 0);
    while commands < 20 && now() - begin < time {
        match leader() {
            Some(it) => commands += it.propose(&[7; 32]).within(begin + time - now()).iter().flatten().count(),
            None => sleep(ms(1)),
        }
    }
    assert_eq!(bus.truncated.get(), 0);
    let (span, sent) = (now() - begin, bus.sent.get());
    let collided = 100.0 * bus.collided.get() as f64 / sent as f64;
    let (seconds, busy) = (election.0 as f64 / 1e6, share(sent - before - idle, span));
    let row = [seconds, 2e7 / span.0 as f64, share(idle, time), busy, collided];
    Report { works: election < time && commands == 20, commands, row }
}

/// The measurements of a run.
#[derive(Debug)]
struct Report {
    /// Whether the election and all commands were in time.
    works: bool,
    commands: usize,
    /// The seconds of the election, the commands a second, the percent of the time with bytes on
    /// the wire without commands and with them, and the percent of the bytes that collided.
    row: [f64; 5],
}

/// The pin that enables the transmitter of a node.
struct Enable(&'static Rs485Bus, usize);

impl ErrorType for Enable {
    type Error = Infallible;
}

impl OutputPin for Enable {
    fn set_high(&mut self) -> Result<(), Infallible> {
        self.0.enable(self.1);
        Ok(())
    }

    fn set_low(&mut self) -> Result<(), Infallible> {
        self.0.disable(self.1);
        Ok(())
    }
}

fn with_pin(bus: &'static Rs485Bus, id: usize) -> Boxed {
    Boxed::new(listening(bus, id))
}

fn without_pin(bus: &'static Rs485Bus, id: usize) -> Boxed {
    Boxed::new(bus.line(id, HalfDuplex::<NoopRawMutex, _, _>::new(node_id(id), bus.baud, clock(), NoPin)))
}

fn sealed(bus: &'static Rs485Bus, id: usize) -> Boxed {
    let (link, config, key) = (with_pin(bus, id), config_of(bus, id), *b"a key for tests!");
    Boxed::new(SealedLink::new(link, OnBoard::new(clock(), &[], 0), &config, SipMac, key).unwrap())
}

#[test]
fn three_nodes_agree_on_one_pair_of_wires() {
    const TIME: Duration = ms(20_000);
    let start = |echoes, is_automatic| Rs485Bus { echoes, is_automatic, ..bus(115_200) }.start(3);
    for echoes in [false, true] {
        assert!(run::<0>(start(echoes, false), with_pin, TIME).works);
        assert!(run::<0>(start(echoes, true), without_pin, TIME).works);
    }
    let without_listening = run::<0>(start(false, true), |bus, id| Boxed::new(bus.line(id, FullDuplex)), TIME);
    assert!(without_listening.commands <= 2, "{without_listening:?}");
    assert!(run::<SEAL>(start(false, false), sealed, TIME).works);
}

/// Measures the table of `LINKS.md`.
#[test]
fn clusters_on_slow_shared_lines_elect_and_commit() {
    let rows = [(115_200, 3), (115_200, 5), (115_200, 7), (19_200, 3), (19_200, 5), (9600, 3)].map(|(baud, nodes)| {
        let config = config_of(bus(baud).start(nodes), 0);
        let [heartbeat, timeout] = [config.heartbeat_interval, config.election_timeout].map(|span| span.0 / 1000);
        let time = Duration(config.election_timeout.0 * 12);
        let reports = [0, 1, 2, 3, 4].map(|seed| run::<0>(Rs485Bus { seed, ..bus(baud) }.start(nodes), with_pin, time));
        assert!(reports.iter().all(|report| report.works), "{baud} {nodes} {reports:?}");
        let mean = |column: usize| reports.iter().map(|report| report.row[column]).sum::<f64>() / 5.0;
        let [elected, speed, idle, busy, collided] = [0, 1, 2, 3, 4].map(mean);
        let settings = format!("| {baud} | {nodes} | {heartbeat} | {timeout}");
        format!("{settings} | {elected:.1} | {speed:.1} | {idle:.0} | {busy:.0} | {collided:.0} |\n")
    });
    assert_figures_published(include_str!("../../../drivers/LINKS.md"), &rows.concat(), BY_CHANCE);
}

#[test]
fn echoes_and_frames_for_other_nodes_are_ignored() {
    let bus = Rs485Bus { echoes: true, ..bus(115_200) }.start(3);
    let (lines, received) = ([0, 1, 2].map(|id| &*leak(listening(bus, id))), shared::<RefCell<Vec<_>>>());
    for (id, line) in lines.into_iter().enumerate() {
        executor().spawn(async move {
            loop {
                let mut frame = [0; 60];
                let len = line.receive(&mut frame).await.unwrap();
                received.borrow_mut().push((id, len, frame[7]));
            }
        });
    }
    // Two of the frames are longer than every buffer.
    for (from, to, len) in [(0, 1, 20), (0, 2, 61), (2, 0, 61)].repeat(10) {
        lines[from].send(node_id(to), &vec![to as u8; len]).wait().unwrap();
    }
    sleep(ms(10));
    assert_eq!((received.take(), bus.collided.get(), bus.truncated.get()), (vec![(1, 20, 1); 10], 0, 0));
    assert_eq!(lines.map(|line| line.dropped()), [10, 0, 10].map(|too_long| DroppedFrames { damaged: 0, too_long }));
}

#[test]
fn the_next_frame_of_a_sender_does_not_collide_with_the_response() {
    let bus = bus(115_200).start(2);
    let [sender, responder] = [0, 1].map(|id| &*leak(listening(bus, id)));
    executor().spawn(async move {
        loop {
            sender.receive(&mut [0; 60]).await.unwrap();
        }
    });
    executor().spawn(async move {
        loop {
            responder.receive(&mut [0; 60]).await.unwrap();
            responder.send(node_id(0), &[0; 20]).await.unwrap();
        }
    });
    // The delay until the last byte is read depends on the length.
    for len in (20..24).cycle().take(1000) {
        sender.send(node_id(1), &vec![1; len]).wait().unwrap();
    }
    assert_eq!(bus.collided.get(), 0);
}

#[test]
fn a_dropped_send_frees_the_line() {
    let bus = bus(115_200).start(2);
    let lines = [0, 1].map(|id| listening(bus, id));
    for wait in 0..30 {
        lines[0].send(node_id(1), &[1; 100]).within(ms(wait));
        assert!(!bus.transceivers[0].is_enabled.get(), "after {wait} ms");
        // The bytes that are left in the UART are lost.
        sleep(ms(20));
        let (sent, received) = join(lines[0].send(node_id(1), &[1; 9]), lines[1].receive(&mut [0; 100])).wait();
        assert!(sent.is_ok() && received.is_ok_and(|len| len == 9 || len == 100));
    }
}
