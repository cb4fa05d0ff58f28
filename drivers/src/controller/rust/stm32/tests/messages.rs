//! What the compiler tells a user who gives the macros wrong arguments or a wrong `embassy-stm32`.

use std::io::Write;
use std::process::{Command, Stdio};
use std::string::String;
use std::{env, format, fs, process};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src");

const ARGUMENTS: &str = "family: G4, can: FDCAN1 { rx: PA11, tx: PA12 }, output: PA1, id_pins: [PA4, PA7], \
                         begin: PA0, erase: PA6, log: 0x0807_0000..0x0808_0000, watchdog: 1000 ms,";

/// Compiles a library in a folder of its own, and returns the first error, if there is one.
fn first_error(test: &str, source: &str) -> String {
    let folder = env::temp_dir().join(format!("quoring-{test}-{}", process::id()));
    let mut compiler = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()))
        .args(["-", "--edition=2024", "--crate-type=lib", "--emit=metadata", "--error-format=short", "-Awarnings"])
        .arg("--out-dir")
        .arg(&folder)
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    compiler.stdin.take().unwrap().write_all(source.as_bytes()).unwrap();
    let errors = String::from_utf8(compiler.wait_with_output().unwrap().stderr).unwrap();
    _ = fs::remove_dir_all(folder);
    errors.lines().next().unwrap_or_default().into()
}

/// The errors of macros come before those for names, so the macros need no other part of the crate.
fn assert_error(test: &str, call: &str, message: &str) {
    let source = format!(
        "#[path = {SOURCES:?}] mod src {{ mod controller {{ mod rust {{ mod stm32; }} }} }} fn f() {{ {call}; }}"
    );
    let error = first_error(test, &source);
    assert!(error.contains(message), "`{call}` gives: {error}");
}

#[test]
fn a_wrong_argument_of_the_board_is_named_with_its_fix() {
    for (right, wrong, message) in [
        ("G4", "F4", "does not support the family `F4`: write `G0`, `G4` or `H7`. For another chip, implement `Board`"),
        ("G4, can: FDCAN1 { rx: PA11, tx: PA12 }", "F4, can: CAN1", "does not support the family `F4`"),
        ("G4", "\"G4\"", "cannot parse `family`: write it in the form `family: G4,`"),
        ("FDCAN1", "CAN1", "`CAN1` is not an FDCAN controller"),
        ("output:", "second_can: FDCAN1 { rx: PB8, tx: PB9 }, output:", "must name different FDCAN controllers"),
        ("rx: PA11, tx: PA12", "tx: PA12, rx: PA11", "in the form `can: FDCAN1 { rx: PA11, tx: PA12 },`"),
        ("output: PA1", "output: p.PA1", "in the form `output: PA1,`"),
        ("output: PA1,", "output: PA1", "in the form `output: PA1,`"),
        ("[PA4, PA7]", "PA4", "in the form `id_pins: [PA4, PA7],`"),
        ("1000 ms", "1000", "in the form `watchdog: 1000 ms,`"),
        ("1000 ms", "1000ms", "in the form `watchdog: 1000 ms,`"),
        ("1000 ms,", "1 s", "in the form `watchdog: 1000 ms,`"),
        ("begin: PA0, erase: PA6", "erase: PA6, begin: PA0", "out of order, or one is repeated"),
        ("begin: PA0", "begin: PA0, begin: PA2", "out of order, or one is repeated"),
        ("begin:", "start:", "has no argument `start`. Its arguments are: family, can,"),
        ("family: G4,", "", "needs the argument `family`"),
        ("can: FDCAN1 { rx: PA11, tx: PA12 },", "", "needs the argument `can`"),
        ("erase: PA6,", "", "needs the argument `erase`: write it in the form `erase: PA6,`"),
        ("watchdog: 1000 ms,", "", "needs the argument `watchdog`"),
        ("id_pins: [PA4, PA7],", "", "give either `id_pins` or `id`"),
    ] {
        let call = format!("stm32_board!(p, {{ {} }})", ARGUMENTS.replacen(right, wrong, 1));
        assert_error("board", &call, message);
    }
    assert_error("board", &format!("stm32_board!({{ {ARGUMENTS} }})"), "write `stm32_board!(p, {");
}

#[test]
fn a_wrong_argument_of_the_configuration_is_named_with_its_fix() {
    for arguments in ["crystal: 24", "crystal: 24MHz", "oscillator: 8000 kHz", "crystal: SPEED MHz"] {
        assert_error("config", &format!("stm32_config!({arguments})"), "a whole number, a space and the unit");
    }
    for arguments in ["", "24 MHz", "hse: 24 MHz"] {
        assert_error("config", &format!("stm32_config!({arguments})"), "needs the kind of the external clock");
    }
}

#[test]
fn only_version_0_6_of_embassy_passes() {
    let error_with = |bus_errors: &str, clocks: &str| {
        let checks = format!("{SOURCES}/transport/can/port/embassy_version.rs");
        let source = format!(
            "extern crate self as embassy_stm32;
            mod can {{ pub mod enums {{ pub enum BusError {{ {bus_errors} }} }} }}
            mod rcc {{ pub enum Sysclk {{ {clocks} }} }}
            #[path = {checks:?}] mod checks;
            __refuse_embassy_stm32!(older);
            __refuse_embassy_stm32!(newer);"
        );
        first_error("version", &source)
    };
    assert_eq!(error_with("Stuff, Form", "HSI, HSE"), "");
    assert!(error_with("Stuff, Form, BusOff", "HSI, HSE").contains("0.6: older versions"));
    assert!(error_with("Stuff, Form", "Hsi, Hse").contains("0.6 from crates.io: later versions"));
}
