//! The monotonic clock of the host, and the id of its machine.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::vec::Vec;
use std::{fs, time};

use async_io::Timer;
use quoring_core::Instant;

use super::Clock;

/// The monotonic clock of the host, in microseconds since it was created.
///
/// On Linux and macOS, it keeps running during suspend, so a lease expires meanwhile. A pending
/// sleep can end late. Other systems must not suspend a node with a lease.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock {
    origin: boot_time::Instant,
}

impl SystemClock {
    /// Creates a clock that starts at 0 now.
    #[must_use]
    pub fn new() -> Self {
        Self { origin: boot_time::Instant::now() }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Instant {
        Instant(u64::try_from(self.origin.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    fn seed(&self) -> u64 {
        RandomState::new().hash_one(())
    }

    async fn sleep_until(&self, deadline: Instant) {
        while let left @ 1.. = deadline.0.saturating_sub(self.now().0) {
            Timer::after(time::Duration::from_micros(left)).await;
        }
    }
}

/// Returns an id of this machine for [`OnBoard`](super::OnBoard), so that a copy of the log in
/// `folder` does not start on another one. It is empty if the machine has no persistent id.
///
/// It is the serial number in the device tree, which most Linux boards have. Otherwise it is
/// `/etc/machine-id`, if that is on the file system of the folder. Elsewhere it may be new at each
/// start, as in a container or with a read-only root, and the node would refuse its own log.
#[must_use]
pub fn machine_id(folder: &Path) -> Vec<u8> {
    let of_system = Path::new("/etc/machine-id");
    let id = match fs::read("/sys/firmware/devicetree/base/serial-number") {
        Err(_) if file_system(of_system) == file_system(folder) => fs::read(of_system),
        serial_number => serial_number,
    };
    id.unwrap_or_default().trim_ascii().to_vec()
}

#[cfg(unix)]
fn file_system(path: &Path) -> Option<u64> {
    fs::metadata(path).ok().as_ref().map(std::os::unix::fs::MetadataExt::dev)
}

#[cfg(not(unix))]
const fn file_system(_: &Path) -> Option<u64> {
    None
}
