//! The model of the bus gives a frame its true time.

use quoring::transport::can::CanFrame;
use quoring_kit::can_bus::{Format, extended, nanoseconds, standard};

#[test]
fn frames_have_the_lengths_of_the_standard() {
    let bits = |id, byte| nanoseconds(&CanFrame::new(id, &[byte; 8]), Format::Classic, 1_000_000_000);
    // 111 bits and up to 24 stuff bits; 131 and up to 29 with the long identifier.
    assert!((111..=114).contains(&bits(standard(0x555), 0x55)));
    assert!((125..=135).contains(&bits(standard(0), 0)));
    assert!((131..=135).contains(&bits(extended(0x1555_5555), 0x55)));
}
