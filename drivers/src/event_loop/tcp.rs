//! TCP for the clients of a service.

use std::future::poll_fn;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_io::{AsyncRead, AsyncWrite};

use super::EventLoop;
use super::source::Source;

/// How often a socket is used in a row before the other tasks run.
const MAX_BURST: u8 = 16;

/// A socket of an [`EventLoop`] that accepts connections.
#[derive(Debug)]
pub struct TcpListener {
    source: Source<mio::net::TcpListener>,
    burst: Burst,
}

/// A connection in an [`EventLoop`]. It sends each write at once (`TCP_NODELAY`), so write whole
/// replies. On Linux, an idle one fails a minute after the machine of its client has vanished.
///
/// It implements `AsyncRead` and `AsyncWrite` of `futures-io`. A task that always finds more to
/// read, or space to write, lets the other tasks run now and then.
#[derive(Debug)]
pub struct TcpStream {
    source: Source<mio::net::TcpStream>,
    burst: Burst,
}

/// The number of operations on a socket since its task last had to wait.
#[derive(Debug, Default)]
struct Burst(u8);

impl TcpListener {
    /// Creates a socket that listens at `address`.
    ///
    /// # Errors
    /// The address cannot be used.
    pub fn bind(event_loop: &EventLoop, address: impl Into<SocketAddr>) -> io::Result<Self> {
        let source = Source::new(&event_loop.sources, mio::net::TcpListener::bind(address.into())?)?;
        Ok(Self { source, burst: Burst::default() })
    }

    /// Waits for the next connection, and returns it with the address of the client. Cancel-safe.
    ///
    /// # Errors
    /// The operating system returned an error, for example because too many files are open. Try
    /// again after a pause.
    pub async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let Self { source, burst } = self;
        let accept = |cx: &Context<'_>| source.poll_read(cx, mio::net::TcpListener::accept, |_| false);
        let (socket, address) = poll_fn(|cx| burst.limit(cx, accept)).await?;
        // Some systems refuse this if the client has left already. The first read reports that.
        let _ = socket.set_nodelay(true);
        #[cfg(target_os = "linux")]
        let _ = probe_when_idle(&socket);
        Ok((TcpStream { source: Source::new(&source.sources, socket)?, burst: Burst::default() }, address))
    }

    /// Returns the address at which this socket listens.
    ///
    /// # Errors
    /// The operating system returned an error.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.source.socket.local_addr()
    }
}

/// Switches keepalive on. Otherwise the connection of a client that has lost power stays forever.
#[cfg(target_os = "linux")]
fn probe_when_idle(socket: &mio::net::TcpStream) -> nix::Result<()> {
    use nix::sys::socket::{setsockopt, sockopt};
    setsockopt(socket, sockopt::TcpKeepIdle, &30)?;
    setsockopt(socket, sockopt::TcpKeepInterval, &10)?;
    setsockopt(socket, sockopt::TcpKeepCount, &3)?;
    setsockopt(socket, sockopt::KeepAlive, &true)
}

impl AsyncRead for TcpStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let (Self { source, burst }, space) = (self.get_mut(), buffer.len());
        burst.limit(cx, |cx| source.poll_read(cx, |mut socket| socket.read(buffer), |len| (1..space).contains(len)))
    }
}

impl AsyncWrite for TcpStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Self { source, burst } = self.get_mut();
        burst.limit(cx, |cx| source.poll_write(cx, |mut socket| socket.write(bytes)))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.source.socket.shutdown(Shutdown::Write))
    }
}

impl Burst {
    /// Polls `operation`, unless the task must let the others run first.
    fn limit<T>(&mut self, cx: &Context<'_>, operation: impl FnOnce(&Context<'_>) -> Poll<T>) -> Poll<T> {
        let polled = if self.0 < MAX_BURST {
            operation(cx)
        } else {
            cx.waker().wake_by_ref();
            Poll::Pending
        };
        self.0 = if polled.is_ready() { self.0 + 1 } else { 0 };
        polled
    }
}
