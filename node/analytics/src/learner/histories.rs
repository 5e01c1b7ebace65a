//! Training data for the central policy: the full contact histories of as many customers as fit in memory.
//!
//! Customers are sampled by id hash, so a successor follows the same ones. Only decision ids are kept. Their rows are read at
//! training time, and an erased customer has none.

use super::offer_events::{DecisionEvent, OfferEvent, load_decision, offer_events, turn_at};
use super::run_blocking;
use super::sample::{Entry, Stratum};
use super::sources::LOOKUP_CONCURRENCY;
use futures_util::future::try_join_all;
use learning::active::PlaybookState;
use learning::central::{CentralPolicy, OutboundDecision};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use storage::{FactOffset, Store, StoreError};
use training::central::TRANSITIONS_MIN;
use training::sampling::TAGS_MAX;

/// Maximum steps in total, and per customer.
const STEPS_MAX: usize = 50_000;
const CUSTOMER_STEPS_MAX: usize = 64;
/// Maximum acceptances per step.
const ACCEPTED_MAX: usize = 8;
/// Older steps are dropped.
const RETENTION_MS: i64 = 180 * DAY_MS;
/// A customer without a decision for this long counts as churned.
const CHURNED_AFTER_MS: i64 = 45 * DAY_MS;
/// The histories are rebuilt when a turn joins the sample more than this (a minute) behind the latest one.
const LATE_US: i64 = 60_000_000;
/// The policy is retrained when one in this many matured steps is new.
const RETRAIN_DIVISOR: usize = 5;

/// Histories, by the hash of their customer's id.
#[derive(Default)]
pub struct Histories {
    by_customer: BTreeMap<(u64, Arc<str>), VecDeque<HistoryStep>>,
    steps: usize,
    /// The turns that the steps come from.
    positions: BTreeSet<FactOffset>,
    /// Customers with this hash or a higher one are excluded to bound memory.
    hash_cutoff: Option<u64>,
    /// Steps before this time had matured at the last training.
    learned_until: Option<Timestamp>,
}

struct HistoryStep {
    decision: DecisionEvent,
    accepted: Vec<Name>,
    /// The sum of [`OfferEvent::reward`] until the next step.
    reward: f64,
}

impl Histories {
    /// Adds the turns that are new in the sample. Rebuilds if turns have left the sample, or if a new one arrives out of order.
    pub async fn update(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        active: &PlaybookState,
    ) -> Result<(), StoreError> {
        let pointers =
            entries.iter().map(|entry| entry.pointer).filter(|pointer| pointer.stratum == Stratum::Histories);
        let positions: BTreeSet<FactOffset> = pointers.map(|pointer| pointer.position).collect();
        // The logs of a cluster are counted a few seconds apart, which rarely reorders the turns of one customer.
        let late_us = self.positions.last().map_or(0, |last| last.at_us - LATE_US);
        if !self.positions.is_subset(&positions)
            || positions.difference(&self.positions).any(|new| new.at_us < late_us)
        {
            self.clear();
        }
        let new: Vec<FactOffset> = positions.difference(&self.positions).copied().collect();
        for chunk in new.chunks(LOOKUP_CONCURRENCY) {
            for turn in
                try_join_all(chunk.iter().map(|position| turn_at(store, *position))).await?.iter().flatten()
            {
                let Some(customer) = &turn.customer else { continue };
                offer_events(turn, &active.playbook)
                    .iter()
                    .for_each(|event| self.observe(customer, event, turn.offset, &active.playbook));
            }
        }
        self.positions = positions;
        Ok(())
    }

    /// Forgets all customers.
    pub fn clear(&mut self) {
        *self = Histories { learned_until: self.learned_until, ..Histories::default() };
    }

    fn observe(
        &mut self,
        customer: &Arc<str>,
        event: &OfferEvent,
        position: FactOffset,
        playbook: &Playbook,
    ) {
        let key = (CustomerId::hash_of(customer), Arc::clone(customer));
        match event {
            _ if self.hash_cutoff.is_some_and(|cutoff| key.0 >= cutoff) => {}
            OfferEvent::Decided(decision) if decision.direction == Direction::Outbound => {
                let steps = self.by_customer.entry(key).or_default();
                if steps.len() < CUSTOMER_STEPS_MAX {
                    self.steps += 1;
                } else {
                    drop(steps.pop_front());
                }
                steps.push_back(HistoryStep {
                    decision: decision.clone(),
                    accepted: Vec::new(),
                    reward: 0.0,
                });
                if self.steps > STEPS_MAX
                    && let Some(((hash, _), steps)) = self.by_customer.pop_last()
                {
                    (self.hash_cutoff, self.steps) = (Some(hash), self.steps - steps.len());
                }
            }
            OfferEvent::Presented { offer, is_accepted: true } => {
                let Some(steps) = self.by_customer.get_mut(&key) else { return };
                // Credit an acceptance to the message that it responds to, or else to the latest step.
                let is_open = |step: &HistoryStep| step.decision.matures_at.ms() >= position.at_us / 1_000;
                let answered = steps
                    .iter()
                    .rposition(|step| step.decision.offer.as_ref() == Some(offer) && is_open(step));
                let step = answered.unwrap_or(steps.len() - 1);
                steps[step].accepted.push(Name::clone(offer));
                steps[step].accepted.truncate(ACCEPTED_MAX);
                steps[step].reward += event.reward(steps[step].decision.at, playbook);
            }
            OfferEvent::Outcome(_) => {
                let Some(step) = self.by_customer.get_mut(&key).and_then(VecDeque::back_mut) else { return };
                step.reward += event.reward(step.decision.at, playbook);
            }
            _ => {}
        }
    }

    /// Trains a new policy. Returns `None` if there is too little new data.
    pub async fn train(
        &mut self,
        store: &dyn Store,
        active: &PlaybookState,
        now: Timestamp,
    ) -> Result<Option<CentralPolicy>, StoreError> {
        self.drop_expired(now);
        let decisions = || self.by_customer.values().flatten().map(|step| &step.decision);
        // Steps without a message mature immediately. Wait for the messages of the same period to mature, or the latest training data would
        // contain only steps without a message.
        let until = decisions()
            .filter(|decision| decision.matures_at > now)
            .map(|decision| decision.at)
            .min()
            .unwrap_or(now);
        let matured = decisions().filter(|decision| decision.at < until);
        let count = matured.clone().count();
        let new_count = matured.filter(|decision| Some(decision.at) >= self.learned_until).count();
        if count < TRANSITIONS_MIN || new_count * RETRAIN_DIVISOR < count {
            return Ok(None);
        }
        let histories = self.read(store, active).await?;
        self.learned_until = Some(until);
        run_blocking(move || {
            let pairs = histories.iter().flat_map(|history| {
                history.iter().enumerate().map(|(index, step)| (step, history.get(index + 1)))
            });
            let transitions = pairs.filter(|(step, next)| {
                step.at < until && (next.is_some() || now.since_ms(step.at) > CHURNED_AFTER_MS)
            });
            training::central::train(transitions.collect(), now)
        })
        .await
    }

    fn drop_expired(&mut self, now: Timestamp) {
        self.by_customer.retain(|_, steps| {
            steps.retain(|step| now.since_ms(step.decision.at) <= RETENTION_MS);
            !steps.is_empty()
        });
        self.steps = self.by_customer.values().map(VecDeque::len).sum();
    }

    async fn read(
        &self,
        store: &dyn Store,
        active: &PlaybookState,
    ) -> Result<Vec<Vec<OutboundDecision>>, StoreError> {
        let mut histories = Vec::new();
        let mut tag_count = 0;
        for ((_, customer), steps) in &self.by_customer {
            let mut rows = Vec::new();
            let active = active.clone();
            for step in steps {
                let row = load_decision(store, customer, &step.decision.decision_id).await?;
                rows.extend(row.map(|row| (row, step.accepted.clone(), step.reward)));
            }
            let examples = rows.into_iter().filter_map(move |((id, row), accepted, reward)| {
                row.policy_example(&id, &active, &accepted, reward).ok()?
            });
            let history: Vec<OutboundDecision> = run_blocking(|| examples.collect()).await?;
            tag_count += history.iter().map(|step| step.inputs.len()).sum::<usize>();
            histories.push(history);
            if tag_count > TAGS_MAX {
                break;
            }
        }
        Ok(histories)
    }
}
