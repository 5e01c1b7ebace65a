//! Stores immutable learned tables as delta chains, for as long as a decision may reference them.
//!
//! A record per day lists the tables that its decisions may reference. When those decisions expire, the tables that no later day
//! lists are deleted. Tables from earlier releases are unlisted and are kept.

use learning::delta::{apply_delta, base_of, encode_delta};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use std::collections::BTreeSet;
use storage::key_value::{Change, all_keys, update};
use storage::{Store, StoreError};

/// The key prefix of the daily records.
const DAY_KEY_PREFIX: &str = "tables-";
/// The key of the record that holds the first day not yet purged.
const PURGED_UNTIL_KEY: &str = "tables-purged";
/// Maximum length of a delta chain. An explanation reads all of it.
const CHAIN_LENGTH_MAX: usize = 24;
/// Maximum days purged per call.
const PURGE_DAYS_MAX: i64 = 40;

/// A writer's latest table, the base of its next delta.
#[derive(Debug, Default)]
pub struct DeltaChain {
    latest: Option<LatestTable>,
}

#[derive(Debug)]
struct LatestTable {
    /// The table's id, followed by the ids of its bases.
    ids: Vec<Name>,
    bytes: Vec<u8>,
    stored_at: Timestamp,
}

impl DeltaChain {
    /// Stores a table. Call this before any decision uses it, so that a replay can find it.
    pub async fn put(
        &mut self,
        store: &dyn Store,
        id: &Name,
        bytes: &[u8],
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let mut ids = chain_ids(store, id).await?;
        if ids.is_empty() {
            // A base older than a day may be purged concurrently.
            let is_usable_base = |latest: &&LatestTable| {
                latest.ids.len() < CHAIN_LENGTH_MAX && now.since_ms(latest.stored_at) < DAY_MS
            };
            let latest = self.latest.as_ref().filter(is_usable_base);
            let delta = latest.map(|latest| (latest, encode_delta(&latest.ids[0], &latest.bytes, bytes)));
            let delta = delta.filter(|(_, delta)| delta.len() < bytes.len() / 2);
            ids.push(Name::clone(id));
            ids.extend(delta.iter().flat_map(|(latest, _)| latest.ids.iter().cloned()));
            record_used(store, &ids, now).await?;
            let stored = delta.map_or_else(|| bytes.to_vec(), |(_, delta)| delta);
            store.put_learned_table(id, stored.into()).await?;
        } else {
            record_used(store, &ids, now).await?;
        }
        self.latest = Some(LatestTable { ids, bytes: bytes.to_vec(), stored_at: now });
        Ok(())
    }
}

/// Retains a table and its bases for another day.
pub async fn retain(store: &dyn Store, id: &Name, now: Timestamp) -> Result<(), StoreError> {
    record_used(store, &chain_ids(store, id).await?, now).await
}

/// The ids of a table and its bases; empty if it is missing.
async fn chain_ids(store: &dyn Store, id: &Name) -> Result<Vec<Name>, StoreError> {
    let mut ids = Vec::new();
    let mut next = Some(Name::clone(id));
    while let Some(table_id) = next.take().filter(|_| ids.len() <= CHAIN_LENGTH_MAX) {
        if let Some(stored) = store.learned_table(&table_id).await? {
            next = base_of(&stored).map(Name::from);
            ids.push(table_id);
        }
    }
    Ok(ids)
}

/// Reads a table, applying its chain of deltas.
///
/// # Errors
/// Store errors, including [`StoreError::Corrupt`] if a base table is missing.
pub async fn read(store: &dyn Store, id: &str) -> Result<Option<Vec<u8>>, StoreError> {
    read_with_base(store, id, None).await
}

/// Like [`read`], but reads only the deltas since `cached`, the id and bytes of an earlier table.
pub async fn read_with_base(
    store: &dyn Store,
    id: &str,
    cached: Option<(&str, &[u8])>,
) -> Result<Option<Vec<u8>>, StoreError> {
    let Some(mut stored) = store.learned_table(id).await? else { return Ok(None) };
    let mut deltas = Vec::new();
    while let Some(base) = base_of(&stored).map(str::to_owned) {
        deltas.push(stored);
        let missing = || StoreError::Corrupt(format!("base table {base} of delta {id} is missing"));
        if deltas.len() > CHAIN_LENGTH_MAX {
            return Err(StoreError::Corrupt(format!("the delta chain of table {id} is too long")));
        }
        stored = match cached.filter(|(cached_id, _)| *cached_id == base) {
            Some((_, bytes)) => bytes.into(),
            None => store.learned_table(&base).await?.ok_or_else(missing)?,
        };
    }
    let mut table = stored.to_vec();
    for delta in deltas.iter().rev() {
        table = apply_delta(&table, delta).map_err(|error| StoreError::Corrupt(error.to_string()))?;
    }
    Ok(Some(table))
}

/// Records that today's decisions may reference these tables. Unlike [`retain`], it reads none, and so omits their bases.
pub async fn record_used(store: &dyn Store, tables: &[Name], now: Timestamp) -> Result<(), StoreError> {
    let mut add = |record: Option<&str>| {
        let mut ids = parse_table_ids(record);
        ids.extend(tables.iter().map(|table| &**table));
        Ok(if ids.is_empty() { Change::Keep } else { Change::Set(Vec::from_iter(ids).join("\n")) })
    };
    update(store, &day_key(day(now)), None, &mut add).await
}

/// Deletes the tables that no decision after `before` can reference, and returns their number.
pub async fn purge(store: &dyn Store, before: Timestamp, now: Timestamp) -> Result<usize, StoreError> {
    let purged_until = match store.value(PURGED_UNTIL_KEY).await? {
        Some(purged_until) => purged_until,
        None => {
            // Reads all keys, once in the life of a store.
            let keys = all_keys(store, "").await?;
            let days = keys.iter().filter_map(|key| key.strip_prefix(DAY_KEY_PREFIX)?.parse::<i64>().ok());
            let first = days.fold(day(now) - 1, i64::min).to_string();
            store.compare_and_set(PURGED_UNTIL_KEY, None, &first).await?;
            first
        }
    };
    let unreadable =
        |error| StoreError::Corrupt(format!("the record {PURGED_UNTIL_KEY:?} can't be read: {error}"));
    let first: i64 = purged_until.parse().map_err(unreadable)?;
    // Keep an extra day: a decision around midnight may still reference the previous day's table.
    let end = (day(before) - 1).min(first + PURGE_DAYS_MAX);
    if first >= end {
        return Ok(0);
    }
    let mut expired = BTreeSet::new();
    for day in first..end {
        let record = store.value(&day_key(day)).await?;
        expired.extend(parse_table_ids(record.as_deref()).into_iter().map(str::to_owned));
    }
    for day in end..=day(now) + 1 {
        if expired.is_empty() {
            break;
        }
        let record = store.value(&day_key(day)).await?;
        for table in parse_table_ids(record.as_deref()) {
            expired.remove(table);
        }
    }
    for table in &expired {
        store.delete_learned_table(table).await?;
    }
    for day in first..end {
        if let Some(record) = store.value(&day_key(day)).await? {
            store.compare_and_delete(&day_key(day), &record).await?;
        }
    }
    store.compare_and_set(PURGED_UNTIL_KEY, Some(&purged_until), &end.to_string()).await?;
    Ok(expired.len())
}

fn day(at: Timestamp) -> i64 {
    at.ms().div_euclid(DAY_MS)
}

fn day_key(day: i64) -> String {
    format!("{DAY_KEY_PREFIX}{day}")
}

fn parse_table_ids(record: Option<&str>) -> BTreeSet<&str> {
    record.unwrap_or_default().lines().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::memory::Memory;
    use storage::{KeyValueStore, LearnedTableStore};

    fn at(day: i64) -> Timestamp {
        Timestamp::from_ms(day * DAY_MS)
    }

    /// An hourly table that differs only slightly from the previous one.
    fn table(hour: usize) -> Vec<u8> {
        (0..4_000_usize).map(|n| if n % 400 == 7 { hour as u8 } else { (n * n % 251) as u8 }).collect()
    }

    #[tokio::test]
    async fn tables_are_stored_as_deltas_while_decisions_may_reference_them() {
        let store = Memory::default();
        let mut chain = DeltaChain::default();
        for hour in 0..60 {
            let id = format!("t{hour}").into();
            let now = at(100 + hour as i64 / 24);
            chain.put(&store, &id, &table(hour), now).await.expect("stored");
        }
        let mut bytes = 0;
        for hour in 0..60 {
            let id = format!("t{hour}");
            bytes += store.learned_table(&id).await.expect("read").expect("stored").len();
            assert_eq!(read(&store, &id).await, Ok(Some(table(hour))), "{id}");
        }
        assert!(bytes < 60 * 4_000 / 10, "{bytes}");
        assert_eq!(purge(&store, at(101), at(102)).await, Ok(0), "day 100 may still be referenced");
        assert!(purge(&store, at(102), at(103)).await.expect("purged") > 20);
        for hour in 24..60 {
            assert_eq!(read(&store, &format!("t{hour}")).await, Ok(Some(table(hour))), "{hour}");
        }
        retain(&store, &"t59".into(), at(500)).await.expect("retained");
        while store.value("tables-purged").await.expect("read").as_deref() != Some("499") {
            purge(&store, at(500), at(500)).await.expect("purged");
        }
        assert_eq!(read(&store, "t59").await, Ok(Some(table(59))), "it is still in use");
        assert_eq!(read(&store, "t24").await, Ok(None));
    }
}
