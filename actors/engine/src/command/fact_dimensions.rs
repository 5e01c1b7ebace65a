//! Adds report dimensions to facts: the customer's segments and arm, our cost, and the partner's fee.
//!
//! They are stored in the fact, so that past counts are unaffected when a price or rule changes.

use crate::command::attribution::acceptance_cost;
use crate::command::outcome::{Outcome, Turn};
use crate::command::results::REACHED;
use crate::customer::Customer;
use crate::customer::contact_history::{Charge, Contact};
use crate::customer::fact::{Fact, FactFields, FactKind};
use crate::decision::context::CaseFacts;
use learning::active::Active;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::value::Name;
use playbook::outcomes::WITHIN_MS;
use playbook::phases::parse_report_id;

impl Customer {
    /// Completes the turn's facts that reports count.
    pub(super) fn mark_facts(&self, turn: Turn<'_>, outcome: &mut Outcome) {
        if !outcome.facts.iter().any(is_counted) {
            return;
        }
        let playbook = &*turn.active.playbook;
        let segments = self.segments(turn);
        for fact in outcome.facts.iter_mut().filter(|fact| is_counted(fact)) {
            let mut body = std::mem::take(&mut fact.body);
            if !segments.is_empty() {
                body = body.with("segments", segments.clone());
            }
            // A decision says by itself in which arm it was taken.
            let is_holdout = |id: &str| playbook.holdouts.iter().any(|holdout| *holdout.id == *id);
            let arm_at = |at| {
                self.trials
                    .results
                    .experiment_at(at, WITHIN_MS, |id| !is_holdout(id) && turn.active.phases.includes(id, at))
            };
            let counted = (fact.kind != FactKind::Decision).then_some(fact.at);
            if let Some((experiment, arm)) = counted.and_then(arm_at) {
                let experiment = Name::from(parse_report_id(experiment).0);
                body = body.with("experiment", &experiment).with("experiment_arm", arm);
            }
            let contact = fact.personal.text("contact_id").and_then(|id| self.contacts.get(id));
            fact.body = with_money(body, contact, turn.active);
        }
    }

    /// The segments of the playbook that the customer is in.
    pub(super) fn segments(&self, turn: Turn<'_>) -> Vec<Name> {
        let rules = &turn.active.playbook.results.segments;
        if rules.is_empty() {
            return Vec::new();
        }
        let request = DecisionRequest::plain("", Direction::Inbound);
        // A customer without consent to profiling is in no segment.
        let basis = self.basis_at(ANY_CHANNEL, &turn.active.playbook, turn.now);
        let facts = CaseFacts { basis, ..self.facts_at(&request, turn) };
        let is_in = rules.iter().filter(|segment| segment.matches.holds(&facts) == Some(true));
        is_in.map(|segment| Name::clone(&segment.id)).collect()
    }
}

fn is_counted(fact: &Fact) -> bool {
    matches!(fact.kind, FactKind::Decision | FactKind::Contact | FactKind::Response | FactKind::Outcome)
}

/// Whether the fact is the first to show that its message was sent.
fn proves_sent(body: &FactFields) -> bool {
    match body.names(REACHED) {
        Some(stages) => stages.iter().any(|stage| **stage == *"sent"),
        None => body.text("state").is_some_and(|state| **state == *"sent"),
    }
}

/// A message costs when it is sent, an offer when it is accepted; that is also when a partner owes for it.
fn with_money(body: FactFields, contact: Option<&Contact>, active: &Active) -> FactFields {
    let playbook = &*active.playbook;
    let sent = contact.filter(|_| proves_sent(&body)).map(|contact| Charge::from_contact(contact, playbook));
    let of_message = sent.map(|charge| charge.cost).filter(|cost| *cost > 0.0);
    let body = body
        .with_some("parts", sent.map(|charge| f64::from(charge.parts)))
        .with_some("message_cost", of_message);
    let is_yes = body.text("response").is_some_and(|said| **said == *"accepted") && body.flag("applied");
    let offer = body.text("offer").filter(|_| is_yes).and_then(|id| active.offer_or_removed(id));
    let of_offer = acceptance_cost(offer, contact.filter(|_| is_yes));
    let partner_pays = offer.and_then(|offer| offer.extras.as_ref()?.partner_pays);
    let partner = offer.and_then(|offer| offer.partner()).filter(|_| partner_pays.is_some());
    body.with_some("cost", of_message.into_iter().chain(of_offer).reduce(|one, other| one + other))
        .with_some("partner", partner)
        .with_some("partner_pays", partner_pays)
}
