//! A guard does not fail open.

use distributed_actor::{
    ActorRef, Context, Node, distributed_actor,
    intercept::{Ended, Intercepted, Rejection},
};

use super::{MS, Shop, Till, unauthorized, wait};
use crate::support::system;

async fn guard_admin(mut call: Intercepted) -> Result<Ended, Rejection> {
    if call.is_for("admin") { Err(Rejection::unauthorized("only for root")) } else { Ok(call.run().await) }
}

#[distributed_actor]
trait Drawer {
    fn open_drawer(&self);
}

#[distributed_actor]
impl Drawer for Till {
    fn open_drawer(&self) {}
}

struct Lender(ActorRef<Till>);

#[distributed_actor]
impl Lender {
    #[distributed]
    fn lend(&self) -> ActorRef<Till> {
        self.0.clone()
    }
}

#[track_caller]
fn assert_names_the_cure<T: std::fmt::Debug>(result: Result<T, impl std::fmt::Display>) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains("`NodeBuilder::intercept`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_guarded_reference_to_an_own_actor_cannot_be_registered() {
    let node = Node::builder().start().await.unwrap();
    let till = ActorRef::with_interceptor(&node.spawn(Till::default()), guard_admin);
    assert_names_the_cure(node.register("admin", &till));
    assert_names_the_cure(node.register("admin", &till.downgrade().upgrade().unwrap()));
    assert_names_the_cure(node.register("admin", &ActorRef::with_credential(&till, "token")));
    assert_names_the_cure(node.register("admin", &ActorRef::<dyn Drawer>::from(&till)));
    assert!(node.registered_names().is_empty());
    node.retain(&till).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_guarded_reference_to_an_own_actor_is_neither_an_argument_nor_a_result() {
    let shop = Shop::start(|builder| builder).await;
    let own = ActorRef::with_interceptor(&shop.client.spawn(Till::default()), guard_admin);
    assert_names_the_cure(shop.till.pay_into(own, 1).await);

    for till in [shop.server.find("till").unwrap(), shop.server.service(shop.server.address(), "till").unwrap()] {
        let lender = shop.server.spawn(Lender(ActorRef::with_interceptor(&till, guard_admin)));
        shop.server.register("lender", &lender).unwrap();
        let remote: ActorRef<Lender> = shop.client.lookup(shop.server.address(), "lender").await.unwrap();
        assert_names_the_cure(remote.lend().await);
        // Within its node, the reference keeps its interceptor.
        lender.lend().await.unwrap();
        shop.server.unregister("lender");
    }
}

#[tokio::test(start_paused = true)]
async fn a_guard_knows_each_name_of_an_actor_however_it_is_reached() {
    let shop = Shop::with(guard_admin).await;
    let service: ActorRef<Till> = shop.client.service(shop.server.address(), "till").unwrap();
    let own: ActorRef<Till> = shop.server.find("till").unwrap();
    assert_eq!(service.pay(0).await, Ok(0));
    for name in ["abacus", "admin"] {
        shop.server.register(name, &own).unwrap();
    }
    for till in [&shop.till, &service] {
        assert_eq!(system(till.pay(9).await), unauthorized("only for root"));
    }
    shop.server.unregister("admin");
    assert_eq!(system(service.pay(1).await), unauthorized("only for root"));
}

#[tokio::test(start_paused = true)]
async fn a_guard_knows_a_name_that_is_removed_while_the_call_waits() {
    let shop = Shop::start(|builder| builder.intercept(wait).intercept(guard_admin)).await;
    shop.server.register("admin", &shop.server.find::<Till>("till").unwrap()).unwrap();
    let unregister = async {
        tokio::time::sleep(50 * MS).await;
        shop.server.unregister("admin")
    };
    let (paid, _) = tokio::join!(shop.till.pay(9).metadata("wait", "100"), unregister);
    assert_eq!(system(paid), unauthorized("only for root"));
}

struct Clerk;

#[distributed_actor]
impl Clerk {
    #[distributed]
    fn worker(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Clerk> {
        ctx.actor_ref()
    }
}

#[tokio::test(start_paused = true)]
async fn a_guard_knows_a_worker_by_the_name_of_its_pool() {
    let shop = Shop::with(guard_admin).await;
    let pool = shop.server.spawn_pool(2, || Clerk);
    shop.server.register("clerks", &pool).unwrap();
    let clerks: ActorRef<Clerk> = shop.client.lookup(shop.server.address(), "clerks").await.unwrap();
    let worker = clerks.worker().await.unwrap();
    worker.worker().await.unwrap();
    shop.server.register("admin", &pool).unwrap();
    assert_eq!(system(worker.worker().await), unauthorized("only for root"));
}
