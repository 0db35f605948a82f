//! Servers that are cloned for each call.

mod blocking;
mod calls;
mod changes;
mod dropping;
mod ends;
mod model;
mod never_blocks;
mod threads;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use distributed_actor::{Context, ExitReason, distributed_actor};
use tokio::{sync::Semaphore, time::sleep};

const SECOND: Duration = Duration::from_secs(1);

/// What all clones share. The test counts them by its references.
struct Shared {
    gate: Semaphore,
    begun: AtomicUsize,
    items: Mutex<Vec<u64>>,
    log: Mutex<Vec<String>>,
}

impl Shared {
    fn note(&self, line: impl ToString) {
        self.log.lock().unwrap().push(line.to_string());
    }

    fn log(&self) -> Vec<String> {
        self.log.lock().unwrap().clone()
    }

    async fn until_begun(&self, count: usize) {
        while self.begun.load(SeqCst) < count {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

#[derive(Clone)]
struct Server {
    shared: Arc<Shared>,
    own: u64,
}

type WithContext = Box<dyn FnOnce(&Context<Server>) + Send>;

fn server() -> (Server, Arc<Shared>) {
    let (begun, items, log) = Default::default();
    let shared = Arc::new(Shared { gate: Semaphore::new(0), begun, items, log });
    (Server { shared: shared.clone(), own: 0 }, shared)
}

#[distributed_actor]
impl Server {
    #[on_start]
    async fn start(&mut self) {
        tokio::task::yield_now().await;
        self.own = 100;
        self.shared.note("started");
    }

    #[on_stop]
    fn end(&mut self, reason: &ExitReason) {
        self.shared.note(format!("{:?} with {}", reason.exit(), self.own));
    }

    #[distributed]
    fn add(&self, number: u64) -> u64 {
        assert!(number != 0, "zero");
        self.own + number
    }

    /// Waits for a permit, and then acts like `add`.
    #[distributed]
    async fn add_later(&self, number: u64) -> u64 {
        self.shared.begun.fetch_add(1, SeqCst);
        self.shared.gate.acquire().await.unwrap().forget();
        self.shared.note(number);
        self.add(number)
    }

    #[distributed]
    async fn depth(&self, levels: u64, #[ctx] ctx: &Context<Self>) -> u64 {
        if levels == 0 { 0 } else { ctx.actor_ref().depth(levels - 1).await.unwrap() + 1 }
    }

    /// Waits for a permit, and then calls its own server.
    #[distributed]
    async fn add_nested(&self, #[ctx] ctx: &Context<Self>) -> Option<u64> {
        self.add_later(1).await;
        ctx.actor_ref().add(2).await.ok()
    }

    #[local]
    fn open_gate(&self) {
        self.shared.gate.add_permits(1);
    }

    #[distributed]
    fn put(&self, item: u64) {
        self.shared.items.lock().unwrap().push(item);
    }

    #[distributed(when = has_items)]
    fn take_item(&self) -> u64 {
        self.shared.items.lock().unwrap().pop().unwrap()
    }

    fn has_items(&self) -> bool {
        !self.shared.items.lock().unwrap().is_empty()
    }

    #[local]
    fn with_context(&self, run: WithContext, #[ctx] ctx: &Context<Self>) {
        run(ctx);
    }

    #[distributed]
    async fn until_stopping(&self, #[ctx] ctx: &Context<Self>) {
        self.shared.begun.fetch_add(1, SeqCst);
        std::future::poll_fn(|_| if ctx.is_stopping() { std::task::Poll::Ready(()) } else { std::task::Poll::Pending })
            .await;
    }
}
