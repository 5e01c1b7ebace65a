//! Holds (sending pauses), which every node reads from the store.
//!
//! They are one key-value document rather than Raft state, so that pausing works without a leader. For the handling of a held
//! message, see [`engine::sending::send_and_retry`].

mod customer_lists;

use node_runtime::jobs::{Job, StopPhase};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::{Document, Format};
use node_web::Core;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::held_customers::HeldCustomers;
use playbook::base::hold::{
    HOLDS_MAX, Hold, HoldAttributes, HoldCause, HoldScope, Holds, ReleasedStops, RunDeadline, RunDeadlines,
    StoppedTerms, TermsAtStops,
};
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::offer::Offer;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::HOLDS_KEY;
use storage::{Store, StoreError};
use tracing::info;

/// Changes are pushed. A node that is cut off from its peers finds them by reading the record this often.
pub const HOLDS_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum size of a hold's customer list: 16 million take 128 MB on each node.
const HELD_CUSTOMERS_MAX: usize = 16_000_000;

/// Deadlines of campaign runs are dropped after this time, when the runs' deferred messages and decisions have long expired.
const DEADLINE_RETENTION_MS: i64 = 31 * DAY_MS;
/// Beyond this many deadlines the earliest are dropped, because every node reads them all.
const DEADLINES_MAX: usize = 512;

/// Beyond this many released stops the oldest are forgotten.
const RELEASED_STOPS_MAX: usize = 1_000;

/// The hold that a restore or `start_paused` has set, until it is released.
pub fn recovery_hold(holds: &Holds) -> Option<&Hold> {
    holds.iter().find(|hold| hold.cause() == HoldCause::Recovery)
}

/// The key of a campaign run's record, which must exist before the run can be held.
pub fn run_key(run: &str) -> String {
    format!("campaign:{run}")
}

/// An error in changing or reading holds.
#[derive(Debug, thiserror::Error)]
pub enum HoldError {
    /// No hold has this id.
    #[error("there is no hold {id}; {active_holds}")]
    Unknown {
        /// The requested id.
        id: String,
        /// A description of the active holds.
        active_holds: String,
    },
    /// The limit on active holds is reached.
    #[error("{HOLDS_MAX} holds of this kind are already active: release one, or hold everything")]
    TooMany,
    /// The hold's customer list was uploaded with a gap, so the hold applies to everybody.
    #[error(
        "this hold lists {count} customers, and the request does not continue from there; restart with \
         after=0"
    )]
    ChunkMissing {
        /// The number of ids uploaded so far.
        count: u64,
    },
    /// The customer list is too long, so the hold applies to everybody.
    #[error("a hold can name {HELD_CUSTOMERS_MAX} customers at most; it applies to everybody")]
    TooManyCustomers,
    /// The store failed. The call is safe to retry.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The document with all holds.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct StoredHolds {
    /// Incremented on every change.
    version: u64,
    holds: Holds,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    run_deadlines: RunDeadlines,
    /// Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    released_stops: ReleasedStops,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    stopped_terms: TermsAtStops,
    /// Whether the journal was replayed since the [`recovery_hold`] was set. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_replayed: bool,
}

/// Format version 1 is hex-encoded MessagePack, which the store's migration writes for the holds of earlier releases.
const FORMAT: Format<StoredHolds> = Format {
    version: 2,
    decode: |version, text| match version {
        1 => {
            let bytes = hex::decode(text).map_err(|error| error.to_string())?;
            let holds = Holds::decode(&bytes).map_err(|error| error.to_string())?;
            Ok(StoredHolds { version: 1, holds, ..StoredHolds::default() })
        }
        _ => (Format::JSON.decode)(version, text),
    },
    ..Format::JSON
};

/// Applies the holds that other nodes set and release. A standalone node does not need to poll.
pub(crate) fn start_job(core: &Arc<Core>) {
    customer_lists::start_job(core);
    if core.router.peers().is_some() {
        let job =
            Job::periodic("holds", HOLDS_POLL_INTERVAL).watching(HOLDS_KEY).stops(StopPhase::AfterRequests);
        core.on_every_node(job, async |core, _| {
            core.state::<HoldRegistry>().refresh(&core.node).await?;
            Ok(())
        });
    }
}

/// Reads and changes the stored holds, and applies them to this node.
pub struct HoldRegistry {
    store: Arc<dyn Store>,
    applied: Mutex<AppliedHolds>,
    /// The messages that are being sent to gateways right now.
    pub in_flight: Arc<InFlightMessages>,
}

/// Metadata of the holds that this node has applied.
#[derive(Default)]
struct AppliedHolds {
    /// The version of the stored document.
    version: u64,
    /// The customer lists of holds that are limited to certain customers, by hold id.
    customer_lists: BTreeMap<String, Arc<HeldCustomers>>,
    /// The upload that each customer list came from.
    uploads: BTreeMap<String, u64>,
}

/// One uploaded chunk of a hold's customer list.
#[derive(Debug)]
pub struct CustomerListChunk {
    /// The number of ids in earlier chunks.
    pub offset: u64,
    /// The number of ids in this chunk.
    pub id_count: u64,
    /// Hashes of the customers' ids.
    pub keys: Vec<u64>,
    /// Whether this is the last chunk.
    pub is_last: bool,
}

impl HoldRegistry {
    /// The registry is empty until the first [`Self::refresh`].
    pub fn new(store: Arc<dyn Store>) -> Self {
        HoldRegistry { store, applied: Mutex::default(), in_flight: Arc::default() }
    }

    /// Reads the holds from the store and applies them to this node.
    pub async fn refresh(&self, node: &NodeState) -> Result<Arc<Holds>, HoldError> {
        Ok(self.apply(self.document().peek_or_default().await?, node))
    }

    /// Adds a hold. If it exists already, the original is kept and returned, extended to orders if requested.
    ///
    /// # Errors
    /// After a [`HoldError`] the outcome is unknown; the call is safe to retry.
    pub async fn hold(&self, hold: &Hold, node: &NodeState) -> Result<Hold, HoldError> {
        let id = hold.id();
        let mut edit = |holds: &mut Holds| match holds.get(&id) {
            Some(existing) if hold.stops_orders && !existing.stops_orders => {
                let extended = existing.clone().with_orders(true);
                holds.release(&id);
                holds.add(extended.clone());
                Ok(extended)
            }
            Some(existing) => Ok(existing.clone()),
            None if !holds.has_room_for(hold) => Err(HoldError::TooMany),
            None => {
                holds.add(hold.clone());
                Ok(hold.clone())
            }
        };
        let active = self.change(&mut edit, node).await?;
        info!(hold = id, by = &*active.by, reason = &*active.reason, "sending is held");
        Ok(active)
    }

    /// Holds everything. It replaces an operator's hold on everything. Nodes apply it at their next
    /// [`refresh`](Self::refresh).
    pub async fn hold_for_recovery(&self, reason: &str, at: Timestamp) -> Result<(), StoreError> {
        let edit = |stored: &mut StoredHolds| {
            // The backup may be of a store that was itself waiting to resume.
            stored.is_replayed = false;
            let holds = &mut stored.holds;
            if recovery_hold(holds).is_some() {
                return;
            }
            let before = holds.release(HoldScope::All.as_str());
            let stops_orders = before.as_ref().is_some_and(|before| before.stops_orders);
            let reason = before.map_or_else(
                || reason.to_owned(),
                |before| format!("{reason}; before, {}", before.description()),
            );
            let hold = Hold::new(HoldScope::All, "", "recovery", &reason, at);
            holds.add(hold.with_cause(HoldCause::Recovery).with_orders(stops_orders));
            stored.version += 1;
        };
        self.document().update(edit).await
    }

    /// Records that the whole journal was applied, after which the hold of a restore can be released.
    pub async fn note_replay(&self) -> Result<(), StoreError> {
        if !ClusterVersion::V7.is_active() {
            return Ok(());
        }
        self.document().update(|stored| stored.is_replayed = recovery_hold(&stored.holds).is_some()).await
    }

    /// Whether `id` is the hold of a restore whose journal has not been replayed.
    pub async fn awaits_replay(&self, id: &str) -> Result<bool, StoreError> {
        let stored = self.document().get_or_default().await?;
        Ok(!stored.is_replayed && recovery_hold(&stored.holds).is_some_and(|hold| hold.id() == id))
    }

    /// Call this before stopping an offer, so that its correction can be told from what customers have seen.
    pub async fn note_terms(&self, offer: &Offer) -> Result<(), StoreError> {
        let digest = offer.terms_digest();
        let edit = |stored: &mut StoredHolds| {
            let StoredHolds { holds, released_stops, stopped_terms, .. } = stored;
            if holds.stop_of(&offer.id).is_some() {
                return;
            }

            let terms = StoppedTerms::new(
                digest,
                stopped_terms.get(&offer.id),
                released_stops.get(&offer.id).copied(),
            );
            stopped_terms.insert(offer.id.clone(), terms);
            stored.version += 1;
        };
        self.document().update(edit).await
    }

    /// Call this before releasing a hold that may be a stop. In that order, no failure lets an old price be accepted.
    /// What was presented until `void_until` stays refused.
    pub async fn note_release_of_stop(
        &self,
        id: &str,
        now: Timestamp,
        void_until: Option<Timestamp>,
    ) -> Result<(), StoreError> {
        let edit = |stored: &mut StoredHolds| {
            let Some(stop) = stored.holds.stops().find(|stop| stop.id() == id) else { return };
            if let Some(terms) = stored.stopped_terms.get_mut(&stop.subject) {
                terms.void_until = terms.void_until.max(void_until);
            }

            let stops = &mut stored.released_stops;
            stops.insert(stop.subject.clone(), now.max(stop.at));

            let oldest = stops.iter().min_by_key(|(_, at)| **at).map(|(offer, _)| offer.clone());
            if let Some(oldest) = oldest.filter(|_| stops.len() > RELEASED_STOPS_MAX) {
                stops.remove(&oldest);
                stored.stopped_terms.remove(&oldest);
            }
            stored.version += 1;
        };
        self.document().update(edit).await
    }

    /// Removes a hold, so that sending resumes.
    pub async fn release(&self, id: &str, node: &NodeState) -> Result<Hold, HoldError> {
        let mut edit = |holds: &mut Holds| {
            holds
                .release(id)
                .ok_or_else(|| HoldError::Unknown { id: id.to_owned(), active_holds: describe_active(holds) })
        };
        let released = self.change(&mut edit, node).await?;
        if released.cause() == HoldCause::ConsentImport {
            self.delete_customer_list(id).await;
        }
        info!(hold = id, "sending is released");
        Ok(released)
    }

    /// Publishes to all nodes when a campaign run stops sending. `revision` counts the run's edits, so that a stale call changes nothing.
    ///
    /// # Errors
    /// The store failed. The call is safe to retry.
    pub async fn set_run_deadline(
        &self,
        run: &str,
        deadline: &RunDeadline,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<(), StoreError> {
        let change = |stored: &mut StoredHolds| {
            let deadlines = &mut stored.run_deadlines;
            if deadlines.get(run).is_none_or(|existing| existing.revision < deadline.revision) {
                deadlines.retain(|_, existing| now.since_ms(existing.at) < DEADLINE_RETENTION_MS);
                let earliest =
                    deadlines.iter().min_by_key(|(_, existing)| existing.at).map(|(run, _)| run.clone());
                if let Some(earliest) = earliest.filter(|_| deadlines.len() >= DEADLINES_MAX) {
                    deadlines.remove(&earliest);
                }
                deadlines.insert(run.into(), deadline.clone());
                stored.version += 1;
            }
            stored.clone()
        };
        self.apply(self.document().update(change).await?, node);
        Ok(())
    }

    async fn change(
        &self,
        edit: &mut (dyn FnMut(&mut Holds) -> Result<Hold, HoldError> + Send),
        node: &NodeState,
    ) -> Result<Hold, HoldError> {
        let change = |stored: &mut StoredHolds| {
            let before = stored.holds.clone();
            let hold = edit(&mut stored.holds)?;
            stored.version += u64::from(stored.holds != before);
            Ok::<_, HoldError>((hold, stored.clone()))
        };
        let (hold, stored) = self.document().try_update(change).await?;
        self.apply(stored, node);
        Ok(hold)
    }

    fn document(&self) -> Document<'_, StoredHolds> {
        Document::with_format(&*self.store, HOLDS_KEY, FORMAT)
    }

    /// Applies stored holds to this node, unless it already has this version or a newer one.
    fn apply(&self, stored: StoredHolds, node: &NodeState) -> Arc<Holds> {
        let StoredHolds { version, holds, run_deadlines, released_stops, stopped_terms, .. } = stored;
        let mut applied = self.applied.lock();
        if version > applied.version {
            applied.version = version;
            applied.customer_lists.retain(|id, _| holds.get(id).is_some());
            applied.uploads.retain(|id, _| holds.get(id).is_some());
            node.set_holds(Arc::new(
                holds
                    .with_customer_filters(applied.customer_lists.clone())
                    .with_deadlines(run_deadlines)
                    .with_released_stops(released_stops, stopped_terms),
            ));
        }
        node.holds()
    }
}

fn describe_active(holds: &Holds) -> String {
    if holds.is_empty() {
        return "there are no holds".to_owned();
    }
    format!("active holds are {}", holds.iter().map(Hold::id).collect::<Vec<_>>().join(", "))
}

/// The messages that are being sent to a gateway right now, which a hold can no longer stop.
#[derive(Default)]
pub struct InFlightMessages(Mutex<HashMap<(String, u32), HoldAttributes>>);

impl InFlightMessages {
    /// Tracks an attempt until the returned guard is dropped. Call it before checking the holds, so that every message is either counted or
    /// stopped.
    #[must_use]
    pub fn track(
        self: &Arc<Self>,
        contact_id: &str,
        attempt: u32,
        attributes: &HoldAttributes,
    ) -> InFlightMessageGuard {
        let key = (contact_id.to_owned(), attempt);
        self.0.lock().insert(key.clone(), attributes.clone());
        InFlightMessageGuard { key, messages: Arc::clone(self) }
    }

    /// The number of messages in flight that the hold would have stopped.
    pub fn count(&self, hold: &Hold) -> usize {
        let holds = Holds::new(vec![hold.clone()]);
        let messages = self.0.lock();
        messages.values().filter(|attributes| holds.find_blocking(attributes).is_some()).count()
    }
}

pub struct InFlightMessageGuard {
    key: (String, u32),
    messages: Arc<InFlightMessages>,
}

impl Drop for InFlightMessageGuard {
    fn drop(&mut self) {
        self.messages.0.lock().remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::serving::options::Uptime;
    use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
    use storage::Memory;
    use storage::faulty::{Fault, Faulty, Operation};

    fn node() -> NodeState {
        let name = NodeId::new("n1").expect("a name");
        let shards = ShardCount::new(4).expect("a power of two");
        let handle = Handle::new(
            name.clone(),
            Placement::single_owner(&name, Epoch(1), shards),
            Lease::never_expiring(),
        );
        NodeState::new(
            handle,
            Uptime::new(|| 0),
            Box::new(|_| unreachable!("this test activates no customers")),
        )
    }

    fn hold(subject: &str, by: &str) -> Hold {
        Hold::new(HoldScope::Channel, subject, by, "wrong price", Timestamp::from_ms(0))
    }

    #[tokio::test]
    async fn two_nodes_agree_on_what_is_held() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let first = HoldRegistry::new(Arc::clone(&store));
        let second = HoldRegistry::new(store);
        let n1 = node();
        let n2 = node();
        first.hold(&hold("sms", "ann"), &n1).await.expect("held");
        second.hold(&hold("email", "bob"), &n2).await.expect("held");
        let duplicate = second.hold(&hold("sms", "bob"), &n2).await.expect("held already");
        assert_eq!(&*duplicate.by, "ann", "a duplicate hold keeps the original author");
        assert_eq!(first.refresh(&n1).await.expect("read"), n2.holds());
        first.release("channel:sms", &n1).await.expect("released");
        let remaining = second.refresh(&n2).await.expect("read");
        assert_eq!(remaining.iter().map(Hold::id).collect::<Vec<_>>(), ["channel:email"]);
        let error = second.release("channel:sms", &n2).await.expect_err("already released").to_string();
        assert!(error.contains("channel:sms; active holds are channel:email"), "{error}");
    }

    #[tokio::test]
    async fn legacy_holds_stay_active_and_corruption_releases_none() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        // `[{scope: Channel, subject: sms, reason: "wrong price", by: ann, at: 0}]`, as the releases encoded it.
        let migrated = "9185A573636F7065A74368616E6E656CA77375626A656374A3736D73A6726561736F6EAB77726F6E67207072696365A26279A3616E6EA2617400";
        assert_eq!(store.compare_and_set(HOLDS_KEY, None, migrated).await, Ok(true));
        let registry = HoldRegistry::new(Arc::clone(&store));
        let n1 = node();
        assert_eq!(*registry.refresh(&n1).await.expect("read"), Holds::new(vec![hold("sms", "ann")]));
        registry.hold(&hold("email", "bob"), &n1).await.expect("held");
        assert_eq!(
            HoldRegistry::new(Arc::clone(&store)).refresh(&node()).await.expect("read").iter().count(),
            2
        );

        let stored = store.value(HOLDS_KEY).await.expect("read");
        assert_eq!(store.compare_and_set(HOLDS_KEY, stored.as_deref(), "91").await, Ok(true));
        assert!(
            registry.refresh(&n1).await.is_err() && registry.hold(&hold("push", "bob"), &n1).await.is_err()
        );
        assert_eq!(n1.holds().iter().count(), 2);
    }

    #[tokio::test]
    async fn a_change_with_a_lost_response_is_applied_once() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let registry = HoldRegistry::new(Arc::clone(&store) as _);
        let node = node();
        for fault in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            store.queue(Operation::WriteRecord, fault.clone());
            registry.hold(&hold("sms", "ann"), &node).await.expect("held");
            assert_eq!(node.holds().iter().count(), 1, "{fault:?}");
            store.queue(Operation::WriteRecord, fault.clone());
            registry.release("channel:sms", &node).await.expect("released");
            assert!(node.holds().is_empty(), "{fault:?}");
        }
    }

    #[tokio::test]
    async fn a_hold_applies_to_everybody_until_its_customer_list_is_complete() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let nodes = [(); 2].map(|()| (HoldRegistry::new(Arc::clone(&store)), node()));
        let (registry, node) = &nodes[0];
        let import = Hold::new(HoldScope::All, "import-1", "ops", "consents", Timestamp::from_ms(0))
            .with_cause(HoldCause::ConsentImport);
        let id = import.id();
        let now = Timestamp::from_ms(1);
        let upload = async |node_index: usize, offset, keys: &[u64], is_last| {
            let chunk =
                CustomerListChunk { offset, id_count: keys.len() as u64, keys: keys.to_vec(), is_last };
            nodes[node_index].0.add_customers(&id, chunk, now, &nodes[node_index].1).await
        };
        let is_held = async |key: u64| {
            registry.load_customers(now, node).await.expect("read");
            let attributes = HoldAttributes {
                needs_consent: true,
                customer: vec![key],
                ..HoldAttributes::for_channel(&"sms".into())
            };
            node.holds().find_blocking(&attributes).is_some()
        };
        assert!(matches!(upload(0, 0, &[1], true).await, Err(HoldError::Unknown { .. })));
        registry.hold(&import, node).await.expect("held");
        assert_eq!(upload(1, 0, &[1, 2], false).await.expect("stored"), 2);
        assert!(is_held(1).await && is_held(9).await, "an incomplete list holds everybody");
        assert_eq!(upload(0, 0, &[1, 2], false).await.expect("repeated"), 2);
        for node_index in 0..2 {
            assert_eq!(upload(node_index, 2, &[3], false).await.expect("stored"), 3);
        }
        for _ in 0..2 {
            assert_eq!(upload(1, 3, &[4], true).await.expect("stored"), 4);
        }
        assert!(is_held(1).await && is_held(4).await && !is_held(9).await);
        registry.hold(&hold("sms", "ann"), node).await.expect("held");
        registry.release("channel:sms", node).await.expect("released");
        assert!(is_held(4).await && !is_held(9).await, "changes to other holds keep the list");
        assert!(matches!(upload(0, 7, &[9], true).await, Err(HoldError::ChunkMissing { count: 4 })));
        registry.release(&id, node).await.expect("released");
        registry.hold(&import, node).await.expect("held");
        assert!(is_held(9).await, "a new hold does not inherit the list");
    }

    #[test]
    fn in_flight_messages_are_counted_until_they_finish() {
        let in_flight = Arc::new(InFlightMessages::default());
        let attributes = HoldAttributes::for_channel(&"sms".into());
        let first_guard = in_flight.track("m-1", 1, &attributes);
        assert_eq!((in_flight.count(&hold("sms", "ann")), in_flight.count(&hold("push", "ann"))), (1, 0));
        drop(first_guard);
        assert_eq!(in_flight.count(&hold("sms", "ann")), 0);
    }
}
