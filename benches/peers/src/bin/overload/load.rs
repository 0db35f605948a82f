//! An open loop: calls start on a schedule, whether or not earlier ones have ended.

use std::{sync::mpsc, time::Duration};

use fastrand::Rng;
use tokio::time::{Instant, sleep_until};

use crate::{
    contender::{Contender, Failure},
    options::Options,
    tally::Tally,
    work::Speed,
};

/// A call computes for 0.5 to 1.5 times as long.
const MEAN_WORK: Duration = Duration::from_millis(10);

/// A schedule of calls, which is the same for each contender.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// The rate of calls, as a multiple of the capacity.
    factor: f64,
    /// In calls per second.
    capacity: f64,
    speed: Speed,
    seed: u64,
    deadline: Duration,
    warm_up: Duration,
    window: Duration,
}

impl Load {
    pub(crate) fn new(factor: f64, speed: Speed, seed: u64, options: &Options) -> Self {
        Self {
            factor,
            capacity: options.calls_at_once() as f64 / MEAN_WORK.as_secs_f64(),
            speed,
            seed,
            deadline: options.deadline,
            warm_up: options.warm_up.unwrap_or(warm_up(factor, options.deadline)),
            window: options.window,
        }
    }

    /// Returns how many calls the server's cores can compute within the window.
    pub(crate) fn replies_max(self) -> f64 {
        self.capacity * self.window.as_secs_f64()
    }

    /// Makes the calls, and counts those that have ended when the window closes.
    pub(crate) async fn offer<C: Contender>(self, address: &str) -> Tally {
        let client = C::connect(address).await;
        client.clone().call(0, Duration::from_secs(10)).await.expect("the idle server did not reply");
        let (sender, ended) = mpsc::channel();
        let mut random = Rng::with_seed(self.seed);
        let start = Instant::now();
        let end = start + self.warm_up + self.window;
        let mut due = start;
        while due < end {
            sleep_until(due).await;
            let work = MEAN_WORK.mul_f64(0.5 + random.f64());
            let call = self.call(client.clone(), work, due);
            let sender = sender.clone();
            tokio::spawn(async move {
                let result = call.await;
                let _ = sender.send((start.elapsed(), result));
            });
            due += self.gap(&mut random);
        }
        sleep_until(end).await;
        let mut tally = Tally::new(self.warm_up..self.warm_up + self.window);
        for (time, result) in ended.try_iter() {
            tally.add(time, result);
        }
        tally
    }

    async fn call(self, client: impl Contender, work: Duration, due: Instant) -> Result<(), Failure> {
        client.call(self.speed.steps_in(work), self.deadline).await?;
        if due.elapsed() > self.deadline { Err(Failure::LateReply) } else { Ok(()) }
    }

    /// Draws the time between two arrivals of a Poisson process.
    fn gap(self, random: &mut Rng) -> Duration {
        let rate = self.factor * self.capacity;
        let exponential = (1.0 - random.f64()).ln().abs();
        Duration::from_secs_f64(exponential / rate)
    }
}

/// Returns the time until a queue has grown to the deadline, and the calls that it held then have ended.
fn warm_up(factor: f64, deadline: Duration) -> Duration {
    if factor <= 1.0 {
        return Duration::from_secs(1);
    }
    // The lower bound keeps a run short whose load is barely above the capacity.
    let excess = (factor - 1.0).max(0.05);
    deadline.div_f64(excess) + deadline.mul_f64(2.5)
}
