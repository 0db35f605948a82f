//! A job queue on three processes, one of which is stopped.
//!
//!     cargo run --features cluster --example job-queue
//!
//! The program starts itself two more times. Each new process has two workers in a group, and offers to run the queue.
//! The cluster runs only one queue at a time. The first process takes jobs from the queue and gives each one to the
//! least busy worker. Then it stops the process that runs the queue. The other one takes over, and the jobs continue.

#[path = "../parent/mod.rs"]
mod parent;

use std::{collections::BTreeSet, error::Error, process::Stdio, time::Duration};

use distributed_actor::{
    ActorRef, Node,
    cluster::{Key, Registry},
    distributed_actor,
};
use tokio::{task::JoinSet, time::sleep};

const WORKERS: Key<Worker> = Key::new("workers");
const JOBS: u64 = 40;

struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed(cancellable)]
    async fn run(&mut self, job: u64) -> u64 {
        sleep(Duration::from_millis(20)).await;
        job * job
    }
}

/// Hands out the jobs. A real one would read them from a database, so that none is lost when it moves.
struct Queue {
    jobs: u64,
}

#[distributed_actor]
impl Queue {
    #[distributed]
    fn take(&mut self) -> Option<u64> {
        self.jobs = self.jobs.checked_sub(1)?;
        Some(self.jobs)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.as_slice() {
        [name, contact] => serve(name, contact).await,
        _ => submit().await,
    }
}

/// One of the processes that do the work.
async fn serve(name: &str, contact: &str) -> Result<(), Box<dyn Error>> {
    let exit = distributed_actor::signal::wait_for_exit(); // from here on, no signal is missed
    let builder = Node::builder().trust(|_| true); // members must trust each other
    let node = builder.name(name).cluster_name("jobs").listen("tcp://127.0.0.1:0").join([contact]).start().await?;
    let registry = Registry::of(&node)?;
    let workers = [node.spawn(Worker), node.spawn(Worker)];
    for worker in &workers {
        registry.join(&WORKERS, worker)?;
    }
    let _offer = registry.singleton("queue", 3, || Queue { jobs: JOBS });
    parent::or_asks_to_end(exit).await;
    node.shutdown().await;
    Ok(())
}

/// The process that was started by hand.
async fn submit() -> Result<(), Box<dyn Error>> {
    let none: Option<&str> = None;
    let builder = Node::builder().trust(|_| true);
    let node = builder.cluster_name("jobs").listen("tcp://127.0.0.1:0").join(none).start().await?;
    let start = |name| parent::start(&[name, node.address().as_str()], Stdio::null());
    let mut processes = [start("one")?, start("two")?];
    let registry = Registry::of(&node)?;
    let queue: ActorRef<Queue> = registry.find_within("queue", Duration::from_secs(20)).await?;
    println!("{}", run_all(&registry, &queue).await?);

    // The process that runs the queue stops.
    let host = node.cluster().view().get(queue.id().node()).ok_or("it is a member")?.name().to_owned();
    let process = &mut processes[usize::from(host == "two")];
    parent::ask_to_end(process);
    println!("a process has ended: {}", process.wait().await?);

    let queue: ActorRef<Queue> = registry.find_within("queue", Duration::from_secs(20)).await?;
    println!("{}", run_all(&registry, &queue).await?);
    node.shutdown().await;
    Ok(())
}

/// Runs all jobs of the queue, up to eight at a time.
async fn run_all(registry: &Registry, queue: &ActorRef<Queue>) -> Result<String, Box<dyn Error>> {
    let workers = registry.router(&WORKERS);
    let mut running = JoinSet::new();
    let mut nodes = BTreeSet::new();
    let mut sum = 0;
    while let Some(job) = queue.take().await? {
        let worker = workers.least_busy().ok_or("there are no workers")?;
        nodes.insert(worker.id().node());
        running.spawn(async move { worker.run(job).await });
        if running.len() == 8 {
            sum += running.join_next().await.ok_or("eight run")???;
        }
    }
    while let Some(result) = running.join_next().await {
        sum += result??;
    }
    Ok(format!("{JOBS} jobs, {} nodes, sum {sum}", nodes.len()))
}
