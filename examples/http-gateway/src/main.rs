//! An HTTP server in front of an actor in another process.
//!
//!     cargo run
//!
//! axum keeps the reference as its state, and calls it for each request. Here both nodes are in one process, to keep
//! the program short.

use std::{error::Error, net::SocketAddr, time::Duration};

use axum::{
    Router,
    extract::{Path, State},
    http::StatusCode,
    routing::get,
};
use distributed_actor::{ActorRef, Node, distributed_actor};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

struct Greeter;

#[distributed_actor]
impl Greeter {
    #[distributed]
    fn hello(&self, name: String) -> String {
        format!("Hello, {name}!")
    }
}

async fn hello(
    State(greeter): State<ActorRef<Greeter>>,
    Path(name): Path<String>,
) -> Result<String, (StatusCode, String)> {
    greeter.hello(name).await.map_err(|error| (StatusCode::BAD_GATEWAY, error.to_string()))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let back = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    back.register("greeter", &back.spawn(Greeter))?;

    // While the back end is down, a request waits this long for its return.
    let front = Node::builder().call_timeout(Duration::from_secs(2)).start().await?;
    let greeter: ActorRef<Greeter> = front.service(back.address(), "greeter")?;
    let app = Router::new().route("/hello/{name}", get(hello)).with_state(greeter);
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, app).await });

    let reply = request(address, "/hello/world").await?;
    println!("{}: {}", reply.lines().next().unwrap_or_default(), reply.lines().last().unwrap_or_default());
    back.shutdown().await;
    let reply = request(address, "/hello/world").await?;
    println!("{}", reply.lines().next().unwrap_or_default());
    Ok(())
}

/// What `curl` does.
async fn request(address: SocketAddr, path: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await?;
    Ok(reply)
}
