//! A node with a typed state, on the front end of the run.

use quoring::mutex::NoopRawMutex;
use quoring::typed::{Error, Replica, SharedReplica, TypedState};

use crate::*;

/// A node since its last start.
pub(super) struct Board<S: 'static, const BYTES: usize> {
    pub(super) node: Member,
    /// The last error after which the node went on.
    pub(super) reported: &'static Cell<Option<UpdateError>>,
    initial: S,
    firmware: fn(&mut Config),
    /// The state if the node is asynchronous.
    shared: &'static SharedReplica<NoopRawMutex, S, BYTES>,
    /// The state if it is plain.
    owned: &'static RefCell<Replica<S, BYTES>>,
    session: RefCell<Option<Session<'static, TestPlatform>>>,
}

impl<S: TypedState + Clone, const BYTES: usize> Board<S, BYTES> {
    /// Restarts a node with this state. It compares the state with the others after each command.
    pub(super) fn install(node: Member, initial: &S, firmware: fn(&mut Config)) -> Self {
        let reported = shared::<Cell<_>>();
        let shared = &*leak(SharedReplica::new(initial.clone()));
        let owned = &*leak(RefCell::new(Replica::new(initial.clone())));
        node.install(firmware);
        node.set_plain_program(move |node| {
            node.main_loop().look().compare_states(1, OnDifference::Report);
            Box::new(move || match node.main_loop().poll(&mut *owned.borrow_mut()) {
                Err(error @ (UpdateError::Save(_) | UpdateError::DeadlineKept)) => {
                    reported.set(Some(error));
                    Ok(now())
                }
                polled => polled,
            })
        });
        node.reboot_with(async move |_, mut committed| {
            committed.compare_states(1, OnDifference::Report);
            shared.follow(committed, |_| {}, |error| reported.set(Some(error))).await;
        });
        Self { node, reported, initial: initial.clone(), firmware, shared, owned, session: None.into() }
    }

    pub(super) fn restart(self) -> Self {
        Self::install(self.node, &self.initial, self.firmware)
    }

    pub(super) const fn shared(&self) -> &'static SharedReplica<NoopRawMutex, S, BYTES> {
        self.shared
    }

    pub(super) fn owned(&self) -> std::cell::Ref<'static, Replica<S, BYTES>> {
        self.owned.borrow()
    }

    pub(super) fn propose(&self, command: &S::Command) -> Result<S::Reply, Error> {
        match front_end() {
            FrontEnd::Asynchronous => self.shared.propose(&mut self.session(), command).wait(),
            FrontEnd::Plain => {
                let request = self.owned.borrow().submit(&mut self.node.main_loop().node(), command);
                self.result(request?)
            }
        }
    }

    pub(super) fn propose_within(&self, command: &S::Command, within: Duration) -> Result<S::Reply, Error> {
        match front_end() {
            FrontEnd::Asynchronous => self.shared.propose_before(&mut self.session(), command, now() + within).wait(),
            FrontEnd::Plain => {
                let request = self.owned.borrow().submit_within(&mut self.node.main_loop().node(), command, within);
                self.result(request?)
            }
        }
    }

    /// Returns the state after all commands so far.
    pub(super) fn read(&self) -> S {
        match front_end() {
            FrontEnd::Asynchronous => self.shared.read(**self.node, S::clone).wait().expect("there is a leader"),
            FrontEnd::Plain => {
                self.node.request_read().wait().expect("there is a leader");
                S::clone(&self.owned.borrow())
            }
        }
    }

    fn session(&self) -> std::cell::RefMut<'_, Session<'static, TestPlatform>> {
        std::cell::RefMut::map(self.session.borrow_mut(), |open| open.get_or_insert_with(|| self.node.open_session()))
    }

    fn result(&self, request: quoring::plain::Request) -> Result<S::Reply, Error> {
        let main_loop = self.node.main_loop();
        let ready = || match self.owned.borrow().result(&mut main_loop.look(), request) {
            Poll::Ready(result) => Some(result),
            Poll::Pending => None,
        };
        main_loop.watch(ready).wait()
    }
}
