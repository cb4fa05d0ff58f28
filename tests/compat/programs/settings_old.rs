//! The program `settings` with the last release.

mod settings;

use quoring_old as quoring;

fn main() {
    settings::main();
}
