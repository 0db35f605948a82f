//! No change to a cloned server is lost. The compiler refuses most methods that could make one: see `tests/macro-errors`.

use std::marker::PhantomData;

use actor_core::catch_panic;
use distributed_actor::{ActorRef, Context, Node, distributed_actor};
use tokio::time::sleep;

use super::SECOND;

#[derive(Clone, Default)]
struct Prices {
    refreshes: u32,
    discount: u32,
}

#[distributed_actor]
impl Prices {
    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.every(SECOND, |prices, _| prices.refreshes += 1);
        ctx.after(SECOND, |prices, _| prices.discount += 10);
    }

    #[distributed]
    fn read(&self) -> (u32, u32) {
        (self.refreshes, self.discount)
    }

    #[distributed(when = has_discount)]
    fn buy(&self) {}

    fn has_discount(&self) -> bool {
        self.discount > 0
    }

    #[distributed]
    async fn browse(&self) {
        sleep(8 * SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn later_calls_see_what_a_timer_or_when_local_has_changed() {
    let node = Node::builder().start().await.unwrap();
    let prices = node.spawn_cloned(Prices::default());
    sleep(3 * SECOND + SECOND / 2).await;
    for _ in 0..2 {
        prices.when_local(|prices| prices.discount += 1).await.unwrap();
    }
    let half_done = prices.when_local(|prices| {
        prices.discount = 0;
        assert!(prices.discount > 0, "on purpose");
    });
    assert_eq!(half_done.await, None);
    assert_eq!(prices.read().await, Ok((3, 12)));
}

#[tokio::test(start_paused = true)]
async fn a_closure_that_makes_a_condition_true_lets_its_calls_run_at_once() {
    let node = Node::builder().start().await.unwrap();
    let prices = node.spawn_cloned(Prices::default());
    prices.browse().send().unwrap();
    assert_eq!(tokio::time::timeout(SECOND + SECOND / 2, prices.buy()).await, Ok(Ok(())));
}

#[distributed_actor]
trait Sink<T> {
    fn put(&mut self, item: T);
}

#[distributed_actor]
trait Counter {
    fn add(&mut self);
}

#[derive(Clone)]
struct Open;

#[distributed_actor]
impl Open {}

#[distributed_actor]
impl<T: Send + 'static> Sink<T> for Open {
    fn put(&mut self, _: T) {}
}

#[derive(Clone)]
struct Generic<T>(PhantomData<T>);

#[distributed_actor]
impl<T: Send + 'static> Generic<T> {}

#[distributed_actor]
impl<T: Send + 'static> Counter for Generic<T> {
    fn add(&mut self) {}
}

#[derive(Clone)]
struct GenericOpen<T>(PhantomData<T>);

#[distributed_actor]
impl<T: Send + 'static> GenericOpen<T> {}

#[distributed_actor]
impl<T: Send + 'static, I: Send + 'static> Sink<I> for GenericOpen<T> {
    fn put(&mut self, _: I) {}
}

#[derive(Clone)]
struct Conditional;

#[distributed_actor]
impl Conditional {
    #[cfg(test)]
    #[distributed]
    fn add(&mut self) {}
}

#[tokio::test]
async fn a_method_with_mut_self_that_the_compiler_cannot_see_is_refused_before_any_call() {
    let node = Node::builder().start().await.unwrap();
    let spawns: [&dyn Fn(); 4] = [
        &|| drop(node.spawn_cloned(Open)),
        &|| drop(node.spawn_cloned(Generic(PhantomData::<u8>))),
        &|| drop(node.spawn_cloned(Conditional)),
        &|| drop(ActorRef::<dyn Sink<u8>>::from(node.spawn_cloned(GenericOpen(PhantomData::<u8>)))),
    ];
    for spawn in spawns {
        let message = catch_panic(spawn).unwrap_err().unwrap();
        assert!(message.contains("`Arc`; or use `spawn`"), "{message}");
    }
}
