//! Counts logged predictions against acceptances while a fact log is aggregated, and reads the counts for the learner. For their use, see
//! [`learning::prediction_counts`].

use super::offer_events::load_decision;
use super::sample::hour_key;
use super::sources::{LOOKUP_CONCURRENCY, SampledDecision};
use crate::counting::progress::{decode, for_each_row};
use crate::results::rows::Additive;
use futures_util::future::try_join_all;
use learning::prediction_counts::{LoggedPrediction, Observation, PredictionCounts, RecentPredictions};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{RowRange, Store, StoreError};

/// The partition with a row for each hour of maturity.
pub const PREDICTIONS_PARTITION: &str = "learner/predictions";
/// How long a closed window counts. A miscalibrated tier is tried again when its evidence has aged by this much.
const WINDOW_MS: i64 = 7 * DAY_MS;
/// Offers with their own counts in an hour's row, at about 300 bytes each.
const OFFERS_MAX: usize = 256;
/// An older message's prediction costs a read of its decision, so at most this many stand for all of an offer and hour in one page of turns.
const LOOKUPS_MAX: usize = 16;

/// An impression or acceptance of a top recommendation.
pub struct CountedResponse {
    pub customer: Arc<str>,
    pub decision: SampledDecision,
    pub is_acceptance: bool,
}

impl Additive for PredictionCounts {
    fn add_all(&mut self, other: &Self) {
        self.merge(other, OFFERS_MAX);
    }
}

/// Adds the responses to the counts of the hours in which they mature.
pub async fn count(
    store: &dyn Store,
    responses: &[CountedResponse],
    hours: &mut BTreeMap<i64, PredictionCounts>,
) -> Result<(), StoreError> {
    let mut messages: BTreeMap<(i64, Option<Name>), Vec<&CountedResponse>> = BTreeMap::new();
    for response in responses {
        if response.decision.needs_lookup {
            messages.entry((response.hour(), response.decision.offer.clone())).or_default().push(response);
        } else {
            response.add_to(hours, response.decision.prediction, 1.0);
        }
    }
    let mut sampled: Vec<(&CountedResponse, f64)> = Vec::new();
    for similar in messages.values() {
        for chunk in similar.chunks(similar.len().div_ceil(LOOKUPS_MAX)) {
            sampled.push((chunk[0], chunk.len() as f64));
        }
    }
    for chunk in sampled.chunks(LOOKUP_CONCURRENCY) {
        let mut lookups = Vec::new();
        for (response, _) in chunk {
            lookups.push(load_decision(store, &response.customer, &response.decision.decision_id));
        }
        let rows = try_join_all(lookups).await?;
        for ((response, weight), row) in chunk.iter().zip(rows) {
            response.add_to(hours, row.and_then(|(_, row)| row.prediction()), *weight);
        }
    }
    Ok(())
}

/// Reads the counts of the week before `closed_until`.
pub async fn read_recent(
    store: &dyn Store,
    closed_until: Timestamp,
) -> Result<RecentPredictions, StoreError> {
    let from = hour_key((closed_until.ms() - WINDOW_MS).max(0) / HOUR_MS);
    let to = hour_key(closed_until.ms().max(0) / HOUR_MS + 1);
    let range = RowRange { from: &from, to: Some(&to), limit: 50, ..RowRange::all(PREDICTIONS_PARTITION) };
    let mut hours = Vec::new();
    for_each_row(store, range, &mut |row| decode(&row).map(|counts| hours.push(counts))).await?;
    Ok(RecentPredictions { hours, closed_until })
}

impl CountedResponse {
    fn hour(&self) -> i64 {
        self.decision.matures_at.ms().div_euclid(HOUR_MS)
    }

    fn add_to(
        &self,
        hours: &mut BTreeMap<i64, PredictionCounts>,
        prediction: Option<LoggedPrediction>,
        weight: f64,
    ) {
        let Some((offer, prediction)) = self.decision.offer.clone().zip(prediction) else { return };
        let acceptances = if self.is_acceptance { weight } else { 0.0 };
        hours.entry(self.hour()).or_default().record(Observation {
            offer,
            prediction,
            decided_at: self.decision.at,
            matures_at: self.decision.matures_at,
            impressions: weight - acceptances,
            acceptances,
        });
    }
}
