//! Caps with `counts: accepted`: a stock, of all customers or of a household, of which each acceptance takes a unit. Presenting the
//! offer takes none, and stops when the stock is exhausted.

use crate::command::outcome::Turn;
use crate::command::respond::{Response, ResponseTarget};
use crate::customer::Customer;
use crate::customer::contact_history::ReceiptEffect;
use crate::decision::Basis;
use crate::decision::contact_policy::{SendingSpan, is_capped};
use crate::decision::context::CaseFacts;
use crate::decision::totals::{TakenUnit, units_of};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::rules::PastResponse;
use playbook::{Facts, Scalar, TagNumber, TagValue};

/// An acceptance came when its stock was used up.
pub const OUT_OF_STOCK: Word = "out_of_stock";

impl Customer {
    /// The units that a response takes: none, unless it is the first acceptance of its offer.
    pub(super) fn stock_taken_by(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Vec<TakenUnit> {
        if response.kind != ResponseKind::Accepted || !turn.active.playbook.caps.iter().any(is_stock) {
            return Vec::new();
        }
        let (offer, at) = (&target.subject.offer, response.at.unwrap_or(turn.now));
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let is_first =
            contact.is_none_or(|one| one.clone().record(response.kind, at) == ReceiptEffect::First);
        // An agent and the customer may both report the same acceptance.
        let decision_id = self.response_decision_id(response, target);
        if !is_first || decision_id.is_some_and(|id| self.orders().of_acceptance(id, offer).is_some()) {
            return Vec::new();
        }
        let request = match (contact, self.presentation(response)) {
            (Some(contact), _) => DecisionRequest {
                line: contact.line.clone(),
                ..DecisionRequest::plain(Name::clone(&contact.channel), contact.direction)
            },
            (None, Some(shown)) => DecisionRequest::plain(shown.channel, shown.direction),
            (None, None) => DecisionRequest::plain("", Direction::Inbound),
        };
        self.stock_of(offer, &request, turn)
    }

    /// The units that an acceptance of this offer would take now.
    pub(super) fn stock_of(&self, offer: &Name, request: &DecisionRequest, turn: Turn<'_>) -> Vec<TakenUnit> {
        let (playbook, now) = (&*turn.active.playbook, turn.now);
        let mut taken = Vec::new();
        for cap in playbook.caps.iter().filter(|cap| is_stock(cap)) {
            let may_profile = self.consents.permits_profiling(&request.channel, &playbook.default_bases, now);
            let basis = if may_profile { Basis::Full } else { Basis::ContextOnly };
            let case = CaseFacts {
                customer: self,
                playbook,
                request,
                basis,
                now,
                offer: turn.active.offer_or_removed(offer),
            };
            // As for every cap, a rule that needs tags which may not be used applies.
            let is_blind = !may_profile && cap.matches.is_profiling();
            if case.offer.is_none_or(|offer| is_capped(&offer.purpose))
                && cap.matches.holds(&AcceptanceFacts { case, offer }).unwrap_or(is_blind)
            {
                let moment = SendingSpan { from: now, until: now.plus_ms(1) };
                let units = units_of(cap, self, moment, &playbook.tenant.zone);
                taken.extend(units.into_iter().map(|unit| TakenUnit { unit, limit: cap.limit }));
            }
        }
        taken
    }
}

fn is_stock(cap: &Cap) -> bool {
    cap.counts == CountedContacts::Accepted
}

/// Knows the offer's id even when the playbook has dropped the offer, which can still be accepted.
struct AcceptanceFacts<'a> {
    case: CaseFacts<'a>,
    offer: &'a Name,
}

impl Facts for AcceptanceFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.case.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        if path == "offer" { Some(Scalar::Word(self.offer)) } else { self.case.context(path) }
    }

    fn owns(&self, product: &str) -> bool {
        self.case.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.case.responded(past)
    }

    fn now(&self) -> Timestamp {
        self.case.now
    }
}
