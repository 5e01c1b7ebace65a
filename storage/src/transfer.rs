//! Copies one store into another, for example from a pilot to a cluster or back.
//!
//! The caller must keep both stores offline. Data is written under fence 0, so that the target's first owner can take it over.
//! Every step is idempotent: identical data in the target is skipped, and different data is an error.

use crate::key_value::{Change, VERSION_KEY, all_keys, update};
use crate::{
    CustomerKey, Fence, Page, QuotaLease, RowRange, Save, Store, StoreError, StoredCustomer,
    StoredDictionary, TimerRow, Ttl,
};
use futures_util::future::try_join_all;
use std::sync::Arc;

/// A page of customers is a few megabytes.
const CUSTOMERS_PER_PAGE: usize = 256;
const FACT_TURNS_PER_PAGE: usize = 500;
/// Partitions of plain rows that are copied concurrently.
const CONCURRENT_PARTITIONS: usize = 64;
/// The page size for the rows of a customer or partition.
const ROWS_PER_PAGE: usize = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyStats {
    /// Customers, including aliases.
    pub customers: u64,
    pub contacts: u64,
    pub decisions: u64,
    /// Ledger entries.
    pub plans: u64,
    /// Turns with facts.
    pub facts: u64,
    pub snapshot_bytes: u64,
    pub playbooks: u64,
    /// Legacy per-shard outcome counts, plus learned tables.
    pub evidence: u64,
    pub totals: u64,
    /// Customers with a timer.
    pub due: u64,
}

/// Interprets customers for the copier, to which they are opaque.
pub trait CustomerDecoder {
    /// The hash that locates a customer.
    fn hash_of(&self, id: &str) -> u64;

    /// Returns the customer's rows for the target's timer index.
    fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Vec<TimerRow>, StoreError>;
}

/// Copies `from` into `to`, calling `on_progress` after each batch. Skips records that have expired by `now_ms`, and the
/// [`VERSION_KEY`] record, which the caller sets.
///
/// Timers are rebuilt from the snapshots by `decoder`, because the two stores may be sharded differently.
///
/// Errors: those of either store; [`Conflict`](StoreError::Conflict) if `to` holds different data under the same key.
pub async fn copy(
    from: &dyn Store,
    to: &dyn Store,
    decoder: &dyn CustomerDecoder,
    now_ms: i64,
    mut on_progress: impl FnMut(&CopyStats),
) -> Result<CopyStats, StoreError> {
    let mut stats = CopyStats::default();
    copy_playbooks(from, to, &mut stats).await?;
    copy_dictionary(from, to).await?;
    copy_records(from, to, now_ms).await?;
    copy_plain_rows(from, to, now_ms).await?;
    copy_learned_tables(from, to, &mut stats).await?;
    copy_quotas(from, to, &mut stats).await?;
    let mut after = None;
    loop {
        let page = from.scan_all(after, CUSTOMERS_PER_PAGE).await?;
        for (id, stored) in page.customers {
            // Write the timer first, as a turn does: an extra row is harmless, but a missing one never fires.
            for row in decoder.due(&id, &stored.snapshot)? {
                to.put_timers(Fence(0), vec![row]).await?;
                stats.due += 1;
            }
            let customer = CustomerKey { hash: decoder.hash_of(&id), id };
            copy_customer(from, to, customer, stored, &mut stats).await?;
        }
        on_progress(&stats);
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    copy_facts(from, to, &mut stats).await?;
    on_progress(&stats);
    Ok(stats)
}

/// Must run after the customers are copied, since an erasure finds facts through the customer. Readers can resume from their old offsets.
async fn copy_facts(from: &dyn Store, to: &dyn Store, stats: &mut CopyStats) -> Result<(), StoreError> {
    let mut after = None;
    let mut last_us = i64::MIN;
    loop {
        let mut page = from.facts(after, FACT_TURNS_PER_PAGE).await?;
        if page.turns.is_empty() {
            return Ok(());
        }
        stats.facts += page.turns.len() as u64;
        after = Some(page.next);
        // Two logs may have used the same microsecond, but the embedded store needs unique offsets.
        for turn in &mut page.turns {
            last_us = turn.offset.at_us.max(last_us + 1);
            turn.offset.at_us = last_us;
        }
        to.restore_facts(page.turns).await?;
    }
}

async fn copy_customer(
    from: &dyn Store,
    to: &dyn Store,
    customer: CustomerKey,
    stored: StoredCustomer,
    stats: &mut CopyStats,
) -> Result<(), StoreError> {
    let contacts =
        all_rows(|page| from.contacts(&customer, page), |row| (row.at_ms, row.contact_id.clone())).await?;
    let decisions =
        all_rows(|page| from.stored_decisions(&customer, page), |row| (row.at_ms, row.decision_id.clone()))
            .await?;
    let plans = all_rows(|page| from.plans(&customer, page), |row| (row.at_ms, row.entry_id.clone())).await?;
    stats.customers += 1;
    stats.contacts += contacts.len() as u64;
    stats.decisions += decisions.len() as u64;
    stats.plans += plans.len() as u64;
    stats.snapshot_bytes += stored.snapshot.len() as u64;
    let StoredCustomer { revision, snapshot, .. } = stored;
    let fence = Fence(0);
    let before = None;
    let facts = None;
    to.restore(Save { customer, fence, revision, snapshot, before, contacts, decisions, plans, facts }).await
}

/// Reads every page. `position` gives a row's time and id.
async fn all_rows<R, F: Future<Output = Result<Vec<R>, StoreError>>>(
    read: impl Fn(Page) -> F,
    position: fn(&R) -> (i64, String),
) -> Result<Vec<R>, StoreError> {
    let mut all = Vec::new();
    loop {
        let after = all.last().map(position);
        let rows = read(Page { from_ms: i64::MIN, to_ms: i64::MAX, after, rows_max: ROWS_PER_PAGE }).await?;
        if rows.is_empty() {
            return Ok(all);
        }
        all.extend(rows);
    }
}

async fn copy_playbooks(from: &dyn Store, to: &dyn Store, stats: &mut CopyStats) -> Result<(), StoreError> {
    for (id, _) in from.playbooks().await? {
        let missing = || StoreError::Corrupt(format!("playbook {id} is listed but missing"));
        let row = from.playbook(&id).await?.ok_or_else(missing)?;
        to.put_playbook(row).await?;
        stats.playbooks += 1;
    }
    let source = from.activations().await?;
    let target = to.activations().await?;
    if source.get(..target.len()) != Some(&target[..]) {
        return Err(StoreError::Conflict { stored: target.len() as u64, expected: 0 });
    }
    for (expected_count, activation) in (0..).zip(source).skip(target.len()) {
        to.activate(activation, expected_count).await?;
    }
    Ok(())
}

/// A store accepts only consecutive versions, so the latest body is written under each missing version.
async fn copy_dictionary(from: &dyn Store, to: &dyn Store) -> Result<(), StoreError> {
    let Some(source) = from.dictionary().await? else { return Ok(()) };
    let target = to.dictionary().await?;
    let stored = target.as_ref().map_or(0, |target| target.version);
    if stored > source.version || target.is_some_and(|target| target.body != source.body) {
        return Err(StoreError::Conflict { stored, expected: source.version });
    }
    for version in stored + 1..=source.version {
        to.put_dictionary(StoredDictionary { version, body: Arc::clone(&source.body) }).await?;
    }
    Ok(())
}

/// Runs before any customer is copied, so that sending pauses already apply in the target.
async fn copy_records(from: &dyn Store, to: &dyn Store, now_ms: i64) -> Result<(), StoreError> {
    for key in &all_keys(from, "").await? {
        if key == VERSION_KEY {
            continue;
        }
        let Some(record) = from.record(key).await?.filter(|record| !record.is_expired(now_ms)) else {
            continue;
        };
        let ttl = record.expires_at_ms.map(|at_ms| Ttl { now_ms, duration_ms: at_ms.saturating_sub(now_ms) });
        let mut copy = |stored: Option<&str>| match stored {
            None => Ok(Change::Set(record.value.clone())),
            Some(stored) if stored == record.value => Ok(Change::Keep),
            Some(_) => Err(StoreError::Conflict { stored: 1, expected: 0 }),
        };
        update(to, key, ttl, &mut copy).await?;
    }
    Ok(())
}

async fn copy_plain_rows(from: &dyn Store, to: &dyn Store, now_ms: i64) -> Result<(), StoreError> {
    let mut after = None;
    loop {
        let mut partitions = from.scan_partitions(after.as_deref(), CONCURRENT_PARTITIONS).await?;
        let copies: Vec<_> =
            partitions.iter().map(|partition| copy_partition(from, to, partition, now_ms)).collect();
        try_join_all(copies).await?;
        after = partitions.pop();
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn copy_partition(
    from: &dyn Store,
    to: &dyn Store,
    partition: &str,
    now_ms: i64,
) -> Result<(), StoreError> {
    let mut start = String::new();
    loop {
        let rows = from
            .rows(RowRange { from: &start, limit: ROWS_PER_PAGE, ..RowRange::all(partition) }, now_ms)
            .await?;
        let next = rows.get(ROWS_PER_PAGE - 1).map(|last| format!("{}\0", last.key));
        to.write_rows(rows, now_ms).await?;
        let Some(next) = next else { return Ok(()) };
        start = next;
    }
}

async fn copy_learned_tables(
    from: &dyn Store,
    to: &dyn Store,
    stats: &mut CopyStats,
) -> Result<(), StoreError> {
    // Legacy counts exist only until a node of this release first starts on the store.
    for part in 0..crate::learned_table_store::LEGACY_PARTS {
        for (index, value) in from.legacy_shard_counts(part).await?.into_iter().enumerate() {
            let partition = crate::learned_table_store::legacy_counts_partition(part);
            let row =
                crate::Row { partition, key: index.to_string(), version: 1, value, expires_at_ms: None };
            to.write_rows(vec![row], 0).await?;
            stats.evidence += 1;
        }
    }
    for id in from.learned_table_ids().await? {
        // An unreferenced table may have been deleted meanwhile.
        let Some(body) = from.learned_table(&id).await? else { continue };
        to.put_learned_table(&id, body).await?;
        stats.evidence += 1;
    }
    Ok(())
}

/// Leased units count as used, since their use is unknown. A higher count in the target is a conflict.
async fn copy_quotas(from: &dyn Store, to: &dyn Store, stats: &mut CopyStats) -> Result<(), StoreError> {
    for (name, granted) in from.totals().await? {
        let already_granted = to.granted_quota(&name).await?;
        if already_granted > granted {
            return Err(StoreError::Conflict { stored: already_granted, expected: granted });
        }
        to.lease_quota(QuotaLease { name: name.clone(), units: granted - already_granted, limit: granted })
            .await?;
        let granted_after = to.granted_quota(&name).await?;
        if granted_after != granted {
            return Err(StoreError::Conflict { stored: granted_after, expected: granted });
        }
        stats.totals += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RecordWrite;
    use crate::{Embedded, EmbeddedOptions, Memory};

    /// Reads a snapshot's first byte as the hour of the customer's timer.
    struct TestDecoder;

    impl CustomerDecoder for TestDecoder {
        fn hash_of(&self, id: &str) -> u64 {
            xxhash_rust::xxh3::xxh3_64(id.as_bytes())
        }

        fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Vec<TimerRow>, StoreError> {
            let row = |hour: &u8| TimerRow {
                shard: 3,
                at_ms: i64::from(*hour) * 3_600_000,
                customer: Arc::clone(id),
                key: "wake".to_owned(),
            };
            Ok(snapshot.first().filter(|hour| **hour > 0).map(row).into_iter().collect())
        }
    }

    fn lease(name: &str, units: u64) -> QuotaLease {
        QuotaLease { name: name.into(), units, limit: 100 }
    }

    fn list_row() -> crate::Row {
        crate::Row {
            partition: "p".into(),
            key: "dnd".into(),
            version: 5,
            value: "listed".into(),
            expires_at_ms: None,
        }
    }

    async fn fill(store: &dyn Store) {
        for (id, hour) in [("ann", 7), ("bob", 0), ("cyd", 5)] {
            let customer = CustomerKey { hash: TestDecoder.hash_of(id), id: id.into() };
            let save = Save {
                customer,
                fence: Fence(4),
                revision: 1,
                snapshot: [hour, 1, 2].as_slice().into(),
                before: None,
                contacts: Vec::new(),
                decisions: Vec::new(),
                plans: Vec::new(),
                facts: None,
            };
            store.save(save).await.unwrap();
        }
        assert_eq!(store.lease_quota(lease("phones", 40)).await, Ok(40));
        for (key, duration_ms) in [("holds", None), ("/a/live", Some(200)), ("/a/expired", Some(100))] {
            let ttl = duration_ms.map(|duration_ms| Ttl { now_ms: 0, duration_ms });
            assert_eq!(
                store.write_record(RecordWrite { key, expected: None, value: Some("v"), ttl }).await,
                Ok(true)
            );
        }
        store.write_rows(vec![list_row()], 0).await.unwrap();
        store.release_quota("phones", 3).await.unwrap();
        assert_eq!(store.lease_quota(lease("quota 2026-11", 9)).await, Ok(9));
    }

    /// Quotas and timers are preserved, however often the copy is repeated.
    async fn assert_copies(from: &dyn Store, to: &dyn Store) {
        fill(from).await;
        for _ in 0..2 {
            let stats = copy(from, to, &TestDecoder, 100, |_| {}).await.unwrap();
            assert_eq!((stats.customers, stats.totals, stats.due), (3, 2, 2));
            assert_eq!(to.totals().await.unwrap(), from.totals().await.unwrap());
            assert_eq!(all_keys(to, "").await.unwrap(), ["/a/live", "holds"]);
            for key in ["/a/live", "holds"] {
                assert_eq!(to.record(key).await, from.record(key).await);
            }
            assert_eq!(to.rows(RowRange::all("p"), 0).await, Ok(vec![list_row()]));
            let due = to.due(3, i64::MAX, 10).await.unwrap();
            let due: Vec<_> = due.iter().map(|row| (row.at_ms / 3_600_000, &*row.customer)).collect();
            assert_eq!(due, [(5, "cyd"), (7, "ann")]);
        }
        assert_eq!(
            to.lease_quota(lease("phones", 100)).await,
            Ok(63),
            "only the remaining units should be granted"
        );
        let conflict = copy(from, to, &TestDecoder, 100, |_| {}).await;
        assert_eq!(
            conflict,
            Err(StoreError::Conflict { stored: 100, expected: 37 }),
            "the target has changed since the copy"
        );
    }

    #[tokio::test]
    async fn totals_and_timers_are_copied() {
        let first = tempfile::tempdir().unwrap();
        let second = tempfile::tempdir().unwrap();
        let open = |dir: &tempfile::TempDir| Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
        assert_copies(&open(&first), &open(&second)).await;
        assert_copies(&Memory::new(), &Memory::new()).await;
        let third = tempfile::tempdir().unwrap();
        assert_copies(&Memory::new(), &open(&third)).await;
    }
}
