//! An in-memory store for tests: ordered maps behind one mutex. It never reports that it is busy.

use crate::compare_and_set::{
    StoredVersion, validate_activation, validate_erase, validate_next_version, validate_restore,
    validate_save,
};
use crate::decision_chain;
use crate::key_value::{ChangeListener, scan_start};
use crate::retention::RetentionState;
use crate::{
    Activation, ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionLog, DecisionRow, Erasure,
    FactLog, FactOffset, FactPage, FactRow, Fence, KeyValueStore, LearnedTableStore, LogInfo, Page, PlanRow,
    PlaybookRow, PlaybookStore, PurgeProgress, QuotaLease, QuotaStore, Record, RecordWrite, RetentionCutoffs,
    Save, ScanCursor, StoreError, StoredCustomer, StoredDictionary, StoredFacts, TimerIndex, TimerRow,
    TokenRange, grantable,
};
use crate::{Row, RowRange, RowStore};
use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

#[derive(Default)]
pub struct Memory {
    tables: Mutex<Tables>,
    retention: RetentionState,
    listener: ChangeListener,
}

#[derive(Default)]
struct Tables {
    customers: BTreeMap<Arc<str>, CustomerRows>,
    /// Customer ids in scan order.
    tokens: BTreeSet<(i64, Arc<str>)>,
    /// The fence under which a customer with this hash was last erased.
    tombstones: BTreeMap<u64, Fence>,
    playbooks: BTreeMap<String, PlaybookRow>,
    activations: Vec<Activation>,
    dictionary: Option<StoredDictionary>,
    totals: BTreeMap<String, u64>,
    learned_table_ids: BTreeMap<String, Arc<[u8]>>,
    due: BTreeSet<TimerRow>,
    facts: BTreeMap<FactOffset, StoredFacts>,
    /// The last offset of each log that has ever had facts.
    fact_logs: BTreeMap<u32, i64>,
    /// The last assigned fact offset.
    last_fact: i64,
    last_expired_fact: i64,
    records: BTreeMap<String, Record>,
    rows: BTreeMap<String, BTreeMap<String, Row>>,
}

struct CustomerRows {
    stored: StoredCustomer,
    contacts: HistoryRows,
    decisions: HistoryRows,
    plans: HistoryRows,
}

/// Rows by (at_ms, id).
type HistoryRows = BTreeMap<(i64, String), Arc<[u8]>>;

impl Memory {
    pub fn new() -> Memory {
        Memory::default()
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock()
    }
}

impl Tables {
    fn stored_version(&self, customer: &CustomerKey) -> StoredVersion {
        match (self.customers.get(&customer.id), self.tombstones.get(&customer.hash)) {
            (Some(customer_rows), _) => StoredVersion::Customer {
                fence: customer_rows.stored.fence,
                revision: customer_rows.stored.revision,
            },
            (None, Some(fence)) => StoredVersion::Erased(*fence),
            (None, None) => StoredVersion::Absent,
        }
    }

    fn save(&mut self, save: Save) -> Result<(), StoreError> {
        validate_save(self.stored_version(&save.customer), save.fence, save.revision)?;
        if let Some(facts) = &save.facts {
            self.add_facts(&save.customer.id, facts);
        }
        self.put(save);
        Ok(())
    }

    fn add_facts(&mut self, customer: &Arc<str>, facts: &FactRow) {
        let at_us = facts.at_ms.saturating_mul(1000).max(self.last_fact + 1);
        let FactRow { personal, body, .. } = facts.clone();
        let offset = FactOffset { at_us, log: 0 };
        self.put_facts(StoredFacts { offset, customer: Some(Arc::clone(customer)), personal, body });
    }

    fn put_facts(&mut self, turn: StoredFacts) {
        let last_us = self.fact_logs.entry(turn.offset.log).or_default();
        (*last_us, self.last_fact) = (turn.offset.at_us.max(*last_us), turn.offset.at_us.max(self.last_fact));
        self.facts.entry(turn.offset).or_insert(turn);
    }

    /// Reads a page from one log, or from all logs if `log` is `None`.
    fn facts(
        &self,
        log: Option<u32>,
        after: Option<FactOffset>,
        before_ms: i64,
        turns_max: usize,
    ) -> FactPage {
        let cutoff = FactOffset { at_us: before_ms.saturating_mul(1000), log: 0 };
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let last_hidden_us = self.facts.range(..cutoff).next_back().map_or(0, |(offset, _)| offset.at_us);
        let last_us = log.map_or(self.last_fact, |log| self.fact_logs.get(&log).copied().unwrap_or(0));
        let expired = self.last_expired_fact.max(last_hidden_us).min(last_us);
        let later =
            self.facts.range((from, Bound::Unbounded)).take_while(|(offset, _)| offset.at_us <= last_us);
        let retained =
            later.filter(|(offset, _)| **offset >= cutoff && log.is_none_or(|log| log == offset.log));
        let turns: Vec<_> = retained.take(turns_max).map(|(_, turn)| turn.clone()).collect();
        let next = turns.last().map(|last| last.offset).or(after).unwrap_or_default();
        FactPage {
            turns,
            next,
            has_gap: after.is_some_and(|after| after.at_us < expired),
            watermark_us: None,
        }
    }

    fn remove_facts(&mut self, before_ms: i64) -> u64 {
        let retained = self.facts.split_off(&FactOffset { at_us: before_ms.saturating_mul(1000), log: 0 });
        let removed = std::mem::replace(&mut self.facts, retained);
        self.last_expired_fact =
            removed.keys().next_back().map_or(self.last_expired_fact, |offset| offset.at_us);
        removed.len() as u64
    }

    fn restore(&mut self, save: Save) -> Result<(), StoreError> {
        validate_restore(self.stored_version(&save.customer), save.fence, save.revision)?;
        self.put(save);
        Ok(())
    }

    fn put(&mut self, save: Save) {
        let stored = StoredCustomer::new(save.fence, save.revision, save.snapshot);
        self.tokens.insert(token_of(&save.customer));
        let customer_rows = self.customers.entry(save.customer.id).or_insert_with(|| CustomerRows {
            stored: stored.clone(),
            contacts: HistoryRows::new(),
            decisions: HistoryRows::new(),
            plans: HistoryRows::new(),
        });
        customer_rows.stored = stored;
        for row in save.contacts {
            upsert(&mut customer_rows.contacts, row.at_ms, row.contact_id, row.body);
        }
        for row in save.decisions {
            customer_rows.decisions.insert((row.at_ms, row.decision_id), row.body);
        }
        for row in save.plans {
            customer_rows.plans.entry((row.at_ms, row.entry_id)).or_insert(row.body);
        }
    }

    fn erase(&mut self, customer: &CustomerKey, fence: Fence, revision: u64) -> Result<Erasure, StoreError> {
        validate_erase(self.stored_version(customer), fence, revision)?;
        let erased = self.tombstones.entry(customer.hash).or_insert(fence);
        *erased = fence.max(*erased);
        for turn in self.facts.values_mut().filter(|turn| turn.customer.as_ref() == Some(&customer.id)) {
            (turn.customer, turn.personal) = (None, Arc::from([]));
        }
        self.tokens.remove(&token_of(customer));
        let removed = self.customers.remove(&customer.id);
        Ok(removed.map_or(Erasure::default(), |removed| Erasure {
            snapshots: 1,
            contacts: removed.contacts.len() as u64,
            decisions: removed.decisions.len() as u64,
            plans: removed.plans.len() as u64,
        }))
    }

    fn put_dictionary(&mut self, dictionary: StoredDictionary) -> Result<(), StoreError> {
        validate_next_version(
            self.dictionary.as_ref().map_or(0, |stored| stored.version),
            dictionary.version,
        )?;
        self.dictionary = Some(dictionary);
        Ok(())
    }
}

/// A row replaces the one with the same id, whatever its time.
fn upsert(rows: &mut HistoryRows, at_ms: i64, id: String, body: Arc<[u8]>) {
    rows.retain(|(_, row_id), _| *row_id != id);
    rows.insert((at_ms, id), body);
}

/// Removes rows older than `before_ms`, and returns their number.
fn remove_before(rows: &mut HistoryRows, before_ms: i64) -> u64 {
    let count = rows.len();
    rows.retain(|(at_ms, _), _| *at_ms >= before_ms);
    (count - rows.len()) as u64
}

fn select_page<R>(rows: &HistoryRows, page: &Page, build_row: impl Fn(i64, &str, &Arc<[u8]>) -> R) -> Vec<R> {
    let is_in_page = |at_ms: i64, id: &str| {
        at_ms >= page.from_ms
            && at_ms < page.to_ms
            && page.after.as_ref().is_none_or(|(after_ms, after)| (at_ms, id) < (*after_ms, after.as_str()))
    };
    let newest_first = rows.iter().rev().filter(|((at_ms, id), _)| is_in_page(*at_ms, id));
    newest_first.take(page.rows_max).map(|((at_ms, id), body)| build_row(*at_ms, id, body)).collect()
}

fn contact_row(at_ms: i64, id: &str, body: &Arc<[u8]>) -> ContactRow {
    ContactRow { contact_id: id.to_owned(), at_ms, body: body.clone() }
}

fn decision_row(at_ms: i64, id: &str, body: &Arc<[u8]>) -> DecisionRow {
    DecisionRow { decision_id: id.to_owned(), at_ms, body: body.clone() }
}

fn plan_row(at_ms: i64, id: &str, body: &Arc<[u8]>) -> PlanRow {
    PlanRow { entry_id: id.to_owned(), at_ms, body: body.clone() }
}

fn token_of(customer: &CustomerKey) -> (i64, Arc<str>) {
    (xxhash_rust::xxh3::xxh3_64(customer.id.as_bytes()) as i64, Arc::clone(&customer.id))
}

#[async_trait]
impl CustomerStore for Memory {
    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        Ok(token_of(customer).0)
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let tables = self.tables();
        let rows = tables.tokens.range((*tokens.start(), Arc::from(""))..);
        let rows: Vec<_> = rows.take_while(|(token, _)| tokens.contains(token)).take(rows_max).collect();
        let last = rows.last().filter(|_| rows.len() == rows_max);
        let next = last.map(|(token, _)| ScanCursor(token.to_string()));
        let customers = rows.iter().map(|(_, id)| (Arc::clone(id), tables.customers[id].stored.clone()));
        Ok(CustomerPage { customers: customers.collect(), next })
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        Ok(self.tables().customers.get(&customer.id).map(|customer_rows| customer_rows.stored.clone()))
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        self.tables().save(save)
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        self.tables().restore(save)
    }

    async fn erase(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Erasure, StoreError> {
        self.tables().erase(customer, fence, revision)
    }
}

#[async_trait]
impl DecisionLog for Memory {
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError> {
        let tables = self.tables();
        Ok(tables.customers.get(&customer.id).map_or(Vec::new(), |customer_rows| {
            select_page(
                &customer_rows.contacts,
                &page.since(self.retention.cutoffs().contacts_ms),
                contact_row,
            )
        }))
    }

    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError> {
        decision_chain::read_page(self, customer, page, self.retention.cutoffs()).await
    }

    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        let tables = self.tables();
        Ok(tables.customers.get(&customer.id).map_or(Vec::new(), |customer_rows| {
            select_page(
                &customer_rows.decisions,
                &page.since(self.retention.cutoffs().stored_decisions_ms()),
                decision_row,
            )
        }))
    }

    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        let decision = self.tables().customers.get(&customer.id).and_then(|customer_rows| {
            let before_ms = self.retention.cutoffs().decisions_ms;
            let rows = customer_rows.decisions.iter();
            let decision = rows.rev().find(|((at_ms, id), _)| id == decision_id && *at_ms >= before_ms);
            decision.map(|((at_ms, id), body)| decision_row(*at_ms, id, body))
        });
        Ok(decision_chain::resolve_chains(self, customer, Vec::from_iter(decision), self.retention.cutoffs())
            .await?
            .pop())
    }

    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError> {
        let tables = self.tables();
        let customer_rows = tables.customers.get(&customer.id);
        let page = page.since(self.retention.cutoffs().plans_ms);
        Ok(customer_rows
            .map_or(Vec::new(), |customer_rows| select_page(&customer_rows.plans, &page, plan_row)))
    }

    async fn purge_expired(&self, cutoffs: RetentionCutoffs) -> Result<PurgeProgress, StoreError> {
        let cutoffs = self.retention.advance(cutoffs);
        let mut tables = self.tables();
        tables.records.retain(|_, record| !record.is_expired(cutoffs.records_ms));
        tables.rows.retain(|_, rows| {
            rows.retain(|_, row| !row.is_expired(cutoffs.records_ms));
            !rows.is_empty()
        });
        let ended_by_ms = cutoffs.records_ms.saturating_sub(crate::QUOTA_RETENTION_MS);
        let is_retained =
            |name: &str| crate::quota_store::window_end_ms(name).is_none_or(|ms| ms > ended_by_ms);
        tables.totals.retain(|name, _| is_retained(name));
        let mut progress =
            PurgeProgress { facts: tables.remove_facts(cutoffs.facts_ms), ..PurgeProgress::default() };
        for customer in tables.customers.values_mut() {
            progress.contacts += remove_before(&mut customer.contacts, cutoffs.contacts_ms);
            progress.decisions += remove_before(&mut customer.decisions, cutoffs.stored_decisions_ms());
            progress.plans += remove_before(&mut customer.plans, cutoffs.plans_ms);
        }
        Ok(progress)
    }
}

#[async_trait]
impl PlaybookStore for Memory {
    async fn put_playbook(&self, row: PlaybookRow) -> Result<(), StoreError> {
        self.tables().playbooks.entry(row.id.clone()).or_insert(row);
        Ok(())
    }

    async fn playbook(&self, id: &str) -> Result<Option<PlaybookRow>, StoreError> {
        Ok(self.tables().playbooks.get(id).cloned())
    }

    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError> {
        let tables = self.tables();
        let mut playbooks: Vec<_> =
            tables.playbooks.values().map(|row| (row.id.clone(), row.stored_at_ms)).collect();
        playbooks.sort_by(|a, b| (a.1, &a.0).cmp(&(b.1, &b.0)));
        Ok(playbooks)
    }

    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError> {
        let mut tables = self.tables();
        if !tables.playbooks.contains_key(&activation.playbook_id) {
            return Err(StoreError::Unavailable("only a stored playbook can become active".into()));
        }
        validate_activation(tables.activations.len() as u64, expected_count)?;
        tables.activations.push(activation);
        Ok(())
    }

    async fn activations(&self) -> Result<Vec<Activation>, StoreError> {
        Ok(self.tables().activations.clone())
    }

    async fn put_dictionary(&self, dictionary: StoredDictionary) -> Result<(), StoreError> {
        self.tables().put_dictionary(dictionary)
    }

    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        Ok(self.tables().dictionary.clone())
    }
}

#[async_trait]
impl LearnedTableStore for Memory {
    async fn put_learned_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError> {
        self.tables().learned_table_ids.entry(id.to_owned()).or_insert(body);
        Ok(())
    }

    async fn delete_learned_table(&self, id: &str) -> Result<(), StoreError> {
        self.tables().learned_table_ids.remove(id);
        Ok(())
    }

    async fn learned_table_ids(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.tables().learned_table_ids.keys().cloned().collect())
    }

    async fn learned_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        Ok(self.tables().learned_table_ids.get(id).cloned())
    }
}

#[async_trait]
impl FactLog for Memory {
    async fn facts(&self, after: Option<FactOffset>, turns_max: usize) -> Result<FactPage, StoreError> {
        Ok(self.tables().facts(None, after, self.retention.cutoffs().facts_ms, turns_max))
    }

    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError> {
        let after = after_us.map(|at_us| FactOffset { at_us, log });
        Ok(self.tables().facts(Some(log), after, self.retention.cutoffs().facts_ms, turns_max))
    }

    async fn fact_logs(&self) -> Result<Vec<LogInfo>, StoreError> {
        let mut logs = self.tables().fact_logs.clone();
        logs.entry(0).or_default();
        let logs = logs.into_iter().map(|(log, last_us)| LogInfo { log, last_us, ..LogInfo::default() });
        Ok(logs.collect())
    }

    async fn customer_facts(
        &self,
        customer: &CustomerKey,
        before: Option<FactOffset>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        let cutoff_us = self.retention.cutoffs().facts_ms.saturating_mul(1000);
        let tables = self.tables();
        let earlier = tables.facts.range(..before.unwrap_or(FactOffset { at_us: i64::MAX, log: 0 })).rev();
        let retained = earlier.map(|(_, turn)| turn).take_while(|turn| turn.offset.at_us >= cutoff_us);
        Ok(retained
            .filter(|turn| turn.customer.as_ref() == Some(&customer.id))
            .take(turns_max)
            .cloned()
            .collect())
    }

    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError> {
        let mut tables = self.tables();
        for turn in turns {
            tables.put_facts(turn);
        }
        Ok(())
    }
}

#[async_trait]
impl KeyValueStore for Memory {
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        Ok(self.tables().records.get(key).cloned())
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let RecordWrite { key, expected, value, ttl } = write;
        let mut tables = self.tables();
        if tables.records.get(key).map(|record| &*record.value) != expected {
            return Ok(false);
        }
        let expires_at_ms = ttl.map(|ttl| ttl.expires_at_ms());
        match value {
            Some(value) => {
                tables.records.insert(key.to_owned(), Record { value: value.to_owned(), expires_at_ms })
            }
            None => tables.records.remove(key),
        };
        drop(tables);
        self.listener.notify(key, Ok(true))
    }

    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        let tables = self.tables();
        let keys = tables.records.range(scan_start(prefix, after)?..).map(|(key, _)| key);
        Ok(keys.take_while(|key| key.starts_with(prefix)).take(limit).cloned().collect())
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}

#[async_trait]
impl TimerIndex for Memory {
    async fn put_timers(&self, _fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        self.tables().due.extend(rows);
        Ok(())
    }

    async fn remove_timers(&self, _fence: Fence, rows: Vec<TimerRow>) -> Result<(), StoreError> {
        let mut tables = self.tables();
        for row in &rows {
            tables.due.remove(row);
        }
        Ok(())
    }

    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<TimerRow>, StoreError> {
        let tables = self.tables();
        let due = tables.due.iter().filter(|row| row.shard == shard && row.at_ms < until_ms);
        Ok(due.take(rows_max).cloned().collect())
    }

    async fn due_shards(&self, after: Option<u32>, limit: usize) -> Result<Vec<u32>, StoreError> {
        let shards: BTreeSet<u32> = self.tables().due.iter().map(|row| row.shard).collect();
        Ok(shards.into_iter().filter(|shard| Some(*shard) > after).take(limit).collect())
    }
}

#[async_trait]
impl QuotaStore for Memory {
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError> {
        let mut tables = self.tables();
        let granted = tables.totals.entry(lease.name.clone()).or_default();
        let units = grantable(*granted, &lease);
        *granted += units;
        Ok(units)
    }

    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError> {
        if let Some(granted) = self.tables().totals.get_mut(name) {
            *granted = granted.saturating_sub(units);
        }
        Ok(())
    }

    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError> {
        Ok(self.tables().totals.get(name).copied().unwrap_or(0))
    }

    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        Ok(self.tables().totals.iter().map(|(name, granted)| (name.clone(), *granted)).collect())
    }
}

#[async_trait]
impl RowStore for Memory {
    async fn rows(&self, range: RowRange<'_>, now_ms: i64) -> Result<Vec<Row>, StoreError> {
        let tables = self.tables();
        let (start, end) = range.bounds();
        let Some(partition) = tables.rows.get(range.partition).filter(|_| start < end) else {
            return Ok(Vec::new());
        };
        let live = partition.range(start..end).map(|(_, row)| row).filter(|row| !row.is_expired(now_ms));
        Ok(if range.descending {
            live.rev().take(range.limit).cloned().collect()
        } else {
            live.take(range.limit).cloned().collect()
        })
    }

    async fn write_rows(&self, rows: Vec<Row>, _: i64) -> Result<(), StoreError> {
        let mut tables = self.tables();
        for row in rows {
            let stored = tables.rows.entry(row.partition.clone()).or_default();
            match stored.get(&row.key) {
                Some(newer) if newer.version > row.version => None,
                _ if row.value.is_empty() => stored.remove(&row.key),
                _ => stored.insert(row.key.clone(), row),
            };
        }
        Ok(())
    }

    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError> {
        if let Some(rows) = self.tables().rows.get_mut(partition) {
            rows.retain(|_, row| row.version > version);
        }
        Ok(())
    }

    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError> {
        let tables = self.tables();
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let partitions =
            tables.rows.range::<str, _>((start, Bound::Unbounded)).filter(|(_, rows)| !rows.is_empty());
        Ok(partitions.map(|(name, _)| name.clone()).take(limit).collect())
    }
}
