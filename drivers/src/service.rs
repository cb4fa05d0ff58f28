//! A complete node for a program on `tokio` or any other executor: a log in a folder, encrypted
//! UDP, and your application. [Tokio service](crate::guide::tokio) shows a complete program.

mod jobs;
mod locked;
mod thread;

use std::future::poll_fn;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::string::String;
use std::sync::Mutex;
use std::task::Poll;
use std::vec::Vec;
use std::{fmt, io};

use async_lock::OnceCell;
use embassy_futures::select::{Either, select};

use self::jobs::Jobs;
use self::locked::Locked;
#[cfg(feature = "typed")]
pub(crate) use self::thread::FRAME;
pub use self::thread::ServicePlatform;
use crate::client::Lost;
use crate::clock::system::SystemClock;
use crate::status::Term;
use crate::store::file::FileSize;
use crate::{Application, Clock, ClusterId, Config, Duration, Node, NodeId, NodeSet, ProposeError};
use crate::{Response, Session};

/// How often a service checks whether there is a leader, or whether it has the lease.
const RETRY: Duration = Duration::from_millis(10);

/// What a [`Service`] needs to start.
#[derive(Clone)]
#[non_exhaustive]
pub struct ServiceConfig {
    /// The settings of the node. The lease is on, for clocks that differ by up to 1 %.
    pub config: Config,
    /// The UDP addresses of all nodes, in the order of their ids. There can be up to seven.
    pub addresses: Vec<SocketAddr>,
    /// The folder for the log of this node.
    pub folder: PathBuf,
    /// The size of the log and of the largest state. An existing log opens only with its own size.
    pub size: FileSize,
    /// The random secret that all nodes of the cluster have, and no other machine.
    pub key: [u8; 16],
    /// The unique id of this machine, so that a copy of the log does not start there. `None` stands
    /// for [`machine_id`](crate::clock::system::machine_id), and an empty id for no check. A byte
    /// order mark before a text does not count, nor does a line break or a zero after it.
    pub machine_id: Option<Vec<u8>>,
}

impl ServiceConfig {
    /// Returns the usual settings for the node whose address has the position `id`.
    pub fn new(id: NodeId, addresses: &[SocketAddr], folder: impl Into<PathBuf>, key: [u8; 16]) -> Self {
        // The key keeps clusters apart. It can be replaced, so the id must not depend on it.
        let mut config = Config::new(id, ClusterId::derive(b"service"), NodeSet::first(addresses.len() as u32));
        config.lease_drift = Some(10_000);
        Self {
            config,
            addresses: addresses.into(),
            folder: folder.into(),
            size: FileSize::default(),
            key,
            machine_id: None,
        }
    }
}

/// The handle of a node that runs on a thread of its own until the process ends. Copy it to any
/// task. No method blocks on the disk or the network.
pub struct Service<A: 'static>(&'static Running<A>);

/// What the handles share with the thread of the node.
struct Running<A> {
    node: Node<'static, ServicePlatform>,
    clock: SystemClock,
    application: Mutex<A>,
    session: async_lock::Mutex<Session<'static, ServicePlatform>>,
    jobs: Jobs,
    /// Why the node has stopped.
    failure: OnceCell<String>,
}

impl<A: Application + Send> Service<A> {
    /// Opens the log or creates it, and starts the node with the initial state of the application.
    ///
    /// A new cluster serves nothing until an operator confirms its first start: call
    /// [`Node::wait_and_commission`] on [`node`](Self::node) for that.
    ///
    /// # Errors
    /// The address, the folder, the key or a setting cannot be used. The message says which.
    pub async fn start(settings: ServiceConfig, application: A) -> io::Result<Self> {
        thread::start(settings, application).await.map(Self)
    }

    /// Sends a command from any node, and returns the response when it has taken effect, once. The
    /// commands of one machine take turns.
    ///
    /// It waits for as long as there is no majority. If you drop the future, the command may still
    /// take effect, but not after the next one of this machine.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub async fn propose(&self, command: &[u8]) -> Result<Response, ProposeError> {
        let propose = async { self.0.session.lock().await.propose(command).await };
        self.unless_stopped(propose).await.unwrap_or(Err(Lost::Halted.into()))
    }

    /// Calls `look` with a state that reflects every command that completed before this call, on
    /// any machine. It waits for as long as there is no majority.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn read<T>(&self, look: impl FnOnce(&A) -> T) -> io::Result<T> {
        let up_to_date = async {
            while self.0.node.read().await.is_err() {
                self.pause().await;
            }
        };
        self.unless_stopped(up_to_date).await?;
        Ok(self.read_local(look))
    }

    /// Calls `look` at once with the state of this machine, which may be stale.
    pub fn read_local<T>(&self, look: impl FnOnce(&A) -> T) -> T {
        look(&Locked(&self.0.application).lock())
    }

    /// Runs a job on one machine at a time: the lease holder. When the lease ends, the job's future
    /// is dropped, and the next lease holder calls `job` again. Its argument is a fencing token, so
    /// that a server can reject late requests from an earlier lease holder.
    ///
    /// Returns the result of the job if that ends, and the lease then stays here. If the job panics
    /// or this future is dropped, the lease passes to a machine on which such a call waits.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn run_exclusively<F: Future>(&self, mut job: impl FnMut(Term) -> F) -> io::Result<F::Output> {
        let call = self.0.jobs.open_call();
        let turns = async {
            loop {
                if let Some(token) = self.token()
                    && let Some(result) = self.while_holding(token, job(token)).await
                {
                    call.end();
                    return result;
                }
                self.pause().await;
            }
        };
        self.unless_stopped(turns).await
    }

    /// Lets another machine lead and run the job, if this one does. Call it before the process
    /// ends. It takes up to two election timeouts, and gives up if no machine is ready.
    pub async fn hand_over(&self) {
        let _ = self.unless_stopped(self.0.node.transfer(None)).await;
    }

    /// Waits until the node stops, and returns the reason: its disk has failed, its state differs
    /// from that of the others, or the application has panicked.
    pub async fn stopped(&self) -> io::Error {
        io::Error::other(self.0.failure.wait().await.as_str())
    }

    /// Returns the node, for its status, its events, more sessions or a membership change.
    pub const fn node(&self) -> Node<'static, ServicePlatform> {
        self.0.node
    }

    /// Polls `job` only while this node has the lease with this fencing token.
    async fn while_holding<T>(&self, token: Term, job: impl Future<Output = T>) -> Option<T> {
        let mut job = pin!(job);
        while self.token() == Some(token) {
            let guarded = poll_fn(|cx| match self.token() == Some(token) {
                true => job.as_mut().poll(cx).map(Some),
                false => Poll::Ready(None),
            });
            let lease_end = self.0.clock.sleep_until(self.0.node.output_lease().end());
            if let Either::First(result) = select(guarded, lease_end).await {
                return result;
            }
        }
        None
    }

    fn token(&self) -> Option<Term> {
        self.0.node.output_lease().token(self.0.clock.now())
    }

    async fn pause(&self) {
        self.0.clock.sleep_until(self.0.clock.now() + RETRY).await;
    }

    async fn unless_stopped<T>(&self, call: impl Future<Output = T>) -> io::Result<T> {
        match select(self.stopped(), call).await {
            Either::First(error) => Err(error),
            Either::Second(result) => Ok(result),
        }
    }
}

impl<A> Clone for Service<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A> Copy for Service<A> {}

impl<A> fmt::Debug for Service<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Service").field(&self.0.node.status()).finish()
    }
}

impl fmt::Debug for ServiceConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServiceConfig")
            .field("addresses", &self.addresses)
            .field("folder", &self.folder)
            .finish_non_exhaustive()
    }
}
