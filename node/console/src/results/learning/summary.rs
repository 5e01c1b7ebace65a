//! What the models know, and what they gain over popularity, in plain words.

use super::model_card::{comparison, importance, model_title, ranking};
use crate::formatting::{capitalize, format_count, format_decimal, pluralize};
use crate::page_context::PageContext;
use crate::results::rate;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::learning::LearningAnswer;
use node_api::learning_history::HistoryModelAnswer;
use node_api::learning_history::{ServedAnswer, ServedHitsAnswer};
use node_api::model::{ModelCard, TagImportance};
use node_api::report::KpisAnswer;

/// `attributes` are those of the model that scores offers.
pub(super) fn knowledge(
    context: &PageContext,
    learning: &LearningAnswer,
    attributes: &[TagImportance],
    offers: &KpisAnswer,
) -> Html {
    let history = learning.history.as_ref();
    let personalised_offers =
        history.filter(|model| !model.uses_popularity).map_or(0, |model| model.offers_with_weights);
    let statements = [
        (learning.enabled && learning.impressions > 0)
            .then(|| "How often each offer is accepted in each channel.".to_owned()),
        history.map(|model| {
            format!(
                "How popular {} been in the past.",
                match model.offers {
                    1 => "1 offer has".to_owned(),
                    count => format!("{} have", pluralize(count, "offer")),
                }
            )
        }),
        (personalised_offers > 0).then(|| {
            format!(
                "For {}, which earlier purchases and attributes point to a buyer.",
                pluralize(personalised_offers, "offer")
            )
        }),
        (!attributes.is_empty()).then(|| "Which kinds of customers accept which offers.".to_owned()),
    ];
    let statements = Vec::from_iter(statements.into_iter().flatten());

    let reason = learning
        .model
        .why
        .replace("no outcome has matured", "no live response is old enough to learn from")
        .replace("priors and affinities", "the base rates")
        .replace("`interactions`", "the personalised model");
    let properties = [
        ("Offers are scored by", html! { strong { (model_title(&learning.model.decides)) } }),
        ("Why", html! { (capitalize(&reason)) }),
        ("Coverage", coverage(context, offers)),
    ];

    let body = html! {
        @if !learning.enabled { (ui::notice(Tone::Info, "Learning is off in the playbook.")) }
        @if statements.is_empty() {
            p { "Nothing yet. Offers are ranked by the expected acceptance that you gave them." }
        } @else {
            ul { @for statement in &statements { li { (statement) } } }
        }
        // Beside a model from history, these attributes only correct it, and may carry little of the reasons' weight.
        @if !attributes.is_empty() && personalised_offers == 0 { (importance(context, attributes)) }
        (ui::properties(&properties))
        p.quiet.small { "It never learns from private attributes, nor from those of customers without consent to profiling." }
    };
    ui::card("What the model knows", body)
}

/// How much of the catalogue has been a top recommendation.
fn coverage(context: &PageContext, offers: &KpisAnswer) -> Html {
    let Some(playbook) = context.formatter.playbook() else { return html! {} };
    let shown =
        offers.items.iter().filter(|row| row.funnel.impressions > 0 && playbook.offer(&row.id).is_some());

    html! {
        (format_count(shown.count() as u64)) " of " (pluralize(playbook.offers.len() as u64, "offer"))
        " came first for somebody in the last 91 days"
    }
}

/// `live` is the model in use that was compared with the base rates.
pub(super) fn gain(context: &PageContext, learning: &LearningAnswer, live: Option<&ModelCard>) -> Html {
    let model = &learning.model;
    let best_single = model.best_for_all.as_ref().zip(model.best_for_all_reward);
    let check = live.filter(|_| model.learned_from > 0).and_then(|card| Some((card, card.gate.as_ref()?)));

    let body = html! {
        @if let Some(history) = &learning.history { h3 { "On past purchases" } (hit_rates(history)) }
        @if let Some((card, check)) = check {
            h3 { "On live responses" }
            p.quiet.small {
                "The base rates are each offer's popularity in each channel, with your affinities"
                @if learning.history.is_some() { " and what was learned from history" } "."
            }
            (comparison(check))
            (ranking(card, check))
        }
        @if let Some((offer, reward)) = best_single {
            p {
                "A top offer is worth " strong { (format_decimal(model.reward, 2)) } " on average. The best single offer, "
                bdi { (context.formatter.offer(offer)) } ", is worth " strong { (format_decimal(reward, 2)) }
                " among the customers who could get it."
            }
        }
        @if learning.history.is_none() && check.is_none() {
            p { "Nothing so far: no personalised model is in use." }
            p.quiet.small { "One is trained from live responses, and is used unless it does worse than popularity on later ones." }
        }
    };
    ui::card("What it gains over popularity", body)
}

/// Compares a model from history with recent popularity, on the purchases that it was not trained on.
pub(super) fn hit_rates(model: &HistoryModelAnswer) -> Html {
    let Some(test) = &model.held_out else {
        return html! { p { "There are too few recent purchases to compare it with popularity." } };
    };
    let bar = |label: &str, share: f64| (label.to_owned(), share, rate(share));
    let ratio = test.model.first / test.popularity.first;

    html! {
        p {
            @if model.uses_popularity { "Popularity predicted purchases better than the model, and takes its place." }
            @else if ratio.is_finite() {
                "Its first recommendation was bought " strong { (format_decimal(ratio, 1)) " times as often" } " as the most popular offer."
            }
        }
        (ui::bars(&[bar("The model's first recommendation", test.model.first), bar("The most popular offer", test.popularity.first)]))
        p.quiet.small {
            "How many of " (pluralize(test.customers, "customer")) " bought it in the history's last "
            (pluralize(test.days.into(), "day")) ", which the model had not seen."
        }
        @if let Some(served) = &test.served { (served_hits(served)) }
    }
}

/// The same for the lists that customers get, which also weigh each offer's value.
fn served_hits(served: &ServedAnswer) -> Html {
    let bar = |label: &str, list: ServedHitsAnswer| {
        let text = format!("{}; first place {}", format_decimal(list.all_revenue, 2), rate(list.hits.first));
        (label.to_owned(), list.all_revenue, text)
    };

    html! {
        p { "Customers get a list that also weighs values, and limits each family. Of what they then bought, it held this revenue per customer:" }
        (ui::bars(&[bar("The model's list", served.model), bar("The best sellers", served.best_sellers)]))
        @for remark in served.remarks() { (ui::notice(ui::Tone::Warn, remark.replace("`family_max`", "The limit per family"))) }
    }
}
