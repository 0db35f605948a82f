//! Measures a grid of local workloads beside kameo and a hand-written task with a channel.
//!
//!     grid ROUND THREADS MILLISECONDS CELL..
//!
//! A cell is `TABLE/SHAPE/CALLERS/ACTORS/WORK`, such as `grid/ask/64/8/backend`. This measures each cell once for each
//! contender, in a process of its own, and prints lines of cell, contender and figure, with tabs between them.

mod account;
mod cell;
mod contenders;
mod load;
mod work;

use std::{
    env,
    process::{Command, ExitCode},
    str::FromStr,
    time::Duration,
};

use tokio::runtime::Builder;

use crate::{
    cell::Cell,
    contenders::{Channel, Kameo, Ours},
};

const CONTENDERS: [&str; 3] = ["distributed-actor", "kameo", "tokio mpsc"];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match arguments[..] {
        // In a child process.
        ["measure", contender, threads, millis, cell] => measure(contender, threads, millis, cell),
        [number, threads, millis, ref cells @ ..] => round(number, threads, millis, cells),
        _ => Err("usage: grid ROUND THREADS MILLISECONDS CELL..".into()),
    };
    if let Err(error) = result {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn round(number: &str, threads: &str, millis: &str, cells: &[&str]) -> Result<(), String> {
    // Rotate the order, so that no contender always comes first.
    let mut contenders = CONTENDERS;
    contenders.rotate_left(parse::<usize>(number)? % CONTENDERS.len());
    let program = env::current_exe().unwrap();
    for cell in cells {
        for contender in contenders {
            let status = Command::new(&program).args(["measure", contender, threads, millis, cell]).status().unwrap();
            if !status.success() {
                return Err(format!("{contender} failed in the cell {cell}"));
            }
        }
    }
    Ok(())
}

fn measure(contender: &str, threads: &str, millis: &str, id: &str) -> Result<(), String> {
    let cell: Cell = id.parse()?;
    let time = Duration::from_millis(parse(millis)?);
    let runtime = match parse(threads)? {
        1 => Builder::new_current_thread().enable_all().build(),
        threads => Builder::new_multi_thread().worker_threads(threads).enable_all().build(),
    };
    let runtime = runtime.unwrap();
    let figure = match contender {
        "distributed-actor" => runtime.block_on(load::measure::<Ours>(cell, time)),
        "kameo" => runtime.block_on(load::measure::<Kameo>(cell, time)),
        "tokio mpsc" => runtime.block_on(load::measure::<Channel>(cell, time)),
        _ => return Err(format!("there is no contender {contender}")),
    };
    println!("{id}\t{contender}\t{figure}");
    Ok(())
}

fn parse<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text} is not a number"))
}
