//! The UDP port of a listener, which can be freed at once.
//!
//! quinn keeps a socket until the last of its connections has drained, and only its tasks send. So a port runs these tasks one
//! last time itself, and then takes the socket away from them.

use std::{
    fmt,
    io::{self, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    pin::{Pin, pin},
    sync::{Arc, Mutex, PoisonError, RwLock, Weak},
    task::{Context, Poll, Waker},
    time::Instant,
};

use actor_wire::{OnDrop, lock};
use quinn::{
    AsyncTimer, AsyncUdpSocket, Endpoint, EndpointConfig, Runtime, ServerConfig, TokioRuntime, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use tokio::{runtime::Handle, task::coop::unconstrained};

/// Keeps a port open. The listener and each of its connections have a clone.
pub(crate) type PortUse = Arc<OpenPort>;

/// Closes its port when it is dropped.
pub(crate) struct OpenPort(Arc<Port>);

impl OpenPort {
    /// Binds a port, and returns it with its endpoint.
    pub(crate) fn bind(local: SocketAddr, config: ServerConfig) -> io::Result<(PortUse, Endpoint)> {
        let socket = Arc::new(ClosableSocket::new(TokioRuntime.wrap_udp_socket(UdpSocket::bind(local)?)?));
        let drivers = Arc::new(Drivers { runtime: Handle::current(), tasks: Revocables::default() });
        let endpoint = Endpoint::new_with_abstract_socket(
            EndpointConfig::default(),
            Some(config),
            socket.clone(),
            drivers.clone(),
        )?;
        let port = Port { endpoint: Mutex::new(Some(endpoint.clone())), socket, drivers };
        Ok((Arc::new(Self(Arc::new(port))), endpoint))
    }

    /// Returns a function that closes the port, even if it is in use.
    pub(crate) fn closer(&self) -> Box<dyn FnOnce() + Send> {
        let port = self.0.clone();
        Box::new(move || port.close())
    }
}

impl Drop for OpenPort {
    fn drop(&mut self) {
        self.0.close();
    }
}

struct Port {
    /// `None` once the port is closed.
    endpoint: Mutex<Option<Endpoint>>,
    socket: Arc<ClosableSocket>,
    drivers: Arc<Drivers>,
}

impl Port {
    /// Sends what the connections can send without waiting, notifies their peers, and frees the port.
    fn close(&self) {
        // Kept locked, so that no other caller returns before the port is free.
        let mut open = lock(&self.endpoint);
        let Some(endpoint) = open.take() else { return };
        // The first run sends pending data, which a closed connection would discard. The second notifies the peers.
        self.drivers.run_once();
        endpoint.close(0_u8.into(), &[]);
        self.drivers.run_once();
        self.drivers.end();
        self.socket.close();
    }
}

/// A value that its holder uses until the port takes it away.
type Revocable<T> = Arc<Mutex<Option<T>>>;

/// The values that a port can take away. The references are weak, so each value is dropped with its holder.
struct Revocables<T>(Mutex<Vec<Weak<Mutex<Option<T>>>>>);

impl<T> Default for Revocables<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Revocables<T> {
    fn add(&self, value: T) -> Revocable<T> {
        let revocable = Arc::new(Mutex::new(Some(value)));
        let mut entries = lock(&self.0);
        // Remove dead entries only when the list is full, so that adding takes constant time on average.
        if entries.len() == entries.capacity() {
            entries.retain(|revocable| revocable.strong_count() > 0);
            let used = entries.len();
            entries.reserve(used);
        }
        entries.push(Arc::downgrade(&revocable));
        revocable
    }

    fn all(&self) -> Vec<Revocable<T>> {
        lock(&self.0).iter().filter_map(Weak::upgrade).collect()
    }
}

/// The runtime of one endpoint, which knows the tasks that drive it and its connections.
struct Drivers {
    runtime: Handle,
    tasks: Revocables<Driver>,
}

/// One of quinn's tasks, which drives the endpoint or a connection.
struct Driver {
    future: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Wakes the task that runs the future.
    task: Waker,
}

impl Drivers {
    /// Polls each driver on this thread.
    fn run_once(&self) {
        // No runtime can be entered while the thread's locals are being destroyed.
        if Handle::try_current().is_err_and(|error| error.is_thread_local_destroyed()) {
            return;
        }
        let _entered = self.runtime.enter();
        for revocable in self.tasks.all() {
            let mut revocable = lock(&revocable);
            let Some(Driver { future, task }) = &mut *revocable else { continue };
            if pin!(unconstrained(future)).poll(&mut Context::from_waker(task)).is_ready() {
                task.wake_by_ref();
                *revocable = None;
            }
        }
    }

    /// Drops all drivers, and wakes their tasks so that these end.
    fn end(&self) {
        for revocable in self.tasks.all() {
            let driver = lock(&revocable).take();
            if let Some(driver) = driver {
                driver.task.wake();
            }
        }
    }
}

impl Runtime for Drivers {
    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let revocable = self.tasks.add(Driver { future, task: Waker::noop().clone() });
        // A runtime that shuts down drops this guard, which waits for the lock that `run_once` holds while it polls.
        // So `run_once` never polls a driver after the shutdown, when its timers would panic.
        let of_task = revocable.clone();
        let drop_driver = OnDrop(move || *lock(&of_task) = None);
        self.runtime.spawn(std::future::poll_fn(move |cx| {
            // Moves the guard into the closure, so that it drops the driver when the task is dropped.
            let _ = &drop_driver;
            let mut revocable = lock(&revocable);
            let Some(driver) = &mut *revocable else { return Poll::Ready(()) };
            driver.task.clone_from(cx.waker());
            let polled = driver.future.as_mut().poll(cx);
            if polled.is_ready() {
                *revocable = None;
            }
            polled
        }));
    }

    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

impl fmt::Debug for Drivers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Drivers")
    }
}

/// quinn's socket until it is closed. From then on, nothing arrives, and all that is sent is lost.
struct ClosableSocket {
    socket: RwLock<Option<Arc<dyn AsyncUdpSocket>>>,
    /// Each of these keeps the socket open, too.
    pollers: Revocables<Pin<Box<dyn UdpPoller>>>,
}

impl ClosableSocket {
    fn new(socket: Arc<dyn AsyncUdpSocket>) -> Self {
        Self { socket: RwLock::new(Some(socket)), pollers: Revocables::default() }
    }

    fn close(&self) {
        *self.socket.write().unwrap_or_else(PoisonError::into_inner) = None;
        for poller in self.pollers.all() {
            *lock(&poller) = None;
        }
    }

    fn if_open<R>(&self, run: impl FnOnce(&Arc<dyn AsyncUdpSocket>) -> R) -> Option<R> {
        self.socket.read().unwrap_or_else(PoisonError::into_inner).as_ref().map(run)
    }
}

impl AsyncUdpSocket for ClosableSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        let poller = self.if_open(|socket| self.pollers.add(socket.clone().create_io_poller()));
        Box::pin(Writable(poller.unwrap_or_default()))
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.if_open(|socket| socket.try_send(transmit)).unwrap_or(Ok(()))
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.if_open(|socket| socket.poll_recv(cx, buffers, meta)).unwrap_or(Poll::Pending)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.if_open(|socket| socket.local_addr()).unwrap_or_else(|| Err(io::ErrorKind::NotConnected.into()))
    }

    fn may_fragment(&self) -> bool {
        self.if_open(|socket| socket.may_fragment()).unwrap_or(true)
    }

    fn max_transmit_segments(&self) -> usize {
        self.if_open(|socket| socket.max_transmit_segments()).unwrap_or(1)
    }

    fn max_receive_segments(&self) -> usize {
        self.if_open(|socket| socket.max_receive_segments()).unwrap_or(1)
    }
}

impl fmt::Debug for ClosableSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClosableSocket")
    }
}

/// Waits until the socket can send again.
#[derive(Debug)]
struct Writable(Revocable<Pin<Box<dyn UdpPoller>>>);

impl UdpPoller for Writable {
    fn poll_writable(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        lock(&self.0).as_mut().map_or(Poll::Ready(Ok(())), |poller| poller.as_mut().poll_writable(cx))
    }
}
