//! The counters of a node and of its link.

use quoring::transport::can::CanStatus;

use crate::link::AnyLink;
use crate::node::Node;

/// `quoring_counter_t`
#[repr(C)]
pub struct RawCounter {
    pub count: u32,
    pub name: [u8; 28],
}

impl RawCounter {
    /// Returns the counter with this number. Those of the link follow those of the node.
    pub fn of(node: &Node, number: usize) -> Option<Self> {
        let mut found = None;
        let mut current = 0;
        visit_all(node, &mut |prefix, (name, count)| {
            if current == number {
                found = Some(Self::new(prefix, name, count));
            }
            current += 1;
        });
        found
    }

    fn new(prefix: &str, name: &str, count: u32) -> Self {
        let mut counter = Self { count, name: [0; _] };
        // The last byte stays zero.
        let [places @ .., _] = &mut counter.name;
        places.iter_mut().zip(prefix.bytes().chain(name.bytes())).for_each(|(to, from)| *to = from);
        counter
    }
}

/// A name and a count.
type Counter = (&'static str, u32);

/// Passes each counter to `visit`, after the prefix of its name.
fn visit_all(node: &Node, visit: &mut dyn FnMut(&str, Counter)) {
    node.refusals().iter().for_each(|counter| visit("", counter));
    #[cfg(feature = "key")]
    if let Some(seals) = node.link().counts() {
        seals.iter().for_each(|counter| visit("key_", counter));
    }
    let links = node.link().two_links();
    visit_link(links.map_or(node.link(), |links| links.first().0), "can_", "rs485_", visit);
    if let Some(links) = links {
        visit_link(links.second().0, "can2_", "rs485_2_", visit);
    }
}

/// Passes the counters of one link to `visit`, after the prefix for its kind.
fn visit_link(link: &dyn AnyLink, for_can: &str, for_line: &str, visit: &mut dyn FnMut(&str, Counter)) {
    if let Some(bus) = link.can_status() {
        of_can(&bus).iter().for_each(|counter| visit(for_can, *counter));
    }
    if let Some(dropped) = link.line_drops() {
        visit(for_line, ("damaged", dropped.damaged));
        visit(for_line, ("too_long", dropped.too_long));
    }
}

fn of_can(bus: &CanStatus) -> [Counter; 11] {
    [
        ("share", bus.share.into()),
        ("bus_offs", bus.bus_offs),
        ("failed_writes", bus.failed_writes),
        ("duplicate_id_frames", bus.duplicate_id_frames),
        ("foreign_frames", bus.foreign_frames),
        ("sent_short", bus.sent_short),
        ("sent_full", bus.sent_full),
        ("unsent", bus.unsent),
        ("incomplete", bus.incomplete),
        ("not_rebuilt", bus.not_rebuilt),
        ("wrong_tags", bus.wrong_tags),
    ]
}
