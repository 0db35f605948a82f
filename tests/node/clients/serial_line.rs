//! A line that never closes, and on which both nodes may be silent for any time.

use std::{io, time::Duration};

use actor_testkit::protocol::{Handshake, HelloConfig};
use bytes::Bytes;
use distributed_actor::{ActorRef, Dial, Limits, Node, NodeId};
use futures::FutureExt;
use tokio::{
    io::AsyncWriteExt,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    closures::{Port, agent},
    ledger::{MS, SECOND},
};
use crate::{support::Worker, switch::Switch};

/// The server's loop from the manual.
async fn serve(node: Node, port: Port) {
    while node.is_running() {
        match node.accept(port.clone()).silence_max(Duration::MAX).await {
            Ok(peer) => drop(peer.closed().await),
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

struct Line {
    switch: Switch,
    near: Port,
    far: Port,
}

impl Line {
    fn new(latency: Duration, bandwidth: Option<u32>) -> Self {
        let switch = Switch::default();
        switch.wiring().latency = latency;
        switch.wiring().bandwidth = bandwidth;
        let [near, far] = switch.line("tty").map(Port::new);
        Self { switch, near, far }
    }

    async fn boot(&self) -> (Node, JoinHandle<()>) {
        let server = agent().await;
        (server.clone(), tokio::spawn(serve(server, self.far.clone())))
    }

    async fn client(&self) -> (Node, ActorRef<Worker>) {
        let near = self.near.clone();
        let line = Dial::with(move || std::future::ready(io::Result::Ok(near.clone()))).silence_max(Duration::MAX);
        let client = Node::builder().start().await.unwrap();
        let worker: ActorRef<Worker> = client.service(line, "worker").unwrap();
        (client, worker)
    }
}

/// Ends a node without a goodbye, after it has written `last`. What arrives at its port is lost for this time.
async fn crash(node: &Node, port: &Port, last: &[u8], time: Duration) {
    let mut real = std::mem::replace(&mut *port.0.lock().unwrap(), tokio::io::duplex(4096).0);
    real.write_all(last).await.unwrap();
    node.close();
    assert!(timeout(time, tokio::io::copy(&mut real, &mut tokio::io::sink())).await.is_err());
    *port.0.lock().unwrap() = real;
}

/// Returns the first bytes of a frame with a checksum and a body of 16,000 bytes.
fn part_of_a_frame(length: usize) -> Vec<u8> {
    let mut frame = 16_000_u32.to_le_bytes().to_vec();
    frame.resize(16_008, 7);
    frame[..length].to_vec()
}

#[tokio::test(start_paused = true)]
async fn a_restart_is_noticed_within_ten_seconds_and_named_wherever_the_server_has_crashed() {
    for (latency, bandwidth) in [(0, None), (2, Some(11_520)), (100, None)] {
        for written in [0, 2, 4, 100, 15_990, 16_006] {
            for seconds_down in [1, 21, 300] {
                let case = format!("{latency} ms, {written} bytes, {seconds_down} s");
                let line = Line::new(latency * MS, bandwidth);
                let (server, _) = line.boot().await;
                let (client, worker) = line.client().await;
                worker.seen().await.unwrap();
                let lost = client.watch_node(server.id());
                crash(&server, &line.far, &part_of_a_frame(written), seconds_down * SECOND).await;
                let (server, _) = line.boot().await;
                let back = Instant::now();
                let lost = timeout(10 * SECOND, lost).await.expect(&case).to_string();
                assert!(lost.contains("the peer has restarted"), "{case}: {lost}");
                assert_eq!(worker.halve(2).await, Ok(1), "{case}");
                assert!(back.elapsed() < 10 * SECOND, "{case}: {:?}", back.elapsed());
                server.close();
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_keeps_calling_notices_a_crash_within_a_frame() {
    for pause in [20 * MS, 300 * MS, 2 * SECOND] {
        let line = Line::new(2 * MS, None);
        let (server, _) = line.boot().await;
        let (_client, worker) = line.client().await;
        worker.seen().await.unwrap();
        crash(&server, &line.far, &part_of_a_frame(100), 5 * SECOND).await;
        let _server = line.boot().await;
        let back = Instant::now();
        while worker.halve(2).timeout(pause).await.is_err() {
            assert!(back.elapsed() < 10 * SECOND, "{pause:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_gives_the_line_to_its_node_again_finds_the_restarted_server() {
    for written in [0, 100] {
        let line = Line::new(2 * MS, None);
        let (server, _) = line.boot().await;
        let client = Node::builder().start().await.unwrap();
        let connect = || client.connect_over(line.near.clone()).silence_max(Duration::MAX);
        let peer = connect().await.unwrap();
        crash(&server, &line.far, &part_of_a_frame(written), 100 * SECOND).await;
        let _server = line.boot().await;
        let recover = async {
            assert!(peer.closed().await.to_string().contains("the peer has restarted"));
            loop {
                if let Ok(peer) = connect().await
                    && let Ok(worker) = client.lookup::<Worker>(&peer, "worker").await
                {
                    return worker.halve(2).await;
                }
                sleep(200 * MS).await;
            }
        };
        assert_eq!(timeout(10 * SECOND, recover).await, Ok(Ok(1)), "{written} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_notices_a_client_that_has_crashed_within_a_frame() {
    for written in [0, 100] {
        let line = Line::new(2 * MS, None);
        let _server = line.boot().await;
        let (client, worker) = line.client().await;
        worker.seen().await.unwrap();
        crash(&client, &line.near, &part_of_a_frame(written), 100 * SECOND).await;
        let (_client, worker) = line.client().await;
        assert_eq!(worker.halve(2).await, Ok(1), "{written} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn a_line_that_has_stalled_for_ten_hours_keeps_its_session() {
    let line = Line::new(2 * MS, None);
    let (server, _) = line.boot().await;
    let (client, worker) = line.client().await;
    worker.seen().await.unwrap();
    let lost = client.watch_node(server.id());
    // The switch looks at a stall every 10 ms, so a latency stands for it. Later bytes wait behind the first ones.
    line.switch.wiring().latency = 36_000 * SECOND;
    sleep(2 * SECOND).await;
    line.switch.wiring().latency = 2 * MS;
    sleep(36_010 * SECOND).await;
    assert_eq!(worker.halve(2).await, Ok(1));
    assert_eq!(lost.now_or_never(), None);
}

#[tokio::test(start_paused = true)]
async fn greetings_in_a_payload_are_no_restart_even_if_they_arrive_one_by_one() {
    let hello = Handshake::dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).transmit().unwrap();
    let payload = Bytes::from(hello.repeat(100));
    // Each byte arrives by itself, and the frame takes several seconds.
    let (near, mut slow_near) = tokio::io::duplex(1);
    let (far, mut slow_far) = tokio::io::duplex(1 << 16);
    tokio::spawn(async move {
        let (mut from_client, mut to_client) = tokio::io::split(&mut slow_near);
        let (mut from_server, mut to_server) = tokio::io::split(&mut slow_far);
        let there = async {
            while let Ok(byte) = tokio::io::AsyncReadExt::read_u8(&mut from_client).await {
                to_server.write_u8(byte).await.unwrap();
                sleep(MS).await;
            }
        };
        tokio::join!(there, tokio::io::copy(&mut from_server, &mut to_client))
    });
    let server = agent().await;
    let client = Node::builder().start().await.unwrap();
    let (peer, accepted) = tokio::join!(client.connect_over(near).silence_max(Duration::MAX), server.accept(far));
    accepted.unwrap();
    let worker: ActorRef<Worker> = client.lookup(&peer.unwrap(), "worker").await.unwrap();
    assert_eq!(worker.shared(payload.clone()).timeout(60 * SECOND).await, Ok(payload));
}

#[tokio::test(start_paused = true)]
async fn the_loop_of_a_server_ends_with_its_shutdown() {
    for has_client in [false, true] {
        let line = Line::new(2 * MS, None);
        let (server, serving) = line.boot().await;
        let (_client, worker) = line.client().await;
        if has_client {
            worker.seen().await.unwrap();
        }
        sleep(SECOND).await;
        server.shutdown().await;
        timeout(SECOND, serving).await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_call_does_not_disturb_the_last_one_of_a_server_that_shuts_down() {
    let line = Line::new(2 * MS, None);
    let (server, _) = line.boot().await;
    let (_client, worker) = line.client().await;
    let restart = async {
        sleep(SECOND).await;
        server.shutdown().await;
        line.boot().await
    };
    let later = sleep(2 * SECOND).then(|()| worker.halve(2).into_future());
    let (last, later, _server) = tokio::join!(worker.sleep(4 * SECOND), later, restart);
    assert_eq!((last, later), (Ok(()), Ok(1)));
}
