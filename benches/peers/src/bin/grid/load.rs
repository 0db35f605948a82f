//! The callers of a cell, and the measurement.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

use distributed_actor::Node;
use futures::future::join_all;
use nix::time::{ClockId, clock_gettime};
use tokio::task::JoinSet;

use crate::{
    account::Account,
    cell::{Cell, Shape},
    contenders::Contender,
    work::{compute, start_backend},
};

/// The one-way messages before each call, in the shape `Tell`.
const MESSAGES: u64 = 7;

/// Returns thousands of calls and messages in a second. If a timer sets the rate, that is a second of processor time.
pub(crate) async fn measure<C: Contender>(cell: Cell, time: Duration) -> f64 {
    let node = Node::builder().start().await.unwrap();
    let actors = spawn_actors::<C>(&node, cell).await;
    let warm_up = call_for(cell, &actors, time / 4).await;

    let began = Instant::now();
    let used_before = processor_time();
    let sent = call_for(cell, &actors, time).await;
    let took = if cell.is_timed() { processor_time() - used_before } else { began.elapsed() };

    let sums = join_all(actors.iter().map(|actor| actor.ask(0))).await;
    assert_eq!(sums.iter().sum::<u64>(), warm_up + sent);
    sent as f64 / took.as_secs_f64() / 1e3
}

async fn spawn_actors<C: Contender>(node: &Node, cell: Cell) -> Arc<[C]> {
    let backend = start_backend();
    let chain_length = if cell.shape == Shape::Chain { 3 } else { 1 };
    let mut actors = Vec::new();
    for _ in 0..cell.actors {
        let mut first = None;
        for _ in 0..chain_length {
            let account = Account::new(cell.work, &backend, first).await;
            first = Some(C::spawn(node, account));
        }
        actors.extend(first);
    }
    actors.into()
}

/// Lets all callers run for this time. Returns the number of their calls and messages.
async fn call_for<C: Contender>(cell: Cell, actors: &Arc<[C]>, time: Duration) -> u64 {
    // A thread keeps the time, so that the callers need no clock.
    let is_over = Arc::new(AtomicBool::new(false));
    let flag = is_over.clone();
    thread::spawn(move || {
        thread::sleep(time);
        flag.store(true, Relaxed);
    });
    if cell.shape == Shape::Main {
        return call(cell, 0, actors.clone(), is_over).await;
    }
    let mut callers = JoinSet::new();
    for caller in 0..cell.callers {
        callers.spawn(call(cell, caller, actors.clone(), is_over.clone()));
    }
    callers.join_all().await.iter().sum()
}

/// The loop of one caller. Returns the number of its calls and messages.
async fn call<C: Contender>(cell: Cell, caller: usize, actors: Arc<[C]>, is_over: Arc<AtomicBool>) -> u64 {
    let mut random = caller;
    let mut sent = 0;
    while !is_over.load(Relaxed) {
        random = random.wrapping_mul(1_103_515_245).wrapping_add(12_345) % (1 << 31);
        let chosen = if cell.callers == cell.actors { caller } else { (random >> 8) % cell.actors };
        let actor = &actors[chosen];
        match cell.shape {
            Shape::Ask | Shape::Main | Shape::Chain => {}
            Shape::Handler => compute(4_000),
            Shape::Paced => tokio::time::sleep(Duration::from_millis(1)).await,
            Shape::Tell => {
                for _ in 0..MESSAGES {
                    actor.tell(1).await;
                }
                sent += MESSAGES;
            }
            Shape::Fanout => {
                sent += join_all(actors.iter().map(|actor| actor.ask(1))).await.len() as u64;
                continue;
            }
        }
        actor.ask(1).await;
        sent += 1;
    }
    sent
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).unwrap().into()
}
