//! A fault-injecting store wrapper for tests.
//!
//! Faults are queued per operation or chosen by a closure; other calls pass through. It is deterministic: for random faults, use
//! a seeded generator in the closure.

use crate::key_value::ChangeListener;
use crate::{
    Activation, ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionLog, DecisionRow, Erasure,
    FactLog, FactOffset, FactPage, Fence, KeyValueStore, LearnedTableStore, Page, PlanRow, PlaybookRow,
    PlaybookStore, PurgeProgress, QuotaLease, QuotaStore, Record, RecordWrite, RetentionCutoffs, Save, Store,
    StoreError, StoredCustomer, StoredDictionary, StoredFacts, TimerIndex, TimerRow, TokenRange,
};
use crate::{Row, RowRange, RowStore};
use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::Semaphore;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operation {
    Load,
    Save,
    Restore,
    FinalizeState,
    Scan,
    Erase,
    Contacts,
    Decisions,
    Decision,
    Plans,
    PurgeExpired,
    PutPlaybook,
    Playbook,
    Playbooks,
    Activate,
    Activations,
    PutDictionary,
    Dictionary,
    LeaseQuota,
    ReleaseQuota,
    GrantedQuota,
    Totals,
    LegacyShardCounts,
    DeleteLegacyShardCounts,
    PutLearnedTable,
    LearnedTable,
    LearnedTableIds,
    DeleteLearnedTable,
    PutTimers,
    RemoveTimers,
    Due,
    Facts,
    RestoreFacts,
    Record,
    WriteRecord,
    ScanKeys,
    Rows,
    WriteRows,
    DeletePartition,
    ScanPartitions,
}

/// One call, as the closure of [`Faulty::set_fault_policy`] sees it.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    pub operation: Operation,
    /// `None` for calls without a customer, such as those for playbooks and records.
    pub customer: Option<&'a CustomerKey>,
    /// The fence of a save or an erasure.
    pub fence: Option<Fence>,
    /// The key of a record that is written.
    pub record: Option<&'a str>,
}

/// The fault injected into one call.
#[derive(Clone, Debug)]
pub enum Fault {
    /// No fault. Lets a script skip calls.
    Pass,
    /// Fails with this error, not applied.
    FailBefore(StoreError),
    /// Runs the call, but returns [`StoreError::MaybeApplied`] whatever its result.
    ApplyThenUnknown,
    /// Skips the call, and returns [`StoreError::MaybeApplied`].
    SkipThenUnknown,
    Busy,
    /// Waits at the gate, and then runs the call.
    HoldBefore(Gate),
    /// Runs the call, and then waits at the gate before returning.
    HoldAfter(Gate),
}

/// Blocks calls until the test releases them.
#[derive(Clone, Debug)]
pub struct Gate {
    arrived: Arc<Semaphore>,
    permits: Arc<Semaphore>,
}

impl Default for Gate {
    fn default() -> Self {
        Gate { arrived: Arc::new(Semaphore::new(0)), permits: Arc::new(Semaphore::new(0)) }
    }
}

impl Gate {
    /// A closed gate.
    pub fn new() -> Gate {
        Gate::default()
    }

    /// Waits until another call reaches the gate, without releasing it.
    pub async fn wait_for_arrival(&self) {
        if let Ok(arrival) = self.arrived.acquire().await {
            arrival.forget();
        }
    }

    /// Releases the longest-waiting call, or else the next to arrive.
    pub fn release(&self) {
        self.permits.add_permits(1);
    }

    /// Releases all current and future calls.
    pub fn open(&self) {
        self.permits.close();
    }

    async fn pass(&self) {
        self.arrived.add_permits(1);
        if let Ok(permit) = self.permits.acquire().await {
            permit.forget();
        }
    }
}

type FaultPolicy = dyn FnMut(&Call<'_>) -> Fault + Send;

/// Wraps a store and fails on demand.
pub struct Faulty {
    inner: Arc<dyn Store>,
    script: Mutex<Script>,
    listener: ChangeListener,
}

#[derive(Default)]
struct Script {
    queued: BTreeMap<Operation, VecDeque<Fault>>,
    policy: Option<Box<FaultPolicy>>,
    call_counts: BTreeMap<Operation, u64>,
    rows_scanned: usize,
}

impl Faulty {
    /// Wraps `inner`, initially without faults.
    pub fn new(inner: Arc<dyn Store>) -> Faulty {
        Faulty { inner, script: Mutex::default(), listener: ChangeListener::default() }
    }

    /// Queues a fault for `operation`. Each call consumes one, in order.
    pub fn queue(&self, operation: Operation, fault: Fault) {
        self.script().queued.entry(operation).or_default().push_back(fault);
    }

    /// Sets the closure that chooses a fault for calls without a queued one.
    pub fn set_fault_policy(&self, policy: impl FnMut(&Call<'_>) -> Fault + Send + 'static) {
        self.script().policy = Some(Box::new(policy));
    }

    /// Clears the queued faults and the policy.
    pub fn heal(&self) {
        let mut script = self.script();
        script.queued.clear();
        script.policy = None;
    }

    /// The number of calls of `operation`, including failed ones.
    pub fn calls(&self, operation: Operation) -> u64 {
        self.script().call_counts.get(&operation).copied().unwrap_or(0)
    }

    /// The number of customers that scans have returned.
    pub fn rows_scanned(&self) -> usize {
        self.script().rows_scanned
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock()
    }

    fn next_fault(&self, call: &Call<'_>) -> Fault {
        let mut script = self.script();
        *script.call_counts.entry(call.operation).or_default() += 1;
        if let Some(fault) = script.queued.get_mut(&call.operation).and_then(VecDeque::pop_front) {
            return fault;
        }
        script.policy.as_mut().map_or(Fault::Pass, |policy| policy(call))
    }

    async fn run_with_fault<T>(
        &self,
        call: Call<'_>,
        inner: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        match self.next_fault(&call) {
            Fault::Pass => inner.await,
            Fault::FailBefore(error) => Err(error),
            Fault::ApplyThenUnknown => {
                let _discarded = inner.await;
                Err(StoreError::MaybeApplied("scripted fault".into()))
            }
            Fault::SkipThenUnknown => Err(StoreError::MaybeApplied("scripted fault".into())),
            Fault::Busy => Err(StoreError::Busy { waiting_max: 0 }),
            Fault::HoldBefore(gate) => {
                gate.pass().await;
                inner.await
            }
            Fault::HoldAfter(gate) => {
                let result = inner.await;
                gate.pass().await;
                result
            }
        }
    }
}

/// Implements a store trait by forwarding each listed method to the inner store, with fault injection. After `=>` come the operation and
/// the [`Call`] fields to set. Hand-written methods follow the list.
macro_rules! forward {
    (
        impl $store:ident {$(
            fn $method:ident($($argument:ident: $type:ty),*) -> $output:ty => $operation:ident $(, $field:ident)*;
        )+}
        $($others:tt)*
    ) => {
        #[async_trait]
        impl $store for Faulty {
            $(async fn $method(&self, $($argument: $type),*) -> Result<$output, StoreError> {
                let call = call_for(Operation::$operation);
                $(let call = Call { $field: Some($field), ..call };)*
                self.run_with_fault(call, self.inner.$method($($argument),*)).await
            })+

            $($others)*
        }
    };
}

fn call_for<'a>(operation: Operation) -> Call<'a> {
    Call { operation, customer: None, fence: None, record: None }
}

forward! {
    impl CustomerStore {
        fn load(customer: &CustomerKey) -> Option<StoredCustomer> => Load, customer;
        fn finalize_state(customer: &CustomerKey, fence: Fence, stored: Option<&StoredCustomer>) -> ()
            => FinalizeState, customer, fence;
        fn erase(customer: &CustomerKey, fence: Fence, revision: u64) -> Erasure => Erase, customer, fence;
    }

    fn scan_token(&self, customer: &CustomerKey) -> Result<i64, StoreError> {
        self.inner.scan_token(customer)
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let call = call_for(Operation::Scan);
        let counted = async move {
            let page = self.inner.scan(tokens, rows_max).await?;
            self.script().rows_scanned += page.customers.len();
            Ok(page)
        };
        self.run_with_fault(call, counted).await
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        let (customer, fence) = (save.customer.clone(), save.fence);
        let call = Call { customer: Some(&customer), fence: Some(fence), ..call_for(Operation::Save) };
        self.run_with_fault(call, self.inner.save(save)).await
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        let (customer, fence) = (save.customer.clone(), save.fence);
        let call = Call { customer: Some(&customer), fence: Some(fence), ..call_for(Operation::Restore) };
        self.run_with_fault(call, self.inner.restore(save)).await
    }
}

forward! {
    impl DecisionLog {
        fn contacts(customer: &CustomerKey, page: Page) -> Vec<ContactRow> => Contacts, customer;
        fn stored_decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow> => Decisions, customer;
        fn decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow> => Decisions, customer;
        fn decision(customer: &CustomerKey, decision_id: &str) -> Option<DecisionRow> => Decision, customer;
        fn plans(customer: &CustomerKey, page: Page) -> Vec<PlanRow> => Plans, customer;
        fn purge_expired(cutoffs: RetentionCutoffs) -> PurgeProgress => PurgeExpired;
    }
}

forward! {
    impl PlaybookStore {
        fn put_playbook(row: PlaybookRow) -> () => PutPlaybook;
        fn playbook(id: &str) -> Option<PlaybookRow> => Playbook;
        fn playbooks() -> Vec<(String, i64)> => Playbooks;
        fn activate(activation: Activation, expected_count: u64) -> () => Activate;
        fn activations() -> Vec<Activation> => Activations;
        fn put_dictionary(dictionary: StoredDictionary) -> () => PutDictionary;
        fn dictionary() -> Option<StoredDictionary> => Dictionary;
    }
}

forward! {
    impl LearnedTableStore {
        fn legacy_shard_counts(part: u32) -> Vec<Vec<u8>> => LegacyShardCounts;
        fn delete_legacy_shard_counts() -> () => DeleteLegacyShardCounts;
        fn put_learned_table(id: &str, body: Arc<[u8]>) -> () => PutLearnedTable;
        fn delete_learned_table(id: &str) -> () => DeleteLearnedTable;
        fn learned_table_ids() -> Vec<String> => LearnedTableIds;
        fn learned_table(id: &str) -> Option<Arc<[u8]>> => LearnedTable;
    }
}

forward! {
    impl FactLog {
        fn facts(after: Option<FactOffset>, turns_max: usize) -> FactPage => Facts;
        fn customer_facts(customer: &CustomerKey, before: Option<FactOffset>, turns_max: usize) -> Vec<StoredFacts>
            => Facts, customer;
        fn restore_facts(turns: Vec<StoredFacts>) -> () => RestoreFacts;
        fn facts_of_log(log: u32, after_us: Option<i64>, turns_max: usize) -> FactPage => Facts;
    }

    /// No fault is injected, because a shared store serves this from memory.
    async fn fact_logs(&self) -> Result<Vec<crate::LogInfo>, StoreError> {
        self.inner.fact_logs().await
    }

    fn shared_log(&self) -> Option<crate::shared_log::SharedLog<'_>> {
        self.inner.shared_log()
    }
}

forward! {
    impl KeyValueStore {
        fn record(key: &str) -> Option<Record> => Record;
        fn scan_keys(prefix: &str, after: Option<&str>, limit: usize) -> Vec<String> => ScanKeys;
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let call = Call { record: Some(write.key), ..call_for(Operation::WriteRecord) };
        let pending_write = self.run_with_fault(call, self.inner.write_record(write));
        self.listener.notify(write.key, pending_write.await)
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}

forward! {
    impl TimerIndex {
        fn put_timers(fence: Fence, rows: Vec<TimerRow>) -> () => PutTimers, fence;
        fn remove_timers(fence: Fence, rows: Vec<TimerRow>) -> () => RemoveTimers, fence;
        fn due(shard: u32, until_ms: i64, rows_max: usize) -> Vec<TimerRow> => Due;
        fn peek_due(shard: u32) -> Vec<TimerRow> => Due;
        fn due_shards(after: Option<u32>, limit: usize) -> Vec<u32> => Due;
    }
}

forward! {
    impl QuotaStore {
        fn lease_quota(lease: QuotaLease) -> u64 => LeaseQuota;
        fn release_quota(name: &str, units: u64) -> () => ReleaseQuota;
        fn granted_quota(name: &str) -> u64 => GrantedQuota;
        fn totals() -> Vec<(String, u64)> => Totals;
    }
}

forward! {
    impl RowStore {
        fn rows(range: RowRange<'_>, now_ms: i64) -> Vec<Row> => Rows;
        fn write_rows(rows: Vec<Row>, now_ms: i64) -> () => WriteRows;
        fn delete_partition(partition: &str, version: i64) -> () => DeletePartition;
        fn scan_partitions(after: Option<&str>, limit: usize) -> Vec<String> => ScanPartitions;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Memory;

    fn customer() -> CustomerKey {
        CustomerKey { hash: 7, id: "c-7".into() }
    }

    fn save(revision: u64) -> Save {
        let snapshot = Arc::from(&b"s"[..]);
        Save {
            customer: customer(),
            fence: Fence(1),
            revision,
            snapshot,
            before: None,
            contacts: vec![],
            decisions: vec![],
            plans: vec![],
            facts: None,
        }
    }

    async fn stored_revision(store: &Faulty) -> u64 {
        store.load(&customer()).await.unwrap().map_or(0, |s| s.revision)
    }

    #[tokio::test]
    async fn each_fault_affects_one_call_as_documented() {
        let store = Faulty::new(Arc::new(Memory::new()));
        for (fault, applied) in [
            (Fault::FailBefore(StoreError::Unavailable("no".into())), false),
            (Fault::Busy, false),
            (Fault::SkipThenUnknown, false),
            (Fault::ApplyThenUnknown, true),
        ] {
            let before = stored_revision(&store).await;
            store.queue(Operation::Save, fault.clone());
            assert!(store.save(save(before + 1)).await.is_err(), "{fault:?}");
            assert_eq!(stored_revision(&store).await, before + u64::from(applied), "{fault:?}");
        }
        assert_eq!(store.save(save(2)).await, Ok(()));
        assert_eq!(store.calls(Operation::Save), 5);
    }

    #[tokio::test]
    async fn held_call_proceeds_when_released() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::new())));
        let before = Gate::new();
        let after = Gate::new();
        store.queue(Operation::Save, Fault::HoldBefore(before.clone()));
        store.queue(Operation::Save, Fault::HoldAfter(after.clone()));
        for (gate, revision, seen_while_held) in [(before, 1, 0), (after, 2, 2)] {
            let saver = store.clone();
            let held = tokio::spawn(async move { saver.save(save(revision)).await });
            gate.wait_for_arrival().await;
            assert_eq!(stored_revision(&store).await, seen_while_held);
            assert!(!held.is_finished());
            gate.release();
            assert_eq!(held.await.unwrap(), Ok(()));
        }
    }

    #[tokio::test]
    async fn a_closure_chooses_by_call_until_healed() {
        let store = Faulty::new(Arc::new(Memory::new()));
        store.set_fault_policy(|call| match call.fence {
            Some(Fence(1)) => Fault::Busy,
            _ => Fault::Pass,
        });
        assert!(store.save(save(1)).await.is_err());
        assert_eq!(store.save(Save { fence: Fence(2), ..save(1) }).await, Ok(()));
        store.heal();
        assert!(matches!(store.save(save(2)).await, Err(StoreError::Fenced { .. })));
    }
}
