//! Processes that send each other messages, beside those of Erlang and beside tasks with tokio's channels.

mod channels;
mod erlang;
mod ours;
mod round;

pub(crate) use self::{channels::measure as channels, erlang::measure as erlang, ours::measure as ours};
use crate::row::{Row, Work};

pub(crate) const ROWS: &[Row] =
    &[row("process-ping-pong"), row("process-ring"), row("process-request"), row("process-selective")];

const fn row(id: &'static str) -> Row {
    Row { id, work: Work::Processes(id) }
}
