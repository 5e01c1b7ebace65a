//! Caps with `counts: accepted`: a global or household stock from which each acceptance takes a unit. Presenting the offer takes none, and
//! stops when the stock is exhausted.

use crate::effects::{Basis, TakenUnit};
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::policy::caps::{SendingSpan, is_capped};
use crate::policy::totals::required_quota_units;
use crate::profile::context::DecisionInputs;
use crate::state::Revision;
use crate::state::profile::consent::ConsentRules;
use crate::state::{Customer, ReceiptEffect};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::contact_rules::{Cap, CountedContacts};
use playbook::rules::PastResponse;
use playbook::{Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp};

/// The acceptance arrived after the stock was exhausted.
pub const OUT_OF_STOCK: InternedStr = "out_of_stock";

impl Customer {
    /// The units that a response takes: none, unless it is the first acceptance of its offer.
    pub(crate) fn stock_taken_by(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Vec<TakenUnit> {
        if response.kind != ResponseKind::Accepted || !turn.active.playbook.caps.iter().any(is_stock) {
            return Vec::new();
        }
        let offer = &target.subject.offer;
        let at = response.at.unwrap_or(turn.now);
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let is_first =
            contact.is_none_or(|contact| contact.clone().record(response.kind, at) == ReceiptEffect::First);
        // An agent and the customer may both report the same acceptance.
        let decision_id = self.response_decision_id(response, target);
        if !is_first || decision_id.is_some_and(|id| self.orders().for_acceptance(id, offer).is_some()) {
            return Vec::new();
        }
        let request = match (contact, self.presentation(response)) {
            (Some(contact), _) => DecisionRequest {
                line: contact.line.clone(),
                ..DecisionRequest::new(Name::clone(&contact.channel), contact.direction)
            },
            (None, Some(presentation)) => DecisionRequest::new(presentation.channel, presentation.direction),
            (None, None) => DecisionRequest::new("", Direction::Inbound),
        };
        self.stock_units(offer, &request, turn)
    }

    /// The units that an acceptance of this offer would take now.
    pub(crate) fn stock_units(
        &self,
        offer: &Name,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Vec<TakenUnit> {
        let playbook = &*turn.active.playbook;
        let now = turn.now;
        let mut taken = Vec::new();
        for cap in playbook.caps.iter().filter(|cap| is_stock(cap)) {
            let rules = ConsentRules::for_revision(playbook, Revision::for_version(turn.version));
            let may_profile = self.consents.permits_profiling(&request.channel, rules, now);
            let basis = if may_profile { Basis::Full } else { Basis::ContextOnly };
            let inputs = DecisionInputs {
                basis,
                offer: turn.active.offer_or_removed(offer),
                ..self.decision_rule_inputs(request, turn)
            };
            // As for every cap, a rule counts as matching if it needs tags that may not be read.
            let lacks_tag_access = !may_profile && cap.matches.is_profiling();
            if inputs.offer.is_none_or(|offer| is_capped(&offer.purpose))
                && cap.matches.holds(&AcceptanceInputs { inputs, offer }).unwrap_or(lacks_tag_access)
            {
                let span = SendingSpan { from: now, until: now.plus_ms(1) };
                let units = required_quota_units(cap, self, span, &playbook.tenant.zone);
                taken.extend(units.into_iter().map(|unit| TakenUnit { unit, limit: cap.limit }));
            }
        }
        taken
    }
}

fn is_stock(cap: &Cap) -> bool {
    cap.counts == CountedContacts::Accepted
}

/// Supplies the offer's id even after its removal from the playbook, since it can still be accepted.
struct AcceptanceInputs<'a> {
    inputs: DecisionInputs<'a>,
    offer: &'a Name,
}

impl RuleInputs for AcceptanceInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.inputs.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        if path == "offer" { Some(Scalar::Name(self.offer)) } else { self.inputs.context(path) }
    }

    fn owns(&self, product: &str) -> bool {
        self.inputs.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.inputs.responded(past)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        self.inputs.zone()
    }

    fn now(&self) -> Timestamp {
        self.inputs.now
    }
}
