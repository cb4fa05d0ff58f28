#!/usr/bin/env python3
"""Checks the links in the rendered documentation: the API reference, and the guide with its anchors."""
import re
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from urllib.parse import SplitResult, unquote, urlsplit

ROOT = Path(__file__).resolve().parent.parent
REFERENCE = ROOT / "target/plain/doc"
BOOK = ROOT / "target/book"


def local_links(page: Path) -> Iterator[SplitResult]:
    # The texts of blanket implementations come from other crates.
    text = page.read_text().split('id="blanket-implementations"')[0]
    links: list[str] = re.findall(r'<(?:a|img) [^>]*?(?:href|src)="([^"]+)"', text)
    yield from (link for link in map(urlsplit, sorted(set(links))) if not link.scheme)


@cache
def anchors(page: Path) -> set[str]:
    return set(re.findall(r' id="([^"]+)"', page.read_text()))


def is_dead(page: Path, link: SplitResult) -> bool:
    target = page.parent / unquote(link.path) if link.path else page
    # rustdoc's own anchors include line ranges, which only its scripts resolve.
    needs_anchor = bool(link.fragment) and page.is_relative_to(BOOK)
    return not target.exists() or needs_anchor and unquote(link.fragment) not in anchors(target)


pages = sorted([*REFERENCE.glob("quoring*/**/*.html"), *BOOK.glob("**/*.html")])
required = [REFERENCE / "quoring/index.html", BOOK / "index.html"]
problems = [f"{page.relative_to(ROOT)} is missing: run `.ci/run docs`" for page in required if page not in pages]
problems += [
    f"{page.relative_to(ROOT)}: dead link {link.geturl()}"
    for page in pages
    for link in local_links(page)
    if is_dead(page, link)
]
problems += [
    f"{page.relative_to(ROOT)} is not listed in SUMMARY.md"
    for page in sorted(ROOT.glob("drivers/guide/[a-z]*.md"))
    if not (BOOK / f"{page.stem}.html").exists()
]
if problems:
    sys.exit("\n".join(problems))
print(f"{len(pages)} pages without a dead link")
