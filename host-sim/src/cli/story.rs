//! The story of a run: its events as sentences that need no knowledge of Raft.

use crate::sim::Micros;
use crate::{Happening, NodeRole, RunEvent};

/// What the reader has been told so far.
struct Story {
    lines: Vec<(Micros, String)>,
    roles: Vec<NodeRole>,
    driver: Option<usize>,
    /// When the lease of the last driver ends, or has ended.
    output_end: Option<Micros>,
    unplugged: Option<usize>,
    replaced: Option<usize>,
    /// Whether all boards have lost power, and not all have it again.
    is_blackout: bool,
}

/// Returns a line for each fault, for its end, and for each change of the board that drives.
pub(super) fn tell(nodes: usize, events: &[RunEvent]) -> String {
    let mut story = Story {
        lines: Vec::new(),
        roles: vec![NodeRole::Starting; nodes],
        driver: None,
        output_end: None,
        unplugged: None,
        replaced: None,
        is_blackout: false,
    };
    events.iter().for_each(|event| story.follow(event));
    story.lines.iter().map(|(micros, text)| format!("{:6.2} s  {text}\n", *micros as f64 / 1e6)).collect()
}

impl Story {
    fn follow(&mut self, &RunEvent { micros: now, ref what }: &RunEvent) {
        if let Some(end) = self.output_end.filter(|&end| end < now)
            && let Some(board) = self.driver.take()
        {
            self.lines.push((end, format!("Board {board} gets no answers, and switches its output off.")));
        }
        let line = match what {
            Happening::State { node, state } => self.change_role(now, *node, state.role),
            Happening::Partition(blocked) => self.change_links(blocked),
            Happening::Note { node: Some(board), name, .. } if name == "medium" => Some(self.replace(now, *board)),
            _ => what.as_output_lease().and_then(|(board, left)| self.change_lease(now, board, left)),
        };
        self.lines.extend(line.map(|line| (now, line)));
    }

    fn change_role(&mut self, now: Micros, board: usize, role: NodeRole) -> Option<String> {
        let before = std::mem::replace(&mut self.roles[board], role);
        match (before, role) {
            (_, NodeRole::Off) => Some(self.cut_power(now, board)),
            (NodeRole::Off, _) if self.replaced == Some(board) => None,
            (NodeRole::Off, _) if self.is_blackout => {
                self.is_blackout = self.roles.contains(&NodeRole::Off);
                (!self.is_blackout).then(|| "All boards have power again, and read their flash.".into())
            }
            (NodeRole::Off, _) => Some(format!("Board {board} has power again, and fetches what it has missed.")),
            (NodeRole::Recovering, NodeRole::Follower) if self.replaced == Some(board) => {
                self.replaced = None;
                Some(format!("The new board {board} has got all commands from the others."))
            }
            _ => None,
        }
    }

    fn cut_power(&mut self, now: Micros, board: usize) -> String {
        if self.driver.take_if(|driver| *driver == board).is_some() {
            self.output_end = Some(now);
        }
        if self.roles.iter().any(|&role| role != NodeRole::Off) {
            return format!("FAULT: Board {board} loses power.");
        }
        self.is_blackout = true;
        self.take_back(now);
        "FAULT: All boards lose power at once.".into()
    }

    fn replace(&mut self, now: Micros, board: usize) -> String {
        self.replaced = Some(board);
        self.take_back(now);
        format!("FAULT: Board {board} dies, and is replaced by one with blank flash.")
    }

    /// Removes the lines of this instant, because the next one says more.
    fn take_back(&mut self, now: Micros) {
        self.lines.retain(|(micros, _)| *micros != now);
    }

    fn change_links(&mut self, blocked: &[u32]) -> Option<String> {
        let unplugged = blocked.iter().position(|peers| peers.count_ones() as usize == blocked.len() - 1);
        match (std::mem::replace(&mut self.unplugged, unplugged), unplugged) {
            (None, Some(board)) => Some(format!("FAULT: The cable of board {board} is unplugged.")),
            (Some(board), None) => Some(format!("The cable of board {board} is plugged in again.")),
            _ => None,
        }
    }

    fn change_lease(&mut self, now: Micros, board: usize, left: Micros) -> Option<String> {
        if left == 0 && self.driver != Some(board) {
            return None;
        }
        let last_end = self.output_end.replace(now + left);
        if self.driver.replace(board) == Some(board) {
            return None;
        }
        Some(match last_end.map(|end| now.saturating_sub(end) / 1_000) {
            None => format!("Board {board} is elected as the leader, and drives the output."),
            Some(millis) => format!("Board {board} leads and drives. The output was off for {millis} ms."),
        })
    }
}
