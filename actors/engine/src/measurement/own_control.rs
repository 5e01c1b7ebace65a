//! The control group of one offer or journey: a holdout that withholds nothing else. Only that shows what the item adds.

use crate::policy::holdout::MarketingAction;
use playbook::experiments::Holdout;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::{Journey, Playbook, Timestamp};

/// The control group of the item with this id.
#[derive(Clone, Copy)]
pub enum ControlGroup<'a> {
    Offer(&'a str),
    Journey(&'a str),
}

impl ControlGroup<'_> {
    /// The holdout that the console's editors manage.
    pub fn find(self, playbook: &Playbook) -> Option<&Holdout> {
        let rule = self.rule();
        let mut holdouts = playbook.holdouts.iter();
        holdouts
            .find(|holdout| holdout.matches.as_ref().is_some_and(|matches| *matches.public_text() == *rule))
    }

    /// That holdout, or else any other that withholds all of this item and nothing besides.
    pub fn find_exclusive(self, playbook: &Playbook, now: Timestamp) -> Option<&Holdout> {
        let is_exclusive = |holdout: &&Holdout| {
            let coverage = Coverage { holdout, playbook, now };
            match self {
                ControlGroup::Offer(id) => {
                    playbook.offer(id).is_some_and(|offer| coverage.is_only_offer(offer))
                }
                ControlGroup::Journey(id) => {
                    playbook.journeys.get(id).is_some_and(|journey| coverage.is_only_journey(journey))
                }
            }
        };
        let mut partial = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_some());
        self.find(playbook).or_else(|| partial.find(is_exclusive))
    }

    /// The rule of the holdout that the editors manage.
    pub fn rule(self) -> String {
        let (field, id) = match self {
            ControlGroup::Offer(id) => ("offer", id),
            ControlGroup::Journey(id) => ("journey", id),
        };
        format!("c.{field} == '{}'", id.replace('\\', "\\\\").replace('\'', "\\'"))
    }
}

/// What a holdout withholds.
struct Coverage<'a> {
    holdout: &'a Holdout,
    playbook: &'a Playbook,
    now: Timestamp,
}

impl Coverage<'_> {
    fn is_only_offer(&self, offer: &Offer) -> bool {
        let is_other = |action: &&Action| !matches!(action, Action::Offer(step) if step.offer == offer.id);
        let covers_other_steps = |journey: &Journey| {
            actions(journey).filter(is_other).any(|action| self.covers_step(journey, action) == Some(true))
        };
        self.covers_offer(offer)
            && !self.playbook.offers.iter().any(|other| other.id != offer.id && self.covers_offer(other))
            && !self.playbook.journeys.iter().any(|journey| covers_other_steps(journey))
    }

    fn is_only_journey(&self, journey: &Journey) -> bool {
        let covers_any = |journey: &Journey| {
            actions(journey).any(|action| self.covers_step(journey, action) == Some(true))
        };
        let is_step = |offer: &Offer| {
            actions(journey).any(|action| matches!(action, Action::Offer(step) if step.offer == offer.id))
        };
        covers_any(journey)
            && actions(journey).all(|action| self.covers_step(journey, action) != Some(false))
            && !self.playbook.journeys.iter().any(|other| other.id != journey.id && covers_any(other))
            && !self.playbook.offers.iter().any(|offer| self.covers_offer(offer) && !is_step(offer))
    }

    fn covers_offer(&self, offer: &Offer) -> bool {
        MarketingAction::from_offer(offer, self.playbook, self.now).is_covered_by(self.holdout)
    }

    /// `None` for a step that is no marketing.
    fn covers_step(&self, journey: &Journey, action: &Action) -> Option<bool> {
        let marketing = MarketingAction::from_action(journey, action, self.playbook, self.now)?;
        marketing.can_be_withheld().then(|| marketing.is_covered_by(self.holdout))
    }
}

fn actions(journey: &Journey) -> impl Iterator<Item = &Action> {
    journey.steps.iter().map(|step| &step.action)
}
