//! The contract for looking back: a customer's contacts, decisions and ledger of plans, newest first, in pages.
//!
//! Rows are written by [`CustomerStore::save`](crate::CustomerStore::save), in the same atomic write as their
//! customer; here they are only read.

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
    /// The part of the page that is not past.
    pub(crate) fn since(self, before_ms: i64) -> Page {
        Page { from_ms: self.from_ms.max(before_ms), ..self }
    }
}

/// Reads a customer's past.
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

    /// Lets go of rows that are past, of all customers: from now on no read of this store finds them, and this step
    /// removes some. Moments earlier than those told before change nothing. Told again after every opening.
    async fn forget(&self, before: RowsBefore) -> Result<Forgotten, StoreError>;
}
