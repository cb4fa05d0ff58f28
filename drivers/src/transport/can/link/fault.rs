//! Injected bugs: rules that a test can disable, to show that they are needed.

/// A transport rule that is disabled. For the project's own tests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[allow(unreachable_pub)] // It is exported only with the feature `testing`.
pub enum CanFault {
    /// The sender does not compare its message with what the receiver will rebuild.
    NoComparison,
    /// The receiver ignores the checksum or the tag of a short message.
    NoCheck,
    /// A leader shortens appends for a follower that has not responded in their pipeline.
    AnyPipeline,
    /// The tag of two messages in one frame is that of the first one.
    FirstTagOnly,
    /// The receiver accepts a short message whose number is not new.
    OldNumbers,
    /// The receiver checks any number of wrong tags.
    NoTagLimit,
    /// A node does not listen for another one with its id at its start.
    NoListening,
}
