//! The second model tier as an immutable, content-addressed table of interactions between tags and offers.
//!
//! A table is fitted to the sample until the online regression has enough data. Decisions log its id so that they can be replayed. For
//! scoring, see [`crate::offer_model`].

use crate::TrainingExample;
use crate::binary_features::{BinaryFeature, active_features_of};
use crate::challenger::ChallengerResult;
use crate::drift::Drift;
use crate::history::HistoryTable;
use crate::platt::Line;
use crate::regression::{Linear, Loss, OnlineRegression, Regression, Row};
use crate::supplement::{TableSupplement, Touchpoint};
use crate::table::content_id;
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum offers with their own weights. Beyond that, the most often shown are kept.
const OFFERS_MAX: usize = 2_048;
/// Maximum features times offers in an accumulated model. Each weight takes about a byte in a table.
const WEIGHTS_MAX: usize = 1_000_000;
/// Maximum features of an accumulated model, enough for 512 numeric tags.
const ACCUMULATED_FEATURES_MAX: usize = 4_096;
/// Weights are stored in thousandths, which keeps tables small and identical on every machine.
const FIXED_POINT_SCALE: f64 = 1_000.0;
/// Minimum outcomes for a channel to get its own weights.
const TOUCHPOINT_MIN: usize = 500;

/// An intercept, and a weight for each feature, in thousandths.
pub type Weights = (i32, Vec<i16>);

/// A table of weights.
#[derive(Clone, Debug, PartialEq)]
pub struct InteractionTable {
    id: Name,
    pub body: InteractionBody,
    /// The other models and the diagnostics, encoded after the weights.
    pub supplement: TableSupplement,
    bytes: Vec<u8>,
}

/// The contents of a table. Weights are log-odds in thousandths.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InteractionBody {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    /// The intercept shared by all offers.
    #[serde(rename = "start")]
    pub intercept: i32,
    /// The weights shared by all offers, by feature.
    pub shared: Vec<i16>,
    /// By offer: an intercept, and a weight for each feature.
    pub offers: BTreeMap<Name, (i32, Vec<i16>)>,
    /// The total number of matured outcomes so far.
    pub outcomes: u64,
    /// The number of most recent outcomes used for training.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
    /// The training time.
    pub learned_at: Timestamp,
    /// The result of its check against the base tier.
    #[serde(rename = "standing")]
    pub check_result: ChallengerResult,
}

impl InteractionTable {
    /// Trains only the weights. A node trains all tiers with [`Training`](crate::training::Training).
    pub fn train(
        training_examples: &[&TrainingExample],
        outcomes: u64,
        now: Timestamp,
        check_result: ChallengerResult,
        supplement: TableSupplement,
    ) -> InteractionTable {
        let (body, supplement) = fit(training_examples, None, outcomes, now, supplement);
        InteractionTable::freeze(InteractionBody { check_result, ..body }, supplement)
    }

    /// Encodes the weights and the higher tiers as an immutable table.
    pub fn freeze(body: InteractionBody, supplement: TableSupplement) -> InteractionTable {
        let mut bytes = Vec::new();
        if let Some(extension) = &supplement.extension {
            let (mut body, mut extension) = (body.clone(), extension.clone());
            body.offers.values_mut().chain(extension.families.values_mut()).for_each(compress_zeros);
            msgpack::write(&mut bytes, &body);
            msgpack::write(&mut bytes, &supplement);
            msgpack::write_named(&mut bytes, &extension);
        } else {
            msgpack::write(&mut bytes, &body);
            if supplement != TableSupplement::default() {
                msgpack::write(&mut bytes, &supplement);
            }
        }
        InteractionTable { id: content_id(&bytes), body, supplement, bytes }
    }

    /// Decodes a table and verifies its content hash.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt, has another id, or is of a newer version.
    pub fn read(expected_id: &str, bytes: &[u8]) -> Result<InteractionTable, Unreadable> {
        let id = content_id(bytes);
        if *id != *expected_id {
            let detail = format!("expected {expected_id}, found {id}");
            return Err(Unreadable::new("table of interactions", detail));
        }
        let mut input = msgpack::Reader::new(bytes);
        let mut body = InteractionBody::deserialize(&mut input)
            .map_err(|error| Unreadable::new("table of interactions", error))?;

        // Higher tiers written by a newer release are ignored: the weights suffice to decide.
        let mut supplement = TableSupplement::default();
        if let Ok(stored) = TableSupplement::deserialize(&mut input) {
            supplement = TableSupplement { extension: input.read().ok(), ..stored };
        }
        if let Some(extension) = &mut supplement.extension {
            let rows = body.offers.values_mut().chain(extension.families.values_mut());
            rows.for_each(|weights| expand_zeros(weights, body.features.len()));
        }

        let is_complete = |weights: &Vec<i16>| weights.len() == body.features.len();
        if !is_complete(&body.shared) || !body.offers.values().all(|(_, weights)| is_complete(weights)) {
            return Err(Unreadable::new("table of interactions", "it lacks weights"));
        }
        if !supplement.is_valid(body.features.len()) {
            return Err(Unreadable::new("table of interactions", "its upper model tiers are damaged"));
        }
        Ok(InteractionTable { id, body, supplement, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// `base`, or a table without weights, on top of this history.
    pub fn with_history(base: Option<&InteractionTable>, history: Arc<HistoryTable>) -> InteractionTable {
        let (body, mut supplement) = match base {
            Some(table) => (table.body.clone(), table.supplement.clone()),
            None => fit(&[], None, 0, history.learned_at(), TableSupplement::default()),
        };
        let extension = supplement.extension.get_or_insert_default();
        extension.history_id = Some(Name::clone(history.id()));
        extension.history = Some(history);
        InteractionTable::freeze(body, supplement)
    }

    /// Keeps what was learned from live responses.
    pub fn without_history(&self) -> InteractionTable {
        let mut supplement = self.supplement.clone();
        if let Some(extension) = &mut supplement.extension {
            extension.history_id = None;
            extension.history = None;
            extension.history_lines.clear();
        }
        InteractionTable::freeze(self.body.clone(), supplement)
    }

    /// The history that the table builds on. A reader has to [attach](Self::attach_history) it.
    pub fn history_id(&self) -> Option<&Name> {
        self.supplement.extension.as_ref()?.history_id.as_ref()
    }

    pub fn history(&self) -> Option<&Arc<HistoryTable>> {
        self.supplement.extension.as_ref()?.history.as_ref()
    }

    /// Supplies the table that [`Self::history_id`] names.
    pub fn attach_history(&mut self, history: Arc<HistoryTable>) {
        assert_eq!(self.history_id(), Some(history.id()), "a table gets the history that it names");
        self.supplement.extension.get_or_insert_default().history = Some(history);
    }
}

/// Replaces each run of zeros by one zero and its length.
fn compress_zeros((_, weights): &mut Weights) {
    let runs = weights.chunk_by(|a, b| *a == 0 && *b == 0);
    *weights =
        runs.flat_map(|run| [Some(run[0]), (run[0] == 0).then_some(run.len() as i16)]).flatten().collect();
}

/// Reverts [`compress_zeros`]. Stops beyond `length`, which a damaged row may exceed.
fn expand_zeros((_, weights): &mut Weights, length: usize) {
    let mut stored = std::mem::take(weights).into_iter();
    while let Some(weight) = stored.next().filter(|_| weights.len() <= length) {
        let count = if weight == 0 { stored.next().unwrap_or(0).max(0) } else { 1 };
        weights.extend(std::iter::repeat_n(weight, count as usize));
    }
}

/// Whether the weights and trees are fitted to an example.
pub(crate) fn is_fitted(example: &TrainingExample) -> bool {
    !example.is_imported
}

/// Adds a batch of examples to the online regression.
pub fn accumulate(online: &mut OnlineRegression, examples: &[TrainingExample]) {
    let examples = || examples.iter().filter(|example| is_fitted(example));
    let Some(at) = examples().map(|example| example.at).max() else { return };
    let history_lines = Line::of_history(examples());
    let rows: Vec<Row<'_>> = examples().map(|example| row(example, &history_lines)).collect();
    let pools = online.counts().map(|(pools, _)| pools).chain(rows.iter().map(|row| row.pools));
    let offers = pools.map(|[.., offer]| offer).collect::<BTreeSet<_>>().len().min(OFFERS_MAX);
    online.add(&rows, at, Loss::Logistic, ACCUMULATED_FEATURES_MAX.min(WEIGHTS_MAX / offers));
}

fn row<'a>(example: &'a TrainingExample, history_lines: &BTreeMap<Name, Line>) -> Row<'a> {
    let history = history_lines.get(&example.channel).map_or(0.0, |line| line.apply(example.history_logit));
    Row {
        customer: example.customer,
        inputs: (Some(&example.channel), &example.tags),
        pools: [Some(&example.channel), Some(&example.family), Some(&example.offer)],
        offset: example.prior_logit + history + example.oversampling,
        is_estimated: example.has_history,
        target: f64::from(example.accepted),
        weight: 1.0,
    }
}

/// Fits one regression for the weights of all offers, pooled by family, and of each channel. Continues from the drift in `supplement`.
pub(crate) fn fit(
    training_examples: &[&TrainingExample],
    online: Option<&OnlineRegression>,
    outcomes: u64,
    now: Timestamp,
    mut supplement: TableSupplement,
) -> (InteractionBody, TableSupplement) {
    let (fitted, imported): (Vec<&TrainingExample>, Vec<_>) =
        training_examples.iter().partition(|example| is_fitted(example));
    let history_lines = Line::of_history(fitted.iter().copied());

    // Exploration depends on these counts, so it widens after a change.
    let mut counts: BTreeMap<&Name, (f64, &Name)> = BTreeMap::new();
    for example in imported {
        counts.entry(&example.offer).or_insert((0.0, &example.family)).0 += 1.0;
    }
    let (mut model, drift) = if let Some(online) = online {
        for (pools, rows) in online.counts() {
            let [_, Some(family), Some(offer)] = pools else { continue };
            counts.entry(offer).or_insert((0.0, family)).0 += rows;
        }
        (online.model(), Drift::from_last_change(online.changed_at))
    } else {
        let (rows, times): (Vec<_>, Vec<_>) =
            fitted.iter().map(|example| (row(example, &history_lines), example.at)).unzip();
        let (model, drift) = supplement.drift.fit(&rows, &times, Loss::Logistic);
        for example in &fitted {
            counts.entry(&example.offer).or_insert((0.0, &example.family)).0 +=
                drift.retained_weight(example.at);
        }
        (model, drift)
    };
    supplement.touchpoints = touchpoints(&fitted, &mut model);

    let mut top_offers: Vec<_> = counts.into_iter().collect();
    top_offers.shared_sort_by(|(_, (a, _)), (_, (b, _))| b.total_cmp(a));
    top_offers.truncate(OFFERS_MAX);
    top_offers.shared_sort_by_key(|(offer, _)| *offer);

    let quantize_pool = |pool: Option<&Linear>| {
        let mut linear = Linear { intercept: 0.0, weights: vec![0.0; model.features.len()] };
        if let Some(pool) = pool {
            linear.add(pool);
        }
        quantize(&linear)
    };
    let mut offers = BTreeMap::new();
    let mut families = BTreeMap::new();
    for (offer, (_, family)) in &top_offers {
        if let Some(pool) = model.pools[1].get(*family) {
            families.entry(Name::clone(family)).or_insert_with(|| quantize_pool(Some(pool)));
        }
        offers.insert(Name::clone(offer), quantize_pool(model.pools[2].get(*offer)));
    }

    let extension = supplement.extension.get_or_insert_default();
    (extension.families, extension.history_lines) = (families, history_lines);

    let (intercept, shared) = quantize(&model.shared);
    supplement.outcomes_by_offer = top_offers.iter().map(|(_, (count, _))| count.round() as u32).collect();
    (supplement.report.importance, supplement.report.examined, supplement.drift) =
        (model.importance, model.examined, drift);
    let learned_from = online.map_or(training_examples.len() as u64, |online| online.rows);
    let check_result = ChallengerResult::default();
    let features = model.features;
    (
        InteractionBody {
            features,
            intercept,
            shared,
            offers,
            outcomes,
            training_size: learned_from,
            learned_at: now,
            check_result,
        },
        supplement,
    )
}

/// The weights of each channel with enough outcomes. A channel's mean effect moves into the shared weights, which must be accurate on their
/// own.
fn touchpoints(training_examples: &[&TrainingExample], model: &mut Regression) -> BTreeMap<Name, Touchpoint> {
    let mut by_channel: BTreeMap<&Name, Vec<&TrainingExample>> = BTreeMap::new();
    training_examples
        .iter()
        .for_each(|example| by_channel.entry(&example.channel).or_default().push(example));
    let mut touchpoints = BTreeMap::new();
    for (channel, training_examples) in by_channel {
        let mut linear = Linear { intercept: 0.0, weights: vec![0.0; model.features.len()] };
        model.pools[0].get(channel).into_iter().for_each(|pool| linear.add(pool));
        if let Some(index) = model
            .features
            .iter()
            .position(|feature| matches!(feature, BinaryFeature::Channel(name) if name == channel))
        {
            let weighted_effect = |example: &&TrainingExample| {
                example.weight * linear.value(&active_features_of(&model.features, channel, &example.tags))
            };
            let mean = training_examples.iter().map(weighted_effect).sum::<f64>()
                / training_examples.iter().map(|example| example.weight).sum::<f64>();
            model.shared.weights[index] += mean;
            linear.intercept -= mean;
        }
        if training_examples.len() >= TOUCHPOINT_MIN {
            let (intercept, weights) = quantize(&linear);
            touchpoints.insert(
                Name::clone(channel),
                Touchpoint { intercept, weights, outcomes: training_examples.len() as u64 },
            );
        }
    }
    touchpoints
}

fn quantize(linear: &Linear) -> Weights {
    let weights = linear.weights.iter().map(|weight| thousandths(*weight));
    ((linear.intercept * FIXED_POINT_SCALE).round() as i32, weights.collect())
}

/// Converts log-odds to a stored weight.
pub(crate) fn thousandths(log_odds: f64) -> i16 {
    (log_odds * FIXED_POINT_SCALE).round() as i16
}

/// Converts a stored weight to log-odds.
pub fn log_odds(weight: impl Into<f64>) -> f64 {
    weight.into() / FIXED_POINT_SCALE
}
