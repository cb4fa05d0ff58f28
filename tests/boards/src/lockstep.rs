//! Three boards with the C example `relays`, whose clocks advance together in steps.
//!
//! QEMU derives a board's time from its instructions, and `c/lockstep.c` stops the clock between
//! two steps, while this module carries the bytes of the UARTs. So the speed of the host has no
//! effect on what the boards do.

use crate::*;

pub const BOARDS: usize = 3;

/// The boards' time in a step.
const STEP: Duration = Duration::from_millis(5);
/// The most bytes that a UART receives in a step, so that one byte can count those of all three.
const BYTES_PER_STEP: usize = 80;
/// The LED that is on while a board drives the relays. The lower ones are the relays.
const DRIVING: u8 = 1 << 4;

// The UARTs that the example uses.
const CONSOLE: usize = 0;
const TO_NEXT: usize = 1;
const TO_PREVIOUS: usize = 2;
const UARTS: usize = 3;

/// The boards, and the cables between them.
#[derive(Debug)]
pub struct Rack {
    /// `None` for a board without power.
    boards: [Option<SteppedBoard>; BOARDS],
    image: PathBuf,
    pub flashes: [Flash; BOARDS],
    random: Rng,
    now: Duration,
    /// The board whose two cables are unplugged.
    pub unplugged: Option<usize>,
}

#[derive(Debug)]
struct SteppedBoard {
    _qemu: Qemu,
    _folder: TempDir,
    uarts: Vec<Uart>,
    /// One more UART, on which the steps begin and end.
    test: UnixStream,
    /// The LEDs that were on in the last step.
    leds: u8,
    /// The lowest bits of the milliseconds that its clock should show.
    clock: u8,
    console: String,
}

#[derive(Debug)]
struct Uart {
    arriving: VecDeque<u8>,
    input: File,
    /// A plain file. A socket would fill up, and hold up the board for as long as the host likes.
    output: File,
}

impl Rack {
    /// Starts all boards with blank flash. `seed` determines their random numbers.
    pub fn start(image: PathBuf, seed: u64) -> Result<Self> {
        let (flashes, random) = ([Flash::zeroed()?, Flash::zeroed()?, Flash::zeroed()?], Rng::with_seed(seed));
        let mut rack =
            Self { boards: [const { None }; BOARDS], image, flashes, random, now: Duration::ZERO, unplugged: None };
        (0..BOARDS).try_for_each(|id| rack.power_on(id))?;
        Ok(rack)
    }

    pub fn power_on(&mut self, id: usize) -> Result<()> {
        let identity = [id as u64, self.random.u64(..), 0xC41B + id as u64];
        self.boards[id] = Some(SteppedBoard::start(&self.image, &self.flashes[id], &identity)?);
        Ok(())
    }

    pub fn power_off(&mut self, id: usize) {
        self.boards[id] = None;
    }

    /// Presses the button of a relay.
    pub fn press(&mut self, id: usize, relay: u8) {
        self.deliver(id, CONSOLE, &[b'0' + relay]);
    }

    /// Returns the board that drove the relays in the last step, and those that were on.
    pub fn output(&self) -> Option<(usize, u8)> {
        self.outputs().next()
    }

    /// Returns what a board has logged since its start; nothing if it has no power.
    pub fn console(&self, id: usize) -> &str {
        self.boards[id].as_ref().map_or("", |board| &board.console)
    }

    /// Runs until `condition` holds, and returns how much of the boards' time that took.
    pub fn run_until(&mut self, what: &str, limit: Duration, condition: impl Fn(&Self) -> bool) -> Result<Duration> {
        let start = self.now;
        while !condition(self) {
            let consoles = |rack: &Self| [0, 1, 2].map(|id| format!("board {id}:\n{}", rack.console(id))).concat();
            ensure!(self.now - start < limit, "not within {limit:?}: {what}\n{}", consoles(self));
            self.step().with_context(|| format!("at {:?}, before {what}\n{}", self.now, consoles(self)))?;
        }
        Ok(self.now - start)
    }

    fn outputs(&self) -> impl Iterator<Item = (usize, u8)> {
        let leds = self.boards.iter().map(|board| board.as_ref().map_or(0, |board| board.leds));
        leds.enumerate().filter(|(_, leds)| *leds != 0).map(|(id, leds)| (id, leds & !DRIVING))
    }

    fn step(&mut self) -> Result<()> {
        self.boards.iter_mut().flatten().try_for_each(SteppedBoard::begin_step)?;
        for id in 0..BOARDS {
            let Some(board) = &mut self.boards[id] else { continue };
            board.end_step()?;
            let cables = [
                (board.uarts[TO_NEXT].sent()?, (id + 1) % BOARDS, TO_PREVIOUS),
                (board.uarts[TO_PREVIOUS].sent()?, (id + BOARDS - 1) % BOARDS, TO_NEXT),
            ];
            for (bytes, other, uart) in cables {
                if ![Some(id), Some(other)].contains(&self.unplugged) {
                    self.deliver(other, uart, &bytes);
                }
            }
        }
        self.now += STEP;
        ensure!(self.outputs().count() <= 1, "two boards drive the relays");
        Ok(())
    }

    fn deliver(&mut self, id: usize, uart: usize, bytes: &[u8]) {
        if let Some(board) = &mut self.boards[id] {
            board.uarts[uart].arriving.extend(bytes);
        }
    }
}

impl SteppedBoard {
    /// Starts QEMU, and waits for the end of the first step.
    fn start(image: &Path, flash: &Flash, identity: &[u64]) -> Result<Self> {
        let (folder, socket, mut uarts) = (tempfile::tempdir()?, Socket::new()?, Vec::new());
        let mut options = [&flash.machine()[..], &c::load(identity)].concat();
        for name in (0..UARTS).map(|uart| format!("uart{uart}")) {
            let path = folder.path().join(&name);
            uarts.push(Uart::create(&path)?);
            options.push(format!("-chardev pipe,id={name},path={}", path.display()));
            options.push(format!("-serial chardev:{name}"));
        }
        options.extend([socket.chardev("test"), "-serial chardev:test".into()]);
        // An instruction takes 64 ns, which is 1.6 cycles of the board.
        let mut qemu = Qemu::start(QEMU_ARM, image, &["-icount shift=6,sleep=off"], &options)?;
        let test = qemu.accept(&socket)?;
        test.set_read_timeout(Some(TIMEOUT))?;
        let mut board = Self { _qemu: qemu, _folder: folder, uarts, test, leds: 0, clock: 0, console: String::new() };
        board.end_step()?;
        Ok(board)
    }

    fn begin_step(&mut self) -> Result<()> {
        let count = self.uarts.iter_mut().map(Uart::feed).sum::<Result<usize>>()?;
        Ok(self.test.write_all(&[u8::try_from(count)?])?)
    }

    fn end_step(&mut self) -> Result<()> {
        let mut report = [0; 2];
        self.test.read_exact(&mut report).context("a board does not end its step")?;
        self.leds = report[0];
        self.clock = self.clock.wrapping_add(STEP.as_millis() as u8);
        ensure!(report[1] == self.clock, "the clock of a board is out of step");
        let logged = String::from_utf8(self.uarts[CONSOLE].sent()?)?;
        self.console += &logged;
        ensure!(logged.is_empty() || !self.console.contains("flash: "), "a board misuses its flash");
        Ok(())
    }
}

impl Uart {
    /// Creates the two files that QEMU opens for `path`.
    fn create(path: &Path) -> Result<Self> {
        let (input, output) = (path.with_extension("in"), path.with_extension("out"));
        ensure!(Command::new("mkfifo").arg(&input).status()?.success(), "cannot create a pipe");
        File::create(&output)?;
        // Only for writing, it would not open before QEMU has started.
        let input = File::options().read(true).write(true).open(input)?;
        Ok(Self { arriving: VecDeque::new(), input, output: File::open(output)? })
    }

    /// Passes on the bytes of one step, and returns their number.
    fn feed(&mut self) -> Result<usize> {
        let bytes: Vec<_> = self.arriving.drain(..self.arriving.len().min(BYTES_PER_STEP)).collect();
        self.input.write_all(&bytes)?;
        Ok(bytes.len())
    }

    /// Returns what the board has sent since the last call.
    fn sent(&mut self) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.output.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}
