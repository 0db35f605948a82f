//! What all connections of a gateway share.

use std::{any::Any, net::SocketAddr, sync::Arc, time::Duration};

use actor_core::{ActorId, ActorSystem as _, LogLimit, SystemError, catch_panic};
use actor_node::{
    __private::{ErrorJudge, NameSource, listen_for_logouts},
    snapshot::GatewayCounters,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::{
    catalog::{Catalog, failure::Failure},
    http::{endpoint::Endpoints, hook::HookThreads},
    server::{lease::Leases, settings::Settings, user_calls::UserCalls},
};

/// The rest of a request that is not a stream has to arrive within this time.
pub(crate) const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// Requests in flight may take this long after the gateway was stopped.
pub(crate) const DRAIN_TIME_MAX: Duration = Duration::from_secs(10);

/// What all connections share.
pub(crate) struct Shared {
    pub(crate) node: actor_node::Node,
    pub(crate) catalog: Catalog,
    pub(crate) endpoints: Endpoints,
    pub(crate) settings: Settings,
    /// Chooses the statuses of the methods' own errors.
    pub(crate) judge: Option<ErrorJudge>,
    pub(crate) hook: Option<HookThreads>,
    /// `true` once the gateway stops.
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) leases: Arc<Leases>,
    pub(crate) user_calls: Arc<UserCalls>,
    /// What the console and the metrics show.
    pub(crate) counters: Arc<GatewayCounters>,
    /// Limits the warnings about clients that are refused.
    pub(crate) refusal_lines: LogLimit,
    sockets: Arc<Semaphore>,
    requests: Arc<Semaphore>,
    streams: Arc<Semaphore>,
}

impl Shared {
    pub(crate) fn new(node: actor_node::Node, settings: Settings, hook: Option<HookThreads>) -> Arc<Self> {
        let requests = Arc::new(Semaphore::new(settings.requests_max));
        let streams = Arc::new(Semaphore::new(settings.streams_max()));
        let catalog = Catalog::new(node.clone(), &settings);
        let judge = if settings.statuses.is_empty() {
            None
        } else {
            let statuses = settings.statuses.clone();
            let choose = move |error: &dyn Any| Some(Box::new(statuses.of(error)?) as Box<dyn Any + Send>);
            Some(Arc::new(choose) as ErrorJudge)
        };
        let counters = node.gateway_counters();
        let sockets = Arc::new(Semaphore::new(settings.connections_max() as usize));
        let shared = Arc::new(Self {
            node,
            catalog,
            endpoints: Endpoints::default(),
            settings,
            judge,
            hook,
            stop: watch::Sender::new(false),
            leases: Arc::default(),
            user_calls: Arc::default(),
            counters,
            refusal_lines: LogLimit::default(),
            sockets,
            requests,
            streams,
        });
        shared.node.add_names(Arc::<Self>::downgrade(&shared));
        listen_for_logouts(&shared.node, Arc::<Leases>::downgrade(&shared.leases));
        shared
    }

    pub(crate) fn node_settings(&self) -> &actor_core::Settings {
        self.node.settings()
    }

    /// Counts a request until the permit is dropped. With `is_stream`, it counts against the limit of streams instead.
    pub(crate) fn permit(&self, is_stream: bool) -> Result<OwnedSemaphorePermit, Failure> {
        if is_stream {
            self.stream_permit()
        } else {
            take_permit(&self.requests, self.settings.requests_max, "requests").map_err(Failure::retry_soon)
        }
    }

    /// Counts an open stream, until the permit is dropped.
    pub(crate) fn stream_permit(&self) -> Result<OwnedSemaphorePermit, Failure> {
        let permit = take_permit(&self.streams, self.settings.streams_max(), "streams");
        permit.map_err(|failure| failure.named("too-many-streams"))
    }

    /// Counts a socket, until the permit is dropped.
    pub(crate) fn socket_permit(&self) -> Result<OwnedSemaphorePermit, Failure> {
        if *self.stop.borrow() {
            return Err(Failure::of_system(&SystemError::ShuttingDown));
        }
        let full = |_| Failure::overloaded("the gateway has too many sockets");
        self.sockets.clone().try_acquire_owned().map_err(full)
    }

    /// Counts and logs a request that has failed, if it was refused. `remote` is the address of its client.
    pub(crate) fn note(&self, failure: &Failure, remote: SocketAddr) {
        let Some(reason) = failure.refusal() else { return };
        self.counters.count_refusal(reason);
        if !failure.is_logged
            && let Some(line) = self.refusal_lines.admit(reason)
        {
            // Without the message, in which a hook may quote a token.
            tracing::warn!(%remote, reason, skipped = line.skipped, "the gateway has refused a request");
        }
    }

    /// Waits until all sockets are closed.
    pub(crate) async fn sockets_closed(&self) {
        let _ = self.sockets.acquire_many(self.settings.connections_max()).await;
    }

    /// Waits until the gateway stops.
    pub(crate) fn stopping(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut stop = self.stop.subscribe();
        async move { drop(stop.wait_for(|stop| *stop).await) }
    }
}

impl NameSource for Shared {
    fn has_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool {
        if let Some(entities) = self.settings.entities.get(name) {
            return key.is_some_and(|key| (entities.by_key)(key).id() == actor);
        }
        let Some(find) = self.settings.references.get(name) else { return false };
        // After a panic, any actor may be the one that a guard protects.
        catch_panic(|| find().is_some_and(|found| found.id() == actor)).unwrap_or(true)
    }
}

/// Takes one of the `limit` permits for requests or streams, or fails with the name of the setting.
fn take_permit(permits: &Arc<Semaphore>, limit: usize, what: &str) -> Result<OwnedSemaphorePermit, Failure> {
    permits.clone().try_acquire_owned().map_err(|_| {
        let why = format!("the gateway serves {limit} {what} already (see `Gateway::{what}_max`)");
        Failure::overloaded(why)
    })
}
