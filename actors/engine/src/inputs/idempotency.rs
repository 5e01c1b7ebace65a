//! Fingerprints for idempotency keys: two calls are the same if they differ only in timestamps.
//!
//! A retry may carry a new time. Reusing an id for different content is refused, since the old result would pass for the new one.
//! For retention, see [`crate::state::dedupe`].

use crate::inputs::response::{Response, ResponseTarget, TextReply};
use crate::state::dedupe::CallFingerprint;
use playbook::base::case_folding::fold_name;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Delivery, OfferFilter};
use playbook::base::response::ResponseBy;
use playbook::{Timestamp, Value};

/// The refusal for an idempotency key that was already used with other content.
pub(crate) fn id_taken(field: &str, id: &str) -> CommandError {
    let detail = format!("{field} {id} was used before, with other contents; send a new one");
    CommandError::new("id_taken", detail)
}

pub(crate) fn request_fingerprint(request: &DecisionRequest) -> CallFingerprint {
    let delivery = match request.delivery {
        Delivery::Caller => "caller",
        Delivery::Outbox | Delivery::OutboxNow => "outbox",
        Delivery::Prefetch => "later",
    };
    let mut context = String::new();
    write_value(&request.context, &mut context);
    let channel = fold_name(&request.channel);
    let purpose = fold_name(request.purpose.as_deref().unwrap_or_default());
    let limit = request.limit.to_string();
    let mut parts = vec![
        &*channel,
        request.placement.as_deref().unwrap_or_default(),
        request.direction.as_str(),
        &*purpose,
        &*context,
        &*limit,
        request.line.as_deref().unwrap_or_default(),
        delivery,
    ];
    match &request.offer_filter {
        None => {}
        Some(OfferFilter::Offers(ids)) => parts.extend(ids.iter().map(|id| &**id)),
        Some(OfferFilter::UseCase(id)) => parts.extend(["use case", id]),
    }
    CallFingerprint::from_parts(&parts)
}

/// Uses the resolved target, because a response can identify the same contact in several ways.
pub(crate) fn response_fingerprint(response: &Response, target: &ResponseTarget) -> CallFingerprint {
    let decision = response.decision_id.as_deref().unwrap_or_default();
    CallFingerprint::from_parts(&[
        target.contact.as_deref().unwrap_or(decision),
        &target.subject.offer,
        response.kind.as_str(),
        if response.by == ResponseBy::Agent { "agent" } else { "customer" },
        response.reason.as_deref().unwrap_or_default(),
    ])
}

pub(crate) fn text_fingerprint(reply: &TextReply) -> CallFingerprint {
    CallFingerprint::from_parts(&[
        &fold_name(&reply.channel),
        reply.text.trim(),
        reply.contact_id.as_deref().unwrap_or_default(),
        reply.language.as_deref().unwrap_or_default(),
        reply.line.as_deref().unwrap_or_default(),
    ])
}

/// Writes a canonical form, in which 2 equals 2.0 and all timestamps are equal.
fn write_value(value: &Value, out: &mut String) {
    match value {
        Value::Null => out.push('~'),
        Value::Bool(flag) => *out += if *flag { "yes" } else { "no" },
        Value::Int(int) => *out += &(*int as f64).to_string(),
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
        let with_context = |key: &str, value: Value| DecisionRequest {
            context: Value::Map([(key.to_owned(), value)].into()),
            ..DecisionRequest::new("app", Direction::Inbound)
        };
        let text = |text: &str| Value::Text(text.to_owned());
        let check = |request: DecisionRequest, other: DecisionRequest, expected: bool| {
            assert_eq!(
                request_fingerprint(&request) == request_fingerprint(&other),
                expected,
                "{request:?} and {other:?}"
            );
        };
        check(with_context("n", Value::Int(2)), with_context("n", Value::Number(2.0)), true);
        check(
            with_context("now", text("2026-03-01T09:00:00Z")),
            with_context("now", text("2026-03-01T09:00:07Z")),
            true,
        );
        check(with_context("page", text("home")), with_context("page", text("bill")), false);
        check(with_context("a", text("1")), with_context("a", Value::Int(1)), false);
        let capitalised = DecisionRequest { channel: "App".into(), ..with_context("n", Value::Null) };
        check(with_context("n", Value::Null), capitalised, true);
        check(
            with_context("n", Value::Null),
            DecisionRequest { limit: 1, ..with_context("n", Value::Null) },
            false,
        );
        let with_offers = |ids: &[&str]| DecisionRequest {
            offer_filter: Some(OfferFilter::Offers(ids.iter().map(|id| (*id).into()).collect())),
            ..with_context("n", Value::Null)
        };
        check(with_offers(&["a"]), with_offers(&["a"]), true);
        check(with_offers(&["a"]), with_offers(&["b"]), false);
        check(with_offers(&["a"]), with_context("n", Value::Null), false);
    }
}
