//! Transfers to CQL and back lose and duplicate nothing, however often they are interrupted, and the first owner can continue.

use crate::server::{connect, keyspace, server};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::transfer::{CopyStats, CustomerDecoder, copy};
use storage::{
    Activation, ContactRow, CustomerKey, DecisionRow, Embedded, EmbeddedOptions, Fence, Page, PlanRow,
    PlaybookRow, QuotaLease, Save, Scylla, ScyllaOptions, Store, StoreError, StoredCustomer,
    StoredDictionary, TimerRow,
};
use storage_contract::{customer, save};
use tests::harness::cql_proxy::CqlProxy;

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1000 };
const CUSTOMERS: u64 = 24;
const HOUR_MS: i64 = 3_600_000;
/// The wire is cut after so many requests, once each; then it holds.
const CUTS: [u64; 6] = [1, 7, 20, 45, 70, 110];

/// Customers of which the first byte says in which hour they are due, and the second how many turns they had.
struct Hours;

impl CustomerDecoder for Hours {
    fn hash_of(&self, id: &str) -> u64 {
        let number = id.rsplit('-').next().and_then(|number| number.parse().ok());
        customer(number.unwrap_or_default()).hash
    }

    fn due(&self, id: &Arc<str>, snapshot: &[u8]) -> Result<Vec<TimerRow>, StoreError> {
        let row = |hour: &u8| TimerRow {
            shard: u32::from(*hour) % 3,
            at_ms: i64::from(*hour) * HOUR_MS,
            customer: Arc::clone(id),
            key: "wake".to_owned(),
        };
        Ok(snapshot.first().filter(|hour| **hour > 0).map(row).into_iter().collect())
    }
}

/// Number `n` after so many turns; every fifth is an alias, a few bytes that point elsewhere.
fn snapshot(n: u64, revision: u64) -> Arc<[u8]> {
    let head = [(n % 9) as u8, revision as u8];
    match n % 5 {
        0 => head.into(),
        _ => head.into_iter().chain((0..900).map(|at| (at / 9 * (n + 1) % 250) as u8)).collect(),
    }
}

/// Rows of one turn: some customers have more than are put back at once.
fn rows(n: u64, revision: u64) -> (Vec<ContactRow>, Vec<DecisionRow>, Vec<PlanRow>) {
    let count = if n == 7 { 90 } else { n % 4 };
    let id = |kind: &str, row: u64| format!("{kind}-{revision}-{row:03}");
    let at_ms = |row: u64| (revision * 1000 + row / 2) as i64;
    let body = |row: u64| -> Arc<[u8]> { Arc::from(format!("{n} {revision} {row}").as_bytes()) };
    (
        (0..count)
            .map(|row| ContactRow { contact_id: id("c", row), at_ms: at_ms(row), body: body(row) })
            .collect(),
        (0..count)
            .map(|row| DecisionRow { decision_id: id("d", row), at_ms: at_ms(row), body: body(row) })
            .collect(),
        (0..count / 2)
            .map(|row| PlanRow { entry_id: id("p", row), at_ms: at_ms(row), body: body(row) })
            .collect(),
    )
}

fn turns(n: u64) -> u64 {
    1 + n * 7 % 19
}

async fn fill(store: &dyn Store) {
    for n in 0..CUSTOMERS {
        let mut before = None;
        for revision in 1..=turns(n) {
            let (contacts, decisions, plans) = rows(n, revision);
            let snapshot = snapshot(n, revision);
            let stored = StoredCustomer::new(Fence(2), revision, Arc::clone(&snapshot));
            let turn =
                Save { snapshot, before, contacts, decisions, plans, ..save(&customer(n), 2, revision) };
            store.save(turn).await.unwrap();
            before = Some(stored);
        }
    }
    store.save(save(&customer(99), 2, 1)).await.unwrap();
    store.erase(&customer(99), Fence(2), 1).await.unwrap();
    for (expected_count, (id, bytes)) in (0..).zip([("plain", 300), ("large", 600 << 10)]) {
        let body = (0..bytes).map(|at| (at % 251) as u8).collect();
        store.put_playbook(PlaybookRow { id: id.into(), stored_at_ms: 5, body }).await.unwrap();
        let activation = Activation { playbook_id: id.into(), at_ms: bytes as i64 };
        store.activate(activation, expected_count).await.unwrap();
    }
    for version in 1..=3 {
        store.put_dictionary(StoredDictionary { version, body: Arc::from([version as u8]) }).await.unwrap();
        store.put_learned_table(&format!("table {version}"), Arc::from([7])).await.unwrap();
        let name = format!("phones {version}");
        store.lease_quota(QuotaLease { name, units: version * 10, limit: 100 }).await.unwrap();
    }
    store.release_quota("phones 2", 3).await.unwrap();
}

/// A store's contents in canonical order, without fences, which the next owner replaces.
async fn everything(store: &dyn Store) -> Vec<String> {
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let page = store.scan_all(after, 7).await.unwrap();
        for (id, stored) in page.customers {
            let key = CustomerKey { hash: Hours.hash_of(&id), id };
            all.push(format!("{} at {}: {:?}", key.id, stored.revision, stored.snapshot));
            all.push(format!("{} {:?}", key.id, store.contacts(&key, ALL).await.unwrap()));
            all.push(format!("{} {:?}", key.id, store.decisions(&key, ALL).await.unwrap()));
            all.push(format!("{} {:?}", key.id, store.plans(&key, ALL).await.unwrap()));
        }
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    for (id, _) in store.playbooks().await.unwrap() {
        all.push(format!("{:?}", store.playbook(&id).await.unwrap()));
    }
    for id in store.learned_table_ids().await.unwrap() {
        all.push(format!("{id} {:?}", store.learned_table(&id).await.unwrap()));
    }
    all.sort();
    all.push(format!("{:?}", store.activations().await.unwrap()));
    all.push(format!("{:?}", store.dictionary().await.unwrap()));
    all.push(format!("{:?}", store.totals().await.unwrap()));
    all
}

async fn due(store: &dyn Store) -> Vec<TimerRow> {
    let mut all = Vec::new();
    for shard in 0..3 {
        all.extend(store.due(shard, i64::MAX, 100).await.unwrap());
    }
    all
}

/// Those who wait, as their snapshots say.
fn waiting() -> Vec<TimerRow> {
    let row = |n: u64| Hours.due(&customer(n).id, &snapshot(n, turns(n))).unwrap();
    let mut rows: Vec<_> = (0..CUSTOMERS).flat_map(row).collect();
    rows.sort();
    rows
}

/// Copies, while the wire is cut after so many more requests.
async fn cut_short(
    proxy: &CqlProxy,
    after: u64,
    from: &dyn Store,
    to: &dyn Store,
) -> Result<CopyStats, StoreError> {
    let until = proxy.requests() + after;
    let cut = async {
        while proxy.requests() < until {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        proxy.cut();
        std::future::pending::<()>().await;
    };
    let copied = tokio::select! {
        copied = copy(from, to, &Hours, 0, |_| {}) => copied,
        () = cut => unreachable!("a cut wire ends the copy"),
    };
    proxy.heal();
    copied
}

fn open(dir: &Path) -> Embedded {
    Embedded::open(dir, EmbeddedOptions::default()).unwrap()
}

async fn behind_proxy(server: &str) -> (CqlProxy, ScyllaOptions, ScyllaOptions) {
    let direct = keyspace(server).await;
    let proxy = CqlProxy::start(server);
    let wired = ScyllaOptions { hosts: vec![proxy.address.clone()], ..direct.clone() };
    (proxy, direct, wired)
}

/// The first owner: takes every customer over in a turn, and sees all of its past.
async fn assert_usable(store: &dyn Store, before: &[String]) {
    for n in 0..CUSTOMERS {
        let found = store.load(&customer(n)).await.unwrap().unwrap();
        let revision = found.revision + 1;
        let next = Save { before: Some(found), ..save(&customer(n), 5, revision) };
        store.save(next).await.unwrap();
    }
    let without_states = |all: &[String]| -> Vec<String> {
        all.iter().filter(|line| !line.contains(" at ")).cloned().collect()
    };
    assert_eq!(without_states(&everything(store).await), without_states(before));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn repeatedly_interrupted_export_loses_nothing() {
    tests::needs!("cql");
    let server = server();
    let dir = tempfile::tempdir().unwrap();
    let from = open(dir.path());
    fill(&from).await;
    let before = everything(&from).await;
    let (proxy, direct, wired) = behind_proxy(&server).await;
    let mut failed = 0;
    for after in CUTS {
        let to = connect(&wired).await;
        failed += u32::from(cut_short(&proxy, after, &from, &to).await.is_err());
    }
    assert!(failed >= 4, "the wire was cut {failed} times");
    let to = connect(&direct).await;
    for _ in 0..2 {
        let copied = copy(&from, &to, &Hours, 0, |_| {}).await.unwrap();
        assert_eq!((copied.customers, copied.due), (CUSTOMERS, waiting().len() as u64));
        assert_eq!(everything(&to).await, before);
        assert_eq!(due(&to).await.len(), waiting().len());
        assert!(due(&to).await.iter().all(|row| waiting().contains(row)));
    }
    assert_usable(&connect(&direct).await, &before).await;
    let again = copy(&from, &to, &Hours, 0, |_| {}).await;
    assert!(matches!(again, Err(StoreError::Conflict { .. })), "what went on is not copied over: {again:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn repeatedly_interrupted_import_loses_nothing() {
    tests::needs!("cql");
    let server = server();
    let (proxy, direct, wired) = behind_proxy(&server).await;
    let owner = connect(&direct).await;
    fill(&owner).await;
    let before = everything(&owner).await;
    let dir = tempfile::tempdir().unwrap();
    let mut failed = 0;
    for after in CUTS {
        let from: Scylla = connect(&wired).await;
        let to: Embedded = open(dir.path());
        failed += u32::from(cut_short(&proxy, after, &from, &to).await.is_err());
        to.close().unwrap();
    }
    assert!(failed >= 4, "the wire was cut {failed} times");
    let from = connect(&direct).await;
    let to = open(dir.path());
    for _ in 0..2 {
        let copied = copy(&from, &to, &Hours, 0, |_| {}).await.unwrap();
        assert_eq!((copied.customers, copied.due), (CUSTOMERS, waiting().len() as u64));
        assert_eq!(everything(&to).await, before);
        let mut found = due(&to).await;
        found.sort();
        assert_eq!(found, waiting());
    }
    assert_usable(&to, &before).await;
}
