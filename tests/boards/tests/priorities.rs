//! A node whose application interrupts its other tasks, observed by an interrupt that can interrupt
//! everything. The image `quoring-priorities` describes each number of its report.

use std::collections::HashMap;

use crate::*;

/// The report of the image: its numbers by the names of their line and their own.
#[derive(Debug)]
struct Report(HashMap<String, u32>);

impl Report {
    /// Runs the image until it ends. It fails if the image found an error.
    fn of_run(timing: &[String]) -> Result<Self> {
        let image = Firmware::cortex_m3("quoring-priorities").for_test()?;
        let options = ["-M mps2-an385", "-semihosting-config enable=on,target=native"];
        let mut numbers = HashMap::new();
        for line in Qemu::start(QEMU_ARM, &image, &options, timing)?.wait_for_output()?.lines() {
            let (line, words) = line.split_once(' ').context("a line without numbers")?;
            for (name, number) in words.split([',', '{', '}']).filter_map(|field| field.trim().split_once(": ")) {
                numbers.extend(number.parse().map(|number| (format!("{line} {name}"), number)));
            }
        }
        Ok(Self(numbers))
    }

    fn get(&self, line: &str, name: &str) -> Result<u32> {
        self.0.get(&format!("{line} {name}")).copied().with_context(|| format!("no {name} of {line} in {self:?}"))
    }

    /// Checks that each of these numbers is greater than `least`.
    fn all_above(&self, least: u32, line: &str, names: &[&str]) -> Result<()> {
        for name in names {
            let number = self.get(line, name)?;
            ensure!(number > least, "{name} of {line} is {number}: the test did too little");
        }
        Ok(())
    }

    fn interrupts(&self) -> Result<u32> {
        ["watermarks", "readers", "writers"].into_iter().map(|line| self.get(line, "interrupts")).sum()
    }
}

/// Converts ticks of the 25 MHz counter to instructions. With `-icount shift=6`, an instruction
/// takes 64 ns.
const fn instructions(ticks: u32) -> u32 {
    ticks * 40 / 64
}

/// An interrupt occurs between any two instructions: of thread mode, of the application's executor,
/// and of the core while it holds its lock. In the second part, it interrupts the writer or the
/// reader of a ring. No watermark may go back or overtake another, no record may be torn, and no
/// task may wait for another.
#[test]
#[ignore = "needs QEMU"]
fn an_interrupt_at_any_instruction_sees_a_consistent_ring() -> Result<()> {
    // The run is deterministic, instruction for instruction.
    let report = Report::of_run(&["-icount shift=6,sleep=off".into()])?;
    assert!(report.interrupts()? > 50_000, "{report:?}");
    report.all_above(500, "watermarks", &["in_sections", "unflushed", "unapplied", "moved"])?;
    let both = ["nested", "appended", "replaced", "copied", "missing"];
    report.all_above(200, "readers", &both)?;
    report.all_above(100, "writers", &[&both[..], &["interrupted", "discarded"]].concat())?;

    // The longest time under the core's lock is for the largest command, 224 bytes, because of its
    // checksum.
    let section = instructions(report.get("quiet", "longest_section")?);
    assert!(section < 4_000, "interrupts were held back for {section} instructions");
    // A task with a higher priority runs at the end of the section in which it was woken. Wake-ups
    // are outside of the core's steps, in short sections.
    let wait = instructions(report.get("quiet", "longest_wait")?);
    assert!(wait < 500, "a woken task ran {wait} instructions later");
    // The time from the end of a flash write until the application has responded: one step of the
    // core that advances `flushed` and `committed`, and up to three entries, one of each client; or
    // a snapshot before them, with an erased page. Both are read back.
    let apply = instructions(report.get("quiet", "longest_apply")?);
    assert!(apply < 26_000, "a durable entry was applied {apply} instructions later");
    Ok(())
}

/// The same test in real time: interrupts occur when the host schedules them, and only between
/// blocks of instructions.
#[test]
#[ignore = "needs QEMU"]
fn an_interrupt_at_any_time_sees_a_consistent_ring() -> Result<()> {
    let report = Report::of_run(&[])?;
    assert!(report.interrupts()? > 100, "{report:?}");
    Ok(())
}
