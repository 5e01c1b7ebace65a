//! Screens all tags for each offer: those in which its owners differ from other customers, and those that follow from owning it.

use super::columns::Column;
use super::sample::{HistorySample, SampledCustomer};
use learning::binary_features::CUSTOMERS_MIN;
use playbook::TagNumber;
use playbook::base::sort::SharedSort;
use std::collections::BTreeSet;

const CANDIDATES_MAX: usize = 48;
/// The log-likelihood that a candidate must promise on its own.
const GAIN_MIN: f64 = 3.0;
/// A group of customers reveals ownership if the first share of it are owners, and it holds the second share of all owners.
const REVEALING_SHARES: [(f64, f64); 2] = [(0.9, 0.9), (0.98, 0.25)];

#[derive(Default)]
pub(super) struct ScreenedTags {
    /// The columns that the offer's regression tries.
    pub candidates: Vec<usize>,
    /// Tags have today's values, so the spend on a product would seem to predict its purchase, and hide it from all who lack it.
    pub ownership_tags: Vec<TagNumber>,
}

/// By offer. `kept_tags` never count as following from ownership.
pub(super) fn screen(sample: &HistorySample, kept_tags: &[TagNumber]) -> Vec<ScreenedTags> {
    let mut owners = vec![Vec::new(); sample.products.len()];
    for customer in &sample.customers {
        customer.purchases.iter().for_each(|(product, _)| owners[*product as usize].push(customer));
    }
    let mut offers: Vec<ScreenedTags> = owners[..sample.playbook.offers.len()]
        .iter()
        .map(|owners| screen_offer(sample, owners, kept_tags))
        .collect();

    // Other offers would read later purchases from such a tag, so no offer uses it.
    let left_out = BTreeSet::from_iter(offers.iter().flat_map(|offer| &offer.ownership_tags).copied());
    for offer in &mut offers {
        offer.candidates.retain(|column| !left_out.contains(&sample.columns[*column].tag));
    }
    offers
}

fn screen_offer(
    sample: &HistorySample,
    owners: &[&SampledCustomer],
    kept_tags: &[TagNumber],
) -> ScreenedTags {
    if owners.len() < CUSTOMERS_MIN {
        return ScreenedTags::default();
    }

    let mut counts = Vec::from_iter(sample.columns.iter().map(|column| vec![0.0; column.counts.len()]));
    for owner in owners {
        counts.iter_mut().zip(&owner.bins).for_each(|(counts, bin)| counts[usize::from(*bin)] += 1.0);
    }

    let share = owners.len() as f64 / sample.customers.len() as f64;
    let mut gains = Vec::new();
    let mut ownership_tags = Vec::new();
    for (ix, (column, observed)) in sample.columns.iter().zip(&counts).enumerate() {
        let gradient =
            Vec::from_iter(observed.iter().zip(&column.counts).map(|(owners, all)| owners - share * all));
        let curvature = Vec::from_iter(column.counts.iter().map(|all| all * share * (1.0 - share)));
        let Some((gain, _)) = column.best_shape(&gradient, &curvature).filter(|(gain, _)| *gain >= GAIN_MIN)
        else {
            continue;
        };

        if reveals_ownership(column, observed) && !kept_tags.contains(&column.tag) {
            ownership_tags.push(column.tag);
        } else {
            gains.push((ix, gain));
        }
    }

    gains.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    ScreenedTags {
        candidates: gains.iter().take(CANDIDATES_MAX).map(|(ix, _)| *ix).collect(),
        ownership_tags,
    }
}

fn reveals_ownership(column: &Column, owners_by_bin: &[f64]) -> bool {
    let [all_owners, customers] = [owners_by_bin, &column.counts].map(|counts| counts.iter().sum::<f64>());
    let is_revealing = |owners: f64, group: f64| {
        let has_shares = |(of_group, of_owners): (f64, f64)| {
            // Where nearly everybody is an owner, any group would pass.
            owners >= of_group * group
                && owners >= of_owners * all_owners
                && all_owners < (of_group - 0.1) * customers
        };
        owners >= CUSTOMERS_MIN as f64 && REVEALING_SHARES.into_iter().any(has_shares)
    };

    let mut groups = column.sums_by_test(owners_by_bin).into_iter().zip(column.sums_by_test(&column.counts));
    groups.any(|(owners, group)| {
        is_revealing(owners, group) || is_revealing(all_owners - owners, customers - group)
    })
}
