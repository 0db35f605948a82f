//! The Savina suite (Imam and Sarkar, 2014), which compares actor systems by the messages between their actors. One
//! module for each benchmark: first as users of distributed-actor write it, then for the other frameworks.

mod bank;
mod barber;
mod big;
mod big_async;
mod big_calls;
mod buffer;
mod chameneos;
mod chameneos_async;
mod counting;
mod creation;
mod dictionary;
mod dictionary_async;
mod fibonacci;
mod logistic;
pub(crate) mod peers;
mod ping_pong;
mod pipeline;
mod queens;
mod requests;
mod ring;
mod ring_async;
mod ring_dispatcher;
mod shared;
mod smokers;
mod throughput;

use std::time::{Duration, Instant};

use distributed_actor::Node;
use futures::future::BoxFuture;

use self::peers::Framework;
use crate::row::{Figures, Row, Work};

/// The benchmarks. Each module has the `RESULT` that all frameworks have to arrive at.
macro_rules! benchmarks {
    ($($module:ident,)*) => {
        pub(crate) const ROWS: &[Row] = &[$(row(concat!("savina-", stringify!($module)))),*];

        async fn run_ours(id: &str, node: &Node) {
            match id {
                $(concat!("savina-", stringify!($module)) => assert_eq!($module::ours(node).await, $module::RESULT),)*
                _ => unreachable!("no benchmark {id}"),
            }
        }

        async fn run_peer<F: Framework>(id: &str) {
            match id {
                $(concat!("savina-", stringify!($module)) => assert_eq!($module::peer::<F>().await, $module::RESULT),)*
                _ => unreachable!("no benchmark {id}"),
            }
        }
    };
}

benchmarks! {
    requests,
    ping_pong,
    counting,
    throughput,
    creation,
    ring,
    chameneos,
    big,
    dictionary,
    bank,
    fibonacci,
    barber,
    logistic,
    buffer,
    smokers,
    queens,
    ring_async,
    big_async,
    ring_dispatcher,
    chameneos_async,
    dictionary_async,
    big_calls,
    pipeline,
}

const fn row(id: &'static str) -> Row {
    Row { id, work: Work::Savina(id) }
}

pub(crate) fn measure_ours(work: Work, _: Duration) -> BoxFuture<'static, Figures> {
    Box::pin(async move {
        let Work::Savina(id) = work else { unreachable!("{work:?} is not of this suite") };
        let node = Node::builder().start().await.unwrap();
        let began = Instant::now();
        run_ours(id, &node).await;
        vec![(id, began.elapsed().as_secs_f64())]
    })
}

pub(crate) fn measure_peer<F: Framework>(work: Work, _: Duration) -> BoxFuture<'static, Figures> {
    Box::pin(async move {
        let Work::Savina(id) = work else { unreachable!("{work:?} is not of this suite") };
        let benchmark = async move {
            let began = Instant::now();
            run_peer::<F>(id).await;
            began.elapsed().as_secs_f64()
        };
        vec![(id, F::run(id, benchmark).await)]
    })
}
