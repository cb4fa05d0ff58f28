//! The interfaces of a log, and the clusters on them. Two clusters would look like nodes with one
//! id, so two interfaces are watched together only if they are known to be links of one cluster.

use anyhow::Result;

use super::WatchOptions;
use super::link::LinkObserver;
use super::log::{InterfaceName, LoggedFrame};
use super::observer::Observer;
use super::search::{BlockSearch, FoundCluster};
use crate::sim::Micros;

/// How often clusters with one link are compared.
const COMPARISON_INTERVAL: Micros = 1_000_000;

pub(super) struct Interfaces {
    options: WatchOptions,
    /// The interfaces on which no cluster was found yet.
    searches: Vec<BlockSearch>,
    observers: Vec<Observer>,
    /// Those whose interface has turned out to be a link of another one's cluster.
    replaced: Vec<Observer>,
    next_comparison: Micros,
}

impl Interfaces {
    pub(super) const fn new(options: WatchOptions) -> Self {
        Self { options, searches: Vec::new(), observers: Vec::new(), replaced: Vec::new(), next_comparison: 0 }
    }

    pub(super) fn follow(&mut self, frame: &LoggedFrame) -> Result<()> {
        if frame.time >= self.next_comparison {
            self.next_comparison = frame.time + COMPARISON_INTERVAL;
            self.join_observers();
        }
        if let Some(observer) = self.observers.iter_mut().find(|it| it.link(frame.interface).is_some()) {
            observer.follow(frame);
            if observer.link(frame.interface).is_some_and(|link| link.block.is_some()) {
                return Ok(());
            }
        }
        let place = self.searches.iter().position(|search| search.name == frame.interface).unwrap_or_else(|| {
            self.searches.push(BlockSearch::new(frame.interface, self.options.bus(frame.interface).first_id));
            self.searches.len() - 1
        });
        self.searches[place].add(frame);
        if self.searches[place].has_heard_enough() { self.end_search(frame.interface) } else { Ok(()) }
    }

    pub(super) fn finish(&mut self) -> Result<()> {
        let names = Vec::from_iter(self.searches.iter().map(|search| search.name));
        names.into_iter().try_for_each(|name| self.end_search(name))?;
        self.observers.iter_mut().for_each(Observer::finish);
        Ok(())
    }

    pub(super) fn observers(&self) -> impl Iterator<Item = &Observer> {
        self.observers.iter().chain(&self.replaced)
    }

    pub(super) fn observers_mut(&mut self) -> impl Iterator<Item = &mut Observer> {
        self.replaced.iter_mut().chain(&mut self.observers)
    }

    /// Returns a sentence for each interface without a cluster.
    pub(super) fn failures(&self) -> impl Iterator<Item = String> {
        self.searches.iter().map(BlockSearch::failure)
    }

    /// Begins to observe an interface, if its search has found a cluster.
    fn end_search(&mut self, name: InterfaceName) -> Result<()> {
        let Some(place) = self.searches.iter().position(|search| search.name == name) else { return Ok(()) };
        let Some(found) = self.searches[place].result()? else { return Ok(()) };
        let search = self.searches.remove(place);
        let is_partner = |observer: &&mut Observer| {
            let pairs =
                |link: &LinkObserver| self.options.pairs((name, &found.fingerprint), (link.name, &link.fingerprint));
            observer.link(name).is_some() || observer.only_link().is_some_and(pairs)
        };
        let Some(observer) = self.observers.iter_mut().find(is_partner) else { return self.begin(search, &found) };
        if observer.link(name).is_none() {
            observer.add_link(name);
        }
        observer.begin(name, found.block);
        Ok(())
    }

    /// Begins to observe a new cluster, with the frames that the searches on its links have kept.
    fn begin(&mut self, search: BlockSearch, found: &FoundCluster) -> Result<()> {
        let partner = self.find_partner(search.name, found)?;
        let name = partner.as_ref().map(|(name, _)| *name).or(self.options.partner_of(search.name));
        let others = self.searches.iter().filter(|other| Some(other.name) == name);
        let mut frames = Vec::from_iter(search.frames().chain(others.flat_map(BlockSearch::frames)).copied());
        frames.sort_by_key(|frame| frame.time);

        let beat = partner.as_ref().map_or(0, |(_, other)| other.beat).max(found.beat);
        let mut observer = Observer::new(search.name, frames[0].time, beat, self.options);
        name.into_iter().for_each(|name| observer.add_link(name));
        observer.begin(search.name, found.block);
        if let Some((name, other)) = partner {
            observer.begin(name, other.block);
            self.searches.retain(|search| search.name != name);
        }
        frames.iter().for_each(|frame| observer.follow(frame));
        self.observers.push(observer);
        Ok(())
    }

    /// Returns the other link of a cluster, if a search has found that, too.
    fn find_partner(&self, name: InterfaceName, found: &FoundCluster) -> Result<Option<(InterfaceName, FoundCluster)>> {
        for search in &self.searches {
            let pairs = |other: &FoundCluster| {
                self.options.pairs((name, &found.fingerprint), (search.name, &other.fingerprint))
            };
            if let Some(other) = search.result()?.filter(pairs) {
                return Ok(Some((search.name, other)));
            }
        }
        Ok(None)
    }

    /// Makes one cluster of two that have shown only now that they are the same. That happens if a
    /// node was alone at first.
    fn join_observers(&mut self) {
        let links = Vec::from_iter((0..).zip(&self.observers).filter_map(|(place, it)| Some((place, it.only_link()?))));
        let mut pairs = links.iter().flat_map(|one| links.iter().map(move |other| (one, other)));
        let Some((&(kept, _), &(replaced, _))) = pairs.find(|((first, one), (second, other))| {
            first < second && self.options.pairs((one.name, &one.fingerprint), (other.name, &other.fingerprint))
        }) else {
            return;
        };
        let mut replaced = self.observers.remove(replaced);
        replaced.finish();
        let LinkObserver { name, block, .. } = replaced.links[0];
        self.observers[kept].add_link(name);
        block.into_iter().for_each(|block| self.observers[kept].begin(name, block));
        self.replaced.push(replaced);
    }
}
