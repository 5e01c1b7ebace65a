//! Differences to a control group or a first variant, each with its confidence interval and verdict.

use super::period::format_day;
use super::{money, rate, signed};
use crate::chart;
use crate::formatting::{format_decimal, id_label};
use crate::page_context::PageContext;
use crate::table::{Cell, Table, collapsible};
use crate::ui::{self, Tone};
use engine::state::measurement::results::OPTIMISED;
use maud::{Html, html};
use node_api::report::{
    GroupAnswer, NetValueAnswer, OutcomeAnswer, PlainAnswer, ResultWord, ResultsAnswer, unit_label,
};

pub(super) const SAMPLE_RATIO_WARNING: &str = "The sizes of the groups do not fit their planned shares (sample ratio \
                                      mismatch). Find the cause before you trust any difference.";

const COSTS_ONLY: &str = "Only costs so far";

/// A verdict with the interval that it uses.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    pub kind: ResultWord,
    pub interval: [f64; 2],
}

impl Verdict {
    /// `None` until an outcome with a worth has occurred: costs accrue first, and on their own they make every campaign look worse.
    fn from_net_value(net: &NetValueAnswer) -> Option<Self> {
        let kind = net.per_customer.verdict.filter(|_| net.gains != 0.0 || net.losses != 0.0)?;
        Some(Verdict { kind, interval: net.interval() })
    }

    /// The verdict of a net value that may be a headline: better or worse, in groups of the planned sizes.
    pub fn decided(net: &NetValueAnswer, is_fair: Option<bool>) -> Option<Self> {
        Verdict::from_net_value(net).filter(|verdict| verdict.is_decided() && is_fair != Some(false))
    }

    pub fn is_decided(self) -> bool {
        matches!(self.kind, ResultWord::Better | ResultWord::Worse)
    }

    /// The label and tone.
    pub fn status(self) -> (&'static str, Tone) {
        match self.kind {
            ResultWord::Better => ("Better", Tone::Good),
            ResultWord::Worse => ("Worse", Tone::Bad),
            ResultWord::Same => ("No relevant difference", Tone::Neutral),
            ResultWord::TooEarly => ("Inconclusive", Tone::Neutral),
        }
    }

    pub fn badge(self) -> Html {
        ui::badge(self.status().0, self.status().1)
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
    /// The difference without `adjust_by`, if `lift` is adjusted.
    pub plain: Option<PlainAnswer>,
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
        let name = id_label(metric);
        let unit = outcome.money.as_ref().and_then(|money| money.unit.as_deref());
        let (rate_title, mean_title) = match unit {
            Some("nps" | "csat") => (format!("{name}, response rate"), format!("{name}, score")),
            Some(kpi) if metric == "accepted" => (name, format!("Expected value per customer ({kpi})")),
            Some(formula) => {
                (name.clone(), format!("{name}, amount per customer ({})", unit_label(formula, currency)))
            }
            None => (name.clone(), format!("{name}, amount per customer")),
        };
        let rate = |title| {
            Some(Lift {
                group,
                metric,
                title,
                is_rate: true,
                value: outcome.rate,
                lift: outcome.lift?,
                verdict: Verdict { kind: outcome.verdict?, interval: outcome.interval()? },
                plain: outcome.plain,
                days_needed: outcome.days_needed,
            })
        };
        let mean = |title| {
            let money = outcome.money.as_ref()?;
            Some(Lift {
                group,
                metric,
                title,
                is_rate: false,
                value: money.mean,
                lift: money.lift?,
                verdict: Verdict { kind: money.verdict?, interval: money.interval()? },
                plain: money.plain,
                days_needed: money.days_needed,
            })
        };
        [rate(rate_title), mean(mean_title)]
    }

    /// The baseline group's observed value.
    pub fn baseline_value(&self) -> f64 {
        self.value - self.plain.map_or(self.lift, |plain| plain.estimate)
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

    fn plain_cell(&self) -> Cell {
        let Some(plain) = self.plain else { return Cell::none() };
        let interval = plain.verdict_interval.map(|bound| self.format_difference(bound)).join(" to ");
        Cell::number(self.scaled(plain.estimate), self.format_difference(plain.estimate)).note(&interval)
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

/// The net incremental value of the treated group in `groups`, or the reason that there is none.
pub(super) fn effect(context: &PageContext, report: &ResultsAnswer, groups: &[GroupAnswer]) -> Html {
    let treated = groups.iter().find(|group| group.id == OPTIMISED);
    let final_customers = treated.filter(|group| group.window_closed).map(|group| group.customers);
    let is_fair = treated.and_then(|group| group.fair);
    let has_control = groups.iter().any(|group| Some(&group.id) == report.against.as_ref());
    html! {
        @if is_fair == Some(false) { (ui::notice(Tone::Warn, SAMPLE_RATIO_WARNING)) }
        @match treated.filter(|_| has_control).map(|group| group.net_value.as_ref()) {
            Some(Some(net)) => { div.headline { div { (net_total(context, net, is_fair, final_customers)) (net_details(context, net))
                (method(context, report.adjusted_by.as_deref().filter(|_| net.plain.is_some()), report.final_test_on.as_deref(), final_customers.is_some()))
            } } }
            Some(None) => { p.quiet { (no_net_value_reason(context)) } }
            None => { p.quiet { "No control group with comparable customers was counted, so the effect is unknown." } }
        }
    }
}

/// How the figures are adjusted, and when a period gets its final test.
pub(super) fn method(
    context: &PageContext,
    adjusted_by: Option<&str>,
    final_test_on: Option<&str>,
    is_final: bool,
) -> Html {
    html! { @if adjusted_by.or(final_test_on).is_some() {
        p.quiet.small {
            @if let Some(tag) = adjusted_by {
                "Adjusted by “" bdi { (context.formatter.tag(tag)) } "”, as it was before the first treatment. "
            }
            @if let Some(day) = final_test_on.map(|day| format_day(day, "%-d %b %Y")) {
                @if is_final { "Final result, tested on " (day) "." }
                @else { "The final test is on " (day) ", once late events are in." }
            }
        }
    } }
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

/// The amount if it is decided, and otherwise the reason that it is not. `final_customers` is the size of the treated group once no
/// more outcomes can count.
pub(super) fn net_total(
    context: &PageContext,
    net: &NetValueAnswer,
    is_fair: Option<bool>,
    final_customers: Option<u64>,
) -> Html {
    let detectable =
        net.per_customer.visible.zip(final_customers).map(|(effect, customers)| effect * customers as f64);
    html! {
        h3 { "Net incremental value" }
        @if let Some(verdict) = Verdict::decided(net, is_fair) {
            p.total { strong { (money(context, net.total)) } }
            p {
                "Customers who got marketing brought " @if verdict.kind == ResultWord::Better { "this much more" } @else { "less" }
                " than they would have without it."
                @if let Some(plain) = net.plain { " Unadjusted: " (money(context, plain.estimate)) "." }
            }
        } @else {
            p.undecided { strong { @if final_customers.is_some() { "Inconclusive" } @else { "Too early to tell" } } }
            p {
                @if Verdict::from_net_value(net).is_none() { "The groups do not differ in any outcome with a worth." }
                @else { "The difference to the control group may be chance." }
                @if let Some(effect) = detectable { " Groups of this size detect an effect of " (money(context, effect)) " or more." }
            }
        }
    }
}

/// A collapsed section with a net value's interval and its components, signed so that they add up to it.
pub(super) fn net_details(context: &PageContext, net: &NetValueAnswer) -> Html {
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
        ("Estimated net incremental value", net.total),
    ];
    let range = |interval: [f64; 2]| interval.map(|bound| money(context, bound)).join(" to ");
    html! {
        details {
            summary { "How it adds up, and how certain it is" }
            @if let Some(verdict) = Verdict::from_net_value(net) {
                p { (verdict.badge()) " 95 % confidence interval: " (range(verdict.interval)) }
                @if let Some(plain) = net.plain {
                    p.quiet { "Unadjusted: " (money(context, plain.estimate)) " (" (range(plain.verdict_interval)) ")" }
                }
            }
            dl.sum { @for (name, amount) in components { dt { (name) } dd { (money(context, amount)) } } }
        }
    }
}

/// The columns of a net value, for a table of months or segments.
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
        .column("95 % low", amount(|net| net.interval()[0]))
        .column("95 % high", amount(|net| net.interval()[1]))
        .column("Verdict", move |row| match net(row).map(Verdict::from_net_value) {
            Some(Some(verdict)) => Cell::badge(verdict.status()),
            Some(None) => Cell::badge((COSTS_ONLY, Tone::Neutral)),
            None => Cell::none(),
        })
}

pub(super) fn round_to_cents(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0 + 0.0
}

/// A table of all comparisons. `baseline` is the first variant of an experiment.
pub(super) fn metrics(context: &PageContext, lifts: &[Lift<'_>], baseline: Option<&str>) -> Html {
    if lifts.is_empty() {
        return html! {};
    }
    let value_cell = |comparison: &Lift<'_>, value: f64| {
        Cell::number(comparison.scaled(value), comparison.format_value(value))
    };
    let is_adjusted = lifts.iter().any(|comparison| comparison.plain.is_some());
    let mut table = Table::new("lift", lifts).title("All metrics").column("Metric", |comparison| {
        Cell::text(&comparison.title).note(if comparison.is_rate { "% of customers" } else { "" })
    });
    if baseline.is_some() {
        table = table.column("Variant", |comparison| Cell::text(id_label(comparison.group)));
    }
    table = table
        .column(if baseline.is_some() { "Result" } else { "With marketing" }, |comparison| {
            value_cell(comparison, comparison.value)
        })
        .column(&baseline.map_or_else(|| "Control group".to_owned(), id_label), |comparison| {
            value_cell(comparison, comparison.baseline_value())
        })
        .column(if is_adjusted { "Adjusted difference" } else { "Difference" }, Lift::difference_cell)
        .column("95 % interval of the difference", Lift::interval_cell)
        .column("Verdict", |comparison| Cell::badge(comparison.verdict.status()));
    if is_adjusted {
        table = table.column("Unadjusted", Lift::plain_cell);
    }
    table.render(context)
}

/// The confirmed differences, and below them the collapsed [`metrics`].
pub(super) fn table(context: &PageContext, lifts: &[Lift<'_>], baseline: Option<&str>) -> Html {
    if lifts.is_empty() {
        return html! {};
    }
    let table = metrics(context, lifts, baseline);
    let confirmed = lifts.iter().filter(|comparison| comparison.verdict.is_decided());
    let confirmed_list = html! { @for comparison in confirmed {
        p { (comparison.verdict.badge()) " " (comparison.title) ": " strong { (comparison.format_difference(comparison.lift)) } }
    } };
    html! {
        // An experiment lists these in its result card.
        @if baseline.is_none() && !ui::is_empty(&confirmed_list) { (ui::card("Confirmed differences", confirmed_list)) }
        (collapsible(context, &["lift"], "Lift by metric, with intervals", &table))
    }
}
