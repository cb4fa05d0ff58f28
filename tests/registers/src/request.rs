//! The requests of clients.

use crate::registers::REGISTER_COUNT;

/// A request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Request {
    Status,
    /// The key and the value.
    Put(u32, u32),
    Get(u32),
    /// The number of commands and their size.
    Load(u32, u32),
    Refusals,
    Peers,
    Halted,
    #[cfg(feature = "membership")]
    Members(u32),
    #[cfg(feature = "output")]
    Transfer,
    #[cfg(feature = "output")]
    Hang(u32),
}

/// A function that creates a request from its numbers.
type Build = fn(u32, u32) -> Request;

/// The names of the requests, and how many numbers each has.
const FORMS: &[(&[u8], usize, Build)] = &[
    #[cfg(feature = "membership")]
    (b"members", 1, |voters, _| Request::Members(voters)),
    #[cfg(feature = "output")]
    (b"transfer", 0, |_, _| Request::Transfer),
    #[cfg(feature = "output")]
    (b"hang", 1, |millis, _| Request::Hang(millis)),
    (b"status", 0, |_, _| Request::Status),
    (b"refusals", 0, |_, _| Request::Refusals),
    (b"peers", 0, |_, _| Request::Peers),
    (b"halted", 0, |_, _| Request::Halted),
    (b"get", 1, |key, _| Request::Get(key)),
    (b"put", 2, Request::Put),
    (b"load", 2, Request::Load),
];

impl Request {
    /// Parses a line. Returns its number, or 0 if it has none, and the request or an error text.
    pub(crate) fn parse(line: &[u8]) -> (u32, Result<Self, &'static str>) {
        let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        let Some(id) = words.next().and_then(number) else {
            return (0, Err("begin with a number; the answer repeats it"));
        };
        let name = words.next().unwrap_or_default();
        let (mut numbers, mut count) = ([0; 2], 0);
        for word in words {
            let (Some(slot), Some(number)) = (numbers.get_mut(count), number(word)) else {
                return (id, Err("at most two numbers after the name"));
            };
            *slot = number;
            count += 1;
        }
        let Some((_, _, build)) = FORMS.iter().find(|(form, numbers, _)| (*form, *numbers) == (name, count)) else {
            return (id, Err("use: status | put KEY VALUE | get KEY | load COUNT SIZE | peers | refusals | halted"));
        };
        match build(numbers[0], numbers[1]) {
            Self::Put(key, _) | Self::Get(key) if key as usize >= REGISTER_COUNT => (id, Err("no such register")),
            request => (id, Ok(request)),
        }
    }
}

/// Parses a decimal number. The function of the standard library would need another 500 bytes of
/// flash.
fn number(word: &[u8]) -> Option<u32> {
    word.iter().try_fold(0_u32, |number, byte| {
        let digit = byte.checked_sub(b'0').filter(|digit| *digit < 10)?;
        number.checked_mul(10)?.checked_add(digit.into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_a_number_a_name_and_parameters() {
        assert_eq!(Request::parse(b"7 put 63 4294967295\r"), (7, Ok(Request::Put(63, u32::MAX))));
        assert_eq!(Request::parse(b" 8  get 0 "), (8, Ok(Request::Get(0))));
        assert_eq!(Request::parse(b"9 load 1000 64"), (9, Ok(Request::Load(1000, 64))));
    }

    #[test]
    fn an_invalid_line_is_an_error_with_its_number() {
        for line in [&b""[..], b"put 1 2", b"\xff\xfe", b"4294967296 status"] {
            assert!(matches!(Request::parse(line), (0, Err(_))), "{line:?}");
        }
        for rest in ["", "put 64 1", "put 1 4294967296", "put 1", "get 1 2", "status 1", "load 1 2 3", "status 1 2 3"] {
            assert!(matches!(Request::parse(std::format!("5 {rest}").as_bytes()), (5, Err(_))), "{rest}");
        }
    }
}
