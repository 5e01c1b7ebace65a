//! "Why not that one?": what became of an offer that somebody asks for by its name.

use super::answering::button;
use crate::formatting::sentence;
use crate::rules;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::explanation::{CandidateAnswer, ExplanationAnswer};
use node_api::plain_words::reason;
use node_web::access::rights::Right;
use playbook::Playbook;

/// With more offers than this, the page suggests no names.
const LISTED_MAX: usize = 500;

/// An offer that was asked for.
pub(super) struct ExplainedOffer {
    words: String,
    /// Its id; `None`: no offer is called so.
    offer: Option<String>,
    /// Any offer: unless one is named, the API explains all of them.
    any: Option<String>,
}

impl ExplainedOffer {
    /// The offer that is called so, else the first in whose title the words stand.
    pub(super) fn of(visit: &Visit, words: &str) -> Self {
        let words = words.to_owned();
        let playbook = visit.formatter.playbook();
        let offer = playbook.filter(|_| !words.is_empty()).and_then(|playbook| find(playbook, &words));
        let any = playbook.and_then(|playbook| Some(playbook.offers.first()?.id.to_string()));
        ExplainedOffer { words, offer, any }
    }

    /// The offer that the API is to explain.
    pub(super) fn to_explain(&self) -> Option<&str> {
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
    let offers = visit.formatter.playbook().map_or(&[][..], |playbook| &playbook.offers);
    html! {
        section.card #why-not {
            h2 { "Why not another offer?" }
            form action={ (visit.request.path()) "#why-not" } {
                label for="why" { "Offer that the customer asks for" }
                div.ask {
                    input #why name="why_not" list="offers" value=(asked.words) required maxlength="200" dir="auto";
                    button { "Explain" }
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
    let lacks_profiling = fate.code == "missing_tag" && look.decision.basis == "context_only";
    html! {
        div role="status" {
            p { strong { bdi { (fate.title) } } ": " (reason(if lacks_profiling { "profiling" } else { &fate.code })) "." }
            @if let Some(cap) = &fate.cap {
                p { (cap.used) " of " (cap.limit) " contacts are used." }
            }
            @if let Some(text) = condition(visit, fate).filter(|_| !lacks_profiling) { p { bdi { (text) } "." } }
            @if let Some(at) = fate.next_free_at {
                p { "It becomes available " (visit.formatter.distance(at)) ", " (visit.formatter.moment(at)) "." }
            }
            @if visit.may(Right::Override) && fate.stage != "shown" {
                div.actions { (button(visit, "pin", "Pin for when it is available", "small", &[("offer", &*fate.offer)])) }
            }
        }
    }
}

/// What the offer requires and the customer lacks, without rule syntax.
fn condition(visit: &Visit, fate: &CandidateAnswer) -> Option<String> {
    let (needed, actual) = (fate.needed.as_deref()?, fate.actual.as_deref().unwrap_or_default());
    let in_words = |text: &str| {
        let word = |word: &str| match word.split_once('.') {
            Some(("t", id)) => visit.formatter.tag(id),
            Some(("c", name)) => format!("the {name}"),
            _ => word.to_owned(),
        };
        sentence(&text.split(' ').map(word).collect::<Vec<_>>().join(" "))
    };
    let required = || format!("Required: {}", rules::sentence(visit, needed));
    match &*fate.code {
        // `actual` names audiences and past responses by their functions, and adds nothing to the requirement.
        "not_eligible" | "not_applicable" | "not_suitable" if actual.contains("('") => Some(required()),
        "not_eligible" | "not_applicable" | "not_suitable" => {
            Some(format!("{}. {}", required(), in_words(actual)))
        }
        "paused" => Some(format!("Paused while: {}", rules::sentence(visit, needed.strip_prefix("not ")?))),
        "missing_tag" | "requires" | "follows" | "excluded" | "oversized" | "undersized" | "blocked"
        | "held" => Some(in_words(actual)).filter(|text| !text.is_empty() && !text.contains("('")),
        _ => None,
    }
}
