//! A switch between boards, with faults. It never waits for a board: frames are queued, and lost
//! if the queue is full.
//!
//! An Ethernet cable has the protocol of QEMU's option `-netdev stream`: each frame follows its
//! length in 4 bytes, big-endian. The last byte of an address is the number of the port, and
//! broadcasts go to all other ports.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::*;

/// The largest number of frames that wait for a board.
const QUEUE: usize = 256;

/// The EtherType of the Address Resolution Protocol.
const ARP: [u8; 2] = [0x08, 0x06];

/// The faults of a switch, as probabilities per 1000 frames.
#[derive(Clone, Copy, Default, Debug)]
pub struct Faults {
    pub lost: u32,
    pub duplicated: u32,
    /// Frames that arrive with one to three flipped bits.
    pub corrupted: u32,
    /// Frames that the next one overtakes.
    pub reordered: u32,
    /// Frames whose end is missing.
    pub truncated: u32,
    /// Frames with up to 20 random bytes before them.
    pub noisy: u32,
    /// The largest delay. It does not change the order of frames.
    pub delay: Duration,
}

/// A switch. Its threads end with the boards.
#[derive(Clone, Debug)]
pub struct Switch(Arc<Mutex<State>>);

#[derive(Default, Debug)]
struct State {
    /// The queue of each port: frames with their times of delivery.
    ports: BTreeMap<usize, SyncSender<(Instant, Vec<u8>)>>,
    /// For each port, the frame that waits to be overtaken.
    held: BTreeMap<usize, Vec<u8>>,
    /// The senders and receivers that are not connected.
    cut: BTreeSet<(usize, usize)>,
    faults: Faults,
    /// How often each fault has occurred, in the order of [`Faults::rates`].
    counts: [u64; 6],
    rng: Rng,
}

impl Faults {
    const fn rates(&self) -> [u32; 6] {
        [self.lost, self.duplicated, self.corrupted, self.reordered, self.truncated, self.noisy]
    }
}

impl Switch {
    /// Creates a switch. `seed` determines the random faults. There are none at first.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State { rng: Rng::with_seed(seed), ..State::default() })))
    }

    /// Plugs the Ethernet cable of a board into a port, in the place of any other one.
    pub fn plug(&self, port: usize, cable: &UnixStream) -> Result<()> {
        let (switch, received, cable) = (self.clone(), frames(cable)?, cable.try_clone()?);
        self.attach(port, move |frame| write_frame(&cable, frame));
        std::thread::spawn(move || received.for_each(|frame| switch.send(port, &frame)));
        Ok(())
    }

    /// Passes the frames for a port to `write` from now on, until that fails.
    pub(crate) fn attach(&self, port: usize, mut write: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static) {
        let (queue, queued) = sync_channel(QUEUE);
        self.state().ports.insert(port, queue);
        std::thread::spawn(move || {
            queued.iter().try_for_each(|(due, frame)| {
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                write(&frame)
            })
        });
    }

    /// Forwards an Ethernet frame that has arrived at a port.
    pub fn send(&self, from: usize, frame: &[u8]) {
        let &[first, _, _, _, _, last, ..] = frame else { return };
        let ports = if first & 1 == 1 { self.state().ports.keys().copied().collect() } else { vec![last.into()] };
        ports.into_iter().for_each(|to| self.forward(from, to, frame.to_vec()));
    }

    pub(crate) fn forward(&self, from: usize, to: usize, frame: Vec<u8>) {
        let mut state = self.state();
        if to != from && state.ports.contains_key(&to) && !state.cut.contains(&(from, to)) {
            state.deliver(to, frame);
        }
    }

    pub fn set_faults(&self, faults: Faults) {
        self.state().faults = faults;
    }

    /// Drops all frames from port `from` to port `to` from now on.
    pub fn cut(&self, from: usize, to: usize) {
        self.state().cut.insert((from, to));
    }

    /// Cuts the ports of a group off from the others, and ends all other cuts.
    pub fn isolate(&self, group: &[usize]) {
        let mut state = self.state();
        let pairs = state.ports.keys().flat_map(|&from| state.ports.keys().map(move |&to| (from, to)));
        state.cut = pairs.filter(|(from, to)| group.contains(from) != group.contains(to)).collect();
    }

    /// Connects all ports again and ends the faults. Delayed frames still arrive.
    pub fn heal(&self) {
        self.isolate(&[]);
        self.set_faults(Faults::default());
    }

    /// Returns how often the rarest of the current faults has occurred.
    pub fn rarest_fault(&self) -> u64 {
        let State { counts, faults, .. } = *self.state();
        counts.into_iter().zip(faults.rates()).filter(|(_, rate)| *rate > 0).min().unwrap_or_default().0
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no thread of the switch panics")
    }
}

impl State {
    /// Applies random faults to a frame, and queues it.
    fn deliver(&mut self, to: usize, mut frame: Vec<u8>) {
        let Self { ports, held, faults, counts, rng, .. } = self;
        let drawn = faults.rates().map(|rate| rng.u32(..1000) < rate);
        counts.iter_mut().zip(drawn).for_each(|(count, occurs)| *count += u64::from(occurs));
        let [false, is_duplicated, is_corrupted, is_reordered, is_truncated, is_noisy] = drawn else { return };
        // Only the checksum of Ethernet protects an ARP packet, and the emulated chip has none. A
        // real one drops the frame, but here a board would use a wrong address for a minute.
        if is_corrupted && frame.get(12..14) == Some(&ARP) {
            return;
        }
        let copy = is_duplicated.then(|| frame.clone());
        for _ in 0..if is_corrupted { rng.usize(1..=3) } else { 0 } {
            let byte = rng.usize(..frame.len());
            frame[byte] ^= 1 << rng.u32(..8);
        }
        if is_truncated {
            frame.truncate(rng.usize(..frame.len()));
        }
        if is_noisy {
            frame.splice(0..0, (0..rng.usize(1..=20)).map(|_| rng.u8(..)));
        }
        let frames = if is_reordered { [held.insert(to, frame), None] } else { [Some(frame), held.remove(&to)] };
        for frame in frames.into_iter().chain([copy]).flatten() {
            let _ = ports[&to].try_send((Instant::now() + faults.delay.mul_f64(rng.f64()), frame));
        }
    }
}

/// Returns the frames that a board sends, until it ends.
pub fn frames(cable: &UnixStream) -> Result<impl Iterator<Item = Vec<u8>> + use<>> {
    let mut cable = BufReader::new(cable.try_clone()?);
    Ok(std::iter::from_fn(move || {
        let mut length = [0; 4];
        cable.read_exact(&mut length).ok()?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        cable.read_exact(&mut frame).ok().map(|()| frame)
    }))
}

pub fn write_frame(mut cable: impl Write, frame: &[u8]) -> io::Result<()> {
    cable.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 100 frames through a switch with these faults, and returns the numbers that arrive.
    fn arrived(faults: Faults) -> Vec<u8> {
        let (switch, (cable, board)) = (Switch::new(1), UnixStream::pair().unwrap());
        let frame = |number| vec![2, 0, 0, 0, 0, 1, number];
        switch.plug(1, &cable).unwrap();
        switch.set_faults(faults);
        (0..100).for_each(|number| switch.send(0, &frame(number)));
        switch.heal();
        switch.send(0, b"\xFF\xFF\xFF\xFF\xFF\xFF the end");
        frames(&board).unwrap().take_while(|frame| frame.len() == 7).map(|frame| frame[6]).collect()
    }

    #[test]
    fn each_fault_has_its_effect() {
        let (none, all) = (Faults::default(), Vec::from_iter(0..100));
        assert_eq!(arrived(Faults { delay: Duration::from_millis(5), ..none }), all);
        assert!(arrived(Faults { lost: 200, ..none }).len() < 95);
        assert!(arrived(Faults { duplicated: 200, ..none }).len() > 105);
        assert_ne!(arrived(Faults { corrupted: 200, ..none }), all);
        assert!(!arrived(Faults { reordered: 200, ..none }).is_sorted());
    }
}
