//! Differences to a control group or a first variant, each with its confidence interval and verdict.

use super::period::Period;
use super::recent::{event_count, treated_groups};
use super::{label, load_report, money, rate, report_path, signed};
use crate::chart;
use crate::formatting::format_decimal;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use engine::customer::results::OPTIMISED;
use maud::{Markup, html};
use node_api::report::{GroupAnswer, NetValueAnswer, OutcomeAnswer, ResultWord, ResultsAnswer, unit_label};
use node_web::access::rights::Right;

pub(super) const SAMPLE_RATIO_WARNING: &str = "The sizes of the groups do not fit their planned shares (sample ratio \
                                      mismatch). Find the cause before you trust any difference.";

const ALL_MARKETING_WARNING: &str = "These figures cover all marketing to these customers, because they are compared with the \
                             universal control group. Only a control group of its own shows what this alone adds.";
const COSTS_ONLY: &str = "Only costs so far";
const PENDING_VERDICT_HINT: &str =
    "The interval excludes zero, but a verdict needs more evidence, because it may be checked every day.";

/// A verdict with its 95 % confidence interval.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    pub kind: ResultWord,
    pub interval: [f64; 2],
}

impl Verdict {
    /// `None` until an outcome with a worth has occurred: costs accrue first, and on their own they make every campaign look worse.
    fn from_net_value(net: &NetValueAnswer) -> Option<Self> {
        let kind = net.per_customer.verdict.filter(|_| net.gains != 0.0 || net.losses != 0.0)?;
        Some(Verdict { kind, interval: [net.low, net.high] })
    }

    /// The label and tone. A verdict may be checked every day, so it needs more evidence than an interval that excludes zero.
    pub fn status(self) -> (&'static str, Tone) {
        match self.kind {
            ResultWord::Better => ("Better", Tone::Good),
            ResultWord::Worse => ("Worse", Tone::Bad),
            ResultWord::Same => ("No relevant difference", Tone::Neutral),
            ResultWord::TooEarly if self.excludes_zero() => ("Not yet confirmed", Tone::Info),
            ResultWord::TooEarly => ("Inconclusive", Tone::Neutral),
        }
    }

    pub fn badge(self) -> Markup {
        ui::badge(self.status().0, self.status().1)
    }

    pub fn cell(self) -> Cell {
        let is_pending = self.kind == ResultWord::TooEarly && self.excludes_zero();
        Cell::markup(
            self.status().0,
            html! { span title=[is_pending.then_some(PENDING_VERDICT_HINT)] { (self.badge()) } },
        )
    }

    fn excludes_zero(self) -> bool {
        self.interval[0] > 0.0 || self.interval[1] < 0.0
    }
}

/// One metric of a group, compared with the baseline group.
pub(super) struct Lift<'a> {
    pub group: &'a str,
    pub metric: &'a str,
    pub title: String,
    /// True for a share of customers, false for a mean.
    pub is_rate: bool,
    pub value: f64,
    pub lift: f64,
    pub verdict: Verdict,
    pub days_needed: Option<u32>,
}

impl<'a> Lift<'a> {
    /// All comparisons, except those in which both sides are zero.
    pub fn all(report: &ResultsAnswer, groups: &'a [GroupAnswer]) -> Vec<Lift<'a>> {
        let currency = report.currency.as_deref();
        let group_lifts = |group: &'a GroupAnswer| {
            let outcomes = group.responses.iter().chain(&group.outcomes).chain(&group.goals);
            outcomes
                .flat_map(move |(metric, outcome)| Lift::from_outcome(&group.id, metric, outcome, currency))
                .flatten()
        };
        groups
            .iter()
            .flat_map(group_lifts)
            .filter(|comparison| comparison.value != 0.0 || comparison.lift != 0.0)
            .collect()
    }

    /// The lifts of the rate and of the mean amount. For a survey, the rate is the response rate.
    fn from_outcome(
        group: &'a str,
        metric: &'a str,
        outcome: &OutcomeAnswer,
        currency: Option<&str>,
    ) -> [Option<Lift<'a>>; 2] {
        let name = label(metric);
        let unit = outcome.money.as_ref().and_then(|money| money.unit.as_deref());
        let (rate_title, mean_title) = match unit {
            Some("nps" | "csat") => (format!("{name}, response rate"), format!("{name}, score")),
            Some(kpi) if metric == "accepted" => (name, format!("Expected value per customer ({kpi})")),
            Some(formula) => {
                (name.clone(), format!("{name}, amount per customer ({})", unit_label(formula, currency)))
            }
            None => (name.clone(), format!("{name}, amount per customer")),
        };
        let lift =
            |title, is_rate, value, [lift, low, high]: [Option<f64>; 3], kind: Option<_>, days_needed| {
                let verdict = Verdict { kind: kind?, interval: [low?, high?] };
                Some(Lift { group, metric, title, is_rate, value, lift: lift?, verdict, days_needed })
            };
        let estimate = [outcome.lift, outcome.low, outcome.high];
        let mean = outcome.money.as_ref().and_then(|mean| {
            lift(
                mean_title,
                false,
                mean.mean,
                [mean.lift, mean.low, mean.high],
                mean.verdict,
                mean.days_needed,
            )
        });
        [lift(rate_title, true, outcome.rate, estimate, outcome.verdict, outcome.days_needed), mean]
    }

    pub fn format_value(&self, value: f64) -> String {
        if self.is_rate { rate(value) } else { format_decimal(value, 2) }
    }

    pub fn format_difference(&self, value: f64) -> String {
        if self.is_rate { format!("{}\u{a0}pp", signed(value * 100.0, 1)) } else { signed(value, 2) }
    }

    pub fn format_interval(&self) -> String {
        self.verdict.interval.map(|bound| self.format_difference(bound)).join(" to ")
    }

    /// Scales a rate to a percentage, for export.
    fn scaled(&self, value: f64) -> f64 {
        if self.is_rate { value * 100.0 } else { value }
    }

    pub fn difference_cell(&self) -> Cell {
        Cell::number(self.scaled(self.lift), self.format_difference(self.lift))
    }

    pub fn interval_cell(&self) -> Cell {
        let class = match self.verdict.kind {
            ResultWord::Better => "good",
            ResultWord::Worse => "bad",
            _ => "",
        };
        let bar = chart::interval(self.lift, self.verdict.interval, class);
        Cell::markup(
            self.format_interval(),
            html! { div { (bar) span.small.quiet { (self.format_interval()) } } },
        )
    }
}

/// A card with the lifetime uplift of a campaign run, offer or journey, for its detail page.
pub async fn lift_card(context: &PageContext, kind: &str, id: &str) -> Markup {
    const TITLE: &str = "Against the control group";
    if !context.may(Right::Report) {
        return html! {};
    }
    match load_report(context, kind, id, &Period::default()).await {
        Err(error) if error.status != 404 => error_notice(TITLE, &error),
        Ok(report) if !report.groups.is_empty() => {
            let link = ui::link_button(&report_path(kind, id), "Full report", "small");
            html! {
                (ui::card_with(TITLE, link, effect(context, &report, &report.groups)))
                (table(context, &Lift::all(&report, &report.groups), None))
            }
        }
        _ => ui::card(TITLE, html! { p.quiet { "No customer has been counted yet." } }),
    }
}

/// A run's net value and its verdict, in one line.
pub async fn net_value(context: &PageContext, run: &str) -> Markup {
    let report = match load_report(context, "campaign", run, &Period::default()).await {
        Err(error) if error.status != 404 => return error_notice("The net value", &error),
        report => report.ok().filter(|report| !report.covers_all_marketing),
    };
    let treated = report.iter().flat_map(|report| &report.groups).find(|group| group.id == OPTIMISED);
    let Some(net) = treated.and_then(|group| group.net_value.as_ref()) else {
        return html! { "Not measured" };
    };
    let (status, tone) = Verdict::from_net_value(net).map_or((COSTS_ONLY, Tone::Neutral), Verdict::status);
    html! { (money(context, net.total)) " " (ui::badge(status, tone)) }
}

/// The funnel of a report's treated customers and their messages. Stages that nobody reached are omitted.
pub(super) fn funnel(report: &ResultsAnswer) -> Markup {
    let count = |stage: &str| event_count(report, stage);
    let mut steps = vec![("Customers", treated_groups(report).map(|group| group.customers).sum())];
    let stages = [("Sent", count("sent")), ("Delivered", count("delivered")), ("Opened", count("opened"))];
    // Omit message stages with fewer events than acceptances: most acceptances then came from the app or an agent.
    steps.extend(stages.into_iter().filter(|(_, reached)| *reached >= count("accepted").max(1)));
    steps.push(("Accepted", count("accepted")));
    chart::funnel(&steps)
}

/// The net incremental value of the treated group in `groups`, or the reason that there is none.
pub(super) fn effect(context: &PageContext, report: &ResultsAnswer, groups: &[GroupAnswer]) -> Markup {
    let treated = groups.iter().find(|group| group.id == OPTIMISED);
    let final_customers = treated.filter(|group| group.window_closed).map(|group| group.customers);
    let has_control = groups.iter().any(|group| Some(&group.id) == report.against.as_ref());
    html! {
        @if treated.is_some_and(|group| group.fair == Some(false)) { (ui::notice(Tone::Warn, SAMPLE_RATIO_WARNING)) }
        @if report.covers_all_marketing && *report.kind != *"experiment" { (ui::notice(Tone::Warn, ALL_MARKETING_WARNING)) }
        @match treated.filter(|_| has_control).map(|group| group.net_value.as_ref()) {
            Some(Some(net)) => { div.headline { div { (net_total(context, net, final_customers)) (net_details(context, net)) } } }
            Some(None) => { p.quiet { (no_net_value_reason(context)) } }
            None => { p.quiet { "No control group with comparable customers was counted, so the effect is unknown." } }
        }
    }
}

pub(super) fn no_net_value_reason(context: &PageContext) -> &'static str {
    let mut outcomes =
        context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.outcomes);
    if outcomes.any(|outcome| outcome.worth.is_some()) {
        "There is no net value yet, because a group has too few customers to compare."
    } else {
        "There is no net value, because no outcome in the playbook has a worth. Give purchases and churn a worth in your currency."
    }
}

/// `final_customers` is the size of the treated group once no more outcomes can count.
pub(super) fn net_total(context: &PageContext, net: &NetValueAnswer, final_customers: Option<u64>) -> Markup {
    let Some(verdict) = Verdict::from_net_value(net) else {
        return html! {
            h3 { "Net incremental value" }
            p.total { strong { (money(context, net.total)) } }
            p { "The groups do not differ in any outcome with a worth yet, so this is the cost alone." }
        };
    };
    let detectable =
        net.per_customer.visible.zip(final_customers).map(|(effect, customers)| effect * customers as f64);
    let inconclusive = detectable.map(|effect| {
format!("Inconclusive: this difference may be chance. Groups of this size detect an effect of {} or more.", money(context, effect))
});
    let meaning = match verdict.kind {
        ResultWord::Better => {
            "Customers who got marketing brought this much more than they would have without it."
        }
        ResultWord::Worse => "Customers who got marketing brought less than they would have without it.",
        ResultWord::Same | ResultWord::TooEarly => {
            inconclusive.as_deref().unwrap_or("It is too early to tell: this difference may be chance.")
        }
    };
    html! {
        h3 { "Net incremental value" }
        p.total { strong { (money(context, net.total)) } }
        p { (meaning) }
    }
}

/// A collapsed section with a net value's interval and its components, signed so that they add up to it.
pub(super) fn net_details(context: &PageContext, net: &NetValueAnswer) -> Markup {
    let components = [
        (if net.gains < 0.0 { "Lower gains" } else { "Additional gains" }, net.gains),
        (
            if net.losses > 0.0 {
                "Additional losses, such as churn"
            } else {
                "Losses avoided, such as churn"
            },
            -net.losses,
        ),
        ("Additional cost of messages and offers", -net.costs),
        ("Net incremental value", net.total),
    ];
    html! {
        details {
            summary { "How it adds up, and how certain it is" }
            @if let Some(verdict) = Verdict::from_net_value(net) {
                p { (verdict.badge()) " 95 % confidence interval: " (money(context, net.low)) " to " (money(context, net.high)) }
            }
            dl.sum { @for (name, amount) in components { dt { (name) } dd { (money(context, amount)) } } }
        }
    }
}

/// The columns of a net value, for a table of months, campaigns or segments.
pub(super) fn net_columns<'a, T>(
    table: Table<'a, T>,
    context: &PageContext,
    net: fn(&T) -> Option<&NetValueAnswer>,
) -> Table<'a, T> {
    let currency = context.formatter.playbook().map_or("", |playbook| &playbook.tenant.currency);
    let amount = move |select: fn(&NetValueAnswer) -> f64| {
        move |row: &T| {
            net(row).map(select).map_or_else(Cell::none, |value| {
                Cell::number(round_to_cents(value), format_decimal(value, 0))
            })
        }
    };
    table
        .column(&format!("Net incremental value ({currency})"), amount(|net| net.total))
        .column("95 % low", amount(|net| net.low))
        .column("95 % high", amount(|net| net.high))
        .column("Verdict", move |row| match net(row).map(Verdict::from_net_value) {
            Some(Some(verdict)) => verdict.cell(),
            Some(None) => Cell::markup(COSTS_ONLY, ui::badge(COSTS_ONLY, Tone::Neutral)),
            None => Cell::none(),
        })
}

pub(super) fn round_to_cents(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0 + 0.0
}

/// The confirmed differences, and below them a collapsed table of all comparisons. `baseline` is the first variant of an experiment.
pub(super) fn table(context: &PageContext, lifts: &[Lift<'_>], baseline: Option<&str>) -> Markup {
    if lifts.is_empty() {
        return html! {};
    }
    let value_cell = |comparison: &Lift<'_>, value: f64| {
        Cell::number(comparison.scaled(value), comparison.format_value(value))
    };
    let mut table = Table::new("lift", lifts).title("All metrics").column("Metric", |comparison| {
        Cell::text(&comparison.title).note(if comparison.is_rate { "% of customers" } else { "" })
    });
    if baseline.is_some() {
        table = table.column("Variant", |comparison| Cell::text(label(comparison.group)));
    }
    let table = table
        .column(if baseline.is_some() { "Result" } else { "With marketing" }, |comparison| {
            value_cell(comparison, comparison.value)
        })
        .column(&baseline.map_or_else(|| "Control group".to_owned(), label), |comparison| {
            value_cell(comparison, comparison.value - comparison.lift)
        })
        .column("Difference", Lift::difference_cell)
        .column("95 % interval of the difference", Lift::interval_cell)
        .column("Verdict", |comparison| comparison.verdict.cell())
        .render(context);
    let confirmed = lifts
        .iter()
        .filter(|comparison| matches!(comparison.verdict.kind, ResultWord::Better | ResultWord::Worse));
    let confirmed_list = html! { @for comparison in confirmed {
        p { (comparison.verdict.badge()) " " (comparison.title) ": " strong { (comparison.format_difference(comparison.lift)) } }
    } };
    html! {
        // An experiment lists these in its result card.
        @if baseline.is_none() && !confirmed_list.0.is_empty() { (ui::card("Confirmed differences", confirmed_list)) }
        (collapsible(context, "lift", "Lift by metric, with intervals", &table))
    }
}

/// Wraps a table in a collapsed section, which stays open while the table is sorted or paged.
pub(super) fn collapsible(context: &PageContext, id: &str, label: &str, table: &Markup) -> Markup {
    let is_in_use = context.query().pairs().iter().any(|(name, _)| name.split('.').next() == Some(id));
    html! { details.folded open[is_in_use] { summary { (label) } (table) } }
}
