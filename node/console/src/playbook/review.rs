//! The review of a change, for its author and approvers: each field before and after, and warnings about likely errors.

use super::inputs::label;
use crate::form::Form;
use crate::formatting::{channel, percent, plain, sentence};
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::playbook_edit::ItemChange;
use node_api::value::plain_text;
use serde_json::Value as Json;

/// A longer patch is only downloaded.
const PATCH_BYTES_MAX: usize = 100_000;
/// Fields in the order in which people look for them. Others follow.
const FIRST: [&str; 7] = ["title", "price", "valid", "rules", "channels", "content", "variants"];

/// What one item of a section is called.
pub(super) fn noun(section: &str) -> String {
    match section {
        "caps" => "frequency cap".to_owned(),
        "holdouts" => "control group".to_owned(),
        "calendar" => "calendar entry".to_owned(),
        "segments" => "report segment".to_owned(),
        "kpi" | "learning" | "context_weights" => "strategy".to_owned(),
        _ => plain(section.trim_end_matches('s')),
    }
}

fn name(change: &ItemChange) -> &str {
    let item = change.after.as_ref().or(change.before.as_ref());
    match change.section.as_str() {
        "kpi" => "KPI",
        "context_weights" => "weights and group levers",
        _ => item.and_then(|item| item["title"].as_str()).unwrap_or(&change.id),
    }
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
                    strong { "Large price change. " } bdi { (name(change)) }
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
            (Form::default().field("checked", "I have checked the price warnings above").required().check())
        }
    }
}

pub(super) fn changes(visit: &Visit, items: &[ItemChange]) -> Markup {
    let mut items = Vec::from_iter(items);
    // These come with an offer or an audience.
    items.sort_by_key(|change| ["holdouts", "segments"].contains(&change.section.as_str()));
    html! { @for (at, change) in items.into_iter().enumerate() { (table(visit, at, change)) } }
}

pub(super) fn patch(patch: &str) -> Markup {
    html! {
        @if (1..=PATCH_BYTES_MAX).contains(&patch.len()) {
            details.card { summary { "Changes to the playbook's files" } pre dir="ltr" { (patch) } }
        }
    }
}

type Row<'a> = (Vec<String>, [&'a Json; 2]);

fn table(visit: &Visit, at: usize, change: &ItemChange) -> Markup {
    let both = [&change.before, &change.after].map(|item| item.as_ref().unwrap_or(&Json::Null));
    let mut rows: Vec<Row<'_>> = Vec::new();
    differences(&mut Vec::new(), both, &mut rows);
    if both.iter().any(|item| item.is_null()) {
        rows.retain(|(path, _)| !path.last().is_some_and(|key| ["id", "language", "salt"].contains(&&**key)));
    }
    rows.sort_by_key(|(path, _)| {
        FIRST.iter().position(|key| path.first().is_some_and(|own| own == key)).unwrap_or(FIRST.len())
    });
    let (verb, sides): (_, &[_]) = match both.map(Json::is_null) {
        [true, _] => ("New", &[("Value", 1)]),
        [_, true] => ("Removed", &[("Value", 0)]),
        _ => ("Changed", &[("Before", 0), ("After", 1)]),
    };
    let item = if both[1].is_null() { both[0] } else { both[1] };
    let mut table = Table::new(&format!("change-{at}"), &rows)
        .title(&format!("{verb} {}: {}", noun(&change.section), name(change)))
        .column("Field", |(path, _)| {
            Cell::text(label(item, &Vec::from_iter(path.iter().map(String::as_str))))
        });
    for (title, side) in sides {
        table = table.column(title, move |(path, values)| Cell::text(value(visit, path, values[*side])));
    }
    html! { div.change-review { (table.show(visit)) } }
}

/// Collects the scalars, and lists of them, that differ.
fn differences<'a>(path: &mut Vec<String>, both: [&'a Json; 2], rows: &mut Vec<Row<'a>>) {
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
        let inner = both.map(|side| super::inputs::member(side, &key));
        path.push(key);
        differences(path, inner, rows);
        path.pop();
    }
}

fn value(visit: &Visit, path: &[String], value: &Json) -> String {
    let path = Vec::from_iter(path.iter().map(String::as_str));
    match (&path[..], value, value.as_f64()) {
        (_, Json::Null, _) => String::new(),
        (["price" | "cost" | "partner_pays"], _, Some(amount)) => visit.formatter.money(amount),
        (["prior", _] | [.., "share"], _, Some(share)) => percent(share),
        (["rules", _] | [.., "match" | "when" | "segment"], Json::String(rule), _) => {
            rules::sentence(visit, rule)
        }
        (["channels"], Json::Array(all), _) => {
            sentence(&Vec::from_iter(all.iter().map(|one| channel(&plain_text(one)))).join(", "))
        }
        (_, Json::Array(all), _) => Vec::from_iter(all.iter().map(plain_text)).join(", "),
        (_, Json::Bool(is), _) => (if *is { "Yes" } else { "No" }).to_owned(),
        _ => plain_text(value),
    }
}
