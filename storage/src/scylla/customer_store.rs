//! Loads a customer in one read and saves it in one request. Decisions are written to their own table first.
//!
//! A save on a final state writes a delta into the ring, or every sixteenth time a full snapshot. Any other save writes a full snapshot
//! and a [dead span](super::dead_spans), which supersede the writes in flight. The turn's rows share its timestamp.

use super::cell;
use super::customer_row::CustomerRow;
use super::dead_spans::DeadSpans;
use super::statements::{RowStatements, SLOTS};
use super::write_timestamp::WriteTimestamp;
use super::{ScannedCustomer, Scylla, outcome};
use crate::decision_chain::{CHAIN_GRACE_MS, ChainLink};
use crate::shared_log::{PendingFacts, Segment};
use crate::{
    CustomerKey, CustomerPage, CustomerStore, DecisionRow, Erasure, FactOffset, Fence, RawCustomerPage, Save,
    Store, StoreError, StoredCustomer, TokenRange,
};
use async_trait::async_trait;
use futures_util::future::join;
use scylla::serialize::value::SerializeValue;
use scylla::statement::prepared::PreparedStatement;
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

/// The stored state that a save builds on.
#[derive(Clone, Copy)]
enum WriteBase<'a> {
    /// No write is in flight.
    Final(&'a StoredCustomer),
    /// The write with this timestamp was loaded. Later ones may be in flight.
    Loaded(WriteTimestamp),
}

impl Scylla {
    async fn load_customer(
        &self,
        customer: &CustomerKey,
    ) -> Result<Option<(StoredCustomer, WriteTimestamp)>, StoreError> {
        let rows = self.client.read(&self.statements.load, (&*customer.id,)).await?;
        let Some(row) = CustomerRow::last(&rows)? else { return Ok(None) };

        let loaded = row.assemble()?;
        if let Some((_, timestamp)) = &loaded {
            self.write_clock.record_read(clock_key(customer), *timestamp);
        }
        Ok(loaded)
    }

    fn next_timestamp(&self, customer: &CustomerKey, fence: Fence) -> Result<WriteTimestamp, StoreError> {
        self.write_clock.next(clock_key(customer), fence)
    }

    async fn save_turn(&self, save: &Save) -> Result<(), StoreError> {
        if save.revision == 0 {
            return Err(StoreError::Unavailable("a save makes revision 1 or a later one, never 0".into()));
        }

        let base = match known_base(save) {
            Some(base) => base,
            None => WriteBase::Loaded(
                Box::pin(self.check_stored(&save.customer, save.fence, save.revision - 1)).await?,
            ),
        };
        let timestamp = self.next_timestamp(&save.customer, save.fence)?;
        let has_rows_ahead = save.facts.is_some() || !save.decisions.is_empty();
        let facts = if has_rows_ahead { Box::pin(self.write_ahead(save, timestamp)).await? } else { None };

        let fact_location = facts.as_ref().map(|facts| (facts.offset, facts.segment));
        let write_result = self.write_turn(save, base, timestamp, fact_location).await;
        if let Some((facts, row)) = facts.zip(save.facts.as_ref()) {
            facts.finish(&write_result, row);
        }
        write_result
    }

    /// Reads the customer, checks a write's fence and revision against it, and returns its timestamp.
    async fn check_stored(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        expected: u64,
    ) -> Result<WriteTimestamp, StoreError> {
        let loaded = self.load_customer(customer).await?;
        let (stored, timestamp) =
            loaded.map_or((0, WriteTimestamp::NEVER), |(stored, timestamp)| (stored.revision, timestamp));

        if timestamp.fence() > fence {
            return Err(StoreError::Fenced { stored: timestamp.fence(), ours: fence });
        }
        if stored != expected {
            return Err(StoreError::Conflict { stored, expected });
        }
        Ok(timestamp)
    }

    /// Writes a turn's facts and decisions concurrently. They become visible only if the turn is then saved.
    async fn write_ahead(
        &self,
        save: &Save,
        timestamp: WriteTimestamp,
    ) -> Result<Option<PendingFacts>, StoreError> {
        let append_facts = async {
            let Some(row) = &save.facts else { return Ok(None) };
            self.append_facts(save, row).await.map(Some)
        };
        let (facts, decisions) =
            join(append_facts, self.put_decisions(save, &save.decisions, timestamp)).await;
        let facts = facts?;

        // The turn will not be saved, whether or not its decisions were written.
        let error = match decisions {
            Ok(()) => return Ok(facts),
            Err(StoreError::MaybeApplied(detail)) => StoreError::Unavailable(detail),
            Err(error) => error,
        };
        if let Some((facts, row)) = facts.zip(save.facts.as_ref()) {
            facts.finish(&Err(error.clone()), row);
        }
        Err(error)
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
            let retention_s = with_grace_s(self.options.decision_row_ttl_s, grace_ms);
            let ttl_s = self.clock.ttl_s(retention_s);

            let key = &*row.decision_id;
            let time_bytes = row.at_ms.to_le_bytes().to_vec();
            writes.push_row(table, (timestamp, ttl_s), (id, RowKind::DecisionIndex, 0, key), time_bytes);

            let inputs_retention_s = with_grace_s(self.options.decision_inputs_ttl_s, grace_ms);
            let inputs_ttl_s = self.clock.ttl_s(inputs_retention_s);
            let (body, inputs) =
                if inputs_retention_s < retention_s { row.split_inputs() } else { (&row.body[..], &[][..]) };
            writes.push_row(table, (timestamp, ttl_s), (id, RowKind::Decision, row.at_ms, key), body);
            if !inputs.is_empty() {
                let row_key = (id, RowKind::DecisionInputs, row.at_ms, key);
                writes.push_row(table, (timestamp, inputs_ttl_s), row_key, inputs);
            }
        }
        self.send(writes).await
    }

    async fn write_turn(
        &self,
        save: &Save,
        base: WriteBase<'_>,
        timestamp: WriteTimestamp,
        facts: Option<(FactOffset, Segment)>,
    ) -> Result<(), StoreError> {
        let id = &*save.customer.id;
        let mut writes = Writes::default();

        let delta = match base {
            WriteBase::Final(before) => {
                cell::encode_delta(timestamp, save.revision, &before.snapshot, &save.snapshot)
            }
            WriteBase::Loaded(_) => None,
        };
        match delta {
            Some((slot, change)) => {
                self.put_cell(&mut writes, &self.statements.put_change[slot], id, timestamp, change);
            }
            None => {
                let state = cell::encode_snapshot(timestamp, save.revision, &save.snapshot);
                self.put_cell(&mut writes, &self.statements.put_state, id, timestamp, state);
            }
        }
        if let WriteBase::Loaded(loaded) = base {
            self.put_dead_span(&mut writes, id, loaded, timestamp);
        }

        self.put_rows(&mut writes, save, timestamp);
        if let Some(location) = facts {
            self.put_fact_marker(&mut writes, id, location, timestamp);
        }
        self.send(writes).await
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
        let timestamp = self.next_timestamp(customer, fence)?;
        let mut writes = Writes::default();
        self.put_fact_marker(&mut writes, &customer.id, location, timestamp);
        self.send(writes).await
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
            with_grace_s(options.decision_row_ttl_s, CHAIN_GRACE_MS),
            options.plan_row_ttl_s,
        ];
        let longest_s = row_ttls_s.into_iter().fold(options.fact_row_ttl_s, i32::max);
        let ttl_s = self.clock.ttl_s(longest_s);
        let from = if from == WriteTimestamp::NEVER { DeadSpans::creation_key(to.0) } else { from.micros() };
        let at = to.micros();
        let values: Vec<BoundValue<'a>> =
            vec![Box::new(at), Box::new(ttl_s), Box::new(from), Box::new(at), Box::new(id)];
        writes.push(&self.statements.put_dead_span, values, 16);
    }

    /// Restores an absent customer: its rows in batches, and then its state.
    async fn restore_customer(&self, save: &Save) -> Result<(), StoreError> {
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
            let timestamp = self.next_timestamp(&save.customer, save.fence)?;
            self.put_decisions(save, decisions, timestamp).await?;
        }
        for plans in save.plans.chunks(RESTORE_BATCH_ROWS) {
            self.put_batch(save, Save { plans: plans.to_vec(), ..without_rows(save) }).await?;
        }

        // The state comes last: once it is stored, a repeated restore writes nothing.
        let timestamp = self.next_timestamp(&save.customer, save.fence)?;
        let mut writes = Writes::default();
        let state = cell::encode_snapshot(timestamp, save.revision, &save.snapshot);
        self.put_cell(&mut writes, &self.statements.put_state, &save.customer.id, timestamp, state);
        self.send(writes).await
    }

    async fn put_batch(&self, save: &Save, batch: Save) -> Result<(), StoreError> {
        let timestamp = self.next_timestamp(&save.customer, save.fence)?;
        let mut writes = Writes::default();
        self.put_rows(&mut writes, &batch, timestamp);
        self.send(writes).await
    }

    fn put_rows<'a>(&'a self, writes: &mut Writes<'a>, save: &'a Save, timestamp: WriteTimestamp) {
        let table = &self.statements.customers;
        let id = &*save.customer.id;
        for row in &save.contacts {
            let write_options = (timestamp, self.clock.ttl_s(self.options.contact_row_ttl_s));
            let row_key = (id, RowKind::Contact, row.at_ms, &*row.contact_id);
            writes.push_row(table, write_options, row_key, &row.body[..]);
        }
        for row in &save.plans {
            let write_options = (timestamp, self.clock.ttl_s(self.options.plan_row_ttl_s));
            let row_key = (id, RowKind::Plan, row.at_ms, &*row.entry_id);
            writes.push_row(table, write_options, row_key, &row.body[..]);
        }
    }

    /// Sends one request.
    async fn send(&self, writes: Writes<'_>) -> Result<(), StoreError> {
        if writes.bytes > self.options.write_bytes_max {
            return Err(StoreError::Unavailable(format!(
                "one turn would write {} bytes, at most {} go to the server at once: unset tags of this customer, or send less of \
                 it in one call",
                writes.bytes, self.options.write_bytes_max
            )));
        }

        let _permit = self.client.permit().await?;
        self.client.write_all(&writes.statements, &writes.values).await
    }

    /// The writes that store a state again, and supersede all writes after `loaded`.
    fn write_back<'a>(
        &'a self,
        id: &'a str,
        (revision, snapshot): (u64, &[u8]),
        loaded: WriteTimestamp,
        timestamp: WriteTimestamp,
    ) -> Writes<'a> {
        let mut writes = Writes::default();
        let state = cell::encode_snapshot(timestamp, revision, snapshot);
        self.put_cell(&mut writes, &self.statements.put_state, id, timestamp, state);
        self.put_dead_span(&mut writes, id, loaded, timestamp);
        writes
    }

    /// Replaces a scanned customer's state while no node is running. Uses `epoch`, or the customer's epoch plus one if that is higher.
    pub async fn rewrite(
        &self,
        customer: &ScannedCustomer,
        snapshot: &[u8],
        epoch: u64,
    ) -> Result<(), StoreError> {
        let timestamp = WriteTimestamp(epoch.max(customer.stored.fence.0 + 1) << 30);
        let writes = self.write_back(
            &customer.id,
            (customer.stored.revision, snapshot),
            customer.timestamp,
            timestamp,
        );
        self.client.write_all(&writes.statements, &writes.values).await
    }

    /// Supersedes the first writes of an absent customer that are still in flight.
    ///
    /// The state is deleted first, and alone. If that times out, a later turn may build on such a write, whose rows must then survive.
    async fn finalize_absence(&self, customer: &CustomerKey, fence: Fence) -> Result<(), StoreError> {
        let timestamp = self.next_timestamp(customer, fence)?;
        self.client
            .write(&self.statements.put_state, (timestamp.micros(), None::<&[u8]>, &*customer.id))
            .await?;
        self.check_stored(customer, fence, 0).await?;
        self.delete_partitions(customer, timestamp).await
    }

    /// Deletes the customer, its decisions, and all earlier writes that are still in flight.
    async fn delete_partitions(
        &self,
        customer: &CustomerKey,
        timestamp: WriteTimestamp,
    ) -> Result<(), StoreError> {
        let values = (timestamp.micros(), &*customer.id);
        self.client.write(&self.statements.customers.erase, values).await?;

        // Delete decisions last, so that a surviving customer never chains onto deleted ones. Retrying the erasure completes it.
        let deleted = self.client.write(&self.statements.decisions.erase, values).await;
        deleted.map_err(|error| StoreError::MaybeApplied(error.to_string()))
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

/// The base of a save, unless it takes a read to find it.
fn known_base(save: &Save) -> Option<WriteBase<'_>> {
    let Some(before) = &save.before else {
        return (save.revision == 1).then_some(WriteBase::Loaded(WriteTimestamp::NEVER));
    };
    if before.revision + 1 != save.revision || before.fence > save.fence {
        return None;
    }

    match WriteTimestamp::of_loaded(before) {
        Some(loaded) => Some(WriteBase::Loaded(loaded)),
        None => (before.fence == save.fence).then_some(WriteBase::Final(before)),
    }
}

/// The customer's key in the write clock. Hashed separately, so that customers with the same `hash` get different keys.
fn clock_key(customer: &CustomerKey) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(customer.id.as_bytes(), 0x6d61_726b)
}

#[async_trait]
impl CustomerStore for Scylla {
    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        let live = self.live.clone().unwrap_or_else(|| Arc::new(self.clone()));
        Some(Arc::new(Scylla { client: self.client.for_bulk(), live: Some(live), ..self.clone() }))
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        Ok(self.load_customer(customer).await?.map(|(stored, _)| stored))
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        self.save_turn(&save).await
    }

    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        self.token(&customer.id)
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let RawCustomerPage { customers, next } = self.scan_page(tokens, rows_max).await?;
        Ok(CustomerPage { customers: customers()?, next })
    }

    async fn scan_raw(&self, tokens: TokenRange, rows_max: usize) -> Result<RawCustomerPage, StoreError> {
        self.scan_page(tokens, rows_max).await
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        self.restore_customer(&save).await
    }

    async fn finalize_state(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        let Some(stored) = stored else { return self.finalize_absence(customer, fence).await };
        let Some(loaded) = WriteTimestamp::of_loaded(stored) else { return Ok(()) };

        let timestamp = self.next_timestamp(customer, fence)?;
        self.send(self.write_back(&customer.id, (stored.revision, &stored.snapshot), loaded, timestamp)).await
    }

    async fn erase(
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
        self.delete_partitions(customer, self.next_timestamp(customer, fence)?).await?;
        Ok(erasure)
    }
}

const _: () = assert!(SLOTS as u64 + 1 == cell::SNAPSHOT_EVERY);

fn with_grace_s(retention_s: i32, grace_ms: i64) -> i32 {
    retention_s.saturating_add(i32::try_from(grace_ms.max(0) / 1_000).unwrap_or(i32::MAX))
}
