//! Commands as editors and shells save them.

use crate::*;

/// Runs a client at a node that responds to each request with the request.
fn echo(input: &[u8]) -> Ended {
    let node = MockNode::start(|request| Some(if request == "open" { "ok S".into() } else { format!("ok {request}") }));
    node.run(&[], input)
}

#[test]
fn commands_arrive_unchanged_however_they_were_saved() {
    let (first, second) = ("put a Ċčä🙂", "get a");
    let windows = format!("\u{feff}{first}\r\n{second}\r\n");
    let inputs = [
        windows.into_bytes(),
        format!("\n \r\n\t{}  \n\nget\ta\n\n", first.replace(' ', " \t")).into_bytes(),
        format!("\u{feff}{first}\r\n\u{feff}\u{feff}{second}").into_bytes(),
    ];
    for input in inputs {
        assert_eq!(echo(&input).assert(0, &[]).output, format!("in S 1 {first}\n{second}\n"), "{input:x?}");
    }
}

#[test]
fn a_line_that_cannot_be_read_is_refused_with_its_number_and_the_others_are_executed() {
    for (line, reason) in [
        (&b"put b gr\xFCn"[..], "not valid UTF-8"),
        (b"\xFF\xFE junk", "not valid UTF-8"),
        (b"put b \0", "not valid UTF-8"),
        ("put b x\u{feff}y".as_bytes(), "byte order mark"),
        ("\u{200b}put b 1".as_bytes(), "unknown command \\u{200b}put"),
        (b"put b\r1", "end each line with LF"),
    ] {
        let ended = echo(&[b"get a\r\n\r\n", line, b"\r\nget c\r\n"].concat());
        assert_eq!(ended.assert(2, &[reason, "(line 3)"]).output, "get a\nget c\n");
    }
    let ended = echo(&utf16("\u{feff}get a\r\nput b 12"));
    assert_eq!(ended.assert(2, &["save the text as UTF-8 (line 1)", "(line 2)"]).output, "");
}

#[test]
fn an_endless_line_ends_the_client() {
    echo(&vec![b'x'; 8193]).assert(2, &["line 1 is longer than 8192 bytes"]);
}

#[test]
fn a_node_reads_on_after_a_wrong_command() {
    let mut cluster = Cluster::start();
    cluster.process(0).tell(b"\xE4\r\npeer 7 127.0.0.1:7100\r\npeer 1 [::1]:7100\r\n");
    cluster.process(0).tell("\u{feff}keys\r\n");
    cluster.await_message(0, "save the text as UTF-8 (line 1)");
    cluster.await_message(0, "there is no node 7");
    cluster.await_message(0, "cannot send to [::1]:7100");
    cluster.await_message(0, "accepts no other");
    cluster.stop(0);
}
