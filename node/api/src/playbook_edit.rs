//! Changing single items of the active playbook, such as an offer, without sending its files.

use crate::impact::ImpactAnswer;
use crate::limits::{self, FieldError, NAME_BYTES_MAX};
use crate::playbook::PlaybookAnswer;
use crate::{strict, value};
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;

/// Maximum edits per call. Each reads and writes a whole file.
pub const EDITS_MAX: usize = 50;
/// The maximum length of a summary.
pub const SUMMARY_BYTES_MAX: usize = 256;

/// Edits that together make a new version of the active playbook.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaybookEdit {
    /// Applied in this order.
    #[schemars(length(min = 1, max = 50))]
    #[serde(deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
    /// The version in which the author read the items. Later changes of other fields are kept; one of the same field is a conflict.
    #[schemars(length(min = 1, max = 256))]
    pub began_from: Option<String>,
    /// A summary of the change, for the list of versions.
    #[schemars(length(min = 1, max = 256))]
    pub summary: Option<String>,
    /// Activate the new version as well.
    #[serde(default)]
    pub activate: bool,
    /// Proceed even if a protection is lost, which is otherwise refused with `loses_protection`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_breaks: bool,
}

/// Options for checking edits.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckQuery {
    /// Check this draft as it would be with the edits.
    pub draft: Option<String>,
}

/// A change of one item in a section that is a list of items with ids.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ItemEdit {
    /// Such as `offers`.
    #[schemars(length(min = 1, max = 128))]
    pub section: String,
    /// The item's id.
    #[schemars(length(min = 1, max = 128))]
    pub id: String,
    /// The operation to perform.
    pub action: EditAction,
    /// The whole item with the keys of a playbook file; `id` may be omitted. Not for `remove`.
    #[serde(default, deserialize_with = "item")]
    pub item: Option<Json>,
}

/// The operation of an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EditAction {
    /// Add the item; refused if a different one has its id.
    Create,
    /// Replace the item, or add it.
    Replace,
    /// Remove the item, if it exists.
    Remove,
}

/// The version that results from the edits.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EditAnswer {
    /// The version.
    pub playbook: PlaybookAnswer,
    /// The items that differ from the active playbook; empty: the edits change nothing.
    pub items: Vec<ItemChange>,
    /// The diff of the files, for `git apply`.
    pub patch: String,
    /// In a check that changes offers or existing journeys: the impact on customers, if the caller may see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impact: Option<ImpactAnswer>,
}

/// An item before and after a change.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ItemChange {
    /// Such as `offers`.
    pub section: String,
    /// The item's id.
    pub id: String,
    /// The item before the change; null if it is new.
    pub before: Option<Json>,
    /// The item after the change; null if it is removed.
    pub after: Option<Json>,
    /// Whether an offer's price changes by a quarter or more.
    pub is_large_price_change: bool,
    /// The texts and formulas of an offer that still name its old price, by their paths: `content.sms.text`.
    pub old_price_in: Vec<String>,
}

/// An item as written in its file.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ItemAnswer2")]
pub struct ItemAnswer {
    /// The version that was read; for `began_from`.
    pub playbook: String,
    /// The file's name.
    pub file: String,
    /// The item.
    pub item: Json,
}

/// The rejection of a version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Rejection {
    /// The reviewer's name.
    pub who: Name,
    /// The reason, for the author.
    pub reason: Name,
}

impl ItemChange {
    /// Whether an impact estimate counts the customers that it affects.
    pub fn has_impact(&self) -> bool {
        self.section == "offers" || self.section == "journeys" && self.before.is_some()
    }
}

impl ItemEdit {
    /// `SECTION/ID`
    pub fn item_path(&self) -> String {
        format!("{}/{}", self.section, self.id)
    }

    /// Adds an item.
    pub fn create(section: &str, id: &str, item: Json) -> Self {
        ItemEdit { action: EditAction::Create, ..ItemEdit::replace(section, id, item) }
    }

    /// Replaces an item, or adds it.
    pub fn replace(section: &str, id: &str, mut item: Json) -> Self {
        if let Some(fields) = item.as_object_mut() {
            fields.insert("id".to_owned(), id.into());
        }
        ItemEdit { action: EditAction::Replace, item: Some(item), ..ItemEdit::remove(section, id) }
    }

    /// Removes an item.
    pub fn remove(section: &str, id: &str) -> Self {
        ItemEdit { section: section.to_owned(), id: id.to_owned(), action: EditAction::Remove, item: None }
    }
}

/// Checks the structure of edits. The compiler checks their content.
pub fn check_edits(edits: &[ItemEdit]) -> Result<(), FieldError> {
    if !(1..=EDITS_MAX).contains(&edits.len()) {
        return Err(FieldError::new("bad_request", format!("edits must have 1 to {EDITS_MAX} entries")));
    }
    for (ix, edit) in edits.iter().enumerate() {
        limits::check_name(&format!("edits[{ix}].section"), &edit.section, NAME_BYTES_MAX)?;
        limits::check_name(&format!("edits[{ix}].id"), &edit.id, NAME_BYTES_MAX)?;
        let problem = match (&edit.item, edit.action == EditAction::Remove) {
            (Some(_), true) => "must be omitted for the action remove",
            (None, false) => "is missing; send the whole item",
            (Some(item), false) if item.get("id").is_some_and(|id| value::plain_text(id) != edit.id) => {
                "has another id; to rename an item, create one and remove the other"
            }
            _ => continue,
        };
        return Err(FieldError::new("bad_request", format!("edits[{ix}].item {problem}")));
    }
    Ok(())
}

pub(crate) fn item<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Json>, D::Error> {
    Ok(strict::map_or_null(deserializer)?.map(|fields| value::to_json(&playbook::Value::Map(fields))))
}
