//! Which control group keeps a piece of marketing from a customer: the one rule for offers, journey messages and journey orders.
//!
//! Asked when a decision is taken, when a contact is reserved and dispatched, when a journey orders, and when reports assign groups.

use crate::customer::contact_history::{Contact, EXTERNAL, MESSAGE};
use crate::decision::clearance::Objection;
use crate::decision::protection::is_service;
use playbook::arms::{BUCKETS, is_in, is_in_run_control};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::experiments::Holdout;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::vocabulary::OWN;
use playbook::{Facts, Journey, Playbook, Scalar};

/// Something that reaches a customer, as a holdout's `match` sees it.
#[derive(Clone, Copy)]
pub struct Marketing<'a> {
    playbook: &'a Playbook,
    now: Timestamp,
    /// The offer, or the journey.
    id: &'a str,
    purpose: &'a str,
    offer: Option<&'a Offer>,
    /// The use case of the journey that it comes from.
    use_case: Option<&'a Name>,
}

impl<'a> Marketing<'a> {
    pub fn offer(offer: &'a Offer, playbook: &'a Playbook, now: Timestamp) -> Self {
        Marketing {
            playbook,
            now,
            id: &offer.id,
            purpose: &offer.purpose,
            offer: Some(offer),
            use_case: None,
        }
    }

    /// A message or an order of a journey.
    pub fn step(journey: &'a str, purpose: &'a str, playbook: &'a Playbook, now: Timestamp) -> Self {
        Marketing { playbook, now, id: journey, purpose, offer: None, use_case: None }.in_journey(journey)
    }

    /// What a step of a journey brings to the customer; `None`: nothing.
    pub fn of_action(
        journey: &'a Journey,
        action: &'a Action,
        playbook: &'a Playbook,
        now: Timestamp,
    ) -> Option<Self> {
        match action {
            Action::Offer(step) => {
                Some(Marketing::offer(playbook.offer(&step.offer)?, playbook, now).in_journey(&journey.id))
            }
            Action::Message(step) => Some(Marketing::step(&journey.id, &step.purpose, playbook, now)),
            Action::Order(_) => Some(Marketing::step(&journey.id, &journey.purpose, playbook, now)),
            _ => None,
        }
    }

    /// What a contact is about; `None`: another tool made it, or its offer is gone.
    pub fn of_contact(contact: &'a Contact, playbook: &'a Playbook, now: Timestamp) -> Option<Self> {
        match &*contact.kind {
            EXTERNAL => None,
            MESSAGE => Some(Marketing::step(&contact.offer, &contact.purpose, playbook, now)),
            _ => Some(Marketing::offer(playbook.offer(&contact.offer)?, playbook, now)),
        }
    }

    /// The same, as a part of a journey.
    #[must_use]
    pub fn in_journey(self, journey: &str) -> Self {
        Marketing { use_case: self.playbook.results.use_case_of_journey.get(journey), ..self }
    }

    /// Whether a control group does not get it. Service reaches every group.
    pub fn is_covered_by(&self, holdout: &Holdout) -> bool {
        !is_service(self.purpose)
            && (holdout.matches.as_ref().is_none_or(|rule| rule.holds(self) == Some(true))
                || self.use_case.is_some() && self.use_case == holdout.use_case.as_ref())
    }

    /// The control groups that do not get it, universal ones first.
    pub fn holdouts(self) -> impl Iterator<Item = &'a Holdout> {
        in_order(self.playbook).filter(move |holdout| self.is_covered_by(holdout))
    }

    /// The share of customers whom no control group keeps it from.
    pub fn treated_share(self) -> f64 {
        self.holdouts().map(|holdout| 1.0 - f64::from(holdout.buckets) / BUCKETS as f64).product()
    }

    /// The control group that keeps it from this customer.
    pub fn holdout_of(self, customer: &str) -> Option<&'a Holdout> {
        self.holdouts().find(|holdout| is_in(holdout, customer))
    }
}

/// All control groups, universal ones first.
pub fn in_order(playbook: &Playbook) -> impl Iterator<Item = &Holdout> {
    let universal = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none());
    universal.chain(playbook.holdouts.iter().filter(|holdout| holdout.matches.is_some()))
}

/// The campaign run that makes this request, if the customer is in its own control group.
pub(crate) fn withholding_run<'a>(request: &'a DecisionRequest, customer: &str) -> Option<&'a Name> {
    let terms = request.run.as_ref()?;
    is_in_run_control(&terms.run, terms.control_buckets, customer).then_some(&terms.run)
}

/// Keeps a contact from a customer in a control group.
pub(crate) fn objection(
    contact: &Contact,
    customer: &str,
    playbook: &Playbook,
    now: Timestamp,
) -> Option<Objection> {
    let holdout = Marketing::of_contact(contact, playbook, now)?.holdout_of(customer)?;
    let detail = format!("the customer is in control group {}", holdout.id);
    Some(Objection { code: "holdout", detail, until: None, on_hit: None })
}

impl Facts for Marketing<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        Some(Scalar::Word(match path {
            "purpose" => self.purpose,
            "offer" => self.id,
            "owner" => self.offer.map_or(OWN, |offer| &offer.owner),
            "family" => self.offer.map_or("", |offer| &offer.family),
            "group" => self.offer.map_or("", |offer| &offer.group),
            "kind" => self.offer.map_or(MESSAGE, |offer| offer.kind.word()),
            _ => return None,
        }))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
