//! Home: what was counted and what the programme earned in a calendar period, compared with the previous period.

use super::lift::{self, SAMPLE_RATIO_WARNING, Verdict};
use super::period::{Period, WITH_WEEKS, format_day, format_day_range, period_name};
use super::trend::first_incomplete_day;
use super::{activity, money, rate, relative_change, revenue, signed};
use crate::api_client::ApiError;
use crate::chart::{self, Point};
use crate::formatting::{format_count, format_decimal, format_number, id_label, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::settings::first_run;
use crate::table::{Cell, Table, collapsible};
use crate::tour;
use crate::ui::{self, Header, Tone};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::report::{
    Caveat, EstimateAnswer, KpiAnswer, NetValueAnswer, OverviewAnswer, OverviewQuery, PeriodAnswer,
    ProgrammeAnswer, ResultWord,
};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// Up to this day of the month, Home defaults to the previous month.
const LAST_MONTH_DEFAULT_UNTIL_DAY: i8 = 7;
/// How often the page is refreshed while the demo's history plays.
const REFRESH_S: u32 = 5;

/// `GET /console/home`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let query = context.query();
    let today = context.formatter.now().date();
    let requested_period = WITH_WEEKS.iter().copied().find(|key| *key == query.text("period"));
    let mut period = Period::from_key(requested_period.unwrap_or("this-month"), today);
    let mut overview = load(&context, &period).await;
    let has_last_month = overview.as_ref().is_ok_and(|overview| has_data(&overview.previous));
    if requested_period.is_none() && today.day() <= LAST_MONTH_DEFAULT_UNTIL_DAY && has_last_month {
        period = Period::from_key("last-month", today);
        overview = load(&context, &period).await;
    }
    let is_idle = |overview: &OverviewAnswer| {
        [&overview.current, &overview.previous]
            .iter()
            .all(|period| period.activity.decisions + period.activity.sent == 0)
    };
    let is_new = requested_period.is_none() && overview.as_ref().is_ok_and(is_idle);
    let setup = if is_new {
        first_run::checklist(&context).await
    } else {
        html! {}
    };
    let attention = super::attention::section(&context).await;
    let periods = period.links(&context, WITH_WEEKS, &html! {});
    let body = match &overview {
        Err(error) => html! { (Header::new("Home")) (periods) (error_notice("The overview", error)) },
        Ok(overview) => {
            let [current, previous] =
                [&overview.current, &overview.previous].map(|period| period_label(overview, period));
            let description = if overview.previous.is_partial {
                current
            } else {
                format!("{current}, compared with {previous}")
            };
            let export = ui::link_button(&format!("?period={}&csv=summary", period.key), "Export CSV", "");
            html! {
                (Header::new("Home").description(description).actions(export))
                (tour::overview(&context))
                (setup)
                (attention)
                (periods)
                (dashboard(&context, overview, period.key))
            }
        }
    };
    let is_changing = context.core.embedding.banner().is_some_and(|banner| banner.progress.is_some());
    let body = html! { div #home data-refresh=[is_changing.then_some(REFRESH_S)] { (body) } };
    Ok(context.page("Home", MenuItem::Home, &body))
}

async fn load(context: &PageContext, period: &Period) -> Result<OverviewAnswer, ApiError> {
    context.api.query("/v1/overview", &OverviewQuery { period: period.calendar.clone() }).await
}

fn has_data(period: &PeriodAnswer) -> bool {
    period.programme.is_some() || period.activity.decisions > 0
}

fn period_label(overview: &OverviewAnswer, period: &PeriodAnswer) -> String {
    if overview.is_running { format_day_range(&period.from, &period.to) } else { period_name(&period.period) }
}

fn net_value(period: &PeriodAnswer) -> Option<&NetValueAnswer> {
    period.programme.as_ref()?.net_value.as_ref()
}

fn decided_total(period: &PeriodAnswer) -> Option<f64> {
    let net = net_value(period)?;
    Verdict::decided(net, period.programme.as_ref()?.fair).map(|_| net.total)
}

fn churn_avoided(period: &PeriodAnswer) -> Option<EstimateAnswer> {
    period.programme.as_ref()?.churn_avoided
}

fn dashboard(context: &PageContext, overview: &OverviewAnswer, period_key: &str) -> Html {
    let current = &overview.current;
    if context.query().text("csv") == "summary" {
        return summary(context, overview);
    }
    if overview.days.is_empty() && overview.months.is_empty() {
        let offers = html! { @if context.may(Right::SeePlaybooks) {
            (ui::link_button(&MenuItem::Offers.path(), "Go to offers", "primary"))
        } };
        let text = "Once customers get offers, this page shows what they earned against the control group.";
        return ui::card("", ui::empty("No results in this period", text, offers));
    }
    html! {
        @if overview.is_enrolling { (ui::notice(Tone::Warn, Caveat::Enrolling.as_str())) }
        (tiles(context, overview))
        (ui::card("", headline(context, overview)))
        @let trend = activity::trend(context, &overview.days, [&current.from, &current.to]);
        @if current.activity.funnel.impressions > 0 { div.halves { (trend) (recommendations(overview)) } } @else { (trend) }
        @if !overview.months.is_empty() {
            (collapsible(context, &["months"], "Months, with intervals", &months(context, &overview.months)))
        }
        p.quiet.small {
            @if overview.counted_until.is_some() { "Counted until " (context.formatter.timestamp(overview.counted_until)) ". " }
            a href={ (CONSOLE_PREFIX) "/reports?period=" (period_key) } { "Figures by day, channel and outcome" }
        }
    }
}

/// Compares decided net values. The programme is counted by whole periods, so no difference is shown for a period in progress.
fn compare_with_previous(context: &PageContext, overview: &OverviewAnswer) -> Html {
    let Some(previous) = decided_total(&overview.previous).filter(|_| !overview.previous.is_partial) else {
        return html! {};
    };
    let name = period_name(&overview.previous.period);
    html! {
        p {
            @if let Some(current) = decided_total(&overview.current).filter(|_| !overview.is_running) {
                (ui::change(&signed(current - previous, 0), Tone::Neutral)) " from " (money(context, previous)) " in " (name)
            } @else { (money(context, previous)) " in all of " (name) }
        }
    }
}

fn headline(context: &PageContext, overview: &OverviewAnswer) -> Html {
    let (Some(programme), Some(net)) = (&overview.current.programme, net_value(&overview.current)) else {
        let reason = match (&overview.holdout, &overview.current.programme) {
            (None, _) => {
                "It takes a universal control group: customers who get no marketing. The playbook has none."
            }
            (_, None) if overview.current.period.contains("-W") => {
                "It is measured by month, quarter and year."
            }
            (_, None) => "No customers were counted both in and outside the control group in this period.",
            _ => lift::no_net_value_reason(context),
        };
        return html! { h2 { "Net incremental value" } p.quiet { (reason) } (churn(overview)) };
    };
    let point = |month: &ProgrammeAnswer| {
        let net = month.net_value.as_ref()?;
        let label = format_day(&format!("{}-01", month.period), "%b %Y");
        Some(Point { label, value: net.total, interval: Some(net.interval()) })
    };
    let points = Vec::from_iter(overview.months.iter().filter_map(point));
    let title =
        format!("By month in {}, with 95 % intervals", overview.currency.as_deref().unwrap_or_default());
    html! {
        @if programme.fair == Some(false) { (ui::notice(Tone::Warn, SAMPLE_RATIO_WARNING)) }
        h2.unseen { "Against the control group" }
        div.headline {
            div {
                (lift::net_total(context, net, programme.fair, programme.is_final.then_some(programme.customers)))
                (compare_with_previous(context, overview))
                (churn(overview))
                (lift::net_details(context, net))
                (lift::method(context, programme.adjusted_by.as_deref(), programme.final_test_on.as_deref(), programme.is_final))
            }
            div {
                h3 { (title) }
                (chart::columns(&title, &points, &|value| format_decimal(value, 0)))
                p.quiet.small {
                    (format_count(programme.customers)) " customers, compared with " (format_count(programme.control_customers))
                    " in the control group, who get no marketing."
                    @if programme.phases > 1 {
                        " The control group was changed, so this adds up " (programme.phases) " phases. Marketing from one phase may carry over "
                        "into the next."
                    }
                }
            }
        }
    }
}

fn churn(overview: &OverviewAnswer) -> Html {
    let Some(churn) = churn_avoided(&overview.current) else { return html! {} };
    let verdict = Verdict { kind: churn.verdict, interval: churn.interval() };
    let is_fair = overview.current.programme.as_ref().is_some_and(|programme| programme.fair != Some(false));
    let customers = |count: f64| format_decimal(count, 0);
    html! {
        p {
            "Churn avoided: "
            @if verdict.is_decided() && is_fair {
                strong { (customers(churn.total)) " customers" }
                span.quiet { " (95 % interval: " (verdict.interval.map(customers).join(" to ")) ")" }
            } @else if churn.verdict == ResultWord::Same { "no relevant difference." } @else { "undecided." }
        }
    }
}

/// How a figure compares with that of the previous period.
fn comparison(previous: &PeriodAnswer, change: Option<(String, Tone)>, previous_text: &str) -> Html {
    match change {
        _ if previous.is_partial => html! {},
        Some((text, tone)) => html! { (ui::change(&text, tone)) " from " (previous_text) },
        None if previous.activity.decisions + previous.activity.sent == 0 => html! {},
        None => html! { (previous_text) " in the previous period" },
    }
}

fn tiles(context: &PageContext, overview: &OverviewAnswer) -> Html {
    let current = &overview.current.activity;
    let previous = &overview.previous.activity;
    let relative =
        |current: f64, previous: f64| relative_change(current, previous).map(|text| (text, Tone::Neutral));
    let tile = |label: &str, select: fn(&KpiAnswer) -> u64, note: &str| {
        let change = relative(select(current) as f64, select(previous) as f64);
        let change = comparison(&overview.previous, change, &format_count(select(previous)));
        ui::figure(label, format_count(select(current)), html! { div { (change) } div { (note) } })
    };
    let [cost, earlier_cost] = [current, previous].map(|totals| totals.cost.unwrap_or(0.0));
    // Cents would not fit into the tile.
    let cost_text = if cost < 100.0 { context.formatter.money(cost) } else { money(context, cost) };
    let cost_note = html! {
        div { (comparison(&overview.previous, relative(cost, earlier_cost), &money(context, earlier_cost))) }
        div { "Messages, offers and orders" }
    };
    let outcomes = revenue::outcomes(context);
    let [earned, earlier_earned] = [current, previous].map(|totals| revenue::total(&outcomes, totals));
    let revenue_note = html! {
        div { (comparison(&overview.previous, relative(earned, earlier_earned), &money(context, earlier_earned))) }
        div { @for (id, _) in revenue::parts(&outcomes, current) { (id_label(id)) ", " } "with or without marketing" }
    };

    let awaits_sales = current.sales_delay_days.max(previous.sales_delay_days) > 1
        && first_incomplete_day(context, [current, previous]) <= overview.current.to;

    html! {
        div.figures.counted {
            @if earned != 0.0 || earlier_earned != 0.0 { (ui::figure("Revenue", money(context, earned), revenue_note)) }
            (tile("Sent", |totals| totals.sent, ""))
            @if current.clicked + previous.clicked > 0 { (tile("Clicked", |totals| totals.clicked, "")) }
            @if awaits_sales { (ui::figure("Accepted", format_count(current.accepted), "The last days' sales are still to arrive")) }
            @else if current.accepted + previous.accepted > 0 { (tile("Accepted", |totals| totals.accepted, "")) }
            (tile("Unsubscribed", |totals| totals.unsubscribed, &(pluralize(current.opt_outs, "opt-out") + " in all")))
            (ui::figure("Cost", cost_text, cost_note))
        }
    }
}

/// The funnel of top recommendations in all channels, and their acceptance rate.
fn recommendations(overview: &OverviewAnswer) -> Html {
    let current = &overview.current.activity;
    let previous = &overview.previous.activity;
    let total = current.funnel;
    let share = current.acceptance_rate;
    let earlier = previous.acceptance_rate;
    // A change is coloured only if it is statistically significant.
    let tone = match (share.low > earlier.high, share.high < earlier.low) {
        (true, _) => Tone::Good,
        (_, true) => Tone::Bad,
        _ => Tone::Neutral,
    };
    let points = format!("{}\u{a0}pp", signed((share.rate - earlier.rate) * 100.0, 1));
    let change = (previous.funnel.impressions > 0 && !overview.previous.is_partial).then_some((points, tone));
    let steps = [
        ("Impressions", total.impressions),
        ("Answered", total.accepted + total.rejected),
        ("Accepted", total.accepted),
    ];
    let body = html! {
        (chart::funnel(&steps))
        p {
            "Acceptance rate: " strong { (rate(share.rate)) }
            @if change.is_some() { ", " (comparison(&overview.previous, change, &rate(earlier.rate))) }
        }
        p.quiet.small { "95 % interval: " (rate(share.low)) " to " (rate(share.high)) ". Responses count on the day of their impression." }
    };
    ui::card("Top recommendations", body)
}

/// The headline figures as one table, which "Export CSV" downloads.
fn summary(context: &PageContext, overview: &OverviewAnswer) -> Html {
    let currency = overview.currency.as_deref().unwrap_or_default();
    let outcomes = revenue::outcomes(context);
    let row = |period: &PeriodAnswer| {
        let total = &period.activity;
        let share = period.activity.acceptance_rate;
        let net = net_value(period);
        let with_interval = |value: f64, [low, high]: [f64; 2]| vec![value, low, high];
        let without_interval = |value: f64| vec![value];
        let percents = (total.funnel.impressions > 0)
            .then(|| [share.rate, share.low, share.high].map(|fraction| fraction * 100.0).to_vec());
        [
            (
                format!("Net incremental value ({currency})"),
                net.map(|net| with_interval(net.total, net.interval())),
            ),
            (
                "Churn avoided (customers)".to_owned(),
                churn_avoided(period).map(|estimate| with_interval(estimate.total, estimate.interval())),
            ),
            ("Acceptance rate (%)".to_owned(), percents),
            (
                format!("Revenue ({currency})"),
                (!outcomes.is_empty()).then(|| vec![revenue::total(&outcomes, total)]),
            ),
            ("Sent".to_owned(), Some(without_interval(total.sent as f64))),
            ("Clicked".to_owned(), Some(without_interval(total.clicked as f64))),
            ("Accepted".to_owned(), Some(without_interval(total.accepted as f64))),
            ("Unsubscribed".to_owned(), Some(without_interval(total.unsubscribed as f64))),
            (format!("Cost ({currency})"), Some(without_interval(total.cost.unwrap_or(0.0)))),
            ("Opt-outs".to_owned(), Some(without_interval(total.opt_outs as f64))),
        ]
    };
    let rows = Vec::from_iter(row(&overview.current).into_iter().zip(row(&overview.previous)));
    let cell = |values: &Option<Vec<f64>>, index: usize| {
        let value = values.as_ref().and_then(|values| values.get(index));
        value.map_or_else(Cell::none, |value| {
            Cell::number(lift::round_to_cents(*value), format_number(*value))
        })
    };
    let table = Table::new("summary", &rows)
        .title("Summary")
        .column("Figure", |(current, _)| Cell::text(&current.0))
        .column(&period_label(overview, &overview.current), |(current, _)| cell(&current.1, 0))
        .column("95 % low", |(current, _)| cell(&current.1, 1))
        .column("95 % high", |(current, _)| cell(&current.1, 2));
    // The first two figures exist only for whole periods.
    let is_comparable =
        |name: &str| !overview.is_running || !rows[..2].iter().any(|(current, _)| current.0 == name);
    let mut table = table.column(&period_label(overview, &overview.previous), |(_, previous)| {
        if is_comparable(&previous.0) { cell(&previous.1, 0) } else { Cell::none() }
    });
    if overview.is_running {
        table =
            table.column(&format!("All of {}", period_name(&overview.previous.period)), |(_, previous)| {
                if is_comparable(&previous.0) { Cell::none() } else { cell(&previous.1, 0) }
            });
    }
    table.render(context)
}

fn months(context: &PageContext, months: &[ProgrammeAnswer]) -> Html {
    let newest_first = Vec::from_iter(months.iter().rev().cloned());
    let table = Table::new("months", &newest_first)
        .title("By month")
        .column("Month", |month| Cell::markup(&month.period, html! { (period_name(&month.period)) }));
    let churn = |month: &ProgrammeAnswer| {
        let cell = |estimate: EstimateAnswer| {
            let cell = Cell::number(estimate.total.round() + 0.0, format_decimal(estimate.total, 0));
            let is_decided = Verdict { kind: estimate.verdict, interval: estimate.interval() }.is_decided();
            if is_decided && month.fair != Some(false) { cell } else { cell.note("Undecided") }
        };
        month.churn_avoided.map_or_else(Cell::none, cell)
    };
    lift::net_columns(table, context, |month| month.net_value.as_ref())
        .column("Churn avoided", churn)
        .render(context)
}
