//! The whole decision: the score of every listed offer, and how many others each stage removed.

use super::offers::best_seller_note;
use super::{api_path, is_framed};
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, format_count, format_decimal, format_number, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui;
use maud::{Html, html};
use node_api::code_labels::{arm, basis, reason};
use node_api::decision::{DecisionAnswer, ItemAnswer};
use node_api::explanation::{CandidateAnswer, ExplanationAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;

/// The query parameter that opens the section.
const WHOLE: &str = "whole";

/// An agent's page stays simple.
pub(super) fn is_available(context: &PageContext) -> bool {
    context.may(Right::Report) && !is_framed(context)
}

/// If so, the section needs the results of all offers, which take a while for a large catalogue.
pub(super) fn is_open(context: &PageContext) -> bool {
    is_available(context) && context.query().has(WHOLE)
}

pub(super) fn link(context: &PageContext) -> Html {
    html! {
        @if is_available(context) && !is_open(context) {
            (ui::link_button(&format!("?{WHOLE}=1"), "Show the whole decision", ""))
        }
    }
}

/// Explains the page's dry run. A user who may not request one, such as a `reader`, gets the latest recorded decision.
pub(super) async fn section(
    context: &PageContext,
    preview: Option<&ExplanationAnswer>,
    latest: Option<&DecisionAnswer>,
) -> Html {
    match (preview, latest) {
        _ if !is_open(context) => html! {},
        (Some(preview), _) => explain(context, preview),
        (None, None) => html! { p.quiet { "No decision is recorded for this customer." } },
        (None, Some(latest)) => match replay(context, latest).await {
            Ok(replayed) => html! {
                p { "The latest recorded decision, by " (channel(&latest.channel)) ", " (context.formatter.timestamp(latest.at)) "." }
                (explain(context, &replayed))
            },
            Err(error) => error_notice("The latest decision", &error),
        },
    }
}

async fn replay(context: &PageContext, decision: &DecisionAnswer) -> Result<ExplanationAnswer, ApiError> {
    context.api.get(&api_path(context, &format!("/decisions/{}", encode(&decision.decision_id)))?).await
}

fn explain(context: &PageContext, preview: &ExplanationAnswer) -> Html {
    let decision = &preview.decision;
    let formula = if decision.items.iter().any(|item| item.effect.is_some()) {
        "Priority is the effect, or else propensity × value, times context weight and boost."
    } else {
        "Priority is propensity × value × context weight × boost."
    };

    html! {
        (scores(context, preview))
        p.quiet {
            (capitalize(arm(&decision.arm))) ", based on " (basis(&decision.basis)) ". " (formula)
        }
        (exclusions(&preview.candidates))
    }
}

fn scores(context: &PageContext, preview: &ExplanationAnswer) -> Html {
    let items = &preview.decision.items;
    let offer = |item: &ItemAnswer| {
        let reasons = preview.speaks_for.get(&item.offer).into_iter().flatten();
        let reasons = Vec::from_iter(
            reasons.map(|reason| &**reason).chain(best_seller_note(context, item)).map(capitalize),
        );
        let title = context.formatter.offer_title(&item.offer, item.title.as_deref());
        Cell::text(format!("{}. {title}", item.rank)).note(reasons.join(" · "))
    };
    let number = |value: f64| Cell::number(value, format_decimal(value, 2));
    let weight = |value: f64| Cell::number(value, format!("×\u{a0}{}", format_number(value)));
    let hidden = || Cell::text("Private");
    let factor = |item: &ItemAnswer, name: &str, cell: Cell| {
        if item.hidden.iter().any(|hidden| hidden == name) { hidden() } else { cell }
    };

    let mut table = Table::new("ranking", items)
        .title("The whole decision")
        .without_download()
        .empty(ui::empty("Nothing to offer now", "", ""))
        .key(|item| format!("{:02}", item.rank))
        .column("Offer", offer)
        .column("Propensity", |item| factor(item, "propensity", Cell::percent(item.propensity)))
        .column("Value", |item| factor(item, "value", number(item.value)));
    if items.iter().any(|item| item.effect.is_some()) {
        table = table.column("Effect", |item| Cell::money(&context.formatter, item.effect));
    }

    table
        .column("Context weight", |item| factor(item, "context_weight", weight(item.context_weight)))
        .shown_if_any(|item| (item.context_weight - 1.0).abs() > f64::EPSILON || !item.hidden.is_empty())
        .column("Boost", |item| weight(item.lever))
        .shown_if_any(|item| (item.lever - 1.0).abs() > f64::EPSILON)
        .column("Priority", |item| {
            let cell = if item.hidden.is_empty() { number(item.priority) } else { hidden() };
            cell.note(why_ahead(&preview.decision, item).unwrap_or_default())
        })
        .render(context)
}

/// Why an offer comes before one of a higher priority, if it does.
fn why_ahead(decision: &DecisionAnswer, item: &ItemAnswer) -> Option<&'static str> {
    decision.items.get(item.rank).filter(|next| item.hidden.is_empty() && next.priority > item.priority)?;
    Some(match &*decision.arm {
        _ if decision.pinned.is_some() && item.rank == 1 => "Ahead because it is pinned",
        "test" => "Ahead in order to learn about it",
        _ => "Ahead because it was just recommended, or a journey or the context puts it first",
    })
}

fn exclusions(candidates: &[CandidateAnswer]) -> Html {
    // Candidates that were removed at the first stage come last.
    let mut counts: Vec<(&str, u64)> = Vec::new();
    for candidate in candidates.iter().rev().filter(|candidate| candidate.stage != "shown") {
        match counts.iter_mut().find(|(code, _)| *code == &*candidate.code) {
            Some((_, count)) => *count += 1,
            None => counts.push((&candidate.code, 1)),
        }
    }

    let bar = |(code, count): (&str, u64)| (capitalize(&reason(code)), count as f64, format_count(count));
    let bars = Vec::from_iter(counts.into_iter().map(bar));
    let title = format!("Of {}, each stage removed", pluralize(candidates.len() as u64, "offer"));
    html! { @if !bars.is_empty() { (ui::card(&title, ui::bars(&bars))) } }
}
