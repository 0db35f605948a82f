//! Both sides name the likely cause if they speak different protocols.

use distributed_actor::{Node, NodeBuilder, transport::TcpTransport};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tracing::Level;
use transport_security::DevelopmentCa;
use transport_tls::TlsTransport;
use transport_websocket::WebSocketTransport;

use super::{assert_names, proxy, socket_of};
use crate::log::Log;

pub(super) fn builder(ca: &DevelopmentCa) -> NodeBuilder {
    let tls = ca.tls("node").unwrap();
    Node::builder()
        .transport(TcpTransport::new())
        .transport(TlsTransport::new(tls.clone()))
        .transport(WebSocketTransport::new())
        .transport(WebSocketTransport::secure(tls))
}

/// Starts a server, and returns it with the reasons of its refusals.
async fn listen(ca: &DevelopmentCa, scheme: &str) -> (Node, UnboundedReceiver<String>) {
    let (sender, reasons) = unbounded_channel();
    let builder = builder(ca).on_refused(move |refused| drop(sender.send(refused.reason().to_string())));
    (builder.listen(format!("{scheme}://127.0.0.1:0")).start().await.unwrap(), reasons)
}

#[tokio::test]
async fn each_scheme_at_the_port_of_each_other_one_names_the_cause_on_both_sides() {
    let ca = DevelopmentCa::new().unwrap();
    let client = builder(&ca).start().await.unwrap();
    for (dialed, served, of_client, of_server) in [
        ("tcp", "tls", "which is TLS", "over `tcp`, without TLS"),
        ("tcp", "wss", "which is TLS", "over `tcp`, without TLS"),
        ("tcp", "ws", "may expect TLS or a WebSocket", "over `tcp`"),
        ("ws", "tcp", "the scheme `tcp`", "HTTP without TLS"),
        ("ws", "tls", "expects TLS", "HTTP without TLS"),
        ("ws", "wss", "expects TLS", "HTTP without TLS"),
        ("tls", "tcp", "may be unencrypted", "which is TLS"),
        ("tls", "ws", "may be unencrypted", "which is TLS"),
        ("tls", "wss", "different schemes", "different schemes"),
        ("wss", "tcp", "may be unencrypted", "which is TLS"),
        ("wss", "ws", "may be unencrypted", "which is TLS"),
        ("wss", "tls", "different schemes", "different schemes"),
    ] {
        let (server, mut reasons) = listen(&ca, served).await;
        let error = client.connect(format!("{dialed}://{}", socket_of(&server, served))).await.unwrap_err();
        assert_names(format!("{dialed} to {served}: {error}"), &[of_client]);
        assert_names(format!("{dialed} to {served}: {}", reasons.recv().await.unwrap()), &[of_server]);
    }
}

#[tokio::test]
async fn the_proxy_protocol_is_named_on_both_sides_and_in_a_warning() {
    let (log, _guard) = Log::begin(Level::WARN);
    let ca = DevelopmentCa::new().unwrap();
    let client = builder(&ca).start().await.unwrap();
    let version_1: &[u8] = b"PROXY TCP4 127.0.0.1 127.0.0.1 40000 443\r\n";
    let version_2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\x7f\0\0\x01\x7f\0\0\x01\x9c\x40\x01\xbb";
    for scheme in ["tcp", "tls", "ws", "wss"] {
        for header in [version_1, version_2] {
            let warnings = log.lines(&["PROXY protocol"]).len();
            let (server, mut reasons) = listen(&ca, scheme).await;
            let proxy = proxy(None, header, socket_of(&server, scheme)).await;
            let error = client.connect(format!("{scheme}://{proxy}")).await.unwrap_err();
            assert_names(error, &["PROXY protocol"]);
            assert_names(reasons.recv().await.unwrap(), &["which is the PROXY protocol"]);
            assert_eq!(log.lines(&["PROXY protocol"]).len(), warnings + 1, "{scheme}");
        }
    }
}
