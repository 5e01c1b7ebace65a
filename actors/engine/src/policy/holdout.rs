//! Determines which holdout withholds marketing from a customer. Offers, journey messages and journey orders share this rule.
//!
//! It is evaluated for decisions, when a contact is reserved and dispatched, when a journey places an order, and when reports assign
//! groups.

use crate::state::Contact;
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use playbook::arms::{BUCKETS, is_in_holdout, is_in_run_control};
use playbook::base::decision_request::DecisionRequest;
use playbook::experiments::Holdout;
use playbook::journeys::Action;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::vocabulary::OWN;
use playbook::{Journey, Name, Playbook, RuleInputs, Scalar, Timestamp};

/// An offer, message or order, as the input to a holdout's `match` rule.
#[derive(Clone, Copy)]
pub struct MarketingAction<'a> {
    playbook: &'a Playbook,
    now: Timestamp,
    /// The id of the offer or journey.
    id: &'a str,
    purpose: &'a str,
    offer: Option<&'a Offer>,
    /// The originating journey.
    journey: Option<&'a str>,
    /// The use case of the originating journey.
    use_case: Option<&'a Name>,
}

impl<'a> MarketingAction<'a> {
    pub fn from_offer(offer: &'a Offer, playbook: &'a Playbook, now: Timestamp) -> Self {
        MarketingAction {
            playbook,
            now,
            id: &offer.id,
            purpose: &offer.purpose,
            offer: Some(offer),
            journey: None,
            use_case: None,
        }
    }

    /// A message or an order of a journey.
    pub fn from_step(journey: &'a str, purpose: &'a str, playbook: &'a Playbook, now: Timestamp) -> Self {
        MarketingAction { playbook, now, id: journey, purpose, offer: None, journey: None, use_case: None }
            .in_journey(journey)
    }

    /// Returns `None` if the journey step delivers nothing to the customer.
    pub fn from_action(
        journey: &'a Journey,
        action: &'a Action,
        playbook: &'a Playbook,
        now: Timestamp,
    ) -> Option<Self> {
        match action {
            Action::Offer(step) => Some(
                MarketingAction::from_offer(playbook.offer(&step.offer)?, playbook, now)
                    .in_journey(&journey.id),
            ),
            Action::Message(step) => {
                Some(MarketingAction::from_step(&journey.id, &step.purpose, playbook, now))
            }
            Action::Order(_) => {
                Some(MarketingAction::from_step(&journey.id, &journey.purpose, playbook, now))
            }
            _ => None,
        }
    }

    /// Returns `None` if an external tool made the contact, or its offer no longer exists.
    pub fn from_contact(contact: &'a Contact, playbook: &'a Playbook, now: Timestamp) -> Option<Self> {
        match &*contact.kind {
            EXTERNAL => None,
            MESSAGE => Some(MarketingAction::from_step(&contact.offer, &contact.purpose, playbook, now)),
            _ => Some(MarketingAction::from_offer(playbook.offer(&contact.offer)?, playbook, now)),
        }
    }

    /// Attributes the action to a journey.
    #[must_use]
    pub fn in_journey(self, journey: &'a str) -> Self {
        let use_case = self.playbook.results.use_case_of_journey.get(journey);
        MarketingAction { journey: Some(journey), use_case, ..self }
    }

    /// False for service messages.
    pub fn can_be_withheld(&self) -> bool {
        !is_service(self.purpose)
    }

    /// Whether the holdout withholds this action.
    pub fn is_covered_by(&self, holdout: &Holdout) -> bool {
        self.can_be_withheld()
            && (holdout.matches.as_ref().is_none_or(|rule| rule.holds(self) == Some(true))
                || self.use_case.is_some() && self.use_case == holdout.use_case.as_ref())
    }

    /// The holdouts that withhold this action, universal ones first.
    pub fn holdouts(self) -> impl Iterator<Item = &'a Holdout> {
        ordered_holdouts(self.playbook).filter(move |holdout| self.is_covered_by(holdout))
    }

    /// The share of customers who are in none of this action's holdouts.
    pub fn treated_share(self) -> f64 {
        self.holdouts().map(|holdout| 1.0 - f64::from(holdout.buckets) / BUCKETS as f64).product()
    }

    /// The holdout that withholds this action from the customer.
    pub fn applicable_holdout(self, customer: &str) -> Option<&'a Holdout> {
        self.holdouts().find(|holdout| is_in_holdout(holdout, customer))
    }
}

/// All control groups, universal ones first.
pub fn ordered_holdouts(playbook: &Playbook) -> impl Iterator<Item = &Holdout> {
    let universal = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none());
    universal.chain(playbook.holdouts.iter().filter(|holdout| holdout.matches.is_some()))
}

/// The campaign run that makes this request, if the customer is in its own control group.
pub(crate) fn withholding_run<'a>(request: &'a DecisionRequest, customer: &str) -> Option<&'a Name> {
    let params = request.run.as_ref()?;
    is_in_run_control(&params.run, params.control_buckets, customer).then_some(&params.run)
}

impl RuleInputs for MarketingAction<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        Some(Scalar::Name(match path {
            "purpose" => self.purpose,
            "offer" => self.id,
            "journey" => self.journey.unwrap_or_default(),
            "owner" => self.offer.map_or(OWN, |offer| &offer.owner),
            "family" => self.offer.map_or("", |offer| &offer.family),
            "group" => self.offer.map_or("", |offer| &offer.group),
            "kind" => self.offer.map_or(MESSAGE, |offer| offer.kind.as_str()),
            _ => return None,
        }))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
