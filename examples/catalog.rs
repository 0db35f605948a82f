//! A replicated service with TLS, limits for load, metrics and an orderly shutdown.
//!
//!     cargo run --example catalog --features tls,console,signal,development-ca
//!
//! Without arguments, it runs three servers and a client in one process. `docs/production.md` explains this program piece
//! by piece, and starts them as processes of their own.

use std::{collections::HashMap, env, error::Error, io, sync::Arc, time::Duration};

use catalog_api::{Catalog, UnknownItem};
use distributed_actor::{
    ActorRef, CallError, Console, Limits, Node, NodeBuilder, SpawnOptions, distributed_actor,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
    security::DevelopmentCa,
    signal,
    transport::TlsTransport,
};

/// What the server and its clients share.
pub mod catalog_api {
    use distributed_actor::distributed_actor;
    use serde::{Deserialize, Serialize};

    /// The prices of a shop.
    #[distributed_actor(name = "catalog_api::Catalog")]
    pub trait Catalog {
        /// Returns the price in cents.
        #[distributed(idempotent)]
        async fn price(&self, item: String) -> Result<u64, UnknownItem>;
    }

    /// The shop does not sell this item.
    #[derive(Debug, Serialize, Deserialize, thiserror::Error)]
    #[error("unknown item")]
    pub struct UnknownItem;
}

#[derive(Clone)]
struct Shelf {
    /// Stands for a pool of database connections.
    prices: Arc<HashMap<&'static str, u64>>,
}

#[distributed_actor]
impl Catalog for Shelf {
    async fn price(&self, item: String) -> Result<u64, UnknownItem> {
        let price = self.prices.get(item.as_str());
        price.copied().ok_or(UnknownItem)
    }
}

/// The token of the example's client. A real one is random, and comes from a login or a secret.
pub(crate) const TOKEN: &str = "the token of the shop";

struct Login {
    /// Stands for a table of tokens in a database.
    users: HashMap<&'static str, &'static str>,
}

impl Interceptor for Login {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        match call.credential().and_then(|token| self.users.get(token)) {
            Some(user) => call.set_user(user),
            None if call.user().is_some() => {} // a trusted node has passed its user on
            None => return Err(Rejection::unauthorized("unknown token")),
        }
        Ok(call.run().await)
    }
}

pub(crate) async fn start_server(builder: NodeBuilder) -> Result<Node, Box<dyn Error>> {
    let mut limits = Limits::default();
    limits.queue_time_max = Duration::from_millis(500);
    let login = Login { users: HashMap::from([(TOKEN, "shop")]) };
    let node = builder.limits(limits).intercept(login).start().await?;

    let prices = HashMap::from([("tea", 350), ("milk", 120)]);
    let shelf = Shelf { prices: Arc::new(prices) };
    let options = SpawnOptions::new().concurrency(16); // as many as the database has connections
    let catalog = node.spawn_cloned_with(shelf, options);
    node.register("catalog", &catalog)?;
    Ok(node)
}

pub(crate) async fn start_console(node: &Node) -> Result<Console, Box<dyn Error>> {
    let address = setting("CONSOLE_ADDRESS")?;
    let token = setting("CONSOLE_TOKEN")?;
    let console = Console::builder().token(token).serve(node, address).await?;
    Ok(console)
}

fn setting(name: &str) -> Result<String, String> {
    env::var(name).map_err(|error| format!("{name}: {error}"))
}

async fn run_server() -> Result<(), Box<dyn Error>> {
    let exit = signal::wait_for_exit(); // from here on, no SIGTERM or Ctrl+C is missed
    let builder = Node::builder().from_env("CATALOG")?;
    let node = start_server(builder).await?;
    let _console = start_console(&node).await?; // last, so that a ready server has its actor

    exit.await;
    node.shutdown().await;
    Ok(())
}

async fn run_client(addresses: &[String]) -> Result<(), Box<dyn Error>> {
    let exit = tokio::spawn(signal::wait_for_exit());
    let node = Node::builder().from_env("CATALOG")?.start().await?;
    let catalog: ActorRef<dyn Catalog> = node.replicas(addresses, "catalog")?;
    let catalog = ActorRef::with_credential(&catalog, TOKEN);

    while !exit.is_finished() {
        print_price(&catalog, "tea").await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    node.shutdown().await;
    Ok(())
}

async fn print_price(catalog: &ActorRef<dyn Catalog>, item: &str) {
    match catalog.price(item.into()).await {
        Ok(cents) => println!("{item} costs {cents} cents"),
        Err(CallError::Actor(UnknownItem)) => println!("{item} is not for sale"),
        Err(CallError::System(error)) => println!("the catalog is unavailable: {error}"),
    }
}

async fn run_test() -> Result<(), Box<dyn Error>> {
    let authority = DevelopmentCa::new()?;
    let mut servers = Vec::new();
    for _ in 0..3 {
        let transport = TlsTransport::new(authority.tls("catalog")?);
        let builder = Node::builder().transport(transport).listen("tls://127.0.0.1:0");
        servers.push(start_server(builder).await?);
    }

    let transport = TlsTransport::new(authority.tls("client")?);
    let client = Node::builder().transport(transport).start().await?;
    let addresses: Vec<_> = servers.iter().map(Node::address).collect();
    let catalog: ActorRef<dyn Catalog> = client.replicas(addresses, "catalog")?;
    assert!(catalog.price("tea".into()).await.is_err()); // it has no token
    let catalog = ActorRef::with_credential(&catalog, TOKEN);
    print_price(&catalog, "tea").await;
    print_price(&catalog, "gold").await;

    for server in servers {
        assert_eq!(catalog.price("milk".into()).await?, 120);
        server.shutdown().await;
    }
    assert!(catalog.price("milk".into()).await.is_err());
    println!("the catalog answered until its last server shut down");
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    let arguments: Vec<String> = env::args().skip(1).collect();
    match arguments.as_slice() {
        [] => run_test().await,
        [role] if role == "server" => run_server().await,
        [role, addresses @ ..] if role == "client" => run_client(addresses).await,
        _ => Err("usage: catalog [server | client <address>..]".into()),
    }
}

#[test]
fn old_clients_and_servers_keep_working() {
    actor_testkit::assert_compatible::<dyn Catalog>("api/catalog.txt");
}
