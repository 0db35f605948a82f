//! Finds the server that takes writes, among those of an address.

use std::{
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_core::BoxFuture;
use tokio::{
    net::lookup_host,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_postgres::{
    NoTls,
    config::{LoadBalanceHosts, SslMode},
};

use super::{
    address::{Address, Encryption, PostgresHost},
    cancel::Endpoint,
    connection::{Connection, Open, failed, open_with},
    connector::Connector,
};
use crate::StoreError;

/// How long one server is tried alone, before the next one is tried beside it.
const HEAD_START: Duration = Duration::from_millis(250);
/// The pause before a server is tried again while another one is silent. It may be a standby that is being promoted.
const AGAIN_PAUSE: Duration = Duration::from_millis(500);

/// The name of a log file begins with the timeline, which rises with each promotion.
const TIMELINE: &str = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";

pub(super) struct Dialer {
    address: Address,
    /// Set if the user provides TLS.
    open: Option<Open>,
    latest: Mutex<Latest>,
}

/// The host of the latest connection.
#[derive(Clone, Copy, Default)]
struct Latest {
    host: usize,
    timeline: Option<u32>,
}

impl Dialer {
    pub(super) fn new(address: Address, open: Option<Open>) -> Arc<Self> {
        Arc::new(Self { address, open, latest: Mutex::default() })
    }

    /// Opens a connection to a server that takes writes.
    pub(super) async fn connect(self: &Arc<Self>) -> Result<Connection, StoreError> {
        let hosts = &self.address.hosts;
        let first = match self.address.config.get_load_balance_hosts() {
            LoadBalanceHosts::Random => RandomState::new().hash_one(()) as usize % hosts.len(),
            _ => self.latest().host,
        };
        let found = first_of(hosts.len(), |turn| Box::pin(self.clone().try_host((first + turn) % hosts.len()))).await;
        let (connection, latest) = found.map_err(|why| StoreError::new(format_args!("cannot connect to {why}")))?;
        *self.latest() = latest;
        Ok(connection)
    }

    async fn try_host(self: Arc<Self>, number: usize) -> Result<(Connection, Latest), StoreError> {
        let (host, limit) = (&self.address.hosts[number], self.address.connect_timeout);
        let connecting = async {
            let ips = ips_of(host).await?;
            first_of(ips.len(), |turn| Box::pin(self.clone().try_ip(number, ips[turn]))).await
        };
        let late = |_| Err(StoreError::new(format_args!("it has not answered within {} s", limit.as_secs())));
        let connected = timeout(limit, connecting).await.unwrap_or_else(late);
        connected.map_err(|why| StoreError::new(format_args!("{}: {why}", host.label)))
    }

    async fn try_ip(self: Arc<Self>, number: usize, ip: Option<IpAddr>) -> Result<(Connection, Latest), StoreError> {
        let connection = self.open(&self.address.hosts[number], ip).await?;
        let is_read_only = connection.ask("SHOW transaction_read_only").await.map_err(|error| failed(&error))?;
        if is_read_only.as_deref() == Some("on") {
            return Err(StoreError::new("it is a standby, or read-only"));
        }
        let mut timeline = None;
        if self.address.hosts.len() > 1 {
            // Other databases that speak this protocol have no timeline.
            let text = connection.ask(TIMELINE).await.ok().flatten();
            timeline = text.and_then(|text| u32::from_str_radix(&text, 16).ok());
        }
        let latest = *self.latest();
        if number != latest.host && timeline.is_some() && timeline < latest.timeline {
            return Err(StoreError::new("it is a former primary, which lacks the latest changes"));
        }
        Ok((connection, Latest { host: number, timeline }))
    }

    async fn open(&self, host: &PostgresHost, ip: Option<IpAddr>) -> Result<Connection, StoreError> {
        let attempt = |open: &Open, mode| {
            let mut config = self.address.config.clone();
            config.host(&host.name).port(host.port).ssl_mode(mode);
            if let Some(ip) = ip {
                config.hostaddr(ip);
            }
            let tls = (mode != SslMode::Disable).then(|| self.address.tls.clone());
            open(config, Endpoint { name: host.name.clone(), ip, port: host.port, tls })
        };
        let (plain, encryption) = (open_with(NoTls), self.address.encryption);
        let mode = match encryption {
            Encryption::Never => SslMode::Disable,
            Encryption::Allowed | Encryption::Preferred => SslMode::Prefer,
            Encryption::Always => SslMode::Require,
        };
        if let Some(open) = &self.open {
            return attempt(open, mode).await.map_err(|error| failed(&error));
        }
        if encryption == Encryption::Never || host.is_socket() {
            return attempt(&plain, SslMode::Disable).await.map_err(|error| failed(&error));
        }
        let connector = Connector::new(self.address.tls.clone(), &host.name).await?;
        let encrypted = open_with(connector.clone());
        let first = match encryption {
            Encryption::Allowed => attempt(&plain, SslMode::Disable),
            _ => attempt(&encrypted, mode),
        };
        let first = match first.await {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };
        let (second, how) = match encryption {
            Encryption::Allowed if first.as_db_error().is_some() => (attempt(&encrypted, SslMode::Require), "with"),
            Encryption::Preferred if connector.has_begun() => (attempt(&plain, SslMode::Disable), "without"),
            _ => return Err(failed(&first)),
        };
        let both = |second| StoreError::new(format_args!("{}; {how} TLS: {}", failed(&first), failed(&second)));
        second.await.map_err(both)
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        actor_wire::lock(&self.latest)
    }
}

/// Returns the addresses to try. A Unix socket has one, which is `None`.
async fn ips_of(host: &PostgresHost) -> Result<Vec<Option<IpAddr>>, StoreError> {
    if host.ip.is_some() || host.is_socket() {
        return Ok(vec![host.ip]);
    }
    let found = lookup_host((&*host.name, host.port)).await.map_err(StoreError::new)?;
    let ips: Vec<_> = found.map(|address| Some(address.ip())).collect();
    if ips.is_empty() { Err(StoreError::new("the name has no address")) } else { Ok(ips) }
}

/// Returns the result of the first of `count` attempts that succeeds, or all errors once each has failed. Each attempt
/// begins when the one before has failed or has had its head start.
async fn first_of<T: Send + 'static>(
    count: usize,
    attempt: impl Fn(usize) -> BoxFuture<'static, Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let (mut running, mut errors) = (JoinSet::new(), vec![None; count]);
    let begin = |running: &mut JoinSet<_>, turn: usize, pause: Option<Duration>| {
        let attempt = attempt(turn);
        running.spawn(async move {
            if let Some(pause) = pause {
                sleep(pause).await;
            }
            (turn, attempt.await)
        });
    };
    let mut later = 0..count;
    while errors.contains(&None) {
        if let Some(turn) = later.next() {
            begin(&mut running, turn, None);
        }
        let Ok(Some(ended)) = timeout(HEAD_START, running.join_next()).await else { continue };
        match ended.map_err(StoreError::new)? {
            (_, Ok(value)) => return Ok(value),
            (turn, Err(error)) => {
                errors[turn] = Some(error.to_string());
                begin(&mut running, turn, Some(AGAIN_PAUSE));
            }
        }
    }
    errors.dedup();
    Err(StoreError::new(errors.into_iter().flatten().collect::<Vec<_>>().join("; ")))
}
