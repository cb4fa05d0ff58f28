//! A QEMU plugin for boards with one Cortex-M core. It counts instructions and simulates power
//! cuts.
//!
//! Load it with `-plugin libquoring_probe.so,NAME=VALUE,...` (QEMU 7.2 and others with plugin
//! interface 1). The counts are exact, and the program on the board notices nothing. Numbers in
//! options are decimal:
//!
//! | option | meaning |
//! |---|---|
//! | `out=FILE` | write the report to this file when QEMU quits normally |
//! | `trace=FILE` | write a trace of the executed blocks to this file |
//! | `from=M`, `to=N` | trace only from marker `0x51` number M to number N, beginning at 0 |
//! | `window=BASE`, `size=BYTES` | count the stores to this memory |
//! | `cut=N` | kill QEMU (SIGKILL) directly after the N-th of these stores; 0 for never |
//!
//! - A *marker* is an instruction from `hint #0x50` to `hint #0x5f`. These have no effect on a
//!   chip, and the report lists them.
//! - A *block* is code that is always executed from its first instruction to its last. Interrupts
//!   occur only between blocks, except with `-icount`.
//!
//! The report has these lines, with addresses and hints in hexadecimal:
//!
//! | line | meaning |
//! |---|---|
//! | `marker HINT INSTRUCTIONS` | a marker, and the number of instructions before it |
//! | `run STORES` | stores to consecutive words of the window |
//! | `block ADDRESS INSTRUCTIONS` | a block; the first one has the number 0 |
//!
//! The trace consists of block numbers in 4 bytes each, little-endian.
#![cfg(target_os = "linux")]

mod count;
mod qemu;
