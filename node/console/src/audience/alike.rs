//! Lookalikes of an audience: what its customers have in common, and how many others share that.

use crate::formatting::{many, percent, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::rules;
use crate::sample::Looked;
use crate::ui::{self, Header};
use crate::visit::Visit;
use actix_web::HttpResponse;
use learning::lookalike::SEEDS_MIN;
use maud::html;
use node_api::lookalike::{AlikeAnswer, AlikeQuestion};
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;

pub(super) fn path(rule: &str) -> String {
    format!("{CONSOLE_PREFIX}/audiences/lookalikes?rule={}", encode(rule))
}

/// `GET /console/audiences/lookalikes?rule=RULE`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let rule = visit.query().text("rule").to_owned();
    let question = AlikeQuestion { segment: Some(rule.clone()), customers: None };
    let found: AlikeAnswer = visit.api.post("/v1/learning/alike", &question).await?;
    let (looked, these) = (Looked { walked: found.walked, share: found.share }, found.these);
    let builder = |rule: &str| format!("{CONSOLE_PREFIX}/audiences/new?rule={}", encode(rule));
    let about = html! { "Customers who resemble these: " bdi { (rules::sentence(&visit, &rule)) } };
    let body = html! {
        (Header::new("Lookalikes").back("Change the conditions", &builder(&rule)).about(about))
        @if let Some(alike) = found.rule.as_deref() {
            div.figures {
                (ui::figure("Lookalikes", looked.people(found.size), ""))
                (ui::figure("New", looked.people(found.others), "Not in your audience"))
                (ui::figure("Overlap", percent(found.overlap as f64 / these as f64), "Of your audience are lookalikes"))
            }
            (ui::card("What they have in common", html! {
                ul { @for (place, group) in found.groups.iter().enumerate() {
                    li { @if place > 0 { "Or " bdi { (group) } } @else { bdi { (sentence(group)) } } }
                } }
                (ui::link_button(&builder(alike), "Use as a new audience", "primary"))
            }))
        } @else if these < SEEDS_MIN as u64 {
            @let text = format!("The sample has {} of this audience, and it takes {SEEDS_MIN}. Widen the conditions.", many(these, "customer"));
            (ui::card("", ui::empty("Too few customers to compare", &text, "")))
        } @else {
            (ui::card("", ui::empty("Nothing sets them apart", "In all other attributes they are like everybody else.", "")))
        }
        p.quiet.small {
            "From " (many(looked.walked, "customer")) ". Private attributes, those of your own conditions, and customers "
            "without consent to profiling are not compared."
        }
    };
    Ok(visit.page("Lookalikes", Place::Audiences, &body))
}
