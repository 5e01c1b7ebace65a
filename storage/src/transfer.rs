//! Copies one store into another, for example from a pilot to a cluster or back.
//!
//! The caller must keep both stores offline. Data is written under fence 0, so that the target's first owner can take it over.
//! Every step is idempotent: identical data in the target is skipped, and different data is an error.

use crate::key_value::{Change, all_keys, update};
use crate::{
    CustomerKey, DueRow, Fence, Page, RowRange, Save, Store, StoreError, StoredCustomer, StoredDictionary,
    TotalLease, Ttl,
};
use futures_util::future::try_join_all;
use std::sync::Arc;

/// Customers read at once: a few megabytes.
const CUSTOMERS_AT_ONCE: usize = 256;
/// Turns whose facts are read at once.
const FACTS_AT_ONCE: usize = 500;
/// Partitions of plain rows copied at once.
const PARTITIONS_AT_ONCE: usize = 64;
/// Rows of a customer or a partition read at once.
const ROWS_AT_ONCE: usize = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copied {
    /// Customers, aliases among them.
    pub customers: u64,
    pub contacts: u64,
    pub decisions: u64,
    /// Ledger entries of all of them.
    pub plans: u64,
    /// Turns with facts.
    pub facts: u64,
    pub snapshot_bytes: u64,
    pub playbooks: u64,
    /// Shards with evidence, and tables of it.
    pub evidence: u64,
    /// Totals, with what was granted of them.
    pub totals: u64,
    /// Customers with a timer.
    pub due: u64,
}

/// Interprets customers for the copier, to which they are opaque.
pub trait Customers {
    /// The hash that locates a customer.
    fn hash_of(&self, id: &str) -> u64;

    /// The customer's row in the due index of the store copied to; `None`: it waits for nothing.
    fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Option<DueRow>, StoreError>;
}

/// Copies `from` into `to`, calling `told` after each batch. Skips records that have expired by `now_ms`.
///
/// Timers are rebuilt from the snapshots by `customers`, because the two stores may be sharded differently.
///
/// Errors: those of either store; [`Conflict`](StoreError::Conflict) if `to` holds different data under the same key.
pub async fn copy(
    from: &dyn Store,
    to: &dyn Store,
    customers: &dyn Customers,
    now_ms: i64,
    mut on_progress: impl FnMut(&Copied),
) -> Result<Copied, StoreError> {
    let mut copied = Copied::default();
    copy_playbooks(from, to, &mut copied).await?;
    copy_dictionary(from, to).await?;
    copy_records(from, to, now_ms).await?;
    copy_plain_rows(from, to, now_ms).await?;
    copy_evidence(from, to, &mut copied).await?;
    copy_totals(from, to, &mut copied).await?;
    let mut after = None;
    loop {
        let page = from.scan_all(after, CUSTOMERS_AT_ONCE).await?;
        for (id, stored) in page.customers {
            // Write the timer first, as a turn does: an extra row is harmless, but a missing one never fires.
            if let Some(row) = customers.due(&id, &stored.snapshot)? {
                to.put_due(Fence(0), vec![row]).await?;
                copied.due += 1;
            }
            let customer = CustomerKey { hash: customers.hash_of(&id), id };
            copy_customer(from, to, customer, stored, &mut copied).await?;
        }
        on_progress(&copied);
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    copy_facts(from, to, &mut copied).await?;
    on_progress(&copied);
    Ok(copied)
}

/// After the customers, whose erasure finds their facts by them. Readers go on from the places that they had.
async fn copy_facts(from: &dyn Store, to: &dyn Store, copied: &mut Copied) -> Result<(), StoreError> {
    let (mut after, mut last_us) = (None, i64::MIN);
    loop {
        let mut page = from.facts(after, FACTS_AT_ONCE).await?;
        if page.turns.is_empty() {
            return Ok(());
        }
        copied.facts += page.turns.len() as u64;
        after = Some(page.next);
        // Two logs may have used the same microsecond, which the embedded store holds once.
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
    copied: &mut Copied,
) -> Result<(), StoreError> {
    let contacts =
        all_rows(|page| from.contacts(&customer, page), |row| (row.at_ms, row.contact_id.clone())).await?;
    let decisions =
        all_rows(|page| from.stored_decisions(&customer, page), |row| (row.at_ms, row.decision_id.clone()))
            .await?;
    let plans = all_rows(|page| from.plans(&customer, page), |row| (row.at_ms, row.entry_id.clone())).await?;
    copied.customers += 1;
    copied.contacts += contacts.len() as u64;
    copied.decisions += decisions.len() as u64;
    copied.plans += plans.len() as u64;
    copied.snapshot_bytes += stored.snapshot.len() as u64;
    let StoredCustomer { revision, snapshot, .. } = stored;
    let (fence, before, facts) = (Fence(0), None, None);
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
        let rows = read(Page { from_ms: i64::MIN, to_ms: i64::MAX, after, rows_max: ROWS_AT_ONCE }).await?;
        if rows.is_empty() {
            return Ok(all);
        }
        all.extend(rows);
    }
}

async fn copy_playbooks(from: &dyn Store, to: &dyn Store, copied: &mut Copied) -> Result<(), StoreError> {
    for (id, _) in from.playbooks().await? {
        let missing = || StoreError::Corrupt(format!("playbook {id} is listed but missing"));
        let row = from.playbook(&id).await?.ok_or_else(missing)?;
        to.put_playbook(row).await?;
        copied.playbooks += 1;
    }
    let (theirs, ours) = (from.activations().await?, to.activations().await?);
    if theirs.get(..ours.len()) != Some(&ours[..]) {
        return Err(StoreError::Conflict { stored: ours.len() as u64, expected: 0 });
    }
    for (expected_count, activation) in (0..).zip(theirs).skip(ours.len()) {
        to.activate(activation, expected_count).await?;
    }
    Ok(())
}

/// The dictionary only grows by one version at a time: the last one is written under each number up to its own.
async fn copy_dictionary(from: &dyn Store, to: &dyn Store) -> Result<(), StoreError> {
    let Some(theirs) = from.dictionary().await? else { return Ok(()) };
    let ours = to.dictionary().await?;
    let stored = ours.as_ref().map_or(0, |ours| ours.version);
    if stored > theirs.version || ours.is_some_and(|ours| ours.body != theirs.body) {
        return Err(StoreError::Conflict { stored, expected: theirs.version });
    }
    for version in stored + 1..=theirs.version {
        to.put_dictionary(StoredDictionary { version, body: Arc::clone(&theirs.body) }).await?;
    }
    Ok(())
}

/// Before the first customer: sending that is paused here is paused there.
async fn copy_records(from: &dyn Store, to: &dyn Store, now_ms: i64) -> Result<(), StoreError> {
    for key in &all_keys(from, "").await? {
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
        let mut partitions = from.scan_partitions(after.as_deref(), PARTITIONS_AT_ONCE).await?;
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
            .rows(RowRange { from: &start, limit: ROWS_AT_ONCE, ..RowRange::all(partition) }, now_ms)
            .await?;
        let next = rows.get(ROWS_AT_ONCE - 1).map(|last| format!("{}\0", last.key));
        to.write_rows(rows, now_ms).await?;
        let Some(next) = next else { return Ok(()) };
        start = next;
    }
}

async fn copy_evidence(from: &dyn Store, to: &dyn Store, copied: &mut Copied) -> Result<(), StoreError> {
    // Only a store that no node of this release has started on has these.
    for part in 0..crate::evidence_store::LEGACY_PARTS {
        for (index, value) in from.shard_evidence(part).await?.into_iter().enumerate() {
            let partition = crate::evidence_store::legacy_counts_partition(part);
            let row =
                crate::Row { partition, key: index.to_string(), version: 1, value, expires_at_ms: None };
            to.write_rows(vec![row], 0).await?;
            copied.evidence += 1;
        }
    }
    for id in from.evidence_tables().await? {
        // One that no decision names any more may be deleted meanwhile.
        let Some(body) = from.evidence_table(&id).await? else { continue };
        to.put_evidence_table(&id, body).await?;
        copied.evidence += 1;
    }
    Ok(())
}

/// Leased units count as used, since their use is unknown. A higher count in the target is a conflict.
async fn copy_totals(from: &dyn Store, to: &dyn Store, copied: &mut Copied) -> Result<(), StoreError> {
    for (name, granted) in from.totals().await? {
        let there = to.granted_total(&name).await?;
        if there > granted {
            return Err(StoreError::Conflict { stored: there, expected: granted });
        }
        to.lease_total(TotalLease { name: name.clone(), units: granted - there, limit: granted }).await?;
        let now = to.granted_total(&name).await?;
        if now != granted {
            return Err(StoreError::Conflict { stored: now, expected: granted });
        }
        copied.totals += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RecordWrite;
    use crate::{Embedded, EmbeddedOptions, Memory};

    /// Customers whose first byte is the hour at which they are due.
    struct Hours;

    impl Customers for Hours {
        fn hash_of(&self, id: &str) -> u64 {
            xxhash_rust::xxh3::xxh3_64(id.as_bytes())
        }

        fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Option<DueRow>, StoreError> {
            let row = |hour: &u8| DueRow {
                shard: 3,
                at_ms: i64::from(*hour) * 3_600_000,
                customer: Arc::clone(id),
                key: "wake".to_owned(),
            };
            Ok(snapshot.first().filter(|hour| **hour > 0).map(row))
        }
    }

    fn lease(name: &str, units: u64) -> TotalLease {
        TotalLease { name: name.into(), units, limit: 100 }
    }

    fn listed() -> crate::Row {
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
            let customer = CustomerKey { hash: Hours.hash_of(id), id: id.into() };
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
        assert_eq!(store.lease_total(lease("phones", 40)).await, Ok(40));
        for (key, duration_ms) in [("holds", None), ("/a/live", Some(200)), ("/a/expired", Some(100))] {
            let ttl = duration_ms.map(|duration_ms| Ttl { now_ms: 0, duration_ms });
            assert_eq!(
                store.write_record(RecordWrite { key, expected: None, value: Some("v"), ttl }).await,
                Ok(true)
            );
        }
        store.write_rows(vec![listed()], 0).await.unwrap();
        store.give_back_total("phones", 3).await.unwrap();
        assert_eq!(store.lease_total(lease("quota 2026-11", 9)).await, Ok(9));
    }

    /// Totals and timers are preserved, however often the copy is repeated.
    async fn moves(from: &dyn Store, to: &dyn Store) {
        fill(from).await;
        for _ in 0..2 {
            let copied = copy(from, to, &Hours, 100, |_| {}).await.unwrap();
            assert_eq!((copied.customers, copied.totals, copied.due), (3, 2, 2));
            assert_eq!(to.totals().await.unwrap(), from.totals().await.unwrap());
            assert_eq!(all_keys(to, "").await.unwrap(), ["/a/live", "holds"]);
            for key in ["/a/live", "holds"] {
                assert_eq!(to.record(key).await, from.record(key).await);
            }
            assert_eq!(to.rows(RowRange::all("p"), 0).await, Ok(vec![listed()]));
            let due = to.due(3, i64::MAX, 10).await.unwrap();
            let due: Vec<_> = due.iter().map(|row| (row.at_ms / 3_600_000, &*row.customer)).collect();
            assert_eq!(due, [(5, "cyd"), (7, "ann")]);
        }
        assert_eq!(to.lease_total(lease("phones", 100)).await, Ok(63), "what is left, and no unit more");
        let conflict = copy(from, to, &Hours, 100, |_| {}).await;
        assert_eq!(conflict, Err(StoreError::Conflict { stored: 100, expected: 37 }), "the copy is in use");
    }

    #[tokio::test]
    async fn totals_and_what_is_due_move_with_their_customers() {
        let (first, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let open = |dir: &tempfile::TempDir| Embedded::open(dir.path(), EmbeddedOptions::default()).unwrap();
        moves(&open(&first), &open(&second)).await;
        moves(&Memory::new(), &Memory::new()).await;
        let third = tempfile::tempdir().unwrap();
        moves(&Memory::new(), &open(&third)).await;
    }
}
