//! Compares the headers with the library: constants, structures and functions.

use std::collections::BTreeSet;
use std::mem::offset_of;
use std::process::Command;

use quoring::parts::controller::{CommandQueue, CycleWarning};
use quoring::status::{Cause, Diagnosis, Trouble};
use quoring::transport::redundant::LinkStatus;

use crate::additions::digests::{NO_DIGESTS, RawDigests};
use crate::additions::versions::RawVersions;
use crate::application::RawEntry;
use crate::code::Code;
use crate::config::{OneLink, RawAdditions, RawConfig};
use crate::controller::timers::TimerState;
use crate::controller::{RawProgram, RawReason, Tables};
use crate::counters::RawCounter;
use crate::ffi::binding::{RawBinding, RawBoard, RawQueue};
use crate::ffi::config::Addition;
use crate::ffi::slots::{
    COMMAND, LIVE, MONITORED, OPTIONAL, RawFrame, RawInputResults, RawInputSlot, RawMatch, RawOutputSlot, RawPin,
    RawTimer, offset_after_data,
};
use crate::ffi::{
    CrcFunction, EXTENDED, FD, NO_READ_BACK, RawApp, RawCan, RawCanFrame, RawFlash, RawHooks, RawLink, RawRs485,
    RawTime,
};
use crate::functions::VERSION;
use crate::reports::{EVENT_TEXTS, NO_NODE, RawEvent, RawPeer, RawStatus};
use crate::timeouts::RawFlashTiming;

const HEADERS: &str = concat!(
    include_str!("../../../include/quoring.h"),
    include_str!("../../../include/quoring_can.h"),
    include_str!("../../../include/quoring_binding.h"),
    include_str!("../../../include/quoring_diagnosis.h"),
    include_str!("../../../include/quoring_rs485.h"),
    include_str!("../../../include/quoring_links.h"),
    include_str!("../../../include/quoring_time.h"),
    include_str!("../../../include/quoring_updates.h"),
    include_str!("../../../include/quoring_witness.h"),
);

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
        format!("QUORING_RESPONSE_LIMIT == {}", quoring::state::RESPONSE_LIMIT),
        format!("QUORING_NO_READ_BACK == {NO_READ_BACK}"),
        format!("QUORING_NO_NODE == {NO_NODE}"),
    ];
    all.extend(Code::ALL.iter().map(|(name, code)| format!("QUORING_{name} == {}", code.0)));
    for (number, text) in EVENT_TEXTS.iter().enumerate() {
        let name = text.to_string_lossy().to_uppercase().replace([' ', '-'], "_");
        all.push(format!("QUORING_EVENT_{name} == {number}"));
    }
    layout!(all, RawConfig, quoring_config_t: size, cluster, first_voters, election_timeout_us, heartbeat_us,
        lease_drift_ppm, frame, sessions, key, nodes, id, requests, parallel, frames_in_flight, without_commissioning,
        link_needs_key, trusts_network, snapshot_after, chip_id, chip_id_size, random, now_us = clock.now,
        clock_context = clock.context, flash, link, app,
        additions, crc32c = crc.function, crc_code = crc.code);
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
    layout!(all, RawEvent, quoring_event_t: number, nodes, r#type = kind, node);
    layout!(all, RawCounter, quoring_counter_t: count, name);
    all.extend(Cause::ALL.iter().map(|(cause, name)| format!("QUORING_CAUSE_{name} == {}", cause.0)));
    layout!(all, Trouble, quoring_trouble_t: nodes, cause);
    all.push(format!("sizeof(quoring_diagnosis_t) >= {}", size_of::<Diagnosis>()));
    all
}

fn conditions_of_additions() -> Vec<String> {
    let mut all = vec![
        format!("QUORING_CAN_EXTENDED == {EXTENDED}"),
        format!("QUORING_CAN_FD == {FD}"),
        format!("QUORING_CAN_MASK == {}", quoring::transport::can::CanConfig::MASK),
        format!("QUORING_NO_DIGESTS == {NO_DIGESTS}"),
    ];
    layout!(all, RawAdditions, quoring_additions_t: link_code, link, time_code, deadline = timer.deadline,
        on_deadline = timer.on_deadline, local_deadline, idle = hooks.idle, idle_context = hooks.context, witness_code,
        failed, digest_interval, witness_id, known_version, held_version, only_reports_difference, free_bus);
    layout!(all, Addition<RawCan>, quoring_can_t: context = fields.context, first_id = fields.first_id,
        bit_rate = fields.bit_rate, data_bit_rate = fields.data_bit_rate, flags = fields.flags, share = fields.share,
        keeps_order = fields.keeps_order, is_polled = fields.is_polled, send = fields.functions.send,
        receive = fields.functions.receive, state = fields.functions.state);
    layout!(all, Addition<RawRs485>, quoring_rs485_t: context = fields.context, baud = fields.baud,
        slot_us = fields.slot_us, read = fields.functions.read, write = fields.functions.write);
    layout!(all, Addition<RawTime>, quoring_time_t: deadline = fields.functions.deadline,
        on_deadline = fields.functions.on_deadline, without_local_deadline = fields.without_local_deadline,
        local_deadline = fields.local_deadline);
    layout!(all, Addition<RawVersions>, quoring_versions_t: known = fields.known, hold = fields.hold);
    layout!(all, Addition<RawDigests>, quoring_digests_t: interval = fields.interval,
        only_reports = fields.only_reports);
    layout!(all, Addition<RawHooks>, quoring_hooks_t: idle = fields.idle, context = fields.context);
    layout!(all, Addition<CrcFunction>, quoring_crc_t: crc32c = fields);
    layout!(all, Addition<u8>, quoring_witness_option_t: id = fields);
    layout!(all, RawCanFrame, quoring_can_frame_t: id, size, data);
    layout!(all, [OneLink; 2], quoring_links_t:);
    layout!(all, LinkStatus, quoring_link_status_t: missing, fault, has_errors);
    layout!(all, RawEntry, quoring_entry_t: index, time_us, version);
    all
}

fn conditions_of_controller() -> Vec<String> {
    let mut all = vec![
        format!("QUORING_SLOT_MONITORED == {MONITORED} && QUORING_SLOT_LIVE == {LIVE}"),
        format!("QUORING_SLOT_COMMAND == {COMMAND} && QUORING_SLOT_OPTIONAL == {OPTIONAL}"),
        format!("QUORING_QUEUED_HEADER == {}", CommandQueue::row_size(0)),
        format!("QUORING_PENDING_WORDS == {}", crate::ffi::binding::PENDING_WORDS),
    ];
    layout!(all, RawFlashTiming, quoring_flash_timing_t: write_us, erase_us, erases_in_background);
    layout!(all, RawReason, quoring_reason_t: id, error, kind, bus, cause);
    layout!(all, CycleWarning, quoring_warning_t: id, value, kind, bus);
    layout!(all, RawBinding<Tables, RawProgram>, quoring_binding_t: tables, program);
    layout!(all, Tables, quoring_tables_t: inputs, command_inputs, outputs, pins, timers, commands, queue,
        queue_code = parts, stop_command, stop_size, health_id, service_flags, data_bytes, omits_service, omits_stop,
        is_open, inbox, service = maintenance);
    layout!(all, RawProgram, quoring_program_t: start, control, board, config, margin_us, port_margin_us, flash_timing,
        tend_bus, withdrawals, node, reason, warning, pressed, stop, memory);
    layout!(all, RawQueue, quoring_queue_t: rows, pending, capacity, is_repeat, add_filter, add_exact_filter, on_overrun,
        counters, has_filters, ignored_size, ignored_input);
    layout!(all, RawInputSlot, quoring_input_slot_t: next, r#match = matching, kind, mailbox, state);
    layout!(all, RawOutputSlot, quoring_output_slot_t: next, change = min_interval_us, kind, state);
    layout!(all, RawMatch, quoring_match_t: id_mask, position, mask, value, received_id, own = input);
    layout!(all, RawPin, quoring_pin_t: drive_until, release_us, min_off_us, own);
    layout!(all, RawTimer<TimerState>, quoring_timer_t: deadline, end_us, own);
    layout!(all, crate::controller::commands::CommandSlot, quoring_command_t: within_us, has_ended, result, response, response_size, own = next);
    layout!(all, RawBoard, quoring_board_t: memory, memory_size, send_until, drive_until, release_us, feed_watchdog,
        is_begin_pressed, is_erase_pressed, reset);
    all
}

/// Returns the conditions for the structures whose layout depends on `QUORING_DATA_BYTES`.
fn conditions_of_frames(width: usize) -> Vec<String> {
    let mut all = Vec::new();
    let mut place = |c: &str, field: &str, offset: usize| all.push(format!("offsetof({c}, {field}) == {offset}"));
    let [input, command, output] = ["quoring_input_t", "quoring_command_input_t", "quoring_output_t"];
    for (c, time) in [(input, "timeout_us"), (command, "within_us"), (output, "period_us")] {
        place(c, "size", offset_of!(RawFrame, size));
        place(c, "flags", offset_of!(RawFrame, flags));
        place(c, "bus", offset_of!(RawFrame, bus));
        place(c, time, offset_of!(RawFrame, time_us));
    }
    let results = offset_after_data::<RawInputResults>(width);
    place(input, "data", size_of::<RawFrame>());
    place(input, "age_us", results + offset_of!(RawInputResults, age_us));
    place(input, "count", results + offset_of!(RawInputResults, count));
    place(input, "is_missing", results + offset_of!(RawInputResults, is_missing));
    place(input, "own.slot", results + offset_of!(RawInputResults, slot));
    place(input, "own.received", results + size_of::<RawInputResults>());
    place(command, "tag", offset_of!(RawFrame, tag));
    place(command, "may_be_lost", size_of::<RawFrame>());
    place(command, "own", offset_after_data::<RawInputSlot>(1));
    place(output, "data", size_of::<RawFrame>());
    place(output, "own.slot", offset_after_data::<RawOutputSlot>(width));
    place(output, "own.last", offset_after_data::<RawOutputSlot>(width) + size_of::<RawOutputSlot>());
    all
}

#[test]
#[cfg_attr(miri, ignore = "runs a compiler")]
fn the_header_compiles_as_c_and_cpp_and_has_the_same_numbers() {
    [1, 8, 12, 64].into_iter().for_each(compile_header);
}

fn compile_header(data_bytes: usize) {
    let mut source = format!(
        "#define QUORING_DATA_BYTES {data_bytes}\n{HEADERS}#include \"quoring_serial.h\"\n#include \"quoring_controller.h\"\n"
    );
    for (number, condition) in
        [conditions(), conditions_of_additions(), conditions_of_controller(), conditions_of_frames(data_bytes)]
            .concat()
            .iter()
            .enumerate()
    {
        source += &format!("typedef char holds_{number}[{condition} ? 1 : -1];\n");
    }
    let path = std::env::temp_dir().join(format!("quoring-header-{}.c", std::process::id()));
    std::fs::write(&path, source).unwrap();
    for (compiler, language, standard) in [("cc", "c", "-std=c99"), ("c++", "c++", "-std=c++11")] {
        let mut command = Command::new(compiler);
        command.args([
            "-x",
            language,
            standard,
            "-fsyntax-only",
            "-Iinclude",
            "-Iports/controller",
            "-Werror",
            "-pedantic",
        ]);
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
    let exported = names(include_str!("../../exports.rs"), "quoring_", " =");
    assert_eq!(names(HEADERS, "quoring_", "("), exported);
    assert_eq!(names(HEADERS, "QUORING_E_", " =").len() + ["OK", "BUSY"].len(), Code::ALL.len());
    assert_eq!(names(HEADERS, "QUORING_CAUSE_", " =").len(), Cause::ALL.len());
}

#[test]
fn the_version_is_that_of_the_package() {
    let parts = env!("CARGO_PKG_VERSION").split('.').map(|part| part.parse::<u32>().unwrap());
    assert_eq!(parts.fold(0, |version, part| version * 100 + part), VERSION);
}

#[test]
#[cfg_attr(miri, ignore = "slow, and without `unsafe`")]
fn the_header_names_the_start_symbols_of_this_release() {
    let release = env!("CARGO_PKG_VERSION").replace('.', "_");
    for name in ["quoring_start", "quoring_start_without_key"] {
        assert!(HEADERS.contains(&format!("#define {name} {name}_{release}\n")), "{name}");
    }
}

/// `quoring_waits_for` promises that 256 bytes are enough.
#[test]
fn all_texts_are_short() {
    assert!(Code::ALL.iter().all(|(_, code)| code.text().count_bytes() + "has stopped: ".len() < 256));
}
