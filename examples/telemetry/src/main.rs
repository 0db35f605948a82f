//! Sends the spans of calls to an OpenTelemetry collector.
//!
//! Start a program that receives OTLP, such as the OpenTelemetry Collector or Jaeger, and then this one. It starts a
//! second process, and calls an actor there. The spans of both processes are in one trace.

mod traces;

use std::{
    env,
    error::Error,
    io::{BufRead, BufReader, read_to_string, stdin},
    process::{Command, Stdio},
};

use distributed_actor::{ActorRef, Node, distributed_actor};
use tracing::{Instrument, info_span};

struct Stock {
    books: u32,
}

#[distributed_actor]
impl Stock {
    #[distributed]
    async fn take(&mut self, books: u32) -> Result<u32, String> {
        self.books = self.books.checked_sub(books).ok_or_else(|| format!("only {} left", self.books))?;
        Ok(self.books)
    }
}

struct Shop {
    stock: ActorRef<Stock>,
}

#[distributed_actor]
impl Shop {
    #[distributed]
    async fn order(&mut self, books: u32) -> String {
        match self.stock.take(books).await {
            Ok(left) => format!("{books} sold, {left} left"),
            Err(error) => format!("{books} not sold: {error}"),
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let is_stock = env::args().nth(1).is_some_and(|part| part == "stock");
    let traces = traces::export(if is_stock { "stock" } else { "shop" })?;
    if is_stock {
        stock().await?
    } else {
        shop().await?
    }
    if let Err(error) = traces.shutdown() {
        eprintln!("the last spans were not sent: {error}");
    }
    Ok(())
}

/// Serves the stock until the parent process closes the standard input.
async fn stock() -> Result<(), Box<dyn Error>> {
    let node = Node::builder().listen("tcp://127.0.0.1:0").propagate_traces(traces::OpenTelemetry).start().await?;
    let stock = node.spawn(Stock { books: 5 });
    node.register("stock", &stock)?;
    println!("{}", node.addresses()[0]);
    tokio::task::spawn_blocking(|| read_to_string(stdin())).await??;
    node.shutdown().await;
    Ok(())
}

async fn shop() -> Result<(), Box<dyn Error>> {
    let mut process =
        Command::new(env::current_exe()?).arg("stock").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut address = String::new();
    BufReader::new(process.stdout.take().ok_or("no output")?).read_line(&mut address)?;

    let node = Node::builder().propagate_traces(traces::OpenTelemetry).start().await?;
    let stock = node.lookup(address.trim(), "stock").await?;
    let shop = node.spawn(Shop { stock });
    // A span of your own becomes the parent of the calls that are made in it.
    let visit = async {
        println!("{}", shop.order(3).await?);
        println!("{}", shop.order(3).await?);
        Ok::<_, distributed_actor::CallError>(())
    };
    visit.instrument(info_span!("visit")).await?;
    drop(process.stdin.take());
    process.wait()?;
    Ok(())
}
