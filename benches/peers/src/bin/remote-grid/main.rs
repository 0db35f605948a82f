//! Measures a grid of workloads between two processes, beside tarpc and a bare multiplexer.
//!
//!     remote-grid ROUND WORKERS MILLISECONDS CELL..
//!
//! A cell is `TABLE/SERVER/SHAPE/CLIENTS/CALLERS/METHOD[:SIZE]`, such as `remote-grid/cloned/ask/32/32/list:100`. This
//! measures each cell once for each contender, in two new processes, and prints lines of cell, contender and figure,
//! with tabs between them.

mod api;
mod cell;
mod contender;
mod handler;
mod limit;
mod load;
mod ours;
mod server;
mod tarpc;
#[path = "../grid/work.rs"]
mod work;

use std::{
    env,
    num::NonZeroUsize,
    process::{self, Command, ExitCode},
    time::Duration,
};

use tokio::runtime::{Builder, Runtime};

use crate::{
    cell::{Cell, Shape, parse},
    contender::Contender,
    limit::Limit,
    ours::Ours,
    server::Server,
    tarpc::Tarpc,
};

const CONTENDERS: [&str; 3] = [Ours::NAME, Tarpc::NAME, Limit::NAME];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match arguments[..] {
        // In a child process.
        ["measure", Ours::NAME, workers, millis, cell] => measure::<Ours>(workers, millis, cell),
        ["measure", Tarpc::NAME, workers, millis, cell] => measure::<Tarpc>(workers, millis, cell),
        ["measure", Limit::NAME, workers, millis, cell] => measure::<Limit>(workers, millis, cell),
        // In a child of that.
        ["serve", Ours::NAME, workers, cell] => serve::<Ours>(workers, cell),
        ["serve", Tarpc::NAME, workers, cell] => serve::<Tarpc>(workers, cell),
        ["serve", Limit::NAME, workers, cell] => serve::<Limit>(workers, cell),
        [number, workers, millis, ref cells @ ..] => round(number, workers, millis, cells),
        _ => Err("usage: remote-grid ROUND WORKERS MILLISECONDS CELL..".into()),
    };
    if let Err(error) = result {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn round(number: &str, workers: &str, millis: &str, cells: &[&str]) -> Result<(), String> {
    // Rotate the order, so that no contender always comes first.
    let mut contenders = CONTENDERS;
    contenders.rotate_left(parse::<usize>(number)? % CONTENDERS.len());
    let program = env::current_exe().unwrap();
    for cell in cells {
        // The limit's client never closes its connection.
        let is_visit = cell.parse::<Cell>()?.shape == Shape::Visit;
        for contender in contenders.into_iter().filter(|contender| !is_visit || *contender != Limit::NAME) {
            let status = Command::new(&program).args(["measure", contender, workers, millis, cell]).status().unwrap();
            if !status.success() {
                return Err(format!("{contender} failed in the cell {cell}"));
            }
        }
    }
    Ok(())
}

fn measure<C: Contender>(workers: &str, millis: &str, id: &str) -> Result<(), String> {
    let cell: Cell = id.parse()?;
    let time = Duration::from_millis(parse(millis)?);
    let runtime = runtime(parse(workers)?);
    let server = Server::start(C::NAME, workers, id);
    let figure = runtime.block_on(load::measure::<C>(cell, &server, time));
    println!("{id}\t{}\t{figure}", C::NAME);
    drop(server);
    // An orderly end of the runtime would only make the round longer.
    process::exit(0)
}

fn serve<C: Contender>(workers: &str, id: &str) -> Result<(), String> {
    server::serve::<C>(&runtime(parse(workers)?), id.parse()?);
    Ok(())
}

/// Returns a multi-thread runtime even for one worker, as `#[tokio::main]` does on one processor.
fn runtime(workers: NonZeroUsize) -> Runtime {
    Builder::new_multi_thread().worker_threads(workers.get()).enable_all().build().unwrap()
}
