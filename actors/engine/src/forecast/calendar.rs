//! Counts the customers that exclusive calendar entries take from other entries and from business as usual.
//!
//! For enforcement, see [`crate::policy::protection`]; for static overlap checks, `compiler::compile`.

use crate::profile::context::DecisionInputs;
use playbook::contact_rules::CalendarEntry;
use playbook::{Playbook, Timestamp};

/// Bounds the cost: each pair is evaluated for each customer.
const PAIRS_MAX: usize = 1_000;

/// The overlap of an exclusive entry with other marketing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CalendarOverlap {
    /// The calendar index of the exclusive entry.
    pub entry: usize,
    /// The index of the overlapping entry; `None` for business as usual.
    pub other: Option<usize>,
    /// The start of the overlap.
    pub from: Timestamp,
    /// The end of the overlap, exclusive.
    pub to: Timestamp,
    /// The number of customers in both audiences.
    pub customers: u64,
}

#[derive(Clone, Debug, Default)]
pub struct CalendarOverlaps(Vec<CalendarOverlap>);

impl CalendarOverlaps {
    /// Lists a playbook's overlaps, with zero counts.
    pub fn new(playbook: &Playbook) -> Self {
        let entries = || playbook.calendar.iter().enumerate();
        let overlap_with_usual = |(entry, campaign): (usize, &CalendarEntry)| CalendarOverlap {
            entry,
            other: None,
            from: campaign.from,
            to: campaign.to,
            customers: 0,
        };
        let overlaps_with_entries = |(entry, campaign): (usize, &CalendarEntry)| {
            let from = campaign.from;
            let to = campaign.to;
            let exclusive = campaign.exclusive;
            // Count each pair of exclusive entries once.
            let overlaps = move |(other_ix, other): &(usize, &CalendarEntry)| {
                let is_other = if other.exclusive { *other_ix > entry } else { *other_ix != entry };
                is_other && exclusive && other.from < to && from < other.to
            };
            entries().filter(overlaps).map(move |(other_ix, other)| CalendarOverlap {
                entry,
                other: Some(other_ix),
                from: from.max(other.from),
                to: to.min(other.to),
                customers: 0,
            })
        };
        let exclusive = || entries().filter(|(_, campaign)| campaign.exclusive);
        CalendarOverlaps(
            exclusive()
                .map(overlap_with_usual)
                .chain(exclusive().flat_map(overlaps_with_entries))
                .take(PAIRS_MAX)
                .collect(),
        )
    }

    /// Counts a customer. `gets_other_marketing` is whether marketing outside any campaign could reach them.
    pub fn count(&mut self, inputs: &DecisionInputs<'_>, gets_other_marketing: bool) {
        if self.0.is_empty() {
            return;
        }
        let is_member = |campaign: &CalendarEntry| {
            campaign.segment.as_ref().is_none_or(|rule| rule.holds(inputs) == Some(true))
        };
        let members: Vec<bool> = inputs.playbook.calendar.iter().map(is_member).collect();
        for overlap in &mut self.0 {
            let is_affected =
                members[overlap.entry] && overlap.other.map_or(gets_other_marketing, |other| members[other]);
            overlap.customers += u64::from(is_affected);
        }
    }

    /// The overlaps that affect at least one customer and have not ended.
    pub fn current(&self, now: Timestamp) -> impl Iterator<Item = &CalendarOverlap> {
        self.0.iter().filter(move |overlap| overlap.customers > 0 && now < overlap.to)
    }
}
