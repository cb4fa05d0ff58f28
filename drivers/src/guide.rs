//! The user's guide.
//!
//! [concepts]: concepts
//! [integration]: integration
//! [board]: board
//! [clients]: clients
//! [snapshots]: snapshots
//! [flash]: flash
//! [links]: links
//! [security]: security
//! [tuning]: tuning
//! [members]: members
//! [control]: control
//! [time]: time
//! [operations]: operations
//! [testing]: testing
//! [pictures]: pictures
//! [formats]: formats
#![doc = ""]
#![doc = include_str!("../guide/README.md")]

// The chapters link to each other by names. The definitions here, which come first and count, are
// for rustdoc; those at the end of each chapter are for readers of the repository.

pub mod concepts {
    //! What a node is made of, and what its words mean.
    //!
    //! [clients]: super::clients
    #![doc = ""]
    #![doc = include_str!("../guide/concepts.md")]
}

pub mod integration {
    //! How to add a node to firmware or to a program.
    //!
    //! [tuning]: super::tuning
    //! [flash]: super::flash
    //! [links]: super::links
    //! [operations]: super::operations
    //! [control]: super::control
    //! [members]: super::members
    //! [time]: super::time
    //! [testing]: super::testing
    //! [security]: super::security
    //! [board]: super::board
    #![doc = ""]
    #![doc = include_str!("../guide/integration.md")]
}

pub mod board {
    //! What differs between chips: flash, timeouts, links, ids and watchdogs.
    //!
    //! [tuning]: super::tuning
    //! [control]: super::control
    //! [security]: super::security
    //! [members]: super::members
    #![doc = ""]
    #![doc = include_str!("../guide/board.md")]
}

pub mod clients {
    //! How to send commands and to read the state, and what is guaranteed.
    //!
    //! [tuning]: super::tuning
    #![doc = ""]
    #![doc = include_str!("../guide/clients.md")]
}

pub mod snapshots {
    //! How the log stays small.
    //!
    //! [operations]: super::operations
    #![doc = ""]
    #![doc = include_str!("../guide/snapshots.md")]
}

pub mod flash {
    //! Where the log goes, and how long the flash lasts.
    //!
    //! [operations]: super::operations
    //! [pictures]: super::pictures
    #![doc = ""]
    #![doc = include_str!("../guide/flash.md")]
}

pub mod links {
    //! Which transport fits which network.
    //!
    //! [security]: super::security
    #![doc = ""]
    #![doc = include_str!("../guide/links.md")]
}

pub mod security {
    //! What authentication protects, and how to install and replace keys.
    //!
    //! [link-format]: super::formats::links
    //! [operations]: super::operations
    //! [board]: super::board
    #![doc = ""]
    #![doc = include_str!("../guide/security.md")]
}

pub mod tuning {
    //! Which sizes and timeouts to choose.
    //!
    //! [flash]: super::flash
    //! [clients]: super::clients
    //! [members]: super::members
    #![doc = ""]
    #![doc = include_str!("../guide/tuning.md")]
}

pub mod members {
    //! How to add, remove and exchange nodes while the cluster runs, and how to use a witness.
    //!
    //! [operations]: super::operations
    //! [board]: super::board
    #![doc = ""]
    #![doc = include_str!("../guide/members.md")]
}

pub mod control {
    //! Which node may drive an output now, and how soon another one takes over.
    //!
    //! [tuning]: super::tuning
    //! [firmware]: self::firmware
    #![doc = ""]
    #![doc = include_str!("../guide/control.md")]

    pub mod firmware {
        //! The firmware of the test boards that drives an output.
        //!
        //! ```ignore
        #![doc = include_str!("../../tests/firmware/mps2/src/output.rs")]
        //! ```
    }
}

pub mod time {
    //! Time stamps in entries, and timers of the application.
    //!
    //! [operations]: super::operations
    #![doc = ""]
    #![doc = include_str!("../guide/time.md")]
}

pub mod operations {
    //! What to do when a board dies, a configuration is wrong, or new firmware comes.
    //!
    //! [members]: super::members
    //! [board]: super::board
    #![doc = ""]
    #![doc = include_str!("../guide/operations.md")]
}

pub mod testing {
    //! How to test an application, a store, a transport or a clock.
    #![doc = ""]
    #![doc = include_str!("../guide/testing.md")]
}

pub mod pictures {
    //! Pages that show what a cluster did, and what a flash chip holds.
    #![doc = ""]
    #![doc = include_str!("../guide/pictures.md")]
}

pub mod formats {
    //! Where the bytes on the wire and on flash are described.
    //!
    //! [wire]: self::wire
    //! [link-format]: self::links
    //! [store]: self::store
    //! [snapshot]: self::snapshot
    #![doc = ""]
    #![doc = include_str!("../guide/formats.md")]

    /// The messages between nodes.
    pub mod wire {
        #![doc = include_str!("../../core/WIRE.md")]
    }

    pub mod links {
        //! Messages on UART, CAN, Ethernet and UDP.
        //!
        //! [links]: crate::guide::links
        #![doc = ""]
        #![doc = include_str!("../LINKS.md")]
    }

    /// The log and the snapshots on flash and in files.
    pub mod store {
        #![doc = include_str!("../flash-log/STORE.md")]
    }

    /// The content of a snapshot.
    pub mod snapshot {
        #![doc = include_str!("../SNAPSHOT.md")]
    }
}
