//! Compares `quoring.h` with the library: constants, structures and functions.

use std::collections::BTreeSet;
use std::mem::offset_of;
use std::process::Command;

use crate::code::Code;
use crate::config::{RawApp, RawConfig, RawFlash, RawLink};
use crate::functions::VERSION;
use crate::reports::{EVENT_TEXTS, NO_NODE, RawCounter, RawEvent, RawPeer, RawStatus};

const HEADER: &str = include_str!("../../../include/quoring.h");

/// Adds conditions in C for the size of a structure, and for the offset of each field. A field that
/// has another name in Rust is followed by that name.
macro_rules! layout {
    ($conditions:ident, $rust:ty, $c:ident: $($field:ident $(= $($path:ident).+)?),*) => {
        $conditions.push(format!("sizeof({}) == {}", stringify!($c), size_of::<$rust>()));
        $(
            let offset = layout!(@offset $rust, $field $(= $($path).+)?);
            $conditions.push(format!("offsetof({}, {}) == {offset}", stringify!($c), stringify!($field).replace("r#", "")));
        )*
    };
    (@offset $rust:ty, $field:ident) => { offset_of!($rust, $field) };
    (@offset $rust:ty, $field:ident = $($path:ident).+) => { offset_of!($rust, $($path).+) };
}

/// Returns conditions in C that hold if header and library agree.
fn conditions() -> Vec<String> {
    let mut all = vec![
        format!("QUORING_VERSION == {VERSION}"),
        format!("QUORING_RESPONSE_LIMIT == {}", quoring::RESPONSE_LIMIT),
        format!("QUORING_NO_READ_BACK == {}", crate::config::NO_READ_BACK),
        format!("QUORING_NO_NODE == {NO_NODE}"),
    ];
    all.extend(Code::ALL.iter().map(|(name, code)| format!("QUORING_{name} == {}", code.0)));
    for (number, text) in EVENT_TEXTS.iter().enumerate() {
        let name = text.to_string_lossy().to_uppercase().replace([' ', '-'], "_");
        all.push(format!("QUORING_EVENT_{name} == {number}"));
    }
    layout!(all, RawConfig, quoring_config_t: size, cluster, first_voters, election_timeout_us, heartbeat_us,
        lease_drift_ppm, frame, sessions, key, nodes, id, requests, parallel, frames_in_flight, snapshot_after, chip_id,
        chip_id_size, random, now_us = clock.now, clock_context = clock.context, flash, link, app);
    layout!(all, RawFlash, quoring_flash_t: context, page_size, word_size, log_pages, snapshot_pages, overwrites,
        erases_to_zero, writes_in_order, reads_back, read = functions.read, write = functions.write,
        erase = functions.erase, sync = functions.sync);
    layout!(all, RawLink, quoring_link_t: context, send = functions.send, receive = functions.receive);
    layout!(all, RawApp, quoring_app_t: context, apply = functions.apply, state = functions.state,
        state_size = functions.state_size, save = functions.save, restore = functions.restore);
    layout!(all, RawStatus, quoring_status_t: last, committed, applied, snapshot, term, voters, learners, unanswered,
        halt, worn_pages, role, leader, is_recovering, is_restoring, tolerates_failure, uses_generations, generation,
        lease_drops);
    layout!(all, RawPeer, quoring_peer_t: silence_us, matched, send_failures, is_recovering, generation);
    layout!(all, RawEvent, quoring_event_t: number, nodes, r#type = kind, node, exact_type = exact_kind);
    layout!(all, RawCounter, quoring_counter_t: count, name);
    all
}

#[test]
#[cfg_attr(miri, ignore = "runs a compiler")]
fn the_header_compiles_as_c_and_cpp_and_has_the_same_numbers() {
    let mut source = String::from("#include \"quoring_serial.h\"\n");
    for (number, condition) in conditions().iter().enumerate() {
        source += &format!("typedef char holds_{number}[{condition} ? 1 : -1];\n");
    }
    let path = std::env::temp_dir().join(format!("quoring-header-{}.c", std::process::id()));
    std::fs::write(&path, source).unwrap();
    for (compiler, language, standard) in [("cc", "c", "-std=c99"), ("c++", "c++", "-std=c++11")] {
        let mut command = Command::new(compiler);
        command.args(["-x", language, standard, "-fsyntax-only", "-Iinclude", "-Werror", "-pedantic"]);
        command.args(["-Wall", "-Wextra", "-Wshadow", "-Wconversion", "-Wcast-qual", "-Wcast-align", "-Wundef"]);
        assert!(command.arg(&path).status().unwrap().success(), "{standard}");
    }
    std::fs::remove_file(path).unwrap();
}

/// Returns the names in `text` that begin with `prefix` and are followed by `suffix`.
fn names<'t>(text: &'t str, prefix: &str, suffix: &str) -> BTreeSet<&'t str> {
    let name = |start: usize| text[start..].split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap();
    let all = text.match_indices(prefix).map(|(start, _)| (start, name(start)));
    all.filter(|(start, name)| text[start + name.len()..].starts_with(suffix)).map(|(_, name)| name).collect()
}

#[test]
#[cfg_attr(miri, ignore = "slow, and without `unsafe`")]
fn the_library_has_all_functions_and_errors_of_the_header() {
    let exported = names(include_str!("../../border.rs"), "quoring_", " =");
    let exported: BTreeSet<_> = exported.iter().map(|name| name.trim_end_matches("_abi1")).collect();
    assert_eq!(names(HEADER, "quoring_", "("), exported);
    assert_eq!(names(HEADER, "QUORING_E_", " =").len() + ["OK", "BUSY"].len(), Code::ALL.len());
}

#[test]
fn the_version_is_that_of_the_package() {
    let parts = env!("CARGO_PKG_VERSION").split('.').map(|part| part.parse::<u32>().unwrap());
    assert_eq!(parts.fold(0, |version, part| version * 100 + part), VERSION);
}

/// `quoring_waits_for` promises that 256 bytes are enough.
#[test]
fn all_texts_are_short() {
    assert!(Code::ALL.iter().all(|(_, code)| code.text().count_bytes() + "has stopped: ".len() < 256));
}
