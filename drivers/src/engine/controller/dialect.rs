//! The differences between the Rust and the C controller. Released products rely on each of them.
//!
//! A binding also validates its own settings. Rust refuses a reserved identifier, of which C warns.
//! And only Rust sees which inputs a product reads: see [`SubmitRight`](super::SubmitRight).

/// The behavior of the controller in one language.
#[derive(Clone, Copy, Debug)]
pub struct Dialect {
    /// Whether the pin goes off a release time before the end that the product requests, so that
    /// the load is off at that end. Otherwise the release time applies only to the lease.
    pub ends_timed_pin_early: bool,
    /// Whether an output's frames stop while the product does not set it in each cycle. Otherwise
    /// its last data is repeated.
    pub stops_unset_outputs: bool,
    /// Whether the controller observes what the product and the port subtract from the end of the
    /// lease. Otherwise they must declare it. `margin.rs` explains both.
    pub measures_margins: bool,
}

impl Dialect {
    /// `quoring::controller`
    pub const RUST: Self = Self { ends_timed_pin_early: true, stops_unset_outputs: true, measures_margins: false };

    /// `quoring_controller.h`
    pub const C: Self = Self { ends_timed_pin_early: false, stops_unset_outputs: false, measures_margins: true };
}
