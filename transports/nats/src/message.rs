//! The messages that two nodes exchange over NATS.
//!
//! Each end of a connection has an inbox: a subject that only it subscribes to. Messages that need an answer, or that
//! must find out whether the peer is still there, name the sender's inbox as their reply subject.
//!
//! | kind | position | content |
//! |---|---|---|
//! | 1 open | bytes that the peer may send | `distributed-actor/1` |
//! | 2 accept | bytes that the peer may send | |
//! | 3 data | bytes sent before these | bytes |
//! | 4 grant | bytes that the peer may send in all | |
//! | 5 end | bytes sent in all | |
//! | 6 refuse | 0 | |
//! | 7 probe | 0 | |
//!
//! A message is a checksum (four bytes), its kind (one byte), its position (eight bytes) and its content. Numbers are
//! little-endian. The checksum is the CRC-32 of all that follows it, so the frames in the content need none.
//!
//! `open` and `probe` go to the subject at which a node listens. A listener answers a probe with `refuse`.

use async_nats::{Subject, message::OutboundMessage};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Bytes before the content.
pub(crate) const HEAD_LENGTH: usize = 13;
/// The content of `open`: the name and the version of this protocol.
pub(crate) const PROTOCOL: &[u8] = b"distributed-actor/1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Open = 1,
    Accept,
    Data,
    Grant,
    End,
    Refuse,
    Probe,
}

/// Returns a message whose content is in these pieces.
pub(crate) fn compose(
    to: &Subject,
    reply: Option<&Subject>,
    kind: Kind,
    position: u64,
    content: &[&[u8]],
) -> OutboundMessage {
    let payload = payload(kind, position, content);
    OutboundMessage { subject: to.clone(), reply: reply.cloned(), payload, headers: None }
}

fn payload(kind: Kind, position: u64, content: &[&[u8]]) -> Bytes {
    let mut message = BytesMut::with_capacity(HEAD_LENGTH + content.iter().map(|piece| piece.len()).sum::<usize>());
    // Room for the checksum, which is filled in last.
    message.put_u32_le(0);
    message.put_u8(kind as u8);
    message.put_u64_le(position);
    for piece in content {
        message.put_slice(piece);
    }
    let (checksum, checked) = message.split_at_mut(4);
    checksum.copy_from_slice(&crc32fast::hash(checked).to_le_bytes());
    message.freeze()
}

/// Splits a message into its kind, its position and its content. Returns `None` if it is damaged, or not from a node.
pub(crate) fn parse(mut message: Bytes) -> Option<(Kind, u64, Bytes)> {
    if message.len() < HEAD_LENGTH || message.get_u32_le() != crc32fast::hash(&message) {
        return None;
    }
    let kind = match message.get_u8() {
        1 => Kind::Open,
        2 => Kind::Accept,
        3 => Kind::Data,
        4 => Kind::Grant,
        5 => Kind::End,
        6 => Kind::Refuse,
        7 => Kind::Probe,
        _ => return None,
    };
    Some((kind, message.get_u64_le(), message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_read_as_it_was_written() {
        let all = [Kind::Open, Kind::Accept, Kind::Data, Kind::Grant, Kind::End, Kind::Refuse, Kind::Probe];
        for kind in all {
            let message = payload(kind, 1 << 40, &[b"con", b"tent"]);
            assert_eq!(parse(message), Some((kind, 1 << 40, Bytes::from_static(b"content"))));
        }
    }

    #[test]
    fn a_message_with_any_bit_changed_is_none() {
        let message = payload(Kind::Data, 7, &[b"content"]).to_vec();
        for bit in 0..8 * message.len() {
            let mut damaged = message.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(parse(damaged.into()), None, "bit {bit}");
        }
    }

    #[test]
    fn a_message_of_an_unknown_kind_is_none() {
        for kind in [0, 8] {
            let message = [kind, 0, 0, 0, 0, 0, 0, 0, 0];
            assert_eq!(parse([&crc32fast::hash(&message).to_le_bytes()[..], &message].concat().into()), None);
        }
    }

    #[test]
    fn messages_of_others_are_none() {
        for message in [&b""[..], b"12345678", b"\x00\0\0\0\0\0\0\0\0", b"{\"json\": true}"] {
            assert_eq!(parse(Bytes::from_static(message)), None);
        }
    }
}
