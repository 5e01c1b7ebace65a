//! The ready-made programmes of `playbooks/recipes`, and how one is merged into a playbook.
//!
//! A recipe's file has its own items. The attributes, events, channels and orders that it uses come from `shared.yaml` (`shared`).
//! [`Recipe::plan`] compares both with a playbook. The console submits that plan as edits, and [`Recipe::add_to`] writes it to files.
//! In the console, the playbook's own attributes and channels can stand in for the shared ones (`dependencies`).

mod dependencies;
pub mod traffic;
pub mod setup;
mod references;
mod shared;
mod warnings;

pub use dependencies::{CHANNELS, Choices, Dependency, TAGS};
pub use warnings::{Fix, Warning};

use crate::files::edits::{apply_all, find_item};
use crate::files::yaml_edit::{YamlFile, json_equals};
use crate::{PlaybookFiles, list_diagnostics};
use compiler::compile::compile;
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_api::value::plain_text;
use playbook::base::nearest::suggest;
use playbook::{Diagnostic, Dictionary, Severity};
use serde_json::{Value as Json, json};
use std::path::Path;

/// The declarations that recipes share.
pub const SHARED: &str = include_str!("../../../playbooks/recipes/shared.yaml");
/// The tenant and contact policy that the scenarios assume.
const TENANT: &str = include_str!("../../../playbooks/recipes/tenant.yaml");
/// The sub-directory of a playbook that holds its recipes.
const DIRECTORY: &str = "recipes";
/// The KPI in which recipes state their offers' values.
const KPI: &str = "clv";
/// The sections of a recipe whose entries have no ids.
const UNNAMED_SECTIONS: [&str; 3] = ["quiet_hours", "suppress", "context_weights"];
/// The keys by which such an entry is recognised, even if its hours, period or weight have been changed.
const ENTRY_KEYS: [&str; 6] = ["on", "match", "when", "group", "family", "offer"];

/// Each name may be followed by the recipes that it replaces. Such a recipe has its own folder, so that `playbooks/recipes` is one playbook.
macro_rules! recipes {
    ($($name:literal $(in $folder:literal replaces $replaced:expr)?,)*) => {
        &[$(recipes!(@one $name $(, $folder, $replaced)?)),*]
    };
    (@one $name:literal) => { recipes!(@one $name, "recipes", []) };
    (@one $name:literal, $folder:literal, $replaced:expr) => {
        Recipe {
            name: $name,
            text: include_str!(concat!("../../../playbooks/", $folder, "/", $name, ".yaml")),
            scenarios: include_str!(concat!("../../../playbooks/", $folder, "/", $name, ".test.yaml")),
            replaces: &$replaced,
        }
    };
}

/// All recipes, in the order in which they are listed.
pub const RECIPES: &[Recipe] = recipes![
    "welcome",
    "low-balance",
    "prepaid-life-cycle" in "prepaid" replaces ["recharge-and-get", "win-back"],
    "recharge-and-get",
    "top-up-streak",
    "bundle-expiry",
    "data-warning",
    "personal-plan",
    "roaming-welcome",
    "prepaid-to-postpaid",
    "contract-renewal",
    "price-rise-notice",
    "dunning",
    "win-back",
    "save-desk",
    "port-out",
    "dropped-calls",
    "abandoned-cart",
    "device-insurance",
    "nearby-coupon",
    "birthday",
    "app-banner",
    "care-call",
    "weekly-best-offer",
];

/// A programme with its scenarios.
#[derive(Debug)]
pub struct Recipe {
    /// Also the id of its first journey, if it has one.
    pub name: &'static str,
    /// Its playbook file, which begins with three comment lines: the title, the summary and the data that it needs.
    pub text: &'static str,
    /// Its file for `playbook test`.
    pub scenarios: &'static str,
    /// The recipes whose programmes it has in another form. With both, a customer would get two offers for one top-up.
    pub replaces: &'static [&'static str],
}

/// What adding a recipe changes in one playbook.
#[derive(Debug, Default)]
pub struct Plan {
    /// The chosen fixes of the playbook's own items.
    fixes: Vec<ItemEdit>,
    /// The recipe's own items that the playbook lacks.
    pub items: Vec<ItemEdit>,
    /// The shared declarations that the playbook lacks.
    pub declarations: Vec<ItemEdit>,
    /// The event types that other systems must send.
    pub events: Vec<String>,
    /// The new channels that write to a file, each with its path.
    pub file_channels: Vec<(String, String)>,
    /// What the user should do before relying on it.
    pub warnings: Vec<Warning>,
    /// The recipe's file, without the items that the playbook has.
    document: Json,
}

impl Plan {
    /// One edit for each item. A later one includes what an earlier one of that item has changed.
    pub fn edits(&self) -> Vec<ItemEdit> {
        let mut edits: Vec<ItemEdit> = Vec::new();
        for edit in self.fixes.iter().chain(&self.items).chain(&self.declarations) {
            edits.retain(|earlier| earlier.section != edit.section || earlier.id != edit.id);
            edits.push(edit.clone());
        }
        edits
    }
}

/// Why a recipe was not added. Nothing has changed.
#[derive(Debug, thiserror::Error)]
pub enum RecipeError {
    /// No recipe has this name.
    #[error("there is no recipe {name}; {fix}")]
    Unknown { name: String, fix: String },
    /// The playbook uses one of the recipe's names for something else.
    #[error("{0}")]
    Conflict(String),
    /// The playbook does not compile with the recipe.
    #[error("the playbook would be invalid with this recipe:\n{}", list_diagnostics(.0))]
    Invalid(Vec<Diagnostic>),
}

/// The recipes that replace no other, and so fit into one playbook.
pub fn compatible() -> impl Iterator<Item = &'static Recipe> {
    RECIPES.iter().filter(|recipe| recipe.replaces.is_empty())
}

/// The playbook of those recipes and all shared declarations.
pub fn playbook_files() -> PlaybookFiles {
    let recipes = compatible().map(|recipe| (recipe.name, recipe.text));
    let files = [("tenant", TENANT), ("shared", SHARED)].into_iter().chain(recipes);
    files.map(|(name, text)| (format!("{name}.yaml"), text.to_owned())).collect()
}

/// Finds a recipe by name.
pub fn find(name: &str) -> Result<&'static Recipe, RecipeError> {
    RECIPES.iter().find(|recipe| recipe.name == name).ok_or_else(|| {
        let names = RECIPES.iter().map(|recipe| recipe.name);
        RecipeError::Unknown { name: name.to_owned(), fix: suggest(name, names, "see `rapport recipe list`") }
    })
}

impl Recipe {
    pub fn title(&self) -> &'static str {
        self.header_line(0)
    }

    pub fn summary(&self) -> &'static str {
        self.header_line(1)
    }

    /// The data that it needs, as the rest of a sentence that begins with "Needs".
    pub fn needs(&self) -> &'static str {
        self.header_line(2).trim_start_matches("Needs: ")
    }

    /// The section and id of the item by which it is recognised in a playbook: its first journey, or else its first offer.
    pub fn main_item(&self) -> (&'static str, String) {
        let document = parse(self.text);
        let section = if document["journeys"].is_null() { "offers" } else { "journeys" };
        (section, plain_text(&document[section][0]["id"]))
    }

    /// Its playbook file, parsed.
    pub fn document(&self) -> Json {
        parse(self.text)
    }

    /// The part of `shared.yaml` that it uses.
    pub(crate) fn declarations(&self) -> Json {
        shared::used_by(&self.document())
    }

    /// Its attributes and sending channels, with those of a playbook that can stand in for them.
    pub fn dependencies(&self, files: &PlaybookFiles) -> Vec<Dependency> {
        dependencies::find(&self.document(), files)
    }

    /// The name and text of its scenario file in a playbook's directory.
    pub fn scenario_file(&self) -> (String, String) {
        (format!("{DIRECTORY}/{}.test.yaml", self.name), self.scenarios.to_owned())
    }

    /// Merges the recipe into a playbook's files, and returns what it has changed. Adding it again changes nothing.
    ///
    /// # Errors
    /// A conflict, or an invalid result. `files` is then unchanged.
    pub fn add_to(&self, files: &mut PlaybookFiles) -> Result<Plan, RecipeError> {
        let plan = self.plan(self.document(), files, &Choices::default())?;
        let mut merged = apply_declarations(files.clone(), &plan.declarations)?;
        if !plan.items.is_empty() {
            let name = format!("{DIRECTORY}/{}.yaml", self.name);
            if files.iter().any(|(existing, _)| *existing == name) {
                return Err(RecipeError::Conflict(format!(
                    "{name} exists and differs from the recipe; remove it to start again"
                )));
            }
            let text = YamlFile::parse(self.text).and_then(|file| file.rewrite(&plan.document));
            merged.push((name, text.unwrap_or_else(|| format!("{:#}\n", plan.document))));
        }
        merged.sort();
        compile(&merged, &Dictionary::default()).map_err(|mut diagnostics| {
            diagnostics.retain(|diagnostic| diagnostic.severity == Severity::Error);
            RecipeError::Invalid(diagnostics)
        })?;
        *files = merged;
        Ok(plan)
    }

    /// Compares the recipe's [document](Self::document), which a user may have adjusted, with a playbook's files. It does not compile the
    /// result.
    ///
    /// # Errors
    /// The first conflict with an item of the playbook.
    pub fn plan(
        &self,
        mut document: Json,
        files: &PlaybookFiles,
        choices: &Choices,
    ) -> Result<Plan, RecipeError> {
        let is_rival =
            |other: &&Recipe| self.replaces.contains(&other.name) || other.replaces.contains(&self.name);
        if let Some(rival) =
            RECIPES.iter().filter(is_rival).find(|rival| find_item(files, "journeys", rival.name).is_some())
        {
            return Err(RecipeError::Conflict(format!(
                "the journey {} rewards the same top-ups, so customers would get two offers; remove it to add this recipe",
                rival.name
            )));
        }

        let mut declarations = shared::used_by(&document);
        choices.rename(&mut document);
        choices.rename(&mut declarations);
        use_active_kpi(&mut document, files);

        let find_warnings = |files: &PlaybookFiles| warnings::find(&document, &declarations, files, choices);
        let mut plan = Plan { warnings: find_warnings(files), ..Plan::default() };

        // Two fixes may change one item, so each starts from the result of the last.
        let mut fixed = files.clone();
        for id in &choices.fixes {
            let mut fixes = find_warnings(&fixed).into_iter().filter_map(|warning| warning.fix);
            if let Some(Fix { edit, .. }) = fixes.find(|fix| fix.id == *id) {
                fixed = apply_edits(fixed, std::slice::from_ref(&edit))?;
                plan.fixes.push(edit);
            }
        }
        let files = &fixed;

        shared::merge(&declarations, self.text, files, &mut plan)?;

        for (section, items) in document.as_object().into_iter().flatten() {
            // The playbook's own setting stays. Under another life cycle, the recipe's stages would never be set.
            if items.is_object() {
                let existing = existing_item(files, section, section);
                if existing.is_null() {
                    plan.items.push(ItemEdit::replace(section, section, items.clone()));
                    plan.document[section] = items.clone();
                } else if section == "lifecycle" && existing["tag"] != items["tag"] {
                    let conflict = "the playbook has a life cycle already, and can have only one; remove it to add this recipe";
                    return Err(RecipeError::Conflict(conflict.to_owned()));
                }
                continue;
            }

            let missing = missing_items(section, items, files)?;
            if missing.is_empty() {
                continue;
            }
            if UNNAMED_SECTIONS.contains(&section.as_str()) {
                let mut entries = existing_entries(files, section);
                entries.extend(missing.iter().cloned());
                plan.items.push(ItemEdit::replace(section, section, json!({"entries": entries})));
            } else {
                let create = |item: &Json| ItemEdit::create(section, &plain_text(&item["id"]), item.clone());
                plan.items.extend(missing.iter().map(create));
            }
            plan.document[section] = missing.into();
        }
        Ok(plan)
    }

    fn header_line(&self, index: usize) -> &'static str {
        self.text.lines().nth(index).unwrap_or_default().trim_start_matches("# ")
    }
}

fn parse(text: &str) -> Json {
    YamlFile::parse(text).map(|file| file.to_json()).unwrap_or_default()
}

fn elements(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

fn pairs(map: &Json) -> impl Iterator<Item = (&String, &Json)> {
    map.as_object().into_iter().flatten()
}

fn elements_mut<'a>(parent: &'a mut Json, key: &str) -> impl Iterator<Item = &'a mut Json> + use<'a> {
    parent.get_mut(key).and_then(Json::as_array_mut).into_iter().flatten()
}

/// The playbook's item; null if it has none.
fn existing_item(files: &PlaybookFiles, section: &str, id: &str) -> Json {
    find_item(files, section, id).map(|(_, item)| item).unwrap_or_default()
}

/// The playbook's entries in a section without ids.
fn existing_entries(files: &PlaybookFiles, section: &str) -> Vec<Json> {
    elements(&existing_item(files, section, section)["entries"]).cloned().collect()
}

/// The items that the playbook lacks. A different item with the same id is a conflict.
fn missing_items(section: &str, items: &Json, files: &PlaybookFiles) -> Result<Vec<Json>, RecipeError> {
    if UNNAMED_SECTIONS.contains(&section) {
        let existing = existing_entries(files, section);
        let is_same = |entry: &Json, other: &Json| ENTRY_KEYS.iter().all(|key| entry[key] == other[key]);
        let is_missing = |entry: &&Json| !existing.iter().any(|other| is_same(entry, other));
        return Ok(elements(items).filter(is_missing).cloned().collect());
    }
    let mut missing = Vec::new();
    for item in elements(items) {
        let id = plain_text(&item["id"]);
        match find_item(files, section, &id) {
            None => missing.push(item.clone()),
            Some((_, existing)) if json_equals(&existing, item) => {}
            Some((index, _)) => {
                return Err(RecipeError::Conflict(format!(
                    "{section} in {} already has a different {id}; rename or remove it to add this recipe",
                    files[index].0
                )));
            }
        }
    }
    Ok(missing)
}

/// New declarations go outside the recipes' files, so that removing one recipe breaks no other.
fn apply_declarations(files: PlaybookFiles, edits: &[ItemEdit]) -> Result<PlaybookFiles, RecipeError> {
    let apply = |files, action| {
        let edits = Vec::from_iter(edits.iter().filter(|edit| edit.action == action).cloned());
        apply_edits(files, &edits)
    };
    let (recipes, others): (PlaybookFiles, PlaybookFiles) = apply(files, EditAction::Replace)?
        .into_iter()
        .partition(|(name, _)| Path::new(name).starts_with(DIRECTORY));
    Ok([apply(others, EditAction::Create)?, recipes].concat())
}

fn apply_edits(files: PlaybookFiles, edits: &[ItemEdit]) -> Result<PlaybookFiles, RecipeError> {
    apply_all(files, edits).map_err(|problem| RecipeError::Conflict(problem.to_document().detail))
}

/// An offer without a value in the active KPI would never be made.
fn use_active_kpi(document: &mut Json, files: &PlaybookFiles) {
    let kpi = existing_item(files, "kpi", "kpi");
    let active = kpi["active"].as_str().unwrap_or(KPI);
    for offer in elements_mut(document, "offers") {
        let value = offer["value"][KPI].take();
        offer["value"] = json!({active: value});
    }
}
