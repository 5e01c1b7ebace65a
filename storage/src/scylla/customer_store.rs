//! Loads a customer in one read and saves it in one request. Decisions are written to their own table first.
//!
//! A save writes a full snapshot in a new epoch, after a write with an unknown outcome, and every sixteenth time; otherwise it
//! writes a delta into the ring. The turn's rows share its timestamp. If older writes may still be in flight, the save also voids
//! the timestamps between its base and itself: rows that arrive there belong to uncommitted turns.

use super::cell;
use super::statements::{RowStatements, SLOTS};
use super::write_timestamp::{WriteAttempt, WriteTimestamp};
use super::{ScannedCustomer, Scylla, outcome};
use crate::decision_chain::{CHAIN_GRACE_MS, ChainLink};
use crate::shared_log::{PendingFacts, Segment};
use crate::{
    CustomerKey, CustomerPage, CustomerStore, DecisionRow, Erasure, FactOffset, Fence, Save, Store,
    StoreError, StoredCustomer, TokenRange,
};
use async_trait::async_trait;
use futures_util::future::join;
use scylla::serialize::value::SerializeValue;
use scylla::statement::prepared::PreparedStatement;
use scylla::value::{CqlValue, Row};
use std::sync::Arc;

/// The values of the `kind` column in a customer's partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowKind {
    /// Maps a decision's id to its time.
    DecisionIndex = 1,
    Decision = 2,
    Contact = 3,
    Plan = 4,
    /// Points to a turn's facts: the time column holds the offset, the key the log, and the body the segment.
    Facts = 5,
    /// The inputs of a decision, if they expire before it.
    DecisionInputs = 6,
}

impl RowKind {
    pub fn code(self) -> i8 {
        self as i8
    }
}

/// A batch of statements for one partition, all with the same timestamp.
#[derive(Default)]
pub(super) struct Writes<'a> {
    pub statements: Vec<&'a PreparedStatement>,
    pub values: Vec<Vec<BoundValue<'a>>>,
    bytes: usize,
}

/// Rows per restore request. At a few kilobytes each, this is far below the servers' limit.
const RESTORE_BATCH_ROWS: usize = 100;

fn without_rows(save: &Save) -> Save {
    Save { contacts: Vec::new(), decisions: Vec::new(), plans: Vec::new(), facts: None, ..save.clone() }
}

/// A statement parameter. Large ones are borrowed.
pub(super) type BoundValue<'a> = Box<dyn SerializeValue + Send + Sync + 'a>;

impl<'a> Writes<'a> {
    pub fn push(&mut self, statement: &'a PreparedStatement, values: Vec<BoundValue<'a>>, bytes: usize) {
        self.statements.push(statement);
        self.values.push(values);
        self.bytes += bytes;
    }

    fn push_row(
        &mut self,
        table: &'a RowStatements,
        (timestamp, ttl_s): (WriteTimestamp, i32),
        (id, kind, at_ms, key): (&'a str, RowKind, i64, &'a str),
        body: impl AsRef<[u8]> + SerializeValue + Send + Sync + 'a,
    ) {
        let bytes = body.as_ref().len();
        let values: Vec<BoundValue<'a>> = vec![
            Box::new(timestamp.micros()),
            Box::new(ttl_s),
            Box::new(body),
            Box::new(id),
            Box::new(kind.code()),
            Box::new(at_ms),
            Box::new(key),
        ];
        self.push(&table.put_row, values, bytes);
    }
}

/// The stored state that a write builds on.
#[derive(Clone, Copy)]
struct WriteBase {
    /// The timestamp the write builds on.
    timestamp: WriteTimestamp,
    /// Set if a former owner wrote last, or if an earlier write's outcome is unknown.
    needs_snapshot: bool,
}

impl Scylla {
    /// Loads a customer for its owner, and records the stored timestamp for the next write.
    pub(super) async fn load_customer(
        &self,
        customer: &CustomerKey,
    ) -> Result<Option<(StoredCustomer, WriteTimestamp)>, StoreError> {
        let loaded = self.find_customer(customer).await?;
        self.write_clock.record_read(
            clock_key(customer),
            loaded.as_ref().map_or(WriteTimestamp::NEVER, |(_, timestamp)| *timestamp),
        );
        Ok(loaded)
    }

    async fn find_customer(
        &self,
        customer: &CustomerKey,
    ) -> Result<Option<(StoredCustomer, WriteTimestamp)>, StoreError> {
        let rows = self.client.read(&self.statements.load, (&*customer.id,)).await?;
        let row = rows.maybe_first_row::<Row>().map_err(|error| outcome::decode_error(&error))?;
        row.map(|row| customer_from_cells(&row.columns[1..])).transpose().map(Option::flatten)
    }

    async fn save_turn(&self, save: &Save) -> Result<(), StoreError> {
        if save.revision == 0 {
            return Err(StoreError::Unavailable("a save makes revision 1 or a later one, never 0".into()));
        }
        let base = match self.cached_base(save) {
            Some(base) => base,
            None => Box::pin(self.read_base(save)).await?,
        };
        let (attempt, facts) = match (&save.facts, save.decisions.is_empty()) {
            (None, true) => (self.write_clock.attempt(clock_key(&save.customer), save.fence)?, None),
            _ => Box::pin(self.write_ahead(save)).await?,
        };
        let fact_location = facts.as_ref().map(|facts| (facts.offset, facts.segment));
        let write_result = self.write_turn(save, base, attempt, fact_location).await;
        if let Some((facts, row)) = facts.zip(save.facts.as_ref()) {
            facts.finish(&write_result, row);
        }
        write_result
    }

    /// Writes a turn's facts and decisions concurrently. They become visible only if the turn is then saved.
    async fn write_ahead(&self, save: &Save) -> Result<(WriteAttempt<'_>, Option<PendingFacts>), StoreError> {
        let mut attempt = self.write_clock.attempt(clock_key(&save.customer), save.fence)?;
        let append_facts = async {
            let Some(row) = &save.facts else { return Ok(None) };
            self.append_facts(save, row).await.map(Some)
        };
        let (facts, write_result) =
            join(append_facts, self.put_decisions(save, &save.decisions, attempt.timestamp)).await;
        if !save.decisions.is_empty() && matches!(write_result, Ok(()) | Err(StoreError::MaybeApplied(_))) {
            attempt.mark_written_ahead();
        }
        match (facts, write_result) {
            (Ok(facts), Ok(())) => Ok((attempt, facts)),
            (Err(error), _) => {
                attempt.mark_not_applied();
                Err(error)
            }
            (Ok(facts), Err(error)) => {
                attempt.mark_not_applied();
                let error = match error {
                    StoreError::MaybeApplied(detail) => StoreError::Unavailable(detail),
                    error => error,
                };
                if let Some((facts, row)) = facts.zip(save.facts.as_ref()) {
                    facts.finish(&Err(error.clone()), row);
                }
                Err(error)
            }
        }
    }

    async fn put_decisions(
        &self,
        save: &Save,
        rows: &[DecisionRow],
        timestamp: WriteTimestamp,
    ) -> Result<(), StoreError> {
        if rows.is_empty() {
            return Ok(());
        }
        let table = &self.statements.decisions;
        let id = &*save.customer.id;
        let mut writes = Writes::default();
        for row in rows {
            // The rows of a chain expire together.
            let grace_ms =
                ChainLink::parse(row).map_or(0, |(link, _)| CHAIN_GRACE_MS - (row.at_ms - link.chain_ms));
            let ttl_s = self.chain_ttl_s(self.options.decision_row_ttl_s, grace_ms);
            let key = &*row.decision_id;
            let time_bytes = row.at_ms.to_le_bytes().to_vec();
            writes.push_row(table, (timestamp, ttl_s), (id, RowKind::DecisionIndex, 0, key), time_bytes);
            let inputs_ttl_s = self.chain_ttl_s(self.options.decision_inputs_ttl_s, grace_ms);
            let (body, inputs) =
                if inputs_ttl_s < ttl_s { row.split_inputs() } else { (&row.body[..], &[][..]) };
            writes.push_row(table, (timestamp, ttl_s), (id, RowKind::Decision, row.at_ms, key), body);
            if !inputs.is_empty() {
                let row_key = (id, RowKind::DecisionInputs, row.at_ms, key);
                writes.push_row(table, (timestamp, inputs_ttl_s), row_key, inputs);
            }
        }
        self.check_size(&writes)?;
        let _permit = self.client.permit().await?;
        self.client.write_all(&writes.statements, &writes.values).await
    }

    fn chain_ttl_s(&self, ttl_s: i32, grace_ms: i64) -> i32 {
        let grace_s = i32::try_from(grace_ms.max(0) / 1_000).unwrap_or(i32::MAX);
        self.clock.ttl_s(ttl_s.saturating_add(grace_s))
    }

    async fn write_turn(
        &self,
        save: &Save,
        base: WriteBase,
        attempt: WriteAttempt<'_>,
        facts: Option<(FactOffset, Segment)>,
    ) -> Result<(), StoreError> {
        let id = &*save.customer.id;
        let timestamp = attempt.timestamp;
        let mut writes = Writes::default();
        match self.delta_cell(save, base, timestamp) {
            Some((slot, change)) => {
                self.put_cell(&mut writes, &self.statements.put_change[slot], id, timestamp, change);
            }
            None => {
                let state = cell::encode_snapshot(timestamp, save.revision, &save.snapshot);
                self.put_cell(&mut writes, &self.statements.put_state, id, timestamp, state);
            }
        }
        if base.needs_snapshot {
            self.put_dead_span(&mut writes, id, base.timestamp, timestamp);
        }
        self.put_rows(&mut writes, save, timestamp);
        if let Some(location) = facts {
            self.put_fact_marker(&mut writes, id, location, timestamp);
        }
        self.send(attempt, writes).await
    }

    /// Adds a marker row that points from the customer's partition to this write's facts.
    fn put_fact_marker<'a>(
        &'a self,
        writes: &mut Writes<'a>,
        id: &'a str,
        (offset, segment): (FactOffset, Segment),
        timestamp: WriteTimestamp,
    ) {
        let values: Vec<BoundValue<'a>> = vec![
            Box::new(timestamp.micros()),
            Box::new(self.clock.ttl_s(self.options.fact_row_ttl_s)),
            Box::new(segment.0.to_le_bytes().to_vec()),
            Box::new(id),
            Box::new(RowKind::Facts.code()),
            Box::new(offset.at_us),
            Box::new(offset.log.to_string()),
        ];
        writes.push(&self.statements.customers.put_row, values, 0);
    }

    /// Writes a fact marker in its own request, for facts copied from another store.
    pub(super) async fn write_fact_marker(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        location: (FactOffset, Segment),
    ) -> Result<(), StoreError> {
        let attempt = self.write_clock.attempt(clock_key(customer), fence)?;
        let mut writes = Writes::default();
        self.put_fact_marker(&mut writes, &customer.id, location, attempt.timestamp);
        self.send(attempt, writes).await
    }

    /// Returns the write's base if it is known without a read. It is unknown only if the cached timestamp was evicted and this is the
    /// epoch's first save or follows a write in doubt.
    fn cached_base(&self, save: &Save) -> Option<WriteBase> {
        let key = clock_key(&save.customer);
        let is_in_doubt = self.write_clock.in_doubt(key);
        match self.write_clock.cached_timestamp(key) {
            Some(timestamp) => {
                Some(WriteBase { timestamp, needs_snapshot: is_in_doubt || timestamp.fence() < save.fence })
            }
            None if save.revision == 1 => {
                Some(WriteBase { timestamp: WriteTimestamp::NEVER, needs_snapshot: true })
            }
            None if is_in_doubt => None,
            None => {
                let is_same_epoch = save.before.as_ref().is_some_and(|before| before.fence == save.fence);
                is_same_epoch.then_some(WriteBase {
                    timestamp: WriteTimestamp(save.fence.0 << 30),
                    needs_snapshot: false,
                })
            }
        }
    }

    /// Reads the base from the server, and checks the save's fence and revision against it.
    async fn read_base(&self, save: &Save) -> Result<WriteBase, StoreError> {
        let expected = save.revision - 1;
        let loaded = self.load_customer(&save.customer).await?;
        let (stored, timestamp) =
            loaded.map_or((0, WriteTimestamp::NEVER), |(stored, timestamp)| (stored.revision, timestamp));
        if timestamp.fence() > save.fence {
            return Err(StoreError::Fenced { stored: timestamp.fence(), ours: save.fence });
        }
        if stored == expected {
            Ok(WriteBase { timestamp, needs_snapshot: true })
        } else {
            Err(StoreError::Conflict { stored, expected })
        }
    }

    /// Returns the ring slot and delta cell, or `None` if a full snapshot is needed.
    fn delta_cell(
        &self,
        save: &Save,
        base: WriteBase,
        timestamp: WriteTimestamp,
    ) -> Option<(usize, Vec<u8>)> {
        let before = save.before.as_ref().filter(|before| before.revision + 1 == save.revision);
        let before = before.filter(|_| !base.needs_snapshot)?;
        cell::encode_delta(timestamp, save.revision, &before.snapshot, &save.snapshot)
    }

    fn put_cell<'a>(
        &self,
        writes: &mut Writes<'a>,
        statement: &'a PreparedStatement,
        id: &'a str,
        timestamp: WriteTimestamp,
        cell: Vec<u8>,
    ) {
        let bytes = cell.len();
        writes.push(statement, vec![Box::new(timestamp.micros()), Box::new(cell), Box::new(id)], bytes);
    }

    fn put_dead_span<'a>(
        &'a self,
        writes: &mut Writes<'a>,
        id: &'a str,
        from: WriteTimestamp,
        to: WriteTimestamp,
    ) {
        let options = &self.options;
        let row_ttls_s = [
            options.contact_row_ttl_s,
            self.chain_ttl_s(options.decision_row_ttl_s, CHAIN_GRACE_MS),
            options.plan_row_ttl_s,
        ];
        let longest_s = row_ttls_s.into_iter().fold(options.fact_row_ttl_s, i32::max);
        let ttl_s = self.clock.ttl_s(longest_s);
        let from = from.micros();
        let at = to.micros();
        let values: Vec<BoundValue<'a>> =
            vec![Box::new(at), Box::new(ttl_s), Box::new(from), Box::new(at), Box::new(id)];
        writes.push(&self.statements.put_dead_span, values, 16);
    }

    /// Restores an absent customer: its rows in batches, and then its state.
    async fn restore_customer(&self, save: &Save) -> Result<(), StoreError> {
        let key = clock_key(&save.customer);
        if let Some((stored, _)) = self.load_customer(&save.customer).await? {
            return if stored.revision == save.revision && stored.snapshot == save.snapshot {
                Ok(())
            } else {
                Err(StoreError::Conflict { stored: stored.revision, expected: 0 })
            };
        }
        for contacts in save.contacts.chunks(RESTORE_BATCH_ROWS) {
            self.put_batch(save, Save { contacts: contacts.to_vec(), ..without_rows(save) }).await?;
        }
        for decisions in save.decisions.chunks(RESTORE_BATCH_ROWS) {
            let attempt = self.write_clock.attempt(key, save.fence)?;
            self.put_decisions(save, decisions, attempt.timestamp).await?;
            attempt.mark_applied();
        }
        for plans in save.plans.chunks(RESTORE_BATCH_ROWS) {
            self.put_batch(save, Save { plans: plans.to_vec(), ..without_rows(save) }).await?;
        }
        let attempt = self.write_clock.attempt(key, save.fence)?;
        let mut writes = Writes::default();
        let state = cell::encode_snapshot(attempt.timestamp, save.revision, &save.snapshot);
        self.put_cell(&mut writes, &self.statements.put_state, &save.customer.id, attempt.timestamp, state);
        self.send(attempt, writes).await
    }

    async fn put_batch(&self, save: &Save, batch: Save) -> Result<(), StoreError> {
        let attempt = self.write_clock.attempt(clock_key(&save.customer), save.fence)?;
        let mut writes = Writes::default();
        self.put_rows(&mut writes, &batch, attempt.timestamp);
        self.send(attempt, writes).await
    }

    fn put_rows<'a>(&'a self, writes: &mut Writes<'a>, save: &'a Save, timestamp: WriteTimestamp) {
        let table = &self.statements.customers;
        let id = &*save.customer.id;
        for row in &save.contacts {
            let write_options = (timestamp, self.clock.ttl_s(self.options.contact_row_ttl_s));
            writes.push_row(
                table,
                write_options,
                (id, RowKind::Contact, row.at_ms, &row.contact_id),
                &row.body[..],
            );
        }
        for row in &save.plans {
            let write_options = (timestamp, self.clock.ttl_s(self.options.plan_row_ttl_s));
            writes.push_row(
                table,
                write_options,
                (id, RowKind::Plan, row.at_ms, &row.entry_id),
                &row.body[..],
            );
        }
    }

    fn check_size(&self, writes: &Writes<'_>) -> Result<(), StoreError> {
        if writes.bytes <= self.options.write_bytes_max {
            return Ok(());
        }
        Err(StoreError::Unavailable(format!(
            "one turn would write {} bytes, at most {} go to the server at once: unset tags of this customer, or send less of it in \
             one call",
            writes.bytes, self.options.write_bytes_max
        )))
    }

    /// Sends one request. If the future is cancelled, the customer's state is in doubt.
    async fn send(&self, attempt: WriteAttempt<'_>, writes: Writes<'_>) -> Result<(), StoreError> {
        if let Err(too_large) = self.check_size(&writes) {
            attempt.mark_not_applied();
            return Err(too_large);
        }
        let permit = match self.client.permit().await {
            Ok(permit) => permit,
            Err(busy) => {
                attempt.mark_not_applied();
                return Err(busy);
            }
        };
        let result = self.client.write_all(&writes.statements, &writes.values).await;
        drop(permit);
        match &result {
            Ok(()) => attempt.mark_applied(),
            Err(StoreError::MaybeApplied(_)) => drop(attempt),
            Err(_) => attempt.mark_not_applied(),
        }
        result
    }

    async fn write_back(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: &StoredCustomer,
    ) -> Result<(), StoreError> {
        let key = clock_key(customer);
        if self.write_clock.cached_timestamp(key).is_none() {
            self.load_customer(customer).await?;
        }
        let from = self.write_clock.cached_timestamp(key).unwrap_or(WriteTimestamp::NEVER);
        let attempt = self.write_clock.attempt(key, fence)?;
        let timestamp = attempt.timestamp;
        let mut writes = Writes::default();
        let state = cell::encode_snapshot(timestamp, stored.revision, &stored.snapshot);
        self.put_cell(&mut writes, &self.statements.put_state, &customer.id, timestamp, state);
        self.put_dead_span(&mut writes, &customer.id, from, timestamp);
        self.send(attempt, writes).await
    }

    /// Replaces a scanned customer's state while no node is running. Uses `epoch`, or the customer's epoch plus one if that is higher.
    pub async fn rewrite(
        &self,
        customer: &ScannedCustomer,
        snapshot: &[u8],
        epoch: u64,
    ) -> Result<(), StoreError> {
        let timestamp = WriteTimestamp(epoch.max(customer.stored.fence.0 + 1) << 30);
        let mut writes = Writes::default();
        let state = cell::encode_snapshot(timestamp, customer.stored.revision, snapshot);
        self.put_cell(&mut writes, &self.statements.put_state, &customer.id, timestamp, state);
        self.put_dead_span(&mut writes, &customer.id, customer.timestamp, timestamp);
        self.client.write_all(&writes.statements, &writes.values).await
    }

    async fn erase_all(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Erasure, StoreError> {
        self.flush_deferred_for(&customer.id).await?;
        let stored = self.load_customer(customer).await?;
        if let Some((stored, timestamp)) = &stored {
            if timestamp.fence() > fence {
                return Err(StoreError::Fenced { stored: timestamp.fence(), ours: fence });
            }
            if stored.revision != revision {
                return Err(StoreError::Conflict { stored: stored.revision, expected: revision });
            }
        }
        let customers = &self.statements.customers;
        let decisions = &self.statements.decisions;
        let erasure = Erasure {
            snapshots: u64::from(stored.is_some()),
            contacts: self.count(customers, customer, RowKind::Contact).await?,
            decisions: self.count(customers, customer, RowKind::Decision).await?
                + self.count(decisions, customer, RowKind::Decision).await?,
            plans: self.count(customers, customer, RowKind::Plan).await?,
        };
        self.anonymize_facts(customer).await?;
        let attempt = self.write_clock.attempt(clock_key(customer), fence)?;
        let mut writes = Writes::default();
        let at = attempt.timestamp.micros();
        let values: Vec<BoundValue<'_>> = vec![Box::new(at), Box::new(&*customer.id)];
        writes.push(&customers.erase, values, 0);
        self.send(attempt, writes).await?;
        // Delete decisions last, so that a surviving customer never chains onto deleted ones. Retrying the erasure completes it.
        let deleted = self.client.write(&decisions.erase, (at, &*customer.id)).await;
        deleted.map_err(|error| StoreError::MaybeApplied(error.to_string()))?;
        Ok(erasure)
    }

    async fn count(
        &self,
        table: &RowStatements,
        customer: &CustomerKey,
        kind: RowKind,
    ) -> Result<u64, StoreError> {
        let rows = self.client.read(&table.count_rows, (&*customer.id, kind.code())).await?;
        let (count,) = rows.first_row::<(i64,)>().map_err(|error| outcome::decode_error(&error))?;
        Ok(u64::try_from(count).unwrap_or(0))
    }
}

/// Rebuilds a customer from a row's cells. Returns `None` for a row without a state, which is left over from an uncommitted write.
pub(super) fn customer_from_cells(
    cells: &[Option<CqlValue>],
) -> Result<Option<(StoredCustomer, WriteTimestamp)>, StoreError> {
    match &blobs(cells)[..] {
        [Some(state), changes @ ..] => cell::assemble(state, changes).map(Some),
        _ => Ok(None),
    }
}

pub(super) fn blobs(cells: &[Option<CqlValue>]) -> Vec<Option<&[u8]>> {
    cells.iter().map(|cell| Some(cell.as_ref()?.as_blob()?.as_slice())).collect()
}

/// The customer's key in the write clock. Hashed separately, so that customers with the same `hash` get different keys.
fn clock_key(customer: &CustomerKey) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(customer.id.as_bytes(), 0x6d61_726b)
}

#[async_trait]
impl CustomerStore for Scylla {
    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Scylla { client: self.client.for_bulk(), ..self.clone() }))
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        Ok(self.load_customer(customer).await?.map(|(stored, _)| stored))
    }

    async fn load_read_only(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        Ok(self.find_customer(customer).await?.map(|(stored, _)| stored))
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        self.save_turn(&save).await
    }

    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        self.token(&customer.id)
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        self.scan_page(tokens, rows_max).await
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        self.restore_customer(&save).await
    }

    async fn take_over(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: &StoredCustomer,
    ) -> Result<(), StoreError> {
        self.write_back(customer, fence, stored).await
    }

    /// An absent customer's first write may still be in flight, so an erasure is written to supersede it.
    async fn finalize_state(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        match stored {
            Some(stored) if self.write_clock.in_doubt(clock_key(customer)) => {
                self.write_back(customer, fence, stored).await
            }
            Some(_) => Ok(()),
            None => self.erase_all(customer, fence, 0).await.map(drop),
        }
    }

    async fn erase(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Erasure, StoreError> {
        self.erase_all(customer, fence, revision).await
    }
}

const _: () = assert!(SLOTS as u64 + 1 == cell::SNAPSHOT_EVERY);
