//! Measures goodput over load between two processes, beside tarpc and tonic.
//!
//!     overload ROUND [--OPTION=VALUE].. ROW..
//!
//! A row is `goodput-LOAD` or `not-executed-LOAD`, where the load is a multiple of the capacity. This measures each load
//! once for each contender, and prints lines of row, contender and figure, with tabs between them.
//! `benches/README.md` lists the options.

mod contender;
mod load;
mod options;
mod ours;
mod server;
mod tally;
mod tarpc;
mod tonic;
mod work;

use std::{env, process::ExitCode};

use tokio::runtime::Builder;

use crate::{
    contender::Name,
    load::Load,
    options::{Options, parse, positive},
    ours::Ours,
    server::Server,
    tally::Tally,
    tarpc::Tarpc,
    tonic::Tonic,
    work::Speed,
};

fn main() -> ExitCode {
    if let Err(error) = obey() {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn obey() -> Result<(), String> {
    let (flags, words): (Vec<_>, Vec<_>) = env::args().skip(1).partition(|word| word.starts_with("--"));
    let options = Options::parse(flags)?;
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    match words[..] {
        // In a child process.
        ["serve", name] => server::serve(name.parse()?, &options),
        [number, ref rows @ ..] if !rows.is_empty() => round(parse(number)?, &factors_of(rows)?, &options),
        _ => return Err("usage: overload ROUND [--OPTION=VALUE].. ROW..".into()),
    }
    Ok(())
}

/// Returns each load of these rows once, because one measurement gives all of its figures.
fn factors_of(rows: &[&str]) -> Result<Vec<f64>, String> {
    let mut factors = Vec::new();
    for row in rows {
        let Some(("goodput" | "not-executed", factor)) = row.rsplit_once('-') else {
            return Err(format!("there is no row {row}; try goodput-2"));
        };
        let factor = positive(factor)?;
        if !factors.contains(&factor) {
            factors.push(factor);
        }
    }
    Ok(factors)
}

fn round(number: usize, factors: &[f64], options: &Options) {
    // Rotate the order, so that no contender always comes first.
    let mut names = options.contenders.clone();
    names.rotate_left(number % options.contenders.len());
    for &factor in factors {
        // The machine's speed changes, so each load measures it again.
        let speed = Speed::measure(options.calls_at_once());
        let load = Load::new(factor, speed, number as u64, options);
        for &name in &names {
            let tally = measure(name, load, options);
            let goodput = 100.0 * tally.replies() as f64 / load.replies_max();
            println!("goodput-{factor}\t{name}\t{goodput}");
            if name == Name::Ours
                && let Some(percent) = tally.not_executed_percent()
            {
                println!("not-executed-{factor}\t{name}\t{percent}");
            }
            eprintln!("{name} at {factor} times the capacity: {tally}");
        }
    }
}

/// Measures with a new server and a new runtime, so that no call is left over for the next contender.
fn measure(name: Name, load: Load, options: &Options) -> Tally {
    let server = Server::start(name, options);
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    match name {
        Name::Ours => runtime.block_on(load.offer::<Ours>(server.address())),
        Name::Tarpc(_) => runtime.block_on(load.offer::<Tarpc>(server.address())),
        Name::Tonic(_) => runtime.block_on(load.offer::<Tonic>(server.address())),
    }
}
