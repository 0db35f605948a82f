//! The figures as Markdown.

use std::fmt::Write;

use crate::{
    catalog,
    contender::{Contender, Kind},
    contenders, machine,
    results::{OURS, Results},
    row::{self, Better, LOCAL, OVER, REMOTE, Row},
    waiting,
};

/// Three significant digits, with commas.
pub(crate) fn digits(figure: f64) -> String {
    let decimals = match figure.abs() {
        f if f < 0.995 => 3,
        f if f < 9.995 => 2,
        f if f < 99.95 => 1,
        _ => 0,
    };
    let text = format!("{figure:.decimals$}");
    let (whole, part) = text.split_once('.').map_or((&*text, ""), |(whole, part)| (whole, part));
    let mut out = String::new();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at) % 3 == 0 {
            out.push(',');
        }
        out.push(digit);
    }
    if !part.is_empty() {
        let _ = write!(out, ".{part}");
    }
    out
}

/// The machine, and the versions of the peers that were measured in these rows.
fn heading<'a>(rows: impl Iterator<Item = &'a Row> + Clone, results: &Results) -> String {
    let versions = measured(rows, results).into_iter().filter(|contender| contender.kind == Kind::Peer);
    let versions: Vec<_> =
        versions.filter_map(|peer| Some(format!("{} {}", peer.name, machine::version(peer.name)?))).collect();
    format!("{}; medians of {} rounds.\nVersions: {}.\n\n", results.machine, results.rounds, versions.join(", "))
}

/// All that one run tells about calls.
pub(crate) fn figures(results: &Results) -> String {
    let mut out = heading(row::calls(), results);
    out.push_str("### In one process\n\n");
    matrix(LOCAL, results, &mut out);
    out.push_str("\n### Between two processes\n\n");
    matrix(REMOTE, results, &mut out);
    if OVER.iter().any(|row| results.median(row.id, OURS).is_some()) {
        out.push_str("\n### Over other transports\n\n");
        matrix(OVER, results, &mut out);
    }
    out
}

/// The contenders that have a figure in one of these rows.
fn measured<'a>(rows: impl Iterator<Item = &'a Row> + Clone, results: &Results) -> Vec<Contender> {
    let has_figure = |contender: &Contender| rows.clone().any(|row| results.median(row.id, contender.name).is_some());
    contenders::all().into_iter().filter(has_figure).collect()
}

/// Methods that wait, and many connections.
pub(crate) fn waiting(results: &Results) -> String {
    let mut out = heading(waiting::ROWS.iter(), results);
    matrix(waiting::ROWS, results, &mut out);
    out
}

/// Streams of items.
#[cfg(feature = "streams")]
pub(crate) fn streams(results: &Results) -> String {
    let rows = crate::streams::ROWS;
    let mut out = heading(rows.iter(), results);
    matrix(rows, results, &mut out);
    out
}

/// The Savina suite.
#[cfg(feature = "actors")]
pub(crate) fn savina(results: &Results) -> String {
    let rows = crate::savina::ROWS;
    let mut out = heading(rows.iter(), results);
    matrix(rows, results, &mut out);
    out
}

/// The README's rows of the Savina suite: the best and the worst, and one each with `fn` and `async fn`.
#[cfg(feature = "actors")]
pub(crate) fn savina_short(results: &Results) -> String {
    headline("in one process", &["savina-requests", "savina-big", "savina-big_calls", "savina-queens"], results)
}

/// Messages between processes.
#[cfg(feature = "processes")]
pub(crate) fn processes(results: &Results) -> String {
    let rows = crate::processes::ROWS;
    let mut out = heading(rows.iter(), results);
    matrix(rows, results, &mut out);
    out
}

/// The README's rows for calls between processes, including those that a peer wins.
pub(crate) fn short(results: &Results) -> String {
    headline("between two processes", &["remote-1", "remote-64", "waits-64", "remote-1m", "remote-alone"], results)
}

/// A table of these rows, with the fastest peer in each.
fn headline(title: &str, ids: &[&str], results: &Results) -> String {
    let mut out = format!("| {title} | {OURS} | fastest peer |\n|---|---:|---:|\n");
    for id in ids {
        let row = catalog::all().find(|row| row.id == *id).expect("a row of the table");
        if let (Some(ours), Some((peer, theirs))) = (results.median(id, OURS), results.best(row, Kind::Peer)) {
            let (ours, theirs) = (digits(ours), digits(theirs));
            let _ = writeln!(out, "| {}, {} | {ours} | {theirs} ({}) |", row.title, row.unit, peer.name);
        }
    }
    out
}

/// A table of these rows, with all contenders. The best figure of a row is bold.
fn matrix(rows: &[Row], results: &Results, out: &mut String) {
    let names: Vec<_> = measured(rows.iter(), results).iter().map(|contender| contender.name).collect();
    let _ = writeln!(out, "| | {} |\n|---|{}", names.join(" | "), "---:|".repeat(names.len()));
    for row in rows.iter().filter(|row| results.median(row.id, OURS).is_some()) {
        let figures: Vec<_> = names.iter().map(|name| results.median(row.id, name)).collect();
        let better = if row.better == Better::Less { f64::min } else { f64::max };
        let has_rivals = figures.iter().flatten().count() > 1;
        let best = figures.iter().flatten().copied().reduce(better).filter(|_| has_rivals);
        let _ = write!(out, "| {}, {} |", row.title, row.unit);
        for figure in figures {
            let _ = match figure {
                Some(figure) if Some(figure) == best => write!(out, " **{}** |", digits(figure)),
                Some(figure) => write!(out, " {} |", digits(figure)),
                None => write!(out, " |"),
            };
        }
        out.push('\n');
    }
}
