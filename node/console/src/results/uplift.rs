//! The uplift of one campaign, offer, journey or use case.
//!
//! Only an item's own control group shows what the item adds. A shared one also lacks other marketing, so that comparison is never
//! presented as the item's result.

use super::counted::{Figures, event_count};
use super::lift::{self, Lift, Verdict};
use super::period::Period;
use super::recent::{REPORT_CONCURRENCY, REPORTS_MAX};
use super::{load_report, money, report_path};
use crate::api_client::ApiError;
use crate::formatting::humanize;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::playbook::control_group::ControlGroup;
use crate::table::{Cell, Table};
use crate::ui;
use engine::measurement::results::OFFERED;
use engine::state::measurement::results::{OPTIMISED, RUN_CONTROL};
use futures_util::{StreamExt, stream};
use maud::{Markup, html};
use node_api::report::ResultsAnswer;
use node_web::access::rights::Right;
use std::collections::BTreeMap;

const TITLE: &str = "Uplift";

/// An item's report, compared with its own control group if it has one.
pub struct Uplift {
    pub(super) report: ResultsAnswer,
    pub(super) has_own_control: bool,
}

impl Uplift {
    pub(super) async fn load(
        context: &PageContext,
        kind: &str,
        id: &str,
        period: &Period,
    ) -> Result<Self, ApiError> {
        let mut report = load_report(context, kind, id, period).await?;
        let own =
            own_control(context, kind, id).filter(|own| report.groups.iter().any(|group| group.id == *own));
        if own.is_some() && report.against.as_deref() != own {
            let period = Period { against: own.map(str::to_owned), ..period.clone() };
            report = load_report(context, kind, id, &period).await?;
        }
        Ok(Uplift { report, has_own_control: own.is_some() })
    }

    /// The lifetime uplifts of those items that have their own control group. An item whose report fails is left out.
    pub async fn load_all(context: &PageContext, kind: &str, ids: &[&str]) -> BTreeMap<String, Uplift> {
        let period = Period::default();
        let measured = ids.iter().take(REPORTS_MAX).filter(|id| own_control(context, kind, id).is_some());
        let calls = measured.map(|id| Uplift::load(context, kind, id, &period));
        let results: Vec<_> = stream::iter(calls).buffer_unordered(REPORT_CONCURRENCY).collect().await;
        let uplifts = results.into_iter().flatten().filter(|uplift| uplift.has_own_control);
        uplifts.map(|uplift| (uplift.report.id.clone(), uplift)).collect()
    }

    /// False for a campaign or journey that has sent, presented and ordered nothing. It can't have had an effect.
    pub(super) fn has_reached_anybody(&self) -> bool {
        let Figures { sent, bought, orders, .. } = Figures::from_report(&self.report);
        !["campaign", "journey"].contains(&&*self.report.kind)
            || sent + bought + orders + event_count(&self.report, OFFERED) > 0
    }

    /// The net incremental value if it is decided, or else why it is not.
    pub fn cell(&self, context: &PageContext) -> Cell {
        let treated = self.report.groups.iter().find(|group| group.id == OPTIMISED);
        let treated = treated.filter(|_| self.has_own_control && self.has_reached_anybody());
        let Some((group, net)) = treated.and_then(|group| Some((group, group.net_value.as_ref()?))) else {
            return Cell::none();
        };
        match Verdict::decided(net, group.fair) {
            Some(_) => Cell::number(lift::round_to_cents(net.total), money(context, net.total)),
            None => Cell::text("Undecided"),
        }
    }

    /// The card with the result, and the lift of each metric.
    pub(super) fn section(&self, context: &PageContext, actions: &Markup) -> Markup {
        let report = &self.report;
        if !self.has_reached_anybody() {
            return ui::card_with(
                TITLE,
                actions,
                html! { p.quiet { "None: nothing has reached a customer." } },
            );
        }
        if !self.has_own_control {
            return ui::card_with(TITLE, actions, not_measured(context, &report.kind, &report.id));
        }
        html! {
            (ui::card_with(TITLE, actions, lift::effect(context, report, &report.groups)))
            (lift::table(context, &Lift::all(report, &report.groups), None))
        }
    }
}

/// Appends a column of uplifts, unless no item has one.
pub fn column<'a, T>(
    table: Table<'a, T>,
    context: &'a PageContext,
    uplifts: &'a BTreeMap<String, Uplift>,
    id: fn(&T) -> &str,
) -> Table<'a, T> {
    if uplifts.is_empty() {
        return table;
    }
    table
        .column(TITLE, move |row| uplifts.get(id(row)).map_or_else(Cell::none, |uplift| uplift.cell(context)))
}

/// The lifetime uplift of a campaign run, offer or journey, for its page.
pub async fn card(context: &PageContext, kind: &str, id: &str) -> Markup {
    if !context.may(Right::Report) {
        return html! {};
    }
    match Uplift::load(context, kind, id, &Period::default()).await {
        Err(error) if error.status != 404 => error_notice("The uplift", &error),
        Ok(uplift) if !uplift.report.groups.is_empty() => {
            uplift.section(context, &ui::link_button(&report_path(kind, id), "Full report", "small"))
        }
        _ if context.formatter.playbook().is_some_and(|playbook| playbook.results.outcomes.is_empty()) => {
            ui::card(
                TITLE,
                html! { p.quiet { "Not measured: no outcome, such as a purchase, is declared under Settings." } },
            )
        }
        _ => ui::card(TITLE, html! { p.quiet { "No customer has been counted yet." } }),
    }
}

fn not_measured(context: &PageContext, kind: &str, id: &str) -> Markup {
    html! {
        p.quiet {
            @if kind != "campaign" && own_control(context, kind, id).is_some() {
                "Not measured yet: nobody in its control group has been counted."
            } @else {
                "Not measured: this " (humanize(kind)) " has no customers in a control group of its own."
                @if ["offer", "journey"].contains(&kind) { " Set a “Control group size” in its editor." }
            }
        }
    }
}

/// The id that the item's own control group has in its report.
fn own_control<'a>(context: &'a PageContext, kind: &str, id: &str) -> Option<&'a str> {
    let playbook = context.formatter.playbook()?;
    let now = (context.core.clock)();
    let holdout = match kind {
        "campaign" => return Some(RUN_CONTROL),
        "offer" => ControlGroup::Offer(id).find_exclusive(playbook, now),
        "journey" => ControlGroup::Journey(id).find_exclusive(playbook, now),
        _ => playbook.holdouts.iter().find(|holdout| holdout.use_case.as_deref() == Some(id)),
    };
    holdout.map(|holdout| &*holdout.id)
}
