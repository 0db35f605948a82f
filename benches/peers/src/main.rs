//! Measures distributed-actor beside other crates for actors and calls, and beside hand-written code.
//!
//!     peers round ROUND MILLISECONDS ROW..
//!
//! This measures each row once for each contender, and prints lines of row, contender and figure, with tabs between them.
//! `benches/figures` runs the rounds and writes the tables.

mod backend;
mod catalog;
mod contender;
mod contenders;
#[path = "../../floors/mod.rs"]
mod floors;
mod load;
mod local;
mod process;
#[cfg(feature = "processes")]
mod processes;
mod remote;
mod row;
mod run;
#[cfg(feature = "actors")]
mod savina;
mod slow;
#[cfg(feature = "streams")]
mod streams;
mod subject;
mod waiting;

use std::{process::ExitCode, time::Duration};

use crate::{contender::Contender, row::Row};

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match obey(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn obey(arguments: &[&str]) -> Result<(), String> {
    match arguments {
        ["round", round, time, rows @ ..] => {
            let rows: Vec<_> = rows.iter().map(|id| row(id)).collect::<Result<_, _>>()?;
            run::round(number(round)? as usize, Duration::from_millis(number(time)?), &rows)?;
        }
        // In a child process.
        ["measure", id, name, time] => run::measure(row(id)?, &contender(name)?, Duration::from_millis(number(time)?)),
        // In a child of that.
        ["serve", name] => process::serve(contender(name)?.serve().ok_or(format!("{name} has no server"))?),
        _ => return Err("usage: peers round ROUND MILLISECONDS ROW..".into()),
    }
    Ok(())
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("{text} is not a number"))
}

fn row(id: &str) -> Result<&'static Row, String> {
    catalog::all().find(|row| row.id == id).ok_or(format!("there is no row {id}; it may need a feature"))
}

fn contender(name: &str) -> Result<Contender, String> {
    contenders::all()
        .into_iter()
        .find(|contender| contender.name == name)
        .ok_or(format!("there is no contender {name}"))
}
