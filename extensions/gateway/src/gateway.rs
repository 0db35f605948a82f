//! The gateway that users build and start.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use actor_core::{ActorRef, ActorSystem, AnyRef, MethodInfo, MethodList};
use actor_node::{__private::has_hooks, Node};
use tokio::{
    net::{TcpListener, ToSocketAddrs},
    sync::watch,
    task::JoinHandle,
};

use crate::{
    Client, ErrorStatus, GrpcContract,
    catalog::failure::REFUSALS,
    error::GatewayError,
    http::{
        self,
        admission::{Admission, Denied},
        hook::{HookThreads, hook},
        typescript,
    },
    server::{self, lease::Leases, service::GatewayService, settings::Settings, shared::Shared, tls::Tls},
};

/// Stands for an address that is not known.
const ANYWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// A server through which programs in other languages call the actors of a node: with gRPC, and with HTTP and JSON.
///
/// Clients reach only the actors that you list, with [`expose`](Self::expose) or one of its variants. That also holds on a
/// loopback address, because a proxy can make it public. Actors that are spawned with `SpawnOptions::local_only` are never
/// exposed.
///
/// An actor that is registered as `greeter` is the gRPC service `greeter.Greeter`, and its method `say_hello` is
/// `greeter.Greeter/SayHello`, or `POST /greeter/say_hello`. Clients learn the messages by server reflection.
///
/// # JSON
/// A request fails with 400 if a field occurs twice. It also fails if a parameter is missing from the body, but was
/// sent in another spelling (`dryRun` for `dry_run`) or in the URL's query. Inside tagged and untagged enums and
/// flattened structs, bytes are an array of numbers. In a tagged enum or a flattened struct, `Bytes` are also read from
/// base64.
///
/// If the actor is on another node, that node usually converts between JSON and its types. It does not need the feature
/// `gateway` for that. In some cases the gateway converts the values itself, and then refuses the same values as any
/// call does. This happens for gRPC, for a call with an `Idempotency-Key`, for a method that takes a stream or a
/// `Cursor`, and if the actor's node has another version of the method.
///
/// In `/openapi.json`, a field that serde only serializes is marked `readOnly`, and one that it only deserializes is
/// marked `writeOnly`. A tagged enum is a `oneOf` with one object for each variant. The gateway learns its structure by
/// trying made-up values, and allows any value where that fails. In a struct with `flatten`, a field with
/// `skip_serializing_if` is missing from the description.
///
#[cfg_attr(not(doctest), doc = include_str!("example.md"))]
#[derive(Clone)]
pub struct Gateway {
    node: Node,
    settings: Settings,
    /// A certificate chain and its key.
    #[cfg(feature = "tls")]
    certificate: Option<(Vec<u8>, Vec<u8>)>,
}

impl Gateway {
    /// Creates a gateway to the actors of `node`. It does not keep the node open, and ends with it.
    #[must_use]
    pub fn new(node: &Node) -> Self {
        let settings = Settings {
            body_max: 4 * 1024 * 1024,
            requests_max: 1000,
            readmit_interval: Duration::from_mins(1),
            socket_rate_max: 1000,
            socket_life_max: Duration::from_mins(15),
            ..Settings::default()
        };
        Self {
            node: node.unguarded(),
            settings,
            #[cfg(feature = "tls")]
            certificate: None,
        }
    }

    /// Exposes the actor that is [registered](Node::register) under this name, now or later. Call it once for each name.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("access.md"))]
    #[must_use]
    pub fn expose(mut self, name: impl Into<String>) -> Self {
        self.settings.exposed.insert(name.into());
        self
    }

    /// Exposes an actor under this name by a reference to it. The actor may live on any node.
    ///
    /// The calls of all clients carry the reference's [credential](ActorRef::with_credential).
    ///
    /// An entity also needs [`expose_methods`](Self::expose_methods).
    #[must_use]
    pub fn expose_actor<A: MethodList<System = Node> + ?Sized>(
        self,
        name: impl Into<String>,
        actor: &ActorRef<A>,
    ) -> Self {
        // The reference must not keep the gateway's node open.
        let actor = if actor.is_local() { actor.clone() } else { ActorRef::with_system(actor, &self.node) };
        self.expose_found(name, move || Some(actor.clone()))
    }

    /// Exposes whichever actor `find` returns under this name. It is asked for each call, and has to be quick.
    ///
    /// With `move || registry.find("printer")`, callers reach the actor that has a name in the cluster, wherever it runs. The
    /// `Registry` keeps the node open until the gateway is stopped or [`Node::shutdown`] is called.
    ///
    /// If `find` returns an entity, clients reach it only with [`expose_methods`](Self::expose_methods).
    #[must_use]
    pub fn expose_found<A: MethodList<System = Node> + ?Sized>(
        mut self,
        name: impl Into<String>,
        find: impl Fn() -> Option<ActorRef<A>> + Send + Sync + 'static,
    ) -> Self {
        let name = name.into();
        self.settings.entities.remove(&name);
        self.settings.references.insert(name, Arc::new(move || find().map(AnyRef::new)));
        self
    }

    /// Exposes all entities of type `A` under this name, each by its key. Needs the feature `entities`.
    ///
    /// With the name `rooms`, a method is `POST /rooms/{key}/{method}`. One with `&self` also takes `GET`, and is live with
    /// `Accept: text/event-stream`. In gRPC, each request has the field `key`.
    ///
    /// The gateway does not start without [`expose_methods`](Self::expose_methods) for this name, and [`admit`](Self::admit).
    ///
    /// A request with the header `Idempotency-Key` takes effect once. Unless the hook or an interceptor names a user, the key
    /// has to be a UUID of version 4 or 7, and any other fails with 400. A new key fails with 503 if its user has reached
    /// the limit on keys. A repetition fails with 500 and the outcome `executed` if the entity had no room to keep the
    /// result.
    #[cfg(feature = "entities")]
    #[must_use]
    pub fn expose_entities<A>(self, name: impl Into<String>) -> Self
    where
        A: actor_core::DistributedActor<System = Node> + MethodList,
    {
        let name = name.into();
        let node = self.node.clone();
        // All entities of a type have the same methods, so the one with the empty key describes them.
        let any = node.entity::<A>("");
        let mut gateway = self.expose_found(name.clone(), move || Some(any.clone()));
        let entities = crate::catalog::entities::Entities {
            by_key: Arc::new(move |key| AnyRef::new(node.entity::<A>(key))),
            by_id: |node, id| AnyRef::new(ActorRef::<A>::remote(node, id)),
        };
        gateway.settings.entities.insert(name, entities);
        gateway
    }

    /// Exposes only these methods of the actor or the entities that are exposed under `name`. Several lists for one name
    /// add up.
    ///
    /// Entities need a list, because some of their methods are meant only for the posts of other entities. Any other actor
    /// exposes all of its methods without one.
    ///
    /// The other methods look to clients as if they did not exist, in all protocols and descriptions.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::{Gateway, Node};
    ///
    /// fn gateway(node: &Node) -> Gateway {
    ///     Gateway::new(node).expose("shop").expose_methods("shop", ["list", "order"])
    /// }
    /// ```
    #[must_use]
    pub fn expose_methods(mut self, name: impl Into<String>, methods: impl IntoIterator<Item: Into<String>>) -> Self {
        self.settings.access.methods.entry(name.into()).or_default().extend(methods.into_iter().map(Into::into));
        self
    }

    /// Sets the hook that admits each call, and says who makes it.
    ///
    /// The hook runs after [`bearer_token`](Self::bearer_token) and [`authorize`](Self::authorize), and before the actor is
    /// loaded. If it panics, or takes longer than a call may, the request is refused. It is not asked for descriptions
    /// such as `/client.ts`. It runs on threads of its own, and should not block them. It is
    /// [asked again](Self::readmit_every) about streams that stay open.
    ///
    /// With a hook, no [header](Self::pass_header) sets the metadata `user`, and web pages of the gateway's own origin may
    /// call. Pages of the [allowed sites](Self::allow_origin) may send cookies.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::{Gateway, Node, gateway::{Admission, Denied}};
    ///
    /// # async fn user_of(_token: &str) -> Option<String> { None }
    /// fn gateway(node: &Node) -> Gateway {
    ///     Gateway::new(node).admit(async |request: &mut Admission| {
    ///         let token = request.token().ok_or(Denied::Unauthenticated)?;
    ///         let user = user_of(token).await.ok_or(Denied::Unauthenticated)?;
    ///         request.set_metadata("user", user); // methods read `ctx.user()`
    ///         Ok(())
    ///     })
    /// }
    /// ```
    #[doc(alias("authentication", "authorization"))]
    #[must_use]
    pub fn admit(mut self, admit: impl AsyncFn(&mut Admission) -> Result<(), Denied> + Send + Sync + 'static) -> Self {
        self.settings.hook = Some(hook(admit));
        self.settings.access.has_hook = true;
        self
    }

    /// Sets the time after which the [hook](Self::admit) is asked again about each open stream, with the same request. The
    /// default is one minute, and the least is a millisecond. With `Duration::MAX`, it is not asked again.
    ///
    /// The stream goes on undisturbed if the hook admits it with the same metadata. It ends with the hook's status if the
    /// hook refuses, and with 401 if the metadata has changed. If the hook cannot decide (503), the stream ends the second
    /// time in a row. An [expiry](Admission::expire_at) can only move closer.
    #[must_use]
    pub fn readmit_every(mut self, interval: Duration) -> Self {
        self.settings.readmit_interval = interval.max(Duration::from_millis(1));
        self
    }

    /// Serves an existing gRPC service with the actor that is registered or exposed under this name. An actor may serve
    /// several.
    ///
    /// This exposes only the methods of that service, and only in gRPC. For HTTP and JSON, also [`expose`](Self::expose) the
    /// name. The actor has no generated gRPC service in either case.
    #[must_use]
    pub fn contract(mut self, name: impl Into<String>, contract: GrpcContract) -> Self {
        self.settings.contracts.push((name.into(), contract));
        self
    }

    /// Encrypts connections with TLS 1.3 or 1.2. `chain` and `key` are a certificate chain and its private key, in PEM.
    /// [`GatewayHandle::renew_certificate`] replaces them.
    ///
    /// Needs the feature `tls`.
    #[cfg(feature = "tls")]
    #[must_use]
    pub fn tls(mut self, chain: impl Into<Vec<u8>>, key: impl Into<Vec<u8>>) -> Self {
        self.certificate = Some((chain.into(), key.into()));
        self
    }

    /// Serves only clients that send this token, as `Authorization: Bearer <token>`. If you add several, any of them will do.
    ///
    /// White space and a byte order mark around the token are ignored, so it can come straight from a file. Quotes are a
    /// part of it, and cause a warning.
    ///
    /// A token that travels without encryption can be read on its way.
    #[must_use]
    pub fn bearer_token(mut self, token: impl Into<String>) -> Self {
        self.settings.access.add_token(&token.into());
        self
    }

    /// Names the header in which clients send their token, such as `api-key`. A request without it may still send
    /// `Authorization: Bearer <token>`.
    ///
    /// The token is the call's credential for interceptors, and counts for [`bearer_token`](Self::bearer_token) and
    /// [`admit`](Self::admit). Unlike the value of a [passed header](Self::pass_header), it reaches neither the method nor its calls.
    #[doc(alias = "api_key")]
    #[must_use]
    pub fn credential_header(mut self, name: &str) -> Self {
        self.settings.access.credential_header = Some(name.to_ascii_lowercase().into());
        self
    }

    /// Sets a function that decides which methods a client may call. It receives the client, the name under which the actor
    /// is registered, and the method.
    ///
    /// Methods that a client may not call look to it as if they did not exist. If the function panics, the call
    /// fails with 500 or `INTERNAL`, and does not run.
    ///
    /// ```
    /// # use actor_gateway::Gateway;
    /// fn without_resets(gateway: Gateway) -> Gateway {
    ///     gateway.authorize(|_client, name, method| (name, method.method()) != ("counter", "reset"))
    /// }
    /// ```
    #[must_use]
    pub fn authorize(mut self, may_call: impl Fn(&Client, &str, &MethodInfo) -> bool + Send + Sync + 'static) -> Self {
        self.settings.access.authorize = Some(Arc::new(may_call));
        self
    }

    /// Passes a header of the requests on, such as `x-tenant`. Methods read it with `ctx.metadata("x-tenant")`, and so do all
    /// that they call. Other headers do not reach methods.
    ///
    /// A request is refused if the value is not printable ASCII. Several values are joined with commas.
    ///
    /// Without the hook [`admit`](Self::admit), the header `user` names the user of a call, whom interceptors then take as logged in.
    /// Pass it only behind a proxy that sets it.
    #[must_use]
    pub fn pass_header(mut self, name: &str) -> Self {
        self.settings.passed.push(name.to_ascii_lowercase().into());
        self
    }

    /// Lets web pages of a site call, such as `https://app.example.com`. By default, no web page may.
    ///
    /// `*` stands for all sites. Any page that a user opens can then call what the user's machine reaches. The
    /// cookies of such a page are removed, so it cannot act as the user.
    #[doc(alias = "cors")]
    #[must_use]
    pub fn allow_origin(mut self, origin: impl Into<String>) -> Self {
        self.settings.access.origins.push(origin.into().into());
        self
    }

    /// Chooses the status for the errors of type `E` that methods return, with its message and headers. Call it once for each type.
    ///
    /// Without this, the status follows from the error's [code](actor_core::Coded). The same holds if `choose` returns `None` or
    /// panics. It runs on the gateway's node, wherever the actor lives, and changes neither the log nor the metrics.
    ///
    /// It also applies to a `CallError<E>` that a method passes on.
    ///
    /// With [`SystemError`](actor_core::SystemError) as the type, it also applies to errors that end returned streams.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::{Gateway, Node, gateway::ErrorStatus};
    ///
    /// enum ShopError {
    ///     NoSuchItem,
    ///     Busy { seconds: u32 },
    /// }
    ///
    /// fn gateway(node: &Node) -> Gateway {
    ///     Gateway::new(node).error_status(|error: &ShopError| match error {
    ///         ShopError::NoSuchItem => ErrorStatus::NOT_FOUND,
    ///         ShopError::Busy { seconds } => ErrorStatus::RESOURCE_EXHAUSTED.header("retry-after", seconds),
    ///     })
    /// }
    /// ```
    #[must_use]
    pub fn error_status<E: 'static, S: Into<Option<ErrorStatus>>>(
        mut self,
        choose: impl Fn(&E) -> S + Send + Sync + 'static,
    ) -> Self {
        self.settings.statuses.add(move |error| choose(error).into());
        self
    }

    /// Writes integers of 64 and 128 bits as JSON strings. JavaScript rounds numbers above 2^53.
    ///
    /// Requests may have both forms, with or without this setting.
    #[must_use]
    pub fn long_integers_as_text(mut self) -> Self {
        self.settings.style.has_long_integers_as_text = true;
        self
    }

    /// Sets the maximum length of a request, in bytes. For a stream, it applies to each item. The default is 4 MiB.
    #[must_use]
    pub fn body_max(mut self, bytes: usize) -> Self {
        self.settings.body_max = bytes;
        self
    }

    /// Sets the maximum number of requests that are served at the same time. Further ones are refused. The default is
    /// 1,000. Open streams do not count: see [`streams_max`](Self::streams_max).
    #[must_use]
    pub fn requests_max(mut self, requests: usize) -> Self {
        self.settings.requests_max = requests.min(tokio::sync::Semaphore::MAX_PERMITS);
        self
    }

    /// Sets the maximum number of requests of one user, which is the metadata `user`, that are served at the same time.
    /// Further ones are refused with 503. The default is half of [`requests_max`](Self::requests_max).
    #[must_use]
    pub fn requests_per_user_max(mut self, requests: usize) -> Self {
        self.settings.requests_per_user_max = Some(requests);
        self
    }

    /// Sets the maximum number of streams that are open at the same time. Further ones are refused. The default is 10,000,
    /// or [`requests_max`](Self::requests_max) if that is more.
    #[must_use]
    pub fn streams_max(mut self, streams: usize) -> Self {
        self.settings.streams_max = Some(streams.min(tokio::sync::Semaphore::MAX_PERMITS));
        self
    }

    /// Sets the maximum number of open streams of one user, which is the metadata `user`. Further ones are refused with 429.
    /// The default is half of [`streams_max`](Self::streams_max), but at most 2,000.
    #[must_use]
    pub fn streams_per_user_max(mut self, streams: usize) -> Self {
        self.settings.streams_per_user_max = Some(streams);
        self
    }

    /// Sets how many messages are read from one WebSocket in a second. Further ones wait. The default is 1,000, and the
    /// least is 1.
    #[must_use]
    pub fn socket_rate_max(mut self, messages: u32) -> Self {
        self.settings.socket_rate_max = messages.max(1);
        self
    }

    /// Sets the time after which a WebSocket takes no further requests. That limits for how long it can use the cookies of
    /// its handshake. The default is 15 minutes, and the least is a second.
    ///
    /// The generated client moves to a new socket, and lets its calls and other streams finish on the old one. A socket of
    /// the subprotocol `gateway.v1` is closed once its calls have finished, which cuts its streams off.
    #[must_use]
    pub fn socket_life_max(mut self, time: Duration) -> Self {
        self.settings.socket_life_max = time.max(Duration::from_secs(1));
        self
    }

    /// Lets the messages of a WebSocket have a header such as `x-tenant`. A generated client that has other `headers`
    /// falls back to requests.
    ///
    /// No proxy sees the headers of a message, so do not name one that a proxy sets or removes.
    #[must_use]
    pub fn socket_header(mut self, name: &str) -> Self {
        self.settings.socket_headers.push(name.to_ascii_lowercase().into());
        self
    }

    /// Offers no WebSocket at `/socket`, so generated clients fall back to requests.
    ///
    /// Use this if a proxy or middleware has to see the path of each call. Of a socket, it sees only the handshake.
    #[must_use]
    pub fn without_socket(mut self) -> Self {
        self.settings.has_no_socket = true;
        self
    }

    /// Starts to listen, and returns. The gateway then serves in the background, until the node is closed or
    /// [`GatewayHandle::stop`] is called. Dropping the handle does not stop it.
    ///
    /// # Errors
    /// - [`GatewayError::Listen`] if the address cannot be used.
    /// - [`GatewayError::Certificate`] if the certificate or its key cannot be used.
    /// - [`GatewayError::Contract`] if an actor does not fit its [contract](Self::contract), or the descriptor that is
    ///   generated for it is invalid.
    /// - [`GatewayError::EmptyToken`] if a bearer token is empty, or all of them are only white space.
    /// - [`GatewayError::Origin`] if an [allowed origin](Self::allow_origin) is not a site.
    /// - [`GatewayError::NothingExposed`] if no name is [exposed](Self::expose), or has a contract.
    /// - [`GatewayError::Unguarded`] if the node has the hook `admit` or `authorize`, and the gateway has none of
    ///   [`admit`](Self::admit), [`bearer_token`](Self::bearer_token) and [`authorize`](Self::authorize).
    /// - [`GatewayError::NoAdmission`] if entities are exposed by key without [`admit`](Self::admit).
    /// - [`GatewayError::NoMethods`] if an entity is exposed without [`expose_methods`](Self::expose_methods).
    /// - [`GatewayError::UnknownMethod`] if a [listed method](Self::expose_methods) does not exist.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub async fn serve(self, address: impl ToSocketAddrs) -> Result<GatewayHandle, GatewayError> {
        let tls = cfg_select! {
            feature = "tls" => match &self.certificate {
                Some((chain, key)) => {
                    let acceptor = crate::server::tls::Acceptor::new(chain, key);
                    Tls::On(acceptor.map_err(|why| GatewayError::Certificate { why })?)
                }
                None => Tls::Off,
            },
            _ => Tls::Off,
        };
        let listener = TcpListener::bind(address).await.map_err(GatewayError::Listen)?;
        let address = listener.local_addr().map_err(GatewayError::Listen)?;
        let shared = self.start()?;
        let (stop, stopping) = watch::channel(false);
        let leases = shared.leases.clone();
        let task = tokio::spawn(server::serve(listener, tls.clone(), shared, stopping));
        Ok(GatewayHandle { address, stop, task, leases, tls })
    }

    /// Returns the gateway as a tower service, for a server that also has other routes.
    ///
    /// That server handles connections and TLS. Its own web pages may call. Clients have their addresses if axum adds
    /// `ConnectInfo<SocketAddr>`. Most gRPC clients take no prefix, so mount it as the fallback for them.
    ///
    /// If the process is short of open files, the gateway closes each connection of HTTP/1.1 after its answer, and refuses
    /// new sockets and subscriptions on it with 503. When hardly any file is left, it refuses calls there, too. Only the
    /// server can limit connections that send the gateway no request, and those of HTTP/2.
    ///
    /// # Errors
    /// Those of [`serve`](Self::serve).
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::{Gateway, Node, gateway::GatewayError};
    ///
    /// fn routes(node: &Node) -> Result<axum::Router, GatewayError> {
    ///     Ok(axum::Router::new().nest_service("/api", Gateway::new(node).expose("shop").into_service()?))
    /// }
    /// ```
    pub fn into_service(mut self) -> Result<GatewayService, GatewayError> {
        self.settings.access.is_mounted = true;
        self.start().map(GatewayService::new)
    }

    /// Returns a client for all exposed methods: one TypeScript file without dependencies, as `GET /client.ts` does.
    #[doc = include_str!("client.md")]
    #[must_use]
    pub fn typescript(&self) -> String {
        if self.settings.exposed.is_empty() && self.settings.references.is_empty() {
            tracing::warn!("the TypeScript client has no methods: call `expose` with the name of each actor");
        }
        let mut settings = self.settings.clone();
        settings.access.authorize = None;
        let shared = Shared::new(self.node.clone(), settings, None);
        typescript::client(&http::list(&shared, &Client::new(self.node.id(), ANYWHERE)))
    }

    /// Checks the settings, and builds the state that its connections share.
    fn start(self) -> Result<Arc<Shared>, GatewayError> {
        let Self { node, settings, .. } = self;
        if settings.access.has_empty_token() {
            return Err(GatewayError::EmptyToken);
        }
        check_credential_header(&settings)?;
        if let Some(origin) = settings.access.bad_site() {
            return Err(GatewayError::Origin { origin: origin.into() });
        }
        if settings.exposed.is_empty() && settings.references.is_empty() && settings.contracts.is_empty() {
            return Err(GatewayError::NothingExposed);
        }
        if settings.hook.is_none()
            && let Some(name) = settings.entities.keys().next()
        {
            return Err(GatewayError::NoAdmission { name: name.clone() });
        }
        if has_hooks(&node) && !settings.access.is_guarded() {
            return Err(GatewayError::Unguarded);
        }
        let hook = settings.hook.as_ref().map(HookThreads::start).transpose().map_err(GatewayError::Listen)?;
        let shared = Shared::new(node, settings, hook);
        check_listed_methods(&shared)?;
        if let Some(name) = shared.catalog.entity_without_list() {
            return Err(GatewayError::NoMethods { name });
        }
        shared.catalog.check().map_err(|(service, why)| GatewayError::Contract { service, why })?;
        shared.counters.note_start(&REFUSALS);
        Ok(shared)
    }
}

fn check_credential_header(settings: &Settings) -> Result<(), GatewayError> {
    let Some(name) = &settings.access.credential_header else { return Ok(()) };
    let refusal = |why: &str| Err(GatewayError::CredentialHeader { name: name.to_string(), why: why.into() });
    if axum::http::HeaderName::try_from(&**name).is_err() {
        return refusal("it is not the name of a header");
    }
    if settings.passed.contains(name) {
        return refusal("`pass_header` names it, too, so nested calls would pass the credential on");
    }
    Ok(())
}

/// Finds spelling mistakes in the lists of methods. One in a name would leave all methods of the actor exposed.
fn check_listed_methods(shared: &Shared) -> Result<(), GatewayError> {
    let settings = &shared.settings;
    for (name, listed) in &settings.access.methods {
        let is_exposed = settings.exposes(name) || settings.has_contract(name);
        // An actor may be registered later.
        let known = shared.catalog.grpc_actor(name).map(|actor| actor.methods());
        let exists =
            |method: &str| known.as_ref().is_none_or(|all| all.iter().any(|(info, _)| info.method() == method));
        if let Some(method) = listed.iter().find(|method| !is_exposed || !exists(method)) {
            return Err(GatewayError::UnknownMethod { name: name.clone(), method: method.clone() });
        }
    }
    Ok(())
}

impl fmt::Debug for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Without the tokens and the key.
        f.debug_struct("Gateway")
            .field("node", &self.node)
            .field("exposed", &self.settings.exposed)
            .finish_non_exhaustive()
    }
}

/// A gateway that serves. Dropping the handle does not stop it.
pub struct GatewayHandle {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
    leases: Arc<Leases>,
    #[cfg_attr(not(feature = "tls"), allow(dead_code, reason = "there is no certificate to renew"))]
    tls: Tls,
}

impl GatewayHandle {
    /// Returns the address that the gateway listens on.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Ends the open streams of a user at this gateway, and returns their number. Call it after the user has lost a
    /// right. At a logout, [`Node::dismiss_user`] does this for all gateways of its node.
    ///
    /// `user` is the metadata of that name. A stream whose login is still in flight ends, too, but is not counted.
    ///
    /// The streams take no further item from their actors, and fail with 401. Generated clients then subscribe again, so the
    /// [hook](Gateway::admit) decides about each anew. Other gateways notice when they
    /// [ask their hooks again](Gateway::readmit_every).
    ///
    /// The user's WebSockets take no further requests, and are closed once their calls have finished. Only a socket without
    /// cookies that carries the tokens of several users stays open. At other gateways, a socket keeps its cookies until the
    /// [end of its life](Gateway::socket_life_max), so call this on each gateway.
    pub fn end_streams(&self, user: &str) -> usize {
        self.leases.end(user)
    }

    /// Replaces the certificate of [`Gateway::tls`]. New connections get the new one, and open ones go on.
    ///
    /// Needs the feature `tls`.
    ///
    /// # Errors
    /// [`GatewayError::Certificate`] if the certificate or its key cannot be used, or the gateway was started without TLS.
    /// The former certificate then stays in use.
    #[cfg(feature = "tls")]
    pub fn renew_certificate(&self, chain: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Result<(), GatewayError> {
        let renewed = match &self.tls {
            Tls::On(acceptor) => acceptor.renew(chain.as_ref(), key.as_ref()),
            Tls::Off => Err("the gateway was started without `tls`".into()),
        };
        renewed.map_err(|why| GatewayError::Certificate { why })
    }

    /// Stops listening, and waits for the requests in flight, for at most 10 s.
    ///
    /// Open streams end at once: with the event `error`, or with the status `UNAVAILABLE`.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        // It fails if the runtime is shutting down, and then the gateway has stopped, too.
        let _ = self.task.await;
    }
}

impl fmt::Debug for GatewayHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GatewayHandle").field("address", &self.address).finish_non_exhaustive()
    }
}
