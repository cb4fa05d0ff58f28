"""Loads the DBC file on standard input in strict mode, and decodes frames with it.

The file is that of `quoring watch --dbc --first-id 0x680 --health-id 0x18FF0000`, and of `--fd` if
this script gets that option. The single frames are vectors of `drivers/LINKS.md`.
"""

import sys

from cantools.database import Database, load_string

FRAMES: list[tuple[str, int, str, dict[str, object]]] = [
    ("Quoring0_Single", 0x688, "3e 06 09 05 fd 5f 62 26", {"IsAnswer": 0, "Receivers": 6, "Commit": 9, "Round": 5}),
    ("Quoring1_Single", 0x689, "43 92 00 05 aa 40 da ba", {"IsAnswer": 1, "Receiver": 0, "Matched": 9, "Round": 5}),
    (
        "Quoring1_Health",
        0x18FF0001,
        "59 ff 04 2b 04 0d 03 10",
        {"Role": "LEADER", "HoldsLease": 1, "Cause": "MISSING_MEMBERS", "LastCause": "WAS_BUS_OFF", "LastCount": 3},
    ),
]

database = load_string(sys.stdin.read(), "dbc", strict=True)
assert isinstance(database, Database)
assert len(database.messages) == 32 + 8
for message in database.messages:
    is_fd = "--fd" in sys.argv and not message.name.endswith("Health")
    assert message.is_fd == is_fd, message.name
    assert message.length == (64 if is_fd and not message.name.endswith("Single") else 8), message.name
for name, identifier, data, expected in FRAMES:
    message = database.get_message_by_name(name)
    signals = message.decode_simple(bytes.fromhex(data))
    assert message.frame_id == identifier and message.is_extended_frame == (identifier > 0x7FF), name
    assert all(str(signals[signal]) == str(value) for signal, value in expected.items()), (name, signals)
