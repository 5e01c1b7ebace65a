//! The review of a change, for its author and approvers: each field before and after, and warnings about likely errors.

use super::inputs::{self, label};
use super::journeys::duration;
use super::setting::{Setting, view};
use crate::form::Form;
use crate::formatting::{capitalize, channel, humanize, percent};
use crate::page_context::Visit;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use maud::{Markup, html};
use node_api::playbook_edit::ItemChange;
use node_api::value::plain_text;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// A longer patch is only downloaded.
const PATCH_BYTES_MAX: usize = 100_000;
/// Fields in the order in which people look for them. Others follow.
const FIRST: [&str; 7] = ["title", "price", "valid", "rules", "channels", "content", "variants"];

/// What one item of a section is called.
pub(super) fn noun(section: &str) -> String {
    match section {
        "segments" => "report segment".to_owned(),
        "kpi" | "learning" | "context_weights" => "strategy".to_owned(),
        _ => Setting::of(section)
            .map_or_else(|| humanize(section.trim_end_matches('s')), |one| one.noun.to_owned()),
    }
}

/// An item with its noun: `frequency cap: SMS week`.
pub(super) fn subject(section: &str, id: &str, item: &Json) -> String {
    match section {
        "quiet_hours" | "suppress" => noun(section),
        _ => format!("{}: {}", noun(section), name(section, id, item)),
    }
}

fn name(section: &str, id: &str, item: &Json) -> String {
    match (section, item[if section == "tags" { "text" } else { "title" }].as_str()) {
        ("kpi", _) => "KPI".to_owned(),
        ("context_weights", _) => "weights and group levers".to_owned(),
        ("channels", _) => capitalize(&channel(id)),
        ("events", _) => id.to_owned(),
        (_, title) => title.map_or_else(|| capitalize(&humanize(id)), str::to_owned),
    }
}

/// A change in one line: `Change frequency cap: SMS week (At most: 3)`. A side is null if the item does not exist there.
pub(super) fn summary(visit: &Visit, section: &str, id: &str, both: [&Json; 2]) -> String {
    let (verb, side): (&str, usize) = match both.map(Json::is_null) {
        [true, _] => ("Create", 1),
        [_, true] => ("Remove", 0),
        _ => ("Change", 1),
    };
    // An address or a header may hold a credential, and summaries are kept in the audit log.
    let has_values = section != "channels";
    let words = |(label, values): Row| match values[side].as_str() {
        _ if !has_values => label,
        "" => format!("{label}: not set"),
        value => format!("{label}: {value}"),
    };
    let fields = rows(visit, section, both).into_iter().map(words).reduce(|all, one| format!("{all}; {one}"));
    let fields = fields.filter(|_| has_values || verb == "Change").map(|all| format!(" ({all})"));
    format!("{verb} {}{}", subject(section, id, both[side]), fields.unwrap_or_default())
}

/// What a field is called that no form of a setting has.
pub(super) fn field_label(visit: &Visit, item: &Json, path: &[&str]) -> String {
    let ["arms", at, rest @ ..] = path else { return label(item, path) };
    let arm = inputs::member(&item["arms"], at);
    let field = match rest.iter().position(|key| *key == "content").map(|at| rest.split_at(at + 1)) {
        Some((before, [offer, after @ ..])) => {
            format!("{} of {}", label(arm, &[before, after].concat()), visit.formatter.offer(offer))
        }
        _ => label(arm, rest),
    };
    format!("{}: {field}", capitalize(&humanize(arm["id"].as_str().unwrap_or("variant"))))
}

/// The paths of all values below a key.
pub(super) fn leaves(item: &Json, key: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    differences(&mut vec![key.to_owned()], [&Json::Null, &item[key]], &mut found);
    found.into_iter().map(|(path, _)| path).collect()
}

fn price(item: Option<&Json>) -> f64 {
    item.and_then(|item| item["price"].as_f64()).unwrap_or_default()
}

/// `fix` stands below the texts that name an old price.
pub(super) fn warnings(visit: &Visit, items: &[ItemChange], fix: impl maud::Render) -> Markup {
    html! {
        @for change in items {
            @let [old, new] = [&change.before, &change.after].map(|item| price(item.as_ref()));
            @if change.is_large_price_change {
                (ui::notice(Tone::Warn, html! {
                    strong { "Large price change. " } bdi { (name(&change.section, &change.id, sides(change)[1])) }
                    " goes from " (visit.formatter.money(old)) " to " (visit.formatter.money(new))
                    @if old > 0.0 {
                        ", " (percent((new / old - 1.0).abs())) (if new < old { " less" } else { " more" })
                    } "."
                }))
            }
            @if let Some(item) = change.after.as_ref().filter(|_| !change.old_price_in.is_empty()) {
                (ui::notice(Tone::Warn, html! {
                    strong { "The old price, " (visit.formatter.money(old)) ", still appears in:" }
                    @let places = change.old_price_in.iter().map(|path| label(item, &Vec::from_iter(path.split('.'))));
                    p { (Vec::from_iter(places).join(", ")) }
                    (fix)
                }))
            }
        }
    }
}

/// A box that has to be ticked if there are warnings.
pub(super) fn acknowledgement(items: &[ItemChange]) -> Markup {
    let has_warnings = items.iter().any(|item| item.is_large_price_change || !item.old_price_in.is_empty());
    html! {
        @if has_warnings {
            (Form::default().field("checked", "I have checked the price warnings above").required().checkbox())
        }
    }
}

pub(super) fn changes(visit: &Visit, items: &[ItemChange]) -> Markup {
    let mut items = Vec::from_iter(items);
    // These come with an offer or an audience.
    items.sort_by_key(|change| ["holdouts", "segments"].contains(&change.section.as_str()));
    let parts =
        items.into_iter().flat_map(|change| parts(change).into_iter().map(move |part| (change, part)));
    html! { @for (at, (change, (id, both))) in parts.enumerate() { (table(visit, at, &change.section, id, both)) } }
}

fn sides(change: &ItemChange) -> [&Json; 2] {
    [&change.before, &change.after].map(|item| item.as_ref().unwrap_or(&Json::Null))
}

/// What a change is about, by id. The API has all channels as one item, and likewise all quiet hours and suppression rules.
fn parts(change: &ItemChange) -> Vec<(&str, [&Json; 2])> {
    let both = sides(change);
    match change.section.as_str() {
        "channels" => {
            let ids = BTreeSet::from_iter(both.into_iter().flat_map(view::pairs).map(|(id, _)| id.as_str()));
            let channels = ids.into_iter().map(|id| (id, both.map(|side| &side[id])));
            channels.filter(|(id, [old, new])| *id != "id" && old != new).collect()
        }
        "quiet_hours" | "suppress" => {
            let [mut old, mut new] = both.map(|side| Vec::from_iter(view::entries(&side["entries"])));
            old.retain(|entry| new.iter().position(|own| own == entry).map(|at| new.remove(at)).is_none());
            let pair = |at: usize| [&old, &new].map(|side| side.get(at).copied().unwrap_or(&Json::Null));
            (0..old.len().max(new.len())).map(|at| ("", pair(at))).collect()
        }
        _ => vec![(change.id.as_str(), both)],
    }
}

pub(super) fn patch(patch: &str) -> Markup {
    html! {
        @if (1..=PATCH_BYTES_MAX).contains(&patch.len()) {
            details.card { summary { "Changes to the playbook's files" } pre dir="ltr" { (patch) } }
        }
    }
}

/// A field's label, and its values before and after.
type Row = (String, [String; 2]);
type Difference<'a> = (Vec<String>, [&'a Json; 2]);

/// The fields that differ, in the order and the words of their form.
fn rows(visit: &Visit, section: &str, both: [&Json; 2]) -> Vec<Row> {
    let (views, mut found) = (both.map(|item| view::of(section, item)), Vec::new());
    differences(&mut Vec::new(), views.each_ref(), &mut found);
    if both.iter().any(|item| item.is_null()) {
        found
            .retain(|(path, _)| path.last().is_some_and(|key| !["id", "language", "salt"].contains(&&**key)));
    }
    let row = |(path, values): Difference<'_>| {
        let path = Vec::from_iter(path.iter().map(String::as_str));
        let described = views.each_ref().map(|view| Setting::of(section)?.describe(visit, view, &path));
        let words = [0, 1].map(|side: usize| {
            described[side].as_ref().map_or_else(|| value(visit, &path, values[side]), |own| own.2.clone())
        });
        if let Some((at, label, _)) = described.into_iter().flatten().next_back() {
            return (at, (label, words));
        }
        let at = FIRST.iter().position(|key| path.first() == Some(key)).unwrap_or(usize::MAX);
        (at, (field_label(visit, &views[usize::from(!values[1].is_null())], &path), words))
    };
    let mut rows = Vec::from_iter(found.into_iter().map(row));
    rows.sort_by_key(|(at, _)| *at);
    rows.into_iter().map(|(_, row)| row).collect()
}

fn table(visit: &Visit, at: usize, section: &str, id: &str, both: [&Json; 2]) -> Markup {
    let rows = rows(visit, section, both);
    let (verb, sides): (_, &[(&str, usize)]) = match both.map(Json::is_null) {
        [true, _] => ("New", &[("Value", 1)]),
        [_, true] => ("Removed", &[("Value", 0)]),
        _ => ("Changed", &[("Before", 0), ("After", 1)]),
    };
    let item = if both[1].is_null() { both[0] } else { both[1] };
    let mut table = Table::new(&format!("change-{at}"), &rows)
        .title(&format!("{verb} {}", subject(section, id, item)))
        .empty(ui::empty("Default settings", "", ""))
        .column("Field", |(label, _)| Cell::text(label));
    for (title, side) in sides {
        table = table.column(title, move |(_, values)| Cell::text(&values[*side]));
    }
    html! { div.change-review { (table.show(visit)) } (super::device::changed_mails(visit, both[0], both[1])) }
}

/// Collects the scalars, and lists of them, that differ.
fn differences<'a>(path: &mut Vec<String>, both: [&'a Json; 2], rows: &mut Vec<Difference<'a>>) {
    // Steps are matched by id, so that adding one does not show all later ones as changed.
    if *path == ["steps"] {
        let lists = both.map(|side| side.as_array().map_or(&[][..], Vec::as_slice));
        let find =
            |steps: &'a [Json], id: &Json| steps.iter().find(|step| step["id"] == *id).unwrap_or(&Json::Null);
        let removed = lists[0].iter().filter(|step| find(lists[1], &step["id"]).is_null());
        for id in lists[1].iter().chain(removed).map(|step| &step["id"]) {
            path.push(plain_text(id));
            differences(path, lists.map(|steps| find(steps, id)), rows);
            rows.retain(|(own, _)| own.strip_prefix(&path[..]).is_none_or(|rest| rest != ["id"]));
            path.pop();
        }
        return;
    }
    let mut keys: Vec<String> = Vec::new();
    for side in both {
        match side {
            Json::Object(fields) => keys.extend(fields.keys().cloned()),
            Json::Array(items) if items.iter().any(Json::is_object) => {
                keys.extend((0..items.len()).map(|at| at.to_string()));
            }
            _ => {}
        }
    }
    keys.sort_by_key(|key| (key.parse::<usize>().ok(), key.clone()));
    keys.dedup();
    if keys.is_empty() && plain_text(both[0]) != plain_text(both[1]) {
        rows.push((path.clone(), both));
    }
    for key in keys {
        let inner = both.map(|side| inputs::member(side, &key));
        path.push(key);
        differences(path, inner, rows);
        path.pop();
    }
}

fn value(visit: &Visit, path: &[&str], value: &Json) -> String {
    match (path, value, value.as_f64()) {
        (_, Json::Null, _) => String::new(),
        (["price" | "cost" | "partner_pays"], _, Some(amount)) => visit.formatter.money(amount),
        (["prior", _] | [.., "share"], _, Some(share)) => percent(share),
        (["rules", _] | [.., "match" | "when" | "while" | "segment"], Json::String(rule), _) => {
            rules::sentence(visit, rule)
        }
        (["steps", .., "then" | "else" | "on_accept" | "on_reject"], Json::String(id), _) => {
            capitalize(&humanize(id))
        }
        (["steps", _, "offer"], Json::String(id), _) => visit.formatter.offer(id),
        (["steps", .., "channel" | "send"], Json::String(id), _) => capitalize(&channel(id)),
        ([.., "after" | "for" | "timeout" | "within" | "answer_within"], ..) => duration::humanize(value),
        (["channels"], Json::Array(all), _) => {
            capitalize(&Vec::from_iter(all.iter().map(|one| channel(&plain_text(one)))).join(", "))
        }
        (_, Json::Array(all), _) => Vec::from_iter(all.iter().map(plain_text)).join(", "),
        (_, Json::Bool(is), _) => (if *is { "Yes" } else { "No" }).to_owned(),
        _ => plain_text(value),
    }
}
