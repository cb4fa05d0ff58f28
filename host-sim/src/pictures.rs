//! Pictures of runs and of logs: web pages without external resources, and traces for Perfetto.

mod events;
mod perfetto;
mod timeline;

use serde_json::Value;

pub(crate) use self::events::sides;
pub use self::events::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};
pub(crate) use self::timeline::RunPicture;

const STYLE: &str = include_str!("pictures/style.css");
const COMMON_SCRIPT: &str = include_str!("pictures/common.js");

/// Returns the page. The template contains the comments `style`, `data` and `script`, each in its
/// own element.
pub(crate) fn web_page(template: &str, script: &str, data: &Value) -> String {
    // A text in the data cannot end its element.
    let data = data.to_string().replace('<', r"\u003c");
    let (head, rest) = template.split_once("<!-- data -->").unwrap_or((template, ""));
    head.replace("/* style */", STYLE) + &data + &rest.replace("/* script */", &[COMMON_SCRIPT, script].concat())
}

/// Returns the page of a log. `contents` is the output of `quoring inspect --json --entries`.
pub(crate) fn log_page(contents: &Value) -> String {
    web_page(include_str!("pictures/log.html"), include_str!("pictures/log.js"), contents)
}
