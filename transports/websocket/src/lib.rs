//! WebSocket transport: `ws://host:port/path`, and `wss://host:port/path` with the feature `tls`.
//!
//! For networks whose firewalls and proxies block other protocols. `ws` is not encrypted. It is meant for use within
//! one machine, or behind a proxy on that machine that terminates TLS. Clients of such a proxy need
//! `WebSocketTransport::allow_tls_proxy`.
//!
//! Browsers let every web page connect to a WebSocket, even on the local machine. Requests from web pages are therefore
//! refused, unless their origin is [allowed](WebSocketTransport::allow_origin).

#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg(feature = "pages")]
mod exposed;
mod halves;
#[cfg(feature = "pages")]
mod login;
mod origin;
#[cfg(feature = "pages")]
mod pages;
#[cfg(feature = "pages")]
mod relogin;
mod stream;
mod transport;

#[cfg(feature = "tls")]
pub use transport_security::{Identity, Tls, Trust};

pub use self::transport::WebSocketTransport;
#[cfg(feature = "pages")]
pub use self::{login::Login, pages::Pages};
