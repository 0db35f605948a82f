//! Starts an actor, ends it, and checks the rules.

use std::{sync::Arc, time::Duration};

use distributed_actor::{
    ActorRef, Dispatcher, MemoryStore, Node, Overflow, SpawnOptions, Terminated,
    entities::Entities,
    standalone,
    supervision::{Child, Strategy, Supervisor, Tree},
};
use futures::FutureExt;
use tokio::time::{Instant, sleep, timeout};

use super::{
    books::{Books, Counts},
    plan::{End, Full, Kind, METHODS, Plan, Shape, WORKERS},
    subjects::{Bare, Guarded, Other, Reentrant, Subject},
};

/// The longest wait for what has to happen. It is shorter than the drain time and the time of a hook.
const LONG: Duration = Duration::from_secs(8);

type Rules = Result<(), String>;

pub(super) async fn run(plan: Plan) -> Rules {
    let books = Books::new(plan);
    match plan.shape {
        Shape::Bare => run_with::<Bare>(&books).await,
        Shape::Guarded => run_with::<Guarded>(&books).await,
        Shape::Reentrant => run_with::<Reentrant>(&books).await,
    }?;
    // An entity may report a change as lost after its method has finished.
    let is_exact = plan.kind != Kind::Entity;
    let counted = || books.standalone.get().map_or(0, |node| usize::try_from(node.dead_letters()).unwrap());
    let are_accounted_for = |counts: &Counts| counts.finished + counts.reported + counted() >= counts.accepted;
    until(&books, "a message or an item has neither run nor was it reported", are_accounted_for).await?;
    let is_empty = |counts: &Counts| counts.children == 0 && counts.lives.iter().all(|life| life.owned == 0);
    until(&books, "something is left", is_empty).await?;
    let counts = books.counts();
    // Another thread may be taking an item at that moment.
    let late_max = if plan.has_threads { plan.inputs() / plan.states() } else { 0 };
    if counts.lives.iter().any(|life| life.taken_late > Some(late_max)) {
        return Err("an input took items after its actor had begun to end".into());
    } else if is_exact && counts.finished + counts.reported > counts.accepted {
        return Err("a message or an item was counted twice".into());
    }
    counts.broken.clone().map_or(Ok(()), Err)
}

async fn run_with<A: Subject>(books: &Arc<Books>) -> Rules {
    let plan = books.plan;
    let of_hook = books.clone();
    let mut builder = Node::builder().provide(books.clone()).on_dead_letter(move |letter| {
        of_hook.counts().reported += usize::from(letter.method.contains("work"));
    });
    if plan.kind == Kind::Entity {
        let idle = if plan.end == End::LastReference { plan.time(20) } else { LONG * 100 };
        builder = builder.entities::<A>(actor_core::kind_of::<A>(), Entities::new(MemoryStore::new()).idle(idle));
    }
    let node = builder.start().await.unwrap();
    let other = node.spawn(Other::default());
    let monitor = node.spawn(Other::default());
    let Some((actor, _tree)) = spawn::<A>(&node, books).await else {
        books.expect_dropped(usize::MAX, "the supervisor reported the failed start");
        return Ok(());
    };
    let mut ended = (!plan.returns()).then(|| actor.terminated());
    if !plan.returns() {
        let watched = actor.clone();
        monitor.run(Box::new(move |ctx| drop(ctx.monitor(&watched)))).await.unwrap();
    }
    A::act(&actor, None, &other).await;
    if plan.end != End::FailedStart {
        until(books, "it has not started", |counts| counts.lives.len() >= plan.states()).await?;
        sleep(plan.time(plan.run_time)).await;
    }
    if plan.resumes && plan.end != End::FailedStart && !ActorRef::is_alive(&actor) {
        return Err("a panic has ended an actor that resumes".into());
    }
    if plan.end == End::Link {
        A::act(&actor, Some(End::Link), &other).await;
    }
    send_backlog(books, &actor);
    let mut waiting_call = plan.has_no_timeout.then(|| tokio::spawn(A::ping(actor.clone())));
    let mut actor = Some(actor);
    if plan.end == End::LastReference
        && let Some(call) = waiting_call.take()
    {
        // This leaves the last reference to the call. Inputs go on until it is answered, so the end is timed from then.
        actor = None;
        timeout(LONG, call).await.map_err(|_| "a call without a timeout was not answered")?.unwrap();
    }

    let began = Instant::now();
    let time_max = time_max(books);
    let lives = books.counts().lives.len();
    let mut node = Some(node);
    let ends = async {
        if actor.is_some() {
            end(books, &mut node, &mut actor, &other).await;
        }
        match &mut ended {
            Some(ended) => {
                if ended.await == Terminated::Panicked && plan.resumes {
                    return Err("a panic is the exit reason of an actor that resumes".into());
                }
                books.expect_dropped(usize::MAX, "`terminated` returned");
            }
            None => {
                let dropped = |counts: &Counts| counts.lives.iter().take(lives).filter(|life| life.owned == 0).count();
                let count = if plan.ends_one_worker() || plan.end == End::FailedStart { 1 } else { lives };
                until(books, "it has not ended", |counts| dropped(counts) >= count).await?;
            }
        }
        Rules::Ok(())
    };
    timeout(LONG, ends).await.map_err(|_| "it has not ended")??;
    if let Some(call) = waiting_call {
        timeout(LONG, call).await.map_err(|_| "a call without a timeout has outlasted its actor")?.unwrap();
    }
    if !plan.has_threads && began.elapsed() > time_max {
        return Err(format!("the end took {:?}, and its work at most {time_max:?}", began.elapsed()));
    }
    if let Some(actor) = actor.as_ref().filter(|_| ended.is_some_and(|ended| ended.now_or_never().is_some()))
        && actor.downgrade().upgrade().is_some()
    {
        return Err("a weak reference was upgraded after the end".into());
    }
    let Some(node) = node else { return Ok(()) };
    if let Some(actor) = actor.as_ref().filter(|_| plan.returns() && plan.end != End::Shutdown) {
        // Lets the next state start.
        A::act(actor, None, &other).await;
    }
    timeout(LONG, node.shutdown()).await.map_err(|_| "the last shutdown has not ended".into())
}

/// Returns `None` if the supervisor could not start the actor.
async fn spawn<A: Subject>(node: &Node, books: &Arc<Books>) -> Option<(ActorRef<A>, Option<Tree<Node>>)> {
    let plan = books.plan;
    let options = SpawnOptions::<A>::new();
    let options = if plan.resumes { options.resume_after_panic() } else { options };
    let options = if plan.has_no_timeout { options.call_timeout(Duration::MAX) } else { options };
    let options = match plan.overflow {
        Full::Roomy => options,
        Full::Wait => options.mailbox(2),
        Full::Reject => options.mailbox(2).overflow(Overflow::Reject),
        Full::DropNewest => options.mailbox(2).overflow(Overflow::DropNewest),
        Full::DropOldest => options.mailbox(2).overflow(Overflow::DropOldest),
    };
    let actor = match plan.kind {
        Kind::Plain => node.spawn_with(A::default(), options),
        Kind::Pool => node.spawn_pool(WORKERS, A::default),
        Kind::Entity => node.entity("subject"),
        Kind::OnDispatcher => {
            let dispatcher = if plan.has_threads { Dispatcher::thread("subject").unwrap() } else { Dispatcher::new() };
            node.spawn_with(A::default(), options.dispatcher(&dispatcher))
        }
        Kind::Reserved => {
            let (actor, reserved) = node.reserve();
            reserved.spawn(A::default());
            actor
        }
        Kind::Standalone => {
            let actor = standalone::spawn_with(A::with(books, None), options);
            books.standalone.set(actor.system().clone()).unwrap();
            actor
        }
        Kind::Wired => {
            let of_sibling = books.clone();
            let sibling =
                Child::wired("sibling", move |siblings| Ok(Other::beside(&of_sibling, siblings.get::<A>("it")?)));
            let books = books.clone();
            let child = Child::wired("it", move |siblings| Ok(A::with(&books, Some(siblings.get("sibling")?))));
            let tree = Supervisor::builder(Strategy::OneForOne).child(sibling).child(child).start(node).await.ok()?;
            return Some((tree.child("it").unwrap(), Some(tree)));
        }
        Kind::Supervised | Kind::SupervisedPool => {
            let child =
                if plan.states() > 1 { Child::pool("it", WORKERS, A::default) } else { Child::new("it", A::default) };
            let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(node).await.ok()?;
            return Some((tree.child("it").unwrap(), Some(tree)));
        }
    };
    Some((actor, None))
}

fn send_backlog<A: Subject>(books: &Books, actor: &ActorRef<A>) {
    for (number, method) in (0..books.plan.backlog).zip(METHODS.into_iter().rev().cycle()) {
        if number == books.plan.backlog / 2 && number > 0 {
            A::open(actor);
        }
        let is_accepted = A::send(actor, method).is_ok();
        books.counts().accepted += usize::from(is_accepted);
    }
}

async fn end<A: Subject>(
    books: &Books,
    node: &mut Option<Node>,
    actor: &mut Option<ActorRef<A>>,
    other: &ActorRef<Other>,
) {
    let me = actor.as_ref().unwrap();
    let lives = books.counts().lives.len();
    let have_begun_to_end =
        || books.counts().lives.iter_mut().take(lives).for_each(|life| _ = life.taken_late.get_or_insert(0));
    match books.plan.end {
        End::Stop => drop((crate::stopping::stop_after_method(me), have_begun_to_end())),
        End::StopAfterQueue => drop((me.stop(), have_begun_to_end())),
        End::Kill => {
            let killed = ActorRef::kill(me);
            have_begun_to_end();
            killed.await.unwrap();
            books.expect_dropped(lives, "`kill` returned");
        }
        End::Fail | End::Panic => A::act(me, Some(books.plan.end), other).await,
        End::FailedStart => {}
        End::Link => ActorRef::kill(other).await.unwrap(),
        End::LastReference => *actor = None,
        End::Shutdown => {
            let node = books.standalone.get().or(node.as_ref()).unwrap();
            tokio::join!(biased; node.shutdown(), async { have_begun_to_end() });
            books.expect_dropped(usize::MAX, "`shutdown` returned");
        }
        End::DroppedNode => match books.standalone.get() {
            Some(standalone) => standalone.close(),
            None => *node = None,
        },
    }
}

/// Returns how long the work takes that has been accepted by now, with one more call of each input and the stop hooks.
fn time_max(books: &Books) -> Duration {
    let plan = books.plan;
    let counts = books.counts();
    let calls = counts.accepted.saturating_sub(counts.finished + counts.reported) + plan.inputs();
    let until_idle = if plan.kind == Kind::Entity && plan.end == End::LastReference { 60 } else { 0 };
    plan.time(u32::try_from(calls).unwrap() * plan.method_time + 4 + until_idle)
}

async fn until(books: &Books, otherwise: &str, holds: impl Fn(&Counts) -> bool) -> Rules {
    let began = Instant::now();
    while !holds(&books.counts()) {
        if began.elapsed() > LONG {
            return Err(otherwise.into());
        }
        sleep(books.plan.time(1) / 2).await;
    }
    Ok(())
}
