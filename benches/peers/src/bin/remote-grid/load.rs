//! The callers of a cell, and the measurement.

use std::time::{Duration, Instant};

use futures::future::join_all;
use tokio::task::JoinSet;

use crate::{
    cell::{Cell, Shape},
    contender::Contender,
    server::Server,
};

/// The calls in flight, in the shape `Fanout`.
const FANOUT: u64 = 16;
/// The sleep before each call, in the shape `Paced`.
const PAUSE: Duration = Duration::from_millis(2);

/// Returns thousands of calls in a second. In the shapes `Paced` and `Cost`, that is a second of processor time.
pub(crate) async fn measure<C: Contender>(cell: Cell, server: &Server, time: Duration) -> f64 {
    let mut clients = Vec::new();
    for _ in 0..cell.clients {
        let client = C::connect(cell, server.address()).await;
        call(cell, &client).await;
        clients.push(client);
    }
    // The first run only warms up.
    call_for(cell, &clients, server.address(), time / 5).await;

    let used_before = server.processor_time_of_both();
    let began = Instant::now();
    let calls = call_for(cell, &clients, server.address(), time).await;
    let took = if matches!(cell.shape, Shape::Paced | Shape::Cost) {
        server.processor_time_of_both() - used_before
    } else {
        began.elapsed()
    };
    calls as f64 / took.as_secs_f64() / 1e3
}

/// Lets all callers start calls for this time, and waits for the replies. Returns the number of calls.
async fn call_for<C: Contender>(cell: Cell, clients: &[C], address: &str, time: Duration) -> u64 {
    let end = Instant::now() + time;
    if cell.shape == Shape::Main {
        return call_until(cell, clients[0].clone(), address.to_owned(), end).await;
    }
    let mut callers = JoinSet::new();
    for client in clients.iter().cycle().take(cell.callers) {
        callers.spawn(call_until(cell, client.clone(), address.to_owned(), end));
    }
    callers.join_all().await.iter().sum()
}

/// The loop of one caller. Returns the number of its calls.
async fn call_until<C: Contender>(cell: Cell, client: C, address: String, end: Instant) -> u64 {
    let mut calls = 0;
    while Instant::now() < end {
        match cell.shape {
            Shape::Ask | Shape::Main | Shape::Cost => call(cell, &client).await,
            Shape::Fanout => {
                join_all((0..FANOUT).map(|_| call(cell, &client))).await;
            }
            Shape::Paced => {
                tokio::time::sleep(PAUSE).await;
                call(cell, &client).await;
            }
            Shape::Visit => {
                let visitor = C::connect(cell, &address).await;
                call(cell, &visitor).await;
                visitor.shut_down().await;
            }
        }
        calls += if cell.shape == Shape::Fanout { FANOUT } else { 1 };
    }
    calls
}

async fn call(cell: Cell, client: &impl Contender) {
    assert_eq!(client.call(cell.method, cell.size).await, cell.size);
}
