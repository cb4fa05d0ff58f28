//! Streams under faults: a prefix of the commands of each stream takes effect.

use std::collections::VecDeque;

use crate::*;

/// The outcomes of the commands of a stream, in order.
type Outcomes = Vec<Option<Result<Response, Lost>>>;

/// The commands of all streams and their outcomes. A command is its stream and its index there.
#[derive(Default)]
struct Journal {
    streams: RefCell<Vec<Outcomes>>,
    stop: Cell<bool>,
}

fn command(stream: usize, index: usize) -> Vec<u8> {
    format!("{stream}/{index}").into_bytes()
}

impl Journal {
    /// Sends commands, up to four at a time, and opens another stream when one closes.
    async fn stream_on(&self, node: Member) {
        while !self.stop.get() {
            let Ok(mut stream) = node.stream().await else { continue };
            let (number, mut waiting) = (self.streams.borrow().len(), VecDeque::new());
            self.streams.borrow_mut().push(Vec::new());
            for index in 0.. {
                let sent = if self.stop.get() { None } else { stream.send(&command(number, index)).await.ok() };
                let has_ended = sent.is_none();
                self.streams.borrow_mut()[number].extend((!has_ended).then_some(None));
                waiting.extend(sent.map(|sent| (index, sent)));
                while waiting.len() > if has_ended { 0 } else { 4 } {
                    let (index, sent) = waiting.pop_front().unwrap();
                    let outcome = sent.await;
                    self.streams.borrow_mut()[number][index] = Some(outcome);
                }
                if has_ended {
                    break;
                }
                executor().sleep(ms(7)).await;
            }
        }
    }

    fn check(&self, applied: &[Vec<u8>]) {
        let (streams, mut answered) = (self.streams.take(), 0);
        for (stream, outcomes) in streams.iter().enumerate() {
            let begin = format!("{stream}/").into_bytes();
            let committed: Vec<_> = applied.iter().filter(|command| command.starts_with(&begin)).cloned().collect();
            let sent: Vec<_> = (0..outcomes.len()).map(|index| command(stream, index)).collect();
            assert!(sent.starts_with(&committed), "stream {stream}: {committed:?}");
            for (index, outcome) in outcomes.iter().enumerate() {
                if let Some(Ok(count)) = outcome {
                    let count = usize::from_le_bytes(count[..].try_into().unwrap());
                    assert_eq!(applied[count - 1], sent[index], "a response belongs to its command");
                    answered += 1;
                }
                assert!(*outcome != Some(Err(Lost::NotStored)) || index >= committed.len(), "{stream}/{index}");
            }
        }
        assert!(answered > 20 && streams.len() > 3, "{answered} responses in {} streams", streams.len());
    }
}

/// Scenario 48: the leader is isolated, killed, or transfers leadership while each node has an
/// active stream.
///
/// covers: C1, C5, C6, R7
#[test]
fn a_change_of_leader_commits_a_prefix_of_each_stream() {
    for seed in 0..30 {
        let (cluster, [leader, ..]) = Setup::tuned(move |config| config.seed = seed).elect();
        let journal = shared::<Journal>();
        let mut clients = cluster.each(|node| journal.stream_on(node).start());
        sleep(Duration(20_000 + Random::new(seed + 1).below(20_000) as u64));
        match seed % 3 {
            0 => leader.isolate(),
            1 => leader.kill(),
            _ => _ = leader.transfer(None).wait(),
        }
        sleep(ms(4000));
        cluster.links.heal();
        if !leader.runs() {
            clients.remove(leader.number);
            leader.reboot();
        }
        journal.stop.set(true);
        sleep(ms(6000));
        assert!(clients.iter().all(Client::is_done), "every command has its outcome");
        journal.check(&cluster.applied());
    }
}
