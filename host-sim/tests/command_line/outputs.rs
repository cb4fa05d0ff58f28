//! No option for an output destroys another file.

use quoring::store::mock::MockFlash;

use super::common::{Expected, append, entry, geometry, log_of, path, quoring, read, start, write};

/// Returns a flash dump of a real board.
fn dump() -> Vec<u8> {
    let mut log = log_of(1, MockFlash::new(geometry(8, 4096, 4)), 256);
    start(&mut log);
    append(&mut log, [entry(1)]);
    log.medium().image().to_vec()
}

#[test]
fn an_output_replaces_only_an_earlier_one_of_its_kind() {
    let replay = "replay --nodes 3 --entries 5 --faults none";
    let cases = [
        ("node-0.bin", format!("{replay} --images .")),
        ("node-2.bin", format!("{replay} --witness all --images .")),
        ("timeline", format!("{replay} --timeline timeline")),
        ("perfetto", format!("{replay} --perfetto perfetto")),
        ("history", format!("{replay} --history history")),
        ("history", "run --entries 5 --history history".into()),
        ("page", "inspect node-1.bin --html page".into()),
        ("dbc", "watch --dbc --first-id 0x680 --fd --output dbc".into()),
        ("node-1.log", "replicate dbc --out .".into()),
    ];
    let page = b"<!doctype html>\n<title>Pumps</title>".to_vec();
    let dbc = b"VERSION \"\"\n\nBU_: Quoring0 Quoring7\nBO_ 291 Pump: 8 Quoring0\n".to_vec();
    let others = [dump(), page, dbc, br#"{"client":0,"order":7}"#.to_vec()];
    for (name, command) in cases {
        for other in &others {
            write(name, other);
            quoring(&command).refused(&format!("{name} exists and is not"));
            assert_eq!(read(name), *other, "{command}");
        }
        write(name, "");
        for _ in 0..2 {
            quoring(&command).text(0);
            assert!(!read(name).is_empty(), "{command}");
        }
    }
}

#[test]
fn an_output_is_refused_before_the_work_begins() {
    write("capture", "(1.0) can0 123#00\n");
    quoring("watch missing --timeline capture").refused("capture exists");
    quoring("--timeline capture").refused("capture exists");
    quoring("replay --history history --perfetto capture").refused("capture exists");
    assert!(!path("history").exists());
}

#[test]
#[cfg(unix)]
fn only_its_user_can_read_the_page_of_a_log() {
    use std::os::unix::fs::MetadataExt;

    write("dump", dump());
    _ = quoring("inspect dump --html page");
    assert_eq!(path("page").metadata().unwrap().mode() & 0o777, 0o600);
}
