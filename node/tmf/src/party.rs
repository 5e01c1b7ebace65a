//! The customer whom a resource names, under all ids that may hold its resources, and the adapter's part in erasure and export.

use super::resource_store::{ALL, nobody};
use super::upgrade::ensure_upgraded;
use engine::command::view::CustomerView;
use node_delivery::addresses::customer_addresses;
use node_runtime::routing::id_normalisation::normalised_id;
use node_web::Core;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::personal_rows;
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json};

/// A customer, named by any of its ids in any spelling.
pub struct Party {
    /// The ids that may hold its resources. New ones go to the first.
    pub ids: Vec<CustomerId>,
    /// What is known of it.
    pub view: Box<CustomerView>,
    /// Whether anything is stored of it, apart from resources.
    pub revision: u64,
}

impl Party {
    pub async fn of(core: &Core, named: &CustomerId) -> Result<Party, Problem> {
        let (origin, view) = load_view(core, named).await?;
        let spelled = spelled(core, named);
        // What names a merged customer stays with it, and leaves with it if the merge is undone.
        let merged = view.links.iter().find(|link| link.merged && [named, &spelled].contains(&&link.alias));
        let mut ids = vec![merged.map_or(&view.customer, |link| &link.alias).clone()];
        // An alias holds what was posted for it before it became one.
        for id in std::iter::once(&view.customer).chain(view.links.iter().map(|link| &link.alias)) {
            if *id != ids[0] {
                ids.push(id.clone());
            }
        }
        Ok(Party { ids, view, revision: origin.revision() })
    }

    /// Who holds a new resource.
    pub fn holder(&self) -> CustomerId {
        self.ids[0].clone()
    }
}

/// An id in the spelling under which new customers are kept.
pub fn spelled(core: &Core, id: &CustomerId) -> CustomerId {
    core.node.playbook().and_then(|active| normalised_id(&active.playbook, id)).unwrap_or_else(|| id.clone())
}

/// Erases the messages to a customer's addresses that could not be matched to the customer. All else goes with its partition.
pub async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    ensure_upgraded(core).await?;
    Ok(personal_rows::erase(core, &address_holders(core, ids).await?).await?)
}

/// A customer's resources, by kind. Kinds without any are left out.
pub async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let (holders, mut kinds) = ([ids, &address_holders(core, ids).await?].concat(), Map::new());
    for kind in ALL {
        let resources = kind.of_holders(core, &holders, usize::MAX).await?;
        let bodies: Vec<Json> =
            resources.into_iter().map(|one| one.body).filter(|body| !body.is_null()).collect();
        if !bodies.is_empty() {
            kinds.insert(kind.0.to_owned(), bodies.into());
        }
    }
    Ok(kinds.into())
}

async fn address_holders(core: &Core, ids: &[CustomerId]) -> Result<Vec<CustomerId>, Problem> {
    let mut addresses = customer_addresses(core, ids).await?;
    if let Some(active) = core.node.playbook() {
        let of_ids = ids.iter().map(|id| active.playbook.normalize_address(id.as_str()));
        addresses.extend(of_ids.filter(|(_, kind)| kind.is_some()).map(|(address, _)| address));
    }
    addresses.sort_unstable();
    addresses.dedup();
    Ok(addresses.iter().map(|address| nobody(address)).collect())
}
