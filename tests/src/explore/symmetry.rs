//! Symmetry reduction: states that differ only in the ids of the nodes count as one.
//!
//! The core treats all voters alike. So if the ids of all nodes are exchanged in the history of a
//! node, it reaches a state that corresponds to the old one, its *image*. Three voters can be
//! renamed in six ways, which leaves about a sixth of the states.

use quoring_core::NodeSet;

use super::table::{MessageId, StateId, Table};
use super::{ClusterState, Explorer, IDS, Input, NO_BOARD, NO_MESSAGE};
use crate::{Id, Settings, ids, node, set};

/// The new id of each node.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Renaming([Id; IDS]);

impl Renaming {
    pub(super) fn id(self, id: Id) -> Id {
        self.0[usize::from(id)]
    }

    pub(super) fn set(self, nodes: NodeSet) -> NodeSet {
        ids(nodes).map(|id| node(self.id(id))).collect()
    }

    /// Moves the value of each node to the place of its new id.
    pub(super) fn places<T: Copy>(self, values: [T; IDS]) -> [T; IDS] {
        let mut renamed = values;
        self.0.into_iter().zip(values).for_each(|(id, value)| renamed[usize::from(id)] = value);
        renamed
    }
}

pub(super) struct Images {
    /// All renamings after which the first voters, the spares and the witness are the same. The
    /// first one renames nothing.
    renamings: Vec<Renaming>,
    /// The images of each state and of each message for each renaming, as far as they are known.
    states: Vec<Option<StateId>>,
    messages: Vec<Option<MessageId>>,
}

impl Images {
    pub(super) fn new(settings: &Settings, is_symmetric: bool) -> Self {
        let mut groups = vec![settings.voters, settings.spares, set(settings.witness.as_slice())];
        groups.extend((settings.nodes().len() as Id..IDS as Id).map(|unused| set(&[unused])));
        if !is_symmetric {
            groups.extend(ids(settings.nodes()).map(|id| set(&[id])));
        }
        let digits =
            |number: usize| Renaming(std::array::from_fn(|place| (number / IDS.pow(place as u32) % IDS) as Id));
        let keeps_groups = |renaming: &Renaming| groups.iter().all(|&group| renaming.set(group) == group);
        let renamings = (0..IDS.pow(IDS as u32)).rev().map(digits).filter(keeps_groups).collect();
        Self { renamings, states: Vec::new(), messages: Vec::new() }
    }
}

fn remember(known: &mut Vec<Option<u32>>, place: usize, image: u32) -> u32 {
    known.resize(known.len().max(place + 1), None);
    *known[place].insert(image)
}

impl Table {
    /// Returns the state that a node reaches if all ids in its history are renamed.
    fn image(&mut self, state: StateId, number: usize) -> StateId {
        let place = state as usize * self.images.renamings.len() + number;
        let image = match (self.images.states.get(place), self.origin(state)) {
            (Some(&Some(known)), _) => return known,
            (_, Ok((before, input))) => self.renamed_step(before, input, number).0,
            (_, Err(id)) => self.first(self.images.renamings[number].id(id)),
        };
        remember(&mut self.images.states, place, image)
    }

    fn message_image(&mut self, message: MessageId, number: usize) -> MessageId {
        let (place, sent) = (message as usize * self.images.renamings.len() + number, &self.messages[message as usize]);
        if let Some(&Some(known)) = self.images.messages.get(place) {
            return known;
        }
        let image = self.renamed_step(sent.sender, sent.input, number).1;
        remember(&mut self.images.messages, place, image.expect("a renamed node sends the renamed message"))
    }

    fn renamed_step(&mut self, state: StateId, input: Input, number: usize) -> (StateId, Option<MessageId>) {
        let (state, renaming) = (self.image(state, number), self.images.renamings[number]);
        let input = match input {
            Input::Send(to, cause) => Input::Send(renaming.id(to), cause),
            Input::ChangeVoters(voters) => Input::ChangeVoters(renaming.set(voters)),
            Input::Receive(message) => Input::Receive(self.message_image(message, number)),
            _ => input,
        };
        self.step(state, input)
    }
}

impl Explorer {
    /// Returns the lowest of the states that differ from this one only in the ids of the nodes.
    pub fn representative(&mut self, state: &ClusterState) -> ClusterState {
        // The nodes are compared first, so the rest is rarely renamed.
        let mut lowest = *state;
        for number in 1..self.table.images.renamings.len() {
            if self.renamed_nodes(state, number) <= lowest.nodes {
                lowest = lowest.min(self.image(state, number));
            }
        }
        lowest
    }

    /// Returns all those states.
    pub fn images(&mut self, state: &ClusterState) -> Vec<ClusterState> {
        (0..self.table.images.renamings.len()).map(|number| self.image(state, number)).collect()
    }

    fn renamed_nodes(&mut self, state: &ClusterState, number: usize) -> [StateId; IDS] {
        let mut nodes = state.nodes;
        nodes[..self.ids().len()].iter_mut().for_each(|node| *node = self.table.image(*node, number));
        self.table.images.renamings[number].places(nodes)
    }

    fn image(&mut self, state: &ClusterState, number: usize) -> ClusterState {
        let (renaming, nodes) = (self.table.images.renamings[number], self.renamed_nodes(state, number));
        let mut image = ClusterState { nodes, crashes: renaming.places(state.crashes), ..*state };
        let taken_out = state.taken_out.map(|old| if old == NO_BOARD { old } else { self.table.image(old, number) });
        image.taken_out = renaming.places(taken_out);
        image.delayed =
            state.delayed.map(|id| if id == NO_MESSAGE { id } else { self.table.message_image(id, number) });
        image.delayed.sort_unstable();
        image.history.leaders = state.history.leaders.map(|id| if id == 0 { 0 } else { renaming.id(id - 1) + 1 });
        image.world = self.worlds.renamed(state.world, renaming);
        image
    }
}
