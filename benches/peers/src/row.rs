//! The rows of the table.

/// What a contender is made to do, in a process of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Work {
    /// One caller, one call after the other.
    Sequential,
    /// 64 tasks that call the same actor.
    Callers,
    /// One task that sends without waiting for answers.
    Sends,
    /// Actors that are made and ended.
    Lives,
    /// Actors that do nothing.
    Memory,
    /// One call in flight to another process, both on one core.
    One,
    /// So many calls in flight to another process.
    Calls(usize),
    /// 16 calls in flight, with so many bytes there and back.
    Echo(usize),
    /// 64 calls in flight to another process, over the transport of that scheme.
    Over(&'static str),
    /// Small calls, alone and while large ones share the connection.
    Beside,
    /// Small calls over the transport of that scheme, alone and while eight transfers of 16 MiB share the connection.
    BesideOver(&'static str),
    /// Small calls beside large ones, over the transport of that scheme, where packets are lost.
    Lossy(&'static str),
    /// Connections over TLS, as many as the other side can take.
    Handshakes,
    /// Connections over TLS one after the other, alone and while a thousand slow ones are being made.
    Slow,
    /// Calls of `async fn`s in another process, and many connections, by the id of the first row.
    Waiting(&'static str),
    /// A benchmark of the Savina suite, by the id of its row.
    #[cfg(feature = "actors")]
    Savina(&'static str),
    /// Messages between processes, by the id of the row.
    #[cfg(feature = "processes")]
    Processes(&'static str),
    /// Streams of items from another process: numbers, blocks, blocks beside small calls, or many at once.
    #[cfg(feature = "streams")]
    Streams(&'static str),
}

/// What was measured, by the rows' ids.
pub(crate) type Figures = Vec<(&'static str, f64)>;

pub(crate) struct Row {
    /// As `--only` and the child processes name it.
    pub(crate) id: &'static str,
    pub(crate) title: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) better: Better,
    pub(crate) work: Work,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Better {
    Less,
    More,
}

use Better::{Less, More};

pub(crate) const LOCAL: &[Row] = &[
    Row {
        id: "local-call",
        title: "call of a short `fn`, one after the other",
        unit: "ns",
        better: Less,
        work: Work::Sequential,
    },
    Row { id: "local-callers", title: "64 tasks that call one actor", unit: "M/s", better: More, work: Work::Callers },
    Row { id: "local-sends", title: "one-way sends", unit: "M/s", better: More, work: Work::Sends },
    Row { id: "local-lives", title: "spawn and stop", unit: "us", better: Less, work: Work::Lives },
    Row {
        id: "local-memory",
        title: "memory of an idle actor and its reference",
        unit: "bytes",
        better: Less,
        work: Work::Memory,
    },
];

pub(crate) const REMOTE: &[Row] = &[
    Row {
        id: "remote-1",
        title: "1 in flight, p50, both processes on one core",
        unit: "us",
        better: Less,
        work: Work::One,
    },
    Row { id: "remote-64", title: "64 in flight", unit: "k/s", better: More, work: Work::Calls(64) },
    Row {
        id: "remote-64-cpu",
        title: "64 in flight, processor time of both sides per call",
        unit: "us",
        better: Less,
        work: Work::Calls(64),
    },
    Row { id: "remote-1024", title: "1,024 in flight", unit: "k/s", better: More, work: Work::Calls(1024) },
    Row {
        id: "remote-1024-cpu",
        title: "1,024 in flight, processor time of both sides per call",
        unit: "us",
        better: Less,
        work: Work::Calls(1024),
    },
    Row {
        id: "remote-64k",
        title: "64 KiB there and back, 16 in flight",
        unit: "GB/s",
        better: More,
        work: Work::Echo(64 << 10),
    },
    Row {
        id: "remote-1m",
        title: "1 MiB there and back, 16 in flight",
        unit: "GB/s",
        better: More,
        work: Work::Echo(1 << 20),
    },
    Row { id: "remote-alone", title: "small calls alone, p99", unit: "us", better: Less, work: Work::Beside },
    Row {
        id: "remote-beside",
        title: "small calls while 1 MiB calls to another actor share the connection, p99",
        unit: "us",
        better: Less,
        work: Work::Beside,
    },
];

pub(crate) const OVER: &[Row] = &[
    over("over-unix", "64 in flight over Unix sockets", "unix"),
    over("over-tls", "64 in flight over TLS", "tls"),
    over("over-quic", "64 in flight over QUIC", "quic"),
    over("over-ws", "64 in flight over WebSocket", "ws"),
    beside("alone-tcp", "small calls over TCP, p99", "tcp"),
    beside("beside-tcp", "the same beside 8 transfers of 16 MiB on the connection", "tcp"),
    beside("alone-unix", "small calls over Unix sockets, p99", "unix"),
    beside("beside-unix", "the same beside 8 transfers of 16 MiB", "unix"),
    beside("alone-tls", "small calls over TLS, p99", "tls"),
    beside("beside-tls", "the same beside 8 transfers of 16 MiB", "tls"),
    beside("alone-quic", "small calls over QUIC, p99", "quic"),
    beside("beside-quic", "the same beside 8 transfers of 16 MiB", "quic"),
    beside("alone-ws", "small calls over WebSocket, p99", "ws"),
    beside("beside-ws", "the same beside 8 transfers of 16 MiB", "ws"),
    lossy("loss-tcp", "small calls beside 1 MiB calls over TCP, 2 % of packets lost, p99", "tcp"),
    lossy("loss-quic", "small calls beside 1 MiB calls over QUIC, 2 % of packets lost, p99", "quic"),
    Row {
        id: "handshakes",
        title: "connections over mutual TLS that an acceptor takes, for each second of its processor time",
        unit: "1/s",
        better: More,
        work: Work::Handshakes,
    },
    Row { id: "connect", title: "to connect over TLS, p50", unit: "us", better: Less, work: Work::Slow },
    Row {
        id: "connect-slow",
        title: "to connect over TLS while 1,000 slow handshakes from 20 addresses are under way, p50",
        unit: "us",
        better: Less,
        work: Work::Slow,
    },
];

const fn beside(id: &'static str, title: &'static str, scheme: &'static str) -> Row {
    Row { id, title, unit: "us", better: Less, work: Work::BesideOver(scheme) }
}

const fn lossy(id: &'static str, title: &'static str, scheme: &'static str) -> Row {
    Row { id, title, unit: "us", better: Less, work: Work::Lossy(scheme) }
}

const fn over(id: &'static str, title: &'static str, scheme: &'static str) -> Row {
    Row { id, title, unit: "k/s", better: More, work: Work::Over(scheme) }
}

/// The rows of that work, in order.
pub(crate) fn of(work: Work) -> impl Iterator<Item = &'static Row> {
    calls().filter(move |row| row.work == work)
}

/// All rows but those of the sections with tables of their own.
pub(crate) fn calls() -> impl Iterator<Item = &'static Row> + Clone {
    LOCAL.iter().chain(REMOTE).chain(OVER)
}
