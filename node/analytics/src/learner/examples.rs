//! The training examples of the sample, each with its weight.
//!
//! Customer data is cached for at most [`CACHE_TTL`], which bounds how long an erased customer stays in memory.

use super::champions::Champions;
use super::offer_events::{load_decision, turn_at};
use super::sample::{Entry, Pointer, Stratum};
use super::sources::{LOOKUP_CONCURRENCY, SampledDecision, sources_of};
use engine::turn::examples::ScoredExample;
use futures_util::future::try_join_all;
use learning::active::PlaybookState;
use learning::{OfferModel, TrainingExample};
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use playbook::{Name, Playbook, Timestamp};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use storage::{FactOffset, Store, StoreError};
use tracing::warn;
use training::round::ChallengerChecks;
use training::sampling::{TAGS_MAX, oversampling};

pub const CACHE_TTL: Duration = Duration::from_secs(3_600);

/// A sampled decision and its outcome.
#[derive(Clone, Debug)]
pub struct Example {
    pub customer: Arc<str>,
    pub decision_id: String,
    /// The offer that was presented, if any.
    pub offer: Option<Name>,
    pub accepted: bool,
    /// The inverse of the sampling probability: how many decisions this example represents.
    pub weight: f64,
    /// The bias that sampling adds to the log-odds.
    oversampling: f64,
    pub decided_at: Timestamp,
    /// From the decision to the end of its response window.
    pub window_ms: i64,
    pub matures_at: Timestamp,
    /// Its first turn in the sample.
    pub position: FactOffset,
    /// Whether the decision is sampled regardless of its outcome.
    is_unconditional: bool,
}

/// Finds the examples that the sample points to.
#[derive(Default)]
pub struct Examples {
    sampled: HashMap<Pointer, Option<(Arc<str>, SampledDecision)>>,
    /// By decision id.
    training_examples: HashMap<String, Option<PackedExample>>,
    /// The sampling weights of the training examples that were loaded last, and of the accepted ones.
    pub weighted_counts: [f64; 2],
}

/// A training example between two trainings. Its tags take 32 bytes each as values, and about a third of that encoded.
struct PackedExample {
    without_tags: TrainingExample,
    tags: Box<[u8]>,
}

impl PackedExample {
    fn new(example: &TrainingExample) -> Self {
        let tags = msgpack::to_vec(&example.tags).into();
        PackedExample { without_tags: TrainingExample { tags: Vec::new(), ..example.clone() }, tags }
    }

    fn unpack(&self) -> TrainingExample {
        let tags = msgpack::from_slice(&self.tags).expect("`new` encoded them");
        TrainingExample { tags, ..self.without_tags.clone() }
    }
}

impl Examples {
    /// One example for each decision among the entries, in a pseudo-random order. Erased customers have none.
    pub async fn read(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        playbook: &Playbook,
    ) -> Result<Vec<Example>, StoreError> {
        let entries = entries
            .iter()
            .filter(|entry| matches!(entry.pointer.stratum, Stratum::Decisions | Stratum::Accepted));
        let wanted: HashSet<Pointer> = entries.clone().map(|entry| entry.pointer).collect();
        self.sampled.retain(|pointer, _| wanted.contains(pointer));
        let missing: Vec<Pointer> =
            wanted.into_iter().filter(|pointer| !self.sampled.contains_key(pointer)).collect();
        for pointers in missing.chunks(LOOKUP_CONCURRENCY) {
            let decisions =
                try_join_all(pointers.iter().map(|pointer| resolve_pointer(store, *pointer, playbook)))
                    .await?;
            self.sampled.extend(pointers.iter().copied().zip(decisions));
            tokio::task::yield_now().await;
        }
        let mut examples = BTreeMap::new();
        for entry in entries {
            let Some(Some((customer, sampled))) = self.sampled.get(&entry.pointer) else { continue };
            // Order by the low bits of the hash, because the high bits determine the sampling level.
            let order = (CustomerId::hash_of(&sampled.decision_id) as u32, &sampled.decision_id);
            let example = examples.entry(order).or_insert_with(|| Example {
                customer: Arc::clone(customer),
                decision_id: sampled.decision_id.clone(),
                offer: None,
                accepted: false,
                weight: f64::MAX,
                oversampling: oversampling(
                    entry.levels[Stratum::Decisions as usize],
                    entry.levels[Stratum::Accepted as usize],
                ),
                decided_at: sampled.at,
                window_ms: sampled.matures_at.since_ms(sampled.at),
                matures_at: entry.matures_at,
                position: entry.pointer.position,
                is_unconditional: entry.level >= entry.levels[Stratum::Decisions as usize],
            });
            let stratum = entry.pointer.stratum;
            example.position = example.position.min(entry.pointer.position);
            example.accepted |= stratum == Stratum::Accepted;
            example.weight = example.weight.min(f64::from(1_u32 << entry.levels[stratum as usize]));
            // If the impression would have been sampled, only the impression proves that the offer was presented.
            if example.offer.is_none() && (stratum == Stratum::Decisions || !example.is_unconditional) {
                example.offer.clone_from(&sampled.offer);
            }
        }
        Ok(examples.into_values().collect())
    }

    /// Loads the examples' features, as far as they fit into memory. Examples newer than the active table are first used to evaluate it.
    pub async fn training_examples(
        &mut self,
        store: &dyn Store,
        examples: &[Example],
        (active, models): (&PlaybookState, &[Arc<OfferModel>]),
        checks: &mut ChallengerChecks,
    ) -> Result<Vec<TrainingExample>, StoreError> {
        let learned_at = active.interactions.as_ref().map(|table| table.body.learned_at);
        let presented: Vec<&Example> = examples.iter().filter(|example| example.offer.is_some()).collect();
        let mut cached = std::mem::take(&mut self.training_examples);
        let is_unseen =
            |example: &Example| !models.is_empty() && learned_at.is_some_and(|at| example.matures_at > at);
        let mut judged = presented.clone();
        judged.retain(|example| is_unseen(example) && !cached.contains_key(&example.decision_id));
        let champions = Champions::load(store, judged, active).await?;
        let champion = |example: &Example| if is_unseen(example) { champions.get(example) } else { None };

        let mut training_examples = Vec::new();
        let mut held_out = Vec::new();
        let mut tag_count = 0;
        for chunk in presented.chunks(LOOKUP_CONCURRENCY) {
            let missing: Vec<&Example> =
                chunk.iter().copied().filter(|example| !cached.contains_key(&example.decision_id)).collect();
            let reads = missing
                .iter()
                .map(|example| read_example(store, example, champion(example).unwrap_or(active), models));
            let loaded = try_join_all(reads).await?;
            for (example, scored) in missing.into_iter().zip(loaded) {
                cached.insert(
                    example.decision_id.clone(),
                    scored.as_ref().map(|scored| PackedExample::new(&scored.example)),
                );
                if let Some(mut scored) = scored
                    && champion(example).is_some()
                {
                    scored.example.weight = example.weight;
                    held_out.push((example.matures_at, scored));
                }
            }
            for example in chunk {
                let packed = cached.remove(&example.decision_id).flatten();
                let row = packed.as_ref().map(PackedExample::unpack);
                tag_count += row.as_ref().map_or(0, |row| row.tags.len());
                training_examples.extend(row.map(|row| TrainingExample {
                    accepted: example.accepted,
                    weight: example.weight,
                    oversampling: example.oversampling,
                    ..row
                }));
                self.training_examples.insert(example.decision_id.clone(), packed);
            }
            if tag_count > TAGS_MAX {
                break;
            }
            tokio::task::yield_now().await;
        }
        held_out.sort_by_key(|(matures_at, _)| *matures_at);
        held_out.iter().for_each(|(_, scored)| {
            checks.record(&scored.example, scored.base_prediction, &scored.learned_predictions);
        });
        let impressions: f64 = training_examples.iter().map(|row| row.weight).sum();
        let acceptances: f64 = training_examples.iter().map(|row| row.weight * f64::from(row.accepted)).sum();
        self.weighted_counts = [impressions, acceptances];
        let mean = impressions / training_examples.len() as f64;
        training_examples.iter_mut().for_each(|row| row.weight /= mean);
        Ok(training_examples)
    }
}

/// Loads a batch of training examples for accumulation, without evaluating any model. Also returns its [`Examples::weighted_counts`].
pub async fn read_batch(
    store: &dyn Store,
    examples: &[Example],
    active: &PlaybookState,
) -> Result<(Vec<TrainingExample>, [f64; 2]), StoreError> {
    let mut reader = Examples::default();
    let batch =
        reader.training_examples(store, examples, (active, &[]), &mut ChallengerChecks::new(None)).await?;
    Ok((batch, reader.weighted_counts))
}

async fn resolve_pointer(
    store: &dyn Store,
    pointer: Pointer,
    playbook: &Playbook,
) -> Result<Option<(Arc<str>, SampledDecision)>, StoreError> {
    let Some(turn) = turn_at(store, pointer.position).await? else { return Ok(None) };
    let source = sources_of(&turn, playbook).into_iter().nth(pointer.index);
    let Some((customer, source)) = turn.customer.zip(source) else { return Ok(None) };
    Ok(source.decision(store, &customer, playbook).await?.map(|sampled| (customer, sampled)))
}

async fn read_example(
    store: &dyn Store,
    example: &Example,
    active: &PlaybookState,
    models: &[Arc<OfferModel>],
) -> Result<Option<ScoredExample>, StoreError> {
    let Some((customer, row)) = load_decision(store, &example.customer, &example.decision_id).await? else {
        return Ok(None);
    };
    let scored = row.example(&customer, active, models, example.accepted);
    // One unreadable row must not stop all training.
    let scored = scored
        .inspect_err(|error| warn!(%error, "a decision can't be used as a training example"))
        .ok()
        .flatten();
    Ok(scored.filter(|scored| example.offer.as_ref() == Some(&scored.example.offer)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Stratum::{Accepted, Decisions};
    use compiler::compile::compile;
    use playbook::Dictionary;
    use storage::Memory;

    #[tokio::test]
    async fn a_decision_is_one_example_weighted_by_its_highest_sampling_probability() {
        let text = "tags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 10}, prior: {default: 0.3}}]"
            .to_owned();
        let playbook =
            compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default()).unwrap().playbook;
        let check =
            async |strata: &[Stratum], level: u32, offer: Option<&str>, expected: (f64, bool, bool)| {
                let mut examples = Examples::default();
                let mut entries = Vec::new();
                let at = Timestamp::from_ms(0);
                for stratum in strata {
                    let pointer = Pointer { position: FactOffset::default(), index: 0, stratum: *stratum };
                    let sampled = SampledDecision {
                        decision_id: "d".into(),
                        offer: offer.map(Name::from),
                        at,
                        matures_at: at,
                        prediction: None,
                        needs_lookup: false,
                    };
                    examples.sampled.insert(pointer, Some(("ann".into(), sampled)));
                    entries.push(Entry { pointer, matures_at: at, level, levels: [4, 0, 0, 0, 0, 0] });
                }
                let actual = examples.read(&Memory::new(), &entries, &playbook).await.unwrap();
                let actual: Vec<_> = actual
                    .iter()
                    .map(|example| (example.weight, example.accepted, example.offer.is_some()))
                    .collect();
                assert_eq!(actual, [expected], "{strata:?}");
            };
        check(&[Decisions], 4, Some("a"), (16.0, false, true)).await;
        check(&[Decisions, Accepted], 4, Some("a"), (1.0, true, true)).await;
        check(&[Accepted], 0, Some("a"), (1.0, true, true)).await;
    }
}
