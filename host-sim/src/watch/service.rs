//! The frames in which boards tell about themselves: health frames, and the announcements and
//! reasons of the controller in C. `LINKS.md` draws them.

use quoring::transport::can::CanListener;
use quoring::{Health, NodeId};

use super::log::LoggedFrame;

const REASON_VERSION: u8 = 1;

#[derive(Clone, Copy)]
pub(super) enum ServiceFrame {
    Announcement(NodeId),
    Health(Health),
    Reason(NodeId, Reason),
}

/// Why a board cannot drive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Reason {
    Input { id: u32, bus: u8 },
    Output { id: u32, bus: u8 },
    OwnCheck,
    NoId,
    Error(u8),
    Unknown(u8),
}

impl ServiceFrame {
    /// `health_id` is the identifier of the health frames of node 0.
    pub(super) fn decode(frame: &LoggedFrame, health_id: Option<u32>) -> Option<Self> {
        let offset = i64::from(frame.id.number) - i64::from(health_id?);
        let node = NodeId::new(offset.rem_euclid(CanListener::NODES as i64) as u8)?;
        match (offset, frame.data()) {
            (-16..-8, [_, _, _, _]) => Some(Self::Announcement(node)),
            (0..8, data) => Health::decode(data).filter(|health| health.id == node).map(Self::Health),
            (8..16, &[REASON_VERSION, kind, bus, error, ref id @ ..]) => {
                let id = u32::from_le_bytes(id.try_into().ok()?);
                let reason = match kind {
                    1 => Reason::Input { id, bus },
                    2 => Reason::Output { id, bus },
                    3 => Reason::OwnCheck,
                    4 => Reason::NoId,
                    5 => Reason::Error(error),
                    _ => Reason::Unknown(kind),
                };
                Some(Self::Reason(node, reason))
            }
            _ => None,
        }
    }
}

impl Reason {
    /// Returns words such as `: it misses the input 0x181 on the first bus`, or none.
    pub(super) fn clause(reason: Option<Self>, subject: &str) -> String {
        reason.map(|reason| format!(": {subject} {}", reason.texts().0)).unwrap_or_default()
    }

    /// Returns the end of a sentence about the board, and what to do.
    pub(super) fn texts(self) -> (String, &'static str) {
        let frame = |id: u32, bus: u8| format!("{id:#05X} on the {} bus", if bus == 0 { "first" } else { "second" });
        match self {
            Self::Input { id, bus } => (
                format!("misses the input {}", frame(id, bus)),
                "Check its plug and its receiver for that bus, and then the device that sends the input.",
            ),
            Self::Output { id, bus } => {
                (format!("cannot send the output {}", frame(id, bus)), "Check the plug and the cable for that bus.")
            }
            Self::OwnCheck => {
                ("fails a check of the product".into(), "Check the sensors and actuators that `control` checks.")
            }
            Self::NoId => (
                "waits for the id of the machine".into(),
                "In a new machine, hold BEGIN on board 0. Otherwise check that it hears the other boards.",
            ),
            Self::Error(error) => {
                (format!("has stopped with the error -{error}"), "Look that number up in `quoring.h`.")
            }
            Self::Unknown(kind) => (format!("gives the reason {kind}"), "A later version of this program knows it."),
        }
    }
}
