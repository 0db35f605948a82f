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
        self.change(|state| state.way(way).fault = Some((after, fault)));
    }

    /// Splits the data in this direction into pieces of at most `length` bytes.
    pub fn fragment(&self, way: Way, length: usize) {
        self.change(|state| state.way(way).fragment = Some(length.max(1)));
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
        self.change(|state| state.connections.values_mut().for_each(|connection| connection.is_broken = true));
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
        self.lock().way(way).passed
    }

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
    out: Course,
    back: Course,
    connecting_stalls: bool,
    connecting_fails: bool,
    connecting: Vec<Waker>,
    connections: BTreeMap<u64, OpenConnection>,
    made: u64,
}

/// The state of one direction, for all connections.
#[derive(Default)]
struct Course {
    fault: Option<(u64, Fault)>,
    fragment: Option<usize>,
    passed: u64,
}

/// An open connection.
#[derive(Default)]
struct OpenConnection {
    handles: usize,
    out: Passed,
    back: Passed,
    is_broken: bool,
}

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
    fn way(&mut self, way: Way) -> &mut Course {
        match way {
            Way::Out => &mut self.out,
            Way::In => &mut self.back,
        }
    }

    fn heal(&mut self) {
        for way in [Way::Out, Way::In] {
            let course = self.way(way);
            (course.fault, course.fragment) = (None, None);
        }
        (self.connecting_stalls, self.connecting_fails) = (false, false);
    }

    /// Takes the wakers of all waiting tasks.
    fn take_wakers(&mut self) -> Vec<Waker> {
        let connecting = std::mem::take(&mut self.connecting);
        let halves = self.connections.values_mut().flat_map(|connection| [&mut connection.out, &mut connection.back]);
        halves.filter_map(|half| half.waker.take()).chain(connecting).collect()
    }
}

impl OpenConnection {
    fn way(&mut self, way: Way) -> &mut Passed {
        match way {
            Way::Out => &mut self.out,
            Way::In => &mut self.back,
        }
    }
}

/// A handle to one connection. The connection counts as open while it has handles.
pub(crate) struct Handle {
    faults: Faults,
    number: u64,
}

impl Handle {
    pub(crate) fn new(faults: &Faults) -> Self {
        let number = {
            let mut state = faults.lock();
            state.made += 1;
            let number = state.made;
            state.connections.insert(number, OpenConnection { handles: 1, ..OpenConnection::default() });
            number
        };
        Self { faults: faults.clone(), number }
    }

    /// Returns the next step in this direction. `cx` is woken when this changes.
    pub(crate) fn step(&self, way: Way, cx: &mut Context<'_>) -> Step {
        let mut state = self.faults.lock();
        let (fault, fragment) = (state.way(way).fault, state.way(way).fragment);
        let Some(open) = state.connections.get_mut(&self.number) else { return Step::Do(Fault::Reset) };
        if open.is_broken {
            return Step::Do(Fault::Reset);
        }
        let half = open.way(way);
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

    pub(crate) fn passed(&self, way: Way, bytes: usize) {
        let mut state = self.faults.lock();
        state.way(way).passed += bytes as u64;
        if let Some(open) = state.connections.get_mut(&self.number) {
            open.way(way).bytes += bytes as u64;
        }
    }

    /// Breaks the connection, for both halves.
    pub(super) fn broken(&self) {
        let wakers = {
            let mut state = self.faults.lock();
            let Some(open) = state.connections.get_mut(&self.number) else { return };
            open.is_broken = true;
            [open.out.waker.take(), open.back.waker.take()]
        };
        for waker in wakers.into_iter().flatten() {
            waker.wake();
        }
    }
}

impl Clone for Handle {
    fn clone(&self) -> Self {
        if let Some(open) = self.faults.lock().connections.get_mut(&self.number) {
            open.handles += 1;
        }
        Self { faults: self.faults.clone(), number: self.number }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let mut state = self.faults.lock();
        if let Some(open) = state.connections.get_mut(&self.number) {
            open.handles -= 1;
            if open.handles == 0 {
                state.connections.remove(&self.number);
            }
        }
    }
}
