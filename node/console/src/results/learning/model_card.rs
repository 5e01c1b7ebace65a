//! A model's card: its check against a simpler model, its calibration and its attributes.

use crate::chart;
use crate::formatting::{capitalize, format_count, format_decimal, percent, pluralize};
use crate::page_context::PageContext;
use crate::results::{rate, signed};
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::model::{LeftOutTags, ModelCard, ModelGate, TagImportance};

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

pub(super) fn model_title(id: &str) -> &str {
    MODELS.iter().find(|model| model.0 == id).map_or(id, |model| model.1)
}

/// The card is collapsed, because the summary above it has the main points.
pub(super) fn render(context: &PageContext, card: &ModelCard) -> Html {
    let built_in = MODELS.iter().find(|model| !card.imported && *model.0 == *card.id);
    let title =
        built_in.map_or_else(|| capitalize(&context.formatter.tag(&card.id)), |model| model.1.to_owned());
    // Without a fixed description, use the API's, which describes the model's current state.
    let description =
        built_in.map(|model| model.2).filter(|description| !description.is_empty()).unwrap_or(&card.does);
    let (status, tone) = if card.decides { ("In use", Tone::Good) } else { ("Not in use", Tone::Neutral) };
    html! {
        details.card.model {
            summary { h2 { bdi { (title) } } " " (ui::badge(status, tone)) }
            p { (description) }
            p.quiet.small {
                @if card.since.is_some() { "In this form since " (context.formatter.timestamp(card.since)) ". " }
                @if card.changed_at.is_some() {
                    "Customers began to respond differently on " (context.formatter.timestamp(card.changed_at)) ", so older examples count less."
                }
            }
            div.model-parts {
                @if let Some(check) = &card.gate { div { h3 { "Does it help?" } (comparison(check)) (ranking(card, check)) } }
                @if !card.importance.is_empty() { div { (importance(context, &card.importance)) } }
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

pub(super) fn comparison(check: &ModelGate) -> Html {
    let champion = champion_name(check);
    let (verdict, class) = match &*check.verdict {
        "better" => (format!("Better than {champion}"), "good"),
        "worse" => (format!("Worse than {champion}"), "bad"),
        _ => (format!("No clear difference from {champion}"), ""),
    };
    html! {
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
pub(super) fn ranking(card: &ModelCard, check: &ModelGate) -> Html {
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

pub(super) fn importance(context: &PageContext, attributes: &[TagImportance]) -> Html {
    let (first, rest) = attributes.split_at(BARS_MAX.min(attributes.len()));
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

fn calibration(card: &ModelCard) -> Html {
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

fn attributes(context: &PageContext, card: &ModelCard) -> Html {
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
