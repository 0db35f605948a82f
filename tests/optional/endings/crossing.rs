//! Crosses every end with every kind of accepted work.

use std::{cell::RefCell, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Context, Delegated, MemoryStore, Node, Outcome, Streaming, SystemError, distributed_actor,
    process::{self, Handle, Pid, Process, mailbox},
    supervision::{Child, Strategy, Supervisor, Tree},
    system::Callable,
};
use futures::{FutureExt, StreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use tokio::{
    runtime::Builder,
    time::{sleep, timeout},
};

use super::{Letters, MS, SECOND};
use crate::block_on::block_on;

const JOBS: usize = 20;
const PATIENCE: Duration = Duration::from_secs(100);

#[derive(Debug, Clone, Copy, PartialEq)]
enum End {
    Stop,
    SupervisorStop,
    SupervisorRestart,
    Unload,
    LastReference,
    Shutdown,
    ShutdownOfTree,
    OfMain,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Work {
    Calls,
    Messages,
    Timers,
    DelegatedReplies,
    Stream,
    ProcessMessages,
}

#[derive(Debug, Clone, Copy)]
struct Cell {
    end: End,
    work: Work,
    is_remote: bool,
    /// The time of one job.
    time: Duration,
}

/// How far a job has come.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Stage {
    Waiting,
    Begun,
    Done,
}

thread_local! {
    static STAGES: RefCell<[Stage; JOBS]> = const { RefCell::new([Stage::Waiting; JOBS]) };
}

mailbox! {
    static JOB: (usize, Duration);
}

fn begin(job: usize) {
    STAGES.with_borrow_mut(|stages| assert_eq!(std::mem::replace(&mut stages[job], Stage::Begun), Stage::Waiting));
}

async fn finish(job: usize, time: Duration) {
    sleep(time).await;
    STAGES.with_borrow_mut(|stages| stages[job] = Stage::Done);
}

#[derive(Default, Serialize, Deserialize)]
struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    async fn work(&mut self, job: usize, time: Duration) {
        begin(job);
        finish(job, time).await;
    }

    #[distributed]
    fn plan(&self, time: Duration, #[ctx] ctx: &Context<Self>) {
        for job in 0..JOBS {
            ctx.call_after(MS, move |me| me.work(job, time));
        }
    }

    #[distributed]
    fn delegate(&self, job: usize, time: Duration) -> Delegated<()> {
        begin(job);
        Delegated::new(finish(job, time * JOBS as u32))
    }

    #[distributed]
    fn produce(&self, time: Duration) -> Streaming<usize> {
        Streaming::new(stream::iter(0..JOBS).then(move |job| sleep(time).map(move |()| job)))
    }
}

async fn work_as_process(mut me: Handle) {
    loop {
        let (job, time) = me.next(JOB).await;
        begin(job);
        finish(job, time).await;
    }
}

/// What the sender of the work learns.
enum Feedback {
    /// For each call, the outcome of its failure.
    Replies(Vec<Option<Outcome>>),
    Items(Vec<Result<usize, SystemError>>),
    Nothing,
}

/// An actor on its server, and what its end needs.
struct Subject<A: Callable<System = Node>> {
    near: ActorRef<A>,
    tree: Option<Tree<Node>>,
}

impl<A: Callable<System = Node> + 'static> Subject<A> {
    async fn supervised(server: &Node, child: Child<Node>) -> Self {
        let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(server).await.unwrap();
        Self { near: tree.child("child").unwrap(), tree: Some(tree) }
    }

    /// Returns a reference on the node of the sender, which holds the actor as any other.
    async fn reach(&self, server: &Node, sender: &Node) -> ActorRef<A> {
        server.register("subject", &self.near).unwrap();
        let reference = if sender.id() == server.id() {
            Ok(self.near.clone())
        } else {
            sender.lookup(server.address(), "subject").await
        };
        server.unregister("subject");
        reference.unwrap()
    }

    async fn end(self, end: End, server: &Node) {
        match (end, &self.tree) {
            (End::Stop | End::Unload, _) => drop(self.near.stop().await),
            (End::SupervisorStop, Some(tree)) => drop(tree.stop().await),
            (End::SupervisorRestart, Some(tree)) => tree.restart_child("child").await.unwrap(),
            (End::Shutdown | End::ShutdownOfTree, _) => server.shutdown().await,
            _ => {}
        }
    }
}

type Later<T> = futures::future::LocalBoxFuture<'static, T>;

impl Cell {
    fn is_supervised(self) -> bool {
        matches!(self.end, End::SupervisorStop | End::SupervisorRestart | End::ShutdownOfTree)
    }

    /// Hands the work over. Returns the wait for its feedback, and the end.
    async fn prepare(self, server: Node, sender: &Node) -> (Later<Feedback>, Later<()>) {
        if self.work == Work::ProcessMessages {
            let subject: Subject<Process> = if self.is_supervised() {
                Subject::supervised(&server, Child::new("child", || Process::new(work_as_process))).await
            } else {
                Subject { near: process::spawn(&server, work_as_process), tree: None }
            };
            let pid: Pid = subject.reach(&server, sender).await;
            for job in 0..JOBS {
                JOB.cast(&pid, (job, self.time)).await.unwrap();
            }
            return (
                Box::pin(async { Feedback::Nothing }),
                Box::pin(async move { subject.end(self.end, &server).await }),
            );
        }
        let subject = match self.end {
            _ if self.is_supervised() => Subject::supervised(&server, Child::new("child", || Worker)).await,
            End::Unload => Subject { near: server.entity("one"), tree: None },
            _ => Subject { near: server.spawn(Worker), tree: None },
        };
        let worker = if self.end == End::Unload { sender.entity("one") } else { subject.reach(&server, sender).await };
        // An entity is found and loaded before the work is sent.
        drop(worker.produce(MS).await.unwrap());
        (self.hand_over(worker).await, Box::pin(async move { subject.end(self.end, &server).await }))
    }

    async fn hand_over(self, worker: ActorRef<Worker>) -> Later<Feedback> {
        let Self { work, time, .. } = self;
        match work {
            Work::Calls | Work::DelegatedReplies => {
                let calls = (0..JOBS).map(|job| {
                    let worker = worker.clone();
                    async move {
                        let result = match work {
                            Work::Calls => worker.work(job, time).timeout(PATIENCE).await,
                            _ => worker.delegate(job, time).timeout(PATIENCE).await,
                        };
                        result.err().map(|error| SystemError::from(error).outcome())
                    }
                });
                return Box::pin(join_all(calls).map(Feedback::Replies));
            }
            Work::Stream => return Box::pin(worker.produce(time).await.unwrap().collect().map(Feedback::Items)),
            Work::Timers => worker.plan(time).await.unwrap(),
            Work::Messages | Work::ProcessMessages => {
                for job in 0..JOBS {
                    worker.work(job, time).cast().await.unwrap();
                }
            }
        }
        Box::pin(async { Feedback::Nothing })
    }

    fn run(self, letters: &Letters) -> Feedback {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let (mut feedback, kept) = runtime.block_on(async {
            let network = Network::seeded(1);
            network.latency(MS);
            let server =
                network.node_with(|node| letters.watch(node).entities::<Worker>("Worker", MemoryStore::new())).await;
            let client = network.node_with(|node| letters.watch(node)).await;
            client.connect(server.address()).await.unwrap();
            let (feedback, end) = self.prepare(server.clone(), if self.is_remote { &client } else { &server }).await;
            let mut feedback = Box::pin(futures::future::maybe_done(feedback));
            let has_ended = async {
                // All work has arrived by then, and its first job has not ended.
                sleep(5 * MS).await;
                if self.end == End::OfMain {
                    return Some(end);
                }
                timeout(PATIENCE, end).await.expect("the end comes");
                sleep(PATIENCE).await;
                None
            };
            let end = tokio::select! {
                biased;
                end = has_ended => end,
                end = feedback.as_mut().then(|()| std::future::pending()) => end,
            };
            (feedback, (end, server, client, network))
        });
        if self.end == End::OfMain {
            drop(runtime);
            block_on(feedback.as_mut());
            drop(kept);
            return feedback.as_mut().take_output().unwrap();
        }
        let feedback = feedback.as_mut().take_output().expect("the feedback has come");
        // What the end of the runtime reports does not count for another end.
        let reported = letters.all();
        drop((kept, runtime));
        *letters.0.lock().unwrap() = reported;
        feedback
    }

    /// Returns `true` if the end leaves enough time for all the work, and promises to wait for it.
    fn has_to_finish(self) -> bool {
        let is_short = self.time < SECOND;
        match (self.end, self.work) {
            (End::OfMain, _) | (End::Stop | End::SupervisorRestart, Work::ProcessMessages) => false,
            (End::LastReference, _) | (End::Stop | End::Unload, Work::Calls | Work::Messages) => true,
            (End::SupervisorRestart, Work::Calls | Work::Messages) => true,
            (End::Shutdown | End::ShutdownOfTree, _) => is_short,
            (_, Work::Calls | Work::Messages | Work::ProcessMessages) => is_short,
            _ => false,
        }
    }

    fn check(self) -> Result<(), String> {
        STAGES.set([Stage::Waiting; JOBS]);
        let letters = Letters::default();
        let feedback = self.run(&letters);
        let stages = STAGES.with_borrow(|stages| *stages);
        let count = |stage| stages.iter().filter(|other| **other == stage).count();
        let (is_true, is_whole, seen) = match feedback {
            Feedback::Replies(outcomes) => {
                let is_true = outcomes.iter().zip(stages).all(|(outcome, stage)| match outcome {
                    None | Some(Outcome::Executed) => stage == Stage::Done,
                    Some(Outcome::NotExecuted) => stage == Stage::Waiting,
                    Some(Outcome::Unknown) => true,
                });
                (is_true, outcomes.iter().all(Option::is_none), format!("{outcomes:?}"))
            }
            Feedback::Items(items) => {
                let read: Vec<_> = items.iter().map_while(|item| item.as_ref().ok().copied()).collect();
                let is_whole = read.len() == JOBS;
                let is_in_order = read.iter().copied().eq(0..read.len());
                (is_in_order && (is_whole || items.last().is_some_and(Result::is_err)), is_whole, format!("{items:?}"))
            }
            Feedback::Nothing => {
                let is_true = letters.count(Outcome::NotExecuted) == count(Stage::Waiting)
                    && letters.count(Outcome::Unknown) == count(Stage::Begun);
                (is_true, count(Stage::Done) == JOBS, format!("{:?}", letters.all()))
            }
        };
        if is_true && (is_whole || !self.has_to_finish()) {
            return Ok(());
        }
        Err(format!("{self:?}: {} done, {} cut; {seen}", count(Stage::Done), count(Stage::Begun)))
    }
}

#[test]
fn every_end_runs_fails_or_reports_every_kind_of_accepted_work() {
    use {End::*, Work::*};
    let mut failures = Vec::new();
    for end in [Stop, SupervisorStop, SupervisorRestart, Unload, LastReference, Shutdown, ShutdownOfTree, OfMain] {
        for work in [Calls, Messages, Timers, DelegatedReplies, Stream, ProcessMessages] {
            for (is_remote, time) in [(false, 20 * MS), (true, 20 * MS), (false, 4 * SECOND), (true, 4 * SECOND)] {
                // A process is no entity. The reader of a local stream polls its source itself, and so ends with it.
                if !matches!((end, work, is_remote), (Unload, ProcessMessages, _) | (OfMain, Stream, false)) {
                    failures.extend(Cell { end, work, is_remote, time }.check().err());
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
