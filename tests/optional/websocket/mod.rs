//! WebSocket connections, with and without TLS.

mod browser;
mod certificates;
mod conformance;
mod conformance_secure;
mod logins;
mod pages;
mod siege;
mod strangers;
mod urls;
