//! Tests of `quoring merge` and `quoring replicate` with files as people and their tools save them.

use std::fs::{self, File};

use serde_json::{Value, json};

use super::common::{command, folder};

/// Runs `quoring` in a new folder with the files `0`, `1` and so on. Returns its exit code, its
/// output and its messages.
fn quoring(test: &str, arguments: &[&str], files: &[&[u8]]) -> (i32, String, String) {
    let folder = folder(test);
    (0..).zip(files).for_each(|(name, content)| fs::write(folder.join(format!("{name}")), content).unwrap());
    File::create(folder.join("huge")).unwrap().set_len((64 << 20) + 1).unwrap();
    let ended = command().args(arguments).current_dir(&folder).output().unwrap();
    fs::remove_dir_all(&folder).unwrap();
    let [output, messages] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (ended.status.code().unwrap(), output, messages)
}

fn result(first: u64, last: u64) -> Value {
    let runs = last - first + 1;
    json!({ "first_seed": first, "last_seed": last, "runs": runs, "faults": { "crashes": 3 * runs }, "failed": [] })
}

#[test]
fn merge_gives_the_same_sum_however_the_results_were_saved() {
    let (a, b) = (result(1, 2), result(3, 5));
    let windows = format!("\u{feff}{a:#}\n\u{feff}{b:#}\n").replace('\n', "\r\n");
    for content in [
        windows.clone().into_bytes(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("\u{feff}{a}\u{feff}{b}").into_bytes(),
        format!("{:#}", json!([a, b])).into_bytes(),
        [b"gr\xFCn\n", format!("[INFO] job 1\n{a:#}\n{{\"level\":\"info\"}}\n{b:#}\nreal 0m3s").as_bytes()].concat(),
        format!("{b}\n{a}\n{b:#}").into_bytes(),
    ] {
        let (code, output, messages) = quoring("merge-forms", &["merge", "0"], &[&content]);
        assert_eq!((code, serde_json::from_str(&output).ok()), (0, Some(result(1, 5))), "{messages}");
    }
}

#[test]
fn merge_warns_of_seeds_that_are_missing_or_come_twice() {
    for (second, warning) in [
        (result(1, 4), "0 and 1 have the same result for seeds 1..4; it counts once"),
        (result(3, 9), "seeds 3..4 count twice"),
        (result(7, 9), "no result has seeds 5..6"),
        (result(5, 9), ""),
    ] {
        let [first, second] = [result(1, 4), second].map(|result| result.to_string().into_bytes());
        let (code, _, messages) = quoring("merge-seeds", &["merge", "0", "1"], &[&first, &second]);
        assert!(code == 0 && messages.contains(warning) && messages.is_empty() == warning.is_empty(), "{messages}");
    }
}

#[test]
fn merge_refuses_a_file_that_would_make_the_sum_wrong() {
    let (first, whole) = (result(1, 2).to_string(), format!("{:#}", result(3, 5)));
    let runs = |runs: &str| whole.replace("\"runs\": 3", &format!("\"runs\": {runs}"));
    for (content, reason) in [
        (String::new(), "contains no result"),
        ("result    OK: no check failed in 3 runs".into(), "contains no result"),
        (format!("started\n{}", &whole[..40]), "from line 2 on is not complete JSON"),
        (format!("{}\n{whole}", &whole[1..]), "has no beginning"),
        (format!("[pod] {}\n{whole}", result(6, 7)), "without a prefix"),
        (runs("-3"), "not a count"),
        (runs("1e30"), "not a count"),
        (runs("\"3\""), "\"runs\" is \"3\""),
        (runs(&u64::MAX.to_string()), "too large to be true"),
        (whole.replace(": 9", ": null"), "\"crashes\" is null"),
        (whole.replace(": 9", ": {}"), "\"crashes\" is a count in one result"),
        (whole.replace(": 5", ": 2"), "larger than \"last_seed\""),
    ] {
        let (code, output, messages) =
            quoring("merge-refused", &["merge", "0", "1"], &[first.as_bytes(), content.as_bytes()]);
        assert_eq!((code, &*output), (2, ""), "{content}");
        assert!(messages.contains("cannot merge 1: ") && messages.contains(reason), "{content}: {messages}");
    }
}

#[test]
fn folders_huge_files_and_endless_devices_are_refused() {
    let mut files = vec![(".", "it is a folder"), ("huge", "more than 64 MiB")];
    files.extend(cfg!(unix).then_some(("/dev/zero", "more than 64 MiB")));
    for (file, reason) in files {
        for arguments in [&["merge", file][..], &["replicate", file, "--out", "out"]] {
            let (code, _, messages) = quoring("huge", arguments, &[]);
            assert!(
                code == 2 && messages.contains(&format!("read {file}: ")) && messages.contains(reason),
                "{messages}"
            );
        }
    }
    let (code, _, messages) = quoring("huge", &["replicate", "0", "--out", "out"], &[&vec![b'\n'; 1_000_001]]);
    assert!(code == 2 && messages.contains("more than 1000000 lines"), "{messages}");
}
