//! The goal of an offer, a campaign or a journey: the headline of its page, and its column in lists.
//!
//! Acceptances come from the item's [`Figures`], and are never compared: a control group has nothing to accept. Other goals come from
//! its report.

use super::counted::{self, Figures};
use super::lift::{Lift, SAMPLE_RATIO_WARNING};
use super::period::{Period, format_day};
use super::recent::{REPORT_CONCURRENCY, REPORTS_MAX};
use super::uplift::{self, Uplift};
use super::{rate, report_path, revenue};
use crate::formatting::{format_count, id_label, percent, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use engine::state::measurement::results::OPTIMISED;
use futures_util::{StreamExt, stream};
use maud::{Html, html};
use node_api::report::{GoalAnswer, GoalKind, GroupAnswer, ResultWord, ShareAnswer};
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::goals::Goal;
use playbook::outcomes::OutcomeSource;
use std::collections::BTreeMap;

/// The footnote of a list with a choice of period.
pub const PERIOD_NOTE: &str = "Acceptances, messages and costs are those of the period. Other goals, and uplifts, count from the start.";

const SHARED_CONTROL_NOTE: &str = "This control group also lacks other marketing, which may explain a difference. For a verdict, add a \
                                   control group of its own.";
const UNREACHABLE_NOTE: &str =
    "The control group can't reach this goal in the same way. To compare with it, make an outcome the goal.";

/// The goals of a list's items, with their lifetime reports.
#[derive(Default)]
pub struct ListResults {
    goals: BTreeMap<String, Goal>,
    reports: BTreeMap<String, Uplift>,
}

impl ListResults {
    /// Loads the reports that have a goal or an uplift to show. An item whose report fails has neither.
    pub async fn load(context: &PageContext, kind: &str, items: Vec<(&str, Option<Goal>)>) -> Self {
        if !context.may(Right::Report) {
            return ListResults::default();
        }

        let period = Period::default();
        let mut ids = Vec::new();
        for (id, goal) in items.iter().take(REPORTS_MAX) {
            let is_reported = goal.as_ref().is_some_and(|goal| *goal != Goal::Accepted);
            if is_reported || uplift::own_control(context, kind, id).is_some() {
                ids.push(*id);
            }
        }
        let calls = ids.iter().map(|id| Uplift::load(context, kind, id, &period));
        let reports: Vec<_> = stream::iter(calls).buffer_unordered(REPORT_CONCURRENCY).collect().await;

        ListResults {
            goals: items.into_iter().filter_map(|(id, goal)| Some((id.to_owned(), goal?))).collect(),
            reports: reports.into_iter().flatten().map(|uplift| (uplift.report.id.clone(), uplift)).collect(),
        }
    }

    /// Appends the columns of the goal, the figures and the uplift.
    pub fn columns<'a, T>(
        &'a self,
        table: Table<'a, T>,
        context: &'a PageContext,
        id: fn(&T) -> &str,
        figures: impl Fn(&T) -> Option<Figures> + Copy + 'a,
    ) -> Table<'a, T> {
        let export = move |select: fn(&Reached<'_>) -> Option<u64>| {
            move |row: &T| {
                self.reached(id(row)).as_ref().and_then(select).map_or_else(Cell::none, Cell::count)
            }
        };
        let table = table
            .column("Goal", move |row| self.goal_cell(id(row), figures(row)))
            .export_column("Customers", export(|reached| Some(reached.goal.customers)))
            .export_column("Goal in control group", export(|reached| Some(reached.control()?.count)))
            .export_column(
                "Customers in control group",
                export(|reached| Some(reached.control()?.customers)),
            );

        let table =
            counted::columns(table, context, figures, |row| self.goals.get(id(row)) == Some(&Goal::Accepted))
                .export_column("Acceptance", move |row| {
                    Cell::percent(figures(row).and_then(|figures| figures.rate))
                });
        self.uplift_column(table, context, id)
    }

    /// Appends a column of the uplifts that are decided.
    pub fn uplift_column<'a, T>(
        &'a self,
        table: Table<'a, T>,
        context: &'a PageContext,
        id: fn(&T) -> &str,
    ) -> Table<'a, T> {
        table
            .column("Uplift", move |row| self.uplift_cell(context, id(row)).unwrap_or_else(Cell::none))
            .shown_if_any(|row| self.uplift_cell(context, id(row)).is_some())
    }

    pub fn goal_cell(&self, id: &str, figures: Option<Figures>) -> Cell {
        match (self.goals.get(id), self.reached(id), figures) {
            (Some(Goal::Accepted), _, Some(figures)) => {
                let rate = figures.rate.map(|rate| format!(" · {}", percent(rate)));
                Cell::count(figures.accepted).note(format!("Accepted{}", rate.unwrap_or_default()))
            }
            (_, Some(reached), _) => {
                let group = if reached.uplift.has_own_control { "control" } else { "shared control" };
                let control = reached.control().map(|control| format!(" · {group} {}", control.describe()));
                let counts_rounds = reached.group(OPTIMISED).is_some_and(|group| group.counts_rounds);
                let unit = if counts_rounds { ", once per round" } else { "" };
                Cell::number(reached.goal.count as f64, reached.treated().describe())
                    .note(id_label(&reached.goal.id) + unit + &control.unwrap_or_default())
            }
            _ => Cell::none(),
        }
    }

    pub fn uplift_cell(&self, context: &PageContext, id: &str) -> Option<Cell> {
        self.reports.get(id)?.cell(context)
    }

    /// The goal, and the share of customers who reached it. `None` for acceptances.
    pub fn share(&self, id: &str) -> Option<(&Goal, ShareAnswer)> {
        let goal = self.reached(id)?.goal;
        self.goals.get(id).zip(ShareAnswer::from_counts(goal.count, goal.customers))
    }

    fn reached(&self, id: &str) -> Option<Reached<'_>> {
        Reached::from_uplift(self.reports.get(id)?)
    }
}

/// The lifetime results on an item's page. Empty for a user who may not read reports.
#[derive(Default)]
pub struct PageResults {
    /// The goal's card, for the top of the page.
    pub headline: Html,
    /// The uplift, and the link to the full report.
    pub details: Html,
}

impl PageResults {
    pub async fn load(context: &PageContext, kind: &str, id: &str) -> Self {
        if !context.may(Right::Report) {
            return PageResults::default();
        }
        let uplift = match Uplift::load(context, kind, id, &Period::default()).await {
            Ok(uplift) if !uplift.report.groups.is_empty() => uplift,
            Err(error) if error.status != 404 => {
                return PageResults { headline: error_notice("The results", &error), details: html! {} };
            }
            _ => return PageResults::default(),
        };

        let link = ui::link_button(&report_path(kind, id), "Full report", "small");
        let headline = headline(context, &uplift, &link);
        let details =
            html! { (uplift.section(context)) @if ui::is_empty(&headline) { p.report-link { (link) } } };
        PageResults { headline, details }
    }
}

/// The choices of an editor's field for `outcome`, after a journey's own goals.
pub fn choices<'a>(
    playbook: &'a Playbook,
    own_goals: impl IntoIterator<Item = &'a str>,
) -> Vec<(String, String)> {
    let mut choices = vec![(String::new(), "Automatic".to_owned())];
    for id in own_goals.into_iter().chain(playbook.results.goal_ids()) {
        if choices.iter().all(|(other, _)| other != id) {
            choices.push((id.to_owned(), id_label(id)));
        }
    }
    choices
}

/// The goal's card. Empty for acceptances, which lead the tiles instead.
pub(super) fn headline(context: &PageContext, uplift: &Uplift, actions: &Html) -> Html {
    let Some(reached) = Reached::from_uplift(uplift) else { return html! {} };
    let side = |title: &str, tally: Tally, revenue: Option<f64>| {
        html! {
            div {
                h3 { (title) }
                p.total { strong { (tally.describe()) } " " span.quiet { (rate(tally.count as f64 / tally.customers as f64)) } }
                @if let Some(revenue) = revenue { p.quiet { "Revenue " (context.formatter.money(revenue)) } }
            }
        }
    };
    let counts_rounds = uplift.report.groups.iter().any(|group| group.counts_rounds);
    let customers_title = if counts_rounds { "Customers, once per round" } else { "Customers" };
    let control = reached.control();
    let control_title = if uplift.has_own_control { "Control group" } else { "Shared control group" };

    let body = html! {
        div.headline.goal {
            (side(customers_title, reached.treated(), reached.revenue(context)))
            @if let Some(control) = control { (side(control_title, control, None)) }
        }
        (reached.comparison())
        (reached.refunds(context))
        (reached.notes(context))
    };
    ui::card_with(&format!("Goal: {}", id_label(&reached.goal.id)), actions, body)
}

/// The customers of a group, and how many of them reached the goal.
#[derive(Clone, Copy)]
struct Tally {
    count: u64,
    customers: u64,
}

impl Tally {
    fn describe(self) -> String {
        format!("{} of {}", format_count(self.count), format_count(self.customers))
    }
}

/// The results of a goal other than acceptances, once customers have been exposed.
struct Reached<'a> {
    uplift: &'a Uplift,
    goal: &'a GoalAnswer,
}

impl<'a> Reached<'a> {
    fn from_uplift(uplift: &'a Uplift) -> Option<Self> {
        let goal = uplift.report.goal.as_ref()?;
        (goal.kind != GoalKind::Accepted && goal.customers > 0).then_some(Reached { uplift, goal })
    }

    fn group(&self, id: &str) -> Option<&'a GroupAnswer> {
        self.uplift.report.groups.iter().find(|group| group.id == id && group.customers > 0)
    }

    fn treated(&self) -> Tally {
        Tally { count: self.goal.count, customers: self.goal.customers }
    }

    /// `None` unless the control group can reach the goal in the same way.
    fn control(&self) -> Option<Tally> {
        self.goal.result_in(self.group(OPTIMISED)?)?.lift?;
        let control = self.group(self.uplift.report.against.as_deref()?)?;
        Some(Tally { count: self.goal.result_in(control)?.count, customers: control.customers })
    }

    fn revenue(&self, context: &PageContext) -> Option<f64> {
        let is_revenue = revenue::outcomes(context).iter().any(|outcome| *outcome.id == *self.goal.id);
        let amounts = counted::treated_groups(&self.uplift.report)
            .filter_map(|group| self.goal.result_in(group)?.amount);
        // Purchases without amounts have no revenue, which is not the same as one of zero.
        Some(amounts.sum()).filter(|sum| is_revenue && self.goal.kind == GoalKind::Outcome && *sum != 0.0)
    }

    /// What a goal of imported purchases leaves out.
    fn refunds(&self, context: &PageContext) -> Html {
        let Some(results) = context.formatter.playbook().map(|playbook| &playbook.results) else {
            return html! {};
        };
        let mut purchases = results.with_source(OutcomeSource::Purchases);
        if self.goal.kind != GoalKind::Outcome || !purchases.any(|outcome| *outcome.id == *self.goal.id) {
            return html! {};
        }
        let Some(refunds) = results.with_source(OutcomeSource::Refunds).next() else {
            return html! { p.quiet.small { "Refunds are not deducted." } };
        };

        let report = &self.uplift.report;
        let count = |group: &GroupAnswer| group.outcomes.get(&*refunds.id).map_or(0, |outcome| outcome.count);
        let treated: u64 = counted::treated_groups(report).map(count).sum();
        let control = report.against.as_deref().and_then(|id| self.group(id)).map(count);
        let today = context.formatter.now().date().to_string();
        html! {
            p {
                "Of these, " (pluralize(treated, "customer")) " had a refund"
                @if let Some(control) = control { ", and " (format_count(control)) " in the control group" } "."
                @if refunds.worth.is_some() { " The net value deducts refunds." }
                @if let Some(day) = report.refunds_until.as_ref().filter(|day| **day >= today) {
                    " More may arrive until " (format_day(day, "%-d %b %Y")) "."
                }
            }
        }
    }

    /// What a reader must know to judge the counts.
    fn notes(&self, context: &PageContext) -> Html {
        let today = context.formatter.now().date().to_string();
        let open_until = self.last_day(context).filter(|day| *day >= today);
        let caveat = if self.control().is_some() {
            (!self.uplift.has_own_control).then_some(SHARED_CONTROL_NOTE)
        } else {
            let has_control_group = self.uplift.report.against.is_some();
            (self.goal.kind == GoalKind::Journey && self.goal.count > 0 && has_control_group)
                .then_some(UNREACHABLE_NOTE)
        };

        html! { @if open_until.is_some() || caveat.is_some() { p.quiet.small {
            @if let Some(day) = open_until { "It counts until " (format_day(&day, "%-d %b %Y")) ". " }
            (caveat.unwrap_or_default())
        } } }
    }

    /// The difference to the item's own control group. One to a shared group gets no verdict, since other marketing may have caused it.
    fn comparison(&self) -> Html {
        let Some(treated) = self.group(OPTIMISED).filter(|_| self.control().is_some()) else {
            return html! {};
        };
        if treated.fair == Some(false) {
            return ui::notice(Tone::Warn, SAMPLE_RATIO_WARNING);
        }
        if !self.uplift.has_reached_anybody() {
            return html! { p.quiet { "Nothing has reached a customer, so it has had no effect." } };
        }
        let Some(lift) = self.lift(treated).filter(|_| self.uplift.has_own_control) else { return html! {} };

        let detectable =
            self.goal.result_in(treated).and_then(|result| result.visible).filter(|share| *share < 1.0);
        html! {
            p {
                (lift.verdict.badge()) " " strong { (lift.format_difference(lift.lift)) } " against the control group"
                @if treated.customers != self.goal.customers { ", among " (format_count(treated.customers)) " comparable " (treated.unit()) }
                span.quiet { " (95 % interval: " (lift.format_interval()) ")" }
                @if let Some(share) = detectable.filter(|_| lift.verdict.kind == ResultWord::TooEarly) {
                    ". Groups of this size detect " (lift.format_difference(share)) " or more."
                }
            }
        }
    }

    fn lift(&self, treated: &'a GroupAnswer) -> Option<Lift<'a>> {
        let mut lifts = Lift::all(&self.uplift.report, std::slice::from_ref(treated)).into_iter();
        let is_goal = |lift: &Lift<'_>| lift.is_rate && lift.metric == self.goal.id;
        // A journey's goals come after the outcomes, and may have the same names.
        if self.goal.kind == GoalKind::Journey { lifts.rfind(is_goal) } else { lifts.find(is_goal) }
    }

    /// The last day on which an outcome counts for the customers so far.
    fn last_day(&self, context: &PageContext) -> Option<String> {
        let outcome = context.formatter.playbook()?.results.outcome(&self.goal.id);
        self.uplift.window_end(outcome.filter(|_| self.goal.kind == GoalKind::Outcome)?.within_ms)
    }
}
