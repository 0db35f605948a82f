//! The guarantees of the transport itself: bytes arrive in order, in both directions, until a reported end.

use std::{
    collections::VecDeque,
    panic::resume_unwind,
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::Bytes;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    ends::{ConnectionEnd, FIRST, Incoming, Outgoing, TestListener, fail},
    ground::Ground,
    worker::pattern,
};

/// Time after which an operation counts as blocked.
const SHORT: Duration = Duration::from_millis(50);
/// The most that a sender may take while its peer does not read.
const UNREAD_MAX: usize = 256 << 20;

pub async fn an_address_can_be_listened_on_and_connected_to(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    let address = server.dialer.address.clone();
    for scheme in [ground.transport("server").scheme(), server.dialer.transport.scheme()] {
        if address.scheme() != scheme {
            let did = format!("`Listener::address` returned {address}, but `Transport::scheme` returned `{scheme}`.");
            fail(did, "The address of a listener must have the scheme of its transport.");
        }
    }
    let (dialed, accepted) = server.ends().await;
    if dialed.remote.is_empty() || accepted.remote.is_empty() {
        fail("`Connection::remote` returned an empty text.", "It must describe the peer, at both ends.");
    }
}

pub async fn both_ends_say_alike_what_the_connection_proves(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    let (dialed, accepted) = server.ends().await;
    let differs = |method: &str, why: &str| {
        let did = format!("`Connection::{method}` returned different values at the two ends of a connection.");
        fail(did, &format!("Both ends must return the same value, because {why}."));
    };
    if dialed.keeps_integrity != accepted.keeps_integrity {
        differs("keeps_integrity", "it decides whether frames have checksums");
    }
    if dialed.channel_binding != accepted.channel_binding {
        differs("channel_binding", "nodes prove their shared secret with it");
    }
    if dialed.bulk_streams != accepted.bulk_streams {
        differs("bulk_streams", "each end reads the streams that the other one writes");
    }
    let (another, _) = server.ends().await;
    if dialed.channel_binding.is_some() && another.channel_binding == dialed.channel_binding {
        let did = "`Connection::channel_binding` returned the same value for two connections.";
        fail(did, "It must differ for every connection, or be `None`.");
    }
}

pub async fn bytes_arrive_in_order_both_ways_at_once(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    let flow = async |outgoing: &mut Outgoing, incoming: &mut Incoming, seed: usize| {
        let all = pattern(1 << 20, seed);
        let sending = async {
            let mut rest = all.clone();
            let mut length = seed;
            while !rest.is_empty() {
                // Use pieces of various lengths, in batches of various lengths.
                let batch = (0..1 + length % 5).map(|_| {
                    length = (length * 7919 + 13) % 6007;
                    rest.split_to(length.min(rest.len()))
                });
                outgoing.send(batch.collect::<Vec<_>>()).await;
            }
        };
        tokio::join!(incoming.expect_only(&all), sending);
    };
    tokio::join!(flow(&mut one.outgoing, &mut other.incoming, 1), flow(&mut other.outgoing, &mut one.incoming, 2));
}

pub async fn thousands_of_small_pieces_arrive_as_one_stream(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    let all = pattern(16_384, 5);
    let mut rest = all.clone();
    let pieces: Vec<_> = (0..).map_while(|at| cut(&mut rest, 1 + at % 7)).collect();
    assert!(pieces.len() > 4000);
    tokio::join!(one.outgoing.send(pieces), other.incoming.expect_only(&all));
}

/// Takes up to `length` bytes from the front. Returns `None` once nothing is left.
fn cut(rest: &mut Bytes, length: usize) -> Option<Bytes> {
    let piece = rest.split_to(length.min(rest.len()));
    if piece.is_empty() { None } else { Some(piece) }
}

pub async fn a_piece_of_megabytes_arrives_whole(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    let all = pattern(5 << 20, 9);
    tokio::join!(one.outgoing.send([all.clone()]), other.incoming.expect_only(&all));
}

pub async fn pieces_of_nothing_are_passed_over(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    one.outgoing.send([]).await;
    one.outgoing.send([Bytes::new(), Bytes::new()]).await;
    one.outgoing.send([Bytes::new(), Bytes::from_static(b"a"), Bytes::new(), Bytes::from_static(b"b")]).await;
    other.incoming.expect_only(b"ab").await;
}

pub async fn a_receiver_that_does_not_read_holds_its_sender_up(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    let piece = pattern(64 << 10, 3);
    // It takes a moment until all buffers on the way are full.
    for _ in 0..fill(&mut one.outgoing, &piece, SHORT * 4).await {
        other.incoming.expect(&piece).await;
    }
}

/// Sends `piece` to a peer that does not read, until that has waited for `time`. Returns how often it was sent whole.
async fn fill(outgoing: &mut Outgoing, piece: &Bytes, time: Duration) -> usize {
    let must = "While the peer does not read, it must return `Pending` once its buffers are full. A queue without a \
                limit could use up all memory.";
    for sent in 0..UNREAD_MAX / piece.len() {
        match timeout(time, outgoing.try_send(piece.clone())).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => fail(format!("`Sender::poll_send` failed with \"{error}\" after {sent} pieces."), must),
            Err(_) => return sent,
        }
    }
    fail(format!("`Sender::poll_send` took {UNREAD_MAX} bytes, although the peer read none."), must)
}

pub async fn data_added_while_a_send_is_blocked_is_sent_after_it(ground: &Ground) {
    let (mut one, mut other) = TestListener::new(ground).await.ends().await;
    let piece = |number: usize| pattern(256 << 10, number * 17);
    let mut batch = VecDeque::new();
    let mut added = 0;
    while added < 1000 {
        batch.push_back(piece(added));
        added += 1;
        // Poll without a waker, as the writers of nodes do.
        let polled = one.outgoing.poll_send(&mut Context::from_waker(Waker::noop()), &mut batch);
        match polled {
            Poll::Pending if added > 8 => break,
            Poll::Ready(Err(error)) => fail(
                format!("`Sender::poll_send` failed with \"{error}\" while the peer did not read."),
                "It must return `Pending` then, and accept more pieces in the batch at the next poll.",
            ),
            _ => tokio::task::yield_now().await,
        }
    }
    let reading = async {
        for number in 0..added {
            other.incoming.expect(&piece(number)).await;
        }
    };
    tokio::join!(one.outgoing.send(batch), reading);
}

pub async fn an_end_is_seen_behind_all_that_was_sent(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    for speaker_dialed in [true, false] {
        let (mut speaker, mut other) = ordered(server.ends().await, speaker_dialed);
        let all = pattern(100_000, 8);
        let speaking = async {
            speaker.outgoing.send([all.clone()]).await;
            speaker.outgoing.close().await;
        };
        tokio::join!(speaking, other.incoming.expect_only(&all));
        other.incoming.expect_close().await;
    }
}

/// Returns both ends, beginning with the one that is to send.
fn ordered((dialed, accepted): (ConnectionEnd, ConnectionEnd), speaker_dialed: bool) -> (ConnectionEnd, ConnectionEnd) {
    if speaker_dialed { (dialed, accepted) } else { (accepted, dialed) }
}

/// A dropped node has no running tasks, but the data that it sent last must still arrive.
pub async fn an_end_that_is_dropped_is_noticed_by_a_reader(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    for speaker_dialed in [true, false] {
        let (mut speaker, mut other) = ordered(server.ends().await, speaker_dialed);
        let last = pattern(1000, 4);
        speaker.outgoing.send([last.clone()]).await;
        drop(speaker);
        other.incoming.expect_only(&last).await;
        other.incoming.expect_end().await;
    }
}

pub async fn a_receiver_that_waits_is_woken_by_the_end(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    let (mut speaker, mut other) = server.ends().await;
    tokio::join!(other.incoming.expect_close(), speaker.outgoing.close());
    let (speaker, mut other) = server.ends().await;
    tokio::join!(other.incoming.expect_end(), async { drop(speaker) });
}

pub async fn an_end_that_is_dropped_is_noticed_by_a_writer(ground: &Ground) {
    let (mut one, other) = TestListener::new(ground).await.ends().await;
    drop(other);
    let noticing = async {
        // Data that is sent before the disconnection is noticed is lost.
        while one.outgoing.try_send(pattern(10_000, 1)).await.is_ok() {
            sleep(Duration::from_millis(1)).await;
        }
    };
    let patience = ground.patience().long();
    if patience.limit(noticing).await.is_none() {
        let did = format!("The peer's end was dropped, but `Sender::poll_send` did not fail within {patience}.");
        fail(did, "It must return an error once the peer is gone.");
    }
}

pub async fn connecting_to_an_address_without_a_listener_fails(ground: &Ground) {
    ground.allow_lingering();
    let TestListener { dialer, listener } = TestListener::new(ground).await;
    drop(listener);
    // Some transports fail only when the connection is used, or after a timeout.
    let attempt = async { dialer.try_dial().await?.incoming.try_receive().await };
    let patience = ground.patience().long();
    let did = match patience.limit(attempt).await {
        Some(Err(_)) => return,
        Some(Ok(_)) => "returned a connection that did not fail".into(),
        None => format!("or the first use of its connection did not fail within {patience}"),
    };
    fail(
        format!("The `Listener` was dropped, but `Transport::connect` {did}."),
        "Dropping a listener must stop it, and a connection to its address must fail then.",
    );
}

pub async fn an_address_can_be_reused_after_its_listener_was_dropped(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    let ends = server.ends().await;
    let address = server.dialer.address.clone();
    drop((server, ends));
    let transport = ground.transport("server");
    let mut why = String::from("it did not return");
    let listening = async {
        loop {
            match transport.listen(&address).await {
                Ok(listener) => return listener,
                // The transport may still be waiting for the last packets.
                Err(error) => why = error.to_string(),
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let patience = ground.patience().long();
    let Some(listener) = patience.limit(listening).await else {
        let did =
            format!("`Transport::listen` failed at {address} for {patience} after its listener was dropped: {why}.");
        fail(did, "Dropping a listener must free its address.");
    };
    if listener.address() != address {
        let did = format!("`Listener::address` returned {} for a listener at {address}.", listener.address());
        fail(did, "A listener at the address of an earlier one must return that address.");
    }
    TestListener::of(ground, listener).ends().await;
}

pub async fn connections_do_not_hold_one_another_up(ground: &Ground) {
    let mut server = TestListener::new(ground).await;
    let (mut full, _unread) = server.ends().await;
    let (mut one, mut other) = server.ends().await;
    let piece = pattern(64 << 10, 3);
    fill(&mut full.outgoing, &piece, SHORT).await;
    for _ in 0..20 {
        let patience = ground.patience();
        let did = match patience.limit(one.outgoing.try_send(piece.clone())).await {
            Some(Ok(())) => {
                other.incoming.expect_only(&piece).await;
                continue;
            }
            Some(Err(error)) => format!("failed with \"{error}\""),
            None => format!("did not take 64 KiB within {patience}"),
        };
        fail(
            format!("While another connection was full, `Sender::poll_send` {did}."),
            "Each connection needs buffers of its own, which take 64 KiB even before the peer reads.",
        );
    }
}

/// Clients connect faster than the listener accepts.
pub async fn many_connect_at_once(ground: &Ground) {
    const CONNECTIONS: u8 = 40;
    let mut server = TestListener::new(ground).await;
    let mut tasks = JoinSet::new();
    for number in 0..CONNECTIONS {
        let dialer = server.dialer.clone();
        tasks.spawn(async move { dialer.dial(&[number; 100]).await.incoming.expect_only(&[number; 100]).await });
    }
    for _ in 0..CONNECTIONS {
        let connection = server.accept().await;
        let patience = ground.patience().clone();
        tasks.spawn(async move {
            let mut end = ConnectionEnd::established(connection, &patience).await;
            let said = end.incoming.take(100).await;
            end.outgoing.send([said]).await;
            end.outgoing.close().await;
        });
    }
    join_all(tasks).await;
}

/// Waits for the tasks, and passes on the first failure with its text.
async fn join_all(mut tasks: JoinSet<()>) {
    while let Some(ended) = tasks.join_next().await {
        ended.unwrap_or_else(|error| resume_unwind(error.into_panic()));
    }
}

pub async fn accepting_a_connection_does_not_wait_for_earlier_handshakes(ground: &Ground) {
    ground.allow_lingering();
    let mut server = TestListener::new(ground).await;
    let dialer = server.dialer.clone();
    let slow = tokio::spawn(async move { dialer.try_dial().await });
    // Accept the connection, but do not establish it.
    let standing = server.accept().await;
    server.ends().await;
    drop((standing, server));
    slow.abort();
    let _ = slow.await;
}

pub async fn an_accept_that_is_dropped_loses_no_connection(ground: &Ground) {
    let TestListener { dialer, mut listener } = TestListener::new(ground).await;
    for _ in 0..6 {
        // Poll each accept once and drop it, until one succeeds.
        let accepting = async {
            loop {
                if let Some(accepted) = crate::poll_then_drop(1, listener.accept()).await {
                    return accepted;
                }
                sleep(Duration::from_millis(1)).await;
            }
        };
        let accept = async {
            let did = match ground.patience().limit(accepting).await {
                Some(Ok(accepted)) => return ConnectionEnd::established(accepted, ground.patience()).await,
                Some(Err(error)) => format!("failed with \"{error}\""),
                None => format!("did not return the connection within {}", ground.patience()),
            };
            fail(
                format!("Its future was dropped and made again while a peer connected, and `Listener::accept` {did}."),
                "It must not await anything after it has taken a connection. A handshake belongs in `Connection::establish`.",
            )
        };
        let (mut accepted, dialed) = tokio::join!(accept, dialer.try_dial());
        let mut dialed = dialed.unwrap_or_else(|error| {
            let did = format!("While futures of `Listener::accept` were dropped, a peer failed with \"{error}\".");
            fail(did, "No connection may be lost when that future is dropped.")
        });
        accepted.incoming.expect_only(FIRST).await;
        accepted.outgoing.close().await;
        drop(accepted);
        dialed.incoming.expect_end().await;
    }
}

/// Dropped attempts are cleaned up, and the next attempt works normally.
pub async fn a_connect_that_is_dropped_leaves_nothing(ground: &Ground) {
    ground.allow_lingering();
    let TestListener { dialer, mut listener } = TestListener::new(ground).await;
    let patience = ground.patience().clone();
    let accepting = tokio::spawn(async move {
        while let Ok(mut connection) = listener.accept().await {
            let patience = patience.clone();
            tokio::spawn(async move {
                // Establishing fails if the dialer is gone.
                if let Some(Ok(())) = patience.limit(connection.establish()).await {
                    let mut end = ConnectionEnd::new(connection, &patience);
                    patience.limit(end.incoming.try_receive()).await;
                    end.outgoing.close().await;
                }
            });
        }
    });
    let must = "A dropped attempt must leave the transport and its listener as they were. `Listener::accept` must skip \
                a connection that has failed.";
    for polls in 0..8 {
        let attempt = async {
            let mut end = dialer.try_dial().await.unwrap_or_else(|error| {
                fail(format!("After a dropped attempt, `Transport::connect` failed with \"{error}\"."), must)
            });
            end.incoming.try_receive().await
        };
        ground.patience().limit(crate::poll_then_drop(polls, attempt)).await;
    }
    dialer.dial(FIRST).await.incoming.expect_end().await;
    accepting.abort();
    let _ = accepting.await;
}
