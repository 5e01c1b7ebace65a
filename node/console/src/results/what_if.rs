//! The what-if in a review: the offer mix, the expected value, underserved customers, and a backtest.

use super::{rate, signed};
use crate::api_client::ApiError;
use crate::chart;
use crate::formatting::{capitalize, format_count, format_decimal, format_duration, id_label, pluralize};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::backtest::{BacktestReport, OfferShift, PolicyAnswer};
use node_api::code_labels::reason;
use node_api::playbook_edit::{ItemChange, ItemEdit};
use node_api::url::encode;
use node_api::what_if::{WhatIfAnswer, WhatIfRequest, WhatIfSample, WhatIfState};
use node_playbooks::versions::catalogue_versions::authored_id;
use node_web::page_session::CONSOLE_PREFIX;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The value of the field `do` that starts a what-if.
pub const ACTION: &str = "forecast";
pub const BUTTON: &str = "See what would change";

/// The sections whose changes can put another offer first.
const RANKING_SECTIONS: [&str; 8] =
    ["offers", "catalogues", "kpi", "context_weights", "learning", "caps", "suppress", "pauses"];
/// Rows of the chart of the offer mix.
const BARS_MAX: usize = 8;
/// An offer with fewer first places may lose them all by chance.
const DECISIONS_MIN: u64 = 10;
const NOW: &str = "Now";
const CHANGED: &str = "With the change";

/// Returns the what-if's id.
pub async fn start(context: &PageContext, edits: Vec<ItemEdit>) -> Result<String, ApiError> {
    let started: WhatIfAnswer = context.api.post("/v1/what-ifs", &WhatIfRequest { edits }).await?;
    Ok(started.what_if)
}

/// The part of a review with the what-if `id`, and the `button` that starts one. Empty if the items can't affect the ranking.
pub fn section(items: &[ItemChange], id: Option<&str>, button: &Html) -> Html {
    if !items.iter().any(|item| RANKING_SECTIONS.contains(&item.section.as_str())) {
        return html! {};
    }
    let is_incremental = |side: &Option<serde_json::Value>| {
        side.as_ref().is_some_and(|item| item["objective"] == "incremental")
    };
    let turns_incremental =
        items.iter().any(|item| is_incremental(&item.after) && !is_incremental(&item.before));

    html! {
        (ui::card("Effect on the ranking", html! {
            p { "A what-if decides for a sample of customers, and replays logged decisions. It publishes nothing." }
            @if turns_incremental {
                p {
                    "The incremental model learns from trials after the objective is published. "
                    "Until it is ready, offers rank by expected value, as they do in the what-if."
                }
            }
            (button)
        }))
        @if let Some(id) = id {
            @let path = format!("{CONSOLE_PREFIX}/what-ifs/{}", encode(id));
            div #what-if data-load=(path) data-every="1" {
                p.quiet.js-only { "Starting…" }
                a.no-js href=(path) target="_blank" { "Show its results" }
            }
        }
    }
}

/// `GET /console/what-ifs/{id}`: the contents of [`section`].
pub(super) async fn fragment(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let ended = |problem: &str| html! { div data-final { (ui::notice(Tone::Warn, capitalize(problem))) } };
    let response = match context.api.get::<WhatIfAnswer>(&format!("/v1/what-ifs/{}", encode(&id))).await {
        Err(error) if error.status == 404 => {
            return Ok(
                context.respond(&ended("These results are no longer available. Run the what-if again."))
            );
        }
        response => response?,
    };

    let active = context.core.node.playbook();
    let is_current =
        active.is_some_and(|active| authored_id(&response.baseline) == authored_id(&active.playbook.id));
    let problem = match response.state {
        _ if !is_current => Some("The playbook has changed since this what-if was run. Run it again."),
        WhatIfState::Stopped => Some("Newer what-ifs have displaced this one. Run it again."),
        _ => response.detail.as_deref(),
    };

    let is_running = response.state == WhatIfState::Running;
    Ok(context.respond(&html! {
        @if let Some(problem) = problem { (ended(problem)) }
        div data-final[!is_running] {
            @if is_running {
                (ui::notice(Tone::Info, if response.sample.is_none() { "Deciding for a sample of customers…" } else { "Replaying logged decisions…" }))
            }
            @if !response.not_evaluated.is_empty() {
                (ui::notice(Tone::Warn, html! {
                    strong { "A what-if can't evaluate these changes: " } (response.not_evaluated.join("; ")) ". "
                    code { "rapport playbook rehearse" } " shows what they would send and cost on past events."
                }))
            }
            @match &response.sample {
                Some(sample) if sample.customers > 0 => { (results(&context, &response, sample)) }
                Some(_) => { (ui::card("", ui::empty("No customers yet", "A what-if needs customers to decide for.", ""))) }
                None => {}
            }
        }
    }))
}

fn results(context: &PageContext, response: &WhatIfAnswer, sample: &WhatIfSample) -> Html {
    let share = |count: u64| count as f64 / sample.decisions.max(1) as f64;
    let underserved =
        sample.underserved.iter().fold([0, 0], |[old, new], shift| [old + shift.before, new + shift.after]);
    let name = |shift: &OfferShift| {
        shift.offer.as_ref().map_or_else(|| "No offer".to_owned(), |id| context.formatter.offer(id))
    };
    let percent = |count: u64| Cell::number(share(count) * 100.0, rate(share(count)));
    let offers = Table::new("offer-mix", &sample.offers)
        .title("Top offer, in % of decisions")
        .column("Offer", |shift| Cell::text(name(shift)))
        .column(NOW, |shift| percent(shift.before))
        .column(CHANGED, |shift| percent(shift.after))
        .column("Difference", |shift| {
            let points = (share(shift.after) - share(shift.before)) * 100.0;
            Cell::number(points, format!("{}\u{a0}pp", signed(points, 1)))
        });
    let reasons = Table::new("underserved", &sample.underserved)
        .title("Underserved customers")
        .column("Why they get no offer", |shift| Cell::text(capitalize(&reason(&shift.code))))
        .column(NOW, |shift| Cell::count(shift.before))
        .column(CHANGED, |shift| Cell::count(shift.after))
        .empty(ui::empty(
            "Nobody is underserved",
            "Each customer gets an offer in at least one channel.",
            "",
        ));
    // An offer without a group counts as its own group.
    let mut groups = BTreeMap::<String, [u64; 2]>::new();
    for shift in sample.offers.iter().filter(|shift| shift.offer.is_some()) {
        let offer = shift.offer.as_ref().and_then(|id| context.formatter.playbook()?.offer(id));
        let group = offer
            .filter(|offer| !offer.group.is_empty())
            .map_or_else(|| name(shift), |offer| id_label(&offer.group));
        let [before, after] = groups.entry(group).or_default();
        (*before, *after) = (*before + shift.before, *after + shift.after);
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, [before, after])| Reverse(*before.max(after)));
    let largest = groups.first().map_or(0, |(_, [before, after])| *before.max(after)) as f64;
    let mix = html! {
        p.hint { "How often an offer of each group comes first: now (grey), and with the change." }
        ul.bars.paired { @for (group, before_after) in groups.iter().take(BARS_MAX) {
            li {
                span { bdi { (group) } } strong { (before_after.map(|count| rate(share(count))).join(" → ")) }
                @for (side, count) in [NOW, CHANGED].into_iter().zip(before_after) { (ui::progress(side, *count as f64, largest)) }
            }
        } }
    };
    html! {
        (surprises(context, response, sample))
        div.figures {
            (ui::figure("Top offer changes", rate(share(sample.changed)), format!("Of {}", pluralize(sample.decisions, "decision"))))
            @for shift in &sample.values {
                (figure(&format!("{} per 1,000 decisions", id_label(&shift.kpi)), [shift.before, shift.after], &per_thousand, 1.0))
            }
            (figure("Expected acceptance", [sample.acceptance.before, sample.acceptance.after], &rate, 1.0))
            (figure("Underserved customers", underserved.map(|count| count as f64), &|count| format_decimal(count, 0), -1.0))
        }
        p.quiet.small {
            "Expected by today's models, for " (if sample.complete { "all " } else { "a sample of " })
            (pluralize(sample.customers, "customer")) " with one decision in each channel."
            @if sample.rounded { " Figures are rounded, because offers use private attributes." }
        }
        div.halves { (ui::card("Offer mix", mix)) (ui::card("Backtest", backtest(response))) }
        (offers.render(context))
        (reasons.render(context))
    }
}

/// The offers that would no longer come first, and a backtest that contradicts the forecast.
fn surprises(context: &PageContext, response: &WhatIfAnswer, sample: &WhatIfSample) -> Html {
    let Some(backtest) = &response.backtest else { return html! {} };
    let ended = backtest.offers.iter().filter(|shift| shift.after == 0 && shift.before >= DECISIONS_MIN);
    let ended =
        Vec::from_iter(ended.filter_map(|shift| Some((shift.offer.as_ref()?, shift.before))).take(BARS_MAX));

    let is_worse = |policy: &PolicyAnswer| policy.enough && policy.gain.high < 0.0;
    let expects_gain = sample.values.iter().any(|shift| shift.after > shift.before)
        || sample.acceptance.after > sample.acceptance.before;
    let disagrees = expects_gain && backtest.acceptance.iter().chain(&backtest.value).any(is_worse);

    html! {
        @if !ended.is_empty() {
            (ui::notice(Tone::Warn, html! {
                strong { "These offers would no longer come first in any replayed decision:" }
                ul { @for (offer, count) in ended { li { bdi { (context.formatter.offer(offer)) } ", now in " (pluralize(count, "decision")) } } }
            }))
        }
        @if disagrees {
            (ui::notice(Tone::Warn, html! {
                strong { "The forecast shows a gain, and the backtest a loss. " }
                @if sample.acceptance.after < sample.acceptance.before && !backtest.value.iter().any(is_worse) {
                    "Both agree that fewer customers would accept. The gain assumes that each acceptance is worth more."
                } @else {
                    "The forecast trusts the models for all customers. The backtest counts the real responses of those who came, so prefer it."
                }
            }))
        }
    }
}

fn per_thousand(value: f64) -> String {
    format_decimal(value * 1e3, usize::from(value.abs() < 0.1))
}

/// A figure after the change, compared with its current value. `direction` is -1 if less is better.
fn figure(title: &str, [before, after]: [f64; 2], format: &dyn Fn(f64) -> String, direction: f64) -> Html {
    let tone = if (after - before) * direction > 0.0 { Tone::Good } else { Tone::Bad };
    let note = html! {
        @if format(before) == format(after) { "No change" } @else {
            @if before > 0.0 { (ui::change(&format!("{}\u{a0}%", signed((after / before - 1.0) * 100.0, 1)), tone)) } @else {
                (ui::change(if after > before { "Up" } else { "Down" }, tone))
            } " "
            "Now " (format(before))
        }
    };
    ui::figure(title, format(after), note)
}

fn backtest(response: &WhatIfAnswer) -> Html {
    let Some((report, hours)) = response.backtest.as_ref().zip(response.backtest_hours) else {
        return html! { p.quiet { @match response.state {
            WhatIfState::Running => "In progress…",
            WhatIfState::Done => { "The decision log is too large to replay here. Use " code { "rapport backtest" } "." }
            _ => "It did not finish.",
        } } };
    };
    let BacktestReport { decisions, changed, acceptance, value, kpi, .. } = report;
    let period = format_duration(i64::from(hours) * 3_600);
    if *decisions == 0 && report.inputs_expired == 0 {
        return html! { p.quiet { "No decision was logged in the last " (period) "." } };
    }
    let kpi = id_label(kpi.as_deref().unwrap_or_default());
    html! {
        p { (pluralize(*decisions, "logged decision")) " of the last " (period) " replayed: " strong { (format_count(*changed)) } " get another top offer." }
        @if report.inputs_expired > 0 { p.quiet { (pluralize(report.inputs_expired, "decision")) " skipped: too old to replay." } }
        @if let Some(acceptance) = acceptance.as_ref().filter(|estimate| estimate.enough) {
            (gain("Acceptance rate", acceptance, &|gain| format!("{}\u{a0}pp", signed(gain * 100.0, 1))))
            @match value {
                Some(value) => { (gain(&format!("{kpi} per 1,000 decisions"), value, &|gain| signed(gain * 1e3, usize::from(gain.abs() < 0.1)))) }
                None => { p.quiet { "Value is backtested only within one KPI." } }
            }
        } @else {
            p.quiet { "The effect on responses can't be estimated: too few of these decisions presented what the new strategy would." }
        }
    }
}

/// The effect estimated from real responses.
fn gain(title: &str, policy: &PolicyAnswer, format: &dyn Fn(f64) -> String) -> Html {
    let gain = policy.gain;
    let (verdict, tone, class) = match (gain.low > 0.0, gain.high < 0.0) {
        (true, _) if policy.enough => ("Better", Tone::Good, "good"),
        (_, true) if policy.enough => ("Worse", Tone::Bad, "bad"),
        _ if gain.low == gain.high => ("No change", Tone::Neutral, ""),
        _ => ("Inconclusive", Tone::Neutral, ""),
    };
    html! {
        h3 { (title) }
        div.row { span { strong { (format(gain.value)) } " " (ui::badge(verdict, tone)) } (chart::interval(gain.value, [gain.low, gain.high], class)) }
        p.quiet.small { "95\u{a0}% confidence interval: " (format(gain.low)) " to " (format(gain.high)) }
    }
}
