# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.4. Its headers, its controller, its example and its
# driver for the core come from the history.

programs() {
    sources 0.1.4 >/dev/null
    (enter new 0.1.4/programs "$ROOT"; cargo check --quiet --no-default-features)
    build 0.1.4/programs
    timeout 600 "$BIN/typed" check "$RELEASE/stored"
}

commands() {
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/flags.py" check "$WORK/flags" "$BIN/quoring"
}

c() {
    require cc ar
    released=$(sources 0.1.4)
    build_with_ports "$ROOT" new
    check_names "$released" "$released"/drivers/c/{include,testing,ports/fram,ports/guard,ports/linux}/quoring*.h
    link_with new "$ROOT" -DPUMP_TWO_LINKS "$released"/drivers/c/examples/pump/{test,machine,panel,pump}.c
    timeout 600 "$WORK/new" 1 20
    link_with new "$ROOT" "$RELEASE/c/judged.c"
    timeout 600 "$WORK/new"
    link_with new "$ROOT" "$RELEASE/c/board.c"
    boards stored "$WORK/new"
    # A project may keep the released headers and the released sources of the controller.
    link_with new "$released" "$RELEASE/c/board.c" "$released"/drivers/c/ports/controller/*.c
    boards stored "$WORK/new"
}

# Links the pump with the controller and the CRC unit, and with each other function of the port.
chip() { link_pump 0.1.4; }

# The port for the Pico has no new functions.
ports() {
    "$ROOT/.ci/needs" target/c-tools/bin/python
    released=$(sources 0.1.4)
    has_options "$released"
    has_sdk_functions 0.1.4
}

update() { update_controllers 0.1.4; }

# Cargo links both versions into one program, because their version numbers differ.
update_typed() {
    sources 0.1.4 >/dev/null
    build 0.1.4/mixed
    RUST_BACKTRACE=1 timeout 600 "$BIN/mixed"
}

update_hosts() {
    build 0.1.0/programs
    build_old 0.1.4 0.1.0/programs quoring
    python3 "$COMPAT/0.1.1/store.py" update "$WORK/serve" $((PORT + 85)) "$WORK/old_quoring" "$BIN/quoring"
}
