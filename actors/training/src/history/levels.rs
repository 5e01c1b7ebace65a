//! Ties scores to priors. Purchases give only relative odds, so each [`Pool`] is shifted until its own first places average its prior.

use super::components::{Components, Scores, dot};
use super::sample::HistorySample;
use learning::history::Pool;
use playbook::affinity::logit;
use playbook::offer::{Offer, PRIOR_DEFAULT};
use std::collections::HashMap;

/// Bounds pools times customers.
const FIRST_PLACES_MAX: usize = 5_000_000;
const BISECTION_STEPS: usize = 24;
/// The buyers from which an offer's sales can be compared with those of another pool.
const COMPARABLE_BUYERS: usize = 50;
/// One offer's ratio of prior to sales stands for at most this many others. A few campaigns say nothing about a whole catalogue.
const OFFERS_PER_ANCHOR: usize = 6;

#[derive(Clone, Copy)]
pub(super) struct Level {
    /// The score at which the offer's propensity is its prior.
    pub centre: f64,
    /// Whether the offer itself averages its prior.
    pub is_alone: bool,
}

/// The members of a pool that have sales.
struct SoldPool<'a> {
    first: &'a Offer,
    members: Vec<usize>,
    /// Each customer's highest score: among the offers whose rules hold, and among all.
    first_places: [Vec<f32>; 2],
}

/// By offer; `None` for one that has no sales, or never shifts.
pub(super) fn fit(
    sample: &HistorySample,
    components: &Components<'_>,
    coefficients: &Scores,
) -> Vec<Option<Level>> {
    let mut pools = HashMap::new();
    for (ix, offer) in sample.playbook.offers.iter().enumerate() {
        if let Some(key) = Pool::of(offer).filter(|_| components.offers[ix].buyer_count > 0) {
            let new = SoldPool { first: offer, members: Vec::new(), first_places: Default::default() };
            pools.entry(key).or_insert(new).members.push(ix);
        }
    }

    let mut scores = components.common_scores();
    for (ix, customer) in sample.judged().iter().enumerate().take(FIRST_PLACES_MAX / pools.len().max(1)) {
        components.score(ix, &mut scores);
        let score = |offer: &usize| Some(dot(scores[*offer].as_ref()?, coefficients));
        let is_eligible =
            |offer: &&usize| customer.eligible.as_ref().is_none_or(|offers| offers.contains(**offer as u32));
        for SoldPool { members, first_places: [eligible, all], .. } in pools.values_mut() {
            eligible.extend(members.iter().filter(is_eligible).filter_map(score).reduce(f32::max));
            all.extend(members.iter().filter_map(score).reduce(f32::max));
        }
    }

    // Sales are per period, and priors per impression. Offers that have both tell the factor, for those without a written prior.
    let is_comparable = |pool: &SoldPool<'_>| {
        pool.members.iter().any(|ix| components.offers[*ix].buyer_count >= COMPARABLE_BUYERS)
    };
    let anchors = pools
        .values()
        .filter(|pool| pool.has_written_prior() && pool.members.len() == 1 && is_comparable(pool));
    let mut offsets = Vec::from_iter(anchors.filter_map(SoldPool::offset));
    offsets.sort_unstable_by(f64::total_cmp);

    let mut levels = vec![None; components.offers.len()];
    for pool in pools.values() {
        let size = pool.members.len();
        let is_scaled =
            !pool.has_written_prior() && is_comparable(pool) && size <= OFFERS_PER_ANCHOR * offsets.len();
        let offset = if is_scaled { Some(offsets[offsets.len() / 2]) } else { pool.offset() };
        let level = offset.map(|offset| Level {
            centre: logit(pool.first.prior_default) - offset,
            is_alone: size == 1 && !is_scaled,
        });
        pool.members.iter().for_each(|ix| levels[*ix] = level);
    }
    levels
}

impl SoldPool<'_> {
    fn has_written_prior(&self) -> bool {
        self.first.prior_default.to_bits() != PRIOR_DEFAULT.to_bits() || !self.first.prior.is_empty()
    }

    /// What turns a score into log-odds. Rules that hold for nobody, as those on the request, are ignored.
    fn offset(&self) -> Option<f64> {
        let scores =
            self.first_places.iter().find(|scores| !scores.is_empty())?.iter().map(|score| f64::from(*score));
        let prior = self.first.prior_default;
        let excess = |offset: f64| {
            scores.clone().map(|score| 1.0 / (1.0 + (-score - offset).exp()) - prior).sum::<f64>()
        };

        let mut low = logit(prior) - scores.clone().reduce(f64::max)?;
        let mut high = logit(prior) - scores.clone().reduce(f64::min)?;
        for _ in 0..BISECTION_STEPS {
            let middle = f64::midpoint(low, high);
            if excess(middle) > 0.0 { high = middle } else { low = middle }
        }
        Some(low)
    }
}
