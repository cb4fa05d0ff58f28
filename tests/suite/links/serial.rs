//! The transports over one serial line, and over several ones.

use embassy_sync::pipe::Pipe;
use embedded_io_async::{ErrorKind, Read, Write};
use quoring::testing::check_transport;
use quoring::transport::serial::{Error, Lines, Serial};
use quoring_kit::uart::{Receiver, Transmitter, Wire, wire};

use crate::*;

/// Returns the transmitter of a UART. It sends on if nobody reads, and the bytes are lost.
fn uart(wire: Wire) -> impl Write {
    Transmitter(async move |bytes: &[u8]| wire.try_write(bytes).unwrap_or(bytes.len()))
}

/// Returns the bytes on the line for these frames. The driver takes only five at a time.
fn written(frames: &[&[u8]]) -> Vec<u8> {
    let (mut line, unused) = (Vec::new(), Pipe::<NoopRawMutex, 1>::new());
    let recorder = Transmitter(async |bytes: &[u8]| bytes.iter().take(5).map(|byte| line.push(*byte)).count());
    let serial = Serial::<NoopRawMutex, _, _>::new(&unused, recorder);
    frames.iter().for_each(|frame| send(&serial, 1, frame));
    drop(serial);
    line
}

/// The results of reads that a test has prepared.
type Script = RefCell<VecDeque<Result<Vec<u8>, ErrorKind>>>;

/// Returns a transport whose reader returns these results, and then nothing more.
fn scripted(script: &Script) -> Serial<NoopRawMutex, impl Read<Error = ErrorKind>, impl Write<Error = ErrorKind>> {
    let reader = Receiver(async |buffer: &mut [u8]| {
        let Some(next) = script.borrow_mut().pop_front() else { return std::future::pending().await };
        let mut bytes = next?;
        let rest = bytes.split_off(bytes.len().min(buffer.len()));
        buffer[..bytes.len()].copy_from_slice(&bytes);
        if !rest.is_empty() {
            script.borrow_mut().push_front(Ok(rest));
        }
        Ok(bytes.len())
    });
    Serial::new(reader, Transmitter(async |bytes: &[u8]| bytes.len()))
}

/// Reads these parts of a stream into buffers of `size` bytes. Returns the frames, and the counts.
fn read(parts: &[&[u8]], size: usize) -> (Vec<Vec<u8>>, DroppedFrames) {
    // An empty read would mean the end of the stream.
    let script = Script::new(parts.iter().filter(|part| !part.is_empty()).map(|part| Ok(part.to_vec())).collect());
    let line = scripted(&script);
    (receive_all(&line, size), line.dropped())
}

/// Does the same, but drops a call of `receive` after `cut` bytes. The next one has another buffer.
fn read_with_pause(bytes: &[u8], cut: usize) -> (Vec<Vec<u8>>, DroppedFrames) {
    let script = Script::default();
    let line = scripted(&script);
    let frames = [&bytes[..cut], &bytes[cut..]].map(|part| {
        script.borrow_mut().push_back(Ok(part.to_vec()));
        receive_all(&line, 20)
    });
    (frames.concat(), line.dropped())
}

#[test]
fn a_frame_has_the_documented_bytes() {
    assert_eq!(written(&[&[0x11, 0x22, 0, 0x33]]), vector("the line for 11 22 00 33").concat());
}

#[test]
fn frames_arrive_however_the_stream_is_split() {
    let sent: [&[u8]; 4] = [b"one", b"", &[0; 9], &[0, 7, 0, 0, 8]];
    let line = written(&sent);
    for (first, second) in (0..=line.len()).flat_map(|second| (0..=second).map(move |first| (first, second))) {
        let (frames, dropped) = read(&[&line[..first], &line[first..second], &line[second..]], 9);
        assert!(frames == sent && dropped == DroppedFrames::default(), "{first} {second}: {frames:?}");
    }
}

#[test]
fn frames_of_every_size_arrive_unless_they_are_longer_than_the_buffer() {
    let mut random = Random::new(1);
    for message in (0..1500).map(|len| random.message(len)) {
        assert_eq!(read(&[&written(&[&message])], message.len()).0, [message]);
    }
    let received = read(&[&written(&[&[1; 20], &[2; 21], &[3; 500], &[4; 20]])], 20);
    assert_eq!(received, (vec![vec![1; 20], vec![4; 20]], DroppedFrames { damaged: 0, too_long: 2 }));
}

#[test]
fn noise_between_frames_loses_none() {
    let mut random = Random::new(2);
    for _ in 0..300 {
        let (sent, mut line) = (Vec::from_iter((0..10).map(|len| random.message(len * 7))), Vec::new());
        for frame in &sent {
            let len = random.below(80);
            line.extend([random.bytes(len), written(&[frame])].concat());
        }
        assert_eq!(read(&[&line], 100).0, sent);
    }
}

/// Every bit is flipped once, and every sequence of bytes is removed once.
#[test]
fn damage_loses_frames_but_never_invents_one() {
    let sent: [&[u8]; 3] = [&[5, 0, 0, 5, 6], &[5, 0, 0, 5, 7], &[9, 9, 0, 1]];
    let line = written(&sent);
    let check = |parts: &[&[u8]], least: usize| {
        let (received, _) = read(&[&parts.concat()], 30);
        assert!(received.len() >= least && received.iter().all(|frame| sent.contains(&&frame[..])), "{received:?}");
    };
    for at in 0..line.len() {
        (0..8).for_each(|bit| check(&[&line[..at], &[line[at] ^ 1 << bit], &line[at + 1..]], 2));
        (at + 1..=line.len()).for_each(|end| check(&[&line[..at], &line[end..]], 0));
    }
}

#[test]
fn a_dropped_send_costs_only_its_own_frame() {
    for space in 1..40 {
        let pipe = wire::<64>();
        assert_eq!(pipe.try_write(&vec![0; 64 - space]), Ok(64 - space));
        let [sender, receiver] = [pipe; 2].map(|pipe| Serial::<NoopRawMutex, _, _>::new(pipe, pipe));
        assert!(poll_once(sender.send(node_id(1), &[7; 60])).is_pending() && receive(&receiver, 60).is_none());
        send(&sender, 1, b"next");
        assert_eq!(receive_all(&receiver, 60), [b"next"]);
    }
}

#[test]
fn a_dropped_receive_loses_one_frame_at_most() {
    let bytes = written(&[b"first", b"second"]);
    for (received, dropped) in (1..bytes.len()).map(|cut| read_with_pause(&bytes, cut)) {
        assert_eq!(received.len() as u32 + dropped.damaged, 2, "{received:?}");
        assert!(received.iter().all(|frame| frame == b"first" || frame == b"second"));
    }
}

/// The checksum of these bytes is that of an empty frame. If a receiver begins after them, the rest
/// looks like a valid frame.
#[test]
fn the_end_of_a_frame_is_not_received_as_a_frame() {
    let head = [0x01, 0xF8, 0xB4, 0x43, 0x94, 0];
    assert_eq!(quoring::store::DEFAULT_CRC32C(0, &head), 0);
    let bytes = written(&[&[&head[..], b"inner"].concat()]);
    (2..bytes.len() - 1).for_each(|cut| assert!(read_with_pause(&bytes, cut).0.is_empty(), "{cut}"));
}

#[test]
fn one_failed_read_costs_a_frame_and_two_in_a_row_are_an_error() {
    let (bytes, failed) = (written(&[b"first"]), || Err(ErrorKind::Other));
    let (head, rest) = bytes.split_at(4);
    let script = Script::new([Ok(head.into()), failed(), Ok(rest.into()), Ok(written(&[b"second"]))].into());
    let line = scripted(&script);
    assert_eq!(receive_all(&line, 10), [b"second"]);
    assert_eq!(line.dropped(), DroppedFrames { damaged: 1, too_long: 0 });

    script.replace([failed(), failed(), failed(), Ok(bytes.clone()), Ok(vec![]), Ok(bytes)].into());
    let error = || Err(Error::Read(ErrorKind::Other));
    let results = [(); 5].map(|()| ready(line.receive(&mut [0; 10])).unwrap());
    assert_eq!(results, [error(), error(), Ok(5), Err(Error::Closed), Ok(5)]);
}

/// Bytes are lost and changed. A switch reads the receiver of a frame from its byte 7.
#[test]
fn three_nodes_agree_over_noisy_lines_to_a_switch() {
    for one_of in [300, 1_000_000_000] {
        reset_time();
        let end = |from: Wire<64>, to: Wire<64>, seed: usize| {
            let mut random = Random::new(seed as u64);
            let noisy = Transmitter(async move |bytes: &[u8]| match random.below(2 * one_of) {
                0 => 1,
                1 => to.write(&[random.below(256) as u8]).await,
                _ => to.write(&bytes[..1]).await,
            });
            Serial::<NoopRawMutex, _, _>::new(from, noisy)
        };
        let wires = [(); 3].map(|()| (wire(), wire()));
        let ports = &*leak([0, 1, 2].map(|id| end(wires[id].0, wires[id].1, id + 11)));
        for port in ports {
            executor().spawn(async move {
                let mut frame = [0; 256];
                while let Ok(len) = port.receive(&mut frame).await {
                    if let Some(out) = ports.get(usize::from(frame[7])).filter(|_| len > 7) {
                        out.send(node_id(frame[7].into()), &frame[..len]).await.unwrap();
                    }
                }
            });
        }
        elect_and_commit::<0>([0, 1, 2].map(|id| Boxed::new(end(wires[id].1, wires[id].0, id + 1))));
        assert!(one_of > 300 || ports.iter().map(|port| port.dropped().damaged).sum::<u32>() > 10);
    }
}

fn check_contract(ends: [impl Transport + 'static; 2]) {
    let [first, second] = ends.map(Boxed::new);
    check_transport([(node_id(0), first), (node_id(1), second)], 256, &clock()).wait();
}

#[test]
fn serial_lines_follow_the_contract_of_a_transport() {
    let (there, back, (_, [first, second, _])) = (wire(), wire(), triangle());
    check_contract([(back, there), (there, back)].map(|(from, to)| Serial::<NoopRawMutex, _, _>::new(from, uart(to))));
    check_contract([first, second]);
}

#[test]
#[should_panic = "rule 4"]
fn a_line_that_makes_its_writer_wait_violates_the_contract() {
    let (there, back) = (wire::<2048>(), wire());
    check_contract([Serial::<NoopRawMutex, _, _>::new(back, there), Serial::new(there, back)]);
}

type TwoLines<R, W> = Lines<NoopRawMutex, R, W, 2, 256>;

/// Returns the wires between three nodes by sender and receiver, and their transports.
fn triangle() -> ([[Wire; 3]; 3], [TwoLines<Wire, impl Write>; 3]) {
    let wires = [[(); 3]; 3].map(|from| from.map(|()| wire()));
    let line = |own: usize, peer: usize| (node_id(peer), wires[peer][own], uart(wires[own][peer]));
    (wires, [0, 1, 2].map(|own| Lines::new([line(own, (own + 1) % 3), line(own, (own + 2) % 3)])))
}

#[test]
fn three_boards_that_are_wired_to_each_other_are_a_cluster() {
    elect_and_commit::<0>(triangle().1.map(Boxed::new));
}

#[test]
fn a_frame_that_is_half_received_survives_a_frame_on_another_line() {
    let ((wires, [node, ..]), long) = (triangle(), written(&[&[7; 200]]));
    let arrive = |from: usize, bytes| {
        wires[from][0].write_all(bytes).wait();
        receive(&node, 256)
    };
    let short = written(&[&[8; 20]]);
    let frames = [arrive(1, &long[..100]), arrive(2, &short), arrive(1, &long[100..])];
    assert_eq!(frames, [None, Some(vec![8; 20]), Some(vec![7; 200])]);
    assert_eq!(node.dropped(node_id(1)), Some(DroppedFrames::default()));
}

#[test]
fn a_busy_line_does_not_starve_the_others() {
    let (_, nodes) = triangle();
    [1, 2].repeat(10).into_iter().for_each(|peer| send(&nodes[peer], 0, &[peer as u8; 20]));
    assert_eq!(receive_all(&nodes[0], 256), [[1; 20], [2; 20]].repeat(10));
}

#[test]
fn a_line_that_fails_does_not_disturb_the_others() {
    let wire = wire();
    let line = |id, works: bool| {
        let read =
            async move |buffer: &mut [u8]| if works { Ok(wire.read(buffer).await) } else { Err(ErrorKind::Other) };
        (node_id(id), Receiver(read), uart(wire))
    };
    let [half, none] = [true, false].map(|works| TwoLines::new([line(1, false), line(2, works)]));
    assert_eq!(receive(&half, 256), None);
    send(&half, 2, b"echo");
    assert_eq!(receive_all(&half, 256), [b"echo"]);
    assert!(matches!(half.send(node_id(3), b"").wait(), Err(Error::UnknownPeer(peer)) if peer == node_id(3)));
    assert!(matches!(ready(none.receive(&mut [0; 256])), Some(Err(Error::AllFailed))));
}

/// Returns the frames that a node receives from these bytes on one of its lines, and the counts.
fn read_on_lines(bytes: &[u8], size: usize) -> (Vec<Vec<u8>>, DroppedFrames) {
    let (wires, [node, ..]) = triangle();
    wires[1][0].write_all(bytes).wait();
    (receive_all(&node, size), node.dropped(node_id(1)).expect("a line"))
}

#[test]
fn one_delimiter_between_two_frames_is_enough_on_each_line() {
    let bytes = [&written(&[b"first"])[..], &written(&[b"second"])[1..]].concat();
    assert_eq!(read_on_lines(&bytes, 256), (vec![b"first".into(), b"second".into()], DroppedFrames::default()));
}

#[test]
fn a_damaged_frame_is_counted_for_its_line_and_costs_no_other() {
    let mut bytes = written(&[b"first", b"second"]);
    bytes[3] ^= 1;
    assert_eq!(read_on_lines(&bytes, 256), (vec![b"second".into()], DroppedFrames { damaged: 1, too_long: 0 }));
}

#[test]
fn a_frame_from_one_of_several_lines_is_cut_to_the_buffer() {
    assert_eq!(read_on_lines(&written(&[b"a long frame"]), 6).0, [b"a long"]);
}

#[test]
fn frames_that_wait_on_several_lines_arrive_once_and_in_order() {
    let (_, nodes) = triangle();
    for number in 0..10 {
        [1, 2].into_iter().for_each(|peer| send(&nodes[peer], 0, &[peer as u8, number]));
    }
    let mut received = receive_all(&nodes[0], 256);
    received.sort_by_key(|frame| frame[0]);
    assert_eq!(received, Vec::from_iter((1..=2).flat_map(|peer| (0..10).map(move |number| [peer, number]))));
}

#[test]
fn all_lines_use_the_function_for_checksums_that_they_are_given() {
    let (_, [node, first, second]) = triangle();
    let node = node.with_crc(|sum, bytes| quoring::store::DEFAULT_CRC32C(sum, bytes) ^ 1);
    send(&first, 0, b"with the usual checksum");
    send(&second, 0, b"with the usual checksum");
    assert_eq!(receive(&node, 256), None);
}

/// A host gets the packets of 64 bytes only when a shorter one follows them.
#[test]
fn no_frame_ends_with_a_full_packet_of_usb() {
    for len in 0..1100 {
        let frame = vec![7; len];
        let line = written(&[&frame]);
        assert!(!line.len().is_multiple_of(64), "{len} bytes");
        assert_eq!(read(&[&line], len), (vec![frame], DroppedFrames::default()));
    }
}
