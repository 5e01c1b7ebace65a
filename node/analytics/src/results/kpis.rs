//! KPI time series, built from daily activity.

use crate::results::counts::{Activity, ActivityCounts, FeedbackCount, Outcomes, ResultCount};
use crate::results::funnel::to_funnel;
use crate::results::report::unit_of;
use node_api::report::{FeedbackAnswer, KpiAnswer, KpiOutcomeAnswer, LeadsAnswer, ShareAnswer};
use playbook::Playbook;
use playbook::statistics::shares::Share;
use std::collections::{BTreeMap, BTreeSet};

/// The row for activity without an offer, channel or arm.
const NONE: &str = "none";

playbook::string_enum! {
    /// The dimension to group by.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum KpisBy {
        Day = "day",
        Offer = "offer",
        Channel = "channel",
        /// The playbook's segments.
        Segment = "segment",
        /// Arms of experiments.
        Arm = "arm",
        /// Campaign runs, journey steps and the kinds of requests.
        Origin = "origin",
    }
}

/// The activity of a period. Each day is reduced as it is added, since it may have thousands of offers.
#[derive(Default)]
pub struct PeriodActivity {
    pub total: Activity,
    /// Only the overall counts, outcomes and leads of each day.
    days: Vec<(String, Activity)>,
    /// The days from which small offers were dropped, and on how many of them each key of the breakdown was kept.
    cut_day_count: u32,
    kept_day_counts: BTreeMap<String, u32>,
}

impl PeriodActivity {
    pub fn add(&mut self, day: String, activity: Activity) {
        self.total.merge(&activity);
        if activity.is_cut() {
            self.cut_day_count += 1;
            activity
                .breakdown
                .keys()
                .for_each(|key| *self.kept_day_counts.entry(key.clone()).or_default() += 1);
        }

        let Activity { all, outcomes, leads, .. } = activity;
        self.days.push((day, Activity { all, outcomes, leads, ..Activity::default() }));
    }

    fn lacks_days_of(&self, key: &str) -> bool {
        self.kept_day_counts.get(key).copied().unwrap_or(0) < self.cut_day_count
    }
}

/// The KPIs in total, and for each day, offer, channel, segment or arm. The playbook supplies the units.
pub fn compute_kpis(
    period: &PeriodActivity,
    by: KpisBy,
    playbook: Option<&Playbook>,
) -> (KpiAnswer, Vec<KpiAnswer>) {
    let PeriodActivity { total, days, .. } = period;
    let overall_row =
        |id: &str, activity: &Activity| kpi_row(id, &activity.all, &activity.outcomes, playbook);
    if by == KpisBy::Day {
        return (
            overall_row("total", total),
            days.iter().map(|(day, activity)| overall_row(day, activity)).collect(),
        );
    }
    let mut items = Vec::new();
    let mut rest_outcomes = total.outcomes.clone();
    let mut attributed = ActivityCounts::default();
    for name in BTreeSet::from_iter(total.breakdown.keys().chain(total.outcome_breakdown.keys())) {
        let Some(id) = name.strip_prefix(by.as_str()).and_then(|name| name.strip_prefix(':')) else {
            continue;
        };
        let counts = total.breakdown.get(name).copied().unwrap_or_default();
        let outcomes = total.outcome_breakdown.get(name).cloned().unwrap_or_default();
        let is_partial = by == KpisBy::Offer && period.lacks_days_of(name);
        items.push(KpiAnswer { is_partial, ..kpi_row(id, &counts, &outcomes, playbook) });
        attributed.merge(&counts);
        for (id, count) in &outcomes {
            let remainder = rest_outcomes.entry(id.clone()).or_default();
            (remainder.events, remainder.sum) =
                (remainder.events.saturating_sub(count.events), remainder.sum - count.sum);
            remainder.worth -= count.worth;
        }
    }
    let rest = total.all.without(&attributed);
    rest_outcomes.retain(|_, remainder| remainder.events > 0);
    // Rows that overlap have no remainder.
    let has_overlapping_tests =
        playbook.is_some_and(|playbook| playbook.experiments.iter().any(|test| test.overlaps));
    let overlaps = by == KpisBy::Segment || by == KpisBy::Arm && has_overlapping_tests;
    if !overlaps && (rest != ActivityCounts::default() || !rest_outcomes.is_empty()) {
        let id = if items.iter().any(|item| item.id == NONE) { "(none)" } else { NONE };
        items.push(kpi_row(id, &rest, &rest_outcomes, playbook));
    }
    (overall_row("total", total), items)
}

/// Agent feedback on recommendations, by offer.
pub fn feedback(total: &Activity) -> BTreeMap<String, FeedbackAnswer> {
    let to_response = |count: &FeedbackCount| {
        let followed = count.followed;
        let dismissed = count.dismissed.values().sum::<u64>();
        let follow_rate = Share { count: followed, total: followed + dismissed }.into();
        FeedbackAnswer { followed, dismissed, follow_rate, reasons: count.dismissed.clone() }
    };
    total.feedback.iter().map(|(offer, count)| (offer.clone(), to_response(count))).collect()
}

/// Billable leads, by day, partner and offer.
pub fn leads(period: &PeriodActivity, partner: Option<&str>) -> Vec<LeadsAnswer> {
    let mut rows = Vec::new();
    for (day, activity) in &period.days {
        let selected =
            activity.leads.iter().filter(|(name, _)| partner.is_none_or(|partner| **name == *partner));
        for (partner, offers) in selected {
            rows.extend(offers.iter().map(|(offer, count)| LeadsAnswer {
                day: day.clone(),
                partner: partner.clone(),
                offer: offer.clone(),
                leads: count.leads,
                amount: count.amount,
            }));
        }
    }
    rows
}

fn kpi_row(id: &str, counts: &ActivityCounts, outcomes: &Outcomes, playbook: Option<&Playbook>) -> KpiAnswer {
    let ActivityCounts { decisions, offered, sent, delivered, opened, clicked, accepted, rejected, .. } =
        *counts;
    // Reversed costs may leave floating-point residue.
    let cost = Some(counts.cost).filter(|cost| *cost > 1e-9);
    let funnel = to_funnel(counts);
    // Responses can exceed impressions on days that an earlier release counted.
    let rate = |count: u64| Share { count, total: funnel.impressions.max(count) }.into();
    let outcome = |id: &str, count: &ResultCount| KpiOutcomeAnswer {
        unit: playbook.and_then(|playbook| unit_of(playbook.results.outcome(id)?)),
        events: count.events,
        amount: count.sum,
        worth: Some(count.worth).filter(|worth| *worth != 0.0),
        mean: if count.events == 0 { 0.0 } else { count.sum / count.events as f64 },
    };
    KpiAnswer {
        id: id.to_owned(),
        decisions,
        offered,
        sent,
        delivered,
        opened,
        funnel,
        delivery_rate: ShareAnswer::from_counts(funnel.delivered, funnel.sent),
        open_rate: ShareAnswer::from_counts(funnel.opened, funnel.delivered),
        clicked,
        accepted,
        rejected,
        opt_outs: counts.opt_outs,
        unsubscribed: counts.unsubscribed,
        click_rate: rate(funnel.clicked),
        acceptance_rate: rate(funnel.accepted),
        outcomes: outcomes.iter().map(|(id, count)| (id.clone(), outcome(id, count))).collect(),
        cost,
        cost_per_acceptance: cost.filter(|_| accepted > 0).map(|cost| cost / accepted as f64),
        parts: counts.parts,
        orders: counts.orders,
        failed_orders: counts.failed_orders.max(0) as u64,
        reserved: counts.reserved.max(0) as f64 / super::counts::RESERVED_SCALE,
        message_cost: counts.message_cost,
        legacy: counts.sent_with_origin < sent,
        sales_delay_days: counts.sales_delay_days().unsigned_abs(),
        is_partial: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::counts::LeadCount;

    #[test]
    fn kpi_rows_add_up_and_use_the_recorded_costs() {
        let counts = |offered, sent, accepted, cost| ActivityCounts {
            decisions: offered,
            offered,
            sent,
            accepted,
            cost,
            ..ActivityCounts::default()
        };
        let breakdown = [("channel:sms", counts(10, 8, 2, 4.0)), ("offer:xl", counts(6, 5, 0, 0.0))];
        let breakdown = breakdown.map(|(name, counts)| (name.to_owned(), counts)).into();
        let lead = LeadCount { leads: 2, amount: 3.0 };
        let leads = [("beans".to_owned(), [("coffee".to_owned(), lead)].into())].into();
        let day = Activity { all: counts(10, 8, 2, 4.0), breakdown, leads, ..Activity::default() };
        let mut days = PeriodActivity::default();
        days.add("2026-01-01".to_owned(), day.clone());
        days.add("2026-01-02".to_owned(), day);
        let (total, items) = compute_kpis(&days, KpisBy::Day, None);
        assert_eq!((total.offered, total.accepted, items.len()), (20, 4, 2));
        assert_eq!((total.cost, total.cost_per_acceptance, items[0].cost), (Some(8.0), Some(2.0), Some(4.0)));
        assert!((total.acceptance_rate.rate - 0.2).abs() < 1e-12);
        let (_, offers) = compute_kpis(&days, KpisBy::Offer, None);
        assert_eq!((offers[0].id.as_str(), offers[0].offered, offers[0].cost), ("xl", 12, None));
        assert_eq!((offers[1].id.as_str(), offers[1].offered, offers[1].cost), ("none", 8, Some(8.0)));
        let lead_rows = super::leads(&days, Some("beans"));
        assert_eq!((lead_rows.len(), lead_rows[1].day.as_str(), lead_rows[1].leads), (2, "2026-01-02", 2));
        assert!(super::leads(&days, Some("others")).is_empty());

        let breakdown = [("offer:xs".to_owned(), counts(1, 1, 0, 0.0))].into();
        days.add(
            "2026-01-03".to_owned(),
            Activity { breakdown, has_dropped_offers: true, ..Activity::default() },
        );
        let (_, offers) = compute_kpis(&days, KpisBy::Offer, None);
        assert_eq!(
            [0, 1].map(|ix| (offers[ix].id.as_str(), offers[ix].is_partial)),
            [("xl", true), ("xs", false)]
        );
    }
}
