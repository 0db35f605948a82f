//! Keeps a hello that expects no particular node from crossing a dial of the node that it reaches.
//!
//! If two nodes dial each other, the connection of the smaller id survives. A node that dials an unknown peer cannot
//! apply that rule to an incoming connection. So it decides on those that would lose only when it has its answer.

use std::time::Duration;

use actor_wire::{Instant, now, runtime::timeout};
use tokio::sync::watch;

/// How long a hello or its answer may be in the network. If it takes longer and dials cross, both connections may end.
const CROSSING_TIME_MAX: Duration = Duration::from_secs(1);

/// Lets incoming connections wait for the answers to this node's open hellos.
#[derive(Default)]
pub(crate) struct Crossings(watch::Sender<CrossingState>);

#[derive(Default)]
struct CrossingState {
    /// Number of hellos that expect no particular node, and have no answer yet.
    open_hellos: usize,
    /// When this node has last let in a dialer with a larger id, which may not know that yet.
    admitted_at: Option<Instant>,
}

/// A hello that expects no particular node, until it is answered.
pub(super) struct OpenHello(watch::Sender<CrossingState>);

impl Crossings {
    /// Counts a hello that expects no particular node. Returns `None` if it could cross a dial that was just accepted.
    pub(super) fn open_hello(&self) -> Option<OpenHello> {
        let is_open = self.0.send_if_modified(|state| {
            let is_safe = state.admitted_at.is_none_or(|at| now().saturating_duration_since(at) > CROSSING_TIME_MAX);
            if is_safe {
                state.open_hellos += 1;
            }
            is_safe
        });
        if is_open { Some(OpenHello(self.0.clone())) } else { None }
    }

    /// Delays a dialer with a larger id until all open hellos are answered, for at most `CROSSING_TIME_MAX`. One of
    /// them may have reached that dialer. `open_hello` returns `None` meanwhile, and for another
    /// `CROSSING_TIME_MAX` afterwards.
    pub(super) async fn admit_larger(&self) {
        let mut state = self.0.subscribe();
        self.0.send_modify(|state| state.admitted_at = Some(now()));
        let all_answered = async { state.wait_for(|state| state.open_hellos == 0).await.is_ok() };
        let _ = timeout(CROSSING_TIME_MAX, all_answered).await;
        self.0.send_modify(|state| state.admitted_at = Some(now()));
    }
}

impl Drop for OpenHello {
    fn drop(&mut self) {
        self.0.send_modify(|state| state.open_hellos -= 1);
    }
}
