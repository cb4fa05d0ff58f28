//! The faults that a bus log can show: each finding with its description and remedy.

mod explanation;

use quoring::status::{Cause, Trouble};
use quoring::{NodeId, NodeSet};

use super::log::{Identifier, InterfaceName};
use super::service::{Reason, WarningKind, clause, reason_texts};
use super::words::cause_and_fix;

const SENDER_REMEDY: &str =
    "Check its transceiver, its cable and its bit rate. With CAN FD, check the sample points, too.";

const UNFIT_REMEDY: &str =
    "Check the sensors and inputs that make it fit, and their plugs. Then check its control loop.";

const ERRORS_REMEDY: &str = "Check the bus for a short circuit and for sparks, its termination, and the bit rates \
                             of all devices and of the adapter. Then unplug one device at a time, because one \
                             bad transceiver can cause that, too.";

/// A symptom, and the node that has it or whose identifiers have it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Finding {
    pub(super) symptom: Symptom,
    pub(super) node: Option<NodeId>,
    /// The link that shows it, if the cluster has two and the other one does not.
    pub(super) link: Option<InterfaceName>,
}

/// Defines each symptom with what was seen, and what to do. `#` stands for the id of the node, and
/// `%` for the words `at node #` if there is one.
macro_rules! symptoms {
    ($($name:ident $(($value:ident: $type:ty))? $({ $($field:ident: $kind:ty),* })? => $seen:expr, $remedy:expr;)*) => {
        /// Where one symptom can follow from another, it comes later.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub(super) enum Symptom { $($name $(($type))? $({ $($field: $kind),* })?,)* }

        fn texts_of(symptom: Symptom) -> (String, String) {
            match symptom { $(Symptom::$name $(($value))? $({ $($field),* })? => ($seen.into(), $remedy.into()),)* }
        }
    };
}

symptoms! {
    // The adapter or the bus is blocked.
    Overflow => "The adapter has lost so many frames that the log shows pauses which the bus may not have had.",
        "Record again with a faster adapter, or on a computer with less to do.";
    Repeats => "Node # repeats one frame without a pause.",
        "Check that its `send` reports busy (in C: 1) only if it has not taken the frame, and that other devices \
         acknowledge its frames.";
    Babbler(id: Identifier) => format!("A device fills the bus with the identifier {id}."),
        "Find that device, and repair or remove it. Frames with higher identifiers wait until it pauses.";
    FullBus => "Other devices fill the bus.",
        "Reduce their traffic, or raise the bit rate. If the bus is not full, check --bit-rate.";

    // The cause is known.
    Twins => "Two nodes have the id #.",
        "Give each board its own `id`. If another node is missing, its board is likely the second one.";
    LikelyTwins => "Node # joins the bus again and again, while another node is never heard.",
        "Likely both boards have the id #: give each its own `id`. Otherwise check the transceiver and the power \
         supply of node #.";
    Stranger(id: Identifier) => format!("Another device sends with the identifier {id}, which belongs to the cluster."),
        "Move that device, or the `first_id` of all nodes. The cluster needs all its 32 identifiers.";
    OtherBlock(id: Identifier) => format!("Node # sends from {id} on, outside the cluster."),
        "Give it the `first_id` of the others.";
    LacksKey => "Node # has no key, but the others have one.", "Give all nodes the same key.";
    OnlyKey => "Node # has a key, but the others have none.", "Give all nodes the same key, or none.";
    OtherKey => "Node # has another key than the others.",
        "Give it their key. Check its `cluster`, too: another one looks the same.";
    OtherCluster => "Node # belongs to another cluster.",
        "If its board has run elsewhere, as a used spare has, erase that board, and keep the logs of all others. \
         Otherwise give it their `cluster`.";
    OtherFrame { own: u16, usual: u16 } => format!("Node # has a `frame` of {own} bytes, but the others have {usual}."),
        "Give all nodes the same `frame`, or long messages get lost.";
    LacksDrift => "Node # has no drift for the lease, but the others have one.",
        "Give it their `lease_drift` (in C: `lease_drift_ppm`). Until then it neither drives the output, nor supports \
         the lease of another node.";
    OnlyDrift => "Node # has a drift for the lease, but the others have none.",
        "Give all nodes the same `lease_drift` (in C: `lease_drift_ppm`). Until then nobody drives the output.";
    NewMachine => "The boards that are heard have no log, and wait for their first start.",
        "If the machine is new, hold BEGIN on board 0 for 3 s while all boards are on. Otherwise look for the boards \
         that have its log.";
    NoNode(reason: Reason) => format!("Node # does not run: it {}.", reason_texts(reason).0), reason_texts(reason).1;
    Halts(trouble: ReportedTrouble) => trouble.texts().0, trouble.texts().1;

    // Frames are destroyed, or the whole cluster is gone.
    BadSender => "Bus errors come with the frames of node #, or in their place.", SENDER_REMEDY;
    BadReceiver => "Bus errors hit the frames of all nodes except node #.",
        "Likely its receiver destroys them: check its transceiver, its cable and its bit rate.";
    BusErrors => "The adapter reports errors on the bus.", ERRORS_REMEDY;
    SharedBusOff => "Nodes go bus-off.", ERRORS_REMEDY;
    BusOff => "Node # goes bus-off.", SENDER_REMEDY;
    ClusterSilent => "The whole cluster was silent.",
        "Unless it was switched off, check the power supply that the boards share, and their cable. If they join the \
         bus afterwards, they have restarted.";
    BusSilent => "The log has no frame at all for a while.",
        "Unless the machine was off, check the power, the bus for a short circuit, and the cable of the adapter. A \
         clock that was set forward looks the same.";
    SharedJoin => "Several nodes were silent, and have come back together.",
        "Check the power supply that they share, and the bus for a short circuit.";

    // A node does not take part.
    Deaf => "Node # sends, but does not hear the others.",
        "Check its receive pin, its `receive`, and that its filter accepts all 32 identifiers of the cluster.";
    Unanswered => "Node # and the others ignore each other's messages.",
        "It likely belongs to another cluster. Compare its `cluster` and its key with theirs. If those are equal and \
         its board has run elsewhere, as a used spare has, erase that board, and keep the logs of all others. A log \
         that includes its start tells more.";
    MissesLeader => "Node # gets replies, but does not respond to the leader.",
        "Check that it receives, and that its filter accepts all 32 identifiers of the cluster. Then check that it \
         has the same `frame` as the others.";
    Unlisted => "Node # sends, but the cluster does not take it in.",
        "Check its `id`, that the `nodes` of the others list it, that their filters accept its identifiers, and that \
         it is a member.";
    NoRenewal => "Node # leads, but does not renew the lease as the leader before it did.",
        "Check that it has the `lease_drift` of the others (in C: `lease_drift_ppm`).";
    Restarts => "Node # was silent, and has restarted.",
        "Unless that was intended, check its power supply, and then its watchdog.";
    Unplugged => "Node # was silent, and has heard nothing meanwhile.",
        "Check its plug and its cable. Then check its transceiver, and whether its loop stalls.";
    Stalls => "Node # was silent, and then responded to what it had received meanwhile.",
        "Its loop stalls: look for a long erase, a slow `apply`, or another call that blocks.";
    SharedLosses => "Frames get lost between the leader and its followers.",
        "Check the plug and the cable of the leader. Then check gateways, and that its frames leave in order.";
    LosesFrames => "Node # loses frames.",
        "Check its plug and its cable. Then check that its receive queue holds 16 frames, also during an erase, and \
         that all nodes have the same `frame`.";
    Pauses => "Node # was silent, and came back without a restart.",
        "Check its plug and its cable. Then check whether its loop stalls, and its transceiver.";
    Silent => "Node # was silent.",
        "Unless it was switched off, check its power and its plug. Then check whether its program hangs or its node \
         has stopped, and its transceiver.";
    NeverHeard => "The others ask for node #, which is never heard.",
        "Unless it is a spare that is not installed, check its power, its cable, its transceiver and its bit rate, \
         and that its board has this `id` and the same `first_id`.";
    BusPauses => "The leader or the whole bus has paused.",
        "Check the bus for a short circuit, and the plug of the leader, and whether its loop stalls. A log with error \
         frames tells more. An adapter that loses frames looks the same.";

    // Only health frames show it.
    BadLink { is_second: bool } => format!("The {} link fails%.", if is_second { "second" } else { "first" }),
        "Check its plugs and cables, and its gateway if it has one, before the other link fails, too.";
    ReportedErrors => "Nodes keep seeing errors on the bus (cause 27).", ERRORS_REMEDY;
    NobodyFit(reason: Option<Reason>) => format!("No board was fit to drive the output{}.", clause(reason, "each")),
        remedy_for_several(reason);
    Unfit(reason: Option<Reason>) => format!("Node # was not fit{}.", clause(reason, "it")),
        reason.map_or(UNFIT_REMEDY.into(), |it| reason_texts(it).1);
    SomeUnfit(reason: Option<Reason>) =>
        format!("One board or several were not fit for a while{}.", clause(reason, "each")),
        remedy_for_several(reason);
    Reports(trouble: ReportedTrouble) => trouble.texts().0, trouble.texts().1;

    // What follows from most of the others.
    NoLogs => "Nodes without a log wait, so there is no leader, and no board drives.",
        "A new cluster begins when all its nodes respond, and may need a commission. If this cluster has run before, \
         first look for the boards that have its log.";
    Stands => "At the end of the log, no board drives the output or leads with a majority.",
        "Fix any other finding first. Then check that a majority of the nodes runs and can write its log, and that \
         the timeout is long enough for the bus and the flash (`quoring bound`).";
    Gap => "The leader has lost the output or its majority for a while.",
        "Check the inputs that make it fit, whether its loop stalls, the load of the bus, and that the timeout is \
         long enough for the bus and the flash (`quoring bound`).";
    Waits(trouble: ReportedTrouble) => trouble.texts().0, trouble.texts().1;
}

/// A fault from a health frame.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct ReportedTrouble {
    pub(super) cause: Cause,
    /// The nodes that it concerns, one bit each.
    pub(super) nodes: u32,
}

impl Symptom {
    pub(super) const fn of(self, node: NodeId) -> Finding {
        Finding { symptom: self, node: Some(node), link: None }
    }

    pub(super) const fn of_bus(self) -> Finding {
        Finding { symptom: self, node: None, link: None }
    }

    /// Returns what to do instead, if the other link does not show it.
    const fn remedy_on_one_link(self) -> Option<&'static str> {
        Some(match self {
            Self::Silent => "Check its plug, its cable and its transceiver for this bus.",
            Self::NeverHeard => {
                "Unless it has only one link so far, check its cable and its transceiver for this bus, and the bit \
                 rate and the `first_id` that it uses there."
            }
            Self::ClusterSilent | Self::BusSilent => {
                "Check this bus for a broken wire and a short circuit, its termination, and the cable of the adapter."
            }
            _ => return None,
        })
    }
}

impl Finding {
    /// Returns whether the narrative already contains it as an event.
    pub(super) const fn is_in_narrative(self) -> bool {
        use Symptom::*;
        let is_waiting = matches!(self.symptom, NewMachine | NoNode(Reason::NoId));
        is_waiting || self.link.is_none() && matches!(self.symptom, Silent | ClusterSilent | BusSilent | Restarts | Gap)
    }

    /// Returns what was seen, and what to do.
    pub(super) fn sentences(self) -> (String, String) {
        let (mut seen, mut remedy) = texts_of(self.symptom);
        if let Some(link) = self.link {
            seen = format!("On {link}, {}{}", seen[..1].to_lowercase(), &seen[1..]);
            remedy = self.symptom.remedy_on_one_link().map_or(remedy, String::from);
        }
        let node = self.node.map(|node| node.to_string()).unwrap_or_default();
        let place = self.node.map(|node| format!(" at node {node}")).unwrap_or_default();
        let [seen, remedy] = [seen, remedy].map(|text| text.replace('#', &node).replace('%', &place));
        (seen, remedy)
    }
}

/// Returns what to do about boards that cannot drive, and likely have one cause.
fn remedy_for_several(reason: Option<Reason>) -> String {
    match reason {
        None | Some(Reason::OwnCheck) => "Check the sensor, input or actuator that they share, and its cable.".into(),
        Some(Reason::Input { cause: WarningKind::NONE, .. }) => {
            "Check the power and the cable of the device that sends it.".into()
        }
        Some(reason) => reason_texts(reason).1,
    }
}

impl ReportedTrouble {
    fn texts(self) -> (String, String) {
        let sentence = Trouble { cause: self.cause, nodes: NodeSet::from_bits(self.nodes) }.to_string();
        let (seen, remedy) = cause_and_fix(&sentence, "see the table of causes in the guide");
        (format!("Node # {seen} (cause {}).", self.cause.0), remedy)
    }
}
