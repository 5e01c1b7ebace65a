//! The section `audiences`. It is compiled before all other rules, and each audience after those that it names.

use super::look_up::LookUp;
use crate::source::{Audience as Written, Source};
use playbook::TagKind;
use playbook::audiences::{Audience, AudienceLabel, Audiences, TAG_PREFIX, referenced_audiences};
use playbook::base::value::Name;
use playbook::rules::expr::{Expr, Literal};
use std::collections::{BTreeMap, BTreeSet};

/// Audiences at most. Sorting them takes quadratic time at worst.
const AUDIENCES_MAX: usize = 2_000;
/// Bytes of an id, which becomes a part of URLs and job ids.
const ID_BYTES_MAX: usize = 64;

/// All audiences. Rules can name them from here on.
pub fn audiences(source: &Source, look_up: &mut LookUp<'_>) -> Audiences {
    look_up.unique(source.audiences.iter().map(|written| &written.id), "audience");
    if let Some(written) = source.audiences.get(AUDIENCES_MAX) {
        let what = format!("the playbook has {} audiences", source.audiences.len());
        look_up.error(written.id.at, what, format!("use at most {AUDIENCES_MAX}"));
    }
    let declared = source.audiences.iter().take(AUDIENCES_MAX);
    let mut waiting: BTreeMap<&str, (&Written, BTreeSet<Name>)> =
        declared.map(|written| (written.id.value.as_str(), (written, named_by(written)))).collect();
    let mut audiences = Audiences::new();
    while let Some(mut id) = waiting.keys().next().copied() {
        // Follows references until an audience has no pending dependency, or a cycle is found.
        let mut way = Vec::new();
        let is_circle = loop {
            way.push(id);
            let Some((next, _)) = waiting[id].1.iter().find_map(|named| waiting.get_key_value(&**named))
            else {
                break false;
            };
            id = next;
            if way.contains(&id) {
                break true;
            }
        };
        let Some((written, _)) = waiting.remove(id) else { break };
        let compiled = if is_circle {
            let circle: Vec<&str> = way.into_iter().skip_while(|other| *other != id).chain([id]).collect();
            let what = format!("audiences refer to each other in a cycle: {}", circle.join(" -> "));
            look_up.fail(written.id.at, what, "write one of their rules without in_audience()")
        } else {
            audience(written, look_up)
        };
        // One that is wrong is reported once, and not again by each rule that names it.
        let stand_in =
            || Audience::Rule { expr: Expr::Literal(Literal::Bool(false)), public_text: "".into() };
        let compiled = compiled.unwrap_or_else(stand_in);
        look_up.add_audience(id, &compiled);
        audiences.insert(id.into(), compiled);
    }
    audiences
}

/// Their titles, and which of them are archived.
pub fn labels(source: &Source) -> BTreeMap<Name, AudienceLabel> {
    let label = |written: &Written| AudienceLabel {
        title: written.title.as_ref().map(|title| title.value.as_str().into()),
        archived: written.archived.as_ref().is_some_and(|archived| archived.value),
        uses: named_by(written),
    };
    source.audiences.iter().map(|written| (written.id.value.as_str().into(), label(written))).collect()
}

fn audience(written: &Written, look_up: &mut LookUp<'_>) -> Option<Audience> {
    let (id, about) = (&written.id, format!("audience {}", written.id.value));
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
    if id.value.len() > ID_BYTES_MAX || id.value.starts_with('.') || !id.value.chars().all(is_plain) {
        let fix = format!("use at most {ID_BYTES_MAX} letters, digits, _, - and ., and no . first");
        look_up.error(id.at, format!("{about} has an unusable id"), fix);
    }
    match (&written.matches, written.list) {
        (Some(text), false) => {
            let compiled = Audience::compile(&text.value, look_up.scope());
            look_up.sound(compiled, text, about)
        }
        (None, true) => look_up
            .dictionary()
            .number(&format!("{TAG_PREFIX}{}", id.value), TagKind::Int)
            .map(Audience::List),
        (_, has_both) => {
            let what = if has_both { "has both match and list" } else { "lacks match or list" };
            look_up.fail(id.at, format!("{about} {what}"), "give either match: RULE or list: true")
        }
    }
}

/// The audiences that an audience's rule names.
fn named_by(written: &Written) -> BTreeSet<Name> {
    written.matches.as_ref().map(|text| referenced_audiences(&text.value)).unwrap_or_default()
}
