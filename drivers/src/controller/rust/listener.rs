//! Passes the received frames that are not the cluster's to the inputs and the maintenance part.

use core::sync::atomic::AtomicU8;

use super::{Input, Output};
use crate::parts::controller::{
    CommandQueue, FrameAddress, InputMailbox, InputReceiver, MaintenanceInbox, ReceivedFrame,
};
use crate::transport::can::{CanFrame, raw_id};

/// The rows of the queue for command frames. At 40 frames a second, they last for over a second.
pub(super) const QUEUE: usize = 64;

pub(super) struct Listener<'a> {
    /// The command inputs come last, from `first_command` on.
    pub(super) inputs: &'a [(Input, InputMailbox)],
    pub(super) first_command: usize,
    pub(super) outputs: &'static [Output],
    /// The data in the mailboxes, with `width` bytes for each.
    pub(super) bytes: &'a [AtomicU8],
    pub(super) width: usize,
    pub(super) queue: CommandQueue<'a>,
    pub(super) health: FrameAddress,
    pub(super) inbox: MaintenanceInbox,
}

impl Listener<'_> {
    pub(super) fn hear(&self, bus: u8, frame: &CanFrame) {
        let (id, is_extended) = raw_id(frame.id());
        let address = FrameAddress { id, is_extended, bus };
        let is_output = &|| self.outputs.iter().any(|output| output.address == address);
        let frame = ReceivedFrame { address, data: frame.data(), is_output };
        for (row, receiver) in self.receivers().enumerate() {
            match row.checked_sub(self.first_command) {
                Some(number) => self.queue.hear(number, &receiver, &frame),
                None => _ = receiver.hear(&frame),
            }
        }
        self.inbox.hear(self.health, &frame);
    }

    pub(super) fn receivers(&self) -> impl Iterator<Item = InputReceiver<'_>> {
        self.inputs.iter().enumerate().map(|(row, (input, mailbox))| {
            let bytes = self.bytes.get(row * self.width..(row + 1) * self.width).unwrap_or_default();
            InputReceiver { input: *input, mailbox, bytes }
        })
    }
}
