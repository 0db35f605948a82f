//! A chat in the browser, with rooms, history and presence. The rooms outlive the process, in the folder `live-chat.data`.
//!
//!     cargo run --example live-chat --features gateway,entities

mod chat;

use distributed_actor::{FileStore, Node};
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // With `EXAMPLES_END`, the example starts and ends, and leaves nothing behind.
    let trial = std::env::var_os("EXAMPLES_END").map(|_| tempfile::tempdir()).transpose()?;
    let (folder, port) = trial.as_ref().map_or(("live-chat.data".as_ref(), 8080), |folder| (folder.path(), 0));
    let node = Node::builder().entities::<chat::Room>(FileStore::open(folder)?).start().await?;
    let server = axum::serve(TcpListener::bind(("127.0.0.1", port)).await?, chat::routes(&node)?);
    println!("Open http://127.0.0.1:8080 in two windows. Press Ctrl+C to stop.");
    if trial.is_none() {
        tokio::select! {
            ended = server => ended?,
            () = distributed_actor::signal::wait_for_exit() => {}
        }
    }
    node.shutdown().await;
    Ok(())
}
