//! Connections that begin with a handshake of their transport.

use std::future::poll_fn;

use actor_testkit::poll_then_drop;
use bytes::{Bytes, BytesMut};
use distributed_actor::transport::{
    Connection, Proof, TransportError, handshake_connection, message_connection, stream_connection,
};
use futures::{StreamExt, channel::mpsc, stream};

#[tokio::test]
async fn a_handshake_runs_when_its_connection_is_established_and_gives_it_all_its_properties() {
    let (sink, messages) = mpsc::unbounded();
    let (proceed, may_proceed) = tokio::sync::oneshot::channel::<()>();
    let proof = || Proof::Anonymous;
    let mut connection = handshake_connection("a stranger", async move {
        may_proceed.await.unwrap();
        let connection =
            message_connection(stream::empty(), sink, "anna").keeps_integrity(true).has_costly_writes(true);
        Ok(Box::<dyn Connection>::from(connection).with_proof(proof(), Some([7; 32])))
    });
    assert_eq!((connection.remote().as_str(), connection.proof()), ("a stranger", Proof::None));
    proceed.send(()).unwrap();
    connection.establish().await.unwrap();
    assert_eq!((connection.remote().as_str(), connection.proof()), ("anna", proof()));
    assert_eq!(connection.channel_binding(), Some([7; 32]));
    assert!(connection.keeps_integrity() && connection.has_costly_writes());
    let mut sender = connection.split().1;
    let mut batch = [Bytes::from("a")].into();
    poll_fn(|cx| sender.poll_send(cx, &mut batch)).await.unwrap();
    assert!(batch.is_empty());
    drop(sender);
    assert_eq!(messages.collect::<Vec<_>>().await, ["a"]);
}

#[tokio::test]
async fn nothing_is_exchanged_or_proved_after_a_handshake_that_has_failed_or_was_abandoned() {
    for fails in [true, false] {
        let handshake = async move {
            tokio::task::yield_now().await;
            if fails {
                return Err(TransportError::Other("wrong password".into()));
            }
            Ok(stream_connection(&b"secret"[..], tokio::io::sink(), "peer", true))
        };
        let mut connection = handshake_connection("peer", handshake).with_proof(Proof::Anonymous, Some([7; 32]));
        let established = poll_then_drop(if fails { 2 } else { 1 }, connection.establish()).await;
        assert_eq!(
            established.map(|result| result.unwrap_err().to_string()).as_deref(),
            fails.then_some("wrong password")
        );
        assert!(connection.establish().await.is_err());
        assert_eq!((connection.proof(), connection.channel_binding()), (Proof::None, None));
        let (mut receiver, _) = connection.split();
        assert_eq!(poll_fn(|cx| receiver.poll_receive(cx, &mut BytesMut::new())).await.unwrap(), 0);
    }
}
