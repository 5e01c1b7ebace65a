//! Differences to a control group or a first variant, each with its confidence interval and verdict.

use super::period::Period;
use super::recent::{events, treated};
use super::{label, load_report, money, rate, report_path, signed};
use crate::chart;
use crate::formatting::format_decimal;
use crate::layout::error_notice;
use crate::page_context::Visit;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use engine::customer::results::OPTIMISED;
use maud::{Markup, html};
use node_api::report::{GroupAnswer, NetValueAnswer, OutcomeAnswer, ResultWord, ResultsAnswer, unit_label};
use node_web::access::rights::Right;

pub(super) const WRONG_SIZES: &str = "The sizes of the groups do not fit their planned shares (sample ratio \
                                      mismatch). Find the cause before you trust any difference.";

const ALL_MARKETING: &str = "These figures cover all marketing to these customers, because they are compared with the \
                             universal control group. Only a control group of its own shows what this alone adds.";
const COSTS_ONLY: &str = "Only costs so far";
const PENDING: &str =
    "The interval excludes zero, but a verdict needs more evidence, because it may be checked every day.";

/// A verdict and the 95 % interval beside it.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    pub word: ResultWord,
    pub interval: [f64; 2],
}

impl Verdict {
    /// `None` until an outcome with a worth has happened: costs come first, and alone they make every campaign look worse.
    fn of_net(net: &NetValueAnswer) -> Option<Self> {
        let word = net.per_customer.verdict.filter(|_| net.gains != 0.0 || net.losses != 0.0)?;
        Some(Verdict { word, interval: [net.low, net.high] })
    }

    /// A verdict may be read every day, so it takes more evidence than an interval that excludes zero.
    pub fn status(self) -> (&'static str, Tone) {
        match self.word {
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
        let is_pending = self.word == ResultWord::TooEarly && self.excludes_zero();
        Cell::markup(self.status().0, html! { span title=[is_pending.then_some(PENDING)] { (self.badge()) } })
    }

    fn excludes_zero(self) -> bool {
        self.interval[0] > 0.0 || self.interval[1] < 0.0
    }
}

/// One figure of a group beside the same figure of the group compared with.
pub(super) struct Lift<'a> {
    pub group: &'a str,
    pub metric: &'a str,
    pub title: String,
    /// A share of customers, or else a mean.
    pub is_rate: bool,
    pub value: f64,
    pub lift: f64,
    pub verdict: Verdict,
    pub days_needed: Option<u32>,
}

impl<'a> Lift<'a> {
    /// Every comparison of which anything has happened on either side.
    pub fn all(report: &ResultsAnswer, groups: &'a [GroupAnswer]) -> Vec<Lift<'a>> {
        let currency = report.currency.as_deref();
        let of_group = |group: &'a GroupAnswer| {
            let outcomes = group.responses.iter().chain(&group.outcomes).chain(&group.goals);
            outcomes
                .flat_map(move |(metric, outcome)| Lift::of(&group.id, metric, outcome, currency))
                .flatten()
        };
        groups.iter().flat_map(of_group).filter(|one| one.value != 0.0 || one.lift != 0.0).collect()
    }

    /// The rate and the mean amount. Of a survey, the rate is that of answering.
    fn of(
        group: &'a str,
        metric: &'a str,
        outcome: &OutcomeAnswer,
        currency: Option<&str>,
    ) -> [Option<Lift<'a>>; 2] {
        let name = label(metric);
        let unit = outcome.money.as_ref().and_then(|money| money.unit.as_deref());
        let (of_rate, of_mean) = match unit {
            Some("nps" | "csat") => (format!("{name}, response rate"), format!("{name}, score")),
            Some(kpi) if metric == "accepted" => (name, format!("Expected value per customer ({kpi})")),
            Some(formula) => {
                (name.clone(), format!("{name}, amount per customer ({})", unit_label(formula, currency)))
            }
            None => (name.clone(), format!("{name}, amount per customer")),
        };
        let lift =
            |title, is_rate, value, [lift, low, high]: [Option<f64>; 3], word: Option<_>, days_needed| {
                let verdict = Verdict { word: word?, interval: [low?, high?] };
                Some(Lift { group, metric, title, is_rate, value, lift: lift?, verdict, days_needed })
            };
        let ends = [outcome.lift, outcome.low, outcome.high];
        let mean = outcome.money.as_ref().and_then(|mean| {
            lift(of_mean, false, mean.mean, [mean.lift, mean.low, mean.high], mean.verdict, mean.days_needed)
        });
        [lift(of_rate, true, outcome.rate, ends, outcome.verdict, outcome.days_needed), mean]
    }

    pub fn level(&self, value: f64) -> String {
        if self.is_rate { rate(value) } else { format_decimal(value, 2) }
    }

    pub fn difference(&self, value: f64) -> String {
        if self.is_rate { format!("{}\u{a0}pp", signed(value * 100.0, 1)) } else { signed(value, 2) }
    }

    pub fn interval(&self) -> String {
        self.verdict.interval.map(|end| self.difference(end)).join(" to ")
    }

    /// A share in percent, as it is exported.
    fn scaled(&self, value: f64) -> f64 {
        if self.is_rate { value * 100.0 } else { value }
    }

    pub fn difference_cell(&self) -> Cell {
        Cell::number(self.scaled(self.lift), self.difference(self.lift))
    }

    pub fn interval_cell(&self) -> Cell {
        let class = match self.verdict.word {
            ResultWord::Better => "good",
            ResultWord::Worse => "bad",
            _ => "",
        };
        let drawn = chart::interval(self.lift, self.verdict.interval, class);
        Cell::markup(self.interval(), html! { div { (drawn) span.small.quiet { (self.interval()) } } })
    }
}

/// A run's, an offer's or a journey's effect since its start, for its own page.
pub async fn lift_card(visit: &Visit, kind: &str, id: &str) -> Markup {
    const TITLE: &str = "Against the control group";
    if !visit.may(Right::Report) {
        return html! {};
    }
    match load_report(visit, kind, id, &Period::default()).await {
        Err(why) if why.status != 404 => error_notice(TITLE, &why),
        Ok(report) if !report.groups.is_empty() => {
            let link = ui::link_button(&report_path(kind, id), "Full report", "small");
            html! {
                (ui::card_with(TITLE, link, effect(visit, &report, &report.groups)))
                (table(visit, &Lift::all(&report, &report.groups), None))
            }
        }
        _ => ui::card(TITLE, html! { p.quiet { "No customer has been counted yet." } }),
    }
}

/// A run's net value and its verdict, in one line.
pub async fn net_value(visit: &Visit, run: &str) -> Markup {
    let report = match load_report(visit, "campaign", run, &Period::default()).await {
        Err(why) if why.status != 404 => return error_notice("The net value", &why),
        report => report.ok().filter(|report| !report.covers_all_marketing),
    };
    let treated = report.iter().flat_map(|report| &report.groups).find(|group| group.id == OPTIMISED);
    let Some(net) = treated.and_then(|group| group.net_value.as_ref()) else {
        return html! { "Not measured" };
    };
    let (status, tone) = Verdict::of_net(net).map_or((COSTS_ONLY, Tone::Neutral), Verdict::status);
    html! { (money(visit, net.total)) " " (ui::badge(status, tone)) }
}

/// A report's treated customers, and how far their messages came. Stages that nobody reached are left out.
pub(super) fn funnel_of(report: &ResultsAnswer) -> Markup {
    let count = |stage: &str| events(report, stage);
    let mut steps = vec![("Customers", treated(report).map(|group| group.customers).sum())];
    let stages = [("Sent", count("sent")), ("Delivered", count("delivered")), ("Opened", count("opened"))];
    // Where most acceptances come from the app or an agent, the stages of messages do not lead to them.
    steps.extend(stages.into_iter().filter(|(_, reached)| *reached >= count("accepted").max(1)));
    steps.push(("Accepted", count("accepted")));
    chart::funnel(&steps)
}

/// The net incremental value of the treated among `groups`, or why there is none.
pub(super) fn effect(visit: &Visit, report: &ResultsAnswer, groups: &[GroupAnswer]) -> Markup {
    let treated = groups.iter().find(|group| group.id == OPTIMISED);
    let has_control = groups.iter().any(|group| Some(&group.id) == report.against.as_ref());
    html! {
        @if treated.is_some_and(|group| group.fair == Some(false)) { (ui::notice(Tone::Warn, WRONG_SIZES)) }
        @if report.covers_all_marketing && *report.kind != *"experiment" { (ui::notice(Tone::Warn, ALL_MARKETING)) }
        @match treated.filter(|_| has_control).map(|group| group.net_value.as_ref()) {
            Some(Some(net)) => { div.headline { div { (net_total(visit, net)) (net_details(visit, net)) } } }
            Some(None) => { p.quiet { (why_no_net_value(visit)) } }
            None => { p.quiet { "No control group with comparable customers was counted, so the effect is unknown." } }
        }
    }
}

pub(super) fn why_no_net_value(visit: &Visit) -> &'static str {
    let mut outcomes = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.outcomes);
    if outcomes.any(|outcome| outcome.worth.is_some()) {
        "There is no net value yet, because a group has too few customers to compare."
    } else {
        "There is no net value, because no outcome in the playbook has a worth. Give purchases and churn a worth in your currency."
    }
}

pub(super) fn net_total(visit: &Visit, net: &NetValueAnswer) -> Markup {
    let Some(verdict) = Verdict::of_net(net) else {
        return html! {
            h3 { "Net incremental value" }
            p.total { strong { (money(visit, net.total)) } }
            p { "The groups do not differ in any outcome with a worth yet, so this is the cost alone." }
        };
    };
    let meaning = match verdict.word {
        ResultWord::Better => {
            "Customers who got marketing brought this much more than they would have without it."
        }
        ResultWord::Worse => "Customers who got marketing brought less than they would have without it.",
        ResultWord::Same => "Marketing made no difference that matters.",
        ResultWord::TooEarly if net.low > 0.0 => {
            "Marketing probably earned about this much, but it is too early to be sure."
        }
        ResultWord::TooEarly if net.high < 0.0 => {
            "Marketing probably lost money, but it is too early to be sure."
        }
        ResultWord::TooEarly => "It is too early to tell: this difference may be chance.",
    };
    html! {
        h3 { "Net incremental value" }
        p.total { strong { (money(visit, net.total)) } }
        p { (meaning) }
    }
}

/// Folded: a net value's interval, and its terms, signed so that they add up to it.
pub(super) fn net_details(visit: &Visit, net: &NetValueAnswer) -> Markup {
    let terms = [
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
            @if let Some(verdict) = Verdict::of_net(net) {
                p { (verdict.badge()) " 95 % confidence interval: " (money(visit, net.low)) " to " (money(visit, net.high)) }
            }
            dl.sum { @for (name, amount) in terms { dt { (name) } dd { (money(visit, amount)) } } }
        }
    }
}

/// The columns of a net value, for a table of months, campaigns or segments.
pub(super) fn net_columns<'a, T>(
    table: Table<'a, T>,
    visit: &Visit,
    net: fn(&T) -> Option<&NetValueAnswer>,
) -> Table<'a, T> {
    let currency = visit.formatter.playbook().map_or("", |playbook| &playbook.tenant.currency);
    let amount = move |of: fn(&NetValueAnswer) -> f64| {
        move |row: &T| {
            net(row).map(of).map_or_else(Cell::none, |it| Cell::number(cents(it), format_decimal(it, 0)))
        }
    };
    table
        .column(&format!("Net incremental value ({currency})"), amount(|net| net.total))
        .column("95 % low", amount(|net| net.low))
        .column("95 % high", amount(|net| net.high))
        .column("Verdict", move |row| match net(row).map(Verdict::of_net) {
            Some(Some(verdict)) => verdict.cell(),
            Some(None) => Cell::markup(COSTS_ONLY, ui::badge(COSTS_ONLY, Tone::Neutral)),
            None => Cell::none(),
        })
}

pub(super) fn cents(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0 + 0.0
}

/// The differences that have a verdict, and folded below them a row for each comparison. `baseline` is the first variant of an experiment.
pub(super) fn table(visit: &Visit, lifts: &[Lift<'_>], baseline: Option<&str>) -> Markup {
    if lifts.is_empty() {
        return html! {};
    }
    let level = |one: &Lift<'_>, value: f64| Cell::number(one.scaled(value), one.level(value));
    let mut table = Table::new("lift", lifts)
        .title("All metrics")
        .column("Metric", |one| Cell::text(&one.title).note(if one.is_rate { "% of customers" } else { "" }));
    if baseline.is_some() {
        table = table.column("Variant", |one| Cell::text(label(one.group)));
    }
    let table = table
        .column(if baseline.is_some() { "Result" } else { "With marketing" }, |one| level(one, one.value))
        .column(&baseline.map_or_else(|| "Control group".to_owned(), label), |one| {
            level(one, one.value - one.lift)
        })
        .column("Difference", Lift::difference_cell)
        .column("95 % interval of the difference", Lift::interval_cell)
        .column("Verdict", |one| one.verdict.cell())
        .show(visit);
    let decided =
        lifts.iter().filter(|one| matches!(one.verdict.word, ResultWord::Better | ResultWord::Worse));
    let findings = html! { @for one in decided {
        p { (one.verdict.badge()) " " (one.title) ": " strong { (one.difference(one.lift)) } }
    } };
    html! {
        // An experiment's result has its own findings.
        @if baseline.is_none() && !findings.0.is_empty() { (ui::card("Confirmed differences", findings)) }
        (folded(visit, "lift", "Lift by metric, with intervals", &table))
    }
}

/// A table that opens on request, and stays open while it is sorted or paged.
pub(super) fn folded(visit: &Visit, id: &str, label: &str, table: &Markup) -> Markup {
    let is_in_use = visit.query().pairs().iter().any(|(name, _)| name.split('.').next() == Some(id));
    html! { details.folded open[is_in_use] { summary { (label) } (table) } }
}
