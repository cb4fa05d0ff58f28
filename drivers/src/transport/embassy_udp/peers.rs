//! The sending side: a queue for each peer, and the rules that get the peers' hardware addresses
//! into the neighbor cache of the stack.
//!
//! # Turns
//! The stack asks the network for one unknown address per second: that of the first socket that has
//! a message for such a peer. If that peer is dead, the stack asks for it again and again, and
//! never for the others. So if messages are stuck for a second, the unknown peers take turns: only
//! one of them may have messages in its queue, and the stack asks for that one.
//!
//! A peer is known while messages from it arrive, because each of them refreshes its address in the
//! stack. Known peers take no part in the turns. But with DHCP, a link loss flushes the neighbor
//! cache, and a received message creates no entry. So once a queue is full, each peer whose queue
//! is stuck becomes unknown until that queue drains.
//!
//! # Keep-alives
//! Followers send no messages to each other, but an election has no time for turns. So each silent
//! peer gets a keep-alive: a datagram to a port where no node listens. It makes the stack ask for a
//! missing address, and it refreshes this node's address in the peer's stack. That stack answers
//! with ICMP "port unreachable", which refreshes the peer's address here.
//!
//! Messages go first: keep-alives are sent one at a time, only while no message needs the stack to
//! ask, and they never start a turn. Received messages trigger them, so they need no timer, and a
//! node that is reconnected sends them at once.

use core::cell::{Cell, RefCell};
use core::fmt;
use core::future::poll_fn;
use core::task::Poll;

use embassy_futures::poll_once;
use embassy_net::udp::{SendError, UdpSocket};
use embassy_net::{IpAddress, IpEndpoint};
use embassy_time::{Duration, Instant, with_timeout};
use quoring_core::NodeId;

use super::Error;

/// How long a message waits for space in the queue to its peer.
const QUEUE_TIMEOUT: Duration = Duration::from_millis(20);

/// How long a peer counts as known after its last message. The stack forgets addresses after 60 s.
const KNOWN_FOR: Duration = Duration::from_secs(50);

/// How long messages may be stuck in the queues to unknown peers before the turns start.
const TURNS_AFTER: Duration = Duration::from_millis(900);

/// The longest duration of a turn. The stack waits for a second after it has asked for another
/// peer. If the socket tried meanwhile, it waits for one more second. Then the peer must answer.
const TURN_LIMIT: Duration = Duration::from_millis(2250);

/// How long a peer gets no messages after it did not answer in its turn. Meanwhile the stack can
/// ask for hosts of the firmware's other sockets.
const PAUSE: Duration = Duration::from_secs(2);

/// How long a peer is silent before it gets a keep-alive, and the time until its next one. Two in a
/// row may be lost before the stack forgets the address.
const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(15);

/// The time between keep-alives to different peers, and how long each may wait for an address. If
/// the stack has just asked for another peer, it tries again after a second.
const KEEP_ALIVE_GAP: Duration = Duration::from_millis(1100);

/// The port of the discard protocol. At its own port, a node would count a keep-alive as damaged.
const DISCARD_PORT: u16 = 9;

/// Size in bytes of the longest message that an Ethernet packet carries with IPv6.
const IPV6_MESSAGE_LIMIT: usize = 1452;

pub(super) struct Peers<'d, const PEERS: usize> {
    addresses: [(NodeId, Cell<IpEndpoint>); PEERS],
    /// In the order of the addresses.
    queues: [PeerQueue<'d>; PEERS],
    /// The index of the peer that has its turn, or had the last one.
    turn: Cell<usize>,
    has_turn: Cell<bool>,
    /// When the next turn starts; `None` if no message waits for an address.
    next_at: Cell<Option<Instant>>,
    /// Until when no peer gets a keep-alive.
    quiet_until: Cell<Instant>,
}

struct PeerQueue<'d> {
    socket: RefCell<UdpSocket<'d>>,
    /// Until when the peer is known.
    known_until: Cell<Instant>,
    /// Whether the stack has forgotten its address early.
    is_forgotten: Cell<bool>,
    /// When the last message has entered the queue, unless that was cleared since.
    put_at: Cell<Option<Instant>>,
    /// Whether messages were dropped because another peer had its turn.
    has_dropped: Cell<bool>,
    /// Until when the peer gets no messages.
    paused_until: Cell<Instant>,
    /// When the peer is due for a keep-alive.
    keep_alive_at: Cell<Instant>,
}

impl<'d, const PEERS: usize> Peers<'d, PEERS> {
    pub(super) fn new(addresses: [(NodeId, IpEndpoint); PEERS], sockets: [UdpSocket<'d>; PEERS]) -> Self {
        let queues = sockets.map(|socket| PeerQueue {
            socket: RefCell::new(socket),
            known_until: Cell::new(Instant::MIN),
            is_forgotten: Cell::new(false),
            put_at: Cell::new(None),
            has_dropped: Cell::new(false),
            paused_until: Cell::new(Instant::MIN),
            keep_alive_at: Cell::new(Instant::MIN),
        });
        let addresses = addresses.map(|(peer, address)| (peer, Cell::new(address)));
        Self {
            addresses,
            queues,
            turn: Cell::new(PEERS),
            has_turn: Cell::new(false),
            next_at: Cell::new(None),
            quiet_until: Cell::new(Instant::MIN),
        }
    }

    pub(super) async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        let (index, address, queue) = self.find(peer)?;
        let now = Instant::now();
        if !queue.is_known(now) {
            self.defer_keep_alives(now, TURN_LIMIT);
            self.take_turns(now);
            if now < queue.paused_until.get() {
                return Err(Error::Busy);
            }
            if self.has_turn.get() && self.turn.get() != index {
                queue.has_dropped.set(true);
                return Err(Error::Busy);
            }
            if self.next_at.get().is_none() {
                self.next_at.set(Some(now + TURNS_AFTER));
            }
        }
        // Without IPv6 in the stack, this is never true and needs no code.
        if !matches!(address.get().addr, IpAddress::Ipv4(_)) && message.len() > IPV6_MESSAGE_LIMIT {
            // The stack drops such a message without an error, and does not tell the size of its
            // packets. It still gets the message, because the link may have larger ones.
            let _ = poll_once(queue.put(address.get(), message));
            return Err(Error::TooLarge(message.len()));
        }
        match poll_once(queue.put(address.get(), message)) {
            Poll::Ready(sent) => sent,
            Poll::Pending => {
                self.forget_stuck_peers(now);
                with_timeout(QUEUE_TIMEOUT, queue.put(address.get(), message)).await.unwrap_or(Err(Error::Busy))
            }
        }
    }

    /// Notes that a message from this address was received.
    pub(super) fn note_received(&self, address: IpAddress) {
        let now = Instant::now();
        for ((_, endpoint), queue) in self.addresses.iter().zip(&self.queues) {
            if endpoint.get().addr != address {
                continue;
            }
            if queue.is_forgotten.get() && !queue.has_drained() {
                // It is alive, so its next turn can succeed.
                queue.paused_until.set(Instant::MIN);
            } else {
                queue.is_forgotten.set(false);
                queue.keep_alive_at.set(now + KEEP_ALIVE_AFTER);
                if queue.known_until.replace(now + KNOWN_FOR) <= now {
                    // After a restart, the stack must ask for this peer before the node responds.
                    self.defer_keep_alives(now, KEEP_ALIVE_GAP);
                }
            }
        }
        self.take_turns(now);
        if now >= self.quiet_until.get() {
            self.send_keep_alive(now);
        }
    }

    /// Sets the address of a peer, and drops the messages to its last address.
    pub(super) fn set_address(&self, peer: NodeId, new: IpEndpoint) -> Result<(), Error> {
        let (_, address, queue) = self.find(peer)?;
        address.set(new);
        queue.clear();
        queue.known_until.set(Instant::MIN);
        queue.is_forgotten.set(false);
        queue.paused_until.set(Instant::MIN);
        queue.keep_alive_at.set(Instant::MIN);
        Ok(())
    }

    /// Returns the index, the address and the queue of a peer.
    fn find(&self, peer: NodeId) -> Result<(usize, &Cell<IpEndpoint>, &PeerQueue<'d>), Error> {
        let mut peers = self.addresses.iter().zip(&self.queues).enumerate();
        let found = peers.find(|(_, ((node, _), _))| *node == peer);
        found.map(|(index, ((_, address), queue))| (index, address, queue)).ok_or(Error::UnknownPeer(peer))
    }

    /// Starts the turns for all known peers whose queues are stuck. One old message to a dead peer
    /// is enough to block the others.
    fn forget_stuck_peers(&self, now: Instant) {
        for queue in self.queues.iter().filter(|queue| queue.is_known(now) && queue.is_stuck(now)) {
            queue.known_until.set(Instant::MIN);
            queue.is_forgotten.set(true);
            self.next_at.update(|next| next.or(Some(now)));
        }
    }

    /// Ends the current turn if it is over, and starts the next one if messages wait for an
    /// address.
    fn take_turns(&self, now: Instant) {
        let last = self.turn.get();
        let holder = self.queues.get(last).filter(|_| self.has_turn.get());
        let is_found = holder.is_some_and(|queue| queue.is_known(now));
        if !is_found && self.next_at.get().is_none_or(|next| now < next) {
            return;
        }
        if let Some(queue) = holder.filter(|queue| queue.needs_turn(now)) {
            queue.clear();
            queue.paused_until.set(now + PAUSE);
        }
        // Downwards, because the stack has already asked for the first peer before the turns
        // started.
        let indices = (0..last).rev().chain((last..PEERS).rev());
        let queues = indices.filter_map(|index| Some((index, self.queues.get(index)?)));
        let mut waiting = queues.filter(|(_, queue)| queue.needs_turn(now));
        let next = waiting.next().map(|(index, queue)| {
            queue.has_dropped.set(false);
            index
        });
        for (_, queue) in waiting {
            queue.clear();
            queue.has_dropped.set(true);
        }
        self.turn.set(next.unwrap_or(last));
        self.has_turn.set(next.is_some());
        self.next_at.set(next.map(|_| now + TURN_LIMIT));
    }

    /// Sends a keep-alive to the peer that has been due for the longest time, if there is one.
    fn send_keep_alive(&self, now: Instant) {
        // The last keep-alive has had its time, and so has the last message to an unknown peer.
        self.stop_asking(now);
        if self.queues.iter().any(PeerQueue::has_messages) {
            return;
        }
        self.quiet_until.set(now + KEEP_ALIVE_GAP);
        let peers = self.addresses.iter().map(|(_, address)| address.get()).zip(&self.queues);
        let due = peers.filter(|(address, queue)| address.port != 0 && now >= queue.keep_alive_at.get());
        if let Some((address, queue)) = due.min_by_key(|(_, queue)| queue.keep_alive_at.get()) {
            queue.keep_alive_at.set(now + KEEP_ALIVE_AFTER);
            // Not empty, because `has_messages` sees only bytes.
            let _ = poll_once(queue.put(IpEndpoint { port: DISCARD_PORT, ..address }, &[0]));
        }
    }

    /// Leaves the stack's requests to messages for some time.
    fn defer_keep_alives(&self, now: Instant, time: Duration) {
        self.quiet_until.set(self.quiet_until.get().max(now + time));
        // If no message waits for an address, this drops only a keep-alive.
        if self.next_at.get().is_none() {
            self.stop_asking(now);
        }
    }

    /// Ends the turns, and empties the queues to unknown peers.
    fn stop_asking(&self, now: Instant) {
        for queue in self.queues.iter().filter(|queue| queue.needs_turn(now)) {
            queue.clear();
            queue.has_dropped.set(false);
        }
        self.has_turn.set(false);
        self.next_at.set(None);
    }
}

impl PeerQueue<'_> {
    fn is_known(&self, now: Instant) -> bool {
        now < self.known_until.get()
    }

    fn needs_turn(&self, now: Instant) -> bool {
        !self.is_known(now) && (self.has_dropped.get() || self.has_messages())
    }

    fn has_messages(&self) -> bool {
        self.socket.try_borrow_mut().is_ok_and(|mut socket| poll_once(socket.flush()).is_pending())
    }

    fn is_stuck(&self, now: Instant) -> bool {
        self.put_at.get().is_some_and(|put_at| now >= put_at + TURNS_AFTER) && self.has_messages()
    }

    fn has_drained(&self) -> bool {
        self.put_at.get().is_some() && !self.has_messages()
    }

    /// Waits for space in the queue, and appends a message.
    async fn put(&self, to: IpEndpoint, message: &[u8]) -> Result<(), Error> {
        let sent = poll_fn(|cx| match self.socket.try_borrow() {
            Ok(socket) => socket.poll_send_to(message, to, cx).map(Some),
            Err(_) => Poll::Ready(None),
        });
        match sent.await {
            Some(Ok(())) => {
                self.put_at.set(Some(Instant::now()));
                Ok(())
            }
            Some(Err(SendError::PacketTooLarge)) => Err(Error::TooLarge(message.len())),
            Some(Err(SendError::NoRoute | SendError::SocketNotBound)) => Err(Error::NoRoute),
            None => Err(Error::Busy),
        }
    }

    /// Drops the messages in the queue.
    fn clear(&self) {
        if let Ok(mut socket) = self.socket.try_borrow_mut() {
            let port = socket.endpoint().port;
            socket.close();
            self.put_at.set(None);
            // This cannot fail: the socket had this port before.
            let _ = socket.bind(port);
        }
    }
}

impl<const PEERS: usize> fmt::Debug for Peers<'_, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.addresses).finish()
    }
}
