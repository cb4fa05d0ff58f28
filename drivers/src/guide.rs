//! The user's guide.
#![doc = ""]
#![doc = include_str!("../guide/rustdoc/links.md")]
#![doc = include_str!("../guide/README.md")]

// A package holds only the files below its crate. So `guide/rustdoc` has symbolic links to those of
// other crates, and cargo copies them.
//
// The pages link to each other by names. The definitions in `links.md`, which come first and count,
// are for rustdoc; those at the end of each page are for readers of the repository.

/// A source file as a block of code.
macro_rules! listing {
    ($path:literal) => {
        concat!("\n\n````ignore\n", include_str!(concat!("../", $path)), "````")
    };
}

/// What a node is made of, and what its words mean.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/concepts.md")]
pub mod concepts {}

/// How to add a node to firmware or to a program.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/integration.md")]
pub mod integration {}

/// How to use Quoring from C and C++.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/c.md")]
pub mod c {}

/// What differs between chips: flash, timeouts, links, ids and watchdogs.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/board.md")]
pub mod board {
    /// Programs for boards that you can buy.
    ///
    /// Each is a cargo project in the folder `drivers/examples/chips` of the repository.
    pub mod programs {
        /// A node on the Raspberry Pi Pico, with serial lines.
        #[doc = listing!("guide/rustdoc/pico.rs")]
        pub mod pico {}

        /// A node on the Raspberry Pi Pico 2, with serial lines.
        #[doc = listing!("guide/rustdoc/pico2.rs")]
        pub mod pico2 {}

        /// A node on the nRF52840, with its radio.
        #[doc = listing!("guide/rustdoc/nrf52840.rs")]
        pub mod nrf52840 {}

        /// A node on the STM32G474, with CAN FD.
        #[doc = listing!("guide/rustdoc/stm32g474.rs")]
        pub mod stm32g474 {}

        /// A node on the STM32H743, with Ethernet.
        #[doc = listing!("guide/rustdoc/stm32h743.rs")]
        pub mod stm32h743 {}

        /// A node on the ESP32-C6, with RS-485.
        #[doc = listing!("guide/rustdoc/esp32-c6.rs")]
        pub mod esp32_c6 {}

        /// A node on the ESP32-C6, with classic CAN.
        #[doc = listing!("guide/rustdoc/esp32-c6-can.rs")]
        pub mod esp32_c6_can {}
    }
}

/// How to run a node, its application and its clients on one thread of a host.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/linux.md")]
pub mod linux {}

/// How to send commands and to read the state, and what is guaranteed.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/clients.md")]
pub mod clients {}

/// How the log stays small.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/snapshots.md")]
pub mod snapshots {}

/// Where the log goes, and how long the flash lasts.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/flash.md")]
pub mod flash {}

/// Which transport fits which network.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/links.md")]
pub mod links {
    /// A loop that sends log entries once for all followers.
    #[doc = listing!("examples/multicast/replicate.rs")]
    pub mod multicast {}
}

/// Which identifiers a cluster takes on CAN, how much of the bus, and how fast it fails over.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/can.md")]
pub mod can {}

/// What authentication protects, and how to install and replace keys.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/security.md")]
pub mod security {}

/// Which sizes and timeouts to choose.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/tuning.md")]
pub mod tuning {}

/// How to add, remove and exchange nodes while the cluster runs, and how to use a witness.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/members.md")]
pub mod members {}

/// Which node may drive an output now, and how soon another one takes over.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/control.md")]
pub mod control {
    /// The firmware of the test boards that drives an output.
    #[doc = listing!("guide/rustdoc/output.rs")]
    pub mod firmware {}
}

/// Time stamps in entries, and timers of the application.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/time.md")]
pub mod time {}

/// What to do when a board dies, a configuration is wrong, or new firmware comes.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/operations.md")]
pub mod operations {}

/// How to test an application, a store, a transport or a clock.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/testing.md")]
pub mod testing {}

/// Pages that show what a cluster did, and what a flash chip holds.
///
// rustdoc copies no pictures, so `.ci/docs.py --write` turns them into text.
#[cfg_attr(doc, doc = include_str!("../guide/rustdoc/pictures.txt"))]
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/pictures.md")]
pub mod pictures {}

/// How a program in another language uses the key-value store of `quoring serve`.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/protocol.md")]
pub mod protocol {}

/// Where the bytes on the wire and on flash are described.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/formats.md")]
pub mod formats {
    /// The messages between nodes.
    #[doc = ""]
    #[doc = include_str!("../guide/rustdoc/links.md")]
    #[doc = include_str!("../guide/rustdoc/WIRE.md")]
    pub mod wire {}

    /// Messages on UART, CAN, Ethernet and UDP.
    #[doc = ""]
    #[doc = include_str!("../guide/rustdoc/links.md")]
    #[doc = include_str!("../LINKS.md")]
    pub mod links {}

    /// The log and the snapshots on flash and in files.
    #[doc = ""]
    #[doc = include_str!("../guide/rustdoc/links.md")]
    #[doc = include_str!("../guide/rustdoc/STORE.md")]
    pub mod store {}

    /// The content of a snapshot.
    #[doc = ""]
    #[doc = include_str!("../guide/rustdoc/links.md")]
    #[doc = include_str!("../SNAPSHOT.md")]
    pub mod snapshot {}
}

/// How to get the crates and the command line, with and without a network.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/packages.md")]
pub mod packages {}

/// What stays the same in later versions.
#[doc = ""]
#[doc = include_str!("../guide/rustdoc/links.md")]
#[doc = include_str!("../guide/stability.md")]
pub mod stability {}
