//! Diffs two playbooks by section and id.
//!
//! Compares the canonical form of the sources, so comments and file order are ignored.

use compiler::source::Source;
use node_api::playbook::PlaybookSummary;
use node_playbooks::files::edits::TRAINED_MODELS;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;

/// Maximum entries listed per section; the rest are only counted.
const LISTED_MAX: usize = 40;

/// The differences between two playbooks.
#[derive(Debug)]
pub struct Changes {
    /// The id of the active playbook, if any.
    from: Option<String>,
    /// The id of the new playbook.
    to: String,
    sections: BTreeMap<String, Section>,
}

#[derive(Debug, Default)]
struct Section {
    added: Vec<String>,
    removed: Vec<String>,
    changed: Vec<String>,
    /// Those of `changed` that differ in more than their title.
    rewritten: Vec<String>,
}

/// The changes from the active playbook (`GET /v1/playbooks/active`) to the local one.
pub fn changes_from_active(
    active: Option<&PlaybookSummary<Box<RawValue>>>,
    to: &str,
    local: &Source,
) -> serde_json::Result<Changes> {
    let Some(active) = active else { return Ok(changes_between(None, &Value::Null, to, &json!(local))) };
    let [old, new] = without_common_offers([active.document.get(), &serde_json::to_string(local)?])?;

    let mut changes = changes_between(Some(&active.id), &old, to, &new);
    changes.omit_kept_trees(&old, &new);
    Ok(changes)
}

/// Parses two sources, except for the offers that have the same text in both. Those are nearly all of a large catalogue.
fn without_common_offers(texts: [&str; 2]) -> serde_json::Result<[Value; 2]> {
    let [old, new] = texts.map(|text| {
        let mut sections: BTreeMap<&str, &RawValue> = serde_json::from_str(text)?;
        let offers: Vec<&RawValue> =
            serde_json::from_str(sections.remove("offers").map_or("[]", RawValue::get))?;
        Ok::<_, serde_json::Error>((
            json!(sections),
            HashSet::<&str>::from_iter(offers.into_iter().map(RawValue::get)),
        ))
    });
    let ((mut old, old_offers), (mut new, new_offers)) = (old?, new?);

    old["offers"] =
        old_offers.difference(&new_offers).map(|text| text.parse::<Value>()).collect::<Result<_, _>>()?;
    new["offers"] =
        new_offers.difference(&old_offers).map(|text| text.parse::<Value>()).collect::<Result<_, _>>()?;
    Ok([old, new])
}

impl Changes {
    /// The node keeps its trees of a model that stays, unless the files have newer ones.
    fn omit_kept_trees(&mut self, active: &Value, local: &Value) {
        let Some(trees) = self.sections.get_mut(TRAINED_MODELS) else { return };
        let field = |document: &Value, section: &str, id: &str, key: &str| {
            let item = document[section].as_array()?.iter().find(|item| item["id"] == id)?;
            item[key].as_str().map(str::to_owned)
        };
        let is_replaced = |id: &String| {
            field(local, "models", id, "predicts").is_none()
                || field(local, TRAINED_MODELS, id, "until") >= field(active, TRAINED_MODELS, id, "until")
        };
        trees.removed.retain(is_replaced);
        trees.changed.retain(is_replaced);
        trees.rewritten.retain(is_replaced);
        self.sections.retain(|_, section| !section.is_empty());
    }
}

/// The changes from `old` to `new`, which are sources as JSON.
fn changes_between(from: Option<&str>, old: &Value, to: &str, new: &Value) -> Changes {
    let old = by_id(old);
    let new = by_id(new);
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let empty = BTreeMap::new();
    let sections = names.into_iter().map(|name| {
        let old = old.get(name).unwrap_or(&empty);
        let new = new.get(name).unwrap_or(&empty);
        let ids = |ids: &BTreeMap<String, &Value>, predicate: &dyn Fn(&String) -> bool| {
            ids.keys().filter(|id| predicate(id)).cloned().collect::<Vec<_>>()
        };
        let section = Section {
            added: ids(new, &|id| !old.contains_key(id)),
            removed: ids(old, &|id| !new.contains_key(id)),
            changed: ids(new, &|id| old.get(id).is_some_and(|previous| *previous != new[id])),
            rewritten: ids(new, &|id| {
                old.get(id).is_some_and(|previous| !differs_in_title_at_most(previous, new[id]))
            }),
        };
        (name.clone(), section)
    });
    let sections = sections.filter(|(_, section)| !section.is_empty()).collect();
    Changes { from: from.map(str::to_owned), to: to.to_owned(), sections }
}

/// Indexes each section's entries by id, key or list position. A scalar section is a single entry.
fn by_id(document: &Value) -> BTreeMap<String, BTreeMap<String, &Value>> {
    let sections = document.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    sections
        .map(|(name, value)| {
            let entries: BTreeMap<String, &Value> = match value {
                Value::Array(list) => {
                    list.iter().enumerate().map(|(ix, entry)| (entry_id(entry, ix), entry)).collect()
                }
                Value::Object(map) => map.iter().map(|(id, entry)| (id.clone(), entry)).collect(),
                other => BTreeMap::from([(name.clone(), other)]),
            };
            (name.clone(), entries)
        })
        .collect()
}

fn differs_in_title_at_most(old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else { return old == new };
    old.keys().chain(new.keys()).all(|key| key == "title" || old.get(key) == new.get(key))
}

fn entry_id(entry: &Value, ix: usize) -> String {
    entry["id"].as_str().map_or_else(|| format!("#{}", ix + 1), str::to_owned)
}

impl Section {
    fn is_empty(&self) -> bool {
        self.added.is_empty() && self.removed.is_empty() && self.changed.is_empty()
    }
}

impl Changes {
    /// Whether there are changes, and none can alter who gets what.
    pub fn are_only_titles(&self) -> bool {
        let has_only_titles = |section: &Section| {
            section.added.is_empty() && section.removed.is_empty() && section.rewritten.is_empty()
        };
        !self.sections.is_empty() && self.sections.values().all(has_only_titles)
    }

    pub fn to_json(&self) -> Value {
        let sections: Map<String, Value> = self
            .sections
            .iter()
            .map(|(name, section)| {
                (
                    name.clone(),
                    json!({"added": section.added, "removed": section.removed, "changed": section.changed}),
                )
            })
            .collect();
        json!({ "from": self.from, "to": self.to, "sections": sections })
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |id: &str| id.chars().take(12).collect::<String>();
        match &self.from {
            Some(from) if *from == self.to => {
                return write!(f, "no change: playbook {} is active", short(from));
            }
            Some(from) => write!(f, "from playbook {} to {}", short(from), short(&self.to))?,
            None => write!(f, "the first playbook: {}", short(&self.to))?,
        }
        for (name, section) in &self.sections {
            let counts =
                [("added", &section.added), ("removed", &section.removed), ("changed", &section.changed)];
            let counts: Vec<String> = counts
                .iter()
                .filter(|(_, ids)| !ids.is_empty())
                .map(|(label, ids)| format!("{} {label}", ids.len()))
                .collect();
            write!(f, "\n{}: {}", name.replace('_', " "), counts.join(", "))?;
            if self.from.is_none() {
                continue;
            }
            let marked = [('+', &section.added), ('-', &section.removed), ('~', &section.changed)];
            let lines: Vec<String> = marked
                .iter()
                .flat_map(|(mark, ids)| ids.iter().map(move |id| format!("{mark} {id}")))
                .collect();
            for line in lines.iter().take(LISTED_MAX) {
                write!(f, "\n  {line}")?;
            }
            if lines.len() > LISTED_MAX {
                write!(f, "\n  ... and {} more", lines.len() - LISTED_MAX)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use compiler::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn entries_are_compared_by_their_ids() {
        let old = json!({
            "kpi": "clv", "tags": [{"id": "age", "kind": "int"}, {"id": "old", "kind": "int"}],
            "channels": {"sms": {"kind": "webhook"}}, "suppress": [{"on": "rejected"}], "explore": null,
        });
        let new = json!({
            "kpi": "cash_flow", "tags": [{"id": "new", "kind": "int"}, {"id": "age", "kind": "number"}],
            "channels": {"sms": {"kind": "webhook"}}, "suppress": [{"on": "ignored"}], "explore": null,
        });
        let changes = changes_between(Some("aaa"), &old, "bbb", &new);
        let expected = "from playbook aaa to bbb\n\
            kpi: 1 changed\n  ~ kpi\n\
            suppress: 1 changed\n  ~ #1\n\
            tags: 1 added, 1 removed, 1 changed\n  + new\n  - old\n  ~ age";
        assert_eq!(changes.to_string(), expected);
        assert_eq!(changes.to_json()["sections"]["tags"]["added"], json!(["new"]));
        assert_eq!(
            changes_between(Some("aaa"), &old, "aaa", &old).to_string(),
            "no change: playbook aaa is active"
        );
    }

    #[test]
    fn compares_the_active_playbook_with_the_local_one() {
        let source = |offers: &str| {
            let text = format!(
                "tags: [{{id: age, type: int}}]\noffers: [{{id: w, value: {{clv: 1}}, content: {{default: {{text: Hi}}}}}}, {offers}]"
            );
            compile(&[("all.yaml".to_owned(), text)], &Dictionary::default()).unwrap().source
        };
        let active = fixture(json!({"id": "aaa", "document": source("{id: x}, {id: y, price: 1}")}));
        let changes = |offers| changes_from_active(Some(&active), "bbb", &source(offers)).unwrap();

        let expected = "from playbook aaa to bbb\noffers: 1 added, 1 removed, 1 changed\n  + z\n  - x\n  ~ y";
        assert_eq!(changes("{id: y, price: 2}, {id: z}").to_string(), expected);
        assert!(
            changes_from_active(None, "bbb", &source("{id: z}"))
                .unwrap()
                .to_string()
                .contains("offers: 2 added")
        );

        assert!(changes("{id: x, title: X}, {id: y, price: 1}").are_only_titles());
        assert!(!changes("{id: x, title: X}, {id: y, price: 2}").are_only_titles());
        assert!(!changes("{id: x, title: X}").are_only_titles());
    }
}
