//! The actors of a run.

use std::sync::Arc;

use distributed_actor::{
    ActorRef, Context, Node, distributed_actor,
    system::{ClonedServer, DistributedActor},
};
use futures::{FutureExt, future::BoxFuture};
use tokio::time::sleep;

use super::{
    books::{Books, Port},
    plan::{Doing, Hook},
};

/// The generation of an actor that a hook spawns. It has no children, and its hook only takes time.
const LAST: usize = usize::MAX;

/// What a run does with a member of either type.
pub(super) trait Member: ClonedServer<System = Node> + Default {
    fn new(state: State) -> Self;
    fn begin_work(me: &ActorRef<Self>);
    fn panic(me: &ActorRef<Self>) -> impl Future<Output = ()>;
    fn run_until_stopping(me: ActorRef<Self>) -> BoxFuture<'static, ()>;
}

#[derive(Default, Clone)]
pub(super) struct State {
    generation: usize,
    /// A root opens its port when it starts.
    port: Option<Arc<Port>>,
    /// Returns the family of the root that has answered.
    call_root: Option<Arc<dyn Fn() -> BoxFuture<'static, Option<usize>> + Send + Sync>>,
}

impl State {
    fn start<A: Member>(&mut self, ctx: &Context<A>) {
        let books = ctx.get::<Arc<Books>>();
        let family = self.port.get_or_insert_with(|| Arc::new(books.found_family())).family;
        let generation = self.generation.saturating_add(1);
        let Some(children) = books.plan.generations.get(generation) else { return };
        for _ in 0..children.count {
            let child = Self { generation, port: Some(Arc::new(books.open(family))), ..self.clone() };
            match children.hook {
                Some(_) => child.spawn::<Hooked, A>(children.doing, ctx),
                None => child.spawn::<Bare, A>(children.doing, ctx),
            }
        }
    }

    fn spawn<B: Member, A: Member>(self, doing: Doing, parent: &Context<A>) {
        let child = parent.spawn(B::new(self));
        match doing {
            Doing::Method => B::begin_work(&child),
            Doing::Stopping => drop(child.stop()),
            Doing::Nothing | Doing::Timer | Doing::SendsToItself => {}
        }
    }

    async fn stop(&self, ctx: &Context<Hooked>) {
        let books = ctx.get::<Arc<Books>>();
        let Some(port) = &self.port else { return };
        let last =
            |family| Hooked(Self { generation: LAST, port: Some(Arc::new(books.open(family))), call_root: None });
        match books.plan.generations.get(self.generation).and_then(|generation| generation.hook) {
            Some(Hook::SpawnsChild) => drop(ctx.spawn(last(port.family))),
            Some(Hook::SpawnsStranger) => drop(ctx.system().spawn(last(None))),
            Some(Hook::CallsRoot) if self.generation > 0 => {
                port.set_blocked(true);
                let answered = self.call_root.as_ref().unwrap()().await;
                port.set_blocked(books.plan.keeps_calls() && answered != port.family);
            }
            _ => {}
        }
        sleep(books.plan.time(3)).await;
        port.set_owes_hook(false);
    }
}

macro_rules! member {
    ($name:ident, $($hook:tt)*) => {
        #[derive(Default, Clone)]
        pub(super) struct $name(State);

        #[distributed_actor]
        impl $name {
            #[on_start]
            fn start(&mut self, #[ctx] ctx: &Context<Self>) {
                let plan = ctx.get::<Arc<Books>>().plan;
                let me = ctx.actor_ref().downgrade();
                self.0.call_root.get_or_insert(Arc::new(move || {
                    let root = me.upgrade();
                    Box::pin(async move {
                        root?.family().await.ok()?
                    })
                }));
                self.0.start(ctx);
                self.0.port.as_ref().unwrap().set_owes_hook(Self::HAS_ON_STOP);
                let doing = plan.generations.get(self.0.generation).map(|generation| generation.doing);
                if self.0.generation > 0 && doing == Some(Doing::Timer) {
                    drop(ctx.call_every(plan.time(2), |me| me.work()));
                }
                if self.0.generation > 0 && doing == Some(Doing::SendsToItself) {
                    let _ = ctx.actor_ref().step().send();
                }
            }

            #[distributed]
            fn family(&self) -> Option<usize> {
                self.0.port.as_ref()?.family
            }

            #[distributed]
            async fn step(&self, #[ctx] ctx: &Context<Self>) {
                sleep(ctx.get::<Arc<Books>>().plan.time(1)).await;
                if !ctx.is_stopping() {
                    let _ = ctx.actor_ref().step().send();
                }
            }

            #[distributed]
            async fn work(&self, #[ctx] ctx: &Context<Self>) {
                sleep(ctx.get::<Arc<Books>>().plan.time(3)).await;
            }

            #[distributed]
            async fn serve(&self, #[ctx] ctx: &Context<Self>) {
                let books = ctx.get::<Arc<Books>>();
                books.pages().is_looping = true;
                while !ctx.is_stopping() {
                    sleep(books.plan.time(1)).await;
                }
            }

            #[distributed]
            fn crash(&self) {
                std::panic::resume_unwind(Box::new(()));
            }

            $($hook)*
        }

        impl Member for $name {
            fn new(state: State) -> Self {
                Self(state)
            }

            fn begin_work(me: &ActorRef<Self>) {
                let _ = me.work().send();
            }

            async fn panic(me: &ActorRef<Self>) {
                let _ = me.crash().await;
            }

            fn run_until_stopping(me: ActorRef<Self>) -> BoxFuture<'static, ()> {
                async move { drop(me.serve().timeout(super::run::LONG * 4).await) }.boxed()
            }
        }
    };
}

member!(Bare,);

member!(
    Hooked,
    #[on_stop]
    async fn stop(&mut self, #[ctx] ctx: &Context<Self>) {
        self.0.stop(ctx).await;
    }
);

type InLinked = Box<dyn FnOnce(&Context<Linked>) + Send>;

/// An actor of the peer.
pub(super) struct Linked;

#[distributed_actor]
impl Linked {
    #[local]
    pub(super) fn run(&mut self, run: InLinked, #[ctx] ctx: &Context<Self>) {
        run(ctx);
    }
}
