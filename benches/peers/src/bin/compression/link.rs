//! A slow link: a relay on the loopback interface that limits the rate in each direction.

use std::{
    io::{self, Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    thread,
    time::{Duration, Instant},
};

const BITS_PER_SECOND: f64 = 100e6;
/// How much time the relay may make up for, after its thread has slept for too long.
const LATENESS_MAX: Duration = Duration::from_millis(2);

/// Returns an address that leads to `server` over the link.
pub(crate) fn slow_link_to(server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for client in listener.incoming() {
            let client = client.unwrap();
            let Ok(server) = TcpStream::connect(server) else { return };
            begin_relay(&client, &server);
            begin_relay(&server, &client);
        }
    });
    address
}

fn begin_relay(from: &TcpStream, to: &TcpStream) {
    let from = from.try_clone().unwrap();
    let to = to.try_clone().unwrap();
    to.set_nodelay(true).unwrap();
    thread::spawn(move || {
        // An error is the end of the measurement.
        let _ = relay(&from, &to);
        let _ = to.shutdown(Shutdown::Write);
    });
}

fn relay(mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
    let mut buffer = [0; 8 * 1024];
    let mut free_at = Instant::now();
    loop {
        let length = from.read(&mut buffer)?;
        if length == 0 {
            return Ok(());
        }
        let begins = free_at.max(Instant::now() - LATENESS_MAX);
        free_at = begins + Duration::from_secs_f64(length as f64 * 8.0 / BITS_PER_SECOND);
        thread::sleep(free_at.saturating_duration_since(Instant::now()));
        to.write_all(&buffer[..length])?;
    }
}
