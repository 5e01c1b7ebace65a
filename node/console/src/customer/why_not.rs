//! "Why not that one?": what became of an offer that somebody asks for by its name.

use super::answering::offer_button;
use crate::formatting::sentence;
use crate::visit::Visit;
use actors::playbook::Playbook;
use maud::{Markup, html};
use node_api::explanation::ExplanationAnswer;
use node_api::plain_words::reason;
use node_web::access::rights::Right;

/// Of more offers than these the names are not sent along with the page.
const LISTED_MAX: usize = 500;

/// An offer that was asked for.
pub(super) struct ExplainedOffer {
    words: String,
    /// Its id; `None`: no offer is called so.
    offer: Option<String>,
    /// Any offer: the API tells of one when one is named, and of thousands otherwise.
    any: Option<String>,
}

impl ExplainedOffer {
    /// The offer that is called so, else the first in whose title the words stand.
    pub(super) fn of(visit: &Visit, words: Option<&str>) -> Self {
        let words = words.unwrap_or_default().trim().to_owned();
        let playbook = visit.teller.playbook();
        let offer = playbook.filter(|_| !words.is_empty()).and_then(|playbook| find(playbook, &words));
        let any = playbook.and_then(|playbook| Some(playbook.offers.first()?.id.to_string()));
        ExplainedOffer { words, offer, any }
    }

    /// Of which offer the API is to tell what became of it.
    pub(super) fn told_of(&self) -> Option<&str> {
        self.offer.as_deref().or(self.any.as_deref())
    }
}

fn find(playbook: &Playbook, words: &str) -> Option<String> {
    let words = words.to_lowercase();
    let is_called = |name: &str| name.to_lowercase() == words;
    let exact = playbook.offers.iter().find(|offer| is_called(&offer.title) || is_called(&offer.id));
    let near = || playbook.offers.iter().find(|offer| offer.title.to_lowercase().contains(&words));
    exact.or_else(near).map(|offer| offer.id.to_string())
}

/// The question and its answer.
pub(super) fn section(visit: &Visit, asked: &ExplainedOffer, look: &ExplanationAnswer) -> Markup {
    let offers = visit.teller.playbook().map_or(&[][..], |playbook| &playbook.offers);
    html! {
        section.card #why-not aria-labelledby="why-not-title" {
            h2 #why-not-title { "Why not another one?" }
            form action={ (visit.request.path()) "#why-not" } {
                label for="why" { "The offer that the customer asks for" }
                div.row {
                    input #why name="why_not" list="offers" value=(asked.words) required maxlength="200" dir="auto";
                    button { "Ask" }
                }
                @if offers.len() <= LISTED_MAX {
                    datalist #offers { @for offer in offers { option value=(offer.title) {} } }
                }
            }
            @if !asked.words.is_empty() { (answer(visit, asked, look)) }
        }
    }
}

fn answer(visit: &Visit, asked: &ExplainedOffer, look: &ExplanationAnswer) -> Markup {
    let fate = look.candidates.iter().find(|one| Some(&*one.offer) == asked.offer.as_deref());
    let Some(fate) = fate else {
        return html! { p role="status" { "No offer is called “" bdi { (asked.words) } "”." } };
    };

    html! {
        div role="status" {
            p { strong { bdi { (fate.title) } } ": " (reason(&fate.code)) "." }
            @if let Some(cap) = &fate.cap {
                p { (cap.used) " of " (cap.limit) " contacts are used." }
            }
            @if let Some(needed) = fate.needed.as_ref().filter(|needed| !needed.is_empty()) {
                p.quiet { "The rule asks for " code dir="ltr" { (needed) } @if let Some(actual) = &fate.actual { ", but " bdi { (actual) } } "." }
            }
            @if let Some(at) = fate.next_free_at {
                p { (sentence(&visit.teller.distance(at))) " it becomes possible by itself: " (visit.teller.moment(at)) "." }
            }
            @if visit.may(Right::Override) && fate.stage != "shown" {
                div.actions { (offer_button(visit, &fate.offer, "pin", "Put it first as soon as it may be shown", "quiet")) }
            }
        }
    }
}
