//! Where links lead. A target is stored under 32 bits of its hash, which the link carries, and expires with the contacts' rows.
//!
//! A URL that is the same for everybody is one shared row. One with a tag in it is a row of the customer's partition, and is erased
//! with the customer. Releases kept both kinds in key-value records; [`move_released`] makes shared rows of those.

use super::token::LinkPurpose;
use bytes::Buf;
use node_runtime::jobs::JobResult;
use node_web::error::Problem;
use node_web::personal_rows::RowMigration;
use node_web::{Core, customer_rows};
use parking_lot::{Mutex, MutexGuard};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use ring::digest::{SHA256, digest};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError, customer_partition, key_value};

/// The key of the one row in a shared target's partition.
const SHARED: &str = "to";
/// How the records of the releases begin; the number follows.
const RELEASED: &str = "links/to/";
/// The record that says that none of those is left.
const MOVED: &str = "links/moved";
/// Shared targets in memory at most.
const CACHED_MAX: usize = 10_000;
/// Numbers that are tried for a shared target whose own is taken.
const PROBES: u32 = 8;
/// Rows that an export reads at once.
const ROWS_AT_ONCE: usize = 1_000;

/// The targets of a store.
pub struct LinkTargets {
    store: Arc<dyn Store>,
    /// How long a link works after it was sent, at least.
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

    /// Where a customer's link leads; `None`: it has expired, or the customer was erased.
    pub async fn get(
        &self,
        customer: &CustomerId,
        purpose: LinkPurpose,
        now: Timestamp,
    ) -> Result<Option<Arc<str>>, StoreError> {
        match purpose {
            LinkPurpose::Click { to } => Ok(self.shared(to, now).await?.map(|target| target.url)),
            LinkPurpose::PersonalClick { to } => {
                let (partition, key) = (customer_partition(customer.as_str()), name(to));
                Ok(self.store.rows(RowRange::one(&partition, &key), now.ms()).await?.first().map(url_of))
            }
            LinkPurpose::Preferences => Ok(None),
        }
    }

    /// Stores a URL that is the same for everybody, or renews it once a day. `None`: no number is free.
    pub async fn add_shared(&self, url: &str, now: Timestamp) -> Result<Option<LinkPurpose>, StoreError> {
        for to in (0..PROBES).map(|probe| number_of(url).wrapping_add(probe)) {
            match self.shared(to, now).await? {
                Some(other) if *other.url != *url => continue,
                Some(known) if known.expires_at_ms >= now.ms() + self.ttl_ms => {}
                _ => {
                    self.store
                        .write_rows(vec![self.row(name(to), SHARED.into(), url, now)], now.ms())
                        .await?;
                    self.cache().remove(&to);
                }
            }
            return Ok(Some(LinkPurpose::Click { to }));
        }
        Ok(None)
    }

    /// Stores the URLs of a message that hold its customer's data. Returns nothing if the customer was erased while it waited.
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
        let row = |url: &String| self.row(partition.clone(), name(number_of(url)), url, now);
        self.store.write_rows(urls.iter().map(row).collect(), now.ms()).await?;
        // After the write: an erasure that this read misses deletes the rows itself.
        if self.store.load(&customer_rows::storage_key(customer)).await?.is_none() {
            self.store.delete_partition(&partition, now.ms() * 1_000).await?;
            return Ok(Vec::new());
        }
        Ok(urls.iter().map(|url| LinkPurpose::PersonalClick { to: number_of(url) }).collect())
    }

    async fn shared(&self, number: u32, now: Timestamp) -> Result<Option<SharedTarget>, StoreError> {
        let cached = self.cache().get(&number).filter(|known| known.expires_at_ms > now.ms()).cloned();
        if cached.is_some() {
            return Ok(cached);
        }
        let Some(row) = self.store.rows(RowRange::one(&name(number), SHARED), now.ms()).await?.pop() else {
            let released = self.store.value(&format!("{RELEASED}{number:08x}")).await?;
            return Ok(released.map(|url| SharedTarget { url: repaired(&url).into(), expires_at_ms: 0 }));
        };
        let target = SharedTarget { url: url_of(&row), expires_at_ms: row.expires_at_ms.unwrap_or(i64::MAX) };
        let mut cache = self.cache();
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

    fn cache(&self) -> MutexGuard<'_, HashMap<u32, SharedTarget>> {
        self.cache.lock()
    }
}

/// Moves the targets that releases stored, once. They name no customer, so they can only expire.
pub(crate) async fn move_released(core: &Core) -> JobResult {
    Ok(RowMigration::new(MOVED).ensure(core, |core| Box::pin(move_to_rows(core))).await?)
}

async fn move_to_rows(core: &Core) -> Result<(), Problem> {
    let (store, targets) = (&*core.store, &core.state::<crate::gateway::Gateway>().links.targets);
    for key in key_value::all_keys(store, "").await? {
        let Some(number) = key.strip_prefix(RELEASED) else { continue };
        let (Some(url), now) = (store.value(&key).await?, (core.clock)()) else { continue };
        let row = targets.row(format!("link/{number}"), SHARED.into(), &repaired(&url), now);
        store.write_rows(vec![row], now.ms()).await?;
        store.compare_and_delete(&key, &url).await?;
    }
    Ok(())
}

/// The personal targets of a customer's links.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let mut urls = std::collections::BTreeSet::new();
    for id in ids {
        let (partition, mut from) = (customer_partition(id.as_str()), "link/".to_owned());
        loop {
            let range =
                RowRange { from: &from, to: Some("link0"), limit: ROWS_AT_ONCE, ..RowRange::all(&partition) };
            let rows = core.store.rows(range, (core.clock)().ms()).await?;
            urls.extend(rows.iter().map(url_of));
            let Some(last) = rows.get(ROWS_AT_ONCE - 1) else { break };
            from = format!("{}0", last.key);
        }
    }
    Ok(urls.iter().map(|url| Json::from(&**url)).collect())
}

fn number_of(url: &str) -> u32 {
    digest(&SHA256, url.as_bytes()).as_ref().get_u32()
}

fn name(number: u32) -> String {
    format!("link/{number:08x}")
}

fn url_of(row: &Row) -> Arc<str> {
    String::from_utf8_lossy(&row.value).into()
}

/// Releases stored the `href` of HTML as it was written.
fn repaired(url: &str) -> String {
    url.replace("&amp;", "&")
}
