//! Fingerprints for idempotency keys: two calls are the same if they differ only in timestamps.
//!
//! A retry may carry a new time. Reusing an id for different content is refused, since the old result would pass for the new one.
//! For retention, see [`crate::customer::dedupe`].

use crate::command::outcome::Outcome;
use crate::command::respond::{Response, ResponseTarget};
use crate::command::text_reply::TextReply;
use crate::customer::dedupe::CallContents;
use playbook::base::decision_request::{DecisionRequest, Delivery, OfferChoice};
use playbook::base::response::ResponseBy;
use playbook::base::spelling::word_key;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Value;

/// The refusal of an id that names something else already.
pub(super) fn id_taken(field: &str, id: &str) -> Outcome {
    let detail = format!("{field} {id} was used before, with other contents; send a new one");
    Outcome::refused("id_taken", detail)
}

pub(super) fn question(asked: &DecisionRequest) -> CallContents {
    let delivery = match asked.delivery {
        Delivery::Caller => "caller",
        Delivery::Outbox | Delivery::OutboxNow => "outbox",
        Delivery::Later => "later",
    };
    let mut context = String::new();
    write_value(&asked.context, &mut context);
    let (channel, purpose) =
        (word_key(&asked.channel), word_key(asked.purpose.as_deref().unwrap_or_default()));
    let limit = asked.limit.to_string();
    let mut said = vec![
        &*channel,
        asked.placement.as_deref().unwrap_or_default(),
        asked.direction.word(),
        &*purpose,
        &*context,
        &*limit,
        asked.line.as_deref().unwrap_or_default(),
        delivery,
    ];
    match &asked.about {
        None => {}
        Some(OfferChoice::Offers(ids)) => said.extend(ids.iter().map(|id| &**id)),
        Some(OfferChoice::UseCase(id)) => said.extend(["use case", id]),
    }
    CallContents::of(&said)
}

/// What a response says of what it is about. The same contact may be named in several ways.
pub(super) fn response(said: &Response, about: &ResponseTarget) -> CallContents {
    let decision = said.decision_id.as_deref().unwrap_or_default();
    CallContents::of(&[
        about.contact.as_deref().unwrap_or(decision),
        &about.subject.offer,
        said.kind.word(),
        if said.by == ResponseBy::Agent { "agent" } else { "customer" },
        said.reason.as_deref().unwrap_or_default(),
    ])
}

/// What a customer wrote, and what to.
pub(super) fn text(written: &TextReply) -> CallContents {
    CallContents::of(&[
        &word_key(&written.channel),
        written.text.trim(),
        written.contact_id.as_deref().unwrap_or_default(),
        written.language.as_deref().unwrap_or_default(),
        written.line.as_deref().unwrap_or_default(),
    ])
}

/// A value as text, the same for 2 and 2.0, and for all times.
fn write_value(value: &Value, out: &mut String) {
    match value {
        Value::Null => out.push('~'),
        Value::Bool(truth) => *out += if *truth { "yes" } else { "no" },
        Value::Int(whole) => *out += &(*whole as f64).to_string(),
        Value::Number(number) => *out += &number.to_string(),
        Value::Text(text) if Timestamp::parse(text).is_some() => out.push('@'),
        Value::Text(text) => *out += &format!("{text:?}"),
        Value::List(items) => {
            out.push('[');
            for item in items {
                write_value(item, out);
                out.push(',');
            }
            out.push(']');
        }
        Value::Map(entries) => {
            out.push('{');
            for (key, value) in entries.iter() {
                *out += &format!("{key:?}:");
                write_value(value, out);
                out.push(',');
            }
            out.push('}');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::decision_request::Direction;

    #[test]
    fn a_request_fingerprint_ignores_timestamps() {
        let ask = |key: &str, value: Value| DecisionRequest {
            context: Value::Map([(key.to_owned(), value)].into()),
            ..DecisionRequest::plain("app", Direction::Inbound)
        };
        let text = |text: &str| Value::Text(text.to_owned());
        let check = |one: DecisionRequest, other: DecisionRequest, expected: bool| {
            assert_eq!(question(&one) == question(&other), expected, "{one:?} and {other:?}");
        };
        check(ask("n", Value::Int(2)), ask("n", Value::Number(2.0)), true);
        check(ask("now", text("2026-03-01T09:00:00Z")), ask("now", text("2026-03-01T09:00:07Z")), true);
        check(ask("page", text("home")), ask("page", text("bill")), false);
        check(ask("a", text("1")), ask("a", Value::Int(1)), false);
        let spelt = DecisionRequest { channel: "App".into(), ..ask("n", Value::Null) };
        check(ask("n", Value::Null), spelt, true);
        check(ask("n", Value::Null), DecisionRequest { limit: 1, ..ask("n", Value::Null) }, false);
        let about = |ids: &[&str]| DecisionRequest {
            about: Some(OfferChoice::Offers(ids.iter().map(|id| (*id).into()).collect())),
            ..ask("n", Value::Null)
        };
        check(about(&["a"]), about(&["a"]), true);
        check(about(&["a"]), about(&["b"]), false);
        check(about(&["a"]), ask("n", Value::Null), false);
    }
}
