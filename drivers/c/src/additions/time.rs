//! `quoring_time.h`

use quoring::Instant;

use crate::application::{AfterPoll, Application};
use crate::code::{Code, require};
use crate::config::Kind;
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{In, RawTime};
use crate::handle::NodeHandle;
use crate::node::Node;
use crate::timer::deadline_at;

pub fn add(config: Extensible, time: In<Addition<RawTime>>) -> Result<(), Code> {
    config.extend(Kind::Time, |additions| {
        let time = time.get()?;
        require(time.functions.has_both_or_none(), Code::E_CALLBACK)?;
        let is_local = time.local_deadline.is_present();
        require(!time.functions.has_deadline() || is_local != (time.without_local_deadline != 0), Code::E_CALLBACK)?;
        let after_poll: AfterPoll = if is_local { follow_locally } else { |_, _| {} };
        additions.time_code = Some(after_poll);
        additions.timer = time.functions;
        additions.local_deadline = time.local_deadline;
        Ok(())
    })
}

pub fn local_deadline(node: NodeHandle) -> u64 {
    node.get().map_or(0, |node| node.app.timer.local_end.get().0)
}

pub fn cluster_time(node: NodeHandle, now: u64) -> u64 {
    let time = node.get().and_then(|node| node.enter(|node| Ok(node.cluster_time(Instant(now)))));
    time.ok().flatten().map_or(0, |time| time.0)
}

fn follow_locally(node: &mut Node, app: &Application) {
    if node.is_restoring() {
        return;
    }
    let timer = &app.timer;
    let mut local = timer.local.get();
    timer.local_end.set(node.update_local_timer(&mut local, deadline_at(timer.local_deadline.run(&app.raw))));
    timer.local.set(local);
}
