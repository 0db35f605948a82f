//! Processes that send each other messages, beside those of Erlang and beside tasks with tokio's channels.

mod channels;
mod erlang;
mod ours;
mod round;

pub(crate) use self::{
    channels::measure as channels,
    erlang::{measure as erlang, version as erlang_version},
    ours::measure as ours,
};
use crate::row::{Better, Row, Work};

pub(crate) const ROWS: &[Row] = &[
    row("process-ping-pong", "a message between two processes"),
    row("process-ring", "a message in a ring of 100 processes"),
    row("process-request", "request to a process, and its reply"),
    row("process-selective", "request and reply, while 10,000 other messages wait"),
];

const fn row(id: &'static str, title: &'static str) -> Row {
    Row { id, title, unit: "ns", better: Better::Less, work: Work::Processes(id) }
}
