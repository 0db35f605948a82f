//! Requests whose bytes are the same in each run, so that a fixture can have them.

use distributed_actor::{ActorRef, distributed_actor};

use super::{
    Desk, TOKEN,
    packed::{self, Report},
    with_options,
};

/// No method has a result, so the test can answer without a node.
pub struct Sink;

#[distributed_actor]
impl Sink {
    #[distributed]
    fn number(&self, _number: u8) {}

    #[distributed]
    fn desk(&self, _desk: ActorRef<Desk>) {}

    #[distributed]
    fn report(&self, _report: Report) {}
}

pub async fn send(address: &str) {
    let node = packed::narrow().await;
    let sink: ActorRef<Sink> = node.service(address, "sink").unwrap();
    let mine = ActorRef::with_credential(&sink, TOKEN);
    sink.number(1).await.unwrap();
    mine.number(2).await.unwrap();
    with_options(sink.number(3)).await.unwrap();
    with_options(mine.number(4)).await.unwrap();
    ActorRef::with_credential(&sink, "").number(5).await.unwrap();
    let elsewhere = node.service(["mem://first", "mem://second"], "desk").unwrap();
    sink.desk(ActorRef::with_credential(&elsewhere, "stays here")).await.unwrap();
    sink.report(Report::long()).await.unwrap();
    with_options(mine.number(6)).cast().await.unwrap();
    ActorRef::kill(&sink).await.unwrap();
}
