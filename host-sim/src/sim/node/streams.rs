//! The tasks of a node that serve streams, for one client at a time: one sends the items from the
//! inbox, the other collects the responses.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use embassy_futures::select::{Either, select};
use quoring::client::{CloseReason, SendError, Sent};
use quoring::{Halt, Refused, Role, Stream};

use super::{NodeSpec, QueueKind, Request, RequestBody, RequestOutcome, Sim, SimNode, SubmitMode, WaitingTask};
use crate::sim::prng::Prng;
use crate::sim::world::World;
use crate::{Action, PlantedFault};

/// The number of items that can wait for responses. The node has memory for fewer.
const ITEMS: usize = 16;

/// The items that wait for their responses.
#[derive(Default)]
pub(crate) struct SentItems<'a> {
    each: [RefCell<Option<SentItem<'a>>>; ITEMS],
    /// Wakes the task that sends items, when there is space for more.
    sender: WaitingTask,
    /// Wakes the task that collects responses, when an item was sent.
    collector: WaitingTask,
}

type SentItem<'a> = (Request, Sent<'a, Sim<'a>>);

/// Opens a stream whenever a client asks for one, and serves it until it closes.
pub(super) async fn serve_streams<'a>(spec: &NodeSpec, node: SimNode<'a>, items: &SentItems<'a>, prng: Prng) -> Halt {
    let (world, id, mut prng) = (&spec.world, spec.node, prng);
    loop {
        let request = world.next_request(id, QueueKind::Streams).await;
        let RequestBody::OpenStream(number) = request.body else {
            // The request belongs to a stream that is closed.
            world.respond(id, request.key, RequestOutcome::NotStored);
            continue;
        };
        match world.unless_cancelled(&request, node.stream()).await {
            Some(Ok(stream)) => {
                let is_leader = node.status().role == Role::Leader;
                world.count_action(if is_leader { Action::StreamsAtLeader } else { Action::StreamsAtFollower });
                world.trace(id, "stream", format_args!("{number} opened"));
                world.respond(id, request.key, RequestOutcome::StreamOpened);
                let mut served = ServedStream { spec, node, items, number, stream, is_leader };
                if let Err(reason) = served.run(&mut prng).await {
                    world.count_action(Action::StreamsClosed);
                    world.trace(id, "stream", format_args!("{number} closed: {reason}"));
                }
            }
            Some(Err(error)) => world.refuse_stream(id, &request, &error),
            None => world.respond(id, request.key, RequestOutcome::Busy),
        }
    }
}

impl World {
    fn refuse_stream(&self, id: usize, request: &Request, error: &Refused) {
        self.trace(id, "stream", format_args!("not opened: {error}"));
        if *error == Refused::Unsupported {
            self.report_failure(id, "streams are not supported");
        }
        let halted = *error == Refused::Halted;
        self.respond(id, request.key, if halted { RequestOutcome::Disconnected } else { RequestOutcome::Busy });
    }
}

struct ServedStream<'s, 'a> {
    spec: &'s NodeSpec,
    node: SimNode<'a>,
    items: &'s SentItems<'a>,
    number: u32,
    stream: Stream<'a, Sim<'a>>,
    is_leader: bool,
}

impl<'a> ServedStream<'_, 'a> {
    /// Serves the stream until its client closes it, or returns why the node has closed it.
    async fn run(&mut self, prng: &mut Prng) -> Result<(), CloseReason> {
        let NodeSpec { world, node: id, .. } = self.spec;
        let watch = self.stream.watch();
        loop {
            let next = select(world.next_request(*id, QueueKind::Streams), watch.until_closed()).await;
            let Either::First(request) = next else { return Err(watch.closed().unwrap_or(CloseReason::ByClient)) };
            match request.body {
                RequestBody::CloseStream(number) if number == self.number => {
                    world.trace(*id, "stream", format_args!("{number} closed by its client"));
                    world.respond(*id, request.key, RequestOutcome::Done);
                    return Ok(());
                }
                RequestBody::Apply(SubmitMode::StreamItem { stream, .. }, _) if stream == self.number => {
                    self.send(request, prng).await?;
                }
                RequestBody::OpenStream(_) => match self.node.stream().await {
                    Ok(_) => world.report_failure(*id, "opened a second stream"),
                    Err(error) => world.refuse_stream(*id, &request, &error),
                },
                // The request belongs to a stream that is closed.
                _ => world.respond(*id, request.key, RequestOutcome::NotStored),
            }
        }
    }

    /// Sends an item, sometimes with the next one or two items in one batch.
    async fn send(&mut self, request: Request, prng: &mut Prng) -> Result<(), CloseReason> {
        let batch = if prng.below(4) == 0 { prng.between(2, 3) as usize } else { 1 };
        self.items.sender.wait_for(|| self.items.free_places().nth(batch - 1)).await;
        let second = (batch > 1).then_some(&request).and_then(|first| self.next_of_batch(first));
        let third = second.as_ref().filter(|_| batch > 2).and_then(|second| self.next_of_batch(second));
        match (second, third) {
            (None, _) => self.send_all([request], prng).await,
            (Some(second), None) => self.send_all([request, second], prng).await,
            (Some(second), Some(third)) => self.send_all([request, second, third], prng).await,
        }
    }

    /// Takes the next item from the inbox if it and the one before are small enough for a batch.
    fn next_of_batch(&self, before: &Request) -> Option<Request> {
        let NodeSpec { world, node, .. } = self.spec;
        // Three items of this size fit into the longest message that the links carry.
        let longest = (world.size.command / 4).min((world.network.borrow().longest_message / 3).saturating_sub(48));
        let fits_batch = |request: &Request| {
            matches!(&request.body, RequestBody::Apply(SubmitMode::StreamItem { stream, .. }, command)
                if *stream == self.number && command.len() < longest)
        };
        world.take_if(*node, QueueKind::Streams, |next| fits_batch(before) && fits_batch(next))
    }

    async fn send_all<const N: usize>(&mut self, requests: [Request; N], prng: &mut Prng) -> Result<(), CloseReason> {
        let NodeSpec { world, node, .. } = self.spec;
        let at_once = prng.below(2) == 0;
        let commands = requests.each_ref().map(|request| match &request.body {
            RequestBody::Apply(_, command) => &**command,
            _ => &[],
        });
        let tried = if at_once { self.stream.try_send_batch(commands) } else { Err(SendError::NotReady) };
        let sent = match tried {
            Ok(sent) => Ok(sent),
            Err(SendError::NotReady) => self.stream.send_batch(commands).await,
            Err(SendError::Closed(reason)) => Err(reason),
        };
        if let Err(reason) = sent {
            for request in &requests {
                world.lose_item(*node, &request.body, quoring::client::Lost::NotStored);
                let rejected =
                    if let CloseReason::Rejected(code) = reason { Some(Refused::Rejected(code)) } else { None };
                let outcome = rejected.map_or(RequestOutcome::NotStored, |rejected| world.refuse(*node, rejected));
                world.respond(*node, request.key, outcome);
            }
        }
        for item in requests.into_iter().zip(sent?) {
            world.count_action(if self.is_leader { Action::ItemsAtLeader } else { Action::ItemsForwarded });
            self.items.free_places().next().and_then(|place| place.replace(Some(item)));
            self.items.collector.wake();
        }
        Ok(())
    }
}

pub(super) async fn collect(spec: &NodeSpec, items: &SentItems<'_>) -> Halt {
    let (world, id, mut previous) = (&spec.world, spec.node, quoring::Response::EMPTY);
    poll_fn(|cx| {
        items.collector.register(cx);
        for mut place in items.each.iter().map(RefCell::borrow_mut) {
            let Some((request, sent)) = &mut *place else { continue };
            let outcome = match Pin::new(sent).poll(cx) {
                Poll::Pending => continue,
                Poll::Ready(Err(lost)) => world.lose_item(id, &request.body, lost),
                Poll::Ready(Ok(response)) => {
                    let before = std::mem::replace(&mut previous, response);
                    let told = if world.has_planted(PlantedFault::WrongItemResponse) { before } else { response };
                    world.acknowledge(id, &request.body, None, told)
                }
            };
            world.respond(id, request.key, outcome);
            *place = None;
            items.sender.wake();
        }
        Poll::Pending
    })
    .await
}

impl<'a> SentItems<'a> {
    fn free_places(&self) -> impl Iterator<Item = &RefCell<Option<SentItem<'a>>>> {
        self.each.iter().filter(|place| place.borrow().is_none())
    }
}
