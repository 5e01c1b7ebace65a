//! Checks and recovers a keyspace whose tables are of different ages: a restored one, or the replicas in a standby data centre.
//!
//! This runs in an operator's command while all nodes are stopped. Errors say what to do, and every call is safe to repeat.

use crate::customers::CustomerPass;
use crate::lost_datacenters::{self, PendingDrop};
use crate::offline::{RETRY_TIMEOUT, run};
use cluster::ShardCount;
use node_api::time::Time;
use node_delivery::gateway::holds::HoldRegistry;
use node_runtime::clock::wall;
use node_runtime::options::NodeOptions;
use node_web::feature::Feature;
use playbook::{Dictionary, Timestamp};
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::scylla::{Promotion, StrandedKeyspace};
use storage::{Scylla, ScyllaOptions, Store};

/// The state of a keyspace before any repair. The counts cover customers and aliases.
#[derive(Debug, Default, Serialize)]
pub struct KeyspaceReport {
    /// The number of readable entries.
    pub customers: u64,
    pub unreadable: u64,
    pub unreadable_ids: Vec<String>,
    pub missing_changes: u64,
    pub broken_chains: u64,
    pub missing_timers: u64,
    pub unknown_tags: u64,
    /// Written under a higher epoch than the keyspace has recorded.
    pub epochs_too_high: u64,
    pub highest_epoch: u64,
    pub missing_playbooks: BTreeSet<String>,
    pub newest_write: Option<Time>,
}

/// The result of a recovery or a promotion.
#[derive(Debug, Default)]
pub struct RecoveryOutcome {
    /// `None` after a planned move, which recovers nothing.
    pub report: Option<KeyspaceReport>,
    /// The error with which the servers refused to drop a lost data centre.
    pub drop_error: Option<String>,
    pub pending_drop: Option<PendingDrop>,
}

pub struct RecoveryOptions {
    pub features: &'static [Feature],
    /// All tables are complete up to this time.
    pub since: Option<Time>,
    pub skips_customers: bool,
}

/// A connection to a keyspace.
pub struct Keyspace {
    store: Arc<Scylla>,
    progress: fn(u64),
}

impl Keyspace {
    /// Connects to the data centre of the options, active or not. `progress` gets the number of customers that a scan has read.
    pub fn connect(options: &NodeOptions, progress: fn(u64)) -> Result<Keyspace, String> {
        let options = ScyllaOptions {
            request_timeout_ms: RETRY_TIMEOUT.as_millis() as u64,
            ..options.scylla_options()
        };
        let store = Arc::new(run(Scylla::connect_in_any_datacenter(options))?);
        store.retry_for(RETRY_TIMEOUT);
        run(node_runtime::version::adopt_store_version(&*store))?;
        Ok(Keyspace { store, progress })
    }

    /// Reads all customers, and changes nothing.
    pub fn check(&self) -> Result<KeyspaceReport, String> {
        run(self.prepare_pass(&run(self.store.last_owner())?)?.run())
    }

    /// Repairs a restored keyspace, abandons its cluster and pauses sending.
    pub fn recover(&self, options: &RecoveryOptions) -> Result<RecoveryOutcome, String> {
        run(self.store.pin_datacenter())?;
        run(self.store.require_stopped())?;
        let report = self.repair(options, "restored from a backup")?;
        Ok(RecoveryOutcome { report: Some(report), ..RecoveryOutcome::default() })
    }

    /// `None` if the data centre is active already.
    pub fn plan_promotion(&self) -> Result<Option<Promotion>, String> {
        let Some(plan) = run(self.store.plan_promotion())? else { return Ok(None) };
        if !plan.is_lost && run(lost_datacenters::recorded(&self.store))?.contains(&plan.to) {
            return Err(format!(
                "data centre {} was lost and may hold abandoned writes: do not repair it. See `rapport cluster status` in {}",
                plan.to, plan.from
            ));
        }
        Ok(Some(plan))
    }

    /// Moves the keyspace, after recovering it if the old data centre is lost. Nodes can start here only after the last step.
    pub fn promote(&self, plan: &Promotion, options: &RecoveryOptions) -> Result<RecoveryOutcome, String> {
        run(self.store.require_stopped())?;
        let mut outcome = RecoveryOutcome::default();
        if plan.is_lost {
            let drop_error = run(lost_datacenters::abandon(&self.store, &plan.from))?;
            outcome.drop_error = drop_error.map(|error| error.to_string());
            outcome.report = Some(self.repair(options, &format!("data centre {} was lost", plan.from))?);
            outcome.pending_drop = run(lost_datacenters::pending(&self.store))?;
        }
        run(self.store.promote(plan)).map(|()| outcome)
    }

    fn repair(&self, options: &RecoveryOptions, reason: &str) -> Result<KeyspaceReport, String> {
        run(self.store.try_transactions())?;
        let owner = run(self.store.last_owner())?;
        let clock = wall();
        let pass = CustomerPass { repair_epoch: Some(owner.next_epoch), ..self.prepare_pass(&owner)? };
        let store = Arc::clone(&self.store) as Arc<dyn Store>;
        run(self.store.begin_recovery(&owner, clock().ms()))?;
        run(HoldRegistry::new(Arc::clone(&store)).hold_for_recovery(reason, clock()))?;
        run(self.store.reconcile_bodies())?;
        run(self.store.reconcile_fact_logs(options.since.map(|since| since.0.ms())))?;
        // Run the pass before the features' hooks, which may give new meanings to the tag numbers that the dictionary has lost.
        let report = if options.skips_customers { pass.report.into_inner() } else { run(pass.run())? };
        for reconcile in options.features.iter().filter_map(|feature| feature.reconcile) {
            run(reconcile(&store, &clock))?;
        }
        run(self.store.end_recovery(&owner, report.highest_epoch, clock().ms())).map(|()| report)
    }

    fn prepare_pass(&self, owner: &StrandedKeyspace) -> Result<CustomerPass, String> {
        let dictionary = run(self.store.newest_dictionary())?.map(|stored| Dictionary::decode(&stored.body));
        let report = KeyspaceReport {
            missing_playbooks: run(self.store.missing_playbooks())?,
            newest_write: run(self.store.newest_write_ms())?.map(|ms| Time(Timestamp::from_ms(ms))),
            ..KeyspaceReport::default()
        };
        Ok(CustomerPass {
            store: Arc::clone(&self.store),
            dictionary: dictionary.transpose().map_err(|error| error.to_string())?,
            shard_count: ShardCount::new(owner.shard_count)
                .ok_or("the keyspace has an invalid shard count")?,
            recorded_epoch: owner.epoch,
            repair_epoch: None,
            now: wall()(),
            progress: self.progress,
            report: report.into(),
        })
    }
}
