//! The uplift of one campaign, offer, journey or use case.
//!
//! Only an item's own control group shows what the item adds. A shared one also lacks other marketing, so its net value is never
//! presented as the item's.

use super::counted::{Figures, event_count};
use super::lift::{self, Lift, Verdict};
use super::period::Period;
use super::{load_report, money};
use crate::api_client::ApiError;
use crate::page_context::PageContext;
use crate::table::Cell;
use crate::ui;
use engine::measurement::own_control::ControlGroup;
use engine::measurement::results::OFFERED;
use engine::state::measurement::results::{OPTIMISED, RUN_CONTROL};
use maud::{Html, html};
use node_api::report::{GroupAnswer, NetValueAnswer, ResultsAnswer};
use playbook::base::day::Day;
use playbook::base::timestamp::DAY_MS;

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

    /// False for a campaign or journey that has sent, presented and ordered nothing. It can't have had an effect.
    pub(super) fn has_reached_anybody(&self) -> bool {
        let Figures { sent, accepted, orders, .. } = Figures::from_report(&self.report);
        !["campaign", "journey"].contains(&&*self.report.kind)
            || sent + accepted + orders + event_count(&self.report, OFFERED) > 0
    }

    /// The last day of an outcome window of this length, for the customers so far.
    pub(super) fn window_end(&self, within_ms: i64) -> Option<String> {
        let last_exposure = Day::parse(self.report.last_exposure.as_deref()?)?;
        let days = i32::try_from((within_ms + DAY_MS - 1) / DAY_MS).ok()?;
        Some(last_exposure.plus(days).to_string())
    }

    /// The net incremental value, if it is decided.
    pub(super) fn cell(&self, context: &PageContext) -> Option<Cell> {
        self.decided_value()
            .map(|net| Cell::number(lift::round_to_cents(net.total), money(context, net.total)))
    }

    /// The net incremental value, with a note if it may be chance.
    pub(super) fn estimate_cell(&self, context: &PageContext) -> Option<Cell> {
        let total = self.measured_group()?.net_value.as_ref()?.total;
        let cell = Cell::number(lift::round_to_cents(total), money(context, total));
        Some(if self.decided_value().is_some() { cell } else { cell.note("Undecided") })
    }

    /// The net incremental value, collapsed until it is decided, and the lift of each metric. Empty without its own control group.
    pub(super) fn section(&self, context: &PageContext) -> Html {
        let report = &self.report;
        let Some(treated) = self.measured_group() else { return html! {} };

        // The report's flag also waits for outcomes without a worth, such as a survey.
        let outcomes =
            context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.results.outcomes);
        let within_ms =
            outcomes.filter(|outcome| outcome.worth.is_some()).map(|outcome| outcome.within_ms).max();
        let today = context.formatter.now().date().to_string();
        let is_final = within_ms.and_then(|ms| self.window_end(ms)).is_some_and(|day| day < today);
        let mut groups = report.groups.clone();
        groups.iter_mut().for_each(|group| group.window_closed |= is_final);

        let card = ui::card("Uplift", lift::effect(context, report, &groups));
        html! {
            @if self.decided_value().is_some() || treated.fair == Some(false) { (card) }
            @else if treated.net_value.is_some() { details.folded { summary { "Uplift: undecided" } (card) } }
            (lift::table(context, &Lift::all(report, &report.groups), None))
        }
    }

    fn measured_group(&self) -> Option<&GroupAnswer> {
        let treated = self.report.groups.iter().find(|group| group.id == OPTIMISED);
        treated.filter(|_| self.has_own_control && self.has_reached_anybody())
    }

    fn decided_value(&self) -> Option<&NetValueAnswer> {
        let group = self.measured_group()?;
        group.net_value.as_ref().filter(|net| Verdict::decided(net, group.fair).is_some())
    }
}

/// The id that the item's own control group has in its report.
pub(super) fn own_control<'a>(context: &'a PageContext, kind: &str, id: &str) -> Option<&'a str> {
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
