//! "Why not that one?": what became of an offer that somebody asks for by its name, in a channel.

use super::DESK;
use super::actions::button;
use crate::formatting::{channel, sentence};
use crate::layout::refusal;
use crate::rules;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::code_labels::reason;
use node_api::decision::DirectionWord;
use node_api::dry_run::LookQuestion;
use node_api::explanation::{CandidateAnswer, ExplanationAnswer};
use node_web::access::rights::Right;
use playbook::{Name, Playbook};

/// With more offers than this, the page suggests no names.
const LISTED_MAX: usize = 500;

/// The form, and the answer to what was entered into it. `looks` is the customer's path for dry runs.
pub(super) async fn section(visit: &Visit, looks: &str) -> Markup {
    let Some(playbook) = visit.formatter.playbook() else { return html! {} };
    let query = visit.query();
    let words = query.text("why_not");
    let chosen = Some(query.text("channel")).filter(|name| !name.is_empty()).unwrap_or(DESK);
    let result = match find(playbook, words) {
        _ if words.is_empty() => html! {},
        None => html! { p role="status" { "No offer is called “" bdi { (words) } "”." } },
        offer => {
            let sends = chosen != DESK && playbook.channels.get(chosen).is_some_and(|one| !one.inbound_only);
            let direction = sends.then_some(DirectionWord::Outbound);
            let question =
                LookQuestion { channel: chosen.into(), direction, offer, ..LookQuestion::default() };
            match visit.api.post::<ExplanationAnswer>(looks, &question).await {
                Ok(look) => html! { @for fate in &look.candidates { (answer(visit, fate, &look)) } },
                Err(why) => refusal("The explanation", &why),
            }
        }
    };
    let declared = playbook.channels.iter().filter(|(_, one)| !one.orders_only).map(|(name, _)| &**name);
    let channels = std::iter::once(DESK).chain(declared.filter(|name| *name != DESK));
    html! {
        section.card #why-not {
            h2 { "Why not another offer?" }
            form action={ (visit.request.path()) "#why-not" } {
                label for="why" { "Offer that the customer asks for" }
                div.ask {
                    input #why name="why_not" list="offers" value=(words) required maxlength="200" dir="auto";
                    select name="channel" aria-label="Channel of the offer" {
                        @for name in channels { option value=(name) selected[name == chosen] { (sentence(&channel(name))) } }
                    }
                    button { "Explain" }
                }
                @if playbook.offers.len() <= LISTED_MAX {
                    datalist #offers { @for offer in &playbook.offers { option value=(offer.title) {} } }
                }
            }
            (result)
        }
    }
}

/// The offer with this title or id, or else the first whose title contains the words.
fn find(playbook: &Playbook, words: &str) -> Option<Name> {
    let words = words.to_lowercase();
    let is_called = |name: &str| name.to_lowercase() == words;
    let exact = playbook.offers.iter().find(|offer| is_called(&offer.title) || is_called(&offer.id));
    let near = || playbook.offers.iter().find(|offer| offer.title.to_lowercase().contains(&words));
    exact.or_else(near).map(|offer| Name::clone(&offer.id))
}

fn answer(visit: &Visit, fate: &CandidateAnswer, look: &ExplanationAnswer) -> Markup {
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
