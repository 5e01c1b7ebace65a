//! Applies a response: updates the contact, suppresses rejected offers, and ends an answered top recommendation.

use crate::conversation::purchase::{PLAN_NOT_ISSUED, Purchase, refusal_detail};
use crate::decision::objectives::best_hour::local_hour;
use crate::effects::facts;
use crate::effects::units::UnitChanges;
use crate::inputs::event::check_timestamp;
use crate::inputs::response::{Response, ResponseTarget};
use crate::inputs::{Trigger, Turn, idempotency};
use crate::measurement::outcome_counting::{
    inbound_maturity, is_learning_channel, no_response_at, outbound_maturity, outcome_change,
};
use crate::measurement::results::REACHED;
use crate::offers::response_window::{EXPIRED, REPEATED};
use crate::offers::stock::OUT_OF_STOCK;
use crate::offers::targets::NEEDS_EVENT;
use crate::orders::OrderReceipt;
use crate::state::Customer;
use crate::state::dedupe::{FingerprintMatch, IdHash};
use crate::state::fact::{Fact, FactKind};
use crate::state::offers::plans::{Acceptance, LedgerEntry};
use crate::state::offers::recommendations::TopRecommendation;
use crate::state::offers::targets::Target;
use crate::state::orders::sales::OrderBound;
use crate::state::policy::contact_history::{Contact, ReceiptEffect, Unit};
use crate::state::policy::suppression::{ResponseSubject, SuppressionInput};
use crate::state::sending::feedback::AgentFeedback;
use crate::state::sending::outbox::Outbox;
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use learning::impressions::Impression;
use learning::{OutcomeChange, Outcomes};
use playbook::Playbook;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::word::InternedStr;

impl Customer {
    pub(crate) fn on_response(&mut self, response: &Response, turn: Turn<'_>) -> Outcome {
        self.respond(response, None, turn)
    }

    /// Applies a response. `reached_target` is set if events have accepted the offer.
    pub(crate) fn respond(
        &mut self,
        response: &Response,
        reached_target: Option<&Target>,
        turn: Turn<'_>,
    ) -> Outcome {
        let playbook = &turn.active.playbook;
        let at = response.at.unwrap_or(turn.now);
        if let Err(refusal) = check_timestamp("at", at, turn.now) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let target = match self.resolve_response_target(response, playbook) {
            Ok(target) => target,
            Err(reply) => return Outcome::unchanged(*reply),
        };
        let (by_id, by_content) = dedupe_keys(response, &target);
        let fingerprint = idempotency::response_fingerprint(response, &target);
        if let (Some(hash), Some(id)) = (by_id, &response.response_id)
            && self.recent.contains_response(hash)
            && self.recent.compare_fingerprint(hash, fingerprint) == FingerprintMatch::Different
        {
            return idempotency::id_taken("response_id", id);
        }
        let is_seen = |hash: &Option<IdHash>| hash.is_some_and(|hash| self.recent.contains_response(hash));
        if is_seen(&by_id) || is_seen(&by_content) {
            return Outcome::unchanged(Reply::Response(ResponseOutcome {
                contact_state: self.contact_state(&target, turn),
                code: Some(REPEATED),
                detail: Some(not_applied_detail(REPEATED)),
                plan: self.previous_acceptance(response, &target),
                order: self.previous_order(response, &target),
                ..ResponseOutcome::default()
            }));
        }
        let needs_event = response.kind == ResponseKind::Accepted
            && turn
                .active
                .offer_or_removed(&target.subject.offer)
                .is_some_and(|offer| offer.accepted_by().is_some());
        let purchase = self.find_purchase(response, &target, turn);
        let void_reason = match reached_target {
            Some(_) => None,
            None if needs_event => Some(NEEDS_EVENT),
            None => purchase
                .as_ref()
                .and_then(|purchase| self.find_repeat(purchase))
                .or_else(|| self.ignored_response_reason(response, &target, at, playbook)),
        };
        // A purchase that events have proved has already happened.
        let refusable = purchase.as_ref().filter(|_| void_reason.is_none() && reached_target.is_none());
        if let Some(code) = refusable.and_then(|purchase| self.recheck(purchase, turn)) {
            return self.refuse_purchase(response, &target, code, turn);
        }
        // Only running `on_accept` shows which order it places, so a refusal rolls back.
        let rollback = refusable.map(|_| self.clone());
        let stock =
            if void_reason.is_none() { self.stock_taken_by(response, &target, turn) } else { Vec::new() };
        // Do not record the id: a retry must not get `repeated`, which would look like a success.
        if stock.iter().any(|taken| {
            turn.units_left.iter().any(|total| total.units == 0 && total.name == taken.unit.name())
        }) {
            return self.on_void_acceptance(response, &target, at, OUT_OF_STOCK, turn);
        }
        if let Some(hash) = by_id {
            self.recent.record_response(hash, turn.now);
            self.recent.record_fingerprint(hash, fingerprint, turn.now);
        }
        if let Some(void_reason) = void_reason.filter(|_| response.kind == ResponseKind::Accepted) {
            return self.on_void_acceptance(response, &target, at, void_reason, turn);
        }
        if let Some(hash) = by_content {
            self.recent.record_response(hash, turn.now);
        }
        // Read the channel first, because the response ends the top recommendation that holds it.
        let impression_channel =
            self.presentation(response).map(|presentation| presentation.channel).unwrap_or_default();
        let position = self.funnel_position(response, &target.subject.offer, target.contact.as_deref());
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get_mut(id));
        let before = contact.as_ref().map(|contact| contact.outcomes());
        let mut units = UnitChanges::default();
        let (effect, updated_contact) = match contact {
            Some(contact) => {
                let held: Vec<Unit> = contact.units_held().cloned().collect();
                let effect = contact.record(response.kind, at);
                units.released.extend(
                    held.iter()
                        .filter(|unit| !contact.units_held().any(|still_held| still_held == *unit))
                        .cloned(),
                );
                units.owed.extend(contact.units_held().filter(|unit| !held.contains(unit)).cloned());
                (effect, Some(contact.clone()))
            }
            None => (ReceiptEffect::First, None),
        };
        let count_change =
            self.count_response_outcome(response, &target, updated_contact.as_ref().zip(before), playbook);
        let (plan, ledger_entry) =
            self.issue_accepted_plan(response, &target, updated_contact.as_ref(), at, playbook);
        let is_accepted = response.kind == ResponseKind::Accepted && effect == ReceiptEffect::First;
        // If the plan was not issued, no order is placed either.
        let is_accepted = is_accepted && plan.as_ref().is_none_or(|plan| plan.issued);
        if is_accepted {
            units.taken = stock;
        }
        let is_plan_refused = plan.as_ref().is_some_and(|plan| !plan.issued);
        let purchase = purchase.filter(|_| is_accepted);
        let is_new = effect != ReceiptEffect::Duplicate;
        let updated_contact = updated_contact.filter(|_| is_new);
        let releasable = purchase
            .as_ref()
            .and_then(Purchase::releasable_sale_id)
            .map(|sale| (sale, self.refusals.begin_sale()));
        // The same response to the same contact counts once, whatever its timestamp.
        let suppressed = match effect {
            ReceiptEffect::First => {
                let input = SuppressionInput { kind: response.kind, by: response.by, at };
                self.record_for_suppression(input, &target.subject, updated_contact.as_ref(), playbook)
            }
            ReceiptEffect::EarlierThanKnown | ReceiptEffect::Duplicate => Vec::new(),
        };
        if let Some((sale, earlier)) = releasable {
            self.refusals.end_sale(sale, earlier);
        }
        let is_engagement =
            matches!(response.kind, ResponseKind::Seen | ResponseKind::Clicked | ResponseKind::Accepted);
        if is_engagement
            && effect == ReceiptEffect::First
            && response.by == ResponseBy::Customer
            && playbook.best_hour.is_some()
        {
            let hour = local_hour(at, &self.zone(playbook, turn.now));
            self.hours.record(hour);
        }
        if is_new && (is_verdict(response.kind) || !suppressed.is_empty()) {
            self.invalidate_recommendations();
        }
        if is_new {
            self.record_presentation(response, &target, turn);
        }
        if is_new && response.by == ResponseBy::Agent {
            let offer = Name::clone(&target.subject.offer);
            let reason = response.reason.as_deref().map(Name::from);
            self.feedback.record(AgentFeedback { offer, kind: response.kind, reason, at });
        }
        let code = if is_new { void_reason } else { Some(REPEATED) };
        let reply = Reply::Response(ResponseOutcome {
            applied: code.is_none(),
            contact_state: self.contact_state(&target, turn),
            suppressed,
            code,
            detail: code.map(not_applied_detail),
            plan,
            order: None,
        });
        let mut outcome = Outcome {
            changed: is_new || by_id.or(by_content).is_some() || ledger_entry.is_some(),
            count_changes: count_change.into_iter().collect(),
            plans: ledger_entry.into_iter().collect(),
            units,
            ..Outcome::unchanged(reply)
        };
        if let Some(contact) = updated_contact {
            Outbox::set_response_deadline(&mut self.outbox, &contact.id, contact.ignored_at());
            self.revise_not_sent(&contact, turn.now, &mut outcome);
            outcome.contacts.push(contact);
        }
        self.enqueue_billing(turn, &mut outcome);
        if effect == ReceiptEffect::First {
            let offer = &target.subject.offer;
            let mut fact = self.attribute_response(
                response,
                (offer, &impression_channel),
                outcome.contacts.first(),
                code,
                turn,
            );
            fact.body = position.add_to(fact.body, response, outcome.contacts.first(), turn);
            outcome.emit(fact);
            if let Some(purchase) = purchase {
                self.record_sale(purchase, reached_target, turn, &mut outcome);
            }
            outcome.trigger = is_accepted.then_some(Trigger::new(at));
            self.advance_journeys_on_response(&target.subject.offer, response.kind, turn, &mut outcome);
            outcome.trigger = None;
        }
        if let Some(unchanged) = rollback {
            let exceeded = self.find_exceeded_bound(&outcome).map(OrderBound::as_str);
            if let Some(code) = is_plan_refused.then_some(PLAN_NOT_ISSUED).or(exceeded) {
                *self = unchanged;
                return self.refuse_purchase(response, &target, code, turn);
            }
        }
        if is_accepted && let Reply::Response(reply) = &mut outcome.reply {
            reply.order = self.previous_order(response, &target);
        }
        outcome
    }

    /// Refuses an acceptance that would place an order. Its id is not recorded, so a retry is judged again; the fact is emitted once.
    fn refuse_purchase(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        code: InternedStr,
        turn: Turn<'_>,
    ) -> Outcome {
        let at = response.at.unwrap_or(turn.now);
        let offer = &target.subject.offer;
        let mut outcome = self.on_void_acceptance(response, target, at, code, turn);
        let decision_id = self.response_decision_id(response, target).unwrap_or_default();
        let hash = IdHash::response_without_id(decision_id, offer, code);
        if !self.recent.contains_response(hash) {
            self.recent.record_response(hash, turn.now);
            let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
            outcome.emit(facts::from_response(response, offer, contact, at, Some(code)));
        }
        outcome
    }

    /// A duplicate, late or refused acceptance only proves that the message arrived.
    fn on_void_acceptance(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        at: Timestamp,
        void_reason: InternedStr,
        turn: Turn<'_>,
    ) -> Outcome {
        let contact = target.contact.as_ref();
        let mut outcome = match contact {
            Some(id) => {
                let seen = Response::to_contact(id, ResponseKind::Seen, at);
                self.on_response(&Response { by: response.by, ..seen }, turn)
            }
            None if void_reason == NEEDS_EVENT => {
                self.update_target_windows(
                    &Response { kind: ResponseKind::Seen, ..response.clone() },
                    target,
                    turn.now,
                );
                Outcome::changed(Reply::TimerFired { next_at: None })
            }
            None => Outcome::unchanged(Reply::TimerFired { next_at: None }),
        };
        // Keep the implied `seen` fact only if it is the first proof of a delivery stage.
        let proves_new_stage =
            |fact: &Fact| fact.body.names(REACHED).is_some_and(|stages| !stages.is_empty());
        outcome.facts.retain(|fact| proves_new_stage(fact) || fact.kind == FactKind::Delivery);
        let late_contact =
            contact.filter(|_| void_reason == EXPIRED).and_then(|id| self.contacts.get_mut(id));
        if let Some(late_contact) = late_contact
            && late_contact.record_late_acceptance()
        {
            let mut fact = facts::from_response(
                response,
                &target.subject.offer,
                Some(late_contact),
                at,
                Some(void_reason),
            );
            if let Some(seen) = outcome.facts.pop() {
                fact.body =
                    fact.body.with_fields_from(seen.body, &[REACHED, "counts", "decided_on", "impressions"]);
            }
            outcome.emit(fact);
            outcome.contacts = vec![late_contact.clone()];
        }
        let plan = self
            .previous_acceptance(response, target)
            .filter(|_| void_reason != OUT_OF_STOCK && refusal_detail(void_reason).is_none());
        let plan = plan.map(|acceptance| Acceptance {
            reason: (!acceptance.issued).then_some("too_late"),
            ..acceptance
        });
        outcome.changed |= response.response_id.is_some();
        outcome.reply = Reply::Response(ResponseOutcome {
            contact_state: self.contact_state(target, turn),
            code: Some(void_reason),
            detail: Some(not_applied_detail(void_reason)),
            plan,
            order: self.previous_order(response, target),
            ..ResponseOutcome::default()
        });
        outcome
    }

    /// An acceptance issues the plan presented with the offer.
    fn issue_accepted_plan(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        contact: Option<&Contact>,
        at: Timestamp,
        playbook: &Playbook,
    ) -> (Option<Acceptance>, Option<LedgerEntry>) {
        let contact_decision_id = contact.map(|contact| contact.decision_id.as_str());
        match response.decision_id.as_deref().or(contact_decision_id) {
            Some(decision_id) if response.kind == ResponseKind::Accepted => {
                self.accept_plan(decision_id, &target.subject.offer, (at, response.by), playbook)
            }
            _ => (None, None),
        }
    }

    /// The plan's result from the original acceptance.
    fn previous_acceptance(&self, response: &Response, target: &ResponseTarget) -> Option<Acceptance> {
        if response.kind != ResponseKind::Accepted {
            return None;
        }
        self.plans.acceptance(self.response_decision_id(response, target)?, &target.subject.offer)
    }

    /// The order's result from the original acceptance.
    fn previous_order(&self, response: &Response, target: &ResponseTarget) -> Option<OrderReceipt> {
        if response.kind != ResponseKind::Accepted {
            return None;
        }
        let decision_id = self.response_decision_id(response, target)?;
        self.orders().for_acceptance(decision_id, &target.subject.offer).map(OrderReceipt::from)
    }

    /// The response's change to the outcome counts: an outbound contact's transition, or a new response to an inbound top
    /// recommendation.
    fn count_response_outcome(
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
            let is_learning = is_learning_channel(playbook, &contact.channel);
            let change =
                outcome_change(&contact.offer, &contact.channel, outcomes).filter(|_| is_learning)?;
            let affinity_log_odds = match outcomes.signed()[0] {
                0 => 0.0,
                _ => self.affinity_log_odds(&contact.offer, &contact.channel, playbook, contact.reserved_at),
            };
            let impression = Impression {
                logit_shift: affinity_log_odds,
                window_closes_at: None,
                decided_at: Some(contact.reserved_at),
                is_outbound: true,
                matures_at: outbound_maturity(contact),
                prediction: None,
            };
            return Some(OutcomeChange { impression, ..change });
        }
        let contact_decision_id = contact.map(|(contact, _)| contact.decision_id.as_str());
        let decision_id = response.decision_id.as_deref().or(contact_decision_id)?;
        let offer = &target.subject.offer;
        let is_positive = matches!(response.kind, ResponseKind::Clicked | ResponseKind::Accepted);
        if !is_positive || !self.impressions.contains(offer) {
            return None;
        }
        let (shown_at, window_ms) = self.impressions.window(offer, decision_id)?;
        let (channel, outcomes) = self.impressions.record(offer, decision_id, response.kind)?;
        let no_response_time = no_response_at(playbook, offer, &channel, shown_at);
        let impression = Impression {
            logit_shift: 0.0,
            window_closes_at: no_response_time,
            decided_at: Some(shown_at),
            is_outbound: false,
            matures_at: inbound_maturity(shown_at, window_ms),
            prediction: None,
        };
        let change =
            outcome_change(offer, &channel, outcomes).filter(|_| is_learning_channel(playbook, &channel))?;
        Some(OutcomeChange { impression, ..change })
    }

    /// Resolves the contact and offer that a response refers to. A decision id is trusted only if it is in the customer's state or was
    /// found in the log.
    fn resolve_response_target(
        &self,
        response: &Response,
        playbook: &Playbook,
    ) -> Result<ResponseTarget, Box<Reply>> {
        let refused = |code, detail: String| Err(Box::new(Reply::Refused(CommandError { code, detail })));
        let contact = match (&response.contact_id, &response.decision_id) {
            (Some(id), _) => match self.contacts.get(id) {
                Some(contact) => Some(contact),
                None => return refused("unknown_contact", format!("this customer has no contact {id}")),
            },
            (None, Some(id)) => self.contacts.for_decision(id, response.offer.as_deref()),
            (None, None) => {
                return refused("nothing_named", "name the contact_id or the decision_id".to_owned());
            }
        };
        if let Some(contact) = contact {
            let requested_offer = response.offer.as_deref().unwrap_or(&contact.offer);
            if *requested_offer != *contact.offer {
                return refused(
                    "wrong_offer",
                    format!("contact {} is about {}, not {requested_offer}", contact.id, contact.offer),
                );
            }
            if let Some(other) = response.decision_id.as_ref().filter(|id| **id != contact.decision_id) {
                return refused(
                    "wrong_decision",
                    format!("contact {} is of decision {}, not {other}", contact.id, contact.decision_id),
                );
            }
            let subject = ResponseSubject::from(contact);
            return Ok(ResponseTarget { contact: Some(contact.id.clone()), subject });
        }
        let decision_id = response.decision_id.as_deref().unwrap_or_default();
        let is_same_decision =
            |recommendation: &&TopRecommendation| recommendation.decision_id == decision_id;
        let top_offer =
            self.recommendations.iter().find(is_same_decision).map(|recommendation| &recommendation.offer);
        let from_state = top_offer.filter(|offer| {
            response.offer.as_deref().is_none_or(|requested_offer| *requested_offer == ***offer)
        });
        let offer = match (from_state, &response.shown) {
            (Some(offer), _) => offer,
            (None, None) => {
                let merged_ids =
                    self.identity.links(&self.id).filter(|link| link.merged).map(|link| link.alias);
                let customer_ids = std::iter::once(self.id.clone()).chain(merged_ids).collect();
                return Err(Box::new(Reply::DecisionNotRemembered { customer_ids }));
            }
            (None, Some(shown)) => match (response.offer.as_deref(), &shown[..]) {
                (None, [only]) => only,
                (None, [_, _, ..]) => {
                    return refused("offer_needed", "name the offer: the decision had several".to_owned());
                }
                (requested_offer, _) => match shown.iter().find(|offer| Some(&***offer) == requested_offer) {
                    Some(offer) => offer,
                    None => {
                        let requested_offer = requested_offer.unwrap_or("offer at all");
                        return refused(
                            "wrong_offer",
                            format!("decision {decision_id} presented no {requested_offer}"),
                        );
                    }
                },
            },
        };
        // Accept responses to removed offers too: the offer may return, and a refusal must persist.
        let subject = playbook
            .offer(offer)
            .map_or_else(|| ResponseSubject::from_removed_offer(offer), ResponseSubject::from);
        Ok(ResponseTarget { contact: None, subject })
    }

    fn contact_state(&self, target: &ResponseTarget, turn: Turn<'_>) -> Option<&'static str> {
        let id = target.contact.as_ref()?;
        let contact = self.contacts.get(id)?;
        Some(contact.state(turn.now))
    }
}

/// Whether the response gives the customer's verdict, so that the top recommendation may change. Receipts only report delivery,
/// and a customer who clicks expects the same offer behind the link.
fn is_verdict(kind: ResponseKind) -> bool {
    matches!(kind, ResponseKind::Accepted | ResponseKind::Rejected | ResponseKind::Ignored)
}

/// A response's deduplication keys: its id and, without a contact, its kind, offer and decision. A receipt with an id uses only
/// the id.
fn dedupe_keys(response: &Response, target: &ResponseTarget) -> (Option<IdHash>, Option<IdHash>) {
    let by_id = response.response_id.as_deref().map(IdHash::response);
    let decision = response.decision_id.as_deref().filter(|_| target.contact.is_none());
    let by_content = decision.filter(|_| by_id.is_none() || is_verdict(response.kind)).map(|decision| {
        let kind_label = match response.by {
            ResponseBy::Customer => response.kind.as_str().to_owned(),
            ResponseBy::Agent => format!("{} by agent", response.kind.as_str()),
        };
        IdHash::response_without_id(decision, &target.subject.offer, &kind_label)
    });
    (by_id, by_content)
}

/// A human-readable explanation of why a response was not applied.
fn not_applied_detail(code: InternedStr) -> String {
    let detail = match code {
        EXPIRED => "the response window had closed",
        OUT_OF_STOCK => "the offer is out of stock, or a shared cap on its acceptances is used up",
        NEEDS_EVENT => "this offer is accepted by the event that its accepted_by names, not by a reply",
        _ => refusal_detail(code).unwrap_or("received before"),
    };
    detail.to_owned()
}

#[derive(Clone, Debug, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub struct ResponseOutcome {
    /// False for a duplicate or late response.
    pub applied: bool,
    /// The contact's state afterwards.
    #[serde(deserialize_with = "playbook::base::word::deserialize_interned_option")]
    pub contact_state: Option<InternedStr>,
    /// New suppressions, as `scope:id`.
    pub suppressed: Vec<String>,
    /// For an acceptance: the result for the plan presented with the offer.
    pub plan: Option<Acceptance>,
    /// Why it was not applied, such as `expired`, `repeated` or `out_of_stock`.
    #[serde(default, deserialize_with = "playbook::base::word::deserialize_interned_option")]
    pub code: Option<InternedStr>,
    /// A human-readable form of `code`.
    pub detail: Option<String>,
    /// For an acceptance: the order that it placed.
    #[serde(default)]
    pub order: Option<OrderReceipt>,
}
