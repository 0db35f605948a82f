//! A client that logs in with a cookie, like a tab of a browser.

#![allow(dead_code, reason = "each test program uses a part")]

use std::{
    future::ready,
    io,
    sync::{Arc, Mutex, MutexGuard},
};

use distributed_actor::{Dial, Node, transport::PeerConnection};
use tokio::{
    io::{DuplexStream, copy_bidirectional, duplex},
    task::JoinHandle,
};

/// What decides about the connections of a `Dial`, and what has become of them.
#[derive(Default)]
pub(crate) struct Jar {
    /// `None` has the closure report a refusal.
    pub(crate) user: Option<&'static str>,
    pub(crate) is_offline: bool,
    /// How often the closure was called.
    pub(crate) dials: usize,
    /// The server's ends.
    pub(crate) accepted: Vec<PeerConnection>,
    lines: Vec<JoinHandle<()>>,
}

/// A `Dial` to a server that accepts it as a guest, with the user of its jar.
pub(crate) struct Tab {
    pub(crate) dial: Dial,
    jar: Arc<Mutex<Jar>>,
}

impl Tab {
    pub(crate) fn new(server: &Node, user: &'static str) -> Self {
        let jar = Arc::new(Mutex::new(Jar { user: Some(user), ..Jar::default() }));
        let server = server.clone();
        let shared = jar.clone();
        Self { dial: Dial::with(move || ready(open_line(&server, &shared))), jar }
    }

    pub(crate) fn jar(&self) -> MutexGuard<'_, Jar> {
        self.jar.lock().unwrap()
    }

    /// Ends the connection without a goodbye.
    pub(crate) fn cut(&self) {
        for line in self.jar().lines.drain(..) {
            line.abort();
        }
    }
}

fn open_line(server: &Node, shared: &Arc<Mutex<Jar>>) -> io::Result<DuplexStream> {
    let mut jar = shared.lock().unwrap();
    jar.dials += 1;
    if jar.is_offline {
        return Err(io::ErrorKind::NetworkDown.into());
    }
    let user = jar.user.ok_or(io::ErrorKind::PermissionDenied)?;
    let (near, mut one) = duplex(4096);
    let (mut other, far) = duplex(4096);
    jar.lines.push(tokio::spawn(async move { drop(copy_bidirectional(&mut one, &mut other).await) }));
    let accept = server.accept(far).as_guest().user(user);
    let shared = shared.clone();
    tokio::spawn(async move {
        let accepted = accept.await;
        shared.lock().unwrap().accepted.extend(accepted);
    });
    Ok(near)
}
