//! An application that takes long for each command, and a log that it must replay after a restart.
//! The program still gets the processor in time for its watchdog.

use quoring::plain::{PlainEntry, StateMachine, StateRefused};

use crate::*;

/// The time of one call of the application.
const CALL: Duration = ms(3);
const COMMANDS: u64 = 200;

/// An application whose calls only take time. It adds that to the clock of its node.
#[derive(Clone, Copy)]
struct Slow(&'static Cell<u64>);

impl Slow {
    fn work(self) {
        self.0.set(self.0.get() + CALL.0);
    }
}

impl StateMachine for Slow {
    fn apply(&mut self, _: &PlainEntry<'_>) -> Response {
        self.work();
        Response::EMPTY
    }

    fn save(&self, _: usize, _: &mut [u8]) -> usize {
        0
    }

    fn restore(&mut self, _: usize, _: &[u8]) -> Result<(), StateRefused> {
        self.work();
        Ok(())
    }
}

/// Restarts a follower with a slow application. Returns the longest time for which that has kept
/// the processor.
fn longest_turn(snapshot_after: u32) -> Duration {
    let setup = Setup::tuned(move |config| config.snapshot_after = snapshot_after);
    let (_, [leader, follower, _]) = setup.logs(64 * 1024, 64 * 1024).elect();
    (0..COMMANDS).for_each(|_| _ = leader.commit(&[7; 100]));
    sleep(ms(1000));
    let (slow, longest) = (Slow(shared()), shared::<Cell<u64>>());
    follower.set_plain_program(move |node| {
        let mut state = slow;
        Box::new(move || {
            let before = slow.0.get();
            let next = node.main_loop().poll(&mut state);
            longest.set(longest.get().max(slow.0.get() - before));
            next
        })
    });
    follower.reboot_with(async move |_, mut steps| {
        let mut applying = pin!(async {
            while let Ok(Step::Apply(_)) = steps.next().await {
                slow.work();
            }
        });
        let measured = std::future::poll_fn(|cx| {
            let before = slow.0.get();
            let polled = applying.as_mut().poll(cx);
            longest.set(longest.get().max(slow.0.get() - before));
            polled
        });
        measured.await;
    });
    follower.reboot_with_clock(move |now| now + Duration(slow.0.get()));
    until(|| follower.status().applied == leader.status().applied);
    Duration(longest.get())
}

#[test]
fn a_node_that_replays_its_log_lets_the_program_run_every_few_milliseconds() {
    on_both_front_ends(|| assert!((CALL..=ms(10 + 3)).contains(&longest_turn(1000))));
}

#[test]
fn so_does_a_plain_node_that_restores_a_large_snapshot() {
    on_both_front_ends(|| {
        if front_end() == FrontEnd::Plain {
            assert!((CALL..=ms(10 + 3)).contains(&longest_turn(190)));
        }
    });
}
