//! The contact history: messages and impressions with their channel, text and response.

use crate::formatting::{channel, plain, sentence};
use crate::visit::Visit;
use engine::customer::trace::words_of;
use maud::{Markup, html};
use node_api::customer::{ContactAnswer, CustomerAnswer};
use node_api::decision::DecisionAnswer;
use node_api::plain_words::answer;

/// Messages that are shown; older ones are counted.
const SHOWN_MAX: usize = 12;

/// The last messages, the newest first.
pub(super) fn section(visit: &Visit, customer: &CustomerAnswer, decisions: &[DecisionAnswer]) -> Markup {
    let contacts = customer
        .contacts
        .iter()
        .map(|one| (one.at, Some(&one.channel), outcome(one, customer), words(visit, one, decisions)));
    let answers = customer.answers.iter().filter(|one| one.contact_id.is_none()).map(|one| {
        let title = html! { p { bdi { (visit.formatter.titled(&one.offer, one.title.as_deref())) } } };
        (one.at, one.channel.as_ref(), answer(&one.answer), title)
    });
    let mut all = Vec::from_iter(contacts.chain(answers));
    all.sort_by_key(|(at, ..)| std::cmp::Reverse(*at));
    html! {
        section.card {
            h2 { "Contact history" }
            @if all.is_empty() { p.quiet { "No recent contacts." } }
            ol.past {
                @for (at, by, outcome, words) in all.iter().take(SHOWN_MAX) {
                    li {
                        span.quiet { (visit.formatter.moment(*at)) }
                        div {
                            p { strong { @if let Some(by) = by { (sentence(&channel(by))) } @else { "Several channels" } } " · " (outcome) }
                            (words)
                        }
                    }
                }
            }
            @if all.len() > SHOWN_MAX { p.quiet { "and " (all.len() - SHOWN_MAX) " earlier ones" } }
        }
    }
}

/// What was said: a journey's own text, else the content of the offer as it was decided, else its title.
fn words(visit: &Visit, one: &ContactAnswer, decisions: &[DecisionAnswer]) -> Markup {
    let item = decisions
        .iter()
        .flat_map(|decision| &decision.items)
        .find(|item| item.contact_id.as_ref() == Some(&one.contact_id));
    let content = item.and_then(|item| node_api::strict::value(item.content.clone()).ok());
    let content = content.map(|content| words_of(&content)).filter(|words| !words.is_empty());
    let said = one.text.as_deref().map(str::to_owned).or(content);
    let title = match one.journey.as_deref() {
        Some(journey) => sentence(&plain(journey)),
        None => visit.formatter.titled(&one.offer, one.title.as_deref()),
    };
    html! {
        p { bdi { (title) } }
        @if let Some(said) = said.filter(|said| *said != title) { p.said dir="auto" { (said) } }
    }
}

/// The answer, also one that was given elsewhere to the same offer, else how far the message came.
fn outcome(contact: &ContactAnswer, customer: &CustomerAnswer) -> String {
    match (contact.response(&customer.answers), &*contact.state) {
        (Some(said), _) => answer(said),
        (None, _) if contact.is_inbound() => "shown".to_owned(),
        (None, "reserved") => "not sent yet".to_owned(),
        (None, state) => plain(state),
    }
}
