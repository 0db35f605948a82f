//! A contender, and what it can be measured at.

use std::time::Duration;

use futures::future::BoxFuture;

use crate::{
    backend::{self, Frontend},
    local, process, remote,
    row::{Figures, Work},
    subject::{Actor, Remote, Serve, Service},
    waiting::{self, Callee},
};

pub(crate) const OURS: &str = "distributed-actor";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Ours,
    Floor,
    #[cfg(any(feature = "actors", feature = "processes", feature = "rpc", feature = "streams"))]
    Peer,
}

pub(crate) type Measure = fn(Work, Duration) -> BoxFuture<'static, Figures>;

#[derive(Clone, Copy)]
pub(crate) struct Contender {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    service: Option<Measure>,
    actor: Option<Measure>,
    backend: Option<Measure>,
    remote: Option<(Measure, Serve)>,
    /// Remote calls over the transport that a row names.
    over: Option<(Measure, Serve)>,
    /// The only scheme that `over` supports, if it is limited to one. It then runs only the rows of `Work::Over`.
    over_alone: Option<&'static str>,
    in_flight_max: usize,
    waiting: Option<(Measure, Serve)>,
    #[cfg(feature = "streams")]
    streams: Option<(Measure, Serve)>,
    #[cfg(feature = "actors")]
    savina: Option<Measure>,
    /// The benchmarks of the suite that it cannot run, by their rows' ids.
    #[cfg(feature = "actors")]
    savina_without: &'static [&'static str],
    #[cfg(feature = "processes")]
    processes: Option<Measure>,
}

impl Contender {
    pub(crate) fn new(kind: Kind, name: &'static str) -> Self {
        Self {
            name,
            kind,
            service: None,
            actor: None,
            backend: None,
            remote: None,
            over: None,
            over_alone: None,
            in_flight_max: usize::MAX,
            waiting: None,
            #[cfg(feature = "streams")]
            streams: None,
            #[cfg(feature = "actors")]
            savina: None,
            #[cfg(feature = "actors")]
            savina_without: &[],
            #[cfg(feature = "processes")]
            processes: None,
        }
    }

    pub(crate) fn service<S: Service>(mut self) -> Self {
        self.service = Some(|work, time| Box::pin(S::run(local::service::<S>(work, time))));
        self
    }

    pub(crate) fn actor<A: Actor>(mut self) -> Self {
        self.actor = Some(|work, time| Box::pin(A::run(local::actor::<A>(work, time))));
        self.service::<A>()
    }

    /// Has local actors whose method awaits a backend.
    pub(crate) fn backend<F: Frontend>(mut self) -> Self {
        self.backend = Some(|work, time| Box::pin(backend::measure::<F>(work, time)));
        self
    }

    pub(crate) fn remote<R: Remote>(mut self) -> Self {
        self.remote = Some((|work, time| Box::pin(remote::measure::<R>(work, time)), || Box::pin(R::serve())));
        self
    }

    /// Serves methods that wait.
    pub(crate) fn waiting<C: Callee>(mut self) -> Self {
        self.waiting = Some((|work, time| Box::pin(waiting::measure::<C>(work, time)), || Box::pin(C::serve())));
        self
    }

    /// Serves calls over the transport that a row names.
    #[cfg(feature = "transports")]
    pub(crate) fn over<R: Remote>(mut self) -> Self {
        self.over = Some((|work, time| Box::pin(remote::measure::<R>(work, time)), || Box::pin(R::serve())));
        self
    }

    /// Serves calls over the transport of this scheme only.
    #[cfg(feature = "transports")]
    pub(crate) fn over_alone<R: Remote>(mut self, scheme: &'static str) -> Self {
        self.over_alone = Some(scheme);
        self.over::<R>()
    }

    /// Sends streams of items.
    #[cfg(feature = "streams")]
    pub(crate) fn streams(mut self, measure: Measure, serve: Serve) -> Self {
        self.streams = Some((measure, serve));
        self
    }

    /// Runs the Savina suite.
    #[cfg(feature = "actors")]
    pub(crate) fn savina(mut self, measure: Measure) -> Self {
        self.savina = Some(measure);
        self
    }

    #[cfg(feature = "actors")]
    pub(crate) fn savina_without(mut self, rows: &'static [&'static str]) -> Self {
        self.savina_without = rows;
        self
    }

    /// Runs processes that send each other messages.
    #[cfg(feature = "processes")]
    pub(crate) fn processes(mut self, measure: Measure) -> Self {
        self.processes = Some(measure);
        self
    }

    /// Limits the number of calls in flight.
    pub(crate) fn in_flight_max(mut self, calls: usize) -> Self {
        self.in_flight_max = calls;
        self
    }

    /// Returns the function that measures `work`, or `None` if the contender cannot do it.
    pub(crate) fn measure(&self, work: Work) -> Option<Measure> {
        let in_flight = match work {
            Work::Sequential | Work::Callers => return self.service,
            Work::Sends | Work::Lives | Work::Memory => return self.actor,
            Work::Backend { .. } => return self.backend,
            Work::One { .. } => 1,
            Work::Calls(calls) => calls,
            Work::Echo(_) => 16,
            Work::Beside => 2,
            Work::Waiting(id) => {
                let is_able = self.kind == Kind::Ours || !waiting::OURS_ALONE.contains(&id);
                return self.waiting.filter(|_| is_able).map(|(measure, _)| measure);
            }
            Work::Over(scheme) => {
                let over = self.over.filter(|_| self.over_alone.is_none_or(|alone| alone == scheme));
                return over.map(|(measure, _)| measure);
            }
            Work::BesideOver(_) | Work::Lossy(_) | Work::Handshakes | Work::Slow => {
                return self.over.filter(|_| self.over_alone.is_none()).map(|(measure, _)| measure);
            }
            #[cfg(feature = "streams")]
            Work::Streams(what) => {
                let able = match what {
                    "versions" => self.kind == Kind::Ours,
                    _ => self.kind != Kind::Floor || what == "blocks",
                };
                return self.streams.filter(|_| able).map(|(measure, _)| measure);
            }
            #[cfg(feature = "actors")]
            Work::Savina(id) => return self.savina.filter(|_| !self.savina_without.contains(&id)),
            #[cfg(feature = "processes")]
            Work::Processes(_) => return self.processes,
        };
        self.remote.map(|(measure, _)| measure).filter(|_| in_flight <= self.in_flight_max)
    }

    /// Returns the server that a child process has to run. Its parent chooses it with the variable `process::OVER`.
    pub(crate) fn serve(&self) -> Option<Serve> {
        let over = std::env::var_os(process::OVER);
        #[cfg(feature = "streams")]
        if over.as_ref().is_some_and(|over| over == process::STREAMS) {
            return self.streams.map(|(_, serve)| serve);
        }
        if over.as_ref().is_some_and(|over| over == process::WAITING) {
            return self.waiting.map(|(_, serve)| serve);
        }
        let serves_over = over.is_some();
        let serving = if serves_over { self.over } else { self.remote };
        serving.map(|(_, serve)| serve)
    }
}
