//! A job queue that survives `kill -9`.
//!
//!     cargo run --example durable-queue
//!
//! The queue runs in a second process. It writes each job to a file before it replies, and the end of each job, too.
//! The program adds jobs, kills that process in the middle of the work, starts it again, and loses nothing. A job may
//! run twice: the kill can come between a job and the note that it is done.

use std::{
    collections::BTreeSet,
    error::Error,
    fs::{File, OpenOptions},
    io::{self, Read, Write},
    path::Path,
    process::Stdio,
    time::Duration,
};

use distributed_actor::{ActorRef, CallError, Node, distributed_actor};
use tokio::{
    io::AsyncBufReadExt,
    process::{Child, Command},
    time::sleep,
};

struct Queue {
    log: File,
    waiting: BTreeSet<u64>,
}

impl Queue {
    /// Reads the log again, from the beginning. Jobs that are not done wait once more.
    fn open(path: &Path) -> io::Result<Self> {
        let mut log = OpenOptions::new().create(true).read(true).append(true).open(path)?;
        let mut text = String::new();
        log.read_to_string(&mut text)?;
        // A kill can cut the last line off. It was never confirmed, and the next line must not be joined to it.
        let whole_length = text.rfind('\n').map_or(0, |end| end + 1);
        OpenOptions::new().write(true).open(path)?.set_len(whole_length as u64)?;
        let mut waiting = BTreeSet::new();
        for line in text[..whole_length].lines() {
            match line.split_once(' ') {
                Some(("add", job)) => drop(job.parse().map(|job| waiting.insert(job))),
                Some(("done", job)) => drop(job.parse().map(|job: u64| waiting.remove(&job))),
                _ => return Err(io::Error::other(format!("the log has an unknown line: {line}"))),
            }
        }
        Ok(Self { log, waiting })
    }

    fn note(&mut self, what: &str, job: u64) -> Result<(), String> {
        writeln!(self.log, "{what} {job}").and_then(|()| self.log.sync_data()).map_err(|error| error.to_string())
    }
}

#[distributed_actor]
impl Queue {
    /// Returns when the job is on disk.
    #[distributed]
    fn add(&mut self, job: u64) -> Result<(), String> {
        self.note("add", job)?;
        self.waiting.insert(job);
        Ok(())
    }

    #[distributed]
    fn take(&mut self) -> Option<u64> {
        self.waiting.pop_first()
    }

    #[distributed]
    fn done(&mut self, job: u64) -> Result<(), String> {
        self.note("done", job)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    if let Some(path) = std::env::args().nth(1) {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
        node.register("queue", &node.spawn(Queue::open(path.as_ref())?))?;
        println!("{}", node.address());
        node.all_actors_ended().await;
        return Ok(());
    }

    let path = std::env::temp_dir().join(format!("durable-queue-{}", std::process::id()));
    let node = Node::builder().start().await?;
    let (mut process, queue) = start(&node, &path).await?;
    for job in 1..=10 {
        queue.add(job).await?;
    }
    let mut finished = BTreeSet::new();
    work(&queue, &mut finished, 4).await?;
    println!("{} jobs are done, and the queue is killed", finished.len());
    process.kill().await?;
    println!("the next call fails: {}", queue.take().await.is_err());

    let (mut process, queue) = start(&node, &path).await?;
    work(&queue, &mut finished, usize::MAX).await?;
    println!("{} jobs are done", finished.len());
    process.kill().await?;
    std::fs::remove_file(path)?;
    Ok(())
}

/// Does up to `count` jobs.
async fn work(queue: &ActorRef<Queue>, finished: &mut BTreeSet<u64>, count: usize) -> Result<(), CallError<String>> {
    for _ in 0..count {
        let Ok(Some(job)) = queue.take().await else { break };
        sleep(Duration::from_millis(1)).await; // the work
        finished.insert(job);
        queue.done(job).await?;
    }
    Ok(())
}

async fn start(node: &Node, path: &Path) -> Result<(Child, ActorRef<Queue>), Box<dyn Error>> {
    let mut program = Command::new(std::env::current_exe()?);
    let mut process = program.arg(path).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = process.stdout.take().ok_or("the output is piped")?;
    let address = tokio::io::BufReader::new(output).lines().next_line().await?.ok_or("the queue did not start")?;
    Ok((process, node.lookup(address, "queue").await?))
}
