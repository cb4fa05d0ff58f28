//! Calls of firmware that 0.1.3 added. They are compiled, not run.
#![no_std]

use quoring::mutex::NoopRawMutex as Mutex;
use quoring::plain::{Link, Received, Sending};
use quoring::transport::LinkReport;
use quoring::transport::can::{Can, CanBuffers, CanConfig, CanFrame, CanPort, NotSent, SharedPort, Withdraw};
use quoring::transport::redundant::{BelowSeal, Redundant, RedundantError, SealedRedundant, Side};
use quoring::transport::sealed::SipMac;
use quoring::{
    Cause, Clock, CommissionError, Config, Diagnosis, Duration, LogStore, Node, NodeId, OutputLease, Platform, Trouble,
    Wait,
};

const BUS: CanConfig = CanConfig::standard(0x680, 250_000);

/// A link of the user's own, with the methods that are new.
pub struct Radio(pub bool);

impl Link for Radio {
    fn try_send(&mut self, _peer: NodeId, _frame: &[u8]) -> Sending {
        Sending::Taken
    }
    fn try_receive(&mut self, _buffer: &mut [u8]) -> Received {
        Received::Nothing
    }
    fn take_link_loss(&mut self) -> bool {
        core::mem::take(&mut self.0)
    }
    fn report(&self) -> LinkReport {
        let mut report = LinkReport::NONE;
        (report.fault, report.bus_offs, report.lost_messages, report.foreign_frames) =
            (Trouble::own(Cause::CANNOT_SEND), 1, 2, 3);
        report
    }
}

impl BelowSeal for Radio {}

impl Withdraw for Radio {
    fn is_sending(&mut self) -> bool {
        self.0
    }
    fn withdraw(&mut self) {
        self.0 = false
    }
}

pub fn drive(
    port: impl CanPort + Withdraw,
    clock: impl Clock + Copy,
    config: &Config,
    lease: &OutputLease<'_>,
    value: &CanFrame,
) -> bool {
    let port = SharedPort::<Mutex, _, _>::new(port, clock, BUS, Duration::from_millis(41))
        .with_listener(|frame| _ = frame.data());
    let mut buffers = CanBuffers::<128, 2>::new();
    let can = Can::<Mutex, _, _>::new(&port, clock, config, BUS, &mut buffers).unwrap();
    let mut links = match Redundant::<_, _, _, 2>::new(can, Radio(false), clock, config) {
        Ok(links) => links,
        Err(
            RedundantError::Peers | RedundantError::Sealed(Side::First | Side::Second) | RedundantError::Timeouts(_),
        ) => return false,
        Err(_) => unreachable!(),
    };
    links.links_mut().1.0 = links.second().0 || links.status(Side::First).has_errors;
    let mut sealed = SealedRedundant::<Mutex, _, _, 2>::new(links, clock, config, SipMac, [7; 16]).unwrap();
    port.withdraw_if_due();
    sealed.take_link_loss() || matches!(port.send_until(value, lease.end()), Err(NotSent::Full | NotSent::Expired))
}

pub fn on_executor(node: Node<'_, impl Platform>, diagnosis: &mut Diagnosis) -> Result<[u8; 8], CommissionError> {
    node.require_commission();
    match node.waits_for() {
        Some(Wait::Commission { .. }) => node.commission()?,
        Some(Wait::Lapses | Wait::OtherCluster { .. } | Wait::OtherSettings { .. }) => node.diagnose(diagnosis),
        _ => {}
    }
    Ok(node.health(diagnosis).encode())
}

pub fn repair<S: LogStore>(store: &mut S) -> Result<(), S::Error> {
    store.defer_repairs();
    store.finish_repairs()
}
