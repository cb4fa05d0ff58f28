//! The script: what happens to the cluster while clients keep it busy. It fails if a disturbance
//! does not have its effect.

use std::future::poll_fn;
use std::task::Poll;

use anyhow::{Context, Result, anyhow, bail, ensure};
use quoring::{Clock, Duration, Role};
use quoring_kit::{Fault, Member};

use crate::Cluster;

/// The limit for a wait without any progress, in the time of the cluster.
const STUCK_AFTER: Duration = Duration::from_millis(600_000);
/// A number of entries that no ring buffer holds, but every log does. A follower that misses them
/// catches up from the leader's store, and after many more by a snapshot.
const SHORT_ABSENCE: u64 = 100;

impl Cluster {
    /// Causes each disturbance once, during the `length` commands after the command `first`.
    pub(crate) async fn disturb(&self, first: u64, length: u64) -> Result<()> {
        let until = |percent: u64| self.until_applied(first + length * percent / 100);
        until(5).await?;
        self.transfer().await?;
        until(15).await?;
        self.replace(|leader| self.nodes.links.isolate(leader.number)).await.context("a leader whose links are cut")?;
        until(25).await?;
        self.miss(SHORT_ABSENCE).await?;
        until(35).await?;
        self.miss(length / 4).await?;
        until(65).await?;
        self.clients.is_overloaded.set(true);
        self.until_applied(self.applied() + length / 100).await?;
        self.clients.is_overloaded.set(false);
        until(70).await?;
        self.replace(|leader| leader.store.set_fault(Fault::Hangs)).await.context("a leader whose flash is stalled")?;
        until(80).await?;
        self.states.iter().for_each(|state| state.is_stalled.set(true));
        self.clock.sleep(Duration::from_millis(500)).await;
        self.states.iter().for_each(|state| state.is_stalled.set(false));
        until(90).await?;
        self.replace(|leader| self.nodes.links.cut_incoming(leader.number))
            .await
            .context("a leader that receives nothing")?;
        until(100).await
    }

    async fn transfer(&self) -> Result<()> {
        for _ in 0..10 {
            let leader = self.leader(None).await?;
            if leader.transfer(None).await.is_ok() {
                return self.leader(Some(leader.number)).await.map(drop);
            }
        }
        bail!("no leader can transfer leadership")
    }

    /// Disturbs the leader until another node is elected and has applied commands.
    async fn replace(&self, disturb: impl Fn(Member)) -> Result<()> {
        let leader = self.leader(None).await?;
        disturb(leader);
        self.leader(Some(leader.number)).await?;
        self.until_applied(self.applied() + SHORT_ABSENCE).await?;
        self.heal(leader).await
    }

    /// Isolates a follower while a number of commands is applied.
    async fn miss(&self, commands: u64) -> Result<()> {
        let follower = self.nodes[(self.leader(None).await?.number + 1) % self.nodes.len()];
        self.nodes.links.isolate(follower.number);
        self.until_applied(self.applied() + commands).await?;
        let installed = self.installed.get();
        self.heal(follower).await?;
        let is_from_store = self.installed.get() == installed;
        ensure!(is_from_store == (commands == SHORT_ABSENCE), "the wrong way to catch up after {commands} commands");
        Ok(())
    }

    /// Ends all disturbances, and waits until the node has caught up.
    async fn heal(&self, node: Member) -> Result<()> {
        self.nodes.links.heal();
        node.store.set_fault(Fault::None);
        let goal = self.applied();
        self.until(|| (self.states[node.number].count.get() >= goal).then_some(()))
            .await
            .context("a node does not catch up")
    }

    /// Waits until the highest term has another leader than `old`.
    async fn leader(&self, old: Option<usize>) -> Result<Member> {
        let leaders = || self.nodes.iter().copied().filter(|node| node.status().role == Role::Leader);
        let newest = || leaders().max_by_key(|node| node.status().term);
        self.until(|| newest().filter(|node| Some(node.number) != old)).await.context("no leader is elected")
    }

    async fn until_applied(&self, goal: u64) -> Result<()> {
        self.until(|| (self.applied() >= goal).then_some(())).await
    }

    /// Waits until something is found. Looks for it after each step of the cluster.
    async fn until<T>(&self, find: impl Fn() -> Option<T>) -> Result<T> {
        let mut progress = (self.applied(), self.clock.now());
        poll_fn(|_| {
            if self.applied() > progress.0 {
                progress = (self.applied(), self.clock.now());
            }
            match find() {
                Some(found) => Poll::Ready(Ok(found)),
                None if self.clock.now() < progress.1 + STUCK_AFTER => Poll::Pending,
                None => Poll::Ready(Err(anyhow!("the cluster is stuck after {} commands", progress.0))),
            }
        })
        .await
    }
}
