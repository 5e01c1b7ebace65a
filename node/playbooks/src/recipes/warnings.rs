//! What a user should do before relying on a recipe. Most of it concerns their own policy, channels and orders, which adding leaves as they
//! are unless they choose a [`Fix`].

use super::dependencies::{CHANNELS, Choices};
use super::{elements, existing_entries, existing_item};
use crate::PlaybookFiles;
use crate::files::edits::items_in_matching_files;
use node_api::playbook_edit::ItemEdit;
use node_api::value::plain_text;
use serde_json::{Value as Json, json};

/// The family of offers that customers accept repeatedly.
const REPEATABLE_FAMILY: &str = "bundle";
/// The kind of offers that neither a cap nor an earlier rejection should withhold.
const RETENTION: &str = "retention";

#[derive(Debug)]
pub struct Warning {
    /// The problem, and how to fix it in the playbook's files.
    pub text: String,
    pub fix: Option<Fix>,
}

/// The edit that a warning advises.
#[derive(Debug)]
pub struct Fix {
    /// Unique among a recipe's fixes.
    pub id: String,
    /// What it does, as an instruction.
    pub label: String,
    /// What happens without it.
    pub reason: String,
    /// Whether the recipe does not work as described without it. The others may be ruled out by the law or by other systems.
    pub is_recommended: bool,
    pub(super) edit: ItemEdit,
}

/// `declarations` are the shared ones that the recipe uses.
pub(super) fn find(
    recipe: &Json,
    declarations: &Json,
    files: &PlaybookFiles,
    choices: &Choices,
) -> Vec<Warning> {
    let mut warnings = policy_warnings(recipe, files);

    for order in elements(&recipe["orders"]).chain(elements(&declarations["orders"])) {
        warnings.extend(order_warning(order, files));
    }
    warnings.extend(footer_warning(&choices.substitute(CHANNELS, "sms"), declarations, files));

    if recipe.to_string().contains("example.com") {
        let text = "Its texts link to `example.com`. Replace these links with your own.".to_owned();
        warnings.push(Warning { text, fix: None });
    }
    warnings
}

fn policy_warnings(recipe: &Json, files: &PlaybookFiles) -> Vec<Warning> {
    let find_offer = |key: &str, value: &str| elements(&recipe["offers"]).find(|offer| offer[key] == value);
    let mut warnings = Vec::new();

    let condition = format!("c.family != '{REPEATABLE_FAMILY}'");
    if let Some(offer) = find_offer("family", REPEATABLE_FAMILY)
        && let Some(edit) = narrow_suppression("accepted", &condition, files)
    {
        let text = format!(
            "Your suppression rules withhold `{}` after an acceptance. To sell it repeatedly, give them `match: \"{condition}\"`.",
            plain_text(&offer["id"])
        );
        let fix = Fix {
            id: "repeat-bundles".to_owned(),
            label: "Let customers buy bundles repeatedly".to_owned(),
            reason: format!("Your contact policy withholds “{}” after a purchase.", title(offer)),
            is_recommended: true,
            edit,
        };
        warnings.push(Warning { text, fix: Some(fix) });
    }

    let Some(offer) = find_offer("kind", RETENTION) else { return warnings };
    let offer_id = plain_text(&offer["id"]);
    let condition = format!("c.kind != '{RETENTION}'");
    if let Some(edit) = narrow_suppression("rejected", &condition, files) {
        let text = format!(
            "Your suppression rules withhold `{offer_id}` after a rejection. To offer it again later, give them `match: \"{condition}\"`."
        );
        let fix = Fix {
            id: "repeat-retention".to_owned(),
            label: "Make retention offers again after a rejection".to_owned(),
            reason: format!("Your contact policy withholds “{}” after a rejection.", title(offer)),
            is_recommended: true,
            edit,
        };
        warnings.push(Warning { text, fix: Some(fix) });
    }

    for (id, mut cap) in items_in_matching_files(files, "caps", "marketing") {
        let rule = plain_text(&cap["match"]);
        if !rule.contains("marketing") || rule.contains(RETENTION) {
            continue;
        }

        let rule = if rule.contains("||") || rule.contains('?') { format!("({rule})") } else { rule };
        cap["match"] = format!("{rule} && {condition}").into();
        let text = format!(
            "Your cap `{id}` can withhold `{offer_id}`. Unless the law requires that, add `&& {condition}` to its `match`."
        );
        let fix = Fix {
            id: format!("cap-{id}"),
            label: format!("Exempt retention offers from the cap “{id}”"),
            reason: format!("It can withhold “{}”. Leave it so if the law requires that.", title(offer)),
            is_recommended: false,
            edit: ItemEdit::replace("caps", &id, cap),
        };
        warnings.push(Warning { text, fix: Some(fix) });
    }
    warnings
}

fn title(offer: &Json) -> String {
    plain_text(offer.get("title").unwrap_or(&offer["id"]))
}

/// Gives a condition to the suppression rules that follow this response for all offers. `None` if there are none.
fn narrow_suppression(response: &str, condition: &str, files: &PlaybookFiles) -> Option<ItemEdit> {
    let existing = existing_entries(files, "suppress");
    let mut rules = existing.clone();
    for rule in rules.iter_mut().filter(|rule| rule["on"] == response && rule["match"].is_null()) {
        rule["match"] = condition.into();
    }

    (rules != existing).then(|| ItemEdit::replace("suppress", "suppress", json!({"entries": rules})))
}

/// A confirmation is only true if the order's system reports the result.
fn order_warning(order: &Json, files: &PlaybookFiles) -> Option<Warning> {
    if order["to"].is_null() || order["done_when"] == "taken" {
        return None;
    }

    let id = plain_text(&order["id"]);
    let mut existing = existing_item(files, "orders", &id);
    if existing.is_null() {
        let system = plain_text(&order["to"]);
        let text = format!("The order `{id}` is confirmed only once `{system}` reports its result.");
        return Some(Warning { text, fix: None });
    }
    if existing.as_object_mut()?.remove("done_when")? != "taken" {
        return None;
    }

    let text = format!(
        "Your order `{id}` is confirmed as soon as it is taken, even if it then fails. Remove its `done_when`, and report its result."
    );
    let fix = Fix {
        id: format!("order-{id}"),
        label: format!("Confirm the order “{id}” only once its system reports success"),
        reason: "It is now confirmed as soon as it is taken, even if it then fails.".to_owned(),
        is_recommended: false,
        edit: ItemEdit::replace("orders", &id, existing),
    };
    Some(Warning { text, fix: Some(fix) })
}

fn footer_warning(id: &str, declarations: &Json, files: &PlaybookFiles) -> Option<Warning> {
    let footer = declarations[CHANNELS][id]["footer"].as_str()?;
    let mut channels = existing_item(files, CHANNELS, CHANNELS);
    let channel = channels.get_mut(id)?.as_object_mut()?;
    if channel.insert("footer".to_owned(), footer.into()).is_some() {
        return None;
    }

    let text = format!(
        "Your channel `{id}` has no `footer`. Add one that tells the recipients of marketing how to opt out."
    );
    let fix = Fix {
        id: "footer".to_owned(),
        label: format!("Add “{footer}” to every marketing SMS"),
        reason: "Your SMS channel has no opt-out notice.".to_owned(),
        is_recommended: false,
        edit: ItemEdit::replace(CHANNELS, CHANNELS, channels),
    };
    Some(Warning { text, fix: Some(fix) })
}
