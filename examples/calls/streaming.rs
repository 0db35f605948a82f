//! Streams as arguments and results.
//!
//! Run `cargo run --example streaming`. A client on another node follows the trades of one company, and uploads two files.

use std::future::ready;

use distributed_actor::{ActorRef, Bytes, Node, Publisher, Streaming, SystemError, distributed_actor};
use futures_util::TryStreamExt;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Trade {
    company: String,
    price: u64,
}

#[derive(Default)]
struct Exchange {
    trades: Publisher<Trade>,
}

#[distributed_actor]
impl Exchange {
    /// Returns the trades of a company from now on.
    #[distributed]
    fn trades(&self, company: String) -> Streaming<Trade> {
        Streaming::from_results(self.trades.subscribe().try_filter(move |trade| ready(trade.company == company)))
    }

    #[distributed]
    fn trade(&mut self, company: String, price: u64) {
        self.trades.publish(Trade { company, price });
    }
}

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
enum StoreError {
    #[error("the store has room for {0} bytes")]
    Full(usize),
    #[error("the upload has failed: {0}")]
    Upload(#[from] SystemError),
}

struct Store {
    room: usize,
}

#[distributed_actor]
impl Store {
    #[distributed(cancellable)]
    async fn upload(&mut self, mut parts: Streaming<Bytes>) -> Result<usize, StoreError> {
        let mut length = 0;
        while let Some(part) = parts.next().await {
            length += part?.len();
            if length > self.room {
                // The rest is not sent: dropping the stream closes it.
                return Err(StoreError::Full(self.room));
            }
        }
        self.room -= length;
        Ok(length)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let server = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    server.register("exchange", &server.spawn(Exchange::default()))?;
    server.register("store", &server.spawn(Store { room: 1_000_000 }))?;

    let client = Node::builder().start().await?;
    let exchange: ActorRef<Exchange> = client.lookup(server.address(), "exchange").await?;
    let mut trades = exchange.trades("ACME".into()).await?;
    for (company, price) in [("ACME", 100), ("Initech", 7), ("ACME", 103)] {
        exchange.trade(company.into(), price).await?;
    }
    for _ in 0..2 {
        if let Some(trade) = trades.next().await {
            let Trade { company, price } = trade?;
            println!("{company} {price}");
        }
    }

    let store: ActorRef<Store> = client.lookup(server.address(), "store").await?;
    for parts in [10, 1_000_000] {
        // Any `Stream` will do. This one makes its parts when the store has room for them.
        let parts = futures_util::stream::iter((0..parts).map(|_| Bytes::from(vec![0; 10_000])));
        match store.upload(Streaming::new(parts)).await {
            Ok(length) => println!("stored {length} bytes"),
            Err(error) => println!("{error}"),
        }
    }
    Ok(())
}
