"""Tests that `api.py` tells changes that break programs from those that do not."""
import os
import subprocess
import tempfile
import unittest
from collections.abc import Iterable
from pathlib import Path

import api

BREAKING = [
    ("pub fn f<T>(_: T) {}", "pub fn f<T>(_: T) where Vec<T>: Clone {}"),
    ("pub fn f() {}", ""),
    ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}"),
    ("pub fn f(_: &u8) {}", "pub fn f(_: &mut u8) {}"),
    ("pub fn f() {}", "pub async fn f() {}"),
    ("pub const fn f() {}", "pub fn f() {}"),
    ("pub fn f<T>(_: T) {}", "pub fn f<T: Copy>(_: T) {}"),
    ("pub enum E { A }", "pub enum E { A, B }"),
    ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }"),
    ("#[non_exhaustive] pub enum E { A { a: u8 } }", "#[non_exhaustive] pub enum E { A { a: u8, b: u8 } }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }"),
    ("pub struct S(pub u8);", "pub struct S(pub u16);"),
    ("pub struct S(u8);", "pub struct S(*const u8);"),
    ("#[derive(Clone)] pub struct S;", "pub struct S;"),
    ("pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { fn f() {} }"),
    ("pub trait T {}", "pub trait T { fn f(&self); }"),
    ("pub trait T {}", "pub trait T: Send {}"),
    ("pub trait T {}", "pub trait T { const N: u8 = 0; }"),
    ("pub struct S;", "pub mod m { pub struct S; }"),
    ("pub fn f(_: u8) {}", "pub mod m { pub fn f(_: u16) {} } #[doc(hidden)] pub use m::*;"),
    ("pub struct S;", "pub mod m { pub struct T; } pub mod n { pub struct S; } #[doc(hidden)] pub use self::{m::*};"),
    ("pub struct S;", "pub mod m { pub struct S(pub u8); } #[doc(hidden)] pub use self::{m::S};"),
    ("pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { #[doc(hidden)] pub fn f(_: u8) {} }"),
]
HARMLESS = [
    ("pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { #[doc(hidden)] pub fn f() {} }"),
    ("pub struct S;", "pub mod m { pub struct S; } #[doc(hidden)] pub use m::S;"),
    ("pub struct S;", "pub mod m { pub struct S; } #[doc(hidden)] pub use m::*;"),
    ("#[doc(hidden)] pub fn f() {}", ""),
    ("pub fn f() {}", "pub fn f() where u8: Copy {}"),
    ("pub fn f(a: u8) {}", "pub const fn f(b: u8) {} pub fn g() {}"),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"),
    ("pub struct S { a: u8 }", "#[derive(Clone)] pub struct S { a: u16, pub b: u8 }"),
    ("pub struct S; pub fn f(_: S) {}", "mod m { pub struct S; } pub use m::S; pub fn f(_: m::S) {}"),
    ("pub trait T {}", "pub trait T { fn f(&self) {} }"),
]


def facts(sources: Iterable[str], flags: list[str]) -> set[api.Fact]:
    """Returns the facts of a crate that has each source in a module."""
    with tempfile.TemporaryDirectory() as folder:
        crate = Path(folder, "cases.rs")
        crate.write_text("\n".join(f"pub mod m{number} {{ {source} }}" for number, source in enumerate(sources)))
        command = ["rustdoc", api.TOOLCHAIN, *flags, "--edition=2024", "-o", folder, str(crate)]
        subprocess.run(command, env={**os.environ, "RUSTC_BOOTSTRAP": "1"}, check=True)
        return api.read([crate.with_suffix(".json")])


def reported(changes: list[tuple[str, str]]) -> list[tuple[str, str]]:
    before, now = map(facts, zip(*changes), [api.SAVE_FLAGS, api.CHECK_FLAGS])
    modules = {path.split("::")[1] for path, _ in before - now}
    return [change for number, change in enumerate(changes) if f"m{number}" in modules]


class Changes(unittest.TestCase):
    def test_each_breaking_change_is_reported(self) -> None:
        self.assertEqual(reported(BREAKING), BREAKING)

    def test_no_harmless_change_is_reported(self) -> None:
        self.assertEqual(reported(HARMLESS), [])


unittest.main()
