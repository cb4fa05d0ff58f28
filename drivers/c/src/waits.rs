//! The sentence that says what a node waits for.

use core::ffi::CStr;
use core::fmt::{self, Write as _};

use quoring::transport::can::BusState;
use quoring::{Wait, WaitReport};

use crate::application::Application;
use crate::border::Out;
use crate::code::{Code, text};
use crate::link::AnyLink;
use crate::node::Node;

/// A C string in the caller's buffer. What does not fit is left out.
pub struct Sentence {
    bytes: Out<u8>,
    len: usize,
    /// The most bytes before the final zero.
    limit: usize,
}

impl Sentence {
    /// Begins an empty sentence in a buffer of `size` bytes.
    pub fn new(bytes: Out<u8>, size: usize) -> Result<Self, Code> {
        let mut sentence = Self { limit: size.checked_sub(1).ok_or(Code::E_ARGUMENT)?, bytes, len: 0 };
        sentence.append(b"")?;
        Ok(sentence)
    }

    /// Tells the trouble of a node from which its other troubles may follow.
    #[cfg_attr(not(feature = "time"), expect(unused_variables))]
    pub fn tell_node(&mut self, node: &Node, app: &Application) -> Result<(), Code> {
        if let Some(halt) = node.halted() {
            return self.tell_halt(halt.into());
        }
        #[cfg(feature = "time")]
        if app.timer.is_stuck.get() {
            return self.tell(text!(c"applies nothing: `on_deadline` must remove the deadline, or set a later one"));
        }
        if let Some(fault) = bus_fault(node.link()) {
            return self.tell(fault);
        }
        if let Some(wait) = node.waits_for() {
            return write!(self, "{wait}{}", likely_cause(node, wait)).map_err(|_| Code::E_ARGUMENT);
        }
        #[cfg(feature = "digests")]
        if let Some(id) = node.different_states().iter().next() {
            self.tell(text!(c"finds another state on node "))?;
            self.append(&[b'0' + id.get()])?;
            self.tell(text!(c": let only commands change it, and new fields only from a new version on"))?;
        }
        Ok(())
    }

    /// Tells what a node has been waiting for and for how long, or that it no longer waits.
    pub fn tell_report(&mut self, node: &Node, app: &Application, report: WaitReport) -> Result<(), Code> {
        let written = if report.wait.is_some() {
            self.tell_node(node, app)?;
            write!(self, " (for {} s)", report.duration.0 / 1_000_000)
        } else {
            write!(self, "{report}")
        };
        written.map_err(|_| Code::E_ARGUMENT)
    }

    pub fn tell_halt(&mut self, halt: Code) -> Result<(), Code> {
        self.tell(text!(c"has stopped: "))?;
        self.tell(halt.text())
    }

    pub fn tell(&mut self, text: &CStr) -> Result<(), Code> {
        self.append(text.to_bytes())
    }

    fn append(&mut self, more: &[u8]) -> Result<(), Code> {
        let more = more.get(..self.limit - self.len).unwrap_or(more);
        self.bytes.write_at(self.len, more)?;
        self.len += more.len();
        self.bytes.write_at(self.len, &[0])
    }
}

impl fmt::Write for Sentence {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.append(text.as_bytes()).map_err(|_| fmt::Error)
    }
}

/// Returns what keeps a node from using its CAN bus.
pub fn bus_fault(link: &dyn AnyLink) -> Option<&'static CStr> {
    let status = link.can_status()?;
    Some(match status.bus {
        BusState::Off => text!(c"is bus-off: check transceiver and bit rate, and let the controller recover"),
        BusState::Failed => text!(c"gets errors from the CAN driver: check that the controller is started"),
        BusState::Passive if status.peers.is_empty() => {
            text!(c"is alone on the bus: check cable, termination and bit rate")
        }
        _ if status.is_blocked => text!(c"cannot send: check the CAN cable, and that `send` returns 1 only while busy"),
        _ if status.is_listening && status.duplicate_id_frames > 0 => {
            text!(c"hears its own CAN identifiers: check `id` and `first_id`, and switch the echo off")
        }
        _ => return None,
    })
}

/// Returns the end of the sentence about a wait: the setting that probably differs between nodes.
fn likely_cause(node: &Node, wait: Wait) -> &'static str {
    match wait {
        // A node drops frames that are longer than its own, and so never gets a large command.
        Wait::Followers { .. } => return "; if this lasts, check that all nodes have the same `frame`",
        Wait::NewCluster { .. } | Wait::Responses { .. } | Wait::Leader { .. } | Wait::Members { .. } => {}
        _ => return "",
    }
    #[cfg(feature = "key")]
    if node.link().counts().is_some_and(|counts| counts.unknown_key > 0 || counts.unsealed > 0) {
        return "; it has refused frames with another key or with none";
    }
    match node.refusals() {
        refusals if refusals.voters > 0 => "; it has refused frames with other `nodes` or `first_voters`",
        refusals if refusals.cluster > 0 => "; it has refused frames of another `cluster`",
        _ => "",
    }
}
