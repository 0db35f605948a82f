//! Assembles messages from chunks.

use actor_wire::Instant;
use bytes::Bytes;

use super::{
    close::CloseReason,
    counted::{ByteCount, Counted},
};
use crate::message_buffer;

/// An incomplete call, cast, reply or batch of items.
#[derive(Debug)]
pub(crate) struct Partial<H> {
    /// What its first frame has said about it.
    pub(crate) head: H,
    /// The peer's credit that it has taken.
    pub(crate) cost: u64,
    pub(crate) assembly: Assembly,
}

impl<H> Partial<H> {
    /// Begins a message of `total` bytes with its first chunk. `buffered` counts its memory.
    pub(crate) fn begin(
        head: H,
        cost: u64,
        now: Instant,
        (first, total): (&[u8], u64),
        chunk: u32,
        buffered: &ByteCount,
    ) -> Result<Box<Self>, CloseReason> {
        let assembly = Assembly::begin(message_buffer::take(total), now, total, first, chunk, buffered)?;
        Ok(Box::new(Self { head, cost, assembly }))
    }

    /// Appends the next chunk, and takes the message out of its place if that was the last one.
    pub(crate) fn complete(
        place: &mut Option<Box<Self>>,
        now: Instant,
        chunk: &[u8],
    ) -> Result<Option<Self>, CloseReason> {
        let Some(partial) = place.as_mut() else { return Ok(None) };
        let is_complete = partial.assembly.push(now, chunk)?;
        if !is_complete {
            return Ok(None);
        }
        Ok(place.take().map(|partial| *partial))
    }
}

/// The bytes of an incomplete message. It allocates memory for the bytes that have arrived, not for the announced length.
#[derive(Debug)]
pub(crate) struct Assembly {
    /// `None` if the message is no longer wanted.
    buffer: Option<Vec<u8>>,
    counted: Counted,
    received: u64,
    total: u64,
    /// The length of each chunk but the last.
    chunk: u64,
    /// When the latest chunk arrived.
    latest: Instant,
}

impl Assembly {
    /// Begins a message of `total` bytes with its first chunk, in an empty buffer.
    pub(crate) fn begin(
        buffer: Vec<u8>,
        now: Instant,
        total: u64,
        first: &[u8],
        chunk: u32,
        buffered: &ByteCount,
    ) -> Result<Self, CloseReason> {
        let chunk = u64::from(chunk);
        if total <= chunk {
            // A message that fits into one frame must not be sent in chunks.
            return Err(CloseReason::ChunkLength { length: total, expected: chunk });
        }
        let counted = buffered.count(0);
        let mut assembly = Self { buffer: Some(buffer), counted, received: 0, total, chunk, latest: now };
        assembly.push(now, first)?;
        Ok(assembly)
    }

    /// Appends the next chunk. Returns `true` if it was the last one.
    pub(crate) fn push(&mut self, now: Instant, chunk: &[u8]) -> Result<bool, CloseReason> {
        let length = chunk.len() as u64;
        let expected = self.left().min(self.chunk);
        if length != expected {
            return Err(CloseReason::ChunkLength { length, expected });
        }
        self.received = self.received.saturating_add(length);
        self.latest = now;
        if let Some(buffer) = &mut self.buffer {
            if buffer.capacity().saturating_sub(buffer.len()) < chunk.len() {
                // Growing fourfold copies at most a third of the message. The capacity never exceeds the total, so the
                // last buffer fits exactly.
                let capacity = self.received.max(buffer.len().saturating_mul(4) as u64).min(self.total);
                let capacity = usize::try_from(capacity).unwrap_or(usize::MAX);
                buffer.reserve_exact(capacity.saturating_sub(buffer.len()));
            }
            buffer.extend_from_slice(chunk);
            self.counted.add(length);
        }
        Ok(self.received == self.total)
    }

    /// Drops the message. Later chunks are counted but not kept.
    pub(crate) fn discard(&mut self) {
        self.buffer = None;
        self.counted.clear();
    }

    /// Returns the message, unless it was discarded.
    pub(crate) fn finish(self) -> Option<Bytes> {
        self.buffer.map(message_buffer::message)
    }

    pub(crate) fn is_discarded(&self) -> bool {
        self.buffer.is_none()
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Returns the number of bytes that are still to come.
    pub(crate) fn left(&self) -> u64 {
        self.total.saturating_sub(self.received)
    }

    /// When the latest chunk arrived.
    pub(crate) fn latest(&self) -> Instant {
        self.latest
    }

    /// Lets the session move `latest` forward after it has run late, so that the delay is not blamed on the peer.
    pub(crate) fn latest_mut(&mut self) -> &mut Instant {
        &mut self.latest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin(total: u64, first: &[u8]) -> Result<Assembly, CloseReason> {
        Assembly::begin(Vec::new(), Instant::now(), total, first, 1024, &ByteCount::default())
    }

    #[test]
    fn an_announced_mebibyte_takes_no_more_than_what_arrived() {
        let mut assembly = begin(1 << 20, &[1; 1024]).unwrap();
        assert_eq!(assembly.buffer.as_ref().unwrap().capacity(), 1024);
        assert_eq!(assembly.push(Instant::now(), &[2; 1024]), Ok(false));
        assert!(assembly.buffer.as_ref().unwrap().capacity() <= 4096);
    }

    #[test]
    fn a_buffer_grows_fourfold_when_it_is_full_and_ends_as_long_as_the_message() {
        let total = 50 * 1024 + 1;
        let mut assembly = begin(total, &[1; 1024]).unwrap();
        let mut capacities = vec![1024];
        for left in (1..50).rev() {
            assert_eq!(assembly.push(Instant::now(), &[2; 1024]), Ok(false), "{left}");
            capacities.push(assembly.buffer.as_ref().unwrap().capacity());
        }
        assert_eq!(assembly.push(Instant::now(), &[3]), Ok(true));
        capacities.push(assembly.buffer.as_ref().unwrap().capacity());
        capacities.dedup();
        assert_eq!(capacities, [1024, 4 * 1024, 16 * 1024, total as usize]);
    }

    #[test]
    fn a_discarded_message_is_counted_but_not_stored() {
        let mut assembly = begin(2 * 1024 + 1, &[1; 1024]).unwrap();
        assembly.discard();
        assert_eq!(assembly.push(Instant::now(), &[2; 1024]), Ok(false));
        assert!(assembly.push(Instant::now(), &[3; 2]).is_err());
        assert_eq!(assembly.push(Instant::now(), &[3]), Ok(true));
        assert_eq!(assembly.finish(), None);
    }

    #[test]
    fn a_chunk_of_another_length_than_is_due_is_refused() {
        assert!(begin(1024, &[0; 1024]).is_err());
        assert!(begin(4096, &[0; 10]).is_err());
        let mut assembly = begin(1030, &[0; 1024]).unwrap();
        for length in [0, 1, 7, 1024] {
            let wrong = Err(CloseReason::ChunkLength { length: length as u64, expected: 6 });
            assert_eq!(assembly.push(Instant::now(), &vec![0; length]), wrong);
        }
        assert_eq!(assembly.push(Instant::now(), &[0; 6]), Ok(true));
        assert_eq!(assembly.finish().unwrap().len(), 1030);
    }

    #[test]
    fn the_memory_of_a_partial_message_is_counted_until_it_is_released() {
        let buffered = ByteCount::default();
        let begin = || Assembly::begin(Vec::new(), Instant::now(), 1 << 20, &[1; 1024], 1024, &buffered).unwrap();
        let mut one = begin();
        let mut other = begin();
        one.push(Instant::now(), &[2; 1024]).unwrap();
        assert_eq!(buffered.bytes(), 3 * 1024);
        other.discard();
        other.push(Instant::now(), &[2; 1024]).unwrap();
        assert_eq!(buffered.bytes(), 2 * 1024);
        drop((one, other));
        assert_eq!(buffered.bytes(), 0);
    }
}
