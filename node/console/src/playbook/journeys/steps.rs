//! Journey steps in the playbook's file format: their kinds, their transitions, and changes to the graph.
//!
//! A step may be incomplete while it is edited, so nothing here relies on the compiler.

use super::{answers, duration};
use crate::form::unique_slug;
use crate::formatting::{capitalize, channel, elide_placeholders, humanize, id_label};
use crate::page_context::PageContext;
use crate::playbook::inputs::{set, value_at};
use crate::rules;
use node_api::value::plain_text;
use playbook::TagKind;
use serde_json::{Value as Json, json};

/// The compiler's limit.
pub(super) const STEPS_MAX: usize = 64;
pub(super) const END: &str = "end";

/// Key, label, explanation, and the icon as an SVG path on a grid of 20.
#[rustfmt::skip]
pub(super) const KINDS: [(&str, &str, &str, &str); 11] = [
    ("message", "Message", "Send a text", "M3 5h14v10H3zM3 6l7 5 7-5"),
    ("offer", "Offer", "Make an offer, await the response", "M3 3h6.5l8 8-6.5 6.5-8-8zM6.5 6.5h.1"),
    ("wait", "Wait", "Pause for a length of time", "M3 10a7 7 0 1014 0 7 7 0 10-14 0M10 6v4l3 2"),
    ("event", "Wait for an event", "Continue when something happens", "M11 2L4 11h5l-1 7 8-10h-5z"),
    ("condition", "Wait for a condition", "Continue when a rule holds", "M5 3h10M5 17h10M6 3c0 7 8 7 8 14M14 3c0 7-8 7-8 14"),
    ("date", "Wait until a date", "A fixed date, or one of the customer's", "M3 5h14v12H3zM3 9h14M7 3v3M13 3v3"),
    ("branch", "Branch", "Take a path by conditions", "M10 3v6M10 9l-5 4v4M10 9l5 4v4"),
    ("order", "Order", "Have another system do something", "M3 6l7-3 7 3v8l-7 3-7-3zM3 6l7 3 7-3M10 9v8"),
    ("goal", "Goal", "Count a success in reports", "M5 18V3M5 4h11l-2.5 3.5L16 11H5"),
    ("set_tag", "Set attributes", "Store values on the customer", "M4 16l1-4 8-8 3 3-8 8z"),
    ("exit", "Exit", "End the journey with a reason", "M9 4H4v12h5M9 10h8M14 7l3 3-3 3"),
];

/// One outcome of a step, and where it leads.
pub(super) struct Transition {
    /// The dotted key of the target within the step, such as `on_ignore.then`.
    pub(super) key: String,
    pub(super) label: String,
    pub(super) to: String,
}

pub(super) fn all(item: &Json) -> &[Json] {
    item["steps"].as_array().map_or(&[], Vec::as_slice)
}

/// The entries of `exit_on`. A form may carry any number, so they are cut off well above the compiler's limit.
pub(super) fn exits(item: &Json) -> &[Json] {
    let exits = item["exit_on"].as_array().map_or(&[][..], Vec::as_slice);
    &exits[..exits.len().min(STEPS_MAX)]
}

/// Empty for null.
pub(super) fn text(value: &Json) -> String {
    if value.is_null() { String::new() } else { plain_text(value) }
}

/// The display name for the id of a step or journey.
pub(super) fn name(id: &Json) -> String {
    id_label(&text(id))
}

pub(super) fn position(item: &Json, id: &str) -> Option<usize> {
    all(item).iter().position(|step| text(&step["id"]) == id)
}

/// A key of [`KINDS`].
pub(super) fn kind(context: &PageContext, step: &Json) -> &'static str {
    let until = text(&step["wait"]["until"]);
    let tag = until.strip_prefix("t.").and_then(|id| context.formatter.playbook()?.tag(id));
    let is_date = until.starts_with("data.")
        || until.starts_with(|first: char| first.is_ascii_digit()) && until.contains('-');
    match KINDS.iter().map(|kind| kind.0).find(|key| step.get(key).is_some()).unwrap_or("exit") {
        "wait" if step["wait"].get("event").is_some() => "event",
        "wait" if is_date || tag.is_some_and(|tag| tag.kind == TagKind::Time) => "date",
        "wait" if step["wait"].get("for").is_none() => "condition",
        kind => kind,
    }
}

/// A prompt for the author if the step is incomplete.
pub(super) fn missing_input(context: &PageContext, step: &Json) -> Option<&'static str> {
    let paths = step["branch"]
        .as_array()
        .and_then(|branches| branches.split_last())
        .map_or(&[][..], |(_, rest)| rest);
    let content = &step["message"]["content"];
    let has_text = content.as_object().is_some_and(|fields| fields.values().any(|field| field != ""));
    let (is_incomplete, prompt) = match kind(context, step) {
        "message" if answers::is_incomplete(step) => (true, "Add words or numbers to each answer"),
        "message" => (!has_text && !content.is_string(), "Write the message"),
        "offer" => (step["offer"] == "", "Choose an offer"),
        "event" => (step["wait"]["event"] == "", "Choose an event"),
        "condition" => (step["wait"]["until"] == "", "Add a condition"),
        "branch" => (paths.iter().any(|path| path["when"].is_null()), "Add a condition to each path"),
        "order" => (step["order"] == "", "Choose an order"),
        "set_tag" => (step["set_tag"] == json!({}), "Add an attribute"),
        _ => return None,
    };
    is_incomplete.then_some(prompt)
}

/// Describes the entry event and condition.
pub(super) fn describe_entry(context: &PageContext, item: &Json) -> Option<String> {
    let rule = item["entry"]["when"].as_str().map(|rule| condition(context, rule));
    match (item["entry"]["on"].as_str(), rule) {
        (Some(event), Some(rule)) => Some(format!("On {event}, if: {rule}")),
        (Some(event), None) => Some(format!("On {event}")),
        (None, rule) => match item["entry"]["daily"].as_str() {
            Some(time) => Some(format!("Daily at {time}, if: {}", rule?)),
            None => rule,
        },
    }
}

/// Describes the exit conditions, if there are any.
pub(super) fn describe_exits(context: &PageContext, item: &Json) -> Option<String> {
    let describe = |exit: &Json| {
        let event = exit["on"].as_str().map(|event| format!("on {event}"));
        let rule = exit["when"].as_str().map(|rule| format!("if: {}", condition(context, rule)));
        Vec::from_iter(event.into_iter().chain(rule)).join(", ")
    };
    let conditions = Vec::from_iter(exits(item).iter().map(describe).filter(|text| !text.is_empty()));
    (!conditions.is_empty()).then(|| format!("Exit {}", conditions.join("; or ")))
}

/// Summarises a step in one line.
pub(super) fn describe(context: &PageContext, step: &Json) -> String {
    let wait = &step["wait"];
    let message = &step["message"];
    let until = text(&wait["until"]);
    match kind(context, step) {
        "message" => {
            let content = &message["content"];
            let excerpt = ["subject", "text", "body", "title"].iter().find_map(|key| content[key].as_str());
            let channel_id = text(&message["channel"]);
            let prefix =
                if channel_id == "preferred" { "Send".to_owned() } else { capitalize(&channel(&channel_id)) };
            format!("{prefix}: “{}”", elide_placeholders(excerpt.or(content.as_str()).unwrap_or_default()))
        }
        "offer" => {
            let suffix = step["send"].as_str().map(|channel_id| format!(" by {}", channel(channel_id)));
            format!(
                "Offer “{}”{}",
                context.formatter.offer(&text(&step["offer"])),
                suffix.unwrap_or_default()
            )
        }
        "wait" => format!("Wait {}", duration::humanize(&wait["for"])),
        "event" => {
            let rule = wait["when"].as_str().map(|rule| format!(", if: {}", condition(context, rule)));
            format!("Wait for {}{}", text(&wait["event"]), rule.unwrap_or_default())
        }
        "condition" => format!("Wait until: {}", condition(context, &until)),
        "date" => {
            let offset = ["before", "after"]
                .into_iter()
                .find_map(|key| Some(format!("{} {key} ", duration::humanize(wait.get(key)?))));
            let date = match until.split_once('.') {
                Some(("t", id)) => context.formatter.tag(id),
                Some(("data", field)) => format!("the event's “{}”", humanize(field)),
                _ => until.clone(),
            };
            format!("Wait until {}{date}", offset.unwrap_or_default())
        }
        "branch" => "Take the first path that applies".to_owned(),
        "order" => format!("Order: {}", humanize(&text(&step["order"]))),
        "goal" => format!("Goal: {}", humanize(&text(&step["goal"]))),
        "set_tag" => {
            let tags =
                step["set_tag"].as_object().into_iter().flatten().map(|(id, _)| context.formatter.tag(id));
            format!("Set: {}", Vec::from_iter(tags).join(", "))
        }
        _ => format!("Exit: {}", humanize(&text(&step["exit"]))),
    }
}

/// The outcomes of a step, the usual one first.
pub(super) fn transitions(context: &PageContext, step: &Json) -> Vec<Transition> {
    let transition = |key: &str, label: &str| {
        let key = if step[key].is_object() { format!("{key}.then") } else { key.to_owned() };
        let target = value_at(step, &Vec::from_iter(key.split('.')));
        Transition {
            to: if target.is_null() { END.to_owned() } else { text(target) },
            key,
            label: label.to_owned(),
        }
    };
    let optional = |key: &str, label: &str| step.get(key).map(|_| transition(key, label));
    let capped =
        optional("on_capped", &format!("Capped for {}", duration::humanize(&step["on_capped"]["after"])));
    let timeout = step["wait"]
        .get("timeout")
        .map(|after| transition("else", &format!("After {}", duration::humanize(after))));
    let ignored_after =
        step["on_ignore"].get("after").map_or_else(|| "90 days".to_owned(), duration::humanize);
    let (first, others) = match kind(context, step) {
        "message" if !answers::all(step).is_empty() => {
            let answered = answers::all(step).iter().enumerate();
            let answered = answered.map(|(index, answer)| {
                transition(&format!("answers.{index}.then"), &answers::describe(answer))
            });
            let ignored = transition("on_ignore.then", &format!("No answer for {ignored_after}"));
            return answered.chain([ignored]).chain(optional("else", "Not sent")).chain(capped).collect();
        }
        "message" => (transition("then", "Sent"), [optional("else", "Not sent"), capped, None]),
        "offer" => {
            let ignored = transition("on_ignore.then", &format!("Ignored for {ignored_after}"));
            (
                transition("on_accept", "Accepted"),
                [Some(transition("on_reject", "Declined")), Some(ignored), capped],
            )
        }
        "event" => (transition("then", "Event arrives"), [timeout, None, None]),
        "condition" => (transition("then", "Condition holds"), [timeout, None, None]),
        "date" if step["wait"].get("before").or(step["wait"].get("after")).is_some() => {
            (transition("then", "In time"), [optional("else", "No date, or past"), None, None])
        }
        "date" => (transition("then", "On the date"), [optional("else", "No date"), None, None]),
        "order" => (transition("then", "Done"), [Some(transition("else", "Failed")), None, None]),
        "branch" => {
            let paths = step["branch"].as_array().map_or(&[][..], Vec::as_slice);
            let label = |index: usize| match paths[index]["when"].as_str() {
                Some(rule) => format!("{}. {}", index + 1, condition(context, rule)),
                None if index + 1 == paths.len() => "Otherwise".to_owned(),
                None => format!("Path {}", index + 1),
            };
            return (0..paths.len())
                .map(|index| transition(&format!("branch.{index}.then"), &label(index)))
                .collect();
        }
        "exit" => return Vec::new(),
        _ => (transition("then", "Next step"), [None, None, None]),
    };
    [first].into_iter().chain(others.into_iter().flatten()).collect()
}

/// Adds or removes the keys that the compiler accepts only together with another key.
pub(super) fn complete(step: &mut Json) {
    let pairs: [(&[&str], &[&str], &str); 4] = [
        (&["wait", "timeout"], &["else"], END),
        (&["on_ignore"], &["on_ignore", "after"], "90d"),
        (&["on_ignore"], &["on_ignore", "then"], END),
        (&["on_capped", "after"], &["on_capped", "then"], END),
    ];
    for (trigger_key, required_key, default) in pairs {
        if !value_at(step, trigger_key).is_null() && value_at(step, required_key).is_null() {
            set(step, required_key, default.into());
        }
    }
    if step["offer"].is_string() && step["send"].is_null() {
        set(step, &["arbitrate"], Json::Null);
        set(step, &["on_ignore", "from"], Json::Null);
    }
    if step["on_capped"]["after"].is_null() {
        set(step, &["on_capped"], Json::Null);
    }
}

/// Inserts a step on the transitions `keys` of the step at `from`, or before the first step. Returns its position.
pub(super) fn insert(
    context: &PageContext,
    item: &mut Json,
    from: Option<usize>,
    keys: &[&str],
    kind: &str,
) -> Option<usize> {
    let next = match from {
        Some(from) => {
            transitions(context, all(item).get(from)?)
                .into_iter()
                .find(|transition| keys.contains(&&*transition.key))?
                .to
        }
        None => all(item).first().map_or_else(|| END.to_owned(), |first| text(&first["id"])),
    };
    let mut step = match kind {
        "message" => {
            json!({"message": {"channel": "preferred", "purpose": "marketing", "content": {"text": ""}}})
        }
        "offer" => json!({"offer": "", "send": "preferred", "on_ignore": {"after": "7d"}}),
        "wait" => json!({"wait": {"for": "1d"}}),
        "event" => json!({"wait": {"event": "", "timeout": "7d"}}),
        "condition" => json!({"wait": {"until": "", "timeout": "7d"}}),
        "date" => json!({"wait": {"until": tomorrow(context)}}),
        "branch" => json!({"branch": [{}, {}]}),
        "order" => json!({"order": ""}),
        "goal" => json!({"goal": "converted"}),
        "set_tag" => json!({"set_tag": {}}),
        _ => json!({"exit": "stopped"}),
    };
    let label = KINDS.iter().find(|definition| definition.0 == kind)?.1;
    let id = unique_slug(label, |id| position(item, id).is_some());
    step["id"] = id.as_str().into();
    transitions(context, &step).iter().for_each(|transition| set_target(&mut step, transition, &next));
    let steps = item["steps"].as_array_mut()?;
    if let Some(predecessor) = from.and_then(|from| steps.get_mut(from)) {
        transitions(context, predecessor)
            .iter()
            .filter(|transition| keys.contains(&&*transition.key))
            .for_each(|transition| set_target(predecessor, transition, &id));
        complete(predecessor);
    }
    let index = from.map_or(0, |from| from + 1);
    steps.insert(index, step);
    Some(index)
}

/// Removes a step, and redirects its incoming transitions to its first successor.
pub(super) fn remove(context: &PageContext, item: &mut Json, index: usize) {
    let Some(step) = item["steps"].as_array_mut().map(|steps| steps.remove(index)) else { return };
    let id = text(&step["id"]);
    let next = transitions(context, &step).into_iter().map(|transition| transition.to).find(|to| *to != id);
    let next = next.as_deref().unwrap_or(END);
    redirect(context, item, &id, next);
    if let (0, Some(start), Some(steps)) = (index, position(item, next), item["steps"].as_array_mut()) {
        steps[..=start].rotate_right(1);
    }
}

/// Replaces every reference to the step `from` with `to`.
pub(super) fn redirect(context: &PageContext, item: &mut Json, from: &str, to: &str) {
    for step in item["steps"].as_array_mut().into_iter().flatten() {
        transitions(context, step)
            .iter()
            .filter(|transition| transition.to == from)
            .for_each(|transition| set_target(step, transition, to));
    }
    let migrations = item.get_mut("migrate").and_then(Json::as_object_mut).into_iter().flatten();
    migrations.filter(|(_, target)| text(target) == from).for_each(|(_, target)| *target = to.into());
}

pub(super) fn tomorrow(context: &PageContext) -> String {
    context.formatter.now().date().tomorrow().map(|day| day.to_string()).unwrap_or_default()
}

/// Describes a rule in words. To save space in the diagram, omits a leading `has(t.x)` that only guards a test of the same attribute.
fn condition(context: &PageContext, rule: &str) -> String {
    let guarded = rule.strip_prefix("has(").and_then(|rest| rest.split_once(") && "));
    let test = guarded.filter(|(tag, test)| test.starts_with(&format!("{tag} ")));
    rules::sentence(context, test.map_or(rule, |(_, test)| test))
}

fn set_target(step: &mut Json, transition: &Transition, to: &str) {
    set(step, &Vec::from_iter(transition.key.split('.')), to.into());
}
