//! Passes the packets between one client and a server, and can delay or lose them.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use distributed_actor::Address;
use tokio::{
    net::UdpSocket,
    task::{JoinSet, yield_now},
    time::{Instant, sleep_until, timeout},
};

use crate::support::LONG;

/// Dropping a relay closes its ports.
pub(crate) struct Relay {
    pub(crate) address: String,
    state: Arc<Mutex<State>>,
    _task: JoinSet<()>,
}

#[derive(Default)]
pub(crate) struct State {
    /// All packets are lost.
    pub(crate) is_cut: bool,
    /// Of this many packets of the client, every second one is lost.
    pub(crate) overflowing: usize,
    /// The time that the client's packets take.
    pub(crate) delay: Duration,
    /// The bytes of the client that are delayed.
    pub(crate) in_flight: usize,
    /// The client's latest packet, even if it was lost.
    pub(crate) latest: Vec<u8>,
    /// The server sees the client's next packet come from another port.
    pub(crate) changes_port: bool,
    /// The port changes just after the client's next packet, so that the server answers to a closed one.
    pub(crate) closes_port: bool,
    /// `is_cut` is set when that port closes.
    pub(crate) is_cut_with_port: bool,
}

impl Relay {
    pub(crate) async fn to(server: &Address) -> Self {
        let front = bind().await;
        let address = format!("quic://{}", front.local_addr().unwrap());
        let state = Arc::<Mutex<State>>::default();
        let mut task = JoinSet::new();
        task.spawn(pass(front, server.rest().parse().unwrap(), state.clone()));
        Self { address, state, _task: task }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

pub(crate) async fn bind() -> UdpSocket {
    UdpSocket::bind("127.0.0.1:0").await.unwrap()
}

/// Returns `true` if the server answers this packet with a reset.
pub(crate) async fn resets(server: &Address, packet: &[u8]) -> bool {
    let server = server.rest().parse().unwrap();
    let socket = bind_for(server).await;
    socket.connect(server).await.unwrap();
    socket.send(packet).await.unwrap();
    // Every server answers an unknown version, and does so with a long header.
    let mut unknown_version = [0; 1200];
    unknown_version[..5].copy_from_slice(&[0xc0, 0x1a, 0x2a, 0x3a, 0x4a]);
    socket.send(&unknown_version).await.unwrap();
    let mut answer = [0; 2048];
    timeout(LONG, socket.recv(&mut answer)).await.unwrap().unwrap();
    answer[0] & 0x80 == 0
}

async fn bind_for(server: SocketAddr) -> UdpSocket {
    if server.ip().is_loopback() { bind().await } else { UdpSocket::bind("0.0.0.0:0").await.unwrap() }
}

async fn pass(front: UdpSocket, server: SocketAddr, state: Arc<Mutex<State>>) {
    let mut back = bind_for(server).await;
    let mut client = server;
    let mut delayed = VecDeque::<(Instant, Vec<u8>)>::new();
    let mut up = [0; 2048];
    let mut down = [0; 2048];
    loop {
        let due = delayed.front().map(|(due, _)| *due);
        tokio::select! {
            biased;
            // First, so that what the server has sent before a packet of the client is handled before that.
            received = back.recv_from(&mut down) => {
                let Ok((length, _)) = received else { continue };
                if !state.lock().unwrap().is_cut {
                    let _ = front.send_to(&down[..length], client).await;
                }
            }
            received = front.recv_from(&mut up) => {
                // Windows reports a closed port here.
                let Ok((length, from)) = received else { continue };
                client = from;
                let mut state = state.lock().unwrap();
                state.latest = up[..length].to_vec();
                state.overflowing = state.overflowing.saturating_sub(1);
                if !state.is_cut && state.overflowing.is_multiple_of(2) {
                    state.in_flight += length;
                    delayed.push_back((Instant::now() + state.delay, state.latest.clone()));
                }
            }
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                let (_, packet) = delayed.pop_front().unwrap();
                state.lock().unwrap().in_flight -= packet.len();
                if std::mem::take(&mut state.lock().unwrap().changes_port) {
                    back = bind_for(server).await;
                }
                let _ = back.send_to(&packet, server).await;
                if std::mem::take(&mut state.lock().unwrap().closes_port) {
                    back = bind_for(server).await;
                    let mut state = state.lock().unwrap();
                    if state.is_cut_with_port {
                        state.is_cut = true;
                    }
                }
                // The server reads before its buffer overflows.
                if delayed.len().is_multiple_of(16) {
                    yield_now().await;
                }
            }
        }
    }
}
