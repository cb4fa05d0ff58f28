//! Streams under faults: a prefix of the commands of each stream takes effect.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use quoring::{Duration, Lost, Response, Sent, Stream};
use quoring_kit::{Client, Cluster, Random, TestPlatform};

type UsualSent = Sent<'static, TestPlatform>;
type UsualStream = Stream<'static, TestPlatform>;

type Outcome = Result<Response, Lost>;

/// The leader is isolated, killed, or transfers leadership while each node has an active stream.
///
/// Scenario 48.
///
/// covers: C1, C5, C6, R7
#[test]
fn a_change_of_leader_commits_a_prefix_of_each_stream() {
    for (case, seed) in (0..30).map(|seed| (seed % 3, seed)) {
        let cluster = Cluster::tuned(move |config| config.seed = seed);
        cluster.run(async {
            let (leader, _) = cluster.roles().await;
            let journal = Rc::<Journal>::default();
            let streamers: Vec<_> = (0..3).map(|node| stream_on(&cluster, node, &journal)).collect();
            cluster.sleep(Duration(20_000 + Random::new(seed + 1).below(20_000) as u64)).await;
            match case {
                0 => cluster.links().isolate(leader),
                1 => {
                    cluster.kill(leader);
                    journal.killed.set(true);
                }
                _ => _ = cluster.node(leader).transfer(None).await,
            }
            cluster.sleep(Duration::from_millis(4000)).await;
            cluster.links().heal();
            if case == 1 {
                cluster.reboot(leader);
            }
            journal.stop.set(true);
            cluster.sleep(Duration::from_millis(6000)).await;
            assert!(
                streamers
                    .iter()
                    .enumerate()
                    .all(|(node, streamer)| { streamer.is_done() || case == 1 && node == leader }),
                "every command has its outcome"
            );
            cluster.leader().await;
            cluster.sleep(Duration::from_millis(500)).await;
            journal.check(&cluster);
            assert!(journal.streams.borrow().len() > 3, "new streams were opened");
        });
    }
}

/// The commands of all streams and their outcomes.
#[derive(Default)]
struct Journal {
    /// The outcomes of each stream's commands, in order.
    streams: RefCell<Vec<Vec<Option<Outcome>>>>,
    stop: Cell<bool>,
    /// Whether a node was killed. The clients on that node then have no outcome.
    killed: Cell<bool>,
}

impl Journal {
    fn command(stream: usize, index: usize) -> Vec<u8> {
        format!("{stream}/{index}").into_bytes()
    }

    fn check(&self, cluster: &Cluster) {
        let applied = (0..3).map(|node| cluster.applied(node)).max_by_key(Vec::len).unwrap();
        let mut answered = 0;
        for (stream, outcomes) in self.streams.borrow().iter().enumerate() {
            let begins = format!("{stream}/").into_bytes();
            let committed: Vec<_> = applied.iter().filter(|command| command.starts_with(&begins)).cloned().collect();
            let sent: Vec<_> = (0..outcomes.len()).map(|index| Self::command(stream, index)).collect();
            assert!(sent.starts_with(&committed), "stream {stream}: {committed:?}");
            for (index, outcome) in outcomes.iter().enumerate() {
                let Some(outcome) = outcome else {
                    assert!(self.killed.get(), "{stream}/{index} has no outcome");
                    continue;
                };
                match outcome {
                    Ok(count) => {
                        let count = usize::from_le_bytes(count[..].try_into().unwrap());
                        assert_eq!(applied[count - 1], sent[index], "a response belongs to its command");
                        answered += 1;
                    }
                    Err(Lost::NotStored) => assert!(index >= committed.len(), "{stream}/{index} was not stored"),
                    Err(_) => {}
                }
            }
        }
        assert!(answered > 20, "{answered}");
        let mut once = applied.clone();
        once.sort();
        once.dedup();
        assert_eq!(once.len(), applied.len(), "each command was applied once");
    }
}

/// Sends commands in a stream of this node, a few at a time, until the journal says stop. Opens
/// another stream when one closes.
fn stream_on(cluster: &Cluster, node: usize, journal: &Rc<Journal>) -> Client<()> {
    let (node, journal, clock) = (cluster.node(node), Rc::clone(journal), cluster.clock());
    cluster.client(async move {
        while !journal.stop.get() {
            if let Ok(stream) = node.stream().await {
                send_until_closed(stream, &journal, &clock).await;
            }
        }
    })
}

async fn send_until_closed(mut stream: UsualStream, journal: &Journal, clock: &impl quoring::Clock) {
    let number = journal.streams.borrow().len();
    journal.streams.borrow_mut().push(Vec::new());
    let mut waiting = VecDeque::<(usize, UsualSent)>::new();
    let mut index = 0;
    loop {
        let sent = if journal.stop.get() { None } else { stream.send(&Journal::command(number, index)).await.ok() };
        let has_ended = sent.is_none();
        if let Some(sent) = sent {
            journal.streams.borrow_mut()[number].push(None);
            waiting.push_back((index, sent));
            index += 1;
        }
        while waiting.len() > 4 || has_ended && !waiting.is_empty() {
            let (index, sent) = waiting.pop_front().unwrap();
            let outcome = sent.await;
            journal.streams.borrow_mut()[number][index] = Some(outcome);
        }
        if has_ended {
            return;
        }
        clock.sleep_until(clock.now() + Duration::from_millis(7)).await;
    }
}
