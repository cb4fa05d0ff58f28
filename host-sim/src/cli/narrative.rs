//! The narrative of a run: its events as sentences that need no knowledge of Raft.

use crate::sim::Micros;
use crate::{Happening, NodeRole, RunEvent};

/// The lines so far, and the cluster state that they describe.
struct Narrative {
    lines: Vec<(Micros, String)>,
    roles: Vec<NodeRole>,
    active: Option<usize>,
    /// When the lease of the last active node ends, or has ended.
    output_end: Option<Micros>,
    unplugged: Option<usize>,
    replaced: Option<usize>,
    /// Whether all boards have lost power, and not all have it again.
    is_blackout: bool,
}

/// Returns a line for each fault, for its end, and for each change of active node.
pub(super) fn narrate(nodes: usize, events: &[RunEvent]) -> String {
    let mut narrative = Narrative {
        lines: Vec::new(),
        roles: vec![NodeRole::Starting; nodes],
        active: None,
        output_end: None,
        unplugged: None,
        replaced: None,
        is_blackout: false,
    };
    events.iter().for_each(|event| narrative.follow(event));
    narrative.lines.iter().map(|(micros, text)| format!("{:6.2} s  {text}\n", *micros as f64 / 1e6)).collect()
}

impl Narrative {
    fn follow(&mut self, &RunEvent { micros: now, ref what }: &RunEvent) {
        if let Some(end) = self.output_end.filter(|&end| end < now)
            && let Some(board) = self.active.take()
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
            (NodeRole::Off, _) => Some(format!("Board {board} has power again, and catches up.")),
            (NodeRole::Recovering, NodeRole::Follower) if self.replaced == Some(board) => {
                self.replaced = None;
                Some(format!("The new board {board} has recovered all commands from the others."))
            }
            _ => None,
        }
    }

    fn cut_power(&mut self, now: Micros, board: usize) -> String {
        if self.active.take_if(|active| *active == board).is_some() {
            self.output_end = Some(now);
        }
        if self.roles.iter().any(|&role| role != NodeRole::Off) {
            return format!("FAULT: Board {board} loses power.");
        }
        self.is_blackout = true;
        self.retract(now);
        "FAULT: All boards lose power at once.".into()
    }

    fn replace(&mut self, now: Micros, board: usize) -> String {
        self.replaced = Some(board);
        self.retract(now);
        format!("FAULT: Board {board} dies, and is replaced by one with blank flash.")
    }

    /// Removes the lines of this instant, because the next line supersedes them.
    fn retract(&mut self, now: Micros) {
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
        if left == 0 && self.active != Some(board) {
            return None;
        }
        let last_end = self.output_end.replace(now + left);
        if self.active.replace(board) == Some(board) {
            return None;
        }
        Some(match last_end.map(|end| now.saturating_sub(end) / 1_000) {
            None => format!("Board {board} is elected as the leader, and drives the output."),
            Some(millis) => format!("Board {board} is now active, after an output gap of {millis} ms."),
        })
    }
}
