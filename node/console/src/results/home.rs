//! Home: what the whole programme earned in a calendar period, against the period before.

use super::lift::{self, Verdict, WRONG_SIZES};
use super::period::{CALENDAR, Period, day_name, days_name, period_name};
use super::{activity, label, money, rate, signed};
use crate::api_client::ApiError;
use crate::chart::{self, Point};
use crate::formatting::{format_count, format_decimal, format_number};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::Visit;
use crate::settings::first_run;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::HttpResponse;
use maud::{Markup, html};
use node_api::report::{
    EstimateAnswer, KpiAnswer, NetValueAnswer, OverviewAnswer, OverviewQuery, PeriodAnswer, ProgrammeAnswer,
};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::offer::OfferKind;

/// Until this day of a month, Home opens with the month before.
const EARLY_DAYS: i8 = 7;
/// The length of the lists of best and worst offers, and the impressions that an offer needs to be in one.
const RANKED: usize = 5;
const IMPRESSIONS_MIN: u64 = 20;

/// `GET /console/home`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Report)?;
    let (query, today) = (visit.query(), visit.formatter.now().date());
    let chosen = CALENDAR.iter().copied().find(|key| *key == query.text("period"));
    let mut period = Period::of(chosen.unwrap_or("this-month"), today);
    let mut overview = load(&visit, &period).await;
    let has_last_month = overview.as_ref().is_ok_and(|overview| has_data(&overview.previous));
    if chosen.is_none() && today.day() <= EARLY_DAYS && has_last_month {
        period = Period::of("last-month", today);
        overview = load(&visit, &period).await;
    }
    let is_idle = |it: &OverviewAnswer| it.current.activity.decisions + it.previous.activity.decisions == 0;
    let is_new = chosen.is_none() && overview.as_ref().is_ok_and(is_idle);
    let setup = if is_new {
        first_run::checklist(&visit).await
    } else {
        html! {}
    };
    let periods = period.links(&visit, CALENDAR, &html! {});
    let body = match &overview {
        Err(why) => html! { (Header::new("Home")) (periods) (error_notice("The overview", why)) },
        Ok(overview) => {
            let [now, before] = [&overview.current, &overview.previous].map(|one| name_of(overview, one));
            let export = ui::link_button(&format!("?period={}&csv=summary", period.key), "Export CSV", "");
            html! {
                (Header::new("Home").about(format!("{now}, compared with {before}")).actions(export))
                (setup)
                (periods)
                (dashboard(&visit, overview, period.key))
            }
        }
    };
    Ok(visit.page("Home", MenuItem::Home, &body))
}

async fn load(visit: &Visit, period: &Period) -> Result<OverviewAnswer, ApiError> {
    visit.api.query("/v1/overview", &OverviewQuery { period: period.calendar.clone() }).await
}

fn has_data(period: &PeriodAnswer) -> bool {
    period.programme.is_some() || period.activity.decisions > 0
}

fn name_of(overview: &OverviewAnswer, period: &PeriodAnswer) -> String {
    if overview.is_running { days_name(&period.from, &period.to) } else { period_name(&period.period) }
}

fn net_of(period: &PeriodAnswer) -> Option<&NetValueAnswer> {
    period.programme.as_ref()?.net_value.as_ref()
}

fn churn_of(period: &PeriodAnswer) -> Option<EstimateAnswer> {
    period.programme.as_ref()?.churn_avoided
}

fn dashboard(visit: &Visit, overview: &OverviewAnswer, key: &str) -> Markup {
    let now = &overview.current;
    let total = &now.activity;
    let answered = total.accepted + total.rejected;
    let offers = [
        ("Decisions", total.decisions),
        ("Impressions", total.offered),
        ("Answered", answered),
        ("Accepted", total.accepted),
    ];
    let messages = [("Messages sent", total.sent), ("Delivered", total.delivered), ("Opened", total.opened)];
    let funnel = html! { (chart::funnel(&offers)) @if total.sent > 0 { h3 { "Messages" } (chart::funnel(&messages)) } };
    if visit.query().text("csv") == "summary" {
        return summary(visit, overview);
    }
    if overview.days.is_empty() && overview.months.is_empty() {
        let offers = html! { @if visit.may(Right::SeePlaybooks) {
            (ui::link_button(&format!("{CONSOLE_PREFIX}/offers"), "Go to offers", "primary"))
        } };
        let text = "Once customers get offers, this page shows what they earned against the control group.";
        return ui::card("", ui::empty("No results in this period", text, offers));
    }
    html! {
        (ui::card("", headline(visit, overview)))
        (tiles(visit, overview))
        div.halves { (activity::trend(&overview.days, [&now.from, &now.to])) (ui::card("Funnel", funnel)) }
        (best_and_worst(visit, &overview.offers, key))
        @if !overview.months.is_empty() {
            (lift::folded(visit, "months", "Months, with intervals", &months(visit, &overview.months)))
        }
        p.quiet.small {
            @if overview.counted_until.is_some() { "Counted until " (visit.formatter.timestamp(overview.counted_until)) ". " }
            a href={ (CONSOLE_PREFIX) "/reports?period=" (key) } { "Figures by day, channel and outcome" }
        }
    }
}

/// The programme is counted by whole periods, so a running one has no equal to subtract.
fn beside_previous(
    overview: &OverviewAnswer,
    values: [Option<f64>; 2],
    show: &dyn Fn(f64) -> String,
) -> Markup {
    let name = period_name(&overview.previous.period);
    html! {
        @match values {
            [_, None] => { "No figure for " (name) }
            [Some(now), Some(before)] if !overview.is_running => {
                (ui::change(&signed(now - before, 0), Tone::Neutral)) " from " (show(before)) " in " (name)
            }
            [_, Some(before)] => { (show(before)) " in all of " (name) }
        }
    }
}

fn headline(visit: &Visit, overview: &OverviewAnswer) -> Markup {
    let (Some(programme), Some(net)) = (&overview.current.programme, net_of(&overview.current)) else {
        let why = match (&overview.holdout, &overview.current.programme) {
            (None, _) => {
                "It takes a universal control group: customers who get no marketing. The playbook has none."
            }
            (_, None) => "No customers were counted both in and outside the control group in this period.",
            _ => lift::why_no_net_value(visit),
        };
        return html! { h2 { "Net incremental value" } p.quiet { (why) } };
    };
    let point = |month: &ProgrammeAnswer| {
        let (net, label) = (month.net_value.as_ref()?, day_name(&format!("{}-01", month.period), "%b %Y"));
        Some(Point { label, value: net.total, interval: Some([net.low, net.high]) })
    };
    let points = Vec::from_iter(overview.months.iter().filter_map(point));
    let title =
        format!("By month in {}, with 95 % intervals", overview.currency.as_deref().unwrap_or_default());
    let totals = [Some(net.total), net_of(&overview.previous).map(|net| net.total)];
    html! {
        @if programme.fair == Some(false) { (ui::notice(Tone::Warn, WRONG_SIZES)) }
        h2.unseen { "Against the control group" }
        div.headline {
            div {
                (lift::net_total(visit, net))
                p { (beside_previous(overview, totals, &|total| money(visit, total))) }
                (lift::net_details(visit, net))
            }
            div {
                h3 { (title) }
                (chart::columns(&title, &points, &|value| format_decimal(value, 0)))
                p.quiet.small {
                    (format_count(programme.customers)) " customers, compared with " (format_count(programme.control_customers))
                    " in the control group, who get no marketing."
                }
            }
        }
    }
}

fn tiles(visit: &Visit, overview: &OverviewAnswer) -> Markup {
    let (now, before) = (&overview.current.activity, &overview.previous.activity);
    let was = |change: Option<(String, Tone)>, shown: String| match change {
        Some((text, tone)) => html! { (ui::change(&text, tone)) " from " (shown) },
        None if before.decisions == 0 => html! { "No figure for the previous period" },
        None => html! { (shown) " in the previous period" },
    };
    let relative = |now: f64, before: f64, tone| {
        (before > 0.0).then(|| (format!("{}\u{a0}%", signed((now / before - 1.0) * 100.0, 0)), tone))
    };
    // A change is coloured only where it is larger than chance explains.
    let tone = |is_better: bool, is_worse: bool| match (is_better, is_worse) {
        (true, _) => Tone::Good,
        (_, true) => Tone::Bad,
        _ => Tone::Neutral,
    };
    let (share, earlier) = (now.acceptance_rate, before.acceptance_rate);
    let points = format!("{}\u{a0}pp", signed((share.rate - earlier.rate) * 100.0, 1));
    let points =
        (before.offered > 0).then(|| (points, tone(share.low > earlier.high, share.high < earlier.low)));
    let acceptance = html! { @if now.offered > 0 {
        div { (was(points, rate(earlier.rate))) }
        details { summary { "95 % interval" } (rate(share.low)) " to " (rate(share.high)) }
    } @else { "No impressions" } };

    let churn = churn_of(&overview.current);
    let churned = [churn, churn_of(&overview.previous)].map(|churn| churn.map(|churn| churn.total));
    let customers = |count: f64| format_decimal(count, 0);
    let of_churn = html! { @match (churn, &overview.churn_outcome) {
        (Some(churn), Some(outcome)) => {
            @let verdict = Verdict { word: churn.verdict, interval: [churn.low, churn.high] };
            div { (label(outcome)) ": " (verdict.status().0.to_lowercase()) }
            div { (beside_previous(overview, churned, &customers)) }
            details { summary { "95 % interval" } (customers(churn.low)) " to " (customers(churn.high)) }
        }
        (_, None) => { "The playbook has no outcome for churn" }
        _ => { "Needs a control group" }
    } };

    let [cost, earlier_cost] = [now, before].map(|one| one.cost.unwrap_or(0.0));
    let of_cost = html! {
        div { (was(relative(cost, earlier_cost, Tone::Neutral), money(visit, earlier_cost))) }
        div { "All messages and accepted offers" }
    };
    let [opt_outs, earlier_opt_outs] = [now, before].map(|one| one.opt_outs as f64);
    let (more, noise) = (opt_outs - earlier_opt_outs, 2.0 * (opt_outs + earlier_opt_outs).sqrt());
    let of_opt_outs = was(
        relative(opt_outs, earlier_opt_outs, tone(more < -noise, more > noise)),
        format_number(earlier_opt_outs),
    );
    let avoided =
        churn.map_or_else(|| "–".to_owned(), |churn| format!("{} customers", customers(churn.total)));
    html! {
        div.figures {
            (ui::figure("Acceptance rate", if now.offered > 0 { rate(share.rate) } else { "–".to_owned() }, acceptance))
            (ui::figure("Churn avoided", avoided, of_churn))
            (ui::figure("Cost", money(visit, cost), of_cost))
            (ui::figure("Opt-outs", format_count(now.opt_outs), of_opt_outs))
        }
    }
}

/// Offers for sale or retention by acceptance rate. No offer is in both lists.
fn best_and_worst(visit: &Visit, offers: &[KpiAnswer], key: &str) -> Markup {
    let is_for_sale = |id: &str| {
        let offer = visit.formatter.playbook().and_then(|playbook| playbook.offer(id));
        offer.is_some_and(|offer| matches!(offer.kind, OfferKind::Offer | OfferKind::Retention))
    };
    let mut ranked =
        Vec::from_iter(offers.iter().filter(|one| one.offered >= IMPRESSIONS_MIN && is_for_sale(&one.id)));
    ranked.sort_by(|a, b| {
        b.acceptance_rate.rate.total_cmp(&a.acceptance_rate.rate).then(a.offered.cmp(&b.offered))
    });
    let best = RANKED.min(ranked.len().div_ceil(2));
    let worst = Vec::from_iter(ranked[best..].iter().rev().take(RANKED).copied());
    let query = format!("?period={key}");
    let table = |id: &str, title: &str, rows: &[&KpiAnswer]| {
        let text = format!("An offer is ranked from {IMPRESSIONS_MIN} impressions on.");
        Table::new(id, rows)
            .title(title)
            .column("Offer", |one| activity::offer_cell(visit, one, &query))
            .column("Impressions", |one| Cell::count(one.offered))
            .column("Acceptance rate", |one| activity::rate_cell(one))
            .empty(ui::empty("Too few offers to rank", &text, ""))
            .show(visit)
    };
    html! {
        div.halves {
            (table("best-offers", "Best offers", &ranked[..best]))
            (table("worst-offers", "Worst offers", &worst))
        }
    }
}

/// The figures of the page's top as one table, which "Export CSV" downloads.
fn summary(visit: &Visit, overview: &OverviewAnswer) -> Markup {
    let currency = overview.currency.as_deref().unwrap_or_default();
    let row = |period: &PeriodAnswer| {
        let (total, share) = (&period.activity, period.activity.acceptance_rate);
        let (net, alone) = (net_of(period), |value: f64| vec![value]);
        let percents =
            (total.offered > 0).then(|| [share.rate, share.low, share.high].map(|it| it * 100.0).to_vec());
        [
            (
                format!("Net incremental value ({currency})"),
                net.map(|net| vec![net.total, net.low, net.high]),
            ),
            (
                "Churn avoided (customers)".to_owned(),
                churn_of(period).map(|it| vec![it.total, it.low, it.high]),
            ),
            ("Acceptance rate (%)".to_owned(), percents),
            ("Accepted offers".to_owned(), Some(alone(total.accepted as f64))),
            (format!("Cost ({currency})"), Some(alone(total.cost.unwrap_or(0.0)))),
            ("Opt-outs".to_owned(), Some(alone(total.opt_outs as f64))),
        ]
    };
    let rows = Vec::from_iter(row(&overview.current).into_iter().zip(row(&overview.previous)));
    let cell = |values: &Option<Vec<f64>>, place: usize| {
        let value = values.as_ref().and_then(|values| values.get(place));
        value.map_or_else(Cell::none, |value| Cell::number(lift::cents(*value), format_number(*value)))
    };
    let table = Table::new("summary", &rows)
        .title("Summary")
        .column("Figure", |(now, _)| Cell::text(&now.0))
        .column(&name_of(overview, &overview.current), |(now, _)| cell(&now.1, 0))
        .column("95 % low", |(now, _)| cell(&now.1, 1))
        .column("95 % high", |(now, _)| cell(&now.1, 2));
    // The first two figures exist only for whole periods.
    let is_of_same_days =
        |name: &str| !overview.is_running || !rows[..2].iter().any(|(now, _)| now.0 == name);
    table
        .column(&name_of(overview, &overview.previous), |(_, before)| match is_of_same_days(&before.0) {
            true => cell(&before.1, 0),
            false => Cell::none(),
        })
        .show(visit)
}

fn months(visit: &Visit, months: &[ProgrammeAnswer]) -> Markup {
    let newest_first = Vec::from_iter(months.iter().rev().cloned());
    let table = Table::new("months", &newest_first)
        .title("By month")
        .column("Month", |month| Cell::markup(&month.period, html! { (period_name(&month.period)) }));
    let churn = |month: &ProgrammeAnswer| {
        let cell = |it: EstimateAnswer| Cell::number(it.total.round() + 0.0, format_decimal(it.total, 0));
        month.churn_avoided.map_or_else(Cell::none, cell)
    };
    lift::net_columns(table, visit, |month| month.net_value.as_ref())
        .column("Churn avoided", churn)
        .show(visit)
}
