//! Human-readable text for offers and responses. The labels of single codes are shared with the console.

use crate::output::{Show, show_or};
pub use node_api::code_labels::{arm, basis, reason, response_label, step, waiting};
use node_api::customer::{ContactAnswer, GivenAnswer, JourneyAnswer};
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::order::OrderAnswer;
use playbook::Name;

/// An offer as people call it.
pub fn title(offer: &str, title: &Option<Name>) -> String {
    title.as_deref().unwrap_or(offer).show()
}

/// The same for an offer that may be among `items`.
pub fn title_in(items: &[ItemAnswer], offer: &str) -> String {
    title(offer, &items.iter().find(|item| *item.offer == *offer).and_then(|item| item.title.clone()))
}

/// The title with the offer's id, which commands ask for.
pub fn title_and_id(offer: &str, title: &Option<Name>) -> String {
    match title {
        Some(title) if **title != *offer => format!("{} ({offer})", title.show()),
        _ => offer.show(),
    }
}

/// What a contact is about: the offer, or what a journey's message said, in so many characters.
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

/// Why an offer was chosen: `reasons`, then those of the explanation or else of the decision. Without any, its propensity.
pub fn because(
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
    let share = item.propensity;
    let (count, of) = if share >= 0.01 { (share * 100.0, "100") } else { (share * 1_000.0, "1,000") };
    format!("about {:.0} of {of} customers take it", count.max(1.0))
}

/// `: no consent`, the reason that withheld most offers; empty if none was withheld.
pub fn main_obstacle(decision: &DecisionAnswer) -> String {
    let most = decision.withheld.iter().max_by_key(|one| one.offers);
    most.map_or_else(String::new, |one| format!(": {}", reason(&one.code)))
}

/// What became of a contact: the answer, also one that was given elsewhere to the same offer, else how far it came.
pub fn outcome(contact: &ContactAnswer, answers: &[GivenAnswer]) -> String {
    match (contact.response(answers), &*contact.state) {
        (Some(said), _) => response_label(said),
        (None, _) if contact.is_inbound() => "shown".to_owned(),
        (None, "reserved") => "not sent yet".to_owned(),
        (None, state @ ("sent" | "delivered" | "seen" | "clicked")) if contact.journey.is_none() => {
            format!("{state}, not answered yet")
        }
        (None, state) => state.to_owned(),
    }
}

/// How far an order to another system has come, and why no further.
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

/// Where a customer stands in a journey, and when it goes on.
pub fn journey(one: &JourneyAnswer) -> String {
    let at = match &one.offer {
        Some(offer) => format!("offers {}", title(offer, &one.title)),
        None => format!("is at {}", one.step),
    };
    format!("journey {} {at}, resumes {}", one.journey, show_or(&one.next_at, "on an event"))
}
