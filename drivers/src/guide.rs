//! The user's guide.
#![doc = ""]
#![cfg_attr(any(doc, doctest), doc = include_str!("../guide/rustdoc/links.md"))]
#![cfg_attr(any(doc, doctest), doc = include_str!("../guide/README.md"))]

// A package holds only the files below its crate. So `guide/rustdoc` has symbolic links to those of
// other crates, and cargo copies them.
//
// Only rustdoc reads the pages. Otherwise a changed word would build all tests again.
//
// The pages link to each other by names. The definitions in `links.md`, which come first and count,
// are for rustdoc; those at the end of each page are for readers of the repository.

/// Declares a module for each page, whose path begins at the folder of the crate.
macro_rules! pages {
    ($($(#[$summary:meta])* $name:ident: $path:literal $({ $($parts:tt)* })?)*) => {$(
        $(#[$summary])*
        #[doc = ""]
        #[cfg_attr(any(doc, doctest), doc = include_str!("../guide/rustdoc/links.md"))]
        #[cfg_attr(any(doc, doctest), doc = include_str!(concat!("../", $path)))]
        pub mod $name { $($($parts)*)? }
    )*};
}

/// Declares a module for each source file, which shows it as a block of code.
macro_rules! listings {
    ($($(#[$summary:meta])* $name:ident: $path:literal)*) => {$(
        $(#[$summary])*
        #[cfg_attr(any(doc, doctest), doc = concat!("\n\n````ignore\n", include_str!(concat!("../", $path)), "````"))]
        pub mod $name {}
    )*};
}

// From nothing to a product
pages! {
    /// How a cluster works, and four rules for your code.
    concepts: "guide/concepts.md"

    /// A product in Rust: a dosing pump, its host test, and its firmware for an STM32.
    integration: "guide/rust-tutorial.md"

    /// A product in C: a state, a command, and a device on the bus.
    c: "guide/c-tutorial.md"

    /// How to test a product in C with power cuts and loose plugs.
    c_testing: "guide/testing-in-c.md"

    /// How only one board drives a pin or a drive.
    control: "guide/driving-the-output.md" {
        listings! {
            /// The firmware of the test boards that drives an output.
            firmware: "guide/rustdoc/output.txt"
        }
    }

    /// The firmware of a product on an STM32.
    c_ports: "guide/c-on-stm32.md"

    /// The election timeout, and a failover in less than 100 ms.
    failover: "guide/failover-time.md"

    /// What the technician does with the two buttons.
    technician: "guide/commissioning-and-repair.md"

    /// A checklist, the guarantees, and each known exception.
    limits: "guide/known-limits.md"
}

// For the designer of a product
pages! {
    /// How to use C with an RTOS, another chip, or drivers of your own.
    ports: "guide/other-c-ports.md"

    /// Where the log goes, and how long the flash lasts.
    flash: "guide/flash-storage.md"

    /// Which identifiers a cluster takes on CAN, how much of the bus, and how fast it fails over.
    can: "guide/can-bus.md"

    /// How a second link keeps the cluster working when a wire breaks.
    two_links: "guide/redundant-links.md"

    /// How the holder of the lease commands a drive on the bus, and how a panel sends commands.
    devices: "guide/actuators-and-panels.md"

    /// How soon and to which board the output passes.
    takeover: "guide/lease-and-handover.md"

    /// How the next board continues a control loop without a jump.
    ///
    #[cfg_attr(doc, doc = include_str!("../guide/rustdoc/pictures.txt"))]
    regulators: "guide/control-loops.md" {
        listings! {
            /// The part of the example `regulator` that runs on each board.
            controller: "examples/regulator/controller.rs"
        }
    }

    /// How to send commands and to read the state, and what is guaranteed.
    clients: "guide/commands-and-reads.md"

    /// Time stamps in entries, and timers of the application.
    time: "guide/time-and-timers.md" {
        listings! {
            /// The application of the example `valve`, which has a deadline.
            valve: "examples/valve/valve.rs"
        }
    }

    /// How the log stays small.
    snapshots: "guide/snapshots.md"

    /// How new firmware changes the types of a typed state and its commands.
    typed_updates: "guide/changing-a-typed-state.md"

    /// How to add, remove and exchange nodes while the cluster runs, and how to use a witness.
    members: "guide/membership.md"

    /// What authentication protects, and how to install and replace keys.
    security: "guide/security.md"

    /// Which sizes and timeouts to choose.
    tuning: "guide/tuning.md"

    /// What the words of this guide mean.
    glossary: "guide/glossary.md"
}

// For the operator and the technician
pages! {
    /// What to do when a board dies, a configuration is wrong, or new firmware comes.
    operations: "guide/operations.md"

    /// What is wrong with a node, as a number and as a frame on the bus.
    diagnosis: "guide/diagnostics.md"

    /// What a CAN adapter shows of a cluster: its story, its faults and its reserve.
    watch: "guide/bus-monitoring.md"

    /// Pages that show what a cluster did, and what a flash chip holds.
    ///
    // rustdoc copies no pictures, so `.ci/docs.py --write` turns them into text.
    #[cfg_attr(doc, doc = include_str!("../guide/rustdoc/pictures.txt"))]
    pictures: "guide/timelines-and-flash-maps.md"

    /// How to bring a running cluster to a new version of Quoring, and back.
    updating: "guide/updating-quoring.md"
}

// For Rust
pages! {
    /// Three nodes on your computer, with a leader that loses power.
    first_steps: "guide/quick-start.md"

    /// How to set up a project for a chip: memory, ids, clock, output and watchdog.
    board: "guide/board-bring-up.md" {
        /// Programs for boards that you can buy.
        ///
        /// Each is a cargo project in the folder `drivers/examples/chips` of the repository.
        pub mod programs {
            listings! {
                /// A node on the Raspberry Pi Pico, with serial lines.
                pico: "guide/rustdoc/pico.txt"

                /// A node on the Raspberry Pi Pico 2, with serial lines.
                pico2: "guide/rustdoc/pico2.txt"

                /// A node on the nRF52840, with its radio.
                nrf52840: "guide/rustdoc/nrf52840.txt"

                /// A node on the STM32G474, with CAN FD.
                stm32g474: "guide/rustdoc/stm32g474.txt"

                /// A node on the STM32H743, with Ethernet.
                stm32h743: "guide/rustdoc/stm32h743.txt"

                /// A node on the STM32H743, with CAN FD.
                stm32h743_can: "guide/rustdoc/stm32h743-can.txt"

                /// A node on the ESP32-C6, with RS-485.
                esp32_c6: "guide/rustdoc/esp32-c6.txt"

                /// A node on the ESP32-C6, with classic CAN.
                esp32_c6_can: "guide/rustdoc/esp32-c6-can.txt"
            }
        }
    }

    /// How to run a node without an executor.
    main_loop: "guide/rust-in-a-main-loop.md"

    /// How to run a node on an executor, without the controller.
    executor: "guide/rust-with-embassy.md"

    /// Which transport fits which network.
    links: "guide/transports.md" {
        listings! {
            /// A loop that sends log entries once for all followers.
            multicast: "examples/multicast/replicate.rs"
        }
    }

    /// How to test an application, a store, a transport or a clock.
    testing: "guide/testing-in-rust.md"

    /// The crates and their features, and how to get them with and without a network.
    packages: "guide/crates-and-features.md"
}

// For Linux
pages! {
    /// How to share a state between programs on `tokio`, and to run a job on one of them.
    tokio: "guide/tokio-service.md"

    /// How to run a node, its application and its clients on one thread of a host.
    linux: "guide/event-loop.md"

    /// How to install, monitor and restart `quoring serve`.
    serve: "guide/key-value-store.md"

    /// How a program in another language uses the key-value store of `quoring serve`.
    protocol: "PROTOCOL.md"
}

// What you can rely on
pages! {
    /// What stays the same in later versions.
    stability: "guide/stability.md"

    /// Where the bytes on the wire and on flash are described.
    formats: "guide/formats.md" {
        pages! {
            /// The messages between nodes.
            wire: "guide/rustdoc/WIRE.md"

            /// Messages on UART, CAN, Ethernet and UDP.
            links: "LINKS.md"

            /// The log and the snapshots on flash and in files.
            store: "guide/rustdoc/STORE.md"

            /// The content of a snapshot.
            snapshot: "SNAPSHOT.md"
        }
    }
}
