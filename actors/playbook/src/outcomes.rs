//! Outcome definitions, and the grouping of offers in reports. For per-customer results, see `engine::customer::results`.

use crate::base::decision_request::Direction;
use crate::base::value::Name;
use crate::rules::{Formula, Rule};
use crate::statistics::difference::Wanted;
use std::collections::{BTreeMap, HashMap};

/// What the playbook says of results.
#[derive(Debug, Default)]
pub struct ResultRules {
    /// Events that count, sorted by id.
    pub outcomes: Vec<CountedEvent>,
    /// The use case of each offer that has one, whatever stage it is at.
    pub use_case_of: HashMap<Name, Name>,
    /// The same of journeys.
    pub use_case_of_journey: HashMap<Name, Name>,
    /// What a contact costs, by channel, in the tenant's currency.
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
    /// Who is in it.
    pub matches: Rule,
}

/// An event that counts: a purchase, a renewal, a churn, an answer to a survey.
#[derive(Debug)]
pub struct CountedEvent {
    /// Its name in reports.
    pub id: Name,
    /// The type of the event.
    pub on: Name,
    /// Only while this holds.
    pub when: Option<Rule>,
    /// Its size, in any unit.
    pub amount: Option<Formula>,
    /// What it gains or loses, in the tenant's currency.
    pub worth: Option<Formula>,
    /// The length of the outcome window, which starts at a customer's exposure.
    pub within_ms: i64,
    /// Whether more or fewer of them are better.
    pub wanted: Wanted,
    /// How an answer to a survey is read.
    pub score: Option<SurveyScore>,
}

/// How an answer to a survey is read: the mean of all answers is the score.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurveyScore {
    /// 0 to 10: promoters from 9, detractors up to 6.
    Nps,
    /// 1 to 5: satisfied from 4.
    Csat,
}

impl SurveyScore {
    /// What one answer adds, of 100.
    pub fn of(self, answer: f64) -> f64 {
        match self {
            SurveyScore::Nps if answer >= 9.0 => 100.0,
            SurveyScore::Nps if answer <= 6.0 => -100.0,
            SurveyScore::Csat if answer >= 4.0 => 100.0,
            SurveyScore::Nps | SurveyScore::Csat => 0.0,
        }
    }
}

impl ResultRules {
    pub fn outcome(&self, id: &str) -> Option<&CountedEvent> {
        self.outcomes.iter().find(|outcome| *outcome.id == *id)
    }

    /// The cost of a contact. Inbound impressions are free.
    pub fn contact_cost(&self, channel: &str, direction: Direction) -> f64 {
        self.contact_costs.get(channel).copied().filter(|_| direction == Direction::Outbound).unwrap_or(0.0)
    }

    /// The shortest time in which an outcome counts: decisions no farther apart are one stretch for all of them.
    pub fn within_ms_min(&self) -> i64 {
        self.outcomes.iter().map(|outcome| outcome.within_ms).min().unwrap_or(WITHIN_MS)
    }

    /// How long after an exposure costs count, and responses in an experiment: as long as any outcome, and at least 30 days.
    pub fn response_window_ms(&self) -> i64 {
        self.outcomes.iter().map(|outcome| outcome.within_ms).fold(WITHIN_MS, i64::max)
    }
}

/// How long an outcome counts after a decision, when the playbook does not say: 30 days.
pub const WITHIN_MS: i64 = 30 * crate::base::timestamp::DAY_MS;

#[cfg(test)]
mod tests {
    use super::SurveyScore::{Csat, Nps};

    #[test]
    fn the_mean_of_all_answers_is_the_score() {
        let answers = [10.0, 9.0, 8.0, 7.0, 6.0, 0.0];
        assert_eq!(answers.map(|answer| Nps.of(answer)), [100.0, 100.0, 0.0, 0.0, -100.0, -100.0]);
        assert_eq!([5.0, 4.0, 3.0].map(|answer| Csat.of(answer)), [100.0, 100.0, 0.0]);
    }
}
