//! Human-readable text for offers and responses. The labels of single codes are shared with the console.

use crate::output::{Show, format_percent, show_or};
pub use node_api::code_labels::{arm, basis, reason, response_label, step, waiting};
use node_api::customer::{ContactAnswer, GivenAnswer, JourneyAnswer};
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::order::OrderAnswer;
use playbook::Name;

/// The offer's title, or its id if it has none.
pub fn title(offer: &str, title: &Option<Name>) -> String {
    title.as_deref().unwrap_or(offer).show()
}

/// Like [`title`], looking the offer up in `items`.
pub fn title_in(items: &[ItemAnswer], offer: &str) -> String {
    title(offer, &items.iter().find(|item| *item.offer == *offer).and_then(|item| item.title.clone()))
}

/// The title followed by the offer's id, which other commands take as an argument.
pub fn title_and_id(offer: &str, title: &Option<Name>) -> String {
    match title {
        Some(title) if **title != *offer => format!("{} ({offer})", title.show()),
        _ => offer.show(),
    }
}

/// The contact's offer title, or a journey message's text truncated to `characters_max`.
pub fn subject(contact: &ContactAnswer, characters_max: usize) -> String {
    match (contact.text.as_deref().map(Show::show), &contact.journey) {
        (Some(text), _) => match text.char_indices().nth(characters_max) {
            Some((end, _)) => format!("\"{}…\"", text[..end].trim_end()),
            None => format!("\"{text}\""),
        },
        (None, Some(journey)) => format!("a message of journey {journey}"),
        (None, None) => title(&contact.offer, &contact.title),
    }
}

/// Joins `reasons` with the explanation's reasons, or else the decision's. Falls back to the propensity if there are none.
pub fn selection_reasons(
    mut reasons: Vec<String>,
    item: &ItemAnswer,
    explanation: Option<&ExplanationAnswer>,
) -> String {
    match explanation.and_then(|explanation| explanation.speaks_for.get(&item.offer)) {
        Some(explained) => reasons.extend(explained.iter().map(Show::show)),
        None => reasons.extend(item.reasons.iter().map(|reason| reason.text.show())),
    }
    if !reasons.is_empty() {
        return reasons.join("; ");
    }
    // It may be only the prior, so the text claims nothing about other customers.
    format!("no personal reason; estimated chance {}", format_percent(item.propensity))
}

/// The reason that withheld the most offers, as a suffix such as `: no consent`. Empty if none was withheld.
pub fn main_exclusion_reason(decision: &DecisionAnswer) -> String {
    let most_common = decision.withheld.iter().max_by_key(|withheld| withheld.offers);
    most_common.map_or_else(String::new, |withheld| format!(": {}", reason(&withheld.code)))
}

/// The customer's response to the contact, or to the same offer elsewhere; otherwise the delivery state.
pub fn outcome(contact: &ContactAnswer, responses: &[GivenAnswer]) -> String {
    match (contact.response(responses), &*contact.state) {
        (Some(response), _) => response_label(response),
        (None, _) if contact.is_inbound() => "shown".to_owned(),
        (None, "reserved") => "not sent yet".to_owned(),
        (None, state @ ("sent" | "delivered" | "seen" | "clicked")) if contact.journey.is_none() => {
            format!("{state}, not answered yet")
        }
        (None, state) => state.to_owned(),
    }
}

/// The status of a fulfilment order, with its reason or code.
pub fn order(order: &OrderAnswer) -> String {
    let state = match &*order.state {
        "waiting" => "not acknowledged yet",
        "taken" => "acknowledged, no result yet",
        "failed" if order.doubtful => "failed, but perhaps done",
        other => other,
    };
    match order.reason.as_ref().or(order.code.as_ref()) {
        Some(detail) => format!("{state}: {}", detail.show()),
        None => state.to_owned(),
    }
}

/// The customer's current journey step, and when the journey resumes.
pub fn journey(enrolment: &JourneyAnswer) -> String {
    let step = match &enrolment.offer {
        Some(offer) => format!("offers {}", title(offer, &enrolment.title)),
        None => format!("is at {}", enrolment.step),
    };
    format!("journey {} {step}, resumes {}", enrolment.journey, show_or(&enrolment.next_at, "on an event"))
}
