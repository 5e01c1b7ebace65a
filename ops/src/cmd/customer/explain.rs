//! `rapport customer explain`: the trace of one message or decision.
//!
//! Prints the result first, then the timeline, then the decision with its reasons.

use super::{decision_text, labels, path};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Show, Table, show_or};
use node_api::explanation::ExplanationAnswer;
use node_api::history::OfferQuery;
use node_api::trace::{TraceAnswer, TracedMessage};
use node_api::url::encode;

/// Fetches and prints the trace.
pub fn run(id: &str, subject_id: &str, offer: Option<&str>, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let query = OfferQuery { offer: offer.map(str::to_owned) };
    let trace =
        client.query::<TraceAnswer>(&path(id, &format!("/explain/{}", encode(subject_id)))?, &query)?;
    trace.print(format, &render(&trace, offer));
    Ok(())
}

fn render(trace: &TraceAnswer, offer: Option<&str>) -> String {
    let mut page = match &trace.message {
        None => summarize_decision(trace),
        Some(message) => summarize_message(trace, message),
    };
    let timeline = timeline_table(trace);
    if !timeline.is_empty() {
        page.push_str(&format!("\n\nWhat happened\n{timeline}"));
    }
    if let Some(reason) = &trace.unexplained {
        page.push_str(&format!("\n\nno decision to explain: {reason}"));
    }
    if let Some(explanation) = &trace.decision {
        page.push_str(&format!("\n\n{}", decision_text::render(&explanation.decision, Some(explanation))));
        let top_offer = decision_text::render_top_offer(&explanation.decision);
        if !top_offer.is_empty() {
            page.push_str(&format!("\n\n{top_offer}"));
        }
        if explanation.inputs_expired {
            page.push_str(
                "\n\nNot replayed: the inputs of this decision have expired (decision_inputs_days).",
            );
        } else if let Some(offer) = offer {
            page.push_str(&format!("\n{}", decision_text::render_candidate(explanation, offer)));
        }
    }
    page
}

/// Summarises the message's outcome in one or two sentences.
fn summarize_message(trace: &TraceAnswer, message: &TracedMessage) -> String {
    let customer = &trace.customer;
    let channel = &message.channel;
    let state = &*message.state;
    let items = trace.decision.as_ref().map_or(&[][..], |explanation| &explanation.decision.items);
    let subject = match (&message.offer, &message.journey, &message.step) {
        (Some(offer), ..) => labels::title_in(items, offer),
        (None, Some(journey), Some(step)) => format!("the text of step {step} of journey {journey}"),
        (None, Some(journey), None) => format!("the text of journey {journey}"),
        (None, None, _) => "a service message".to_owned(),
    };
    let sent = match message.sent_at {
        Some(at) => format!("{customer} got {subject} by {channel}, sent {}", at.show()),
        None => format!("{customer} got {subject} by {channel}"),
    };
    if message.from == "external" {
        return format!("Another tool contacted {customer} by {channel} about {subject}.");
    }
    if let Some(waiting) = &message.waiting {
        let error = waiting.last_error.as_ref().map_or_else(String::new, |error| format!(" ({error})"));
        let reason = labels::waiting(&waiting.reason);
        let next_attempt = waiting.next_at.show();
        return format!(
            "{subject} has not been sent to {customer} yet: {reason}{error}. Next try by {channel}: {next_attempt}."
        );
    }
    match (message.answer.as_deref(), state) {
        (Some("accepted"), _) => format!("{sent}, and accepted."),
        (Some("accepted_late"), _) => format!("{sent}, and accepted after the response window closed."),
        (Some("rejected"), _) => format!("{sent}, and declined."),
        (_, "sent" | "delivered" | "seen" | "clicked") => {
            format!("{sent}, and has not answered. The message is {state}.")
        }
        (_, "reserved") => {
            format!(
                "{subject} is reserved for {customer} by {channel}; nobody has reported that it was sent."
            )
        }
        _ => {
            let reason = message
                .given_up
                .as_ref()
                .map_or_else(|| format!("it is {state}"), |unsent| unsent.detail.clone());
            format!("{customer} did not get {subject} by {channel}: {reason}.")
        }
    }
}

/// Summarises a decision that reserved no contact.
fn summarize_decision(trace: &TraceAnswer) -> String {
    let customer = &trace.customer;
    let Some(ExplanationAnswer { decision, .. }) = &trace.decision else {
        return format!("No offer to {customer} is on record.");
    };
    let channel = &decision.channel;
    let at = decision.at.show();
    let Some(first) = decision.items.first() else {
        return format!(
            "{customer} was offered nothing by {channel} {at}{}.",
            labels::main_exclusion_reason(decision)
        );
    };
    let response =
        match trace.steps.iter().rfind(|step| matches!(&*step.event, "accepted" | "rejected" | "clicked")) {
            Some(step) => {
                let other_offer = step.detail.as_ref().filter(|detail| **detail != first.offer);
                let other_offer = other_offer.map_or_else(String::new, |detail| format!(" {detail}"));
                format!("{customer} {}{other_offer} {}", step.event, step.at.show())
            }
            None => "no answer is known".to_owned(),
        };
    let title = labels::title(&first.offer, &first.title);
    format!("{customer} was offered {title} first, by {channel} {at}; {response}.")
}

fn timeline_table(trace: &TraceAnswer) -> Table {
    let mut table = Table::new(&["at", "what", ""]).indented(2);
    if let Some(message) = &trace.message {
        let label = if message.from == "external" { "reported" } else { "decided" };
        table.push(&[&message.decided_at, &label, &format!("contact {}", message.contact_id)]);
    }
    for step in &trace.steps {
        let times = if step.times > 1 { format!(", {} times", step.times) } else { String::new() };
        table.row([
            show_or(&step.at, "time not known"),
            labels::step(&step.event) + &times,
            show_or(&step.detail, ""),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::{Value, json};

    fn describe(message: &Value, steps: &Value) -> String {
        let mut merged = json!({"from": "decision", "offer": "data-m", "journey": null, "step": null, "channel": "sms",
            "contact_id": "c-1", "decided_at": "2026-03-01T09:00:00Z", "sent_at": null, "answer": null, "waiting": null, "given_up": null});
        merged.as_object_mut().unwrap().extend(message.as_object().unwrap().clone());
        render(&fixture(json!({"customer": "ann", "message": merged, "steps": steps})), None)
    }

    #[test]
    fn output_starts_with_a_summary() {
        let check = |message: Value, expected: &str| {
            let text = describe(&message, &json!([]));
            assert_eq!(text.lines().next(), Some(expected));
        };
        let sent = "2026-03-01T09:00:05.5Z";
        check(
            json!({"state": "clicked", "sent_at": sent, "answer": "accepted"}),
            "ann got data-m by sms, sent 2026-03-01 09:00:05Z, and accepted.",
        );
        check(
            json!({"state": "delivered", "sent_at": sent}),
            "ann got data-m by sms, sent 2026-03-01 09:00:05Z, and has not answered. The message is delivered.",
        );
        check(
            json!({"state": "reserved", "waiting": {"reason": "gateway_down", "last_error": "nobody listens", "next_at": "2026-03-01T09:15:00Z"}}),
            "data-m has not been sent to ann yet: the gateway is down (nobody listens). Next try by sms: 2026-03-01 09:15:00Z.",
        );
        check(
            json!({"state": "failed", "given_up": {"detail": "the gateway refused it: no such number"}}),
            "ann did not get data-m by sms: the gateway refused it: no such number.",
        );
        check(
            json!({"state": "sent", "from": "journey", "offer": null, "journey": "welcome", "step": "hello", "sent_at": sent}),
            "ann got the text of step hello of journey welcome by sms, sent 2026-03-01 09:00:05Z, and has not answered. The message is sent.",
        );
    }

    #[test]
    fn every_attempt_and_receipt_is_listed_with_its_time() {
        let steps = json!([
            {"event": "not_taken", "at": "2026-03-01T09:01:00Z", "times": 3, "detail": "nobody listens"},
            {"event": "sent", "at": "2026-03-01T09:02:00Z", "times": 1, "detail": null},
            {"event": "seen", "at": null, "times": 1, "detail": null},
        ]);
        let text = describe(&json!({"state": "seen"}), &steps);
        for line in [
            "2026-03-01 09:00:00Z  decided",
            "2026-03-01 09:01:00Z  not accepted by the gateway, 3 times  nobody listens",
            "2026-03-01 09:02:00Z  sent",
            "time not known        seen",
        ] {
            assert!(text.contains(line), "{line:?} in\n{text}");
        }
    }

    #[test]
    fn decision_without_a_message_shows_offer_and_response() {
        let check = |items: Value, steps: Value, expected: &str| {
            let decision = json!({"channel": "app", "at": "2026-03-01T09:00:00Z", "items": items,
                "withheld": [{"code": "cap", "offers": 1}, {"code": "consent", "offers": 9}]});
            let trace = json!({"customer": "ann", "message": null, "steps": steps, "decision": decision, "unexplained": null});
            assert_eq!(render(&fixture(trace), None).lines().next(), Some(expected));
        };
        check(
            json!([{"offer": "data-m", "rank": 1}]),
            json!([{"event": "accepted", "at": "2026-03-01T10:00:00Z", "times": 1, "detail": "data-m"}]),
            "ann was offered data-m first, by app 2026-03-01 09:00:00Z; ann accepted 2026-03-01 10:00:00Z.",
        );
        check(json!([]), json!([]), "ann was offered nothing by app 2026-03-01 09:00:00Z: no consent.");
    }
}
