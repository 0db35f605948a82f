//! Connects to a host that has several IP addresses.

use std::{
    fmt,
    future::poll_fn,
    net::SocketAddr,
    sync::{Arc, OnceLock},
    task::Poll,
    time::Duration,
};

use actor_wire::runtime::timeout;

/// How long an attempt has to itself before the next address is tried as well (RFC 8305).
pub const HEAD_START: Duration = Duration::from_millis(250);

/// Decides whether a name in a certificate identifies the node that is dialed.
pub type IsExpected = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// One of the IP addresses of a host, as passed to [`Transport::connect_to`](crate::Transport::connect_to).
#[derive(Clone)]
pub struct DialTarget {
    socket: SocketAddr,
    is_expected: Option<IsExpected>,
    /// Why the certificate was refused. A `Refusal` has no room for a text.
    refusal_detail: Arc<OnceLock<String>>,
}

impl DialTarget {
    #[doc(hidden)]
    pub fn new(socket: SocketAddr, is_expected: Option<IsExpected>) -> Self {
        Self { socket, is_expected, refusal_detail: Arc::default() }
    }

    /// Returns the IP address and port to connect to.
    #[must_use]
    pub fn socket(&self) -> SocketAddr {
        self.socket
    }

    /// Returns `true` if a trusted certificate with this name is acceptable, even if it does not name the host.
    ///
    /// Ordinary certificates contain no IP addresses. So at an IP address, a node also accepts the name of the peer that
    /// it expects there, and the names of the services by which it discovers members.
    #[must_use]
    pub fn accepts(&self, name: &str) -> bool {
        self.is_expected.as_ref().is_some_and(|is_expected| is_expected(name))
    }

    /// Adds a detail to the error of this dial, whose certificate is being refused.
    #[doc(hidden)]
    pub fn explain_refusal(&self, detail: String) {
        let _ = self.refusal_detail.set(detail);
    }

    #[doc(hidden)]
    pub fn refusal_detail(&self) -> Option<&str> {
        self.refusal_detail.get().map(String::as_str)
    }
}

impl fmt::Debug for DialTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DialTarget").field("socket", &self.socket).finish_non_exhaustive()
    }
}

/// Returns the result of the first attempt that succeeds, or the errors of all.
///
/// The attempts start in order: each one when another has failed, or `head_start` after the one before it.
pub async fn first_success<T, E, F: Future<Output = Result<T, E>>>(
    attempts: Vec<F>,
    head_start: Duration,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter();
    let mut running = Vec::new();
    let mut errors = Vec::new();
    loop {
        if let Some(attempt) = waiting.next() {
            running.push(Box::pin(attempt));
        }
        if running.is_empty() {
            return Err(errors);
        }
        let ended = poll_fn(|cx| {
            let mut polled = running.iter_mut().map(|attempt| attempt.as_mut().poll(cx)).enumerate();
            let Some((position, ended)) = polled.find(|(_, polled)| polled.is_ready()) else { return Poll::Pending };
            running.remove(position);
            ended
        });
        let ended = if waiting.len() > 0 { timeout(head_start, ended).await } else { Ok(ended.await) };
        match ended {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => errors.push(error),
            // The head start is over, so the next attempt begins.
            Err(_) => {}
        }
    }
}
