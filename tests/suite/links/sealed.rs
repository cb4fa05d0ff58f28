//! Clusters on authenticated links, with an attacker who can record and send everything. And a
//! running cluster that changes from unauthenticated to authenticated links and back.

use quoring::ClusterId;
use quoring::status::Term;
use quoring::store::DEFAULT_CRC32C;
use quoring::transport::sealed::{Ascon, Cipher, Mixed};
use quoring_core::wire::{Envelope, Message, VoteResponse};

use crate::*;

/// The steps from the key with which nodes start to a new one.
const KEY_STEPS: [([u8; 16], Option<[u8; 16]>); 3] = {
    let (old, new) = (*b"a key for tests!", *b"a new key: b....");
    [(old, Some(new)), (new, Some(old)), (new, None)]
};

/// A function that returns the transport of a node.
type LinkOf<K> = Box<dyn Fn(Member<SEAL>) -> &'static SealedLink<Boxed, K>>;

/// A network that an attacker has access to.
struct Network {
    ends: [Mailboxes<256, 64>; 3],
    /// Everything that was sent, with sender and receiver.
    tape: RefCell<Vec<(usize, NodeId, Vec<u8>)>>,
}

impl Network {
    fn new() -> &'static Self {
        reset_time();
        leak(Self { ends: [0, 1, 2].map(mailboxes()), tape: RefCell::default() })
    }

    fn link(&'static self, own: usize) -> Boxed {
        Boxed::new(self.ends[own]).sending(async move |link, peer, message| {
            self.tape.borrow_mut().push((own, peer, message.to_vec()));
            link.send(peer, message).await
        })
    }

    /// Starts three nodes with this cipher. Returns a function for the transport of each, too.
    fn sealed<K: Cipher + Copy + 'static>(&'static self, cipher: K) -> (Nodes<SEAL>, LinkOf<K>) {
        let (links, starts) = (shared::<[Cell<Option<&SealedLink<_, K>>>; 3]>(), Cell::new(0));
        let setup = Setup::over(move |id| {
            starts.update(|starts| starts + 1);
            let link = &*leak(seal(self.link(id), id, cipher, starts.get()));
            links[id].set(Some(link));
            Boxed::new(link)
        });
        (setup.start(), Box::new(|node| links[node.number].get().unwrap()))
    }

    /// Kills the leader, replays its last heartbeats, and returns after how many milliseconds the
    /// others elect another one; `None` after 20 seconds.
    fn replay_dead_leader<const T: usize>(&self, cluster: Nodes<T>) -> Option<usize> {
        let leader = cluster.leader();
        sleep(ms(2_000));
        leader.kill();
        let messages: Vec<_> = self.tape.take().into_iter().filter(|(from, ..)| *from == leader.number).collect();
        messages[messages.len() - 20..].iter().cycle().take(20_000).position(|(_, to, message)| {
            send(&self.ends[0], to.get().into(), message);
            sleep(ms(1));
            cluster.iter().any(|node| node.leads())
        })
    }
}

#[test]
fn three_nodes_agree_with_each_cipher() {
    for start in [|| Network::new().sealed(SipMac).0, || Network::new().sealed(Ascon).0] {
        let cluster = start();
        let [leader, restarted, _] = cluster.roles();
        cluster.commit(0..50);
        restarted.reboot();
        leader.commit_numbers(50..60);
        cluster.agree_with(leader);
        assert_eq!(cluster.leader(), leader, "the restart ended its leadership");
        // Messages as long as possible: of one entry, of many, and from the store.
        restarted.kill();
        let limit = leader.command_limit();
        (0..limit).step_by(7).chain([limit - 1, limit]).for_each(|len| _ = leader.commit(&vec![7; len]));
        restarted.reboot();
        cluster.agree_with(leader);
    }
}

/// It takes a higher incarnation when it has recovered, and its sessions must follow.
#[test]
fn hellos_end_after_a_node_was_replaced() {
    const HELLO: usize = 32;
    let network = Network::new();
    let (cluster, _) = network.sealed(SipMac);
    cluster.commit(0..5);
    sleep(ms(10_000));
    let [_, replaced, _] = cluster.roles();
    replaced.replace();
    sleep(ms(10_000));
    network.tape.take();
    sleep(ms(10_000));
    let hellos = network.tape.take().into_iter().filter(|(.., message)| message.len() == HELLO);
    assert_eq!(hellos.count(), 0);
}

/// The message is of this cluster, and has the last term that one step can reach.
#[test]
fn a_forged_vote_response_changes_no_sealed_node() {
    let network = Network::new();
    let (cluster, _) = network.sealed(SipMac);
    let (leader, term) = (cluster.leader(), cluster.leader().status().term);
    let message = Message::VoteResponse(VoteResponse { term: Term(u32::MAX), granted: false });
    for to in 0..3 {
        let (node, mut bytes) = (node_id((to + 1) % 3), [0; 64]);
        let envelope = Envelope { cluster: CLUSTER, bootstrap_id: 0, node, instance: 1, crc: DEFAULT_CRC32C };
        let len = envelope.encode(node_id(to), Term(1 << 24), &message, &mut bytes).unwrap();
        send(&network.ends[0], to, &bytes[..len]);
        send(&network.ends[0], to, &bytes[..len + SEAL]);
    }
    sleep(ms(3_000));
    assert_eq!(cluster.each(|node| node.status().term), [term; 3]);
    leader.commit_numbers(0..10);
}

#[test]
fn recorded_heartbeats_do_not_replace_a_dead_leader() {
    let network = Network::new();
    let plain = Setup::<0>::over(|id| network.link(id)).start();
    assert_eq!(network.replay_dead_leader(plain), None, "nodes without authentication follow the recording");
    let network = Network::new();
    assert!(network.replay_dead_leader(network.sealed(SipMac).0).expect("another leader") < 2_500);
}

/// At the end, a node restarts with the old key. The leader still has a session with it, and sends
/// messages of that instead of hellos.
#[test]
fn keys_are_replaced_under_load_and_the_old_one_is_unknown_afterwards() {
    let (cluster, link) = Network::new().sealed(SipMac);
    let [leader, follower, _] = cluster.roles();
    let term = leader.status().term;
    for ((key, other), node) in KEY_STEPS.into_iter().flat_map(|step| cluster.each(|node| (step, node))) {
        link(node).set_keys(key, other).unwrap();
        for number in numbers(0..100) {
            assert!(matches!(leader.propose(&number).within(ms(101)), Some(Ok(_))));
            sleep(ms(5));
        }
    }
    assert_eq!(leader.status().term, term);
    cluster.agree(900);
    follower.reboot();
    sleep(ms(3_000));
    assert!(link(follower).counts().unknown_key > 10, "{:?}", link(follower).counts());
}

#[test]
fn messages_are_sealed_and_opened_without_a_heap() {
    let (connect, mut received) = (mailboxes::<256, 64>(), 0);
    let nodes = [0, 1].map(|id| seal(connect(id), id, SipMac, 7));
    nodes.iter().for_each(|node| node.set_incarnation(1));
    let info = allocation_counter::measure(|| {
        for round in 0..100 {
            let (from, to, mut buffer) = (round % 2, 1 - round % 2, [round as u8; 256]);
            buffer[6..8].copy_from_slice(&[from as u8, to as u8]);
            // After the message come noise, and a hello that is none.
            let sealed = nodes[from].seal(node_id(to), &mut buffer, 100);
            sealed.into_iter().chain([90, 32]).for_each(|len| send(&connect(from), to, &buffer[..len]));
            received += usize::from(ready(nodes[to].receive(&mut buffer)).is_some());
        }
    });
    assert!(received > 90 && info.count_total == 0, "{received}, {info:?}");
}

/// The random number that gives a clock the seed of the vectors, `3 << 33`.
const RANDOM: u64 = 0x974C_B36E_0000_0000;

#[test]
fn sealed_messages_have_the_documented_bytes() {
    fn check(cipher: impl Cipher + Copy, name: &str) {
        let (connect, key) = (mailboxes::<64, 2>(), std::array::from_fn(|at| at as u8));
        let clock = || OnBoard::new(clock(), &[], RANDOM);
        let ends = [1, 2].map(|id| {
            let config = Config::new(node_id(id), ClusterId(0xC0_FFEE), NodeSet::first(3).without(node_id(0)));
            let end = Sealed::<NoopRawMutex, _, _, 1, _>::new(connect(id), clock(), &config, cipher, key).unwrap();
            end.set_incarnation(id as u32 + 4);
            end
        });
        let sealed_response = || {
            let mut bytes = vec![0xfc, 0x02, 0x3e, 0xac, 0x44, 0, 2, 1, 0xee, 0xff, 0xc0, 0, 8, 0, 0, 0, 8];
            bytes.resize(64, 0);
            let len = ends[1].seal(node_id(1), &mut bytes, 24).unwrap();
            bytes[..len].to_vec()
        };
        // Node 2 sends a hello instead, and each hello is read before the receiver gets it.
        send(&connect(2), 1, &sealed_response());
        let hellos = [1, 2, 1].map(|to| {
            let hello = receive(&connect(to), 64).unwrap();
            send(&connect(to), to, &hello);
            assert_eq!(receive(&ends[to - 1], 64), None);
            hello
        });
        assert_eq!(vector(&format!("{name}: three hellos between nodes 2 and 1")), hellos);
        assert_eq!(vector(&format!("{name}: the first frame, a vote response of WIRE.md")), [sealed_response()]);
    }
    check(SipMac, "SipMac");
    check(Ascon, "Ascon");
}

/// Starts unauthenticated nodes with small logs. Later a node starts with the transport of the step
/// that is returned: 1 and 2 are mixed, and 3 is authenticated.
fn in_steps(cipher: impl Cipher + Copy + 'static) -> (Nodes<MIXED>, &'static Cell<u8>) {
    let (step, starts) = (shared::<Cell<u8>>(), Cell::new(0));
    let setup = Setup::wrapped::<256, 16>(move |plain, id| {
        starts.update(|starts| starts + 1);
        let sealed = seal(plain, id, cipher, starts.get());
        let link = match step.get() {
            // Firmware without seals has smaller buffers.
            0 => plain.receiving(async |plain, all| plain.receive(&mut all[..240]).await),
            1 => Boxed::new(Mixed::sending_plain(sealed)),
            2 => Boxed::new(Mixed::sending_sealed(sealed)),
            _ => Boxed::new(sealed),
        };
        assert_eq!(link.trailer, [0, MIXED, MIXED, SEAL][usize::from(step.get())]);
        link
    });
    (setup.logs(8192, 131_072).start(), step)
}

/// Each node misses so many entries that it needs a snapshot.
#[test]
fn links_are_sealed_node_by_node_and_back() {
    for start in [|| in_steps(SipMac), || in_steps(Ascon)] {
        let ((cluster, step), mut count) = (start(), 1);
        cluster.leader().commit(b"first");
        for (next, node) in [1, 2, 3, 2, 1, 0].into_iter().flat_map(|next| cluster.each(|node| (next, node))) {
            step.set(next);
            node.kill();
            cluster.leader().commit_numbers(0..300);
            node.reboot();
            cluster.agree(count + 300);
            for client in cluster.iter() {
                let mut session = client.open_session();
                session.propose(&[7; 160]).wait().expect("the largest command");
                session.propose(&[]).wait().expect("the smallest command");
            }
            sleep(ms(5_000));
            count += 306;
            cluster.agree(count);
            assert_eq!(cluster.each(Slot::runs), [true; 3], "step {next}");
        }
    }
}

#[test]
fn a_node_that_skips_a_step_is_cut_off_until_it_is_taken_back() {
    let (cluster, step) = in_steps(SipMac);
    let [leader, early, _] = cluster.roles();
    leader.commit_numbers(0..10);
    step.set(3);
    early.reboot();
    leader.commit_numbers(10..20);
    sleep(ms(5_000));
    assert_eq!(early.status().leader, None);
    step.set(1);
    early.reboot();
    cluster.agree(20);
}
