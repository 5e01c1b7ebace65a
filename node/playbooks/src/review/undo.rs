//! The edits that undo one publication, and keep those that came after it.
//!
//! Each item that it changed is merged in three ways, as for concurrent edits. What it added stays if later changes build on it.

use crate::PlaybookFiles;
use crate::files::edits::{find_item, is_editable, item_changes};
use crate::files::merge::{Versions, is_same_item, merge};
use crate::files::yaml_edit::YamlFile;
use crate::recipes::RECIPES;
use compiler::table::is_table_file;
use node_api::playbook_edit::{EDITS_MAX, ItemEdit};
use playbook::references::References;
use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;

const CHANNELS: &str = "channels";

/// The files of the versions that an undo compares.
pub struct History {
    /// The version that the publication replaced.
    pub before: PlaybookFiles,
    pub published: PlaybookFiles,
    pub active: PlaybookFiles,
}

#[derive(Debug, Default)]
pub struct Reversal {
    /// Edits of the active version; at least one.
    pub edits: Vec<ItemEdit>,
    /// The ids of the items that stay, because later changes use them.
    pub kept: Vec<String>,
    /// The sections that the publication changed and that have no items, such as `family_max`. They stay too.
    pub other_sections: Vec<String>,
}

/// Why a publication can't be undone alone.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UndoError {
    #[error("a later publication has changed {0} too; undo that one first, or edit the item")]
    Conflict(String),
    #[error("it changed more than {EDITS_MAX} items, which is more than a draft holds; roll back instead")]
    TooLarge,
    #[error(
        "a draft can undo nothing of it: its changes are undone already, later ones build on them, or they are only in the files"
    )]
    NothingLeft,
}

/// The change of one item, or of one channel.
struct Change {
    section: String,
    id: String,
    before: Option<Json>,
    after: Option<Json>,
}

/// `references` are those of the active version.
pub fn reverse(history: &History, references: &References) -> Result<Reversal, UndoError> {
    let History { before, published, active } = history;
    let own = changes(before, published);
    if own.iter().filter(|change| change.section != CHANNELS).count() > EDITS_MAX {
        return Err(UndoError::TooLarge);
    }
    let (kept, reverted) = split_off_used(own, &changes(published, active), references);

    let active_channels = channels(find_item(active, CHANNELS, CHANNELS).map(|(_, item)| item));
    let mut new_channels = active_channels.clone();
    let mut edits = Vec::new();
    for Change { section, id, before, after } in reverted {
        let current = if section == CHANNELS {
            active_channels.get(&id).cloned()
        } else {
            find_item(active, &section, &id).map(|(_, item)| item)
        };
        let versions = Versions { base: after.as_ref(), edited: before.as_ref(), current: current.as_ref() };
        let merged = merge(versions, &format!("{section}.{id}"), None).map_err(UndoError::Conflict)?;

        match merged {
            _ if is_same_item(merged.as_ref(), current.as_ref()) => {}
            Some(channel) if section == CHANNELS => drop(new_channels.insert(id, channel)),
            None if section == CHANNELS => drop(new_channels.remove(&id)),
            Some(item) if current.is_none() => edits.push(ItemEdit::create(&section, &id, item)),
            Some(item) => edits.push(ItemEdit::replace(&section, &id, item)),
            None => edits.push(ItemEdit::remove(&section, &id)),
        }
    }
    if new_channels != active_channels {
        edits.push(ItemEdit::replace(CHANNELS, CHANNELS, new_channels.into()));
    }

    if edits.is_empty() {
        return Err(UndoError::NothingLeft);
    }
    let kept = kept.into_iter().map(|change| change.id).collect();
    Ok(Reversal { edits, kept, other_sections: other_sections(before, published) })
}

/// The API treats all channels as one item, but later changes may use only some of them.
fn changes(before: &PlaybookFiles, after: &PlaybookFiles) -> Vec<Change> {
    let mut changes = Vec::new();
    for item in item_changes(before, after) {
        if item.section != CHANNELS {
            changes.push(Change {
                section: item.section,
                id: item.id,
                before: item.before,
                after: item.after,
            });
            continue;
        }

        let [old, new] = [item.before, item.after].map(channels);
        for id in BTreeSet::from_iter(old.keys().chain(new.keys())) {
            let [before, after] = [&old, &new].map(|side| side.get(id).cloned());
            if before != after {
                changes.push(Change { section: CHANNELS.to_owned(), id: id.clone(), before, after });
            }
        }
    }
    changes
}

fn channels(item: Option<Json>) -> Map<String, Json> {
    let Some(Json::Object(mut channels)) = item else { return Map::new() };
    channels.remove("id");
    channels
}

/// Splits a publication's changes into those that later ones use, directly or through each other, and the rest.
fn split_off_used(own: Vec<Change>, later: &[Change], references: &References) -> (Vec<Change>, Vec<Change>) {
    // A recipe also relies on declarations that it does not name, such as the events that update its attributes.
    let later_recipes = RECIPES.iter().filter(|recipe| {
        let (section, id) = recipe.main_item();
        later.iter().any(|change| change.section == section && change.id == id && change.before.is_none())
    });
    let declarations = Vec::from_iter(later_recipes.map(|recipe| recipe.declarations()));

    let (mut kept, mut rest): (Vec<_>, Vec<_>) = own.into_iter().partition(|change| {
        declarations.iter().any(|declared| change.is_declared_in(declared))
            || change.is_used_by(later, references)
    });
    while let Some(index) = rest.iter().position(|change| change.is_used_by(&kept, references)) {
        kept.push(rest.remove(index));
    }
    (kept, rest)
}

impl Change {
    /// Whether this adds a declaration that one of the other changes names or develops.
    fn is_used_by(&self, others: &[Change], references: &References) -> bool {
        let Change { section, id, before, .. } = self;
        if before.is_some() {
            return false;
        }

        let is_changed = |section: &str, id: &str| {
            others.iter().any(|other| other.section == section && other.id == id && other.after.is_some())
        };
        let is_developed = section != "offers" && section != "journeys" && is_changed(section, id);
        is_developed || references.users_of(section, id).iter().any(|user| is_changed(user.section, &user.id))
    }

    /// Whether this adds or extends one of a recipe's shared declarations.
    fn is_declared_in(&self, declarations: &Json) -> bool {
        let is_addition = self.before.is_none();
        match (self.section.as_str(), &declarations[&self.section]) {
            ("events", Json::Array(events)) => events.iter().any(|event| event["type"] == self.id),
            ("replies", declared) => !declared.is_null(),
            (_, Json::Array(items)) => is_addition && items.iter().any(|item| item["id"] == self.id),
            (_, declared) => is_addition && declared.get(&self.id).is_some(),
        }
    }
}

fn other_sections(before: &PlaybookFiles, after: &PlaybookFiles) -> Vec<String> {
    let [old, new] = [(before, after), (after, before)].map(|(files, others)| {
        let mut sections = Map::new();
        for (_, text) in files.iter().filter(|file| !is_table_file(&file.0) && !others.contains(file)) {
            if let Some(Json::Object(document)) = YamlFile::parse(text).map(|file| file.to_json()) {
                sections.extend(document.into_iter().filter(|(section, _)| !is_editable(section)));
            }
        }
        sections
    });

    let sections = BTreeSet::from_iter(old.keys().chain(new.keys()));
    sections.into_iter().filter(|section| old.get(*section) != new.get(*section)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::edits::apply_all;
    use crate::recipes::{Choices, find};
    use compiler::compile::compile;
    use playbook::Dictionary;
    use serde_json::json;

    const STARTER: &str = include_str!("../../../../playbooks/starter/playbook.yaml");

    fn files(text: &str) -> PlaybookFiles {
        vec![("playbook.yaml".to_owned(), text.to_owned())]
    }

    fn with_recipe(files: &PlaybookFiles, name: &str) -> PlaybookFiles {
        let recipe = find(name).unwrap();
        let plan = recipe.plan(recipe.document(), files, &Choices::default()).unwrap();
        apply_all(files.clone(), &plan.edits()).unwrap()
    }

    fn undo(versions: [&PlaybookFiles; 3]) -> Result<(PlaybookFiles, Reversal), UndoError> {
        let [before, published, active] = versions.map(Clone::clone);
        let playbook = compile(&active, &Dictionary::default()).unwrap().playbook;
        let reversal = reverse(&History { before, published, active }, &playbook.references)?;
        let result = apply_all(versions[2].clone(), &reversal.edits).unwrap();
        compile(&result, &Dictionary::default()).map(drop).unwrap();
        Ok((result, reversal))
    }

    #[test]
    fn later_changes_of_other_fields_stay_and_one_of_the_same_field_conflicts() {
        let before = files(STARTER);
        let cheaper = format!("family_max: 2\n{}", STARTER.replace("price: 9.9", "price: 7.9"));
        let published = files(&cheaper);

        let renamed = files(&cheaper.replace("    title: 10 GB extra", "    title: More data"));
        let (result, reversal) = undo([&before, &published, &renamed]).unwrap();
        let (_, offer) = find_item(&result, "offers", "more-data").unwrap();
        assert_eq!(json!([offer["price"], offer["title"]]), json!([9.9, "More data"]));
        assert_eq!(reversal.other_sections, ["family_max"]);

        let repriced = files(&cheaper.replace("price: 7.9", "price: 5"));
        let conflict = UndoError::Conflict("offers.more-data.price".to_owned());
        assert_eq!(undo([&before, &published, &repriced]).unwrap_err(), conflict);
        assert_eq!(undo([&before, &published, &result]).unwrap_err(), UndoError::NothingLeft);
    }

    #[test]
    fn undoing_a_recipe_leaves_nothing_of_it_except_what_a_later_one_needs() {
        let before = files(STARTER);
        let published = with_recipe(&before, "low-balance");
        let (result, _) = undo([&before, &published, &published]).unwrap();
        assert!(item_changes(&before, &result).is_empty(), "{result:?}");

        for later in ["bundle-expiry", "abandoned-cart", "win-back"] {
            let (result, _) = undo([&before, &published, &with_recipe(&published, later)]).unwrap();
            let differences = item_changes(&with_recipe(&before, later), &result);
            assert!(differences.is_empty(), "{later}: {differences:?}");
        }
    }
}
