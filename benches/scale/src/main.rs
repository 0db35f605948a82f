//! Measures each thing that a node has many of, at one size and at ten times that.
//!
//! ```sh
//! cargo run --release -p scale -- [--check] [CASE..]
//! ```
//!
//! It prints the figures for `benches/figures`. With `--check`, it fails if one of them exceeds its limit. All nodes run
//! on one thread and in virtual time, so the figures are that thread's processor time, counts, or simulated seconds.

mod actors;
mod clients;
mod members;
mod meter;
mod registry;

use std::{error::Error, pin::Pin, process::ExitCode};

use crate::meter::{Figure, Meter};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// One scenario. The ids of its rows begin with its name.
struct Case {
    name: &'static str,
    /// The smaller of the two sizes.
    size: usize,
    /// How often it runs at each size. The least figure counts, because other programs can only add to a time.
    runs: usize,
    run: fn(&mut Meter, usize) -> Running<'_>,
}

type Running<'a> = Pin<Box<dyn Future<Output = Outcome> + 'a>>;

const CASES: &[Case] = &[
    Case { name: "members", size: 30, runs: 1, run: |meter, size| Box::pin(members::cluster(meter, size)) },
    Case { name: "clients", size: 1000, runs: 2, run: |meter, size| Box::pin(clients::trusted(meter, size)) },
    Case { name: "guests", size: 1000, runs: 2, run: |meter, size| Box::pin(clients::guests(meter, size)) },
    Case { name: "callbacks", size: 10_000, runs: 2, run: |meter, size| Box::pin(clients::callbacks(meter, size)) },
    Case { name: "carts", size: 30, runs: 1, run: |meter, size| Box::pin(clients::carts(meter, size)) },
    Case { name: "names", size: 1000, runs: 3, run: |meter, size| Box::pin(registry::names(meter, size)) },
    Case { name: "groups", size: 1000, runs: 3, run: |meter, size| Box::pin(registry::groups(meter, size)) },
    Case { name: "router", size: 200, runs: 3, run: |meter, size| Box::pin(registry::router(meter, size)) },
    Case { name: "watchers", size: 1000, runs: 3, run: |meter, size| Box::pin(actors::watchers(meter, size)) },
    Case { name: "children", size: 1000, runs: 3, run: |meter, size| Box::pin(actors::children(meter, size)) },
    Case { name: "subscribers", size: 1000, runs: 3, run: |meter, size| Box::pin(actors::subscribers(meter, size)) },
];

fn main() -> Outcome<ExitCode> {
    let (options, rows): (Vec<_>, Vec<_>) = std::env::args().skip(1).partition(|argument| argument == "--check");
    let mut faults = Vec::new();
    for case in chosen(&rows)? {
        let small = case.measure(case.size)?;
        let large = case.measure(case.size * 10)?;
        for (small, large) in small.iter().zip(&large) {
            let row = format!("{}-{}", case.name, small.step);
            println!("{row}\tN\t{:.5}", small.value);
            println!("{row}\t10 N\t{:.5}", large.value);
            if let Err(why) = small.check(large) {
                faults.push(format!("{row}: {why}"));
            }
        }
    }
    for fault in &faults {
        eprintln!("{fault}");
    }
    let has_failed = !options.is_empty() && !faults.is_empty();
    Ok(if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Returns the cases with these names or rows, or all cases if there are none.
fn chosen(rows: &[String]) -> Outcome<Vec<&'static Case>> {
    let names: Vec<_> = rows.iter().filter_map(|row| row.split('-').next()).collect();
    let known: Vec<_> = CASES.iter().map(|case| case.name).collect();
    if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
        return Err(format!("there is no case `{unknown}`; there are: {}", known.join(" ")).into());
    }
    Ok(CASES.iter().filter(|case| names.is_empty() || names.contains(&case.name)).collect())
}

impl Case {
    fn measure(&self, size: usize) -> Outcome<Vec<Figure>> {
        let mut least = self.run_once(size)?;
        for _ in 1..self.runs {
            for (least, figure) in least.iter_mut().zip(self.run_once(size)?) {
                least.value = least.value.min(figure.value);
            }
        }
        Ok(least)
    }

    fn run_once(&self, size: usize) -> Outcome<Vec<Figure>> {
        eprintln!("{}, {size}", self.name);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let mut meter = Meter::default();
        let outcome = runtime.block_on((self.run)(&mut meter, size));
        outcome.map_err(|error| format!("{} of size {size}: {error}", self.name))?;
        Ok(meter.into_figures())
    }
}
