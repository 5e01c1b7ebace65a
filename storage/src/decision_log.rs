//! The contract for paging through a customer's contacts, decisions and ledger, newest first.
//!
//! [`CustomerStore::save`](crate::CustomerStore::save) writes these rows atomically with the customer.

use crate::{ContactRow, CustomerKey, DecisionRow, Forgotten, PlanRow, RowsBefore, StoreError};
use async_trait::async_trait;

/// Which rows to read, newest first.
#[derive(Clone, Debug)]
pub struct Page {
    /// Only rows at or after this, milliseconds since 1970 in UTC.
    pub from_ms: i64,
    /// Only rows before this.
    pub to_ms: i64,
    /// Only rows that sort after this one: `(at_ms, id)` of the last row of the page before.
    pub after: Option<(i64, String)>,
    /// At most this many rows.
    pub rows_max: usize,
}

impl Page {
    /// Excludes expired rows from the page.
    pub(crate) fn since(self, before_ms: i64) -> Page {
        Page { from_ms: self.from_ms.max(before_ms), ..self }
    }
}

/// Reads a customer's history.
#[async_trait]
pub trait DecisionLog: Send + Sync {
    /// Contacts, newest first; equal times by descending id.
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError>;

    /// Decisions as they were saved, newest first, including expired ones that later ones may need. For copying a store.
    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError>;

    /// Decisions, newest first; equal times by descending id. Each body stands alone ([`crate::decision_chain`]).
    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError>;

    /// One decision of a customer, whose body stands alone.
    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError>;

    /// Entries of the ledger of plans, newest first; equal times by descending id.
    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError>;

    /// Advances the retention cutoffs, hiding older rows at once, and deletes one batch of them. Cutoffs never move back. They
    /// are not persisted, so call this again after opening.
    async fn forget(&self, before: RowsBefore) -> Result<Forgotten, StoreError>;
}
