//! What the node has learned: how often each offer is expected to be accepted, as written and as seen.

use crate::console::answers::{count, list, number, text};
use crate::console::layout::Place;
use crate::console::own_api::ApiRefusal;
use crate::console::telling::{channel, grouped, many, percent, sentence};
use crate::console::visit::Visit;
use crate::http::page_session::PAGES;
use actix_web::HttpResponse;
use maud::{Markup, html};
use serde_json::{Value as Json, json};

/// Pairs of offer and channel that are shown: those of which most is known.
const ROWS_MAX: usize = 50;

/// `GET /console/results/learned`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let learning = visit.api.get("/v1/learning").await?;
    let models = visit.api.get("/v1/learning/models").await?;
    let mut items: Vec<&Json> = list(&learning, "items").iter().collect();
    items.sort_by_key(|one| std::cmp::Reverse(count(one, "shown")));
    let text = html! {
        p { a href={ (PAGES) "/results" } { "All results" } }
        h1 { "What the node has learned" }
        div.columns {
            (shares_card(&learning))
            (likes_card(&visit, &learning["model"]))
            @for card in list(&models, "models") {
                @if card["imported"] == true || card["id"] == "central" { (model_card(&visit, card)) }
                @else if !list(card, "calibration").is_empty() { section.card { h2 { "Does it come true?" } (calibration(card)) } }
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
                                    td { bdi { (visit.teller.offer(one)) } }
                                    td { (sentence(&channel(text(one, "channel")))) }
                                    td.number { (grouped(count(one, "shown"))) }
                                    td.number { (grouped(count(one, "accepted"))) }
                                    td.number { (percent(number(one, "prior"))) }
                                    td.number { strong { (percent(number(one, "learned"))) } }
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
fn shares_card(learning: &Json) -> Markup {
    html! {
        section.card {
            h2 { "How often an offer is accepted" }
            p { "Each offer begins with the share of customers that its author expects to accept it. What a customer's data say for or against it moves that share, and so does every answer." }
            @if learning["enabled"] == true {
                p { "The author's word counts as much as " strong { (grouped(number(learning, "strength") as u64)) } " showings. " (grouped(count(learning, "counted"))) " answers are counted so far." }
            } @else { p { strong { "It does not learn now:" } " the playbook has it go by what is written." } }
            p.quiet { "It knows a customer only by the tags that the playbook lets an offer read. An offer that is seldom shown is known badly: look at how often it was shown." }
        }
    }
}

/// The model card of what is learned about customers.
fn likes_card(visit: &Visit, model: &Json) -> Markup {
    let decides = model["decides"].as_str().is_some_and(|rung| rung != "bayes");
    let judged = count(model, "judged");
    html! {
        section.card {
            h2 { "Who likes which offer" }
            p { "It learns from answers which customers accept which offers, and reorders the best offers of each customer." }
            p { strong { (if decides { "It decides now" } else { "It does not decide now" }) } ": " (text(model, "why")) "." }
            @if model["table"].is_string() {
                dl {
                    div { dt { "Learned" } dd { (visit.teller.moment(&model["learned_at"])) } }
                    div { dt { "From" } dd { (many(count(model, "learned_from"), "answer")) } }
                    div { dt { "Tested on" } dd { (many(judged, "later answer")) } }
                    @if judged > 0 { div { dt { "Foretold them" } dd { (compared(number(model, "gain"))) } } }
                    @if model["best_for_all_reward"].is_number() {
                        div { dt { "The first offer brought" } dd { (visit.teller.money(number(model, "reward"))) " on average" } }
                        div { dt { "One offer for everybody" } dd { (visit.teller.money(number(model, "best_for_all_reward"))) " with " bdi { (visit.teller.offer(&json!({"offer": model["best_for_all"]}))) } } }
                    }
                }
                (reads(visit, model))
            }
            p.quiet { "It never reads private tags, nor those that need a consent which the customer has not given. When it foretells worse than the shares alone, or one offer for everybody would have brought more, it steps back by itself." }
        }
    }
}

/// The card of the central policy, or of a model that was trained elsewhere.
fn model_card(visit: &Visit, card: &Json) -> Markup {
    let gate = &card["gate"];
    html! {
        section.card {
            h2 { @if card["imported"] == true { bdi { (sentence(&visit.teller.tag(text(card, "id")))) } } @else { "Now, later or never" } }
            p { (text(card, "does")) " " strong { (if card["decides"] == true { "It is in use." } else { "It is not in use." }) } }
            dl {
                @if card["since"].is_string() { div { dt { "Since" } dd { (visit.teller.moment(&card["since"])) } } }
                @if gate.is_object() {
                    div { dt { "Tested on" } dd { (many(count(gate, "judged"), "later decision")) } }
                    div { dt { "Gained at each" } dd { (visit.teller.money(number(gate, "gain"))) } }
                }
            }
            (reads(visit, card))
            @if !list(card, "calibration").is_empty() { (calibration(card)) }
        }
    }
}

fn reads(visit: &Visit, model: &Json) -> Markup {
    let reads = list(model, "reads");
    html! {
        @if !reads.is_empty() {
            details {
                summary { "It reads " (many(reads.len() as u64, "tag")) }
                p { @for (at, tag) in reads.iter().enumerate() { @if at > 0 { ", " } (visit.teller.tag(tag.as_str().unwrap_or_default())) } }
            }
        }
    }
}

fn calibration(card: &Json) -> Markup {
    html! {
        table {
            thead { tr { th.number { "Expected to say yes" } th.number { "Said yes" } th.number { "Of" } } }
            tbody { @for band in list(card, "calibration") {
                tr { td.number { (percent(number(band, "told"))) } td.number { (percent(number(band, "seen"))) } td.number { (grouped(count(band, "outcomes"))) } }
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
