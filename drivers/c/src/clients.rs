//! The tasks that serve the caller's requests.

use quoring::{Duration, Lost, Members, ProposeError, Refused, Response, Session, Wait, parts};

use crate::code::Code;
use crate::devices::Board;
use crate::node::CNode;
use crate::requests::{Queue, Request};

/// The time before a refused request is made again.
const PAUSE: Duration = Duration::from_millis(10);

/// Sends commands one after the other, in a session. Never ends.
pub async fn send_commands(node: &'static CNode) -> Code {
    let mut session = None;
    loop {
        let slot = node.requests.next(Queue::Commands).await;
        let buffer = slot.buffer.take();
        let result = propose(node, &mut session, buffer.get(..slot.len.get().into()).unwrap_or_default()).await;
        slot.buffer.set(buffer);
        match &result {
            Ok(response) => node.requests.finish(slot, Code::OK, response),
            Err(error) => node.requests.finish(slot, *error, &[]),
        }
    }
}

/// Proposes a command until it has an outcome. Opens a session if there is none.
async fn propose(
    node: &CNode,
    session: &mut Option<Session<'static, Board>>,
    command: &[u8],
) -> Result<Response, Code> {
    loop {
        let Some(open) = session else {
            match node.raft.session().await {
                Ok(opened) => *session = Some(opened),
                Err(ProposeError::Refused(refused)) if is_final(refused) => return Err(refused.into()),
                Err(_) => pause(node).await,
            }
            continue;
        };
        let restores = parts::restores(node.raft);
        match open.propose(command).await {
            Ok(response) => return Ok(response),
            Err(ProposeError::Refused(refused)) if is_final(refused) => return Err(refused.into()),
            Err(ProposeError::Refused(_)) => pause(node).await,
            Err(ProposeError::Lost(Lost::SessionExpired)) => {
                *session = None;
                // A session expires if other nodes start often. The command can be sent again,
                // because this node would have seen it applied, unless a snapshot covered it.
                if parts::restores(node.raft) != restores {
                    return Err(Code::E_UNKNOWN);
                }
            }
            // The session stays, so that this command cannot take effect after the next one.
            Err(ProposeError::Lost(_)) => return Err(Code::E_UNKNOWN),
        }
    }
}

/// Confirms reads. All that wait when a confirmation begins share it. Never ends.
pub async fn confirm_reads(node: &'static CNode) -> Code {
    loop {
        node.requests.next(Queue::Reads).await;
        let result = loop {
            node.requests.begin_all(Queue::Reads);
            match node.raft.read().await {
                Ok(_) => break Code::OK,
                Err(refused) if is_final(refused) => break refused.into(),
                Err(_) if is_outside(node) => break Code::E_NOT_MEMBER,
                Err(_) => pause(node).await,
            }
        };
        node.requests.finish_all(Queue::Reads, result);
    }
}

/// Transfers leadership and changes the members. Never ends.
pub async fn make_changes(node: &'static CNode) -> Code {
    loop {
        let slot = node.requests.next(Queue::Changes).await;
        let result = match slot.request.get() {
            Request::Transfer(to) => node.raft.transfer(to).await.map(drop).map_err(Code::from),
            Request::Members(voters, learners) if cfg!(feature = "members") => {
                let leads = node.raft.status().role == quoring::Role::Leader;
                match node.raft.set_members(Members::from_bits([voters.into(), 0, learners.into()])).await {
                    // The next leader may complete a change that this one has begun.
                    Err(error) if leads && Code::from(error) == Code::E_NOT_LEADER => Err(Code::E_UNKNOWN),
                    result => result.map_err(Code::from),
                }
            }
            _ => Err(Code::E_REFUSED),
        };
        let result = match result {
            Err(Code::E_NOT_LEADER) if is_outside(node) => Err(Code::E_NOT_MEMBER),
            result => result,
        };
        node.requests.finish(slot, result.into(), &[]);
    }
}

/// Returns whether waiting for a leader or for space would not help.
const fn is_final(refused: Refused) -> bool {
    matches!(
        refused,
        Refused::TooLarge { .. } | Refused::Rejected(_) | Refused::Unsupported | Refused::NotMember | Refused::Halted
    )
}

/// Returns whether the node is not a member. The header promises `E_NOT_MEMBER` also for a node
/// that was not added yet, which [`Refused::NotMember`] does not cover.
fn is_outside(node: &CNode) -> bool {
    cfg!(feature = "members") && node.raft.waits_for() == Some(Wait::Membership)
}

fn pause(node: &CNode) -> impl Future<Output = ()> {
    node.scheduler.sleep_until(node.scheduler.now() + PAUSE)
}
