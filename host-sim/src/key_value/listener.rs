//! Client connections. Their number is limited, but a new client is always accepted: the connection
//! that has been idle longest is closed, and one with a token only if all have one.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::{Duration, Instant};

use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use quoring::event_loop::{EventLoop, TcpListener};

use super::service::{Caller, Service};

/// The largest number of connections.
const MOST: usize = 10_000;

/// The pause after a connection that could not be accepted.
const PAUSE: quoring::Duration = quoring::Duration::from_millis(100);

/// The shortest time between two warnings.
const QUIET: Duration = Duration::from_secs(60);

/// What the listener shares with the task of a connection.
struct OpenConnection {
    caller: Caller,
    must_close: Signal<NoopRawMutex, ()>,
    is_closed: Signal<NoopRawMutex, ()>,
}

/// Accepts clients and serves each one in its own task.
pub(super) async fn accept(event_loop: &EventLoop, mut clients: TcpListener, service: &Service) -> Infallible {
    let limit = connection_limit();
    let open = Rc::new(RefCell::new(BTreeMap::<u64, Rc<OpenConnection>>::new()));
    let mut warned_at = None::<Instant>;
    let mut warn = |warning: String| {
        if warned_at.is_none_or(|at| at.elapsed() >= QUIET) {
            say!("warning: {warning}");
            warned_at = Some(Instant::now());
        }
    };
    let mut number = 0;
    loop {
        let (client, address) = match clients.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                warn(format!("cannot accept connections: {error}"));
                service.sleep(PAUSE).await;
                continue;
            }
        };
        if open.borrow().len() >= limit {
            warn(format!("the node has {limit} connections, and closes silent ones; check its limit of open files"));
            let most_silent = open.borrow().values().min_by_key(|other| other.caller.rank()).cloned();
            if let Some(other) = most_silent {
                other.must_close.signal(());
                other.is_closed.wait().await;
            }
        }
        let caller = Caller::new(address.ip());
        let connection = Rc::new(OpenConnection { caller, must_close: Signal::new(), is_closed: Signal::new() });
        number += 1;
        open.borrow_mut().insert(number, Rc::clone(&connection));
        let open = Rc::clone(&open);
        let service = service.clone();
        event_loop.spawn(async move {
            select(connection.must_close.wait(), service.serve(client, &connection.caller)).await;
            open.borrow_mut().remove(&number);
            connection.is_closed.signal(());
        });
    }
}

/// Returns how many connections leave enough files for the log, the peers and the operator.
fn connection_limit() -> usize {
    #[cfg(unix)]
    if let Ok((files, _)) = nix::sys::resource::getrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE) {
        const OTHER_FILES: usize = 32;
        return usize::try_from(files).unwrap_or(usize::MAX).saturating_sub(OTHER_FILES).clamp(1, MOST);
    }
    MOST
}
