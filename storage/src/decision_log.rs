//! The contract for paging through a customer's contacts, decisions and ledger, newest first.
//!
//! [`CustomerStore::save`](crate::CustomerStore::save) writes these rows atomically with the customer.

use crate::{ContactRow, CustomerKey, DecisionRow, PlanRow, PurgeProgress, RetentionCutoffs, StoreError};
use async_trait::async_trait;

/// A page request for rows in descending time order.
#[derive(Clone, Debug)]
pub struct Page {
    /// The inclusive lower bound, in Unix milliseconds.
    pub from_ms: i64,
    /// The exclusive upper bound.
    pub to_ms: i64,
    /// The cursor: `(at_ms, id)` of the previous page's last row.
    pub after: Option<(i64, String)>,
    pub rows_max: usize,
}

impl Page {
    /// Excludes expired rows from the page.
    pub(crate) fn since(self, cutoff_ms: i64) -> Page {
        Page { from_ms: self.from_ms.max(cutoff_ms), ..self }
    }
}

/// A page of rows, and the rows of uncommitted turns that lie within it.
///
/// In a last-write-wins store, an uncommitted turn overwrites a committed row with the same key. Only the customer's state tells
/// whether there was one.
#[derive(Clone, Debug)]
pub struct RawPage<R> {
    pub committed: Vec<R>,
    pub uncommitted: Vec<R>,
}

/// Reads a customer's history.
#[async_trait]
pub trait DecisionLog: Send + Sync {
    /// Contacts, newest first; equal times by descending id.
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError>;

    /// Like [`contacts`](Self::contacts), with the rows that it skips.
    async fn raw_contacts(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<RawPage<ContactRow>, StoreError> {
        Ok(RawPage { committed: self.contacts(customer, page).await?, uncommitted: Vec::new() })
    }

    /// Decisions as they were saved, newest first, including expired ones that later ones may need. For copying a store.
    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError>;

    /// Decisions, newest first; equal times by descending id. Each body is self-contained ([`crate::decision_chain`]).
    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError>;

    /// Reads one decision, with a self-contained body.
    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError>;

    /// Entries of the ledger of plans, newest first; equal times by descending id.
    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError>;

    /// Like [`plans`](Self::plans), with the rows that it skips.
    async fn raw_plans(&self, customer: &CustomerKey, page: Page) -> Result<RawPage<PlanRow>, StoreError> {
        Ok(RawPage { committed: self.plans(customer, page).await?, uncommitted: Vec::new() })
    }

    /// Advances the retention cutoffs, hiding older rows at once, and deletes one batch of them. Cutoffs never move back. They
    /// are not persisted, so call this again after opening.
    async fn purge_expired(&self, cutoffs: RetentionCutoffs) -> Result<PurgeProgress, StoreError>;
}
