//! The `Drop` of a clone is a part of its call.

use std::{future::pending, sync::Arc};

use actor_testkit::Network;
use distributed_actor::{ActorRef, Context, distributed_actor};
use tokio::{sync::Notify, task::yield_now, time::sleep};

use super::SECOND;

struct Audit(Vec<String>);

#[distributed_actor]
impl Audit {
    #[distributed]
    fn note(&mut self, #[ctx] ctx: &Context<Self>) {
        self.0.extend(ctx.metadata("request").map(String::from));
    }
}

#[derive(Clone)]
struct Audited {
    audit: ActorRef<Audit>,
    has_begun: Arc<Notify>,
}

impl Drop for Audited {
    fn drop(&mut self) {
        let _ = self.audit.note().send();
    }
}

#[distributed_actor]
impl Audited {
    #[distributed]
    fn plain(&self) {}

    #[distributed]
    async fn alone(&self, awaits: bool, panics: bool) {
        if awaits {
            yield_now().await;
        }
        assert!(!panics, "expected");
    }
}

#[distributed_actor(extend, reentrant)]
impl Audited {
    #[distributed]
    async fn shared(&self) {
        yield_now().await;
    }

    #[distributed]
    async fn forever(&self) {
        self.has_begun.notify_one();
        pending().await
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_from_the_drop_of_a_clone_has_the_metadata_of_its_call() {
    let [node, client] = Network::seeded(1).nodes().await;
    for is_remote in [false, true] {
        let audit = node.spawn(Audit(Vec::new()));
        let has_begun = Arc::new(Notify::new());
        let here = node.spawn_cloned(Audited { audit: audit.clone(), has_begun: has_begun.clone() });
        let server = if is_remote { client.resolve(here.id()).unwrap() } else { here.clone() };
        server.plain().metadata("request", "plain").await.unwrap();
        server.alone(false, false).metadata("request", "ready").await.unwrap();
        server.alone(true, false).metadata("request", "pending").await.unwrap();
        server.alone(false, true).metadata("request", "early panic").await.unwrap_err();
        server.alone(true, true).metadata("request", "late panic").await.unwrap_err();
        server.shared().metadata("request", "shared").await.unwrap();
        server.forever().metadata("request", "killed").send().unwrap();
        has_begun.notified().await;
        ActorRef::kill(&here).await.unwrap();
        sleep(SECOND).await;
        let noted = audit.when_local(|audit| audit.0.clone()).await.unwrap();
        assert_eq!(noted, ["plain", "ready", "pending", "early panic", "late panic", "shared", "killed"]);
    }
}
