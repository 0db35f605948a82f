//! Takes the figures of a case, and checks them against their limits.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Outcome;

/// A scan of all items costs ten times as much at ten times the size. Cache misses alone can double a time.
pub(crate) const LEVEL: Limit = Limit::Growth(3.0);
/// How often a condition is checked, and for how long, in virtual time.
const LOOK_PERIOD: Duration = Duration::from_millis(100);
const WAIT_MAX: Duration = Duration::from_secs(200);

/// The figures of one run.
#[derive(Default)]
pub(crate) struct Meter {
    /// The processor time at which the present step began.
    began: Duration,
    figures: Vec<Figure>,
}

pub(crate) struct Figure {
    pub(crate) step: &'static str,
    pub(crate) value: f64,
    limit: Limit,
}

pub(crate) enum Limit {
    /// At most this many times as much at ten times the size.
    Growth(f64),
    /// At most this, at both sizes.
    AtMost(f64),
}

impl Meter {
    /// Begins a step.
    pub(crate) fn begin(&mut self) -> Outcome {
        self.began = processor_time()?;
        Ok(())
    }

    /// Ends a step, and records the microseconds of processor time for each of its items.
    pub(crate) fn end(&mut self, step: &'static str, items: usize) -> Outcome {
        self.end_with(step, items, LEVEL)
    }

    pub(crate) fn end_with(&mut self, step: &'static str, items: usize, limit: Limit) -> Outcome {
        let time = processor_time()? - self.began;
        // A kernel that keeps no such count reports zero, which would pass each check.
        if time.is_zero() {
            return Err(format!("the kernel has counted no processor time for the step `{step}`").into());
        }
        self.record(step, time.as_secs_f64() * 1e6 / items as f64, limit);
        Ok(())
    }

    pub(crate) fn record(&mut self, step: &'static str, value: f64, limit: Limit) {
        // The largest cases take minutes.
        eprintln!("    {step}: {value:.2}");
        self.figures.push(Figure { step, value, limit });
    }

    pub(crate) fn into_figures(self) -> Vec<Figure> {
        self.figures
    }
}

impl Figure {
    /// Checks this figure, and the one for ten times the size.
    pub(crate) fn check(&self, large: &Self) -> Result<(), String> {
        let worst = self.value.max(large.value);
        match self.limit {
            Limit::Growth(most) if large.value > self.value * most => {
                Err(format!("{:.2} grows to {:.2}, which is more than {most} times", self.value, large.value))
            }
            Limit::AtMost(most) if worst > most => Err(format!("{worst:.2} is more than {most}")),
            Limit::Growth(_) | Limit::AtMost(_) => Ok(()),
        }
    }
}

/// Waits until the condition holds. Returns how long that took in virtual time.
pub(crate) async fn until(what: &str, mut condition: impl FnMut() -> bool) -> Outcome<Duration> {
    let began = Instant::now();
    while !condition() {
        if began.elapsed() > WAIT_MAX {
            return Err(format!("not within {WAIT_MAX:?}: {what}").into());
        }
        sleep(LOOK_PERIOD).await;
    }
    Ok(began.elapsed())
}

/// Lets all tasks run until they wait, so that the next event finds them waiting.
pub(crate) async fn settle() {
    sleep(Duration::from_millis(1)).await;
}

/// Returns the processor time of this thread, as Linux counts it.
fn processor_time() -> Outcome<Duration> {
    // The count of a running thread is up to a tick old. Entering the scheduler updates it.
    std::thread::yield_now();
    let text = std::fs::read_to_string("/proc/thread-self/schedstat")
        .map_err(|error| format!("this benchmark needs the `schedstat` of Linux: {error}"))?;
    let nanoseconds = text.split_whitespace().next().unwrap_or_default().parse()?;
    Ok(Duration::from_nanos(nanoseconds))
}
