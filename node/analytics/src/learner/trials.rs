//! Training data for the incremental model: the matured trials of the sample, each with the net value that followed.
//!
//! A trial is identified by its customer, time and offer. Its outcomes are read from that customer's facts, so an erased customer has no
//! trials.

use super::offer_events::{OfferEvent, customer_key, load_decision, offer_events, turn_at};
use super::run_blocking;
use super::sample::{Entry, Pointer};
use super::sources::{LOOKUP_CONCURRENCY, trials_of};
use engine::state::measurement::results::LATE_OUTCOME_MS;
use futures_util::future::try_join_all;
use learning::active::PlaybookState;
use learning::uplift::{EffectModel, TrialExample};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Playbook, Timestamp};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use storage::{FactOffset, Store, StoreError};
use tracing::{debug, warn};
use training::sampling::TAGS_MAX;

/// A customer with more than `PAGES_MAX` pages of turns in a window is skipped.
const TURNS_PER_PAGE: usize = 128;
const PAGES_MAX: usize = 32;

/// A hash that gives a pseudo-random order, the customer, the time and the offer.
pub type TrialKey = (u32, Arc<str>, Timestamp, Name);

/// A cache of the trials that were read for the last model.
#[derive(Default)]
pub struct Trials {
    keys: HashMap<Pointer, Option<TrialKey>>,
    examples: HashMap<TrialKey, Option<TrialExample>>,
}

impl Trials {
    /// Trains a model on these entries. Returns `None` if the objective is not incremental or no trial has matured.
    pub async fn train(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        active: &PlaybookState,
        now: Timestamp,
    ) -> Result<Option<EffectModel>, StoreError> {
        let entries: Vec<Entry> =
            entries.iter().filter(|entry| entry.pointer.stratum.is_trial()).copied().collect();
        let Some(window_ms) = active.playbook.objective.window_ms().filter(|_| !entries.is_empty()) else {
            *self = Trials::default();
            return Ok(None);
        };
        let before = active.interactions.as_ref().and_then(|table| table.supplement.effects.clone());
        if before.is_some() && entries.iter().all(|entry| self.keys.contains_key(&entry.pointer)) {
            return Ok(before);
        }
        let levels = self.levels(store, &entries).await?;
        let examples = self.read(store, &levels, &active.playbook, window_ms).await?;
        debug!(trials = examples.len(), "read the matured trials");
        run_blocking(move || Some(training::uplift::train(&examples, before.as_ref(), now))).await
    }

    /// Each trial among the entries with its sampling level, in a pseudo-random order.
    pub async fn levels(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
    ) -> Result<Vec<(TrialKey, u32)>, StoreError> {
        let wanted: HashSet<Pointer> = entries.iter().map(|entry| entry.pointer).collect();
        self.keys.retain(|pointer, _| wanted.contains(pointer));
        let missing: Vec<Pointer> =
            wanted.into_iter().filter(|pointer| !self.keys.contains_key(pointer)).collect();
        let mut keys = Vec::new();
        for pointers in missing.chunks(LOOKUP_CONCURRENCY) {
            keys.extend(try_join_all(pointers.iter().map(|pointer| resolve_pointer(store, *pointer))).await?);
            tokio::task::yield_now().await;
        }
        // A new entry may be a late outcome.
        keys.iter().flatten().for_each(|key| drop(self.examples.remove(key)));
        self.keys.extend(missing.into_iter().zip(keys));
        // A trial is in the sample with the highest probability of the strata that it belongs to.
        let mut levels: BTreeMap<TrialKey, u32> = BTreeMap::new();
        for entry in entries {
            let Some(Some(key)) = self.keys.get(&entry.pointer) else { continue };
            let level = levels.entry(key.clone()).or_insert(u32::MAX);
            *level = entry.levels[entry.pointer.stratum as usize].min(*level);
        }
        Ok(Vec::from_iter(levels))
    }

    /// Loads as many trial examples as fit into memory.
    pub async fn read(
        &mut self,
        store: &dyn Store,
        levels: &[(TrialKey, u32)],
        playbook: &Playbook,
        window_ms: i64,
    ) -> Result<Vec<TrialExample>, StoreError> {
        let mut cached = std::mem::take(&mut self.examples);
        let mut examples = Vec::new();
        let mut tag_count = 0;
        for chunk in levels.chunks(LOOKUP_CONCURRENCY) {
            let missing: Vec<&TrialKey> =
                chunk.iter().map(|(key, _)| key).filter(|key| !cached.contains_key(key)).collect();
            let loaded =
                try_join_all(missing.iter().map(|key| read_trial(store, key, playbook, window_ms))).await?;
            cached.extend(missing.into_iter().cloned().zip(loaded));
            for (key, level) in chunk {
                let example = cached.remove(key).flatten();
                tag_count += example.as_ref().map_or(0, |example| example.tags.len());
                examples.extend(
                    example
                        .clone()
                        .map(|example| TrialExample { weight: f64::from(1_u32 << level), ..example }),
                );
                self.examples.insert(key.clone(), example);
            }
            if tag_count > TAGS_MAX {
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok(examples)
    }
}

async fn resolve_pointer(store: &dyn Store, pointer: Pointer) -> Result<Option<TrialKey>, StoreError> {
    let Some(turn) = turn_at(store, pointer.position).await? else { return Ok(None) };
    let trial = trials_of(&turn).into_iter().nth(pointer.index);
    Ok(turn
        .customer
        .zip(trial)
        .map(|(id, (_, at, offer))| (CustomerId::hash_of(&format!("order/{id}")) as u32, id, at, offer)))
}

/// Goes back through the customer's facts, from the end of the window to the trial.
async fn read_trial(
    store: &dyn Store,
    (_, customer, at, offer): &TrialKey,
    playbook: &Playbook,
    window_ms: i64,
) -> Result<Option<TrialExample>, StoreError> {
    let key = customer_key(customer);
    let ends_ms = at.ms() + window_ms;
    let mut before = FactOffset { at_us: (ends_ms + LATE_OUTCOME_MS) * 1_000, log: 0 };
    let mut worth = 0.0;
    let mut has_outcome = false;
    for _ in 0..PAGES_MAX {
        let turns = store.customer_facts(&key, Some(before), TURNS_PER_PAGE).await?;
        for turn in &turns {
            for event in offer_events(turn, playbook).iter().rev() {
                match event {
                    OfferEvent::Decided(decision)
                        if decision.trial_offer.as_ref() == Some(offer) && decision.at == *at =>
                    {
                        let Some((id, row)) = load_decision(store, customer, &decision.decision_id).await?
                        else {
                            return Ok(None);
                        };
                        let example = row.trial_example(&id, playbook);
                        let example =
                            example.inspect_err(|error| warn!(%error, "a trial can't be used for training"));
                        return Ok(example.ok().flatten().map(|example| TrialExample {
                            worth,
                            has_outcome,
                            ..example
                        }));
                    }
                    OfferEvent::Outcome(_) => {
                        let gained = event.reward(*at, playbook);
                        (worth, has_outcome) = (worth + gained, has_outcome || gained != 0.0);
                    }
                    _ if turn.offset.at_us / 1_000 < ends_ms => worth += event.reward(*at, playbook),
                    _ => {}
                }
            }
        }
        match turns.last() {
            Some(last) if last.offset.at_us / 1_000 >= at.ms() => before = last.offset,
            _ => break,
        }
    }
    Ok(None)
}
