//! Checks the page `drivers/PROTOCOL.md`: its examples, its limits and its two clients run
//! against processes of `quoring serve`.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use super::common::{Expected, addresses, command, quoring};

const PAGE: &str = include_str!("../../../drivers/PROTOCOL.md");

/// The longest time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the blocks of code in this language.
fn blocks(language: &str) -> impl Iterator<Item = &'static str> {
    PAGE.split("```").skip(1).step_by(2).filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// Repeats an attempt until it has a result.
fn await_some<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(began.elapsed() < TIMEOUT, "not in time: {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Three processes of `quoring serve`. They end with this value.
struct Cluster {
    addresses: Vec<String>,
    token: String,
    nodes: Vec<Child>,
}

impl Cluster {
    fn start() -> Self {
        let mut cluster = Self { addresses: addresses(), token: String::new(), nodes: Vec::new() };
        for id in 0..3 {
            let mut node = command(&format!("serve {id} --timeout 400 --peers {}", cluster.addresses.join(",")));
            cluster.nodes.push(node.stdin(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        }
        quoring("control 0 commission").text(0);
        cluster.token = quoring("control 0 token").text(0).trim().into();
        // A new node votes only after it has heard all others, so none may be killed before.
        (0..3).for_each(|id| assert_eq!(cluster.ask(id, "get nothing"), "ok not found"));
        cluster
    }

    /// Sends the token and bytes on a new connection, and returns the replies to the bytes.
    fn send(&self, id: usize, bytes: &[u8]) -> String {
        let mut link = await_some("a connection", || TcpStream::connect(&self.addresses[id]).ok());
        let mut replies = String::new();
        link.set_read_timeout(Some(TIMEOUT)).unwrap();
        writeln!(link, "auth {}", self.token).unwrap();
        link.write_all(bytes).and_then(|()| link.shutdown(Shutdown::Write)).unwrap();
        link.read_to_string(&mut replies).unwrap();
        replies.strip_prefix("ok authenticated\n").expect("a valid token").into()
    }

    /// Sends bytes to node 0, and returns the first word of each reply.
    fn first_words(&self, bytes: &[u8]) -> Vec<String> {
        self.send(0, bytes).lines().map(|reply| reply.split(' ').next().unwrap().into()).collect()
    }

    /// Returns the reply to a request, without its line end.
    fn ask_once(&self, id: usize, request: &str) -> String {
        self.send(id, format!("{request}\n").as_bytes()).strip_suffix('\n').expect("a line end").into()
    }

    /// Returns the first reply other than `retry`.
    fn ask(&self, id: usize, request: &str) -> String {
        await_some(request, || Some(self.ask_once(id, request)).filter(|reply| !reply.starts_with("retry ")))
    }

    fn leader(&self) -> usize {
        await_some("a leader", || (0..3).find(|&id| self.ask_once(id, "status").contains(": leader,")))
    }

    fn kill(&mut self, id: usize) {
        // Both fail only if the process has ended.
        let _ = (self.nodes[id].kill(), self.nodes[id].wait());
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..self.nodes.len()).for_each(|id| self.kill(id));
    }
}

#[test]
fn each_example_is_what_a_node_replies() {
    let cluster = Cluster::start();
    // The id of the session on the page, and the real one.
    let mut session: Option<(&str, String)> = None;
    let mut checked = 0;
    for block in blocks("text") {
        let on_follower = block.strip_prefix("(on a follower)\n");
        for exchange in on_follower.unwrap_or(block).lines().collect::<Vec<_>>().chunks(2) {
            let [request, expected] = [(0, "> "), (1, "< ")].map(|(at, mark)| exchange[at].strip_prefix(mark).unwrap());
            let request = session.as_ref().map_or_else(|| request.into(), |(shown, real)| request.replace(shown, real));
            let request = request.replace("3f9a...", &cluster.token);
            // On a busy machine, the leader can change at any time.
            let reply = await_some(&request, || {
                let id = (cluster.leader() + usize::from(on_follower.is_some())) % 3;
                let reply = cluster.ask_once(id, &request);
                (reply.starts_with("retry ") == expected.starts_with("retry ")).then_some(reply)
            });
            if request == "open" {
                session = Some((expected.strip_prefix("ok ").unwrap(), reply.strip_prefix("ok ").unwrap().into()));
            } else if let Some(beginning) = expected.strip_suffix("...") {
                assert!(reply.starts_with(beginning), "{request}: {reply}");
            } else {
                assert_eq!(reply, expected, "{request}");
            }
            checked += 1;
        }
    }
    assert_eq!(checked, PAGE.lines().filter(|line| line.starts_with("> ")).count());

    let version = cluster.ask(0, "version").replace("ok ", "");
    let row =
        include_str!("../../../drivers/guide/formats.md").lines().find(|row| row.contains("(formats/protocol.md) |"));
    assert!(row.unwrap().contains(&format!(" and {version} |")), "{row:?}");
}

#[test]
fn lines_and_limits_are_as_the_page_says() {
    let mut cluster = Cluster::start();
    let limit = |what: &str| -> usize {
        let (_, rest) = PAGE.split_once(&format!("\n| {what} | ")).expect(what);
        rest.split(' ').next().unwrap().parse().unwrap()
    };
    let padded = |size: usize| format!("{:1$}\n", "version", size - 1).into_bytes();
    let longest = limit("a request, with its line end");
    let lines: [(&[u8], _); 8] = [
        (&padded(longest), "ok"),
        (&padded(longest + 1), "refused"),
        (b"\xEF\xBB\xBF version \r\n", "ok"),
        (b"\n", "refused"),
        (b"get gr\xFCn\n", "refused"),
        (b"version 2\n", "refused"),
        (b"put a b\n", "refused"),
        (b"version", "refused"),
    ];
    let replies = cluster.first_words(&lines.map(|(line, _)| line).concat());
    assert_eq!(replies, lines.map(|(_, word)| word));

    let session = cluster.ask(0, "open").replace("ok ", "");
    let (key, value) = ("k".repeat(limit("a key")), "v".repeat(limit("a value")));
    for (command, reply) in [
        (format!("0 put {key} {value}"), "refused "),
        (format!("1 put {key}k {value}"), "refused "),
        (format!("1 put {key} {value}v"), "refused "),
        ("1 put a no\u{a0}break".into(), "refused "),
        (format!("1 put {key} {value}"), "ok created"),
        (format!("2 cas {key} {value} {value}"), "ok swapped"),
        (format!("3 add n {}0", i64::MAX), "refused "),
        (format!("3 add n {}", i64::MAX), "ok 9223372036854775807"),
        ("4 add n 1".into(), "ok not a number"),
        ("4294967294 put n 1".into(), "ok replaced"),
        ("4294967295 put n 1".into(), "lost "),
    ] {
        let actual = cluster.ask(1, &format!("in {session} {command}"));
        assert!(actual.starts_with(reply), "{command}: {actual}");
    }

    cluster.kill(1);
    cluster.kill(2);
    let replies = cluster.first_words(format!("version\nclose {session}\nstatus\nget n\n").as_bytes());
    assert_eq!(replies, ["ok", "ok", "ok", "retry"], "without a majority");
}

/// The clients of the page. That for bash needs `timeout`, which other systems lack.
#[cfg(target_os = "linux")]
mod clients {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;
    use std::process::Command;

    use super::*;

    /// A word that a careless client would split, expand or cut.
    const AWKWARD: &str = " Grüße\u{a0}世界 \"a\" 'b' \\n\\c $HOME `id` * & 100% %41 +/\t\r\nget x\n";
    const ENCODED: &str = "%20Gr%C3%BC%C3%9Fe%C2%A0%E4%B8%96%E7%95%8C%20%22a%22%20%27b%27%20%5Cn%5Cc%20%24HOME%20\
                           %60id%60%20%2A%20%26%20100%25%20%2541%20%2B%2F%09%0D%0Aget%20x%0A";

    /// Starts the client in this language, which also names its interpreter.
    fn start(language: &str, (peers, token): (&str, &str), arguments: &[&str]) -> Child {
        let mut client = Command::new("timeout");
        client.arg(TIMEOUT.as_secs().to_string());
        match language {
            "python" => client.args(["python3", "-c", include_str!("../../../drivers/examples/clients/kv.py")]),
            _ => client.args(["bash", "-c", include_str!("../../../drivers/examples/clients/kv.sh"), "kv.sh"]),
        };
        client.args(arguments).envs([("PEERS", peers), ("QUORING_TOKEN", token)]);
        client.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Returns the output of a client, or its message if it exits with 1.
    fn outcome(client: Child) -> Result<String, String> {
        let ended = client.wait_with_output().unwrap();
        let [output, message] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        match ended.status.code() {
            Some(0) if message.is_empty() => Ok(output),
            Some(1) if output.is_empty() => Err(message),
            code => panic!("exit code {code:?}: {output}{message}"),
        }
    }

    /// Waits for the next connection to a mock, and returns it with its request.
    fn accept(mock: &TcpListener) -> (TcpStream, String) {
        mock.set_nonblocking(true).unwrap();
        let (link, _) = await_some("a client", || mock.accept().ok());
        link.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut lines = BufReader::new(&link).lines().map(Result::unwrap);
        assert!(lines.next().unwrap().starts_with("auth "));
        writeln!(&link, "ok authenticated").unwrap();
        let request = lines.next().unwrap();
        (link, request)
    }

    fn check(language: &str) {
        let mut cluster = Cluster::start();
        let (peers, token) = (cluster.addresses.join(","), &cluster.token.clone());
        let run = |arguments: &[&str]| outcome(start(language, (&peers, token), arguments));

        assert_eq!(run(&["put", "ä key", AWKWARD]).unwrap(), "created\n");
        assert_eq!(cluster.ask(2, "get %C3%A4%20key"), format!("ok value {ENCODED}"));
        assert_eq!(run(&["get", "ä key"]).unwrap(), format!("value {AWKWARD}\n"));
        assert_eq!(run(&["cas", "ä key", AWKWARD, "-n"]).unwrap(), "swapped\n");
        assert_eq!(run(&["cas", "count", "-", "12"]).unwrap(), "swapped\n");
        assert!(run(&["put", "a", ""]).unwrap_err().starts_with("refused "));
        let stranger = outcome(start(language, (&peers, &"0".repeat(32)), &["get", "count"]));
        assert!(stranger.unwrap_err().starts_with("refused the token"));
        // A value from a client that does not encode.
        let session = cluster.ask(0, "open").replace("ok ", "");
        assert_eq!(cluster.ask(0, &format!("in {session} 1 put raw grün\\n100%")), "ok created");
        assert_eq!(run(&["get", "raw"]).unwrap(), "value grün\\n100%\n");

        // The same line comes again after `retry` and after no reply, but not after `lost`.
        let mock = TcpListener::bind("127.0.0.1:0").unwrap();
        let mock_address = mock.local_addr().unwrap().to_string();
        let client = start(language, (&mock_address, token), &["add", "a", "1"]);
        let line = "in S 1 add a 1";
        for (expected, reply) in [("open", "ok S\n"), (line, "retry later\n"), (line, ""), (line, "lost gone\n")] {
            let (mut link, request) = accept(&mock);
            assert_eq!(request, expected);
            link.write_all(reply.as_bytes()).unwrap();
        }
        assert_eq!(outcome(client).unwrap_err(), "lost gone\n");

        // The mock passes requests to the leader, which applies the command and dies in its reply.
        let leader = cluster.leader();
        let others = [0, 1, 2].map(|offset| &*cluster.addresses[(leader + offset) % 3]).join(",");
        let client = start(language, (&format!("{mock_address},{others}"), token), &["add", "count", "-2"]);
        let (link, request) = accept(&mock);
        writeln!(&link, "{}", cluster.ask(leader, &request)).unwrap();
        let (link, request) = accept(&mock);
        assert_eq!(cluster.ask(leader, &request), "ok 10");
        cluster.kill(leader);
        write!(&link, "ok 1").unwrap();
        drop((link, mock));
        assert_eq!(outcome(client).unwrap(), "10\n");
        assert_eq!(run(&["add", "count", "1"]).unwrap(), "11\n");
    }

    #[test]
    #[ignore = "needs Python"]
    fn the_client_in_python_keeps_values_and_executes_a_command_once() {
        Command::new("python3").arg("--version").output().expect("python3 is missing: run .ci/setup");
        check("python");
    }

    #[test]
    fn the_client_in_bash_keeps_values_and_executes_a_command_once() {
        check("bash");
    }
}
