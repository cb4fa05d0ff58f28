//! Replication loops of a user's own, such as that of the example `multicast`.

#[path = "../../../drivers/examples/multicast/replicate.rs"]
mod example;

use std::future::poll_fn;

use embassy_futures::select::select_array;

use self::example::{Multicast, replicate};
use crate::*;

/// The datagrams and bytes that a node has sent.
type Traffic = (usize, usize);

/// A link that carries each datagram to all three nodes.
#[derive(Default)]
struct Bus {
    sent: [Cell<Traffic>; 3],
    /// Decides which receiver misses a datagram.
    losses: RefCell<Option<Random>>,
}

impl Bus {
    fn port(&'static self, node: usize, mailboxes: Mailboxes<512, 64>) -> Multicast<Boxed> {
        let link = Boxed::new(mailboxes).sending(async move |mailboxes, _, datagram| {
            self.sent[node].update(|(datagrams, bytes)| (datagrams + 1, bytes + datagram.len()));
            for receiver in NodeSet::first(3).without(node_id(node)).iter() {
                if !self.losses.borrow_mut().as_mut().is_some_and(|random| random.one_in(10)) {
                    mailboxes.send(receiver, datagram).await?;
                }
            }
            Ok(())
        });
        Multicast { node: node_id(node), link }
    }
}

/// Replicates 300 commands of 100 bytes, one after the other. Returns what the leader sends
/// with the loop of the nodes, and with that of the example.
fn compare<const T: usize>(link: fn(Boxed, usize) -> Boxed, losses: Option<Random>) -> [Traffic; 2] {
    [false, true].map(|uses_example| {
        reset_time();
        let (bus, connect) = (shared::<Bus>(), mailboxes());
        let port = move |node| bus.port(node, connect(node));
        let mut setup = Setup::<T>::over(move |node| link(Boxed::new(port(node)), node));
        if uses_example {
            setup = setup.replicate(move |node, all| node.spawn(replicate(all, leak(port(node.number)))));
        }
        let (cluster, [leader, ..]) = setup.elect();
        bus.losses.replace(losses.clone());
        bus.sent[leader.number].take();
        (0..300).for_each(|number| _ = leader.commit(&[number as u8; 100]));
        cluster.agree(300);
        cluster.applied();
        bus.sent[leader.number].get()
    })
}

/// On sealed links, each message has a tag of its own after the entries. Followers that miss
/// different datagrams need different entries.
#[test]
fn entries_for_two_followers_are_sent_once() {
    let [plain, lossy] = [None, Some(Random::new(7))].map(|losses| compare::<0>(|port, _| port, losses));
    for [usual, shared] in [plain, compare::<SEAL>(|port, node| Boxed::new(seal(port, node, SipMac, 0)), None)] {
        assert!(shared.0 * 100 <= usual.0 * 55 && shared.1 * 100 <= usual.1 * 70, "{shared:?}, {usual:?}");
    }
    assert!(lossy[1].1 < lossy[0].1, "{lossy:?}");
    let names = ["`Replicator::run`", "the loop of the example"];
    let names = ["", ", with losses"].into_iter().flat_map(|losses| names.map(|name| format!("{name}{losses}")));
    let rows = names.zip([plain, lossy].concat()).map(|(name, sent)| format!("| {name} | {} | {} |\n", sent.0, sent.1));
    assert_figures_published(include_str!("../../../benches/reports/multicast.md"), &String::from_iter(rows), STEADY);
}

/// Runs a replicator, but drops calls of `next` after different numbers of polls.
async fn hesitate(mut replicator: Replicator<'static, TestPlatform>, node: Member) {
    for mut polls in (1..10).map(|limit| 0..limit).cycle() {
        let give_up = poll_fn(|_| polls.next().map_or(Poll::Ready(()), |_| Poll::Pending));
        if let Either::First(next) = select(replicator.next(), give_up).await {
            let (peer, message) = next.expect("the node runs");
            node.transport().send(peer, message).await.expect("there is such a peer");
        }
    }
}

/// The node would repeat a lost message after a while. So no time may pass.
#[test]
fn dropping_a_call_loses_no_message() {
    let setup = Setup::new().replicate(|node, all| node.spawn(select_array(all.map(|each| hesitate(each, node)))));
    let (cluster, [leader, away, _]) = setup.elect();
    for count in 1..=100_usize {
        leader.propose(&count.to_le_bytes()).at_once().unwrap();
        assert_eq!(cluster.applied().len(), count);
    }
    // Its entries come from the store.
    away.isolate();
    leader.commit_numbers(100..300);
    cluster.links.heal();
    cluster.agree(300);
}
