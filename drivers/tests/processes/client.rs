//! Processes of the examples, direct connections to the client port of a node, and a mock of it.

use crate::*;

/// Returns the command for an example, which `cargo test --workspace` has built.
pub(crate) fn example(name: &str, arguments: &[&str]) -> Command {
    let file = std::path::Path::new("examples").join(name).with_extension(std::env::consts::EXE_EXTENSION);
    let example = std::env::current_exe().unwrap().ancestors().map(|folder| folder.join(&file)).find(|it| it.exists());
    let example = example.unwrap_or_else(|| panic!("run: cargo build -p quoring --example {name}"));
    let mut command = Command::new(example);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// A process that is killed when this is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    pub(crate) fn start(command: &mut Command) -> Self {
        Self(command.spawn().unwrap())
    }

    /// Writes to its standard input.
    pub(crate) fn tell(&self, input: impl AsRef<[u8]>) {
        self.0.stdin.as_ref().unwrap().write_all(input.as_ref()).unwrap();
    }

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

impl Drop for Process {
    fn drop(&mut self) {
        _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Runs `key_value` with this standard input until it ends.
pub(crate) fn run(arguments: &[&str], input: &[u8]) -> Ended {
    Ended::run(&mut example("key_value", arguments), input)
}

/// A client process that reads commands.
pub(crate) struct Client {
    pub(crate) process: Process,
    responses: Receiver<String>,
    messages: Receiver<String>,
}

impl Client {
    /// Starts a client that connects to node `first` first.
    pub(crate) fn start(peers: &str, first: usize) -> Self {
        let mut command = example("key_value", &["--client", "--peers", peers, "--at", &first.to_string()]);
        let mut process = Process::start(&mut command);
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

pub(crate) fn lines_of(output: Option<impl io::Read + Send + 'static>) -> Receiver<String> {
    let ((sender, receiver), lines) = (channel(), BufReader::new(output.unwrap()).lines());
    thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
    receiver
}

/// A connection to the node at an address. It is opened when it is needed.
pub(crate) struct Link(pub(crate) String, pub(crate) Option<BufReader<TcpStream>>);

impl Link {
    /// Sends a line and returns the reply; `None` if the connection fails.
    pub(crate) fn ask(&mut self, line: impl AsRef<[u8]>) -> Option<String> {
        let mut stream = self.1.take().or_else(|| TcpStream::connect(&self.0).ok().map(BufReader::new))?;
        let (socket, mut reply) = (stream.get_mut(), String::new());
        socket.set_read_timeout(Some(TIMEOUT)).and(socket.set_nodelay(true)).ok()?;
        socket.write_all(&[line.as_ref(), b"\n"].concat()).ok()?;
        stream.read_line(&mut reply).ok().filter(|_| reply.ends_with('\n'))?;
        self.1 = Some(stream);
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
        run(&[&["--client", "--peers", &self.address], arguments].concat(), input)
    }

    pub(crate) fn requests(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.requests.recv_timeout(TIMEOUT).expect("a request in time")).collect()
    }
}
