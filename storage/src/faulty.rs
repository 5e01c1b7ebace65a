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
#[allow(missing_docs, reason = "each is the method of the same name")]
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
    /// Refused as busy.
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

fn of(operation: Operation, customer: &CustomerKey) -> Call<'_> {
    Call { operation, customer: Some(customer), fence: None }
}

fn of_all(operation: Operation) -> Call<'static> {
    Call { operation, customer: None, fence: None }
}

#[async_trait]
impl CustomerStore for Faulty {
    async fn scan(&self, tokens: TokenRange, rows_max: usize) -> Result<CustomerPage, StoreError> {
        let call = Call { operation: Operation::Scan, customer: None, fence: None };
        let counted = async move {
            let page = self.inner.scan(tokens, rows_max).await?;
            self.script().rows_scanned += page.customers.len();
            Ok(page)
        };
        self.suffer(call, counted).await
    }

    async fn load(&self, customer: &CustomerKey) -> Result<Option<StoredCustomer>, StoreError> {
        self.suffer(of(Operation::Load, customer), self.inner.load(customer)).await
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

    async fn take_over(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: &StoredCustomer,
    ) -> Result<(), StoreError> {
        let call = Call { operation: Operation::TakeOver, customer: Some(customer), fence: Some(fence) };
        self.suffer(call, self.inner.take_over(customer, fence, stored)).await
    }

    async fn make_certain(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        stored: Option<&StoredCustomer>,
    ) -> Result<(), StoreError> {
        let call = Call { operation: Operation::MakeCertain, customer: Some(customer), fence: Some(fence) };
        self.suffer(call, self.inner.make_certain(customer, fence, stored)).await
    }

    async fn erase(
        &self,
        customer: &CustomerKey,
        fence: Fence,
        revision: u64,
    ) -> Result<Erasure, StoreError> {
        let call = Call { operation: Operation::Erase, customer: Some(customer), fence: Some(fence) };
        self.suffer(call, self.inner.erase(customer, fence, revision)).await
    }
}

#[async_trait]
impl DecisionLog for Faulty {
    async fn contacts(&self, customer: &CustomerKey, page: Page) -> Result<Vec<ContactRow>, StoreError> {
        self.suffer(of(Operation::Contacts, customer), self.inner.contacts(customer, page)).await
    }

    async fn stored_decisions(
        &self,
        customer: &CustomerKey,
        page: Page,
    ) -> Result<Vec<DecisionRow>, StoreError> {
        self.suffer(of(Operation::Decisions, customer), self.inner.stored_decisions(customer, page)).await
    }

    async fn decisions(&self, customer: &CustomerKey, page: Page) -> Result<Vec<DecisionRow>, StoreError> {
        self.suffer(of(Operation::Decisions, customer), self.inner.decisions(customer, page)).await
    }

    async fn decision(
        &self,
        customer: &CustomerKey,
        decision_id: &str,
    ) -> Result<Option<DecisionRow>, StoreError> {
        self.suffer(of(Operation::Decision, customer), self.inner.decision(customer, decision_id)).await
    }

    async fn plans(&self, customer: &CustomerKey, page: Page) -> Result<Vec<PlanRow>, StoreError> {
        self.suffer(of(Operation::Plans, customer), self.inner.plans(customer, page)).await
    }

    async fn forget(&self, before: RowsBefore) -> Result<Forgotten, StoreError> {
        self.suffer(of_all(Operation::Forget), self.inner.forget(before)).await
    }
}

#[async_trait]
impl PlaybookStore for Faulty {
    async fn put_playbook(&self, row: PlaybookRow) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::PutPlaybook), self.inner.put_playbook(row)).await
    }

    async fn playbook(&self, id: &str) -> Result<Option<PlaybookRow>, StoreError> {
        self.suffer(of_all(Operation::Playbook), self.inner.playbook(id)).await
    }

    async fn playbooks(&self) -> Result<Vec<(String, i64)>, StoreError> {
        self.suffer(of_all(Operation::Playbooks), self.inner.playbooks()).await
    }

    async fn activate(&self, activation: Activation, expected_count: u64) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::Activate), self.inner.activate(activation, expected_count)).await
    }

    async fn activations(&self) -> Result<Vec<Activation>, StoreError> {
        self.suffer(of_all(Operation::Activations), self.inner.activations()).await
    }

    async fn put_dictionary(&self, dictionary: StoredDictionary) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::PutDictionary), self.inner.put_dictionary(dictionary)).await
    }

    async fn dictionary(&self) -> Result<Option<StoredDictionary>, StoreError> {
        self.suffer(of_all(Operation::Dictionary), self.inner.dictionary()).await
    }
}

#[async_trait]
impl EvidenceStore for Faulty {
    async fn shard_evidence(&self, part: u32) -> Result<Vec<Vec<u8>>, StoreError> {
        self.suffer(of_all(Operation::ShardEvidence), self.inner.shard_evidence(part)).await
    }

    async fn delete_shard_evidence(&self) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::DeleteShardEvidence), self.inner.delete_shard_evidence()).await
    }

    async fn put_evidence_table(&self, id: &str, body: Arc<[u8]>) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::PutEvidenceTable), self.inner.put_evidence_table(id, body)).await
    }

    async fn delete_evidence_table(&self, id: &str) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::DeleteEvidenceTable), self.inner.delete_evidence_table(id)).await
    }

    async fn evidence_tables(&self) -> Result<Vec<String>, StoreError> {
        self.suffer(of_all(Operation::EvidenceTables), self.inner.evidence_tables()).await
    }

    async fn evidence_table(&self, id: &str) -> Result<Option<Arc<[u8]>>, StoreError> {
        self.suffer(of_all(Operation::EvidenceTable), self.inner.evidence_table(id)).await
    }
}

#[async_trait]
impl FactLog for Faulty {
    async fn facts(&self, after: Option<FactPlace>, turns_max: usize) -> Result<FactPage, StoreError> {
        self.suffer(of_all(Operation::Facts), self.inner.facts(after, turns_max)).await
    }

    async fn facts_of(
        &self,
        customer: &CustomerKey,
        before: Option<FactPlace>,
        turns_max: usize,
    ) -> Result<Vec<StoredFacts>, StoreError> {
        self.suffer(of(Operation::Facts, customer), self.inner.facts_of(customer, before, turns_max)).await
    }

    async fn restore_facts(&self, turns: Vec<StoredFacts>) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::RestoreFacts), self.inner.restore_facts(turns)).await
    }

    async fn facts_of_log(
        &self,
        log: u32,
        after_us: Option<i64>,
        turns_max: usize,
    ) -> Result<FactPage, StoreError> {
        self.suffer(of_all(Operation::Facts), self.inner.facts_of_log(log, after_us, turns_max)).await
    }

    /// Never fails: a shared store answers it from memory.
    async fn fact_logs(&self) -> Result<Vec<crate::LogInfo>, StoreError> {
        self.inner.fact_logs().await
    }

    fn shared_log(&self) -> Option<crate::shared_log::SharedLog<'_>> {
        self.inner.shared_log()
    }
}

#[async_trait]
impl KeyValueStore for Faulty {
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        self.suffer(of_all(Operation::Record), self.inner.record(key)).await
    }

    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError> {
        let written = self.suffer(of_all(Operation::WriteRecord), self.inner.write_record(write));
        self.listener.notify(write.key, written.await)
    }

    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        self.suffer(of_all(Operation::ScanKeys), self.inner.scan_keys(prefix, after, limit)).await
    }

    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>) {
        self.listener.set(listener);
    }
}

#[async_trait]
impl DueIndex for Faulty {
    async fn put_due(&self, fence: Fence, rows: Vec<DueRow>) -> Result<(), StoreError> {
        let call = Call { operation: Operation::PutDue, customer: None, fence: Some(fence) };
        self.suffer(call, self.inner.put_due(fence, rows)).await
    }

    async fn remove_due(&self, fence: Fence, rows: Vec<DueRow>) -> Result<(), StoreError> {
        let call = Call { operation: Operation::RemoveDue, customer: None, fence: Some(fence) };
        self.suffer(call, self.inner.remove_due(fence, rows)).await
    }

    async fn due(&self, shard: u32, until_ms: i64, rows_max: usize) -> Result<Vec<DueRow>, StoreError> {
        self.suffer(of_all(Operation::Due), self.inner.due(shard, until_ms, rows_max)).await
    }

    async fn peek_due(&self, shard: u32) -> Result<Vec<DueRow>, StoreError> {
        self.suffer(of_all(Operation::Due), self.inner.peek_due(shard)).await
    }

    async fn due_shards(&self, after: Option<u32>, limit: usize) -> Result<Vec<u32>, StoreError> {
        self.suffer(of_all(Operation::Due), self.inner.due_shards(after, limit)).await
    }
}

#[async_trait]
impl TotalStore for Faulty {
    async fn lease_total(&self, lease: TotalLease) -> Result<u64, StoreError> {
        self.suffer(of_all(Operation::LeaseTotal), self.inner.lease_total(lease)).await
    }

    async fn give_back_total(&self, name: &str, units: u64) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::GiveBackTotal), self.inner.give_back_total(name, units)).await
    }

    async fn granted_total(&self, name: &str) -> Result<u64, StoreError> {
        self.suffer(of_all(Operation::GrantedTotal), self.inner.granted_total(name)).await
    }

    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        self.suffer(of_all(Operation::Totals), self.inner.totals()).await
    }
}

#[async_trait]
impl RowStore for Faulty {
    async fn rows(&self, range: RowRange<'_>, now_ms: i64) -> Result<Vec<Row>, StoreError> {
        self.suffer(of_all(Operation::Rows), self.inner.rows(range, now_ms)).await
    }

    async fn write_rows(&self, rows: Vec<Row>, now_ms: i64) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::WriteRows), self.inner.write_rows(rows, now_ms)).await
    }

    async fn delete_partition(&self, partition: &str, version: i64) -> Result<(), StoreError> {
        self.suffer(of_all(Operation::DeletePartition), self.inner.delete_partition(partition, version)).await
    }

    async fn scan_partitions(&self, after: Option<&str>, limit: usize) -> Result<Vec<String>, StoreError> {
        self.suffer(of_all(Operation::ScanPartitions), self.inner.scan_partitions(after, limit)).await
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
