//! An attack over WebSocket, which another client must not notice.

use actor_node::protocol::{Handshake, HelloConfig};
use distributed_actor::{Limits, Node, transport::WebSocketTransport};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::besiege::besiege_node;

#[test]
fn websocket_messages_without_content() {
    let server = Node::builder().transport(WebSocketTransport::new()).listen("ws://127.0.0.1:0");
    besiege_node(server, |target| async move {
        let address = target.server.addresses().iter().find(|address| address.scheme() == "ws")?.clone();
        let mut stream = TcpStream::connect(address.rest().trim_end_matches('/')).await.ok()?;
        let upgrade = "GET / HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
        stream.write_all(upgrade.as_bytes()).await.ok()?;
        let mut answer = [0; 1024];
        let length = stream.read(&mut answer).await.ok()?;
        assert!(answer[..length].starts_with(b"HTTP/1.1 101"));
        let hello = Handshake::dial(HelloConfig::new(target.node(), Limits::default())).transmit()?;
        // A binary message of less than 64 KiB, under a mask of zeros.
        let mut message = vec![0x82, 0xfe];
        message.extend(u16::try_from(hello.len()).ok()?.to_be_bytes());
        message.extend([0; 4]);
        message.extend(&hello[..]);
        stream.write_all(&message).await.ok()?;
        let empty = [0x82, 0x80, 0, 0, 0, 0].repeat(10_000);
        while target.goes_on() {
            stream.write_all(&empty).await.ok()?;
        }
        Some(())
    });
}
