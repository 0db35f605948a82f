//! A store in a PostgreSQL database.

mod address;
mod cancel;
mod columns;
mod connection;
mod connector;
mod dialer;
mod edits;
mod parameters;
mod pool;
mod schema;
mod statements;

use std::{collections::HashMap, fmt, sync::Arc};

use actor_core::{BoxFuture, NodeId, OneLine};
use bytes::Bytes;
use tokio::time::timeout;
use tokio_postgres::{
    Row, Socket,
    tls::{MakeTlsConnect, TlsConnect},
    types::Type,
};

use self::{
    address::Address,
    columns::{column, columns, damaged, epoch_of, id_of, may_exist, number_of, owner_of, record_of, time_of},
    connection::{Open, open_with},
    dialer::Dialer,
    edits::EditColumns,
    parameters::bad,
    pool::Pool,
    schema::Schema,
    statements::{
        CLAIM, CLAIM_ABOVE_FLOOR, DUE, DUE_OF_KIND, HOLDERS, KEYS, READ, RELEASE, REMOVE, SAVE, SAVE_WITH, VACANT,
    },
};
use crate::{
    Change, Claim, Claimed, DuePage, Edit, EntityId, EntryPage, EntryStore, Epoch, KeyRange, Saved, StateStore,
    StoreError, VacantPage,
    store::{
        DELETED, VACANT_PAGE_MAX, check_edits,
        edit::{PAGE_COUNT_MAX, PAGE_LENGTH, successor},
    },
};

/// Keeps entities in a PostgreSQL database, which all members of a cluster can share.
///
/// The entities are in the table `distributed_actor_entities`, which is created if it does not exist. Two more
/// tables and a trigger are optional: they hold entries, and let the store remove rows. To keep the entities of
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
    schema: Schema,
}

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
        let Ok(schema) = timeout(limit, Schema::prepare(&first)).await else {
            first.cancel().await;
            return Err(StoreError::new("the database has not answered; is `distributed_actor_entities` locked?"));
        };
        Ok(Self { schema: schema?, pool: Arc::new(Pool::new(dialer, first)) })
    }

    /// Runs [`RELEASE`] or [`REMOVE`].
    async fn give_up(&self, statement: &str, mut held: Vec<(EntityId, Epoch)>) -> Result<Vec<Row>, StoreError> {
        held.retain(|(id, _)| may_exist(id));
        held.sort_unstable();
        let (kinds, keys) = columns(held.iter().map(|(id, _)| id));
        let epochs: Vec<_> = held.iter().map(|(_, epoch)| number_of(*epoch)).collect();
        let values = [
            (&kinds as _, Type::TEXT_ARRAY),
            (&keys as _, Type::TEXT_ARRAY),
            (&epochs as _, Type::INT8_ARRAY),
            (&DELETED as _, Type::BYTEA),
        ];
        self.pool.query(statement, &values).await
    }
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
                let statement = if self.schema.removes_rows { CLAIM_ABOVE_FLOOR } else { CLAIM };
                let won = self.pool.query(statement, &values).await?;
                let all_won = won.len() == claims.len();
                let held = if all_won { Vec::new() } else { self.pool.query(HOLDERS, &values[..2]).await? };
                for row in &won {
                    results.insert(id_of(row)?, Claimed::Won { epoch: epoch_of(row)?, record: record_of(row)? });
                }
                for row in &held {
                    if let (id, Some(owner)) = (id_of(row)?, owner_of(row)?) {
                        results.entry(id).or_insert(Claimed::Held { epoch: epoch_of(row)?, owner });
                    }
                }
                claims.retain(|claim| !results.contains_key(&claim.id));
            }
            ids.iter().map(|id| results.remove(id).ok_or_else(damaged)).collect()
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        self.save_with(changes.into_iter().map(|change| (change, Vec::new())).collect())
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let mut vacant = Vec::new();
            for row in &self.give_up(RELEASE, held).await? {
                if self.schema.removes_rows && column(row, 3)? {
                    vacant.push((id_of(row)?, epoch_of(row)?));
                }
            }
            // The rows are released either way, and `vacant` finds those that stay.
            if !vacant.is_empty()
                && let Err(error) = self.give_up(REMOVE, vacant).await
            {
                tracing::debug!(error = %OneLine(error), "vacant rows could not be removed");
            }
            Ok(())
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

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            if !may_exist(&EntityId::new(&range.kind, &range.prefix)) {
                return Ok(Vec::new());
            }
            // No key lies between a text and the same text with a zero byte.
            let after = range.after.as_deref().and_then(|after| after.split('\0').next());
            let (behind, limit) = (behind_prefix(&range.prefix), i64::try_from(limit).unwrap_or(i64::MAX));
            let values = [
                (&range.kind as _, Type::TEXT),
                (&range.prefix as _, Type::TEXT),
                (&after as _, Type::TEXT),
                (&behind as _, Type::TEXT),
                (&limit as _, Type::INT8),
                (&DELETED as _, Type::BYTEA),
            ];
            self.pool.query(KEYS, &values).await?.iter().map(id_of).collect()
        })
    }

    fn vacant(&self, kind: String, after: Option<String>) -> BoxFuture<'_, Result<VacantPage, StoreError>> {
        Box::pin(async move {
            let mut page = VacantPage::default();
            if !self.schema.removes_rows {
                return Ok(page);
            }
            let values = [
                (&kind as _, Type::TEXT),
                (&after as _, Type::TEXT),
                (&(VACANT_PAGE_MAX as i64) as _, Type::INT8),
                (&DELETED as _, Type::BYTEA),
            ];
            for row in &self.pool.query(VACANT, &values).await? {
                if column(row, 4)? {
                    page.rows.push((id_of(row)?, epoch_of(row)?, owner_of(row)?));
                }
                if column(row, 5)? {
                    page.next = Some(column(row, 1)?);
                }
            }
            Ok(page)
        })
    }

    fn entries(&self) -> Option<&dyn EntryStore> {
        self.schema.has_entries.then_some(self)
    }
}

impl EntryStore for PostgresStore {
    fn save_with(&self, changes: Vec<(Change, Vec<Edit>)>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            check_edits(&changes)?;
            let mut results = vec![Saved::Fenced; changes.len()];
            let mut changes: Vec<_> =
                changes.into_iter().enumerate().filter(|(_, (change, _))| may_exist(&change.id)).collect();
            changes.sort_unstable_by(|(_, (left, _)), (_, (right, _))| left.id.cmp(&right.id));
            let records = || changes.iter().map(|(_, (change, _))| &change.record);
            let (kinds, keys) = columns(changes.iter().map(|(_, (change, _))| &change.id));
            let epochs: Vec<_> = changes.iter().map(|(_, (change, _))| number_of(change.epoch)).collect();
            let states: Vec<_> = records().map(|record| &*record.bytes).collect();
            let versions: Vec<_> = records().map(|record| i64::from(record.version)).collect();
            let reminders: Vec<_> = records().map(|record| record.remind_at.map(time_of)).collect();
            let mut edits = EditColumns::default();
            changes.iter().zip(1..).for_each(|((_, (_, of_change)), number)| edits.add(number, of_change));
            let (EditColumns { removed, put }, firsts) = (&edits, edits.removed.1.iter().map(|first| &**first));
            let firsts: Vec<&[u8]> = firsts.collect();
            let values = [
                (&kinds as _, Type::TEXT_ARRAY),
                (&keys as _, Type::TEXT_ARRAY),
                (&epochs as _, Type::INT8_ARRAY),
                (&states as _, Type::BYTEA_ARRAY),
                (&versions as _, Type::INT8_ARRAY),
                (&reminders as _, Type::INT8_ARRAY),
                (&removed.0 as _, Type::INT8_ARRAY),
                (&firsts as _, Type::BYTEA_ARRAY),
                (&removed.2 as _, Type::BYTEA_ARRAY),
                (&put.0 as _, Type::INT8_ARRAY),
                (&put.1 as _, Type::BYTEA_ARRAY),
                (&put.2 as _, Type::BYTEA_ARRAY),
            ];
            let (statement, values) = if edits.is_empty() { (SAVE, &values[..6]) } else { (SAVE_WITH, &values[..]) };
            let written = self.pool.query(statement, values).await?;
            for row in &written {
                let number = usize::try_from(column::<i64>(row, 0)?).map_err(|_| damaged())?;
                let (position, _) = number.checked_sub(1).and_then(|number| changes.get(number)).ok_or_else(damaged)?;
                results[*position] = Saved::Written;
            }
            Ok(results)
        })
    }

    fn read(
        &self,
        id: EntityId,
        epoch: Epoch,
        after: Option<Bytes>,
    ) -> BoxFuture<'_, Result<Option<EntryPage>, StoreError>> {
        Box::pin(async move {
            let (kind, key, epoch) = (id.kind(), id.key(), number_of(epoch));
            let first = after.map(|after| successor(&after)).unwrap_or_default();
            let values = [
                (&kind as _, Type::TEXT),
                (&key as _, Type::TEXT),
                (&epoch as _, Type::INT8),
                (&first as _, Type::BYTEA),
                (&(PAGE_COUNT_MAX as i64) as _, Type::INT8),
                (&(PAGE_LENGTH as i64) as _, Type::INT8),
            ];
            let (rows, mut page) = (self.pool.query(READ, &values).await?, Vec::new());
            for row in &rows {
                if let Some(key) = column::<Option<Vec<u8>>>(row, 0)? {
                    page.push((key.into(), column::<Vec<u8>>(row, 1)?.into()));
                }
            }
            Ok((!rows.is_empty()).then_some(page))
        })
    }
}

/// Returns the first text behind all that begin with `prefix`, if there is one.
fn behind_prefix(prefix: &str) -> Option<String> {
    let mut text = prefix.trim_end_matches(char::MAX).to_owned();
    let last = text.pop()?;
    text.extend((last..=char::MAX).nth(1));
    Some(text)
}

impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresStore").field("idle_connections", &self.pool.idle_count()).finish_non_exhaustive()
    }
}
