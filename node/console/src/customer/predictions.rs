//! The customer's scores, such as the risk of lapsing, with the attributes behind them.

use crate::formatting::{capitalize, format_decimal, percent};
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::customer::CustomerAnswer;
use node_api::prediction::CustomerPrediction;
use playbook::predictions::DECILES;

pub(super) fn card(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let scores = customer.predictions.iter().map(|prediction| score(context, customer, prediction));
    html! { @if !customer.predictions.is_empty() { (ui::card("Predictions", html! { @for score in scores { (score) } })) } }
}

fn score(context: &PageContext, customer: &CustomerAnswer, prediction: &CustomerPrediction) -> Html {
    let formatter = &context.formatter;
    let declared = formatter
        .playbook()
        .and_then(|playbook| Some((playbook.prediction(&prediction.id)?, playbook.tag(&prediction.id)?)));
    let value = match declared {
        Some((_, tag)) if tag.money => formatter.money(prediction.score),
        Some((model, _)) if !model.predicts_amount() => percent(prediction.score),
        _ => format_decimal(prediction.score, 2),
    };

    html! {
        p {
            bdi { (capitalize(&formatter.tag(&prediction.id))) } ": " strong { (value) } " "
            @if prediction.decile == DECILES as i64 { (ui::badge("Highest tenth", Tone::Info)) }
            @else { span.quiet { "(decile " (prediction.decile) " of " (DECILES) ")" } }
        }
        ul.quiet.small {
            @for reason in &prediction.reasons {
                li {
                    (if reason.effect > 0.0 { "Raised by " } else { "Lowered by " }) bdi { (formatter.tag(&reason.tag)) } ": "
                    @match customer.tags.get(&reason.tag).filter(|tag| !tag.stale) {
                        Some(tag) => (formatter.value(&tag.value)),
                        None => "none",
                    }
                }
            }
        }
    }
}
