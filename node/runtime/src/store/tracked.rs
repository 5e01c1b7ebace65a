//! The store as features use it: their writes of records, rows and activations count as [`effects`] of the current request.
//!
//! Customers are changed only by turns, which use the store directly, and whose effects the router records.

use crate::effects;
use async_trait::async_trait;
use std::sync::Arc;
use storage::shared_log::SharedLog;
use storage::{
    Activation, ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionLog, DecisionRow, Erasure,
    FactLog, FactOffset, FactPage, Fence, KeyValueStore, LearnedTableStore, LogInfo, Page, PlanRow,
    PlaybookRow, PlaybookStore, PurgeProgress, QuotaLease, QuotaStore, RawCustomerPage, RawPage, Record,
    RecordWrite, RetentionCutoffs, Row, RowRange, RowStore, Save, Store, StoreError, StoredCustomer,
    StoredDictionary, StoredFacts, TimerIndex, TimerRow, TokenRange,
};

/// Wraps a store.
pub fn track_writes(store: Arc<dyn Store>) -> Arc<dyn Store> {
    Arc::new(Tracked(store))
}

struct Tracked(Arc<dyn Store>);

/// Implements a store trait by forwarding the listed methods. Other methods follow the list.
macro_rules! forward {
    (
        impl $store:ident {$(fn $method:ident($($argument:ident: $type:ty),*) -> $output:ty;)+}
        $($others:tt)*
    ) => {
        #[async_trait]
        impl $store for Tracked {
            $(async fn $method(&self, $($argument: $type),*) -> Result<$output, StoreError> {
                self.0.$method($($argument),*).await
            })+

            $($others)*
        }
    };
}

forward! {
    impl KeyValueStore {
        fn record(key: &str) -> Option<Record>;
        fn peek_record(key: &str) -> Option<Record>;
        fn scan_keys(prefix: &str, after: Option<&str>, limit: usize) -> Vec<String>;
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let result = self.0.write_record(write).await;
        if matches!(result, Ok(true) | Err(StoreError::MaybeApplied(_))) {
            effects::record();
        }
        result
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.0.on_record_change(listener);
    }
}

forward! {
    impl RowStore {
        fn rows(range: RowRange<'_>, now_ms: i64) -> Vec<Row>;
        fn scan_partitions(after: Option<&str>, limit: usize) -> Vec<String>;
    }

    /// Some partitions may be written despite any error.
    async fn write_rows(&self, rows: Vec<Row>, now_ms: i64) -> Result<(), StoreError> {
        effects::record();
        self.0.write_rows(rows, now_ms).await
    }

    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError> {
        effects::record();
        self.0.delete_partition(partition, version).await
    }
}

forward! {
    impl PlaybookStore {
        fn put_playbook(row: PlaybookRow) -> ();
        fn playbook(id: &str) -> Option<PlaybookRow>;
        fn playbooks() -> Vec<(String, i64)>;
        fn activations() -> Vec<Activation>;
        fn put_dictionary(dictionary: StoredDictionary) -> ();
        fn dictionary() -> Option<StoredDictionary>;
    }

    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError> {
        let result = self.0.activate(activation, expected_count).await;
        if matches!(result, Ok(()) | Err(StoreError::MaybeApplied(_))) {
            effects::record();
        }
        result
    }
}

forward! {
    impl CustomerStore {
        fn load(customer: &CustomerKey) -> Option<StoredCustomer>;
        fn save(save: Save) -> ();
        fn finalize_state(customer: &CustomerKey, fence: Fence, stored: Option<&StoredCustomer>) -> ();
        fn restore(save: Save) -> ();
        fn erase(customer: &CustomerKey, fence: Fence, revision: u64) -> Erasure;
        fn scan(tokens: TokenRange, rows_max: usize) -> CustomerPage;
        fn scan_raw(tokens: TokenRange, rows_max: usize) -> RawCustomerPage;
    }

    fn for_bulk(&self) -> Option<Arc<dyn Store>> {
        self.0.for_bulk().map(track_writes)
    }

    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        self.0.scan_token(customer)
    }
}

forward! {
    impl DecisionLog {
        fn raw_contacts(customer: &CustomerKey, page: Page) -> RawPage<ContactRow>;
        fn raw_plans(customer: &CustomerKey, page: Page) -> RawPage<PlanRow>;
        fn contacts(customer: &CustomerKey, page: Page) -> Vec<ContactRow>;
        fn stored_decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow>;
        fn decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow>;
        fn decision(customer: &CustomerKey, decision_id: &str) -> Option<DecisionRow>;
        fn plans(customer: &CustomerKey, page: Page) -> Vec<PlanRow>;
        fn purge_expired(cutoffs: RetentionCutoffs) -> PurgeProgress;
    }
}

forward! {
    impl LearnedTableStore {
        fn legacy_shard_counts(part: u32) -> Vec<Vec<u8>>;
        fn delete_legacy_shard_counts() -> ();
        fn put_learned_table(id: &str, body: Arc<[u8]>) -> ();
        fn delete_learned_table(id: &str) -> ();
        fn learned_table_ids() -> Vec<String>;
        fn learned_table(id: &str) -> Option<Arc<[u8]>>;
    }
}

forward! {
    impl FactLog {
        fn facts(after: Option<FactOffset>, turns_max: usize) -> FactPage;
        fn facts_of_log(log: u32, after_us: Option<i64>, turns_max: usize) -> FactPage;
        fn fact_logs() -> Vec<LogInfo>;
        fn customer_facts(customer: &CustomerKey, before: Option<FactOffset>, turns_max: usize) -> Vec<StoredFacts>;
        fn restore_facts(turns: Vec<StoredFacts>) -> ();
    }

    fn shared_log(&self) -> Option<SharedLog<'_>> {
        self.0.shared_log()
    }
}

forward! {
    impl TimerIndex {
        fn put_timers(fence: Fence, rows: Vec<TimerRow>) -> ();
        fn remove_timers(fence: Fence, rows: Vec<TimerRow>) -> ();
        fn due(shard: u32, until_ms: i64, rows_max: usize) -> Vec<TimerRow>;
        fn peek_due(shard: u32) -> Vec<TimerRow>;
        fn due_shards(after: Option<u32>, limit: usize) -> Vec<u32>;
    }

    fn defer_timer_removal(&self, fence: Fence, rows: Vec<TimerRow>) -> Vec<TimerRow> {
        self.0.defer_timer_removal(fence, rows)
    }
}

forward! {
    impl QuotaStore {
        fn lease_quota(lease: QuotaLease) -> u64;
        fn release_quota(name: &str, units: u64) -> ();
        fn granted_quota(name: &str) -> u64;
        fn totals() -> Vec<(String, u64)>;
    }
}
