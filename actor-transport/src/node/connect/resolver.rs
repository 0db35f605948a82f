//! Resolves host names, without asking again for one whose answer is still to come.
//!
//! The system's resolver blocks a thread, and cannot be cancelled. If each dial began a look-up of its own, those for a silent
//! name server would pile up, and take the threads that other names need.

use std::{
    collections::HashMap,
    future::poll_fn,
    net::SocketAddr,
    sync::{Arc, Mutex},
    task::Poll,
    time::{Duration, Instant},
};

use actor_core::BoxFuture;
use actor_wire::{lock, now, now_or_never};

use crate::{Address, Transport, TransportError};

/// A look-up that has begun this long ago is not taken up again.
const AGE_MAX: Duration = Duration::from_secs(60);

type Sockets = Result<Vec<SocketAddr>, TransportError>;

/// A look-up, with its beginning.
type BegunLookUp = (Instant, BoxFuture<'static, Sockets>);

/// The look-ups that their dials have given up.
#[derive(Default)]
pub(crate) struct Resolver(Mutex<HashMap<Address, Vec<BegunLookUp>>>);

/// A look-up that goes back to the resolver if it is dropped before its end.
struct Resolving<'a> {
    resolver: &'a Resolver,
    address: &'a Address,
    begun: Instant,
    answer: Option<BoxFuture<'static, Sockets>>,
}

impl Resolver {
    pub(crate) async fn sockets_of(&self, transport: &Arc<dyn Transport>, address: &Address) -> Sockets {
        let mut earlier = lock(&self.0).get_mut(address).and_then(Vec::pop).filter(|(begun, _)| is_recent(*begun));
        match earlier.as_mut().and_then(|(_, answer)| now_or_never(answer.as_mut())) {
            Some(Ok(sockets)) => return Ok(sockets),
            // The name server may be back by now.
            Some(Err(_)) => earlier = None,
            None => {}
        }
        let (begun, answer) = earlier.unwrap_or_else(|| {
            let (transport, address) = (transport.clone(), address.clone());
            (now(), Box::pin(async move { transport.sockets_of(&address).await }))
        });
        let mut resolving = Resolving { resolver: self, address, begun, answer: Some(answer) };
        poll_fn(|cx| {
            // Taken out, so that a look-up which has ended or panicked is not kept.
            let Some(mut next) = resolving.answer.take() else { return Poll::Pending };
            let polled = next.as_mut().poll(cx);
            resolving.answer = polled.is_pending().then_some(next);
            polled
        })
        .await
    }
}

impl Drop for Resolving<'_> {
    fn drop(&mut self) {
        let Some(answer) = self.answer.take() else { return };
        let mut unfinished = lock(&self.resolver.0);
        unfinished.retain(|_, answers| {
            answers.retain(|(begun, _)| is_recent(*begun));
            !answers.is_empty()
        });
        unfinished.entry(self.address.clone()).or_default().push((self.begun, answer));
    }
}

fn is_recent(begun: Instant) -> bool {
    now().saturating_duration_since(begun) < AGE_MAX
}
