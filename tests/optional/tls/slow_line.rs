//! TLS keeps the end of a message in its own buffer while the socket is full.

use std::time::Duration;

use actor_core::{ActorRef, Bytes, distributed_actor};
use actor_node::Node;
use actor_transport::stream_connection;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split},
    time::{Instant, sleep},
};
use transport_security::{Alpn, DevelopmentCa, accept, connect, server_name};

/// 20 Mbit/s.
const BYTES_PER_MILLISECOND: usize = 2500;

struct Scale;

#[distributed_actor(system = Node, crate = actor_core)]
impl Scale {
    #[distributed]
    fn weigh(&self, load: Bytes) -> usize {
        load.len()
    }
}

async fn carry(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let mut bytes = [0; BYTES_PER_MILLISECOND];
    while let Ok(length @ 1..) = from.read(&mut bytes).await
        && to.write_all(&bytes[..length]).await.is_ok()
    {
        sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_on_a_slow_line_takes_as_long_as_its_bytes() {
    let (dialed, near) = duplex(16 * 1024);
    let (far, accepted) = duplex(16 * 1024);
    let (from_near, to_near) = split(near);
    let (from_far, to_far) = split(far);
    tokio::spawn(carry(from_near, to_far));
    tokio::spawn(carry(from_far, to_near));
    let tls = DevelopmentCa::new().unwrap().tls("server").unwrap();
    let dial = connect(tls.client_config(Alpn::Node), server_name("server").unwrap(), dialed);
    let streams = tokio::try_join!(dial, accept(tls.server_config(Alpn::Node).unwrap(), accepted)).unwrap();
    let [dialed, accepted] =
        <[_; 2]>::from(streams).map(split).map(|(reader, writer)| stream_connection(reader, writer, "peer", true));

    let client = Node::builder().start().await.unwrap();
    let server = Node::builder().start().await.unwrap();
    server.register("scale", &server.spawn(Scale)).unwrap();
    let (peer, _) = tokio::try_join!(client.connect_over(dialed), server.accept(accepted)).unwrap();
    let scale: ActorRef<Scale> = client.lookup(&peer, "scale").await.unwrap();
    for length in (1..=16).map(|step| step * 20_000) {
        let began = Instant::now();
        assert_eq!(scale.weigh(vec![7; length].into()).await, Ok(length));
        let on_the_line = Duration::from_millis((length / BYTES_PER_MILLISECOND) as u64);
        assert!(began.elapsed() < on_the_line * 2, "{length} bytes take {:?}", began.elapsed());
    }
}
