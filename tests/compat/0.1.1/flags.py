"""Checks the inputs that 0.1.1 added to the command line, and all its flags and keys of JSON.

    flags.py check QUORING FOLDER    more flags and keys than in `flags.txt` are welcome
    flags.py make QUORING FOLDER     prints what `flags.txt` holds
"""

import json
import os
import sys
from pathlib import Path

import dumps
from interface import Interface

HERE = Path(__file__).resolve().parent
SUBCOMMANDS = ["run", "sweep", "replay", "merge", "serve", "client", "replicate", "inspect", "recover", "wear", "bound"]

what, quoring, folder = sys.argv[1], os.path.abspath(sys.argv[2]), sys.argv[3]
os.makedirs(folder)
os.chdir(folder)
interface = Interface(quoring)
call, result = interface.call, interface.result

for name in SUBCOMMANDS:
    interface.note_flags(name)

result("run --seed 7 --nodes 3 --entries 40 --json")
part = result("sweep --seeds 1..2 --shard 0/1 --nodes 3 --entries 30 --jobs 1 --json")
Path("part.json").write_text(json.dumps(part))
result("merge part.json")
result(
    "wear --page 2k --pages 8 --endurance 10000 --entry 32 --rate 1 --snapshot-bytes 4000 --snapshot-every 100 "
    "--starts 24 --json"
)
result("bound --timeout 200ms --round-trip 2ms --write 5ms --within 350ms --json")

# The flash of a board in C, inside the dumps that tools make of a chip.
image = (HERE / "stored/c-flash/node-0/image").read_bytes()
chip = bytes(range(256)) * 24 + image
sectors = ",".join(str(2048 * page) for page in [0, 1, 4, 5, 6, 7, 8, 9])
written = [(at, data) for at, data in dumps.pieces(chip, 16) if data != b"\xff" * 16]
Path("log.bin").write_bytes(image)
expected = result("inspect log.bin --entries --json")["state"]
assert expected, "`inspect` does not find the log"
for name, options, content in [
    ("chip.bin", "", chip),
    ("chip.hex", "", dumps.intel_hex(dumps.pieces(chip, 16))),
    ("offset.hex", "--offset 0x8001800", dumps.intel_hex(dumps.pieces(chip, 16))),
    ("chip.s37", "", dumps.s_records(chip)),
    ("chip.uf2", "", dumps.uf2(chip)),
    ("chip.elf", "", dumps.elf(chip)),
    ("gaps.hex", "--gaps-erased", dumps.intel_hex(written)),
    ("sectors.bin", f"--page 2k --sectors {sectors}", image[:4096] + b"\xff" * 4096 + image[4096:]),
]:
    Path(name).write_bytes(content)
    assert result(f"inspect {name} {options} --json")["state"] == expected, f"`inspect` finds another log in {name}"
call("recover chip.hex --voters 0 --output new.hex --force")
call("inspect new.hex")

Path("cluster.key").touch(0o600)
Path("cluster.key").write_bytes(bytes(range(128, 160)))
call("serve --new-key cluster.key")
assert Path("cluster.key.new").exists(), "`serve --new-key` creates no key"

if what == "make":
    print(*sorted(interface.facts), sep="\n")
else:
    interface.assert_has(HERE / "flags.txt")
