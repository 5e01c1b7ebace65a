//! Rounds the counts of a report before its groups are compared, so that no rate or interval reveals the exact ones.

use crate::results::counts::{GroupCounts, ResultCount};
use crate::results::report::Groups;
use node_web::masks::counts::Rounding;
use std::collections::BTreeMap;

/// Omits the groups, segments and outcomes that round to zero customers.
pub(super) fn round_groups(groups: &Groups, rounding: Rounding) -> Groups {
    let rounded = groups.iter().map(|(id, counts)| (id.clone(), round_group(counts, rounding)));
    rounded.filter(|(_, counts)| counts.customers > 0).collect()
}

fn round_group(counts: &GroupCounts, rounding: Rounding) -> GroupCounts {
    let scale = |sum: f64| rounding.scale(sum, counts.customers);
    let tallies = counts.tallies.iter().map(|(metric, tally)| (metric.clone(), round_tally(tally, rounding)));
    GroupCounts {
        customers: rounding.apply(counts.customers),
        current: rounding.apply(counts.current),
        inverse_probabilities: scale(counts.inverse_probabilities),
        unknown_probabilities: scale(counts.unknown_probabilities),
        repeats: scale(counts.repeats),
        net_squares: scale(counts.net_squares),
        tallies: tallies.filter(|(_, tally)| tally.customers > 0).collect(),
        segments: round_groups(&counts.segments, rounding),
        lacks_origins: counts.lacks_origins,
        // They would reveal exact counts.
        round_pairs: BTreeMap::new(),
        covariates: BTreeMap::new(),
    }
}

fn round_tally(tally: &ResultCount, rounding: Rounding) -> ResultCount {
    let scale = |sum: f64| rounding.scale(sum, tally.customers);
    ResultCount {
        customers: rounding.apply(tally.customers),
        events: scale(tally.events as f64).round() as u64,
        sum: scale(tally.sum),
        squares: scale(tally.squares),
        worth: scale(tally.worth),
    }
}
