//! Quotas that all nodes lease from, through crashes, partitions and a slow store: never more contacts than units.
//!
//! The counters are the same for the whole world. A request reaches them, and the answer the node, by a round trip to the replicas each,
//! so both can be late or lost.

use crate::scenario::{Defects, Faults, Scenario};
use crate::store::Client;
use crate::world::{Report, run};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::Mutex;
use storage::{QuotaLease, QuotaStore, StoreError};

/// The limit of a run's stock. Large enough for nodes to hold spare units. Most of it is granted before the run.
pub const LIMIT: u64 = 4_000;
pub const NAME: &str = "stock@";

/// The units granted of each quota. Unlike a store's, a counter goes below zero if a unit is returned twice.
#[derive(Default)]
pub struct Quotas(Mutex<BTreeMap<String, i64>>);

impl Quotas {
    pub fn granted(&self, name: &str) -> i64 {
        self.0.lock().unwrap().get(name).copied().unwrap_or(0)
    }

    pub fn all_granted(&self) -> BTreeMap<String, i64> {
        self.0.lock().unwrap().clone()
    }

    pub fn add(&self, name: &str, units: i64) {
        *self.0.lock().unwrap().entry(name.to_owned()).or_default() += units;
    }
}

async fn request<T>(client: &Client, apply: impl FnOnce(&Quotas) -> T) -> Result<T, StoreError> {
    let unknown = || StoreError::MaybeApplied("no quorum".to_owned());
    if !client.round_trip().await {
        return Err(unknown());
    }

    let response = apply(&client.quotas);
    if client.round_trip().await { Ok(response) } else { Err(unknown()) }
}

#[async_trait]
impl QuotaStore for Client {
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError> {
        let grant = |quotas: &Quotas| {
            let units = (lease.limit as i64 - quotas.granted(&lease.name)).clamp(0, lease.units as i64);
            quotas.add(&lease.name, units);
            units as u64
        };
        request(self, grant).await
    }

    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError> {
        request(self, |quotas| quotas.add(name, -(units as i64))).await
    }

    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError> {
        request(self, |quotas| quotas.granted(name).max(0) as u64).await
    }

    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        let totals = request(self, Quotas::all_granted).await?;
        Ok(totals.into_iter().map(|(name, units)| (name, units.max(0) as u64)).collect())
    }
}

/// Runs a scenario with so many units left. Also returns how many of them are still granted at the end.
fn sell(scenario: &Scenario, units: u64) -> (Report, u64) {
    let scenario = Scenario { stock: Some(units), failure_percent: 0, ..scenario.clone() };
    let report =
        run(&scenario, Defects::default()).unwrap_or_else(|error| panic!("seed {}: {error}", scenario.seed));

    let granted = report.stock_granted - (LIMIT - units);
    println!("seed {}: {} contacts, {granted} of {units} units granted", scenario.seed, report.contacts);
    assert!(report.contacts <= granted && granted <= units, "seed {} is oversold", scenario.seed);
    (report, granted)
}

#[test]
#[ignore = "long"]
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

mod slow {
    use super::*;

    #[test]
    fn no_stock_is_oversold_whatever_fails() {
        let sell = |seed| sell(&Scenario { caller_count: 8, key_count: 24, ..Scenario::from_seed(seed) }, 16);
        let runs: Vec<(Report, u64)> = (0..4).map(sell).collect();
        let sold: u64 = runs.iter().map(|(report, _)| report.contacts).sum();
        assert!(sold >= 24 && runs.iter().any(|(_, granted)| *granted == 16), "too little was sold to tell");
    }
}
