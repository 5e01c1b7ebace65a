//! The agent's summary: the offer, its script and reasons, earlier contacts and responses, and what comes next.
//!
//! At most twelve lines. Ids and numbers are left to the details below it.

use super::words;
use crate::output::Show;
use engine::customer::trace::summarize_content;
use node_api::customer::{ContactAnswer, CustomerAnswer};
use node_api::decision::{DecisionAnswer, ItemAnswer, LineageAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::strict::value;
use node_api::time::Time;
use playbook::Name;

/// Maximum earlier messages and responses shown.
const EARLIER_MAX: usize = 3;
/// What comes next, in so many lines at most.
const NEXT_MAX: usize = 3;
/// Characters of an earlier message.
const TEXT_MAX: usize = 90;

/// The first offer of a decision or a look for the customer of this view.
pub fn render(
    decision: Option<&DecisionAnswer>,
    explanation: Option<&ExplanationAnswer>,
    view: &CustomerAnswer,
) -> String {
    let first = decision.and_then(|decision| decision.items.first());
    let mut lines = match (decision, first) {
        (None, _) => vec!["No offer is known for the help desk".to_owned()],
        (Some(decision), None) => vec![format!("Nothing to offer now{}", words::main_obstacle(decision))],
        (Some(decision), Some(first)) => {
            let why = words::because(precedence(decision, first, view), first, explanation);
            [
                offer(first),
                vec![line("why", &why), line("offered", &presentation_text(decision, first, view))],
            ]
            .concat()
        }
    };
    lines.extend(labelled("before", earlier(first.map(|first| &first.offer), view)));
    lines.extend(labelled("next", next(decision.and_then(|decision| decision.next_free_at), view)));
    lines.join("\n")
}

/// The lines of one label: it stands before the first.
fn labelled(label: &'static str, texts: Vec<String>) -> impl Iterator<Item = String> {
    texts.into_iter().enumerate().map(move |(place, text)| line(if place == 0 { label } else { "" }, &text))
}

fn line(label: &str, text: &str) -> String {
    format!("  {label:<8}{text}")
}

fn offer(first: &ItemAnswer) -> Vec<String> {
    let price = first.price.filter(|price| *price != 0.0);
    let price = price.map_or_else(String::new, |price| format!(", price {price:.2}"));
    let mut lines = vec![format!("{}{price}", words::title(&first.offer, &first.title))];
    lines.extend((!first.script.is_empty()).then(|| line("say", &first.script.show())));
    if *first.action != *"say" {
        let shown = value(first.content.clone())
            .map_or_else(|_| String::new(), |content| summarize_content(&content));
        lines.extend((!shown.is_empty()).then(|| line("text", &shown.show())));
    }
    lines
}

/// The pin or the journey that put the offer first.
fn precedence(decision: &DecisionAnswer, first: &ItemAnswer, view: &CustomerAnswer) -> Vec<String> {
    let pinned = decision.pinned.iter().filter(|pin| pin.offer == first.offer);
    let pinned = pinned.map(|pin| format!("pinned by {}: {}", pin.by, pin.reason));
    let journey = view.journeys.iter().find(|one| one.offer.as_ref() == Some(&first.offer));
    pinned.chain(journey.map(|one| format!("the next step of journey {}", one.journey))).collect()
}

/// Where and when this offer was presented before, and the response.
fn presentation_text(decision: &DecisionAnswer, first: &ItemAnswer, view: &CustomerAnswer) -> String {
    let open = view.open_decisions.iter().find(|one| one.offer == first.offer);
    if let Some(open) = open.filter(|open| !open.told.is_empty()) {
        let earlier: Vec<String> = open.told.iter().map(|one| by_and_when(&one.channel, one.at)).collect();
        return format!("{}, not answered yet, valid until {}", earlier.join(", "), open.expires_at.show());
    }
    let is_it = |one: &&ContactAnswer| {
        one.offer == first.offer && Some(&one.contact_id) != first.contact_id.as_ref() && was_presented(one)
    };
    if let Some(contact) = view.contacts.iter().rfind(is_it) {
        let sent = by_and_when(&contact.channel, contact.sent_at.unwrap_or(contact.at));
        return format!("{sent}, {}", words::outcome(contact, &view.answers));
    }
    match &decision.lineage {
        Some(LineageAnswer { told: Some(told), .. }) => {
            format!("{}, not answered yet", by_and_when(&told.channel, told.at))
        }
        Some(shown) => format!("not yet, only shown {}", by_and_when(&shown.channel, shown.at)),
        None => "not before".to_owned(),
    }
}

/// An offer that only appeared in a list was shown, not presented.
fn was_presented(contact: &ContactAnswer) -> bool {
    !contact.is_inbound() || contact.answer.is_some()
}

/// `by sms 2026-03-01 09:00:00Z`
fn by_and_when(channel: &str, at: Time) -> String {
    format!("by {channel} {}", at.show())
}

/// The last messages about something else, and answers to what was shown without one; the newest first.
fn earlier(first: Option<&Name>, view: &CustomerAnswer) -> Vec<String> {
    let messages =
        view.contacts.iter().filter(|one| Some(&one.offer) != first && was_presented(one)).map(|one| {
            let sent = by_and_when(&one.channel, one.sent_at.unwrap_or(one.at));
            (
                one.at,
                format!("{sent}: {}, {}", words::subject(one, TEXT_MAX), words::outcome(one, &view.answers)),
            )
        });
    // An answer to an offer that was sent as well stands with the message.
    let was_sent = |offer: &Name| view.contacts.iter().any(|one| one.offer == *offer && was_presented(one));
    let answers =
        view.answers.iter().filter(|one| one.contact_id.is_none() && !was_sent(&one.offer)).map(|one| {
            let given =
                one.channel.as_ref().map_or_else(|| one.at.show(), |channel| by_and_when(channel, one.at));
            (
                one.at,
                format!(
                    "{given}: {}, {}",
                    words::title(&one.offer, &one.title),
                    words::response_label(&one.answer)
                ),
            )
        });
    let mut earlier: Vec<(Time, String)> = messages.chain(answers).collect();
    earlier.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    earlier.into_iter().take(EARLIER_MAX).map(|(_, line)| line).collect()
}

fn next(free_at: Option<Time>, view: &CustomerAnswer) -> Vec<String> {
    let journeys = view.journeys.iter().map(words::journey);
    let waiting = view.outbox.waiting.iter().map(|one| format!("a message is sent {}", one.next_at.show()));
    let deferred = view.outbox.deferred.iter();
    let deferred =
        deferred.map(|one| format!("{} is evaluated for an offer {}", one.channel, one.next_at.show()));
    let free = free_at.map(|at| format!("more offers become possible {}", at.show()));
    let mut next: Vec<String> = journeys.chain(waiting).chain(deferred).chain(free).take(NEXT_MAX).collect();
    if next.is_empty() {
        next.push("nothing is planned".to_owned());
    }
    next
}
