//! The frames in which boards tell about themselves: health frames, and the announcements and
//! reasons of a controller. The engine decodes them.

pub(super) use quoring::parts::controller::{ServiceFrame, ServiceReason as Reason, WarningKind};

use super::log::LoggedFrame;

/// `health_id` is the identifier of the health frames of node 0.
pub(super) fn decode_service_frame(frame: &LoggedFrame, health_id: Option<u32>) -> Option<ServiceFrame> {
    ServiceFrame::decode(health_id?, frame.id.number, frame.data())
}

/// The sentences about a reason.
pub(super) trait ReasonText: Sized {
    /// Returns the end of a sentence about the board, and what to do.
    fn texts(self) -> (String, &'static str);

    /// Returns words such as `: it misses the input 0x181 on the first bus`, or none.
    fn clause(reason: Option<Self>, subject: &str) -> String {
        reason.map(|reason| format!(": {subject} {}", reason.texts().0)).unwrap_or_default()
    }
}

impl ReasonText for Reason {
    fn texts(self) -> (String, &'static str) {
        let frame = |id: u32, bus: u8| format!("{id:#05X} on the {} bus", if bus == 0 { "first" } else { "second" });
        match self {
            Self::Input { id, bus, cause } => (format!("misses the input {}", frame(id, bus)), input_remedy(cause)),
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

const fn input_remedy(cause: WarningKind) -> &'static str {
    match cause {
        WarningKind::CLUSTER_ID => "The cluster uses that identifier. Change `first_id` in the firmware.",
        WarningKind::SLOW_CONTROL => "`control` takes longer than a cycle. Shorten it in the firmware.",
        WarningKind::SHORT_FRAME => "The frames are shorter than the input. Correct its `size` in the firmware.",
        WarningKind::SHORT_TIMEOUT => {
            "The frames keep arriving too late. Check `timeout_us`, which is in microseconds."
        }
        _ => "Check its plug and its receiver for that bus, and then the device that sends the input.",
    }
}
