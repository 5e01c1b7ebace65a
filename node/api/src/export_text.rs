//! Renders a customer's export as text for the data subject, with a section per kind of data and a label for every value.
//!
//! It leaves out what only a program can read, and says that the JSON has it.

use playbook::Timestamp;
use serde_json::{Value as Json, json};

/// The JSON pointer and heading of each section. Other fields follow under their own names.
const SECTIONS: [(&str, &str); 11] = [
    ("/view", "What is known now: attributes, other ids, consents and products"),
    ("/consent_history", "Consents and opt-outs, oldest first"),
    ("/contacts", "Messages and other contacts, newest first"),
    ("/decisions", "Decisions about what to offer, newest first"),
    ("/plans", "Price plans"),
    ("/adapters/tmf", "Records received from other systems"),
    ("/adapters/addresses", "Addresses, and the blocklists that they are on"),
    ("/adapters/campaign_rejects", "Campaigns that could not decide"),
    ("/adapters/test_recipients", "Entries in the list of test recipients"),
    ("/adapters/erasure_requests", "Requests for erasure"),
    ("/facts", "Events reported to other systems"),
];
/// The fields of contacts, decisions and facts that are references, scores or counters.
const TECHNICAL_FIELDS: [&str; 8] = [
    "decision_id",
    "contact_id",
    "request_id",
    "response_id",
    "playbook",
    "lineage",
    "counts",
    "subject_hash",
];
const CLOSING: &str =
    "Internal references, scores and counters are left out here. The same export as JSON has them.";

/// Renders the whole export.
pub fn render(export: &Json) -> String {
    let mut rest = export.clone();
    simplify(&mut rest);
    let mut take = |path: &str| rest.pointer_mut(path).map(Json::take).unwrap_or_default();
    let customer = scalar(&take("/customer"));
    let at = scalar(&take("/exported_at"));
    let mut sections: Vec<(String, Json)> =
        SECTIONS.iter().map(|(path, heading)| ((*heading).to_owned(), take(path))).collect();
    let adapters = take("/adapters");
    let others = [&adapters, &rest].into_iter().filter_map(Json::as_object).flatten();
    sections.extend(
        others
            .filter(|(_, content)| !is_empty(content))
            .map(|(name, content)| (name.replace('_', " "), content.clone())),
    );
    let mut lines = vec![format!("Data stored about {customer}, as of {at}")];
    for (heading, content) in sections {
        lines.extend([String::new(), heading.clone(), "-".repeat(heading.len())]);
        lines.extend(if is_empty(&content) { vec!["None.".to_owned()] } else { outline(&content) });
    }
    lines.extend([String::new(), CLOSING.to_owned()]);
    lines.join("\n") + "\n"
}

fn simplify(export: &mut Json) {
    export["state"] = Json::Null;
    for decision in export["decisions"].as_array_mut().into_iter().flatten() {
        let offer = |item: &Json| {
            let reasons =
                item["reasons"].as_array().into_iter().flatten().map(|reason| reason["text"].clone());
            json!({"offer": item.get("title").unwrap_or(&item["offer"]), "because": Json::from_iter(reasons)})
        };
        let offers = Json::from_iter(decision["items"].as_array().into_iter().flatten().map(offer));
        *decision = json!({"at": decision["at"], "channel": decision["channel"], "context": decision["context"], "offers": offers});
    }
    if let Some(facts) = export["facts"].as_array_mut() {
        // They have a section of their own.
        facts.retain(|fact| fact["type"] != "rapport.decision");
        for fact in facts {
            *fact = json!({"time": fact["time"], "type": fact["type"], "customer": fact["subject"], "data": fact["data"]});
        }
    }
    export.pointer_mut("/view/open_decisions").into_iter().for_each(remove_technical_fields);
    remove_technical_fields(&mut export["contacts"]);
    remove_technical_fields(&mut export["facts"]);
}

fn remove_technical_fields(value: &mut Json) {
    match value {
        Json::Object(fields) => {
            fields.retain(|name, _| !TECHNICAL_FIELDS.contains(&name.as_str()));
            fields.values_mut().for_each(remove_technical_fields);
        }
        Json::Array(items) => items.iter_mut().for_each(remove_technical_fields),
        _ => {}
    }
}

fn outline(value: &Json) -> Vec<String> {
    let mut lines = Vec::new();
    match value {
        Json::Object(fields) => {
            for (name, value) in fields.iter().filter(|(_, value)| !is_empty(value)) {
                let name = printable(&name.replace('_', " "));
                if value.is_object() || value.is_array() {
                    lines.push(format!("{name}:"));
                    lines.extend(outline(value).iter().map(|line| format!("  {line}")));
                } else {
                    lines.push(format!("{name}: {}", scalar(value)));
                }
            }
        }
        Json::Array(items) => {
            for (ix, line) in items.iter().flat_map(|item| outline(item).into_iter().enumerate()) {
                lines.push(format!("{} {line}", if ix == 0 { '-' } else { ' ' }));
            }
        }
        other => lines.push(scalar(other)),
    }
    lines
}

fn scalar(value: &Json) -> String {
    match value {
        Json::String(text) => match Timestamp::parse(text).filter(|_| text.ends_with('Z')) {
            Some(time) => time.to_jiff().strftime("%-d %B %Y, %H:%M:%S UTC").to_string(),
            None => printable(text),
        },
        Json::Bool(flag) => if *flag { "yes" } else { "no" }.to_owned(),
        other => other.to_string(),
    }
}

/// Replaces control characters, so that external text can't break the outline or inject terminal escapes.
fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

fn is_empty(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Array(items) => items.is_empty(),
        Json::Object(fields) => fields.values().all(is_empty),
        _ => false,
    }
}
