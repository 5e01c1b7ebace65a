//! The second model tier as an immutable, content-addressed table of interactions between tags and offers.
//!
//! A table is fitted to the sample until there are accumulated sums. Decisions log its id so that they can be replayed. For scoring, see
//! [`crate::offer_model`].

use crate::TrainingExample;
use crate::binary_features::{BinaryFeature, active_features_of};
use crate::challenger::Standing;
use crate::drift::Drift;
use crate::regression::{Linear, Loss, Regression, Row, Sums};
use crate::table::content_id;
use crate::upper::{Touchpoint, UpperTiers};
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Offers with weights of their own at most; of more, those that were shown most often.
const OFFERS_MAX: usize = 2_048;
/// Features times offers of an accumulated model at most: about a byte each in a table.
const WEIGHTS_MAX: usize = 1_000_000;
/// Features of an accumulated model at most: those of 512 numbers.
const ACCUMULATED_FEATURES_MAX: usize = 4_096;
/// Weights are kept in thousandths: a table is small, and the same on every machine.
const STEPS: f64 = 1_000.0;
/// Outcomes in a channel before it gets weights of its own.
const TOUCHPOINT_MIN: usize = 500;

/// A table of weights.
#[derive(Clone, Debug, PartialEq)]
pub struct InteractionTable {
    id: Name,
    /// What it holds.
    pub body: InteractionBody,
    /// The higher tiers, encoded after the weights.
    pub upper: UpperTiers,
    bytes: Vec<u8>,
}

/// What a table holds. Weights are log-odds in thousandths.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InteractionBody {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    /// Added for every offer.
    pub start: i32,
    /// By feature, added for every offer.
    pub shared: Vec<i16>,
    /// By offer: an intercept, and a weight for each feature.
    pub offers: BTreeMap<Name, (i32, Vec<i16>)>,
    /// The total number of matured outcomes so far.
    pub outcomes: u64,
    /// Outcomes that it was learned from: the latest.
    pub learned_from: u64,
    /// When it was learned.
    pub learned_at: Timestamp,
    /// The result of its check against the base tier.
    pub standing: Standing,
}

impl InteractionTable {
    /// Learns the weights alone. A node learns all tiers, by [`Training`](crate::training::Training).
    pub fn learn(
        training_examples: &[&TrainingExample],
        outcomes: u64,
        now: Timestamp,
        standing: Standing,
        upper: UpperTiers,
    ) -> InteractionTable {
        let (body, upper) = fit(training_examples, None, outcomes, now, upper);
        InteractionTable::freeze(InteractionBody { standing, ..body }, upper)
    }

    /// Encodes the weights and the higher tiers as an immutable table.
    pub fn freeze(body: InteractionBody, upper: UpperTiers) -> InteractionTable {
        let mut bytes = msgpack::to_vec(&body);
        if upper != UpperTiers::default() {
            msgpack::write(&mut bytes, &upper);
        }
        InteractionTable { id: content_id(&bytes), body, upper, bytes }
    }

    /// Reads a table and checks that it is the one its id says.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged, another one, or of a newer version.
    pub fn read(wanted: &str, bytes: &[u8]) -> Result<InteractionTable, Unreadable> {
        let id = content_id(bytes);
        if *id != *wanted {
            let detail = format!("{wanted} was asked for, this is {id}");
            return Err(Unreadable::new("table of interactions", detail));
        }
        let mut input = msgpack::Reader::new(bytes);
        let body = InteractionBody::deserialize(&mut input)
            .map_err(|error| Unreadable::new("table of interactions", error))?;
        let of_all = |weights: &Vec<i16>| weights.len() == body.features.len();
        if !of_all(&body.shared) || !body.offers.values().all(|(_, own)| of_all(own)) {
            return Err(Unreadable::new("table of interactions", "it lacks weights"));
        }
        // Higher tiers written by a newer release are ignored: the weights suffice to decide.
        let upper = UpperTiers::deserialize(&mut input).unwrap_or_default();
        if !upper.is_sound(body.features.len()) {
            return Err(Unreadable::new("table of interactions", "its upper model tiers are damaged"));
        }
        Ok(InteractionTable { id, body, upper, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    /// The table's bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// Adds a batch of examples to the sums.
pub fn accumulate(sums: &mut Sums, examples: &[TrainingExample]) {
    let Some(at) = examples.iter().map(|example| example.at).max() else { return };
    let rows: Vec<Row<'_>> = examples.iter().map(row).collect();
    let pools = sums.counts().map(|(pools, _)| pools).chain(rows.iter().map(|row| row.pools));
    let offers = pools.map(|[.., offer]| offer).collect::<BTreeSet<_>>().len().min(OFFERS_MAX);
    sums.add(&rows, at, Loss::Logistic, ACCUMULATED_FEATURES_MAX.min(WEIGHTS_MAX / offers));
}

fn row(example: &TrainingExample) -> Row<'_> {
    Row {
        customer: example.customer,
        known: (Some(&example.channel), &example.tags),
        pools: [Some(&example.channel), Some(&example.family), Some(&example.offer)],
        offset: example.prior_logit + example.oversampling,
        target: f64::from(example.accepted),
        weight: 1.0,
    }
}

/// One regression gives the weights of all offers, pooled by family, and what each channel adds. Goes on from the drift of `upper`.
pub(crate) fn fit(
    training_examples: &[&TrainingExample],
    sums: Option<&Sums>,
    outcomes: u64,
    now: Timestamp,
    mut upper: UpperTiers,
) -> (InteractionBody, UpperTiers) {
    // Exploration goes by these counts, so it widens after a change.
    let mut counts: BTreeMap<&Name, (f64, &Name)> = BTreeMap::new();
    let (mut model, drift) = if let Some(sums) = sums {
        for (pools, rows) in sums.counts() {
            let [_, Some(family), Some(offer)] = pools else { continue };
            counts.entry(offer).or_insert((0.0, family)).0 += rows;
        }
        (sums.model(), Drift::since(sums.changed_at))
    } else {
        let (rows, times): (Vec<_>, Vec<_>) = training_examples.iter().map(|one| (row(one), one.at)).unzip();
        let (model, drift) = upper.drift.fit(&rows, &times, Loss::Logistic);
        for example in training_examples {
            counts.entry(&example.offer).or_insert((0.0, &example.family)).0 += drift.kept(example.at);
        }
        (model, drift)
    };
    upper.touchpoints = touchpoints(training_examples, &mut model);
    let mut most: Vec<_> = counts.into_iter().collect();
    most.shared_sort_by(|(_, (a, _)), (_, (b, _))| b.total_cmp(a));
    most.truncate(OFFERS_MAX);
    most.shared_sort_by_key(|(offer, _)| *offer);
    let own = |offer: &Name, family: &Name| {
        let mut own = Linear { start: 0.0, weights: vec![0.0; model.features.len()] };
        [model.pools[1].get(family), model.pools[2].get(offer)]
            .into_iter()
            .flatten()
            .for_each(|it| own.add(it));
        (Name::clone(offer), stored(&own))
    };
    let offers = most.iter().map(|(offer, (_, family))| own(offer, family)).collect();
    let (start, shared) = stored(&model.shared);
    upper.outcomes_of = most.iter().map(|(_, (count, _))| count.round() as u32).collect();
    (upper.report.importance, upper.report.examined, upper.drift) = (model.importance, model.examined, drift);
    let (learned_from, standing) =
        (sums.map_or(training_examples.len() as u64, |sums| sums.rows), Standing::default());
    let features = model.features;
    (
        InteractionBody {
            features,
            start,
            shared,
            offers,
            outcomes,
            learned_from,
            learned_at: now,
            standing,
        },
        upper,
    )
}

/// What each channel with enough outcomes adds. Its average moves into the shared weights, which have to be right without it.
fn touchpoints(training_examples: &[&TrainingExample], model: &mut Regression) -> BTreeMap<Name, Touchpoint> {
    let mut by_channel: BTreeMap<&Name, Vec<&TrainingExample>> = BTreeMap::new();
    training_examples
        .iter()
        .for_each(|example| by_channel.entry(&example.channel).or_default().push(example));
    let mut touchpoints = BTreeMap::new();
    for (channel, training_examples) in by_channel {
        let mut own = Linear { start: 0.0, weights: vec![0.0; model.features.len()] };
        model.pools[0].get(channel).into_iter().for_each(|it| own.add(it));
        if let Some(place) =
            model.features.iter().position(|it| matches!(it, BinaryFeature::Channel(name) if name == channel))
        {
            let added = |one: &&TrainingExample| {
                one.weight * own.value(&active_features_of(&model.features, channel, &one.tags))
            };
            let mean = training_examples.iter().map(added).sum::<f64>()
                / training_examples.iter().map(|one| one.weight).sum::<f64>();
            model.shared.weights[place] += mean;
            own.start -= mean;
        }
        if training_examples.len() >= TOUCHPOINT_MIN {
            let (start, weights) = stored(&own);
            touchpoints.insert(
                Name::clone(channel),
                Touchpoint { start, weights, outcomes: training_examples.len() as u64 },
            );
        }
    }
    touchpoints
}

fn stored(linear: &Linear) -> (i32, Vec<i16>) {
    let weights = linear.weights.iter().map(|weight| (weight * STEPS).round() as i16);
    ((linear.start * STEPS).round() as i32, weights.collect())
}

/// A kept weight as log-odds.
pub fn log_odds(weight: impl Into<f64>) -> f64 {
    weight.into() / STEPS
}
