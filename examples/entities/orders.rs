//! A service as it runs in a cluster: orders in PostgreSQL, calls over HTTP and gRPC, and an orderly end.
//!
//!     cargo run --example orders --features gateway,postgres
//!     curl 127.0.0.1:8080/orders/add -d '{"order": "7", "item": "tea"}'
//!
//! `deploy/` has the Dockerfile and the manifests with which it runs on Kubernetes. They set `DATABASE_URL`,
//! `GATEWAY_ADDRESS` and the variables that begin with `ORDERS_`. Without them, it is a single node that keeps the
//! orders in memory.

use std::{
    env::{self, VarError},
    error::Error,
    io,
    net::SocketAddr,
    process::ExitCode,
};

use distributed_actor::{Context, Gateway, MemoryStore, Node, PostgresStore, distributed_actor, signal};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

/// An order, which is loaded on one of the nodes when it is needed.
#[derive(Default, Serialize, Deserialize)]
struct Order {
    items: Vec<String>,
}

#[distributed_actor]
impl Order {
    #[distributed]
    fn add(&mut self, item: String) -> usize {
        self.items.push(item);
        self.items.len()
    }

    #[distributed]
    fn items(&self) -> Vec<String> {
        self.items.clone()
    }
}

/// What clients call, on any node.
struct Orders;

#[distributed_actor(reentrant)]
impl Orders {
    /// Adds an item to an order. Returns the number of its items.
    #[distributed]
    async fn add(&self, #[ctx] ctx: &Context<Self>, order: String, item: String) -> Result<usize, String> {
        let added = ctx.system().entity::<Order>(&order).add(item).exactly_once().await;
        added.map_err(|error| error.to_string())
    }

    /// Returns the items of an order.
    #[distributed]
    async fn items(&self, #[ctx] ctx: &Context<Self>, order: String) -> Result<Vec<String>, String> {
        ctx.system().entity::<Order>(&order).items().await.map_err(|error| error.to_string())
    }
}

#[tokio::main]
async fn main() -> ExitCode {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> Result<(), Box<dyn Error>> {
    let exit = signal::wait_for_exit(); // from here on, no signal is missed

    let is_configured = env::vars_os().any(|(name, _)| name.to_string_lossy().starts_with("ORDERS_"));
    let builder = match env::var("DATABASE_URL") {
        Ok(address) => {
            // A cluster of one node, which trusts no peer.
            let builder = Node::builder().listen("tcp://127.0.0.1:0").join(None::<&str>).trust(|_| false);
            // The environment replaces the address, and adds certificates, the other members, and the names to trust.
            builder.from_env("ORDERS")?.entities::<Order>("Order", PostgresStore::connect(&address).await?)
        }
        Err(VarError::NotPresent) if !is_configured => Node::builder().entities::<Order>("Order", MemoryStore::new()),
        // With a store of its own, a member would take every order for a new one.
        Err(error) => return Err(format!("a member of a cluster needs `DATABASE_URL`: {error}").into()),
    };
    let node = builder.start().await?;
    node.register("orders", &node.spawn(Orders))?;

    // `.ci/examples` sets this, and needs an example that ends.
    let ends = env::var_os("EXAMPLES_END").is_some();
    let address =
        env::var("GATEWAY_ADDRESS").unwrap_or_else(|_| if ends { "127.0.0.1:0" } else { "127.0.0.1:8080" }.into());
    let gateway = Gateway::new(&node).expose("orders").serve(&*address).await?;
    if ends {
        for item in ["tea", "milk"] {
            let body = format!(r#"{{"order": "7", "item": "{item}"}}"#);
            println!("{item}: {}", request(gateway.address(), "POST /orders/add", &body).await?);
        }
        println!("order 7: {}", request(gateway.address(), "POST /orders/items", r#"{"order": "7"}"#).await?);
        println!("ready: {}", request(gateway.address(), "GET /readyz", "").await?);
    } else {
        println!("ready for calls at http://{}", gateway.address());
        exit.await;
    }

    gateway.stop().await; // finishes the requests of clients
    node.shutdown().await; // leaves the cluster, finishes the calls of other nodes, and saves the orders
    println!("ended");
    Ok(())
}

/// What `curl` does.
async fn request(address: SocketAddr, method: &str, body: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("{method} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await?;
    Ok(reply.lines().last().unwrap_or_default().into())
}
