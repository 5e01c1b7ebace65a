//! An offering as an offer of a playbook. Decisions are replayed through this: what it makes of a stored offering must stay the same.
//!
//! Leaves out whether the offer fits the playbook, which the compiler says.

use super::edition::{CatalogueEntry, Edition};
use super::resource::{ResourceKind, is_among};
use compiler::compile::added_offers::{AddedOffer, compile_with_added, position_of};
use compiler::source::Source;
use compiler::text::{FilePosition, Node, NodeKind};
use playbook::base::case_folding::is_same_name;
use playbook::base::version::ClusterVersion;
use playbook::{Diagnostic, Dictionary, Name, Playbook};
use serde_json::{Value as Json, json};

/// Characteristics that are keys of an offer. `purpose` and `kind` are not: no catalogue frees an offer from consent or caps.
const KEYS: [&str; 9] =
    ["owner", "prior", "affinity", "lever", "content", "order", "cost", "partner_pays", "use_case"];
/// Characteristics that are rules.
const RULES: [(&str, &str); 3] =
    [("eligibility", "eligible"), ("applicability", "applicable"), ("suitability", "suitable")];

/// A playbook, without an id, with what an edition has on sale.
pub fn add_offerings(
    source: Source,
    edition: &Edition,
    dictionary: &Dictionary,
) -> Result<Playbook, Vec<Diagnostic>> {
    let (mut offers, mut left_out) = (Vec::new(), Vec::new());
    for entry in edition.entries(ResourceKind::Offering).filter(|entry| entry.is_on_sale) {
        let id = Name::clone(&entry.id);
        let version = entry.cluster_version.map_or(ClusterVersion::V1, ClusterVersion);
        match write_offer(&entry.resource().unwrap_or_default(), edition, &source) {
            Ok(offer) => {
                offers.push(AddedOffer { id, node: node(offer, position_of(offers.len())), version });
            }
            Err(why) => left_out.push((id, why)),
        }
    }
    let mut playbook = compile_with_added(source, offers, dictionary)?;
    playbook.catalogue_offers.rejected.extend(left_out);
    Ok(playbook)
}

fn write_offer(offering: &Json, edition: &Edition, source: &Source) -> Result<Json, String> {
    let price = price(offering, edition, source)?;
    let value = characteristic(offering, "value")?.or(characteristic(offering, "margin")?).cloned();
    // What is worth nothing is never shown.
    let value = value.unwrap_or_else(|| json!(price.filter(|price| *price > 0.0).unwrap_or(1.0)));
    let related = |kinds: &[&str]| {
        let all = items(&offering["productOfferingRelationship"]);
        ids(all.filter(|one| is_among(&one["relationshipType"], kinds)))
    };
    let partner = items(&offering["relatedParty"]).find(|party| is_among(&party["role"], &["partner"]));
    let (name, valid) = (&offering["name"], &offering["validFor"]);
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
    for key in KEYS {
        if let Some(value) = characteristic(offering, key)? {
            offer[key] = value.clone();
        }
    }
    Ok(offer)
}

/// A rule that can't be found must not let everybody in.
fn characteristic<'a>(offering: &'a Json, name: &str) -> Result<Option<&'a Json>, String> {
    let named = items(&offering["prodSpecCharValueUse"]).filter(|one| is_among(&one["name"], &[name]));
    let values: Vec<&Json> = named.map(|one| &one["productSpecCharacteristicValue"]).collect();
    match values[..] {
        [] => Ok(None),
        [values] if !values[0]["value"].is_null() && values[1].is_null() => Ok(Some(&values[0]["value"])),
        _ => Err(format!(
            "the characteristic {name} must have one productSpecCharacteristicValue with a value"
        )),
    }
}

/// The first non-discount amount in the tenant's currency, inline or in a referenced price.
fn price(offering: &Json, edition: &Edition, source: &Source) -> Result<Option<f64>, String> {
    let currency = source.tenant.as_ref().and_then(|tenant| tenant.currency.as_ref());
    let currency = currency.map_or("EUR", |currency| &currency.value);
    let mut found = Ok(None);
    for told in items(&offering["productOfferingPrice"]) {
        let entry = told["id"].as_str().and_then(|id| edition.entry(ResourceKind::Price, id));
        let referred = entry.filter(|entry| entry.is_on_sale).and_then(CatalogueEntry::resource);
        let told = referred.as_ref().unwrap_or(told);
        let amounts = [&told["price"], &told["price"]["taxIncludedAmount"], &told["price"]["dutyFreeAmount"]];
        let amount = amounts.into_iter().find(|amount| amount["value"].is_number());
        let Some(amount) = amount.filter(|_| !is_among(&told["priceType"], &["discount"])) else { continue };
        if amount["unit"].is_null() || is_among(&amount["unit"], &[currency]) {
            return Ok(amount["value"].as_f64());
        }
        found = Err(format!("its price is in {}; give one in {currency}", amount["unit"]));
    }
    found
}

/// A catalogue also knows channels that are none of ours.
fn channels<'a>(offering: &'a Json, source: &Source) -> Result<Vec<&'a str>, String> {
    let is_ours = |word: &&str| {
        source.channels.is_empty() || source.channels.keys().any(|ours| is_same_name(ours, word))
    };
    let ours =
        |channel: &'a Json| ["id", "name"].iter().filter_map(|key| channel[key].as_str()).find(is_ours);
    let channels: Vec<&str> = items(&offering["channel"]).filter_map(ours).collect();
    match channels.is_empty() && !offering["channel"][0].is_null() {
        true => {
            Err("the playbook has none of its channels; name one as channel.id or channel.name".to_owned())
        }
        false => Ok(channels),
    }
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

fn ids<'a>(references: impl Iterator<Item = &'a Json>) -> Option<Vec<&'a Json>> {
    Some(references.map(|one| &one["id"]).collect::<Vec<_>>()).filter(|ids| !ids.is_empty())
}

/// As if it were read from a file in which keys without a value are left out.
fn node(json: Json, at: FilePosition) -> Node {
    let kind = match json {
        Json::Null => NodeKind::Null,
        Json::Bool(truth) => NodeKind::Bool(truth),
        Json::Number(number) => number
            .as_i64()
            .map_or_else(|| NodeKind::Number(number.as_f64().unwrap_or(f64::NAN)), NodeKind::Int),
        Json::String(text) => NodeKind::Text(text),
        Json::Array(items) => NodeKind::List(items.into_iter().map(|item| node(item, at)).collect()),
        Json::Object(entries) => {
            let told = entries.into_iter().filter(|(_, value)| !value.is_null());
            NodeKind::Map(told.map(|(key, value)| (key, node(value, at))).collect())
        }
    };
    Node { at, kind }
}
