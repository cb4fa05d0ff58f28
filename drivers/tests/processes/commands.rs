//! Commands as editors and shells save them.

use crate::*;

/// Runs a client at a node that responds to each request with the request.
fn echo(input: &[u8]) -> Ended {
    let node = MockNode::start(|request| Some(if request == "open" { "ok S".into() } else { format!("ok {request}") }));
    node.run(&[], input)
}

#[test]
fn commands_arrive_unchanged_however_they_were_saved() {
    // In UTF-16, the first two characters of the value have the bytes of LF and CR.
    let (first, second) = ("put a Ċčä🙂", "get a");
    let windows = format!("\u{feff}{first}\r\n{second}\r\n");
    let inputs = [
        windows.clone().into_bytes(),
        format!("{first}\r{second}").into_bytes(),
        format!("\n \r\n\t{}  \n\nget\ta\n\n", first.replace(' ', " \t")).into_bytes(),
        format!("\u{feff}{first}\r\n\u{feff}\u{feff}{second}").into_bytes(),
        format!("\u{feff}{first}\u{feff}{second}").into_bytes(),
        utf16(&windows),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        utf16(&format!("\r\n{first}\n{second}")),
        [format!("{first}\r\n").into_bytes(), utf16(&format!("{second}\r\n"))].concat(),
        [utf16(&format!("\u{feff}{first}\r\n")), second.into()].concat(),
    ];
    for input in inputs {
        assert_eq!(echo(&input).assert(0, &[]).output, format!("in S 1 {first}\n{second}\n"), "{input:x?}");
    }
}

#[test]
fn a_line_that_cannot_be_read_is_refused_with_its_number_and_the_others_are_executed() {
    let long = format!("put b {}", "v".repeat(100_000));
    for (line, reason) in [
        (&b"put b gr\xFCn"[..], "not valid UTF-8"),
        (b"\xFF\xFE junk", "not valid UTF-8"),
        (b"put b \0", "not valid UTF-8"),
        ("put b x\u{feff}y".as_bytes(), "byte order mark"),
        ("\u{200b}put b 1".as_bytes(), "unknown command \\u{200b}put"),
        (long.as_bytes(), "longer than 8192 bytes"),
    ] {
        let ended = echo(&[b"get a\r\n\r\n", line, b"\r\nget c\r\n"].concat());
        assert_eq!(ended.assert(1, &[reason, "(line 3)"]).output, "get a\nget c\n");
    }
    let cut = utf16("\u{feff}get a\r\nput b 12");
    let ended = echo(&cut[..cut.len() - 1]);
    assert!(ended.output == "get a\n" && ended.messages.contains("(line 2)"), "{ended:?}");
}

#[test]
fn an_endless_line_ends_the_client() {
    echo(&vec![b'x'; (64 << 20) + 1]).assert(1, &["line 1 has no end after 64 MiB"]);
}

#[test]
fn a_node_reads_on_after_a_wrong_command() {
    let mut cluster = Cluster::start();
    cluster.process(0).tell(b"\xE4\r\npeer 7 127.0.0.1:7100\r\npeer 1 [::1]:7100\r\n");
    cluster.process(0).tell(utf16("\u{feff}keys\r\n"));
    cluster.await_message(0, "save the text as UTF-8 (line 1)");
    cluster.await_message(0, "there is no node 7");
    cluster.await_message(0, "cannot send to [::1]:7100");
    cluster.await_message(0, "accepts no other");
    cluster.stop(0);
}
