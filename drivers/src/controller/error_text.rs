//! The results of `quoring.h` and their texts, for the C library and for `quoring watch`.

use core::ffi::CStr;

use super::error_code::ErrorCode;

/// Calls a macro with the name, the number and the text of each result. [`ErrorCode`] must be in
/// scope.
#[doc(hidden)]
#[macro_export]
macro_rules! with_result_codes {
    ($then:ident) => {
        $then! {
            OK = 0 => c"done",
            BUSY = 1 => c"not done yet: call again",

            E_ARGUMENT = -1 => c"a pointer is NULL or not aligned, or an id is out of range",
            E_CONTEXT = -2 => c"called from a callback, or during another call: call from one task at a time",
            E_REQUEST = -3 => c"there is no such request: each result can be fetched only once",

            E_FULL = -10 => c"too many requests: fetch or forget their results, or raise `requests`",
            E_TOO_LARGE = -11 => c"the command is larger than quoring_command_limit(): raise `frame` on all nodes",
            E_UNKNOWN = -12 => c"the request may or may not have taken effect: read the state to find out",
            E_NOT_LEADER = -13 => c"this node does not lead: ask the leader, which quoring_status() names",
            E_NOT_MEMBER = -14 => c"this node is not a member: add it with quoring_set_members() on the leader",
            E_TRY_AGAIN = -15 => c"a node does not respond, or a change is under way: try again later",
            E_REFUSED = -16 => c"refused: name at least one voter, only ids below `nodes`, and use firmware that has the feature",
            E_HALTED = ErrorCode::HALTED.0 => c"the node has stopped: `halt` in its status says why",
            E_EXPIRED = -18 => c"the command has expired without effect: decide again",
            E_NOT_WAITING = -19 => c"this node is not waiting to be commissioned",

            E_VERSION = -20 => c"set `size` and `option.size` to the sizes of their structures, and use the header that came with the library",
            E_MEMORY = -21 => c"the memory must be as large as quoring_memory() says",
            E_CALLBACK = -22 =>
                c"set `now_us`, `read`, `write`, `send`, `receive` and `apply`, `erase` or `overwrites`, and those of additions, \
                  such as `local_deadline` or `without_local_deadline`",
            E_STATE = -23 => c"in `app`, set either `state` and `state_size`, or `save` and `restore`",
            E_NODES = ErrorCode::NODES.0 =>
                c"`nodes` must be 1 to 8, and `id` and `first_voters` below it; `first_voters` needs the option QUORING_MEMBERS",
            E_FRAME = ErrorCode::FRAME.0 => c"`frame` must be a multiple of 16 from 128 to 4096, and `frames_in_flight` at most 16",
            E_PARALLEL = -26 => c"`requests` must be at most 32, and `parallel` at most 8 and at most `requests`",
            E_SESSIONS = ErrorCode::SESSIONS.0 => c"`sessions` must be the same on all nodes, at least the sum of their `parallel`, and at most 1000",
            E_TIMEOUTS = ErrorCode::TIMEOUTS.0 =>
                c"`election_timeout_us` must be above 5000 microseconds, `heartbeat_us` at most a third of it, and \
                  `lease_drift_ppm` below 100000",
            E_KEY = -29 => c"IP and radio links need a `key`: 16 random bytes, the option QUORING_KEY and no macro QUORING_NO_KEY",
            E_WORD = -30 => c"`word_size` must be 1, 2, 4, 8, 16 or 32",
            E_PAGE = -31 => c"`page_size` must be a multiple of 16 and of `word_size`, from about 3 messages to 1 MiB",
            E_LOG_SPACE = ErrorCode::LOG_SPACE.0 => c"a node needs five pages or more, below 4 GiB. Its 3 `log_pages` or more must hold a few messages",
            E_SNAPSHOT_SPACE = -33 =>
                c"the state and 57 bytes for each session do not fit into a snapshot: raise `snapshot_pages`",
            E_BUS = ErrorCode::BUS.0 => c"`first_id` must be a multiple of 32 that fits `flags`, and `bit_rate` or `baud` at least 1200 bit/s",
            E_RANDOM = -35 => c"a witness needs a new number in `random` at each start",
            E_SHARE = ErrorCode::SHARE.0 => c"the timeouts need a larger `share` of the bus, up to 100: raise it, or lengthen them",
            E_WITNESS = ErrorCode::WITNESS.0 => c"add a witness with an id below `nodes`, beside two voters; only it calls quoring_witness_start()",
            E_FEATURE = -38 =>
                c"the library was built without this addition, or without digests: link the full one, or opt out with QUORING_NO_DIGESTS",
            E_ADDITION = -39 => c"a function quoring_add_... has failed: look at its result",
            E_CRC = -72 =>
                c"`crc32c` differs from quoring_crc32c(): enable the unit's clock, set the polynomial 0x1EDC6F41, \
                  reflect and invert, resume from `crc`, and take any address and size; the log is intact",

            E_FLASH = ErrorCode::FLASH.0 =>
                c"the flash failed: start again, and keep the log; if it fails again, check its supply, its protection, \
                  that it has `log_pages` + 2 * `snapshot_pages` pages, and that `erase` and `sync` return 1 only while busy",
            E_NOT_BLANK = ErrorCode::NOT_BLANK.0 =>
                c"the flash holds other data: if it had a log, keep it, and check the addresses of `read`; \
                  otherwise give the log an area of its own, or call quoring_format()",
            E_OTHER_NODE = ErrorCode::OTHER_NODE.0 => c"the log belongs to another `id` or `cluster`: use those, or call quoring_format()",
            E_OTHER_BOARD = ErrorCode::OTHER_BOARD.0 =>
                c"another board wrote the log: if it is a copy, call quoring_format(); if it was moved, set no `chip_id`",
            E_OTHER_CONFIG = ErrorCode::OTHER_CONFIG.0 =>
                c"the log was written with other `nodes`, voters or settings of the flash: use those, or call quoring_format()",
            E_CORRUPT = ErrorCode::CORRUPT.0 =>
                c"the log is damaged: restart once, and check that its area has not moved; \
                  if it persists, call quoring_format() on this node only",
            E_WORN_OUT = ErrorCode::WORN_OUT.0 => c"the flash is worn out: replace it or the board",
            E_PROTECTED = ErrorCode::PROTECTED.0 => c"a write or an erase had no effect: remove the write protection of the flash; the log is intact",
            E_ERASE_SIZE = ErrorCode::ERASE_SIZE.0 => c"`erase` clears more or less than `page_size`: correct it, and call quoring_format()",
            E_FIRMWARE = ErrorCode::FIRMWARE.0 => c"the log or the snapshot needs newer firmware: install it; the log is intact",
            E_TYPES = ErrorCode::TYPES.0 =>
                c"the firmware has another state or command type: install the previous one; the log is intact",
            E_CONFLICT = ErrorCode::CONFLICT.0 =>
                c"the leader has another committed entry: one of the two runs from an old copy; call quoring_format() there",
            E_DUPLICATE_ID = ErrorCode::DUPLICATE_ID.0 => c"another node has the same `id`: give this one its own, and call quoring_format()",
            E_CLOCK = ErrorCode::CLOCK.0 => c"the clock went back: extend `now_us` to 64 bits, and start again; the log is intact",
            E_CLOCK_STOOD = ErrorCode::CLOCK_STOOD.0 => c"the clock stood still: let `now_us` read a free-running hardware counter",
            E_DIVERGED = ErrorCode::DIVERGED.0 => c"the state differs from that of the majority: correct `apply`, and call quoring_format() here",
            E_RESTORE = ErrorCode::RESTORE.0 =>
                c"the snapshot has data beyond `state_size`, or `restore` refused it: install the firmware that saved it",
            E_NO_LOG = -52 => c"this node has no log to continue: choose another one, or start this one once first",
            E_OTHER_LOG = -60 => c"the log has another tag, and was not changed: the call is done, or is meant for another board",
        }
    };
}

macro_rules! texts {
    ($($name:ident = $number:expr => $text:literal,)*) => {
        impl ErrorCode {
            /// Returns the cause and the fix; `None` for an error of a later version.
            pub fn text(self) -> Option<&'static CStr> {
                [$(($number, $text),)*].into_iter().find_map(|(number, text)| (number == self.0).then_some(text))
            }
        }
    };
}

with_result_codes!(texts);
