//! Processes of `quoring`, direct connections to the client port of a node, and a mock of it.

use quoring::transport::sealed::{Cipher, SipMac24};

use crate::*;

/// The token of clients that talk to a [`MockNode`].
pub(crate) const MOCK_TOKEN: &str = "0123456789abcdef0123456789abcdef";

pub(crate) fn quoring(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quoring"));
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs `quoring` with this standard input until it ends.
pub(crate) fn run(arguments: &[&str], input: &[u8]) -> Ended {
    Ended::run(&mut quoring(arguments), input)
}

/// Gives a command to the node with this id and `--dir`.
pub(crate) fn control(dir: &Path, node: usize, command: &str) -> Ended {
    Ended::run(quoring(&["control", &node.to_string(), "--dir", dir.to_str().unwrap()]).args(command.split(' ')), b"")
}

/// Returns the token for the key in this folder. Clients store it, so it must never change.
pub(crate) fn token_in(dir: &Path) -> String {
    let key = await_some("the key", || fs::read(dir.join("cluster.key")).ok());
    let token = SipMac24.derive(key.first_chunk().unwrap(), b"the token of the store's clients");
    format!("{:032x}", u128::from_be_bytes(token))
}

impl Process {
    /// Sends it the signal with this name.
    #[cfg(target_os = "linux")]
    pub(crate) fn signal(&self, name: &str) {
        assert!(Command::new("sh").args(["-c", &format!("kill -{name} {}", self.0.id())]).status().unwrap().success());
    }

    /// Closes its input, and returns its exit code.
    pub(crate) fn end(mut self) -> Option<i32> {
        self.0.wait().unwrap().code()
    }
}

/// A client process that reads commands.
pub(crate) struct Client {
    pub(crate) process: Process,
    responses: Receiver<String>,
    messages: Receiver<String>,
}

impl Client {
    /// Starts a client that connects to node `first` first.
    pub(crate) fn start(peers: &str, first: usize, token: &str) -> Self {
        let mut command = quoring(&["client", "--peers", peers, "--at", &first.to_string()]);
        let mut process = Process::start(command.env("QUORING_TOKEN", token));
        let (responses, messages) = (lines_of(process.0.stdout.take()), lines_of(process.0.stderr.take()));
        Self { process, responses, messages }
    }

    pub(crate) fn send(&self, line: &str) {
        self.process.tell(format!("{line}\n"));
    }

    /// Returns the response to the oldest command without one.
    pub(crate) fn response(&self) -> String {
        self.responses.recv_timeout(TIMEOUT).expect("a response in time")
    }

    pub(crate) fn execute(&self, command: &str) -> String {
        self.send(command);
        self.response()
    }

    /// Returns the next line of its standard error.
    pub(crate) fn message(&self) -> String {
        self.messages.recv_timeout(TIMEOUT).expect("a message in time")
    }
}

/// A connection to the node at an address. It is opened when it is needed.
pub(crate) struct Link {
    address: String,
    token: Option<String>,
    stream: Option<BufReader<TcpStream>>,
}

impl Link {
    pub(crate) fn new(address: &str, token: Option<String>) -> Self {
        Self { address: address.into(), token, stream: None }
    }

    /// Sends a line and returns the reply; `None` if the connection fails.
    pub(crate) fn ask(&mut self, line: impl AsRef<[u8]>) -> Option<String> {
        self.ask_bytes(line.as_ref())
    }

    fn ask_bytes(&mut self, line: &[u8]) -> Option<String> {
        if self.stream.is_none() {
            self.stream = Some(BufReader::new(TcpStream::connect(&self.address).ok()?));
            if let Some(token) = &self.token {
                self.ask_bytes(format!("auth {token}").as_bytes())?;
            }
        }
        let mut stream = self.stream.take()?;
        let (socket, mut reply) = (stream.get_mut(), String::new());
        socket.set_read_timeout(Some(TIMEOUT)).and(socket.set_nodelay(true)).ok()?;
        socket.write_all(&[line, b"\n"].concat()).ok()?;
        stream.read_line(&mut reply).ok().filter(|_| reply.ends_with('\n'))?;
        self.stream = Some(stream);
        Some(reply.trim_end().into())
    }

    /// Sends a line until the reply is not `retry`, and returns the reply. On a busy machine, any
    /// request can meet an election or take too long.
    #[track_caller]
    pub(crate) fn execute(&mut self, line: &str) -> String {
        await_some(line, || self.ask(line).filter(|reply| !reply.starts_with("retry ")))
    }
}

/// A server that replies as the test says.
pub(crate) struct MockNode {
    pub(crate) address: String,
    requests: Receiver<String>,
}

impl MockNode {
    /// Starts a server. If `reply` returns `None`, it closes the connection instead.
    pub(crate) fn start(mut reply: impl FnMut(&str) -> Option<String> + Send + 'static) -> Self {
        let (listener, (sender, requests)) = (TcpListener::bind(local(0)).unwrap(), channel());
        let address = listener.local_addr().unwrap().to_string();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                for request in BufReader::new(&client).lines().map_while(Result::ok) {
                    if request == format!("auth {MOCK_TOKEN}") {
                        _ = writeln!(&client, "ok authenticated");
                        continue;
                    }
                    _ = sender.send(request.clone());
                    let Some(reply) = reply(&request) else { break };
                    _ = (&client).write_all(format!("{reply}\n").as_bytes());
                }
            }
        });
        Self { address, requests }
    }

    /// Runs a client of this server until it ends.
    pub(crate) fn run(&self, arguments: &[&str], input: &[u8]) -> Ended {
        let mut client = quoring(&["client", "--peers", &self.address]);
        Ended::run(client.args(arguments).env("QUORING_TOKEN", MOCK_TOKEN), input)
    }

    pub(crate) fn requests(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.requests.recv_timeout(TIMEOUT).expect("a request in time")).collect()
    }
}
