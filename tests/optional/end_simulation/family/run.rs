//! Starts a family, ends it twice, and checks the rules.

use std::{cell::RefCell, sync::Arc, time::Duration};

use distributed_actor::{
    ActorRef, Dispatcher, Node, SpawnOptions, Terminated,
    supervision::{ActorGroup, Child, Strategy, Supervisor, Tree},
};
use futures::{FutureExt, future::LocalBoxFuture};
use tokio::time::{sleep, timeout};

use super::{
    books::{Books, Pages},
    members::{Bare, Hooked, Linked, Member},
    plan::{End, Kind, Peer, Plan, WORKERS},
};

/// The longest time of a run. It is shorter than the drain time and the time of a hook.
pub(super) const LONG: Duration = Duration::from_secs(8);

pub(crate) async fn run(plan: Plan) -> Result<(), String> {
    let books = Books::new(plan);
    let ran = match plan.generations[0].hook {
        Some(_) => timeout(LONG, run_with::<Hooked>(&books)).await,
        None => timeout(LONG, run_with::<Bare>(&books)).await,
    };
    if ran.is_err() {
        books.pages().note("an end has waited for a time limit");
    }
    books.pages().broken.take().map_or(Ok(()), Err)
}

async fn run_with<A: Member>(books: &Arc<Books>) {
    let plan = books.plan;
    let node = Node::builder().trust(|_| true).listen("mem://?").provide(books.clone()).start().await.unwrap();
    let (root, owner) = spawn::<A>(&node, plan).await;
    until(books, |pages| pages.families >= plan.roots()).await;
    let check_peer = start_peer(books, &node, &root).await;
    sleep(plan.time(plan.run_time)).await;

    let terminated = root.terminated().shared();
    let scene = Scene { books, node, root: RefCell::new(Some(root)), owner };
    let ends = async {
        let second = async {
            if let Some(second) = plan.second {
                if plan.gap > 0 {
                    sleep(plan.time(plan.gap)).await;
                }
                scene.end(second).await;
            }
        };
        tokio::join!(biased; scene.end(plan.first), second);
        check_peer.await;
        scene.end(End::Release).await;
        terminated.clone().await;
        books.expect_families_gone(usize::MAX, "`terminated` returned");
        scene.end(End::Shutdown).await;
    };
    let watches = async {
        terminated.clone().await;
        books.expect_families_gone(usize::MAX, "`terminated` returned");
    };
    let waits_for_all = async {
        scene.node.all_actors_ended().await;
        books.expect_all_gone("`all_actors_ended` returned");
    };
    tokio::join!(biased; ends, watches, waits_for_all);
}

enum Owner {
    Program,
    Supervisor(Tree<Node>),
    Group(ActorGroup<Node>),
}

async fn spawn<A: Member>(node: &Node, plan: Plan) -> (ActorRef<A>, Owner) {
    let root = match plan.kind {
        Kind::Plain => node.spawn(A::default()),
        Kind::Pool => node.spawn_pool(WORKERS, A::default),
        Kind::Cloned => node.spawn_cloned(A::default()),
        Kind::OnDispatcher => {
            let dispatcher = if plan.has_threads { Dispatcher::thread("root").unwrap() } else { Dispatcher::new() };
            node.spawn_with(A::default(), SpawnOptions::new().dispatcher(&dispatcher))
        }
        Kind::Supervised | Kind::SupervisedPool => {
            let child = if plan.roots() > 1 {
                Child::pool("root", WORKERS, A::default)
            } else {
                Child::new("root", A::default)
            };
            let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(node).await.unwrap();
            return (tree.child("root").unwrap(), Owner::Supervisor(tree));
        }
        Kind::InGroup => {
            let group = ActorGroup::builder("group").member_with("root", |_| Ok::<_, String>(A::default()));
            let group = group.start(node).await.unwrap();
            return (group.member("root").unwrap(), Owner::Group(group));
        }
    };
    (root, Owner::Program)
}

/// Lets another node depend on the root. Returns what checks that node after the ends.
async fn start_peer<'a, A: Member>(books: &'a Books, node: &Node, root: &ActorRef<A>) -> LocalBoxFuture<'a, ()> {
    let plan = books.plan;
    if plan.peer == Peer::Absent {
        return async {}.boxed_local();
    }
    let peer = Node::builder().trust(|_| true).start().await.unwrap();
    peer.connect(node.address()).await.unwrap();
    let remote: ActorRef<A> = peer.resolve(root.id()).unwrap();
    let linked = peer.spawn(Linked);
    let watch = remote.terminated();
    match plan.peer {
        Peer::Links => linked.run(Box::new(move |ctx| ctx.link(&remote))).await.unwrap(),
        Peer::Calls => {
            tokio::spawn(A::run_until_stopping(remote));
            until(books, |pages| pages.is_looping).await;
        }
        Peer::Absent | Peer::Watches => {}
    }
    // Its reply shows that the watch has arrived.
    peer.lookup::<A>(node.address(), "nothing").await.unwrap_err();
    Box::pin(async move {
        let how = watch.await;
        sleep(plan.time(2)).await;
        if plan.is_orderly() && how != Terminated::Stopped {
            books.pages().note(&format!("the peer's watch has reported {how:?}"));
        }
        if plan.is_orderly() && !ActorRef::is_alive(&linked) {
            books.pages().note("the peer's linked actor has ended");
        }
        peer.close();
    })
}

struct Scene<'a, A: Member> {
    books: &'a Books,
    node: Node,
    root: RefCell<Option<ActorRef<A>>>,
    owner: Owner,
}

impl<A: Member> Scene<'_, A> {
    async fn end(&self, end: End) {
        let books = self.books;
        let root = self.root.borrow().clone();
        match (end, root) {
            // Its supervisor restarts the root, so the result would wait for the last end.
            (End::Stop, Some(root)) if books.plan.is_supervised() => drop(root.stop()),
            (End::Stop, Some(root)) => {
                root.stop().await;
                books.expect_families_gone(usize::MAX, "`stop` returned");
            }
            (End::Kill, Some(root)) => {
                let families = books.pages().families;
                let _ = ActorRef::kill(&root).await;
                books.expect_families_gone(families, "`kill` returned");
            }
            (End::Panic, Some(root)) => A::panic(&root).await,
            (End::Stop | End::Kill | End::Panic, None) => {}
            (End::Release, root) => {
                drop((root, self.root.take()));
                match &self.owner {
                    Owner::Program => return,
                    Owner::Supervisor(tree) => tree.stop().await,
                    Owner::Group(group) => group.stop().await,
                };
                books.expect_families_gone(usize::MAX, "the `stop` of its owner returned");
            }
            (End::Shutdown, root) => {
                drop(root);
                books.pages().is_shutting_down = true;
                self.node.shutdown().await;
                books.expect_all_gone("`shutdown` returned");
            }
            (End::Close, _) => self.node.close(),
        }
    }
}

async fn until(books: &Books, holds: impl Fn(&Pages) -> bool) {
    while !holds(&books.pages()) {
        sleep(books.plan.time(1) / 2).await;
    }
}
