//! Explains why a named offer is or is not available to the customer in a channel.

use super::DESK;
use super::actions::button;
use crate::formatting::{capitalize, channel};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::rules;
use maud::{Html, html};
use node_api::code_labels::reason;
use node_api::decision::DirectionWord;
use node_api::dry_run::LookQuestion;
use node_api::explanation::{CandidateAnswer, ExplanationAnswer};
use node_web::access::rights::Right;
use playbook::{Name, Playbook};

/// With more offers than this, a script fetches the suggestions.
const SUGGESTIONS_MAX: usize = 500;

/// Renders the form, and the explanation for the offer entered.
pub(super) async fn section(context: &PageContext, dry_run_path: &str) -> Html {
    let Some(playbook) = context.formatter.playbook() else { return html! {} };
    let query = context.query();
    let search = query.text("why_not");
    let chosen = Some(query.text("channel")).filter(|name| !name.is_empty()).unwrap_or(DESK);
    let result = match find(playbook, search) {
        _ if search.is_empty() => html! {},
        None => html! { p role="status" { "No offer is called “" bdi { (search) } "”." } },
        offer => {
            let is_outbound =
                chosen != DESK && playbook.channels.get(chosen).is_some_and(|config| !config.inbound_only);
            let direction = is_outbound.then_some(DirectionWord::Outbound);
            let request =
                LookQuestion { channel: chosen.into(), direction, offer, ..super::look_at_desk(context) };
            match context.api.post::<ExplanationAnswer>(dry_run_path, &request).await {
                Ok(preview) => {
                    html! { @for candidate in &preview.candidates { (render_candidate(context, candidate, &preview)) } }
                }
                Err(error) => error_notice("The explanation", &error),
            }
        }
    };
    let declared =
        playbook.channels.iter().filter(|(_, config)| !config.orders_only).map(|(name, _)| &**name);
    let channels = std::iter::once(DESK).chain(declared.filter(|name| *name != DESK));
    html! {
        section.card #why-not {
            h2 { "Why not another offer?" }
            form action={ (context.request.path()) "#why-not" } {
                (super::call::hidden_field(context))
                label for="why" { "Offer that the customer asks for" }
                div.ask {
                    input #why name="why_not" list="offers" value=(search) required maxlength="200" dir="auto"
                        data-offers[playbook.offers.len() > SUGGESTIONS_MAX];
                    select name="channel" aria-label="Channel of the offer" {
                        @for name in channels { option value=(name) selected[name == chosen] { (capitalize(&channel(name))) } }
                    }
                    button { "Explain" }
                }
                @if playbook.offers.len() <= SUGGESTIONS_MAX {
                    datalist #offers { @for offer in &playbook.offers { option value=(offer.title) {} } }
                }
            }
            (result)
        }
    }
}

/// The offer with this title or id, or else the first whose title contains `search`.
fn find(playbook: &Playbook, search: &str) -> Option<Name> {
    let search = search.to_lowercase();
    let is_exact = |name: &str| name.to_lowercase() == search;
    let exact = playbook.offers.iter().find(|offer| is_exact(&offer.title) || is_exact(&offer.id));
    let partial = || playbook.offers.iter().find(|offer| offer.title.to_lowercase().contains(&search));
    exact.or_else(partial).map(|offer| Name::clone(&offer.id))
}

fn render_candidate(context: &PageContext, candidate: &CandidateAnswer, preview: &ExplanationAnswer) -> Html {
    let placeholder =
        candidate.actual.as_deref().and_then(|actual| actual.split(' ').next()).unwrap_or_default();
    let text_needs_tag = candidate.code == "no_text"
        && context
            .formatter
            .playbook()
            .is_some_and(|playbook| playbook.is_profiling_placeholder(placeholder));
    let lacks_profiling =
        (candidate.code == "missing_tag" || text_needs_tag) && preview.decision.basis == "context_only";
    html! {
        div role="status" {
            p { strong { bdi { (candidate.title) } } ": " (reason(if lacks_profiling { "profiling" } else { &candidate.code })) "." }
            @if let Some(rank) = candidate.rank { p { "It is in place " (rank) " of " (preview.decision.items.len()) "." } }
            @if let Some(cap) = &candidate.cap {
                p { (cap.used) " of " (cap.limit) " contacts are used." }
            }
            @if let Some(text) = condition(context, candidate).filter(|_| !lacks_profiling) { p { bdi { (text) } "." } }
            @if let Some(at) = candidate.next_free_at {
                p { "It becomes available " (context.formatter.relative_time(at)) ", " (context.formatter.timestamp(at)) "." }
            }
            @if context.may(Right::Override) && candidate.stage != "shown" {
                div.actions { (button(context, "pin", "Pin for when it is available", "small", &[("offer", &*candidate.offer)])) }
            }
        }
    }
}

/// Describes the unmet requirement without rule syntax.
fn condition(context: &PageContext, candidate: &CandidateAnswer) -> Option<String> {
    let needed = candidate.needed.as_deref()?;
    let actual = candidate.actual.as_deref().unwrap_or_default();
    let describe = |text: &str| {
        let describe_token = |token: &str| match token.split_once('.') {
            Some(("t", id)) => context.formatter.tag(id),
            Some(("c", name)) => format!("the {name}"),
            _ => token.to_owned(),
        };
        capitalize(&text.split(' ').map(describe_token).collect::<Vec<_>>().join(" "))
    };
    let required = || format!("Required: {}", rules::sentence(context, needed));
    match &*candidate.code {
        // `actual` names audiences and past responses by their functions, and adds nothing to the requirement.
        "not_eligible" | "not_applicable" | "not_suitable" if actual.contains("('") => Some(required()),
        "not_eligible" | "not_applicable" | "not_suitable" => {
            Some(format!("{}. {}", required(), describe(actual)))
        }
        "paused" => Some(format!("Paused while: {}", rules::sentence(context, needed.strip_prefix("not ")?))),
        "missing_tag" | "requires" | "follows" | "excluded" | "oversized" | "undersized" | "blocked"
        | "held" => Some(describe(actual)).filter(|text| !text.is_empty() && !text.contains("('")),
        _ => None,
    }
}
