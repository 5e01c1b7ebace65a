//! Control groups, experiments and exploration, as declared.

use crate::arms::BUCKETS;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::contents::Contents;
use crate::extras::Variant;
use crate::offer::OfferScope;
use crate::rules::Rule;
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// A control group.
#[derive(Debug)]
pub struct Holdout {
    pub id: Name,
    /// Its size in buckets of 10,000.
    pub buckets: u32,
    /// Salts the membership hash.
    pub salt: Name,
    /// The offers it is held out of, by what they are; `None`: of everything but service.
    pub matches: Option<Rule>,
    /// The use case that it is held out of: `matches` names its offers, and this covers its journeys.
    pub use_case: Option<Name>,
}

/// An A/B test of decision strategies.
#[derive(Debug, Default)]
pub struct Experiment {
    pub id: Name,
    /// Salts the assignment hash.
    pub salt: Name,
    /// How many of 10,000 buckets take part. Growing, it only lets more in.
    pub ramp_buckets: u64,
    /// Off: nobody takes part, from the next turn on.
    pub enabled: bool,
    /// Its arms; their shares make a whole.
    pub arms: Vec<ExperimentArm>,
    /// Only customers for whom this holds take part.
    pub segment: Option<Rule>,
    /// From then on nobody takes part.
    pub until: Option<Timestamp>,
    /// After so many contacts nobody takes part any more.
    pub contacts_max: Option<u32>,
    /// After contacts of so much money nobody takes part any more.
    pub budget: Option<ContactBudget>,
    /// What it is to show, in its author's words.
    pub hypothesis: Option<Name>,
    /// What decides it: an outcome, or `accepted` or `clicked`.
    pub kpi: Option<Name>,
    /// When it stops by itself.
    pub stop: StopRule,
    /// Which figure of the KPI decides it.
    pub measure: Measure,
    /// The smallest difference that matters, relative to the first arm. Without one, equal arms never end it.
    pub margin: Option<f64>,
    /// Outcomes that must not get worse.
    pub guardrails: Vec<Name>,
    /// For each holdout of the playbook, until when its members are excluded. The first decision computes it.
    pub excluded_until: OnceLock<Vec<Timestamp>>,
}

crate::word_enum! {
    /// Which figure of a KPI is compared.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum Measure {
        /// The share of customers with at least one.
        #[default]
        Rate = "rate",
        /// The amount per customer.
        Amount = "amount",
    }
}

/// When an experiment stops by itself, by what decides it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StopRule {
    /// Only when somebody stops it, or at its end.
    #[default]
    Never,
    /// When an arm does worse than the first one, in the KPI or in a guardrail.
    Harmful,
    /// Then, and as soon as all differences are clear, or within the margin.
    Decided,
}

impl Experiment {
    /// Whether its arms differ in texts alone. Then only customers who are presented one of those texts count.
    pub fn is_content_test(&self) -> bool {
        let ranks_as_usual =
            |arm: &ExperimentArm| arm.explore.is_none() && arm.list.is_empty() && arm.levers.is_empty();
        self.arms.iter().any(|arm| !arm.content.is_empty()) && self.arms.iter().all(ranks_as_usual)
    }

    /// The share of participants assigned to an arm.
    #[inline]
    pub fn share_of(&self, arm: &str) -> Option<f64> {
        let place = self.arms.iter().position(|one| *one.id == *arm)?;
        let from = if place == 0 { 0 } else { self.arms[place - 1].upto_bucket };
        Some((self.arms[place].upto_bucket - from) as f64 / BUCKETS as f64)
    }
}

/// A contact budget in integer units. The most expensive contact costs [`BUDGET_PARTS`] units.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactBudget {
    /// How many parts there are.
    pub parts: u32,
    /// How many a contact takes, by channel.
    pub of_contact: Vec<(Name, u32)>,
}

/// Parts of a budget that the dearest contact takes: others are rounded up to a twentieth of it.
pub const BUDGET_PARTS: f64 = 20.0;

/// One variant of an experiment.
#[derive(Debug)]
pub struct ExperimentArm {
    pub id: Name,
    /// The exclusive end of its bucket range, which starts where the previous arm's ends.
    pub upto_bucket: u64,
    /// The share of exploring decisions here; `None`: the playbook's.
    pub explore: Option<f64>,
    /// A marketer's own list: the first of these that may be shown is the top recommendation. Empty: the best is.
    pub list: Vec<Name>,
    /// Added to the levers of some offers here, in percent.
    pub levers: Vec<ArmLever>,
    /// Replaces the content of some offers and message steps, by offer or [`step_key`]. Has every key of `variants`.
    pub content: BTreeMap<Name, Contents>,
    /// The same for their translations.
    pub variants: BTreeMap<Name, Vec<Variant>>,
}

impl ExperimentArm {
    /// What it has for an offer or a step, in all languages.
    pub fn contents_of<'a>(&'a self, key: &str) -> impl Iterator<Item = &'a Contents> + use<'a> {
        let translated = self.variants.get(key).into_iter().flatten().map(|variant| &variant.content);
        self.content.get(key).into_iter().chain(translated)
    }
}

/// How experiments and previews name a journey's message step.
pub fn step_key(journey: &str, step: &str) -> String {
    format!("{journey}/{step}")
}

/// A lever that an arm adds to some offers.
#[derive(Debug)]
pub struct ArmLever {
    pub scope: OfferScope,
    pub percent: f64,
}

/// How large the share of exploring decisions is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Explore {
    /// Share on the first day.
    pub start: f64,
    /// Share after the ramp.
    pub steady: f64,
    /// Duration of the linear ramp from `start` to `steady`.
    pub ramp_ms: i64,
}
