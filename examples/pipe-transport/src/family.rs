//! Calls between a parent and its child process, over pipes. The program starts itself as the child.

use std::{env, error::Error};

use distributed_actor::{ActorId, ActorRef, Node, distributed_actor};
use pipe_transport::{PipeTransport, start};
use tokio::{process::Command, sync::mpsc};

/// Runs in the parent, and passes the workers that join to `parent`.
struct Office {
    workers: mpsc::UnboundedSender<ActorRef<Worker>>,
}

#[distributed_actor]
impl Office {
    #[distributed]
    fn join(&self, worker: ActorRef<Worker>) -> String {
        match self.workers.send(worker) {
            Ok(()) => "welcome".into(),
            Err(_) => "too late".into(),
        }
    }
}

/// Runs in the child.
struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    fn add(&self, one: u64, other: u64) -> u64 {
        one + other
    }
}

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn Error>> {
    match env::args().nth(1) {
        Some(office) => child(office.parse()?).await,
        None => parent().await,
    }
}

async fn parent() -> Result<(), Box<dyn Error>> {
    // Only its own children reach this node. They need trust to call an actor by its id.
    let node = Node::builder().transport(PipeTransport).listen("pipe://office").trust(|_| true).start().await?;
    let (workers, mut joined) = mpsc::unbounded_channel();
    let office = node.spawn(Office { workers });
    let mut program = Command::new(env::current_exe()?);
    program.arg(office.id().to_string());
    start(program, node.address()).await?;
    let worker = joined.recv().await.ok_or("no worker has joined")?;
    println!("2 + 3 = {}, says a worker in another process", worker.add(2, 3).await?);
    node.shutdown().await;
    Ok(())
}

/// Joins the office with a worker. The office's id has no address: a child reaches its parent at `pipe://parent`.
async fn child(office: ActorId) -> Result<(), Box<dyn Error>> {
    // The parent may stop the worker.
    let node = Node::builder().transport(PipeTransport).trust(|_| true).start().await?;
    node.introduce(office.node(), &["pipe://parent".parse()?]);
    let office: ActorRef<Office> = node.resolve(&office)?;
    let worker = node.spawn(Worker);
    eprintln!("the office says: {}", office.join(worker.clone()).await?);
    // Until the parent has gone.
    office.terminated().await;
    Ok(())
}
