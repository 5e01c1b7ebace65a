//! What a user should do before relying on a recipe. Most of it concerns their own policy, channels and orders, which adding leaves as they are.

use super::{elements, existing_entries, existing_item};
use crate::PlaybookFiles;
use crate::edits::items_in_matching_files;
use node_api::value::plain_text;
use serde_json::Value as Json;

/// The family of offers that customers accept repeatedly.
const REPEATABLE_FAMILY: &str = "bundle";
/// The kind of offers that neither a cap nor an earlier rejection should withhold.
const RETENTION: &str = "retention";

/// `declarations` are the shared ones that the recipe uses.
pub(super) fn find(recipe: &Json, declarations: &Json, files: &PlaybookFiles) -> Vec<String> {
    let mut warnings = policy_warnings(recipe, files);

    for order in elements(&recipe["orders"]).chain(elements(&declarations["orders"])) {
        warnings.extend(order_warning(order, files));
    }

    let sms = &existing_item(files, "channels", "channels")["sms"];
    if !declarations["channels"]["sms"].is_null() && !sms.is_null() && sms["footer"].is_null() {
        warnings.push(
            "Your channel `sms` has no `footer`. Add one that tells the recipients of marketing how to opt out."
                .to_owned(),
        );
    }
    if recipe.to_string().contains("example.com") {
        warnings.push("Its texts link to `example.com`. Replace these links with your own.".to_owned());
    }
    warnings
}

fn policy_warnings(recipe: &Json, files: &PlaybookFiles) -> Vec<String> {
    let find_offer = |key: &str, value: &str| {
        elements(&recipe["offers"]).find(|offer| offer[key] == value).map(|offer| plain_text(&offer["id"]))
    };
    let rules = existing_entries(files, "suppress");
    let suppresses_all =
        |response: &str| rules.iter().any(|rule| rule["on"] == response && rule["match"].is_null());
    let mut warnings = Vec::new();

    if let Some(offer) = find_offer("family", REPEATABLE_FAMILY)
        && suppresses_all("accepted")
    {
        warnings.push(format!(
            "Your suppression rules withhold `{offer}` after an acceptance. To sell it repeatedly, give them \
             `match: \"c.family != '{REPEATABLE_FAMILY}'\"`."
        ));
    }

    let Some(offer) = find_offer("kind", RETENTION) else { return warnings };
    if suppresses_all("rejected") {
        warnings.push(format!(
            "Your suppression rules withhold `{offer}` after a rejection. To offer it again later, give them \
             `match: \"c.kind != '{RETENTION}'\"`."
        ));
    }
    for (id, cap) in items_in_matching_files(files, "caps", "marketing") {
        let rule = plain_text(&cap["match"]);
        if rule.contains("marketing") && !rule.contains(RETENTION) {
            warnings.push(format!(
                "Your cap `{id}` can withhold `{offer}`. Unless the law requires that, add `&& c.kind != '{RETENTION}'` to its `match`."
            ));
        }
    }
    warnings
}

/// A confirmation is only true if the order's system reports the result.
fn order_warning(order: &Json, files: &PlaybookFiles) -> Option<String> {
    if order["to"].is_null() || order["done_when"] == "taken" {
        return None;
    }

    let id = plain_text(&order["id"]);
    let existing = existing_item(files, "orders", &id);
    if existing.is_null() {
        let system = plain_text(&order["to"]);
        return Some(format!("The order `{id}` is confirmed only once `{system}` reports its result."));
    }
    (existing["done_when"] == "taken").then(|| {
        format!(
            "Your order `{id}` is confirmed as soon as it is taken, even if it then fails. Remove its `done_when`, and report its result."
        )
    })
}
