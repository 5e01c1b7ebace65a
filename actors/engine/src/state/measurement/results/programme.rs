//! The customer's group in each universal holdout, and its results by calendar period.
//!
//! The programme as a whole needs no exposure: every assigned customer counts, with or without decisions. Totals are kept for each month,
//! quarter and year, because the variance of a longer period can't be derived from shorter ones.

use super::{AssignedGroup, ExposureContext, ReportMembership, ReportMemberships};
use crate::state::fact::FactFields;
use playbook::Name;
use playbook::base::day::{Day, Period};

/// The number of days after its end for which a period accepts late events.
const LATE_DAYS: i32 = 35;

/// The id under which a period of a universal holdout is counted.
pub fn period_id(holdout: &str, period: Period) -> String {
    format!("{holdout}@{period}")
}

/// The first day on which a period accepts no more events.
pub fn final_test_day(period: Period) -> Day {
    period.last().plus(LATE_DAYS + 1)
}

impl ReportMemberships {
    /// Whether the customer counts in this phase of a universal holdout.
    pub fn is_assigned(&self, report_id: &str) -> bool {
        self.programme.with_id(report_id).next().is_some()
    }

    /// Assigns the customer to a group of a universal holdout. Its segments and its covariate track its attributes until it is first
    /// treated or held out.
    pub fn assign(&mut self, assignment: &AssignedGroup, exposure: ExposureContext<'_>) -> Vec<FactFields> {
        if !self.is_assigned(&assignment.id) {
            // Drop any membership created under the earlier rule.
            self.memberships.retain(|membership| !membership.matches(assignment.kind, &assignment.id, 0));
            let membership = ReportMembership::new(assignment, exposure);
            let counts = membership.entries();
            self.programme.push(membership);
            return counts;
        }
        let mut counts = self.update_covariate(assignment, exposure);
        let has_stale_segments = |membership: &&mut ReportMembership| {
            holdout_id(membership) == &*assignment.id && membership.segments != exposure.segments
        };
        for membership in self.programme.iter_mut().filter(has_stale_segments) {
            counts.extend(membership.retraction());
            membership.segments = exposure.segments.to_vec();
            counts.extend(membership.entries());
        }
        counts
    }

    /// Changes the covariate as of today. Periods that have ended keep theirs, since their results can't all be restated.
    fn update_covariate(
        &mut self,
        assignment: &AssignedGroup,
        exposure: ExposureContext<'_>,
    ) -> Vec<FactFields> {
        let is_stale = |membership: &ReportMembership| {
            membership.id == assignment.id && membership.covariate != assignment.covariate
        };
        let Some(all_time_ix) = self.programme.iter().position(is_stale) else { return Vec::new() };
        let today = Day::from_timestamp(exposure.at, exposure.zone);

        // Their memberships hold the earlier value for late events.
        let assigned_on = self.programme[all_time_ix].day;
        let end_of_last_month = Period::containing(today)[0].first().plus(-1);
        for period in [today.plus(-LATE_DAYS), end_of_last_month].into_iter().flat_map(Period::containing) {
            let days = [period.first(), period.last()].map(Day::number);
            if (assigned_on..today.number()).contains(&days[1]) {
                self.period_mut(all_time_ix, &period_id(&assignment.id, period), days);
            }
        }
        self.remove_closed_periods(today);

        let is_running = |membership: &&mut ReportMembership| {
            holdout_id(membership) == &*assignment.id
                && membership.last_day.is_none_or(|last| last >= today.number())
        };
        let mut counts = Vec::new();
        for membership in self.programme.iter_mut().filter(is_running) {
            // A period's report sums the all-time entries up to its last day.
            let day = membership.day;
            if membership.last_day.is_none() {
                membership.day = day.max(today.number());
            }
            counts.extend(membership.retraction());
            membership.covariate.clone_from(&assignment.covariate);
            counts.extend(membership.entries());
            membership.day = day;
        }
        counts
    }

    /// Credits an outcome on `day` to each holdout's all-time membership and open periods.
    pub(crate) fn credit_programme(
        &mut self,
        holdouts: &[&Name],
        [day, today]: [Day; 2],
        credit: &mut dyn FnMut(&mut ReportMembership),
    ) {
        self.remove_closed_periods(today);
        for holdout in holdouts {
            let is_all_time =
                |membership: &ReportMembership| membership.id == **holdout && membership.day <= day.number();
            let Some(all_time_ix) = self.programme.iter().position(is_all_time) else { continue };
            credit(&mut self.programme[all_time_ix]);
            for period in Period::containing(day).into_iter().filter(|period| today < final_test_day(*period))
            {
                let days = [period.first(), period.last()].map(Day::number);
                credit(self.period_mut(all_time_ix, &period_id(holdout, period), days));
            }
        }
    }

    /// Moves the merged customer's results to the survivor's group, which determines treatment from now on.
    pub(super) fn absorb_programme(&mut self, other: &ReportMemberships) -> Vec<FactFields> {
        let mut counts = Vec::new();
        for membership in other.programme.iter() {
            let Some(all_time_ix) =
                self.programme.iter().position(|existing| *existing.id == *holdout_id(membership))
            else {
                counts.extend(membership.retraction());
                continue;
            };
            let survivor = match membership.last_day {
                Some(last_day) => self.period_mut(all_time_ix, &membership.id, [membership.day, last_day]),
                None => &mut self.programme[all_time_ix],
            };
            counts.extend(survivor.replace(membership, &|_| true));
        }
        counts
    }

    fn remove_closed_periods(&mut self, today: Day) {
        let open_from = today.plus(-LATE_DAYS).number();
        self.programme.retain(|membership| membership.last_day.is_none_or(|last| last >= open_from));
    }

    fn period_mut(&mut self, all_time_ix: usize, id: &str, days: [i32; 2]) -> &mut ReportMembership {
        let existing = self.programme.with_id(id).next().map(|(ix, _)| ix);
        let ix = existing.unwrap_or_else(|| {
            self.programme.push(self.programme[all_time_ix].for_period(id.into(), days));
            self.programme.len() - 1
        });
        &mut self.programme[ix]
    }
}

fn holdout_id(membership: &ReportMembership) -> &str {
    let period_parts = membership.last_day.and_then(|_| membership.id.rsplit_once('@'));
    period_parts.map_or(&membership.id, |(holdout, _)| holdout)
}
