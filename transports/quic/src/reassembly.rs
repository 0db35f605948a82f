//! Puts the pieces of a connection's streams in order.
//!
//! quinn would do that, but it ends a connection if one stream has more than 1,024 gaps. On a long link, a router whose queue
//! overflows for a moment causes more.

use std::collections::BTreeMap;

use actor_transport::TransportError;
use bytes::Bytes;

use crate::config::{BULK_STREAMS, UNREAD_BYTES_MAX};

/// The memory that a piece takes beside its bytes.
const PIECE_OVERHEAD: usize = 96;

/// Keeps what has arrived behind a lost packet. The main stream has the number 0, and those for large messages follow.
#[derive(Default)]
pub(crate) struct Reassembly {
    /// For each stream, the offset up to which it was delivered.
    delivered: [u64; BULK_STREAMS as usize + 1],
    /// The pieces behind a gap, by their stream and offset.
    early: BTreeMap<(usize, u64), Box<[u8]>>,
    early_bytes: usize,
}

impl Reassembly {
    /// Returns a piece if it is the next of its stream, and otherwise keeps it. quinn delivers no byte twice.
    ///
    /// # Errors
    /// Fails if the peer has sent more behind its gaps than a node ever has in flight.
    pub(crate) fn add(&mut self, stream: usize, offset: u64, piece: Bytes) -> Result<Option<Bytes>, TransportError> {
        if offset == self.delivered[stream] {
            self.delivered[stream] += piece.len() as u64;
            return Ok(Some(piece));
        }
        self.early_bytes += piece.len() + PIECE_OVERHEAD;
        if self.early_bytes > UNREAD_BYTES_MAX as usize {
            let why = format!("the peer has sent more than {UNREAD_BYTES_MAX} bytes behind missing ones");
            return Err(TransportError::Other(why));
        }
        // A copy, because the piece keeps a whole batch of packets alive.
        self.early.insert((stream, offset), Box::from(&*piece));
        Ok(None)
    }

    /// Returns the next piece of a stream, if it has arrived early.
    pub(crate) fn take(&mut self, stream: usize) -> Option<Bytes> {
        let piece = self.early.remove(&(stream, self.delivered[stream]))?;
        self.early_bytes -= piece.len() + PIECE_OVERHEAD;
        self.delivered[stream] += piece.len() as u64;
        Some(piece.into())
    }
}

#[cfg(test)]
mod tests {
    use actor_wire::split_mix;

    use super::*;

    #[test]
    fn shuffled_pieces_of_all_streams_are_delivered_in_order() {
        for seed in 0..50_u64 {
            let sent: Vec<Vec<u8>> = (0..=BULK_STREAMS).map(|stream| (stream..250).collect()).collect();
            let length = 1 + seed as usize % 13;
            let mut pieces = Vec::new();
            for (stream, bytes) in sent.iter().enumerate() {
                pieces.extend(bytes.chunks(length).enumerate().map(|(at, piece)| (stream, at * length, piece)));
            }
            pieces.sort_by_key(|&(stream, offset, _)| split_mix(seed << 32 | (stream << 16 | offset) as u64));
            let mut reassembly = Reassembly::default();
            let mut received = vec![Vec::new(); sent.len()];
            for (stream, offset, piece) in pieces {
                let mut next = reassembly.add(stream, offset as u64, Bytes::copy_from_slice(piece)).unwrap();
                while let Some(piece) = next {
                    received[stream].extend_from_slice(&piece);
                    next = reassembly.take(stream);
                }
            }
            assert_eq!(received, sent, "seed {seed}");
            assert_eq!(reassembly.early_bytes, 0);
        }
    }

    #[test]
    fn a_gap_holds_a_whole_window_of_packets_but_no_endless_ones() {
        for (length, allowed) in [(1100, (28 << 20) / 1100..32_000), (1, 300_000..400_000)] {
            let mut reassembly = Reassembly::default();
            let piece = Bytes::from(vec![0; length as usize]);
            let kept = (1..500_000).take_while(|at| reassembly.add(0, at * length, piece.clone()).is_ok()).count();
            assert!(allowed.contains(&kept), "{kept} pieces of {length} bytes");
        }
    }
}
