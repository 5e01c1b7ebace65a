//! Hub notifications that are not backed by a fact, such as a new offering. They are queued as rows until the hub acknowledges them or they
//! expire.
//!
//! A hub's queue has one partition for every ten minutes, ordered by time. Callers build the notifications' contents.

use crate::delivery::{DeliveryOutcome, FactLine};
use crate::feed_sender::FeedSender;
use crate::hubs::{self, Hub};
use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::digest::{SHA256, digest};
use futures_util::future::try_join_all;
use node_runtime::random::random;
use node_runtime::store::kv::{Document, unreadable};
use node_runtime::store::secret_key::SecretKey;
use node_web::Core;
use node_web::personal_rows::{RowWrites, decode, encode};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use std::error::Error;
use storage::{Row, RowRange, StoreError};
use tokio::time::sleep;
use tracing::warn;

/// How long an undelivered notification is retained.
const RETENTION_MS: i64 = 7 * 86_400_000;
/// The span of time of one partition.
const PARTITION_US: i64 = 600_000_000;
/// How long after its timestamp a row may still appear: the duration of a write plus clock skew.
const LATENESS_MAX_US: i64 = 30_000_000;
/// The maximum number of notifications per read.
const BATCH_MAX: usize = 128;
/// The first byte of an encrypted notification. Others are JSON.
const ENCRYPTED: u8 = 0;

/// A queued notification.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HubNotice {
    pub hub: String,
    /// The id of the event.
    pub id: String,
    /// When it happened.
    pub at: Timestamp,
    /// The id of its resource.
    pub resource: String,
    /// Erasing any of these customers deletes the notification.
    pub customers: Vec<CustomerId>,
    /// The request body.
    pub json: String,
}

/// Queues a notification for its hub.
///
/// The notification of a customer's erasure has to outlive the customer, so that the hub's system can erase too. It is stored encrypted,
/// under a key held in the store.
pub async fn add(core: &Core, hub: &Hub, mut notice: HubNotice) -> Result<(), StoreError> {
    let value = if notice.json.contains(r#""eventType":"CustomerDeleteEvent""#) {
        notice.customers.clear();
        encrypt(core, encode(&notice)).await?
    } else {
        encode(&notice)
    };
    let mut writes = RowWrites::new(core, 0);
    writes.expires_at_ms = Some((core.clock)().ms() + RETENTION_MS);
    let partition = partition(hub, writes.version);
    let key = key_at(writes.version) + &notice.id;
    writes.put_shared(&notice.customers, &partition, &key, value);
    writes.commit().await?;
    notify_sender(core, hub);
    Ok(())
}

/// Migrates the notifications that earlier releases kept in eight documents for each hub.
pub async fn upgrade(core: &Core, canonical: &dyn Fn(&CustomerId) -> CustomerId) -> Result<(), StoreError> {
    for hub in hubs::all(&*core.store).await? {
        let document = |number: usize| {
            Document::<Vec<HubNotice>>::new(&*core.store, &format!("tmf-notices-{}-{number}", hub.slot))
        };
        let documents = try_join_all((0..8).map(|number| document(number).peek())).await?;
        for (number, notices) in documents.into_iter().enumerate() {
            let Some(notices) = notices else { continue };
            for notice in notices.into_iter().filter(|notice| notice.hub == hub.id) {
                let customers = notice.customers.iter().map(canonical).collect();
                add(core, &hub, HubNotice { customers, ..notice }).await?;
            }
            document(number).delete().await?;
        }
    }
    Ok(())
}

/// The key of the job that sends a hub's notifications.
pub(crate) fn job_key(hub: &Hub) -> String {
    format!("notices:{}", hub.feed().id)
}

/// Sends a hub's queued notifications until the future is dropped or the store fails.
pub(crate) async fn send(core: &Core, sender: &FeedSender<'_>, hub: &Hub) -> Result<(), Box<dyn Error>> {
    // No queued notification is older than this position. The stored value may be that of an earlier hub in the same slot.
    let position = || Document::<i64>::new(&*core.store, &format!("tmf-notices-{}", hub.slot));
    let oldest_ms = ((core.clock)().ms() - RETENTION_MS).max(hub.since.map_or(0, Timestamp::ms));
    let mut from_us = position().get_or_default().await?.max(oldest_ms * 1_000 - LATENESS_MAX_US);
    let mut backoff = sender.new_backoff();
    let mut attempt = 1;
    loop {
        let before_us = from_us;
        let rows = oldest_pending(core, hub, &mut from_us).await?;
        if from_us / PARTITION_US > before_us / PARTITION_US {
            position().update(|stored| *stored = from_us).await?;
        }
        if rows.is_empty() {
            sender.job.idle().await;
            while !sender.job.record_may_have_changed() {
                sender.job.idle().await;
            }
            continue;
        }
        match deliver(core, sender, &rows, attempt).await? {
            DeliveryOutcome::Acknowledged => (backoff, attempt) = (sender.new_backoff(), 1),
            DeliveryOutcome::RetryLater { reason, .. } | DeliveryOutcome::Refused { reason, .. } => {
                if attempt == 1 {
                    warn!(hub = hub.id, error = reason, "a hub is not accepting notifications");
                }
                attempt += 1;
                sleep(backoff.next()).await;
            }
        }
    }
}

/// The oldest notifications. Advances `from_us`, so that later reads skip the tombstones of those that were sent.
async fn oldest_pending(core: &Core, hub: &Hub, from_us: &mut i64) -> Result<Vec<Row>, StoreError> {
    let now_ms = (core.clock)().ms();
    for number in *from_us / PARTITION_US..=now_ms * 1_000 / PARTITION_US {
        let partition = partition(hub, number * PARTITION_US);
        let from = key_at(*from_us);
        let range = RowRange { from: &from, limit: BATCH_MAX, ..RowRange::all(&partition) };
        let rows = core.store.rows(range, now_ms).await?;
        let empty_until_us = rows.first().map_or((number + 1) * PARTITION_US, |first| first.version);
        *from_us = (*from_us).max(empty_until_us.min(now_ms * 1_000 - LATENESS_MAX_US));
        if !rows.is_empty() {
            return Ok(rows);
        }
    }
    Ok(Vec::new())
}

/// Makes one attempt, and deletes the notifications that the hub acknowledged.
async fn deliver(
    core: &Core,
    sender: &FeedSender<'_>,
    rows: &[Row],
    attempt: u32,
) -> Result<DeliveryOutcome, StoreError> {
    let mut lines = Vec::new();
    let mut customers = Vec::new();
    for row in rows {
        let notice: HubNotice = match row.value.first() {
            Some(&ENCRYPTED) => decode(&decrypt(core, row).await?)?,
            _ => decode(row)?,
        };
        let HubNotice { id, at, resource, json, .. } = notice;
        lines.push(FactLine {
            customer: resource,
            position: id,
            at,
            json: json.into_bytes(),
            is_acknowledged: false,
        });
        customers.push(notice.customers);
    }
    let delivery = sender.deliver(&mut lines, attempt).await;
    let mut writes = RowWrites::new(core, rows.iter().map(|row| row.version).max().unwrap_or(0));
    for ((row, customers), _) in
        rows.iter().zip(&customers).zip(&lines).filter(|(_, line)| line.is_acknowledged)
    {
        writes.put_shared(customers, &row.partition, &row.key, Vec::new());
    }
    writes.commit().await?;
    Ok(delivery)
}

/// Row writes trigger no change notification, so this wakes the hub's sender by signalling a change to the list of hubs.
fn notify_sender(core: &Core, hub: &Hub) {
    let ownership = core.node.ownership();
    let owner = node_runtime::jobs::owner(&job_key(hub), ownership).node;
    let view = ownership.view();
    match core.router.peers().zip(view.state.members.get(&owner)) {
        Some((peers, member)) if owner != *ownership.node() => {
            peers.send_record_change(&member.address, hubs::KEY);
        }
        _ => {
            core.jobs.record_changed(hubs::KEY);
        }
    }
}

fn partition(hub: &Hub, at_us: i64) -> String {
    format!("hubs/{}/{}", hub.id, at_us / PARTITION_US)
}

fn key_at(at_us: i64) -> String {
    format!("{at_us:016x}")
}

async fn encrypt(core: &Core, mut text: Vec<u8>) -> Result<Vec<u8>, StoreError> {
    let nonce = random::<NONCE_LEN>().map_err(StoreError::Unavailable)?;
    let cipher = cipher(core).await?;
    let sealed =
        cipher.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut text);
    sealed.expect("a notification is far below the cipher's limit");
    Ok([&[ENCRYPTED][..], &nonce, &text].concat())
}

async fn decrypt(core: &Core, row: &Row) -> Result<Row, StoreError> {
    let cipher = cipher(core).await?;
    let open = || {
        let (nonce, text) = row.value[1..].split_first_chunk::<NONCE_LEN>()?;
        let mut text = text.to_vec();
        let opened = cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut text);
        Some(Row { value: opened.ok()?.to_vec(), ..row.clone() })
    };
    open().ok_or_else(|| unreadable(&row.key, "it can't be decrypted"))
}

async fn cipher(core: &Core) -> Result<LessSafeKey, StoreError> {
    let secret = SecretKey::new("tmf-notices/key");
    let key = digest(&SHA256, secret.get(&*core.store).await?);
    Ok(LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, key.as_ref()).expect("SHA-256 has 32 bytes")))
}
