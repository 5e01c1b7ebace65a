//! Reads a customer's contacts and decisions, newest first, skipping those of uncommitted turns.

use super::customer_store::{RowKind, customer_from_cells};
use super::statements::RowStatements;
use super::write_timestamp::WriteTimestamp;
use super::{Scylla, outcome};
use crate::decision_chain::ChainLink;
use crate::{
    ContactRow, CustomerKey, DecisionLog, DecisionRow, Page, PlanRow, PurgeProgress, RetentionCutoffs,
    StoreError, decision_chain,
};
use async_trait::async_trait;
use futures_util::future::try_join;
use scylla::value::{CqlValue, Row};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Rows asked for at once: a decision holds a snapshot, so this is at most a few hundred kilobytes.
const ROWS_AT_ONCE: usize = 100;

/// A row as read, and the timestamp it was written under.
pub(super) struct StoredRow {
    pub at_ms: i64,
    pub key: String,
    pub body: Arc<[u8]>,
    timestamp: WriteTimestamp,
}

/// Spans of timestamps, ends excluded, in which whatever was written does not count.
pub(super) struct DeadSpans(Vec<(WriteTimestamp, WriteTimestamp)>);

impl DeadSpans {
    pub fn covers(&self, timestamp: WriteTimestamp) -> bool {
        self.0.iter().any(|(from, to)| *from < timestamp && timestamp < *to)
    }
}

impl Scylla {
    async fn page(
        &self,
        customer: &CustomerKey,
        kind: RowKind,
        page: &Page,
    ) -> Result<Vec<StoredRow>, StoreError> {
        let dead = self.dead(customer).await?;
        self.live_rows(&self.statements.customers, customer, kind, page, &dead).await
    }

    /// The decisions of both tables.
    async fn decision_page(&self, customer: &CustomerKey, page: &Page) -> Result<Vec<StoredRow>, StoreError> {
        let dead = self.dead_or_unsaved(customer).await?;
        let read = |table| self.live_rows(table, customer, RowKind::Decision, page, &dead);
        let (mut rows, older) =
            try_join(read(&self.statements.decisions), read(&self.statements.customers)).await?;
        rows.extend(older);
        rows.sort_by(|a, b| (b.at_ms, &b.key).cmp(&(a.at_ms, &a.key)));
        rows.truncate(page.rows_max);
        Ok(rows)
    }

    /// Appends the inputs that have rows of their own. `rows` are adjacent, newest first.
    async fn with_inputs(
        &self,
        customer: &CustomerKey,
        mut rows: Vec<DecisionRow>,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        let stored_ms = self.retention.cutoffs().stored_inputs_ms();
        let mut lacking: Vec<&mut DecisionRow> =
            rows.iter_mut().filter(|row| row.at_ms >= stored_ms).collect();
        lacking.retain(|row| ChainLink::parse(row).is_some_and(|(_, frame)| frame.lacks_inputs()));
        let (Some(newest), Some(oldest)) = (lacking.first(), lacking.last()) else { return Ok(rows) };
        let page = Page {
            from_ms: oldest.at_ms,
            to_ms: newest.at_ms.saturating_add(1),
            after: None,
            rows_max: usize::MAX,
        };
        // Inputs are written in one batch with their decision, which is known to count.
        let (table, dead) = (&self.statements.decisions, DeadSpans(Vec::new()));
        for inputs in self.live_rows(table, customer, RowKind::DecisionInputs, &page, &dead).await? {
            if let Some(row) =
                lacking.iter_mut().find(|row| row.at_ms == inputs.at_ms && row.decision_id == inputs.key)
            {
                row.body = [&row.body[..], &inputs.body[..]].concat().into();
            }
        }
        Ok(rows)
    }

    async fn live_rows(
        &self,
        table: &RowStatements,
        customer: &CustomerKey,
        kind: RowKind,
        page: &Page,
        dead: &DeadSpans,
    ) -> Result<Vec<StoredRow>, StoreError> {
        let mut found = Vec::new();
        // Before everything at `to_ms`, as no key is empty; or before the row that the last page ended with.
        let mut below = (page.to_ms, String::new());
        if let Some(after) = page.after.clone().filter(|after| *after < below) {
            below = after;
        }
        while found.len() < page.rows_max {
            let wanted = ROWS_AT_ONCE.min(page.rows_max - found.len());
            let rows = self.rows_in(table, customer, kind, page.from_ms, &below, wanted).await?;
            let count = rows.len();
            if let Some(last) = rows.last() {
                below = (last.at_ms, last.key.clone());
            }
            found.extend(rows.into_iter().filter(|row| !dead.covers(row.timestamp)));
            if count < wanted {
                break;
            }
        }
        Ok(found)
    }

    pub(super) async fn rows_below(
        &self,
        customer: &CustomerKey,
        kind: RowKind,
        from_ms: i64,
        below: &(i64, String),
        rows_max: usize,
    ) -> Result<Vec<StoredRow>, StoreError> {
        self.rows_in(&self.statements.customers, customer, kind, from_ms, below, rows_max).await
    }

    async fn rows_in(
        &self,
        table: &RowStatements,
        customer: &CustomerKey,
        kind: RowKind,
        from_ms: i64,
        below: &(i64, String),
        rows_max: usize,
    ) -> Result<Vec<StoredRow>, StoreError> {
        let kind = kind.code();
        let values = (
            &*customer.id,
            kind,
            below.0,
            &*below.1,
            kind,
            from_ms,
            "",
            i32::try_from(rows_max).unwrap_or(i32::MAX),
        );
        let answer = self.client.read(&table.rows, values).await?;
        let rows = answer.rows::<(i64, String, Vec<u8>, i64)>().map_err(|error| outcome::of_shape(&error))?;
        let found = rows.map(|row| {
            let (at_ms, key, body, written) = row.map_err(|error| outcome::of_shape(&error))?;
            Ok(StoredRow { at_ms, key, body: body.into(), timestamp: WriteTimestamp::from_micros(written) })
        });
        found.collect()
    }

    pub(super) async fn row(
        &self,
        table: &RowStatements,
        customer: &CustomerKey,
        kind: RowKind,
        at_ms: i64,
        key: &str,
    ) -> Result<Option<(Vec<u8>, WriteTimestamp)>, StoreError> {
        let values = (&*customer.id, kind.code(), at_ms, key);
        let answer = self.client.read(&table.row, values).await?;
        let row = answer.maybe_first_row::<(Vec<u8>, i64)>().map_err(|error| outcome::of_shape(&error))?;
        Ok(row.map(|(body, written)| (body, WriteTimestamp::from_micros(written))))
    }

    pub(super) async fn dead(&self, customer: &CustomerKey) -> Result<DeadSpans, StoreError> {
        let answer = self.client.read(&self.statements.dead, (&*customer.id,)).await?;
        let row = answer.maybe_first_row::<(String, Option<BTreeMap<i64, i64>>)>();
        let spans = row.map_err(|error| outcome::of_shape(&error))?.and_then(|(_, spans)| spans);
        let timestamps = |(from, to)| (WriteTimestamp::from_micros(from), WriteTimestamp::from_micros(to));
        Ok(DeadSpans(spans.unwrap_or_default().into_iter().map(timestamps).collect()))
    }

    /// As [`dead`](Self::dead), and everything after the customer's last write: decisions are written before their turn is saved.
    async fn dead_or_unsaved(&self, customer: &CustomerKey) -> Result<DeadSpans, StoreError> {
        let answer = self.client.read(&self.statements.load_with_dead, (&*customer.id,)).await?;
        let row = answer.maybe_first_row::<Row>().map_err(|error| outcome::of_shape(&error))?;
        let columns = row.map(|row| row.columns).unwrap_or_default();
        let saved = customer_from_cells(columns.get(2..).unwrap_or_default())?;
        let mut spans = vec![(saved.map_or(WriteTimestamp::NEVER, |(_, at)| at), WriteTimestamp(u64::MAX))];
        if let Some(Some(CqlValue::Map(dead))) = columns.get(1) {
            let timestamp = |value: &CqlValue| value.as_bigint().map(WriteTimestamp::from_micros);
            spans.extend(dead.iter().filter_map(|(from, to)| timestamp(from).zip(timestamp(to))));
        }
        Ok(DeadSpans(spans))
    }

    async fn decision_by_id(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        for table in [&self.statements.decisions, &self.statements.customers] {
            let Some((place, _)) = self.row(table, customer, RowKind::DecisionIndex, 0, decision_id).await?
            else {
                continue;
            };
            let at_ms = place.try_into().map(i64::from_le_bytes);
            let at_ms =
                at_ms.map_err(|_| StoreError::Corrupt("a decision's position is not a valid time".into()))?;
            let row = self.row(table, customer, RowKind::Decision, at_ms, decision_id);
            let (Some((body, timestamp)), dead) = try_join(row, self.dead_or_unsaved(customer)).await? else {
                continue;
            };
            if at_ms >= self.retention.cutoffs().decisions_ms && !dead.covers(timestamp) {
                let row = DecisionRow { decision_id: decision_id.to_owned(), at_ms, body: body.into() };
                let rows = self.with_inputs(customer, vec![row]).await?;
                return Ok(decision_chain::resolve_chains(self, customer, rows, self.retention.cutoffs())
                    .await?
                    .pop());
            }
        }
        Ok(None)
    }
}

#[async_trait]
impl DecisionLog for Scylla {
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError> {
        let page = page.since(self.retention.cutoffs().contacts_ms);
        let found = self.page(customer, RowKind::Contact, &page).await?;
        let row = |row: StoredRow| ContactRow { contact_id: row.key, at_ms: row.at_ms, body: row.body };
        Ok(found.into_iter().map(row).collect())
    }

    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError> {
        decision_chain::read_page(self, customer, page, self.retention.cutoffs()).await
    }

    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        let page = page.since(self.retention.cutoffs().stored_decisions_ms());
        let found = self.decision_page(customer, &page).await?;
        let row = |row: StoredRow| DecisionRow { decision_id: row.key, at_ms: row.at_ms, body: row.body };
        self.with_inputs(customer, found.into_iter().map(row).collect()).await
    }

    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        self.decision_by_id(customer, decision_id).await
    }

    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError> {
        let page = page.since(self.retention.cutoffs().plans_ms);
        let found = self.page(customer, RowKind::Plan, &page).await?;
        let row = |row: StoredRow| PlanRow { entry_id: row.key, at_ms: row.at_ms, body: row.body };
        Ok(found.into_iter().map(row).collect())
    }

    /// The servers remove rows by themselves when their time to live is over.
    async fn purge_expired(&self, before: RetentionCutoffs) -> Result<PurgeProgress, StoreError> {
        self.retention.advance(before);
        Ok(PurgeProgress::default())
    }
}
