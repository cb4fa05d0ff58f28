//! The serial line of a micro:bit, which connects it to a switch and to its client.
//!
//! The frames on a line are those of `drivers/LINKS.md`: between zeros, with a checksum, in COBS
//! encoding. Bytes 6 and 7 are the sender and the receiver. The client has an address as well, and
//! its frames have no faults. `tests/firmware/microbit/src/line.rs` describes them.

use std::{io, thread};

use crate::*;

/// The address of the client.
const CLIENT: u8 = 0xFF;

/// The time after which a silent client sends an empty frame.
///
/// QEMU does not raise the interrupt of the chip for a sent byte that had to wait because the
/// socket was full. The board then sends nothing until it receives a byte.
const SILENCE: Duration = Duration::from_millis(100);

/// Plugs the cable of a board into the port with the number of its node. Returns its client line.
pub(crate) fn plug(switch: &Switch, node: u8, cable: UnixStream) -> Result<Line> {
    let (line, client) = UnixStream::pair()?;
    client.set_read_timeout(Some(SILENCE))?;
    // Two threads write to the cable. A socket does not split a write as small as a frame.
    let (mut for_nodes, for_client) = (cable.try_clone()?, cable.try_clone()?);
    switch.attach(node.into(), move |bytes| for_nodes.write_all(bytes));
    let (switch, requests) = (switch.clone(), client.try_clone()?);
    thread::spawn(move || send_requests(requests, node, for_client));
    thread::spawn(move || route(cable, node, &switch, client));
    Line::new(line)
}

/// Sends the text of the client to the board, until one of them ends.
fn send_requests(mut client: UnixStream, node: u8, mut cable: UnixStream) -> io::Result<()> {
    let mut text = [0; 56];
    loop {
        match client.read(&mut text) {
            Ok(0) => return Ok(()),
            Ok(len) => cable.write_all(&encode(&[&[0, 0, 0, 0, 0, 0, CLIENT, node], &text[..len]].concat()))?,
            Err(_) => cable.write_all(&[0])?,
        }
    }
}

/// Passes the frames of a board on, until it ends.
fn route(cable: UnixStream, node: u8, switch: &Switch, mut client: UnixStream) -> io::Result<()> {
    for frame in BufReader::new(cable).split(0).map_while(io::Result::ok).filter_map(|bytes| decode(&bytes)) {
        let [_, _, _, _, _, _, from, to, ref text @ ..] = frame[..] else { continue };
        if to == CLIENT {
            client.write_all(text)?;
        } else if from == node {
            switch.forward(from.into(), to.into(), encode(&frame));
        }
    }
    client.shutdown(std::net::Shutdown::Both)
}

/// Encodes a frame with its CRC-32C in COBS, between two zeros.
fn encode(frame: &[u8]) -> Vec<u8> {
    [vec![0], cobs::encode_vec(&[frame, &crc32c::crc32c(frame).to_le_bytes()].concat()), vec![0]].concat()
}

/// Decodes the bytes between two zeros. Returns `None` if they are no frame, as after a reset.
fn decode(bytes: &[u8]) -> Option<Vec<u8>> {
    let whole = cobs::decode_vec(bytes).ok()?;
    let (frame, sum) = whole.split_last_chunk()?;
    (crc32c::crc32c(frame) == u32::from_le_bytes(*sum)).then(|| frame.to_vec())
}
