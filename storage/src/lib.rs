//! Persistence for customers, contacts, decisions, facts, playbooks and key-value records.
//!
//! There is no business or placement logic here: snapshots are opaque bytes, and the owner's epoch arrives as a [`Fence`].
//!
//! Read the contracts first ([`customer_store`], [`decision_log`], [`playbook_store`], [`learned_table_store`], [`quota_store`],
//! [`fact_log`], [`key_value`], [`row_store`]), then the implementations: [`memory`] (tests), [`faulty`] (fault injection),
//! [`embedded`] (SQLite, one machine) and [`scylla`] (clusters). Every store must pass the suite in `storage-contract`.
//!
//! The fact log survives the loss of a node (ADR 26): `shared_log.rs`, `node/runtime/src/store/fact_log.rs`.

pub mod customer_store;
pub mod decision_log;
pub mod decision_chain;
pub mod retention;
pub mod playbook_store;
pub mod learned_table_store;
pub mod due_index;
pub mod quota_store;
pub mod fact_log;
pub mod shared_log;
pub mod key_value;
pub mod row_store;
pub mod error;
mod compare_and_set;
#[cfg(feature = "test-util")]
pub mod memory;
#[cfg(feature = "test-util")]
pub mod faulty;
pub mod embedded;
pub mod delta;
pub mod scylla;
pub mod transfer;
pub mod options;
pub mod metrics;
pub mod check;

pub use customer_store::{
    ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionRow, Erasure, Fence, PlanRow,
    RawCustomerPage, RawCustomers, Save, ScanCursor, StoredCustomer, TokenRange, token_range,
};
pub use decision_log::{DecisionLog, Page, RawPage};
pub use due_index::{BULK_TIMERS_OFFSET, PARKED_OFFSET, TimerIndex, TimerRow};
pub use embedded::{CompactionStats, Embedded};
pub use error::StoreError;
pub use fact_log::{FactLog, FactOffset, FactPage, FactRow, LogInfo, OwnerCheck, StoredFacts};
#[cfg(feature = "test-util")]
pub use faulty::Faulty;
pub use key_value::{KeyValueStore, Record, RecordWrite, Ttl};
pub use learned_table_store::LearnedTableStore;
#[cfg(feature = "test-util")]
pub use memory::Memory;
pub use options::{BulkSession, EmbeddedOptions, ScyllaOptions, ScyllaTls, Tablets};
pub use playbook_store::{Activation, PlaybookRow, PlaybookStore, StoredDictionary};
pub use quota_store::{QUOTA_RETENTION_MS, QuotaLease, QuotaStore, grantable};
pub use retention::{PurgeProgress, RetentionCutoffs};
pub use row_store::{Row, RowRange, RowStore, RowVersions, customer_partition};
pub use scylla::Scylla;

/// Everything a node needs from its store.
pub trait Store:
    CustomerStore
    + DecisionLog
    + PlaybookStore
    + LearnedTableStore
    + TimerIndex
    + QuotaStore
    + FactLog
    + KeyValueStore
    + RowStore
{
}

impl<S> Store for S where
    S: CustomerStore
        + DecisionLog
        + PlaybookStore
        + LearnedTableStore
        + TimerIndex
        + QuotaStore
        + FactLog
        + KeyValueStore
        + RowStore
{
}
