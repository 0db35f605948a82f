//! A host of accounts with one guard, and the node through which clients come in.

use std::{
    collections::HashSet,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use axum::Router;
use distributed_actor::{
    ActorRef, Context, Cursor, Gateway, Log, MemoryStore, Node, NodeBuilder, Pages, Streaming, Terminated,
    distributed_actor,
    entities::Entities,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tokio::{net::TcpListener, sync::watch};

use crate::web::Web;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Account {
    cents: u64,
    history: Log<u64>,
    #[serde(skip)]
    changes: watch::Sender<u64>,
    #[serde(skip)]
    reads: AtomicU64,
}

#[distributed_actor]
impl Account {
    #[distributed]
    pub(super) fn deposit(&mut self) {
        self.cents += 1;
        self.history.push(self.cents);
        self.changes.send_replace(self.cents);
    }

    #[distributed]
    pub(super) fn cents(&self) -> u64 {
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.cents
    }

    /// Returns how often `cents` has run.
    #[distributed]
    pub(super) fn reads(&self) -> u64 {
        self.reads.load(Ordering::Relaxed)
    }

    #[distributed]
    pub(super) fn statement(&self, #[ctx] ctx: &Context<Self>) -> String {
        format!("{} for {} beside {:?}", self.cents, ctx.user().unwrap_or("a stranger"), ctx.present())
    }

    #[distributed]
    pub(super) fn changes(&self) -> Streaming<u64> {
        let mut changes = self.changes.subscribe();
        changes.mark_changed();
        Streaming::new(stream::unfold(changes, async |mut changes| {
            changes.changed().await.ok()?;
            let cents = *changes.borrow();
            Some((cents, changes))
        }))
    }

    #[distributed]
    pub(super) fn history(&self, cursor: Option<Cursor>) -> Streaming<(Cursor, u64)> {
        self.history.follow(cursor.unwrap_or_default())
    }
}

/// The actor whose end is watched.
pub(super) struct Bell;

#[distributed_actor]
impl Bell {}

/// Takes each way to Anna's account for the guests of another node.
pub(super) struct Desk {
    account: ActorRef<Account>,
    bell: ActorRef<Bell>,
    host: distributed_actor::Address,
}

#[distributed_actor]
impl Desk {
    #[distributed]
    pub(super) async fn cents(&self) -> Result<u64, String> {
        self.account.cents().await.map_err(|error| error.to_string())
    }

    #[distributed]
    pub(super) fn deposit(&self) {
        self.account.deposit().send().unwrap();
    }

    #[distributed]
    pub(super) async fn changes(&self) -> Result<Streaming<u64>, String> {
        self.account.changes().await.map_err(|error| error.to_string())
    }

    #[distributed]
    pub(super) async fn subscribe(&self) -> Result<Streaming<u64>, String> {
        let values = self.account.cents().live().await.map_err(|error| error.to_string())?;
        Ok(Streaming::from_results(values))
    }

    #[distributed]
    pub(super) async fn history(&self) -> Result<Streaming<(Cursor, u64)>, String> {
        self.account.history(None).await.map_err(|error| error.to_string())
    }

    #[distributed]
    pub(super) async fn watch(&self, #[ctx] ctx: &Context<Self>) -> Streaming<Terminated> {
        let ended = self.bell.terminated();
        // The answer shows that the watch has arrived.
        ctx.system().lookup::<Bell>(&self.host, "bell").await.unwrap();
        Streaming::new(stream::once(ended).boxed())
    }
}

/// The node at which a client comes in.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Place {
    Host,
    Front,
}

/// What keeps Ben out.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Guard {
    None,
    /// An interceptor of the host compares key and user, and lets calls without a user in.
    Owner,
    /// The host also demands a user.
    LoginAndOwner,
    Admit,
    Authorize,
    /// The node at which he comes in lists neither the method nor the name.
    Lists,
    /// He logs out at the node at which he comes in.
    Logout,
    /// Only the host dismisses him, and the front still accepts him.
    LogoutAtHost,
}

impl Guard {
    pub(super) const ALL: [Self; 8] = [
        Self::None,
        Self::Owner,
        Self::LoginAndOwner,
        Self::Admit,
        Self::Authorize,
        Self::Lists,
        Self::Logout,
        Self::LogoutAtHost,
    ];
}

/// The login of the README. A user's token is the user's name.
#[derive(Clone)]
pub(super) struct Login(Arc<Mutex<HashSet<&'static str>>>);

impl Login {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(["anna", "ben"].into())))
    }
}

impl Interceptor for Login {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        let user = call.credential().and_then(|token| self.0.lock().unwrap().get(token).copied());
        match user {
            Some(user) => call.set_user(user),
            None if call.user().is_some() => {}
            None => return Err(Rejection::unauthorized("log in first")),
        }
        Ok(call.run().await)
    }
}

pub(super) async fn only_owner(mut call: Intercepted) -> Result<Ended, Rejection> {
    if call.key().zip(call.user()).is_some_and(|(key, user)| !key.starts_with(user)) {
        return Err(Rejection::forbidden("not your account"));
    }
    Ok(call.run().await)
}

const METHODS: [&str; 5] = ["deposit", "cents", "statement", "changes", "history"];

pub(super) fn gateway(node: &Node) -> Gateway {
    let gateway = Gateway::new(node).expose_entities::<Account>("accounts").expose_methods("accounts", METHODS);
    gateway.admit(async |_| Ok(()))
}

pub(super) struct Site {
    pub(super) place: Place,
    pub(super) host: Node,
    /// The node at which clients come in.
    pub(super) entry: Node,
    pub(super) web: Web,
    pub(super) pages: SocketAddr,
    pub(super) bell: ActorRef<Bell>,
    /// Counts the messages that either node has refused.
    pub(super) dead_letters: watch::Sender<u64>,
    login: Login,
}

impl Site {
    pub(super) async fn start(place: Place, guard: Guard) -> Self {
        let login = Login::new();
        let dead_letters = watch::Sender::new(0);
        let builder = |name: &str| {
            let counted = dead_letters.clone();
            let builder = Node::builder().name(name).listen("tcp://127.0.0.1:0");
            let builder = builder.trust(|peer| !peer.claimed_name().is_empty());
            builder.on_dead_letter(move |_| counted.send_modify(|count| *count += 1))
        };
        let is_listed = guard != Guard::Lists;
        let methods = if is_listed { &METHODS[..] } else { &["reads"] };

        let mut host = builder("host");
        if place == Place::Host || guard == Guard::LoginAndOwner {
            host = host.intercept(login.clone());
        }
        let accounts = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(methods.iter().copied());
        let host = guarded(host, guard).entities::<Account>("Account", accounts).start().await.unwrap();
        host.entity::<Account>("anna").deposit().await.unwrap();
        let bell = host.spawn(Bell);
        if is_listed || place == Place::Front {
            host.register("bell", &bell).unwrap();
        }

        let mut entry = host.clone();
        if place == Place::Front {
            entry = builder("front").intercept(login.clone()).start().await.unwrap();
            let bell = entry.lookup(host.address(), "bell").await.unwrap();
            entry.connect(host.address()).await.unwrap();
            let desk = entry.spawn(Desk { account: entry.entity("anna"), bell, host: host.address().clone() });
            if is_listed {
                entry.register("desk", &desk).unwrap();
            }
        }

        let gateway = Gateway::new(&entry).expose_entities::<Account>("accounts").admit(async |_| Ok(()));
        let web = Web::of(gateway.expose_methods("accounts", methods.iter().copied())).await;
        let pages = Pages::new(&entry).expose("bell").expose("desk").expose("Account");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let closing = entry.clone();
        let serving = axum::serve(listener, Router::new().nest_service("/actors", pages));
        tokio::spawn(serving.with_graceful_shutdown(async move { closing.closed().await }).into_future());
        Self { place, host, entry, web, pages: address, bell, dead_letters, login }
    }

    pub(super) fn log_out(&self, user: &str) {
        self.login.0.lock().unwrap().remove(user);
        self.entry.dismiss_user(user);
    }

    /// Gives each way that lasts its next item.
    pub(super) async fn change(&self) {
        self.host.entity::<Account>("anna").deposit().await.unwrap();
        self.bell.stop().await;
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.entry.close();
        self.host.close();
    }
}

fn guarded(host: NodeBuilder, guard: Guard) -> NodeBuilder {
    match guard {
        Guard::None | Guard::Lists | Guard::Logout | Guard::LogoutAtHost => host,
        Guard::Owner | Guard::LoginAndOwner => host.intercept(only_owner),
        Guard::Admit => host.admit(|call| match call.credential().or(call.metadata("user")) {
            Some("ben") => Err("not Ben"),
            _ => Ok(call),
        }),
        Guard::Authorize => host.authorize(|_, method| method.method() == "lookup"),
    }
}

pub(super) async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_mins(1), future).await.unwrap()
}
