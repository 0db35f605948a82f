//! The connections that authors of transports build on: over streams, over messages, and after a handshake.

use std::{
    assert_matches,
    collections::VecDeque,
    future::poll_fn,
    io,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use actor_testkit::poll_then_drop;
use bytes::{Bytes, BytesMut};
use distributed_actor::transport::{Connection, Sender, TransportError, message_connection, stream_connection};
use futures::{StreamExt, channel::mpsc, sink, stream};
use tokio::io::{AsyncWrite, empty};

async fn send(sender: &mut dyn Sender, pieces: &[&'static str]) -> Result<(), TransportError> {
    let mut batch: VecDeque<Bytes> = pieces.iter().map(|piece| Bytes::from(*piece)).collect();
    poll_fn(|cx| sender.poll_send(cx, &mut batch)).await?;
    assert!(batch.is_empty());
    Ok(())
}

/// Takes one byte at a time, from the first buffer only, and at most `room`.
struct Narrow {
    written: Arc<Mutex<Vec<u8>>>,
    room: usize,
    is_vectored: bool,
}

impl AsyncWrite for Narrow {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut written = self.written.lock().unwrap();
        let length = bytes.len().min(1).min(self.room - written.len());
        written.extend(&bytes[..length]);
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        self.is_vectored
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

#[tokio::test]
async fn a_stream_connection_skips_empty_pieces_and_notices_a_full_writer() {
    for is_vectored in [false, true] {
        let written = Arc::<Mutex<Vec<u8>>>::default();
        let writer = Narrow { written: written.clone(), room: 5, is_vectored };
        let (_, mut sender) = stream_connection(empty(), writer, "peer", true).split();
        // More empty pieces than one vectored write takes.
        let many = [&[""; 100][..], &["d"], &[""; 100], &["e", ""]].concat();
        for pieces in [&["", "a"][..], &[""], &["bc", "", ""], &many] {
            send(&mut *sender, pieces).await.unwrap();
        }
        assert_eq!(*written.lock().unwrap(), b"abcde");
        let full = send(&mut *sender, &["", "f"]).await;
        assert_matches!(&full, Err(TransportError::Io(error)) if error.kind() == io::ErrorKind::WriteZero);
    }
}

#[tokio::test]
async fn messages_are_never_empty_or_too_long() {
    for (length_max, expected) in
        [(1, &["a", "b", "c", "d", "e"][..]), (3, &["a", "bcd", "e"]), (usize::MAX, &["abcde"])]
    {
        let (sink, messages) = mpsc::unbounded();
        let connection = message_connection(stream::empty(), sink, "peer").message_length_max(length_max);
        let (_, mut sender) = Box::<dyn Connection>::from(connection).split();
        send(&mut *sender, &["", ""]).await.unwrap();
        send(&mut *sender, &["", "a", "", "bcde", ""]).await.unwrap();
        drop(sender);
        assert_eq!(messages.collect::<Vec<_>>().await, expected);
    }
}

#[test]
#[should_panic = "`message_length_max` is 0"]
fn a_message_needs_room_for_a_byte() {
    let _ = message_connection(stream::empty(), sink::drain(), "peer").message_length_max(0);
}

#[tokio::test]
async fn empty_messages_neither_end_a_connection_nor_keep_its_task() {
    let empties = || stream::repeat_with(|| Ok(Bytes::new()));
    // This stream panics if it is polled after its end.
    let last = stream::unfold(true, async |is_first| is_first.then(|| (Ok("ab".into()), false)));
    let connection = message_connection(empties().take(1000).chain(last), sink::drain(), "peer");
    let (mut receiver, _) = Box::<dyn Connection>::from(connection).split();
    let mut into = BytesMut::from("x");
    for expected in [2, 0, 0] {
        assert_eq!(poll_fn(|cx| receiver.poll_receive(cx, &mut into)).await.unwrap(), expected);
    }
    assert_eq!(into, "xab");

    let (mut receiver, _) = Box::<dyn Connection>::from(message_connection(empties(), sink::drain(), "peer")).split();
    assert!(poll_then_drop(3, poll_fn(|cx| receiver.poll_receive(cx, &mut into))).await.is_none());
}

#[tokio::test]
async fn a_sink_that_only_flushes_is_dropped_by_a_close_and_a_failed_one_is_not_used_again() {
    let over_channel = || {
        let (channel, messages) = tokio::sync::mpsc::unbounded_channel();
        let sink = sink::unfold(channel, async |channel, message: Bytes| {
            channel.send(message).map(|()| channel).map_err(|_| io::Error::from(io::ErrorKind::ConnectionReset))
        });
        (Box::<dyn Connection>::from(message_connection(stream::empty(), sink, "peer")).split().1, messages)
    };
    let (mut sender, mut messages) = over_channel();
    send(&mut *sender, &["a"]).await.unwrap();
    for _ in 0..2 {
        poll_fn(|cx| sender.poll_close(cx)).await.unwrap();
    }
    assert_eq!((messages.recv().await, messages.recv().await), (Some("a".into()), None));
    assert!(send(&mut *sender, &["b"]).await.is_err());

    let (mut sender, _) = over_channel();
    for kind in [io::ErrorKind::ConnectionReset, io::ErrorKind::BrokenPipe] {
        let sent = send(&mut *sender, &["a"]).await;
        assert_matches!(&sent, Err(TransportError::Io(error)) if error.kind() == kind);
    }
}
