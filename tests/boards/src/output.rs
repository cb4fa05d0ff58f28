//! The outputs of boards with the image [`Firmware::MPS2_EXTRAS`](crate::firmware::Firmware).
//!
//! QEMU logs when the firmware writes to the timer that drives the output, with the time of the
//! host. So the outputs of several boards can be compared to a microsecond, however late this
//! program runs.

use std::time::{SystemTime, UNIX_EPOCH};

use crate::*;

/// The offsets of the timer's registers in the dual timer.
const LOAD: u64 = 0x20;
const CONTROL: u64 = 0x28;

const ENABLE: u64 = 1 << 7;

/// Nanoseconds of a tick.
const TICK: u64 = 40;

/// A time in which a board drove its output. The times are those of [`now`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Pulse {
    pub start: Duration,
    /// The time when the board or its timer switched the output off.
    pub end: Duration,
    pub node: usize,
}

/// Returns the time since 1970.
pub fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Returns the options that let QEMU log the output to this file.
pub(crate) fn options(log: &Path) -> [String; 4] {
    let trace = |event| format!("-trace cmsdk_apb_dualtimer_{event}");
    [trace("write"), trace("reset"), "-msg timestamp=on".into(), format!("-D {}", log.display())]
}

/// Returns all pulses in the log of a board. The last one may lie partly in the future. If the
/// power of a board is cut, its last pulse counts as if the timer had gone on.
pub(crate) fn pulses(node: usize, log: &str) -> Result<Vec<Pulse>> {
    let mut pulses: Vec<Pulse> = Vec::new();
    let mut length = Duration::ZERO;
    // The last line may be incomplete.
    for line in log.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
        let (time, write) = parse(line).with_context(|| format!("QEMU logged `{}`", line.trim_end()))?;
        let last = pulses.last_mut().filter(|pulse| pulse.end >= time);
        match write {
            Some((LOAD, ticks)) => length = Duration::from_nanos(ticks * TICK),
            Some((CONTROL, control)) if control & ENABLE != 0 => match last {
                Some(pulse) => pulse.end = time + length,
                None => pulses.push(Pulse { start: time, end: time + length, node }),
            },
            Some((CONTROL, _)) | None => last.into_iter().for_each(|pulse| pulse.end = time),
            Some(_) => {}
        }
    }
    Ok(pulses)
}

/// Parses `PID@SECONDS.MICROS:cmsdk_apb_dualtimer_write ...: offset 0x20 data 0x1 size 4`. Returns
/// the time with the offset and the value of a write, or `None` for a reset.
fn parse(line: &str) -> Result<(Duration, Option<(u64, u64)>)> {
    let (time, event) = line.split_once(':').context("no time")?;
    let (_, time) = time.split_once('@').context("no time")?;
    let (seconds, micros) = time.split_once('.').context("no fraction")?;
    let time = Duration::from_secs(seconds.parse()?) + Duration::from_micros(micros.parse()?);
    if event.starts_with("cmsdk_apb_dualtimer_reset") {
        return Ok((time, None));
    }
    let number = |name: &str| {
        let mut words = event.split_whitespace().skip_while(|word| *word != name).skip(1);
        let word = words.next().and_then(|word| word.strip_prefix("0x")).with_context(|| format!("no {name}"))?;
        u64::from_str_radix(word, 16).with_context(|| format!("no {name}"))
    };
    Ok((time, Some((number("offset")?, number("data")?))))
}

/// Returns two pulses of different boards that overlap.
pub fn overlap(pulses: &[Pulse]) -> Option<(Pulse, Pulse)> {
    let mut pairs = pulses.iter().flat_map(|one| pulses.iter().map(move |other| (*one, *other)));
    pairs.find(|(one, other)| one.node != other.node && one.start < other.end && other.start < one.end)
}
