# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.0.

programs() {
    build 0.1.0/programs
    for program in own_store own_transport kit faults; do timeout 600 "$BIN/$program"; done
}

wire() {
    build 0.1.0/programs
    "$BIN/wire" check "$RELEASE/frames.txt"
}

stored() {
    build 0.1.0/programs
    cp -r "$RELEASE/stored" "$WORK/stored" # a node may write to its log
    find "$WORK/stored" -name form.txt | while read -r form; do
        "$BIN/stored" show "${form%/*}" | diff -u "${form%/*}/content.txt" -
    done
    python3 "$RELEASE/restart.py" "$BIN/service" "$WORK/restart" "$PORT"
    "$RELEASE/recording.sh" "$BIN/quoring" "$RELEASE/stored"
}

commands() {
    build 0.1.0/programs
    python3 "$RELEASE/commands.py" "$BIN/quoring" "$WORK/commands" $((PORT + 40))
}

update() {
    build 0.1.0/programs
    build_old 0.1.0 0.1.0/programs service
    python3 "$RELEASE/update.py" "$WORK/old_service" "$BIN/service" "$WORK/update" $((PORT + 60))
    python3 "$RELEASE/replace.py" "$WORK/old_service" "$BIN/service" "$WORK/replace" $((PORT + 70)) 0.1.0
}
