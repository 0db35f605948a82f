//! Turns a row into JSON and back, or deletes it, without the type of its state. For operators.
//!
//! The JSON is `{"version": 1, "state": .., "reminders": {"name": time}}`, with `"expires_at"` if the entity has set
//! that. Times are milliseconds since 1970. A table is `{"$table": [[key, value], ..]}`, and a log is
//! `{"$log": [line, ..]}`. Posts, marks and stored results are not a part of it: they stay as the row has them, so that
//! no call runs twice or gets lost.

use std::collections::BTreeMap;

use actor_core::calendar_time;
use bytes::Bytes;

use crate::{
    Edit, EntityId, Record,
    collections::{
        entry::{self, Marker},
        scope::random,
    },
    ledger::{
        Expiry, Ledger, Tables,
        reminders::{Reminders, milliseconds},
        results::Results,
    },
    record::{
        json::{Json, malformed, record_of, reminders_of, state_of},
        results_in,
    },
};

/// Returns the JSON of a row. `entries` are those that the store has for it.
pub(crate) fn to_json(record: &Record, entries: &[(Bytes, Bytes)]) -> Result<String, Box<str>> {
    let (ledger, state) = Ledger::split(record.clone())?;
    let (Ledger { tables, expiry, .. }, state) = (ledger.unwrap_or_default(), state.ok_or("the entity has no state")?);
    let entries = tables.inside.unwrap_or_else(|| entries.iter().cloned().collect());
    let show = |bytes: &[u8]| {
        let marker = Marker::parse(bytes).filter(|marker| tables.numbers.contains(&marker.number));
        marker.map(|marker| collection(marker, &entries)).transpose()
    };
    let time = |at: u64| Json::Scalar(at.into());
    let reminders = reminders_of(&state.bytes)?.iter().map(|(name, at)| (name.into(), time(at))).collect();
    let mut fields = vec![
        ("version".into(), Json::Scalar(state.version.into())),
        ("state".into(), state_of(&state.bytes, &show)?),
        ("reminders".into(), Json::Object(reminders)),
    ];
    if let Some(Expiry::At(at)) = expiry {
        fields.push(("expires_at".into(), time(at)));
    }
    let mut out = String::new();
    Json::Object(fields).print(0, &mut out).map(|()| out)
}

/// Returns the row for some JSON, and the edits of its entries. `current` is the row that it replaces.
pub(crate) fn from_json(
    json: &str,
    current: Option<&Record>,
    has_entry_store: bool,
) -> Result<(Record, Vec<Edit>), Box<str>> {
    let json: Json = serde_json::from_str(json).map_err(|error| format!("it is not JSON: {error}"))?;
    let Json::Object(fields) = &json else { return Err("it has to be an object, as an export is".into()) };
    if let Some((name, _)) =
        fields.iter().find(|(name, _)| !["version", "state", "reminders", "expires_at"].contains(&&**name))
    {
        return Err(format!(
            "it has `{name}`, but an export has only `version`, `state`, `reminders` and `expires_at`"
        )
        .into());
    }
    let version = json.get("version").and_then(Json::as_u64).and_then(|version| u32::try_from(version).ok());
    let (version, state) =
        (version.ok_or("it needs a `version`, which is a number")?, json.get("state").ok_or("it needs a `state`")?);
    let mut reminders = Reminders::default();
    match json.get("reminders") {
        Some(Json::Object(all)) => {
            all.iter().try_for_each(|(name, at)| time_of(at).map(|at| reminders.set(name, Some(at))))?
        }
        Some(_) => return Err("`reminders` has to be an object".into()),
        None => {}
    }
    let (mut ledger, results) = remains(current);
    let (mut tables, mut edits) = (Tables::default(), vec![Edit::Clear]);
    let mut take = |tag: &str, value: &Json| {
        let marker = put_collection(tag, value, &mut edits)?;
        tables.numbers.push(marker.number);
        Ok(marker.to_bytes())
    };
    let state =
        Record { bytes: record_of(state, (&results, &reminders), &mut take)?, version, remind_at: reminders.next()? };
    tables.numbers.sort_unstable();
    if !has_entry_store {
        tables.edit_inside(std::mem::take(&mut edits));
    }
    let renewed = matches!(ledger.expiry, Some(Expiry::Since(_))).then(|| Expiry::Since(milliseconds(calendar_time())));
    let expiry = json.get("expires_at").map(time_of).transpose()?.map(Expiry::At).or(renewed);
    (ledger.tables, ledger.results, ledger.expiry) = (tables, Results::default(), expiry);
    // A lifetime of 0 has the row loaded soon, by a host that knows the real one.
    Ok((ledger.join(Some(&state), Some(0)), edits))
}

/// Returns the row of an entity after it is deleted, and the edits of its entries. `current` need not be readable.
pub(crate) fn deleted(id: &EntityId, current: Option<&Record>, has_entry_store: bool) -> (Record, Vec<Edit>) {
    let (mut ledger, results) = remains(current);
    ledger.delete(id, results, 0);
    (ledger.join(None, None), Vec::from_iter(has_entry_store.then_some(Edit::Clear)))
}

/// Returns the ledger and the results of a row, as far as they can be read.
fn remains(record: Option<&Record>) -> (Ledger, Results) {
    let (ledger, state) = record.and_then(|record| Ledger::split(record.clone()).ok()).unwrap_or_default();
    let ledger = ledger.unwrap_or_default();
    let results = state.map_or_else(|| ledger.results.clone(), |state| results_in(&state.bytes));
    (ledger, results)
}

fn collection(marker: Marker, entries: &BTreeMap<Bytes, Bytes>) -> Result<Json, Box<str>> {
    let plain = |record: &[u8]| state_of(record, &|_| Ok(None));
    let values = entries.range(entry::key(marker.number, 0)..entry::key(marker.number, u64::MAX)).map(|(_, value)| {
        if marker.log.is_some() {
            return plain(value);
        }
        let (key, value) = entry::split_pair(value).ok_or("an entry is damaged")?;
        Ok(Json::List(vec![plain(key)?, plain(value)?]))
    });
    let values = values.collect::<Result<Vec<_>, Box<str>>>()?;
    if values.len() as u64 != marker.count {
        return Err(
            format!("a collection has {} entries, but the store has {} of them", marker.count, values.len()).into()
        );
    }
    Ok(Json::tagged(if marker.log.is_some() { "$log" } else { "$table" }, Json::List(values)))
}

/// Adds the entries of a collection to `edits`. A log gets new cursors, because its lines may be others.
fn put_collection(tag: &str, value: &Json, edits: &mut Vec<Edit>) -> Result<Marker, Box<str>> {
    let plain = |json| record_of(json, (&Results::default(), &Reminders::default()), &mut |tag, _| Err(malformed(tag)));
    let (values, log): (Result<Vec<_>, Box<str>>, _) = match (tag, value) {
        ("$log", Json::List(lines)) => (lines.iter().map(plain).collect(), Some((random(), 0))),
        ("$table", pairs) => {
            let pairs = pairs.as_pairs().ok_or_else(|| malformed(tag))?.into_iter();
            (pairs.map(|(key, value)| Ok(entry::pair(&plain(key)?, &plain(value)?))).collect(), None)
        }
        _ => return Err(malformed(tag)),
    };
    let (values, number) = (values?, random());
    let count = values.len() as u64;
    edits.extend((0..).zip(values).map(|(slot, value)| Edit::Put { key: entry::key(number, slot), value }));
    Ok(Marker { number, count, log })
}

fn time_of(json: &Json) -> Result<u64, Box<str>> {
    json.as_u64()
        .filter(|at| *at <= i64::MAX as u64)
        .ok_or_else(|| "a time has to be in milliseconds since 1970".into())
}
