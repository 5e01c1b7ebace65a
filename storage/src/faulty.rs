//! A fault-injecting store wrapper for tests.
//!
//! Faults are queued per operation or chosen by a closure; other calls pass through. It is deterministic: for random faults, use
//! a seeded generator in the closure.

use crate::key_value::ChangeListener;
use crate::{
    Activation, ContactRow, CustomerKey, CustomerPage, CustomerStore, DecisionLog, DecisionRow, DueIndex,
    DueRow, Erasure, EvidenceStore, FactLog, FactPage, FactPlace, Fence, Forgotten, KeyValueStore, Page,
    PlanRow, PlaybookRow, PlaybookStore, Record, RecordWrite, RowsBefore, Save, Store, StoreError,
    StoredCustomer, StoredDictionary, StoredFacts, TokenRange, TotalLease, TotalStore,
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
    TakeOver,
    MakeCertain,
    Scan,
    Erase,
    Contacts,
    Decisions,
    Decision,
    Plans,
    Forget,
    PutPlaybook,
    Playbook,
    Playbooks,
    Activate,
    Activations,
    PutDictionary,
    Dictionary,
    LeaseTotal,
    GiveBackTotal,
    GrantedTotal,
    Totals,
    ShardEvidence,
    DeleteShardEvidence,
    PutEvidenceTable,
    EvidenceTable,
    EvidenceTables,
    DeleteEvidenceTable,
    PutDue,
    RemoveDue,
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

/// One call, as the closure of [`Faulty::decide_by`] sees it.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    pub operation: Operation,
    /// Of whom; `None` for playbooks, the dictionary and records.
    pub customer: Option<&'a CustomerKey>,
    /// The fence of a save or an erasure.
    pub fence: Option<Fence>,
}

/// What goes wrong with one call.
#[derive(Clone, Debug)]
pub enum Fault {
    /// Nothing goes wrong: lets a script skip calls.
    Pass,
    /// Fails with this error, not applied.
    FailBefore(StoreError),
    /// Applied, then answered with [`StoreError::MaybeApplied`]. A refused write stays refused but the caller
    /// does not learn of it.
    ApplyThenUnknown,
    /// Not applied, and answered with [`StoreError::MaybeApplied`]: the other half of not knowing.
    SkipThenUnknown,
    Busy,
    /// Waits at the gate, then is applied.
    HoldBefore(Gate),
    /// Is applied, then waits at the gate with its answer.
    HoldAfter(Gate),
}

/// Where held calls wait until the test lets them go.
#[derive(Clone, Debug)]
pub struct Gate {
    arrived: Arc<Semaphore>,
    passes: Arc<Semaphore>,
}

impl Default for Gate {
    fn default() -> Self {
        Gate { arrived: Arc::new(Semaphore::new(0)), passes: Arc::new(Semaphore::new(0)) }
    }
}

impl Gate {
    /// A closed gate.
    pub fn new() -> Gate {
        Gate::default()
    }

    /// Waits until one more call has come to the gate. Does not let it go.
    pub async fn arrival(&self) {
        if let Ok(arrival) = self.arrived.acquire().await {
            arrival.forget();
        }
    }

    /// Lets one call go, the one waiting longest or the next to come.
    pub fn release(&self) {
        self.passes.add_permits(1);
    }

    /// Lets every call go, now and later.
    pub fn open(&self) {
        self.passes.close();
    }

    async fn pass(&self) {
        self.arrived.add_permits(1);
        if let Ok(pass) = self.passes.acquire().await {
            pass.forget();
        }
    }
}

type Decide = dyn FnMut(&Call<'_>) -> Fault + Send;

/// Wraps a store and fails on demand.
pub struct Faulty {
    inner: Arc<dyn Store>,
    script: Mutex<Script>,
    listener: ChangeListener,
}

#[derive(Default)]
struct Script {
    queued: BTreeMap<Operation, VecDeque<Fault>>,
    decide: Option<Box<Decide>>,
    seen: BTreeMap<Operation, u64>,
    rows_scanned: usize,
}

impl Faulty {
    /// Wraps `inner`; nothing fails until asked for.
    pub fn new(inner: Arc<dyn Store>) -> Faulty {
        Faulty { inner, script: Mutex::default(), listener: ChangeListener::default() }
    }

    /// The next call of `operation` that has no fault queued yet suffers `fault`.
    pub fn queue(&self, operation: Operation, fault: Fault) {
        self.script().queued.entry(operation).or_default().push_back(fault);
    }

    /// Calls without a queued fault suffer what `decide` says, from now on.
    pub fn decide_by(&self, decide: impl FnMut(&Call<'_>) -> Fault + Send + 'static) {
        self.script().decide = Some(Box::new(decide));
    }

    /// Forgets every fault not yet used.
    pub fn heal(&self) {
        let mut script = self.script();
        script.queued.clear();
        script.decide = None;
    }

    /// How many calls of `operation` came, whatever became of them.
    pub fn calls(&self, operation: Operation) -> u64 {
        self.script().seen.get(&operation).copied().unwrap_or(0)
    }

    /// How many customers scans have read.
    pub fn rows_scanned(&self) -> usize {
        self.script().rows_scanned
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock()
    }

    fn fault(&self, call: &Call<'_>) -> Fault {
        let mut script = self.script();
        *script.seen.entry(call.operation).or_default() += 1;
        if let Some(fault) = script.queued.get_mut(&call.operation).and_then(VecDeque::pop_front) {
            return fault;
        }
        script.decide.as_mut().map_or(Fault::Pass, |decide| decide(call))
    }

    async fn suffer<T>(
        &self,
        call: Call<'_>,
        inner: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        match self.fault(&call) {
            Fault::Pass => inner.await,
            Fault::FailBefore(error) => Err(error),
            Fault::ApplyThenUnknown => {
                let _unseen = inner.await;
                Err(StoreError::MaybeApplied("scripted fault".into()))
            }
            Fault::SkipThenUnknown => Err(StoreError::MaybeApplied("scripted fault".into())),
            Fault::Busy => Err(StoreError::Busy { waiting_max: 0 }),
            Fault::HoldBefore(gate) => {
                gate.pass().await;
                inner.await
            }
            Fault::HoldAfter(gate) => {
                let answer = inner.await;
                gate.pass().await;
                answer
            }
        }
    }
}

/// Implements a store trait. Each listed method calls the inner store under the fault of its operation, with the fields of
/// [`Call`] that follow it. Methods that do more come after the list.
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
                let call = of_all(Operation::$operation);
                $(let call = Call { $field: Some($field), ..call };)*
                self.suffer(call, self.inner.$method($($argument),*)).await
            })+

            $($others)*
        }
    };
}

fn of_all<'a>(operation: Operation) -> Call<'a> {
    Call { operation, customer: None, fence: None }
}

forward! {
    impl CustomerStore {
        fn load(customer: &CustomerKey) -> Option<StoredCustomer> => Load, customer;
        fn take_over(customer: &CustomerKey, fence: Fence, stored: &StoredCustomer) -> ()
            => TakeOver, customer, fence;
        fn finalize_state(customer: &CustomerKey, fence: Fence, stored: Option<&StoredCustomer>) -> ()
            => MakeCertain, customer, fence;
        fn erase(customer: &CustomerKey, fence: Fence, revision: u64) -> Erasure => Erase, customer, fence;
    }

    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let call = Call { operation: Operation::Scan, customer: None, fence: None };
        let counted = async move {
            let page = self.inner.scan(tokens, rows_max).await?;
            self.script().rows_scanned += page.customers.len();
            Ok(page)
        };
        self.suffer(call, counted).await
    }

    async fn save(&self, save: Save) -> Result<(), StoreError> {
        let (customer, fence) = (save.customer.clone(), save.fence);
        let call = Call { operation: Operation::Save, customer: Some(&customer), fence: Some(fence) };
        self.suffer(call, self.inner.save(save)).await
    }

    async fn restore(&self, save: Save) -> Result<(), StoreError> {
        let (customer, fence) = (save.customer.clone(), save.fence);
        let call = Call { operation: Operation::Restore, customer: Some(&customer), fence: Some(fence) };
        self.suffer(call, self.inner.restore(save)).await
    }
}

forward! {
    impl DecisionLog {
        fn contacts(customer: &CustomerKey, page: Page) -> Vec<ContactRow> => Contacts, customer;
        fn stored_decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow> => Decisions, customer;
        fn decisions(customer: &CustomerKey, page: Page) -> Vec<DecisionRow> => Decisions, customer;
        fn decision(customer: &CustomerKey, decision_id: &str) -> Option<DecisionRow> => Decision, customer;
        fn plans(customer: &CustomerKey, page: Page) -> Vec<PlanRow> => Plans, customer;
        fn purge_expired(before: RowsBefore) -> Forgotten => Forget;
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
    impl EvidenceStore {
        fn shard_evidence(part: u32) -> Vec<Vec<u8>> => ShardEvidence;
        fn delete_shard_evidence() -> () => DeleteShardEvidence;
        fn put_evidence_table(id: &str, body: Arc<[u8]>) -> () => PutEvidenceTable;
        fn delete_evidence_table(id: &str) -> () => DeleteEvidenceTable;
        fn evidence_tables() -> Vec<String> => EvidenceTables;
        fn evidence_table(id: &str) -> Option<Arc<[u8]>> => EvidenceTable;
    }
}

forward! {
    impl FactLog {
        fn facts(after: Option<FactPlace>, turns_max: usize) -> FactPage => Facts;
        fn facts_of(customer: &CustomerKey, before: Option<FactPlace>, turns_max: usize) -> Vec<StoredFacts>
            => Facts, customer;
        fn restore_facts(turns: Vec<StoredFacts>) -> () => RestoreFacts;
        fn facts_of_log(log: u32, after_us: Option<i64>, turns_max: usize) -> FactPage => Facts;
    }

    /// Never fails: a shared store answers it from memory.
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
        let written = self.suffer(of_all(Operation::WriteRecord), self.inner.write_record(write));
        self.listener.notify(write.key, written.await)
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}

forward! {
    impl DueIndex {
        fn put_due(fence: Fence, rows: Vec<DueRow>) -> () => PutDue, fence;
        fn remove_due(fence: Fence, rows: Vec<DueRow>) -> () => RemoveDue, fence;
        fn due(shard: u32, until_ms: i64, rows_max: usize) -> Vec<DueRow> => Due;
        fn peek_due(shard: u32) -> Vec<DueRow> => Due;
        fn due_shards(after: Option<u32>, limit: usize) -> Vec<u32> => Due;
    }
}

forward! {
    impl TotalStore {
        fn lease_total(lease: TotalLease) -> u64 => LeaseTotal;
        fn give_back_total(name: &str, units: u64) -> () => GiveBackTotal;
        fn granted_total(name: &str) -> u64 => GrantedTotal;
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
    async fn each_fault_hits_one_call_and_leaves_what_it_says() {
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
    async fn a_held_call_goes_when_the_gate_lets_it() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::new())));
        let (before, after) = (Gate::new(), Gate::new());
        store.queue(Operation::Save, Fault::HoldBefore(before.clone()));
        store.queue(Operation::Save, Fault::HoldAfter(after.clone()));
        for (gate, revision, seen_while_held) in [(before, 1, 0), (after, 2, 2)] {
            let saver = store.clone();
            let held = tokio::spawn(async move { saver.save(save(revision)).await });
            gate.arrival().await;
            assert_eq!(stored_revision(&store).await, seen_while_held);
            assert!(!held.is_finished());
            gate.release();
            assert_eq!(held.await.unwrap(), Ok(()));
        }
    }

    #[tokio::test]
    async fn a_closure_chooses_by_call_until_healed() {
        let store = Faulty::new(Arc::new(Memory::new()));
        store.decide_by(|call| match call.fence {
            Some(Fence(1)) => Fault::Busy,
            _ => Fault::Pass,
        });
        assert!(store.save(save(1)).await.is_err());
        assert_eq!(store.save(Save { fence: Fence(2), ..save(1) }).await, Ok(()));
        store.heal();
        assert!(matches!(store.save(save(2)).await, Err(StoreError::Fenced { .. })));
    }
}
