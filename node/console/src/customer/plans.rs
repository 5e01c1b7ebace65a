//! The customer's personal price plans: the terms of an offered one, and those that apply now.

use super::api_path;
use crate::formatting::format_number;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::ui;
use maud::{Html, html};
use node_api::plan::{PlanAnswer, RatesAnswer};
use node_web::access::rights::Right;

const TITLE: &str = "Personal price plan";

/// The plans that billing rates by; nothing if there is none.
pub(super) async fn section(context: &PageContext) -> Html {
    let Some(path) = api_path(context, "/plans").ok().filter(|_| context.may(Right::Rate)) else {
        return html! {};
    };
    let rates = match context.api.get::<RatesAnswer>(&path).await {
        Ok(response) => response.rates,
        Err(error) => return error_notice("The price plan", &error),
    };
    let issued = Vec::from_iter(rates.iter().filter_map(|rate| rate.plan.as_ref()));

    let list = html! {
        ul.plain {
            @for issued in &issued {
                li {
                    strong { (terms(context, &issued.plan)) }
                    @if let Some(line) = &issued.plan.line { " on " bdi { (line) } }
                    div.note {
                        "Accepted " (context.formatter.timestamp(issued.accepted_at))
                        ", valid until " (context.formatter.timestamp(issued.ends_at))
                    }
                }
            }
        }
    };
    html! { @if !issued.is_empty() { (ui::card(TITLE, list)) } }
}

/// Describes the plan that an offer carries.
pub(super) fn offered(context: &PageContext, plan: &PlanAnswer) -> Html {
    html! { (TITLE) ": " (terms(context, plan)) ", valid until " (context.formatter.timestamp(plan.valid_to)) }
}

fn terms(context: &PageContext, plan: &PlanAnswer) -> String {
    format!("{} {} for {}", format_number(plan.volume), plan.unit, context.formatter.money(plan.price))
}
