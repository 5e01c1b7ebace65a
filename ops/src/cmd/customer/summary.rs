//! The agent's summary: the offer, its script and reasons, earlier contacts and responses, and what comes next.
//!
//! At most twelve lines. Ids and numbers are left to the details below it.

use super::labels;
use crate::output::Show;
use engine::state::sending::trace::summarize_content;
use node_api::customer::{ContactAnswer, CustomerAnswer};
use node_api::decision::{DecisionAnswer, ItemAnswer, LineageAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::strict::value;
use node_api::time::Time;
use playbook::Name;
use playbook::locale::shown_decimals;

/// Maximum earlier messages and responses shown.
const EARLIER_MAX: usize = 3;
/// Maximum upcoming actions shown.
const UPCOMING_MAX: usize = 3;
/// Maximum characters shown of an earlier message.
const TEXT_MAX: usize = 90;

/// Summarises the top offer of a decision or dry run, with the customer's history.
pub fn render(
    decision: Option<&DecisionAnswer>,
    explanation: Option<&ExplanationAnswer>,
    view: &CustomerAnswer,
) -> String {
    let top_offer = decision.and_then(|decision| decision.items.first());
    let mut lines = match (decision, top_offer) {
        (None, _) => vec!["No offer is known for the help desk".to_owned()],
        (Some(decision), None) => {
            vec![format!("Nothing to offer now{}", labels::main_exclusion_reason(decision))]
        }
        (Some(decision), Some(top_offer)) => {
            let reasons =
                labels::selection_reasons(precedence(decision, top_offer, view), top_offer, explanation);
            [
                offer_lines(top_offer),
                vec![line("why", &reasons), line("offered", &presentation_text(decision, top_offer, view))],
            ]
            .concat()
        }
    };
    lines.extend(labelled("before", history_lines(top_offer.map(|top_offer| &top_offer.offer), view)));
    lines.extend(labelled("next", upcoming_lines(decision.and_then(|decision| decision.next_free_at), view)));
    lines.join("\n")
}

/// Formats a group of lines, with the label on the first only.
fn labelled(label: &'static str, texts: Vec<String>) -> impl Iterator<Item = String> {
    texts.into_iter().enumerate().map(move |(ix, text)| line(if ix == 0 { label } else { "" }, &text))
}

fn line(label: &str, text: &str) -> String {
    format!("  {label:<8}{text}")
}

fn offer_lines(top_offer: &ItemAnswer) -> Vec<String> {
    let price = top_offer.price.filter(|price| *price != 0.0);
    let price = price
        .map_or_else(String::new, |price| format!(", price {price:.*}", shown_decimals(price, 2).into()));
    let mut lines = vec![format!("{}{price}", labels::title(&top_offer.offer, &top_offer.title))];
    lines.extend((!top_offer.script.is_empty()).then(|| line("say", &top_offer.script.show())));
    if *top_offer.action != *"say" {
        let text = value(top_offer.content.clone())
            .map_or_else(|_| String::new(), |content| summarize_content(&content));
        lines.extend((!text.is_empty()).then(|| line("text", &text.show())));
    }
    lines
}

/// The pin or the journey that put the offer first.
fn precedence(decision: &DecisionAnswer, top_offer: &ItemAnswer, view: &CustomerAnswer) -> Vec<String> {
    let pinned = decision.pinned.iter().filter(|pin| pin.offer == top_offer.offer);
    let pinned = pinned.map(|pin| format!("pinned by {}: {}", pin.by, pin.reason));
    let journey = view.journeys.iter().find(|journey| journey.offer.as_ref() == Some(&top_offer.offer));
    pinned.chain(journey.map(|journey| format!("the next step of journey {}", journey.journey))).collect()
}

/// Where and when this offer was presented before, and the response.
fn presentation_text(decision: &DecisionAnswer, top_offer: &ItemAnswer, view: &CustomerAnswer) -> String {
    let open = view.open_decisions.iter().find(|open| open.offer == top_offer.offer);
    if let Some(open) = open.filter(|open| !open.told.is_empty()) {
        let earlier: Vec<String> = open
            .told
            .iter()
            .map(|presentation| channel_and_time(&presentation.channel, presentation.at))
            .collect();
        return format!("{}, not answered yet, valid until {}", earlier.join(", "), open.expires_at.show());
    }
    let is_earlier_contact = |contact: &&ContactAnswer| {
        contact.offer == top_offer.offer
            && Some(&contact.contact_id) != top_offer.contact_id.as_ref()
            && was_presented(contact)
    };
    if let Some(contact) = view.contacts.iter().rfind(is_earlier_contact) {
        let sent = channel_and_time(&contact.channel, contact.sent_at.unwrap_or(contact.at));
        return format!("{sent}, {}", labels::outcome(contact, &view.answers));
    }
    match &decision.lineage {
        Some(LineageAnswer { told: Some(presented), .. }) => {
            format!("{}, not answered yet", channel_and_time(&presented.channel, presented.at))
        }
        Some(lineage) => format!("not yet, only shown {}", channel_and_time(&lineage.channel, lineage.at)),
        None => "not before".to_owned(),
    }
}

/// An offer that only appeared in a list was shown, not presented.
fn was_presented(contact: &ContactAnswer) -> bool {
    !contact.is_inbound() || contact.answer.is_some()
}

/// `by sms 2026-03-01 09:00:00Z`
fn channel_and_time(channel: &str, at: Time) -> String {
    format!("by {channel} {}", at.show())
}

/// Recent messages about other offers, and responses to inbound offers, newest first.
fn history_lines(top_offer: Option<&Name>, view: &CustomerAnswer) -> Vec<String> {
    let messages = view
        .contacts
        .iter()
        .filter(|contact| Some(&contact.offer) != top_offer && was_presented(contact))
        .map(|contact| {
            let sent = channel_and_time(&contact.channel, contact.sent_at.unwrap_or(contact.at));
            (
                contact.at,
                format!(
                    "{sent}: {}, {}",
                    labels::subject(contact, TEXT_MAX),
                    labels::outcome(contact, &view.answers)
                ),
            )
        });
    // If the offer was also sent as a message, its response appears on that message's line.
    let was_sent =
        |offer: &Name| view.contacts.iter().any(|contact| contact.offer == *offer && was_presented(contact));
    let responses = view
        .answers
        .iter()
        .filter(|response| response.contact_id.is_none() && !was_sent(&response.offer))
        .map(|response| {
            let prefix = response
                .channel
                .as_ref()
                .map_or_else(|| response.at.show(), |channel| channel_and_time(channel, response.at));
            (
                response.at,
                format!(
                    "{prefix}: {}, {}",
                    labels::title(&response.offer, &response.title),
                    labels::response_label(&response.answer)
                ),
            )
        });
    let mut history: Vec<(Time, String)> = messages.chain(responses).collect();
    history.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    history.into_iter().take(EARLIER_MAX).map(|(_, line)| line).collect()
}

fn upcoming_lines(free_at: Option<Time>, view: &CustomerAnswer) -> Vec<String> {
    let journeys = view.journeys.iter().map(labels::journey);
    let waiting =
        view.outbox.waiting.iter().map(|message| format!("a message is sent {}", message.next_at.show()));
    let deferred = view.outbox.deferred.iter();
    let deferred = deferred.map(|deferred| {
        format!("{} is evaluated for an offer {}", deferred.channel, deferred.next_at.show())
    });
    let free = free_at.map(|at| format!("more offers become possible {}", at.show()));
    let mut lines: Vec<String> =
        journeys.chain(waiting).chain(deferred).chain(free).take(UPCOMING_MAX).collect();
    if lines.is_empty() {
        lines.push("nothing is planned".to_owned());
    }
    lines
}
