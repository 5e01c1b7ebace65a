//! Resources as their clients sent them: what a customer's state has no place for, such as a name or a serial number.
//!
//! A resource is a row of its customer's partition, and so is erased with the customer. One that belongs to nobody has a
//! [made-up holder](nobody). Two kinds of shared rows lead to it: an index, where its id does not name the customer, and the
//! list of the latest resources of its kind.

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
/// Resources of one kind that a list has of one holder.
pub const OF_HOLDER_MAX: usize = 10_000;
/// Entries that a list of the latest resources keeps at least, and holders of one entry of an index at most.
pub const LATEST_MAX: usize = 1_000;
/// Such a list is one partition, so a node adds at most this many entries a second to it, after a burst of 5,000.
const LISTED_PER_SECOND: u32 = 10;
const LISTED_BURST: Duration = Duration::from_secs(500);
const READS_AT_ONCE: usize = 32;
const NOBODY: &str = "tmf-nobody:";

/// The resources of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceStore(pub &'static str);

/// Recommendations for nobody. Those for customers are in their decision logs.
pub const RECOMMENDATIONS: ResourceStore = ResourceStore("recommendations");
/// Messages that other tools have sent.
pub const MESSAGES: ResourceStore = ResourceStore("messages");
pub const PRIVACY: ResourceStore = ResourceStore("privacy");
/// Customers as their masters know them.
pub const CUSTOMERS: ResourceStore = ResourceStore("customers");
/// Products of customers.
pub const PRODUCTS: ResourceStore = ResourceStore("products");
/// Imports of the catalogue.
pub const IMPORT_JOBS: ResourceStore = ResourceStore("import-jobs");
pub const ALL: [ResourceStore; 6] = [RECOMMENDATIONS, MESSAGES, PRIVACY, CUSTOMERS, PRODUCTS, IMPORT_JOBS];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    /// In whose partition it is.
    pub holder: CustomerId,
    /// Unique among the holder's resources of its kind.
    pub name: String,
    /// Since when it is so.
    pub at_ms: i64,
    /// As its client sent it; null: it was deleted.
    pub body: Json,
    /// The digest under which an index leads to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<String>,
    /// The digest by which a repeated POST is recognised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    /// Digests of the latest events that were applied to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<String>,
    /// Whether only events about it have come so far, and none of them named its customer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// Its place among the parts of a resource that has several holders.
    #[serde(default)]
    pub part: usize,
    /// Its key in the list of the latest resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listed: Option<String>,
    /// The version of its row.
    #[serde(skip)]
    pub version: i64,
}

impl Resource {
    /// One without an index.
    pub fn new(holder: CustomerId, name: &str, at_ms: i64, body: Json) -> Self {
        let (name, events) = (name.to_owned(), Vec::new());
        let (index, fingerprint, listed) = (None, None, None);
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
            listed,
            version: 0,
        }
    }

    /// Whether it has not been deleted.
    pub fn exists(&self) -> bool {
        !self.body.is_null()
    }

    fn of_row(row: &Row) -> Result<Self, Problem> {
        Ok(Resource { version: row.version, ..decode(row)? })
    }
}

/// The holder of what belongs to no known customer, by a name such as an address.
pub fn nobody(name: &str) -> CustomerId {
    CustomerId::new(&format!("{NOBODY}{}", digest(name))).expect("a short id")
}

/// Whether a holder is not made up.
pub fn is_customer(holder: &CustomerId) -> bool {
    !holder.as_str().starts_with(NOBODY)
}

/// Refuses a resource that is too large to store. Called before it has any effect.
pub fn check_size(resource: &impl Serialize) -> Result<(), Problem> {
    if encode(resource).len() <= RESOURCE_BYTES_MAX {
        return Ok(());
    }
    let detail = format!("the resource has more than {RESOURCE_BYTES_MAX} bytes; omit attachments");
    Err(Problem::too_large("body_too_large", detail))
}

/// What this node has added to the lists of the latest resources, in the order of [`ALL`].
#[derive(Default)]
pub struct Listings([Mutex<Listing>; ALL.len()]);

struct Listing {
    limiter: RateLimiter,
    /// Entries added since the version `mark`.
    count: usize,
    mark: i64,
}

impl Default for Listing {
    fn default() -> Self {
        Listing { limiter: RateLimiter::full(LISTED_BURST), count: 0, mark: 0 }
    }
}

/// Every method fails with the errors of the store.
impl ResourceStore {
    /// The resources of this name that these holders have, in their order.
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
        for partitions in partitions.chunks(READS_AT_ONCE) {
            let reads =
                partitions.iter().map(|one| core.store.rows(RowRange::one(one, &key), (core.clock)().ms()));
            rows.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        partial::collect(rows.iter().map(Resource::of_row))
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
        let rows = read_prefix(core, &self.index(&digest(indexed)), "", LATEST_MAX).await?;
        let holders: Vec<CustomerId> = partial::collect(rows.iter().map(decode))?;
        let mut found = self.get(core, &holders, name).await?;
        found.sort_by_key(|one| (one.part, -one.version));
        Ok(found)
    }

    /// The resources of these holders, at most `limit` of each, newest first. Deleted ones are among them.
    pub async fn of_holders(
        self,
        core: &Core,
        holders: &[CustomerId],
        limit: usize,
    ) -> Result<Vec<Resource>, Problem> {
        ensure_upgraded(core).await?;
        let (prefix, mut all) = (format!("tmf/{}/", self.0), Vec::new());
        for holder in holders {
            for row in read_prefix(core, &customer_partition(holder.as_str()), &prefix, limit).await? {
                all.extend(partial::skip_unreadable(Resource::of_row(&row))?);
            }
        }
        all.sort_by_key(|one| -one.version);
        Ok(all)
    }

    /// Holder and name of the resources that were written last, newest first.
    pub async fn latest_names(self, core: &Core, limit: usize) -> Result<Vec<(CustomerId, String)>, Problem> {
        ensure_upgraded(core).await?;
        let rows = read_prefix(core, &self.list(), "", limit).await?;
        Ok(partial::collect(rows.iter().map(decode))?)
    }

    pub async fn latest(self, core: &Core, limit: usize) -> Result<Vec<Resource>, Problem> {
        let mut all = Vec::new();
        for names in self.latest_names(core, limit).await?.chunks(READS_AT_ONCE) {
            let reads = names.iter().map(|(holder, name)| self.first(core, from_ref(holder), name));
            all.extend(try_join_all(reads).await?.into_iter().flatten().filter(Resource::exists));
        }
        Ok(all)
    }

    /// Stores a resource in the place of `before`.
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
        let mut writes = RowWrites::new(core, resources.iter().map(|one| one.version).max().unwrap_or(0));
        for resource in resources {
            self.stage_removal(&mut writes, resource);
        }
        self.commit(core, writes).await
    }

    /// [`ResourceStore::put`] as a part of other writes.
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
        resource.listed =
            is_listable.then(|| self.stage_listing(core, writes, &resource.holder, &resource.name)).flatten();
        if let Some(before) = before {
            if is_listable && resource.listed.is_none() {
                resource.listed.clone_from(&before.listed);
            }
            let index = before.index.as_ref().filter(|_| before.index != resource.index);
            let listed = before.listed.as_ref().filter(|_| before.listed != resource.listed);
            self.stage_unlinking(writes, &before.holder, index, listed);
        }
        let holder = &resource.holder;
        if let Some(index) = &resource.index {
            writes.put_shared(from_ref(holder), &self.index(index), &digest(holder.as_str()), encode(holder));
        }
        writes.put(holder, self.key(&resource.name), encode(&resource));
    }

    /// [`ResourceStore::remove`] as a part of other writes.
    pub fn stage_removal(self, writes: &mut RowWrites<'_>, resource: &Resource) {
        self.stage_unlinking(writes, &resource.holder, resource.index.as_ref(), resource.listed.as_ref());
        writes.delete_last(&resource.holder, self.key(&resource.name));
    }

    /// Adds an entry to the list of the latest resources, and returns its key; `None`: this node has added too many.
    pub fn stage_listing(
        self,
        core: &Core,
        writes: &mut RowWrites<'_>,
        holder: &CustomerId,
        name: &str,
    ) -> Option<String> {
        let (mut listing, now) =
            (self.listing(core), Duration::from_millis((core.clock)().ms().unsigned_abs()));
        if !listing.limiter.try_acquire(now, LISTED_PER_SECOND).is_allowed {
            return None;
        }
        listing.count += 1;
        let entry = digest(&format!("{}\n{name}", holder.as_str()));
        let key = format!("{:016x}{}", i64::MAX - writes.version, &entry[..8]);
        writes.put_shared(from_ref(holder), &self.list(), &key, encode(&(holder, name)));
        Some(key)
    }

    /// Commits staged writes, and now and then deletes the old entries of the list.
    pub async fn commit(self, core: &Core, writes: RowWrites<'_>) -> Result<(), Problem> {
        let version = writes.version;
        writes.commit().await?;
        let old = {
            let mut listing = self.listing(core);
            if listing.count < LATEST_MAX {
                return Ok(());
            }
            listing.count = 0;
            std::mem::replace(&mut listing.mark, version)
        };
        if old > 0 {
            core.store.delete_partition(&self.list(), old).await?;
        }
        Ok(())
    }

    fn stage_unlinking(
        self,
        writes: &mut RowWrites<'_>,
        holder: &CustomerId,
        index: Option<&String>,
        listed: Option<&String>,
    ) {
        if let Some(index) = index {
            writes.put_shared(from_ref(holder), &self.index(index), &digest(holder.as_str()), Vec::new());
        }
        if let Some(listed) = listed {
            writes.put_shared(from_ref(holder), &self.list(), listed, Vec::new());
        }
    }

    fn listing(self, core: &Core) -> MutexGuard<'_, Listing> {
        let place = ALL.iter().position(|kind| *kind == self).expect("one of all kinds");
        core.state::<Listings>().0[place].lock()
    }

    fn key(self, name: &str) -> String {
        format!("tmf/{}/{}", self.0, digest(name))
    }

    fn index(self, digest: &str) -> String {
        format!("tmf/{}/{digest}", self.0)
    }

    fn list(self) -> String {
        format!("tmf/latest/{}", self.0)
    }
}
