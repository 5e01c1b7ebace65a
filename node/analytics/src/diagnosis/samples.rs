//! Samples decisions from slices of the fact log across a period.

use super::{Days, Diagnosis};
use crate::results::offer_day::Source;
use engine::effects::logged_decision::LoggedDecision;
use engine::state::fact::decode;
use node_runtime::consumer::{Checkpoint, Consumer};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{CustomerKey, FactOffset, StoreError};

/// A prime, so that the slices of whole weeks start at different times of day.
const SLICES: i64 = 23;
const TURNS_PER_READ: usize = 500;
const READS_PER_SLICE: usize = 8;
/// They give a share to within six points.
const DECISIONS_MAX: usize = 300;

pub(super) struct SampledDecision {
    pub customer: CustomerId,
    pub logged: LoggedDecision,
}

#[derive(Default)]
pub(super) struct Sample {
    /// Requests in which the offer came first on its merits.
    pub led: Arc<Vec<SampledDecision>>,
    /// How many more were drawn, and lack their inputs.
    pub unreplayable: usize,
    /// A decision of each slice, the oldest first. They tell which playbook and models were in use.
    pub witnesses: Vec<LoggedDecision>,
}

/// The fields of a decision's fact that a sample reads. Since `ClusterVersion::V6`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DecisionFact {
    decision_id: Option<String>,
    offers: Vec<RankedOffer>,
    origin: String,
    arm: String,
    state: String,
}

/// Since `ClusterVersion::V6`.
#[derive(Deserialize)]
struct RankedOffer {
    offer: Name,
}

/// A customer's id and a decision's.
type DecisionRef = (Arc<str>, String);

impl Diagnosis<'_> {
    pub(super) async fn sample(&self, days: Days) -> Result<Sample, StoreError> {
        let (led, witnesses) = self.read_slices(days, READS_PER_SLICE).await?;
        let drawn = led.len();
        let mut decisions = self.read_decisions(led.into_values()).await?;
        decisions.retain(|decision| !decision.logged.inputs_expired);

        let witnesses =
            self.read_decisions(witnesses).await?.into_iter().map(|witness| witness.logged).collect();
        Ok(Sample { unreplayable: drawn - decisions.len(), led: Arc::new(decisions), witnesses })
    }

    pub(super) async fn witnesses(&self, days: Days) -> Result<Vec<LoggedDecision>, StoreError> {
        let (_, witnesses) = self.read_slices(days, 1).await?;
        Ok(self.read_decisions(witnesses).await?.into_iter().map(|witness| witness.logged).collect())
    }

    /// The offer's first places with the smallest hashes, and the last decision that was read in each slice.
    async fn read_slices(
        &self,
        days: Days,
        reads: usize,
    ) -> Result<(BTreeMap<u64, DecisionRef>, Vec<DecisionRef>), StoreError> {
        let [start, end] = self.span(days);
        let boundary = |slice: i64| start.plus_ms(end.since_ms(start) * slice / SLICES);
        let (mut led, mut witnesses) = (BTreeMap::new(), Vec::new());

        for slice in 0..SLICES {
            let mut witness = None;
            for (decision, fact) in self.read_slice([boundary(slice), boundary(slice + 1)], reads).await? {
                let is_own = fact.offers.first().is_some_and(|first| first.offer == self.offer.id);
                let is_choice = fact.arm == "optimised" && fact.state != "repeated";
                if is_own && is_choice && (Source { origin: &fact.origin, ..Source::OTHER }).is_request() {
                    led.insert(CustomerId::hash_of(&decision.1), decision.clone());
                }
                if led.len() > DECISIONS_MAX {
                    led.pop_last();
                }
                witness = Some(decision);
            }
            witnesses.extend(witness);
        }
        Ok((led, witnesses))
    }

    async fn read_slice(
        &self,
        [start, end]: [Timestamp; 2],
        reads: usize,
    ) -> Result<Vec<(DecisionRef, DecisionFact)>, StoreError> {
        let from = FactOffset { at_us: start.ms().saturating_mul(1_000), log: 0 };
        let mut consumer = Consumer::new("diagnosis", Checkpoint::at(Some(from)));
        let mut decisions = Vec::new();

        for _ in 0..reads {
            let turns = consumer.poll(&*self.core.store, TURNS_PER_READ).await?;
            for turn in &turns {
                let Ok(facts) = decode::<DecisionFact>(&turn.body, &turn.personal) else { continue };
                for fact in facts
                    .into_iter()
                    .filter(|fact| fact.kind == "decision" && (start..end).contains(&fact.at))
                {
                    let id = fact.personal.and_then(|personal| personal.decision_id);
                    decisions.extend(turn.customer.clone().zip(id).map(|decision| (decision, fact.body)));
                }
            }
            if turns.last().is_none_or(|last| last.offset.at_us / 1_000 >= end.ms()) {
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok(decisions)
    }

    async fn read_decisions(
        &self,
        decisions: impl IntoIterator<Item = DecisionRef>,
    ) -> Result<Vec<SampledDecision>, StoreError> {
        let mut sampled = Vec::new();
        for (customer, id) in decisions {
            let Some(customer) = CustomerId::new(&customer) else { continue };
            let row = self.core.store.decision(&key_of(&customer), &id).await?;
            let logged = row.and_then(|row| LoggedDecision::decode(&row.body).ok());
            sampled.extend(logged.map(|logged| SampledDecision { customer, logged }));
        }
        Ok(sampled)
    }
}

pub(super) fn key_of(customer: &CustomerId) -> CustomerKey {
    CustomerKey { hash: CustomerId::hash_of(customer.as_str()), id: customer.as_str().into() }
}
