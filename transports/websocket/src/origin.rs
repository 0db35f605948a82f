//! Decides which web pages may connect.

use std::sync::Arc;

use actor_transport::TransportError;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::{
    WebSocketStream, accept_hdr_async_with_config,
    tungstenite::{
        handshake::server::{ErrorResponse, Request, Response},
        http::{HeaderMap, StatusCode, header::ORIGIN},
    },
};

use crate::stream::{config, transport_error};

/// The origins of web pages that may connect.
///
/// Browsers let any page connect to any address, including the local machine, and send the page's origin with the
/// request. Nodes do not send an origin.
#[derive(Debug, Clone, Default)]
pub(crate) struct Origins(Arc<Vec<String>>);

impl Origins {
    pub(crate) fn allow(&mut self, origin: &str) {
        // Browsers send an origin without a slash at its end, and without the usual port.
        let origin = origin.trim_end_matches('/').to_ascii_lowercase();
        let usual_port = if origin.starts_with("https:") { ":443" } else { ":80" };
        let all = Arc::make_mut(&mut self.0);
        all.extend(origin.strip_suffix(usual_port).map(String::from));
        all.push(origin);
    }

    /// Returns these origins or, if there are none, those of a server at `host`.
    ///
    /// A hostile site can point its own domain at this server (DNS rebinding), and so choose `host`. A domain name is
    /// therefore trusted only with a hook, which can check the cookies that such a page lacks.
    #[cfg(feature = "pages")]
    pub(crate) fn or_own(&self, host: &str, has_hook: bool) -> Self {
        let mut origins = self.clone();
        let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
        let is_domain =
            name.contains('.') && !name.ends_with(".localhost") && name.parse::<std::net::Ipv4Addr>().is_err();
        if self.0.is_empty() && (has_hook || !is_domain) {
            origins.allow(&format!("http://{host}"));
            origins.allow(&format!("https://{host}"));
        }
        origins
    }

    /// Accepts the WebSocket handshake, or refuses it because of its origin.
    pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> Result<WebSocketStream<S>, TransportError> {
        let mut refused = None;
        #[allow(clippy::result_large_err, reason = "tungstenite wants it so")]
        let check = |request: &Request, response: Response| match self.refused(request.headers()) {
            None => Ok(response),
            Some(origin) => {
                refused = Some(origin);
                let mut response = ErrorResponse::new(Some("this origin is not allowed".into()));
                *response.status_mut() = StatusCode::FORBIDDEN;
                Err(response)
            }
        };
        let accepted = accept_hdr_async_with_config(stream, check, Some(config())).await;
        accepted.map_err(|error| match refused {
            Some(origin) => TransportError::Other(format!(
                "a web page of origin `{origin}` tried to connect; see `WebSocketTransport::allow_origin`"
            )),
            None => transport_error(error),
        })
    }

    /// Returns the first origin in the request that is not allowed.
    pub(crate) fn refused(&self, headers: &HeaderMap) -> Option<String> {
        let mut origins = headers.get_all(ORIGIN).iter().map(|origin| String::from_utf8_lossy(origin.as_bytes()));
        origins.find(|origin| !self.0.contains(&origin.to_ascii_lowercase())).map(String::from)
    }
}
