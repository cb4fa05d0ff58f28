//! The program `quoring`, as its users run it.

mod common;
mod dumps;
mod histories;
mod inputs;
mod pictures;
mod protocol;
mod recover_command;
mod runs;
mod serve;
mod store_tools;
