//! Moves the resources that earlier releases kept in 32 shared documents of each kind into rows.

use super::party::{Party, normalize_id};
use super::resource_store::{
    ALL, CUSTOMERS, MESSAGES, PRIVACY, PRODUCTS, Resource, ResourceStore, synthetic_partition_id,
};
use super::{customers, ids, messages, ownership, privacy};
use futures_util::future::try_join_all;
use node_facts::notices;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowMigration, RowWrites, digest};
use playbook::base::customer_id::CustomerId;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The feature's state.
pub struct ResourceUpgrade(pub RowMigration);

#[derive(PartialEq, Serialize, Deserialize)]
struct LegacyResource {
    id: String,
    at_ms: i64,
    customers: Vec<CustomerId>,
    body: Json,
}

/// Waits until the legacy resources have been migrated.
pub async fn ensure_upgraded(core: &Core) -> Result<(), Problem> {
    // Boxed to keep the futures of resource reads small.
    Box::pin(core.state::<ResourceUpgrade>().0.ensure(core, |core| Box::pin(upgrade(core)))).await
}

async fn upgrade(core: &Core) -> Result<(), Problem> {
    for kind in ALL {
        let document = |number: usize| {
            Document::<Vec<LegacyResource>>::new(&*core.store, &format!("tmf-{}-{number}", kind.0))
        };
        // A request waits for this, and nothing writes them any more, so they are read without consensus.
        let documents = try_join_all((0..32).map(|number| document(number).peek())).await?;
        for (number, resources) in documents.into_iter().enumerate() {
            let Some(resources) = resources else { continue };
            for old in resources {
                move_resource(core, kind, old).await?;
            }
            document(number).delete().await?;
        }
    }
    Ok(notices::upgrade(core, &|id| normalize_id(core, id)).await?)
}

async fn move_resource(core: &Core, kind: ResourceStore, old: LegacyResource) -> Result<(), Problem> {
    let mut writes = RowWrites::new(core, 0);
    // Use a version older than any later change or erasure, so that a repeated migration cannot undo them.
    writes.version = old.at_ms.saturating_mul(1_000).clamp(1, writes.version);
    let mut holders = Vec::new();
    for customer in &old.customers {
        holders.push(Party::resolve(core, customer).await?.holder());
    }
    let holder = holders.first().cloned().unwrap_or_else(|| synthetic_partition_id(&old.id));
    let name = ids::split_resource_id(&old.id).map_or(&*old.id, |(_, name)| name);
    let mut resource = Resource::new(holder, name, old.at_ms, old.body);
    match kind {
        MESSAGES => {
            messages::stage_legacy(core, &mut writes, resource, holders).await?;
            return kind.commit(core, writes).await;
        }
        PRODUCTS => {
            (resource.name, resource.index) = (old.id.clone(), Some(digest(&old.id)));
            ownership::stage_legacy(&mut writes, &resource);
        }
        CUSTOMERS => {
            (resource.name, resource.index) =
                (customers::NAME.into(), customers::party_index_key(&resource.body));
        }
        PRIVACY => resource.name = privacy::NAME.into(),
        _ => {}
    }
    if resource.exists() {
        kind.stage(core, &mut writes, resource, None);
    } else {
        // A recommendation for a customer, which is in the decision log.
        kind.stage_latest_entry(core, &mut writes, &resource.holder, name);
    }
    kind.commit(core, writes).await
}
