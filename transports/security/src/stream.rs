//! The TLS handshake, for clients and servers, and the halves of the encrypted stream.

use std::{io, sync::Arc, time::Duration};

use actor_transport::{
    __private::{Halves, Opening, Proven, stream_halves},
    Receiver, Sender, TransportError,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::{
    authentication::proven,
    crypto::rustls::{AlertDescription, ClientConfig, Error, InvalidMessage, ServerConfig, pki_types::ServerName},
    transport_error,
};

/// Time that a refused peer has to read the reason.
const LINGER_TIME: Duration = Duration::from_secs(1);

/// The first byte of each TLS connection (RFC 8446, section 5.1).
const HANDSHAKE_RECORD: u8 = 0x16;

/// Establishes TLS as the client.
///
/// # Errors
/// If this node refuses the server, or the connection breaks. If the server refuses this node, the error may only
/// appear at the first read.
pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
    stream: S,
) -> Result<TlsStream<S>, TransportError> {
    let connected = TlsConnector::from(config).connect(name, stream).await;
    connected.map(TlsStream::from).map_err(transport_error)
}

/// Establishes TLS as the client, like [`connect`]. If the port does not speak TLS, the error names the likely cause.
///
/// # Errors
/// If this node refuses the server, or the connection breaks.
pub async fn connect_tcp(
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
    stream: TcpStream,
) -> Result<TlsStream<TcpStream>, TransportError> {
    connect(config, name, stream).await.map_err(|error| match error {
        TransportError::Io(error) => with_likely_cause(error).into(),
        error => error,
    })
}

/// Adds the likely cause to the error of a client's handshake that has failed before any certificate was shown.
fn with_likely_cause(error: io::Error) -> io::Error {
    let cause = match error.get_ref().and_then(|source| source.downcast_ref()) {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion)) => {
            "the peer does not answer with TLS; its port is probably unencrypted"
        }
        Some(Error::AlertReceived(AlertDescription::DecodeError)) => {
            "the peer cannot read the TLS handshake; a proxy may have added the PROXY protocol, which nodes do not read"
        }
        None if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            "the peer has closed the connection during the TLS handshake; its port may be unencrypted or expect the \
             PROXY protocol, or a proxy may have no server"
        }
        _ => return error,
    };
    io::Error::new(error.kind(), format!("{cause} ({error})"))
}

/// Establishes TLS as the server, like [`accept`]. If the client does not speak TLS, the error names its protocol.
///
/// # Errors
/// If one side refuses the other, or the connection breaks.
pub async fn accept_tcp(config: Arc<ServerConfig>, stream: TcpStream) -> Result<TlsStream<TcpStream>, TransportError> {
    let mut start = Opening::default();
    start.length = stream.peek(&mut start.bytes).await?;
    accept(config, stream).await.map_err(|error| start.explain(error, &[HANDSHAKE_RECORD]))
}

/// Establishes TLS as the server. If one side refuses the other, this returns only after the client has closed the
/// connection or one second has passed, so that the client can read the reason.
///
/// # Errors
/// If one side refuses the other, or the connection breaks.
pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
    config: Arc<ServerConfig>,
    stream: S,
) -> Result<TlsStream<S>, TransportError> {
    match TlsAcceptor::from(config).accept(stream).into_fallible().await {
        Ok(stream) => Ok(TlsStream::from(stream)),
        Err((error, mut stream)) => {
            // The time limit ensures that the reason is returned before the node's own handshake timeout.
            let _ = timeout(LINGER_TIME, linger(&mut stream)).await;
            Err(transport_error(error))
        }
    }
}

/// Splits an encrypted stream into its receiving and sending halves. Their errors say which side has refused the other.
pub fn split(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> (Box<dyn Receiver>, Box<dyn Sender>) {
    let (reader, writer) = tokio::io::split(stream);
    stream_halves(reader, writer, transport_error)
}

/// Returns the halves of an established stream, and what its handshake has proved.
pub fn secured(stream: TlsStream<impl AsyncRead + AsyncWrite + Send + Unpin + 'static>) -> (Halves, Proven) {
    let proven = proven(&stream);
    (split(stream), proven)
}

/// Shuts the stream down, then reads its remaining input. If a socket is closed with unread input, the data that was
/// sent last can be lost: here, the reason for the refusal.
async fn linger<S: AsyncRead + AsyncWrite + Unpin>(stream: &mut S) {
    let mut ignored = [0; 1024];
    if stream.shutdown().await.is_ok() {
        // A well-behaved client cannot have sent more than this by now. The caller limits the time.
        for _ in 0..64 {
            if stream.read(&mut ignored).await.unwrap_or(0) == 0 {
                return;
            }
        }
    }
}
