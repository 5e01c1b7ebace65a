//! Stores resources as submitted, including data that the customer's state does not model, such as names and serial numbers.
//!
//! A resource is a row in the partition of its *holder*, normally a customer, and so is erased with the customer. A resource without a
//! customer has a placeholder holder ([`synthetic_partition_id`]). Two kinds of shared rows point to resources: an index for ids that do not
//! contain the customer, and a list of the latest resources of each kind.

use super::upgrade::ensure_upgraded;
use actors::serving::rate_limiter::RateLimiter;
use futures_util::future::try_join_all;
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode, read_prefix};
use parking_lot::{Mutex, MutexGuard};
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::slice::from_ref;
use std::time::Duration;
use storage::{Row, RowRange, customer_partition};

const RESOURCE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of resources of one kind listed per holder.
pub const RESOURCES_PER_HOLDER_MAX: usize = 10_000;
/// The minimum number of entries retained in a list of latest resources, and the maximum number of holders per index entry.
pub const LATEST_MAX: usize = 1_000;
/// That list is a single partition, so a node adds at most this many entries per second, after a burst of 5,000.
const LATEST_ENTRIES_PER_SECOND: u32 = 10;
const LATEST_ENTRIES_BURST: Duration = Duration::from_secs(500);
const CONCURRENT_READS: usize = 32;
const PLACEHOLDER_PREFIX: &str = "tmf-nobody:";

/// The resources of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceStore(pub &'static str);

/// Anonymous recommendations. Recommendations for customers are in their decision logs.
pub const RECOMMENDATIONS: ResourceStore = ResourceStore("recommendations");
/// Messages that other tools have sent.
pub const MESSAGES: ResourceStore = ResourceStore("messages");
pub const PRIVACY: ResourceStore = ResourceStore("privacy");
/// Customer resources from master data systems.
pub const CUSTOMERS: ResourceStore = ResourceStore("customers");
pub const PRODUCTS: ResourceStore = ResourceStore("products");
/// Catalogue import jobs.
pub const IMPORT_JOBS: ResourceStore = ResourceStore("import-jobs");
pub const ALL: [ResourceStore; 6] = [RECOMMENDATIONS, MESSAGES, PRIVACY, CUSTOMERS, PRODUCTS, IMPORT_JOBS];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    /// The owner of the partition that stores the resource.
    pub holder: CustomerId,
    /// Unique among the holder's resources of its kind.
    pub name: String,
    /// The time of the last change.
    pub at_ms: i64,
    /// The resource as submitted, or null for a tombstone.
    pub body: Json,
    /// The digest under which the resource is indexed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<String>,
    /// The digest by which a repeated POST is recognised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    /// Digests of the most recently applied event ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<String>,
    /// Whether the resource is known only from events that did not identify its customer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// The index of this part, for a resource that is split across holders.
    #[serde(default)]
    pub part: usize,
    /// The key in the list of latest resources.
    #[serde(rename = "listed", default, skip_serializing_if = "Option::is_none")]
    pub latest_key: Option<String>,
    /// The row version.
    #[serde(skip)]
    pub version: i64,
}

impl Resource {
    /// Creates an unindexed resource.
    pub fn new(holder: CustomerId, name: &str, at_ms: i64, body: Json) -> Self {
        let name = name.to_owned();
        let events = Vec::new();
        let index = None;
        let fingerprint = None;
        let latest_key = None;
        Resource {
            holder,
            name,
            at_ms,
            body,
            index,
            fingerprint,
            events,
            is_partial: false,
            part: 0,
            latest_key,
            version: 0,
        }
    }

    /// Returns `false` for a tombstone.
    pub fn exists(&self) -> bool {
        !self.body.is_null()
    }

    fn from_row(row: &Row) -> Result<Self, Problem> {
        Ok(Resource { version: row.version, ..decode(row)? })
    }
}

/// Derives a holder for a resource without a known customer from a name, such as an address.
pub fn synthetic_partition_id(name: &str) -> CustomerId {
    CustomerId::new(&format!("{PLACEHOLDER_PREFIX}{}", digest(name)))
        .expect("a prefixed digest is a valid customer id")
}

/// Whether a holder is a customer rather than a placeholder.
pub fn is_customer(holder: &CustomerId) -> bool {
    !holder.as_str().starts_with(PLACEHOLDER_PREFIX)
}

/// Refuses a resource that is too large to store. Called before it has any effect.
pub fn check_size(resource: &impl Serialize) -> Result<(), Problem> {
    if encode(resource).len() <= RESOURCE_BYTES_MAX {
        return Ok(());
    }
    let detail = format!("the resource has more than {RESOURCE_BYTES_MAX} bytes; omit attachments");
    Err(Problem::too_large("body_too_large", detail))
}

/// This node's state for each list of latest resources, in the order of [`ALL`].
#[derive(Default)]
pub struct LatestLists([Mutex<LatestListState>; ALL.len()]);

struct LatestListState {
    limiter: RateLimiter,
    /// Entries added since `trim_version`.
    count: usize,
    trim_version: i64,
}

impl Default for LatestListState {
    fn default() -> Self {
        LatestListState { limiter: RateLimiter::full(LATEST_ENTRIES_BURST), count: 0, trim_version: 0 }
    }
}

impl ResourceStore {
    /// Loads the resource with this name from each holder, in the order of `holders`.
    pub async fn get(
        self,
        core: &Core,
        holders: &[CustomerId],
        name: &str,
    ) -> Result<Vec<Resource>, Problem> {
        ensure_upgraded(core).await?;
        let key = self.key(name);
        let partitions: Vec<String> = holders.iter().map(|id| customer_partition(id.as_str())).collect();
        let mut rows = Vec::new();
        for partitions in partitions.chunks(CONCURRENT_READS) {
            let reads = partitions
                .iter()
                .map(|partition| core.store.rows(RowRange::single(partition, &key), (core.clock)().ms()));
            rows.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        partial::collect(rows.iter().map(Resource::from_row))
    }

    pub async fn first(
        self,
        core: &Core,
        holders: &[CustomerId],
        name: &str,
    ) -> Result<Option<Resource>, Problem> {
        Ok(self.get(core, holders, name).await?.into_iter().next())
    }

    /// The resources of this name whose [`Resource::index`] is the digest of `indexed`: by part, and then newest first.
    pub async fn find(self, core: &Core, indexed: &str, name: &str) -> Result<Vec<Resource>, Problem> {
        ensure_upgraded(core).await?;
        let rows = read_prefix(core, &self.index_partition(&digest(indexed)), "", LATEST_MAX).await?;
        let holders: Vec<CustomerId> = partial::collect(rows.iter().map(decode))?;
        let mut resources = self.get(core, &holders, name).await?;
        resources.sort_by_key(|resource| (resource.part, -resource.version));
        Ok(resources)
    }

    /// Lists at most `limit` resources per holder, newest first, including tombstones.
    pub async fn list_for_holders(
        self,
        core: &Core,
        holders: &[CustomerId],
        limit: usize,
    ) -> Result<Vec<Resource>, Problem> {
        ensure_upgraded(core).await?;
        let prefix = format!("tmf/{}/", self.0);
        let mut resources = Vec::new();
        for holder in holders {
            for row in read_prefix(core, &customer_partition(holder.as_str()), &prefix, limit).await? {
                resources.extend(partial::skip_unreadable(Resource::from_row(&row))?);
            }
        }
        resources.sort_by_key(|resource| -resource.version);
        Ok(resources)
    }

    /// Holder and name of the resources that were written last, newest first.
    pub async fn latest_names(self, core: &Core, limit: usize) -> Result<Vec<(CustomerId, String)>, Problem> {
        ensure_upgraded(core).await?;
        let rows = read_prefix(core, &self.latest_partition(), "", limit).await?;
        Ok(partial::collect(rows.iter().map(decode))?)
    }

    pub async fn latest(self, core: &Core, limit: usize) -> Result<Vec<Resource>, Problem> {
        let mut resources = Vec::new();
        for names in self.latest_names(core, limit).await?.chunks(CONCURRENT_READS) {
            let reads = names.iter().map(|(holder, name)| self.first(core, from_ref(holder), name));
            resources.extend(try_join_all(reads).await?.into_iter().flatten().filter(Resource::exists));
        }
        Ok(resources)
    }

    /// Stores a resource, replacing `before`.
    pub async fn put(
        self,
        core: &Core,
        resource: Resource,
        before: Option<&Resource>,
    ) -> Result<(), Problem> {
        let mut writes = RowWrites::new(core, before.map_or(0, |before| before.version));
        self.stage(core, &mut writes, resource, before);
        self.commit(core, writes).await
    }

    pub async fn remove(self, core: &Core, resources: &[Resource]) -> Result<(), Problem> {
        let mut writes =
            RowWrites::new(core, resources.iter().map(|resource| resource.version).max().unwrap_or(0));
        for resource in resources {
            self.stage_removal(&mut writes, resource);
        }
        self.commit(core, writes).await
    }

    /// Like [`ResourceStore::put`], but adds to a write batch.
    pub fn stage(
        self,
        core: &Core,
        writes: &mut RowWrites<'_>,
        mut resource: Resource,
        before: Option<&Resource>,
    ) {
        if let Some(moved) = before.filter(|before| before.holder != resource.holder) {
            self.stage_removal(writes, moved);
        }
        let before = before.filter(|before| before.holder == resource.holder);
        let is_listable = resource.exists() && resource.part == 0;
        resource.latest_key = is_listable
            .then(|| self.stage_latest_entry(core, writes, &resource.holder, &resource.name))
            .flatten();
        if let Some(before) = before {
            if is_listable && resource.latest_key.is_none() {
                resource.latest_key.clone_from(&before.latest_key);
            }
            let index = before.index.as_ref().filter(|_| before.index != resource.index);
            let latest_key = before.latest_key.as_ref().filter(|_| before.latest_key != resource.latest_key);
            self.stage_unlinking(writes, &before.holder, index, latest_key);
        }
        let holder = &resource.holder;
        if let Some(index) = &resource.index {
            writes.put_shared(
                from_ref(holder),
                &self.index_partition(index),
                &digest(holder.as_str()),
                encode(holder),
            );
        }
        writes.put(holder, self.key(&resource.name), encode(&resource));
    }

    /// Like [`ResourceStore::remove`], but adds to a write batch.
    pub fn stage_removal(self, writes: &mut RowWrites<'_>, resource: &Resource) {
        self.stage_unlinking(writes, &resource.holder, resource.index.as_ref(), resource.latest_key.as_ref());
        writes.delete_last(&resource.holder, self.key(&resource.name));
    }

    /// Adds an entry to the list of latest resources. Returns its key, or `None` if this node is over the rate limit.
    pub fn stage_latest_entry(
        self,
        core: &Core,
        writes: &mut RowWrites<'_>,
        holder: &CustomerId,
        name: &str,
    ) -> Option<String> {
        let mut list_state = self.latest_list_state(core);
        let now = Duration::from_millis((core.clock)().ms().unsigned_abs());
        if !list_state.limiter.try_acquire(now, LATEST_ENTRIES_PER_SECOND).is_allowed {
            return None;
        }
        list_state.count += 1;
        let entry = digest(&format!("{}\n{name}", holder.as_str()));
        let key = format!("{:016x}{}", i64::MAX - writes.version, &entry[..8]);
        writes.put_shared(from_ref(holder), &self.latest_partition(), &key, encode(&(holder, name)));
        Some(key)
    }

    /// Commits staged writes, and periodically trims the list of latest resources.
    pub async fn commit(self, core: &Core, writes: RowWrites<'_>) -> Result<(), Problem> {
        let version = writes.version;
        writes.commit().await?;
        let previous_trim_version = {
            let mut list_state = self.latest_list_state(core);
            if list_state.count < LATEST_MAX {
                return Ok(());
            }
            list_state.count = 0;
            std::mem::replace(&mut list_state.trim_version, version)
        };
        if previous_trim_version > 0 {
            core.store.delete_partition(&self.latest_partition(), previous_trim_version).await?;
        }
        Ok(())
    }

    fn stage_unlinking(
        self,
        writes: &mut RowWrites<'_>,
        holder: &CustomerId,
        index: Option<&String>,
        latest_key: Option<&String>,
    ) {
        if let Some(index) = index {
            writes.put_shared(
                from_ref(holder),
                &self.index_partition(index),
                &digest(holder.as_str()),
                Vec::new(),
            );
        }
        if let Some(latest_key) = latest_key {
            writes.put_shared(from_ref(holder), &self.latest_partition(), latest_key, Vec::new());
        }
    }

    fn latest_list_state(self, core: &Core) -> MutexGuard<'_, LatestListState> {
        let index = ALL.iter().position(|kind| *kind == self).expect("ALL lists every resource kind");
        core.state::<LatestLists>().0[index].lock()
    }

    fn key(self, name: &str) -> String {
        format!("tmf/{}/{}", self.0, digest(name))
    }

    fn index_partition(self, digest: &str) -> String {
        format!("tmf/{}/{digest}", self.0)
    }

    fn latest_partition(self) -> String {
        format!("tmf/latest/{}", self.0)
    }
}
