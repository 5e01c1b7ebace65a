//! The section `audiences`. It is compiled before all other rules, and each audience after those that it names.

use super::context::CompileContext;
use crate::source::{Audience as Raw, Source};
use playbook::audiences::{Audience, AudienceLabel, Audiences, TAG_PREFIX, referenced_audiences};
use playbook::base::value::Name;
use playbook::rules::expr::{Expr, Literal};
use playbook::{Rule, TagKind};
use std::collections::{BTreeMap, BTreeSet};

/// Limited because sorting audiences by dependency takes quadratic time at worst.
const AUDIENCES_MAX: usize = 2_000;
/// The maximum length of an id, which becomes part of URLs and job ids.
const ID_BYTES_MAX: usize = 64;

/// Compiles all audiences, and adds them to the scope of later rules.
pub fn audiences(source: &Source, cx: &mut CompileContext<'_>) -> Audiences {
    cx.check_unique(source.audiences.iter().map(|raw| &raw.id), "audience");
    if let Some(raw) = source.audiences.get(AUDIENCES_MAX) {
        let message = format!("the playbook has {} audiences", source.audiences.len());
        cx.error(raw.id.at, message, format!("use at most {AUDIENCES_MAX}"));
    }
    let declared = source.audiences.iter().take(AUDIENCES_MAX);
    let mut pending: BTreeMap<&str, (&Raw, BTreeSet<Name>)> =
        declared.map(|raw| (raw.id.value.as_str(), (raw, dependencies(raw)))).collect();
    let mut audiences = Audiences::new();
    while let Some(mut id) = pending.keys().next().copied() {
        // Follows references until an audience has no pending dependency, or a cycle is found.
        let mut path = Vec::new();
        let is_cycle = loop {
            path.push(id);
            let Some((next, _)) =
                pending[id].1.iter().find_map(|referenced| pending.get_key_value(&**referenced))
            else {
                break false;
            };
            id = next;
            if path.contains(&id) {
                break true;
            }
        };
        let Some((raw, _)) = pending.remove(id) else { break };
        let compiled = if is_cycle {
            let cycle: Vec<&str> = path.into_iter().skip_while(|other| *other != id).chain([id]).collect();
            let message = format!("audiences refer to each other in a cycle: {}", cycle.join(" -> "));
            cx.fail(raw.id.at, message, "write one of their rules without in_audience()")
        } else {
            audience(raw, cx)
        };
        // Register a stub for an invalid audience, so that rules that reference it report no further errors.
        let stub = || Audience::Rule {
            expr: Expr::Literal(Literal::Bool(false)),
            text: "".into(),
            public_text: "".into(),
        };
        let compiled = compiled.unwrap_or_else(stub);
        cx.add_audience(id, &compiled);
        audiences.insert(id.into(), compiled);
    }
    audiences
}

/// The console label of each audience.
pub fn labels(source: &Source) -> BTreeMap<Name, AudienceLabel> {
    let label = |raw: &Raw| AudienceLabel {
        title: raw.title.as_ref().map(|title| title.value.as_str().into()),
        archived: raw.archived.as_ref().is_some_and(|archived| archived.value),
    };
    source.audiences.iter().map(|raw| (raw.id.value.as_str().into(), label(raw))).collect()
}

fn audience(raw: &Raw, cx: &mut CompileContext<'_>) -> Option<Audience> {
    let id = &raw.id;
    let label = cx.enter("audiences", &raw.id.value);
    let is_allowed = |ch: char| ch.is_ascii_alphanumeric() || "_-.".contains(ch);
    if id.value.len() > ID_BYTES_MAX || id.value.starts_with('.') || !id.value.chars().all(is_allowed) {
        let fix = format!("use at most {ID_BYTES_MAX} letters, digits, _, - and ., and no . first");
        cx.error(id.at, format!("{label} has an unusable id"), fix);
    }
    match (&raw.matches, raw.list) {
        (Some(text), false) => {
            let compiled = Audience::compile(&text.value, cx.scope());
            let rule = compiled.clone().and_then(|_| Rule::compile(&text.value, cx.scope()));
            cx.ok_or_report(rule, text, label).and(compiled.ok())
        }
        (None, true) => {
            cx.dictionary().number(&format!("{TAG_PREFIX}{}", id.value), TagKind::Int).map(Audience::List)
        }
        (_, has_both) => {
            let problem = if has_both { "has both match and list" } else { "lacks match or list" };
            cx.fail(id.at, format!("{label} {problem}"), "give either match: RULE or list: true")
        }
    }
}

/// The audiences that an audience's rule references.
fn dependencies(raw: &Raw) -> BTreeSet<Name> {
    raw.matches.as_ref().map(|text| referenced_audiences(&text.value)).unwrap_or_default()
}
