//! What the node has learned: how often each offer is expected to be accepted, as written and as seen.

use crate::formatting::{channel, grouped, many, percent, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::HttpResponse;
use actors::Name;
use maud::{Markup, html};
use node_api::learning::{LearnedModelAnswer, LearnedPriorAnswer, LearningAnswer};
use node_api::model::{ModelCard, ModelsAnswer};
use node_web::page_session::PAGES;

/// Pairs of offer and channel that are shown: those of which most is known.
const ROWS_MAX: usize = 50;

/// `GET /console/results/learned`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let learning: LearningAnswer = visit.api.get("/v1/learning").await?;
    let models: ModelsAnswer = visit.api.get("/v1/learning/models").await?;
    let mut items: Vec<&LearnedPriorAnswer> = learning.items.iter().collect();
    items.sort_by_key(|one| std::cmp::Reverse(one.shown));
    let text = html! {
        p { a href={ (PAGES) "/results" } { "All results" } }
        h1 { "What the node has learned" }
        div.columns {
            (shares_card(&learning))
            (likes_card(&visit, &learning.model))
            @for card in &models.models {
                @if card.imported || *card.id == *"central" { (model_card(&visit, card)) }
                @else if !card.calibration.is_empty() { section.card { h2 { "Does it come true?" } (calibration(card)) } }
            }
        }
        section.card {
            h2 { "Offer by offer" }
            @if items.is_empty() { p.quiet { "Nothing has been counted yet." } } @else {
                div.scroll tabindex="0" role="region" aria-label="Offer by offer" {
                    table {
                        thead { tr { th { "Offer" } th { "Where" } th.number { "Shown first" } th.number { "Yes" } th.number { "As written" } th.number { "As learned" } } }
                        tbody {
                            @for one in items.iter().take(ROWS_MAX) {
                                tr {
                                    td { bdi { (visit.teller.offer(&one.offer)) } }
                                    td { (sentence(&channel(&one.channel))) }
                                    td.number { (grouped(one.shown)) }
                                    td.number { (grouped(one.accepted)) }
                                    td.number { (percent(one.prior)) }
                                    td.number { strong { (percent(one.learned)) } }
                                }
                            }
                        }
                    }
                }
            }
        }
    };
    Ok(visit.page("What the node has learned", Place::Results, &text))
}

/// The model card of what every offer begins with.
fn shares_card(learning: &LearningAnswer) -> Markup {
    html! {
        section.card {
            h2 { "How often an offer is accepted" }
            p { "Each offer begins with the share of customers that its author expects to accept it. What a customer's data say for or against it moves that share, and so does every answer." }
            @if learning.enabled {
                p { "The author's word counts as much as " strong { (grouped(learning.strength.unwrap_or_default() as u64)) } " showings. " (grouped(learning.counted)) " answers are counted so far." }
            } @else { p { strong { "It does not learn now:" } " the playbook has it go by what is written." } }
            p.quiet { "It knows a customer only by the tags that the playbook lets an offer read. An offer that is seldom shown is known badly: look at how often it was shown." }
        }
    }
}

/// The model card of what is learned about customers.
fn likes_card(visit: &Visit, model: &LearnedModelAnswer) -> Markup {
    let decides = model.decides != "bayes";
    let judged = model.judged;
    html! {
        section.card {
            h2 { "Who likes which offer" }
            p { "It learns from answers which customers accept which offers, and reorders the best offers of each customer." }
            p { strong { (if decides { "It decides now" } else { "It does not decide now" }) } ": " (model.why) "." }
            @if model.table.is_some() {
                dl {
                    div { dt { "Learned" } dd { (visit.teller.moment(model.learned_at)) } }
                    div { dt { "From" } dd { (many(model.learned_from, "answer")) } }
                    div { dt { "Tested on" } dd { (many(judged, "later answer")) } }
                    @if judged > 0 { div { dt { "Foretold them" } dd { (compared(model.gain)) } } }
                    @if let Some(reward) = model.best_for_all_reward {
                        div { dt { "The first offer brought" } dd { (visit.teller.money(model.reward)) " on average" } }
                        div { dt { "One offer for everybody" } dd { (visit.teller.money(reward)) " with " bdi { (visit.teller.offer(model.best_for_all.as_deref().unwrap_or_default())) } } }
                    }
                }
                (reads(visit, &model.reads))
            }
            p.quiet { "It never reads private tags, nor those that need a consent which the customer has not given. When it foretells worse than the shares alone, or one offer for everybody would have brought more, it steps back by itself." }
        }
    }
}

/// The card of the central policy, or of a model that was trained elsewhere.
fn model_card(visit: &Visit, card: &ModelCard) -> Markup {
    html! {
        section.card {
            h2 { @if card.imported { bdi { (sentence(&visit.teller.tag(&card.id))) } } @else { "Now, later or never" } }
            p { (card.does) " " strong { (if card.decides { "It is in use." } else { "It is not in use." }) } }
            dl {
                @if card.since.is_some() { div { dt { "Since" } dd { (visit.teller.moment(card.since)) } } }
                @if let Some(gate) = &card.gate {
                    div { dt { "Tested on" } dd { (many(gate.judged, "later decision")) } }
                    div { dt { "Gained at each" } dd { (visit.teller.money(gate.gain)) } }
                }
            }
            (reads(visit, &card.reads))
            @if !card.calibration.is_empty() { (calibration(card)) }
        }
    }
}

fn reads(visit: &Visit, reads: &[Name]) -> Markup {
    html! {
        @if !reads.is_empty() {
            details {
                summary { "It reads " (many(reads.len() as u64, "tag")) }
                p { @for (at, tag) in reads.iter().enumerate() { @if at > 0 { ", " } (visit.teller.tag(tag)) } }
            }
        }
    }
}

fn calibration(card: &ModelCard) -> Markup {
    html! {
        table {
            thead { tr { th.number { "Expected to say yes" } th.number { "Said yes" } th.number { "Of" } } }
            tbody { @for band in &card.calibration {
                tr { td.number { (percent(band.told)) } td.number { (percent(band.seen)) } td.number { (grouped(band.outcomes)) } }
            } }
        }
    }
}

/// What a gain in log-likelihood means for people.
fn compared(gain: f64) -> &'static str {
    match gain {
        ..-0.000_5 => "worse than the shares alone",
        -0.000_5..0.000_5 => "as well as the shares alone",
        _ => "better than the shares alone",
    }
}
