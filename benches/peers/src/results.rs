//! The results of all rounds.

use std::collections::HashMap;

pub(crate) use crate::goals::OURS;
use crate::{
    catalog,
    contender::{Contender, Kind},
    contenders,
    goals::median,
    machine,
    row::{Better, Row},
};

pub(crate) struct Results {
    pub(crate) rounds: usize,
    pub(crate) machine: String,
    figures: HashMap<(&'static str, &'static str), Vec<f64>>,
}

impl Results {
    pub(crate) fn of_rounds(rounds: usize) -> Self {
        Self { rounds, machine: machine::describe(), figures: HashMap::new() }
    }

    pub(crate) fn add(&mut self, row: &'static str, contender: &'static str, figure: f64) {
        self.figures.entry((row, contender)).or_default().push(figure);
    }

    pub(crate) fn each(&self, row: &str, contender: &str) -> &[f64] {
        let found = self.figures.iter().find(|((id, name), _)| *id == row && *name == contender);
        found.map_or(&[], |(_, figures)| figures)
    }

    pub(crate) fn median(&self, row: &str, contender: &str) -> Option<f64> {
        median(self.each(row, contender).to_vec())
    }

    /// Returns the figure of a contender in one round. The contender may also be `fastest peer`.
    pub(crate) fn figure(&self, round: usize, row: &str, contender: &str) -> Option<f64> {
        let contender = match contender {
            "fastest peer" => self.best(catalog::all().find(|known| known.id == row)?, Kind::Peer)?.0.name,
            _ => contender,
        };
        self.each(row, contender).get(round).copied()
    }

    /// Returns `true` if one of these rows was measured.
    pub(crate) fn any(&self, mut rows: impl Iterator<Item = &'static Row>) -> bool {
        rows.any(|row| self.figures.keys().any(|(id, _)| *id == row.id))
    }

    /// Returns the contenders that have a figure in this row, in the order of the columns.
    pub(crate) fn of(&self, row: &Row) -> Vec<(Contender, f64)> {
        let all = contenders::all().into_iter();
        all.filter_map(|contender| Some((contender, self.median(row.id, contender.name)?))).collect()
    }

    pub(crate) fn best(&self, row: &Row, kind: Kind) -> Option<(Contender, f64)> {
        self.of(row).into_iter().filter(|(contender, _)| contender.kind == kind).max_by(|(_, a), (_, b)| {
            match row.better {
                Better::More => a.total_cmp(b),
                Better::Less => b.total_cmp(a),
            }
        })
    }
}
