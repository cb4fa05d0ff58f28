//! Moving the elements of a slice without `memmove`, whose code takes 1.5 kB on a Cortex-M.

use core::cell::Cell;

/// Shifts all elements one place toward the front, dropping the first. The last slot is unchanged.
pub(crate) fn shift_by_one<T: Copy>(elements: &mut [T]) {
    if let [others @ .., last] = elements {
        let mut moved = *last;
        for element in others.iter_mut().rev() {
            (*element, moved) = (moved, *element);
        }
    }
}

/// Moves the bytes from `start` on to the beginning.
pub(crate) fn shift_to_front(bytes: &mut [u8], start: usize) {
    let cells = Cell::from_mut(bytes).as_slice_of_cells();
    for (to, from) in cells.iter().zip(cells.get(start..).unwrap_or_default()) {
        to.set(from.get());
    }
}
