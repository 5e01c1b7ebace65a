//! Edits every section of the recipes' playbook in the middle of their scenarios.
//!
//! If customers then get anything else than under a playbook that was always like that, a break has to name the item.

use crate::json;
use compiler::compile::compile;
use compiler::source::{Source, declarations};
use learning::active::{ActivePlaybook, PlaybookState};
use node_playbooks::PlaybookFiles;
use node_playbooks::files::edits::{apply_all, find_item};
use node_playbooks::recipes::{RECIPES, compatible, playbook_files};
use node_playbooks::review::breaks::{ItemChanges, is_covered};
use node_simulator::scenario::{Action, Report, Scenario, read_scenarios};
use node_simulator::timeline::RecordKind;
use playbook::{Dictionary, Playbook, Timestamp};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Appended to an id to rename it. No recipe contains it.
const SUFFIX: &str = "zq9";
/// One item of each section, which the scenarios use.
const SAMPLE: [(&str, &str); 16] = [
    ("audiences", "price-rise"),
    ("call_reasons", "slow-data"),
    ("caps", "coupon-month"),
    ("channels", "crm"),
    ("events", "bill.paid"),
    ("fences", "flagship-store"),
    ("holdouts", "universal"),
    ("journeys", "dunning"),
    ("offers", "emergency-pack"),
    ("orders", "apply-discount"),
    ("partners", "insurer"),
    ("pauses", "overdue-bill"),
    ("price_plans", "made-to-measure"),
    ("tags", "last_topup_at"),
    ("texts", "order-failed"),
    ("vouchers", "shop-coupons"),
];

#[derive(Clone, Copy, Debug)]
enum Edit {
    Remove,
    Rename,
    /// The id gets the definition of the section's next item.
    Reuse,
}

#[test]
fn the_rule_knows_every_section_in_the_table_of_keys() {
    let keys = declarations().into_iter().map(|(key, _)| key);
    let sections = keys.filter(|key| !key.contains(['.', ' ']) && key != "test_release");
    let unknown = Vec::from_iter(sections.filter(|key| !is_covered(key)));
    assert!(unknown.is_empty(), "add {unknown:?} to node/playbooks/src/review/breaks/sections.rs");
}

#[test]
fn renaming_an_item_of_any_section_changes_nothing_or_names_it() {
    let recipes = Recipes::new();
    assert!(recipes.ids.keys().eq(SAMPLE.map(|(section, _)| section)), "{:?}", recipes.ids.keys());

    let mut results = BTreeMap::new();
    for (section, id) in SAMPLE {
        let is_harmful = recipes.check(section, id, Edit::Rename);
        results.insert(section, is_harmful);
    }
    assert_eq!(recipes.failure_count.get(), 0);
    assert!(results.values().all(Option::is_some), "an item can't be renamed: {results:?}");
    assert_eq!(results["events"], Some(true), "{results:?}");
}

#[test]
fn removing_or_reusing_an_item_of_any_section_is_invalid_changes_nothing_or_names_it() {
    let recipes = Recipes::new();
    let mut valid_count = 0;
    for (section, id) in SAMPLE {
        for edit in [Edit::Remove, Edit::Reuse] {
            valid_count += usize::from(recipes.check(section, id, edit).is_some());
        }
    }
    assert_eq!(recipes.failure_count.get(), 0);
    assert!(valid_count >= 4, "{valid_count}");
}

#[test]
#[ignore = "long"]
fn removing_or_renaming_any_item_is_invalid_changes_nothing_or_names_it() {
    let recipes = Recipes::new();
    for (section, ids) in &recipes.ids {
        for id in ids {
            for edit in [Edit::Remove, Edit::Rename] {
                recipes.check(section, id, edit);
            }
        }
    }
    assert_eq!(recipes.failure_count.get(), 0);
}

struct Recipes {
    files: PlaybookFiles,
    playbook: Arc<Playbook>,
    /// By section.
    ids: BTreeMap<String, Vec<String>>,
    /// The changes that no break names. Each is printed.
    failure_count: Cell<usize>,
}

impl Recipes {
    fn new() -> Recipes {
        let files = playbook_files();
        let compiled = compile(&files, &Dictionary::default()).unwrap();
        let source = serde_json::to_value(Source::from_canonical(&compiled.canonical).unwrap()).unwrap();
        let mut ids = BTreeMap::<String, Vec<String>>::new();
        for (section, items) in source.as_object().unwrap() {
            for id in items.as_array().into_iter().flatten().filter_map(|item| item["id"].as_str()) {
                ids.entry(section.clone()).or_default().push(id.to_owned());
            }
        }
        ids.insert("channels".to_owned(), source["channels"].as_object().unwrap().keys().cloned().collect());
        Recipes { files, playbook: Arc::new(compiled.playbook), ids, failure_count: Cell::new(0) }
    }

    /// Plays the scenarios of a recipe that uses the item. Returns whether the edit changed a result, or `None` if it is invalid.
    fn check(&self, section: &str, id: &str, edit: Edit) -> Option<bool> {
        let next = Arc::new(
            compile(&self.edited_files(section, id, edit)?, &self.playbook.dictionary).ok()?.playbook,
        );
        let uses_item = |text: &str| rename(text, id) != text;
        let recipe = compatible().find(|recipe| uses_item(recipe.text)).unwrap_or(&RECIPES[0]);
        let (name, text) = recipe.scenario_file();
        let next_text = if matches!(edit, Edit::Rename) { rename(&text, id) } else { text.clone() };
        let scenarios = read_scenarios(&[(name.clone(), text)], &self.playbook).unwrap();
        // A scenario can't name what is removed.
        let next_scenarios = read_scenarios(&[(name, next_text)], &next).ok()?;

        let mut is_harmful = false;
        for (scenario, next_scenario) in scenarios.into_iter().zip(next_scenarios) {
            let name = scenario.name.clone();
            let Some(named) = self.publish_midway(scenario, next_scenario, &next) else { continue };
            if !named.iter().any(|other| other == id) {
                println!("{edit:?} {section} {id} changes {name:?}, and breaks only {named:?}");
                self.failure_count.set(self.failure_count.get() + 1);
            }
            is_harmful = true;
        }
        Some(is_harmful)
    }

    fn edited_files(&self, section: &str, id: &str, edit: Edit) -> Option<PlaybookFiles> {
        let ids = &self.ids[section];
        let other = &ids[(ids.iter().position(|other| other == id).unwrap() + 1) % ids.len()];
        let replacement = match edit {
            Edit::Rename => {
                return Some(
                    self.files.iter().map(|(name, text)| (name.clone(), rename(text, id))).collect(),
                );
            }
            Edit::Remove => None,
            Edit::Reuse if other == id => return None,
            Edit::Reuse => Some(other),
        };

        let item_edit = if section == "channels" {
            let mut item = find_item(&self.files, section, section).unwrap().1;
            let entries = item.as_object_mut().unwrap();
            entries.remove(id);
            if let Some(other) = replacement {
                entries.insert(id.to_owned(), entries[other].clone());
            }
            json!({"section": section, "id": section, "action": "replace", "item": item})
        } else if let Some(other) = replacement {
            let mut item = find_item(&self.files, section, other).unwrap().1;
            item.as_object_mut()
                .unwrap()
                .retain(|key, _| key != "id" && (section != "events" || key != "type"));
            json!({"section": section, "id": id, "action": "replace", "item": item})
        } else {
            json!({"section": section, "id": id, "action": "remove"})
        };
        Some(apply_all(self.files.clone(), &[serde_json::from_value(item_edit).unwrap()]).unwrap())
    }

    /// Activates `next` before a scenario's last inputs. If that changes what follows, returns the ids of the broken items.
    fn publish_midway(
        &self,
        before: Scenario,
        mut after: Scenario,
        next: &Arc<Playbook>,
    ) -> Option<Vec<String>> {
        let at = before.inputs.last()?.at;
        if at == before.start || !before.customers.values().eq(after.customers.values()) {
            return None;
        }
        let expected = after.run(next);

        // Gateways behave alike under both names of their channel.
        after.inputs.retain(|input| input.at >= at || matches!(input.action, Action::Gateways(_)));
        after.inputs.splice(..0, before.inputs.into_iter().filter(|input| input.at < at));
        after.inputs.sort_by_key(|input| input.at);
        let mut changes = ItemChanges::new(Arc::clone(&self.playbook), Arc::clone(next));
        let mut is_published = false;
        let actual = after.run_with(&self.playbook, &mut |simulator| {
            if simulator.now < at || is_published {
                return;
            }
            is_published = true;
            for id in after.customers.values() {
                let mut customer = simulator.customer(id);
                customer.refresh(&self.playbook, at);
                changes.add_customer(&customer, at);
            }
            let active = ActivePlaybook::new(simulator.active.clone());
            active.switch(PlaybookState::new(Arc::clone(next), after.start));
            simulator.active = active.current();
        });

        // What the edit would have changed earlier is its purpose, and no loss.
        let [expected, actual] = [expected, actual].map(|report| sent(&report));
        let is_earlier = |(sent_at, _): &&(Timestamp, String)| *sent_at < at;
        let has_same_past = expected.iter().filter(is_earlier).eq(actual.iter().filter(is_earlier));
        (has_same_past && expected != actual)
            .then(|| changes.breakages(&[]).iter().map(|breakage| breakage.id.to_string()).collect())
    }
}

/// The messages, orders and decisions, under the original ids.
fn sent(report: &Report) -> Vec<(Timestamp, String)> {
    let records = report.timeline.iter().filter(|record| {
        matches!(record.kind, RecordKind::Message(_) | RecordKind::Order(_) | RecordKind::Decision(_))
    });
    records
        .map(|record| (record.at, format!("{:?} {}", record.customer, record.kind).replace(SUFFIX, "")))
        .collect()
}

/// Appends the suffix wherever the id is a whole word.
fn rename(text: &str, id: &str) -> String {
    let is_word = |ch: char| ch.is_alphanumeric() || "_-".contains(ch);
    let mut renamed = text.to_owned();
    for (start, _) in text.rmatch_indices(id) {
        let end = start + id.len();
        let continues = text[end..].strip_prefix('.').unwrap_or(&text[end..]).starts_with(is_word);
        if !continues && !text[..start].ends_with(is_word) {
            renamed.insert_str(end, SUFFIX);
        }
    }
    renamed
}
