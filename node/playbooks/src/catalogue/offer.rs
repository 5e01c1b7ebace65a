//! Maps a catalogue offering to a playbook offer. Replays use this mapping, so its output for a stored offering must never change.
//!
//! The compiler checks whether the offer is valid in the playbook.

use super::resource::{ON_SALE_STATES, ResourceKind, matches_any};
use super::version::{CatalogueEntry, CatalogueVersion};
use compiler::compile::added_offers::{AddedOffer, compile_with_added, position_of};
use compiler::source::{Source, Text};
use compiler::text::Node;
use node_tables::column_plan::records::from_json;
use playbook::base::case_folding::is_same_name;
use playbook::base::version::ClusterVersion;
use playbook::{Diagnostic, Dictionary, Name, Playbook, Timestamp, Value};
use serde_json::{Value as Json, json};
use std::collections::{BTreeSet, HashSet};

/// Characteristics that map to offer keys. `purpose` and `kind` are excluded, so that a catalogue can't exempt an offer from consent or
/// caps.
const KEYS: [&str; 9] =
    ["owner", "prior", "affinity", "lever", "content", "order", "cost", "partner_pays", "use_case"];
/// Characteristics that are rules.
const RULES: [(&str, &str); 3] =
    [("eligibility", "eligible"), ("applicability", "applicable"), ("suitability", "suitable")];
/// Parts of the types of prices that are not what a buyer pays.
const NO_CHARGES: [&str; 8] =
    ["discount", "penalt", "terminat", "allowance", "alteration", "credit", "rebate", "deposit"];

/// Compiles a playbook together with the offerings that are on sale or retired in `catalogue`. The result has no id.
///
/// `priced_at` selects the valid prices, if the playbook has an entry for the catalogue.
pub fn add_offerings(
    source: Source,
    catalogue: &CatalogueVersion,
    priced_at: Timestamp,
    dictionary: &Dictionary,
) -> Result<Playbook, Vec<Diagnostic>> {
    let connected = source.connected_catalogue();
    let defaults =
        connected.and_then(|entry| entry.defaults.as_ref()).map_or(&Value::Null, |defaults| &defaults.value);
    let priced_at = connected.map(|_| priced_at);

    let mut offers = Vec::new();
    let mut skipped = Vec::new();
    let mut retired = HashSet::new();
    for entry in catalogue.entries(ResourceKind::Offering) {
        let id = Name::clone(&entry.id);
        let mut version = entry.cluster_version.map_or(ClusterVersion::V1, ClusterVersion);
        let is_declared = source.offers.binary_search_by(|offer| offer.id.value.as_str().cmp(&id)).is_ok();
        let offering = match &entry.retirement {
            Some(retirement) if !is_declared => {
                retired.insert(Name::clone(&id));
                let mut offering = serde_json::from_str(retirement.body.get()).unwrap_or_default();
                end_at(&mut offering, retirement.at);
                offering
            }
            None if entry.is_on_sale => entry.resource().unwrap_or_default(),
            _ => continue,
        };
        if connected.is_some() {
            version = version.max(ClusterVersion::V4);
        }

        match to_offer(offering, catalogue, &source, priced_at, version) {
            Ok(offer) => {
                let at = position_of(offers.len());
                let mut node = Node::from_value(defaults, at);
                node.overlay(Node::from_value(&from_json(offer), at));
                offers.push(AddedOffer { id, node, version });
            }
            Err(reason) => skipped.push((id, reason)),
        }
    }

    let mut playbook = compile_with_added(source, offers, dictionary)?;
    let added = &mut playbook.catalogue_offers;
    added.rejected.extend(skipped);
    added.retired = retired;
    added.prices_change_at =
        priced_at.and_then(|at| price_changes(catalogue).into_iter().find(|change| *change > at));
    Ok(playbook)
}

/// The times at which a price starts or ends.
pub fn price_changes(catalogue: &CatalogueVersion) -> BTreeSet<Timestamp> {
    let mut changes = BTreeSet::new();
    for entry in catalogue.all_entries().filter(|entry| entry.is_on_sale) {
        if entry.body.as_ref().is_some_and(|body| body.get().contains("validFor")) {
            let resource = entry.resource().unwrap_or_default();
            let prices = items(&resource["productOfferingPrice"])
                .chain((entry.kind == ResourceKind::Price).then_some(&resource));
            changes.extend(prices.flat_map(validity).flatten());
        }
    }
    changes
}

/// The start and the end of a resource.
fn validity(resource: &Json) -> [Option<Timestamp>; 2] {
    ["startDateTime", "endDateTime"].map(|key| Timestamp::parse(resource["validFor"][key].as_str()?))
}

fn end_at(offering: &mut Json, at: Timestamp) {
    let [_, end] = validity(offering);
    offering["validFor"] = json!({"endDateTime": end.unwrap_or(at).min(at).to_string()});
}

/// A category's id or name, whichever the playbook declares.
fn category_name<'a>(category: &'a Json, declared: &[Text]) -> Option<&'a str> {
    let mut names = ["id", "name"].into_iter().filter_map(|key| category[key].as_str());
    names.find(|name| declared.iter().any(|text| text.value == *name))
}

fn to_offer(
    mut offering: Json,
    version: &CatalogueVersion,
    source: &Source,
    priced_at: Option<Timestamp>,
    stored_under: ClusterVersion,
) -> Result<Json, String> {
    let mut price = price(&offering, version, source, priced_at)?;
    if let (None, Some(at)) = (price, priced_at) {
        // It must not be given away while none of its prices is valid.
        price = self::price(&offering, version, source, None)?.inspect(|_| end_at(&mut offering, at));
    }

    let offering = &offering;
    let entry = offering["id"].as_str().and_then(|id| version.entry(ResourceKind::Offering, id));
    let must_have_price = version.has_strict_prices()
        && entry.is_some_and(|entry| entry.is_on_sale)
        && !offering["productOfferingPrice"][0].is_null();
    if must_have_price && price.is_none() {
        return Err(
            "none of its prices is live and charges an amount; launch one, or remove them all".to_owned()
        );
    }

    let kpi = source.kpi.as_ref().map_or("clv", |kpi| &kpi.value);
    let connected = source.connected_catalogue();
    let default_value = connected.and_then(|entry| entry.defaults.as_ref()?.value.at("value")?.at(kpi));
    let value = characteristic(offering, "value")?.or(characteristic(offering, "margin")?).cloned();
    // An offer with no value would never be shown.
    let value = value.or_else(|| {
        default_value.is_none().then(|| json!(price.filter(|price| *price > 0.0).unwrap_or(1.0)))
    });
    let related = |kinds: &[&str]| {
        let relationships = items(&offering["productOfferingRelationship"]);
        ids(relationships.filter(|relationship| matches_any(&relationship["relationshipType"], kinds)))
    };
    let partner = items(&offering["relatedParty"]).find(|party| matches_any(&party["role"], &["partner"]));
    let name = &offering["name"];
    let valid = &offering["validFor"];
    let mut offer = json!({
        "id": offering["id"],
        "title": name,
        "owner": partner.map(|party| format!("partner:{}", party["id"].as_str().unwrap_or_default())),
        "family": offering["category"][0]["id"],
        "group": offering["category"][1]["id"],
        "valid": {"from": valid["startDateTime"], "to": valid["endDateTime"]},
        "price": price,
        "value": {kpi: value},
        "channels": Some(channels(offering, source)?).filter(|channels| !channels.is_empty()),
        "content": {"default": {"title": name, "text": offering["description"]}},
        "requires": related(&["dependency", "requires"]),
        "excludes": related(&["exclusivity", "excludes"]),
        "components": ids(items(&offering["bundledProductOffering"])),
    });
    for (key, declared) in
        connected.into_iter().flat_map(|entry| [("family", &entry.families), ("group", &entry.groups)])
    {
        if let Some(name) =
            items(&offering["category"]).find_map(|category| category_name(category, declared))
        {
            offer[key] = name.into();
        }
    }
    for (name, key) in RULES {
        offer["rules"][key] = json!(characteristic(offering, name)?);
    }
    // Earlier versions ignored a characteristic of this name.
    let learn = (stored_under >= ClusterVersion::V3).then_some("learn");
    for key in KEYS.into_iter().chain(learn) {
        if let Some(value) = characteristic(offering, key)? {
            offer[key] = value.clone();
        }
    }
    Ok(offer)
}

/// The value of a characteristic. A malformed one is an error, because ignoring a rule would make every customer eligible.
fn characteristic<'a>(offering: &'a Json, name: &str) -> Result<Option<&'a Json>, String> {
    let matching =
        items(&offering["prodSpecCharValueUse"]).filter(|value_use| matches_any(&value_use["name"], &[name]));
    let values: Vec<&Json> = matching.map(|value_use| &value_use["productSpecCharacteristicValue"]).collect();
    match values[..] {
        [] => Ok(None),
        [values] if !values[0]["value"].is_null() && values[1].is_null() => Ok(Some(&values[0]["value"])),
        _ => Err(format!(
            "the characteristic {name} must have one productSpecCharacteristicValue with a value"
        )),
    }
}

/// The first non-discount amount in the tenant's currency, inline or in a referenced price.
fn price(
    offering: &Json,
    version: &CatalogueVersion,
    source: &Source,
    valid_at: Option<Timestamp>,
) -> Result<Option<f64>, String> {
    let currency = source.tenant.as_ref().and_then(|tenant| tenant.currency.as_ref());
    let currency = currency.map_or("EUR", |currency| &currency.value);
    let mut result = Ok(None);
    for offering_price in items(&offering["productOfferingPrice"]) {
        let entry = offering_price["id"].as_str().and_then(|id| version.entry(ResourceKind::Price, id));
        let referenced = entry.filter(|entry| entry.is_on_sale).and_then(CatalogueEntry::resource);
        let offering_price = referenced.as_ref().unwrap_or(offering_price);
        let is_withdrawn = entry.is_some() && referenced.is_none();
        if version.has_strict_prices() && (is_withdrawn || !is_live_charge(offering_price)) {
            continue;
        }

        let [start, end] = validity(offering_price);
        if valid_at
            .is_some_and(|at| start.is_some_and(|start| at < start) || end.is_some_and(|end| end <= at))
        {
            continue;
        }

        let amounts = [
            &offering_price["price"],
            &offering_price["price"]["taxIncludedAmount"],
            &offering_price["price"]["dutyFreeAmount"],
        ];
        let amount = amounts.into_iter().find(|amount| amount["value"].is_number());
        let Some(amount) = amount.filter(|_| !matches_any(&offering_price["priceType"], &["discount"]))
        else {
            continue;
        };
        if amount["unit"].is_null() || matches_any(&amount["unit"], &[currency]) {
            return Ok(amount["value"].as_f64());
        }
        result = Err(format!("its price is in {}; give one in {currency}", amount["unit"]));
    }
    result
}

fn is_live_charge(price: &Json) -> bool {
    let status = &price["lifecycleStatus"];
    let kind = price["priceType"].as_str().unwrap_or_default().to_lowercase();
    (status.is_null() || matches_any(status, &ON_SALE_STATES))
        && !NO_CHARGES.iter().any(|part| kind.contains(part))
}

/// The offering's channels that the playbook declares. The catalogue may list others too.
fn channels<'a>(offering: &'a Json, source: &Source) -> Result<Vec<&'a str>, String> {
    let is_declared = |name: &&str| {
        source.channels.is_empty() || source.channels.keys().any(|declared| is_same_name(declared, name))
    };
    let declared_name =
        |channel: &'a Json| ["id", "name"].iter().filter_map(|key| channel[key].as_str()).find(is_declared);
    let channels: Vec<&str> = items(&offering["channel"]).filter_map(declared_name).collect();
    if channels.is_empty() && !offering["channel"][0].is_null() {
        Err("the playbook has none of its channels; name one as channel.id or channel.name".to_owned())
    } else {
        Ok(channels)
    }
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

fn ids<'a>(references: impl Iterator<Item = &'a Json>) -> Option<Vec<&'a Json>> {
    Some(references.map(|reference| &reference["id"]).collect::<Vec<_>>()).filter(|ids| !ids.is_empty())
}
