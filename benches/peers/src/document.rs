//! Prints the report, and puts it into documents, between `<!-- name: begin -->` and `<!-- name: end -->`.

use std::path::{Path, PathBuf};

#[cfg(feature = "processes")]
use crate::processes;
#[cfg(feature = "actors")]
use crate::savina;
use crate::{
    builds::{self, Builds},
    chart, goals,
    results::Results,
    row, table, waiting,
};

/// The document that has the picture beside it.
const DOCUMENT: &str = "benchmarks.md";
const PICTURE: &str = "benchmarks.svg";

pub(crate) fn report(results: Option<&Results>, builds: Option<&Builds>, files: &[PathBuf]) {
    let mut sections = Vec::new();
    let calls = results.filter(|results| results.any(row::calls()));
    if let Some(results) = calls {
        sections.push(("figures", table::figures(results)));
        sections.push(("short", table::short(results)));
    }
    if let Some(results) = results.filter(|results| results.any(waiting::ROWS.iter())) {
        sections.push(("waiting", table::waiting(results)));
    }
    #[cfg(feature = "actors")]
    if let Some(results) = results.filter(|results| results.any(savina::ROWS.iter())) {
        sections.push(("savina", table::savina(results)));
        sections.push(("savina-short", table::savina_short(results)));
    }
    #[cfg(feature = "processes")]
    if let Some(results) = results.filter(|results| results.any(processes::ROWS.iter())) {
        sections.push(("processes", table::processes(results)));
    }
    #[cfg(feature = "streams")]
    if let Some(results) = results.filter(|results| results.any(crate::streams::ROWS.iter())) {
        sections.push(("streams", table::streams(results)));
    }
    if let Some(builds) = builds {
        sections.push(("builds", builds::table(builds)));
    }
    for (name, text) in &sections {
        if !name.ends_with("short") {
            println!("{text}");
        }
    }
    goals::report(results.map_or(1, |results| results.rounds), |round, row, name| {
        results.and_then(|results| results.figure(round, row, name)).or_else(|| builds?.figure(row, name))
    });
    for file in files {
        let mut document = std::fs::read_to_string(file).unwrap();
        for (name, text) in &sections {
            document = fill(&document, name, text);
        }
        std::fs::write(file, document).unwrap();
        if let (Some(results), true) = (calls, file.file_name() == Some(Path::new(DOCUMENT).as_os_str())) {
            std::fs::write(file.with_file_name(PICTURE), chart::chart(results)).unwrap();
        }
    }
}

/// A document without these marks stays as it is.
fn fill(document: &str, name: &str, text: &str) -> String {
    let (begin, end) = (format!("<!-- {name}: begin -->"), format!("<!-- {name}: end -->"));
    match (document.find(&begin), document.find(&end)) {
        (Some(from), Some(to)) if from < to => {
            format!("{}\n\n{text}\n{}", &document[..from + begin.len()], &document[to..])
        }
        _ => document.to_owned(),
    }
}
