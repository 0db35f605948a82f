//! A protocol without methods, whose references only keep an actor alive.

use actor_testkit::Network;
use distributed_actor::{ActorRef, Terminated, distributed_actor};

#[distributed_actor]
trait Job {}

#[distributed_actor]
trait Named {
    fn name(&self) -> String;
}

/// Has only the methods of its supertraits.
#[distributed_actor]
trait NamedJob: Job + Named {}

struct Backup;

#[distributed_actor]
impl Backup {
    #[distributed]
    fn another(&self, #[ctx] ctx: &distributed_actor::Context<Self>) -> ActorRef<dyn Job> {
        ctx.system().spawn(Backup).into()
    }
}

#[distributed_actor]
impl Job for Backup {}

#[distributed_actor]
impl Named for Backup {
    fn name(&self) -> String {
        "backup".into()
    }
}

#[distributed_actor]
impl NamedJob for Backup {}

/// Has no impl of its own.
struct Cleanup;

#[distributed_actor]
impl Job for Cleanup {}

#[tokio::test(start_paused = true)]
async fn a_reference_to_an_empty_protocol_keeps_its_actor_alive_on_any_node() {
    let [server, client] = Network::seeded(1).nodes().await;
    let backup = server.spawn(Backup);
    let remote: ActorRef<Backup> = client.resolve(backup.id()).unwrap();
    let jobs: [ActorRef<dyn Job>; 2] = [server.spawn(Cleanup).into(), remote.another().await.unwrap()];
    assert_eq!(server.actor_count(), 3);
    let [local, _] = &jobs;
    let ended = local.terminated();
    drop((jobs, backup));
    assert_eq!(ended.await, Terminated::Stopped);
    server.all_actors_ended().await;
}

#[tokio::test(start_paused = true)]
async fn an_empty_protocol_joins_its_supertraits() {
    let both: ActorRef<dyn NamedJob> = distributed_actor::standalone::spawn(Backup).into();
    assert_eq!(both.name().await.unwrap(), "backup");
    let job: ActorRef<dyn Job> = (&both).into();
    assert_eq!(job.stop().await, Terminated::Stopped);
}
