//! Nodes behind proxies, and ports that speak another protocol than their clients.

mod mismatches;
mod nginx;
mod wss;

use std::net::SocketAddr;

use distributed_actor::{Node, NodeBuilder};
use tokio::{
    io::{AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};
use transport_security::{Alpn, DevelopmentCa, Tls};
use transport_websocket::WebSocketTransport;

use crate::support::Worker;

/// Starts a node that listens on `ws`, and has a worker.
async fn serve(builder: NodeBuilder) -> Node {
    let node = builder.transport(WebSocketTransport::new()).listen("ws://127.0.0.1:0/actors").start().await.unwrap();
    node.register("worker", &node.spawn(Worker::default())).unwrap();
    node
}

/// Returns the socket of a node's listener with this scheme.
fn socket_of(node: &Node, scheme: &str) -> SocketAddr {
    let address = node.addresses().iter().find(|address| address.scheme() == scheme).unwrap();
    address.rest().split('/').next().unwrap().parse().unwrap()
}

/// Returns the transport of a client without a certificate.
fn wss(ca: &DevelopmentCa) -> WebSocketTransport {
    WebSocketTransport::secure(Tls::client(ca.trust().unwrap()).unwrap())
}

/// Returns a client that accepts the certificates of proxies.
fn client(ca: &DevelopmentCa) -> NodeBuilder {
    Node::builder().transport(wss(ca).allow_tls_proxy())
}

/// Starts a proxy that ends TLS if it has a certificate, and sends `header` to the server before the client's bytes.
async fn proxy(tls: Option<Tls>, header: &'static [u8], server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let config = tls.map(|tls| tls.allow_anonymous().unwrap().server_config(Alpn::Web).unwrap());
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            client.set_nodelay(true).unwrap();
            let config = config.clone();
            tokio::spawn(async move {
                let Some(config) = config else {
                    return copy_bidirectional(&mut client, &mut dial(server, header).await?).await.ok();
                };
                let mut client = transport_security::accept(config, client).await.ok()?;
                copy_bidirectional(&mut client, &mut dial(server, header).await?).await.ok()
            });
        }
    });
    address
}

async fn dial(server: SocketAddr, header: &[u8]) -> Option<TcpStream> {
    let mut stream = TcpStream::connect(server).await.ok()?;
    stream.set_nodelay(true).ok()?;
    stream.write_all(header).await.ok()?;
    Some(stream)
}

#[track_caller]
fn assert_names(message: impl ToString, causes: &[&str]) {
    let message = message.to_string();
    assert!(causes.iter().all(|cause| message.contains(cause)), "expected {causes:?}: {message}");
}
