//! A store in a PostgreSQL database.

mod address;
mod cancel;
mod connection;
mod connector;
mod dialer;
mod parameters;
mod pool;

use std::{collections::HashMap, fmt, sync::Arc};

use actor_core::{BoxFuture, NodeId};
use bytes::Bytes;
use tokio::time::timeout;
use tokio_postgres::{
    Row, Socket,
    error::SqlState,
    tls::{MakeTlsConnect, TlsConnect},
    types::{FromSql, Type},
};

use self::{
    address::Address,
    connection::{Connection, Open, failed, open_with},
    dialer::Dialer,
    parameters::bad,
    pool::Pool,
};
use crate::{Change, Claim, Claimed, DuePage, EntityId, Epoch, Record, Saved, StateStore, StoreError};

/// Keeps entities in a PostgreSQL database, which all members of a cluster can share.
///
/// The entities are in the table `distributed_actor_entities`, which is created if it does not exist. To keep those of
/// several clusters apart, give each a database, or a schema with the parameter `options=-csearch_path%3Dname`.
///
/// A change is durable when the server has confirmed it. If the server is restarted, or a standby takes its place, the
/// store connects again. It works through PgBouncer in transaction mode. Its SQL is meant to suit CockroachDB and
/// YugabyteDB, too.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let store = actor_entity::PostgresStore::connect("postgres://bank:secret@db.example.com/bank").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct PostgresStore {
    pool: Arc<Pool>,
}

/// Times are in milliseconds since 1970. A row without an owner can be claimed by any node. Rows are never deleted, so
/// that epochs keep rising. Part of each page stays free: then a change writes no index.
const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS distributed_actor_entities (
        kind text NOT NULL,
        key text NOT NULL,
        epoch bigint NOT NULL,
        owner bytea,
        state bytea,
        version bigint,
        remind_at bigint,
        PRIMARY KEY (kind, key)
    ) WITH (fillfactor = 60);
    CREATE INDEX IF NOT EXISTS distributed_actor_entities_due ON distributed_actor_entities (remind_at)
        WHERE remind_at IS NOT NULL;
    CREATE INDEX IF NOT EXISTS distributed_actor_entities_due_of_kind ON distributed_actor_entities (kind, remind_at, key)
        WHERE remind_at IS NOT NULL;";

/// A condition that is always met, and makes the statement's commit wait for the disk. A setting of the session would
/// not do: behind a proxy, each statement may run in another one.
macro_rules! durably {
    () => {
        "(SELECT CASE current_setting('synchronous_commit')
            WHEN 'off' THEN set_config('synchronous_commit', 'on', true) ELSE 'on' END) = 'on'"
    };
}

/// Inserts new rows. Takes over rows without an owner, and those whose epoch is the replaced one.
const CLAIM: &str = concat!(
    "
    INSERT INTO distributed_actor_entities AS e (kind, key, epoch, owner)
    SELECT kind, key, replaces + 1, $4 FROM unnest($1::text[], $2::text[], $3::bigint[]) AS c (kind, key, replaces)
    WHERE ",
    durably!(),
    "
    ON CONFLICT (kind, key) DO UPDATE SET epoch = e.epoch + 1, owner = excluded.owner
    WHERE e.owner IS NULL OR e.epoch + 1 = excluded.epoch
    RETURNING kind, key, epoch, state, version, remind_at"
);

const HOLDERS: &str = "
    SELECT e.kind, e.key, e.epoch, e.owner FROM distributed_actor_entities e
    JOIN unnest($1::text[], $2::text[]) AS c (kind, key) ON e.kind = c.kind AND e.key = c.key";

const SAVE: &str = concat!(
    "
    UPDATE distributed_actor_entities e SET state = c.state, version = c.version, remind_at = c.remind_at
    FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bigint[], $6::bigint[])
        WITH ORDINALITY AS c (kind, key, epoch, state, version, remind_at, number)
    WHERE e.kind = c.kind AND e.key = c.key AND e.epoch = c.epoch AND ",
    durably!(),
    "
    RETURNING c.number"
);

const RELEASE: &str = concat!(
    "
    UPDATE distributed_actor_entities e SET owner = NULL
    FROM unnest($1::text[], $2::text[], $3::bigint[]) AS c (kind, key, epoch)
    WHERE e.kind = c.kind AND e.key = c.key AND e.epoch = c.epoch AND ",
    durably!()
);

const DUE: &str = "
    SELECT kind, key FROM distributed_actor_entities WHERE remind_at <= $1 ORDER BY remind_at LIMIT $2";

/// A table that lacks the index by kind is read through the index by time, for which the second condition is there.
const DUE_OF_KIND: &str = "
    SELECT kind, key, remind_at FROM distributed_actor_entities
    WHERE kind = $1 AND remind_at BETWEEN $3 AND $2 AND (remind_at, key) > ($3, $4) ORDER BY remind_at, key LIMIT $5";

impl PostgresStore {
    /// Connects to a database.
    ///
    /// The address is a URL such as `postgres://user:password@host/database?sslmode=verify-full`, or has the form
    /// `host=.. user=..`. It may name several hosts, of which the store uses the one that takes writes. The parameters
    /// `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `channel_binding` set TLS up, as they do for `psql`. The others
    /// are those of `tokio_postgres::Config`.
    ///
    /// # Errors
    /// If the address is not valid, no server that takes writes can be reached, or the table can neither be used nor
    /// created.
    pub async fn connect(address: &str) -> Result<Self, StoreError> {
        Self::open(Address::parse(address)?, None).await
    }

    /// Connects to a database, with the encryption that `tls` provides: see the crates `tokio-postgres-rustls` and
    /// `postgres-native-tls`.
    ///
    /// # Errors
    /// As [`connect`](Self::connect), and if the address says which certificates to use or to check.
    pub async fn connect_with_tls<T>(address: &str, tls: T) -> Result<Self, StoreError>
    where
        T: MakeTlsConnect<Socket> + Clone + Send + Sync + 'static,
        T::Stream: Send,
        T::TlsConnect: Send,
        <T::TlsConnect as TlsConnect<Socket>>::Future: Send,
    {
        let address = Address::parse(address)?;
        if address.has_certificates() {
            return Err(bad("only `connect` takes `sslrootcert`, `sslcert` and an `sslmode` that verifies"));
        }
        Self::open(address, Some(open_with(tls))).await
    }

    async fn open(address: Address, open: Option<Open>) -> Result<Self, StoreError> {
        let limit = address.connect_timeout;
        let dialer = Dialer::new(address, open);
        let first = dialer.connect().await?;
        let Ok(created) = timeout(limit, create_table(&first)).await else {
            first.cancel().await;
            return Err(StoreError::new("the database has not answered; is `distributed_actor_entities` locked?"));
        };
        created?;
        Ok(Self { pool: Arc::new(Pool::new(dialer, first)) })
    }
}

/// Creates the table if there is none. `CREATE IF NOT EXISTS` alone needs a right that the table's users need not have.
async fn create_table(connection: &Connection) -> Result<(), StoreError> {
    const CHECK: &str =
        "SELECT kind, key, epoch, owner, state, version, remind_at FROM distributed_actor_entities LIMIT 0";
    let cannot = |what: &str, error| {
        StoreError::new(format_args!("cannot {what} the table `distributed_actor_entities`: {}", failed(&error)))
    };
    match connection.ask(CHECK).await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => {}
        checked => return checked.map(drop).map_err(|error| cannot("use", error)),
    }
    let Err(error) = connection.ask(TABLE).await else { return Ok(()) };
    // Another node may have created it at the same time.
    connection.ask(CHECK).await.map(drop).map_err(|_| cannot("create", error))
}

impl StateStore for PostgresStore {
    fn claim(&self, owner: NodeId, mut claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        Box::pin(async move {
            let ids: Vec<_> = claims.iter().map(|claim| claim.id.clone()).collect();
            claims.sort_unstable_by(|left, right| left.id.cmp(&right.id));
            let owner = owner.to_bits().to_be_bytes().to_vec();
            let mut results = HashMap::with_capacity(claims.len());
            // Repeated for entities that are released between the two statements.
            while !claims.is_empty() {
                let (kinds, keys) = columns(claims.iter().map(|claim| &claim.id));
                let replaces: Vec<_> = claims.iter().map(|claim| claim.replaces.map_or(0, number_of)).collect();
                let (kinds, keys) = ((&kinds as _, Type::TEXT_ARRAY), (&keys as _, Type::TEXT_ARRAY));
                let values = [kinds, keys, (&replaces as _, Type::INT8_ARRAY), (&owner as _, Type::BYTEA)];
                let won = self.pool.query(CLAIM, &values).await?;
                let all_won = won.len() == claims.len();
                let held = if all_won { Vec::new() } else { self.pool.query(HOLDERS, &values[..2]).await? };
                for row in &won {
                    results.insert(id_of(row)?, Claimed::Won { epoch: epoch_of(row)?, record: record_of(row)? });
                }
                for row in &held {
                    if let (id, Some(owner)) = (id_of(row)?, column::<Option<&[u8]>>(row, 3)?) {
                        let owner = NodeId::from_bits(u128::from_be_bytes(owner.try_into().map_err(|_| damaged())?));
                        results.entry(id).or_insert(Claimed::Held { epoch: epoch_of(row)?, owner });
                    }
                }
                claims.retain(|claim| !results.contains_key(&claim.id));
            }
            ids.iter().map(|id| results.remove(id).ok_or_else(damaged)).collect()
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            let mut results = vec![Saved::Fenced; changes.len()];
            let mut changes: Vec<_> =
                changes.into_iter().enumerate().filter(|(_, change)| may_exist(&change.id)).collect();
            changes.sort_unstable_by(|(_, left), (_, right)| left.id.cmp(&right.id));
            let records = || changes.iter().map(|(_, change)| &change.record);
            let (kinds, keys) = columns(changes.iter().map(|(_, change)| &change.id));
            let epochs: Vec<_> = changes.iter().map(|(_, change)| number_of(change.epoch)).collect();
            let states: Vec<_> = records().map(|record| &*record.bytes).collect();
            let versions: Vec<_> = records().map(|record| i64::from(record.version)).collect();
            let reminders: Vec<_> = records().map(|record| record.remind_at.map(time_of)).collect();
            let values = [
                (&kinds as _, Type::TEXT_ARRAY),
                (&keys as _, Type::TEXT_ARRAY),
                (&epochs as _, Type::INT8_ARRAY),
                (&states as _, Type::BYTEA_ARRAY),
                (&versions as _, Type::INT8_ARRAY),
                (&reminders as _, Type::INT8_ARRAY),
            ];
            let written = self.pool.query(SAVE, &values).await?;
            for row in &written {
                let number = usize::try_from(column::<i64>(row, 0)?).map_err(|_| damaged())?;
                let (position, _) = number.checked_sub(1).and_then(|number| changes.get(number)).ok_or_else(damaged)?;
                results[*position] = Saved::Written;
            }
            Ok(results)
        })
    }

    fn release(&self, mut held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            held.retain(|(id, _)| may_exist(id));
            held.sort_unstable();
            let (kinds, keys) = columns(held.iter().map(|(id, _)| id));
            let epochs: Vec<_> = held.iter().map(|(_, epoch)| number_of(*epoch)).collect();
            let values =
                [(&kinds as _, Type::TEXT_ARRAY), (&keys as _, Type::TEXT_ARRAY), (&epochs as _, Type::INT8_ARRAY)];
            self.pool.query(RELEASE, &values).await.map(drop)
        })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let (now, limit) = (time_of(now), i64::try_from(limit).unwrap_or(i64::MAX));
            let due = self.pool.query(DUE, &[(&now, Type::INT8), (&limit, Type::INT8)]).await?;
            due.iter().map(id_of).collect()
        })
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        Box::pin(async move {
            let (time, key) = after.as_ref().map_or((-1, ""), |(time, id)| (time_of(*time), id.key()));
            let (now, rows_max) = (time_of(now), i64::try_from(limit).unwrap_or(i64::MAX));
            let values = [
                (&kind as _, Type::TEXT),
                (&now as _, Type::INT8),
                (&time as _, Type::INT8),
                (&key as _, Type::TEXT),
                (&rows_max as _, Type::INT8),
            ];
            let due = self.pool.query(DUE_OF_KIND, &values).await?;
            let next = match due.last().filter(|_| due.len() == limit) {
                Some(last) => Some((column::<i64>(last, 2)?.unsigned_abs(), id_of(last)?)),
                None => None,
            };
            Ok(DuePage { ids: due.iter().map(id_of).collect::<Result<_, _>>()?, next })
        })
    }
}

/// Returns `false` for an id that no row can have, and for which the server would refuse a whole statement.
fn may_exist(id: &EntityId) -> bool {
    !id.kind().contains('\0') && !id.key().contains('\0')
}

/// Returns kinds and keys as columns of a batch.
fn columns<'a>(ids: impl Iterator<Item = &'a EntityId>) -> (Vec<&'a str>, Vec<&'a str>) {
    ids.map(|id| (id.kind(), id.key())).unzip()
}

/// Epochs count claims, so they stay far below the maximum.
fn number_of(epoch: Epoch) -> i64 {
    i64::try_from(epoch.get()).unwrap_or(i64::MAX)
}

fn time_of(milliseconds: u64) -> i64 {
    i64::try_from(milliseconds).unwrap_or(i64::MAX)
}

fn id_of(row: &Row) -> Result<EntityId, StoreError> {
    Ok(EntityId::new(column(row, 0)?, column(row, 1)?))
}

fn epoch_of(row: &Row) -> Result<Epoch, StoreError> {
    let epoch = u64::try_from(column::<i64>(row, 2)?).ok().and_then(Epoch::new);
    epoch.ok_or_else(damaged)
}

fn record_of(row: &Row) -> Result<Option<Record>, StoreError> {
    let Some(bytes) = column::<Option<&[u8]>>(row, 3)? else { return Ok(None) };
    let version = u32::try_from(column::<i64>(row, 4)?).map_err(|_| damaged())?;
    let remind_at = column::<Option<i64>>(row, 5)?.map(i64::unsigned_abs);
    Ok(Some(Record { bytes: Bytes::copy_from_slice(bytes), version, remind_at }))
}

fn column<'a, T: FromSql<'a>>(row: &'a Row, position: usize) -> Result<T, StoreError> {
    row.try_get(position).map_err(|error| failed(&error))
}

fn damaged() -> StoreError {
    StoreError::new("the table `distributed_actor_entities` has a row that cannot be read")
}

impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresStore").field("idle_connections", &self.pool.idle_count()).finish_non_exhaustive()
    }
}
