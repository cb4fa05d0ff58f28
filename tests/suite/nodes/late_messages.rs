//! Commands that expire, on a network that delays messages.

use quoring::{Duration, Instant, Members};
use quoring_kit::{Drive, Gateway, Nodes, Plug, Setup, leak, ms, now, on_both_front_ends, response};
use quoring_kit::{sleep, until, until_every};

use crate::{EXPIRED, TOO_LATE, set};

pub(crate) const WITHIN: Duration = ms(100);
const SESSIONS: usize = 3;

/// Less than the time that a message is on the way.
const MOMENT: Duration = Duration(250);

/// Nodes with short timeouts on a [`Gateway`].
pub(crate) struct Delayed {
    pub(crate) nodes: Nodes,
    pub(crate) gateway: &'static Gateway,
}

impl Delayed {
    /// Creates the boards, but starts no node.
    pub(crate) fn build(seed: u64, change: impl FnOnce(Setup) -> Setup) -> Self {
        let gateway = Gateway::start(seed);
        let setup = Setup::over(|node| gateway.connect(node)).sessions::<SESSIONS>().tune(|config| {
            config.election_timeout = ms(150);
            config.heartbeat_interval = ms(30);
        });
        Self { nodes: change(setup).build(), gateway }
    }

    pub(crate) fn start(change: impl FnOnce(Setup) -> Setup) -> Self {
        let delayed = Self::build(1, change);
        delayed.settle();
        delayed
    }

    /// Ends all faults, and returns the commands that all nodes then have applied.
    pub(crate) fn settle(&self) -> String {
        self.gateway.heal();
        self.nodes.iter().filter(|node| node.is_off()).for_each(|node| node.reboot());
        sleep(ms(3000));
        self.nodes.history()
    }

    pub(crate) fn is_stored(&self, command: &[u8]) -> bool {
        self.nodes.iter().any(|node| node.store.holds(command))
    }
}

pub(crate) fn until_carried(gateway: &Gateway, command: &[u8]) {
    until_every(MOMENT, || gateway.carries(command));
}

#[test]
fn a_leader_that_was_cut_off_and_is_elected_again_does_not_have_it() {
    on_both_front_ends(|| {
        let delayed = Delayed::start(|setup| setup);
        let [leader, follower, other] = delayed.nodes.roles();
        let mut session = leader.begin_session();
        follower.kill();
        other.kill();
        assert_eq!(session.propose_before(b"close", now() + WITHIN).wait(), TOO_LATE);
        sleep(ms(5000));
        follower.reboot();
        assert_eq!(delayed.nodes.leader(), leader);
        assert_eq!(delayed.settle(), "");
    });
}

#[test]
fn a_leader_with_a_slow_clock_drops_a_message_that_waited_in_a_mailbox() {
    on_both_front_ends(|| {
        let delayed = Delayed::build(1, |setup| setup);
        delayed.nodes[0].reboot_with_clock(|now| Instant(now.0 * 89 / 100));
        delayed.settle();
        let [_, follower, _] = delayed.nodes.led_by_first();
        let session = leak(follower.begin_session());
        let deadline = now() + WITHIN;
        let client = session.propose_before(b"close", deadline).start();
        until_carried(delayed.gateway, b"close");
        delayed.gateway.set_plug(follower.number, Plug::Holds);
        // The message takes a millisecond more.
        sleep(deadline - (now() + ms(1)));
        assert_eq!((&*delayed.settle(), client.outcome()), ("", TOO_LATE));
    });
}

#[test]
fn it_is_sent_again_if_the_leader_fails_while_it_is_on_the_way() {
    on_both_front_ends(|| {
        let delayed = Delayed::start(|setup| setup);
        let [leader, follower, _] = delayed.nodes.roles();
        let client = leak(follower.begin_session()).propose_before(b"close", now() + ms(2000)).start();
        until_carried(delayed.gateway, b"close");
        leader.kill();
        until(|| client.is_done());
        assert_eq!((client.outcome(), &*delayed.settle()), (Ok(response(1)), "close"));
    });
}

#[test]
fn a_board_that_missed_the_commit_never_calls_the_command_expired() {
    on_both_front_ends(|| {
        for (restarts, outcome) in [(0, Ok(response(1))), (SESSIONS, EXPIRED)] {
            let delayed = Delayed::start(|setup| setup.logs(8 * 1024, 0));
            let [_, follower, other] = delayed.nodes.roles();
            let client = leak(follower.begin_session()).propose_before(b"close", now() + WITHIN).start();
            until_every(MOMENT, || delayed.is_stored(b"close"));
            delayed.gateway.set_plug(follower.number, Plug::Loses);
            sleep(ms(200));
            for _ in 0..restarts {
                other.reboot();
                other.begin_session();
            }
            assert_eq!((&*delayed.settle(), client.outcome()), ("close", outcome));
        }
    });
}

#[test]
fn a_learner_sends_a_time_limit_to_the_only_voter() {
    on_both_front_ends(|| {
        let [leader, learner, other] = Delayed::start(|setup| setup).nodes.roles();
        let members = Members { learners: set(&[learner, other]), ..Members::voters(set(&[leader])) };
        leader.set_members(members).wait().unwrap();
        learner.reboot();
        assert_eq!(learner.begin_session().propose_before(b"close", now() + ms(1000)).wait(), Ok(response(1)));
    });
}
