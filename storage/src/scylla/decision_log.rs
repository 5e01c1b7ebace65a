//! Reads a customer's contacts and decisions, newest first, skipping those of uncommitted turns.

use super::customer_store::RowKind;
use super::dead_spans::DeadSpans;
use super::statements::RowStatements;
use super::write_timestamp::WriteTimestamp;
use super::{Scylla, cell};
use crate::decision_chain::ChainLink;
use crate::{
    ContactRow, CustomerKey, DecisionLog, DecisionRow, Page, PlanRow, PurgeProgress, RawPage,
    RetentionCutoffs, StoreError, decision_chain,
};
use async_trait::async_trait;
use futures_util::future::try_join;
use scylla::value::{CqlValue, Row};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Rows per request. A decision contains a snapshot, so a page is at most a few hundred kilobytes.
const PAGE_ROWS: usize = 100;

/// A row with its write timestamp.
pub(super) struct StoredRow {
    pub at_ms: i64,
    pub key: String,
    pub body: Arc<[u8]>,
    timestamp: WriteTimestamp,
}

impl Scylla {
    async fn page<R>(
        &self,
        customer: &CustomerKey,
        kind: RowKind,
        page: &Page,
        convert: fn(StoredRow) -> R,
    ) -> Result<RawPage<R>, StoreError> {
        let dead_spans = self.dead_spans(customer).await?;
        let rows = self.read_rows(&self.statements.customers, customer, kind, page, &dead_spans).await?;
        Ok(RawPage {
            committed: rows.committed.into_iter().map(convert).collect(),
            uncommitted: rows.uncommitted.into_iter().map(convert).collect(),
        })
    }

    /// Merges decisions from the `decisions` table with older ones from `customers`.
    async fn decision_page(&self, customer: &CustomerKey, page: &Page) -> Result<Vec<StoredRow>, StoreError> {
        let dead_spans = self.uncommitted_spans(customer).await?;
        let read = |table| self.read_rows(table, customer, RowKind::Decision, page, &dead_spans);
        let (newer, older) =
            try_join(read(&self.statements.decisions), read(&self.statements.customers)).await?;
        let mut rows = newer.committed;
        rows.extend(older.committed);
        rows.sort_by(|a, b| (b.at_ms, &b.key).cmp(&(a.at_ms, &a.key)));
        rows.truncate(page.rows_max);
        Ok(rows)
    }

    /// Appends inputs that are stored in separate rows. `rows` must be consecutive, newest first.
    async fn with_inputs(
        &self,
        customer: &CustomerKey,
        mut rows: Vec<DecisionRow>,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        let cutoff_ms = self.retention.cutoffs().stored_inputs_ms();
        let mut incomplete: Vec<&mut DecisionRow> =
            rows.iter_mut().filter(|row| row.at_ms >= cutoff_ms).collect();
        incomplete.retain(|row| ChainLink::parse(row).is_some_and(|(_, frame)| frame.lacks_inputs()));
        let (Some(newest), Some(oldest)) = (incomplete.first(), incomplete.last()) else { return Ok(rows) };
        let page = Page {
            from_ms: oldest.at_ms,
            to_ms: newest.at_ms.saturating_add(1),
            after: None,
            rows_max: usize::MAX,
        };
        // Inputs are written in the same batch as their decision, which is known to be committed.
        let table = &self.statements.decisions;
        let stored =
            self.read_rows(table, customer, RowKind::DecisionInputs, &page, &DeadSpans::default()).await?;
        for inputs in stored.committed {
            if let Some(row) =
                incomplete.iter_mut().find(|row| row.at_ms == inputs.at_ms && row.decision_id == inputs.key)
            {
                row.body = [&row.body[..], &inputs.body[..]].concat().into();
            }
        }
        Ok(rows)
    }

    async fn read_rows(
        &self,
        table: &RowStatements,
        customer: &CustomerKey,
        kind: RowKind,
        page: &Page,
        dead_spans: &DeadSpans,
    ) -> Result<RawPage<StoredRow>, StoreError> {
        let mut committed = Vec::new();
        let mut uncommitted = Vec::new();
        // Start below the cursor, or below all rows at `to_ms` (no key is empty).
        let mut below = (page.to_ms, String::new());
        if let Some(after) = page.after.clone().filter(|after| *after < below) {
            below = after;
        }
        while committed.len() < page.rows_max {
            let limit = PAGE_ROWS.min(page.rows_max - committed.len());
            let rows = self.rows_in(table, customer, kind, page.from_ms, &below, limit).await?;
            let count = rows.len();
            if let Some(last) = rows.last() {
                below = (last.at_ms, last.key.clone());
            }
            for row in rows {
                if dead_spans.covers(row.timestamp.0) { uncommitted.push(row) } else { committed.push(row) }
            }
            if count < limit {
                break;
            }
        }
        Ok(RawPage { committed, uncommitted })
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
        let response = self.client.read(&table.rows, values).await?;
        response.decode_with(|(at_ms, key, body, write_time): (i64, String, Vec<u8>, i64)| StoredRow {
            at_ms,
            key,
            body: body.into(),
            timestamp: WriteTimestamp::from_micros(write_time),
        })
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
        let response = self.client.read(&table.row, values).await?;
        let row = response.maybe_first_row::<(Vec<u8>, i64)>()?;
        Ok(row.map(|(body, write_time)| (body, WriteTimestamp::from_micros(write_time))))
    }

    pub(super) async fn dead_spans(&self, customer: &CustomerKey) -> Result<DeadSpans, StoreError> {
        let response = self.client.read(&self.statements.dead_spans, (&*customer.id,)).await?;
        let row = response.maybe_first_row::<(String, Option<BTreeMap<i64, i64>>)>()?;
        let spans = row.and_then(|(_, spans)| spans);
        Ok(DeadSpans::resolve(spans.unwrap_or_default()))
    }

    /// Like [`Self::dead_spans`], but also covers everything after the customer's last write, because decisions are written before their
    /// turn is saved.
    async fn uncommitted_spans(&self, customer: &CustomerKey) -> Result<DeadSpans, StoreError> {
        let response = self.client.read(&self.statements.load_with_dead_spans, (&*customer.id,)).await?;
        let row = response.maybe_first_row::<Row>()?;
        let columns = row.map(|row| row.columns).unwrap_or_default();
        let blobs = Vec::from_iter(columns.iter().map(|column| Some(&column.as_ref()?.as_blob()?[..])));
        let saved = match &blobs[..] {
            [_id, _spans, Some(state), deltas @ ..] => Some(cell::assemble(state, deltas)?),
            _ => None,
        };
        let last = saved.map_or(WriteTimestamp::NEVER, |(_, timestamp)| timestamp);

        let recorded = columns.get(1).and_then(|column| column.as_ref()?.as_map());
        let span = |(from, to): &(CqlValue, CqlValue)| from.as_bigint().zip(to.as_bigint());
        Ok(DeadSpans::resolve(recorded.into_iter().flatten().filter_map(span)).and_after(last.0))
    }
}

#[async_trait]
impl DecisionLog for Scylla {
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError> {
        Ok(self.raw_contacts(customer, page).await?.committed)
    }

    async fn raw_contacts(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<RawPage<ContactRow>, StoreError> {
        let page = page.since(self.retention.cutoffs().contacts_ms);
        let row = |row: StoredRow| ContactRow { contact_id: row.key, at_ms: row.at_ms, body: row.body };
        self.page(customer, RowKind::Contact, &page, row).await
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
        let stored_rows = self.decision_page(customer, &page).await?;
        let row = |row: StoredRow| DecisionRow { decision_id: row.key, at_ms: row.at_ms, body: row.body };
        self.with_inputs(customer, stored_rows.into_iter().map(row).collect()).await
    }

    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        for table in [&self.statements.decisions, &self.statements.customers] {
            let Some((time_bytes, _)) =
                self.row(table, customer, RowKind::DecisionIndex, 0, decision_id).await?
            else {
                continue;
            };
            let at_ms = time_bytes.try_into().map(i64::from_le_bytes);
            let at_ms =
                at_ms.map_err(|_| StoreError::Corrupt("a decision's position is not a valid time".into()))?;
            let row = self.row(table, customer, RowKind::Decision, at_ms, decision_id);
            let (Some((body, timestamp)), dead_spans) =
                try_join(row, self.uncommitted_spans(customer)).await?
            else {
                continue;
            };
            if at_ms >= self.retention.cutoffs().decisions_ms && !dead_spans.covers(timestamp.0) {
                let row = DecisionRow { decision_id: decision_id.to_owned(), at_ms, body: body.into() };
                let rows = self.with_inputs(customer, vec![row]).await?;
                return Ok(decision_chain::resolve_chains(self, customer, rows, self.retention.cutoffs())
                    .await?
                    .pop());
            }
        }
        Ok(None)
    }

    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError> {
        Ok(self.raw_plans(customer, page).await?.committed)
    }

    async fn raw_plans(&self, customer: &CustomerKey, page: Page) -> Result<RawPage<PlanRow>, StoreError> {
        let page = page.since(self.retention.cutoffs().plans_ms);
        let row = |row: StoredRow| PlanRow { entry_id: row.key, at_ms: row.at_ms, body: row.body };
        self.page(customer, RowKind::Plan, &page, row).await
    }

    /// Only advances the cutoffs. The servers delete rows by TTL.
    async fn purge_expired(&self, cutoffs: RetentionCutoffs) -> Result<PurgeProgress, StoreError> {
        self.retention.advance(cutoffs);
        Ok(PurgeProgress::default())
    }
}
