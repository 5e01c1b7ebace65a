//! Budgets in money, and the continuation of a run whose spent budget is raised.
//!
//! A pass that the budget ends records the tokens that it has not read. The next pass of the same round reads only those, so nobody is
//! contacted or counted twice, however much later it starts.

use crate::run::{CampaignRun, RunPace, RunState};
use node_web::scan::ScanCounters;
use serde::{Deserialize, Serialize};
use storage::TokenRange;

/// The prefix of an unread range among a scan's sums.
const UNREAD: &str = "unread/";

/// A budget in the tenant's currency. It is enforced as the parts that it buys.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct MoneyBudget {
    pub amount: f64,
    /// The price of a part when the amount was set.
    pub part_cost: f64,
}

impl MoneyBudget {
    pub fn parts(self) -> u64 {
        // In floating point, 0.15 / 0.05 is just below 3.
        (self.amount / self.part_cost + 1e-6) as u64
    }
}

impl RunPace {
    /// Converts only the change of a money budget at today's price: the rest may have been spent at another.
    pub fn keep_parts_bought(&mut self, before: &RunPace) {
        if let (Some(money), Some(former), Some(bought)) = (self.money, before.money, before.budget) {
            let former_parts = MoneyBudget { amount: former.amount, ..money }.parts();
            self.budget = Some(bought.saturating_add(money.parts()).saturating_sub(former_parts));
            self.money = Some(if money.amount == former.amount { former } else { money });
        }
    }
}

impl CampaignRun {
    /// Whether it has ended, and would continue with this budget.
    pub fn continues_with(&self, budget: Option<u64>) -> bool {
        self.stopped_at.is_none() && self.spent_budget.is_some() && budget > self.spent_budget
    }

    /// Continues it if its spent budget has been raised. The last pass has to finish first, because it reports what is unread.
    pub fn reopen_if_raised(&mut self) {
        if self.pass.is_none() && self.continues_with(self.pace.budget) {
            (self.state, self.ended_by, self.spent_budget) = (RunState::Running, None, None);
            self.is_archived = false;
            self.reopened_count += 1;
        }
    }
}

/// Unread tokens as sums of a scan.
pub fn unread_sums(ranges: impl IntoIterator<Item = TokenRange>) -> ScanCounters {
    ranges.into_iter().map(|range| (format!("{UNREAD}{}/{}", range.start(), range.end()), 1)).collect()
}

/// The unread tokens of all parts, in ascending order, with adjacent ranges joined.
pub fn unread_ranges(sums: &ScanCounters) -> Vec<TokenRange> {
    let parse = |name: &String| -> Option<TokenRange> {
        let (first, last) = name.strip_prefix(UNREAD)?.split_once('/')?;
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    let mut ranges = Vec::from_iter(sums.keys().filter_map(parse));
    ranges.sort_by_key(|range| *range.start());
    ranges.dedup_by(|next, kept| {
        let is_adjacent = kept.end().checked_add(1) == Some(*next.start());
        if is_adjacent {
            *kept = *kept.start()..=*next.end();
        }
        is_adjacent
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_the_amount_is_converted_at_the_price_of_that_day() {
        let pace = |amount, part_cost| {
            let money = MoneyBudget { amount, part_cost };
            RunPace { money: Some(money), budget: Some(money.parts()), ..RunPace::default() }
        };
        for (amount, part_cost, parts) in
            [(0.15, 0.01, 3), (0.19, 0.05, 3), (0.35, 0.05, 7), (0.25, 0.01, 13)]
        {
            let mut changed = pace(amount, part_cost);
            changed.keep_parts_bought(&pace(0.15, 0.05));
            assert_eq!(changed.budget, Some(parts), "{amount} at {part_cost}");
        }
    }

    #[test]
    fn unread_ranges_are_sorted_and_joined() {
        let sums = unread_sums([10..=i64::MAX, i64::MIN..=-20, 3..=9, -5..=1]);
        assert_eq!(unread_ranges(&sums), [i64::MIN..=-20, -5..=1, 3..=i64::MAX]);
    }
}
