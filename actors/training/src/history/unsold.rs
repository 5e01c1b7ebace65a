//! No sales is a count too: lowers an unsold offer from its family's mean, by the sales that the sample should have shown.
//!
//! An offer that was on sale throughout ends at the score of zero sales, and one that is new stays at the mean.

use super::HistorySample;
use super::components::{Components, POPULARITY, RECENT_POPULARITY, Scores, sales_scores};
use crate::interactions::thousandths;
use learning::history::{HistoryBody, HistoryTable, UnsoldOffer, family_means};
use playbook::{Name, Timestamp};
use std::collections::{BTreeMap, HashSet};

/// An offer's first days don't count: customers have yet to see it, and their orders to be reported.
const LAUNCH_DAYS: i32 = 7;

/// The offers without a purchase, each with the time at which a training first saw it. None is lowered yet.
pub(super) fn list(body: &HistoryBody, previous: Option<&HistoryTable>) -> BTreeMap<Name, UnsoldOffer> {
    let first_seen_at = |id: &Name| {
        let earlier = previous?.body();
        let is_new = !earlier.offers.contains_key(id) && !earlier.unbought.contains(id);
        if is_new { Some(body.learned_at) } else { earlier.unsold.get(id)?.first_seen_at }
    };
    let unsold = |id| UnsoldOffer { first_seen_at: first_seen_at(id), shift: 0 };
    body.unbought.iter().map(|id| (Name::clone(id), unsold(id))).collect()
}

/// What training has found out about the sales of the other offers.
pub(super) struct Sales<'a> {
    pub components: Components<'a>,
    pub coefficients: Scores,
    /// The day of each purchase, ascending.
    pub days: Vec<i32>,
}

/// Sets the shifts of the offers in `body.unsold`.
pub(super) fn lower(sample: &HistorySample, sales: &Sales<'_>, body: &mut HistoryBody) {
    let offers = &sample.playbook.offers;
    let mean_of = |value: &dyn Fn([f32; 2]) -> f32| {
        let values = offers.iter().zip(&sales.components.offers);
        let values = values.map(|(offer, own)| body.offers.contains_key(&offer.id).then(|| value(own.sales)));
        family_means(&sample.playbook, &Vec::from_iter(values), true)
    };
    let popularity = |[overall, recent]: [f32; 2]| {
        overall * sales.coefficients[POPULARITY] + recent * sales.coefficients[RECENT_POPULARITY]
    };
    let log_buyers = mean_of(&|[overall, _]| overall);
    let gaps = mean_of(&|own| popularity(own) - popularity(sales_scores(0, 0.0)));

    // Another tool has sold these, though no purchase says so.
    let responses = sample.responders.iter().flat_map(|customer| &customer.responses);
    let accepted: HashSet<&Name> =
        responses.filter(|(.., is_accepted)| *is_accepted).map(|(offer, ..)| offer).collect();

    for ((offer, log_buyers), gap) in offers.iter().zip(log_buyers).zip(gaps) {
        let (Some(unsold), Some(log_buyers), Some(gap)) = (body.unsold.get_mut(&offer.id), log_buyers, gap)
        else {
            continue;
        };
        if sample.playbook.is_learnable_product(&offer.id) && !accepted.contains(&offer.id) {
            let on_sale_from = offer.valid.from().or(unsold.first_seen_at);
            let expected = log_buyers.exp_m1() * share_after(&sales.days, on_sale_from);
            unsold.shift = thousandths(f64::from(-gap.max(0.0) * expected.ln_1p() / log_buyers));
        }
    }
}

/// Counts time in purchases, so that an offer loses nothing while the feed is late or has stopped.
fn share_after(days: &[i32], start: Option<Timestamp>) -> f32 {
    let launch_end = start.map(|start| start.utc_day() + LAUNCH_DAYS);
    let earlier = launch_end.map_or(0, |end| days.partition_point(|day| *day <= end));
    (days.len() - earlier) as f32 / days.len() as f32
}
