//! Adds the outcome of a turn to the timeline, with the engine's reason for everything that it withholds or delays.

use super::Simulator;
use crate::timeline::RecordKind;
use engine::decision::reasons::main_reason::main_reason;
use engine::state::Customer;
use engine::state::fact::{Fact, FactKind};
use engine::state::orders::order::OrderState;
use engine::state::sending::wait::WaitReason;
use engine::turn::Reply;
use engine::turn::outcome::Outcome;
use playbook::base::customer_id::CustomerId;
use playbook::replies::ReplyIntent;

impl Simulator {
    pub(super) fn record_outcome(&mut self, id: &CustomerId, outcome: &Outcome) {
        let customer = self.customer(id);
        let decisions =
            outcome.effects.decisions.iter().map(|logged| RecordKind::Decision(Box::new(logged.clone())));
        let orders = outcome.effects.orders.iter().filter(|order| order.state != OrderState::Waiting);
        let orders = orders.map(|order| RecordKind::OrderState(Box::new(order.clone())));
        let facts = outcome.effects.facts.iter().filter_map(|fact| from_fact(fact, &customer));
        let facts = facts.filter(|record| !repeats_empty_decision(record, outcome));
        for kind in from_reply(&outcome.reply).into_iter().chain(orders).chain(facts).chain(decisions) {
            self.record(Some(id), kind);
        }
        if outcome.effects.changed {
            self.record_waiting(&customer);
        }
    }

    /// Records each waiting message once per reason.
    fn record_waiting(&mut self, customer: &Customer) {
        let id = customer.customer_id();
        for pending in customer.pending_dispatches(&self.active.playbook, self.now) {
            let pending = pending.with_holds(&self.active.holds, &self.active.playbook);
            let subject =
                pending.origin.as_ref().map_or_else(|| pending.channel.to_string(), ToString::to_string);
            let code = pending.reason.as_str();
            let key = (id.clone(), pending.since, subject.clone(), code);
            if pending.reason != WaitReason::InFlight && self.waiting.insert(key) {
                self.record(Some(id), RecordKind::Waiting { subject, code });
            }
        }
    }
}

/// An empty decision has its own record, so its reason would count twice.
fn repeats_empty_decision(record: &RecordKind, outcome: &Outcome) -> bool {
    let RecordKind::Withheld { subject, code, .. } = record else { return false };
    outcome.effects.decisions.iter().any(|logged| {
        logged.decision.items.is_empty()
            && logged.request.origin().to_string() == *subject
            && main_reason(&logged.decision.withheld, logged.decision.basis) == code.as_str()
    })
}

fn from_reply(reply: &Reply) -> Option<RecordKind> {
    match reply {
        Reply::Response(outcome) => {
            Some(RecordKind::withheld("response", outcome.code?, outcome.detail.as_deref()))
        }
        Reply::TextReceived(outcome)
            if outcome.meaning == ReplyIntent::Unknown
                && outcome.code.is_none()
                && !outcome.is_event_applied =>
        {
            Some(RecordKind::withheld(
                "reply",
                "no_keyword",
                Some("the text is not among the playbook's replies"),
            ))
        }
        Reply::TextReceived(outcome) => {
            Some(RecordKind::withheld("reply", outcome.code?, outcome.detail.as_deref()))
        }
        _ => None,
    }
}

fn from_fact(fact: &Fact, customer: &Customer) -> Option<RecordKind> {
    let text = |field: &str| fact.body.text(field).cloned();
    match (fact.kind, text("code")) {
        // The reply has the code of a response.
        (FactKind::Response, _) => None,
        (_, Some(code)) if !fact.body.flag("retracted") => {
            let subject = ["origin", "order", "journey", "channel"].into_iter().find_map(text)?;
            let unsent =
                customer.outbox.unsent().iter().rfind(|unsent| unsent.at == fact.at && unsent.code == code);
            Some(RecordKind::withheld(&subject, &code, unsent.map(|unsent| unsent.detail.as_str())))
        }
        (FactKind::Journey, None) => Some(RecordKind::Journey {
            journey: text("journey")?,
            event: text("event")?,
            detail: ["goal", "reason", "step"].into_iter().find_map(text)?,
        }),
        _ => None,
    }
}
