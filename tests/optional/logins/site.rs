//! Servers that log their clients in, and record as whom each request has run.

use std::{
    future::ready,
    io,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_wire::split_mix;
use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, CallError, Context, Dial, MemoryStore, Node, NodeBuilder, NodeId, Streaming, SystemError,
    distributed_actor,
    entities::Entities,
    transport::{Connection, Listener, PeerConnection, Transport, TransportError},
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{DuplexStream, copy_bidirectional, duplex},
    task::JoinHandle,
    time::sleep,
};

pub(super) const MS: Duration = Duration::from_millis(1);

/// The URLs that log in with the cookie.
pub(super) const URLS: [&str; 2] = ["site://0:80/", "site://1:80/"];

/// The place of a load balancer, which leads to the two servers in turn.
pub(super) const BALANCER: usize = 2;

/// Who has made a request, and as whom it has run.
type Run = (String, String);

#[derive(Default)]
pub(super) struct Desk {
    runs: Arc<Mutex<Vec<Run>>>,
    screens: Vec<ActorRef<Screen>>,
}

#[distributed_actor]
impl Desk {
    #[distributed(idempotent)]
    pub(super) async fn work(&self, #[ctx] ctx: &Context<Self>, maker: String, ms: u32) -> String {
        let user = ctx.user().unwrap_or_default();
        self.runs.lock().unwrap().push((maker, user.into()));
        sleep(ms * MS).await;
        user.into()
    }

    /// Repeats the user ten times a second.
    #[distributed]
    pub(super) fn ticks(&self, #[ctx] ctx: &Context<Self>, maker: String) -> Streaming<String> {
        let user = ctx.user().unwrap_or_default().to_owned();
        self.runs.lock().unwrap().push((maker, user.clone()));
        Streaming::new(futures::stream::unfold(user, async |user| {
            sleep(100 * MS).await;
            Some((user.clone(), user))
        }))
    }

    #[distributed]
    pub(super) fn plain(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Desk> {
        ctx.system().find("desk").unwrap()
    }

    #[distributed]
    pub(super) fn join(&mut self, screen: ActorRef<Screen>) {
        self.screens.push(screen);
    }

    #[distributed]
    pub(super) fn latest_screen(&self) -> ActorRef<Screen> {
        self.screens.last().unwrap().clone()
    }

    /// Returns the metadata that a screen sees, or `None` if it is not reached.
    #[distributed]
    pub(super) async fn show(&self, screen: ActorRef<Screen>) -> Option<Vec<String>> {
        screen.metadata().metadata("topic", "news").await.ok()
    }

    #[distributed]
    pub(super) async fn show_latest(&self) -> Option<Vec<String>> {
        self.screens.last()?.metadata().await.ok()
    }

    #[distributed]
    pub(super) async fn order_for(&self, #[ctx] ctx: &Context<Self>, key: String) -> Result<String, String> {
        let account: ActorRef<Account> = ctx.system().entity("shared");
        account.work("passed".into(), 0).exactly_once().key(key).await.map_err(|error| error.to_string())
    }
}

pub(super) struct Screen;

#[distributed_actor]
impl Screen {
    #[distributed]
    pub(super) fn metadata(&self, #[ctx] ctx: &Context<Self>) -> Vec<String> {
        ["user", "role", "topic"].into_iter().filter_map(|key| ctx.metadata(key)).map(Into::into).collect()
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Account(u32);

#[distributed_actor]
impl Account {
    #[distributed]
    pub(super) async fn work(&mut self, #[ctx] ctx: &Context<Self>, maker: String, ms: u32) -> String {
        self.0 += 1;
        let user = ctx.user().unwrap_or_default();
        if let Ok(book) = ctx.system().find::<Desk>("book") {
            let _ = book.work(maker, 0).send();
        }
        sleep(ms * MS).await;
        user.into()
    }

    #[distributed]
    pub(super) fn reader(&self, #[ctx] ctx: &Context<Self>) -> String {
        ctx.user().unwrap_or_default().into()
    }

    #[distributed]
    pub(super) fn present(&self, #[ctx] ctx: &Context<Self>) -> Vec<String> {
        ctx.present()
    }
}

/// Two servers. It is also the transport for `site://server:80/user`.
#[derive(Clone, Default)]
pub(super) struct Site {
    state: Arc<Mutex<SiteState>>,
    runs: Arc<Mutex<Vec<Run>>>,
}

#[derive(Default)]
pub(super) struct SiteState {
    /// The user of a dial that names none. `None` has that dial refused.
    pub(super) cookie: Option<&'static str>,
    pub(super) is_offline: [bool; 2],
    pub(super) dials: usize,
    /// The server to which the balancer leads, in place of both in turn.
    pub(super) active: Option<usize>,
    nodes: u64,
    servers: Vec<Node>,
    lines: Vec<(usize, JoinHandle<()>)>,
}

impl Site {
    pub(super) async fn start() -> Self {
        let site = Self::default();
        for _ in 0..2 {
            let server = site.new_server().await;
            site.state().servers.push(server);
        }
        site.state().cookie = Some("anna");
        site
    }

    pub(super) fn state(&self) -> MutexGuard<'_, SiteState> {
        self.state.lock().unwrap()
    }

    pub(super) fn server(&self, place: usize) -> Node {
        self.state().servers[place].clone()
    }

    pub(super) async fn client(&self) -> Node {
        self.builder().transport(self.clone()).start().await.unwrap()
    }

    /// Returns a client whose actors believe the user that a server's calls name.
    pub(super) async fn trusting_client(&self) -> Node {
        self.builder().trust(|_| true).start().await.unwrap()
    }

    /// Returns a `Dial` that logs in as `user`, or with the cookie if that is empty.
    pub(super) fn dial(&self, place: usize, user: &'static str) -> Dial {
        let site = self.clone();
        Dial::with(move || ready(site.open(place, user)))
    }

    /// Connects a client to the first server with the cookie, unless one of them refuses that.
    pub(super) async fn give_connection(&self, client: &Node) -> Option<PeerConnection> {
        let line = self.open(0, "").ok()?;
        client.connect_over(line).await.ok()
    }

    /// Ends the connections of a server without a goodbye.
    pub(super) fn cut(&self, place: usize) {
        for (_, line) in self.state().lines.extract_if(.., |(at, _)| *at == place) {
            line.abort();
        }
    }

    pub(super) fn begin_outage(&self) {
        self.state().is_offline = [true; 2];
        self.cut(0);
        self.cut(1);
    }

    pub(super) fn end_outage(&self) {
        self.state().is_offline = [false; 2];
    }

    pub(super) async fn restart(&self, place: usize) {
        self.cut(place);
        self.server(place).close();
        let server = self.new_server().await;
        self.state().servers[place] = server;
    }

    pub(super) fn add_run(&self, maker: String, user: String) {
        self.runs.lock().unwrap().push((maker, user));
    }

    pub(super) fn take_runs(&self) -> Vec<Run> {
        std::mem::take(&mut self.runs.lock().unwrap())
    }

    /// Nodes get the same ids in each run, because those decide about their pauses and their choices.
    fn builder(&self) -> NodeBuilder {
        let mut state = self.state();
        state.nodes += 1;
        let half = u128::from(split_mix(state.nodes));
        Node::builder().id(NodeId::from_bits(half << 64 | half))
    }

    async fn new_server(&self) -> Node {
        // A credential is the name of its user.
        let builder = self.builder().trust(|_| true).admit(|call| match call.credential() {
            Some(name) => Ok::<_, String>(call.user(name)),
            None => Ok(call),
        });
        let accounts = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["work", "reader", "present"]);
        let server = builder.entities::<Account>("Account", accounts).start().await.unwrap();
        for name in ["desk", "book"] {
            server.register(name, &server.spawn(Desk { runs: self.runs.clone(), ..Desk::default() })).unwrap();
        }
        server
    }

    fn open(&self, place: usize, user: &str) -> io::Result<DuplexStream> {
        let mut state = self.state();
        state.dials += 1;
        let place = if place == BALANCER { state.active.unwrap_or(state.dials % 2) } else { place };
        if state.is_offline[place] {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let user = if user.is_empty() { state.cookie.ok_or(io::ErrorKind::PermissionDenied)? } else { user };
        let (near, mut one) = duplex(4096);
        let (mut other, far) = duplex(4096);
        let line = tokio::spawn(async move {
            // A handshake takes time, so that a change of the cookie can fall into it.
            sleep(5 * MS).await;
            drop(copy_bidirectional(&mut one, &mut other).await);
        });
        state.lines.push((place, line));
        let accept = state.servers[place].accept(far);
        tokio::spawn(match user {
            "trusted" => accept,
            "guest" => accept.as_guest(),
            user => accept.as_guest().user(user),
        });
        Ok(near)
    }
}

#[async_trait]
impl Transport for Site {
    fn scheme(&self) -> &str {
        "site"
    }

    async fn listen(&self, _: &Address) -> Result<Box<dyn Listener>, TransportError> {
        Err(TransportError::Other("the site accepts its connections itself".into()))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let (place, user) = address.rest().split_once(":80/").unwrap();
        Ok(self.open(place.parse().unwrap(), user)?.into())
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

/// Returns the user as whom a call runs.
pub(super) async fn user_at(desk: &ActorRef<Desk>) -> Result<String, CallError> {
    desk.work(String::new(), 0).await
}

pub(super) fn is_unauthorized<T>(result: &Result<T, CallError>) -> bool {
    matches!(result, Err(CallError::System(SystemError::Unauthorized { .. })))
}
