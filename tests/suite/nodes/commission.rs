//! Commissioning: an operator confirms the first start. Without that, each of these faults starts a
//! second cluster.

use crate::*;

/// Whether the firmware sets `without_commissioning`.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Firmware {
    BeginsByItself,
    RequiresCommission,
}

impl Firmware {
    fn start(self, node: Member, settings: fn(&mut Config)) {
        node.without_commissioning.set(self == Self::BeginsByItself);
        node.install(settings);
    }

    fn start_blank(self, nodes: &[Member], settings: fn(&mut Config)) {
        nodes.iter().for_each(|node| node.erase());
        nodes.iter().for_each(|node| self.start(node, settings));
    }

    /// Starts a new cluster of these nodes, and commits a command.
    fn begin(self, cluster: Nodes, nodes: &[Member], settings: fn(&mut Config)) {
        self.start_blank(nodes, settings);
        if self == Self::RequiresCommission {
            until(|| nodes[0].waits_for() == FIRST_NODE);
            assert_eq!(nodes[0].commission(), Ok(()));
        }
        // Spares do not follow the leader yet.
        let voters = Vec::from_iter(nodes.iter().copied().filter(|node| node.members().voters.contains(node.id)));
        cluster.leader_among(&voters).commit(b"one");
    }

    /// Checks that these blank nodes begin a cluster only if their firmware does so by itself.
    fn assert_decides(self, nodes: &[Member]) {
        sleep(ms(60_000));
        assert_eq!(nodes.iter().any(|node| node.leads()), self == Self::BeginsByItself);
        if self == Self::RequiresCommission {
            nodes.iter().for_each(|node| assert_eq!(node.waits_for(), FIRST_NODE));
        }
    }
}

const FIRST_NODE: Option<Wait> = Some(Wait::Commission { node: NodeId::new(0).unwrap() });

fn with_both_firmwares(test: impl Fn(Firmware)) {
    on_both_front_ends(|| [Firmware::BeginsByItself, Firmware::RequiresCommission].into_iter().for_each(&test));
}

#[test]
fn only_the_node_that_waits_for_a_commission_takes_it() {
    on_both_front_ends(|| {
        let (cluster, firmware) = (Setup::new().build(), Firmware::RequiresCommission);
        firmware.start_blank(&cluster[..2], |_| {});
        sleep(ms(10_000));
        assert_eq!(cluster[0].commission(), Err(CommissionError::NotWaiting));
        firmware.start(cluster[2], |_| {});
        firmware.assert_decides(&cluster);
        assert_eq!(cluster[1].commission(), Err(CommissionError::OtherNode { node: cluster[0].id }));
        assert_eq!([(); 2].map(|()| cluster[0].commission()), [Ok(()), Err(CommissionError::NotWaiting)]);
        cluster.leader().commit(b"one");
    });
}

#[test]
fn a_restart_and_a_replacement_need_no_commission() {
    on_both_front_ends(|| {
        let (cluster, firmware) = (Setup::new().build(), Firmware::RequiresCommission);
        firmware.begin(cluster, &cluster, |_| {});
        cluster.agree(1);
        cluster.each(|node| firmware.start(node, |_| {}));
        firmware.start_blank(&cluster[..1], |_| {});
        until(|| cluster[0].history() == "one" && !cluster[0].status().is_recovering);
    });
}

/// Board 3 has the id of board 0, which has the only log and is not heard.
#[test]
fn blank_boards_begin_no_second_cluster_with_an_extra_board() {
    with_both_firmwares(|firmware| {
        let first = shared::<Cell<usize>>();
        let setup = Setup::wrapped::<256, 64>(move |end, _| {
            end.sending(async move |mailboxes, peer, message| {
                mailboxes.send(if peer == node_id(0) { node_id(first.get()) } else { peer }, message).await
            })
        });
        let three = |config: &mut Config| {
            (config.id, config.voters) = (node_id(usize::from(config.id.get()) % 3), NodeSet::first(3));
        };
        let cluster = setup.nodes(4).tune(three).build();
        firmware.begin(cluster, &cluster[..3], |_| {});
        until(|| cluster[0].history() == "one");
        cluster.kill();
        sleep(ms(1000));
        first.set(3);
        firmware.start_blank(&cluster[1..], |_| {});
        firmware.assert_decides(&cluster[1..]);
    });
}

#[test]
fn a_spare_that_lists_only_itself_begins_no_second_cluster() {
    with_both_firmwares(|firmware| {
        let cluster = Setup::new().build();
        let grown = |config: &mut Config| {
            (config.voters, config.spares) = (NodeSet::first(1), NodeSet::from_bits(0b110));
        };
        firmware.begin(cluster, &cluster, grown);
        assert_eq!(cluster[0].set_members(Members::voters(set(&cluster))).wait(), Ok(()));
        until(|| cluster.iter().all(|node| node.waits_for().is_none()));
        cluster[0].isolate();
        cluster.leader_among(&cluster[1..]).commit(b"two");
        firmware.start_blank(&cluster[..1], |config| config.voters = NodeSet::first(1));
        firmware.assert_decides(&cluster[..1]);
        if firmware == Firmware::RequiresCommission {
            cluster.links.heal();
            until(|| matches!(cluster[0].waits_for(), Some(Wait::Configuration { .. })));
            assert_eq!(cluster[0].commission(), Err(CommissionError::NotWaiting));
            firmware.start(cluster[0], grown);
            until(|| cluster[0].history() == "one, two" && !cluster[0].status().is_recovering);
        }
    });
}

#[test]
fn no_empty_cluster_begins_unnoticed_after_all_logs_were_lost() {
    with_both_firmwares(|firmware| {
        let cluster = Setup::tuned(|config| config.lease_drift = Some(0)).build();
        let is_driven = || cluster.iter().any(|node| node.output_lease().holds(now()));
        firmware.begin(cluster, &cluster, |_| {});
        until(is_driven);
        cluster.kill();
        sleep(ms(1000));
        firmware.start_blank(&cluster, |_| {});
        firmware.assert_decides(&cluster);
        assert_eq!(is_driven(), firmware == Firmware::BeginsByItself);
    });
}

#[test]
fn one_call_waits_for_all_nodes_and_commissions() {
    let (cluster, firmware) = (Setup::new().build(), Firmware::RequiresCommission);
    firmware.start_blank(&cluster[..2], |_| {});
    let result = shared::<Cell<Option<Result<(), Halt>>>>();
    cluster[0].reboot_with(async move |node, _| result.set(Some(node.wait_and_commission().await)));
    sleep(ms(10_000));
    assert_eq!(result.get(), None);
    firmware.start(cluster[2], |_| {});
    until(|| result.get() == Some(Ok(())));
    assert!(cluster.leader().status().committed.0 > 0);
}
