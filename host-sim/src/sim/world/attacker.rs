//! An attacker on authenticated links. It records everything, and replays any of it: unchanged,
//! truncated, spliced or readdressed. A tenth of the runs have one.
//!
//! In these runs, each message that a node receives must have been sent to this start of the node
//! by another node, and must not have been received before.

use std::cell::{RefCell, RefMut};
use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, NodeId, Transport};
use quoring_core::Planted;

use super::{Delivery, LinkError, Micros, SimEvent, SimTransport, World, uncounted};
use crate::sim::node::{SimClock, digest};
use crate::sim::prng::Prng;
use crate::{Checker, Fault, Options};

/// Size in bytes of a hello, and of the trailer of a sealed message.
const HELLO: usize = 32;
const TRAILER: usize = 12;

/// The attacker sends one message for this many messages of the nodes.
const INTERVAL: u64 = 8;

/// How many messages the attacker remembers. Newer ones take the places of random ones.
const MEMORY: usize = 4096;

/// A session that works is not replaced. It certainly works for this time after a message.
const FRESH: Micros = 15_000;
/// The maximum delay of most hellos.
const LATE: Micros = 2_000_000;

/// The attacker, and what the nodes have sent and received.
pub(crate) struct Attacker {
    recorded: Vec<Vec<u8>>,
    /// For each sealed message: when it was sent, and whether it was received.
    sent: HashMap<u64, (Micros, bool)>,
    nodes: Vec<Endpoint>,
    prng: Prng,
    /// Whether the nodes have a source of random numbers. It hides that an incarnation is not
    /// durable.
    hides_restarts: bool,
}

#[derive(Clone, Default)]
struct Endpoint {
    started_at: Micros,
    /// When its incarnation last became durable. It begins new sessions then, also long after its
    /// start if its recovery took long.
    renewed_at: Micros,
    /// The digest and the sender of the message that its link delivered last.
    last: (u64, usize),
    /// Whether that was a hello. The node then learns at most that another one has its id.
    is_hello: bool,
    /// The number of sessions that it has begun since its start.
    sessions: u32,
    peers: [Peer; NodeId::COUNT],
}

/// What a node knows about another one.
#[derive(Clone, Copy, Default)]
struct Peer {
    /// When the last session began.
    begun: Option<Micros>,
    /// When the last message was sent, and when it was received.
    heard: Option<(Micros, Micros)>,
}

impl Attacker {
    pub(crate) fn new(options: &Options) -> Option<Self> {
        let planted = options.core_plant();
        let is_planted = planted.is_some_and(|fault| Planted::OF_SEALS.contains(&fault));
        if options.nodes < 2 || !options.seed.is_multiple_of(10) && !is_planted {
            return None;
        }
        Some(Self {
            recorded: Vec::new(),
            sent: HashMap::new(),
            nodes: vec![Endpoint::default(); options.nodes + 1],
            prng: Prng::new(options.seed, "attacker"),
            hides_restarts: planted != Some(Planted::IncarnationNotDurable),
        })
    }

    /// Notes for the checker that a node has sent a message to `to`.
    fn note_sent(&mut self, now: Micros, to: usize, message: &[u8]) {
        if message.len() != HELLO {
            self.sent.insert(digest(to as u64, message), (now, false));
        }
    }

    /// Records a message on its way to `to`. Sometimes returns another one, with its receiver.
    fn listen(&mut self, to: usize, message: &[u8]) -> Option<(usize, Vec<u8>)> {
        let prng = &mut self.prng;
        if self.recorded.len() < MEMORY {
            self.recorded.push(message.to_vec());
        } else {
            self.recorded[prng.below(MEMORY as u64) as usize] = message.to_vec();
        }
        if prng.below(INTERVAL) > 0 {
            return None;
        }
        // Recent messages more often than old ones.
        let back = prng.octaves(1, self.recorded.len() as u64 + 1) as usize;
        let mut forged = self.recorded[self.recorded.len().saturating_sub(back)].clone();
        let mut receiver = forged.get(7).map_or(to, |id| usize::from(*id)).min(self.nodes.len() - 2);
        match prng.below(10) {
            0 => forged.truncate(prng.below(forged.len() as u64 + 1) as usize),
            1 => forged.extend_from_slice(message),
            2 if forged.len() > 8 => {
                receiver = prng.below(self.nodes.len() as u64 - 1) as usize;
                (forged[6], forged[7]) = (prng.below(self.nodes.len() as u64 - 1) as u8, receiver as u8);
            }
            3 => forged.truncate(forged.len().saturating_sub(TRAILER)),
            _ => {}
        }
        Some((receiver, forged))
    }

    /// Checks a message that has passed a node's authentication.
    fn check(&mut self, now: Micros, node: usize) -> Result<(), String> {
        let Endpoint { started_at, last: (message, from), is_hello, peers, .. } = &mut self.nodes[node];
        if *is_hello {
            return Ok(());
        }
        let Some((sent, is_received)) = self.sent.get_mut(message) else {
            return Err(format!("received a frame from {from} that no node has sent"));
        };
        peers[*from].heard = Some((*sent, now));
        require!(!std::mem::replace(is_received, true), "received a frame from {from} twice")?;
        require!(sent >= started_at, "received a frame from {from} that was sent before it started")
    }

    /// Checks the newest session of a node, if the number of its `sessions` has changed.
    fn check_session(&mut self, now: Micros, node: usize, sessions: u32) -> Result<(), String> {
        if std::mem::replace(&mut self.nodes[node].sessions, sessions) == sessions {
            return Ok(());
        }
        let from = self.nodes[node].last.1;
        let Endpoint { renewed_at, peers, .. } = &self.nodes[from];
        let (renewed_at, begun_there) = ((*renewed_at).max(self.nodes[node].renewed_at), peers[node].begun);
        let Peer { begun, heard } = &mut self.nodes[node].peers[from];
        // Soon after that, a late hello of the peer's earlier start may have begun the last one.
        let has_restarted = begun.is_none_or(|begun| begun <= renewed_at + LATE);
        // The peer was in the same session when it sent the last message, and has begun no other.
        // After a pause, it may send a message and then begin a session within one microsecond.
        let is_fresh = heard.is_some_and(|(sent, received)| {
            received + FRESH > now && Some(received) > *begun && Some(sent) > begun_there
        });
        *begun = Some(now);
        require!(!is_fresh || has_restarted, "began another session with {from} although the last one works")
    }
}

/// Returns the message of the core in a sealed one; `None` for a hello.
pub(crate) fn unsealed(message: &[u8]) -> Option<&[u8]> {
    if message.len() == HELLO { None } else { message.get(..message.len().saturating_sub(TRAILER)) }
}

pub(super) type SealedLink<T> = Box<Sealed<NoopRawMutex, T, SimClock, { NodeId::COUNT - 1 }>>;

/// The transport of a node: authenticated if there is an attacker.
pub(crate) struct SimLink {
    open: SimTransport,
    sealed: Option<SealedLink<SimTransport>>,
}

impl SimLink {
    pub(crate) fn new(world: &Rc<World>, node: usize, config: &Config) -> Self {
        let open = || SimTransport { world: Rc::clone(world), node };
        Self { open: open(), sealed: world.seal_link(node, config, open()) }
    }
}

impl Transport for SimLink {
    type Error = LinkError;

    fn needs_incarnation(&self) -> bool {
        self.sealed.as_ref().is_some_and(|sealed| sealed.needs_incarnation())
    }

    fn set_incarnation(&self, incarnation: u32) {
        let Some(sealed) = &self.sealed else { return };
        self.open.world.note_incarnation(self.open.node);
        sealed.set_incarnation(incarnation);
    }

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), LinkError> {
        let Some(sealed) = &self.sealed else { return self.open.send(peer, message).await };
        let mut buffer = uncounted(|| vec![0; (message.len() + TRAILER).max(HELLO)]);
        buffer[..message.len()].copy_from_slice(message);
        let Some(len) = sealed.seal(peer, &mut buffer, message.len()) else { return Ok(()) };
        sealed.send(peer, &buffer[..len]).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, LinkError> {
        let Some(sealed) = &self.sealed else { return self.open.receive(buffer).await };
        let SimTransport { ref world, node } = self.open;
        let mut message = uncounted(|| vec![0; buffer.len() + TRAILER]);
        let len = {
            let mut receiving = pin!(sealed.receive(&mut message));
            let received = poll_fn(|cx| {
                let polled = receiving.as_mut().poll(cx);
                world.check_sealed_session(node, sealed.counts().sessions);
                polled
            });
            received.await?
        };
        world.check_opened_message(node);
        buffer[..len].copy_from_slice(&message[..len]);
        Ok(len)
    }
}

impl World {
    /// Authenticates the link of a node that starts, if there is an attacker.
    pub(super) fn seal_link<T>(self: &Rc<Self>, node: usize, config: &Config, link: T) -> Option<SealedLink<T>> {
        let Attacker { nodes, prng, hides_restarts, .. } = &mut *self.attacker.as_ref()?.borrow_mut();
        nodes[node] = Endpoint { started_at: self.now(), renewed_at: self.now(), ..Endpoint::default() };
        let seed = if *hides_restarts { prng.next() | 1 } else { 0 };
        let clock = SimClock { world: Rc::clone(self), node, seed };
        Some(Box::new(Sealed::new(link, clock, config, SipMac, *b"key of all nodes").expect("a valid key")))
    }

    pub(super) fn note_incarnation(&self, node: usize) {
        self.attacker().nodes[node].renewed_at = self.now();
    }

    pub(super) fn check_sealed_session(&self, node: usize, sessions: u32) {
        let result = uncounted(|| self.attacker().check_session(self.now(), node, sessions));
        // A second board with the id of an idle node may take its place for a while.
        if let (Err(what), None) = (result, self.conflict.get()) {
            self.report(Checker::Seals, node, what);
        }
    }

    pub(super) fn check_opened_message(&self, node: usize) {
        self.check(Checker::Seals, node, |_| self.attacker().check(self.now(), node));
    }

    fn attacker(&self) -> RefMut<'_, Attacker> {
        self.attacker.as_ref().expect("only runs with an attacker have sealed links").borrow_mut()
    }

    pub(crate) fn note_delivery(&self, node: usize, message: &[u8]) {
        let Some(mut attacker) = self.attacker.as_ref().map(RefCell::borrow_mut) else { return };
        let from = message.get(6).map_or(0, |id| usize::from(*id) % NodeId::COUNT).min(self.nodes());
        let endpoint = &mut attacker.nodes[node];
        (endpoint.last, endpoint.is_hello) =
            ((digest(self.node_id(node) as u64, message), from), message.len() == HELLO);
    }

    /// Lets the attacker hear a message, and sends any message that it derives.
    ///
    /// It cannot record what a node sends while it is unplugged. That message can still arrive, if
    /// it waits in the queue of a slow link until the node is plugged in again.
    pub(crate) fn attack(&self, to: usize, message: &[u8], is_plugged_in: bool) {
        let Some(attacker) = &self.attacker else { return };
        attacker.borrow_mut().note_sent(self.now(), to, message);
        if !is_plugged_in {
            return;
        }
        let forged = attacker.borrow_mut().listen(to, message);
        if let Some((to, message)) = forged {
            self.count_fault(Fault::Attacks);
            let delay = attacker.borrow_mut().prng.octaves(10, 400_000);
            self.schedule_after(delay, SimEvent::MessageArrival(Delivery { from: to, to, number: 0, message }));
        }
    }
}
