//! Stop hooks at an end without a shutdown.

use std::{
    future::pending,
    sync::{Arc, Mutex},
};

use distributed_actor::{
    ActorRef, Context, Exit, ExitReason, Node, distributed_actor, standalone,
    supervision::{Child, Strategy, Supervisor},
};
use tokio::runtime::{Builder, Runtime};
use tracing::Level;

use crate::log::Log;

/// Keeps the reasons with which its hook has run.
#[derive(Clone, Default)]
struct File {
    reasons: Arc<Mutex<Vec<ExitReason>>>,
    panics: bool,
}

impl File {
    fn reasons(&self) -> Vec<ExitReason> {
        self.reasons.lock().unwrap().clone()
    }
}

#[distributed_actor]
impl File {
    #[distributed]
    fn write(&self) {}

    #[distributed]
    async fn hang(&self) {
        pending().await
    }

    #[on_stop]
    fn flush(&mut self, reason: &ExitReason) {
        self.reasons.lock().unwrap().push(reason.clone());
        assert!(!self.panics, "as intended");
    }
}

struct Folder;

#[distributed_actor]
impl Folder {
    #[local]
    fn open(&self, file: File, #[ctx] ctx: &Context<Self>) -> ActorRef<File> {
        ctx.spawn(file)
    }
}

struct Upload;

#[distributed_actor]
impl Upload {
    #[distributed]
    fn write(&self) {}

    #[on_stop]
    async fn finish(&mut self) {
        tokio::task::yield_now().await;
    }
}

fn runtime(threads: usize) -> Runtime {
    let mut builder = if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    builder.worker_threads(threads).enable_all().build().unwrap()
}

async fn spawn(node: &Node, kind: &str, file: File) -> ActorRef<File> {
    let actor = match kind {
        "cloned" => node.spawn_cloned(file),
        "pool" => node.spawn_pool(1, move || file.clone()),
        "standalone" => standalone::spawn(file),
        "child" => {
            let folder = node.spawn(Folder);
            node.retain(&folder).unwrap();
            folder.open(file).await.unwrap()
        }
        "supervised" => {
            let supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("file", move || file.clone()));
            supervisor.start(node).await.unwrap().child("file").unwrap()
        }
        _ => node.spawn(file),
    };
    if kind == "registered" {
        node.register("file", &actor).unwrap();
    }
    actor.write().await.unwrap();
    actor
}

const KINDS: [&str; 7] = ["plain", "registered", "cloned", "pool", "standalone", "child", "supervised"];

#[test]
fn a_plain_stop_hook_runs_once_when_main_returns() {
    for kind in KINDS {
        for run in 0..120 {
            let file = File { panics: run == 0, ..File::default() };
            let runtime = runtime(1 + run % 2);
            let handles = runtime.block_on(async {
                let node = Node::builder().start().await.unwrap();
                let actor = spawn(&node, kind, file.clone()).await;
                // The handles are dropped in either order, or outlive the runtime.
                match run / 2 % 3 {
                    0 => drop((actor, node)),
                    1 => drop((node, actor)),
                    _ => return Some((node, actor)),
                }
                None
            });
            drop(runtime);
            let [reason] = &file.reasons()[..] else { panic!("{kind}, run {run}: {:?}", file.reasons()) };
            if handles.is_some() {
                assert!(
                    reason.exit() == Exit::Shutdown && reason.why().contains("without a shutdown"),
                    "{kind}: {reason}"
                );
            }
            drop(handles);
            assert_eq!(file.reasons().len(), 1, "{kind}, run {run}");
        }
    }
}

#[tokio::test]
async fn a_plain_stop_hook_runs_when_the_last_node_is_dropped_but_not_when_it_is_closed() {
    for kind in KINDS.into_iter().filter(|kind| *kind != "standalone") {
        for is_closed in [false, true] {
            let file = File::default();
            let node = Node::builder().start().await.unwrap();
            let actor = spawn(&node, kind, file.clone()).await;
            if is_closed {
                node.close();
            }
            drop(node);
            actor.terminated().await;
            let reasons: Vec<_> = file.reasons().iter().map(|reason| reason.why().to_owned()).collect();
            let expected = if is_closed { None } else { Some("its node was dropped without a shutdown") };
            assert_eq!(reasons, expected.as_slice(), "{kind}");
        }
    }
}

#[test]
fn a_hook_that_is_async_or_follows_a_cut_method_is_skipped_and_logged() {
    for kind in ["plain", "cloned", "supervised"] {
        let (log, _guard) = Log::begin(Level::WARN);
        let file = File::default();
        runtime(1).block_on(async {
            let node = Node::builder().start().await.unwrap();
            let upload = node.spawn(Upload);
            upload.write().await.unwrap();
            let actor = spawn(&node, kind, file.clone()).await;
            actor.hang().timeout(super::MS).await.unwrap_err();
        });
        assert_eq!(file.reasons(), [], "{kind}");
        let lines = |words| log.lines(words).len();
        let counts =
            (lines(&["Upload", "`async`", "`shutdown`"]), lines(&["File", "methods ran"]), lines(&["is skipped"]));
        assert_eq!(counts, (1, 1, 2), "{kind}: {}", log.text());
    }
}
