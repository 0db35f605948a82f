//! The rows of all sections.

use crate::{
    backend,
    row::{self, Row},
    waiting,
};

pub(crate) fn all() -> impl Iterator<Item = &'static Row> {
    let rows = row::CALLS.iter().chain(backend::ROWS).chain(waiting::ROWS);
    #[cfg(feature = "actors")]
    let rows = rows.chain(crate::savina::ROWS);
    #[cfg(feature = "processes")]
    let rows = rows.chain(crate::processes::ROWS);
    #[cfg(feature = "streams")]
    let rows = rows.chain(crate::streams::ROWS);
    rows
}
