//! The contract for loading, saving and erasing customers. Snapshots are opaque bytes.
//!
//! A save is atomic: a turn's snapshot and rows appear together or not at all.
//!
//! Callers must support two ways of fencing former owners. Compare-and-set stores (memory, embedded) reject the write with
//! [`Fenced`](crate::StoreError::Fenced) or [`Conflict`](crate::StoreError::Conflict). A last-write-wins store (Scylla) writes
//! blindly under a timestamp derived from the fence, so a stale write succeeds but is never visible, and those errors are
//! best-effort. Callers must therefore check their lease between loading and saving, and between saving and replying.
//!
//! A loaded state is not *final* while a former owner's write, or one with an unknown outcome, may still arrive
//! and replace it. The caller saves or [finalises](CustomerStore::finalize_state) such a state before it exposes it.

use crate::{FactRow, Store, StoreError};
use async_trait::async_trait;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A customer's storage key. The hash locates it, and the id resolves collisions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CustomerKey {
    /// Stable 64-bit hash of the id.
    pub hash: u64,
    /// The external customer id, 1 to 128 bytes.
    pub id: Arc<str>,
}

/// A fencing token: the epoch of the shard's owner.
///
/// A write that carries a smaller fence than the customer was last written with comes from a former owner and is
/// refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fence(pub u64);

/// A customer as last saved.
#[derive(Clone, Debug, Eq)]
pub struct StoredCustomer {
    /// The fence of the last save.
    pub fence: Fence,
    /// How many turns have been saved; the first save makes revision 1.
    pub revision: u64,
    /// The encoded customer.
    pub snapshot: Arc<[u8]>,
    /// Set by a store that cannot tell whether the state is final: in a last-write-wins store, to the position of the loaded write in
    /// its epoch. A save that builds on it then supersedes all writes in flight, at the cost of a full snapshot. An owner who knows
    /// that the state is final clears this.
    pub sequence: Option<u32>,
}

impl StoredCustomer {
    /// A final state.
    pub fn new(fence: Fence, revision: u64, snapshot: Arc<[u8]>) -> StoredCustomer {
        StoredCustomer { fence, revision, snapshot, sequence: None }
    }
}

/// Ignores the sequence, which differs between stores.
impl PartialEq for StoredCustomer {
    fn eq(&self, other: &Self) -> bool {
        (self.fence, self.revision, &self.snapshot) == (other.fence, other.revision, &other.snapshot)
    }
}

/// One turn's writes.
#[derive(Clone, Debug)]
pub struct Save {
    pub customer: CustomerKey,
    /// The owner's epoch.
    pub fence: Fence,
    /// The new revision, which may replace only `revision - 1`. Revision 1 creates the customer.
    pub revision: u64,
    /// The encoded customer after the turn.
    pub snapshot: Arc<[u8]>,
    /// The state being replaced, as the base for a delta. `None` is always correct, but may cost a full snapshot write and a
    /// read.
    pub before: Option<StoredCustomer>,
    /// Contacts that the turn made or changed; a row replaces the one with the same `contact_id`.
    pub contacts: Vec<ContactRow>,
    pub decisions: Vec<DecisionRow>,
    /// New entries for the ledger of issued plans. The ledger is append-only, and ids are never reused.
    pub plans: Vec<PlanRow>,
    /// The turn's entry in the outbound event log, if any.
    pub facts: Option<FactRow>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactRow {
    /// Unique within the customer.
    pub contact_id: String,
    /// The reservation time, in Unix milliseconds. Must not change for a given contact.
    pub at_ms: i64,
    /// The encoded contact.
    pub body: Arc<[u8]>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecisionRow {
    /// Unique within the customer.
    pub decision_id: String,
    /// The decision time, in Unix milliseconds.
    pub at_ms: i64,
    /// The encoded decision. Reads return everything needed to replay it, while the stored form may be a link of a
    /// [chain](crate::decision_chain).
    pub body: Arc<[u8]>,
}

/// An entry in a customer's ledger of price plans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanRow {
    /// Unique within the customer.
    pub entry_id: String,
    /// The event time, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    /// The encoded entry.
    pub body: Arc<[u8]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Erasure {
    /// Snapshots removed, 0 or 1.
    pub snapshots: u64,
    /// Contact rows removed.
    pub contacts: u64,
    /// Decision rows removed.
    pub decisions: u64,
    /// Ledger entries removed.
    pub plans: u64,
}

/// A range of tokens. A token is a store-specific hash of a customer id, distributed uniformly over `i64`.
pub type TokenRange = RangeInclusive<i64>;

/// Splits the token space into `parts` equal ranges, and returns the one at index `part`.
///
/// # Panics
/// If `parts` is 0.
pub fn token_range(part: usize, parts: usize) -> TokenRange {
    let start = |part: usize| i128::from(i64::MIN) + ((part as i128) << 64) / parts as i128;
    start(part) as i64..=(start(part + 1) - 1) as i64
}

/// A position in a scan of customers: the last token that was read, in decimal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanCursor(pub(crate) String);

impl ScanCursor {
    /// The cursor as text, for resuming later.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the token, or `None` if the cursor is malformed.
    pub fn token(&self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// The tokens of a range that follow a cursor; `None` if none is left.
    pub fn remaining(tokens: TokenRange, after: Option<&Self>) -> Result<Option<TokenRange>, StoreError> {
        let (first, last) = tokens.into_inner();
        match after.map(ScanCursor::token) {
            None => Ok(Some(first..=last)),
            Some(Some(token)) => Ok((token < last).then(|| first.max(token + 1)..=last)),
            Some(None) => Err(StoreError::Unavailable("invalid scan cursor".into())),
        }
    }

    /// The fraction of the token space before the cursor, from 0 to 1.
    pub fn progress(&self) -> Option<f64> {
        Some((self.token()? as f64 - i64::MIN as f64) / 2f64.powi(64))
    }
}

/// Wraps cursor text from this store. Invalid text is rejected when it is used.
impl From<String> for ScanCursor {
    fn from(text: String) -> Self {
        ScanCursor(text)
    }
}

/// One page of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CustomerPage {
    /// Customer ids with their states. May be empty even if more pages follow.
    pub customers: Vec<(Arc<str>, StoredCustomer)>,
    /// The cursor of the next page; `None` after the last.
    pub next: Option<ScanCursor>,
}

/// A page whose states may not be assembled yet. That is most of a scan's work, so the caller chooses its thread.
pub struct RawCustomerPage {
    pub customers: RawCustomers,
    pub next: Option<ScanCursor>,
}

/// Assembles the [customers of a page](CustomerPage::customers).
pub type RawCustomers = Box<dyn FnOnce() -> Result<Vec<(Arc<str>, StoredCustomer)>, StoreError> + Send>;

impl From<CustomerPage> for RawCustomerPage {
    fn from(CustomerPage { customers, next }: CustomerPage) -> Self {
        RawCustomerPage { customers: Box::new(|| Ok(customers)), next }
    }
}

#[async_trait]
pub trait CustomerStore: Send + Sync {
    /// A low-priority handle for bulk loads; `None` if the store has no priorities.
    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        None
    }

    /// Reads the customer, `None` when there is none (never saved, or erased).
    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError>;

    /// Saves one turn atomically. After `Ok`, the turn survives a crash or power loss, unless a newer owner has written (see the module
    /// documentation).
    ///
    /// Errors: [`Fenced`](crate::StoreError::Fenced) when a newer owner has written,
    /// [`Conflict`](crate::StoreError::Conflict) when the stored revision is not `revision - 1`,
    /// [`MaybeApplied`](crate::StoreError::MaybeApplied) when the outcome is unknown. After that, or any failure of a save with
    /// decisions, which are written ahead, the customer's state is not final.
    async fn save(&self, save: Save) -> Result<(), StoreError>;

    /// Rewrites the state that the owner has just loaded (`None`: absent), so that no earlier write can change it. A save has the same
    /// effect. A compare-and-set store writes nothing: it waits for a commit in progress, and compares.
    ///
    /// Errors: as [`save`](Self::save).
    async fn finalize_state(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        let _unused = (customer, fence, stored);
        Ok(())
    }

    /// Inserts a customer and its rows from another store, at any revision. Idempotent. For offline stores only.
    ///
    /// Errors: [`Conflict`](crate::StoreError::Conflict) if a different state is stored; otherwise as [`save`](Self::save).
    async fn restore(&self, save: Save) -> Result<(), StoreError>;

    /// Removes the customer and all its rows, fenced like [`save`](Self::save). `revision` is the one that the caller read.
    ///
    /// No later read returns the customer's data; each store documents what may remain on disk until compaction. Erasing an absent customer
    /// succeeds with zero counts. A former owner can neither resurrect the customer nor erase a newer owner's state.
    async fn erase(&self, customer: &CustomerKey, fence: Fence, revision: u64)
    -> Result<Erasure, StoreError>;

    /// The token at which a scan finds this customer.
    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError>;

    /// Up to `rows_max` customers of a range, in token order. Following `next` visits each customer exactly once; those added or
    /// erased during the scan may be missed.
    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let _unused = (tokens, rows_max);
        Err(StoreError::Unavailable("this store can't be scanned".into()))
    }

    /// Like [`scan`](Self::scan).
    async fn scan_raw(&self, tokens: TokenRange, rows_max: usize) -> Result<RawCustomerPage, StoreError> {
        self.scan(tokens, rows_max).await.map(RawCustomerPage::from)
    }

    /// Scans all tokens after a cursor, or from the start if it is `None`.
    async fn scan_all(&self, after: Option<ScanCursor>, rows_max: usize) -> Result<CustomerPage, StoreError> {
        self.scan_range(i64::MIN..=i64::MAX, after, rows_max).await
    }

    /// Like [`scan_all`](Self::scan_all), but within a token range.
    async fn scan_range(
        &self,
        tokens: TokenRange,
        after: Option<ScanCursor>,
        rows_max: usize,
    ) -> Result<CustomerPage, StoreError> {
        match ScanCursor::remaining(tokens, after.as_ref())? {
            Some(tokens) => self.scan(tokens, rows_max).await,
            None => Ok(CustomerPage { customers: Vec::new(), next: None }),
        }
    }
}
