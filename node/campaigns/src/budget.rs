//! Monetary budgets, and resuming a run after its exhausted budget is raised.
//!
//! When the budget runs out, the pass records the token ranges that it has not scanned. The next pass of the same round scans only those,
//! so no customer is contacted or counted twice, however much later it starts.

use crate::run::{CampaignRun, RunSettings, RunState};
use node_web::scan::ScanCounters;
use serde::{Deserialize, Serialize};
use storage::TokenRange;

/// The name prefix of the scan counters that encode unread token ranges.
const UNREAD_PREFIX: &str = "unread/";

/// A budget in the tenant's currency. It is converted to a number of message parts (such as SMS segments), and that number is enforced.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct MoneyBudget {
    pub amount: f64,
    /// The price of one message part at the time when the amount was set.
    pub part_cost: f64,
}

impl MoneyBudget {
    pub fn to_message_parts(self) -> u64 {
        // In floating point, 0.15 / 0.05 is just below 3.
        (self.amount / self.part_cost + 1e-6) as u64
    }
}

impl RunSettings {
    /// Recomputes `budget` after the amount has changed. Only the difference is converted at the current price, because the previous amount
    /// may have been spent at a different one.
    pub fn apply_budget_change(&mut self, before: &RunSettings) {
        if let (Some(money), Some(former), Some(former_budget)) = (self.money, before.money, before.budget) {
            let former_parts = MoneyBudget { amount: former.amount, ..money }.to_message_parts();
            self.budget =
                Some(former_budget.saturating_add(money.to_message_parts()).saturating_sub(former_parts));
            self.money = Some(if money.amount == former.amount { former } else { money });
        }
    }
}

impl CampaignRun {
    /// Whether the run has ended, and would resume with this budget.
    pub fn would_resume_with(&self, budget: Option<u64>) -> bool {
        self.stopped_at.is_none() && self.spent_budget.is_some() && budget > self.spent_budget
    }

    /// Resumes the run if its exhausted budget was raised. The last pass has to finish first, because it reports the unread ranges.
    pub fn reopen_if_raised(&mut self) {
        if self.pass.is_none() && self.would_resume_with(self.settings.budget) {
            (self.state, self.ended_by, self.spent_budget) = (RunState::Running, None, None);
            self.is_archived = false;
            self.reopened_count += 1;
        }
    }
}

/// Encodes unread token ranges as scan counters.
pub fn encode_unread_ranges(ranges: impl IntoIterator<Item = TokenRange>) -> ScanCounters {
    ranges.into_iter().map(|range| (format!("{UNREAD_PREFIX}{}/{}", range.start(), range.end()), 1)).collect()
}

/// Decodes the unread token ranges of the whole scan, sorted and with adjacent ranges merged.
pub fn decode_unread_ranges(counters: &ScanCounters) -> Vec<TokenRange> {
    let parse = |name: &String| -> Option<TokenRange> {
        let (first, last) = name.strip_prefix(UNREAD_PREFIX)?.split_once('/')?;
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    let mut ranges = Vec::from_iter(counters.keys().filter_map(parse));
    ranges.sort_by_key(|range| *range.start());
    ranges.dedup_by(|next, previous| {
        let is_adjacent = previous.end().checked_add(1) == Some(*next.start());
        if is_adjacent {
            *previous = *previous.start()..=*next.end();
        }
        is_adjacent
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_change_is_converted_at_the_current_price() {
        let settings = |amount, part_cost| {
            let money = MoneyBudget { amount, part_cost };
            RunSettings {
                money: Some(money),
                budget: Some(money.to_message_parts()),
                ..RunSettings::default()
            }
        };
        for (amount, part_cost, parts) in
            [(0.15, 0.01, 3), (0.19, 0.05, 3), (0.35, 0.05, 7), (0.25, 0.01, 13)]
        {
            let mut changed = settings(amount, part_cost);
            changed.apply_budget_change(&settings(0.15, 0.05));
            assert_eq!(changed.budget, Some(parts), "{amount} at {part_cost}");
        }
    }

    #[test]
    fn unread_ranges_are_sorted_and_joined() {
        let counters = encode_unread_ranges([10..=i64::MAX, i64::MIN..=-20, 3..=9, -5..=1]);
        assert_eq!(decode_unread_ranges(&counters), [i64::MIN..=-20, -5..=1, 3..=i64::MAX]);
    }
}
