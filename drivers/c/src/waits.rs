//! A node's faults, and the texts that describe them.

use core::ffi::CStr;
use core::fmt::{self, Write as _};

use quoring::parts::Symptoms;
use quoring::status::{Trouble, WaitReport};

use crate::code::{Code, text};
use crate::ffi::Out;
use crate::node::Node;

/// A C string in the caller's buffer. What does not fit is left out.
pub struct Sentence {
    bytes: Out<u8>,
    len: usize,
    /// The maximum length before the terminating NUL.
    limit: usize,
}

impl Sentence {
    /// Starts an empty text in a buffer of `size` bytes.
    pub fn new(bytes: Out<u8>, size: usize) -> Result<Self, Code> {
        let mut sentence = Self { limit: size.checked_sub(1).ok_or(Code::E_ARGUMENT)?, bytes, len: 0 };
        sentence.append(b"")?;
        Ok(sentence)
    }

    /// Describes the node's fault from which its other faults may follow.
    pub fn tell_node(&mut self, node: &Node) -> Result<(), Code> {
        match node.halted() {
            Some(halt) => self.tell_halt(halt.into()),
            None => self.tell_trouble(symptoms(node).obstacle()),
        }
    }

    /// Describes a fault, if there is one.
    pub fn tell_trouble(&mut self, trouble: Trouble) -> Result<(), Code> {
        if trouble.is_none() { Ok(()) } else { trouble.write(self).map_err(|_| Code::E_ARGUMENT) }
    }

    /// Describes what a node has been waiting for and for how long, or that it no longer waits.
    pub fn tell_report(&mut self, node: &Node, report: WaitReport) -> Result<(), Code> {
        let written = if report.wait.is_some() {
            self.tell_node(node)?;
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

    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn tell(&mut self, text: &CStr) -> Result<(), Code> {
        self.append(text.to_bytes())
    }

    pub fn append(&mut self, more: &[u8]) -> Result<(), Code> {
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

/// Returns the symptoms of a node, with those that only its link has shown.
#[inline(never)]
pub fn symptoms(node: &Node) -> Symptoms<'_, 'static> {
    node.symptoms(node.link().own_report())
}
