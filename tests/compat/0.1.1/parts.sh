# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.1.

programs() {
    (enter new 0.1.1/firmware "$ROOT"; cargo check --quiet)
    build 0.1.1/programs
    timeout 600 "$BIN/valve"
    timeout 600 "$BIN/counter" "$WORK/counter" "$PORT"
}

wire() {
    build 0.1.1/programs
    for kind in classic fd; do boards listen $kind "$BIN/can_board"; done
}

stored() {
    build 0.1.1/programs
    for node in "$RELEASE"/stored/*/node-*; do
        "$BIN/image" "$node" | diff -u "$node/content.txt" -
    done
    boards stored sealed "$BIN/can_board"
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/store.py" stored "$WORK/store" $((PORT + 80)) "$BIN/quoring"
}

commands() {
    build 0.1.0/programs
    python3 "$RELEASE/flags.py" check "$BIN/quoring" "$WORK/flags"
}

c() {
    require cc c++
    build_library "$ROOT" new
    link_program calls.c "$ROOT/drivers/c/include" new c++ -std=c++11 -x c++
    "$WORK/new"
    for headers in "$ROOT/drivers/c/include" "$RELEASE/c/include"; do
        link_program calls.c "$headers" new cc -std=c99 -pedantic
        "$WORK/new"
        link_program board.c "$headers" new cc -std=c99
        for kind in flash fram; do boards stored $kind "$WORK/new"; done
    done
}

# The header has other sizes for 32 bits, and these are the ones that users have.
chip() {
    require arm-none-eabi-gcc qemu-system-arm
    build_library "$ROOT" chip thumbv7m-none-eabi
    for headers in "$ROOT/drivers/c/include" "$RELEASE/c/include"; do
        link_program calls.c "$headers" chip \
            arm-none-eabi-gcc -std=gnu99 -mcpu=cortex-m3 -mthumb -nostartfiles -T "$RELEASE/c/chip.ld" -Wl,--gc-sections
        emulate "$WORK/chip"
    done
}

update() {
    require cc
    build 0.1.1/programs
    build_old 0.1.1 0.1.1/programs can_board
    for kind in classic fd sealed; do boards update $kind "$WORK/old_can_board" "$BIN/can_board"; done

    link_old_and_new board.c
    for kind in flash fram; do boards update $kind "$WORK/old" "$WORK/new"; done
}

handover() {
    require cc
    link_old_and_new handover.c
    boards handover flash "$WORK/old" "$WORK/new"
}

update_hosts() {
    build 0.1.0/programs
    build_old 0.1.1 0.1.0/programs service
    python3 "$COMPAT/0.1.0/replace.py" "$WORK/old_service" "$BIN/service" "$WORK/replace" $((PORT + 70)) 0.1.1
    for version in 0.1.0 0.1.1; do
        build_old $version 0.1.0/programs quoring
        python3 "$RELEASE/store.py" update "$WORK/$version" $((PORT + 80)) "$WORK/old_quoring" "$BIN/quoring"
    done
}

# Makes the programs `old` and `new` from the file `$1`, with the release and the working tree.
link_old_and_new() {
    released=$(sources 0.1.1)
    build_library "$released" old
    build_library "$ROOT" new
    link_program "$1" "$RELEASE/c/include" old cc -std=c99 "$COMPAT/unused.c"
    link_program "$1" "$ROOT/drivers/c/include" new cc -std=c99
}

# Compiles the file `$1` with the headers in `$2`, and links it with `$3.a` to the program `$3`. The
# other arguments are the compiler and its options.
link_program() {
    "${@:4}" -Wall -Wextra -Werror -Wno-deprecated-declarations -O1 -I"$2" "$RELEASE/c/$1" \
        -x none "$WORK/$3.a" -o "$WORK/$3"
}
