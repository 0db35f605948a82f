//! A frame is a length, the id of a call, and a value.

use std::sync::{Arc, Mutex};

use bytes::{Buf, Bytes, BytesMut};
use serde::Serialize;
use tokio::{
    io::AsyncReadExt,
    net::tcp::{OwnedReadHalf, OwnedWriteHalf},
    sync::Notify,
};

const HEAD_LENGTH: usize = 8;
/// A longer frame is written at once, instead of being copied.
const COLLECTED_LENGTH_MAX: usize = 8192;

/// Returns the frame of the value that `encode` appends.
pub(super) fn frame(id: u32, encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut frame = Vec::with_capacity(128);
    frame.extend([0; HEAD_LENGTH]);
    encode(&mut frame);
    let length = (frame.len() - HEAD_LENGTH) as u32;
    frame[..4].copy_from_slice(&length.to_le_bytes());
    frame[4..HEAD_LENGTH].copy_from_slice(&id.to_le_bytes());
    frame
}

pub(super) fn compact(id: u32, value: &impl Serialize) -> Vec<u8> {
    frame(id, |bytes| postcard::to_extend(value, bytes).unwrap())
}

pub(super) struct Input {
    socket: OwnedReadHalf,
    bytes: BytesMut,
}

impl Input {
    pub(super) fn new(socket: OwnedReadHalf) -> Self {
        Self { socket, bytes: BytesMut::new() }
    }

    /// Returns `false` at the end of the connection.
    pub(super) async fn read(&mut self) -> bool {
        if self.bytes.capacity() - self.bytes.len() < 4096 {
            self.bytes.reserve(64 << 10);
        }
        self.socket.read_buf(&mut self.bytes).await.is_ok_and(|count| count > 0)
    }

    pub(super) fn next_frame(&mut self) -> Option<(u32, Bytes)> {
        let length = u32::from_le_bytes(*self.bytes.first_chunk()?) as usize;
        if self.bytes.len() < HEAD_LENGTH + length {
            self.bytes.reserve(HEAD_LENGTH + length - self.bytes.len());
            return None;
        }
        self.bytes.advance(4);
        let id = self.bytes.get_u32_le();
        Some((id, self.bytes.split_to(length).freeze()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }
}

pub(super) struct Output {
    socket: OwnedWriteHalf,
    unsent: Mutex<BytesMut>,
    has_unsent: Notify,
}

impl Output {
    pub(super) fn start(socket: OwnedWriteHalf) -> Arc<Self> {
        let output = Arc::new(Self { socket, unsent: Mutex::default(), has_unsent: Notify::new() });
        tokio::spawn(output.clone().write());
        output
    }

    /// Writes a frame at once if it `is_alone` or long, and otherwise together with the next ones.
    pub(super) fn send(&self, frame: &[u8], is_alone: bool) {
        let mut unsent = self.unsent.lock().unwrap();
        let mut written = 0;
        if unsent.is_empty() && (is_alone || frame.len() > COLLECTED_LENGTH_MAX) {
            written = self.socket.try_write(frame).unwrap_or(0);
        }
        if written < frame.len() {
            unsent.extend_from_slice(&frame[written..]);
            self.has_unsent.notify_one();
        }
    }

    /// Returns `true` if all was written.
    pub(super) fn try_flush(&self) -> bool {
        let mut unsent = self.unsent.lock().unwrap();
        if !unsent.is_empty() {
            let count = self.socket.try_write(&unsent).unwrap_or(0);
            unsent.advance(count);
        }
        unsent.is_empty()
    }

    async fn write(self: Arc<Self>) {
        loop {
            self.has_unsent.notified().await;
            tokio::task::yield_now().await;
            while !self.try_flush() {
                if self.socket.writable().await.is_err() {
                    return;
                }
            }
        }
    }
}
