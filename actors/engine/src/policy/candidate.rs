//! The contact that the policy is asked about, as the input to its rules.
//!
//! Deciding and sending evaluate the same rules. Wherever they differ, the code matches on [`Occasion`].

use crate::effects::Basis;
use crate::policy::caps::{counts_against, is_capped, is_evaluated_on_reservation};
use crate::policy::totals::is_quota;
use crate::profile::context::{ContactInputs, DecisionInputs, origin_field, request_field};
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::{Contact, ContactEntry, Customer, Revision};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::contact_rules::Cap;
use playbook::fields::{ORIGIN_CAMPAIGN, ORIGIN_FIELDS, STORED_CONTACT_FIELDS, is_origin_path};
use playbook::offer::Offer;
use playbook::rules::PastResponse;
use playbook::{Name, Playbook, Rule, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

/// Why the policy is asked. Quotas and the room for another contact are checked only when a contact is reserved.
#[derive(Clone, Copy)]
pub enum Occasion<'a> {
    /// A decision looks for an offer. It may be a replay.
    Deciding { request: &'a DecisionRequest, revision: Revision },
    /// A contact is about to be sent: a reserved one, or a journey's new message.
    /// The outbox keeps the request of an offer; that of a sender with its own queue is unknown.
    Sending { contact: &'a Contact, request: Option<&'a DecisionRequest> },
}

/// An offer in a decision, or a contact that is about to be sent.
#[derive(Clone, Copy)]
pub struct Candidate<'a> {
    pub customer: &'a Customer,
    pub playbook: &'a Playbook,
    pub now: Timestamp,
    pub occasion: Occasion<'a>,
    pub channel: &'a Name,
    /// Empty while a decision has no offer.
    pub purpose: &'a str,
    pub offer: Option<&'a Offer>,
    /// Whether rules may read tags and responses.
    pub may_profile: bool,
}

impl<'a> Candidate<'a> {
    pub fn from_decision(inputs: DecisionInputs<'a>, revision: Revision) -> Self {
        let DecisionInputs { customer, playbook, request, basis, now, offer, .. } = inputs;
        Candidate {
            customer,
            playbook,
            now,
            occasion: Occasion::Deciding { request, revision },
            channel: &request.channel,
            purpose: offer.map_or("", |offer| &offer.purpose),
            offer,
            may_profile: basis == Basis::Full,
        }
    }

    pub fn from_contact(
        contact: &'a Contact,
        customer: &'a Customer,
        playbook: &'a Playbook,
        now: Timestamp,
    ) -> Self {
        // A journey or another tool's campaign may have the id of an offer.
        let is_offer = !matches!(&*contact.kind, MESSAGE | EXTERNAL);
        let request = customer.outbox.message(&contact.id).and_then(|message| message.request.as_deref());
        Candidate {
            customer,
            playbook,
            now,
            occasion: Occasion::Sending { contact, request },
            channel: &contact.channel,
            purpose: &contact.purpose,
            offer: if is_offer { playbook.offer(&contact.offer) } else { None },
            may_profile: customer.consents.permits_profiling(&contact.channel, playbook, now),
        }
    }

    /// Quiet hours and other tools' contacts do not restrict a customer who has come to us.
    pub fn is_inbound(&self) -> bool {
        matches!(self.occasion, Occasion::Deciding { request, .. } if request.direction == Direction::Inbound)
    }

    /// Whether the policy of this revision applies. Only a decision may follow an earlier one.
    pub fn follows(&self, revision: Revision) -> bool {
        !matches!(self.occasion, Occasion::Deciding { revision: decided_in, .. } if decided_in < revision)
    }

    /// Whether the rule of a cap or of quiet hours applies. It does if it needs inputs that may not be used or are no longer known, so
    /// that neither leads to more contacts.
    pub fn is_subject_to(&self, rule: &Rule) -> bool {
        if let Some(holds) = rule.holds(self) {
            return holds;
        }
        if !self.may_profile && rule.is_profiling() {
            return true;
        }

        let Occasion::Sending { contact, request } = self.occasion else { return false };
        // A journey's message has no request, so only its origin is unknown, and only to rules before edition 3.
        let is_origin_name = |path: &str| ORIGIN_FIELDS.iter().any(|(name, _)| *name == path);
        let lacks_origin = rule.reads_context().iter().any(|path| is_origin_name(path));
        let lacks_request = request.is_none() && (*contact.kind != *MESSAGE || lacks_origin);
        (lacks_request && rule.reads_request())
            || ContactInputs::new(contact, &self.playbook.vocabulary).has_unknown_fields()
    }

    /// Whether a cap counts the candidate. A contact counts as it was when it was reserved.
    pub fn counts_in(&self, cap: &Cap) -> bool {
        match self.occasion {
            Occasion::Deciding { .. } => is_capped(self.purpose) && self.is_subject_to(&cap.matches),
            Occasion::Sending { contact, .. } => {
                counts_against(cap, &ContactEntry::from_contact(contact), &self.playbook.vocabulary)
            }
        }
    }

    /// The matching caps whose rules read what a contact does not store. A new contact stores their ids instead.
    pub fn matched_caps(&self) -> Vec<Name> {
        let stored =
            self.playbook.caps.iter().filter(|cap| !is_quota(cap) && is_evaluated_on_reservation(cap));
        stored.filter(|cap| self.is_subject_to(&cap.matches)).map(|cap| Name::clone(&cap.id)).collect()
    }

    /// A field of the origin that a decision's contact will get from `Customer::offer_origin`.
    fn origin_field(&self, request: &'a DecisionRequest, path: &str) -> Option<&'a str> {
        if let Some(origin) = &request.explicit_origin {
            return origin_field(origin, path);
        }
        if let Some(params) = &request.run {
            return (path == ORIGIN_CAMPAIGN).then_some(&*params.run);
        }

        let instance = self.customer.journeys.offering(&self.offer?.id)?;
        if path == ORIGIN_CAMPAIGN {
            instance.entered_by.as_ref().map(|round| &*round.run)
        } else {
            Some(&*instance.journey)
        }
    }
}

impl RuleInputs for Candidate<'_> {
    fn arithmetic(&self) -> Arithmetic {
        self.customer.arithmetic
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        if self.may_profile { self.customer.fresh_tag(tag, self.playbook, self.now) } else { None }
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        match self.occasion {
            Occasion::Deciding { request, .. } if is_origin_path(path) => {
                Some(Scalar::Name(self.origin_field(request, path).unwrap_or_default()))
            }
            Occasion::Deciding { request, .. } => request_field(request, self.offer, self.playbook, path),
            Occasion::Sending { request: Some(request), .. }
                if !STORED_CONTACT_FIELDS.contains(&path) && !is_origin_path(path) =>
            {
                request_field(request, None, self.playbook, path)
            }
            Occasion::Sending { contact, .. } => {
                ContactInputs::new(contact, &self.playbook.vocabulary).field(path)
            }
        }
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product, self.playbook, self.now())
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.may_profile.then(|| self.customer.refusals.has_response(past, self.now))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.playbook, self.now))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
