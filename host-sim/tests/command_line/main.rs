//! The program `quoring`, as its users run it.

mod chips;
mod common;
mod demonstration;
mod dumps;
mod generations;
mod histories;
mod logs;
mod outputs;
mod pictures;
mod protocol;
mod recordings;
mod runs;
mod serve;
mod watch;
mod wear;
