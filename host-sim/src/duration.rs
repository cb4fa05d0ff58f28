//! Parsing of durations such as `300ms`, for all commands.

use quoring::Duration;

/// Parses a number and a unit. A whole number without a unit stands for milliseconds.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let time = match text.trim().parse() {
        Ok(milliseconds) => std::time::Duration::from_millis(milliseconds),
        Err(_) => humantime::parse_duration(text)
            .map_err(|_| "write a number with a decimal point, and its unit, such as 300us, 20ms or 1.5s")?,
    };
    Ok(Duration(time.as_micros().try_into().unwrap_or(u64::MAX)))
}

#[test]
fn a_duration_has_a_unit_unless_it_is_whole_milliseconds() {
    for text in ["4100000us", "4100000µs", "4100 ms", "4.1s", "4100"] {
        assert_eq!(parse_duration(text), Ok(Duration(4_100_000)), "{text}");
    }
    for text in ["1,000ms", "0.5", "-1s", "ms", ""] {
        assert!(parse_duration(text).is_err(), "{text}");
    }
}
