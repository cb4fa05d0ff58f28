//! The `control` socket in the log folder, through which the folder's owner controls the node. A
//! connection carries one line, and gets `ok TEXT` or `refused REASON`.

use std::error::Error;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use socket2::{Domain, SockAddr, Socket, Type};

use super::messages::one_line;
use super::operator::Console;

const NAME: &str = "control";

/// Size in bytes of the longest command.
const LINE_LIMIT: u64 = 1024;

/// How long each side waits for the other one.
const TIMEOUT: Duration = Duration::from_secs(60);

/// How long a node may take to read its log.
const START_TIME: Duration = Duration::from_secs(10);

/// Serves the socket in threads of its own. The node also runs if there can be none.
pub(super) fn listen(console: &'static Console) {
    let folder = &console.options.folder;
    let listener = match with_path(folder, bind) {
        Ok(listener) => listener,
        Err(error) => return say!("warning: there is no socket {}: {error}", folder.join(NAME).display()),
    };
    thread::spawn(move || {
        for stream in listener.incoming() {
            match stream {
                Ok(stream) => drop(thread::spawn(move || serve(console, &stream))),
                Err(_) => thread::sleep(Duration::from_millis(100)),
            }
        }
    });
}

/// Sends a command to the node whose log is in `folder`, and prints its reply.
pub(crate) fn ask(folder: &Path, command: &str) -> Result<(), Box<dyn Error>> {
    let connect = || with_path(folder, |path| UnixStream::connect(path));
    let (verb, began) = (command.split_whitespace().next(), Instant::now());
    // The node may have been started just now.
    while matches!(verb, Some("ready" | "commission" | "token")) && began.elapsed() < START_TIME && connect().is_err() {
        thread::sleep(Duration::from_millis(10));
    }
    let mut stream = connect().map_err(|error| {
        let way_out = match error.kind() {
            ErrorKind::PermissionDenied => "run this as the user of the node",
            _ => "check that the node runs on this machine, with the same id and --dir",
        };
        format!("cannot reach a node at {}: {error}; {way_out}", folder.join(NAME).display())
    })?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(format!("{}\n", one_line(command)).as_bytes())?;
    let reply = io::read_to_string(stream).map_err(|error| format!("the node does not reply: {error}"))?;
    match reply.trim_end().split_once(' ') {
        Some(("ok", text)) => Ok(writeln!(io::stdout(), "{text}")?),
        Some((_, reason)) => Err(reason.into()),
        None if verb == Some("stop") => Ok(()),
        None => Err("the node has ended without a reply".into()),
    }
}

fn bind(path: &Path) -> io::Result<UnixListener> {
    // This process has locked the folder, so the socket is that of an earlier one.
    if fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket()) {
        fs::remove_file(path)?;
    }
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.bind(&SockAddr::unix(path)?)?;
    // Nobody can connect before it listens.
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    socket.listen(16)?;
    Ok(OwnedFd::from(socket).into())
}

/// Calls `open` with a path of the socket. Socket paths are limited to about 100 bytes, so it goes
/// through `/proc` if possible.
fn with_path<T>(folder: &Path, open: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let opened = File::open(folder)?;
    let short = PathBuf::from(format!("/proc/self/fd/{}", opened.as_raw_fd()));
    open(&if short.exists() { &short } else { folder }.join(NAME))
}

fn serve(console: &Console, mut stream: &UnixStream) -> io::Result<()> {
    stream.set_read_timeout(Some(TIMEOUT))?;
    let mut command = String::new();
    BufReader::new(stream.take(LINE_LIMIT)).read_line(&mut command)?;
    console.execute(command.trim(), |reply| {
        // The command is done, also if nobody waits for the reply.
        let _ = match reply {
            Ok(text) => writeln!(stream, "ok {}", one_line(&text)),
            Err(reason) => writeln!(stream, "refused {}", one_line(&reason)),
        };
    });
    Ok(())
}
