//! The transport of a simulated network.

use std::{
    collections::VecDeque,
    future::poll_fn,
    pin::Pin,
    sync::{Mutex, Weak},
    task::{Context, Poll, Waker},
};

use actor_node::Node;
use actor_transport::{
    __private::{Carries, Halves, Proven},
    Address, Connection, Listener, Receiver, Sender, Transport, TransportError,
};
use actor_wire::wake;
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use tokio::{
    sync::mpsc,
    time::{Instant, Sleep, sleep_until},
};

use super::{Network, NetworkState, cable::Cable, hesitant::hesitant};

/// The transport of one node on the network, for addresses `sim://name`.
pub(super) struct SimulatedTransport {
    pub(super) network: Network,
    /// All nodes so far. A strong reference would let each node keep itself alive.
    pub(super) nodes: Weak<Mutex<Vec<Node>>>,
    pub(super) name: String,
    /// The count of starts and crashes under this name when the node started. A crash raises the network's count, so
    /// the node cannot connect any more.
    pub(super) started: u64,
}

#[async_trait]
impl Transport for SimulatedTransport {
    fn scheme(&self) -> &str {
        "sim"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (sender, incoming) = mpsc::unbounded_channel();
        self.network.lock().listeners.insert(address.rest().into(), sender);
        Ok(Box::new(Accepting { incoming, address: address.clone() }))
    }

    /// Waits while the two nodes are partitioned, like a connection attempt over TCP.
    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        self.note_dial(address);
        let to = address.rest();
        poll_fn(|cx| {
            let mut state = self.network.lock();
            if state.is_cut(&self.name, to) || state.is_cut(to, &self.name) {
                state.cables.connecting.push(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(())
        })
        .await;
        let delay = self.network.lock().delay(&self.name, to);
        if !delay.is_zero() {
            tokio::time::sleep(delay * 2).await;
        }
        let mut state = self.network.lock();
        if !state.is_current(&self.name, self.started) {
            return Err(TransportError::Other("this node has crashed".into()));
        }
        let refused = || TransportError::Other(format!("nothing listens at {address}"));
        let listener = state.listeners.get(to).cloned().ok_or_else(refused)?;
        let there = state.cables.add(&self.name, to);
        let back = state.cables.add(to, &self.name);
        let mut end = |from: &str, remote: &str, receive: u64, send: u64| {
            let receiver = Incoming { network: self.network.clone(), cable: receive, sleep: None };
            let sender = Outgoing { network: self.network.clone(), cable: send, from: from.into(), to: remote.into() };
            let carries = Carries { checksum: true, ..Carries::INTACT };
            let halves: Halves = (Box::new(receiver), Box::new(sender));
            let halves = if state.hesitates { hesitant(halves, &mut state.random) } else { halves };
            carries.established(remote.to_owned(), halves, Proven::default())
        };
        let mine = end(&self.name, to, back, there);
        let theirs = end(to, &self.name, there, back);
        drop(state);
        listener.send(theirs).map_err(|_| refused())?;
        Ok(mine)
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Accepting {
    incoming: mpsc::UnboundedReceiver<Box<dyn Connection>>,
    address: Address,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        self.incoming.recv().await.ok_or_else(|| TransportError::Other("another node listens at this address".into()))
    }
}

struct Incoming {
    network: Network,
    cable: u64,
    /// Wakes when the next piece arrives.
    sleep: Option<Pin<Box<Sleep>>>,
}

impl Receiver for Incoming {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        loop {
            let arrival = {
                let mut state = self.network.lock();
                let Some(mut cable) = state.cables.take(self.cable) else { return Poll::Ready(Ok(0)) };
                let polled = poll_cable(&mut state, &mut cable, into);
                // Data that is held back needs no timer: the end of the partition or hold wakes the receiver.
                let is_held = state.is_cut(&cable.from, &cable.to) || cable.room() == 0;
                let arrival = if is_held { None } else { cable.next_arrival() };
                let mut wakers: Vec<Waker> = Vec::new();
                match &polled {
                    Poll::Ready(arrived) => {
                        wakers.extend(cable.sender.take());
                        if arrived.is_ok() {
                            wakers.extend(state.note(&mut cable, Instant::now()));
                        }
                        if cable.breaks_now() {
                            cable.broken = true;
                            wakers.extend(state.cables.reset(&cable.from, &cable.to));
                        }
                    }
                    Poll::Pending => cable.receiver = Some(cx.waker().clone()),
                }
                state.cables.put(self.cable, cable);
                drop(state);
                for waker in wakers {
                    waker.wake();
                }
                if polled.is_ready() {
                    return polled;
                }
                arrival
            };
            let Some(at) = arrival else { return Poll::Pending };
            let sleep = self.sleep.get_or_insert_with(|| Box::pin(sleep_until(at)));
            if sleep.deadline() != at {
                sleep.as_mut().reset(at);
            }
            if sleep.as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }
}

/// Takes data that has arrived by now.
fn poll_cable(state: &mut NetworkState, cable: &mut Cable, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
    if cable.broken || cable.breaks_now() {
        return Poll::Ready(Err(TransportError::Other("connection reset".into())));
    }
    if cable.hold_at.is_some_and(|(_, hold)| !state.watchers.is_holding(hold)) {
        cable.hold_at = None;
    }
    if state.is_cut(&cable.from, &cable.to) {
        return Poll::Pending;
    }
    match (cable.next_arrival(), cable.room()) {
        (Some(at), room @ 1..) if at <= Instant::now() => {
            let bytes = cable.arrive(room).unwrap_or_default();
            state.delivered(cable, &bytes);
            into.extend_from_slice(&bytes);
            Poll::Ready(Ok(bytes.len()))
        }
        (None, _) if cable.ended => Poll::Ready(Ok(0)),
        _ => Poll::Pending,
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        let cable = self.network.lock().cables.take(self.cable);
        let wakers = cable.into_iter().flat_map(|mut cable| cable.take_wakers());
        for waker in wakers {
            waker.wake();
        }
    }
}

struct Outgoing {
    network: Network,
    cable: u64,
    from: String,
    to: String,
}

impl Outgoing {
    /// Closes this direction. The receiver sees the end after the data that is still in flight.
    fn end(&self) {
        let waker = self.network.lock().cables.get(self.cable).and_then(|cable| {
            cable.ended = true;
            cable.receiver.take()
        });
        wake(waker);
    }
}

impl Sender for Outgoing {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        let wakers = {
            let mut state = self.network.lock();
            let now = Instant::now();
            let delay = state.delay(&self.from, &self.to);
            let gone = || Poll::Ready(Err(TransportError::Other("the other end is gone".into())));
            // The sender cannot learn that its peer is gone while the two are partitioned.
            let is_cut = state.is_cut(&self.from, &self.to) || state.is_cut(&self.to, &self.from);
            let Some(mut cable) = state.cables.take(self.cable) else {
                if is_cut {
                    batch.clear();
                    return Poll::Ready(Ok(()));
                }
                return gone();
            };
            let mut wakers: Vec<Waker> = Vec::new();
            let is_broken = cable.broken;
            while !is_broken
                && cable.has_room()
                && let Some(bytes) = batch.pop_front()
            {
                if !bytes.is_empty() {
                    wakers.extend(state.look(&mut cable, &bytes, now));
                    // With limited bandwidth, these bytes leave after the earlier ones. The delay counts from then.
                    let left = state.line(&self.from, &self.to).map_or(now, |line| line.reserve(now, bytes.len()));
                    cable.send(left + delay, bytes);
                }
            }
            if !batch.is_empty() {
                cable.sender = Some(cx.waker().clone());
            }
            wakers.extend(cable.receiver.take());
            state.cables.put(self.cable, cable);
            if is_broken {
                return gone();
            }
            wakers
        };
        for waker in wakers {
            waker.wake();
        }
        if batch.is_empty() { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        self.end();
        Poll::Ready(Ok(()))
    }
}

impl Drop for Outgoing {
    fn drop(&mut self) {
        self.end();
    }
}
