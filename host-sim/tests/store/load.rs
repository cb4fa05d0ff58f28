//! Clients that write, read and check the responses while the test kills nodes.

use std::thread::JoinHandle;

use crate::*;

/// Several clients, each with one command in flight.
pub(crate) struct Load {
    writers: Vec<JoinHandle<Written>>,
    reader: JoinHandle<[usize; 3]>,
    progress: &'static Progress,
}

#[derive(Default)]
struct Progress {
    /// The highest count that was acknowledged.
    count: AtomicU64,
    stop: AtomicBool,
}

/// Everything that was acknowledged to one client: its counts, and its keys with their values.
type Written = (Vec<u64>, Vec<(String, u64)>);

impl Load {
    /// Commands in one round of a writer. One of them increments the counter.
    pub(crate) const ROUND: u64 = 3;

    pub(crate) fn start(cluster: &Cluster) -> Self {
        let (progress, links) = (shared(), [0, 1, 2].map(|node| cluster.link(node)));
        let clients = (0..4).map(|number| (cluster.client(number % 3), number));
        let writers = clients.map(|(client, number)| thread::spawn(move || write(client, number, progress))).collect();
        Self { writers, reader: thread::spawn(move || read(links, progress)), progress }
    }

    /// Waits until the counter has grown by `rounds`.
    pub(crate) fn await_more(&self, rounds: u64) {
        let goal = self.progress.count.load(Relaxed) + rounds;
        until("more commands", || self.progress.count.load(Relaxed) >= goal);
    }

    /// Stops the clients after their last responses, and checks on each node that each command took
    /// effect once. Returns the number of reads on the first three.
    pub(crate) fn stop(self, cluster: &Cluster) -> [usize; 3] {
        self.progress.stop.store(true, Relaxed);
        let (counts, values): (Vec<_>, Vec<_>) = self.writers.into_iter().map(|writer| writer.join().unwrap()).unzip();
        for (key, value) in values.concat() {
            cluster.expect(&format!("get {key}"), &format!("ok value {value}"));
        }
        let mut counts = counts.concat();
        counts.sort_unstable();
        assert!(counts.iter().copied().eq(1..=counts.len() as u64), "each addition took effect once");
        cluster.expect("get count", &format!("ok value {}", counts.len()));
        self.reader.join().unwrap()
    }
}

/// Increments the shared counter, and writes keys of its own, for which it knows the right
/// response.
fn write(client: Client, number: usize, progress: &Progress) -> Written {
    const KEYS: u64 = 20;
    let (mut counts, mut round) = (Vec::new(), 0);
    while !progress.stop.load(Relaxed) {
        let count = client.execute("add count 1").parse().unwrap();
        progress.count.fetch_max(count, Relaxed);
        counts.push(count);
        let response = client.execute(&format!("put {number}.{} {round}", round % KEYS));
        assert_eq!(response, if round < KEYS { "created" } else { "replaced" }, "client {number}, round {round}");
        let old = round.checked_sub(1).map_or("-".into(), |old| old.to_string());
        assert_eq!(client.execute(&format!("cas {number} {old} {round}")), "swapped", "client {number}, round {round}");
        round += 1;
    }
    assert_eq!((counts.is_sorted(), client.process.end()), (true, Some(0)));
    let values = (round.saturating_sub(KEYS)..round).map(|round| (format!("{number}.{}", round % KEYS), round));
    (counts, values.chain([(number.to_string(), round - 1)]).collect())
}

/// Reads the counter on all nodes, and checks that no read is stale.
fn read(mut links: [Link; 3], progress: &Progress) -> [usize; 3] {
    let mut reads = [0; 3];
    while !progress.stop.load(Relaxed) {
        for (node, link) in links.iter_mut().enumerate() {
            let acknowledged = progress.count.load(Relaxed);
            let reply = link.ask("get count").unwrap_or_default().replace("not found", "value 0");
            if let Some(count) = reply.strip_prefix("ok value ").map(|count| count.parse::<u64>().unwrap()) {
                assert!(count >= acknowledged, "node {node}: {count} is older than {acknowledged}");
                reads[node] += 1;
            }
        }
        sleep(1);
    }
    reads
}
