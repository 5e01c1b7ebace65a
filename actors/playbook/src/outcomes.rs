//! Outcome definitions, and the grouping of offers in reports. For per-customer results, see `engine::state::measurement::results`.

use crate::base::decision_request::Direction;
use crate::base::value::Name;
use crate::goals::Goal;
use crate::rules::{Formula, Rule};
use crate::statistics::difference::DesiredDirection;
use std::collections::{BTreeMap, HashMap};

/// The playbook's measurement settings.
#[derive(Debug, Default)]
pub struct ResultRules {
    /// Sorted by id.
    pub outcomes: Vec<OutcomeDefinition>,
    /// The use case of each offer that has one, regardless of its rollout stage.
    pub use_case_of: HashMap<Name, Name>,
    /// The use case of each journey that has one.
    pub use_case_of_journey: HashMap<Name, Name>,
    /// The goals that offers declare with `outcome`.
    pub goal_of_offer: HashMap<Name, Goal>,
    /// The goals that journeys declare with `outcome`.
    pub goal_of_journey: HashMap<Name, Goal>,
    /// The cost of a contact, by channel, in the tenant's currency.
    pub contact_costs: BTreeMap<Name, f64>,
    /// The segments by which reports are broken down, sorted by id.
    pub segments: Vec<ReportedSegment>,
}

/// Maximum report segments: each counted turn evaluates all their rules.
pub const SEGMENTS_MAX: usize = 20;

/// A customer group that reports show separately.
#[derive(Debug)]
pub struct ReportedSegment {
    pub id: Name,
    pub matches: Rule,
}

/// What counts as an outcome, such as a purchase, renewal, churn or survey response.
#[derive(Debug)]
pub struct OutcomeDefinition {
    /// The name in reports.
    pub id: Name,
    pub source: OutcomeSource,
    /// An optional filter.
    pub when: Option<Rule>,
    /// The outcome's amount, in any unit.
    pub amount: Option<Formula>,
    /// The outcome's gain or loss, in the tenant's currency.
    pub worth: Option<Formula>,
    /// The length of the outcome window, which starts at a customer's exposure.
    pub within_ms: i64,
    /// Whether more or fewer outcomes are better.
    pub desired_direction: DesiredDirection,
    /// The scoring method, for survey responses.
    pub score: Option<SurveyScore>,
}

/// What reports an outcome.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OutcomeSource {
    /// Events of this type.
    Event(Name),
    /// The rows of imported purchases.
    Purchases,
    /// The rows that undo a purchase which an outcome has counted.
    Refunds,
    /// The moves into this stage of the life cycle.
    Stage(Name),
}

impl OutcomeDefinition {
    pub fn event_type(&self) -> Option<&Name> {
        match &self.source {
            OutcomeSource::Event(kind) => Some(kind),
            OutcomeSource::Purchases | OutcomeSource::Refunds | OutcomeSource::Stage(_) => None,
        }
    }
}

/// A method of scoring survey responses. The overall score is the mean of their points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurveyScore {
    /// 0 to 10: promoters from 9, detractors up to 6.
    Nps,
    /// 1 to 5: satisfied from 4.
    Csat,
}

impl SurveyScore {
    /// The points for one response: 100, 0 or -100.
    pub fn points(self, rating: f64) -> f64 {
        match self {
            SurveyScore::Nps if rating >= 9.0 => 100.0,
            SurveyScore::Nps if rating <= 6.0 => -100.0,
            SurveyScore::Csat if rating >= 4.0 => 100.0,
            SurveyScore::Nps | SurveyScore::Csat => 0.0,
        }
    }
}

impl ResultRules {
    pub fn outcome(&self, id: &str) -> Option<&OutcomeDefinition> {
        self.outcomes.iter().find(|outcome| *outcome.id == *id)
    }

    pub fn with_source(&self, source: OutcomeSource) -> impl Iterator<Item = &OutcomeDefinition> {
        self.outcomes.iter().filter(move |outcome| outcome.source == source)
    }

    /// Whether reaching a stage is an outcome.
    pub fn counts_stages(&self) -> bool {
        self.outcomes.iter().any(|outcome| matches!(outcome.source, OutcomeSource::Stage(_)))
    }

    /// The longest window of an outcome that counts imported purchases.
    pub fn purchase_window_ms(&self) -> Option<i64> {
        self.with_source(OutcomeSource::Purchases).map(|outcome| outcome.within_ms).max()
    }

    /// The cost of a contact. Inbound impressions are free.
    pub fn contact_cost(&self, channel: &str, direction: Direction) -> f64 {
        self.contact_costs.get(channel).copied().filter(|_| direction == Direction::Outbound).unwrap_or(0.0)
    }

    /// The shortest outcome window. Decisions at most this far apart form one continuous period for every outcome.
    pub fn within_ms_min(&self) -> i64 {
        self.outcomes.iter().map(|outcome| outcome.within_ms).min().unwrap_or(DEFAULT_OUTCOME_WINDOW_MS)
    }

    /// How long after an exposure costs and experiment responses count: the longest outcome window, and at least 30 days.
    pub fn response_window_ms(&self) -> i64 {
        self.outcomes.iter().map(|outcome| outcome.within_ms).fold(DEFAULT_OUTCOME_WINDOW_MS, i64::max)
    }
}

/// A purchase or its refund counts until this long after a window that contains it could have closed. Older rows are history, of which a file
/// has millions.
pub const LATE_PURCHASE_MS: i64 = 35 * crate::base::timestamp::DAY_MS;

/// The outcome window if the playbook sets none.
pub const DEFAULT_OUTCOME_WINDOW_MS: i64 = 30 * crate::base::timestamp::DAY_MS;

#[cfg(test)]
mod tests {
    use super::SurveyScore::{Csat, Nps};

    #[test]
    fn survey_score_is_the_mean_of_all_responses() {
        let ratings = [10.0, 9.0, 8.0, 7.0, 6.0, 0.0];
        assert_eq!(ratings.map(|rating| Nps.points(rating)), [100.0, 100.0, 0.0, 0.0, -100.0, -100.0]);
        assert_eq!([5.0, 4.0, 3.0].map(|rating| Csat.points(rating)), [100.0, 100.0, 0.0]);
    }
}
