//! The one catalogue as TMF620 reads it: what clients have sent, and behind it the offers of the playbook with their prices, and their
//! families and groups as specifications and categories.
//!
//! Leaves out how it is changed ([`super::catalogue`]).

use super::query::ResourceQuery;
use super::{filter, ids};
use actix_web::HttpRequest;
use node_api::time::Time;
use node_facts::hubs::percent_encoded;
use node_playbooks::Playbooks;
use node_playbooks::catalogue::change::DECISIONING;
use node_playbooks::catalogue::resource::{ResourceKind, type_name};
use node_playbooks::catalogue::version::{CatalogueEntry, CatalogueVersion};
use node_playbooks::catalogue_versions::{authored_id, parse_catalogue_version};
use node_web::Core;
use node_web::error::Problem;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Where offers are.
pub const COLLECTION: &str = "productCatalogManagement/v4/productOffering";

/// The resources of one kind at one moment.
pub struct CatalogueView {
    kind: ResourceKind,
    edition: Arc<CatalogueVersion>,
    playbook: Arc<Playbook>,
    /// How the address of each begins.
    address: String,
    /// When the playbook was activated.
    since: Timestamp,
    now: Timestamp,
}

impl CatalogueView {
    /// With everything that was acknowledged.
    pub async fn load(request: &HttpRequest, core: &Core, kind: ResourceKind) -> Result<Self, Problem> {
        Ok(CatalogueView {
            kind,
            playbook: core.node.require_playbook()?.playbook,
            edition: core.state::<Playbooks>().catalogue().latest().await?,
            address: ids::href(request, &collection(kind), ""),
            since: Timestamp::from_ms(core.store.activations().await?.pop().map_or(0, |last| last.at_ms)),
            now: (core.clock)(),
        })
    }

    /// The page that a query asks for, and how many there are on all pages.
    pub fn page(&self, query: &ResourceQuery) -> (Vec<Json>, usize) {
        let sent =
            self.edition.entries(self.kind).map(|entry| &entry.id).filter(|id| self.sent(id).is_some());
        let written: BTreeSet<&Name> = self.written_ids().filter(|id| self.sent(id).is_none()).collect();
        let wanted = query.wanted("id");
        let is_wanted = |id: &&Name| wanted.is_empty() || wanted.iter().any(|one| **one == ***id);
        let all: Vec<&Name> = sent.chain(written).filter(is_wanted).collect();
        if query.conditions.is_empty() && query.order.is_empty() {
            let page = all.iter().skip(query.offset).take(query.limit);
            return (page.map(|id| filter::select_fields(&self.resource(id), query)).collect(), all.len());
        }
        filter::page(all.iter().map(|id| self.resource(id)), query)
    }

    pub fn find(&self, id: &str) -> Option<Json> {
        (self.sent(id).is_some() || self.written_ids().any(|known| **known == *id)).then(|| self.resource(id))
    }

    /// A resource with its address.
    pub fn addressed(&self, mut resource: Json) -> Json {
        let id = percent_encoded(resource["id"].as_str().unwrap_or_default());
        resource["href"] = json!(format!("{}{id}", self.address));
        resource
    }

    fn sent(&self, id: &str) -> Option<&CatalogueEntry> {
        let is_taken_over = self.kind == ResourceKind::Offering && self.playbook.declares_offer(id);
        self.edition.entry(self.kind, id).filter(|entry| entry.body.is_some() && !is_taken_over)
    }

    fn written_ids(&self) -> impl Iterator<Item = &Name> {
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

    /// Of an id that is known.
    fn resource(&self, id: &str) -> Json {
        let Some(entry) = self.sent(id) else { return self.addressed(self.written(id)) };
        let mut resource = entry.resource().unwrap_or_default();
        if self.kind == ResourceKind::Offering {
            resource[DECISIONING] = self.decisioning(entry);
        }
        self.addressed(resource)
    }

    /// What this node's decisions make of an offering.
    fn decisioning(&self, entry: &CatalogueEntry) -> Json {
        let (added, is_known) = (
            &self.playbook.catalogue_offers,
            parse_catalogue_version(&self.playbook.id) >= Some(entry.version),
        );
        let (state, reason) = match added.rejected.get(&entry.id) {
            _ if !entry.is_on_sale && !added.accepted.contains(&entry.id) => ("notOnSale", None),
            _ if !is_known => ("pending", None),
            Some(reason) => ("leftOut", Some(reason)),
            None => ("inForce", None),
        };
        let mut told = json!({"source": "catalogue", "state": state});
        if let Some(reason) = reason {
            told["reason"] = json!(reason);
        }
        told
    }

    fn written(&self, id: &str) -> Json {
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
        resource["lastUpdate"] = json!(Time(self.since));
        resource["version"] = json!(authored_id(&self.playbook.id));
        resource["@type"] = json!(type_name(self.kind.as_str()));
        resource
    }

    fn offering(&self, offer: &Offer) -> Json {
        let (from, to) = (offer.valid.from(), offer.valid.to());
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

/// Where the resources of a kind are.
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
