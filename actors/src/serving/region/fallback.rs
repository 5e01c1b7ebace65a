//! Fallback decisions, for when the customer's owner or the store does not respond in time.
//!
//! They use the last saved state: from memory if the shard is local, otherwise from the store. Nothing is queued, reserved,
//! cached or saved. For the offers allowed, see [`engine::decision::fallback`].

use super::Region;
use crate::serving::shard::turn;
use engine::decision::fallback::{FALLBACK_ID_PREFIX, decide_without_turn};
use engine::decision::{Decision, DecisionEnv, Revision};
use engine::inputs::Turn;
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use storage::CustomerKey;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

/// Maximum concurrent reads for fallbacks, so that a slow store is not flooded.
const READS_MAX: usize = 64;
/// Maximum hops from an id to its customer. An alias of a merged customer takes two.
const HOPS_MAX: usize = 4;

pub(super) struct Fallbacks {
    read_permits: Semaphore,
    count: AtomicU64,
}

impl Default for Fallbacks {
    fn default() -> Self {
        Fallbacks { read_permits: Semaphore::new(READS_MAX), count: AtomicU64::new(0) }
    }
}

impl Region {
    /// Decides without a turn, from what can be read by the deadline. Also returns the resolved customer id.
    pub async fn decide_without_turn(
        &self,
        requested_id: &CustomerId,
        request: &DecisionRequest,
        deadline: Instant,
    ) -> Result<(CustomerId, Decision), CommandError> {
        let saved = timeout_at(deadline, self.read_last_saved(requested_id)).await.ok().flatten();
        let active = self.shared.playbook.current();
        let now = (self.shared.clock)();
        let number = self.fallbacks.count.fetch_add(1, Ordering::Relaxed);
        let id_seed =
            format!("{}\n{number}\n{}\n{}", requested_id.as_str(), now.ms(), self.shared.ownership.node());
        let hash = xxhash_rust::xxh3::xxh3_128(id_seed.as_bytes());
        let mut env = DecisionEnv {
            now,
            decision_id: format!("{FALLBACK_ID_PREFIX}{hash:032x}"),
            learning_since: active.learning_since,
            units_left: Vec::new(),
            priors: Arc::clone(&active.priors),
            holds: Arc::clone(&active.holds),
            address: None,
            revision: Revision::for_version(ClusterVersion::active()),
            assumes_full_rollout: false,
        };
        let playbook = &active.playbook;
        let Some((mut customer, line)) = saved else {
            let request = Customer::new(requested_id).first_request(request, playbook)?;
            return Ok((
                requested_id.clone(),
                decide_without_turn(requested_id, None, playbook, &request, &env),
            ));
        };
        customer.refresh(playbook, now);
        let turn = Turn::new(&active, now, ClusterVersion::active());
        customer.as_offers().end_stopped_presentations(turn);
        env.units_left = customer.refused_purchases(turn);
        let request = customer.first_request(request, playbook)?;
        let request = DecisionRequest { line: request.line.clone().or(line), ..request };
        let decision = decide_without_turn(requested_id, Some(&customer), playbook, &request, &env);
        Ok((customer.customer_id().clone(), decision))
    }

    /// Resolves an id to its customer's last saved state and its line. `None` if they are unavailable.
    async fn read_last_saved(&self, requested_id: &CustomerId) -> Option<(Customer, Option<Name>)> {
        let _permit = self.fallbacks.read_permits.try_acquire().ok()?;
        let mut id = requested_id.clone();
        let mut line = None;
        let mut alternative_ids =
            self.shared.playbook.current().playbook.possible_ids(requested_id.as_str()).into_iter();
        for _ in 0..HOPS_MAX + alternative_ids.len() {
            let saved = self.last_snapshot(&id).await?;
            if saved.bytes().is_empty()
                && let Some(alternative_id) = alternative_ids.next().as_deref().and_then(CustomerId::new)
            {
                id = alternative_id;
                continue;
            }
            match StoredEntry::open(&id, &saved) {
                StoredEntry::Customer(customer) => return Some((*customer, line)),
                StoredEntry::Alias(alias) if alias.is_frozen() => return None,
                StoredEntry::Alias(alias) => {
                    let pointer = alias.pointer();
                    (id, line) = (pointer.customer, pointer.line.or(line));
                }
            }
        }
        None
    }

    async fn last_snapshot(&self, id: &CustomerId) -> Option<Snapshot> {
        let shard = self.shared.ownership.shard_count().shard_of(id.hash64());
        if let Some(running) = self.slot(shard).serving()
            && let Some(snapshot) = running.shard.saved_state(id)
        {
            return turn::check_stored(snapshot.bytes()).ok();
        }
        let key = CustomerKey { hash: id.hash64(), id: id.to_arc() };
        match self.shared.store.load(&key).await {
            Ok(Some(stored)) => turn::check_stored(&stored.snapshot).ok(),
            Ok(None) => Some(Snapshot::empty()),
            Err(_) => None,
        }
    }
}
