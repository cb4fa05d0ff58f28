#!/usr/bin/env python3
"""Checks that the pages in target/oldest/doc have no dead links and show the pictures of the guide.

`.ci/docs.py --write` updates the copy of the pictures that rustdoc uses.
"""
import base64
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parent.parent
PICTURES = ROOT / "drivers/guide/rustdoc/pictures.txt"
TYPES = {".png": "image/png", ".svg": "image/svg+xml"}


def pictures() -> str:
    """Returns a Markdown definition for each picture, with the picture itself as the address."""
    return "".join(
        f"[{path.stem}]: data:{TYPES[path.suffix]};base64,{base64.b64encode(path.read_bytes()).decode()}\n"
        for path in sorted(ROOT.glob("drivers/guide/images/*"))
        if path.suffix in TYPES
    )


def dead_links(page: Path) -> Iterator[str]:
    # The texts of blanket implementations are those of other crates.
    text = page.read_text().split('id="blanket-implementations"')[0]
    for link in sorted(set(re.findall(r'<(?:a|img) [^>]*?(?:href|src)="([^"]+)"', text))):
        parts = urlsplit(link)
        is_local = parts.scheme not in ("data", "http", "https") and parts.path
        if is_local and not (page.parent / unquote(parts.path)).exists():
            yield f"{page.relative_to(ROOT)}: dead link {link}"


if sys.argv[1:] == ["--write"]:
    PICTURES.write_text(pictures())
    sys.exit()
pages = sorted(ROOT.glob("target/oldest/doc/quoring*/**/*.html"))
problems = [problem for page in pages for problem in dead_links(page)]
if ROOT / "target/oldest/doc/quoring/guide/index.html" not in pages:
    problems.append("the guide is missing: run `.ci/run docs`")
if PICTURES.read_text() != pictures():
    problems.append("the pictures have changed: run `.ci/docs.py --write`")
if problems:
    sys.exit("\n".join(problems))
print(f"{len(pages)} pages without a dead link")
