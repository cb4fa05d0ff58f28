#!/usr/bin/env python3
"""Checks that each link in some Markdown pages leads to a file, and to a heading if it names one.

usage: .ci/links.py PAGE...
"""
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit


def prose(page: Path) -> str:
    """Returns the text of a page without its code blocks."""
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text())


def anchors(page: Path) -> list[str]:
    headings: list[str] = re.findall(r"(?m)^#+ (.*)", prose(page))
    return [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings]


def leads_somewhere(page: Path, link: str) -> bool:
    parts = urlsplit(link)
    # Web links are not checked.
    if parts.scheme:
        return True
    target = page.parent / parts.path if parts.path else page
    return target.exists() and (not parts.fragment or parts.fragment in anchors(target))


def dead_links(page: Path) -> Iterator[str]:
    text = re.sub(r"`[^`]*`", "", prose(page))
    named: dict[str, str] = dict(re.findall(r"(?m)^\[([^]]+)\]: (\S+)", text))
    yield from (f"[{name}]" for name in re.findall(r"\]\[([^]]+)\]", text) if name not in named)
    links = [*named.values(), *re.findall(r"\]\(([^)\s]+)\)", text)]
    yield from (link for link in links if not leads_somewhere(page, link))


faults = [f"{page}: dead link {link}" for page in sys.argv[1:] for link in dead_links(Path(page))]
sys.exit("\n".join(faults) or None)
