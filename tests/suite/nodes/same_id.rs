//! Two running boards with one id, for instance because of a wrong switch.

use crate::factory::provision;
use crate::*;

/// The board that starts later, with the id of another one.
const SPARE: usize = 3;

/// A line on which all boards hear what is sent to their id.
#[derive(Default)]
struct Bus {
    /// The node whose id the spare board has, once it is plugged in.
    twin: Cell<Option<usize>>,
    /// The boards on the other side of a broken cable.
    other_side: [Cell<bool>; 4],
    starts: Cell<u64>,
}

impl Bus {
    fn id(&self, board: usize) -> usize {
        if board == SPARE { self.twin.get().unwrap_or(SPARE) } else { board }
    }

    fn plug(&'static self, own: usize, mailboxes: Boxed) -> Boxed {
        mailboxes.sending(async move |mailboxes, peer, message| {
            for board in (0..4).filter(|board| *board != own && self.other_side[*board] == self.other_side[own]) {
                if node_id(self.id(board)) == peer {
                    mailboxes.send(node_id(board), message).await?;
                }
            }
            Ok(())
        })
    }
}

/// Starts a spare board with the id of a follower or the leader, with random numbers or without. It
/// must stop. Then a cable breaks, with one board of each id on both sides, and only one side may
/// go on. `prepare` gives each board its first medium.
fn start_spare<const T: usize>(prepare: fn(Member<T>), link: fn(Boxed, usize, u64) -> Boxed) {
    for (role, has_random_numbers) in [(1, true), (1, false), (0, true), (0, false)] {
        let bus = shared::<Bus>();
        let random = move || {
            bus.starts.update(|starts| starts + u64::from(has_random_numbers));
            bus.starts.get().wrapping_mul(0x9E37_79B9_7F4A_7C15)
        };
        let setup = Setup::<T>::wrapped::<256, 64>(move |end, at| link(bus.plug(at, end), bus.id(at) % 3, random()));
        let setup = setup.nodes(4).tune(move |config| {
            (config.id, config.voters) = (node_id(bus.id(config.id.get().into()) % 3), NodeSet::first(3));
            config.seed = random();
        });
        let cluster = setup.start();
        cluster.each(prepare);
        (0..SPARE).for_each(|board| cluster[board].reboot());
        let spare = cluster[SPARE];
        cluster.leader().commit(b"before");

        let twin = cluster.roles()[role].number;
        bus.twin.set(Some(twin));
        spare.reboot();
        let noticed = until(|| !spare.runs() || spare.events().contains(&Event::Recovered));
        assert!(spare.halted() == Some(Halt::DuplicateId) && noticed <= ms(20_000), "{:?}", spare.status());
        assert_eq!(cluster.each(Slot::runs), [true, true, true, false]);

        let [twin, beside_spare, beside_twin] = cluster.starting_at(twin);
        [spare, beside_spare].into_iter().for_each(|board| bus.other_side[board.number].set(true));
        sleep(ms(10_000));
        assert!(!beside_spare.leads() && (twin.leads() || beside_twin.leads()));
        cluster.leader_among(&[twin, beside_twin]).commit(b"after");
    }
}

#[test]
fn a_second_board_with_one_id_stops_on_plain_and_sealed_links() {
    start_spare::<0>(|board| board.erase(), |plug, _, _| plug);
    start_spare::<SEAL>(|board| board.erase(), |plug, id, random| Boxed::new(seal(plug, id, SipMac, random)));
}

/// Without random numbers, it starts with the same instance number as the running board.
#[test]
fn a_spare_from_the_factory_stops_if_it_has_the_id_of_a_running_board() {
    start_spare::<0>(provision, |plug, _, _| plug);
}
