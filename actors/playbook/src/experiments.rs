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

/// The most holdouts and experiments with `adjust_by`. Each adds about 40 bytes to a customer.
pub const ADJUSTED_MAX: usize = 32;

/// A control group.
#[derive(Debug)]
pub struct Holdout {
    pub id: Name,
    /// The group's size, out of 10,000 buckets.
    pub buckets: u32,
    /// Salts the membership hash.
    pub salt: Name,
    /// Selects the offers to withhold; `None` withholds everything but service messages.
    pub matches: Option<Rule>,
    /// The use case to withhold. `matches` covers its offers, and this field covers its journeys.
    pub use_case: Option<Name>,
    /// The tag that is declared as its covariate. Its phase determines whether that applies.
    pub adjust_by: Option<Name>,
}

/// An A/B test of decision strategies.
#[derive(Debug, Default)]
pub struct Experiment {
    pub id: Name,
    /// Salts the assignment hash.
    pub salt: Name,
    /// The enrolled share, out of 10,000 buckets. Raising it only adds customers.
    pub ramp_buckets: u64,
    /// If false, no customer is enrolled, from their next turn on.
    pub enabled: bool,
    /// Whether it runs beside the others. Otherwise a customer takes part only in the first that enrols them.
    pub overlaps: bool,
    /// The arms, whose shares sum to 1.
    pub arms: Vec<ExperimentArm>,
    /// Restricts the experiment to matching customers.
    pub segment: Option<Rule>,
    /// The time at which the experiment ends.
    pub until: Option<Timestamp>,
    /// The number of contacts after which the experiment ends.
    pub contacts_max: Option<u32>,
    /// The contact spend after which the experiment ends.
    pub budget: Option<ContactBudget>,
    /// Free text from the author.
    pub hypothesis: Option<Name>,
    /// The primary metric: an outcome, `accepted` or `clicked`.
    pub kpi: Option<Name>,
    pub stop: StopRule,
    pub measure: Measure,
    /// The smallest relevant difference, relative to the first arm. Without it, equivalent arms never stop the experiment.
    pub margin: Option<f64>,
    /// Outcomes that must not get worse.
    pub guardrails: Vec<Name>,
    /// The tag that is declared as its covariate. Its phase determines whether that applies.
    pub adjust_by: Option<Name>,
    /// For each holdout of the playbook, until when its members are excluded. The first decision computes it.
    pub excluded_until: OnceLock<Vec<Timestamp>>,
}

crate::string_enum! {
    /// The statistic of a KPI that is compared.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum Measure {
        /// The share of customers with at least one outcome.
        #[default]
        Rate = "rate",
        /// The amount per customer.
        Amount = "amount",
    }
}

/// The condition on which an experiment stops automatically.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StopRule {
    /// The experiment runs until it ends or is stopped manually.
    #[default]
    Never,
    /// When an arm does worse than the first one, in the KPI or in a guardrail.
    Harmful,
    /// As `Harmful`, and also once every difference is significant or within the margin.
    Decided,
}

impl Experiment {
    /// Whether the arms differ only in content. If so, only customers who were presented that content are counted.
    pub fn is_content_test(&self) -> bool {
        let ranks_as_usual =
            |arm: &ExperimentArm| arm.explore.is_none() && arm.list.is_empty() && arm.levers.is_empty();
        self.arms.iter().any(|arm| !arm.content.is_empty()) && self.arms.iter().all(ranks_as_usual)
    }

    /// Whether an arm has content for this offer or [`step_key`].
    pub fn varies(&self, subject: &str) -> bool {
        self.arms.iter().any(|arm| arm.content.contains_key(subject))
    }

    /// The share of participants assigned to an arm.
    #[inline]
    pub fn share_of(&self, arm: &str) -> Option<f64> {
        let position = self.arms.iter().position(|candidate| *candidate.id == *arm)?;
        let from = if position == 0 { 0 } else { self.arms[position - 1].upto_bucket };
        Some((self.arms[position].upto_bucket - from) as f64 / BUCKETS as f64)
    }
}

/// A contact budget in integer units. The most expensive contact costs [`UNITS_PER_CONTACT_MAX`] units.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactBudget {
    /// The total budget.
    pub units: u32,
    /// The cost of a contact, by channel.
    pub units_per_contact: Vec<(Name, u32)>,
}

/// The cost of the most expensive contact. Other costs are rounded up to a twentieth of it.
pub const UNITS_PER_CONTACT_MAX: f64 = 20.0;

/// One variant of an experiment.
#[derive(Debug)]
pub struct ExperimentArm {
    pub id: Name,
    /// The exclusive end of its bucket range, which starts where the previous arm's ends.
    pub upto_bucket: u64,
    /// This arm's exploration rate; `None` uses the playbook's.
    pub explore: Option<f64>,
    /// A fixed offer list, whose first eligible offer becomes the top recommendation. If empty, offers are ranked normally.
    pub list: Vec<Name>,
    /// This arm's lever adjustments, in percent.
    pub levers: Vec<ArmLever>,
    /// Replaces the content of some offers and message steps, by offer or [`step_key`]. Has every key of `variants`.
    pub content: BTreeMap<Name, Contents>,
    /// Translations of `content`, under the same keys.
    pub variants: BTreeMap<Name, Vec<Variant>>,
}

impl ExperimentArm {
    /// The arm's content for an offer or step, in all languages.
    pub fn contents_of<'a>(&'a self, key: &str) -> impl Iterator<Item = &'a Contents> + use<'a> {
        let translated = self.variants.get(key).into_iter().flatten().map(|variant| &variant.content);
        self.content.get(key).into_iter().chain(translated)
    }
}

/// The key of a journey's message step in experiments and previews.
pub fn step_key(journey: &str, step: &str) -> String {
    format!("{journey}/{step}")
}

/// A lever that an arm adds to some offers.
#[derive(Debug)]
pub struct ArmLever {
    pub scope: OfferScope,
    pub percent: f64,
}

/// The schedule of the exploration rate.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Explore {
    /// Share on the first day.
    pub start: f64,
    /// Share after the ramp.
    pub steady: f64,
    /// Duration of the linear ramp from `start` to `steady`.
    pub ramp_ms: i64,
}
