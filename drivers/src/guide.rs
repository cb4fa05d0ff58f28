//! Where to find the user guide, and the source of some examples.
//!
//! The guide is an mdBook in this crate's folder `guide`, which is `drivers/guide` in the
//! repository. `mdbook serve drivers/guide` renders it with search, and each page also reads as
//! plain Markdown. Start at `guide/README.md`; each module below names one page.

// Only doc tests read the pages. Otherwise a changed word would rebuild all tests.
//
// A package contains only the files below its crate. So `guide/formats` and `guide/listings` are
// symbolic links to other files, which cargo copies.

/// Declares a module for each page, which names its file and runs its examples as doc tests.
macro_rules! pages {
    ($($name:ident: $title:literal, $file:literal $({ $($parts:tt)* })?)*) => {$(
        #[doc = concat!("See \"", $title, "\" in [the guide](crate::guide): `guide/", $file, "`.\n\n")]
        #[cfg_attr(doctest, doc = include_str!(concat!("../guide/", $file)))]
        pub mod $name { $($($parts)*)? }
    )*};
}

/// Declares a module for each source file, which shows it as a code block.
macro_rules! listings {
    ($($(#[$summary:meta])* $name:ident: $path:literal)*) => {$(
        $(#[$summary])*
        #[cfg_attr(doc, doc = concat!("\n\n````ignore\n", include_str!(concat!("../", $path)), "````"))]
        pub mod $name {}
    )*};
}

pages! {
    concepts: "Concepts", "concepts.md"
    first_steps: "A cluster on your computer", "quick-start.md"
    integration: "Rust tutorial", "rust-tutorial.md"
    board: "Board bring-up", "board-bring-up.md" {
        /// Example programs for chips. Each is a cargo project in `drivers/examples/chips`.
        pub mod programs {
            listings! {
                /// A node on the Raspberry Pi Pico, with serial lines.
                pico: "guide/listings/pico.txt"

                /// A node on the nRF52840, with its radio.
                nrf52840: "guide/listings/nrf52840.txt"

                /// A node on the STM32G474, with CAN FD.
                stm32g474: "guide/listings/stm32g474.txt"

                /// A node on the STM32H743, with UDP on Ethernet.
                stm32h743: "guide/listings/stm32h743.txt"

                /// A node on the STM32H743, with CAN FD.
                stm32h743_can: "guide/listings/stm32h743-can.txt"

                /// A node on the ESP32-C6, with RS-485.
                esp32_c6: "guide/listings/esp32-c6.txt"

                /// A node on the ESP32-C6, with classic CAN.
                esp32_c6_can: "guide/listings/esp32-c6-can.txt"
            }
        }
    }
    raft_node: "A Raft node on UDP", "raft-node.md"
    core_and_ring: "The core and the ring", "core-and-ring.md"
    executor: "Rust with Embassy", "rust-with-embassy.md"
    main_loop: "Rust in a main loop", "rust-in-a-main-loop.md"
    links: "Transports", "transports.md" {
        listings! {
            /// A loop that sends log entries once for all followers.
            multicast: "examples/multicast/replicate.rs"
        }
    }
    c: "C tutorial", "c-tutorial.md"
    c_ports: "C on an STM32", "c-on-stm32.md"
    ports: "Other C ports", "other-c-ports.md"
    tokio: "Tokio service", "tokio-service.md"
    linux: "Event loop on Linux", "event-loop.md"
    serve: "Key-value store", "key-value-store.md"
    control: "Driving the output", "driving-the-output.md" {
        listings! {
            /// The test firmware that drives an output.
            firmware: "guide/listings/output.txt"
        }
    }
    failover: "Failover time", "failover-time.md"
    takeover: "Lease and handover", "lease-and-handover.md"
    node_outputs: "Outputs on a bare node", "outputs-on-a-bare-node.md"
    can: "CAN bus", "can-bus.md"
    commands: "Commands and the stop", "commands-and-the-stop.md"
    devices: "Actuators and panels", "actuators-and-panels.md"
    two_links: "Redundant links", "redundant-links.md"
    flash: "Flash storage", "flash-storage.md"
    flash_drivers: "Flash drivers", "flash-drivers.md"
    clients: "Commands and reads", "commands-and-reads.md"
    time: "Time and timers", "time-and-timers.md" {
        listings! {
            /// The application of the example `valve`, which has a deadline.
            valve: "examples/valve/valve.rs"
        }
    }
    cluster_time: "Cluster time", "cluster-time.md"
    regulators: "Control loops", "control-loops.md" {
        listings! {
            /// The product of the example `cold-room`, which runs on each board.
            controller: "guide/listings/cold-room.txt"
        }
    }
    snapshots: "Snapshots", "snapshots.md"
    typed_updates: "Changing a typed state", "changing-a-typed-state.md"
    members: "Membership", "membership.md"
    witness: "Two nodes and a witness", "witness.md"
    security: "Security", "security.md"
    tuning: "Tuning", "tuning.md"
    testing: "Testing a controller", "testing-in-rust.md"
    node_testing: "Testing a bare node", "testing-a-bare-node.md"
    c_testing: "Testing in C", "testing-in-c.md"
    technician: "Commissioning and repair", "commissioning-and-repair.md"
    operations: "Operations", "operations.md"
    node_operations: "Operating a bare node", "operating-a-bare-node.md"
    firmware_updates: "Firmware updates", "firmware-updates.md"
    updating: "Updating Quoring", "updating-quoring.md"
    diagnosis: "Diagnostics", "diagnostics.md"
    watch: "Bus monitoring", "bus-monitoring.md"
    pictures: "Timelines and flash maps", "timelines-and-flash-maps.md"
    limits: "Known limits", "known-limits.md"
    packages: "Crates and features", "crates-and-features.md"
    glossary: "Glossary", "glossary.md"
    stability: "Stability", "stability.md"
    formats: "Formats", "formats.md" {
        pages! {
            wire: "Messages", "formats/wire.md"
            links: "Links", "formats/links.md"
            store: "Log", "formats/store.md"
            snapshot: "Snapshot", "formats/snapshot.md"
        }
    }
    protocol: "Key-value protocol", "formats/protocol.md"
}
