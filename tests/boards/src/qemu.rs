//! A QEMU process that ends with the thread that started it.

use std::os::unix::net::UnixListener;
use std::process::{Child, ExitStatus, Stdio};

use serde_json::{Value, json};

use crate::*;

/// The emulator of the Cortex-M boards.
pub const QEMU_ARM: &str = "qemu-system-arm";

/// A QEMU process. Dropping it kills the process, like a power cut.
#[derive(Debug)]
pub struct Qemu {
    child: Child,
    /// The folder with the files `output` and `errors`.
    folder: TempDir,
    socket: Socket,
    monitor: Option<BufReader<UnixStream>>,
}

/// A socket that QEMU connects to.
#[derive(Debug)]
pub struct Socket(NamedTempFile<UnixListener>);

impl Qemu {
    /// Starts `emulator` with an image. Each option has its value after a space: `-M microbit`.
    pub fn start(emulator: &str, image: &Path, fixed: &[&str], more: &[String]) -> Result<Self> {
        let (folder, socket) = (tempfile::tempdir()?, Socket::new()?);
        let own = ["-nodefaults", "-display none", "-mon chardev=monitor,mode=control", &socket.chardev("monitor")];
        let options = own.iter().chain(fixed).copied().chain(more.iter().map(String::as_str));
        let mut command = killed_with_this_thread(emulator);
        command.arg("-kernel").arg(image).args(options.flat_map(|option| option.splitn(2, ' ')));
        let file = |name| File::create(folder.path().join(name));
        command.stdin(Stdio::null()).stdout(file("output")?).stderr(file("errors")?);
        let child = command.spawn().with_context(|| format!("cannot start {emulator}"))?;
        Ok(Self { child, folder, socket, monitor: None })
    }

    /// Starts a board whose first serial line goes to the [output](Self::output).
    pub fn printing(emulator: &str, image: &Path, fixed: &[&str], more: &[String]) -> Result<Self> {
        Self::start(emulator, image, &[fixed, &["-serial file:/dev/stdout"]].concat(), more)
    }

    pub fn process_id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the standard output so far.
    pub fn output(&self) -> Result<String> {
        Ok(fs::read_to_string(self.folder.path().join("output"))?)
    }

    /// Waits until QEMU connects to a socket.
    pub fn accept(&mut self, socket: &Socket) -> Result<UnixStream> {
        let attempt = || socket.accept().map_or_else(|| self.alive().map(|()| None), |new| Ok(Some(new)));
        wait::until("QEMU connects", attempt)
    }

    /// Fails with the status and the messages of QEMU if it has ended.
    pub fn alive(&mut self) -> Result<()> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };
        bail!("QEMU ended: {status}: {}{}", self.output()?, fs::read_to_string(self.folder.path().join("errors"))?)
    }

    /// Waits until QEMU ends by itself.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        wait::until("QEMU ends", || {
            std::thread::sleep(Duration::from_millis(5));
            Ok(self.child.try_wait()?)
        })
    }

    /// Waits until QEMU ends with success, and returns its output.
    pub fn wait_for_output(mut self) -> Result<String> {
        if !self.wait().with_context(|| self.output().unwrap_or_default())?.success() {
            self.alive()?;
        }
        self.output()
    }

    /// Ends QEMU normally, so that its plugin writes a report.
    pub fn quit(&mut self) -> Result<()> {
        // QEMU may end before it has answered.
        let _ = self.order("quit");
        self.wait().map(drop)
    }

    pub fn memory(&mut self, address: u64, size: u64) -> Result<Vec<u8>> {
        let file = self.folder.path().join("memory");
        // Use virtual addresses: the RAM of a micro:bit is not in QEMU's physical memory.
        self.execute("memsave", json!({ "val": address, "size": size, "filename": file }))?;
        Ok(fs::read(file)?)
    }

    /// Executes a command without arguments: `stop` pauses the processor and the clock until
    /// `cont`, and `system_reset` restarts the machine.
    pub fn order(&mut self, command: &str) -> Result<()> {
        self.execute(command, json!({}))
    }

    /// Executes a command of the QEMU Machine Protocol (QMP).
    pub fn execute(&mut self, command: &str, arguments: Value) -> Result<()> {
        if self.monitor.is_none() {
            let stream = wait::until("QEMU connects its monitor", || Ok(self.socket.accept()))?;
            stream.set_read_timeout(Some(TIMEOUT))?;
            self.monitor = Some(BufReader::new(stream));
            self.order("qmp_capabilities")?;
        }
        let monitor = self.monitor.as_mut().context("no monitor")?;
        writeln!(monitor.get_mut(), "{}", json!({ "execute": command, "arguments": arguments }))?;
        // A greeting and events may arrive before the answer.
        for line in monitor.lines() {
            let message: Value = serde_json::from_str(&line?)?;
            match (message.get("return"), message.get("error")) {
                (Some(_), _) => return Ok(()),
                (_, Some(error)) => bail!("QEMU refused {command}: {error}"),
                _ => {}
            }
        }
        bail!("QEMU ended without an answer to {command}")
    }
}

impl Drop for Qemu {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

impl Socket {
    pub fn new() -> Result<Self> {
        let socket = tempfile::Builder::new().make(|path| UnixListener::bind(path))?;
        socket.as_file().set_nonblocking(true)?;
        Ok(Self(socket))
    }

    /// Returns the option for a character device of this name that connects to the socket.
    pub fn chardev(&self, name: &str) -> String {
        format!("-chardev socket,id={name},server=off,path={}", self.0.path().display())
    }

    /// Returns the same for a network device.
    pub fn netdev(&self, name: &str) -> String {
        format!("-netdev stream,id={name},server=off,addr.type=unix,addr.path={}", self.0.path().display())
    }

    /// Waits a moment for a connection.
    fn accept(&self) -> Option<UnixStream> {
        wait::readable([self.0.as_file().as_fd()], Duration::from_millis(50)).ok()?;
        let (stream, _) = self.0.as_file().accept().ok()?;
        stream.set_nonblocking(false).ok().map(|()| stream)
    }
}

/// Returns a command that the kernel kills when the thread that spawned it ends in any way, if the
/// program `setpriv` exists.
fn killed_with_this_thread(program: &str) -> Command {
    fn guarded(program: &str) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", program]);
        command
    }
    static WORKS: LazyLock<bool> = LazyLock::new(|| guarded("true").output().is_ok_and(|ran| ran.status.success()));
    if *WORKS { guarded(program) } else { Command::new(program) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs QEMU and setpriv"]
    fn the_emulator_ends_with_its_thread() -> Result<()> {
        setup::require(&[QEMU_ARM, "setpriv"])?;
        let start = || {
            let image = setup::source("tests/boards/images/mps2-0.1.6.elf");
            let mut qemu = Qemu::start(QEMU_ARM, &image, &["-M mps2-an385", "-S"], &[])?;
            qemu.order("stop").map(|()| qemu)
        };
        assert_eq!(std::thread::spawn(start).join().unwrap()?.wait()?.code(), None, "a signal ends it");
        Ok(())
    }
}
