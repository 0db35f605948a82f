//! Clients that connect and never finish their handshake.

use std::net::SocketAddr;

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpSocket,
    task::JoinSet,
};

const CONNECTIONS: u16 = 1000;
const ADDRESSES: u16 = 20;

/// Opens 1,000 connections from 20 loopback addresses. Each sends only the first bytes of a TLS handshake, and
/// reconnects when it is closed. Dropping the result ends them.
pub(crate) async fn connect(server: SocketAddr) -> JoinSet<()> {
    let mut slow = JoinSet::new();
    for number in 0..CONNECTIONS {
        let from = SocketAddr::from(([127, 0, 1, 1 + (number % ADDRESSES) as u8], 0));
        let connect = move || async move {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(from).unwrap();
            let mut stream = socket.connect(server).await?;
            stream.write_all(&[0x16, 3, 1, 2]).await?;
            std::io::Result::Ok(stream)
        };
        let mut first = connect().await;
        slow.spawn(async move {
            loop {
                if let Ok(stream) = &mut first {
                    let _ = stream.read(&mut [0]).await;
                }
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
                first = connect().await;
            }
        });
    }
    slow
}
