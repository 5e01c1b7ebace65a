//! Holds (sending pauses), which every node reads from the store.
//!
//! They are one key-value document rather than Raft state, so that pausing works without a leader. For the handling of a held
//! message, see [`engine::command::send_and_retry`].

mod named;

use node_runtime::jobs::{Job, StopPhase};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::{Document, Format};
use node_web::Core;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::held_customers::HeldCustomers;
use playbook::base::hold::{HOLDS_MAX, Hold, HoldAttributes, HoldScope, Holds, RunDeadline, RunDeadlines};
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::HOLDS_KEY;
use storage::{Store, StoreError};
use tracing::info;

/// Changes are pushed. A node that is cut off from its peers finds them by reading the record this often.
pub const POLL_HOLDS_EVERY: Duration = Duration::from_secs(2);
/// Customers whom a hold can name: 16 million take 128 MB on each node.
const HELD_CUSTOMERS_MAX: usize = 16_000_000;

/// Deadlines of campaign runs are forgotten after this time: what they deferred or decided has long expired.
const DEADLINE_KEPT_MS: i64 = 31 * DAY_MS;
/// And beyond this many the earliest are, because every node reads them all.
const DEADLINES_MAX: usize = 512;

/// The hold that a restore or `start_paused` has set, until it is released.
pub fn of_recovery(holds: &Holds) -> Option<&Hold> {
    holds.iter().find(|hold| hold.is_recovery)
}

/// The key of a campaign run's record, which a hold on the run needs to exist.
pub fn run_key(run: &str) -> String {
    format!("campaign:{run}")
}

/// Why holds were not changed or read.
#[derive(Debug, thiserror::Error)]
pub enum HoldError {
    /// There is none of this name.
    #[error("there is no hold {id}; {there_are}")]
    Unknown {
        /// What was to be released.
        id: String,
        /// Those there are.
        there_are: String,
    },
    /// There are as many as there can be.
    #[error("{HOLDS_MAX} holds are already active: release one, or hold everything")]
    TooMany,
    /// The hold's customer list was uploaded with a gap, so the hold applies to everybody.
    #[error(
        "this hold lists {count} customers, and the request does not continue from there; restart with \
         after=0"
    )]
    PartMissing {
        /// How many are known.
        count: u64,
    },
    /// There is no room for them; the hold concerns everybody.
    #[error("a hold can name {HELD_CUSTOMERS_MAX} customers at most; it applies to everybody")]
    TooManyCustomers,
    /// The store did not answer. The same again does no harm.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The document with all holds.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct StoredHolds {
    /// Counts the changes.
    version: u64,
    holds: Holds,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    run_deadlines: RunDeadlines,
}

/// Format version 1 is what the store's migration makes of the holds of earlier releases: MessagePack in hexadecimal.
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

/// Applies the holds that other nodes set and release. A node that is alone knows them all.
pub(crate) fn start_job(core: &Arc<Core>) {
    named::start_job(core);
    if core.router.peers().is_some() {
        let job =
            Job::periodic("holds", POLL_HOLDS_EVERY).watching(HOLDS_KEY).stops(StopPhase::AfterRequests);
        core.on_every_node(job, async |core, _| {
            core.state::<HoldRegistry>().look(&core.node).await?;
            Ok(())
        });
    }
}

/// The holds of a store, as this node knows them.
pub struct HoldRegistry {
    store: Arc<dyn Store>,
    /// What this node goes by.
    known: Mutex<KnownHolds>,
    /// What gateways are being handed.
    pub under_way: Arc<MessagesUnderWay>,
}

/// What a node knows beside the holds themselves.
#[derive(Default)]
struct KnownHolds {
    /// Their version in the store.
    version: u64,
    /// Whom alone some of them concern.
    only: BTreeMap<String, Arc<HeldCustomers>>,
    /// The upload that each of these came from.
    uploads: BTreeMap<String, u64>,
}

/// Some of the customers whom alone a hold concerns.
#[derive(Debug)]
pub struct HeldPart {
    /// How many ids came before.
    pub after: u64,
    /// How many there are.
    pub ids: u64,
    /// By which they are known.
    pub keys: Vec<u64>,
    /// Whether they are the last.
    pub is_last: bool,
}

impl HoldRegistry {
    /// The holds of this store; none is known before [`HoldRegistry::look`].
    pub fn new(store: Arc<dyn Store>) -> Self {
        HoldRegistry { store, known: Mutex::default(), under_way: Arc::default() }
    }

    /// Reads the holds and lets this node go by them.
    pub async fn look(&self, node: &NodeState) -> Result<Arc<Holds>, HoldError> {
        Ok(self.go_by(self.document().peek_or_default().await?, node))
    }

    /// Adds a hold. If it exists already, the original is kept and returned.
    ///
    /// # Errors
    /// After a [`HoldError`] the outcome is unknown; the call is safe to retry.
    pub async fn hold(&self, hold: &Hold, node: &NodeState) -> Result<Hold, HoldError> {
        let id = hold.id();
        let mut edit = |holds: &mut Holds| match holds.get(&id) {
            Some(known) => Ok(known.clone()),
            None if holds.is_full() => Err(HoldError::TooMany),
            None => {
                holds.add(hold.clone());
                Ok(hold.clone())
            }
        };
        let held = self.change(&mut edit, node).await?;
        info!(hold = id, by = &*held.by, reason = &*held.reason, "sending is held");
        Ok(held)
    }

    /// Holds everything, also where as many holds are set as can be. It takes the place of an operator's hold on everything.
    /// Nodes apply it when they next [`look`](Self::look).
    pub async fn hold_for_recovery(&self, reason: &str, at: Timestamp) -> Result<(), StoreError> {
        let edit = |stored: &mut StoredHolds| {
            let holds = &mut stored.holds;
            if of_recovery(holds).is_some() {
                return;
            }
            let before = holds.release(HoldScope::All.as_str());
            let reason = before.map_or_else(
                || reason.to_owned(),
                |before| format!("{reason}; before, {}", before.description()),
            );
            let hold = Hold {
                scope: HoldScope::All,
                subject: "".into(),
                reason: reason.into(),
                by: "recovery".into(),
                at,
                marketing_only: false,
                stops_experiment: false,
                is_recovery: true,
            };
            holds.add(hold);
            stored.version += 1;
        };
        self.document().update(edit).await
    }

    /// Lets what a hold stopped go on.
    pub async fn release(&self, id: &str, node: &NodeState) -> Result<Hold, HoldError> {
        let mut edit = |holds: &mut Holds| {
            holds
                .release(id)
                .ok_or_else(|| HoldError::Unknown { id: id.to_owned(), there_are: listed(holds) })
        };
        let released = self.change(&mut edit, node).await?;
        if released.marketing_only {
            self.forget_customers(id).await;
        }
        info!(hold = id, "sending is released");
        Ok(released)
    }

    /// Lets all nodes know when a campaign run stops sending. `revision` counts the run's edits, so that a late call changes nothing.
    ///
    /// # Errors
    /// Those of the store; the same call again settles it.
    pub async fn set_run_deadline(
        &self,
        run: &str,
        deadline: &RunDeadline,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<(), StoreError> {
        let change = |stored: &mut StoredHolds| {
            let deadlines = &mut stored.run_deadlines;
            if deadlines.get(run).is_none_or(|known| known.revision < deadline.revision) {
                deadlines.retain(|_, known| now.since_ms(known.at) < DEADLINE_KEPT_MS);
                let earliest = deadlines.iter().min_by_key(|(_, known)| known.at).map(|(run, _)| run.clone());
                if let Some(earliest) = earliest.filter(|_| deadlines.len() >= DEADLINES_MAX) {
                    deadlines.remove(&earliest);
                }
                deadlines.insert(run.into(), deadline.clone());
                stored.version += 1;
            }
            stored.clone()
        };
        self.go_by(self.document().update(change).await?, node);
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
        self.go_by(stored, node);
        Ok(hold)
    }

    fn document(&self) -> Document<'_, StoredHolds> {
        Document::with_format(&*self.store, HOLDS_KEY, FORMAT)
    }

    /// What was read earlier and arrives later changes nothing.
    fn go_by(&self, stored: StoredHolds, node: &NodeState) -> Arc<Holds> {
        let StoredHolds { version, holds, run_deadlines } = stored;
        let mut known = self.known.lock();
        if version > known.version {
            known.version = version;
            known.only.retain(|id, _| holds.get(id).is_some());
            known.uploads.retain(|id, _| holds.get(id).is_some());
            node.set_holds(Arc::new(
                holds.with_customer_filters(known.only.clone()).with_deadlines(run_deadlines),
            ));
        }
        node.holds()
    }
}

fn listed(holds: &Holds) -> String {
    if holds.is_empty() {
        return "there are no holds".to_owned();
    }
    format!("active holds are {}", holds.iter().map(Hold::id).collect::<Vec<_>>().join(", "))
}

/// Messages that a gateway is being handed at this moment: no hold can call them back.
#[derive(Default)]
pub struct MessagesUnderWay(Mutex<HashMap<(String, u32), HoldAttributes>>);

impl MessagesUnderWay {
    /// Counts an attempt until what this returns is dropped. Begun before the holds are asked, so that every message is either counted
    /// or stopped.
    #[must_use]
    pub fn begin(
        self: &Arc<Self>,
        contact_id: &str,
        attempt: u32,
        marks: &HoldAttributes,
    ) -> MessageUnderWay {
        let key = (contact_id.to_owned(), attempt);
        self.0.lock().insert(key.clone(), marks.clone());
        MessageUnderWay { key, all: Arc::clone(self) }
    }

    /// How many there are that a hold came too late for.
    pub fn count(&self, hold: &Hold) -> usize {
        let holds = Holds::new(vec![hold.clone()]);
        let all = self.0.lock();
        all.values().filter(|marks| holds.find_blocking(marks).is_some()).count()
    }
}

pub struct MessageUnderWay {
    key: (String, u32),
    all: Arc<MessagesUnderWay>,
}

impl Drop for MessageUnderWay {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.key);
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
        let (name, shards) =
            (NodeId::new("n1").expect("a name"), ShardCount::new(4).expect("a power of two"));
        let handle = Handle::new(name.clone(), Placement::all_on(&name, Epoch(1), shards), Lease::unshared());
        NodeState::new(handle, Uptime::new(|| 0), Box::new(|_| unreachable!("nobody is served")))
    }

    fn hold(subject: &str, by: &str) -> Hold {
        let (reason, at) = ("wrong price".into(), Timestamp::from_ms(0));
        Hold {
            scope: HoldScope::Channel,
            subject: subject.into(),
            reason,
            by: by.into(),
            at,
            marketing_only: false,
            stops_experiment: false,
            is_recovery: false,
        }
    }

    #[tokio::test]
    async fn two_nodes_agree_on_what_is_held() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let (first, second) = (HoldRegistry::new(Arc::clone(&store)), HoldRegistry::new(store));
        let (n1, n2) = (node(), node());
        first.hold(&hold("sms", "ann"), &n1).await.expect("held");
        second.hold(&hold("email", "bob"), &n2).await.expect("held");
        let again = second.hold(&hold("sms", "bob"), &n2).await.expect("held already");
        assert_eq!(&*again.by, "ann", "the same thing is held once, by who was first");
        assert_eq!(first.look(&n1).await.expect("read"), n2.holds());
        first.release("channel:sms", &n1).await.expect("released");
        let left = second.look(&n2).await.expect("read");
        assert_eq!(left.iter().map(Hold::id).collect::<Vec<_>>(), ["channel:email"]);
        let unknown = second.release("channel:sms", &n2).await.expect_err("it is gone").to_string();
        assert!(unknown.contains("channel:sms; active holds are channel:email"), "{unknown}");
    }

    #[tokio::test]
    async fn holds_of_an_earlier_release_stay_active_and_damage_lifts_none() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        // `[{scope: Channel, subject: sms, reason: "wrong price", by: ann, at: 0}]`, as the releases encoded it.
        let migrated = "9185A573636F7065A74368616E6E656CA77375626A656374A3736D73A6726561736F6EAB77726F6E67207072696365A26279A3616E6EA2617400";
        assert_eq!(store.compare_and_set(HOLDS_KEY, None, migrated).await, Ok(true));
        let (book, n1) = (HoldRegistry::new(Arc::clone(&store)), node());
        assert_eq!(*book.look(&n1).await.expect("read"), Holds::new(vec![hold("sms", "ann")]));
        book.hold(&hold("email", "bob"), &n1).await.expect("held");
        assert_eq!(
            HoldRegistry::new(Arc::clone(&store)).look(&node()).await.expect("read").iter().count(),
            2
        );

        let stored = store.value(HOLDS_KEY).await.expect("read");
        assert_eq!(store.compare_and_set(HOLDS_KEY, stored.as_deref(), "91").await, Ok(true));
        assert!(book.look(&n1).await.is_err() && book.hold(&hold("push", "bob"), &n1).await.is_err());
        assert_eq!(n1.holds().iter().count(), 2);
    }

    #[tokio::test]
    async fn a_change_whose_answer_was_lost_has_one_effect() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let (book, node) = (HoldRegistry::new(Arc::clone(&store) as _), node());
        for fault in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            store.queue(Operation::WriteRecord, fault.clone());
            book.hold(&hold("sms", "ann"), &node).await.expect("held");
            assert_eq!(node.holds().iter().count(), 1, "{fault:?}");
            store.queue(Operation::WriteRecord, fault.clone());
            book.release("channel:sms", &node).await.expect("released");
            assert!(node.holds().is_empty(), "{fault:?}");
        }
    }

    #[tokio::test]
    async fn a_hold_concerns_everybody_until_all_its_customers_are_named_through_any_node() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let nodes = [(); 2].map(|()| (HoldRegistry::new(Arc::clone(&store)), node()));
        let (book, node) = &nodes[0];
        let import = Hold { scope: HoldScope::All, marketing_only: true, ..hold("import-1", "ops") };
        let (id, now) = (import.id(), Timestamp::from_ms(1));
        let name = async |through: usize, after, keys: &[u64], is_last| {
            let part = HeldPart { after, ids: keys.len() as u64, keys: keys.to_vec(), is_last };
            nodes[through].0.narrow(&id, part, now, &nodes[through].1).await
        };
        let is_held = async |key: u64| {
            book.load_customers(now, node).await.expect("read");
            let marks = HoldAttributes {
                needs_consent: true,
                customer: vec![key],
                ..HoldAttributes::for_channel(&"sms".into())
            };
            node.holds().find_blocking(&marks).is_some()
        };
        assert!(matches!(name(0, 0, &[1], true).await, Err(HoldError::Unknown { .. })));
        book.hold(&import, node).await.expect("held");
        assert_eq!(name(1, 0, &[1, 2], false).await.expect("stored"), 2);
        assert!(is_held(1).await && is_held(9).await, "others are to follow");
        assert_eq!(name(0, 0, &[1, 2], false).await.expect("repeated"), 2);
        for through in 0..2 {
            assert_eq!(name(through, 2, &[3], false).await.expect("stored"), 3);
        }
        for _ in 0..2 {
            assert_eq!(name(1, 3, &[4], true).await.expect("stored"), 4);
        }
        assert!(is_held(1).await && is_held(4).await && !is_held(9).await);
        book.hold(&hold("sms", "ann"), node).await.expect("held");
        book.release("channel:sms", node).await.expect("released");
        assert!(is_held(4).await && !is_held(9).await, "other holds come and go");
        assert!(matches!(name(0, 7, &[9], true).await, Err(HoldError::PartMissing { count: 4 })));
        book.release(&id, node).await.expect("released");
        book.hold(&import, node).await.expect("held");
        assert!(is_held(9).await, "a new one begins with everybody");
    }

    #[test]
    fn what_is_under_way_is_counted_until_it_ends() {
        let all = Arc::new(MessagesUnderWay::default());
        let marks = HoldAttributes::for_channel(&"sms".into());
        let one = all.begin("m-1", 1, &marks);
        assert_eq!((all.count(&hold("sms", "ann")), all.count(&hold("push", "ann"))), (1, 0));
        drop(one);
        assert_eq!(all.count(&hold("sms", "ann")), 0);
    }
}
