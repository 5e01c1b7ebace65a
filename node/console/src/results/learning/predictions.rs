//! A card for each model that predicts an outcome: its lift, calibration and inputs, and how its earlier scores came true.

use super::model_card::importance;
use crate::chart::{self, Annotation, Point};
use crate::formatting::{capitalize, format_count, format_decimal, format_number, humanize, percent};
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::prediction::{PredictionAnswer, ScoresAnswer, TreesAnswer};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::predictions::DECILES;

pub(super) fn card(context: &PageContext, prediction: &PredictionAnswer) -> Html {
    let formatter = &context.formatter;
    let (status, tone) =
        if prediction.trees.is_some() { ("In use", Tone::Good) } else { ("Not trained", Tone::Neutral) };
    let what = if prediction.is_rate() { "The chance of " } else { "The expected amount of " };
    let body = html! {
        p {
            (ui::badge(status, tone)) " " (what) "“" bdi { (humanize(&prediction.predicts)) } "” in the next "
            (format_number(prediction.days)) " days."
            @if let Some(trees) = &prediction.trees { " Learned from the time until " (formatter.timestamp(trees.until)) "." }
        }
        @match &prediction.trees {
            Some(trees) => (details(context, prediction, trees)),
            None => p {
                "Nobody has a score yet. To start today, learn from your history files with "
                code { "rapport learning predict" } "."
            },
        }
        (earlier_scores(context, prediction))
        p.quiet.small {
            @if let Some(training) = &prediction.training { "Last training, " (formatter.timestamp(training.at)) ": " (training.summary) " " }
            @if let Some(at) = prediction.next_training_at { "Next training: " (formatter.timestamp(at)) "." }
        }
    };
    ui::card_with(&capitalize(&formatter.tag(&prediction.id)), audience_link(context, prediction), body)
}

/// A decile tag follows the cuts of new trees, and a fixed score does not.
fn audience_link(context: &PageContext, prediction: &PredictionAnswer) -> Html {
    let Some(trees) = prediction.trees.as_ref().filter(|_| context.may(Right::Draft)) else {
        return html! {};
    };
    let rule = match (&prediction.decile_tag, trees.cuts.last()) {
        (Some(tag), _) => format!("t.{tag} >= {DECILES}"),
        (None, cut) => format!("t.{} >= {:?}", prediction.id, cut.copied().unwrap_or_default()),
    };
    ui::link_button(
        &format!("{CONSOLE_PREFIX}/audiences/new?rule={}", encode(&rule)),
        "Audience of the highest tenth",
        "",
    )
}

fn details(context: &PageContext, prediction: &PredictionAnswer, trees: &TreesAnswer) -> Html {
    html! {
        div.model-parts {
            @if let Some(check) = &trees.check {
                div { (lift(check)) }
                div { (calibration(prediction, check)) }
            }
            div { (importance(context, &trees.importance)) }
        }
        @if let Some(check) = &trees.check {
            p.quiet.small {
                "Tested on " (format_count(check.customers)) " customers from " (context.formatter.timestamp(check.from))
                " on, before that period was learned from. " (accuracy_label(prediction)) ": " (percent(check.accuracy))
                @if let (Some(tag), Some(accuracy)) = (&trees.best_input, trees.best_input_accuracy) {
                    ", against " (percent(accuracy)) " for " bdi { (context.formatter.tag(tag)) } " alone"
                }
                ". A high score does not mean that an offer will change it."
            }
        }
    }
}

fn lift(check: &ScoresAnswer) -> Html {
    const TITLE: &str = "Lift by decile";
    let points = points(check, |ix| check.deciles[ix].lift);
    html! {
        h3 { (TITLE) }
        p.quiet.small { "The highest tenth had " (top_lift(check)) " times the average." }
        (chart::columns(TITLE, &points, &|lift| format!("{}×", format_number(lift))))
    }
}

fn calibration(prediction: &PredictionAnswer, check: &ScoresAnswer) -> Html {
    const TITLE: &str = "Observed and predicted, by decile";
    let scale = if prediction.is_rate() { 100.0 } else { 1.0 };
    let unit = if prediction.is_rate() { "\u{a0}%" } else { "" };
    let points = points(check, |ix| check.deciles[ix].observed * scale);
    let predicted = check
        .deciles
        .iter()
        .map(|decile| Annotation { previous: Some(decile.predicted * scale), ..Annotation::default() });
    html! {
        h3 { (TITLE) }
        p.quiet.small { "Columns are observed, and marks predicted. They differ by " (error(prediction, check)) " on average." }
        (chart::annotated_columns(TITLE, &points, &Vec::from_iter(predicted), "Predicted", &|value| format!("{}{unit}", format_number(value))))
    }
}

fn points(scores: &ScoresAnswer, value: impl Fn(usize) -> f64) -> Vec<Point> {
    (0..scores.deciles.len())
        .map(|ix| Point { label: (ix + 1).to_string(), value: value(ix), interval: None })
        .collect()
}

fn earlier_scores(context: &PageContext, prediction: &PredictionAnswer) -> Html {
    let mean = |period: &ScoresAnswer, is_predicted: bool| {
        let values =
            period.deciles.iter().map(|decile| if is_predicted { decile.predicted } else { decile.observed });
        let mean = values.sum::<f64>() / DECILES as f64;
        if prediction.is_rate() { percent(mean) } else { format_decimal(mean, 2) }
    };
    html! {
        @if !prediction.periods.is_empty() {
            h3 { "How earlier scores came true" }
            div.scroll tabindex="0" role="group" aria-label="How earlier scores came true" {
                table {
                    thead { tr {
                        th { "Scores of" }
                        @for title in ["Customers", "Predicted", "Observed", "Lift of the highest tenth", accuracy_label(prediction)] { th.number { (title) } }
                    } }
                    tbody {
                        @for period in prediction.periods.iter().rev() {
                            tr {
                                td { (context.formatter.timestamp(period.from)) }
                                @for cell in [format_count(period.customers), mean(period, true), mean(period, false), top_lift(period), percent(period.accuracy)] {
                                    td.number { (cell) }
                                }
                            }
                        }
                    }
                }
            }
        } @else if prediction.trees.is_some() {
            p.quiet.small { "How today's scores come true is shown here once their period has passed." }
        }
    }
}

fn accuracy_label(prediction: &PredictionAnswer) -> &'static str {
    if prediction.is_rate() { "Accuracy (AUC)" } else { "Differences explained" }
}

fn top_lift(scores: &ScoresAnswer) -> String {
    format_decimal(scores.deciles.last().map_or(0.0, |decile| decile.lift), 1)
}

fn error(prediction: &PredictionAnswer, scores: &ScoresAnswer) -> String {
    if prediction.is_rate() {
        format!("{} points", format_decimal(scores.calibration_error * 100.0, 1))
    } else {
        format_decimal(scores.calibration_error, 2)
    }
}
