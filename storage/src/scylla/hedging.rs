//! Hedged requests: a request that one server is slow to answer also goes to a second, and later requests avoid the slow one.
//!
//! A frozen server is first choice for its whole share of the requests until its keepalive fails. Avoiding it keeps the second
//! attempts few, and also protects the requests that must not be sent twice. The driver's speculative execution can do neither:
//! it has no budget, and does not report which server was slow.

use super::driver::Request;
use super::outcome;
use crate::{ScyllaOptions, StoreError, metrics};
use futures_util::future::select_ok;
use parking_lot::Mutex;
use scylla::cluster::{ClusterState, NodeRef};
use scylla::errors::{ExecutionError, RequestAttemptError};
use scylla::policies::load_balancing::{FallbackPlan, LoadBalancingPolicy, RoutingInfo};
use scylla::routing::Shard;
use scylla::statement::Consistency;
use scylla::statement::prepared::PreparedStatement;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Each request earns one credit, so at most one in a hundred is hedged in the long run.
const HEDGE_COST: u32 = 100;
/// Pays for half of the default limit of requests in flight, of which a frozen server of three holds a third.
const CREDIT_MAX: u32 = 512 * HEDGE_COST;
/// The driver tries no further server after this many have returned an error.
const FAILURES_MAX: usize = 2;
/// A slow server only gives way among this many of the driver's first choices, which are the replicas.
const REPLICAS: usize = 3;

/// A server's host id.
type ServerId = u128;

/// What all requests of a session share: the budget for second attempts, and the slow servers.
#[derive(Debug)]
pub(super) struct Hedging {
    /// The driver's own choice of servers.
    policy: Arc<dyn LoadBalancingPolicy>,
    request_timeout: Duration,
    /// How long a slow server is avoided unless it responds. By then, the keepalive has closed a frozen server's connections.
    avoid_for: Duration,
    credit: Mutex<u32>,
    slow_since: Mutex<HashMap<ServerId, Instant>>,
}

/// The attempts of one request. As its load balancing policy, it sees the driver's retries too, and uses no server twice.
#[derive(Debug)]
pub(super) struct Attempts {
    hedging: Arc<Hedging>,
    progress: Mutex<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    /// The servers chosen so far, in order.
    servers: Vec<ServerId>,
    failures: usize,
    /// Whether a write may have been applied, whatever the last error says.
    is_in_doubt: bool,
}

/// Whether two copies of a statement may be in flight.
pub(super) fn may_hedge(statement: &PreparedStatement) -> bool {
    let is_serial =
        matches!(statement.get_consistency(), Some(Consistency::Serial | Consistency::LocalSerial));
    statement.get_is_idempotent() && !is_serial && !is_scan(statement.get_statement())
}

/// Whether a statement reads more than one partition. It is slow by nature, and costly to repeat.
pub(super) fn is_scan(text: &str) -> bool {
    text.starts_with("SELECT ") && (!text.contains(" WHERE ") || text.contains(" WHERE token("))
}

impl Hedging {
    pub fn new(policy: Arc<dyn LoadBalancingPolicy>, options: &ScyllaOptions) -> Arc<Hedging> {
        Arc::new(Hedging {
            policy,
            request_timeout: Duration::from_millis(options.request_timeout_ms),
            avoid_for: Duration::from_millis(options.keepalive_ms) * 2,
            credit: Mutex::new(CREDIT_MAX),
            slow_since: Mutex::default(),
        })
    }

    pub fn begin_request(self: &Arc<Self>) -> Arc<Attempts> {
        let mut credit = self.credit.lock();
        *credit = CREDIT_MAX.min(*credit + 1);
        Arc::new(Attempts { hedging: Arc::clone(self), progress: Mutex::default() })
    }

    /// How long a response may take before its server counts as slow. The second half of the credit is kept for longer waits, so
    /// that busy servers do not use up what a frozen one needs.
    fn slow_after(&self) -> Duration {
        let divisor = if *self.credit.lock() > CREDIT_MAX / 2 { 10 } else { 4 };
        self.request_timeout / divisor
    }

    fn spend_credit(&self) -> bool {
        let mut credit = self.credit.lock();
        let Some(remaining) = credit.checked_sub(HEDGE_COST) else { return false };
        *credit = remaining;
        true
    }

    fn is_slow(&self, server: ServerId) -> bool {
        self.slow_since.lock().get(&server).is_some_and(|since| since.elapsed() < self.avoid_for)
    }
}

impl Attempts {
    /// Makes an attempt, and a second one if the first is slow and `may_hedge` agrees. Returns the first success, or the last error.
    pub async fn run<'a, T>(
        &self,
        attempt: impl Fn() -> Request<'a, T>,
        may_hedge: impl FnOnce() -> bool,
    ) -> Result<T, ExecutionError> {
        let mut first = attempt();
        let slow_after = self.hedging.slow_after();
        if let Ok(result) = timeout(slow_after, &mut first).await {
            return result;
        }

        self.mark_slow();
        if !may_hedge() || !self.hedging.spend_credit() {
            return first.await;
        }

        metrics::count_cql_hedge();
        self.progress.lock().is_in_doubt = true;
        let (response, _) = select_ok([first, attempt()]).await?;
        Ok(response)
    }

    /// Converts the error of a write. The last error says nothing about another attempt.
    pub fn write_error(&self, error: &ExecutionError) -> StoreError {
        if self.progress.lock().is_in_doubt {
            return StoreError::MaybeApplied(outcome::describe(error));
        }
        outcome::write_error(error)
    }

    fn mark_slow(&self) {
        if let Some(server) = self.progress.lock().servers.last() {
            self.hedging.slow_since.lock().insert(*server, Instant::now());
        }
    }

    /// Records the server as the next target, unless it was one already or too many have failed.
    fn try_choose(&self, server: ServerId) -> bool {
        let mut progress = self.progress.lock();
        if progress.failures >= FAILURES_MAX || progress.servers.contains(&server) {
            return false;
        }
        progress.servers.push(server);
        true
    }

    fn record_failure(&self, error: &RequestAttemptError) {
        let mut progress = self.progress.lock();
        progress.failures += 1;
        progress.is_in_doubt |= progress.failures > 1 || !outcome::was_refused(error);
    }
}

impl LoadBalancingPolicy for Attempts {
    /// After `None`, the driver takes the first server of the fallback plan.
    fn pick<'a>(
        &'a self,
        request: &'a RoutingInfo,
        cluster: &'a ClusterState,
    ) -> Option<(NodeRef<'a>, Option<Shard>)> {
        let target = self.hedging.policy.pick(request, cluster)?;
        let server = server_id(target.0);
        (!self.hedging.is_slow(server) && self.try_choose(server)).then_some(target)
    }

    fn fallback<'a>(&'a self, request: &'a RoutingInfo, cluster: &'a ClusterState) -> FallbackPlan<'a> {
        let mut plan = self.hedging.policy.fallback(request, cluster);
        let mut replicas: Vec<_> = plan.by_ref().take(REPLICAS).collect();
        replicas.sort_by_cached_key(|(node, _)| self.hedging.is_slow(server_id(node)));

        // The driver advances the plan only when it needs another server.
        Box::new(replicas.into_iter().chain(plan).filter(move |(node, _)| self.try_choose(server_id(node))))
    }

    fn on_request_success(&self, _: &RoutingInfo, _: Duration, node: NodeRef<'_>) {
        self.hedging.slow_since.lock().remove(&server_id(node));
    }

    fn on_request_failure(&self, _: &RoutingInfo, _: Duration, _: NodeRef<'_>, error: &RequestAttemptError) {
        self.record_failure(error);
    }

    fn name(&self) -> String {
        "hedging".to_owned()
    }
}

fn server_id(node: NodeRef<'_>) -> ServerId {
    node.host_id.as_u128()
}

#[cfg(test)]
mod tests {
    use super::*;
    use scylla::errors::DbError;
    use scylla::policies::load_balancing::DefaultPolicy;
    use tokio::time::sleep;

    /// A server's delay in milliseconds, and whether it then succeeds or refuses.
    type Server = (u64, bool);

    fn hedging() -> Arc<Hedging> {
        Hedging::new(DefaultPolicy::builder().build(), &ScyllaOptions::default())
    }

    /// Writes to the servers in order. Returns the one that succeeded, and the number of attempts.
    async fn write(
        hedging: &Arc<Hedging>,
        servers: [Server; 2],
        may_hedge: bool,
    ) -> (Result<usize, StoreError>, usize) {
        let attempts = hedging.begin_request();
        let attempt = || -> Request<'static, usize> {
            let server = (0..servers.len()).find(|server| attempts.try_choose(*server as u128)).unwrap();
            let (delay_ms, succeeds) = servers[server];
            Box::pin(async move {
                sleep(Duration::from_millis(delay_ms)).await;
                if succeeds { Ok(server) } else { Err(ExecutionError::EmptyPlan) }
            })
        };
        let result = attempts.run(attempt, || may_hedge).await;
        let count = attempts.progress.lock().servers.len();
        (result.map_err(|error| attempts.write_error(&error)), count)
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_slow_request_is_hedged_and_the_first_success_wins() {
        for (servers, may_hedge, expected) in [
            ([(199, true), (1, true)], true, (Ok(0), 1)),
            ([(1_900, true), (1, true)], true, (Ok(1), 2)),
            ([(1_900, true), (1, true)], false, (Ok(0), 1)),
            ([(1_900, true), (1, false)], true, (Ok(0), 2)),
            ([(300, false), (500, true)], true, (Ok(1), 2)),
        ] {
            assert_eq!(write(&hedging(), servers, may_hedge).await, expected, "{servers:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_that_fails_after_a_second_attempt_is_maybe_applied() {
        let (refused, _) = write(&hedging(), [(1, false); 2], true).await;
        assert!(matches!(refused, Err(StoreError::Unavailable(_))), "{refused:?}");
        let (hedged, _) = write(&hedging(), [(300, false); 2], true).await;
        assert!(matches!(hedged, Err(StoreError::MaybeApplied(_))), "{hedged:?}");

        // The driver's retries, which end with an error that would mean "not applied".
        for (errors, is_in_doubt) in [
            (vec![DbError::IsBootstrapping], false),
            (vec![DbError::Overloaded], true),
            (vec![DbError::IsBootstrapping, DbError::IsBootstrapping], true),
        ] {
            let attempts = hedging().begin_request();
            for error in &errors {
                attempts.record_failure(&RequestAttemptError::DbError(error.clone(), String::new()));
            }
            let error = attempts.write_error(&ExecutionError::EmptyPlan);
            assert_eq!(matches!(error, StoreError::MaybeApplied(_)), is_in_doubt, "{errors:?}");
            assert_eq!(attempts.try_choose(9), errors.len() < FAILURES_MAX, "{errors:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_servers_get_one_percent_more_requests_after_a_burst() {
        let hedging = hedging();
        let mut hedged = 0;
        for _ in 0..5_000 {
            hedged += write(&hedging, [(1_000, true); 2], true).await.1 - 1;
        }
        assert!((512..=512 + 50).contains(&hedged), "{hedged}");
    }

    #[tokio::test(start_paused = true)]
    async fn busy_servers_leave_credit_for_a_frozen_one() {
        let hedging = hedging();
        for _ in 0..2_000 {
            write(&hedging, [(300, true); 2], true).await.0.unwrap();
        }
        for _ in 0..250 {
            assert_eq!(write(&hedging, [(2_000, false), (1, true)], true).await.0, Ok(1));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_server_is_avoided_until_its_keepalive_would_have_failed() {
        let hedging = hedging();
        write(&hedging, [(2_000, false), (1, true)], true).await.0.unwrap();
        sleep(Duration::from_millis(5_900)).await;
        assert!(hedging.is_slow(0) && !hedging.is_slow(1));

        sleep(Duration::from_millis(200)).await;
        assert!(!hedging.is_slow(0));
    }
}
