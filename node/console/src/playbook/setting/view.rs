//! Converts an item to the shape of its form (its view), and back. In the view, `c.channel == 'sms' && c.purpose == 'marketing'` is two
//! lists of check boxes.

use super::forms::OPERATIONS;
use crate::playbook::inputs::{number, set};
use node_api::value::plain_text;
use playbook::rules::parse::{RuleTree, parse};
use serde_json::{Value as Json, json};

/// The contact fields that have a form control, and whether each allows several values.
const FACETS: [(&str, bool); 4] = [("channel", true), ("purpose", true), ("offer", false), ("family", false)];

/// In the view of a channel, stands for an absent `to`, so that forms and reviews show it.
pub(super) const CUSTOMER_ID: &str = "customer";

pub(crate) fn from_item(section: &str, item: &Json) -> Json {
    let mut view = item.clone();
    let mut put = |key: &str, value: Json| set(&mut view, &[key], value);
    if matches!(section, "caps" | "quiet_hours" | "holdouts") && !item["match"].is_null() {
        put("match", split_rule(&plain_text(&item["match"])));
    }
    match section {
        _ if item.is_null() => {}
        "caps" => put("subject", item["subject"].get("tag").unwrap_or(&item["subject"]).clone()),
        "quiet_hours" => {
            if let Some((from, until)) = item["local"][0].as_str().and_then(|hours| hours.split_once('-')) {
                put("from", from.into());
                put("until", until.into());
                put("local", list(entries(&item["local"]).skip(1).cloned()));
            }
        }
        "context_weights" => {
            let when = plain_text(&item["when"]);
            let reason = when.strip_prefix("c.reason == '").and_then(|rest| rest.strip_suffix('\''));
            if let Some(reason) = reason.filter(|reason| !reason.contains('\'')) {
                put("call_reason", reason.into());
                put("when", Json::Null);
            }
        }
        "experiments" if item["ramp"].is_number() => {
            put("share", item["ramp"].as_f64().map(|percent| number(percent / 100.0)).into());
            put("ramp", Json::Null);
        }
        "tags" => {
            put("min", item["range"][0].clone());
            put("max", item["range"][1].clone());
            put("range", Json::Null);
        }
        "events" => {
            let mut fields = Json::Null;
            for (name, kind) in pairs(&item["data"]) {
                let kind = plain_text(kind);
                let (kind, optional_suffix) = kind.split_at(kind.trim_end_matches('?').len());
                fields[kind] =
                    list(entries(&fields[kind]).cloned().chain([format!("{name}{optional_suffix}").into()]));
            }
            put("fields", fields);
            put("data", Json::Null);
            put("updates", list(entries(&item["updates"]).cloned().map(split_update)));
        }
        "orders" => put("data", to_lines(&item["data"])),
        "channels" => {
            put("headers", to_lines(&item["headers"]));
            if let Some(mut footers) = item["footer"].as_object().cloned() {
                put("footer", footers.remove("default").into());
                put("translated_footers", to_lines(&footers.into()));
            }
            let lacks_address = item["to"].is_null() && item["kind"] != "inbound";
            put(
                "to",
                if lacks_address {
                    CUSTOMER_ID.into()
                } else {
                    item["to"].get("alias").unwrap_or(&item["to"]).clone()
                },
            );
        }
        "aliases" => {
            put("kinds", list(entries(&item["entries"]).map(|alias| alias["kind"].clone())));
            put("country", entries(&item["entries"]).find_map(|alias| alias.get("country")).cloned().into());
            put("entries", Json::Null);
        }
        _ => {}
    }
    view
}

/// Converts an edited view back to an item. `before` is the item that the view was made from.
pub(super) fn to_item(section: &str, view: &Json, before: &Json) -> Json {
    let mut item = view.clone();
    for key in ["fields", "min", "max", "translated_footers", "call_reason"] {
        set(&mut item, &[key], Json::Null);
    }
    let mut put = |key: &str, value: Json| set(&mut item, &Vec::from_iter(key.split('.')), value);
    let text = |key: &str| view[key].as_str().unwrap_or_default();
    if view["match"] == from_item(section, before)["match"] {
        put("match", before["match"].clone());
    } else if section != "suppress" {
        put(
            "match",
            join_rule(&view["match"]).or_else(|| (section != "holdouts").then(|| "true".to_owned())).into(),
        );
    }
    match section {
        "caps" => {
            if text("subject").starts_with("t.") {
                put("subject", json!({"tag": view["subject"]}));
            }
            // If both kinds of window are set, keep the newly added one.
            if let Some((old, _)) =
                pairs(&before["window"]).next().filter(|_| pairs(&view["window"]).count() > 1)
            {
                put(&format!("window.{old}"), Json::Null);
            }
        }
        "quiet_hours" => {
            let time =
                |key: &str| format!("{}{}", if text(key).find(':') == Some(1) { "0" } else { "" }, text(key));
            let first = Some(format!("{}-{}", time("from"), time("until"))).filter(|hours| hours != "-");
            put("local", list(first.map(Json::from).into_iter().chain(entries(&view["local"]).cloned())));
            put("from", Json::Null);
            put("until", Json::Null);
        }
        "context_weights" if !text("call_reason").is_empty() => {
            let further = view["when"].as_str().map(|rule| format!(" && ({rule})")).unwrap_or_default();
            put("when", format!("c.reason == '{}'{further}", text("call_reason")).into());
        }
        // The treatment under the old salt has changed the attribute.
        "holdouts" | "experiments"
            if !text("adjust_by").is_empty()
                && view["adjust_by"] != before["adjust_by"]
                && view["salt"] == before["salt"] =>
        {
            put("salt", format!("{}-{}", plain_text(&view["salt"]), text("adjust_by")).into());
        }
        "tags" => put("range", list(["min", "max"].into_iter().filter_map(|key| view.get(key).cloned()))),
        "events" => {
            let mut data = Json::Null;
            for (kind, names) in pairs(&view["fields"]) {
                for name in entries(names).map(plain_text) {
                    let (name, optional_suffix) = name.split_at(name.trim_end_matches('?').len());
                    data[name] = format!("{kind}{optional_suffix}").into();
                }
            }
            put("data", data);
            put("updates", list(entries(&view["updates"]).filter(|row| **row != json!({})).map(join_update)));
        }
        "lifecycle" => {
            let is_filled =
                |row: &&Json| pairs(row).any(|(_, value)| !value.is_null() && *value != json!([]));
            put("moves", list(entries(&view["moves"]).filter(is_filled).cloned()));
        }
        "orders" if view["data"] == to_lines(&before["data"]) => put("data", before["data"].clone()),
        "orders" => put("data", parse_lines(text("data"))),
        "channels" => {
            put("headers", parse_lines(text("headers")));
            put("footer", join_footers(view, before));
            match text("to") {
                "phone" | "email" => put("to", json!({"alias": view["to"]})),
                CUSTOMER_ID => put("to", Json::Null),
                _ => {}
            }
        }
        "aliases" => {
            let alias = |kind: &Json| match view.get("country").filter(|_| kind == "phone") {
                Some(country) => json!({"kind": kind, "country": country}),
                None => json!({"kind": kind}),
            };
            put("entries", entries(&view["kinds"]).map(alias).collect());
            put("kinds", Json::Null);
            put("country", Json::Null);
        }
        _ => {}
    }
    item
}

/// A channel's footer with its translations. Unchanged ones are not parsed, since they may have several lines.
fn join_footers(view: &Json, before: &Json) -> Json {
    let Some(lines) = view["translated_footers"].as_str() else { return view["footer"].clone() };
    let is_unchanged = from_item("channels", before)["translated_footers"] == lines;
    let mut footers = if is_unchanged { before["footer"].clone() } else { parse_lines(lines) };
    set(&mut footers, &["default"], view["footer"].clone());
    footers
}

/// Writes a map as lines of `name: value`.
fn to_lines(map: &Json) -> Json {
    let lines = pairs(map).map(|(name, value)| format!("{name}: {}", plain_text(value)));
    lines.reduce(|joined, line| format!("{joined}\n{line}")).into()
}

fn parse_lines(text: &str) -> Json {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let fields = lines.map(|line| line.split_once(':').unwrap_or((line, "")));
    fields.map(|(name, value)| (name.trim(), value.trim())).collect()
}

/// Splits a rule into its facets, with all other conditions under `rest`.
fn split_rule(rule: &str) -> Json {
    let texts = Vec::from_iter(rule.split("&&").map(str::trim));
    let trees: Option<Vec<_>> = texts.iter().map(|text| parse(text).ok()).collect();
    let is_conjunction = trees.is_some() && parse(rule).ok() == trees.map(RuleTree::All);
    let mut facets = json!({});
    let mut rest = Vec::new();
    for text in if is_conjunction { texts } else { vec![rule] } {
        match facet(text).filter(|(name, _)| facets.get(name).is_none()) {
            Some((name, value)) => facets[name] = value,
            None if text == "true" => {}
            None => rest.push(text),
        }
    }
    set(&mut facets, &["rest"], (!rest.is_empty()).then(|| rest.join(" && ")).into());
    facets
}

fn facet(condition: &str) -> Option<(&'static str, Json)> {
    let (field, values) = match parse(condition).ok()? {
        RuleTree::Compare(comparison, field, value) if comparison.as_str() == "==" => (field, vec![*value]),
        RuleTree::In(field, operand) => match *operand {
            RuleTree::List(values) => (field, values),
            _ => return None,
        },
        _ => return None,
    };
    let RuleTree::Path(path) = *field else { return None };
    let (name, is_list) = FACETS.into_iter().find(|(name, _)| path == ["c", *name])?;
    let text = |value| if let RuleTree::Text(text) = value { Some(text) } else { None };
    match (&values.into_iter().map(text).collect::<Option<Vec<_>>>()?[..], is_list) {
        (texts @ [_, ..], true) => Some((name, json!(texts))),
        ([single], false) => Some((name, json!(single))),
        _ => None,
    }
}

fn join_rule(facets: &Json) -> Option<String> {
    let quoted = |value: &Json| format!("'{}'", plain_text(value).replace('\\', "\\\\").replace('\'', "\\'"));
    let mut parts = Vec::from_iter(FACETS.iter().filter_map(|(name, _)| {
        Some(match facets.get(name)? {
            Json::Array(values) if values.len() > 1 => {
                format!("c.{name} in [{}]", Vec::from_iter(values.iter().map(quoted)).join(", "))
            }
            single => format!("c.{name} == {}", quoted(single.get(0).unwrap_or(single))),
        })
    }));
    parts.extend(facets["rest"].as_str().map(|rest| match parse(rest) {
        Ok(RuleTree::Any(_)) => format!("({rest})"),
        Ok(RuleTree::Call(name, _)) if name == playbook::rules::parse::CONDITIONAL => format!("({rest})"),
        _ => rest.to_owned(),
    }));
    (!parts.is_empty()).then(|| parts.join(" && "))
}

/// `{sum: data.mb}` becomes `{operation: sum, value: data.mb}`.
fn split_update(mut update: Json) -> Json {
    if let Some(&(operation, _)) = OPERATIONS.iter().find(|(key, _)| update.get(key).is_some()) {
        let value = (!matches!(operation, "count" | "gap" | "unset")).then(|| update[operation].clone());
        for (key, value) in
            [(operation, Json::Null), ("operation", operation.into()), ("value", value.into())]
        {
            set(&mut update, &[key], value);
        }
    }
    update
}

fn join_update(row: &Json) -> Json {
    let mut update = row.clone();
    if let Some(operation) = row["operation"].as_str() {
        update[operation] =
            if matches!(operation, "count" | "gap" | "unset") { true.into() } else { row["value"].clone() };
    }
    set(&mut update, &["operation"], Json::Null);
    set(&mut update, &["value"], Json::Null);
    update
}

pub(crate) fn entries(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn pairs(map: &Json) -> impl Iterator<Item = (&String, &Json)> {
    map.as_object().into_iter().flatten()
}

/// Collects the values into an array, or null if there are none.
fn list(values: impl Iterator<Item = Json>) -> Json {
    Some(Vec::from_iter(values)).filter(|elements| !elements.is_empty()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unchanged_view_round_trips() {
        let updates =
            json!([{"tag": "a", "count": true}, {"tag": "b", "set": true}, {"tag": "c", "ewma": "data.mb"}]);
        let items = json!({
            "caps": {"match": "c.purpose=='marketing'", "subject": {"tag": "t.home"}, "window": {"rolling": "7d"}},
            "quiet_hours": {"match": true, "local": ["21:00-08:00", "12:00-13:00"]},
            "holdouts": {"share": 0.1},
            "aliases": {"entries": [{"kind": "email"}, {"kind": "phone", "country": "DE"}]},
            "tags": {"type": "int", "range": [0, 130]},
            "events": {"data": {"mb": "number", "fee": "number?", "at": "time"}, "updates": updates},
            "channels": {"to": {"alias": "phone"}, "from": "a@b.example", "headers": {"a": "b: c", "d": "e"},
                "footer": {"default": "Reply STOP", "de": "Abmelden:\nSTOP"}},
        });
        for (section, item) in pairs(&items) {
            assert_eq!(to_item(section, &from_item(section, item), item), *item);
        }
    }

    #[test]
    fn ticking_channels_keeps_the_rest_of_a_rule() {
        for (rule, rest) in [
            ("true", ""),
            ("c.purpose == 'service' && c.channel in ['ivr']", " && c.purpose == 'service'"),
            ("c.owner != 'own' && c.offer == 'a'", " && c.offer == 'a' && c.owner != 'own'"),
            ("c.channel == 'app' && t.a || t.b", " && (c.channel == 'app' && t.a || t.b)"),
            ("c.offer in ['a', 'b']", " && c.offer in ['a', 'b']"),
            ("t.name == 'a && b'", " && t.name == 'a && b'"),
        ] {
            let mut facets = split_rule(rule);
            facets["channel"] = json!(["sms", "push"]);
            assert_eq!(join_rule(&facets).unwrap(), format!("c.channel in ['sms', 'push']{rest}"));
        }
    }
}
