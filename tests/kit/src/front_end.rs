//! The choice between the asynchronous node and the polled one, and what a test can ask of both.

use std::cell::Cell;

use quoring::members::{Capabilities, CommissionError, FirmwareError, Generations, MembersError, TransferError};
use quoring::plain::RequestError;
use quoring::repair::LogTag;
use quoring::state::TimeError;
use quoring::status::{Diagnosis, Health, Refusals};
use quoring::transport::LinkReport;
use quoring::{Duration, Event, Halt, Instant, Members, Node};
use quoring::{NodeId, OutputLease, ProposeError, Refused, Response, Status, Wait};

use crate::{MainLoop, Slot, TestPlatform};

/// A kind of node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrontEnd {
    /// [`quoring::Node`] with its tasks.
    Asynchronous,
    /// [`quoring::plain::PlainNode`] in a main loop.
    Plain,
}

thread_local! {
    static CHOSEN: Cell<FrontEnd> = const { Cell::new(FrontEnd::Asynchronous) };
}

/// Runs a test with asynchronous nodes, and again with polled ones.
pub fn on_both_front_ends(test: impl Fn()) {
    for front_end in [FrontEnd::Asynchronous, FrontEnd::Plain] {
        println!("on the front end {front_end:?}");
        CHOSEN.set(front_end);
        test();
    }
    CHOSEN.set(FrontEnd::Asynchronous);
}

/// Returns the front end of a new [`Setup`](crate::Setup). It is the asynchronous one outside of
/// [`on_both_front_ends`].
pub fn front_end() -> FrontEnd {
    CHOSEN.get()
}

/// A node since its last start.
#[derive(Clone, Copy)]
pub(crate) enum Started<const T: usize> {
    Asynchronous(&'static Node<'static, TestPlatform<T>>),
    Plain(&'static MainLoop),
}

/// Defines methods that both kinds of nodes have, with the same names and results. On a polled
/// node, `look` does not cause a poll, and `node` does.
macro_rules! forward {
    ($access:ident: $(fn $name:ident($($parameter:ident: $kind:ty),*) $(-> $result:ty)?;)*) => {$(
        pub fn $name(&self, $($parameter: $kind),*) $(-> $result)? {
            match self.started() {
                Started::Asynchronous(node) => node.$name($($parameter),*),
                Started::Plain(main_loop) => main_loop.$access().$name($($parameter),*),
            }
        }
    )*};
}

impl<const T: usize> Slot<T> {
    forward! { look:
        fn check_time() -> Result<(), TimeError>;
        fn command_version() -> u8;
        fn generations() -> Generations;
        fn halted() -> Option<Halt>;
        fn lease_drops() -> u32;
        fn log_tag() -> LogTag;
        fn members() -> Members;
        fn output_lease() -> OutputLease<'static>;
        fn poll_event() -> Option<Event>;
        fn refusals() -> Refusals;
        fn status() -> Status;
        fn tolerates_failure() -> bool;
        fn waits_for() -> Option<Wait>;
        fn worn_pages() -> u16;
    }

    forward! { node:
        fn commission() -> Result<(), CommissionError>;
        fn set_application_timeout(timeout: Duration);
        fn set_fit_until(deadline: Instant);
        fn suspect_leader();
    }

    /// Brings a diagnosis up to date. The link of a polled node adds nothing to it here.
    pub fn health(&self, diagnosis: &mut Diagnosis) -> Health {
        match self.started() {
            Started::Asynchronous(node) => node.health(diagnosis),
            Started::Plain(main_loop) => main_loop.look().symptoms(LinkReport::NONE).check_lease().health(diagnosis),
        }
    }

    /// Appends a command outside of any session, and waits for its response.
    pub async fn offer(&self, command: &[u8]) -> Result<Response, ProposeError> {
        match self.started() {
            Started::Asynchronous(node) => node.propose(command).await,
            Started::Plain(main_loop) => main_loop.propose(command).await,
        }
    }

    /// Appends a command outside of any session, if that is possible now.
    pub fn try_offer(&self, command: &[u8]) -> Result<(), Refused> {
        match self.started() {
            Started::Asynchronous(node) => node.try_propose(command).map(drop),
            Started::Plain(main_loop) => main_loop.try_propose(command).map(drop),
        }
    }

    /// Makes a linearizable read.
    pub async fn request_read(&self) -> Result<(), Refused> {
        match self.started() {
            Started::Asynchronous(node) => node.read().await.map(drop),
            Started::Plain(main_loop) => match main_loop.request(|node| node.read()).await {
                Ok(_) => Ok(()),
                Err(RequestError::Refused(refused)) => Err(refused),
                Err(error) => panic!("no asynchronous read ends with {error:?}"),
            },
        }
    }

    /// Transfers leadership. Returns the successor, which only an asynchronous node names.
    pub async fn request_transfer(&self, to: Option<NodeId>) -> Result<Option<NodeId>, TransferError> {
        match self.started() {
            Started::Asynchronous(node) => node.transfer(to).await.map(Some),
            Started::Plain(main_loop) => as_transfer(main_loop.request(|node| node.transfer(to)).await),
        }
    }

    /// Transfers leadership without waiting for the end of a lease.
    pub async fn request_transfer_at_once(&self, to: Option<NodeId>) -> Result<Option<NodeId>, TransferError> {
        match self.started() {
            Started::Asynchronous(node) => node.transfer_at_once(to).await.map(Some),
            Started::Plain(main_loop) => as_transfer(main_loop.request(|node| node.transfer_at_once(to)).await),
        }
    }

    pub async fn check_firmware(&self, firmware: Capabilities) -> Result<(), FirmwareError> {
        match self.started() {
            Started::Asynchronous(node) => node.check_firmware(firmware).await,
            Started::Plain(main_loop) => match main_loop.request(|node| node.check_firmware(firmware)).await {
                Ok(_) => Ok(()),
                Err(RequestError::Refused(refused)) => Err(FirmwareError::Refused(refused)),
                Err(RequestError::Firmware(error)) => Err(error),
                Err(error) => panic!("no asynchronous check of firmware ends with {error:?}"),
            },
        }
    }

    pub async fn set_members(&self, members: Members) -> Result<(), MembersError> {
        match self.started() {
            Started::Asynchronous(node) => node.set_members(members).await,
            Started::Plain(main_loop) => match main_loop.request(|node| node.set_members(members)).await {
                Ok(_) => Ok(()),
                Err(RequestError::Refused(refused)) => Err(MembersError::Refused(refused)),
                Err(RequestError::Members(error)) => Err(error),
                Err(error) => panic!("no asynchronous change of members ends with {error:?}"),
            },
        }
    }
}

fn as_transfer(result: Result<Response, RequestError>) -> Result<Option<NodeId>, TransferError> {
    match result {
        Ok(_) => Ok(None),
        Err(RequestError::Refused(refused)) => Err(TransferError::Refused(refused)),
        Err(RequestError::Transfer(error)) => Err(error),
        Err(error) => panic!("no asynchronous transfer ends with {error:?}"),
    }
}
