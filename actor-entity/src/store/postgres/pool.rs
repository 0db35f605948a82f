//! The connections of a store.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_core::Pauses;
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
    time::sleep,
};
use tokio_postgres::{
    Error, Row,
    error::{Severity, SqlState},
    types::{ToSql, Type},
};

use super::{
    connection::{Connection, failed},
    dialer::Dialer,
};
use crate::StoreError;

/// Maximum number of connections, including those whose query is being cancelled.
const CONNECTIONS_MAX: usize = 4;

pub(super) struct Pool {
    dialer: Arc<Dialer>,
    idle: Mutex<Idle>,
    free: Arc<Semaphore>,
}

struct Idle {
    connections: Vec<Connection>,
    /// Counts the connections that have failed. Older ones probably lead to the same dead or silent server.
    failures: u64,
}

impl Pool {
    pub(super) fn new(dialer: Arc<Dialer>, first: Connection) -> Self {
        let idle = Mutex::new(Idle { connections: vec![first], failures: 0 });
        Self { dialer, idle, free: Arc::new(Semaphore::new(CONNECTIONS_MAX)) }
    }

    /// Runs a statement, and repeats it if the server has rolled it back because it got in the way of another.
    ///
    /// The statement leaves nothing behind in the session, which a proxy may pass to another client. If the future is
    /// dropped, the statement is cancelled.
    pub(super) async fn query(
        &self,
        sql: &str,
        values: &[(&(dyn ToSql + Sync), Type)],
    ) -> Result<Vec<Row>, StoreError> {
        let mut pauses = Pauses::new(Duration::from_millis(1), Duration::from_millis(100));
        loop {
            let permit = self.free.clone().acquire_owned().await.map_err(StoreError::new)?;
            let (idle, failures) = {
                let mut idle = self.lock();
                idle.connections.retain(|connection| !connection.client.is_closed());
                (idle.connections.pop(), idle.failures)
            };
            let connection = match idle {
                Some(connection) => connection,
                None => self.dialer.connect().await?,
            };
            let mut running = RunningQuery { pool: self, used: None };
            let result = running.used.insert((connection, permit)).0.client.query_typed(sql, values).await;
            running.end(result.as_ref().err().is_none_or(is_about_statement), failures);
            match result {
                Err(error) if was_rolled_back(&error) => sleep(pauses.take()).await,
                result => return result.map_err(|error| failed(&error)),
            }
        }
    }

    pub(super) fn idle_count(&self) -> usize {
        self.lock().connections.len()
    }

    fn close_idle(&self) {
        let mut idle = self.lock();
        idle.failures += 1;
        idle.connections.clear();
    }

    fn lock(&self) -> MutexGuard<'_, Idle> {
        actor_wire::lock(&self.idle)
    }
}

/// A statement without an answer. It is cancelled if this is dropped.
struct RunningQuery<'a> {
    pool: &'a Pool,
    used: Option<(Connection, OwnedSemaphorePermit)>,
}

impl RunningQuery<'_> {
    fn end(mut self, is_sound: bool, failures_before: u64) {
        let Some((connection, _permit)) = self.used.take() else { return };
        if !is_sound {
            return self.pool.close_idle();
        }
        let mut idle = self.pool.lock();
        if idle.failures == failures_before {
            idle.connections.push(connection);
        }
    }
}

impl Drop for RunningQuery<'_> {
    fn drop(&mut self) {
        let Some((connection, permit)) = self.used.take() else { return };
        self.pool.close_idle();
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(async move {
                connection.cancel().await;
                drop(permit);
            });
        }
    }
}

/// Returns `true` if the connection is still of use, and its server still takes writes.
fn is_about_statement(error: &Error) -> bool {
    error.as_db_error().is_some_and(|error| {
        error.parsed_severity() == Some(Severity::Error) && *error.code() != SqlState::READ_ONLY_SQL_TRANSACTION
    })
}

/// Returns `true` if nothing has happened, and another attempt may succeed.
fn was_rolled_back(error: &Error) -> bool {
    let of_others = [SqlState::T_R_DEADLOCK_DETECTED, SqlState::T_R_SERIALIZATION_FAILURE];
    error.code().is_some_and(|code| of_others.contains(code))
}
