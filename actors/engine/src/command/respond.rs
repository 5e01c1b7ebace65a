//! Applies a response: updates the contact, suppresses rejected offers, and ends an answered top recommendation.

use crate::command::evidence::{is_learning_channel, no_response_at, outcome_change};
use crate::command::orders::OrderReceipt;
use crate::command::outcome::{Outcome, Turn};
use crate::command::response_window::{EXPIRED, Presentation, REPEATED};
use crate::command::results::REACHED;
use crate::command::stock::OUT_OF_STOCK;
use crate::command::tags::plausible_time;
use crate::command::targets::NEEDS_EVENT;
use crate::command::{Reply, facts, repeats};
use crate::customer::Customer;
use crate::customer::contact_history::{Contact, ReceiptEffect, Unit};
use crate::customer::dedupe::{IdHash, UsedFor};
use crate::customer::fact::{Fact, FactKind};
use crate::customer::feedback::AgentFeedback;
use crate::customer::outbox::Outbox;
use crate::customer::plans::{Acceptance, LedgerEntry};
use crate::customer::standing::StandingOffer;
use crate::customer::suppression::{Subject, SuppressionInput};
use crate::customer::targets::Target;
use crate::decision::best_hour::local_hour;
use crate::decision::totals::UnitMoves;
use learning::audience::Impression;
use learning::{OutcomeChange, Outcomes};
use playbook::Playbook;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::Word;

impl Customer {
    pub(super) fn on_response(&mut self, response: &Response, turn: Turn<'_>) -> Outcome {
        self.respond(response, None, turn)
    }

    /// Applies a response. `reached` is the target whose events make it an acceptance.
    pub(super) fn respond(
        &mut self,
        response: &Response,
        reached: Option<&Target>,
        turn: Turn<'_>,
    ) -> Outcome {
        let playbook = &turn.active.playbook;
        let at = response.at.unwrap_or(turn.now);
        if let Err(refusal) = plausible_time("at", at, turn.now) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let target = match self.target(response, playbook) {
            Ok(target) => target,
            Err(reply) => return Outcome::unchanged(*reply),
        };
        let (by_id, by_content) = identities(response, &target);
        let said = repeats::response(response, &target);
        if let (Some(hash), Some(id)) = (by_id, &response.response_id)
            && self.recent.knows_response(hash)
            && self.recent.used_for(hash, said) == UsedFor::Other
        {
            return repeats::id_taken("response_id", id);
        }
        let knows = |hash: &Option<IdHash>| hash.is_some_and(|hash| self.recent.knows_response(hash));
        if knows(&by_id) || knows(&by_content) {
            return Outcome::unchanged(Reply::Response(ResponseOutcome {
                contact_state: self.state_of(&target, turn),
                code: Some(REPEATED),
                detail: Some(why_not(REPEATED)),
                plan: self.accepted_before(response, &target),
                order: self.ordered_before(response, &target),
                ..ResponseOutcome::default()
            }));
        }
        let needs_event = response.kind == ResponseKind::Accepted
            && turn
                .active
                .offer_or_removed(&target.subject.offer)
                .is_some_and(|offer| offer.accepted_by().is_some());
        let flaw = match reached {
            Some(_) => None,
            None if needs_event => Some(NEEDS_EVENT),
            None => self.ignored_response_reason(response, &target, at, playbook),
        };
        let stock = if flaw.is_none() { self.stock_taken_by(response, &target, turn) } else { Vec::new() };
        // Its id is not recorded: a repetition must not be answered `repeated`, which would pass for a success.
        if stock
            .iter()
            .any(|one| turn.left.iter().any(|told| told.units == 0 && told.name == one.unit.name()))
        {
            return self.on_void_acceptance(response, &target, at, OUT_OF_STOCK, turn);
        }
        if let Some(hash) = by_id {
            self.recent.record_response(hash, turn.now);
            self.recent.record_contents(hash, said, turn.now);
        }
        if let Some(flaw) = flaw.filter(|_| response.kind == ResponseKind::Accepted) {
            return self.on_void_acceptance(response, &target, at, flaw, turn);
        }
        if let Some(hash) = by_content {
            self.recent.record_response(hash, turn.now);
        }
        // An answer ends the standing offer that knows the channel.
        let shown_in = self.presentation(response).map(|shown| shown.channel).unwrap_or_default();
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get_mut(id));
        let before = contact.as_ref().map(|contact| contact.outcomes());
        let mut units = UnitMoves::default();
        let (hearing, moved) = match contact {
            Some(contact) => {
                let held: Vec<Unit> = contact.units_held().cloned().collect();
                let hearing = contact.record(response.kind, at);
                units.given_back.extend(
                    held.iter().filter(|unit| !contact.units_held().any(|now| now == *unit)).cloned(),
                );
                units.owed.extend(contact.units_held().filter(|unit| !held.contains(unit)).cloned());
                (hearing, Some(contact.clone()))
            }
            None => (ReceiptEffect::First, None),
        };
        let evidence = self.evidence_of(response, &target, moved.as_ref().zip(before), playbook);
        let (plan, entered) = self.plan_accepted(response, &target, moved.as_ref(), at, playbook);
        let is_yes = response.kind == ResponseKind::Accepted && hearing == ReceiptEffect::First;
        // A plan that was not issued is not carried out either.
        let is_yes = is_yes && plan.as_ref().is_none_or(|plan| plan.issued);
        if is_yes {
            units.taken = stock;
        }
        let decision_id = self.decision_answered(response, &target).filter(|_| is_yes).map(str::to_owned);
        let order = decision_id.as_deref().and_then(|id| self.order_accepted(&target, id, reached, turn));
        let news = hearing != ReceiptEffect::Duplicate;
        let moved = moved.filter(|_| news);
        // The same response to the same contact counts once, whatever its timestamp.
        let suppressed = match hearing {
            ReceiptEffect::First => {
                let said = SuppressionInput { kind: response.kind, by: response.by, at };
                self.refusals.record(said, &target.subject, &playbook.suppress)
            }
            ReceiptEffect::EarlierThanKnown | ReceiptEffect::Duplicate => Vec::new(),
        };
        let looks =
            matches!(response.kind, ResponseKind::Seen | ResponseKind::Clicked | ResponseKind::Accepted);
        if looks
            && hearing == ReceiptEffect::First
            && response.by == ResponseBy::Customer
            && playbook.best_hour.is_some()
        {
            let hour = local_hour(at, &self.zone(playbook, turn.now));
            self.hours.note(hour);
        }
        if news && (is_an_answer(response.kind) || !suppressed.is_empty()) {
            self.changed_for_decisions();
        }
        if news {
            self.record_presentation(response, &target, turn);
        }
        if news && response.by == ResponseBy::Agent {
            let offer = Name::clone(&target.subject.offer);
            let reason = response.reason.as_deref().map(Name::from);
            self.feedback.note(AgentFeedback { offer, kind: response.kind, reason, at });
        }
        let code = if news { flaw } else { Some(REPEATED) };
        let reply = Reply::Response(ResponseOutcome {
            applied: code.is_none(),
            contact_state: self.state_of(&target, turn),
            suppressed,
            code,
            detail: code.map(why_not),
            plan,
            order: order.as_ref().map(OrderReceipt::from),
        });
        let mut outcome = Outcome {
            changed: news || by_id.or(by_content).is_some() || entered.is_some(),
            evidence: evidence.into_iter().collect(),
            plans: entered.into_iter().collect(),
            orders: order.into_iter().collect(),
            units,
            ..Outcome::unchanged(reply)
        };
        if let Some(contact) = moved {
            Outbox::await_answer(&mut self.outbox, &contact.id, contact.silent_at());
            self.revise_not_sent(&contact, turn.now, &mut outcome);
            outcome.contacts.push(contact);
        }
        self.enqueue_billing(turn, &mut outcome);
        if hearing == ReceiptEffect::First {
            let offer = &target.subject.offer;
            let told =
                self.count_response(response, (offer, &shown_in), outcome.contacts.first(), code, turn);
            outcome.emit(told);
            self.advance_journeys_on_response(&target.subject.offer, response.kind, turn, &mut outcome);
        }
        outcome
    }

    /// A duplicate, late or out-of-stock acceptance only proves that the message arrived.
    fn on_void_acceptance(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        at: Timestamp,
        flaw: Word,
        turn: Turn<'_>,
    ) -> Outcome {
        let contact = target.contact.as_ref();
        let mut outcome = match contact {
            Some(id) => {
                let seen = Response::to_contact(id, ResponseKind::Seen, at);
                self.on_response(&Response { by: response.by, ..seen }, turn)
            }
            None if flaw == NEEDS_EVENT => {
                self.present_target(
                    &Response { kind: ResponseKind::Seen, ..response.clone() },
                    target,
                    turn.now,
                );
                Outcome::changed(Reply::TimerFired { next_at: None })
            }
            None => Outcome::unchanged(Reply::TimerFired { next_at: None }),
        };
        // That it was seen is no news beside the yes, unless nothing has shown it so far.
        let is_news = |fact: &Fact| fact.body.names(REACHED).is_some_and(|stages| !stages.is_empty());
        outcome.facts.retain(|fact| is_news(fact) || fact.kind == FactKind::Delivery);
        let late = contact.filter(|_| flaw == EXPIRED).and_then(|id| self.contacts.get_mut(id));
        if let Some(late) = late
            && late.record_late_acceptance()
        {
            let mut told = facts::from_response(response, &target.subject.offer, Some(late), at, Some(flaw));
            if let Some(seen) = outcome.facts.pop() {
                told.body = told.body.with_those_of(seen.body, &[REACHED, "counts"]);
            }
            outcome.emit(told);
            outcome.contacts = vec![late.clone()];
        }
        let plan = self.accepted_before(response, target).filter(|_| flaw != OUT_OF_STOCK);
        let plan = plan.map(|told| Acceptance { reason: (!told.issued).then_some("too_late"), ..told });
        outcome.changed |= response.response_id.is_some();
        outcome.reply = Reply::Response(ResponseOutcome {
            contact_state: self.state_of(target, turn),
            code: Some(flaw),
            detail: Some(why_not(flaw)),
            plan,
            order: self.ordered_before(response, target),
            ..ResponseOutcome::default()
        });
        outcome
    }

    /// An acceptance issues the plan presented with the offer.
    fn plan_accepted(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        contact: Option<&Contact>,
        at: Timestamp,
        playbook: &Playbook,
    ) -> (Option<Acceptance>, Option<LedgerEntry>) {
        let of_contact = contact.map(|contact| contact.decision_id.as_str());
        match response.decision_id.as_deref().or(of_contact) {
            Some(decision_id) if response.kind == ResponseKind::Accepted => {
                self.accept_plan(decision_id, &target.subject.offer, (at, response.by), playbook)
            }
            _ => (None, None),
        }
    }

    /// The plan's result from the original acceptance.
    fn accepted_before(&self, response: &Response, target: &ResponseTarget) -> Option<Acceptance> {
        if response.kind != ResponseKind::Accepted {
            return None;
        }
        self.plans.acceptance(self.decision_answered(response, target)?, &target.subject.offer)
    }

    /// The order's result from the original acceptance.
    fn ordered_before(&self, response: &Response, target: &ResponseTarget) -> Option<OrderReceipt> {
        if response.kind != ResponseKind::Accepted {
            return None;
        }
        let decision_id = self.decision_answered(response, target)?;
        self.orders().of_acceptance(decision_id, &target.subject.offer).map(OrderReceipt::from)
    }

    /// The decision whose offer the response is about.
    pub(super) fn decision_answered<'a>(
        &'a self,
        response: &'a Response,
        target: &ResponseTarget,
    ) -> Option<&'a str> {
        let of_contact = || Some(self.contacts.get(target.contact.as_ref()?)?.decision_id.as_str());
        response.decision_id.as_deref().or_else(of_contact)
    }

    /// The response's change to the outcome counts: an outbound contact's transition, or a new response to an inbound top
    /// recommendation.
    fn evidence_of(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        contact: Option<(&Contact, Outcomes)>,
        playbook: &Playbook,
    ) -> Option<OutcomeChange> {
        if let Some((contact, before)) =
            contact.filter(|(contact, _)| contact.direction == Direction::Outbound)
        {
            let outcomes = contact.outcomes().since(before);
            let learns = is_learning_channel(playbook, &contact.channel);
            let change = outcome_change(&contact.offer, &contact.channel, outcomes).filter(|_| learns)?;
            let lean = match outcomes.signed()[0] {
                0 => 0.0,
                _ => self.affinity_log_odds(&contact.offer, &contact.channel, playbook, contact.reserved_at),
            };
            let impression = Impression {
                lean,
                silent_at: None,
                decided_at: Some(contact.reserved_at),
                is_outbound: true,
            };
            return Some(OutcomeChange { impression, ..change });
        }
        let of_contact = contact.map(|(contact, _)| contact.decision_id.as_str());
        let decision_id = response.decision_id.as_deref().or(of_contact)?;
        let offer = &target.subject.offer;
        let tells = matches!(response.kind, ResponseKind::Clicked | ResponseKind::Accepted);
        if !tells || !self.exposures.knows(offer) {
            return None;
        }
        let shown_at = self.exposures.shown_at(offer, decision_id)?;
        let (channel, outcomes) = self.exposures.record(offer, decision_id, response.kind)?;
        let silent_at = no_response_at(playbook, offer, &channel, shown_at);
        let impression = Impression { lean: 0.0, silent_at, decided_at: Some(shown_at), is_outbound: false };
        let change =
            outcome_change(offer, &channel, outcomes).filter(|_| is_learning_channel(playbook, &channel))?;
        Some(OutcomeChange { impression, ..change })
    }

    /// The contact and the offer that a response is about. A decision is believed when the customer remembers it or its log
    /// was looked at.
    fn target(&self, response: &Response, playbook: &Playbook) -> Result<ResponseTarget, Box<Reply>> {
        let refused = |code, detail: String| Err(Box::new(Reply::Refused(CommandError { code, detail })));
        let contact = match (&response.contact_id, &response.decision_id) {
            (Some(id), _) => match self.contacts.get(id) {
                Some(contact) => Some(contact),
                None => return refused("unknown_contact", format!("this customer has no contact {id}")),
            },
            (None, Some(id)) => self.contacts.of_decision(id, response.offer.as_deref()),
            (None, None) => {
                return refused("nothing_named", "name the contact_id or the decision_id".to_owned());
            }
        };
        if let Some(contact) = contact {
            let named = response.offer.as_deref().unwrap_or(&contact.offer);
            if *named != *contact.offer {
                return refused(
                    "wrong_offer",
                    format!("contact {} is about {}, not {named}", contact.id, contact.offer),
                );
            }
            if let Some(other) = response.decision_id.as_ref().filter(|id| **id != contact.decision_id) {
                return refused(
                    "wrong_decision",
                    format!("contact {} is of decision {}, not {other}", contact.id, contact.decision_id),
                );
            }
            let subject = Subject::from(contact);
            return Ok(ResponseTarget { contact: Some(contact.id.clone()), subject });
        }
        let decision_id = response.decision_id.as_deref().unwrap_or_default();
        let of_decision = |standing: &&StandingOffer| standing.decision_id == decision_id;
        let number_one = self.standing.iter().find(of_decision).map(|standing| &standing.offer);
        let remembered =
            number_one.filter(|offer| response.offer.as_deref().is_none_or(|named| *named == ***offer));
        let offer = match (remembered, &response.shown) {
            (Some(offer), _) => offer,
            (None, None) => {
                let taken_in =
                    self.identity.links(&self.id).filter(|link| link.merged).map(|link| link.alias);
                let taken_for = std::iter::once(self.id.clone()).chain(taken_in).collect();
                return Err(Box::new(Reply::DecisionNotRemembered { customer_ids: taken_for }));
            }
            (None, Some(shown)) => match (response.offer.as_deref(), &shown[..]) {
                (None, [only]) => only,
                (None, [_, _, ..]) => {
                    return refused("offer_needed", "name the offer: the decision had several".to_owned());
                }
                (named, _) => match shown.iter().find(|offer| Some(&***offer) == named) {
                    Some(offer) => offer,
                    None => {
                        let named = named.unwrap_or("offer at all");
                        return refused(
                            "wrong_offer",
                            format!("decision {decision_id} presented no {named}"),
                        );
                    }
                },
            },
        };
        // What the playbook has no longer can be answered all the same: the offer may come back, a refusal stays.
        let subject = playbook.offer(offer).map_or_else(|| Subject::gone(offer), Subject::from);
        Ok(ResponseTarget { contact: None, subject })
    }

    fn state_of(&self, target: &ResponseTarget, turn: Turn<'_>) -> Option<&'static str> {
        let id = target.contact.as_ref()?;
        let contact = self.contacts.get(id)?;
        Some(contact.state(turn.now))
    }
}

/// Whether the response gives the customer's verdict, so that the top recommendation may change. Receipts only report delivery,
/// and a customer who clicks expects the same offer behind the link.
fn is_an_answer(kind: ResponseKind) -> bool {
    matches!(kind, ResponseKind::Accepted | ResponseKind::Rejected | ResponseKind::Ignored)
}

/// A response's deduplication keys: its id and, without a contact, its kind, offer and decision. A receipt with an id uses only
/// the id.
fn identities(response: &Response, target: &ResponseTarget) -> (Option<IdHash>, Option<IdHash>) {
    let by_id = response.response_id.as_deref().map(IdHash::response);
    let decision = response.decision_id.as_deref().filter(|_| target.contact.is_none());
    let by_content = decision.filter(|_| by_id.is_none() || is_an_answer(response.kind)).map(|decision| {
        let word = match response.by {
            ResponseBy::Customer => response.kind.word().to_owned(),
            ResponseBy::Agent => format!("{} by agent", response.kind.word()),
        };
        IdHash::nameless_response(decision, &target.subject.offer, &word)
    });
    (by_id, by_content)
}

/// Why a response was not applied, for people.
fn why_not(code: Word) -> String {
    let words = match code {
        EXPIRED => "the response window had closed",
        OUT_OF_STOCK => "the offer is out of stock, or a shared cap on its acceptances is used up",
        NEEDS_EVENT => "this offer is accepted by the event that its accepted_by names, not by a reply",
        _ => "received before",
    };
    words.to_owned()
}

/// What a response is about.
pub(super) struct ResponseTarget {
    /// The contact, where there is one.
    pub contact: Option<String>,
    pub subject: Subject,
}

/// What became of a contact or an offer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Response {
    /// The contact it is about.
    pub contact_id: Option<String>,
    /// The decision it is about.
    pub decision_id: Option<String>,
    /// The offer it is about; the contact's offer when left out.
    pub offer: Option<String>,
    pub kind: ResponseKind,
    /// When; the time of arrival when the sender gave none.
    pub at: Option<Timestamp>,
    /// The idempotency key.
    pub response_id: Option<String>,
    /// Why, in the customer's or agent's words.
    pub reason: Option<String>,
    pub by: ResponseBy,
    /// The decision's offers from the log, best first; `None`: not looked up yet.
    pub shown: Option<Vec<Name>>,
    /// When and where they were shown, from the log.
    #[serde(default)]
    pub presentation: Option<Presentation>,
}

impl Response {
    /// What became of a contact, or what its customer says to it, where the node itself found that out.
    pub fn to_contact(contact_id: &str, kind: ResponseKind, at: Timestamp) -> Response {
        Response {
            contact_id: Some(contact_id.to_owned()),
            decision_id: None,
            offer: None,
            kind,
            at: Some(at),
            response_id: None,
            reason: None,
            by: ResponseBy::Customer,
            shown: None,
            presentation: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub struct ResponseOutcome {
    /// False for a duplicate or late response.
    pub applied: bool,
    /// The contact's state afterwards.
    #[serde(deserialize_with = "playbook::base::word::known_if_any")]
    pub contact_state: Option<Word>,
    /// What is suppressed from now on, as `scope:id`.
    pub suppressed: Vec<String>,
    /// For an acceptance: the result for the plan presented with the offer.
    pub plan: Option<Acceptance>,
    /// Why it was not applied: `expired`, `repeated`, `out_of_stock` or `needs_event`.
    #[serde(default, deserialize_with = "playbook::base::word::known_if_any")]
    pub code: Option<Word>,
    /// The same, for people.
    pub detail: Option<String>,
    /// For an acceptance: the order that it placed.
    #[serde(default)]
    pub order: Option<OrderReceipt>,
}
