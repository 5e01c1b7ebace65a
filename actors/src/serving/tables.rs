//! Stores immutable learned tables as delta chains, for as long as a decision may reference them.
//!
//! A record per day lists the tables that its decisions may reference. When those decisions expire, the tables that no later day
//! lists are deleted. Tables from earlier releases are unlisted and are kept.

use learning::difference::{base_of, difference, whole};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use std::collections::BTreeSet;
use storage::key_value::{Change, all_keys, update};
use storage::{Store, StoreError};

/// The key prefix of the daily records.
const DAY_KEY_PREFIX: &str = "tables-";
/// The day before which all tables are gone.
const PURGED: &str = "tables-purged";
/// Maximum length of a delta chain. An explanation reads all of it.
const CHAIN_LENGTH_MAX: usize = 24;
/// Days purged at once: the rest comes with the next round.
const DAYS_AT_ONCE: i64 = 40;

/// A writer's latest table, the base of its next delta.
#[derive(Debug, Default)]
pub struct Chain {
    latest: Option<Latest>,
}

#[derive(Debug)]
struct Latest {
    /// Its id, then those of its bases.
    names: Vec<Name>,
    bytes: Vec<u8>,
    at: Timestamp,
}

impl Chain {
    /// Stores a table. Call this before any decision uses it, so that a replay can find it.
    pub async fn put(
        &mut self,
        store: &dyn Store,
        id: &Name,
        bytes: &[u8],
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let mut names = with_bases(store, id).await?;
        if names.is_empty() {
            // An older one may be deleted meanwhile.
            let is_fit =
                |latest: &&Latest| latest.names.len() < CHAIN_LENGTH_MAX && now.since_ms(latest.at) < DAY_MS;
            let latest = self.latest.as_ref().filter(is_fit);
            let shorter = latest.map(|latest| (latest, difference(&latest.names[0], &latest.bytes, bytes)));
            let shorter = shorter.filter(|(_, shorter)| shorter.len() < bytes.len() / 2);
            names.push(Name::clone(id));
            names.extend(shorter.iter().flat_map(|(latest, _)| latest.names.iter().cloned()));
            record_used(store, &names, now).await?;
            let stored = shorter.map_or_else(|| bytes.to_vec(), |(_, shorter)| shorter);
            store.put_evidence_table(id, stored.into()).await?;
        } else {
            record_used(store, &names, now).await?;
        }
        self.latest = Some(Latest { names, bytes: bytes.to_vec(), at: now });
        Ok(())
    }
}

/// Retains a table and its bases for another day.
pub async fn keep(store: &dyn Store, id: &Name, now: Timestamp) -> Result<(), StoreError> {
    record_used(store, &with_bases(store, id).await?, now).await
}

/// The ids of a table and its bases; empty if it is missing.
async fn with_bases(store: &dyn Store, id: &Name) -> Result<Vec<Name>, StoreError> {
    let (mut names, mut next) = (Vec::new(), Some(Name::clone(id)));
    while let Some(name) = next.take().filter(|_| names.len() <= CHAIN_LENGTH_MAX) {
        if let Some(stored) = store.evidence_table(&name).await? {
            next = base_of(&stored).map(Name::from);
            names.push(name);
        }
    }
    Ok(names)
}

/// A table by its id, whole.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when a table that it differs from is not there.
pub async fn read(store: &dyn Store, id: &str) -> Result<Option<Vec<u8>>, StoreError> {
    read_after(store, id, None).await
}

/// The same for a reader that has an earlier table, by its id and bytes: only the differences from that one are read.
pub async fn read_after(
    store: &dyn Store,
    id: &str,
    known: Option<(&str, &[u8])>,
) -> Result<Option<Vec<u8>>, StoreError> {
    let Some(mut stored) = store.evidence_table(id).await? else { return Ok(None) };
    let mut differences = Vec::new();
    while let Some(base) = base_of(&stored).map(str::to_owned) {
        differences.push(stored);
        let missing = || StoreError::Corrupt(format!("base table {base} of delta {id} is missing"));
        if differences.len() > CHAIN_LENGTH_MAX {
            return Err(StoreError::Corrupt(format!("the delta chain of table {id} is too long")));
        }
        stored = match known.filter(|(known, _)| *known == base) {
            Some((_, bytes)) => bytes.into(),
            None => store.evidence_table(&base).await?.ok_or_else(missing)?,
        };
    }
    let mut table = stored.to_vec();
    for difference in differences.iter().rev() {
        table = whole(&table, difference).map_err(|error| StoreError::Corrupt(error.to_string()))?;
    }
    Ok(Some(table))
}

/// Records that today's decisions may reference these tables.
async fn record_used(store: &dyn Store, tables: &[Name], now: Timestamp) -> Result<(), StoreError> {
    let mut add = |noted: Option<&str>| {
        let mut all = named(noted);
        all.extend(tables.iter().map(|table| &**table));
        Ok(if all.is_empty() { Change::Keep } else { Change::Set(Vec::from_iter(all).join("\n")) })
    };
    update(store, &day_key(day(now)), None, &mut add).await
}

/// Deletes the tables that no decision after `before` can reference, and returns their number.
pub async fn purge(store: &dyn Store, before: Timestamp, now: Timestamp) -> Result<usize, StoreError> {
    let purged = match store.value(PURGED).await? {
        Some(purged) => purged,
        None => {
            // Reads all keys, once in the life of a store.
            let keys = all_keys(store, "").await?;
            let days = keys.iter().filter_map(|key| key.strip_prefix(DAY_KEY_PREFIX)?.parse::<i64>().ok());
            let first = days.fold(day(now) - 1, i64::min).to_string();
            store.compare_and_set(PURGED, None, &first).await?;
            first
        }
    };
    let unreadable = |error| StoreError::Corrupt(format!("the record {PURGED:?} can't be read: {error}"));
    let first: i64 = purged.parse().map_err(unreadable)?;
    // A decision of the last second of a day may name a table for a moment longer.
    let end = (day(before) - 1).min(first + DAYS_AT_ONCE);
    if first >= end {
        return Ok(0);
    }
    let mut expired = BTreeSet::new();
    for day in first..end {
        let noted = store.value(&day_key(day)).await?;
        expired.extend(named(noted.as_deref()).into_iter().map(str::to_owned));
    }
    for day in end..=day(now) + 1 {
        if expired.is_empty() {
            break;
        }
        let noted = store.value(&day_key(day)).await?;
        for table in named(noted.as_deref()) {
            expired.remove(table);
        }
    }
    for table in &expired {
        store.delete_evidence_table(table).await?;
    }
    for day in first..end {
        if let Some(noted) = store.value(&day_key(day)).await? {
            store.compare_and_delete(&day_key(day), &noted).await?;
        }
    }
    store.compare_and_set(PURGED, Some(&purged), &end.to_string()).await?;
    Ok(expired.len())
}

fn day(at: Timestamp) -> i64 {
    at.ms().div_euclid(DAY_MS)
}

fn day_key(day: i64) -> String {
    format!("{DAY_KEY_PREFIX}{day}")
}

fn named(note: Option<&str>) -> BTreeSet<&str> {
    note.unwrap_or_default().lines().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::memory::Memory;
    use storage::{EvidenceStore, KeyValueStore};

    fn at(day: i64) -> Timestamp {
        Timestamp::from_ms(day * DAY_MS)
    }

    /// A table for each hour, in which little changes.
    fn table(hour: usize) -> Vec<u8> {
        (0..4_000_usize).map(|n| if n % 400 == 7 { hour as u8 } else { (n * n % 251) as u8 }).collect()
    }

    #[tokio::test]
    async fn tables_are_kept_as_differences_while_a_decision_may_name_them() {
        let (store, mut chain) = (Memory::default(), Chain::default());
        for hour in 0..60 {
            let (id, now) = (format!("t{hour}").into(), at(100 + hour as i64 / 24));
            chain.put(&store, &id, &table(hour), now).await.expect("stored");
        }
        let mut bytes = 0;
        for hour in 0..60 {
            let id = format!("t{hour}");
            bytes += store.evidence_table(&id).await.expect("read").expect("stored").len();
            assert_eq!(read(&store, &id).await, Ok(Some(table(hour))), "{id}");
        }
        assert!(bytes < 60 * 4_000 / 10, "{bytes}");
        assert_eq!(purge(&store, at(101), at(102)).await, Ok(0), "day 100 may still be named");
        assert!(purge(&store, at(102), at(103)).await.expect("purged") > 20);
        for hour in 24..60 {
            assert_eq!(read(&store, &format!("t{hour}")).await, Ok(Some(table(hour))), "{hour}");
        }
        keep(&store, &"t59".into(), at(500)).await.expect("noted");
        while store.value("tables-purged").await.expect("read").as_deref() != Some("499") {
            purge(&store, at(500), at(500)).await.expect("purged");
        }
        assert_eq!(read(&store, "t59").await, Ok(Some(table(59))), "it is still in use");
        assert_eq!(read(&store, "t24").await, Ok(None));
    }
}
