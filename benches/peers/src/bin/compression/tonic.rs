//! tonic with its defaults, and with gzip: gRPC over HTTP/2 in the clear.

use std::{net::SocketAddr, sync::Arc};

use tokio::net::TcpListener;
use tonic::{
    Request, Response, Status,
    codec::CompressionEncoding,
    transport::{Server, server::TcpIncoming},
};

use self::generated::{
    sink_client::SinkClient,
    sink_server::{Sink, SinkServer},
};
use crate::{Caller, Contender, data::Work};

mod generated {
    tonic::include_proto!("peers.Sink");
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Records {
    #[prost(string, repeated, tag = "1")]
    records: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Stored {
    #[prost(uint64, tag = "1")]
    bytes: u64,
}

struct Counter;

#[tonic::async_trait]
impl Sink for Counter {
    async fn store(&self, request: Request<Records>) -> Result<Response<Stored>, Status> {
        let bytes = request.into_inner().records.iter().map(|record| record.len() as u64).sum();
        Ok(Response::new(Stored { bytes }))
    }
}

/// Starts a server that lives as long as the runtime, and returns its address.
pub(crate) async fn serve() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let service = SinkServer::new(Counter).accept_compressed(CompressionEncoding::Gzip);
    let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
    tokio::spawn(Server::builder().add_service(service).serve_with_incoming(incoming));
    address
}

pub(crate) async fn connect(contender: Contender, address: SocketAddr, work: &Work) -> Caller {
    let Work::Logs(records) = work.clone() else { panic!("tonic is measured only with log records") };
    let mut client = SinkClient::connect(format!("http://{address}")).await.unwrap();
    if contender == Contender::TonicGzip {
        client = client.send_compressed(CompressionEncoding::Gzip);
    }
    Arc::new(move || {
        let mut client = client.clone();
        let records = Records { records: records.clone() };
        Box::pin(async move { client.store(records).await.unwrap().into_inner().bytes as usize })
    })
}
