//! Resources as their clients sent them, the latest ones: what a customer's state has no place for, such as a sender's name or a message
//! that was for nobody.
//!
//! What counts is never only here: consents, contacts and tags are the customer's own. All nodes share the shelves, which are documents of the
//! store, each a few resources long. An erasure takes a customer's resources from all of them. Leaves out how a resource looks.

use actix_web::http::StatusCode;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use futures_util::future::try_join_all;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::error::Problem;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// Buckets of one shelf: so many nodes may write at once without hindering each other much.
const BUCKETS: u64 = 32;
/// Resources of a bucket; the oldest makes room.
const RESOURCES_MAX: usize = 32;
/// Bytes of a bucket, but for a single resource.
const BUCKET_BYTES_MAX: usize = 256 << 10;
/// Bytes of a resource.
const RESOURCE_BYTES_MAX: usize = 64 << 10;

/// Latest resources of one kind.
#[derive(Clone, Copy, Debug)]
pub struct ResourceStore(&'static str);

/// Questions for recommendations, and answers that belong to nobody.
pub const RECOMMENDATIONS: ResourceStore = ResourceStore("recommendations");
/// Messages that other tools have sent.
pub const MESSAGES: ResourceStore = ResourceStore("messages");
/// What was said of privacy, in its sender's words.
pub const PRIVACY: ResourceStore = ResourceStore("privacy");
/// Customers as their masters know them.
pub const CUSTOMERS: ResourceStore = ResourceStore("customers");
/// Products of customers.
pub const PRODUCTS: ResourceStore = ResourceStore("products");
/// Imports of the catalogue.
pub const IMPORT_JOBS: ResourceStore = ResourceStore("import-jobs");
/// Those that tell of customers.
const ALL: [ResourceStore; 5] = [RECOMMENDATIONS, MESSAGES, PRIVACY, CUSTOMERS, PRODUCTS];

/// A resource on a shelf.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeptResource {
    /// Its id.
    pub id: String,
    /// Since when it is so.
    pub at_ms: i64,
    /// Whom it tells of.
    pub customers: Vec<String>,
    /// As its client sent it.
    pub body: Json,
}

impl ResourceStore {
    /// A resource, if it is still here.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn find(self, core: &Core, id: &str) -> Result<Option<KeptResource>, Problem> {
        let resources = self.bucket_of(core, id).get_or_default().await?;
        Ok(resources.into_iter().find(|one| one.id == id))
    }

    /// All that are here, newest first.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn all(self, core: &Core) -> Result<Vec<KeptResource>, Problem> {
        let boards =
            try_join_all((0..BUCKETS).map(|number| self.bucket(core, number).get_or_default())).await?;
        let mut all: Vec<KeptResource> = boards.into_iter().flatten().collect();
        all.sort_by(|a, b| (b.at_ms, &b.id).cmp(&(a.at_ms, &a.id)));
        Ok(all)
    }

    /// Puts a resource here, in the place of an earlier one with its id.
    ///
    /// # Errors
    /// 413 `body_too_large`, 503 `unavailable` when many others do the same, those of the store.
    pub async fn put(
        self,
        core: &Core,
        id: &str,
        customers: &[CustomerId],
        body: Json,
    ) -> Result<(), Problem> {
        self.put_as_of((core.clock)(), core, id, customers, body).await
    }

    /// The same for what may come late: a later state stays.
    ///
    /// # Errors
    /// As [`ResourceStore::put`].
    pub async fn put_as_of(
        self,
        at: Timestamp,
        core: &Core,
        id: &str,
        customers: &[CustomerId],
        body: Json,
    ) -> Result<(), Problem> {
        if body.to_string().len() > RESOURCE_BYTES_MAX {
            let detail =
                format!("the resource has more than {RESOURCE_BYTES_MAX} bytes; leave out attachments");
            return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "body_too_large", detail));
        }
        let customers = customers.iter().map(|customer| customer.as_str().to_owned()).collect();
        let kept = KeptResource { id: id.to_owned(), at_ms: at.ms(), customers, body };
        let put = |resources: &mut Vec<KeptResource>| {
            if resources.iter().any(|one| one.id == kept.id && one.at_ms > kept.at_ms) {
                return;
            }
            resources.retain(|one| one.id != kept.id);
            resources.push(kept.clone());
            let bytes = |one: &KeptResource| one.body.to_string().len();
            while resources.len() > RESOURCES_MAX
                || resources.len() > 1 && resources.iter().map(bytes).sum::<usize>() > BUCKET_BYTES_MAX
            {
                resources.remove(0);
            }
        };
        Ok(self.bucket_of(core, id).update(put).await?)
    }

    /// Takes a resource away.
    ///
    /// # Errors
    /// As [`ResourceStore::put`].
    pub async fn remove(self, core: &Core, id: &str) -> Result<(), Problem> {
        let remove = |resources: &mut Vec<KeptResource>| resources.retain(|one| one.id != id);
        Ok(self.bucket_of(core, id).update(remove).await?)
    }

    fn bucket_of<'a>(self, core: &'a Core, id: &str) -> Document<'a, Vec<KeptResource>> {
        self.bucket(core, CustomerId::hash_of(id) % BUCKETS)
    }

    fn bucket(self, core: &Core, number: u64) -> Document<'_, Vec<KeptResource>> {
        Document::new(&*core.store, &format!("tmf-{}-{number}", self.0))
    }
}

/// Takes away everything that tells of a customer, by any of the customer's ids.
///
/// # Errors
/// As [`ResourceStore::put`].
pub async fn forget(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let is_about =
        |customers: &[String]| customers.iter().any(|told| ids.iter().any(|id| id.as_str() == told));
    for shelf in ALL {
        let forget = |resources: &mut Vec<KeptResource>| resources.retain(|one| !is_about(&one.customers));
        try_join_all((0..BUCKETS).map(|number| shelf.bucket(core, number).update(forget))).await?;
    }
    Ok(())
}

/// A customer's resources, by kind. Kinds without any are left out.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let is_about = |one: &KeptResource| ids.iter().any(|id| one.customers.iter().any(|it| it == id.as_str()));
    let mut kinds = serde_json::Map::new();
    for shelf in ALL {
        let own: Vec<Json> =
            shelf.all(core).await?.into_iter().filter(is_about).map(|one| one.body).collect();
        if !own.is_empty() {
            kinds.insert(shelf.0.to_owned(), own.into());
        }
    }
    Ok(kinds.into())
}
