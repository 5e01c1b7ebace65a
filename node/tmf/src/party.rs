//! Resolves a party to all customer ids that may hold its resources, and erases and exports those resources.

use super::resource_store::{ALL, synthetic_partition_id};
use super::upgrade::ensure_upgraded;
use engine::turn::view::CustomerView;
use node_delivery::addresses::customer_addresses;
use node_runtime::routing::id_normalisation::normalised_id;
use node_web::Core;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::personal_rows;
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json};

/// A customer, resolved from any of its ids or aliases.
pub struct Party {
    /// The ids that may hold its resources. New ones go to the first.
    pub ids: Vec<CustomerId>,
    pub view: Box<CustomerView>,
    /// The revision of the customer's state, or 0 if none is stored. Resources do not count.
    pub revision: u64,
}

impl Party {
    pub async fn resolve(core: &Core, requested_id: &CustomerId) -> Result<Party, Problem> {
        let (origin, view) = load_view(core, requested_id).await?;
        let normalized = normalize_id(core, requested_id);
        // Resources posted for a merged customer stay under its id, so that they follow it if the merge is undone.
        let merged =
            view.links.iter().find(|link| link.merged && [requested_id, &normalized].contains(&&link.alias));
        let mut ids = vec![merged.map_or(&view.customer, |link| &link.alias).clone()];
        // An alias still holds the resources posted before it became an alias.
        for id in std::iter::once(&view.customer).chain(view.links.iter().map(|link| &link.alias)) {
            if *id != ids[0] {
                ids.push(id.clone());
            }
        }
        Ok(Party { ids, view, revision: origin.revision() })
    }

    /// The id under which new resources are stored.
    pub fn holder(&self) -> CustomerId {
        self.ids[0].clone()
    }
}

/// Returns the id in the form under which new customers are stored.
pub fn normalize_id(core: &Core, id: &CustomerId) -> CustomerId {
    core.node.playbook().and_then(|active| normalised_id(&active.playbook, id)).unwrap_or_else(|| id.clone())
}

/// Erases messages that were sent to a customer's addresses but never matched to the customer. Other resources are erased with the
/// customer's partition.
pub async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    ensure_upgraded(core).await?;
    Ok(personal_rows::erase(core, &address_holders(core, ids).await?).await?)
}

/// A customer's resources, by kind. Kinds without any are left out.
pub async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let holders = [ids, &address_holders(core, ids).await?].concat();
    let mut kinds = Map::new();
    for kind in ALL {
        let resources = kind.list_for_holders(core, &holders, usize::MAX).await?;
        let bodies: Vec<Json> =
            resources.into_iter().map(|resource| resource.body).filter(|body| !body.is_null()).collect();
        if !bodies.is_empty() {
            kinds.insert(kind.0.to_owned(), bodies.into());
        }
    }
    Ok(kinds.into())
}

async fn address_holders(core: &Core, ids: &[CustomerId]) -> Result<Vec<CustomerId>, Problem> {
    let mut addresses = customer_addresses(core, ids).await?;
    if let Some(active) = core.node.playbook() {
        let id_addresses = ids.iter().map(|id| active.playbook.normalize_address(id.as_str()));
        addresses.extend(id_addresses.filter(|(_, kind)| kind.is_some()).map(|(address, _)| address));
    }
    addresses.sort_unstable();
    addresses.dedup();
    Ok(addresses.iter().map(|address| synthetic_partition_id(address)).collect())
}
