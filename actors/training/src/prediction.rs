//! Trains a [`Prediction`], and decides whether its trees are to be used.
//!
//! The latest period is held out. Trees that are fitted to the periods that had ended before it must beat chance, the best single input and
//! the active trees on it. Only then are they fitted again, to all periods.

mod fit;
mod inputs;
pub mod quality;

pub use fit::Trees;

use fit::{SHAPES, fit};
use learning::binary_features::{CUSTOMERS_MIN, value_of};
use playbook::experiments::Measure;
use playbook::predictions::{CLOCK_CHANGE_MS, DECILES, LaterCheck, Prediction, TrainedModel};
use playbook::{Name, Playbook, TagNumber, TagValue, Timestamp};
use quality::{Judge, standard_errors_above_chance};

/// A decile then has enough customers to reveal none.
pub const EXAMPLES_MIN: usize = DECILES * CUSTOMERS_MIN;
/// The size of a sample. More customers would add little accuracy.
pub const CUSTOMERS_MAX: usize = 50_000;
/// Chance alone gets this far once in 700 times.
const STANDARD_ERRORS_MIN: f64 = 3.0;

/// A customer's tags, sorted by number.
pub type Tags = Vec<(TagNumber, TagValue)>;

/// The inputs at a cut-off, and what followed: 0 or 1 for a rate, or the amount.
#[derive(Clone, Debug)]
pub struct Example {
    pub tags: Tags,
    pub label: f64,
}

/// The examples of one cut-off, whose windows have closed.
#[derive(Clone, Debug)]
pub struct Period {
    pub cut_off: Timestamp,
    pub examples: Vec<Example>,
}

#[derive(Clone, Debug, Default)]
pub struct TrainingSet {
    /// Oldest first.
    pub periods: Vec<Period>,
    /// The tags that may be learned from, sorted.
    pub inputs: Vec<TagNumber>,
    /// The customers as they were last seen. They set the deciles.
    pub present: Vec<Tags>,
}

playbook::string_enum! {
    /// Whether new trees are to be used, or why not. Since `ClusterVersion::V7`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Verdict {
        Better = "better",
        /// No period had ended before the latest began.
        TooShort = "too_short",
        /// A period has too few customers with or without the outcome.
        TooFewCustomers = "too_few_customers",
        NoInputs = "no_inputs",
        Chance = "chance",
        SingleInput = "single_input",
        Active = "active",
    }
}

#[derive(Debug)]
pub struct Training {
    pub verdict: Verdict,
    /// `None` if no trees were fitted.
    pub check: Option<LaterCheck>,
    /// The accuracy of the active trees that the new ones had to exceed.
    pub active_accuracy: Option<f64>,
    /// The inputs that were left out because nearly every customer has another value.
    pub identifiers: Vec<TagNumber>,
    /// The inputs that too few customers had, at the last cut-off or at the one that it checks.
    pub without_data: Vec<TagNumber>,
    /// Set if the verdict is [`Verdict::Better`].
    pub trees: Option<Trees>,
}

pub fn train(prediction: &Prediction, playbook: &Playbook, mut set: TrainingSet) -> Training {
    let mut training = Training {
        verdict: Verdict::Better,
        check: None,
        active_accuracy: None,
        identifiers: Vec::new(),
        without_data: Vec::new(),
        trees: None,
    };
    training.without_data = set.keep_complete_part(prediction.target.horizon_ms);
    match check_and_fit(prediction, playbook, &set, &mut training) {
        Ok(trees) => training.trees = Some(trees),
        Err(verdict) => training.verdict = verdict,
    }
    training
}

fn check_and_fit(
    prediction: &Prediction,
    playbook: &Playbook,
    set: &TrainingSet,
    training: &mut Training,
) -> Result<Trees, Verdict> {
    let target = &prediction.target;
    let latest = set.periods.last().ok_or(Verdict::TooShort)?;
    let ended = set.ended_count(target.horizon_ms);
    if ended == 0 {
        return Err(Verdict::TooShort);
    }

    let [earlier, later] = [&set.periods[..ended], std::slice::from_ref(latest)].map(examples);
    let [earlier_labels, labels] =
        [&earlier, &later].map(|examples| Vec::from_iter(examples.iter().map(|example| example.label)));
    if !is_enough(&earlier_labels, target.measure) || !is_enough(&labels, target.measure) {
        return Err(Verdict::TooFewCustomers);
    }
    if !prediction.has_listed_inputs {
        training.identifiers = inputs::identifiers(&set.inputs, &later, playbook);
    }
    let mut candidates = set.inputs.clone();
    candidates.retain(|tag| !training.identifiers.contains(tag));

    let judge = Judge::new(target.measure, &labels);
    let chosen = fit::screen(&earlier, &candidates, target.measure);
    let fitted = SHAPES.into_iter().filter_map(|shape| {
        let scores = scores(&fit(&earlier, &chosen, shape, target, playbook)?.model, &later);
        Some((judge.accuracy(&scores), shape, scores))
    });
    let (accuracy, shape, new_scores) = fitted.max_by(|a, b| a.0.total_cmp(&b.0)).ok_or(Verdict::NoInputs)?;

    let (tag, input_accuracy) =
        inputs::best_single(&candidates, &earlier, &later, &judge).ok_or(Verdict::NoInputs)?;
    let best_input = (Name::clone(&playbook.tags[&tag].id), input_accuracy);
    training.check =
        Some(LaterCheck { from: latest.cut_off, scores: judge.quality(&new_scores), best_input });
    training.active_accuracy =
        prediction.trained.as_ref().map(|active| active_accuracy(active, set, &later, &judge));

    if standard_errors_above_chance(&new_scores, &labels) < STANDARD_ERRORS_MIN {
        return Err(Verdict::Chance);
    }
    if accuracy <= input_accuracy {
        return Err(Verdict::SingleInput);
    }
    if training.active_accuracy.is_some_and(|active| accuracy <= active) {
        return Err(Verdict::Active);
    }

    let mut trees =
        fit(&examples(&set.periods), &chosen, shape, target, playbook).ok_or(Verdict::NoInputs)?;
    trees.model.until = latest.cut_off.plus_ms(target.horizon_ms);
    trees.model.check.clone_from(&training.check);
    let mut present = Vec::from_iter(&set.present);
    if present.len() < EXAMPLES_MIN {
        present = later.iter().map(|example| &example.tags).collect();
    }
    trees.describe(&present);
    Ok(trees)
}

impl TrainingSet {
    /// The periods that had ended when the latest began.
    fn ended_count(&self, horizon_ms: i64) -> usize {
        let Some((latest, others)) = self.periods.split_last() else { return 0 };
        others
            .partition_point(|period| period.cut_off.plus_ms(horizon_ms - CLOCK_CHANGE_MS) <= latest.cut_off)
    }

    /// Removes and returns the inputs that the check can't judge. Also removes the periods from before a remaining input existed, in which
    /// its absence would mean something else.
    fn keep_complete_part(&mut self, horizon_ms: i64) -> Vec<TagNumber> {
        let Some(last_ended) = self.ended_count(horizon_ms).checked_sub(1) else { return Vec::new() };
        let has = |period: &Period, tag: TagNumber, count: usize| {
            period
                .examples
                .iter()
                .filter(|example| value_of(&example.tags, tag).is_some())
                .nth(count - 1)
                .is_some()
        };
        let is_sparse = |tag: &mut TagNumber| {
            [last_ended, self.periods.len() - 1]
                .into_iter()
                .any(|ix| !has(&self.periods[ix], *tag, CUSTOMERS_MIN))
        };
        let sparse = self.inputs.extract_if(.., is_sparse).collect();
        self.periods.retain(|period| self.inputs.iter().all(|tag| has(period, *tag, 1)));
        sparse
    }
}

fn examples(periods: &[Period]) -> Vec<&Example> {
    periods.iter().flat_map(|period| &period.examples).collect()
}

/// Whether scores can be learned from these labels, or judged by them.
pub fn is_enough(labels: &[f64], measure: Measure) -> bool {
    let with_outcome = labels.iter().filter(|label| **label > 0.0).count();
    labels.len() >= EXAMPLES_MIN
        && with_outcome >= CUSTOMERS_MIN
        && (measure == Measure::Amount || labels.len() - with_outcome >= CUSTOMERS_MIN)
}

/// A customer without a score gets the mean of the others.
fn scores(model: &TrainedModel, examples: &[&Example]) -> Vec<f64> {
    let scores =
        Vec::from_iter(examples.iter().map(|example| model.score(|tag| value_of(&example.tags, tag))));
    let mean = scores.iter().flatten().sum::<f64>() / scores.iter().flatten().count().max(1) as f64;
    scores.into_iter().map(|score| score.unwrap_or(mean)).collect()
}

/// Trees are judged by their own check if they have learned from this very period, or read a tag that it lacks.
fn active_accuracy(active: &TrainedModel, set: &TrainingSet, later: &[&Example], judge: &Judge) -> f64 {
    let lacks_input = active.inputs.iter().any(|input| !set.inputs.contains(&input.tag));
    let cut_off = set.periods.last().map(|period| period.cut_off);
    let own_check = active.check.as_ref().filter(|check| lacks_input || Some(check.from) == cut_off);
    own_check.map_or_else(|| judge.accuracy(&scores(active, later)), |check| check.scores.accuracy)
}

/// Keeps a model's file short, and its figures the same after it is read.
fn rounded(number: f64, digits: usize) -> f64 {
    format!("{number:.*e}", digits - 1).parse().unwrap_or(number)
}

#[cfg(test)]
mod tests;
