//! Maps a catalogue offering to a playbook offer. Replays use this mapping, so its output for a stored offering must never change.
//!
//! The compiler checks whether the offer is valid in the playbook.

use super::resource::{ResourceKind, matches_any};
use super::version::{CatalogueEntry, CatalogueVersion};
use compiler::compile::added_offers::{AddedOffer, compile_with_added, position_of};
use compiler::source::Source;
use compiler::text::{FilePosition, Node, NodeKind};
use playbook::base::case_folding::is_same_name;
use playbook::base::version::ClusterVersion;
use playbook::{Diagnostic, Dictionary, Name, Playbook};
use serde_json::{Value as Json, json};

/// Characteristics that map to offer keys. `purpose` and `kind` are excluded, so that a catalogue can't exempt an offer from consent or
/// caps.
const KEYS: [&str; 9] =
    ["owner", "prior", "affinity", "lever", "content", "order", "cost", "partner_pays", "use_case"];
/// Characteristics that are rules.
const RULES: [(&str, &str); 3] =
    [("eligibility", "eligible"), ("applicability", "applicable"), ("suitability", "suitable")];

/// Compiles a playbook together with the offerings on sale in `catalogue`. The result has no id.
pub fn add_offerings(
    source: Source,
    catalogue: &CatalogueVersion,
    dictionary: &Dictionary,
) -> Result<Playbook, Vec<Diagnostic>> {
    let mut offers = Vec::new();
    let mut skipped = Vec::new();
    for entry in catalogue.entries(ResourceKind::Offering).filter(|entry| entry.is_on_sale) {
        let id = Name::clone(&entry.id);
        let version = entry.cluster_version.map_or(ClusterVersion::V1, ClusterVersion);
        match to_offer(&entry.resource().unwrap_or_default(), catalogue, &source, version) {
            Ok(offer) => {
                offers.push(AddedOffer { id, node: to_node(offer, position_of(offers.len())), version });
            }
            Err(reason) => skipped.push((id, reason)),
        }
    }
    let mut playbook = compile_with_added(source, offers, dictionary)?;
    playbook.catalogue_offers.rejected.extend(skipped);
    Ok(playbook)
}

fn to_offer(
    offering: &Json,
    version: &CatalogueVersion,
    source: &Source,
    stored_under: ClusterVersion,
) -> Result<Json, String> {
    let price = price(offering, version, source)?;
    let value = characteristic(offering, "value")?.or(characteristic(offering, "margin")?).cloned();
    // An offer with no value would never be shown.
    let value = value.unwrap_or_else(|| json!(price.filter(|price| *price > 0.0).unwrap_or(1.0)));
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
        "value": {(source.kpi.as_ref().map_or("clv", |kpi| &kpi.value)): value},
        "channels": channels(offering, source)?,
        "content": {"default": {"title": name, "text": offering["description"]}},
        "requires": related(&["dependency", "requires"]),
        "excludes": related(&["exclusivity", "excludes"]),
        "components": ids(items(&offering["bundledProductOffering"])),
    });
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
fn price(offering: &Json, version: &CatalogueVersion, source: &Source) -> Result<Option<f64>, String> {
    let currency = source.tenant.as_ref().and_then(|tenant| tenant.currency.as_ref());
    let currency = currency.map_or("EUR", |currency| &currency.value);
    let mut result = Ok(None);
    for offering_price in items(&offering["productOfferingPrice"]) {
        let entry = offering_price["id"].as_str().and_then(|id| version.entry(ResourceKind::Price, id));
        let referenced = entry.filter(|entry| entry.is_on_sale).and_then(CatalogueEntry::resource);
        let offering_price = referenced.as_ref().unwrap_or(offering_price);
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

/// Converts JSON to a syntax node, as if parsed from a file. Keys with null values are omitted.
fn to_node(json: Json, position: FilePosition) -> Node {
    let kind = match json {
        Json::Null => NodeKind::Null,
        Json::Bool(boolean) => NodeKind::Bool(boolean),
        Json::Number(number) => number
            .as_i64()
            .map_or_else(|| NodeKind::Number(number.as_f64().unwrap_or(f64::NAN)), NodeKind::Int),
        Json::String(text) => NodeKind::Text(text),
        Json::Array(items) => NodeKind::List(items.into_iter().map(|item| to_node(item, position)).collect()),
        Json::Object(entries) => {
            let non_null = entries.into_iter().filter(|(_, value)| !value.is_null());
            NodeKind::Map(non_null.map(|(key, value)| (key, to_node(value, position))).collect())
        }
    };
    Node { at: position, kind }
}
