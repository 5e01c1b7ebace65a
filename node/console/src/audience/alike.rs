//! People like those of an audience: what they have in common, how many more there are, and the way to a campaign for them.

use super::Fields;
use super::rule::Wish;
use crate::formatting::{many, percent, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::sample::Looked;
use crate::visit::Visit;
use actix_web::HttpResponse;
use node_api::alike::{AlikeAnswer, AlikeQuestion};
use node_web::page_session::PAGES;

use actors::learning::alike::THESE_MIN;
use maud::html;

/// `GET /console/audience/alike`
pub(super) async fn show(visit: Visit, fields: Fields) -> Result<HttpResponse, ApiRefusal> {
    let wish = visit.teller.playbook().map(|playbook| Wish::read(&fields, playbook));
    let Some(wish @ Wish { rule: Ok(Some(rule)), .. }) = &wish else {
        return super::show(visit, fields).await;
    };
    let question = AlikeQuestion { segment: Some(rule.clone()), customers: None };
    let found: AlikeAnswer = visit.api.post("/v1/learning/alike", &question).await?;
    let (looked, these) = (Looked { walked: found.walked, share: found.share }, found.these);
    let audience = |rule: &str| format!("{PAGES}/audience?{}", wish.query(rule));
    let text = html! {
        p { a href=(audience(rule)) { "Back to the audience" } }
        h1 { "People like these" }
        p.quiet { "Your audience: " code dir="ltr" { (rule) } }
        section.card {
            @if let Some(alike) = found.rule.as_deref() {
                div.figures {
                    div { strong { (looked.people(found.size)) } span { "are alike" } }
                    div { strong { (looked.people(found.others)) } span { "of them are not in your audience" } }
                    div { strong { (percent(found.overlap as f64 / these as f64)) } span { "of your audience are among them" } }
                }
                h2 { "What they have in common" }
                ul { @for (place, group) in found.groups.iter().enumerate() {
                    li { @if place > 0 { "Or " bdi { (group) } } @else { bdi { (sentence(group)) } } }
                } }
                p { a.button.main href=(audience(alike)) { "Take them as the audience" } }
            } @else if these < THESE_MIN as u64 {
                p { "Too few to compare: " (many(these, "customer")) " of your audience, and it takes " (THESE_MIN) ". Make the audience wider." }
            } @else {
                p { "Nothing sets them apart: in all else that is known, they are like everybody." }
            }
            p.quiet { "From " (many(looked.walked, "customer")) ". Private tags, the tags of your own rule and customers who have not agreed to profiling are not compared." }
        }
    };
    Ok(visit.page("People like these", Place::Audience, &text))
}
