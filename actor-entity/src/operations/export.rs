//! Turns a row into JSON and back, or deletes it, without the type of its state. For operators.
//!
//! The JSON is `{"version": 1, "state": .., "reminders": {"name": time}}`, with `"expires_at"` if the entity has set
//! that. Times are milliseconds since 1970. A table is `{"$table": [[key, value], ..]}`, and a log is
//! `{"$log": [line, ..]}`. `collections.rs` describes `"cursors"`.
//! Posts, marks and stored results are not a part of it: they stay as the row has them, so that
//! no call runs twice or gets lost.

use bytes::Bytes;

use crate::{
    Edit, EntityId, Record,
    collections::entry::Marker,
    ledger::{Expiry, Ledger, Tables, open_ledger::Rules, reminders::Reminders, results::Results},
    operations::collections::{Exported, Imported},
    record::{
        json::{Json, record_of, reminders_of, state_of},
        results_in,
    },
};

/// Returns the JSON of a row. `entries` are those that the store has for it.
pub(crate) fn to_json(record: &Record, entries: &[(Bytes, Bytes)]) -> Result<String, Box<str>> {
    let (ledger, state) = Ledger::split(record.clone())?;
    let (Ledger { tables, expiry, .. }, state) = (ledger.unwrap_or_default(), state.ok_or("the entity has no state")?);
    let entries = tables.inside.unwrap_or_else(|| entries.iter().cloned().collect());
    let collections = Exported::new(&entries);
    let show = |bytes: &[u8]| {
        let marker = Marker::parse(bytes).filter(|marker| tables.numbers.contains(&marker.number));
        marker.map(|marker| collections.show(marker)).transpose()
    };
    let time = |at: u64| Json::Scalar(at.into());
    let reminders = reminders_of(&state.bytes)?.iter().map(|(name, at)| (name.into(), time(at))).collect();
    let mut fields = vec![
        ("version".into(), Json::Scalar(state.version.into())),
        ("state".into(), state_of(&state.bytes, &show)?),
        ("reminders".into(), Json::Object(reminders)),
    ];
    fields.extend(collections.cursors(&fields[1].1).map(|cursors| ("cursors".into(), cursors)));
    if let Some(Expiry::At(at)) = expiry {
        fields.push(("expires_at".into(), time(at)));
    }
    let mut out = String::new();
    Json::Object(fields).print(0, &mut out).map(|()| out)
}

/// Returns the row for some JSON, and the edits of its entries. `current` is the row that it replaces.
pub(crate) fn from_json(json: &str, current: Option<&Record>, rules: Rules) -> Result<(Record, Vec<Edit>), Box<str>> {
    let json: Json = serde_json::from_str(json).map_err(|error| format!("it is not JSON: {error}"))?;
    let Json::Object(fields) = &json else { return Err("it has to be an object, as an export is".into()) };
    if let Some((name, _)) =
        fields.iter().find(|(name, _)| !["version", "state", "reminders", "cursors", "expires_at"].contains(&&**name))
    {
        return Err(format!(
            "it has `{name}`, but an export has only `version`, `state`, `reminders`, `cursors` and `expires_at`"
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
    let mut collections = Imported::new(state, json.get("cursors"))?;
    let mut take = |tag: &str, value: &Json| {
        let marker = collections.take(tag, value, &mut edits)?;
        tables.numbers.push(marker.number);
        Ok(marker.to_bytes())
    };
    let state =
        Record { bytes: record_of(state, (&results, &reminders), &mut take)?, version, remind_at: reminders.next()? };
    tables.numbers.sort_unstable();
    if !rules.has_entry_store {
        tables.edit_inside(std::mem::take(&mut edits));
    }
    let renewed = rules.lifetime.map(|_| Expiry::Since(rules.now()));
    let expiry = json.get("expires_at").map(time_of).transpose()?.map(Expiry::At).or(renewed);
    (ledger.tables, ledger.results, ledger.expiry) = (tables, Results::default(), expiry);
    Ok((ledger.join(Some(&state), rules.lifetime), edits))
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

fn time_of(json: &Json) -> Result<u64, Box<str>> {
    json.as_u64()
        .filter(|at| *at <= i64::MAX as u64)
        .ok_or_else(|| "a time has to be in milliseconds since 1970".into())
}
