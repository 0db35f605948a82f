//! A server that finishes its work before it ends.
//!
//!     cargo run --example graceful-shutdown --features signal
//!
//! The program starts a server as a second process, calls it, and asks it to end during the call, as Kubernetes and
//! systemd do with SIGTERM. The call is still answered, and the server saves its state.

#[path = "../parent/mod.rs"]
mod parent;

use std::{error::Error, process::Stdio, time::Duration};

use distributed_actor::{ActorRef, ExitReason, Node, distributed_actor, signal};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::sleep,
};

struct Printer {
    pages: u64,
}

#[distributed_actor]
impl Printer {
    #[distributed]
    async fn print(&mut self, pages: u64) -> u64 {
        println!("printing");
        sleep(Duration::from_millis(500)).await;
        self.pages += pages;
        self.pages
    }

    #[on_stop]
    fn save(&mut self, _reason: &ExitReason) {
        println!("saved: {} pages", self.pages);
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    if std::env::args().nth(1).as_deref() == Some("server") { serve().await } else { call().await }
}

async fn serve() -> Result<(), Box<dyn Error>> {
    let exit = signal::wait_for_exit(); // from here on, no signal is missed
    let node = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    node.register("printer", &node.spawn(Printer { pages: 0 }))?;
    println!("{}", node.address());
    parent::or_asks_to_end(exit).await;
    node.shutdown().await; // finishes accepted calls, then stops the actors
    println!("the server has ended");
    Ok(())
}

async fn call() -> Result<(), Box<dyn Error>> {
    let mut server = parent::start(&["server"], Stdio::piped())?;
    let mut lines = BufReader::new(server.stdout.take().ok_or("the output is piped")?).lines();
    let address = lines.next_line().await?.ok_or("the server did not start")?;

    let node = Node::builder().start().await?;
    let printer: ActorRef<Printer> = node.lookup(address, "printer").await?;
    let printed = tokio::spawn(async move { printer.print(3).await });
    println!("{}", lines.next_line().await?.ok_or("the server has ended")?);

    parent::ask_to_end(&mut server);
    println!("the call returns {}", printed.await??);
    while let Some(line) = lines.next_line().await? {
        println!("{line}");
    }
    println!("{}", server.wait().await?);
    Ok(())
}
