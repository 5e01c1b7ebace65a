//! When an event of each type last arrived, and whether it was rejected.
//!
//! Unlike the sample in `recent_events`, it misses no rare type, and holds nothing about customers. Types are kept as hashes, because
//! an undeclared one is arbitrary text. A node forgets its arrivals when it restarts.

use crate::events::recent::{RecentEvents, read};
use actix_web::web;
use node_api::recent_event::{LastEventAnswer, LastEventQuery};
use node_api::time::Time;
use node_web::Core;
use node_web::reply::{self, ApiResult};
use parking_lot::RwLock;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::collections::BTreeMap;
use storage::Row;
use xxhash_rust::xxh3::xxh3_64;

/// The partition with one row of arrivals per node.
const ARRIVALS: &str = "recent-events/arrivals";
/// Maximum types per node. Beyond it, the oldest rejected type is dropped first.
const TYPES_MAX: usize = 512;
/// The precision of an arrival's time, which keeps most events from taking the write lock.
const PRECISION_MS: i64 = 1_000;
/// How long the row of a node without new events is kept.
const RETENTION_MS: i64 = 7 * DAY_MS;

/// The latest arrival of each event type at this node, by the type's hash.
#[derive(Default)]
pub(crate) struct LastEvents(RwLock<BTreeMap<u64, Arrival>>);

#[derive(Clone, serde::Serialize, serde::Deserialize)]
struct Arrival {
    at_ms: i64,
    /// The error code of a rejected event.
    code: Option<String>,
}

impl LastEvents {
    pub(crate) fn record(&self, now: Timestamp, kind: &str, code: Option<&str>) {
        let hash = xxh3_64(kind.as_bytes());
        let is_current =
            |last: &Arrival| now.ms() < last.at_ms + PRECISION_MS && last.code.as_deref() == code;
        if self.0.read().get(&hash).is_some_and(is_current) {
            return;
        }
        let mut arrivals = self.0.write();
        arrivals.insert(hash, Arrival { at_ms: now.ms(), code: code.map(str::to_owned) });
        if arrivals.len() > TYPES_MAX
            && let Some((&oldest, _)) =
                arrivals.iter().min_by_key(|(_, last)| (last.code.is_none(), last.at_ms))
        {
            arrivals.remove(&oldest);
        }
    }

    /// This node's row for the other nodes.
    pub(crate) fn to_row(&self, node: &str, version: i64, now: Timestamp) -> serde_json::Result<Row> {
        let value = serde_json::to_vec(&*self.0.read())?;
        let expires_at_ms = Some(now.ms() + RETENTION_MS);
        Ok(Row { partition: ARRIVALS.to_owned(), key: node.to_owned(), version, value, expires_at_ms })
    }
}

/// `GET /v1/events/last`
pub async fn show(core: web::Data<Core>, query: web::Query<LastEventQuery>) -> ApiResult<LastEventAnswer> {
    let hash = xxh3_64(query.kind.as_bytes());
    let mut arrivals = Vec::from_iter(core.state::<RecentEvents>().last.0.read().get(&hash).cloned());
    if core.router.peers().is_some() {
        let nodes = read::<BTreeMap<u64, Arrival>>(&core, ARRIVALS).await?;
        arrivals.extend(nodes.into_iter().filter_map(|(_, mut by_type)| by_type.remove(&hash)));
    }
    let last = arrivals.into_iter().max_by_key(|arrival| arrival.at_ms);
    let at = last.as_ref().map(|arrival| Time(Timestamp::from_ms(arrival.at_ms)));
    Ok(reply::json(&LastEventAnswer { at, code: last.and_then(|arrival| arrival.code) }))
}
