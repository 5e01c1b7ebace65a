//! A stock that all nodes lease from, through crashes, partitions and a slow store: never more contacts than units.
//!
//! The counter is one for the whole world. A request reaches it, and the answer the node, by a round trip to the replicas each, so
//! both can be late or lost.

use crate::scenario::{Defects, Faults, Scenario};
use crate::store::Client;
use crate::world::{Report, in_paused_time, run};
use async_trait::async_trait;
use compiler::compile::compile;
use playbook::{Dictionary, Playbook};
use std::cell::RefCell;
use std::sync::Arc;
use storage::{Memory, QuotaLease, QuotaStore, StoreError};

/// Large enough for nodes to hold spare units. Most of it is granted before a run.
const LIMIT: u64 = 4_000;

thread_local! {
    /// The playbook and the counter of the run on this thread, if it has a stock.
    static STOCK: RefCell<Option<(Arc<Playbook>, Arc<Memory>)>> = const { RefCell::new(None) };
}

/// The playbook of a run with a stock.
pub fn playbook() -> Option<Arc<Playbook>> {
    STOCK.with_borrow(|stock| Some(Arc::clone(&stock.as_ref()?.0)))
}

async fn request<T>(
    client: &Client,
    apply: impl AsyncFnOnce(Arc<Memory>) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let counter = STOCK.with_borrow(|stock| Arc::clone(&stock.as_ref().expect("a run with a stock").1));
    let unknown = || StoreError::MaybeApplied("no quorum".to_owned());
    if !client.round_trip().await {
        return Err(unknown());
    }
    let answer = apply(counter).await;
    if client.round_trip().await { answer } else { Err(unknown()) }
}

#[async_trait]
impl QuotaStore for Client {
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError> {
        request(self, async move |counter| counter.lease_quota(lease).await).await
    }

    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError> {
        request(self, async move |counter| counter.release_quota(name, units).await).await
    }

    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError> {
        request(self, async move |counter| counter.granted_quota(name).await).await
    }

    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        request(self, async move |counter| counter.totals().await).await
    }
}

/// Runs a scenario with so many units left. Also returns how many of them are still granted at the end.
fn sell(scenario: &Scenario, units: u64) -> (Report, u64) {
    let cap = format!("caps:\n  - {{id: stock, match: \"true\", subject: offer_total, limit: {LIMIT}}}");
    let files = [("playbook.yaml".to_owned(), include_str!("playbook.yaml").replace("caps:", &cap))];
    let playbook =
        compile(&files, &Dictionary::default()).unwrap_or_else(|errors| panic!("{errors:?}")).playbook;
    let counter = Arc::new(Memory::new());
    let sold_before = QuotaLease { name: "stock@".to_owned(), units: LIMIT - units, limit: LIMIT };
    in_paused_time(counter.lease_quota(sold_before)).unwrap();
    STOCK.set(Some((Arc::new(playbook), Arc::clone(&counter))));
    let report =
        run(scenario, Defects::default()).unwrap_or_else(|error| panic!("seed {}: {error}", scenario.seed));
    STOCK.set(None);
    let granted = in_paused_time(counter.granted_quota("stock@")).unwrap() - (LIMIT - units);
    println!("seed {}: {} contacts, {granted} of {units} units granted", scenario.seed, report.contacts);
    assert!(report.contacts <= granted && granted <= units, "seed {} is oversold", scenario.seed);
    (report, granted)
}

#[test]
fn no_stock_is_oversold_whatever_fails() {
    let sell = |seed| sell(&Scenario { caller_count: 8, key_count: 24, ..Scenario::from_seed(seed) }, 16);
    let runs: Vec<(Report, u64)> = (0..4).map(sell).collect();
    let sold: u64 = runs.iter().map(|(report, _)| report.contacts).sum();
    assert!(sold >= 24 && runs.iter().any(|(_, granted)| *granted == 16), "too little was sold to tell");
}

#[test]
#[ignore = "needs --long"]
fn fifty_nodes_oversell_no_stock_through_kills_partitions_and_a_slow_store() {
    let scenario = Scenario {
        faults: Faults::All,
        faults_end_ms: 16_000,
        fault_every_ms: 1_200,
        caller_count: 32,
        straggler_percent: 15,
        straggler_max_ms: 1_500,
        ..Scenario::fifty()
    };
    let (report, granted) = sell(&scenario, 40);
    assert!(report.members_max == 50 && report.crashes > 0 && report.partitions > 0, "{report:?}");
    assert!(report.contacts >= 20 && granted >= 35, "too little was sold to tell");
}
