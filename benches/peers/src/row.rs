//! What is measured. `benches/tables.toml` gives the rows their titles and units.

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
    /// Local calls of methods that await a backend task or a socket.
    Backend { id: &'static str, callers: u64, backend: Backend },
    /// One call in flight to another process. Pinned processes share one core.
    One { is_pinned: bool },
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
    /// Connections over TLS, as many as the server can take.
    Handshakes,
    /// Connections over TLS one after the other, alone and while a thousand slow ones are being made.
    Slow,
    /// A service that waits, many connections, or large calls with and without checksums.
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

/// What the methods of [`Work::Backend`] await.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Backend {
    /// One task behind a channel.
    Task,
    /// That task, on a current-thread runtime.
    TaskOnOneThread,
    /// That task, with one actor that all callers share.
    TaskOfOneActor,
    /// An echo over a TCP connection for each actor.
    Sockets,
}

/// What was measured, by the rows' ids.
pub(crate) type Figures = Vec<(&'static str, f64)>;

pub(crate) struct Row {
    pub(crate) id: &'static str,
    pub(crate) work: Work,
}

pub(crate) const fn row(id: &'static str, work: Work) -> Row {
    Row { id, work }
}

/// All rows but those of the sections with modules of their own.
pub(crate) const CALLS: &[Row] = &[
    row("local-call", Work::Sequential),
    row("local-callers", Work::Callers),
    row("local-sends", Work::Sends),
    row("local-lives", Work::Lives),
    row("local-memory", Work::Memory),
    row("remote-1", Work::One { is_pinned: true }),
    row("remote-1-unpinned", Work::One { is_pinned: false }),
    row("remote-64", Work::Calls(64)),
    row("remote-64-cpu", Work::Calls(64)),
    row("remote-1024", Work::Calls(1024)),
    row("remote-1024-cpu", Work::Calls(1024)),
    row("remote-64k", Work::Echo(64 << 10)),
    row("remote-1m", Work::Echo(1 << 20)),
    row("remote-alone", Work::Beside),
    row("remote-beside", Work::Beside),
    row("over-unix", Work::Over("unix")),
    row("over-tls", Work::Over("tls")),
    row("over-quic", Work::Over("quic")),
    row("over-ws", Work::Over("ws")),
    row("alone-tcp", Work::BesideOver("tcp")),
    row("beside-tcp", Work::BesideOver("tcp")),
    row("alone-unix", Work::BesideOver("unix")),
    row("beside-unix", Work::BesideOver("unix")),
    row("alone-tls", Work::BesideOver("tls")),
    row("beside-tls", Work::BesideOver("tls")),
    row("alone-quic", Work::BesideOver("quic")),
    row("beside-quic", Work::BesideOver("quic")),
    row("alone-ws", Work::BesideOver("ws")),
    row("beside-ws", Work::BesideOver("ws")),
    row("loss-tcp", Work::Lossy("tcp")),
    row("loss-quic", Work::Lossy("quic")),
    row("handshakes", Work::Handshakes),
    row("connect", Work::Slow),
    row("connect-slow", Work::Slow),
];

/// The rows of that work, in order.
pub(crate) fn of(work: Work) -> impl Iterator<Item = &'static Row> {
    CALLS.iter().filter(move |row| row.work == work)
}
