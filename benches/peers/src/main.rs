//! Measures distributed-actor beside other crates for actors and calls, and beside hand-written floors.
//! `docs/benchmarks.md` says how, and holds the figures.

mod arguments;
mod builds;
mod catalog;
mod chart;
mod check;
mod contender;
mod contenders;
mod document;
#[path = "../../floors/mod.rs"]
mod floors;
mod goals;
mod load;
mod local;
mod machine;
mod process;
#[cfg(feature = "processes")]
mod processes;
mod remote;
mod results;
mod row;
mod run;
#[cfg(feature = "actors")]
mod savina;
mod slow;
#[cfg(feature = "streams")]
mod streams;
mod subject;
mod table;
mod waiting;

use arguments::{Arguments, Command};

fn main() -> std::process::ExitCode {
    let arguments = match Arguments::parse(std::env::args().skip(1)) {
        Ok(arguments) => arguments,
        Err(error) => {
            eprintln!("{error}\n\n{}", arguments::HELP);
            return 2.into();
        }
    };
    match arguments.command {
        Command::Serve { contender } => process::serve(contender.serve().unwrap()),
        Command::Measure { row, contender, time } => run::measure(row, &contender, time),
        Command::Check => return check::check().into(),
        Command::Compare => {
            let results = (!arguments.builds_alone).then(|| run::compare(&arguments.options));
            let builds = arguments.builds.then(builds::build);
            document::report(results.as_ref(), builds.as_ref(), &arguments.write);
        }
    }
    0.into()
}
