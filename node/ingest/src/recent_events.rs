//! The last events that nodes were sent, for whoever wants to know whether theirs arrive, and why not.
//!
//! A node remembers all that it refused lately and some of what it accepted, in memory and bounded. The nodes of a cluster leave this as
//! expiring documents in the store that they share, so that each can tell of all. Customers are remembered by their pseudonyms alone.

use actix_web::{HttpResponse, web};
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use node_api::recent_event::{RecentEvent, RecentEventsAnswer, RecentEventsQuery};
use node_api::time::Time;
use node_runtime::jobs::Job;
use node_runtime::store::kv::Document;
use node_web::error::Problem;
use node_web::{Core, reply};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use storage::{StoreError, Ttl};

/// Events of each kind that a node remembers.
const KEPT_MAX: usize = 200;
/// How long it remembers them.
const KEPT_FOR_MS: i64 = 3_600_000;
/// Of accepted events one is remembered in this time: thousands may come in a second, and nobody reads so fast.
const ACCEPTED_EVERY_MS: i64 = 20;
/// How often a node tells the others what is new.
const SHARE_EVERY: Duration = Duration::from_secs(2);
/// The collection with a document for each node.
const COLLECTION: &str = "/recent-events/";

/// What one node remembers of its events.
pub struct RecentEvents {
    node: String,
    accepted_at_ms: AtomicI64,
    kept: Mutex<KeptEvents>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct KeptEvents {
    accepted: VecDeque<RecentEvent>,
    refused: VecDeque<RecentEvent>,
    /// How many were refused since the node started, by code.
    codes: BTreeMap<String, u64>,
}

impl RecentEvents {
    /// Nothing yet.
    #[must_use]
    pub fn new(node: &str) -> Self {
        RecentEvents { node: node.to_owned(), accepted_at_ms: AtomicI64::new(0), kept: Mutex::default() }
    }

    /// An event was accepted.
    pub fn note_accepted(&self, now: Timestamp, customer: &CustomerId, id: &str, kind: &str) {
        let last = self.accepted_at_ms.load(Ordering::Relaxed);
        if now.ms() < last.saturating_add(ACCEPTED_EVERY_MS) {
            return;
        }
        self.accepted_at_ms.store(now.ms(), Ordering::Relaxed);
        let event = RecentEvent { code: None, detail: None, ..self.event(now, customer, id, kind) };
        push(&mut self.kept.lock().unwrap_or_else(PoisonError::into_inner).accepted, event);
    }

    /// An event was refused by its customer.
    pub fn note_refused(
        &self,
        now: Timestamp,
        customer: &CustomerId,
        event: (&str, &str),
        why: (&str, &str),
    ) {
        let (code, detail) = (Some(why.0.to_owned()), Some(why.1.to_owned()));
        self.keep_refused(RecentEvent { code, detail, ..self.event(now, customer, event.0, event.1) });
    }

    /// An event was refused that could not be read.
    pub fn note_unread(&self, now: Timestamp, id: Option<&str>, code: &str, detail: &str) {
        self.keep_refused(RecentEvent::unread(Time(now), &self.node, id.map(str::to_owned), code, detail));
    }

    fn event(&self, now: Timestamp, customer: &CustomerId, id: &str, kind: &str) -> RecentEvent {
        RecentEvent {
            at: Time(now),
            node: self.node.clone(),
            id: Some(id.to_owned()),
            kind: Some(kind.to_owned()),
            customer: Some(customer.pseudonym()),
            code: None,
            detail: None,
        }
    }

    fn keep_refused(&self, event: RecentEvent) {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        *kept.codes.entry(event.code.clone().unwrap_or_default()).or_default() += 1;
        push(&mut kept.refused, event);
    }

    /// What is remembered now.
    fn kept(&self, now: Timestamp) -> KeptEvents {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.forget_old(now);
        kept.clone()
    }
}

impl KeptEvents {
    fn forget_old(&mut self, now: Timestamp) {
        let is_fresh = |event: &RecentEvent| now.since_ms(event.at.0) < KEPT_FOR_MS;
        self.accepted.retain(is_fresh);
        self.refused.retain(is_fresh);
    }
}

fn push(events: &mut VecDeque<RecentEvent>, event: RecentEvent) {
    if events.len() >= KEPT_MAX {
        events.pop_front();
    }
    events.push_back(event);
}

/// Stores this node's recent events for the other nodes, if there are any.
pub(crate) fn start_job(core: &Arc<Core>) {
    if core.router.peers().is_none() {
        return;
    }
    core.on_every_node(Job::periodic("recent_events", SHARE_EVERY), async |core, job| {
        let recent = core.state::<RecentEvents>();
        let (key, mut stored) = (format!("{COLLECTION}{}", recent.node), String::new());
        loop {
            let now = (core.clock)();
            let kept = recent.kept(now);
            let text = serde_json::to_string(&kept)?;
            if text != stored {
                let ttl = Ttl { now_ms: now.ms(), duration_ms: KEPT_FOR_MS };
                let replace = |old: &mut Option<KeptEvents>| Ok::<_, StoreError>(old.replace(kept.clone()));
                Document::new(&*core.store, &key).with_ttl(ttl).update_option(replace).await?;
                stored = text;
            }
            job.idle().await;
        }
    });
}

/// What the other nodes have left.
async fn of_others(core: &Core, now: Timestamp) -> Result<Vec<KeptEvents>, StoreError> {
    let own = format!("{COLLECTION}{}", core.state::<RecentEvents>().node);
    let mut found = Vec::new();
    for (key, mut kept) in Document::<KeptEvents>::scan(&*core.store, COLLECTION, now.ms()).await? {
        kept.forget_old(now);
        if key != own && !(kept.accepted.is_empty() && kept.refused.is_empty()) {
            found.push(kept);
        }
    }
    Ok(found)
}

/// `GET /v1/events/recent`
///
/// # Errors
/// 400 `bad_limit`, those of the store.
pub async fn list(
    core: web::Data<Core>,
    query: web::Query<RecentEventsQuery>,
) -> Result<HttpResponse, Problem> {
    let (limit, now) = (query.limit()?, (core.clock)());
    let mut all = of_others(&core, now).await?;
    all.push(core.state::<RecentEvents>().kept(now));
    let customer = query.customer.as_deref().map(|id| CustomerId::new(id).map(|id| id.pseudonym()));
    let is_asked = |event: &RecentEvent| {
        customer.as_ref().is_none_or(|customer| event.customer == *customer)
            && query.kind.as_ref().is_none_or(|kind| event.kind.as_ref() == Some(kind))
            && (query.refused != Some(true) || event.code.is_some())
    };
    let mut refused: BTreeMap<String, u64> = BTreeMap::new();
    for (code, count) in all.iter().flat_map(|kept| &kept.codes) {
        *refused.entry(code.clone()).or_default() += count;
    }
    let mut events: Vec<RecentEvent> = all
        .into_iter()
        .flat_map(|kept| kept.accepted.into_iter().chain(kept.refused))
        .filter(is_asked)
        .collect();
    events.sort_by_key(|event| std::cmp::Reverse(event.at.0));
    events.truncate(limit);
    Ok(reply::json(&RecentEventsAnswer { events, refused }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_refusals_are_counted_and_the_last_are_remembered_for_an_hour() {
        let (recent, ann) = (RecentEvents::new("n1"), CustomerId::new("ann").expect("an id"));
        let at = Timestamp::from_ms;
        for place in 0..300 {
            recent.note_accepted(at(1_000), &ann, &format!("a{place}"), "usage");
            recent.note_refused(at(1_000 + place), &ann, (&format!("r{place}"), "usage"), ("bad_time", "no"));
        }
        recent.note_unread(at(2_000), None, "bad_json", "no JSON");
        let kept = recent.kept(at(2_000));
        assert_eq!((kept.accepted.len(), kept.refused.len()), (1, KEPT_MAX));
        assert_eq!((kept.codes["bad_time"], kept.codes["bad_json"]), (300, 1));
        assert!(!serde_json::to_string(&kept).expect("JSON").contains("ann"), "nobody is named");
        let later = recent.kept(at(2_000 + KEPT_FOR_MS));
        assert_eq!((later.accepted.len(), later.refused.len(), later.codes["bad_time"]), (0, 0, 300));
    }
}
