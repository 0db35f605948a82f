//! Unix domain socket transport: `unix:///path/of/the/socket`, between processes of one machine.
//!
//! No data leaves the machine, and file permissions control access: only the user that created a socket can connect to
//! it, unless [`UnixTransport::mode`] says otherwise. On systems without Unix domain sockets this crate is empty.
#![cfg(unix)]

mod peers;
mod transport;

pub use self::transport::UnixTransport;
