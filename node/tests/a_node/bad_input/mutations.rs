//! The ways a field can be wrong.

use super::bodies::Body;
use serde_json::{Map, Value as Json, json};

/// What is wrong with a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Every kind but a key given twice; only in the list of what is let through.
    Any,
    /// Another type.
    Type,
    /// Nothing, where something is needed.
    Null,
    Absent,
    /// A key nobody knows.
    Unknown,
    /// A key given twice.
    Twice,
    Long,
    Control,
    Empty,
    EmptyList,
    EmptyMap,
    /// A number below, above and beside what is meant.
    Small,
    Huge,
    Fraction,
    /// A text that is none of the words, or no time.
    Word,
    /// A time far ahead, or long ago.
    Late,
    Early,
    /// Before what it has to follow.
    Order,
    /// An object as the list of its values.
    Positional,
}

/// A body with one field wrong.
pub struct Mutation {
    pub kind: Kind,
    /// The field's path: `context.place.lat`, `[1].purpose`; empty: the body itself.
    pub field: String,
    pub text: String,
    /// What the error has to say, one of these.
    pub names: Vec<String>,
}

impl Mutation {
    pub fn display_text(&self) -> String {
        format!("{:?} {}", self.kind, self.text.chars().take(300).collect::<String>())
    }
}

/// Stands for JSON that no value is.
const RAW: &str = "~raw~";
/// Put before a key that is there already.
const AGAIN: &str = "~again~";

/// Every slip of a body.
pub fn for_body(body: &Body) -> Vec<Mutation> {
    let mut slips = Vec::new();
    for path in paths(&body.right) {
        mutate_field(body, &path, &mut slips);
    }
    if body.right[1]["expires_at"].is_string() {
        let mut wrong = body.right.clone();
        wrong[1]["expires_at"] = wrong[1]["at"].clone();
        let names = vec!["expires_at".to_owned()];
        slips.push(Mutation {
            kind: Kind::Order,
            field: "[1].expires_at".into(),
            text: wrong.to_string(),
            names,
        });
    }
    if body.right["unset"].is_array() {
        for again in ["old", "age"] {
            let mut wrong = body.right.clone();
            wrong["unset"] = json!(["old", again]);
            let names = vec![again.to_owned()];
            slips.push(Mutation { kind: Kind::Twice, field: "unset".into(), text: wrong.to_string(), names });
        }
    }
    slips
}

fn mutate_field(body: &Body, path: &[Step], mutations: &mut Vec<Mutation>) {
    let field = describe(path);
    let value = at(&body.right, path);
    let is_optional = body.optional.contains(&field.trim_start_matches("[0].").trim_start_matches("[1]."));
    let mut put = |kind: Kind, wrong: Json, raw: &str| {
        let mut whole = body.right.clone();
        *at_mut(&mut whole, path) = wrong;
        let text = whole.to_string().replace(&format!("\"{RAW}\""), raw).replace(AGAIN, "");
        mutations.push(Mutation { kind, field: field.clone(), text, names: names(path) });
    };
    for other in
        [json!(null), json!(true), json!(7), json!(1.5), json!("text"), json!([]), json!({}), json!([7])]
    {
        match (value, &other) {
            (_, Json::Null) if is_optional || path.is_empty() => {}
            (_, Json::Null) => put(Kind::Null, other, ""),
            (Json::Number(number), Json::Number(_)) if number.is_f64() => {}
            (Json::Number(_), Json::Number(other)) if other.is_i64() => {}
            (Json::Number(_), Json::Number(_)) => put(Kind::Fraction, other, ""),
            (Json::Bool(_), Json::Bool(_)) => {}
            (Json::String(_), Json::String(_)) => {}
            (Json::Array(_), Json::Array(items)) if items.is_empty() => put(Kind::EmptyList, other, ""),
            (Json::Object(_), Json::Object(_)) => put(Kind::EmptyMap, other, ""),
            _ => put(Kind::Type, other, ""),
        }
    }
    match value {
        Json::String(text) => {
            put(Kind::Long, json!("x".repeat(70_000)), "");
            put(Kind::Control, json!(format!("{text}\u{0}")), "");
            put(Kind::Empty, json!(""), "");
            if text.contains("T0") || field.ends_with("at") {
                put(Kind::Word, json!("noon"), "");
                put(Kind::Word, json!("2026-10-01T09:00:00"), "");
                put(Kind::Word, json!("2026-13-01T09:00:00Z"), "");
                put(Kind::Late, json!("9998-01-01T00:00:00Z"), "");
                put(Kind::Early, json!("0001-01-02T00:00:00Z"), "");
            } else if ["direction", "response", "by", "state", "specversion", "set.plan"]
                .iter()
                .any(|word| field.ends_with(word))
            {
                put(Kind::Word, json!("perhaps"), "");
                // The values of an enum tag are taken in any case.
                if !field.ends_with("set.plan") {
                    put(Kind::Word, json!(text.to_uppercase() + " "), "");
                }
            }
        }
        Json::Number(_) => {
            put(Kind::Small, json!(-1), "");
            for huge in ["1e999", "-1e999", "NaN", "Infinity", "0x10", "01"] {
                put(Kind::Huge, json!(RAW), huge);
            }
            if value.is_i64() || value.is_u64() {
                put(Kind::Huge, json!(RAW), "18446744073709551616");
                put(Kind::Huge, json!(RAW), "1e300");
            }
        }
        Json::Object(fields) => mutate_keys(body, path, fields, mutations),
        _ => {}
    }
}

fn mutate_keys(body: &Body, path: &[Step], fields: &Map<String, Json>, mutations: &mut Vec<Mutation>) {
    let mut put = |kind: Kind, step: Option<&str>, named: Vec<String>, wrong: Json| {
        let mut whole = body.right.clone();
        *at_mut(&mut whole, path) = wrong;
        let inner: Vec<Step> =
            path.iter().cloned().chain(step.map(|key| Step::Key(key.to_owned()))).collect();
        let text = whole.to_string().replace(AGAIN, "");
        mutations.push(Mutation { kind, field: describe(&inner), text, names: named });
    };
    let mut more = fields.clone();
    more.insert("zzzz".to_owned(), json!(1));
    put(Kind::Unknown, None, vec!["zzzz".to_owned()], Json::Object(more));
    put(Kind::Positional, None, names(path), Json::Array(fields.values().cloned().collect()));
    for (key, value) in fields {
        let inner: Vec<Step> = path.iter().cloned().chain([Step::Key(key.clone())]).collect();
        let mut twice = fields.clone();
        twice.insert(format!("{AGAIN}{key}"), value.clone());
        put(Kind::Twice, Some(key), vec![key.clone()], Json::Object(twice));
        let free = ["context", "set"].iter().any(|free| describe(path).starts_with(free));
        let plain = describe(&inner);
        let plain = plain.trim_start_matches("[0].").trim_start_matches("[1].");
        if !free && !body.optional.contains(&plain) {
            let mut less = fields.clone();
            less.remove(key);
            put(Kind::Absent, Some(key), vec![key.clone()], Json::Object(less));
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Key(String),
    Item(usize),
}

/// The path of the value and of everything in it.
fn paths(value: &Json) -> Vec<Vec<Step>> {
    let inner: Vec<(Step, &Json)> = match value {
        Json::Object(fields) => fields.iter().map(|(key, value)| (Step::Key(key.clone()), value)).collect(),
        Json::Array(items) => items.iter().enumerate().map(|(at, item)| (Step::Item(at), item)).collect(),
        _ => Vec::new(),
    };
    let of_inner = inner.into_iter().flat_map(|(step, value)| {
        paths(value).into_iter().map(move |rest| [vec![step.clone()], rest].concat())
    });
    [Vec::new()].into_iter().chain(of_inner).collect()
}

fn at<'a>(value: &'a Json, path: &[Step]) -> &'a Json {
    path.iter().fold(value, |value, step| match step {
        Step::Key(key) => &value[key],
        Step::Item(item) => &value[item],
    })
}

fn at_mut<'a>(value: &'a mut Json, path: &[Step]) -> &'a mut Json {
    path.iter().fold(value, |value, step| match step {
        Step::Key(key) => &mut value[key],
        Step::Item(item) => &mut value[item],
    })
}

fn describe(path: &[Step]) -> String {
    path.iter().fold(String::new(), |text, step| match step {
        Step::Key(key) if text.is_empty() => key.clone(),
        Step::Key(key) => format!("{text}.{key}"),
        Step::Item(item) => format!("{text}[{item}]"),
    })
}

/// Names of a field that an error may use: its path, or its key, and for an item of the body its place.
fn names(path: &[Step]) -> Vec<String> {
    let key = path.iter().rev().find_map(|step| match step {
        Step::Key(key) => Some(key.clone()),
        Step::Item(_) => None,
    });
    if describe(path).ends_with("].text") {
        return vec!["all.yaml".to_owned(), "[0].text".to_owned()];
    }
    let names: Vec<String> =
        [describe(path)].into_iter().chain(key).filter(|name| !name.is_empty()).collect();
    if names.is_empty() { vec![String::new()] } else { names }
}
