//! Warnings that do not stop a controller: common product misconfigurations, and silent devices.

/// The kind of a warning. The numbers are those of `quoring_controller.h` and of the reason frame.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[repr(transparent)]
pub struct WarningKind(pub u8);

impl WarningKind {
    /// No warning.
    pub const NONE: Self = Self(0);
    /// A frame has an identifier of the cluster. Only a C board of 0.1.6 starts with one.
    pub const CLUSTER_ID: Self = Self(1);
    /// The product's `control` has taken longer than a cycle. The value is that time.
    pub const SLOW_CONTROL: Self = Self(3);
    /// The frames of an input are shorter than its size. The value is their size.
    pub const SHORT_FRAME: Self = Self(4);
    /// The frames of an input keep arriving after its timeout. The value is their interval.
    pub const SHORT_TIMEOUT: Self = Self(5);
    /// A frame of a command input has expired, or has found no space.
    pub const DROPPED_COMMAND: Self = Self(6);
    /// A monitored input is older than its timeout.
    pub const SILENT_DEVICE: Self = Self(7);
    /// An input or an output has the size 0, so its data is ignored. That can be intended.
    pub const NO_SIZE: Self = Self(8);
    /// The log gets so many entries that its flash soon wears out. The value is those per minute.
    pub const COMMAND_RATE: Self = Self(9);
    /// The port has refused the frame of an output for an election timeout.
    pub const LATE_OUTPUT: Self = Self(10);

    /// Returns the place in the order of importance. `NO_SIZE` comes last, to hide nothing.
    const fn rank(self) -> u8 {
        if self.0 == Self::NO_SIZE.0 { u8::MAX - 1 } else { self.0.wrapping_sub(1) }
    }
}

/// A warning. Of several, a controller reports the most important one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[repr(C)] // It is `quoring_warning_t`.
pub struct CycleWarning {
    /// The CAN identifier, if it concerns a frame.
    pub id: u32,
    /// Bytes, microseconds or a count, depending on the kind.
    pub value: u32,
    /// What is wrong.
    pub kind: WarningKind,
    /// The bus of that frame.
    pub bus: u8,
}

impl CycleWarning {
    /// Replaces this warning if `other` is more important.
    pub(super) fn add(&mut self, other: Self) {
        if other.kind.rank() < self.kind.rank() {
            *self = other;
        }
    }
}
