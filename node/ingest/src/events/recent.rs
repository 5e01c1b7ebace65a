//! The latest events received by the nodes, for debugging integrations.
//!
//! A node keeps all recent rejections and some accepted events in a bounded buffer. In a cluster it moves them into its own ring
//! of expiring rows. All rings share a partition, so any node lists or erases them with one read. Rows and responses name
//! customers by pseudonym.
//!
//! An erasure writes a marker before it reads the rows, and a node reads the markers after it has written its rows. So one of the
//! two deletes the events that were still buffered.

use crate::events::last::LastEvents;
use actix_web::web;
use node_api::recent_event::{RecentEvent, RecentEventsAnswer, RecentEventsQuery};
use node_api::time::Time;
use node_runtime::jobs::Job;
use node_runtime::store::kv::{Document, Format, unreadable};
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use storage::{Row, RowRange, RowVersions, StoreError};

/// Maximum buffered events per node, for accepted and rejected events each.
const BUFFERED_MAX: usize = 200;
/// Maximum stored events across all nodes, for accepted and rejected events each.
const STORED_MAX: usize = 2_000;
const RETENTION_MS: i64 = 3_600_000;
/// At most one accepted event is sampled per interval, since thousands may arrive per second.
const SAMPLE_INTERVAL_MS: i64 = 20;
/// How often a node writes its new events to the store.
const FLUSH_INTERVAL: Duration = Duration::from_secs(2);
/// The assumed maximum clock skew between nodes.
const CLOCK_SKEW_MAX_MS: i64 = 10_000;
/// The partitions for events, per-node rejection counts and erasure markers.
const EVENTS: &str = "recent-events/events";
const COUNTS: &str = "recent-events/counts";
const ERASED: &str = "recent-events/erased";

/// One node's buffer of recent events.
pub struct RecentEvents {
    node: String,
    accepted_at_ms: AtomicI64,
    buffer: Mutex<EventBuffer>,
    versions: RowVersions,
    pub(crate) last: LastEvents,
}

#[derive(Clone, Debug, Default)]
struct EventBuffer {
    /// Accepted and rejected events that are not stored yet, each with its sequence number. `customer` holds the id, not a pseudonym.
    events: [VecDeque<(usize, RecentEvent)>; 2],
    /// The last sequence number of each kind.
    numbers: [usize; 2],
    /// Rejections since startup, by error code.
    codes: BTreeMap<String, u64>,
}

impl RecentEvents {
    pub fn new(node: &str) -> Self {
        RecentEvents {
            node: node.to_owned(),
            accepted_at_ms: AtomicI64::new(0),
            buffer: Mutex::default(),
            versions: RowVersions::default(),
            last: LastEvents::default(),
        }
    }

    pub fn record_accepted(&self, now: Timestamp, customer: &CustomerId, id: &str, kind: &str) {
        self.last.record(now, kind, None);
        let last = self.accepted_at_ms.load(Ordering::Relaxed);
        if now.ms() < last.saturating_add(SAMPLE_INTERVAL_MS) {
            return;
        }
        self.accepted_at_ms.store(now.ms(), Ordering::Relaxed);
        self.push(self.event(now, customer, id, kind));
    }

    /// Records a rejected event. `event` is its id and type, and `error` a code and detail.
    pub fn record_rejected(
        &self,
        now: Timestamp,
        customer: &CustomerId,
        event: (&str, &str),
        error: (&str, &str),
    ) {
        self.last.record(now, event.1, Some(error.0));
        let code = Some(error.0.to_owned());
        let detail = Some(error.1.to_owned());
        self.push(RecentEvent { code, detail, ..self.event(now, customer, event.0, event.1) });
    }

    /// Records an event that could not be parsed.
    pub fn record_unreadable(&self, now: Timestamp, id: Option<&str>, code: &str, detail: &str) {
        self.push(RecentEvent::unreadable(Time(now), &self.node, id.map(str::to_owned), code, detail));
    }

    fn event(&self, now: Timestamp, customer: &CustomerId, id: &str, kind: &str) -> RecentEvent {
        RecentEvent {
            at: Time(now),
            node: self.node.clone(),
            id: Some(id.to_owned()),
            kind: Some(kind.to_owned()),
            customer: Some(customer.as_str().to_owned()),
            code: None,
            detail: None,
        }
    }

    fn push(&self, event: RecentEvent) {
        let mut buffer = self.buffer.lock();
        let kind = usize::from(event.code.is_some());
        if let Some(code) = &event.code {
            *buffer.codes.entry(code.clone()).or_default() += 1;
        }
        if buffer.events[kind].len() >= BUFFERED_MAX {
            buffer.events[kind].pop_front();
        }
        buffer.numbers[kind] += 1;
        let number = buffer.numbers[kind];
        buffer.events[kind].push_back((number, event));
    }

    /// Drops expired events and returns a copy of the rest.
    fn snapshot(&self, now: Timestamp) -> EventBuffer {
        let mut buffer = self.buffer.lock();
        buffer.retain(|event| now.since_ms(event.at.0) < RETENTION_MS);
        buffer.clone()
    }
}

impl EventBuffer {
    fn retain(&mut self, keep: impl Fn(&RecentEvent) -> bool) {
        self.events.iter_mut().for_each(|events| events.retain(|(_, event)| keep(event)));
    }

    /// The events with pseudonyms, by their keys in the node's ring.
    async fn by_key(&self, core: &Core) -> Result<BTreeMap<String, RecentEvent>, StoreError> {
        let nodes = core
            .node
            .ownership()
            .view()
            .state
            .members
            .iter()
            .filter(|(_, member)| member.phase.is_up())
            .count();
        let ring_size = (STORED_MAX / nodes.max(1)).clamp(1, BUFFERED_MAX);
        let mut by_key = BTreeMap::new();
        let key = core.audit.pseudonyms.key().await?;
        for (kind, events) in self.events.iter().enumerate() {
            for (number, event) in events {
                let customer = event.customer.as_deref().map(|id| key.pseudonym(id));
                by_key.insert(
                    format!("{}/{kind}/{:03}", event.node, number % ring_size),
                    RecentEvent { customer, ..event.clone() },
                );
            }
        }
        Ok(by_key)
    }
}

/// Stores this node's recent events for the other nodes, if there are any. Without new events that takes no store request.
pub(crate) fn start_job(core: &Arc<Core>) {
    if core.router.peers().is_none() {
        return;
    }
    core.on_every_node(Job::periodic("recent_events", FLUSH_INTERVAL), async |core, job| {
        // Release 0.1 kept them in a record that never expires.
        let old = format!("recent-events/{}", core.options.node_id);
        Document::with_format(&*core.store, &old, Format::TEXT).delete().await?;
        loop {
            store_new(core).await?;
            job.idle().await;
        }
    });
}

async fn store_new(core: &Core) -> Result<(), Box<dyn std::error::Error>> {
    let recent = core.state::<RecentEvents>();
    let now = (core.clock)();
    let buffer = recent.snapshot(now);
    if buffer.events.iter().all(VecDeque::is_empty) {
        return Ok(());
    }
    let events = buffer.by_key(core).await?;
    let version = recent.versions.next(now.ms(), 0);
    let mut rows = vec![row(COUNTS, &recent.node, version, serde_json::to_vec(&buffer.codes)?, now)];
    rows.push(recent.last.to_row(&recent.node, version, now)?);
    for (key, event) in &events {
        rows.push(row(EVENTS, key, version, serde_json::to_vec(event)?, event.at.0));
    }
    core.store.write_rows(rows, now.ms()).await?;
    let erased = erased_keys(core, &events).await?;
    if !erased.is_empty() {
        let version = recent.versions.next(now.ms(), version);
        let deletions = erased.iter().map(|key| row(EVENTS, key, version, Vec::new(), now));
        core.store.write_rows(deletions.collect(), now.ms()).await?;
    }
    for (events, stored) in recent.buffer.lock().events.iter_mut().zip(buffer.numbers) {
        events.retain(|(number, _)| *number > stored);
    }
    Ok(())
}

/// The keys of this node's events whose customers another node has since erased.
async fn erased_keys(core: &Core, events: &BTreeMap<String, RecentEvent>) -> Result<Vec<String>, StoreError> {
    let oldest_ms =
        events.values().map(|event| event.at.0.ms()).min().filter(|_| core.router.peers().is_some());
    let Some(from) = oldest_ms.map(|ms| format!("{:013}", ms - CLOCK_SKEW_MAX_MS)) else {
        return Ok(Vec::new());
    };
    let markers =
        core.store.rows(RowRange { from: &from, ..RowRange::all(ERASED) }, (core.clock)().ms()).await?;
    let erased: BTreeSet<&str> = markers.iter().filter_map(|row| Some(row.key.split_once('/')?.1)).collect();
    let is_erased = |event: &RecentEvent| event.customer.as_deref().is_some_and(|name| erased.contains(name));
    Ok(events.iter().filter(|(_, event)| is_erased(event)).map(|(key, _)| key.clone()).collect())
}

/// Removes a customer's events on all nodes, in at most three store requests.
pub(crate) async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let recent = core.state::<RecentEvents>();
    let now = (core.clock)();
    // An event that could not be read has no customer, but its id or the error may name one.
    let mentions = |event: &RecentEvent| {
        let mut texts = event.id.iter().chain(&event.detail).filter(|_| event.customer.is_none());
        texts.any(|text| ids.iter().any(|id| text.contains(id.as_str())))
    };
    let is_for_customer =
        |event: &RecentEvent| ids.iter().any(|id| event.customer.as_deref() == Some(id.as_str()));
    recent.buffer.lock().retain(|event| !is_for_customer(event) && !mentions(event));
    if core.router.peers().is_none() {
        return Ok(());
    }
    let key = core.audit.pseudonyms.key().await?;
    let pseudonyms: Vec<String> = ids.iter().map(|id| key.pseudonym(id.as_str())).collect();
    let markers =
        pseudonyms.iter().map(|name| row(ERASED, &format!("{:013}/{name}", now.ms()), 1, vec![1], now));
    core.store.write_rows(markers.collect(), now.ms()).await?;
    let mut deletions = Vec::new();
    for (stored, event) in read::<RecentEvent>(core, EVENTS).await? {
        if mentions(&event) || event.customer.is_some_and(|name| pseudonyms.contains(&name)) {
            deletions.push(Row { version: stored.version + 1, value: Vec::new(), ..stored });
        }
    }
    if !deletions.is_empty() {
        core.store.write_rows(deletions, now.ms()).await?;
    }
    Ok(())
}

fn row(partition: &str, key: &str, version: i64, value: Vec<u8>, at: Timestamp) -> Row {
    let expires_at_ms = Some(at.ms() + RETENTION_MS);
    Row { partition: partition.to_owned(), key: key.to_owned(), version, value, expires_at_ms }
}

pub(crate) async fn read<T: DeserializeOwned>(
    core: &Core,
    partition: &str,
) -> Result<Vec<(Row, T)>, StoreError> {
    let decode = |row: Row| {
        let value =
            serde_json::from_slice(&row.value).map_err(|error| unreadable(&row.key, &error.to_string()))?;
        Ok((row, value))
    };
    let rows = core.store.rows(RowRange::all(partition), (core.clock)().ms()).await?;
    partial::collect(rows.into_iter().map(decode))
}

/// `GET /v1/events/recent`
pub async fn list(
    core: web::Data<Core>,
    query: web::Query<RecentEventsQuery>,
) -> ApiResult<RecentEventsAnswer> {
    let limit = query.limit()?;
    let now = (core.clock)();
    let recent = core.state::<RecentEvents>();
    let buffer = recent.snapshot(now);
    let local = buffer.by_key(&core).await?;
    let erased = erased_keys(&core, &local).await?;
    let mut merged = BTreeMap::new();
    let mut refused = buffer.codes;
    if core.router.peers().is_some() {
        merged.extend(
            read::<RecentEvent>(&core, EVENTS).await?.into_iter().map(|(row, event)| (row.key, event)),
        );
        let counts = read::<BTreeMap<String, u64>>(&core, COUNTS).await?;
        for (code, count) in
            counts.into_iter().filter(|(row, _)| row.key != recent.node).flat_map(|(_, codes)| codes)
        {
            *refused.entry(code).or_default() += count;
        }
    }
    merged.extend(local);
    merged.retain(|key, _| !erased.contains(key));
    let key = core.audit.pseudonyms.key().await?;
    let customer =
        query.customer.as_deref().map(|id| CustomerId::new(id).map(|id| key.pseudonym(id.as_str())));
    let matches_query = |event: &RecentEvent| {
        customer.as_ref().is_none_or(|customer| event.customer == *customer)
            && query.kind.as_ref().is_none_or(|kind| event.kind.as_ref() == Some(kind))
            && (query.refused != Some(true) || event.code.is_some())
    };
    let mut events: Vec<RecentEvent> = merged.into_values().filter(matches_query).collect();
    events.sort_by_key(|event| std::cmp::Reverse(event.at.0));
    events.truncate(limit);
    Ok(reply::json(&RecentEventsAnswer { events, refused }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_rejections_are_counted_and_the_latest_are_kept_for_an_hour() {
        let recent = RecentEvents::new("n1");
        let ann = CustomerId::new("ann").expect("an id");
        let at = Timestamp::from_ms;
        for index in 0..300 {
            recent.record_accepted(at(1_000), &ann, &format!("a{index}"), "usage");
            recent.record_rejected(
                at(1_000 + index),
                &ann,
                (&format!("r{index}"), "usage"),
                ("bad_time", "no"),
            );
        }
        recent.record_unreadable(at(2_000), None, "bad_json", "no JSON");
        let buffer = recent.snapshot(at(2_000));
        assert_eq!((buffer.events[0].len(), buffer.events[1].len()), (1, BUFFERED_MAX));
        assert_eq!((buffer.codes["bad_time"], buffer.codes["bad_json"]), (300, 1));
        let later = recent.snapshot(at(2_000 + RETENTION_MS));
        assert_eq!((later.events[0].len(), later.events[1].len(), later.codes["bad_time"]), (0, 0, 300));
    }
}
