//! What the bank's clients do.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use distributed_actor::{
    ActorRef, CallError, Node, Outcome, SystemError,
    error::Code,
    intercept::{Intercepted, Interceptor},
};
use futures::future::join_all;
use tokio::task::JoinHandle;

use super::actors::{Books, Till};

pub(super) const TILLS: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(40);

/// Makes a third of the calls wait, and takes a credential as the name of the user.
pub(super) fn hesitant(books: &Books, is_server: bool) -> impl Interceptor {
    let books = books.clone();
    move |mut call: Intercepted| {
        let books = books.clone();
        async move {
            if books.below(3) == 0 {
                books.pause(if books.below(8) == 0 { 400 } else { 60 }).await;
            }
            if is_server && let Some(user) = call.credential().map(str::to_owned) {
                call.set_user(user);
            }
            Ok(call.run().await)
        }
    }
}

/// The tasks that call the tills from one node.
pub(super) struct Client {
    stops: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Clone)]
pub(super) struct Customer {
    pub(super) books: Books,
    pub(super) is_guest: bool,
    pub(super) user: Option<&'static str>,
    pub(super) may_fail: bool,
}

impl Client {
    pub(super) fn start(node: &Node, customer: &Customer) -> Self {
        let stops = Arc::<AtomicBool>::default();
        let start = |key: usize| {
            let mut till = node.entity::<Till>(key.to_string());
            if let Some(user) = customer.user {
                till = ActorRef::with_credential(&till, user);
            }
            if customer.books.below(3) != 0 {
                till = ActorRef::with_interceptor(&till, hesitant(&customer.books, false));
            }
            tokio::spawn(customer.clone().visit(key, till, stops.clone()))
        };
        Self { tasks: (0..TILLS).map(start).collect(), stops }
    }

    pub(super) async fn stop(&mut self) {
        self.stops.store(true, Relaxed);
        join_all(self.tasks.drain(..)).await.into_iter().for_each(Result::unwrap);
    }
}

impl Customer {
    async fn visit(self, key: usize, till: ActorRef<Till>, stops: Arc<AtomicBool>) {
        let sender = self.books.below(1 << 30);
        let mut orders = 0..;
        while !stops.load(Relaxed) {
            match self.books.below(8) {
                // All shops count their orders in the same way.
                0 if self.is_guest => self.pay(key, &till, &format!("order-{}", orders.next().unwrap())).await,
                1 => self.charge(&till).await,
                _ => {
                    for _ in 0..2 {
                        let mut pages = self.books.open();
                        let sent = pages.sent.entry((key, sender)).or_default();
                        let number = std::mem::replace(sent, *sent + 1);
                        drop(pages);
                        till.note(sender, number).send().unwrap();
                    }
                }
            }
            self.books.pause(600).await;
        }
    }

    /// Pays an order, and repeats the payment as after a restart.
    async fn pay(&self, key: usize, till: &ActorRef<Till>, order: &str) {
        let pay = || till.pay(500).timeout(TIMEOUT).exactly_once().key(order);
        match (pay().await, self.user) {
            (Ok(receipt), Some(user)) => {
                *self.books.open().paid.entry(key).or_default() += 500;
                assert_eq!(receipt.0.as_deref(), Some(user), "the receipt is another shop's");
                match pay().await {
                    Ok(again) => assert_eq!(again, receipt),
                    Err(error) => self.has_failed(&error.into()),
                }
            }
            (Ok(_), None) => panic!("a key without a user was taken"),
            (Err(CallError::System(SystemError::BadArguments { .. })), None) => {}
            (Err(error), _) => {
                *self.books.open().perhaps_paid.entry(key).or_default() += 500;
                self.has_failed(&error.into());
            }
        }
    }

    async fn charge(&self, till: &ActorRef<Till>) {
        let card = self.books.below(1 << 30);
        let fills_outbox = self.books.below(4) == 0;
        let call = till.charge(card, fills_outbox).timeout(TIMEOUT);
        let is_once = self.books.below(2) == 0;
        let result = if is_once { call.exactly_once().await } else { call.await }.map_err(SystemError::from);
        let charges = self.books.open().charges.get(&card).copied().unwrap_or(0);
        // Only a lost change is repeated.
        assert!(charges <= 1 || (is_once && self.may_fail), "{charges} charges: {result:?}");
        match result {
            Ok(()) => assert!(charges > 0 && !fills_outbox),
            Err(error) if error.outcome() == Outcome::NotExecuted && charges > 0 => panic!("it has charged: {error}"),
            Err(error) if error.code() == Code::Aborted => assert!(fills_outbox && error.outcome() == Outcome::Unknown),
            Err(error) => self.has_failed(&error),
        }
    }

    fn has_failed(&self, error: &SystemError) {
        if !self.may_fail || matches!(error, SystemError::Unauthorized { .. }) {
            self.books.open().faults.push(format!("a call has failed: {error}"));
        }
    }
}
