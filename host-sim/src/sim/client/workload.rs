//! The commands that the clients submit.

use std::rc::Rc;
use std::sync::Arc;

use crate::sim::faults::StormSchedule;
use crate::sim::node::{COMMAND_HEADER, Command, MAX_CLIENTS, Op, REGISTERS};
use crate::sim::prng::Prng;
use crate::sim::world::Micros;

/// The commands that a simulated cluster replicates.
#[derive(Clone, Debug)]
pub enum Workload {
    /// This many random operations on a few registers, from several clients.
    Registers(u32),
    /// The lines of a text, in order and from one client. A line includes its newline.
    Lines(Arc<[Vec<u8>]>),
}

impl Workload {
    /// Returns the lines of `text`. Their concatenation is `text`.
    pub fn lines(text: &[u8]) -> Self {
        Self::Lines(text.split_inclusive(|&byte| byte == b'\n').map(<[u8]>::to_vec).collect())
    }

    /// Returns the number of commands.
    pub fn entries(&self) -> u64 {
        match self {
            Self::Registers(entries) => (*entries).into(),
            Self::Lines(lines) => lines.len() as u64,
        }
    }

    /// Returns the number of clients, and how many commands each may have in flight.
    pub(crate) fn clients(&self, prng: &mut Prng) -> (u64, usize) {
        match self {
            Self::Registers(_) => (prng.between(1, MAX_CLIENTS as u64), prng.octaves(1, 24) as usize),
            Self::Lines(_) => (1, prng.between(4, 16) as usize),
        }
    }

    /// Returns an encoded command of at most `limit` bytes. `seen` contains the register values
    /// that the client knows.
    pub(crate) fn command(&self, client: u8, sequence: u32, seen: &[u64], limit: usize, prng: &mut Prng) -> Rc<[u8]> {
        if let Self::Lines(lines) = self {
            return Command::proposal(client, sequence, Op::Line(&lines[sequence as usize])).into();
        }
        let register = prng.below(REGISTERS as u64) as u8;
        // All written values differ, so a read value identifies its write.
        let value = u64::from(sequence) * MAX_CLIENTS as u64 + u64::from(client) + 1;
        let op = match prng.below(4) {
            0 => Op::Get { register },
            1 => Op::CompareAndSet { register, expected: seen[usize::from(register)], value },
            _ => Op::Put { register, value },
        };
        let mut bytes = Command::proposal(client, sequence, op);
        let space = limit.saturating_sub(bytes.len()) as u64;
        let filler = match prng.below(20) {
            0 => space,
            1 => prng.below(space + 1),
            2..8 => prng.below(space.min(256) + 1),
            _ => 0,
        };
        bytes.resize(bytes.len() + filler as usize, client);
        bytes.into()
    }
}

/// Returns the size of the longest line, with its newline, for this command limit.
pub(crate) const fn line_limit(limit: usize) -> usize {
    limit.saturating_sub(COMMAND_HEADER)
}

/// Returns the time at which a command may begin, if `entries` of them are spread over the schedule
/// in bursts of this length. Commands are numbered over all clients.
pub(super) fn start_time(number: u64, entries: u64, (schedule, burst): (StormSchedule, u64)) -> Micros {
    schedule.time_of(number / burst * burst, entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_commands_reach_the_size_limit_and_do_not_exceed_it() {
        let (workload, mut prng) = (Workload::Registers(10), Prng::new(1, "test"));
        let sizes: Vec<_> = (0..500).map(|n| workload.command(3, n, &[0; REGISTERS], 300, &mut prng).len()).collect();
        assert_eq!(sizes.iter().max(), Some(&300));
        assert!(sizes.iter().filter(|&&size| size < 30).count() > 250);
    }

    #[test]
    fn commands_begin_in_bursts() {
        let schedule = StormSchedule::continuous(&crate::Options::new(1, 3, Workload::Registers(10)));
        let half = schedule.end() / 2;
        assert_eq!([0, 4, 5, 9].map(|number| start_time(number, 10, (schedule, 5))), [0, 0, half, half]);
    }
}
