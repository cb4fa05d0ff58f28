//! Parsing of durations such as `300ms`, for all commands.

use quoring::Duration;

const FORMS: &str = "write a number and its unit, such as 300us, 20ms or 1.5s";

/// Parses a number and a unit. A whole number without a unit stands for milliseconds.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let text = text.trim();
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = text[number.len()..].to_lowercase();
    let number = parse_number(number.trim_end())?;
    let microseconds = match unit.as_str() {
        // The sign for micro, and the Greek letter.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1.0,
        "" if text.contains(['.', ',']) => return Err(format!("the unit is missing: {FORMS}")),
        "ms" | "" => 1e3,
        "s" => 1e6,
        "min" => 60e6,
        _ => return Err(format!("{unit} is not a unit: use us, ms, s or min")),
    };
    Ok(Duration((number * microseconds).round() as u64))
}

/// Parses a number with a decimal point or comma.
fn parse_number(text: &str) -> Result<f64, String> {
    if let Some((whole, fraction)) = text.split_once(',')
        && fraction.len() == 3
        && whole != "0"
    {
        return Err(format!("the comma has two meanings: write {whole}{fraction} or {whole}.{fraction}"));
    }
    let number = text.replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite());
    let number = number.ok_or(FORMS)?;
    if number < 0.0 { Err("a time cannot be negative".into()) } else { Ok(number) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_the_same_however_it_is_written() {
        for text in ["4100us", "4100µs", "4100 μs", "4.1ms", " 4,1 MS ", "4,1\u{a0}ms", "0,0041s"] {
            assert_eq!(parse_duration(text), Ok(Duration(4100)), "{text}");
        }
        for text in ["30000", "30s", "0,500min"] {
            assert_eq!(parse_duration(text), Ok(Duration(30_000_000)), "{text}");
        }
    }

    #[test]
    fn a_duration_that_is_unclear_is_refused_with_the_cause() {
        for (text, cause) in [
            ("1,000ms", "write 1000 or 1.000"),
            ("0.5", "the unit is missing"),
            ("5m", "m is not a unit"),
            ("-1s", "negative"),
            ("ms", "write a number"),
            ("1.000,5ms", "write a number"),
        ] {
            assert!(parse_duration(text).unwrap_err().contains(cause), "{text}");
        }
    }
}
