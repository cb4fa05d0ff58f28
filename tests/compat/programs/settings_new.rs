//! The program `settings` with the working tree.

mod settings;

use ::quoring;

fn main() {
    settings::main();
}
