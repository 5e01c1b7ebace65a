//! Maintenance jobs for a [shared fact log](storage::shared_log).
//!
//! Publishing, resolving this node's in-doubt turns and recovering other nodes' logs are separate jobs, so that none blocks another.

use crate::jobs::{self, Job, Jobs, StopPhase};
use crate::metrics;
use crate::routing::{Priority, Router};
use actors::serving::options::Clock;
use engine::turn::Command;
use futures_util::future::LocalBoxFuture;
use playbook::base::customer_id::CustomerId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::shared_log::{CHANGED_KEY, LogCluster, PUBLISH_EVERY, SETTLE_EVERY, SharedLog};
use storage::{Store, StoreError};

/// Can be long, because the log rereads its heads often enough to tolerate lost notifications.
const INVALIDATE_INTERVAL: Duration = Duration::from_secs(3_600);

type MaintenanceFn =
    for<'a> fn(SharedLog<'a>, &'a ClusterView<'a>) -> LocalBoxFuture<'a, Result<(), StoreError>>;

/// Starts the jobs, if the store needs them.
pub(super) fn start_jobs(jobs: &Jobs, store: &Arc<dyn Store>, router: &Arc<Router>, clock: &Clock) {
    let Some(log) = store.shared_log() else { return };
    log.set_node(router.node().ownership().node().as_str());
    let start = |job: Job, maintain: MaintenanceFn| {
        let store = Arc::clone(store);
        let router = Arc::clone(router);
        let clock = Arc::clone(clock);
        jobs.on_every_node(job.stops(StopPhase::AfterRequests), async move |_| {
            let Some(log) = store.shared_log() else { return Ok(()) };
            let cluster = ClusterView { clock: Some(&clock), ..ClusterView::new(&router) };
            Ok(maintain(log, &cluster).await?)
        });
    };
    start(Job::periodic("fact_log", PUBLISH_EVERY), |log, cluster| {
        metrics::set_in_doubt_turns(log.count_in_doubt());
        metrics::set_fact_writes_failing(log.write_failure().is_some());
        Box::pin(log.publish(cluster.is_serving(cluster.node())))
    });
    start(Job::periodic("fact_log_doubts", SETTLE_EVERY), |log, cluster| {
        Box::pin(log.resolve_local_in_doubt(cluster))
    });
    start(Job::periodic("fact_log_recovery", SETTLE_EVERY), |log, cluster| Box::pin(log.recover(cluster)));
    start(Job::periodic("fact_log_changes", INVALIDATE_INTERVAL).watching(CHANGED_KEY), |log, _| {
        log.invalidate();
        Box::pin(async { Ok(()) })
    });
}

/// The fact log's view of the cluster, for one pass of a job.
pub(crate) struct ClusterView<'a> {
    router: &'a Router,
    /// `None` if this view never calls customers.
    clock: Option<&'a Clock>,
    /// Caches `is_serving`, which may scan all shards.
    serving: RefCell<BTreeMap<String, bool>>,
}

impl<'a> ClusterView<'a> {
    pub fn new(router: &'a Router) -> Self {
        ClusterView { router, clock: None, serving: RefCell::default() }
    }
}

impl LogCluster for ClusterView<'_> {
    fn node(&self) -> &str {
        self.router.node().ownership().node().as_str()
    }

    fn is_serving(&self, node: &str) -> bool {
        let owns_shard = || {
            self.router.node().ownership().placement().owners().any(|(_, owner, _)| owner.as_str() == node)
        };
        *self.serving.borrow_mut().entry(node.to_owned()).or_insert_with(owns_shard)
    }

    fn owner(&self, key: &str) -> String {
        jobs::owner(key, self.router.node().ownership()).node.to_string()
    }

    fn finalize_state<'a>(&'a self, customer: &'a str) -> LocalBoxFuture<'a, bool> {
        Box::pin(async move {
            let Some(clock) = self.clock else { return false };
            let Some(customer) = CustomerId::new(customer) else { return true };
            // Readers wait for this, so avoid bulk priority, which an overloaded node sheds first.
            self.router.call(&customer, Command::Timer(clock()), Priority::Event).await.is_ok()
        })
    }
}
