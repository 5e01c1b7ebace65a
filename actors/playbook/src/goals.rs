//! The one goal of an offer, a journey or a campaign run: its headline in reports.
//!
//! `outcome` declares it, and otherwise it is derived. A goal only selects among figures that are counted anyway, so a change also applies
//! to past results.

use crate::base::decision_request::OfferFilter;
use crate::journeys::Action;
use crate::lawful::is_service;
use crate::offer::{Offer, OfferKind};
use crate::outcomes::{OutcomeDefinition, ResultRules};
use crate::statistics::difference::DesiredDirection;
use crate::{Journey, Name, Playbook};

/// The value of `outcome` that makes acceptances the goal.
pub const ACCEPTED: &str = "accepted";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Goal {
    /// An entry of the playbook's `outcomes`.
    Outcome(Name),
    /// The acceptance of an offer.
    Accepted,
    /// A `goal` of a journey's step or exit.
    Journey(Name),
}

impl Goal {
    /// The name by which `outcome` declares it.
    pub fn id(&self) -> &str {
        match self {
            Goal::Outcome(id) | Goal::Journey(id) => id,
            Goal::Accepted => ACCEPTED,
        }
    }
}

/// The settings of a campaign run that determine its goal.
#[derive(Clone, Copy, Debug)]
pub struct RunContent<'a> {
    pub outcome: Option<&'a str>,
    pub journey: Option<&'a str>,
    pub offers: Option<&'a OfferFilter>,
    pub purpose: &'a str,
}

impl Playbook {
    /// Acceptances, unless the offer declares a goal or is only a campaign's message.
    pub fn offer_goal(&self, offer: &Offer) -> Goal {
        if offer.is_campaign_only() {
            return self.message_goal(offer);
        }
        self.results.goal_of_offer.get(&offer.id).cloned().unwrap_or(Goal::Accepted)
    }

    /// `None` for a journey that only informs.
    pub fn journey_goal(&self, journey: &Journey) -> Option<Goal> {
        let exit_outcome = || {
            let ends_journey = |outcome: &&OutcomeDefinition| {
                journey
                    .exits
                    .iter()
                    .filter_map(|exit| exit.on.as_ref())
                    .any(|on| outcome.event_type() == Some(on))
            };
            self.results.gains().find(ends_journey).map(|outcome| Goal::Outcome(outcome.id.clone()))
        };
        let has_offer = journey.steps.iter().any(|step| matches!(step.action, Action::Offer(_)));

        let declared = self.results.goal_of_journey.get(&journey.id).cloned();
        declared
            .or_else(|| journey.goals().next().cloned().map(Goal::Journey))
            .or_else(|| has_offer.then_some(Goal::Accepted))
            .or_else(exit_outcome)
    }

    /// `None` for a run that only informs. A declared outcome that has since been removed is ignored.
    pub fn run_goal(&self, run: RunContent<'_>) -> Option<Goal> {
        if let Some(goal) = run.outcome.and_then(|id| self.results.goal(id)) {
            return Some(goal);
        }
        if let Some(journey) = run.journey {
            return self.journey_goal(self.journeys.get(journey)?);
        }

        let offers = match run.offers {
            Some(OfferFilter::Offers(ids)) => Vec::from_iter(ids.iter().filter_map(|id| self.offer(id))),
            Some(OfferFilter::UseCase(id)) => {
                let members = self.results.use_case_of.iter().filter(|(_, use_case)| *use_case == id);
                members.filter_map(|(offer, _)| self.offer(offer)).collect()
            }
            None => Vec::new(),
        };
        let has_declared = offers.iter().any(|offer| self.results.goal_of_offer.contains_key(&offer.id));
        if is_service(run.purpose) && !has_declared {
            return None;
        }

        let mut goals = offers.into_iter().map(|offer| self.message_goal(offer));
        let shared = goals.next().filter(|first| goals.all(|goal| goal == *first));
        Some(shared.unwrap_or_else(|| self.results.sales_goal()))
    }

    /// The goal of sending an offer. Unless an acceptance is the sale, customers buy it elsewhere, such as in the shop that it links to.
    fn message_goal(&self, offer: &Offer) -> Goal {
        let is_sold_elsewhere = offer.kind == OfferKind::Offer
            && !is_service(&offer.purpose)
            && offer.order().is_none()
            && offer.accepted_by().is_none()
            && offer.price_plan().is_none();

        match self.results.goal_of_offer.get(&offer.id) {
            Some(declared) => declared.clone(),
            None if is_sold_elsewhere => self.results.sales_goal(),
            None => Goal::Accepted,
        }
    }
}

impl ResultRules {
    /// The outcome of this name, or acceptances.
    pub fn goal(&self, id: &str) -> Option<Goal> {
        let outcome = self.outcome(id).map(|outcome| Goal::Outcome(outcome.id.clone()));
        outcome.or_else(|| (id == ACCEPTED).then_some(Goal::Accepted))
    }

    /// The names that [`ResultRules::goal`] knows.
    pub fn goal_ids(&self) -> impl Iterator<Item = &str> {
        let outcomes = self.outcomes.iter().map(|outcome| &*outcome.id);
        outcomes.filter(|id| *id != ACCEPTED).chain([ACCEPTED])
    }

    /// The outcomes of which more are better, except surveys.
    pub fn gains(&self) -> impl Iterator<Item = &OutcomeDefinition> {
        let outcomes = self.outcomes.iter();
        outcomes
            .filter(|outcome| outcome.desired_direction == DesiredDirection::More && outcome.score.is_none())
    }

    /// The only gain, or the only one with a worth. Where that is ambiguous, acceptances.
    fn sales_goal(&self) -> Goal {
        let mut gains = Vec::from_iter(self.gains());
        if gains.len() > 1 {
            gains.retain(|outcome| outcome.worth.is_some());
        }

        match gains[..] {
            [outcome] => Goal::Outcome(outcome.id.clone()),
            _ => Goal::Accepted,
        }
    }
}

impl Journey {
    /// Its own goals, the main one first: those of its exits, then those of its steps from the last.
    pub fn goals(&self) -> impl Iterator<Item = &Name> {
        let of_steps = self.steps.iter().rev().filter_map(|step| match &step.action {
            Action::Goal { name, .. } => Some(name),
            _ => None,
        });
        self.exits.iter().filter_map(|exit| exit.goal.as_ref()).chain(of_steps)
    }
}
