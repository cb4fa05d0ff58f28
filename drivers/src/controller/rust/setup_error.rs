//! The mistakes in a product's settings.

use core::fmt;

use quoring_core::ConfigError;

/// Why a controller cannot run with its settings. The text names the fix.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SetupError {
    /// The number of boards with the witness is not 1 to 8, or exceeds `PEERS` + 1 of the
    /// [`Memory`](super::Memory).
    Boards,
    /// The board has this id, which is not below the number of boards.
    BoardId(u8),
    /// `health_id` is 0, too high, not a multiple of 16, or too near the identifiers of the bus.
    HealthId,
    /// The bit rate is below 10,000 bit/s.
    BitRate,
    /// The boards reserve the identifier of this frame.
    Reserved(u32),
    /// The frame with this identifier is too long for its bus, or its identifier exceeds 29 bits.
    Frame(u32),
    /// Two inputs or two outputs have this identifier.
    Duplicate(u32),
    /// The output with this identifier has the period 0.
    Period(u32),
    /// There are more inputs, outputs or timers than `SLOTS` of the [`Memory`](super::Memory).
    Slots,
    /// The flash has fewer pages than this.
    FlashTooSmall(u32),
    /// The log has this many pages, more than `PAGES` of the [`Memory`](super::Memory).
    FlashTooLarge(u32),
    /// The snapshot pages are too small for the state.
    SnapshotPages,
    /// The election timeout is 5 ms or less.
    ElectionTimeout,
    /// The load of the bus is above 75 percent.
    BusLoad,
    /// The configuration of the node is invalid.
    Config(ConfigError),
    /// The settings of the bus are invalid.
    Bus(crate::transport::can::CanError),
    /// The log does not suit the flash.
    Layout(crate::store::paged::LayoutError),
    /// The board has refused the settings, for this reason.
    Board(&'static str),
    /// The frame with this identifier is on the second bus, but the settings have none.
    NoSecondBus(u32),
    /// The command inputs are on different buses, so their frames have no common order.
    CommandBuses,
    /// The settings of the second bus are invalid.
    SecondBus(crate::transport::can::CanError),
    /// One of the two buses alone is too slow for the timeouts.
    TwoBuses(crate::transport::redundant::RedundantError),
    /// The settings have a second bus, but the memory has no part for it.
    SecondBusMemory,
    /// An input or output has more than 8 bytes, but the memory has no part for long frames.
    LongFrameMemory,
    /// The settings have a key, but the memory has no part for it.
    #[cfg(feature = "sealed")]
    KeyMemory,
    /// The key is unusable.
    #[cfg(feature = "sealed")]
    Key(crate::transport::sealed::SealError),
    /// The program lends memory for a key, or replaces the keys, but the settings have none.
    #[cfg(feature = "sealed")]
    NoKey,
    /// The machine id of a witness is 0.
    MachineId,
    /// A controller has the id of the witness, or a witness has another id.
    WitnessId,
    /// The witness has not started.
    #[cfg(feature = "witness")]
    Witness(crate::members::WitnessError<super::FlashFailed>),
    /// The settings list the pin with this number twice, or the board does not have it.
    Pin(u8),
    /// No frame can match the page of the input with this identifier.
    Page(u32),
    /// The input with this identifier has the timeout 0.
    Timeout(u32),
    /// The settings neither name a stop command, nor declare that the product has none.
    NoStopCommand,
    /// The pin with this number has no release time.
    NoRelease(u8),
    /// An input or command input has this identifier, and so has an output.
    OwnFrame(u32),
    /// The periodic outputs, up to the one with this identifier, exceed the declared bus load.
    OutputLoad(u32),
    /// The command input with this identifier expires sooner than this longest gap.
    Expiry(u32, quoring_core::Duration),
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Boards => f.write_str("a machine has 1 to 8 boards: for more than 3, raise `PEERS` of `Memory`"),
            Self::BoardId(id) => write!(f, "the board id {id} is not below the number of boards: check the jumpers"),
            Self::HealthId => f.write_str(
                "`health_id` must be a multiple of 16 above 0, and its 32 identifiers must not overlap those of the bus",
            ),
            Self::BitRate => f.write_str("the bit rate is too low: give it in bit/s, such as 250_000"),
            Self::Reserved(id) => write!(
                f,
                "the identifier {id:#x} is reserved: the boards use 32 from the first one of the bus, and 32 around \
                 `health_id`; move the frame or that range, or narrow its mask"
            ),
            Self::Frame(id) => write!(f, "the frame {id:#x} may have at most 8 bytes, or 64 on a bus with CAN FD, and an identifier of 29 bits; remote frames and messages of several frames are not supported"),
            Self::Duplicate(id) => write!(f, "the settings list the frame {id:#x} twice: remove one, or use `with_page` for a multiplexed input"),
            Self::Period(id) => write!(f, "the output {id:#x} needs a period above 0"),
            Self::Timeout(id) => write!(f, "the input {id:#x} needs a timeout: give it three periods of its frame"),
            Self::OwnFrame(id) => write!(
                f,
                "the frame {id:#x} is both an input and an output, so the boards would take each other for the device: \
                 change one identifier, or read the output with `Output::live`"
            ),
            Self::OutputLoad(id) => write!(
                f,
                "the outputs up to {id:#x} exceed the bus load: raise `with_bus_load`, their periods or the bit rate"
            ),
            Self::Pin(number) => write!(
                f,
                "pin {number} is listed twice, or the board lacks it: add it to `outputs` of `stm32_board!`, or \
                 support it in `Board::drive_until`"
            ),
            Self::Page(id) => write!(f, "the page of the input {id:#x} needs a position below its size, and a value within its mask"),
            Self::NoStopCommand => f.write_str(
                "name the command that makes the product safe when a command may have been lost: add \
                 `.with_stop_command(&Command::Stop)` to the settings, or `.without_stop_command()` if the outputs \
                 follow only the inputs",
            ),
            Self::Expiry(id, gap) => write!(
                f,
                "a failover would lose the frames {id:#x}: give `within` at least {} us, remove that call, or add \
                 `may_be_lost`",
                gap.0
            ),
            Self::NoRelease(number) => write!(
                f,
                "pin {number} has no release time: add `.with_release(..)` to the settings or the pin, with the time \
                 that its load takes to turn off, even if that is `Duration::ZERO`"
            ),
            Self::Slots => f.write_str("there are too many inputs, outputs or timers: raise `SLOTS` of `Memory`"),
            Self::FlashTooSmall(pages) => {
                write!(f, "the flash for the log is too small: give it {pages} pages or more")
            }
            Self::FlashTooLarge(pages) => write!(f, "the log has {pages} pages: raise `PAGES` of `Memory` to that"),
            Self::SnapshotPages => f.write_str("the state does not fit into a snapshot: call `with_snapshot_pages`"),
            Self::ElectionTimeout => {
                f.write_str("the election timeout must be above 5 ms: use `Duration::from_millis`")
            }
            Self::BusLoad => f.write_str("the bus load must be at most 75 percent: use a higher bit rate"),
            Self::Config(error) => error.fmt(f),
            Self::Bus(error) => error.fmt(f),
            Self::Layout(error) => error.fmt(f),
            Self::Board(text) => f.write_str(text),
            Self::NoSecondBus(id) => write!(f, "the frame {id:#x} is on the second bus: call `Settings::with_second_bus`"),
            Self::CommandBuses => f.write_str("commands keep their order only on one bus: put all command inputs on the same one"),
            Self::SecondBus(error) => write!(f, "on the second bus, {error}"),
            Self::TwoBuses(error) => error.fmt(f),
            Self::SecondBusMemory => f.write_str("a second bus needs a `SecondBusMemory`: call `Memory::with_second_bus`"),
            Self::LongFrameMemory => {
                f.write_str("a frame of more than 8 bytes needs a `LongFrameMemory`: call `Memory::with_long_frames`")
            }
            #[cfg(feature = "sealed")]
            Self::KeyMemory => f.write_str("a key needs a `KeyMemory`: call `Memory::with_key`"),
            #[cfg(feature = "sealed")]
            Self::Key(error) => error.fmt(f),
            #[cfg(feature = "sealed")]
            Self::NoKey => f.write_str("the settings have no key: call `Settings::with_key`"),
            Self::MachineId => f.write_str("`with_witness` needs a machine id above 0"),
            Self::WitnessId => f.write_str(
                "a `WitnessController` needs `Settings::with_witness` and the id after the last board's, and a \
                 `Controller` needs a lower id: check the firmware and the jumpers",
            ),
            #[cfg(feature = "witness")]
            Self::Witness(crate::members::WitnessError::NoRandomness) => f.write_str(
                "the witness needs a new random number at each start: pass `seed` to `stm32_board!` or `OnBoard`",
            ),
            #[cfg(feature = "witness")]
            Self::Witness(error) => error.fmt(f),
        }
    }
}

impl core::error::Error for SetupError {}
