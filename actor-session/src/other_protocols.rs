//! Recognizes a peer that speaks another protocol by its first four bytes.

use super::hello::MAGIC;

/// Returns the end of the message about a peer that has begun with these bytes. It is empty if they say nothing.
pub(crate) fn likely_cause(start: &[u8]) -> &'static str {
    match start {
        // A record with an alert or with a handshake.
        [0x15 | 0x16, 3, ..] => ", which is TLS; both sides need the same scheme, such as `tls` or `wss`",
        b"GET " | b"HTTP" => ", which is HTTP without TLS, as for the scheme `ws`; check the scheme and the port",
        _ if start == MAGIC.as_slice() => ", as a node does over `tcp`, without TLS; both sides need the same scheme",
        _ if is_proxy_header(start) => {
            ", which is the PROXY protocol; nodes do not read it, so turn it off in the proxy"
        }
        _ => "",
    }
}

/// Returns `true` for versions 1 and 2 of the PROXY protocol.
pub(crate) fn is_proxy_header(start: &[u8]) -> bool {
    matches!(start, b"PROX" | b"\r\n\r\n")
}
