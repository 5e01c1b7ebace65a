//! Screens all tags for each offer: those in which its owners differ from other customers, and those that follow from its purchase.

use super::TrainingOptions;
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
/// A tag follows the age of a purchase if it has this correlation with it. A device's age has about 0.9, and a cause of the purchase 0.1.
const AGE_CORRELATION_MIN: f64 = 0.5;
/// The log-likelihood from which that correlation is no chance.
const AGE_GAIN_MIN: f64 = 7.0;

#[derive(Default)]
pub(super) struct ScreenedTags {
    /// The columns that the offer's regression tries.
    pub candidates: Vec<usize>,
    /// Tags have today's values, so the spend on a product would seem to predict its purchase, and hide it from all who lack it.
    pub ownership_tags: Vec<TagNumber>,
    /// A purchase resets these, so their cause would be learned backwards: new phones would seem to sell phones. Other offers may use them.
    pub purchase_age_tags: Vec<TagNumber>,
}

/// By offer. Kept tags never count as following from a purchase.
pub(super) fn screen(sample: &HistorySample, options: TrainingOptions<'_>) -> Vec<ScreenedTags> {
    let mut owners = vec![Vec::new(); sample.products.len()];
    for customer in &sample.customers {
        customer.purchases.iter().for_each(|(product, _)| owners[*product as usize].push(customer));
    }
    let mut offers: Vec<ScreenedTags> = owners[..sample.playbook.offers.len()]
        .iter()
        .zip(0..)
        .map(|(owners, offer)| screen_offer(sample, offer, owners, options))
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
    offer: u32,
    owners: &[&SampledCustomer],
    options: TrainingOptions<'_>,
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
    let mut screened = ScreenedTags::default();
    let ages = standardised_ages(offer, owners);
    for (ix, (column, observed)) in sample.columns.iter().zip(&counts).enumerate() {
        let gradient =
            Vec::from_iter(observed.iter().zip(&column.counts).map(|(owners, all)| owners - share * all));
        let curvature = Vec::from_iter(column.counts.iter().map(|all| all * share * (1.0 - share)));
        let Some((gain, _)) = column.best_shape(&gradient, &curvature).filter(|(gain, _)| *gain >= GAIN_MIN)
        else {
            continue;
        };

        let is_kept = options.kept_tags.contains(&column.tag);
        let bins = owners.iter().map(|owner| owner.bins[ix]);
        if !is_kept && reveals_ownership(column, observed) {
            screened.ownership_tags.push(column.tag);
        } else if !is_kept && follows_age(column, observed, bins, &ages) {
            screened.purchase_age_tags.push(column.tag);
        } else {
            gains.push((ix, gain));
        }
    }

    gains.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    ScreenedTags { candidates: gains.iter().take(CANDIDATES_MAX).map(|(ix, _)| *ix).collect(), ..screened }
}

/// The age of each owner's latest purchase, as a rank with mean 0 and variance 1. Empty if all have one date.
fn standardised_ages(offer: u32, owners: &[&SampledCustomer]) -> Vec<f64> {
    let days = Vec::from_iter(owners.iter().map(|owner| owner.last_purchase_before(offer, i32::MAX)));
    let mut sorted = days.clone();
    sorted.sort_unstable();

    let rank = |day: &Option<i32>| {
        let earlier = sorted.partition_point(|other| other < day);
        let later = sorted.len() - sorted.partition_point(|other| other <= day);
        later as f64 - earlier as f64
    };
    let ranks = Vec::from_iter(days.iter().map(rank));
    let deviation = (ranks.iter().map(|rank| rank * rank).sum::<f64>() / ranks.len() as f64).sqrt();
    if deviation > 0.0 { ranks.iter().map(|rank| rank / deviation).collect() } else { Vec::new() }
}

/// `bins` and `ages` are by owner.
fn follows_age(column: &Column, owners_by_bin: &[f64], bins: impl Iterator<Item = u8>, ages: &[f64]) -> bool {
    let mut ages_by_bin = vec![0.0; owners_by_bin.len()];
    bins.zip(ages).for_each(|(bin, age)| ages_by_bin[usize::from(bin)] += age);

    // For a standardised target, the score test gives half the count times the squared correlation.
    let gain_min = AGE_GAIN_MIN.max(ages.len() as f64 * AGE_CORRELATION_MIN.powi(2) / 2.0);
    column.best_shape(&ages_by_bin, owners_by_bin).is_some_and(|(gain, _)| gain >= gain_min)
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
