//! The review of a change, for its author and approvers: each field before and after, and warnings about likely errors.

use super::inputs::{self, label};
use super::journeys::duration;
use super::setting::{Setting, view};
use crate::form::Form;
use crate::formatting::{capitalize, channel, humanize, id_label, owner_label, percent, pluralize};
use crate::page_context::PageContext;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::playbook_edit::ItemChange;
use node_api::uses::{Breakage, NO_OFFERS_LEFT};
use node_api::value::plain_text;
use playbook::contents::ANY_CHANNEL;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// A longer patch is not shown inline, but can be downloaded.
const PATCH_BYTES_MAX: usize = 100_000;
/// A longer value is collapsed.
const VALUE_CHARS_MAX: usize = 800;
const VALUE_LINES_MAX: usize = 15;
/// Fields that are listed first, in this order.
const FIELD_ORDER: [&str; 7] = ["title", "price", "valid", "rules", "channels", "content", "variants"];

/// The singular noun for an item of a section.
pub(super) fn noun(section: &str) -> String {
    match section {
        "segments" => "report segment".to_owned(),
        "kpi" | "learning" => "strategy".to_owned(),
        _ => Setting::from_section(section)
            .map_or_else(|| humanize(section.trim_end_matches('s')), |setting| setting.noun.to_owned()),
    }
}

/// An item with its noun: `frequency cap: SMS week`.
pub(super) fn subject(section: &str, id: &str, item: &Json) -> String {
    match section {
        "quiet_hours" | "suppress" | "context_weights" | "tenant" | "languages" | "aliases"
        | "preferred_channel" | "approvals" | "campaign_approvals" | "lifecycle" => noun(section),
        _ => format!("{}: {}", noun(section), name(section, id, item)),
    }
}

fn name(section: &str, id: &str, item: &Json) -> String {
    match (section, item[if section == "tags" { "text" } else { "title" }].as_str()) {
        ("kpi", _) => "KPI".to_owned(),
        ("channels", _) => capitalize(&channel(id)),
        ("events", _) => id.to_owned(),
        ("replies", _) => inputs::language_name(id).to_owned(),
        (_, title) => title.map_or_else(|| id_label(id), str::to_owned),
    }
}

/// A change in one line: `Change frequency cap: SMS week (At most: 3)`. A side is null if the item does not exist there.
pub(super) fn summary(context: &PageContext, section: &str, id: &str, before_after: [&Json; 2]) -> String {
    let (verb, side): (&str, usize) = match before_after.map(Json::is_null) {
        [true, _] => ("Create", 1),
        [_, true] => ("Remove", 0),
        _ => ("Change", 1),
    };
    // An address or a header may hold a credential, and summaries are kept in the audit log.
    let has_values = section != "channels";
    let describe = |(label, values): Row| match values[side].as_str() {
        _ if !has_values => label,
        "" => format!("{label}: not set"),
        value => format!("{label}: {value}"),
    };
    let fields = rows(context, section, before_after)
        .into_iter()
        .map(describe)
        .reduce(|joined, field| format!("{joined}; {field}"));
    let fields = fields.filter(|_| has_values || verb == "Change").map(|joined| format!(" ({joined})"));
    format!("{verb} {}{}", subject(section, id, before_after[side]), fields.unwrap_or_default())
}

/// The label of a field that is not part of any settings form.
pub(super) fn field_label(context: &PageContext, item: &Json, path: &[&str]) -> String {
    let ["arms", index, rest @ ..] = path else { return label(item, path) };
    let arm = inputs::member(&item["arms"], index);
    let field = match rest.iter().position(|key| *key == "content").map(|index| rest.split_at(index + 1)) {
        Some((before, [offer, after @ ..])) => {
            format!("{} of {}", label(arm, &[before, after].concat()), context.formatter.offer(offer))
        }
        _ => label(arm, rest),
    };
    format!("{}: {field}", id_label(arm["id"].as_str().unwrap_or("variant")))
}

/// The paths of all values below a key.
pub(super) fn leaves(item: &Json, key: &str) -> Vec<Vec<String>> {
    let mut diffs = Vec::new();
    collect_differences(&mut vec![key.to_owned()], [&Json::Null, &item[key]], &mut diffs);
    diffs.into_iter().map(|(path, _)| path).collect()
}

fn price(item: Option<&Json>) -> f64 {
    item.and_then(|item| item["price"].as_f64()).unwrap_or_default()
}

/// Renders the warnings about caps and prices. `fix` appears below the list of texts that still contain an old price.
pub(super) fn warnings(context: &PageContext, items: &[ItemChange], fix: impl maud::ToHtml) -> Html {
    html! {
        @if let Some(playbook) = context.formatter.playbook() { (super::advice::stricter_caps(playbook, items)) }
        @for change in items {
            @let [old, new] = [&change.before, &change.after].map(|item| price(item.as_ref()));
            @if change.is_large_price_change {
                (ui::notice(Tone::Warn, html! {
                    strong { "Large price change. " } bdi { (name(&change.section, &change.id, sides(change)[1])) }
                    " goes from " (context.formatter.money(old)) " to " (context.formatter.money(new))
                    @if old > 0.0 {
                        ", " (percent((new / old - 1.0).abs())) (if new < old { " less" } else { " more" })
                    } "."
                }))
            }
            @if let Some(item) = change.after.as_ref().filter(|_| !change.old_price_in.is_empty()) {
                (ui::notice(Tone::Warn, html! {
                    strong { "The old price, " (context.formatter.money(old)) ", still appears in:" }
                    @let labels = change.old_price_in.iter().map(|path| label(item, &Vec::from_iter(path.split('.'))));
                    p { (Vec::from_iter(labels).join(", ")) }
                    (fix)
                }))
            }
        }
    }
}

/// The field in which a publisher accepts the loss of protections.
pub(super) const ACCEPT_BREAKS: &str = "accept_breaks";

/// The boxes that have to be ticked if there are price warnings or lost protections.
pub(super) fn acknowledgement(items: &[ItemChange], breaks: &[Breakage]) -> Html {
    let has_warnings = items.iter().any(|item| item.is_large_price_change || !item.old_price_in.is_empty());
    let lost = if breaks.iter().any(|breakage| breakage.code == NO_OFFERS_LEFT) {
        "I accept that customers lose what is marked above"
    } else {
        "I accept that customers lose the protections above"
    };
    html! {
        @if has_warnings {
            (Form::default().field("checked", "I have checked the price warnings above").required().checkbox())
        }
        @if breaks.iter().any(|breakage| breakage.loses_protection) {
            (Form::default().field(ACCEPT_BREAKS, lost).required().checkbox())
        }
    }
}

pub(super) fn changes(context: &PageContext, items: &[ItemChange]) -> Html {
    let mut items = Vec::from_iter(items);
    // Holdouts and segments go last, because they only accompany an offer or an audience.
    items.sort_by_key(|change| ["holdouts", "segments"].contains(&change.section.as_str()));
    let entries = items
        .into_iter()
        .flat_map(|change| split_entries(change).into_iter().map(move |entry| (change, entry)));
    html! { @for (index, (change, (id, before_after))) in entries.enumerate() { (table(context, index, &change.section, id, before_after)) } }
}

fn sides(change: &ItemChange) -> [&Json; 2] {
    [&change.before, &change.after].map(|item| item.as_ref().unwrap_or(&Json::Null))
}

/// Splits a change into its entries, by id. The API treats all channels as one item, and likewise all quiet hours, suppression rules and context weights.
fn split_entries(change: &ItemChange) -> Vec<(&str, [&Json; 2])> {
    let before_after = sides(change);
    match change.section.as_str() {
        "channels" => changed_members(before_after).filter(|(id, _)| *id != "id").collect(),
        "replies" => changed_members(before_after.map(|side| &side["entries"])).collect(),
        "quiet_hours" | "suppress" | "context_weights" => {
            let [mut old, mut new] = before_after.map(|side| Vec::from_iter(view::entries(&side["entries"])));
            old.retain(|entry| {
                new.iter().position(|other| other == entry).map(|index| new.remove(index)).is_none()
            });
            let pair =
                |index: usize| [&old, &new].map(|side| side.get(index).copied().unwrap_or(&Json::Null));
            (0..old.len().max(new.len())).map(|index| ("", pair(index))).collect()
        }
        _ => vec![(change.id.as_str(), before_after)],
    }
}

fn changed_members(maps: [&Json; 2]) -> impl Iterator<Item = (&str, [&Json; 2])> {
    let keys = BTreeSet::from_iter(maps.into_iter().flat_map(view::pairs).map(|(key, _)| key.as_str()));
    keys.into_iter().map(move |key| (key, maps.map(|map| &map[key]))).filter(|(_, [old, new])| old != new)
}

pub(super) fn patch(patch: &str) -> Html {
    html! {
        @if (1..=PATCH_BYTES_MAX).contains(&patch.len()) {
            details.card { summary { "Changes to the playbook's files" } pre dir="ltr" { (patch) } }
        }
    }
}

/// A field's label, and its values before and after.
type Row = (String, [String; 2]);
type Difference<'a> = (Vec<String>, [&'a Json; 2]);

/// The fields that differ, with the order and labels of their form.
fn rows(context: &PageContext, section: &str, before_after: [&Json; 2]) -> Vec<Row> {
    let views = before_after.map(|item| view::from_item(section, item));
    let mut diffs = Vec::new();
    collect_differences(&mut Vec::new(), views.each_ref(), &mut diffs);
    if before_after.iter().any(|item| item.is_null()) {
        diffs
            .retain(|(path, _)| path.last().is_some_and(|key| !["id", "language", "salt"].contains(&&**key)));
    }
    let row = |(path, values): Difference<'_>| {
        let path = Vec::from_iter(path.iter().map(String::as_str));
        let descriptions =
            views.each_ref().map(|view| Setting::from_section(section)?.describe(context, view, &path));
        let texts = [0, 1].map(|side: usize| {
            descriptions[side].as_ref().map_or_else(
                || format_value(context, &path, default_text(&views[side], &path).unwrap_or(values[side])),
                |description| description.2.clone(),
            )
        });
        if let Some((index, label, _)) = descriptions.into_iter().flatten().next_back() {
            return (index, (label, texts));
        }
        let index = FIELD_ORDER.iter().position(|key| path.first() == Some(key)).unwrap_or(usize::MAX);
        (index, (field_label(context, &views[usize::from(!values[1].is_null())], &path), texts))
    };
    let mut rows = Vec::from_iter(diffs.into_iter().map(row));
    rows.sort_by_key(|(index, _)| *index);
    rows.into_iter().map(|(_, row)| row).collect()
}

/// The text for all channels, if `path` leads into that of a channel which has none of its own.
fn default_text<'a>(item: &'a Json, path: &[&str]) -> Option<&'a Json> {
    let (owner, rest) = path.split_at(path.iter().position(|key| *key == "content")? + 1);
    let (channel, field) = rest.split_first()?;
    let texts = inputs::value_at(item, owner);
    let default = texts.get(ANY_CHANNEL).filter(|_| texts.get(channel).is_none())?;
    Some(if default.is_string() { default } else { inputs::value_at(default, field) })
}

fn table(context: &PageContext, index: usize, section: &str, id: &str, before_after: [&Json; 2]) -> Html {
    let rows = rows(context, section, before_after);
    let (verb, sides): (_, &[(&str, usize)]) = match before_after.map(Json::is_null) {
        [true, _] => ("New", &[("Value", 1)]),
        [_, true] => ("Removed", &[("Value", 0)]),
        _ => ("Changed", &[("Before", 0), ("After", 1)]),
    };
    let item = if before_after[1].is_null() { before_after[0] } else { before_after[1] };
    let mut table = Table::new(&format!("change-{index}"), &rows)
        .title(&format!("{verb} {}", subject(section, id, item)))
        .empty(ui::empty("Default settings", "", ""))
        .column("Field", |(label, _)| Cell::text(label));
    for (title, side) in sides {
        table = table.column(title, move |(_, values)| value_cell(&values[*side]));
    }
    html! { div.change-review { (table.render(context)) } (super::device::changed_mails(context, before_after[0], before_after[1])) }
}

/// Collapses a long value, such as a pasted e-mail.
fn value_cell(value: &str) -> Cell {
    let length = value.chars().count();
    if length <= VALUE_CHARS_MAX && value.lines().count() <= VALUE_LINES_MAX {
        return Cell::text(value);
    }
    let summary = format!("Show {}", pluralize(length as u64, "character"));
    Cell::markup(
        value,
        html! { details { summary { (summary) } pre.long tabindex="0" dir="auto" { (value) } } },
    )
}

/// Collects the scalars, and lists of them, that differ.
fn collect_differences<'a>(
    path: &mut Vec<String>,
    before_after: [&'a Json; 2],
    diffs: &mut Vec<Difference<'a>>,
) {
    // Steps are matched by id, so that adding one does not show all later ones as changed.
    if *path == ["steps"] {
        let lists = before_after.map(|side| side.as_array().map_or(&[][..], Vec::as_slice));
        let find =
            |steps: &'a [Json], id: &Json| steps.iter().find(|step| step["id"] == *id).unwrap_or(&Json::Null);
        let removed = lists[0].iter().filter(|step| find(lists[1], &step["id"]).is_null());
        for id in lists[1].iter().chain(removed).map(|step| &step["id"]) {
            path.push(plain_text(id));
            collect_differences(path, lists.map(|steps| find(steps, id)), diffs);
            diffs.retain(|(row_path, _)| row_path.strip_prefix(&path[..]).is_none_or(|rest| rest != ["id"]));
            path.pop();
        }
        return;
    }
    let mut keys: Vec<String> = Vec::new();
    for side in before_after {
        match side {
            Json::Object(fields) => keys.extend(fields.keys().cloned()),
            Json::Array(items) if items.iter().any(Json::is_object) => {
                keys.extend((0..items.len()).map(|index| index.to_string()));
            }
            _ => {}
        }
    }
    keys.sort_by_key(|key| (key.parse::<usize>().ok(), key.clone()));
    keys.dedup();
    if keys.is_empty() && plain_text(before_after[0]) != plain_text(before_after[1]) {
        diffs.push((path.clone(), before_after));
    }
    for key in keys {
        let inner = before_after.map(|side| inputs::member(side, &key));
        path.push(key);
        collect_differences(path, inner, diffs);
        path.pop();
    }
}

fn format_value(context: &PageContext, path: &[&str], value: &Json) -> String {
    match (path, value, value.as_f64()) {
        (_, Json::Null, _) => String::new(),
        (["price" | "cost" | "partner_pays"], _, Some(amount)) => context.formatter.money(amount),
        (["prior", _] | [.., "share"], _, Some(share)) => percent(share),
        (["rules", _] | [.., "match" | "when" | "while" | "segment"], Json::String(rule), _) => {
            rules::sentence(context, rule)
        }
        (["steps", .., "then" | "else" | "on_accept" | "on_reject"], Json::String(id), _) => id_label(id),
        (["steps", _, "offer"], Json::String(id), _) => context.formatter.offer(id),
        (["steps", .., "channel" | "send"], Json::String(id), _) => capitalize(&channel(id)),
        ([.., "after" | "for" | "timeout" | "within" | "answer_within"], ..) => duration::humanize(value),
        (["owner"], Json::String(owner), _) => owner_label(owner),
        (["channels"], Json::Array(channels), _) => {
            capitalize(&Vec::from_iter(channels.iter().map(|id| channel(&plain_text(id)))).join(", "))
        }
        (_, Json::Array(elements), _) => Vec::from_iter(elements.iter().map(plain_text)).join(", "),
        (_, Json::Bool(flag), _) => (if *flag { "Yes" } else { "No" }).to_owned(),
        _ => plain_text(value),
    }
}
