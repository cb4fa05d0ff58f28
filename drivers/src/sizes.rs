//! The sizes of a node's memory as the user names them. A wrong one fails when the program is
//! compiled.

use quoring_core::NodeId;

/// Returns the size that was given to [`resources!`](crate::resources), or the usual one.
#[doc(hidden)]
pub const fn size_or(given: &[usize], usual: usize) -> usize {
    if let [size] = given { *size } else { usual }
}

/// Returns the size of the ring, if it is valid.
pub const fn checked_ring(ring: usize) -> usize {
    assert!(ring.is_power_of_two(), "RING must be a power of two, such as 128 or 256: it counts units of 8 bytes");
    ring
}

/// Returns the number of entries in the ring, if it is valid.
pub const fn checked_entries(entries: usize) -> usize {
    assert!(entries.is_power_of_two(), "ENTRIES must be a power of two, such as 16 or 32");
    entries
}

/// Returns the usual number of entries for a ring. It is valid even if the ring is not, so that no
/// error names a size that the user has not written.
pub const fn usual_entries(ring: usize) -> usize {
    if ring < 32 { 4 } else { ring.next_power_of_two() / 8 }
}

/// Returns the number of peers in a cluster of so many nodes.
pub const fn peers_of(nodes: usize) -> usize {
    assert!(nodes >= 1 && nodes <= NodeId::COUNT, "`nodes` must be 1 to 32: it counts this node, too");
    nodes - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "RING must be a power of two")]
    fn a_wrong_ring_is_named() {
        checked_ring(100);
    }

    #[test]
    #[should_panic(expected = "ENTRIES must be a power of two")]
    fn a_wrong_number_of_entries_is_named() {
        checked_entries(100);
    }

    #[test]
    #[should_panic(expected = "`nodes` must be 1 to 32")]
    fn a_wrong_number_of_nodes_is_named() {
        peers_of(0);
    }

    #[test]
    fn the_usual_number_of_entries_is_always_valid() {
        assert_eq!([8, 16, 32, 100, 256].map(usual_entries), [4, 4, 4, 16, 32]);
    }
}
