//! The learning report: what the models know and gain, training from history, and the acceptance rate over time.
//!
//! It counts impressions only as Home does. The learner counts its examples differently, and over another period.

pub(super) mod history;
mod model_card;
mod predictions;
mod summary;

use super::activity::buckets;
use super::period::Period;
use super::{load_kpis, reports_header};
use crate::api_client::ApiError;
use crate::chart::{self, Point};
use crate::formatting::{format_number, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui;
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::learning::LearningAnswer;
use node_api::model::ModelsAnswer;
use node_api::prediction::PredictionsAnswer;
use node_api::report::{KpisAnswer, ShareAnswer};

/// How often the page is refreshed while a model is trained from history.
const REFRESH_S: u32 = 2;

/// `GET /console/reports/learning`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    // The run is read first, so that the model of a finished run is in the other responses.
    let run = history::latest_run(&context).await?;
    let learning: LearningAnswer = context.api.get("/v1/learning?limit=1").await?;
    let ModelsAnswer { mut models } = context.api.get("/v1/learning/models").await?;
    let PredictionsAnswer { predictions } = context.api.get("/v1/learning/predictions").await?;
    let period = Period::from_key("last-91-days", context.formatter.now().date());
    let days = load_kpis(&context, &period, "day").await?;
    let offers = load_kpis(&context, &period, "offer").await?;

    // What the summaries show is taken out of the cards.
    let tier = &*learning.model.decides;
    let scoring = models.iter_mut().find(|card| !card.imported && *card.id == *tier);
    let attributes = scoring.map(|card| std::mem::take(&mut card.importance)).unwrap_or_default();
    let knowledge = summary::knowledge(&context, &learning, &attributes, &offers);

    // The channel model refines `interactions`, and is compared with that instead of the base rates.
    let compared_tier = if tier == "touchpoint" { "interactions" } else { tier };
    let compared = models.iter_mut().find(|card| !card.imported && *card.id == *compared_tier);
    let gain = summary::gain(&context, &learning, compared.as_deref());
    if let Some(card) = compared {
        card.gate = None;
    }

    models.retain(|card| card.decides || card.imported);
    models.sort_by_key(|card| !card.decides);

    let body = html! {
        (reports_header(&context, "Learning"))
        div #learning data-refresh=[run.as_ref().is_some_and(history::is_running).then_some(REFRESH_S)] {
            div.halves { (knowledge) (gain) }
            div.halves {
                @if learning.enabled { (history::card(&context, learning.history.as_ref(), run.as_ref())) }
                (weekly_rate_chart(&days))
            }
            @for prediction in &predictions { (predictions::card(&context, prediction)) }
            @for card in &models { (model_card::render(&context, card)) }
        }
    };
    Ok(context.page("Reports: Learning", MenuItem::Reports, &body))
}

/// The acceptance rate of each week that had impressions.
fn weekly_rate_chart(kpis: &KpisAnswer) -> Html {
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
