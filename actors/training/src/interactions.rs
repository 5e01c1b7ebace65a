//! Fits the weights of the second model tier: to the sample, until the online regression has enough data.

use crate::drift;
use crate::platt::calibrate_history;
use crate::regression::{Loss, OnlineRegression, Regression, Row};
use learning::TrainingExample;
use learning::binary_features::{BinaryFeature, active_features_of};
use learning::challenger::ChallengerResult;
use learning::history::HistoryTable;
use learning::interactions::{FIXED_POINT_SCALE, InteractionBody, InteractionTable, Weights};
use learning::linear::Linear;
use learning::platt::Line;
use learning::supplement::{TableSupplement, Touchpoint};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum offers with their own weights. Beyond that, the most often shown are kept.
const OFFERS_MAX: usize = 2_048;
/// Maximum features times offers in an accumulated model. Each weight takes about a byte in a table.
const WEIGHTS_MAX: usize = 1_000_000;
/// Maximum features of an accumulated model, enough for 512 numeric tags.
const ACCUMULATED_FEATURES_MAX: usize = 4_096;
/// Minimum outcomes for a channel to get its own weights.
const TOUCHPOINT_MIN: usize = 500;

/// Trains only the weights. A node trains all tiers with [`Training`](crate::round::Training).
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

/// Whether the weights and trees are fitted to an example.
pub(crate) fn is_fitted(example: &TrainingExample) -> bool {
    !example.is_imported
}

/// Adds a batch of examples to the online regression.
pub fn accumulate(online: &mut OnlineRegression, examples: &[TrainingExample]) {
    let examples = || examples.iter().filter(|example| is_fitted(example));
    let Some(at) = examples().map(|example| example.at).max() else { return };
    let history_lines = calibrate_history(examples());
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
    let history_lines = calibrate_history(fitted.iter().copied());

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
        (online.model(), drift::from_last_change(online.changed_at))
    } else {
        let (rows, times): (Vec<_>, Vec<_>) =
            fitted.iter().map(|example| (row(example, &history_lines), example.at)).unzip();
        let (model, drift) = drift::fit(&supplement.drift, &rows, &times, Loss::Logistic);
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
