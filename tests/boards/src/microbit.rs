//! Emulated micro:bits: Cortex-M0, 16 KiB of RAM, internal flash and one serial line.
//!
//! The flash is in the memory of QEMU. It survives a [reset](MicrobitCluster::reset), but not the
//! end of QEMU.

use crate::*;

/// The address at which the image reads the number of its node, the set of voters and the number of
/// the witness, one word each: the last page of the flash.
const IDENTITY: u32 = 0x3_FC00;

/// The address of the term of the last vote of a witness.
const VOTED_TERM: u64 = 0x3_DC08;

pub const RAM_SIZE: u64 = 16 * 1024;

/// The board that is the witness, if there is one. It has no log and no client.
pub const WITNESS: usize = 2;

/// The firmware of all nodes, unless the run is long: the search for panics needs the same image.
/// Like the others, it paints its stack at the start, so that tests can measure it.
pub const SHARED: Firmware = Firmware::MICROBIT.with("paint-stack,witness").unmerged();

/// Three micro:bits and one client, which sends one request at a time. Each method fails if the
/// answers contradict each other, or if a wait takes too long. Dropping the cluster cuts the power
/// of all boards.
#[derive(Debug)]
pub struct MicrobitCluster {
    pub switch: Switch,
    boards: Vec<Microbit>,
    /// The image of the witness, if there is one.
    witness: Option<PathBuf>,
    history: History,
}

#[derive(Debug)]
struct Microbit {
    qemu: Qemu,
    /// The line to the client. A witness does not use it.
    line: Line,
    is_witness: bool,
    /// Whether its client has not heard yet that it has started.
    is_starting: bool,
    /// Whether the client and the other boards cannot reach it.
    is_lost: bool,
    _identity: NamedTempFile,
}

/// A way to lose a board for a while.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// The board stands still, and then continues as if nothing had happened.
    Stopped,
    Off,
    Disconnected,
}

impl MicrobitCluster {
    /// Starts three nodes on erased flash, and waits until all may vote.
    pub fn start(seed: u64) -> Result<Self> {
        Self::start_with("paint-stack", None, seed)
    }

    /// Starts two nodes and a witness in the same way, and waits until the witness votes.
    pub fn with_witness(seed: u64) -> Result<Self> {
        let witness = Firmware::WITNESS.with("paint-stack").for_test()?;
        let mut cluster = Self::start_with("paint-stack,witness", Some(witness), seed)?;
        cluster.wait_for_redundancy()?;
        Ok(cluster)
    }

    fn start_with(features: &'static str, witness: Option<PathBuf>, seed: u64) -> Result<Self> {
        let firmware = if setup::is_long() { Firmware::MICROBIT.with(features) } else { SHARED };
        let image = firmware.for_test()?;
        let image = |node| witness.as_ref().filter(|_| node == WITNESS).unwrap_or(&image);
        let switch = Switch::new(seed);
        let start = |node| Microbit::start(image(node), node, witness.as_ref().map(|_| WITNESS), &switch);
        let boards = (0..3).map(start).collect::<Result<_>>()?;
        let mut cluster = Self { switch, boards, witness, history: History::default() };
        cluster.wait_for_boards()?;
        // A new voter must first hear all others.
        cluster.until("all may vote", |statuses| statuses.iter().all(|status| !status.is_recovering).then_some(()))?;
        Ok(cluster)
    }

    /// Resets boards at the same time, so that they lose their RAM, and waits until they have
    /// started again.
    pub fn reset(&mut self, nodes: &[usize]) -> Result<()> {
        nodes.iter().try_for_each(|&node| self.restart(node))?;
        self.wait_for_boards()
    }

    fn restart(&mut self, node: usize) -> Result<()> {
        self.history.restart(node as u8);
        self.boards[node].is_starting = true;
        self.boards[node].qemu.order("system_reset")
    }

    /// Loses a board until it is [restored](Self::restore).
    pub fn lose(&mut self, node: usize, loss: Loss) -> Result<()> {
        self.set_lost(node, true);
        match loss {
            Loss::Stopped => self.boards[node].qemu.order("stop"),
            Loss::Off => self.boards[node].qemu.order("stop").and_then(|()| self.restart(node)),
            Loss::Disconnected => Ok(()),
        }
    }

    /// Brings back a board, and waits until it has started if it was off.
    pub fn restore(&mut self, node: usize) -> Result<()> {
        self.boards[node].qemu.order("cont")?;
        self.set_lost(node, false);
        self.wait_for_boards()
    }

    fn set_lost(&mut self, node: usize, is_lost: bool) {
        self.boards[node].is_lost = is_lost;
        self.switch.isolate(&Vec::from_iter((0..3).filter(|&node| self.boards[node].is_lost)));
    }

    /// Puts a new board with erased flash in the place of the witness.
    pub fn replace_witness(&mut self) -> Result<()> {
        let image = self.witness.as_ref().context("no witness")?;
        self.boards[WITNESS] = Microbit::start(image, WITNESS, Some(WITNESS), &self.switch)?;
        Ok(())
    }

    /// Waits until the cluster survives the loss of any board: the witness is not blank, and both
    /// nodes have the same entries and have elected a leader without it.
    pub fn wait_for_redundancy(&mut self) -> Result<()> {
        wait::until("there is a leader without the vote of the witness", || {
            let term = self.agree()?;
            // Erased flash reads as the highest term.
            let voted = self.boards[WITNESS].qemu.memory(VOTED_TERM, 4)?;
            Ok((u64::from(u32::from_le_bytes(voted[..].try_into()?)) < term).then_some(()))
        })
    }

    /// Waits until a running board is the leader and has a follower, and returns it.
    pub fn leader(&mut self) -> Result<usize> {
        self.until("there is a leader", |statuses| {
            let leader = statuses.iter().filter(|status| status.is_leader()).max_by_key(|status| status.term)?;
            let follows =
                |other: &Status| !other.is_leader() && (other.term, other.leader) == (leader.term, Some(leader.node));
            // With a witness, a node may lead alone.
            (statuses.len() == 1 || statuses.iter().any(follows)).then_some(leader.node.into())
        })
    }

    /// Waits until all running boards have applied the same entries, and returns their term.
    pub fn agree(&mut self) -> Result<u64> {
        self.until("boards agree", |statuses| Status::agree(statuses).then(|| statuses[0].term))
    }

    /// Asks the running boards for their statuses until `find` returns a value.
    pub fn until<T>(&mut self, what: &str, find: impl Fn(&[Status]) -> Option<T>) -> Result<T> {
        let mut statuses = Vec::new();
        let found = wait::until(what, || {
            let running = self.boards.iter_mut().filter(|board| board.answers());
            statuses = running.map(|board| board.line.status(&mut self.history)).collect::<Result<_>>()?;
            Ok(find(&statuses))
        });
        found.with_context(|| format!("{statuses:?}"))
    }

    /// Writes a new value to each of these registers, and repeats that until it is acknowledged.
    pub fn put(&mut self, keys: impl IntoIterator<Item = u8>) -> Result<()> {
        let mut leader = self.leader()?;
        for key in keys {
            wait::until("a write is acknowledged", || {
                if self.try_put(leader, key)? {
                    return Ok(Some(()));
                }
                leader = self.leader()?;
                Ok(None)
            })?;
        }
        Ok(())
    }

    /// Writes a new value to a register through this board. Returns whether it was acknowledged.
    pub fn try_put(&mut self, node: usize, key: u8) -> Result<bool> {
        self.boards[node].line.put(key, &mut self.history)
    }

    /// Reads each register from each running board, when they agree.
    pub fn read_back(&mut self) -> Result<()> {
        self.agree()?;
        for Microbit { line, .. } in self.boards.iter_mut().filter(|board| board.answers()) {
            (0..REGISTERS).try_for_each(|key| line.read_back(key, &mut self.history))?;
        }
        Ok(())
    }

    /// Reads a register from a board. Returns whether it answered with a value.
    pub fn try_get(&mut self, node: usize, key: u8) -> Result<bool> {
        self.boards[node].line.get(key, &mut self.history)
    }

    pub fn line(&mut self, node: usize) -> &mut Line {
        &mut self.boards[node].line
    }

    /// Returns how many bytes of a board's RAM were never used.
    pub fn unused_memory(&mut self, node: usize) -> Result<u64> {
        unused_memory(&mut self.boards[node].qemu)
    }

    fn wait_for_boards(&mut self) -> Result<()> {
        for (board, node) in self.boards.iter_mut().zip(0..).filter(|(board, _)| board.answers() && board.is_starting) {
            // If QEMU has ended, its own message explains more.
            board.line.ready(node).or_else(|error| board.qemu.alive().and(Err(error)))?;
            board.is_starting = false;
        }
        Ok(())
    }
}

impl Microbit {
    /// Starts a board on erased flash.
    fn start(image: &Path, node: usize, witness: Option<usize>, switch: &Switch) -> Result<Self> {
        let (identity, socket) = (NamedTempFile::new()?, Socket::new()?);
        let words = [node as u32, 0b111, witness.map_or(u32::MAX, |witness| witness as u32)];
        fs::write(&identity, words.map(u32::to_le_bytes).concat())?;
        let loader = format!("-device loader,addr={IDENTITY:#x},force-raw=on,file={}", identity.path().display());
        let devices = ["-M microbit", "-serial chardev:line", &socket.chardev("line"), &loader];
        let mut qemu = Qemu::start(QEMU_ARM, image, &devices, &[])?;
        let (line, is_witness) = (serial::plug(switch, node as u8, qemu.accept(&socket)?)?, witness == Some(node));
        Ok(Self { qemu, line, is_witness, is_starting: true, is_lost: false, _identity: identity })
    }

    /// Returns whether it has a client that can be reached.
    const fn answers(&self) -> bool {
        !self.is_lost && !self.is_witness
    }
}

/// Returns how many bytes of a micro:bit's RAM were not used since its stack was painted. They
/// still have that pattern. Statics lie below the stack.
pub(crate) fn unused_memory(qemu: &mut Qemu) -> Result<u64> {
    let memory = qemu.memory(0x2000_0000, RAM_SIZE)?;
    Ok(memory.as_chunks().0.split(|word| *word != [0xCC; 4]).map(<[_]>::len).max().unwrap_or_default() as u64 * 4)
}
