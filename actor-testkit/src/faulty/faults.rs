//! The faults that are set, and the connections that they apply to.

use std::{
    collections::BTreeMap,
    fmt,
    future::poll_fn,
    io,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
};

use actor_transport::TransportError;

/// The direction of data, from the point of view of the node that has the [`Faulty`](crate::Faulty) transport.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Way {
    /// To its peers.
    Out,
    /// From its peers.
    In,
}

/// A failure of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Fault {
    /// The connection breaks. This node gets an error; what its peer sees depends on the transport.
    Reset,
    /// One direction ends. Its reader sees a normal end of the stream.
    End,
    /// Nothing more arrives, and neither side is notified: the connection is half-open.
    Lose,
    /// Data is held back until [`Faults::heal`].
    Stall,
}

/// Controls the faults of a [`Faulty`](crate::Faulty) transport. Clones control the same transport.
#[derive(Clone, Default)]
pub struct Faults(Arc<Mutex<FaultState>>);

impl Faults {
    /// Sets a fault. It hits each connection after exactly `after` bytes in this direction.
    pub fn set(&self, way: Way, after: u64, fault: Fault) {
        self.change(|state| state.courses[way as usize].fault = Some((after, fault)));
    }

    /// Splits the data in this direction into pieces of at most `length` bytes.
    pub fn fragment(&self, way: Way, length: usize) {
        self.change(|state| state.courses[way as usize].fragment = Some(length.max(1)));
    }

    /// Makes connection attempts wait until [`heal`](Self::heal).
    pub fn stall_connecting(&self) {
        self.change(|state| state.connecting_stalls = true);
    }

    /// Makes connection attempts fail until [`heal`](Self::heal).
    pub fn refuse_connecting(&self) {
        self.change(|state| state.connecting_fails = true);
    }

    /// Breaks all existing connections.
    pub fn reset(&self) {
        self.change(|state| {
            for connection in state.connections.values_mut() {
                connection.is_broken = true;
            }
        });
    }

    /// Clears all faults. Stalled data is delivered; lost data stays lost.
    pub fn heal(&self) {
        self.change(FaultState::heal);
    }

    /// Returns the number of open connections.
    #[must_use]
    pub fn open(&self) -> usize {
        self.lock().connections.len()
    }

    /// Returns the number of connections made or accepted so far.
    #[must_use]
    pub fn made(&self) -> u64 {
        self.lock().made
    }

    /// Returns the number of bytes in this direction so far, for all connections together.
    #[must_use]
    pub fn passed(&self, way: Way) -> u64 {
        self.lock().courses[way as usize].passed
    }

    /// Changes the faults, and then wakes all waiting tasks so that they see the change.
    fn change(&self, change: impl FnOnce(&mut FaultState)) {
        let wakers = {
            let mut state = self.lock();
            change(&mut state);
            state.take_wakers()
        };
        for waker in wakers {
            waker.wake();
        }
    }

    fn lock(&self) -> MutexGuard<'_, FaultState> {
        actor_wire::lock(&self.0)
    }

    /// Waits while connecting is stalled. Fails if it is refused.
    pub(super) async fn reach(&self) -> Result<(), TransportError> {
        poll_fn(|cx| {
            let mut state = self.lock();
            if state.connecting_fails {
                return Poll::Ready(Err(io::Error::from(io::ErrorKind::ConnectionRefused).into()));
            }
            if state.connecting_stalls {
                state.connecting.push(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(Ok(()))
        })
        .await
    }
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Faults").field("open", &self.open()).field("made", &self.made()).finish_non_exhaustive()
    }
}

#[derive(Default)]
struct FaultState {
    /// One for each [`Way`].
    courses: [Course; 2],
    connecting_stalls: bool,
    connecting_fails: bool,
    connecting: Vec<Waker>,
    connections: BTreeMap<u64, OpenConnection>,
    made: u64,
}

/// The state of one direction, for all connections.
#[derive(Default)]
struct Course {
    /// The number of bytes after which the fault hits each connection, and the fault.
    fault: Option<(u64, Fault)>,
    /// Most bytes that pass in one piece.
    fragment: Option<usize>,
    passed: u64,
}

/// An open connection.
#[derive(Default)]
struct OpenConnection {
    /// One for each [`Way`].
    halves: [Passed; 2],
    is_broken: bool,
}

/// The bytes that have passed in one direction of a connection, and the task that waits for a change of faults.
#[derive(Default)]
struct Passed {
    bytes: u64,
    waker: Option<Waker>,
}

/// The next step that one half of a connection may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Pass all data.
    Pass,
    /// Pass at most this many bytes.
    PassSome(usize),
    /// Apply this fault: the connection has reached its position.
    Do(Fault),
}

impl FaultState {
    fn heal(&mut self) {
        for course in &mut self.courses {
            course.fault = None;
            course.fragment = None;
        }
        self.connecting_stalls = false;
        self.connecting_fails = false;
    }

    /// Takes the wakers of all waiting tasks.
    fn take_wakers(&mut self) -> Vec<Waker> {
        let connecting = std::mem::take(&mut self.connecting);
        let halves = self.connections.values_mut().flat_map(|connection| &mut connection.halves);
        halves.filter_map(|half| half.waker.take()).chain(connecting).collect()
    }
}

/// A handle to one connection. The connection counts as open until it is dropped.
pub(crate) struct FaultHandle {
    faults: Faults,
    number: u64,
}

impl FaultHandle {
    pub(crate) fn new(faults: &Faults) -> Self {
        let mut state = faults.lock();
        state.made += 1;
        let number = state.made;
        state.connections.insert(number, OpenConnection::default());
        Self { faults: faults.clone(), number }
    }

    /// Returns the next step in this direction. `cx` is woken when this changes.
    pub(crate) fn step(&self, way: Way, cx: &mut Context<'_>) -> Step {
        let mut state = self.faults.lock();
        let Course { fault, fragment, .. } = state.courses[way as usize];
        let Some(open) = state.connections.get_mut(&self.number) else { return Step::Do(Fault::Reset) };
        if open.is_broken {
            return Step::Do(Fault::Reset);
        }
        let half = &mut open.halves[way as usize];
        half.waker = Some(cx.waker().clone());
        let room = match fault {
            Some((after, fault)) if half.bytes >= after => return Step::Do(fault),
            Some((after, _)) => usize::try_from(after - half.bytes).unwrap_or(usize::MAX),
            None => usize::MAX,
        };
        match room.min(fragment.unwrap_or(usize::MAX)) {
            usize::MAX => Step::Pass,
            some => Step::PassSome(some),
        }
    }

    /// Counts bytes that have passed, which brings the connection closer to its fault.
    pub(crate) fn passed(&self, way: Way, bytes: usize) {
        let mut state = self.faults.lock();
        state.courses[way as usize].passed += bytes as u64;
        if let Some(open) = state.connections.get_mut(&self.number) {
            open.halves[way as usize].bytes += bytes as u64;
        }
    }

    /// Breaks the connection, for both halves.
    pub(super) fn broken(&self) {
        let wakers = {
            let mut state = self.faults.lock();
            let Some(open) = state.connections.get_mut(&self.number) else { return };
            open.is_broken = true;
            open.halves.each_mut().map(|half| half.waker.take())
        };
        for waker in wakers.into_iter().flatten() {
            waker.wake();
        }
    }
}

impl Drop for FaultHandle {
    fn drop(&mut self) {
        self.faults.lock().connections.remove(&self.number);
    }
}
