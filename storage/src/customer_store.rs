//! The contract for customers: load a snapshot, save the next one, erase.
//!
//! A save is all or nothing: the snapshot and the rows of the same turn appear together or not at all. Leaves out
//! what a snapshot means.
//!
//! Stores keep former owners out in one of two ways, and callers work with either. A store that compares (memory,
//! embedded) looks before it writes and refuses: [`Fenced`](crate::StoreError::Fenced),
//! [`Conflict`](crate::StoreError::Conflict). A store that orders (Scylla) writes without looking, under a timestamp made of the
//! fence, and the highest timestamp wins: a former owner's write is taken and never seen. There the refusals come only where
//! the store happens to know better, and what a caller must do for its part is to call
//! [`take_over`](CustomerStore::take_over) before it shows what it has read, and to look at its lease after a save and before
//! it answers.

use crate::{FactRow, Store, StoreError};
use async_trait::async_trait;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Where a customer is kept: the hash places it, the id tells it from another customer with the same hash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CustomerKey {
    /// Stable 64-bit hash of the id.
    pub hash: u64,
    /// The customer's id as the outside names it, 1 to 128 bytes.
    pub id: Arc<str>,
}

/// The epoch as storage sees it.
///
/// A write that carries a smaller fence than the customer was last written with comes from a former owner and is
/// refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fence(pub u64);

/// A customer as last saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredCustomer {
    /// The fence of the last save.
    pub fence: Fence,
    /// How many turns have been saved; the first save makes revision 1.
    pub revision: u64,
    /// The encoded customer.
    pub snapshot: Arc<[u8]>,
}

/// One turn's writes.
#[derive(Clone, Debug)]
pub struct Save {
    /// Whose turn it was.
    pub customer: CustomerKey,
    /// The owner's epoch.
    pub fence: Fence,
    /// The revision this save makes. It replaces `revision - 1` and nothing else; 1 means "not there before".
    pub revision: u64,
    /// The encoded customer after the turn.
    pub snapshot: Arc<[u8]>,
    /// What this save replaces, as the caller read or saved it. A store that writes changes needs it; `None` costs such
    /// a store a whole snapshot and perhaps a read, and is never wrong.
    pub before: Option<StoredCustomer>,
    /// Contacts that the turn made or changed; a row replaces the one with the same `contact_id`.
    pub contacts: Vec<ContactRow>,
    /// Decisions that the turn took.
    pub decisions: Vec<DecisionRow>,
    /// What the turn enters in the ledger of issued plans. Entries are added and never changed: no id is given twice.
    pub plans: Vec<PlanRow>,
    /// What the turn tells others; `None`: nothing happened that anybody outside would ask for.
    pub facts: Option<FactRow>,
}

/// A contact as remembered beside its customer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactRow {
    /// Unique within the customer.
    pub contact_id: String,
    /// When it was reserved, milliseconds since 1970 in UTC. Never another time for the same contact.
    pub at_ms: i64,
    /// The encoded contact.
    pub body: Arc<[u8]>,
}

/// A decision as remembered beside its customer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecisionRow {
    /// Unique within the customer.
    pub decision_id: String,
    /// When it was taken, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    /// As read: the encoded decision with everything needed to replay it. As saved, it may be a link of a
    /// [chain](crate::decision_chain).
    pub body: Arc<[u8]>,
}

/// An entry in the ledger of plans issued to a customer, as remembered beside it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanRow {
    /// Unique within the customer.
    pub entry_id: String,
    /// When what it tells happened, milliseconds since 1970 in UTC.
    pub at_ms: i64,
    /// The encoded entry.
    pub body: Arc<[u8]>,
}

/// What an erasure removed.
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

/// A range of tokens. A token is a store's own hash of a customer's id, so customers lie evenly over all of `i64`.
pub type TokenRange = RangeInclusive<i64>;

/// Part `part` of `parts` equal ranges that cover all tokens.
///
/// # Panics
/// If `parts` is 0.
pub fn token_range(part: usize, parts: usize) -> TokenRange {
    let start = |part: usize| i128::from(i64::MIN) + ((part as i128) << 64) / parts as i128;
    start(part) as i64..=(start(part + 1) - 1) as i64
}

/// A position in a scan of customers: the last token that was read, in decimal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalkPlace(pub(crate) String);

impl WalkPlace {
    /// The place as text, to go on with later.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its token; `None` for text that no store wrote.
    pub fn token(&self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// The share of all customers that lies before it, between 0 and 1.
    pub fn share(&self) -> Option<f64> {
        Some((self.token()? as f64 - i64::MIN as f64) / 2f64.powi(64))
    }
}

/// From the text of a place that this store named before; a store refuses what it never named.
impl From<String> for WalkPlace {
    fn from(text: String) -> Self {
        WalkPlace(text)
    }
}

/// Some of all customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalkPage {
    /// Ids and what is stored under them. May be empty before the end.
    pub customers: Vec<(Arc<str>, StoredCustomer)>,
    /// Where to go on; `None`: this was the last page.
    pub next: Option<WalkPlace>,
}

/// Remembers customers.
#[async_trait]
pub trait CustomerStore: Send + Sync {
    /// The same store for calls of bulk loads: they come after calls whose answers somebody waits for. `None`: this store
    /// does not tell them apart.
    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        None
    }

    /// Reads the customer, `None` when there is none (never saved, or erased).
    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError>;

    /// The same for somebody who writes nothing of the customer: it may be read while its owner writes it.
    async fn load_to_show(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        self.load(customer).await
    }

    /// Makes one turn durable, all or nothing. When it answers `Ok`, the turn survives the loss of the process and of
    /// power, unless a newer owner has written: see the module's text for what stores promise then.
    ///
    /// Errors: [`Fenced`](crate::StoreError::Fenced) when a newer owner has written,
    /// [`Conflict`](crate::StoreError::Conflict) when the stored revision is not `revision - 1`,
    /// [`MaybeApplied`](crate::StoreError::MaybeApplied) when the outcome is unknown.
    async fn save(&self, save: Save) -> Result<(), StoreError>;

    /// Makes what was read under an older fence this owner's, so that nothing a former owner still has on its way can
    /// change it. Called before anything of `stored` is shown, unless the same turn saves: that takes over as well. A
    /// store that compares has nothing to do.
    ///
    /// Errors: as [`save`](Self::save).
    async fn take_over(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: &StoredCustomer,
    ) -> Result<(), StoreError> {
        let _nothing_to_do = (customer, fence, stored);
        Ok(())
    }

    /// Makes certain what is stored of a customer, as its owner has just read it (`None`: nobody): no earlier write of which nobody knows
    /// what became of it can change it any more. A store that compares has nothing to do.
    ///
    /// Errors: as [`save`](Self::save).
    async fn make_certain(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        let _nothing_to_do = (customer, fence, stored);
        Ok(())
    }

    /// Puts a customer with its rows as another store had it, at whatever revision, where nobody is. Repeating it changes
    /// nothing. For stores that nobody serves from.
    ///
    /// Errors: [`Conflict`](crate::StoreError::Conflict) when somebody else is there; as [`save`](Self::save).
    async fn restore(&self, save: Save) -> Result<(), StoreError>;

    /// Removes the customer and every row of it. The same fencing as [`save`](Self::save): `revision` is the one
    /// the caller read. Afterwards no read finds anything of the customer; a store says itself what may be left in its
    /// files until they are compacted. Erasing a customer that is not there is `Ok` with zero counts. A former owner
    /// can neither bring the customer back nor erase its successor.
    async fn erase(&self, customer: &CustomerKey, fence: Fence, revision: u64)
    -> Result<Erasure, StoreError>;

    /// The first customers of a range, in token order, at most `rows_max` of them. Reading on after each page's `next` meets
    /// every customer that was there all the time exactly once; one that comes or goes meanwhile may be met or not.
    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<WalkPage, StoreError> {
        let _not_by_this_store = (tokens, rows_max);
        Err(StoreError::Unavailable("this store can't be scanned".into()))
    }

    /// [`scan`](Self::scan) of all tokens after a place (`None`: from the beginning).
    async fn walk(&self, after: Option<WalkPlace>, rows_max: usize) -> Result<WalkPage, StoreError> {
        self.walk_range(i64::MIN..=i64::MAX, after, rows_max).await
    }

    /// The same within a range.
    async fn walk_range(
        &self,
        tokens: TokenRange,
        after: Option<WalkPlace>,
        rows_max: usize,
    ) -> Result<WalkPage, StoreError> {
        let (first, last) = tokens.into_inner();
        match after.map(|place| place.token()) {
            None => self.scan(first..=last, rows_max).await,
            Some(Some(token)) if token < last => self.scan(first.max(token + 1)..=last, rows_max).await,
            Some(Some(_)) => Ok(WalkPage { customers: Vec::new(), next: None }),
            Some(None) => {
                Err(StoreError::Unavailable("a scan continues from a place that a page named".into()))
            }
        }
    }
}
