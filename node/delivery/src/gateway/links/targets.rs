//! The target URLs of short links. A target is stored under 32 bits of its hash, which the link carries, and expires with the contacts'
//! rows.
//!
//! A URL that is the same for everybody is one shared row. A URL that contains a tag is a row of the customer's partition, and is erased
//! with the customer. Earlier releases kept both kinds in key-value records; [`migrate_legacy_targets`] turns those into shared rows.

use super::token::LinkPurpose;
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Buf;
use node_runtime::jobs::JobResult;
use node_web::error::Problem;
use node_web::personal_rows::{RowMigration, read_prefix};
use node_web::{Core, customer_rows};
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError, customer_partition, key_value};

/// The key of the one row in a shared target's partition.
const SHARED_ROW_KEY: &str = "to";
/// The key prefix of the records of earlier releases. The target's number follows.
const LEGACY_KEY_PREFIX: &str = "links/to/";
/// The record that marks their migration as complete.
const MIGRATION_DONE_KEY: &str = "links/moved";
/// The maximum number of cached shared targets.
const CACHED_MAX: usize = 10_000;
/// How many consecutive numbers are probed for a shared target, to resolve hash collisions.
const PROBES: u32 = 8;

/// The stored link targets, with a cache of the shared ones.
pub struct LinkTargets {
    store: Arc<dyn Store>,
    /// The minimum time for which a link works after it was sent.
    ttl_ms: i64,
    cache: Mutex<HashMap<u32, SharedTarget>>,
}

#[derive(Clone)]
struct SharedTarget {
    url: Arc<str>,
    expires_at_ms: i64,
}

impl LinkTargets {
    pub fn new(store: Arc<dyn Store>, days: u32) -> Self {
        LinkTargets { store, ttl_ms: i64::from(days) * DAY_MS, cache: Mutex::default() }
    }

    /// The target of a customer's link, or `None` if it has expired or the customer was erased.
    pub async fn get(
        &self,
        customer: &CustomerId,
        purpose: LinkPurpose,
        now: Timestamp,
    ) -> Result<Option<Arc<str>>, StoreError> {
        match purpose {
            LinkPurpose::Click { target_number } => {
                Ok(self.shared(target_number, now).await?.map(|target| target.url))
            }
            LinkPurpose::PersonalClick { target_number } => {
                let partition = customer_partition(customer.as_str());
                let key = target_key(target_number);
                Ok(self.store.rows(RowRange::single(&partition, &key), now.ms()).await?.first().map(row_url))
            }
            LinkPurpose::Preferences => Ok(None),
        }
    }

    /// Stores a URL that is the same for everybody, or renews it once a day. `None`: no number is free.
    pub async fn add_shared(&self, url: &str, now: Timestamp) -> Result<Option<LinkPurpose>, StoreError> {
        for target_number in (0..PROBES).map(|probe| url_hash(url).wrapping_add(probe)) {
            match self.shared(target_number, now).await? {
                Some(other) if *other.url != *url => continue,
                Some(existing) if existing.expires_at_ms >= now.ms() + self.ttl_ms => {}
                _ => {
                    self.store
                        .write_rows(
                            vec![self.row(target_key(target_number), SHARED_ROW_KEY.into(), url, now)],
                            now.ms(),
                        )
                        .await?;
                    self.cache.lock().remove(&target_number);
                }
            }
            return Ok(Some(LinkPurpose::Click { target_number }));
        }
        Ok(None)
    }

    /// Stores a message's personalised URLs. Returns nothing if the customer was erased while the message was queued.
    pub async fn add_personal(
        &self,
        customer: &CustomerId,
        urls: &[String],
        now: Timestamp,
    ) -> Result<Vec<LinkPurpose>, StoreError> {
        if urls.is_empty() {
            return Ok(Vec::new());
        }
        let partition = customer_partition(customer.as_str());
        let row = |url: &String| self.row(partition.clone(), target_key(url_hash(url)), url, now);
        self.store.write_rows(urls.iter().map(row).collect(), now.ms()).await?;
        // Check after the write: an erasure that this read misses will delete the rows itself.
        if self.store.load(&customer_rows::storage_key(customer)).await?.is_none() {
            self.store.delete_partition(&partition, now.ms() * 1_000).await?;
            return Ok(Vec::new());
        }
        Ok(urls.iter().map(|url| LinkPurpose::PersonalClick { target_number: url_hash(url) }).collect())
    }

    async fn shared(&self, number: u32, now: Timestamp) -> Result<Option<SharedTarget>, StoreError> {
        let cached =
            self.cache.lock().get(&number).filter(|existing| existing.expires_at_ms > now.ms()).cloned();
        if cached.is_some() {
            return Ok(cached);
        }
        let Some(row) =
            self.store.rows(RowRange::single(&target_key(number), SHARED_ROW_KEY), now.ms()).await?.pop()
        else {
            let legacy_url = self.store.value(&format!("{LEGACY_KEY_PREFIX}{number:08x}")).await?;
            return Ok(legacy_url
                .map(|url| SharedTarget { url: unescape_legacy_url(&url).into(), expires_at_ms: 0 }));
        };
        let target =
            SharedTarget { url: row_url(&row), expires_at_ms: row.expires_at_ms.unwrap_or(i64::MAX) };
        let mut cache = self.cache.lock();
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        cache.insert(number, target.clone());
        Ok(Some(target))
    }

    fn row(&self, partition: String, key: String, url: &str, now: Timestamp) -> Row {
        let expires_at_ms = Some(now.ms() + self.ttl_ms + DAY_MS);
        Row { partition, key, version: now.ms() * 1_000, value: url.into(), expires_at_ms }
    }
}

/// Migrates the targets of earlier releases, once. They name no customer, so they can't be erased and can only expire.
pub(crate) async fn migrate_legacy_targets(core: &Core) -> JobResult {
    Ok(RowMigration::new(MIGRATION_DONE_KEY).ensure(core, |core| Box::pin(move_to_rows(core))).await?)
}

async fn move_to_rows(core: &Core) -> Result<(), Problem> {
    let store = &*core.store;
    let targets = &core.state::<crate::gateway::Gateway>().links.targets;
    for key in key_value::all_keys(store, "").await? {
        let Some(number) = key.strip_prefix(LEGACY_KEY_PREFIX) else { continue };
        let (Some(url), now) = (store.value(&key).await?, (core.clock)()) else { continue };
        let row =
            targets.row(format!("link/{number}"), SHARED_ROW_KEY.into(), &unescape_legacy_url(&url), now);
        store.write_rows(vec![row], now.ms()).await?;
        store.compare_and_delete(&key, &url).await?;
    }
    Ok(())
}

/// The personal targets of a customer's links.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let mut urls = std::collections::BTreeSet::new();
    for id in ids {
        let partition = customer_partition(id.as_str());
        urls.extend(read_prefix(core, &partition, "link/", usize::MAX).await?.iter().map(row_url));
    }
    Ok(urls.iter().map(|url| Json::from(&**url)).collect())
}

fn url_hash(url: &str) -> u32 {
    digest(&SHA256, url.as_bytes()).as_ref().get_u32()
}

fn target_key(number: u32) -> String {
    format!("link/{number:08x}")
}

fn row_url(row: &Row) -> Arc<str> {
    String::from_utf8_lossy(&row.value).into()
}

/// Earlier releases stored an HTML `href` without unescaping it.
fn unescape_legacy_url(url: &str) -> String {
    url.replace("&amp;", "&")
}
