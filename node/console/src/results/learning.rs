//! The learning report: the acceptance rate over time, the models in use, and the examples of each offer.

use super::activity::buckets;
use super::period::Period;
use super::{load_kpis, rate, reports_header, signed};
use crate::api_client::ApiError;
use crate::chart::{self, Point};
use crate::formatting::{
    capitalize, channel, format_count, format_decimal, format_number, percent, pluralize,
};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use maud::{Markup, html};
use node_api::learning::{LearnedPriorAnswer, LearningAnswer};
use node_api::model::{LeftOutTags, ModelCard, ModelGate, ModelsAnswer};
use node_api::report::{KpisAnswer, ShareAnswer};

/// The maximum number of bars in the chart of attribute importance.
const BARS_MAX: usize = 6;
const LISTED_ATTRIBUTES_MAX: usize = 50;

/// The built-in models: id, title, and what each does.
#[rustfmt::skip]
const MODELS: [(&str, &str, &str); 6] = [
    ("bayes", "Base rates", "Counts how often each offer is accepted in each channel. The other models build on it."),
    ("interactions", "Personalised model", "Learns which kinds of customers accept which offers."),
    ("touchpoint", "Channel model", "Learns which kinds of customers accept which offers in each channel."),
    ("trees", "Decision trees", "Finds combinations of attributes that matter, and takes over if the personalised model fails."),
    ("central", "Now, later or never", "Weighs what a message leads to later, and sends nothing where that earns more."),
    ("incremental", "Uplift model", ""),
];

/// `GET /console/reports/learning`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let learning: LearningAnswer = context.api.get("/v1/learning").await?;
    let mut models: ModelsAnswer = context.api.get("/v1/learning/models").await?;
    models.models.retain(|card| card.decides || card.imported);
    models.models.sort_by_key(|card| !card.decides);
    let mut items: Vec<&LearnedPriorAnswer> = learning.items.iter().collect();
    items.sort_by_key(|row| std::cmp::Reverse(row.shown));
    let days =
        load_kpis(&context, &Period::from_key("last-91-days", context.formatter.now().date()), "day").await?;
    let priors = Table::new("learned", &items)
        .title("Examples by offer and channel")
        .search("Search offers")
        .column("Offer", |row| Cell::text(context.formatter.offer(&row.offer)))
        .column("Channel", |row| Cell::text(capitalize(&channel(&row.channel))))
        .column("Examples", |row| Cell::count(row.shown))
        .column("Accepted", |row| Cell::count(row.accepted))
        .column("Expected at first", |row| Cell::percent(row.prior))
        .empty(ui::empty("Nothing learned yet", "Rates are learned from impressions and responses.", ""))
        .render(&context);
    let body = html! {
        (reports_header(&context, "Learning"))
        div.halves { (overview(&context, &learning)) (weekly_rate_chart(&days)) }
        @for card in &models.models { (model_card(&context, card)) }
        (priors)
    };
    Ok(context.page("Reports: Learning", MenuItem::Reports, &body))
}

/// The acceptance rate of each week that had impressions.
fn weekly_rate_chart(kpis: &KpisAnswer) -> Markup {
    const TITLE: &str = "Acceptance rate by week";
    let point = |(label, [accepted, offered]): (String, [u64; 2])| {
        let share = ShareAnswer::from_counts(accepted, offered)?;
        Some(Point {
            label,
            value: share.rate * 100.0,
            interval: Some([share.low * 100.0, share.high * 100.0]),
        })
    };
    let points = Vec::from_iter(
        buckets(&kpis.items, [&kpis.from, &kpis.to], 7, |day| [day.funnel.accepted, day.funnel.impressions])
            .into_iter()
            .filter_map(point),
    );
    let body = html! {
        (chart::columns(TITLE, &points, &|value| format!("{}\u{a0}%", format_number(value))))
        p.quiet.small {
            (pluralize(kpis.total.funnel.impressions, "impression")) " in 13 weeks, counted as on Home, with 95 % confidence intervals. "
            "Campaigns and seasons move this rate too, not only learning."
        }
    };
    html! { @if !points.is_empty() { (ui::card(TITLE, body)) } }
}

/// Shows which model scores offers, and the value that it achieves.
fn overview(context: &PageContext, learning: &LearningAnswer) -> Markup {
    let model = &learning.model;
    let mut properties = vec![
        ("Offers are scored by", html! { strong { (model_title(&model.decides)) } }),
        (
            "Learned from",
            html! { (pluralize(learning.impressions, "example")) " since learning began, " (format_count(learning.accepted)) " of them accepted" },
        ),
    ];
    if let Some((offer, reward)) = model.best_for_all.as_ref().zip(model.best_for_all_reward) {
        properties.push(("Value per top offer", html! {
            (format_decimal(model.reward, 2)) ", against " (format_decimal(reward, 2)) " for the best single offer, " bdi { (context.formatter.offer(offer)) }
            ", among the customers who could get it"
        }));
    }
    let reason = model
        .why
        .replace("priors and affinities", "the base rates")
        .replace("`interactions`", "the personalised model");
    properties.insert(1, ("Why", html! { (capitalize(&reason)) }));
    ui::card(
        "How offers are ranked",
        html! {
            @if !learning.enabled { (ui::notice(Tone::Info, "Learning is off in the playbook.")) }
            (ui::properties(&properties))
            p.quiet.small {
                "Learned models are tested on responses that they have not seen. One that does worse than a simpler model is taken out of use. "
                "They never read private attributes, nor those of customers without consent to profiling."
            }
        },
    )
}

fn model_title(id: &str) -> &str {
    MODELS.iter().find(|model| model.0 == id).map_or(id, |model| model.1)
}

/// The card of a model, collapsed if the model is not in use.
fn model_card(context: &PageContext, card: &ModelCard) -> Markup {
    let built_in = MODELS.iter().find(|model| !card.imported && *model.0 == *card.id);
    let title =
        built_in.map_or_else(|| capitalize(&context.formatter.tag(&card.id)), |model| model.1.to_owned());
    // Without a fixed description, use the API's, which describes the model's current state.
    let description =
        built_in.map(|model| model.2).filter(|description| !description.is_empty()).unwrap_or(&card.does);
    let (status, tone) = if card.decides { ("In use", Tone::Good) } else { ("Not in use", Tone::Neutral) };
    html! {
        details.card.model open[card.decides] {
            summary { h2 { bdi { (title) } } " " (ui::badge(status, tone)) }
            p { (description) }
            p.quiet.small {
                @if let Some(count) = card.learned_from { "Learned from " (pluralize(count, "example")) ". " }
                @if card.since.is_some() { "In this form since " (context.formatter.timestamp(card.since)) ". " }
                @if card.changed_at.is_some() {
                    "Customers began to respond differently on " (context.formatter.timestamp(card.changed_at)) ", so older examples count less."
                }
            }
            div.model-parts {
                @if let Some(check) = &card.gate { div { (comparison(check)) (ranking(card, check)) } }
                @if !card.importance.is_empty() { div { (importance(context, card)) } }
                @if !card.calibration.is_empty() { div { (calibration(card)) } }
            }
            (attributes(context, card))
        }
    }
}

fn champion_name(check: &ModelGate) -> String {
    match model_title(&check.against) {
        title if *title == *check.against => title.to_owned(),
        title => format!("the {}", title.to_lowercase()),
    }
}

fn comparison(check: &ModelGate) -> Markup {
    let champion = champion_name(check);
    let (verdict, class) = match &*check.verdict {
        "better" => (format!("Better than {champion}"), "good"),
        "worse" => (format!("Worse than {champion}"), "bad"),
        _ => (format!("No clear difference from {champion}"), ""),
    };
    html! {
        h3 { "Does it help?" }
        @if let Some([low, high]) = check.interval {
            p { strong class=(class) { (verdict) } ", in a test on " (pluralize(check.judged, "unseen example")) "." }
            div.scale title=(check.summary) { "Worse" (chart::interval(check.gain, [low, high], class)) "Better" }
            p.quiet.small {
                // Log-likelihood means nothing to a marketer; money does.
                @if check.unit.starts_with("nats") { "The bar is the 95 % confidence interval." } @else {
                    (signed(check.gain, 2)) " " (check.unit) " (95 % interval: " (signed(low, 2)) " to " (signed(high, 2)) ")."
                }
            }
        } @else {
            p { "Not compared with " (champion) " yet." }
            p.quiet.small {
                "A model is tested only on examples that arrive after it was trained, and it has had " (format_count(check.judged)) " so far."
            }
        }
    }
}

/// The area under the ROC curve.
fn ranking(card: &ModelCard, check: &ModelGate) -> Markup {
    let bars = [
        ("This model".to_owned(), card.auc),
        (capitalize(&champion_name(check)), check.auc_against),
        ("Guessing".to_owned(), Some(0.5)),
    ];
    let bars = Vec::from_iter(bars.into_iter().filter_map(|(label, auc)| Some((label, auc?, percent(auc?)))));
    html! {
        @if card.auc.is_some() {
            h3 { "How often is it right?" }
            p.quiet.small { "Given one accepted and one unaccepted offer, how often it scores the accepted one higher (AUC)." }
            (ui::bars(&bars))
        }
    }
}

fn importance(context: &PageContext, card: &ModelCard) -> Markup {
    let (first, rest) = card.importance.split_at(BARS_MAX.min(card.importance.len()));
    let first =
        first.iter().map(|attribute| (capitalize(&context.formatter.tag(&attribute.tag)), attribute.share));
    let rest = (!rest.is_empty())
        .then(|| (pluralize(rest.len() as u64, "other"), rest.iter().map(|attribute| attribute.share).sum()));
    html! {
        h3 { "What matters most?" }
        p.quiet.small { "Each attribute's share of the differences that the model finds between customers." }
        (ui::bars(&Vec::from_iter(first.chain(rest).map(|(label, share)| (label, share, percent(share))))))
    }
}

fn calibration(card: &ModelCard) -> Markup {
    let dots = card.calibration.iter().map(|band| {
        let label = format!(
            "predicted {}, accepted {} of {}",
            rate(band.told),
            rate(band.seen),
            format_count(band.outcomes)
        );
        (label, [band.told * 100.0, band.seen * 100.0])
    });
    html! {
        h3 { "Do its predictions come true?" }
        p.quiet.small {
            "Each dot is a group of offers shown. On the dashed line, as many were accepted as predicted."
            @if let Some(error) = card.calibration_error { " The average gap is " (format_decimal(error * 100.0, 1)) " percentage points." }
        }
        (chart::scatter(["Predicted", "Accepted"], &Vec::from_iter(dots)))
    }
}

fn attributes(context: &PageContext, card: &ModelCard) -> Markup {
    let names = |tags: &[playbook::Name]| {
        let names =
            Vec::from_iter(tags.iter().take(LISTED_ATTRIBUTES_MAX).map(|tag| context.formatter.tag(tag)))
                .join(", ");
        html! { bdi { (names) } @if tags.len() > LISTED_ATTRIBUTES_MAX { ", …" } }
    };
    let unused = |group: &LeftOutTags| {
        let label = match &*group.reason {
            "private" => "Not used: private",
            "learn_false" => "Not used: excluded in the playbook",
            "purposes" => "Not used: limited to other purposes",
            "time" => "Not used: dates",
            "no_data" => "Not used: too little data",
            _ => "Not used: explain too little",
        };
        (
            label,
            if group.tags.is_empty() {
                html! { (pluralize(group.count, "attribute")) }
            } else {
                names(&group.tags)
            },
        )
    };
    let used = (!card.reads.is_empty()).then(|| ("Used", names(&card.reads)));
    let properties = Vec::from_iter(used.into_iter().chain(card.left_out.iter().map(unused)));
    html! {
        @if !properties.is_empty() { details { summary { "It uses " (pluralize(card.reads.len() as u64, "attribute")) } (ui::properties(&properties)) } }
    }
}
