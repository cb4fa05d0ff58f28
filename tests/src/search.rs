//! Searches for failing schedules: breadth first through all states, and for the steps of a random
//! schedule that matter.

use rustc_hash::FxHashMap;

/// States, and the steps between them.
pub trait Space {
    type State: Clone;
    type Step: Copy;

    /// Returns everything that may happen next.
    fn steps(&self, state: &Self::State) -> Vec<Self::Step>;

    /// Returns the state after a step, `None` if the step leads nowhere, or the violation.
    fn after(&mut self, state: &Self::State, step: Self::Step) -> Result<Option<Self::State>, String>;

    /// Returns a hash. States with the same one count as one.
    fn key(&mut self, state: &Self::State) -> u64;
}

/// Steps with the states in which they are taken.
pub type Schedule<S> = Vec<(<S as Space>::State, <S as Space>::Step)>;

/// The result of a search that found nothing.
#[derive(Clone, Copy, Debug)]
pub struct Coverage {
    pub states: usize,
    pub transitions: usize,
    /// The largest number of steps that a state needs.
    pub depth: usize,
    pub is_complete: bool,
}

/// Visits all states, or the nearest ones if there are more than `limit`. Fails with a shortest
/// schedule that ends with a violation or in a state that `is_bad`.
pub fn search<S: Space>(
    space: &mut S,
    first: &[S::State],
    limit: usize,
    mut is_bad: impl FnMut(&mut S, &S::State) -> bool,
) -> Result<Coverage, Schedule<S>> {
    // The state from which each state was reached; for a first state itself.
    let mut before = FxHashMap::default();
    let mut layer: Vec<_> = first.iter().map(|state| (state.clone(), space.key(state))).collect();
    layer.retain(|&(_, key)| before.insert(key, key).is_none());
    let (mut transitions, mut depth) = (0, 0);
    while !layer.is_empty() && before.len() < limit {
        for (state, key) in std::mem::take(&mut layer) {
            if is_bad(space, &state) {
                return Err(schedule(space, first, &before, key));
            }
            for step in space.steps(&state) {
                let Ok(after) = space.after(&state, step) else { return Err(schedule(space, first, &before, key)) };
                let Some(after) = after else { continue };
                transitions += 1;
                before.entry(space.key(&after)).or_insert_with_key(|&new| {
                    layer.push((after, new));
                    key
                });
            }
        }
        depth += usize::from(!layer.is_empty());
    }
    Ok(Coverage { states: before.len(), transitions, depth, is_complete: layer.is_empty() })
}

/// Returns a schedule to a state with the key `last`, and the step that fails there, if any does.
fn schedule<S: Space>(space: &mut S, first: &[S::State], before: &FxHashMap<u64, u64>, last: u64) -> Schedule<S> {
    let mut keys: Vec<_> = std::iter::successors(Some(last), |key| Some(before[key]).filter(|up| up != key)).collect();
    let start = keys.pop();
    let mut state = first.iter().find(|state| Some(space.key(state)) == start).expect("a first state").clone();
    let mut schedule = Vec::new();
    for key in keys.into_iter().rev() {
        let mut steps = space.steps(&state).into_iter();
        let found =
            steps.find_map(|step| Some((space.after(&state, step).ok()?.filter(|new| space.key(new) == key)?, step)));
        let (after, step) = found.expect("the step of the search");
        schedule.push((std::mem::replace(&mut state, after), step));
    }
    let violation = space.steps(&state).into_iter().find(|&step| space.after(&state, step).is_err());
    schedule.extend(violation.map(|step| (state, step)));
    schedule
}

/// Removes all steps that are not needed for a schedule to fail.
pub fn shrink<T: Clone>(mut steps: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    for size in std::iter::successors(Some(steps.len().div_ceil(2)), |&size| (size > 1).then_some(size / 2)) {
        for start in (0..steps.len()).step_by(size.max(1)).rev() {
            let shorter = [&steps[..start], steps.get(start + size..).unwrap_or_default()].concat();
            if fails(&shorter) {
                steps = shorter;
            }
        }
    }
    steps
}
