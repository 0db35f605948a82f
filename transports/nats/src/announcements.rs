//! Learns of the servers that join a cluster after this node has connected.
//!
//! A server announces them to its clients, but `async_nats` drops that message, and a server that retires takes no new
//! connection on which to ask. So a second connection does nothing but listen.

use std::{io, sync::Arc, time::Duration};

use actor_transport::TransportError;
use actor_wire::Pauses;
use async_nats::ServerInfo;
use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    net::TcpStream,
    time::{sleep, timeout},
};

use crate::servers::{CONNECT_TIME_MAX, Servers};

/// The pauses between attempts that fail in a row.
const PAUSES: Pauses = Pauses::new(Duration::from_secs(1), Duration::from_secs(60));
/// After this time without a message, the server is pinged, and after twice this time the connection is given up.
const QUIET_MAX: Duration = Duration::from_secs(30);
const LINE_LENGTH_MAX: u64 = 1 << 16;

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

type Stream = BufReader<Box<dyn Socket>>;

/// Passes on what the server at `authority` announces, until the future is dropped.
pub(crate) async fn follow(servers: Arc<Servers>, authority: String) {
    let mut pauses = PAUSES;
    loop {
        let ended = match timeout(CONNECT_TIME_MAX, connect(&servers, &authority)).await {
            Ok(Ok(stream)) => listen(&servers, stream, &mut pauses).await.map_err(TransportError::from),
            Ok(Err(error)) => Err(error),
            Err(late) => Err(io::Error::from(late).into()),
        };
        tracing::debug!(?ended, "no longer hears which NATS servers join the cluster");
        sleep(pauses.take()).await;
    }
}

/// Connects and logs in by the text protocol of NATS, without `async_nats`.
async fn connect(servers: &Servers, authority: &str) -> Result<Stream, TransportError> {
    let access = servers.access();
    let mut socket = Box::new(TcpStream::connect(authority).await?) as Box<dyn Socket>;
    if access.tls_first {
        socket = encrypted(servers, authority, socket).await?;
    }
    let mut stream = BufReader::new(socket);
    let mut line = Vec::new();
    read_line(&mut stream, &mut line).await?;
    let info = info_in(&line).ok_or_else(|| io::Error::other("the server does not begin with its greeting"))?;
    if servers.has_tls() && !access.tls_first {
        stream = BufReader::new(encrypted(servers, authority, stream.into_inner()).await?);
    }
    // A server announces to clients of protocol 1, once it has answered their first ping.
    let mut options = json!({ "name": "distributed-actor announcements", "protocol": 1, "verbose": false });
    if let Some(login) = servers.login(authority) {
        login.add_to_json(&mut options, &info.nonce).await?;
    }
    send(&mut stream, &format!("CONNECT {options}\r\nPING\r\n")).await?;
    servers.learn(info.connect_urls);
    Ok(stream)
}

#[cfg(feature = "tls")]
async fn encrypted(
    servers: &Servers,
    authority: &str,
    socket: Box<dyn Socket>,
) -> Result<Box<dyn Socket>, TransportError> {
    let config = Arc::new(servers.tls_config(authority)?);
    let name = transport_security::server_name(authority)?;
    Ok(Box::new(transport_security::connect(config, name, socket).await?))
}

#[cfg(not(feature = "tls"))]
async fn encrypted(_: &Servers, _: &str, _: Box<dyn Socket>) -> Result<Box<dyn Socket>, TransportError> {
    Err(TransportError::Other("TLS needs the feature `tls`".into()))
}

/// Passes on announcements and answers pings, until the connection fails.
async fn listen(servers: &Servers, mut stream: Stream, pauses: &mut Pauses) -> io::Result<()> {
    let mut line = Vec::new();
    loop {
        if let Ok(read) = timeout(QUIET_MAX, read_line(&mut stream, &mut line)).await {
            read?;
        } else {
            send(&mut stream, "PING\r\n").await?;
            timeout(QUIET_MAX, read_line(&mut stream, &mut line)).await??;
        }
        if let Some(info) = info_in(&line) {
            servers.learn(info.connect_urls);
        } else if line.starts_with(b"PING") {
            send(&mut stream, "PONG\r\n").await?;
        } else if line.starts_with(b"PONG") {
            // The server has accepted the login, so the earlier failures are over.
            *pauses = PAUSES;
        } else if line.starts_with(b"-ERR") {
            return Err(io::Error::other(String::from_utf8_lossy(&line).into_owned()));
        }
        line.clear();
    }
}

/// Completes a line. If the future is dropped, `line` keeps what has arrived.
async fn read_line(stream: &mut Stream, line: &mut Vec<u8>) -> io::Result<()> {
    stream.take(LINE_LENGTH_MAX).read_until(b'\n', line).await?;
    if line.ends_with(b"\n") { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

async fn send(stream: &mut Stream, text: &str) -> io::Result<()> {
    stream.write_all(text.as_bytes()).await?;
    stream.flush().await
}

/// Parses the line, if it is an `INFO`: the server's greeting, or a later announcement.
fn info_in(line: &[u8]) -> Option<ServerInfo> {
    serde_json::from_slice(line.strip_prefix(b"INFO")?).ok()
}

#[cfg(test)]
mod tests {
    use tokio::{net::TcpListener, time::Instant};

    use super::*;
    use crate::servers::Access;

    #[tokio::test(start_paused = true)]
    async fn the_pauses_grow_while_logins_fail_and_begin_anew_after_a_healthy_connection() {
        // The paused clock jumps to the next timer while a socket is awaited. This keeps its jumps short.
        tokio::spawn(async {
            loop {
                sleep(Duration::from_millis(10)).await;
                std::thread::sleep(Duration::from_micros(500));
            }
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let authority = listener.local_addr().unwrap().to_string();
        tokio::spawn(follow(Arc::new(Servers::new(&authority, &Access::default())), authority));
        let mut socket = listener.accept().await.unwrap().0;
        let mut pauses = Vec::new();
        for answer in ["-ERR", "-ERR", "-ERR", "PONG", "-ERR"] {
            socket.write_all(format!("INFO {{}}\r\n{answer}\r\n").as_bytes()).await.unwrap();
            socket.shutdown().await.unwrap();
            let ended = Instant::now();
            socket = listener.accept().await.unwrap().0;
            pauses.push(ended.elapsed().as_secs());
        }
        assert_eq!(pauses, [1, 2, 4, 1, 2]);
    }
}
