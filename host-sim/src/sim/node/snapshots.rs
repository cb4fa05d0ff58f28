//! The application's part in snapshots. It writes and reads its state in pieces of random length,
//! and sometimes gives up before the end. On some nodes it keeps applying commands meanwhile.

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use quoring::state::{Restore, Save};
use quoring::{Halt, RestoreError, SaveError};

use super::{Application, NodeSpec, Sim};
use crate::sim::prng::Prng;
use crate::sim::world::{World, uncounted};
use crate::{Action, Checker, Fault, PlantedFault};

/// Size in bytes of the largest piece.
const PIECE: usize = 4096;

type SimSave<'s, 'a> = Save<'s, 'a, Sim<'a>>;
/// Passes detached snapshots, each with a copy of the state, to the future that writes them.
pub(super) type Detached<'a> = Channel<NoopRawMutex, (SimSave<'a, 'a>, Vec<u8>, Prng), 1>;

/// Saves the application's state. On half of the nodes, the application continues meanwhile.
pub(super) async fn save<'a>(spec: &NodeSpec, save: SimSave<'_, 'a>, detached: &Detached<'a>, prng: &mut Prng) {
    const TWICE: &str = "requested a snapshot while another one was being saved";
    let (world, node) = (&spec.world, spec.node);
    let state = uncounted(|| world.encode_state(node, save.index().0));
    if spec.choice & 1 == 0 {
        return write(world, node, save, &state, prng).await;
    }
    match save.detach().await {
        Ok(_) if detached.is_full() => world.report_failure(node, TWICE),
        Ok(save) => detached.send((save, state, Prng::new(prng.next(), "save"))).await,
        Err(error) => world.save_failed(node, &error),
    }
}

pub(super) async fn write_detached(world: &World, node: usize, detached: &Detached<'_>) -> Halt {
    loop {
        let (save, mut state, mut prng) = detached.receive().await;
        if world.has_planted(PlantedFault::LateSnapshot) {
            uncounted(|| state = world.slots[node].application.borrow().save());
        }
        write(world, node, save, &state, &mut prng).await;
    }
}

async fn write(world: &World, node: usize, mut save: SimSave<'_, '_>, state: &[u8], prng: &mut Prng) {
    let end = prng.chance(world.rates.abort).then(|| prng.below(state.len() as u64 + 1) as usize);
    let (index, mut written) = (save.index().0, 0);
    while written < end.unwrap_or(state.len()) {
        let piece = prng.octaves(1, PIECE as u64) as usize;
        let piece = &state[written..(written + piece).min(state.len())];
        if let Err(error) = save.write(piece).await {
            return world.save_failed(node, &error);
        }
        written += piece.len();
    }
    if end.is_some() {
        world.count_fault(Fault::SavesAborted);
        world.slots[node].has_aborted_save.set(true);
        return world.trace(node, "save", format_args!("aborted after {written} bytes"));
    }
    match save.finish().await {
        Ok(()) if world.slots[node].application.borrow().applied > index => world.count_action(Action::DetachedSaves),
        Ok(()) => {}
        Err(error) => world.save_failed(node, &error),
    }
}

pub(super) async fn restore(world: &World, node: usize, mut restore: Restore<'_, '_, Sim<'_>>, prng: &mut Prng) {
    let (index, length) = (restore.index().0, restore.length());
    let mut state = uncounted(|| Vec::with_capacity(length as usize));
    let end = if prng.chance(world.rates.abort) { prng.below(length + 1) } else { u64::MAX };
    let mut buffer = [0; PIECE];
    while (state.len() as u64) < end {
        let piece = prng.octaves(1, PIECE as u64) as usize;
        match restore.read(&mut buffer[..piece]).await {
            Ok(0) => break,
            Ok(len) => uncounted(|| state.extend_from_slice(&buffer[..len])),
            // The next step brings a newer snapshot, or the error of a node that has stopped.
            Err(RestoreError::Superseded | RestoreError::Halted(_)) => return,
            Err(error) => return world.report_failure(node, error),
        }
    }
    if end < u64::MAX {
        world.count_fault(Fault::RestoresAborted);
        return world.trace(node, "restore", format_args!("aborted after {} of {length} bytes", state.len()));
    }
    match restore.finish() {
        Ok(()) => uncounted(|| world.restore_state(node, index, &state)),
        Err(error) => world.report_failure(node, error),
    }
}

impl World {
    /// Encodes the state of a node's application, and shows it to the checkers.
    pub(super) fn encode_state(&self, node: usize, index: u64) -> Vec<u8> {
        self.slots[node].saving_up_to.set(Some(index));
        self.slots[node].has_aborted_save.set(false);
        let application = self.slots[node].application.borrow();
        let (state, digest) = (application.save(), application.digest());
        if application.has_alarms || self.subjects.borrow().is_some() {
            // An alarm changes the state at an entry that is not for the application.
            self.check(Checker::StateMachineSafety, node, |all| all.state_machine.check_state(index, digest));
        }
        self.trace(node, "save", format_args!("the state after entry {index}, {} bytes", state.len()));
        self.check(Checker::StateMachineSafety, node, |all| all.state_machine.check_save(index, digest, &state));
        state
    }

    pub(super) fn restore_state(&self, node: usize, index: u64, state: &[u8]) {
        self.trace(node, "restore", format_args!("the state after entry {index}"));
        let application = Application::restore(self.hardware.journal, state);
        let restored = (application.as_ref().map(Application::digest), state);
        let end = self.checkers.borrow().logs[node].covered();
        self.check(Checker::StateMachineSafety, node, |all| {
            all.state_machine.check_restore(node, index, restored, end)
        });
        let application = Application { applied: index, ..application.unwrap_or_default() };
        self.check(Checker::StateMachineSafety, node, |_| self.restore_subject(node, &application));
        self.slots[node].application.replace(application);
    }

    /// Reports an error that must not happen. The store has space for every state, so saving may
    /// fail only because there is a newer snapshot or because the node has stopped.
    fn save_failed(&self, node: usize, error: &SaveError) {
        if !matches!(error, SaveError::Superseded | SaveError::Halted(_)) {
            self.report_failure(node, error);
        }
    }
}
