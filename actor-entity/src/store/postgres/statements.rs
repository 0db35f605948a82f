//! The SQL of the store. Each statement is a transaction of its own.

/// A condition that is always met, and makes the statement's commit wait for the disk. A setting of the session would
/// not do: behind a proxy, each statement may run in another one.
macro_rules! durably {
    () => {
        "(SELECT CASE current_setting('synchronous_commit')
            WHEN 'off' THEN set_config('synchronous_commit', 'on', true) ELSE 'on' END) = 'on'"
    };
}

/// Inserts new rows. Takes over rows without an owner, and those whose epoch is the replaced one.
pub(super) const CLAIM: &str = concat!(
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

/// Like [`CLAIM`], where rows are removed. New rows begin above the floor, whose lock keeps removals out meanwhile.
///
/// The version of a row without a state means nothing. Here it carries the replaced epoch, and skips the trigger.
pub(super) const CLAIM_ABOVE_FLOOR: &str = concat!(
    "
    INSERT INTO distributed_actor_entities AS e (kind, key, epoch, owner, version)
    SELECT kind, key, (SELECT epoch + 1 FROM distributed_actor_removed FOR SHARE), $4, replaces
    FROM unnest($1::text[], $2::text[], $3::bigint[]) AS c (kind, key, replaces)
    WHERE ",
    durably!(),
    "
    ON CONFLICT (kind, key) DO UPDATE SET epoch = e.epoch + 1, owner = excluded.owner
    WHERE e.owner IS NULL OR e.epoch = excluded.version
    RETURNING kind, key, epoch, state, version, remind_at"
);

pub(super) const HOLDERS: &str = "
    SELECT e.kind, e.key, e.epoch, e.owner FROM distributed_actor_entities e
    JOIN unnest($1::text[], $2::text[]) AS c (kind, key) ON e.kind = c.kind AND e.key = c.key";

/// Writes the changes that pass the fence.
macro_rules! save {
    () => {
        concat!(
            "
    UPDATE distributed_actor_entities e SET state = c.state, version = c.version, remind_at = c.remind_at
    FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bigint[], $6::bigint[])
        WITH ORDINALITY AS c (kind, key, epoch, state, version, remind_at, number)
    WHERE e.kind = c.kind AND e.key = c.key AND e.epoch = c.epoch AND ",
            durably!()
        )
    };
}

pub(super) const SAVE: &str = concat!(save!(), " RETURNING c.number");

/// Each edit has the number of its change. No entry is both removed and put, because the order of those is undefined.
/// `OFFSET 0` makes each range one look into the index, whatever the planner expects of it.
pub(super) const SAVE_WITH: &str = concat!(
    "WITH saved AS (",
    save!(),
    " RETURNING c.number, c.kind, c.key
    ), removed AS (
        DELETE FROM distributed_actor_entries WHERE ctid = ANY (ARRAY(
            SELECT found.ctid FROM unnest($7::bigint[], $8::bytea[], $9::bytea[]) AS r (number, first, behind)
            JOIN saved s USING (number), LATERAL (
                SELECT ctid FROM distributed_actor_entries n
                WHERE n.kind = s.kind AND n.key = s.key AND n.entry >= r.first AND n.entry < r.behind OFFSET 0
            ) found
        ))
    ), put AS (
        INSERT INTO distributed_actor_entries (kind, key, entry, value)
        SELECT s.kind, s.key, p.entry, p.value FROM unnest($10::bigint[], $11::bytea[], $12::bytea[]) AS p (number, entry, value)
        JOIN saved s USING (number)
        ON CONFLICT (kind, key, entry) DO UPDATE SET value = excluded.value
    )
    SELECT number FROM saved"
);

/// Returns no row if the epoch is another, and one without an entry at the end.
pub(super) const READ: &str = "
    SELECT n.entry, n.value FROM distributed_actor_entities e LEFT JOIN (
        SELECT entry, value, sum(octet_length(value)) OVER (ORDER BY entry ROWS UNBOUNDED PRECEDING) AS length
        FROM distributed_actor_entries WHERE kind = $1 AND key = $2 AND entry >= $4 ORDER BY entry LIMIT $5
    ) n ON n.length - octet_length(n.value) < $6
    WHERE e.kind = $1 AND e.key = $2 AND e.epoch = $3 ORDER BY n.entry";

/// The condition that the row `e` has nothing to keep. The parameter is what a deleted record begins with.
macro_rules! is_vacant {
    ($deleted:literal) => {
        concat!("(e.state IS NULL OR (e.version = 0 AND e.state = ", $deleted, " AND e.remind_at IS NULL))")
    };
}

pub(super) const RELEASE: &str = concat!(
    "
    UPDATE distributed_actor_entities e SET owner = NULL
    FROM unnest($1::text[], $2::text[], $3::bigint[]) AS c (kind, key, epoch)
    WHERE e.kind = c.kind AND e.key = c.key AND e.epoch = c.epoch AND ",
    durably!(),
    " RETURNING e.kind, e.key, e.epoch, ",
    is_vacant!("$4")
);

/// Raises the floor of the epochs first, which waits for running claims. It gives up soon, because the client of one of
/// those may be frozen.
pub(super) const REMOVE: &str = concat!(
    "
    WITH raised AS (
        UPDATE distributed_actor_removed SET epoch = greatest(epoch, (SELECT max(last) FROM unnest($3::bigint[]) last))
        WHERE (SELECT set_config('lock_timeout', '200ms', true)) IS NOT NULL RETURNING epoch
    ), removed AS (
        DELETE FROM distributed_actor_entities e USING unnest($1::text[], $2::text[], $3::bigint[]) AS c (kind, key, epoch)
        WHERE EXISTS (SELECT FROM raised) AND e.kind = c.kind AND e.key = c.key AND e.epoch = c.epoch AND ",
    is_vacant!("$4"),
    "
        RETURNING c.kind, c.key
    )
    DELETE FROM distributed_actor_entries n USING removed r WHERE n.kind = r.kind AND n.key = r.key"
);

/// Looks at a limited number of rows, in the order of the primary key. Returns the vacant ones, and the last one.
pub(super) const VACANT: &str = concat!(
    "
    SELECT * FROM (
        SELECT kind, key, epoch, owner, ",
    is_vacant!("$4"),
    " AS is_vacant, row_number() OVER (ORDER BY key) = $3 AS is_last
        FROM distributed_actor_entities e WHERE kind = $1 AND ($2 IS NULL OR key > $2) ORDER BY key LIMIT $3
    ) page WHERE is_vacant OR is_last"
);

/// Uses an index only if that has the keys in the order of their bytes, as the primary key of a new table has.
pub(super) const KEYS: &str = r#"
    SELECT kind, key FROM distributed_actor_entities
    WHERE kind = $1 AND key COLLATE "C" >= $2 AND ($3 IS NULL OR key COLLATE "C" > $3) AND ($4 IS NULL OR key COLLATE "C" < $4)
        AND state IS NOT NULL AND (version <> 0 OR substring(state FOR length($6)) <> $6)
    ORDER BY key COLLATE "C" LIMIT $5"#;

pub(super) const DUE: &str = "
    SELECT kind, key FROM distributed_actor_entities WHERE remind_at <= $1 ORDER BY remind_at LIMIT $2";

/// A table that lacks the index by kind is read through the index by time, for which the second condition is there.
pub(super) const DUE_OF_KIND: &str = "
    SELECT kind, key, remind_at FROM distributed_actor_entities
    WHERE kind = $1 AND remind_at BETWEEN $3 AND $2 AND (remind_at, key) > ($3, $4) ORDER BY remind_at, key LIMIT $5";
