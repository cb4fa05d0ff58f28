//! The frames in which boards report their state: health frames, and a controller's announcements
//! and reasons. The controller's module decodes them.

use quoring::parts::controller::ErrorCode;
pub(super) use quoring::parts::controller::{BoardReason as Reason, MaintenanceFrame, WarningKind};

use super::log::LoggedFrame;
use super::words::cause_and_fix;

/// `health_id` is the identifier of the health frames of node 0.
pub(super) fn decode_service_frame(frame: &LoggedFrame, health_id: Option<u32>) -> Option<MaintenanceFrame> {
    MaintenanceFrame::decode(health_id?, frame.id.number, frame.data())
}

/// Returns whether a board with this reason runs no node.
pub(super) const fn lacks_node(reason: Reason) -> bool {
    matches!(reason, Reason::NoId | Reason::Error(1..))
}

/// Returns words such as `: it misses the input 0x181 on the first bus`, or none.
pub(super) fn clause(reason: Option<Reason>, subject: &str) -> String {
    reason.map(|reason| format!(": {subject} {}", reason_texts(reason).0)).unwrap_or_default()
}

/// Returns the end of a sentence about the board, and what to do.
pub(super) fn reason_texts(reason: Reason) -> (String, String) {
    const LATER: &str = "A later version of this program knows it.";
    let frame = |id: u32, bus: u8| format!("{id:#05X} on the {} bus", if bus == 0 { "first" } else { "second" });
    let (seen, remedy) = match reason {
        Reason::Input { id, bus, cause } => (format!("misses the input {}", frame(id, bus)), input_remedy(cause)),
        Reason::Output { id, bus } => {
            (format!("cannot send the output {}", frame(id, bus)), "Check the plug and the cable for that bus.")
        }
        Reason::OwnCheck => {
            ("fails a check of the product".into(), "Check the sensors and actuators that `control` checks.")
        }
        Reason::Blocked => (
            "cannot get commands applied".into(),
            "Its log or most others are full. Install firmware that can save the state, and do not erase the boards.",
        ),
        Reason::OversizedCommand => (
            "has had a command that is too large to send".into(),
            "Install firmware with a larger message size or smaller commands.",
        ),
        Reason::Stopping(cause) => {
            let text = cause.to_string();
            let (cause, fix) = cause_and_fix(&text, "correct that in its firmware");
            return (format!("stops the machine because {cause}"), fix);
        }
        Reason::OtherMachine => (
            "hears a board of another machine".into(),
            "Unplug the boards from the other machine, and hold ERASE on each.",
        ),
        Reason::NoId => (
            "waits for the id of the machine".into(),
            "In a new machine, hold BEGIN on board 0. Otherwise check that it hears the other boards.",
        ),
        Reason::Error(error) => match ErrorCode(-i32::from(error)).text().and_then(|text| text.to_str().ok()) {
            Some(text) => {
                let (cause, fix) = cause_and_fix(text, "correct that in its firmware");
                return (format!("reports the error -{error}, \"{cause}\""), fix);
            }
            None => (format!("reports the error -{error}"), LATER),
        },
        Reason::Unknown(kind) => (format!("gives the reason {kind}"), LATER),
    };
    (seen, remedy.into())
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
