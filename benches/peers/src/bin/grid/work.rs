//! What the methods of both grids compute and await.

use std::hint::black_box;

use tokio::sync::{mpsc, oneshot};

/// Stands in for the client of a database: it takes a number, and where to send that back.
pub(crate) type Backend = mpsc::UnboundedSender<(u64, oneshot::Sender<u64>)>;

/// Takes about a nanosecond for each step. All contenders share this one copy, so that its alignment favours none.
#[inline(never)]
pub(crate) fn compute(steps: u64) {
    let mut number = 1_u64;
    for _ in 0..steps {
        number = black_box(number.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    }
}

pub(crate) fn start_backend() -> Backend {
    let (backend, mut queries): (Backend, _) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Some((number, reply_to)) = queries.recv().await {
            let _ = reply_to.send(number);
        }
    });
    backend
}
