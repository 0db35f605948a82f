//! Logistic map: each series asks an actor for its next term, and handles nothing else until it has it.

use distributed_actor::{ActorRef, Node, distributed_actor};

use super::{
    peers::{Actor, Framework, Response},
    shared::Tally,
};

const SERIES: u64 = 10;
const TERMS: u64 = 25_000;
const FIRST: f64 = 0.5;
pub(super) const RESULT: u64 = result();

/// The growth rate of a series.
const fn rate(number: u64) -> f64 {
    3.46 + 0.0025 * number as f64
}

const fn next(rate: f64, term: f64) -> f64 {
    rate * term * (1.0 - term)
}

/// Turns a term into an integer, so that the sum of the terms does not depend on their order.
const fn digits(term: f64) -> u64 {
    (term * 1e9) as u64
}

/// Computes the expected sum without actors.
const fn result() -> u64 {
    let mut sum = 0;
    let mut number = 0;
    while number < SERIES {
        let mut term = FIRST;
        let mut terms = 0;
        while terms < TERMS {
            term = next(rate(number), term);
            terms += 1;
        }
        sum += digits(term);
        number += 1;
    }
    sum
}

struct Computer {
    rate: f64,
}

#[distributed_actor]
impl Computer {
    #[distributed]
    fn compute(&mut self, term: f64) -> f64 {
        next(self.rate, term)
    }
}

struct Series {
    computer: ActorRef<Computer>,
    term: f64,
    tally: Tally,
}

#[distributed_actor]
impl Series {
    #[distributed]
    async fn advance(&mut self) {
        self.term = self.computer.compute(self.term).await.unwrap();
    }

    #[distributed]
    fn report(&mut self) {
        self.tally.report(digits(self.term));
    }
}

struct Master {
    series: Vec<ActorRef<Series>>,
}

#[distributed_actor]
impl Master {
    #[distributed]
    fn begin(&mut self) {
        for _ in 0..TERMS {
            for series in &self.series {
                series.advance().send().unwrap();
            }
        }
        for series in &self.series {
            series.report().send().unwrap();
        }
    }
}

pub(super) async fn ours(node: &Node) -> u64 {
    let tally = Tally::of(SERIES);
    let series = |number| {
        let computer = node.spawn(Computer { rate: rate(number) });
        node.spawn(Series { computer, term: FIRST, tally: tally.clone() })
    };
    let master = node.spawn(Master { series: (0..SERIES).map(series).collect() });
    master.begin().send().unwrap();
    tally.sum().await
}

struct Compute(f64);

impl<F: Framework> Actor<F> for Computer {
    type Message = Compute;
    type Reply = f64;

    fn handle(&mut self, Compute(term): Compute, _: impl Fn() -> F::Ref<Self>) -> Response<f64> {
        Response::Now(self.compute(term))
    }
}

struct PeerSeries<F: Framework> {
    computer: F::Ref<Computer>,
    term: f64,
    tally: Tally,
}

enum Message {
    Advance,
    Report,
}

impl<F: Framework> Actor<F> for PeerSeries<F> {
    type Message = Message;
    type Reply = f64;

    fn handle(&mut self, message: Message, _: impl Fn() -> F::Ref<Self>) -> Response<f64> {
        match message {
            Message::Advance => {
                let computer = self.computer.clone();
                let term = self.term;
                Response::later(async move { F::ask(&computer, Compute(term)).await })
            }
            Message::Report => {
                self.tally.report(digits(self.term));
                Response::Now(self.term)
            }
        }
    }

    fn resume(&mut self, term: &f64) {
        self.term = *term;
    }
}

struct PeerMaster<F: Framework> {
    series: Vec<F::Ref<PeerSeries<F>>>,
}

struct Begin;

impl<F: Framework> Actor<F> for PeerMaster<F> {
    type Message = Begin;
    type Reply = ();

    fn handle(&mut self, Begin: Begin, _: impl Fn() -> F::Ref<Self>) -> Response<()> {
        for _ in 0..TERMS {
            for series in &self.series {
                F::tell(series, Message::Advance);
            }
        }
        for series in &self.series {
            F::tell(series, Message::Report);
        }
        Response::Now(())
    }
}

pub(super) async fn peer<F: Framework>() -> u64 {
    let tally = Tally::of(SERIES);
    let series = |number| {
        let computer = F::spawn(Computer { rate: rate(number) });
        F::spawn(PeerSeries::<F> { computer, term: FIRST, tally: tally.clone() })
    };
    let master = F::spawn(PeerMaster::<F> { series: (0..SERIES).map(series).collect() });
    F::tell(&master, Begin);
    tally.sum().await
}
