//! The fourth model tier: one cross-channel policy that chooses an offer or no contact.
//!
//! Lower tiers predict an offer's immediate value. This one adds long-term effects: fatigue, opt-outs and better opportunities
//! later. It is trained on the earlier part of customers' histories and evaluated on the later part. For the decisions it applies
//! to, see `engine::decision::central`.

use crate::binary_features::{BinaryFeature, active_features_of, derive_features};
use crate::boosting::FeatureSet;
use crate::fitted_q::{ActionValues, Experience, Transition, best};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::statistics::means::AmountStats;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The minimum number of steps for training.
pub const STEPS_MIN: usize = 1_000;
/// Context features are numbered from here, above all tags.
pub const BESIDE_TAGS: u32 = u32::MAX - 16;
/// The next occasion counts this much: the policy looks about ten ahead.
const DISCOUNT: f64 = 0.9;
/// The number of tag features, and of context features.
const FEATURES_MAX: usize = 48;
/// Families that are an action of their own; all others are one together.
const FAMILIES_MAX: usize = 12;
/// The action of saying nothing.
const SILENCE: usize = 0;
/// One in so many steps, the latest, is held out for evaluation.
const JUDGING_PART: usize = 3;
/// The significance threshold, in standard errors.
const ERRORS_MIN: f64 = 2.0;
/// No step stands for more others than this.
const WEIGHT_MAX: f64 = 100.0;

/// An offer that could be sent.
#[derive(Clone, Debug, PartialEq)]
pub struct Sendable {
    pub offer: Name,
    pub family: Name,
    /// The immediate value predicted by the lower tiers.
    pub expected: f64,
    /// The same with levers and context weights.
    pub priority: f64,
}

/// An outbound decision.
#[derive(Clone, Debug)]
pub struct Occasion {
    pub at: Timestamp,
    /// By which channel.
    pub channel: Name,
    /// What was known, sorted by number.
    pub known: Vec<(TagNumber, TagValue)>,
    /// What could be sent, best first.
    pub options: Vec<Sendable>,
    /// What was; `None`: nothing.
    pub sent: Option<Sendable>,
    /// How likely that was.
    pub probability: f64,
    /// What accepting it brought, and to other offers until the next occasion, in units of the active KPI. Under the incremental objective:
    /// the net worth of that time, less the cost of the contact.
    pub reward: f64,
}

/// An occasion, and the customer's next; `None`: there was none any more.
pub type OccasionPair<'a> = (&'a Occasion, Option<&'a Occasion>);

/// The policy, frozen.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CentralPolicy {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    families: ActionFamilies,
    /// An action's value beyond what the lower tiers predict.
    later: ActionValues,
    /// When it was learned.
    pub learned_at: Timestamp,
    /// From how many steps.
    pub learned_from: u64,
    /// On how many later ones it was judged.
    pub judged: u64,
    /// The mean gain on those over the tier below, in units of the active KPI.
    pub gain: f64,
    /// Whether that is significant, and no single family for everybody is better.
    pub leads: bool,
    /// The standard error of `gain`. Earlier policies have none.
    #[serde(default)]
    pub gain_error: Option<f64>,
}

/// Actions from 1 on; behind them that of all other families.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ActionFamilies(Vec<Name>);

impl CentralPolicy {
    /// Learns and judges; `None`: the steps are too few.
    pub fn learn(mut pairs: Vec<OccasionPair<'_>>, now: Timestamp) -> Option<CentralPolicy> {
        if pairs.len() < STEPS_MIN {
            return None;
        }
        pairs.shared_sort_by_key(|(occasion, _)| occasion.at);
        let training = pairs.len() - pairs.len() / JUDGING_PART;
        let (features, families) =
            (select_features(&pairs[..training]), ActionFamilies::of(&pairs[..training]));
        let state =
            |one: &Occasion| active_features_of(&features, &one.channel, &one.known).into_iter().collect();
        let step = |(one, next): &OccasionPair<'_>| Transition {
            state: state(one),
            action: one.sent.as_ref().map_or(SILENCE, |sent| families.action(sent)),
            reward: one.reward,
            next: next.map(|next| (state(next), families.open(next))),
        };
        let steps: Vec<Transition> = pairs.iter().map(step).collect();
        let experience = Experience::of(&steps[..training], features.len(), families.actions());
        let values = experience.iterate(DISCOUNT);
        let worth = |(state, open): (FeatureSet, u64)| best(&values.of(&state), open).1;
        let ahead = |step: &Transition| DISCOUNT * step.next.map_or(0.0, worth);
        let both = || pairs.iter().map(|(one, _)| *one).zip(&steps);
        // Their errors are part of it: they know nothing of contacts, and beside too little for now it would always be better to wait.
        let expected = |one: &Occasion| one.sent.as_ref().map_or(0.0, |sent| sent.expected);
        let later = experience.fit(both().map(|(one, step)| step.reward - expected(one) + ahead(step)));
        let trial = |(occasion, step): (_, &Transition)| {
            let surprise = step.reward + ahead(step) - worth((step.state, families.open(occasion)));
            PolicyTrial { occasion, state: step.state, surprise }
        };
        let trials: Vec<PolicyTrial<'_>> = both().skip(training).map(trial).collect();
        let (learned_from, judged) = (training as u64, trials.len() as u64);
        let policy = CentralPolicy {
            features,
            families,
            later,
            learned_at: now,
            learned_from,
            judged,
            gain: 0.0,
            leads: false,
            gain_error: None,
        };
        Some(policy.judge(&trials))
    }

    /// The place of the option that is worth most, now and later together; `None`: to say nothing is.
    pub fn choose(&self, state: &FeatureSet, options: &[Sendable]) -> Option<usize> {
        let later = self.later.of(state);
        let worths = options.iter().map(|one| one.priority + later[self.families.action(one)]).enumerate();
        let (place, worth) = worths.rev().max_by(|a, b| a.1.total_cmp(&b.1))?;
        (worth >= later[SILENCE]).then_some(place)
    }

    /// Whether what came from a store can be used.
    pub fn is_sound(&self) -> bool {
        self.features.len() <= 2 * FEATURES_MAX
            && self.later.is_sound(self.features.len(), self.families.actions())
    }

    fn judge(self, trials: &[PolicyTrial<'_>]) -> CentralPolicy {
        let ours: Vec<f64> =
            trials.iter().map(|one| one.credit(self.choose(&one.state, &one.occasion.options))).collect();
        // Against always sending a family's offer where there is one, else the best.
        let gain_over = |family: Option<&Name>| {
            let gains = trials.iter().zip(&ours).map(|(one, ours)| {
                let place = one.occasion.options.iter().position(|it| Some(&it.family) == family);
                ours - one.credit(place.or(Some(0)))
            });
            AmountStats {
                customers: self.judged,
                sum: gains.clone().sum(),
                squares: gains.map(|it| it * it).sum(),
            }
        };
        let below = gain_over(None);
        let mut constants = self.families.0.iter().map(Some).map(gain_over);
        let is_beaten = constants.any(|gain| gain.mean() < -ERRORS_MIN * gain.standard_error());
        CentralPolicy {
            gain: below.mean(),
            gain_error: Some(below.standard_error()),
            leads: below.mean() > ERRORS_MIN * below.standard_error() && !is_beaten,
            ..self
        }
    }
}

/// A step that the policy was not learned from.
struct PolicyTrial<'a> {
    occasion: &'a Occasion,
    state: FeatureSet,
    /// What it brought and led to, beyond what its state promised.
    surprise: f64,
}

impl PolicyTrial<'_> {
    /// What it says of a policy that would have sent the option at this place: nothing, unless that is what was done.
    fn credit(&self, place: Option<usize>) -> f64 {
        let Occasion { options, sent, probability, .. } = self.occasion;
        let chosen = place.and_then(|place| options.get(place));
        match chosen.map(|one| &one.offer) == sent.as_ref().map(|one| &one.offer) {
            true => self.surprise * probability.recip().min(WEIGHT_MAX),
            false => 0.0,
        }
    }
}

impl ActionFamilies {
    /// Those that were sent most often.
    fn of(pairs: &[OccasionPair<'_>]) -> ActionFamilies {
        let mut counts: BTreeMap<&Name, usize> = BTreeMap::new();
        pairs
            .iter()
            .flat_map(|(one, _)| &one.sent)
            .for_each(|sent| *counts.entry(&sent.family).or_default() += 1);
        let mut most: Vec<&Name> = counts.keys().copied().collect();
        most.shared_sort_by_key(|family| std::cmp::Reverse(counts[family]));
        ActionFamilies(most.into_iter().take(FAMILIES_MAX).cloned().collect())
    }

    fn actions(&self) -> usize {
        self.0.len() + 2
    }

    fn action(&self, one: &Sendable) -> usize {
        1 + self.0.iter().position(|family| *family == one.family).unwrap_or(self.0.len())
    }

    fn open(&self, occasion: &Occasion) -> u64 {
        occasion.options.iter().fold(1 << SILENCE, |open, one| open | 1 << self.action(one))
    }
}

/// Those about channel and contacts have places of their own: hundreds of tags would crowd them out.
fn select_features(pairs: &[OccasionPair<'_>]) -> Vec<BinaryFeature> {
    let parts = pairs.iter().map(|(one, _)| {
        let (tags, beside) = one.known.split_at(one.known.partition_point(|(tag, _)| tag.0 < BESIDE_TAGS));
        ((None, tags), (Some(&one.channel), beside))
    });
    let (tags, beside): (Vec<_>, Vec<_>) = parts.unzip();
    [derive_features(&beside, FEATURES_MAX), derive_features(&tags, FEATURES_MAX)].concat()
}
