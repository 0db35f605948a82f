//! The byte stream below a WebSocket: TCP, with or without TLS.

use std::io;

use actor_transport::{__private::Proven, DialTarget, TransportError};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_tungstenite::tungstenite::{self, http::StatusCode, protocol::WebSocketConfig};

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
                Ok(proven(transport_security::connect(config, name, stream).await?))
            }
        }
    }

    pub(crate) async fn accept(&self, stream: TcpStream) -> Result<(Box<dyn Stream>, Proven), TransportError> {
        match self {
            Self::None => Ok((Box::new(stream), Proven::default())),
            #[cfg(feature = "tls")]
            Self::Tls(tls) => {
                let config = tls.listener_config(transport_security::Alpn::Web)?;
                Ok(proven(transport_security::accept(config, stream).await?))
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
        tungstenite::Error::Http(response)
            if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) =>
        {
            let why = format!("the server has refused the WebSocket with the status {}", response.status());
            io::Error::new(io::ErrorKind::PermissionDenied, why).into()
        }
        error => TransportError::Other(error.to_string()),
    }
}
