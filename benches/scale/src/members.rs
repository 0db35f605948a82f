//! The life of a cluster on the simulated network: it forms, idles, loses a tenth, and has a rolling restart.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Node, NodeBuilder,
    cluster::{Key, Registry},
};
use tokio::{task::JoinSet, time::sleep};

use crate::{
    Outcome,
    actors::Worker,
    meter::{Limit, Meter, until},
};

const WORKERS: Key<Worker> = Key::new("workers");
/// The seconds in which all members agree after a change, as `docs/clusters.md` promises.
const AGREEMENT: Limit = Limit::AtMost(10.0);
/// The seconds in which all members agree after a step of a rolling restart. That time varies much between runs.
const AGREEMENT_AFTER_RESTART: Limit = Limit::AtMost(20.0);
/// Ten times the members have a hundred times the connections, which take over a gigabyte and fit into no cache.
const ABOUT_LEVEL: Limit = Limit::Growth(5.0);
const IDLE_SECONDS: u32 = 2;

/// A member with one actor in the group.
struct Member {
    node: Node,
    registry: Registry,
    worker: ActorRef<Worker>,
}

/// Measures each stage in the life of a cluster. Each member connects to all others, so costs are divided by the number
/// of pairs of members.
pub(crate) async fn cluster(meter: &mut Meter, size: usize) -> Outcome {
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(1));
    let tenth = size / 10;
    let pairs = size * (size - 1);

    meter.begin()?;
    let mut members = Vec::new();
    for _ in 0..size {
        members.push(Member::new(network.node_with(|builder| join(builder, size)).await)?);
    }
    let time = agreement(&members).await?;
    meter.end_with("form", pairs, ABOUT_LEVEL)?;
    meter.record("form-time", time.as_secs_f64(), AGREEMENT);

    // The last news is still being passed on.
    sleep(Duration::from_secs(2)).await;
    let before = network.deliveries();
    meter.begin()?;
    sleep(Duration::from_secs(IDLE_SECONDS.into())).await;
    meter.end_with("idle", pairs * IDLE_SECONDS as usize, ABOUT_LEVEL)?;
    let deliveries = (network.deliveries() - before) as f64 / f64::from(IDLE_SECONDS);
    meter.record("idle-deliveries", deliveries / pairs as f64, Limit::AtMost(2.5));

    for member in members.split_off(size - tenth) {
        network.crash(&member.node);
    }
    let time = agreement(&members).await?;
    meter.record("loss-time", time.as_secs_f64(), AGREEMENT);

    meter.begin()?;
    let mut longest = Duration::ZERO;
    for first in (0..members.len()).step_by(tenth) {
        restart(&network, &mut members[first..first + tenth], size).await?;
        longest = longest.max(agreement(&members).await?);
    }
    meter.end_with("restart", members.len() * (members.len() - 1), ABOUT_LEVEL)?;
    meter.record("restart-time", longest.as_secs_f64(), AGREEMENT_AFTER_RESTART);
    Ok(())
}

/// Makes a node join through two contacts, which are so far apart that they are never restarted together.
fn join(builder: NodeBuilder, size: usize) -> NodeBuilder {
    builder.join([String::from("sim://node0"), format!("sim://node{}", size / 2)])
}

/// Shuts these members down together, and starts new ones in their places.
async fn restart(network: &Network, members: &mut [Member], size: usize) -> Outcome {
    let mut shutdowns = JoinSet::new();
    for member in &*members {
        let node = member.node.clone();
        shutdowns.spawn(async move { node.shutdown().await });
    }
    shutdowns.join_all().await;
    for member in members {
        *member = Member::new(network.restart_with(&member.node, |builder| join(builder, size)).await)?;
    }
    Ok(())
}

/// Waits until each member sees exactly these members, all alive, and exactly their actors in the group.
async fn agreement(members: &[Member]) -> Outcome<Duration> {
    let mut workers: Vec<_> = members.iter().map(|member| *member.worker.id()).collect();
    workers.sort();
    let agrees = |member: &Member| {
        let view = member.node.cluster().view();
        view.alive() == members.len()
            && view.members().iter().map(|other| other.id()).eq(workers.iter().map(|worker| worker.node()))
            && member.registry.members(&WORKERS).iter().map(|worker| worker.id()).eq(&workers)
    };
    until("all members agree", || members.iter().all(agrees)).await
}

impl Member {
    fn new(node: Node) -> Outcome<Self> {
        let registry = Registry::of(&node)?;
        let worker = node.spawn(Worker);
        registry.join(&WORKERS, &worker)?;
        Ok(Self { node, registry, worker })
    }
}
