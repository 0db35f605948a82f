//! WebSocket connections, with and without TLS.

mod browser;
mod certificates;
mod conformance;
mod conformance_secure;
mod siege;
mod strangers;
