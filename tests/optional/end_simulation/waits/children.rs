//! Scenes in which a parent ends.

use std::{future::pending, time::Duration};

use distributed_actor::{
    ActorRef, Node,
    supervision::{Child, Strategy, Supervisor, Tree},
};
use futures::{FutureExt, stream};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{
    MS, Plan, SECOND,
    actors::{Count, Jobs, Puppet, Script},
};
use crate::{client_simulation::one_of, random::Random};

/// A supervised parent, and its child or grandchild.
struct Family {
    node: Node,
    tree: Tree<Node>,
    parent: ActorRef<Puppet>,
    has_grandchild: bool,
}

impl Family {
    async fn found(random: &mut Random) -> (Self, ActorRef<Puppet>) {
        let node = Node::builder().trust(|_| true).listen("mem://?").start().await.unwrap();
        let child = match random.below(3) {
            0 => Child::pool("parent", 1, Puppet::default),
            _ => Child::new("parent", Puppet::default),
        };
        let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(&node).await.unwrap();
        let parent: ActorRef<Puppet> = tree.child("parent").unwrap();
        let mut child = parent.bear().await.unwrap();
        let has_grandchild = random.below(3) == 0;
        if has_grandchild {
            child = child.bear().await.unwrap();
        }
        (Self { node, tree, parent, has_grandchild }, child)
    }

    /// Ends the parent's state, and waits for the next one.
    async fn restart(&self, random: &mut Random) {
        match random.below(3) {
            0 => drop(self.parent.crash().await.unwrap_err()),
            1 => self.parent.with_context(Box::new(|ctx| ctx.fail("enough"))).await.unwrap(),
            _ => self.tree.restart_child("parent").await.unwrap(),
        }
        self.parent.ping().await.unwrap();
    }

    /// Returns another node, and one of its actors.
    async fn remote(&self) -> (Node, ActorRef<Puppet>) {
        let other = Node::builder().trust(|_| true).listen("mem://?").start().await.unwrap();
        let actor = other.spawn(Puppet::default());
        other.register("puppet", &actor).unwrap();
        let remote = self.node.lookup(other.address(), "puppet").await.unwrap();
        (other, remote)
    }
}

pub(super) async fn lives_on(plan: Plan, random: &mut Random) {
    let (family, child) = Family::found(random).await;
    match random.below(4) {
        0 => child.with_context(Box::new(|ctx| drop(ctx.call_every(MS, |me| me.ping())))).await.unwrap(),
        1 => child
            .with_context(Box::new(|ctx| drop(ctx.attach(stream::repeat(MS), |me, time| me.take(time)))))
            .await
            .unwrap(),
        2 => child.send_to_itself(MS).send().unwrap(),
        _ => child.take(20 * MS).send().unwrap(),
    }
    sleep(MS * one_of(random, &[0, 1, 5])).await;
    let began = Instant::now();
    family.restart(random).await;
    plan.expect_within(began, Duration::ZERO);
    child.with_context(Box::new(|ctx| assert!(!ctx.is_stopping()))).await.unwrap();
}

pub(super) async fn never_ends(random: &mut Random) {
    let (family, child) = Family::found(random).await;
    let other = family.node.spawn(Puppet::default());
    let (_other, remote) = family.remote().await;
    let jobs = family.node.spawn(Jobs(Vec::new()));
    let _kept = jobs.clone();
    let (sent, expected) = match random.below(5) {
        0 => (child.run(pending().boxed()).send(), 9 * SECOND),
        1 => (child.send_to_itself(100 * MS).send(), 9 * SECOND),
        2 => (child.run(async move { drop(jobs.pop().await) }.boxed()).send(), SECOND / 2),
        3 => (child.run(async move { drop(remote.take(60 * SECOND).await) }.boxed()).send(), SECOND / 2),
        _ => (child.run(other.terminated().map(drop).boxed()).send(), SECOND / 2),
    };
    sent.unwrap();
    sleep(SECOND / 10).await;
    drop(child);
    let began = Instant::now();
    family.parent.crash().await.unwrap_err();
    family.parent.ping().await.unwrap();
    assert_eq!(began.elapsed(), expected);
}

pub(super) async fn flushes(plan: Plan, random: &mut Random) {
    let (family, child) = Family::found(random).await;
    let (_other, remote) = family.remote().await;
    let sink = match random.below(4) {
        0 => family.parent.bear().await.unwrap(),
        1 => family.node.spawn(Puppet::default()),
        2 => family.node.spawn_pool(1, Puppet::default),
        _ => remote,
    };
    let is_in_hook = random.below(2) == 0;
    // A longer call of a method to another node is taken for a long poll.
    let long = if is_in_hook || sink.is_local() { 700 * MS } else { 400 * MS };
    let busy_time = if plan.has_threads { 30 * MS } else { long };
    let rows = Count::default();
    let written = rows.clone();
    let flush = async move {
        for row in 0..100 {
            if row % 25 == 0 {
                sink.take(busy_time).send().unwrap();
            }
            sink.ping().await.unwrap();
            written.add();
        }
    };
    if is_in_hook {
        child.run_at_stop(flush.boxed()).await.unwrap();
    } else {
        child.run(flush.boxed()).send().unwrap();
    }
    if !family.has_grandchild && random.below(3) == 0 {
        let helpers = family.node.spawn_pool(2, Puppet::default);
        helpers.own(child.clone()).await.unwrap();
        family.parent.own(helpers).await.unwrap();
    }
    drop(child);
    family.restart(random).await;
    assert_eq!(rows.get(), 100);
}

pub(super) async fn waits_for_parent(plan: Plan, random: &mut Random) {
    let (family, child) = Family::found(random).await;
    let (_other, remote) = family.remote().await;
    let near = family.node.spawn(Puppet::default());
    let parent = family.parent.clone();
    let tree = family.tree.clone();
    let wait: Script = match random.below(5) {
        0 => async move { parent.ping().await.unwrap() }.boxed(),
        1 => async move { near.relay(parent).await.unwrap() }.boxed(),
        2 => async move { remote.relay(parent).await.unwrap() }.boxed(),
        3 => async move { assert_eq!(tree.children().await.len(), 1) }.boxed(),
        _ => Box::pin(async move {
            near.relay(parent).send().unwrap();
            near.ping().await.unwrap();
        }),
    };
    let (done, is_done) = oneshot::channel();
    child.run_at_stop(wait.map(|()| done.send(()).unwrap()).boxed()).await.unwrap();
    drop(child);
    let began = Instant::now();
    family.restart(random).await;
    is_done.await.unwrap();
    plan.expect_within(began, 50 * MS);
}
