//! The actors of a run.

use std::{any::Any, future::pending, sync::Arc};

use distributed_actor::{ActorId, ActorRef, Context, Delegated, Node, SystemError, Terminated, distributed_actor};
use futures::{StreamExt, stream};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::time::sleep;

use super::{
    books::{Books, Owned},
    plan::{End, Method},
};

/// What a run does with an actor of any shape.
pub(super) trait Subject:
    distributed_actor::system::DistributedActor<System = Node> + Default + Serialize + DeserializeOwned
{
    /// Creates an actor that does not ask its node for the books, and keeps the reference of a sibling.
    fn with(books: &Arc<Books>, sibling: Option<ActorRef<Other>>) -> Self;
    fn send(me: &ActorRef<Self>, method: Method) -> Result<(), SystemError>;
    /// Makes a call that does nothing, and waits for any answer.
    fn ping(me: ActorRef<Self>) -> impl Future<Output = ()> + Send + 'static;
    fn open(me: &ActorRef<Self>);
    /// Makes the actor end from within, or link itself to `other`.
    fn act(me: &ActorRef<Self>, end: Option<End>, other: &ActorRef<Other>) -> impl Future<Output = ()>;
}

async fn work_or_panic(books: &Books) {
    books.counts().begun += 1;
    if books.plan.resumes && books.counts().begun.is_multiple_of(3) {
        // Every other one panics after an await.
        if books.plan.method_time > 0 && books.counts().begun.is_multiple_of(2) {
            sleep(books.plan.time(books.plan.method_time)).await;
        }
        std::panic::resume_unwind(Box::new(()));
    }
    work(books).await;
}

async fn work(books: &Books) {
    if books.plan.method_time > 0 {
        sleep(books.plan.time(books.plan.method_time)).await;
    }
    books.counts().finished += 1;
}

/// The argument of a call. Only that of an input holds something.
#[derive(Default, Serialize, Deserialize)]
struct Item {
    #[serde(skip)]
    _owned: Option<Owned>,
}

fn item(owned: Owned) -> Item {
    Item { _owned: Some(owned) }
}

macro_rules! subject {
    ($name:ident, [$($option:tt)*], [$($access:tt)*], [$($condition:tt)*], $($more:tt)*) => {
        #[derive(Default, Serialize, Deserialize)]
        pub(super) struct $name {
            #[serde(skip)]
            owned: Option<Owned>,
            #[serde(skip)]
            books: Option<Arc<Books>>,
            #[serde(skip)]
            _sibling: Option<ActorRef<Other>>,
        }

        #[distributed_actor($($option)*)]
        impl $name {
            fn books(&self) -> &Arc<Books> {
                self.books.as_ref().unwrap()
            }

            #[on_start]
            fn start(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), &'static str> {
                let books = &*self.books.get_or_insert_with(|| ctx.get::<Arc<Books>>().clone());
                let plan = books.plan;
                let owned = &*self.owned.insert(books.start(*ctx.id()));
                for _ in 0..plan.streams {
                    // In virtual time, an endless stream of calls that do not wait would stop the clock.
                    let length = if plan.method_time == 0 || plan.method == Method::Delegated { 40 } else { usize::MAX };
                    let owned = owned.clone();
                    let items = stream::repeat_with(move || owned.take()).take(length).chain(stream::pending());
                    drop(match plan.method {
                        Method::Ordinary => ctx.attach(items, |me, taken| me.work(item(taken))),
                        Method::Urgent => ctx.attach(items, |me, taken| me.work_first(item(taken))),
                        Method::Delegated => ctx.attach(items, |me, taken| me.work_beside(item(taken))),
                        Method::Conditional => ctx.attach(items, |me, taken| me.work_when_open(item(taken))),
                    });
                }
                for owned in vec![owned.clone(); plan.timers] {
                    drop(match plan.method {
                        Method::Delegated => ctx.call_every(plan.time(1), move |me| me.work_beside(item(owned.take()))),
                        _ => ctx.call_every(plan.time(1), move |me| me.work(item(owned.take()))),
                    });
                }
                for owned in vec![owned.clone(); plan.closure_timers] {
                    ctx.every(plan.time(1), move |_, _| drop(owned.clone()));
                }
                for (owned, units) in vec![owned.clone(); plan.futures].into_iter().zip([2, 5, 100_000]) {
                    let future = async move {
                        sleep(plan.time(units)).await;
                        // At a shutdown, a delegated reply may be waiting for this.
                        if plan.end == End::Shutdown && plan.has_delegated() { owned.accept() } else { owned.take() }
                    };
                    ctx.pipe(future, |me, taken| me.work(item(taken)));
                }
                for owned in vec![owned.clone(); plan.tasks] {
                    ctx.spawn_task(async move {
                        let _owned = owned;
                        pending::<()>().await;
                    });
                }
                (0..plan.children).for_each(|_| drop(ctx.spawn(Other::child(books))));
                if plan.end == End::FailedStart && owned.life == 0 { Err("expected") } else { Ok(()) }
            }

            #[distributed]
            async fn work(&$($access)* self, _item: Item) {
                work_or_panic(self.books()).await;
            }

            #[distributed(urgent)]
            async fn work_first(&$($access)* self, _item: Item) {
                work_or_panic(self.books()).await;
            }

            #[distributed($($condition)*)]
            async fn work_when_open(&$($access)* self, _item: Item) {
                work_or_panic(self.books()).await;
            }

            #[distributed]
            fn work_beside(&$($access)* self, _item: Item) -> Delegated<()> {
                let books = self.books().clone();
                Delegated::new(async move { work(&books).await })
            }

            #[distributed]
            fn open(&mut self) {
                self.books().counts().is_open = true;
            }

            #[distributed]
            fn ping(&mut self) {}

            #[distributed(urgent)]
            fn act(&mut self, end: Option<End>, other: ActorRef<Other>, #[ctx] ctx: &Context<Self>) {
                let owned = self.owned.as_ref().unwrap();
                match end {
                    Some(End::Link) => ctx.link(&other),
                    Some(End::Fail) => ctx.fail("expected"),
                    _ => {}
                }
                if matches!(end, Some(End::Fail | End::Panic)) {
                    owned.begins_to_end();
                }
                if end == Some(End::Panic) {
                    std::panic::resume_unwind(Box::new(()));
                }
            }

            $($more)*
        }

        impl Subject for $name {
            fn with(books: &Arc<Books>, sibling: Option<ActorRef<Other>>) -> Self {
                Self { owned: None, books: Some(books.clone()), _sibling: sibling }
            }

            async fn ping(me: ActorRef<Self>) {
                let _ = me.ping().await;
            }

            fn send(me: &ActorRef<Self>, method: Method) -> Result<(), SystemError> {
                match method {
                    Method::Ordinary => me.work(Item::default()).send(),
                    Method::Urgent => me.work_first(Item::default()).send(),
                    Method::Delegated => me.work_beside(Item::default()).send(),
                    Method::Conditional => me.work_when_open(Item::default()).send(),
                }
            }

            fn open(me: &ActorRef<Self>) {
                let _ = me.open().send();
            }

            async fn act(me: &ActorRef<Self>, end: Option<End>, other: &ActorRef<Other>) {
                let _ = me.act(end, other.clone()).await;
            }
        }
    };
}

subject!(Bare, [], [mut], [],);

subject!(
    Guarded,
    [],
    [mut],
    [when = is_open],
    fn is_open(&self) -> bool {
        self.owned.as_ref().is_some_and(|owned| owned.books.counts().is_open)
    }

    #[on_stop]
    async fn stop(&self) {
        self.owned.iter().for_each(Owned::begins_to_end);
        sleep(self.books().plan.time(2)).await;
    }
);

subject!(Reentrant, [reentrant], [], [],);

type InOther = Box<dyn FnOnce(&Context<Other>) + Send>;

/// A child, a sibling, a linked actor or a monitor.
#[derive(Default)]
pub(super) struct Other {
    of_child: Option<Arc<Books>>,
    _sibling: Option<Box<dyn Any + Send>>,
}

#[distributed_actor]
impl Other {
    fn child(books: &Arc<Books>) -> Self {
        books.counts().children += 1;
        Self { of_child: Some(books.clone()), _sibling: None }
    }

    /// Creates a sibling, which is counted like a child.
    pub(super) fn beside(books: &Arc<Books>, sibling: impl Any + Send) -> Self {
        let mut other = Self::child(books);
        other._sibling = Some(Box::new(sibling));
        other
    }

    #[local]
    pub(super) fn run(&mut self, run: InOther, #[ctx] ctx: &Context<Self>) {
        run(ctx);
    }

    #[on_terminated]
    fn ended(&mut self, _: ActorId, _: Terminated, #[ctx] ctx: &Context<Self>) {
        ctx.get::<Arc<Books>>().expect_dropped(usize::MAX, "a monitor heard of the end");
    }
}

impl Drop for Other {
    fn drop(&mut self) {
        self.of_child.iter().for_each(|books| books.counts().children -= 1);
    }
}
