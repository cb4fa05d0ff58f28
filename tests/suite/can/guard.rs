//! The guard for actuators gives the same results as that in C.

use quoring::guard::{Device, Guard};

fn number(word: &str) -> u32 {
    word.strip_prefix("0x").map_or_else(|| word.parse(), |digits| u32::from_str_radix(digits, 16)).expect(word)
}

#[test]
fn each_call_of_the_shared_tests_has_its_result() {
    let text = include_str!("../../c/guard.txt");
    let lines = Vec::from_iter(text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')));
    assert!(lines.len() > 50);
    let mut guard = Guard::new(0, 0, 0);
    let mut device = Device::new();
    for line in lines {
        let (call, numbers) = line.split_once(' ').expect(line);
        let [first, second, last] = Vec::from_iter(numbers.split(' ').map(number))[..] else { panic!("{line}") };
        let bytes @ [_, time @ ..] = second.to_be_bytes();
        match call {
            "start" => guard = Guard::new(first as u16, second as u16, last),
            "accept" => assert_eq!(guard.accept(bytes, first), last == 1, "{line}"),
            "live" => assert_eq!(guard.is_live(first), last == 1, "{line}"),
            "time" => assert_eq!(guard.time(first), last.to_be_bytes()[1..], "{line}"),
            "forget" => device = Device::default(),
            "hear" => device.hear(time, first),
            "header" => assert_eq!(device.header(second, first).map_or(0, u32::from_be_bytes), last, "{line}"),
            _ => panic!("{line}"),
        }
    }
}
