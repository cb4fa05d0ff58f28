//! The client protocol: one line of text per request, and one per answer.
//!
//! A request begins with a number, and its answer repeats that number. The node answers one request
//! at a time.
//!
//! | request | answer | meaning |
//! |---|---|---|
//! | | `0 ready NODE` or `0 failed REASON` | sent at the start |
//! | `7 status` | `7 status node=1 role=leader ...` | [`Node::status`] and a checksum |
//! | `7 put KEY VALUE` | `7 ok INDEX` | the value is committed, and applied on this node |
//! | `7 get KEY` | `7 value VALUE` | a linearizable read, on any node |
//! | `7 load COUNT SIZE` | `7 loaded COUNT` | writes `COUNT` commands of `SIZE` bytes |
//! | `7 peers` | `7 peers 0:heard=12000,holds=40,unsent=0 ...` | [`Node::peer_status`] |
//! | `7 refusals` | `7 refusals busy=2 ...` | [`Node::refusals`] |
//! | `7 members VOTERS` | `7 members VOTERS` | [`Node::set_members`], one bit for each voter |
//! | `7 transfer` | `7 done` | [`Node::transfer`] to any node |
//! | `7 hang MILLIS` | `7 done` | the program hangs for this time, with interrupts disabled |
//! | `7 halted` | `7 halted no` or `7 halted REASON` | [`Node::halted`] |
//!
//! In `peers`, `heard` is the time since the last frame of the peer in microseconds, `holds` is the
//! last entry that the leader knows to be stored there, and `unsent` counts frames that could not
//! be sent.
//!
//! Each request can also be answered with an error: `7 bad TEXT` if the request is invalid, `7
//! refused REASON` if nothing was stored, and `7 lost REASON` if it is unknown whether the command
//! is committed. A reason is the name of an error and its number, such as `not-leader 2`.

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::RawMutex;
use embedded_io_async::{Read, Write};
use quoring::client::Lost;
use quoring::{Clock, Duration, Node, NodeSet, Platform, ProposeError, Refused, Role};

use crate::application::Application;
use crate::command::Command;
use crate::request::Request;
use crate::text::{MAX_LINE, Text};

/// The time after which a request fails with `lost timeout`.
const TIMEOUT: Duration = Duration::from_millis(2000);

/// The largest command that `load` proposes.
const MAX_COMMAND: usize = 128;

/// The register that `load` writes.
const LOAD_REGISTER: u8 = 63;

/// Answers the requests of clients on a line.
pub struct Service<'a, P: Platform, M: RawMutex, C> {
    /// The node.
    pub node: Node<'a, P>,
    /// The application that the node replicates.
    pub application: &'a Application<M>,
    /// Measures the timeout of requests.
    pub clock: C,
}

/// The reason why a request failed.
enum Failure {
    /// The request is invalid.
    Bad(&'static str),
    /// Nothing was stored.
    Refused(Refused),
    /// It is unknown whether the command is committed.
    Lost(Lost),
    /// There was no answer in time. It is unknown whether the command is committed.
    Timeout,
}

impl<P: Platform, M: RawMutex, C: Clock> Service<'_, P, M, C> {
    /// Answers requests until the line ends or fails.
    pub async fn serve<L: Read + Write>(&self, mut line: L) -> Result<(), L::Error> {
        let mut greeting = Text::answer_to(0);
        greeting.words(" ready ").number(self.node.status().id.get().into());
        greeting.write(&mut line).await?;
        let (mut request, mut chunk, mut cut) = (heapless::Vec::<u8, MAX_LINE>::new(), [0; 16], false);
        loop {
            line.flush().await?;
            let len = line.read(&mut chunk).await?;
            if len == 0 {
                return Ok(());
            }
            for byte in chunk.get(..len).unwrap_or_default() {
                if *byte != b'\n' {
                    cut |= request.push(*byte).is_err();
                    continue;
                }
                let (id, parsed) = Request::parse(&request);
                let answer = self.answer(id, if cut { Err("line too long") } else { parsed }).await;
                answer.write(&mut line).await?;
                request.clear();
                cut = false;
            }
        }
    }

    /// Returns the answer to a request.
    async fn answer(&self, id: u32, request: Result<Request, &'static str>) -> Text {
        let mut text = Text::answer_to(id);
        match self.try_answer(&mut text, request).await {
            Ok(()) => &mut text,
            Err(Failure::Bad(wrong)) => text.words(" bad ").words(wrong),
            Err(Failure::Refused(refused)) => text.words(" refused ").reason(refused),
            Err(Failure::Lost(lost)) => text.words(" lost ").reason(lost),
            Err(Failure::Timeout) => text.words(" lost timeout"),
        };
        text
    }

    async fn try_answer(&self, text: &mut Text, request: Result<Request, &'static str>) -> Result<(), Failure> {
        match request.map_err(Failure::Bad)? {
            Request::Status => self.status(text),
            Request::Peers => self.peers(text),
            Request::Refusals => {
                text.words(" refusals");
                for (reason, count) in self.node.refusals().iter() {
                    text.words(" ").words(reason).words("=").number(count.into());
                }
            }
            Request::Halted => {
                text.words(" halted ");
                match self.node.halted() {
                    Some(halt) => text.reason(halt),
                    None => text.words("no"),
                };
            }
            Request::Put(key, value) => {
                let command = Command { key: key as u8, value };
                #[cfg(feature = "versions")]
                if self.node.command_version() >= 1 {
                    text.words(" ok ").number(self.propose(&command.encode_short()).await?);
                    return Ok(());
                }
                let index = self.propose(&command.encode()).await?;
                text.words(" ok ").number(index);
            }
            #[cfg(feature = "membership")]
            Request::Members(voters) => {
                let members = quoring::Members::voters(NodeSet::from_bits(voters));
                self.in_time(self.node.set_members(members)).await?.map_err(|error| match error {
                    quoring::members::MembersError::Refused(refused) => Failure::Refused(refused),
                    _ => Failure::Bad("these members are not possible now"),
                })?;
                text.words(" members ").number(voters.into());
            }
            #[cfg(feature = "output")]
            Request::Transfer => {
                self.in_time(self.node.transfer(None)).await?.map_err(|error| match error {
                    quoring::members::TransferError::Refused(refused) => Failure::Refused(refused),
                    _ => Failure::Bad("no node can take over now"),
                })?;
                text.words(" done");
            }
            #[cfg(feature = "output")]
            Request::Hang(millis) => {
                let end = self.clock.now() + Duration::from_millis(millis.into());
                critical_section::with(|_| while self.clock.now() < end {});
                text.words(" done");
            }
            Request::Get(key) => {
                self.in_time(self.node.read()).await?.map_err(Failure::Refused)?;
                text.words(" value ").number(self.application.with(|registers| registers.get(key as u8)).into());
            }
            Request::Load(count, size) => {
                self.load(count, size).await?;
                text.words(" loaded ").number(count.into());
            }
        }
        Ok(())
    }

    /// Proposes a command, and returns the index at which it was applied.
    async fn propose(&self, command: &[u8]) -> Result<u64, Failure> {
        let answer = self.in_time(self.node.propose(command)).await?.map_err(|error| match error {
            ProposeError::Refused(refused) => Failure::Refused(refused),
            ProposeError::Lost(lost) => Failure::Lost(lost),
        })?;
        Ok(answer.first_chunk().copied().map_or(0, u64::from_le_bytes))
    }

    async fn load(&self, count: u32, size: u32) -> Result<(), Failure> {
        let mut command = [0; MAX_COMMAND];
        let command = command.get_mut(..size as usize).filter(|command| command.len() >= Command::SIZE);
        let command = command.ok_or(Failure::Bad("SIZE must be 8 to 128"))?;
        for value in 0..count {
            if let Some(head) = command.first_chunk_mut() {
                *head = Command { key: LOAD_REGISTER, value }.encode();
            }
            self.propose(command).await?;
        }
        Ok(())
    }

    fn status(&self, text: &mut Text) {
        let (applied, digest) = self.application.with(|registers| (registers.applied(), registers.digest()));
        let status = self.node.status();
        text.words(" status node=").number(status.id.get().into()).words(" role=").words(match status.role {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Halted => "halted",
            Role::PreCandidate | Role::Candidate => "candidate",
        });
        text.words(" leader=");
        match status.leader {
            Some(leader) => text.number(leader.get().into()),
            None => text.words("-"),
        };
        for (name, number) in [
            (" term=", status.term.0.into()),
            (" last=", status.last.0),
            (" committed=", status.committed.0),
            (" applied=", applied),
            (" durable=", status.durable.0),
            (" start=", status.start.0),
            (" snapshot=", status.snapshot.0),
        ] {
            text.words(name).number(number);
        }
        #[cfg(feature = "versions")]
        text.words(" commands=").number(self.node.command_version().into());
        text.words(" digest=").hex(digest);
        text.words(if status.is_recovering { " recovering=yes" } else { " recovering=no" });
    }

    fn peers(&self, text: &mut Text) {
        text.words(" peers");
        for peer in NodeSet::first(32).iter().filter_map(|id| self.node.peer_status(id)) {
            text.words(" ").number(peer.id.get().into()).words(":heard=");
            match peer.silence {
                Some(silence) => text.number(silence.0),
                None => text.words("never"),
            };
            text.words(",holds=").number(peer.matched.0).words(",unsent=").number(peer.send_failures.into());
        }
    }

    async fn in_time<F: Future>(&self, future: F) -> Result<F::Output, Failure> {
        let deadline = self.clock.now() + TIMEOUT;
        match select(future, self.clock.sleep_until(deadline)).await {
            Either::First(outcome) => Ok(outcome),
            Either::Second(()) => Err(Failure::Timeout),
        }
    }
}
