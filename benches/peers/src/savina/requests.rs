//! Ping-pong with requests: one actor asks another one again and again.

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::Tally,
};

const PINGS: u64 = 500_000;
pub(super) const RESULT: u64 = PINGS;

struct Pinger {
    ponger: ActorRef<Ponger>,
    tally: Tally,
}

#[distributed_actor]
impl Pinger {
    #[distributed]
    async fn begin(&mut self) {
        let mut pongs = 0;
        while pongs < PINGS {
            pongs = self.ponger.ping().await.unwrap();
        }
        self.tally.report(pongs);
    }
}

struct Ponger {
    pings: u64,
}

#[distributed_actor]
impl Ponger {
    #[distributed]
    fn ping(&mut self) -> u64 {
        self.pings += 1;
        self.pings
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(1);
    let ponger = node.spawn(Ponger { pings: 0 });
    let pinger = node.spawn(Pinger { ponger, tally: tally.clone() });
    pinger.begin().send().unwrap();
    tally.sum().await
}

struct Begin;
struct Ping;

struct PeerPinger<F: Framework> {
    ponger: F::Ref<Ponger>,
    tally: Tally,
}

impl<F: Framework> Actor<F> for PeerPinger<F> {
    type Message = Begin;
    type Reply = ();

    fn handle(&mut self, Begin: Begin, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        let ponger = self.ponger.clone();
        let tally = self.tally.clone();
        Response::later(async move {
            let mut pongs = 0;
            while pongs < PINGS {
                pongs = F::ask(&ponger, Ping).await;
            }
            tally.report(pongs);
        })
    }
}

impl<F: Framework> Actor<F> for Ponger {
    type Message = Ping;
    type Reply = u64;

    fn handle(&mut self, Ping: Ping, _: impl Fn() -> F::Ref<Self>) -> Response<u64> {
        self.pings += 1;
        Response::Now(self.pings)
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(1);
    let ponger = F::spawn(Ponger { pings: 0 });
    let pinger = F::spawn(PeerPinger::<F> { ponger, tally: tally.clone() });
    F::tell(&pinger, Begin);
    tally.sum().await
}
