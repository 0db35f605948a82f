//! The byte stream below a WebSocket: TCP, with or without TLS.

use std::io;

use actor_transport::{__private::Proven, DialTarget, TransportError};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_tungstenite::tungstenite::{self, error::ProtocolError, http::StatusCode, protocol::WebSocketConfig};

/// The byte stream below a WebSocket: TCP or TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// The encryption below a WebSocket: none, or TLS with these certificates.
#[derive(Debug, Clone, Default)]
pub(crate) enum Security {
    #[default]
    None,
    #[cfg(feature = "tls")]
    Tls(transport_security::Tls),
}

impl Security {
    pub(crate) fn scheme(&self) -> &'static str {
        match self {
            Self::None => "ws",
            #[cfg(feature = "tls")]
            Self::Tls(_) => "wss",
        }
    }

    pub(crate) fn is_plain(&self) -> bool {
        matches!(self, Self::None)
    }

    /// Converts the error of a client's request for a WebSocket, and adds its likely cause.
    pub(crate) fn upgrade_error(&self, error: tungstenite::Error) -> TransportError {
        use tungstenite::Error::{Http, Io, Protocol};
        let cause = match &error {
            Http(response) if is_refused_login(response.status()) => return transport_error(error),
            Http(response) if response.status() == StatusCode::BAD_REQUEST && self.is_plain() => {
                "the port may expect TLS, as for the scheme `wss`, or a proxy may not forward the header `Upgrade`"
            }
            Http(response) if response.status().is_server_error() => {
                "a proxy may have no server, send it the PROXY protocol, or not forward the header `Upgrade`"
            }
            Http(_) => "check the path, and that a proxy forwards the header `Upgrade`",
            Protocol(ProtocolError::HttparseError(_)) if self.is_plain() => {
                "the port probably expects TLS, as for the scheme `wss`"
            }
            Protocol(ProtocolError::HandshakeIncomplete) => self.causes_of_no_answer(),
            Io(error) if matches!(error.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::UnexpectedEof) => {
                self.causes_of_no_answer()
            }
            _ => return transport_error(error),
        };
        match error {
            Io(error) => io::Error::new(error.kind(), format!("{error}; {cause}")).into(),
            error => TransportError::Other(format!("{error}; {cause}")),
        }
    }

    fn causes_of_no_answer(&self) -> &'static str {
        if self.is_plain() {
            "the port may expect TLS or the scheme `tcp`, or a proxy may have no server or use the PROXY protocol"
        } else {
            "a proxy may have no server, or send it the PROXY protocol"
        }
    }

    /// Fails if TLS is used and this node has no certificate to present to clients.
    pub(crate) fn can_listen(&self) -> Result<(), TransportError> {
        match self {
            Self::None => Ok(()),
            #[cfg(feature = "tls")]
            Self::Tls(tls) => tls.listener_config(transport_security::Alpn::Web).map(drop),
        }
    }

    pub(crate) async fn connect(
        &self,
        authority: &str,
        target: &DialTarget,
        stream: TcpStream,
    ) -> Result<(Box<dyn Stream>, Proven), TransportError> {
        match self {
            Self::None => {
                // Without the feature `tls`, these would be unused.
                let _ = (authority, target);
                Ok((Box::new(stream), Proven::default()))
            }
            #[cfg(feature = "tls")]
            Self::Tls(tls) => {
                let name = transport_security::server_name(authority)?;
                let config = tls.client_config_for(transport_security::Alpn::Web, target);
                Ok(proven(transport_security::connect_tcp(config, name, stream).await?))
            }
        }
    }

    pub(crate) async fn accept(&self, stream: TcpStream) -> Result<(Box<dyn Stream>, Proven), TransportError> {
        match self {
            Self::None => Ok((Box::new(stream), Proven::default())),
            #[cfg(feature = "tls")]
            Self::Tls(tls) => {
                let config = tls.listener_config(transport_security::Alpn::Web)?;
                Ok(proven(transport_security::accept_tcp(config, stream).await?))
            }
        }
    }
}

#[cfg(feature = "tls")]
fn proven(stream: transport_security::TlsStream<TcpStream>) -> (Box<dyn Stream>, Proven) {
    let proven = transport_security::proven(&stream);
    (Box::new(stream), proven)
}

/// Longest message that is accepted, in bytes. Nodes send shorter ones.
const MESSAGE_LENGTH_MAX: usize = 1024 * 1024;

pub(crate) fn config() -> WebSocketConfig {
    WebSocketConfig::default()
        .read_buffer_size(64 * 1024)
        .write_buffer_size(64 * 1024)
        .max_write_buffer_size(4 * MESSAGE_LENGTH_MAX)
        .max_message_size(Some(MESSAGE_LENGTH_MAX))
        .max_frame_size(Some(MESSAGE_LENGTH_MAX))
}

/// Converts an error of tungstenite. The statuses 401 and 403 become `PermissionDenied`, by which the node recognizes a
/// refused login.
pub(crate) fn transport_error(error: tungstenite::Error) -> TransportError {
    match error {
        #[cfg(feature = "tls")]
        tungstenite::Error::Io(error) => transport_security::transport_error(error),
        #[cfg(not(feature = "tls"))]
        tungstenite::Error::Io(error) => TransportError::Io(error),
        tungstenite::Error::Http(response) if is_refused_login(response.status()) => {
            let why = format!("the server has refused the WebSocket with the status {}", response.status());
            io::Error::new(io::ErrorKind::PermissionDenied, why).into()
        }
        error => TransportError::Other(error.to_string()),
    }
}

fn is_refused_login(status: StatusCode) -> bool {
    matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
}
