//! Lookalikes of an audience: what its customers have in common, and how many others share that.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::rules;
use crate::sample::{SampleCoverage, requested_search, search_note};
use crate::ui::{self, Header};
use actix_web::HttpResponse;
use maud::html;
use node_api::lookalike::{AlikeAnswer, AlikeQuestion};
use node_api::url::{encode, with_query};
use node_web::page_session::CONSOLE_PREFIX;
use training::lookalike::SEEDS_MIN;

pub(super) fn path(rule: &str) -> String {
    format!("{CONSOLE_PREFIX}/audiences/lookalikes?rule={}", encode(rule))
}

/// `GET /console/audiences/lookalikes?rule=RULE`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let rule = context.query().text("rule").to_owned();
    let request = AlikeQuestion { segment: Some(rule.clone()), customers: None };
    let result: AlikeAnswer =
        context.api.post(&with_query("/v1/learning/alike", &requested_search(&context)), &request).await?;
    let coverage = SampleCoverage { scanned: result.walked, share: result.share };
    let seed_count = result.these;
    let builder = |rule: &str| format!("{CONSOLE_PREFIX}/audiences/new?rule={}", encode(rule));
    let description = html! { "Customers who resemble these: " bdi { (rules::sentence(&context, &rule)) } };
    let found = html! {
        @if let Some(lookalike_rule) = result.rule.as_deref() {
            div.figures {
                (ui::figure("Lookalikes", coverage.format_estimate(result.size), ""))
                (ui::figure("New", coverage.format_estimate(result.others), "Not in your audience"))
                (ui::figure("Overlap", percent(result.overlap as f64 / seed_count as f64), "Of your audience are lookalikes"))
            }
            (ui::card("What they have in common", html! {
                ul { @for (index, group) in result.groups.iter().enumerate() {
                    li { @if index > 0 { "Or " bdi { (group) } } @else { bdi { (capitalize(group)) } } }
                } }
                (ui::link_button(&builder(lookalike_rule), "Use as a new audience", "primary"))
            }))
        } @else if result.sample.at_most.is_some() {
            @let text = format!("It has {} of this audience. The members of a list are found at once.", pluralize(seed_count, "customer"));
            (ui::card("", ui::empty("The sample is too small", &text, "")))
        } @else if seed_count < SEEDS_MIN as u64 {
            @let text = format!("The sample has {} of this audience, and it takes {SEEDS_MIN}. Widen the conditions.", pluralize(seed_count, "customer"));
            (ui::card("", ui::empty("Too few customers to compare", &text, "")))
        } @else {
            (ui::card("", ui::empty("Nothing sets them apart", "In all other attributes they are like everybody else.", "")))
        }
        (search_note(result.sample, "comparable customers of this audience", Some(&path(&rule))))
        p.quiet.small {
            "From " (pluralize(coverage.scanned, "customer")) ". Private attributes, those of your own conditions, and customers "
            "without consent to profiling are not compared."
        }
    };
    let body = html! {
        (Header::new("Lookalikes").back("Change the conditions", &builder(&rule)).description(description))
        div data-sample="lookalikes" { (found) }
    };
    Ok(context.page("Lookalikes", MenuItem::Audiences, &body))
}
