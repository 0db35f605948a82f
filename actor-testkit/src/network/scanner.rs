//! Finds calls and replies in the data on a cable.

use std::collections::BTreeMap;

use actor_node::protocol::{Frame, Request};
use actor_wire::compression::plain_length;

/// The first bytes of a greeting (`docs/protocol.md`, section 3).
const MAGIC: &[u8] = b"\xDACT1";
/// Length of a greeting's magic number, length and checksum, in bytes.
const GREETING_HEADER: usize = 10;
/// Length of a frame's length field and checksum, in bytes. Frames have checksums because simulated connections do not
/// protect their data.
const FRAME_HEADER: usize = 8;

/// Parses the data of one direction, which may arrive in pieces of any length.
#[derive(Debug, Default)]
pub(super) struct Scanner {
    /// The beginning of the next greeting or frame.
    pending: Vec<u8>,
    /// Number of bytes before it.
    position: u64,
    /// The position behind the latest greeting.
    greetings_end: u64,
    /// Method names, by the indices that the sender has defined.
    methods: BTreeMap<u32, String>,
}

/// A message that tests can hold back or record. Positions are counted in bytes from the start of the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Seen {
    /// A call or a cast, or the beginning of a large one.
    Call {
        begin: u64,
        end: u64,
        instance: u64,
        method: String,
        is_cast: bool,
        /// Length of the arguments, in bytes.
        length: u64,
    },
    /// A reply: a result, an error, or the beginning of a large one.
    Answer { begin: u64 },
}

impl Scanner {
    /// Parses the next bytes, and appends the calls and replies that they complete to `seen`.
    pub(super) fn feed(&mut self, bytes: &[u8], seen: &mut Vec<Seen>) {
        // A frame may arrive in pieces. Its incomplete start stays in `pending` until the next call.
        let mut input = std::mem::take(&mut self.pending);
        input.extend_from_slice(bytes);
        let mut rest = &input[..];
        while let Some((unit, after)) = length_of(rest).and_then(|length| rest.split_at_checked(length)) {
            let begin = self.position;
            self.position += unit.len() as u64;
            rest = after;
            if unit.starts_with(MAGIC) {
                self.greetings_end = self.position;
                continue;
            }
            let body = unit.get(FRAME_HEADER..).unwrap_or_default();
            let (frame, is_compressed) = match Frame::parse(body) {
                Ok(Frame::Compressed { wrapped, .. }) => (Frame::parse(wrapped), true),
                frame => (frame, false),
            };
            let length = |request: &Request<'_>| {
                let sent_length = request.total.unwrap_or(request.payload.len() as u64);
                if is_compressed { plain_length(request.payload).unwrap_or(sent_length) } else { sent_length }
            };
            match frame {
                Ok(Frame::Reply { .. } | Frame::Error { .. }) => seen.push(Seen::Answer { begin }),
                Ok(Frame::DefineMethod { index, name, .. }) => {
                    self.methods.insert(index, name.to_owned());
                }
                Ok(Frame::Call { request, .. }) => {
                    let is_cast = false;
                    seen.push(self.call(begin, &request, is_cast, length(&request)));
                }
                Ok(Frame::Cast { request, .. }) => {
                    let is_cast = true;
                    seen.push(self.call(begin, &request, is_cast, length(&request)));
                }
                _ => {}
            }
        }
        input.drain(..input.len() - rest.len());
        self.pending = input;
    }

    /// Returns where the latest greeting ends. The trace's hash leaves greetings out, because they have random bits.
    pub(super) fn greetings_end(&self) -> u64 {
        self.greetings_end
    }

    fn call(&self, begin: u64, request: &Request<'_>, is_cast: bool, length: u64) -> Seen {
        Seen::Call {
            begin,
            end: self.position,
            instance: request.instance,
            method: self.methods.get(&request.method).cloned().unwrap_or_default(),
            is_cast,
            length,
        }
    }
}

/// Returns the length of the greeting or frame at the front of `input`, once that is known.
fn length_of(input: &[u8]) -> Option<usize> {
    Some(match input.strip_prefix(MAGIC) {
        Some(greeting) => GREETING_HEADER + usize::from(u16::from_le_bytes(*greeting.first_chunk()?)),
        None => FRAME_HEADER.saturating_add(u32::from_le_bytes(*input.first_chunk()?) as usize),
    })
}

#[cfg(test)]
mod tests {
    use actor_node::protocol::CallId;

    use super::*;

    #[test]
    fn calls_and_answers_are_seen_in_whatever_pieces_they_come() {
        let mut bytes = b"\xDACT1\x05\x00\0\0\0\0hello".to_vec();
        let request =
            Request { instance: 7, method: 3, remaining_ms: 1, trace: None, chain: &[], total: None, payload: b"args" };
        let id = CallId { slot: 0, generation: 0 };
        let mut begins = Vec::new();
        for frame in [
            Frame::DefineMethod { index: 3, hash: 1, name: "a::B::c", signature: "", structure: 0 },
            Frame::Ping,
            Frame::Call { id, request },
            Frame::Reply { id, thrown: false, total: None, payload: &[9; 300] },
            Frame::Pong,
        ] {
            begins.push(bytes.len() as u64);
            frame.enclose(true, &mut bytes);
        }
        let call = Seen::Call {
            begin: begins[2],
            end: begins[3],
            instance: 7,
            method: "a::B::c".into(),
            is_cast: false,
            length: 4,
        };
        for length in [1, 2, 3, 7, 50, bytes.len()] {
            let mut scanner = Scanner::default();
            let mut seen = Vec::new();
            for piece in bytes.chunks(length) {
                scanner.feed(piece, &mut seen);
            }
            assert_eq!(seen, [call.clone(), Seen::Answer { begin: begins[3] }], "pieces of {length}");
        }
    }
}
