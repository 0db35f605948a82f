//! Starts a node.

use std::{any::Any, mem, ops::RangeInclusive, sync::Arc};

use actor_core::{BoxFuture, Settings, SystemError};
use actor_transport::Address;
use actor_wire::IN_PAGE;

use super::NodeBuilder;
use crate::{
    Limits,
    connect::{accept, announced::Advertised, identity::mint_id, terms::Standing, transports::Transports},
    extensions::{
        cluster::state::ClusterState, foreign::table::ForeignActors, inspect::snapshot::Inspection,
        readiness::Readiness, relay::tunnels::Tunnels, services::Services, spawn::construct::Spawning,
    },
    node::{
        Inner, Node,
        extension::{Extension, Extensions, Route},
    },
    operations::SharedActors,
    protocol::{CLUSTER_NAME_LENGTH_MAX, limits::LimitsError},
    runtime::Runtimes,
};

/// Allowed lengths of a cluster's name, in bytes.
const CLUSTER_NAME_LENGTHS: RangeInclusive<usize> = 1..=CLUSTER_NAME_LENGTH_MAX;

impl NodeBuilder {
    /// Starts the node on the current tokio runtime.
    ///
    /// # Errors
    /// - [`SystemError::BadAddress`] if the node cannot listen on an address: no transport serves its scheme, it is in
    ///   use, or it is unencrypted and other machines can reach it. For a member of a cluster, also if other nodes
    ///   cannot connect to the address, or if the node does not listen at all.
    /// - [`SystemError::BadAddress`] if a contact can never answer, because no transport serves its scheme or because
    ///   it is `0.0.0.0`.
    /// - [`SystemError::BadAddress`] if an advertised address is `0.0.0.0`, or has the scheme of no listener.
    /// - [`SystemError::BadAddress`] without an address if the node cannot host a type of entities, for example because
    ///   a stored field has been renamed, or because another host has another store.
    /// - [`SystemError::BadLimits`] if the limits contradict each other, or if the cluster's name or labels have an
    ///   invalid length.
    /// - [`SystemError::Unauthorized`] if the node's name is not in the certificates that it shows, or if it joins a cluster
    ///   without [`trust`](Self::trust).
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub async fn start(self) -> Result<Node, SystemError> {
        self.starting().await
    }

    /// Returns the future of `start`. It is boxed, so that the programs that await it do not compile it again.
    fn starting(mut self) -> BoxFuture<'static, Result<Node, SystemError>> {
        let sources = mem::take(&mut self.sources);
        Box::pin(async move {
            let inner = self.begin().await.map_err(|error| with_source(error, &sources))?;
            inner.start_sentinel();
            Ok(Node::guarded(inner))
        })
    }

    /// Checks the options, opens the listeners, and starts the node with its extensions.
    pub(super) async fn begin(mut self) -> Result<Arc<Inner>, SystemError> {
        self.node.limits.validate().map_err(|error| bad_limits(&error))?;
        self.node.limits = self.node.limits.effective();
        if self.has_unbounded_mailboxes {
            self.node.limits.mailbox_length_max = u32::MAX;
        }
        let transports = Transports::new(mem::take(&mut self.transports));
        if let Some(name) = &self.node.connector.cluster_name
            && !CLUSTER_NAME_LENGTHS.contains(&name.len())
        {
            let length = name.len();
            let most = CLUSTER_NAME_LENGTHS.end();
            let why = format!("the cluster's name has {length} bytes, but must have 1 to {most}");
            return Err(SystemError::BadLimits { why: why.into() });
        }
        let listen = mem::take(&mut self.listen).into_iter().collect::<Result<Vec<_>, _>>()?;
        let advertise = mem::take(&mut self.advertise).into_iter().collect::<Result<Vec<_>, _>>()?;
        let advertised = Advertised::new(advertise, &listen)?;
        let (name, proven) = transports.name_in_certificates(mem::take(&mut self.node.name), advertised.addresses())?;
        self.node.name = name;
        let has_ordinary_listener = listen.len() > self.guest_listeners;
        let has_trust = self.node.connector.trust.is_set();
        let joined = mem::take(&mut self.joining).prepare(has_ordinary_listener, has_trust, &transports)?;
        let (own_runtime, listeners) = cfg_select! {
            target_family = "wasm" => match listen.first() {
                None => (None, <[Box<dyn actor_transport::Listener>; 0]>::default()),
                Some(at) => {
                    return Err(SystemError::BadAddress {
                        address: at.shown().into(),
                        why: "a web page cannot listen".into(),
                    });
                }
            },
            _ => self.bind(&listen, &advertised, &transports, joined.as_ref()).await?,
        };
        let is_for_guests = |place| place < self.guest_listeners;
        let id = match self.id {
            Some(id) => id,
            None => mint_id(&proven)?,
        };
        let bound: Vec<_> = listeners.iter().map(|listener| listener.address()).collect();
        let announced = advertised.announced(&bound)?;
        // The listeners for guests come first, and so do their addresses.
        let guest_addresses = announced.partition_point(|(place, _)| is_for_guests(*place));
        let addresses: Vec<_> = announced.iter().map(|(_, address)| address.clone()).collect();
        let mut shown_to_trusted = Vec::new();
        if has_trust {
            for (place, address) in &announced[guest_addresses..] {
                let is_advertised = advertised.replaces(&bound[*place], &bound);
                shown_to_trusted.push(if is_advertised { address.clone() } else { address.without_secrets() });
            }
        }
        if joined.is_some() && addresses.len() == guest_addresses {
            let why =
                "the advertised address stands for the listener for guests; `advertise` one for the members after it";
            return Err(SystemError::BadAddress { address: "".into(), why: why.into() });
        }
        transports.warn_of_uncertified_hosts(&addresses);
        let mut node = self.node;
        let mut runtimes = Runtimes::new(own_runtime);
        runtimes.wrap_task = self.wrap_task;
        runtimes.timers = self.timers;
        node.settings = within_limits(node.settings.on_one_runtime(), &node.limits);
        let membership = joined.as_ref().map(|joined| joined.membership.clone());
        let cluster = ClusterState::new(id, node.name.clone(), shown_to_trusted.clone(), joined);
        node.connector.shown_to_trusted = shown_to_trusted;
        node.connector.guest_addresses = guest_addresses;
        node.connector.transports = transports;
        node.connector.service_names = Some(cluster.service_names());
        let inner = Inner::new(id, addresses, node, runtimes, extensions(cluster));
        crate::node::watchdog::watch(&inner);
        #[cfg(feature = "entities")]
        self.entity_types.start(&inner).await?;
        if !IN_PAGE {
            ClusterState::of(&inner).start(&inner, membership);
        }
        for (place, listener) in listeners.into_iter().enumerate() {
            let standing = if is_for_guests(place) { Standing::Guest } else { Standing::ByRule };
            // A guest learns of its own listener, and the listeners that are only for guests count as one.
            let is_shown = |other| other == place || (is_for_guests(place) && is_for_guests(other));
            let shown = announced.iter().filter(|(other, _)| is_shown(*other));
            accept::listen(&inner, listener, standing, shown.map(|(_, address)| address.without_secrets()).collect());
        }
        #[cfg(feature = "entities")]
        Box::pin(crate::extensions::entities::same_store::clearance::check_stores(&inner)).await?;
        Ok(inner)
    }
}

/// Converts an error about the limits. One about `call_deadline` also names `call_timeout`, which the user may have
/// called.
fn bad_limits(error: &LimitsError) -> SystemError {
    let is_of_timeout = matches!(
        error,
        LimitsError::Zero { limit: "call_deadline" } | LimitsError::Order { less: "call_deadline", .. }
    );
    let origin = if is_of_timeout { " (`call_timeout` sets `call_deadline`)" } else { "" };
    SystemError::BadLimits { why: format!("{error}{origin}").into() }
}

/// Returns the extensions of a node. Their hooks are called in this order.
fn extensions(cluster: ClusterState) -> Extensions {
    if IN_PAGE {
        // A page has to be small. It serves only its actors, and finds only services.
        let services = Arc::new(Services::default());
        let passive: Vec<Arc<dyn Any + Send + Sync>> = vec![
            Arc::new(cluster),
            Arc::new(ForeignActors::default()),
            Arc::new(Spawning::default()),
            Arc::new(Inspection::new()),
        ];
        let all: Vec<Arc<dyn Extension>> =
            vec![Arc::new(SharedActors), services.clone(), Arc::new(Readiness::default())];
        return Extensions::new(all, passive, vec![services]);
    }
    #[cfg(feature = "entities")]
    let entities = Arc::new(crate::extensions::entities::table::Entities::default());
    let foreign = Arc::new(ForeignActors::default());
    let services = Arc::new(Services::default());
    let routes: Vec<Arc<dyn Route>> = vec![
        #[cfg(feature = "entities")]
        entities.clone(),
        foreign.clone(),
        services.clone(),
    ];
    let all: Vec<Arc<dyn Extension>> = vec![
        Arc::new(SharedActors),
        Arc::new(cluster),
        #[cfg(feature = "entities")]
        entities,
        #[cfg(feature = "entities")]
        Arc::new(crate::extensions::entities::live::feed::Feeds::default()),
        #[cfg(feature = "entities")]
        Arc::new(crate::extensions::entities::live::shared::Queries::default()),
        foreign,
        services,
        Arc::new(Spawning::default()),
        Arc::new(Tunnels::default()),
        Arc::new(Inspection::new()),
        Arc::new(Readiness::default()),
    ];
    Extensions::new(all, Vec::new(), routes)
}

/// Copies the limits that apply to local actors into their settings.
fn within_limits(mut settings: Settings, limits: &Limits) -> Settings {
    settings.call_timeout = limits.call_deadline;
    settings.call_timeout_max = limits.call_deadline_max;
    settings.chain_length_max = limits.call_chain_length_max;
    settings.mailbox_length_max = limits.mailbox_length_max;
    settings.queue_time_max = limits.queue_time_max;
    settings.links_max = limits.links_per_actor_max;
    settings.hook_time_max = limits.hook_time_max;
    settings
}

/// Adds the environment variable that an address comes from to an error about that address.
fn with_source(mut error: SystemError, sources: &[(Address, String)]) -> SystemError {
    if let SystemError::BadAddress { address, why } = &mut error
        && let Some((_, variable)) = sources.iter().find(|(source, _)| source.shown().as_str() == &**address)
    {
        *why = format!("{why} (the address is from {variable})").into();
    }
    error
}
