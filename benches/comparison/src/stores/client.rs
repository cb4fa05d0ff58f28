//! A client, which speaks the protocol of each store and checks every reply.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::grpc::{Channel, field};
use crate::servers::Store;

/// A client that writes new values to its own key. Key and value have 8 and 24 bytes.
pub(crate) struct Client {
    pub(crate) connection: Connection,
    pub(crate) key: String,
    /// The session, in which `quoring serve` executes each write exactly once.
    session: String,
    commands: u64,
    /// The number of values that the key has had.
    writes: u64,
}

impl Client {
    pub(crate) async fn connect_all(store: Store, address: SocketAddr, count: usize) -> Result<Vec<Self>> {
        let mut clients = Vec::<Self>::new();
        for number in 0..count {
            let mut connection = match clients.first().map(|client| &client.connection) {
                Some(Connection::Grpc(channel)) if store == Store::EtcdOneConnection => {
                    Connection::Grpc(channel.clone())
                }
                _ => Connection::open(store, address).await?,
            };
            let session = if store == Store::KeyValue { connection.line("open").await? } else { String::new() };
            clients.push(Self { connection, key: format!("key-{number:04}"), session, commands: 0, writes: 0 });
        }
        Ok(clients)
    }

    /// Returns the value that was written last.
    pub(crate) fn value(&self) -> String {
        format!("{:024}", self.writes)
    }

    pub(crate) async fn write(&mut self) -> Result<()> {
        self.writes += 1;
        self.put(&self.key.clone(), &self.value(), self.writes == 1).await
    }

    /// Creates 30 more keys, which take 15.5 KiB with their values.
    pub(crate) async fn fill(&mut self) -> Result<()> {
        for number in 10..40 {
            self.put(&format!("{}-large-{number}", self.key), &"v".repeat(510), true).await?;
        }
        Ok(())
    }

    async fn put(&mut self, key: &str, value: &str, is_new: bool) -> Result<()> {
        self.commands += 1;
        let Self { connection, session, commands, .. } = self;
        let is_done = match connection {
            Connection::Lines(_) => {
                let reply = connection.line(&format!("in {session} {commands} put {key} {value}")).await?;
                reply == if is_new { "created" } else { "replaced" }
            }
            Connection::Grpc(channel) => field(&channel.call("KV/Put", &[key, value]).await?, &[1, 3]).is_some(),
            Connection::Http(_) => {
                let request = format!(r#"{{"Set":{{"key":"{key}","value":"{value}"}}}}"#);
                connection.http("POST /write", &request).await?.starts_with(r#"{"Ok""#)
            }
        };
        ensure!(is_done, "write {commands} to {key} has failed");
        Ok(())
    }
}

/// A connection to `quoring serve`, etcd or the store of openraft.
pub(crate) enum Connection {
    Lines(BufReader<TcpStream>),
    Grpc(Channel),
    Http(BufReader<TcpStream>),
}

impl Connection {
    pub(crate) async fn open(store: Store, address: SocketAddr) -> Result<Self> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        Ok(match store {
            Store::KeyValue => {
                let mut connection = Self::Lines(BufReader::new(socket));
                connection.line(&format!("auth {}", crate::servers::TOKEN)).await?;
                connection
            }
            Store::Etcd | Store::EtcdOneConnection => Self::Grpc(Channel::open(socket).await?),
            Store::Openraft => Self::Http(BufReader::new(socket)),
        })
    }

    pub(crate) async fn leads(&mut self) -> Result<bool> {
        Ok(match self {
            Self::Lines(_) => self.line("status").await?.contains(": leader,"),
            Self::Grpc(channel) => {
                let status = channel.call("Maintenance/Status", &[]).await?;
                field(&status, &[4]).is_some_and(|leader| Some(leader) == field(&status, &[1, 2]))
            }
            Self::Http(_) => self.http("GET /metrics", "").await?.contains(r#""state":"Leader""#),
        })
    }

    /// Whether a key has this value.
    pub(crate) async fn has(&mut self, key: &str, value: &str) -> Result<bool> {
        Ok(match self {
            Self::Lines(_) => self.line(&format!("get {key}")).await?.ends_with(value),
            Self::Grpc(channel) => field(&channel.call("KV/Range", &[key]).await?, &[2, 5]) == Some(value.as_bytes()),
            Self::Http(_) => self.http("POST /read", &format!(r#""{key}""#)).await?.contains(value),
        })
    }

    /// Sends a line, and returns the result after `ok`.
    async fn line(&mut self, request: &str) -> Result<String> {
        let Self::Lines(socket) = self else { bail!("the store takes no lines") };
        let mut reply = String::new();
        while reply.is_empty() || reply.starts_with("retry") {
            reply.clear();
            socket.write_all(format!("{request}\n").as_bytes()).await?;
            ensure!(socket.read_line(&mut reply).await? > 0, "the connection has ended");
        }
        Ok(reply.trim_end().strip_prefix("ok ").with_context(|| format!("{request}: {reply}"))?.to_owned())
    }

    /// Sends a request of HTTP/1.1, and returns the body of the response.
    pub(crate) async fn http(&mut self, target: &str, body: &str) -> Result<String> {
        let Self::Http(socket) = self else { bail!("the store takes no HTTP") };
        let request = format!("{target} HTTP/1.1\r\nhost: store\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        socket.write_all(request.as_bytes()).await?;
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(socket.read_line(&mut head).await? > 0, "the connection has ended");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.filter(|_| head.starts_with("HTTP/1.1 200")).context(head.clone())?.parse()?];
        socket.read_exact(&mut body).await?;
        Ok(String::from_utf8(body)?)
    }
}
