//! A chat in the browser, with rooms, history and presence. The rooms outlive the process, in the folder `live-chat.data`.
//!
//!     cargo run --example live-chat --features gateway,entities

mod chat;

use distributed_actor::{FileStore, Node};
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // With `EXAMPLES_END`, the example starts and ends, and leaves nothing behind.
    let is_trial = std::env::var_os("EXAMPLES_END").is_some();
    let scratch = std::env::temp_dir().join(format!("live-chat-{}", std::process::id()));
    let (folder, port) = if is_trial { (scratch, 0) } else { ("live-chat.data".into(), 8080) };
    let node = Node::builder().entities::<chat::Room>("Room", FileStore::open(&folder)?).start().await?;
    let server = axum::serve(TcpListener::bind(("127.0.0.1", port)).await?, chat::routes(&node)?);
    println!("Open http://127.0.0.1:8080 in two windows. Press Ctrl+C to stop.");
    if !is_trial {
        tokio::select! {
            ended = server => ended?,
            () = distributed_actor::signal::wait_for_exit() => {}
        }
    }
    node.shutdown().await;
    if is_trial {
        std::fs::remove_dir_all(folder)?;
    }
    Ok(())
}
