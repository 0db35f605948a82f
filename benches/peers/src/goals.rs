//! The goals and floors in `goals.txt`. The binary `gateway` shares this file.

use std::fmt;

pub(crate) const OURS: &str = "distributed-actor";

/// A bound for a figure of distributed-actor, or for its ratio to another figure.
pub(crate) struct Bound {
    pub(crate) row: &'static str,
    is_upper: bool,
    value: f64,
    divisor: &'static str,
}

/// Returns the lines of a kind: `goal` or `floor`.
///
/// # Panics
/// If any line of the file is malformed.
pub(crate) fn read(kind: &str) -> Vec<Bound> {
    let lines = include_str!("../goals.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let bounds = lines.map(|line| Bound::parse(line).unwrap_or_else(|| panic!("goals.txt: cannot read `{line}`")));
    bounds.filter(|(its_kind, _)| *its_kind == kind).map(|(_, bound)| bound).collect()
}

/// Prints whether each goal was met whose figures were measured. `figure` takes a round, a row and a contender.
///
/// A ratio is taken in each round, and the median of these counts.
pub(crate) fn report(rounds: usize, figure: impl Fn(usize, &str, &str) -> Option<f64>) {
    for goal in read("goal") {
        let ratios = (0..rounds).filter_map(|round| goal.measured(|row, contender| figure(round, row, contender)));
        if let Some(measured) = median(ratios.collect()) {
            println!("{goal}: {measured:.3}, {}", if goal.holds(measured, 1.0) { "met" } else { "MISSED" });
        }
    }
}

impl Bound {
    fn parse(line: &'static str) -> Option<(&'static str, Self)> {
        let fields: Vec<_> = line.split('|').map(str::trim).collect();
        let [kind @ ("goal" | "floor"), row, bound, divisor] = fields[..] else { return None };
        let (sign @ ("<=" | ">="), value) = bound.split_once(' ')? else { return None };
        Some((kind, Self { row, is_upper: sign == "<=", value: value.parse().ok()?, divisor }))
    }

    /// Returns the number that is bounded, or `None` if one of its figures was not measured.
    pub(crate) fn measured(&self, figure: impl Fn(&str, &str) -> Option<f64>) -> Option<f64> {
        let (contender, row) = self.divisor.split_once(" in ").unwrap_or((self.divisor, self.row));
        let divisor = if contender.is_empty() { 1.0 } else { figure(row, contender)? };
        Some(figure(self.row, OURS)? / divisor)
    }

    /// Returns `true` if `measured` is at most `slack` times worse than the bound.
    pub(crate) fn holds(&self, measured: f64, slack: f64) -> bool {
        if self.is_upper { measured <= self.value * slack } else { measured >= self.value / slack }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {} {}", self.row, if self.is_upper { "<=" } else { ">=" }, self.value)?;
        if self.divisor.is_empty() { Ok(()) } else { write!(out, " x {}", self.divisor) }
    }
}

pub(crate) fn median(mut figures: Vec<f64>) -> Option<f64> {
    figures.sort_by(f64::total_cmp);
    let middle = figures.len() / 2;
    let upper = *figures.get(middle)?;
    Some(if figures.len() % 2 == 1 { upper } else { (figures[middle - 1] + upper) / 2.0 })
}
