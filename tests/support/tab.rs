//! A client that logs in with a cookie, like a tab of a browser.

#![allow(dead_code, reason = "each test program uses a part")]

use std::{
    future::ready,
    hash::Hasher,
    io,
    sync::{Arc, Mutex, MutexGuard},
};

use distributed_actor::{Dial, Node, transport::PeerConnection};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, copy, copy_bidirectional, duplex, split},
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
    is_hostile: bool,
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

    /// Returns a tab whose node never learns its user, and so comes back as any user, as a hostile client may.
    pub(crate) fn hostile(server: &Node, user: &'static str) -> Self {
        let tab = Self::new(server, user);
        tab.jar().is_hostile = true;
        tab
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
    let is_hostile = jar.is_hostile;
    jar.lines.push(tokio::spawn(async move {
        if is_hostile {
            drop(carry_without_user(one, other, user).await);
        } else {
            drop(copy_bidirectional(&mut one, &mut other).await);
        }
    }));
    let accept = server.accept(far).as_guest().user(user);
    let shared = shared.clone();
    tokio::spawn(async move {
        let accepted = accept.await;
        shared.lock().unwrap().accepted.extend(accepted);
    });
    Ok(near)
}

/// Carries the bytes of a line, but takes the user out of the server's handshake.
async fn carry_without_user(client: DuplexStream, server: DuplexStream, user: &str) -> io::Result<u64> {
    let (mut from_client, mut to_client) = split(client);
    let (mut from_server, mut to_server) = split(server);
    #[allow(deprecated, reason = "the protocol has this hash")]
    let mut hasher = std::hash::SipHasher::new();
    hasher.write(user.as_bytes());
    let hash = hasher.finish().to_le_bytes();
    let answers = async {
        loop {
            let mut magic = [0; 4];
            from_server.read_exact(&mut magic).await?;
            let length = from_server.read_u16_le().await?;
            let _checksum = from_server.read_u32_le().await?;
            let mut body = vec![0; length.into()];
            from_server.read_exact(&mut body).await?;
            let place = body.windows(hash.len()).position(|bytes| bytes == hash);
            if let Some(place) = place {
                body[place..place + hash.len()].fill(0);
            }
            let message = [&magic[..], &length.to_le_bytes(), &crc32(&body).to_le_bytes(), &body].concat();
            to_client.write_all(&message).await?;
            if place.is_some() {
                return copy(&mut from_server, &mut to_client).await;
            }
        }
    };
    tokio::select! {
        biased;
        ended = answers => ended,
        ended = copy(&mut from_client, &mut to_server) => ended,
    }
}

fn crc32(body: &[u8]) -> u32 {
    let mut crc = u32::MAX;
    for byte in body {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = if crc & 1 == 0 { crc >> 1 } else { (crc >> 1) ^ 0xedb8_8320 };
        }
    }
    !crc
}
