//! Values as messages of processes.

use actor_testkit::Network;
use distributed_actor::{
    ActorRef,
    process::{mailbox, spawn},
};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::{random::Random, zoo::Specimen};

#[tokio::test(start_paused = true)]
async fn messages_of_processes_arrive_or_are_refused() {
    mailbox! {
        static SPECIMENS: Specimen;
        static INBOXES: Value;
    }

    let network = Network::seeded(38);
    let [here, there] = network.nodes().await;
    let (arrived, mut arrivals) = mpsc::unbounded_channel();
    let process = spawn(&there, move |mut me| async move {
        arrived.send(Specimen::Json(me.next(INBOXES).await)).unwrap();
        while arrived.send(me.next(SPECIMENS).await).is_ok() {}
    });
    let pid = ActorRef::resolve(&here, *process.id()).unwrap();
    INBOXES.cast(&pid, json!({ "a": [1] })).await.unwrap();
    assert_eq!(arrivals.recv().await, Some(Specimen::Json(json!({ "a": [1] }))));
    let mut random = Random::seeded(3);
    for value in (0..400).map(|_| random.any::<Specimen>()) {
        match SPECIMENS.cast(&pid, value.clone()).await {
            Ok(()) => assert_eq!(arrivals.recv().await, Some(value)),
            Err(error) => assert!(!value.survives_a_reference_format(), "{value:?}: {error}"),
        }
    }
}
