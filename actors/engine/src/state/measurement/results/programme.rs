//! The customer's group in each universal holdout, and its results by calendar period.
//!
//! The programme as a whole needs no exposure: every assigned customer counts, with or without decisions. Totals are kept for each month,
//! quarter and year, because the variance of a longer period can't be derived from shorter ones.

use super::{AssignedGroup, ExposureContext, ReportMembership, ReportMemberships, ReportOutcome};
use crate::state::fact::FactFields;
use playbook::Name;
use playbook::base::day::{Day, Period};

/// The number of days after its end for which a period accepts late events.
const LATE_DAYS: i32 = 35;

/// The id under which a period of a universal holdout is counted.
pub fn period_id(holdout: &str, period: Period) -> String {
    format!("{holdout}@{period}")
}

impl ReportMemberships {
    /// Whether the customer counts in this phase of a universal holdout.
    pub fn is_assigned(&self, report_id: &str) -> bool {
        self.programme.iter().any(|membership| *membership.id == *report_id)
    }

    /// Assigns the customer to a group of a universal holdout. Its segments track its attributes until it is first treated or held out.
    pub fn assign(&mut self, assignment: &AssignedGroup, exposure: ExposureContext<'_>) -> Vec<FactFields> {
        if !self.programme.iter().any(|membership| membership.id == assignment.id) {
            // Drop any membership created under the earlier rule.
            self.memberships.retain(|membership| !membership.matches(assignment.kind, &assignment.id, 0));
            let membership = ReportMembership::new(assignment, exposure);
            let counts = membership.entries();
            self.programme.push(membership);
            return counts;
        }
        let mut counts = Vec::new();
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

    /// Credits an outcome on `day` to each holdout's all-time membership and open periods.
    pub fn credit_programme(
        &mut self,
        holdouts: &[&Name],
        [day, today]: [Day; 2],
        outcome: ReportOutcome<'_>,
    ) -> Vec<FactFields> {
        let open_from = today.plus(-LATE_DAYS).number();
        self.programme.retain(|membership| membership.last_day.is_none_or(|last| last >= open_from));
        let mut counts = Vec::new();
        for holdout in holdouts {
            let is_all_time =
                |membership: &ReportMembership| membership.id == **holdout && membership.day <= day.number();
            let Some(all_time_ix) = self.programme.iter().position(is_all_time) else { continue };
            counts.push(self.programme[all_time_ix].credit(outcome));
            for period in
                Period::containing(day).into_iter().filter(|period| period.last().number() >= open_from)
            {
                let days = [period.first(), period.last()].map(Day::number);
                counts.push(self.period_mut(all_time_ix, &period_id(holdout, period), days).credit(outcome));
            }
        }
        counts
    }

    /// Moves the merged customer's results to the survivor's group, which determines treatment from now on.
    pub(super) fn absorb_programme(&mut self, other: &ReportMemberships) -> Vec<FactFields> {
        let mut counts = Vec::new();
        for membership in &other.programme {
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

    fn period_mut(&mut self, all_time_ix: usize, id: &str, days: [i32; 2]) -> &mut ReportMembership {
        let ix = self.programme.iter().position(|membership| *membership.id == *id).unwrap_or_else(|| {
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
