//! The work in the comparison: three nodes store and apply different commands, which are proposed
//! in one of three ways.

use std::hint::black_box;

use quoring_benches::cluster::{Load, fold};
use serde_bytes::ByteArray;

/// The command that is replicated. Its size is known at compile time, so that no crate has to
/// allocate memory for it.
pub(crate) type Command<const BYTES: usize> = ByteArray<BYTES>;

/// The number of nodes.
pub(crate) const NODES: usize = 3;
/// The number of commands in flight, or in a batch.
pub(crate) const IN_FLIGHT: usize = 64;
/// The number of rounds after which the cluster has nothing left to do.
const SETTLE_ROUNDS: usize = 64;

/// Returns the command with this number.
pub(crate) fn command<const BYTES: usize>(number: u64) -> Command<BYTES> {
    let mut command = [0x5A; BYTES];
    let (head, _) = command.split_at_mut(8);
    head.copy_from_slice(&number.to_le_bytes());
    ByteArray::new(command)
}

/// What a node has applied.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Applied {
    /// The number of commands.
    pub(crate) count: u64,
    /// The sum of the commands.
    pub(crate) sum: u64,
}

impl Applied {
    /// Applies the next command.
    pub(crate) fn apply(&mut self, command: &[u8]) {
        self.count += 1;
        // The length is hidden, so that the hash is the same code as with Quoring.
        self.sum = fold(self.sum, black_box(command));
    }
}

/// Three nodes that run one after the other. The first one is the leader.
pub(crate) trait Cluster<const BYTES: usize> {
    /// Proposes one command, or [`IN_FLIGHT`] commands with one call if the crate has such a call.
    fn propose(&mut self, commands: &[Command<BYTES>]);

    /// Runs all nodes once. The leader gets the responses to its messages in the same round.
    fn round(&mut self);

    /// Returns what each node has applied.
    fn applied(&self) -> [Applied; NODES];

    /// Tells the followers the commit index, if the leader sends it only with the next entry or
    /// heartbeat.
    fn heartbeat(&mut self) {}
}

/// Replicates `entries` commands, a multiple of [`IN_FLIGHT`]. Returns what every node has applied.
pub(crate) fn replicate<const BYTES: usize>(mut cluster: impl Cluster<BYTES>, load: Load, entries: u64) -> Applied {
    let (in_flight, mut proposed) = (load.in_flight(), 0);
    // As Quoring's benchmark does, this one builds no commands. It only writes their numbers.
    let mut commands = [command(0); IN_FLIGHT];
    while cluster.applied()[0].count < entries {
        let outstanding = proposed - cluster.applied()[0].count;
        if load != Load::Batch {
            for _ in outstanding..in_flight.min(entries - proposed + outstanding) {
                commands[0][..8].copy_from_slice(&proposed.to_le_bytes());
                cluster.propose(&commands[..1]);
                proposed += 1;
            }
        } else if outstanding == 0 {
            commands.iter_mut().zip(proposed..).for_each(|(to, number)| to[..8].copy_from_slice(&number.to_le_bytes()));
            cluster.propose(&commands);
            proposed += in_flight;
        }
        cluster.round();
    }
    cluster.heartbeat();
    for _ in 0..SETTLE_ROUNDS {
        cluster.round();
    }
    agreed(cluster.applied(), entries)
}

/// Returns what all nodes have applied.
pub(crate) fn agreed([leader, followers @ ..]: [Applied; NODES], entries: u64) -> Applied {
    assert_eq!(leader.count, entries, "the leader has not applied all commands");
    assert_eq!(followers, [leader; NODES - 1], "a follower differs from the leader");
    leader
}
