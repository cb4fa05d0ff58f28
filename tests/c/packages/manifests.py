"""Checks the manifests of the packages, with the parsers of their SDKs where those stand alone."""

import subprocess
import sys
import tarfile
from pathlib import Path

import kconfiglib  # type: ignore[import-untyped]
from platformio.package.manifest.parser import ManifestParserFactory  # type: ignore[import-untyped]
from platformio.package.manifest.schema import ManifestSchema  # type: ignore[import-untyped]
from ruamel.yaml import YAML

packages, scratch, version = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]

folders = list(packages.glob("*/*"))
assert len(folders) == 7, folders
for package in folders:
    extras = ["bin/quoring", "bin/THIRD-PARTY", "quoring_controller.h", "quoring_stm32.h", "quoring_test.h"]
    extras += ["battery.c", "c-on-stm32.md", "c-on-stm32.html", "searchindex*.js"]
    for name in [*extras, "quoring.h", "quoring_serial.h", "quoring.c", "LICENSE-MIT", "LICENSE-APACHE", "THIRD-PARTY"]:
        assert list(package.rglob(name)), f"{package} has no {name}"
    assert (package / "README.md").read_text().count("\n## ") == 2, f"the README of {package} lacks a section"

compote = Path(sys.executable).with_name("compote")
packer = [str(compote), "component", "pack", "--name", "quoring", "--dest-dir", str(scratch)]
subprocess.run(packer, cwd=packages / "esp-idf/quoring", check=True, stdout=subprocess.DEVNULL)
with tarfile.open(scratch / f"quoring_{version}.tgz") as archive:
    packed = [Path(name).name for name in archive.getnames()]
libraries = [*packages.glob("cmake/quoring/lib/riscv*"), *packages.glob("cmake/quoring/lib/*-linux-*")]
assert packed.count("libquoring.a") == len(libraries) > 1 and "quoring.c" in packed, packed

module = packages / "zephyr/quoring"
build = YAML().load(module / "zephyr/module.yml")["build"]
assert (module / build["cmake"] / "CMakeLists.txt").is_file()
kconfig = kconfiglib.Kconfig(str(module / build["kconfig"]))
assert kconfig.syms["QUORING"].assignable == (0, 2) and not kconfig.warnings
for option in ["QUORING", "QUORING_PORT"]:
    kconfig.syms[option].set_value("y")
assert kconfig.syms["QUORING_CONTROLLER"].assignable == (0, 2)
assert kconfig.syms["QUORING_STALL_IS_GIVEN"].str_value == "n"
kconfig.syms["QUORING_STALL_MS"].set_value("400")
assert kconfig.syms["QUORING_STALL_IS_GIVEN"].str_value == "y"
assert not kconfiglib.Kconfig(str(packages / "esp-idf/quoring/Kconfig")).warnings

# The real list of licences would be downloaded.
licences = {"licenses": [{"licenseId": "MIT"}, {"licenseId": "Apache-2.0"}]}
ManifestSchema.load_spdx_licenses = staticmethod(lambda: licences)
for path in ["platformio/Quoring/library.json", "arduino/Quoring/library.properties"]:
    manifest = ManifestSchema().load_manifest(ManifestParserFactory.new_from_file(str(packages / path)).as_dict())
    assert (manifest["name"], manifest["version"]) == ("Quoring", version), manifest

lines = (packages / "arduino/Quoring/library.properties").read_text().splitlines()
properties = dict(line.split("=", 1) for line in lines)
assert {"author", "maintainer", "sentence", "paragraph", "category", "url", "architectures"} <= set(properties)
assert properties["precompiled"] == "full"
