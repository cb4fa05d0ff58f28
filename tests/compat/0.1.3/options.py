"""Checks that a Kconfig file has the options of a released one.

    options.py RELEASED LATER

An option that a user can set keeps its type, its defaults and its conditions. It goes on selecting
what it has selected, because programs rely on that.
"""

import sys

from kconfiglib import TYPE_TO_STR, Kconfig, expr_str  # type: ignore[import-untyped]


def facts(file: str) -> set[str]:
    found = set()
    for option in Kconfig(file).unique_defined_syms:
        if any(node.prompt for node in option.nodes):
            defaults = [f"{expr_str(value)} if {expr_str(condition)}" for value, condition in option.defaults]
            found.add(f"{option.name} is of the type {TYPE_TO_STR[option.orig_type]}")
            found.add(f"{option.name} depends on {expr_str(option.direct_dep)}")
            found.add(f"{option.name} has the defaults {defaults}")
            found.update(f"{option.name} selects {other.name}" for other, _ in option.selects + option.implies)
    return found


released, later = map(facts, sys.argv[1:])
assert released, "the release has no options"
assert released <= later, f"not true any more: {sorted(released - later)}"
