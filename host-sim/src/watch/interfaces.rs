//! The interfaces of a log, and the clusters on them. Two clusters would look like nodes with one
//! id, so two interfaces are watched together only if they are known to be links of one cluster.

use anyhow::Result;

use super::WatchOptions;
use super::journal::Heartbeat;
use super::link::LinkObserver;
use super::log::{InterfaceName, LoggedFrame};
use super::observer::Observer;
use super::search::{BlockSearch, Candidate};
use crate::sim::Micros;

/// How often the interfaces without a cluster are compared with the clusters.
const COMPARISON_INTERVAL: Micros = 1_000_000;

pub(super) struct Interfaces {
    options: WatchOptions,
    /// The interfaces on which no cluster was found yet.
    searches: Vec<BlockSearch>,
    pub(super) observers: Vec<Observer>,
    next_comparison: Micros,
}

impl Interfaces {
    pub(super) const fn new(options: WatchOptions) -> Self {
        Self { options, searches: Vec::new(), observers: Vec::new(), next_comparison: 0 }
    }

    pub(super) fn follow(&mut self, frame: &LoggedFrame) -> Result<()> {
        if frame.time >= self.next_comparison {
            self.next_comparison = frame.time + COMPARISON_INTERVAL;
            self.add_second_links()?;
        }
        if let Some(observer) = self.observers.iter_mut().find(|it| it.link(frame.interface).is_some()) {
            observer.follow(frame)?;
            if observer.link(frame.interface).is_some_and(|link| link.block.is_some()) {
                return Ok(());
            }
        }
        let place = self.place_of(frame.interface).unwrap_or_else(|| {
            self.searches.push(BlockSearch::new(frame.interface, &self.options));
            self.searches.len() - 1
        });
        if self.searches[place].add(frame) { self.end_search(frame.interface) } else { Ok(()) }
    }

    pub(super) fn finish(&mut self) -> Result<()> {
        let names = Vec::from_iter(self.searches.iter().map(|search| search.name));
        names.into_iter().try_for_each(|name| self.end_search(name))?;
        if let Some(search) = self.searches.iter().find(|it| it.has_idle_board && self.observers.is_empty()) {
            let mut observer = Observer::new(search.name, search.frames[0].time, Heartbeat::default(), self.options);
            search.frames.iter().try_for_each(|frame| observer.follow(frame))?;
            self.observers.push(observer);
            self.searches.retain(|it| !it.has_idle_board);
        }
        self.observers.iter_mut().for_each(Observer::finish);
        Ok(())
    }

    /// Returns a sentence for each interface without a cluster.
    pub(super) fn failures(&self) -> impl Iterator<Item = String> {
        self.searches.iter().map(BlockSearch::failure)
    }

    fn place_of(&self, name: InterfaceName) -> Option<usize> {
        self.searches.iter().position(|search| search.name == name)
    }

    /// Ends the searches that have found the second link of a known cluster.
    fn add_second_links(&mut self) -> Result<()> {
        for place in (0..self.searches.len()).rev() {
            let name = self.searches[place].name;
            let Some(found) = self.searches[place].best()? else { continue };
            let pairs =
                |link: &LinkObserver| self.options.pairs((name, &found.fingerprint), (link.name, &link.fingerprint));
            let is_partner =
                |it: &&mut Observer| it.link(name).is_some() || matches!(&it.links[..], [only] if pairs(only));
            if let Some(observer) = self.observers.iter_mut().find(is_partner) {
                observer.begin(name, found.block);
                self.searches.remove(place);
            }
        }
        Ok(())
    }

    /// Begins to observe an interface if its search has found a cluster, with the frames that the
    /// searches on its links have kept.
    fn end_search(&mut self, name: InterfaceName) -> Result<()> {
        self.add_second_links()?;
        let Some(search) = self.place_of(name).map(|place| &self.searches[place]) else { return Ok(()) };
        let Some(found) = search.result()? else { return Ok(()) };
        let partner = self.find_partner(name, found)?;
        let second = partner.map(|(name, _)| name).or(self.options.partner_of(name));
        let searches = self.searches.iter().filter(|search| search.name == name || Some(search.name) == second);
        let mut frames = Vec::from_iter(searches.flat_map(|search| &search.frames));
        frames.sort_by_key(|frame| frame.time);

        let heartbeat = partner.map_or(found, |(_, other)| other).heartbeat().max(found.heartbeat());
        let mut observer = Observer::new(name, frames[0].time, heartbeat, self.options);
        second.into_iter().for_each(|second| observer.add_link(second));
        observer.begin(name, found.block);
        partner.into_iter().for_each(|(name, other)| observer.begin(name, other.block));
        frames.into_iter().try_for_each(|frame| observer.follow(frame))?;
        self.searches.retain(|search| observer.link(search.name).is_none_or(|link| link.block.is_none()));
        self.observers.push(observer);
        Ok(())
    }

    /// Returns the other link of a cluster, if a search has found that, too.
    fn find_partner(&self, name: InterfaceName, found: &Candidate) -> Result<Option<(InterfaceName, &Candidate)>> {
        for search in self.searches.iter().filter(|search| search.name != name) {
            let pairs =
                |other: &&Candidate| self.options.pairs((name, &found.fingerprint), (search.name, &other.fingerprint));
            if let Some(other) = search.best()?.filter(pairs) {
                return Ok(Some((search.name, other)));
            }
        }
        Ok(None)
    }
}
