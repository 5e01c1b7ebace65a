//! The TMF620 view of the catalogue: resources submitted by clients, followed by the playbook's offers and prices. Offer families and
//! groups appear as specifications and categories.
//!
//! For changes, see [`super::catalogue`].

use super::query::ResourceQuery;
use super::{filter, ids};
use actix_web::HttpRequest;
use node_api::time::Time;
use node_facts::hubs::percent_encoded;
use node_playbooks::Playbooks;
use node_playbooks::catalogue::change::DECISIONING;
use node_playbooks::catalogue::resource::{ResourceKind, type_name};
use node_playbooks::catalogue::version::{CatalogueEntry, CatalogueVersion};
use node_playbooks::versions::catalogue_versions::{authored_id, parse_catalogue_version};
use node_web::Core;
use node_web::error::Problem;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The collection path of offerings.
pub const COLLECTION: &str = "productCatalogManagement/v4/productOffering";

/// A snapshot of the resources of one kind.
pub struct CatalogueView {
    kind: ResourceKind,
    catalogue: Arc<CatalogueVersion>,
    playbook: Arc<Playbook>,
    href_prefix: String,
    /// When the playbook was activated.
    activated_at: Timestamp,
    now: Timestamp,
}

impl CatalogueView {
    /// Loads a view that includes all acknowledged changes.
    pub async fn load(request: &HttpRequest, core: &Core, kind: ResourceKind) -> Result<Self, Problem> {
        Ok(CatalogueView {
            kind,
            playbook: core.node.require_playbook()?.playbook,
            catalogue: core.state::<Playbooks>().catalogue().latest().await?,
            href_prefix: ids::href(request, &collection(kind), ""),
            activated_at: Timestamp::from_ms(
                core.store.activations().await?.pop().map_or(0, |last| last.at_ms),
            ),
            now: (core.clock)(),
        })
    }

    /// Returns the requested page and the total number of matches.
    pub fn page(&self, query: &ResourceQuery) -> (Vec<Json>, usize) {
        let submitted_ids = self
            .catalogue
            .entries(self.kind)
            .map(|entry| &entry.id)
            .filter(|id| self.submitted_entry(id).is_some());
        let playbook_ids: BTreeSet<&Name> =
            self.playbook_resource_ids().filter(|id| self.submitted_entry(id).is_none()).collect();
        let requested_ids = query.filter_values("id");
        let is_requested = |id: &&Name| {
            requested_ids.is_empty() || requested_ids.iter().any(|requested| **requested == ***id)
        };
        let all: Vec<&Name> = submitted_ids.chain(playbook_ids).filter(is_requested).collect();
        if query.conditions.is_empty() && query.order.is_empty() {
            let page = all.iter().skip(query.offset).take(query.limit);
            return (page.map(|id| filter::select_fields(&self.resource(id), query)).collect(), all.len());
        }
        filter::page(all.iter().map(|id| self.resource(id)), query)
    }

    pub fn find(&self, id: &str) -> Option<Json> {
        (self.submitted_entry(id).is_some()
            || self.playbook_resource_ids().any(|playbook_id| **playbook_id == *id))
        .then(|| self.resource(id))
    }

    pub fn with_href(&self, mut resource: Json) -> Json {
        let id = percent_encoded(resource["id"].as_str().unwrap_or_default());
        resource["href"] = json!(format!("{}{id}", self.href_prefix));
        resource
    }

    fn submitted_entry(&self, id: &str) -> Option<&CatalogueEntry> {
        let is_overridden = self.kind == ResourceKind::Offering && self.playbook.declares_offer(id);
        self.catalogue.entry(self.kind, id).filter(|entry| entry.body.is_some() && !is_overridden)
    }

    fn playbook_resource_ids(&self) -> impl Iterator<Item = &Name> {
        let offers = self
            .playbook
            .offers
            .iter()
            .filter(|offer| !self.playbook.catalogue_offers.accepted.contains(&offer.id));
        let ids = offers.flat_map(|offer| match self.kind {
            ResourceKind::Offering => [Some(&offer.id), None],
            ResourceKind::Price => [offer.price.map(|_| &offer.id), None],
            ResourceKind::Specification => [Some(&offer.family), None],
            ResourceKind::Category => categories(offer),
        });
        ids.flatten()
    }

    /// Renders a resource, which must exist.
    fn resource(&self, id: &str) -> Json {
        let Some(entry) = self.submitted_entry(id) else { return self.with_href(self.playbook_resource(id)) };
        let mut resource = entry.resource().unwrap_or_default();
        if self.kind == ResourceKind::Offering {
            resource[DECISIONING] = self.decisioning(entry);
        }
        self.with_href(resource)
    }

    /// Reports whether this node uses an offering in decisions.
    fn decisioning(&self, entry: &CatalogueEntry) -> Json {
        let added = &self.playbook.catalogue_offers;
        let is_applied = parse_catalogue_version(&self.playbook.id) >= Some(entry.version);
        let (state, reason) = match added.rejected.get(&entry.id) {
            _ if !entry.is_on_sale
                && (!added.accepted.contains(&entry.id) || added.retired.contains(&entry.id)) =>
            {
                ("notOnSale", None)
            }
            _ if !is_applied => ("pending", None),
            Some(reason) => ("leftOut", Some(reason)),
            None => ("inForce", None),
        };
        let mut status = json!({"source": "catalogue", "state": state});
        if let Some(reason) = reason {
            status["reason"] = json!(reason);
        }
        status
    }

    fn playbook_resource(&self, id: &str) -> Json {
        let mut resource = match (self.kind, self.playbook.offer(id)) {
            (ResourceKind::Offering, Some(offer)) => self.offering(offer),
            (ResourceKind::Price, Some(offer)) => json!({
                "name": offer.title,
                "lifecycleStatus": "Active",
                "priceType": "price",
                "price": {"unit": self.playbook.tenant.currency, "value": offer.price},
            }),
            _ => json!({"name": id, "lifecycleStatus": "Active"}),
        };
        resource["id"] = json!(id);
        resource["lastUpdate"] = json!(Time(self.activated_at));
        resource["version"] = json!(authored_id(&self.playbook.id));
        resource["@type"] = json!(type_name(self.kind.as_str()));
        resource
    }

    fn offering(&self, offer: &Offer) -> Json {
        let from = offer.valid.from();
        let to = offer.valid.to();
        let status = match (from, to) {
            (_, Some(to)) if to <= self.now => "Retired",
            (Some(from), _) if from > self.now => "Launched",
            _ => "Active",
        };
        let reference = |name: &Name| json!({"id": name, "name": name});
        let times = [("startDateTime", from), ("endDateTime", to)].into_iter();
        let times: Json = times.filter_map(|(name, at)| Some((name, json!(Time(at?))))).collect();
        json!({
            "name": offer.title,
            "lifecycleStatus": status,
            "isBundle": false,
            "isSellable": status == "Active",
            "category": categories(offer).into_iter().flatten().map(reference).collect::<Json>(),
            "channel": offer.channels.iter().map(reference).collect::<Json>(),
            "validFor": times,
            "productSpecification": reference(&offer.family),
            "productOfferingPrice": offer.price.iter().map(|_| json!({"id": offer.id})).collect::<Json>(),
            (DECISIONING): {"source": "playbook", "state": "inForce"},
        })
    }
}

/// Returns the collection path of a resource kind.
pub fn collection(kind: ResourceKind) -> String {
    format!("{}/v4/{}", ids::CATALOGUE, kind.as_str())
}

pub fn product_price(price: f64, currency: &str) -> Json {
    json!({
        "name": "price",
        "priceType": "price",
        "price": {"taxIncludedAmount": {"unit": currency, "value": price}},
    })
}

fn categories(offer: &Offer) -> [Option<&Name>; 2] {
    [Some(&offer.family), Some(&offer.group).filter(|group| !group.is_empty() && **group != offer.family)]
}
