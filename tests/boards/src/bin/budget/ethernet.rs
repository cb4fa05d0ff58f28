//! An Ethernet that delivers one frame at a time, when all boards are idle. So the boards never run
//! at the same time, and do the same in each run, even on a busy machine.

use std::os::unix::net::UnixStream;
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use crate::*;

/// The time between two checks of the boards.
const GAP: Duration = Duration::from_micros(50);

/// The longest time for which a frame holds up the next. After a longer one, on a busy machine,
/// followers would start an election.
const LONG: Duration = Duration::from_millis(10);

/// Delivers the frames of the boards until they end.
pub(crate) fn connect(boards: &[Board]) -> Result<()> {
    let ((sender, frames), mut cables) = (channel(), Vec::new());
    for board in boards {
        let (mut sent, sender) = (switch::frames(&board.cable)?, sender.clone());
        std::thread::spawn(move || sent.try_for_each(|frame| sender.send((frame, Instant::now()))));
        cables.push(board.cable.try_clone()?);
    }
    let processes: Vec<_> = boards.iter().map(|board| board.qemu.process_id()).collect();
    std::thread::spawn(move || carry(&frames, &cables, &processes));
    Ok(())
}

fn carry(frames: &Receiver<(Vec<u8>, Instant)>, cables: &[UnixStream], processes: &[u32]) {
    for (frame, sent) in frames {
        // The last byte of an Ethernet address is the number of the board.
        if let Some(cable) = frame.get(5).and_then(|board| cables.get(usize::from(*board))) {
            let _ = switch::write_frame(cable, &frame);
        }
        // Check twice: a running thread may have just woken one that was already checked.
        let mut looks = 0;
        while looks < 2 && sent.elapsed() < LONG {
            std::thread::sleep(GAP);
            looks = if processes.iter().all(|process| sleeps(*process)) { looks + 1 } else { 0 };
        }
    }
}

/// Returns whether all threads of a process are waiting. A process that has ended counts as
/// waiting.
fn sleeps(process: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{process}/task")) else { return true };
    let status = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
    // The format is `NUMBER (NAME) STATE ...`. State R means running or ready to run.
    let runs = |status: String| status.rsplit(')').next().unwrap_or_default().trim_start().starts_with('R');
    !threads.flatten().map(status).any(runs)
}
