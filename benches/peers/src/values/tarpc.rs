//! tarpc: bincode over TCP. bincode cannot read tagged enums or JSON values, so these travel as JSON text.

use futures::StreamExt;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use tarpc::{
    client,
    context::{self, Context},
    serde_transport::Transport,
    server::{self, BaseChannel, Channel},
    tokio_serde::formats::Bincode,
};
use tokio::net::{TcpListener, TcpStream};

use super::samples::{Carrier, Event, Record, Sample};
use crate::subject::Kept;

const IN_FLIGHT: usize = 4096;

#[tarpc::service]
trait Mirror {
    async fn records(records: Vec<Record>) -> Vec<Record>;
    async fn embedding(numbers: Vec<f32>) -> Vec<f32>;
    async fn tagged(text: String) -> String;
    async fn json(text: String) -> String;
}

#[derive(Clone)]
struct MirrorServer;

impl Mirror for MirrorServer {
    async fn records(self, _: Context, records: Vec<Record>) -> Vec<Record> {
        records
    }

    async fn embedding(self, _: Context, numbers: Vec<f32>) -> Vec<f32> {
        numbers
    }

    async fn tagged(self, _: Context, text: String) -> String {
        print(parse::<Vec<Event>>(&text))
    }

    async fn json(self, _: Context, text: String) -> String {
        print(parse::<Value>(&text))
    }
}

#[derive(Clone)]
pub(crate) struct Tarpc(MirrorClient);

impl Carrier for Tarpc {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = tokio::spawn(async move {
            let (stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            let config = server::Config { pending_response_buffer: IN_FLIGHT };
            let channel = BaseChannel::new(config, Transport::from((stream, Bincode::default())));
            channel.execute(MirrorServer.serve()).for_each(|call| async { drop(tokio::spawn(call)) }).await;
        });
        (address, Box::new(serve))
    }

    async fn connect(address: String) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let mut config = client::Config::default();
        config.max_in_flight_requests = IN_FLIGHT;
        config.pending_request_buffer = IN_FLIGHT;
        Self(MirrorClient::new(config, Transport::from((stream, Bincode::default()))).spawn())
    }

    async fn echo(&self, sample: Sample) -> Sample {
        let context = context::current();
        match sample {
            Sample::Records(records) => Sample::Records(self.0.records(context, records).await.unwrap()),
            Sample::Embedding(numbers) => Sample::Embedding(self.0.embedding(context, numbers).await.unwrap()),
            Sample::Tagged(events) => Sample::Tagged(parse(&self.0.tagged(context, print(events)).await.unwrap())),
            Sample::Json(value) => Sample::Json(parse(&self.0.json(context, print(value)).await.unwrap())),
        }
    }
}

fn print(value: impl Serialize) -> String {
    serde_json::to_string(&value).unwrap()
}

fn parse<T: DeserializeOwned>(text: &str) -> T {
    serde_json::from_str(text).unwrap()
}
