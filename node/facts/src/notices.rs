//! Notifications of what is no fact, such as a new offering: they wait for their hub in documents of the store, until it has taken them.
//!
//! Those of one resource stand in one bucket, in their order. A hub that is away for long loses the oldest. Leaves out what they say.

use crate::delivery::{Delivery, FactLine};
use crate::feed_sender::FeedSender;
use crate::hubs::Hub;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use futures_util::future::try_join_all;
use node_runtime::store::kv::Document;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use storage::{Store, StoreError};
use tokio::time::sleep;
use tracing::warn;

/// Buckets of one hub: so many requests add to them at once without hindering each other.
const BUCKETS: u64 = 8;
/// Bytes of the notifications in a bucket: some 400 of customers or products.
const BUCKET_BYTES_MAX: usize = 128 << 10;

/// A notification that waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HubNotice {
    /// For which hub: a later one has the same buckets.
    pub hub: String,
    /// The id of the event.
    pub id: String,
    /// When it happened.
    pub at: Timestamp,
    /// The id of its resource.
    pub resource: String,
    /// Whom it tells of.
    pub customers: Vec<String>,
    /// What is posted.
    pub json: String,
}

/// Has a notification wait for its hub.
///
/// # Errors
/// Those of the store.
pub async fn add(store: &dyn Store, hub: &Hub, notice: &HubNotice) -> Result<(), StoreError> {
    let add = |waiting: &mut Vec<HubNotice>| {
        waiting.retain(|one| one.hub == hub.id);
        waiting.push(notice.clone());
        let mut bytes = 0;
        let last_lost = waiting.iter().rposition(|one| {
            bytes += one.json.len();
            bytes > BUCKET_BYTES_MAX
        });
        last_lost.map(|last| waiting.drain(..=last).count())
    };
    let number = CustomerId::hash_of(&notice.resource) % BUCKETS;
    if let Some(lost) = bucket(store, hub, number).update(add).await? {
        warn!(hub = hub.id, lost, "a hub is too far behind, and loses its oldest notifications");
    }
    Ok(())
}

/// Takes notifications away from a hub.
///
/// # Errors
/// Those of the store.
pub async fn remove(
    store: &dyn Store,
    hub: &Hub,
    is_meant: impl Fn(&HubNotice) -> bool + Sync,
) -> Result<(), StoreError> {
    let remove = |waiting: &mut Vec<HubNotice>| waiting.retain(|one| !is_meant(one));
    try_join_all((0..BUCKETS).map(|number| bucket(store, hub, number).update(remove))).await.map(drop)
}

/// Sends what waits for a hub, until it is dropped.
pub async fn send(sender: &FeedSender, hub: &Hub) {
    let (mut pause, mut attempt) = (sender.pause(), 1);
    loop {
        match send_waiting(sender, hub, attempt).await {
            Ok(()) => (pause, attempt) = (sender.pause(), 1),
            Err(error) => {
                if attempt == 1 {
                    warn!(hub = hub.id, error, "a hub takes no notifications");
                }
                attempt += 1;
                sleep(pause.next()).await;
            }
        }
    }
}

async fn send_waiting(sender: &FeedSender, hub: &Hub, attempt: u32) -> Result<(), String> {
    let store = &*sender.store;
    let read = try_join_all((0..BUCKETS).map(|number| bucket(store, hub, number).get_or_default())).await;
    let waiting = read.map_err(|error| error.to_string())?.into_iter().flatten();
    let line = |HubNotice { id, at, resource, json, .. }| FactLine {
        customer: resource,
        position: id,
        at,
        json: json.into_bytes(),
        is_taken: false,
    };
    let mut lines: Vec<FactLine> = waiting.filter(|one| one.hub == hub.id).map(line).collect();
    if lines.is_empty() {
        sender.job.idle().await;
        return Ok(());
    }
    let delivery = sender.deliver(&mut lines, attempt).await;
    let taken: HashSet<String> =
        lines.into_iter().filter(|line| line.is_taken).map(|line| line.position).collect();
    remove(store, hub, |one| taken.contains(&one.id)).await.map_err(|error| error.to_string())?;
    match delivery {
        Delivery::Taken => Ok(()),
        Delivery::Later { why, .. } | Delivery::Refused { why, .. } => Err(why),
    }
}

fn bucket<'a>(store: &'a dyn Store, hub: &Hub, number: u64) -> Document<'a, Vec<HubNotice>> {
    Document::new(store, &format!("tmf-notices-{}-{number}", hub.slot))
}
