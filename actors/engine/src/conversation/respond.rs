//! Judges a response: whether it is new and counts, and what an acceptance buys. For its record, see [`crate::sending::receipts`].

use crate::conversation::ConversationMut;
use crate::effects::{Effects, TakenUnit, facts};
use crate::inputs::event::check_timestamp;
use crate::inputs::response::is_verdict;
use crate::inputs::{Response, ResponseTarget, Trigger, Turn, idempotency};
use crate::measurement::results::REACHED;
use crate::offers::acceptance::{PLAN_NOT_ISSUED, refusal_detail};
use crate::offers::response_window::{EXPIRED, REPEATED};
use crate::offers::stock::OUT_OF_STOCK;
use crate::offers::targets::NEEDS_EVENT;
use crate::orders::OrderReceipt;
use crate::orders::purchase::Purchase;
use crate::sending::receipts::RecordedResponse;
use crate::state::dedupe::CallFingerprint;
use crate::state::offers::plans::Acceptance;
use crate::state::{
    Customer, Fact, FactKind, FingerprintMatch, IdHash, OrderBound, ReceiptEffect, ResponseSubject, Target,
    TopRecommendation,
};
use playbook::Playbook;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::word::InternedStr;
use playbook::offer::Offer;

impl ConversationMut<'_> {
    /// Applies a response. `reached_target` is set if events have accepted the offer.
    pub(crate) fn respond(
        &mut self,
        response: &Response,
        reached_target: Option<&Target>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<ResponseOutcome, ResponseError> {
        let playbook = &turn.active.playbook;
        let at = response.at.unwrap_or(turn.now);
        check_timestamp("at", at, turn.now)?;
        let target = self.resolve_response_target(response, playbook)?;

        let keys = DedupeKeys::new(response, &target);
        if self.is_repeated(response, &keys)? {
            return Ok(ResponseOutcome {
                plan: self.previous_acceptance(response, &target),
                ..self.not_applied(response, &target, REPEATED, turn)
            });
        }

        // A purchase that events have proved has already happened, so nothing voids or refuses it.
        let is_proved = reached_target.is_some();
        if response.kind == ResponseKind::Accepted && !is_proved {
            self.as_journeys().apply_exits_before_offer(turn, effects);
        }

        let purchase = self.find_purchase(response, &target, turn);
        let void_reason =
            if is_proved { None } else { self.void_reason(response, &target, purchase.as_ref(), turn) };
        let may_refuse = response.kind == ResponseKind::Accepted && !is_proved && void_reason.is_none();
        let refusable = purchase.as_ref().filter(|_| may_refuse);
        let second_sale =
            || self.find_second_sale(&target.subject.offer, refusable.map(|purchase| &purchase.path), turn);
        if may_refuse
            && let Some(code) = self
                .find_stop(response, &target, turn)
                .or_else(|| self.recheck(refusable?, turn))
                .or_else(second_sale)
        {
            return Ok(self.refuse_purchase(response, &target, code, turn, effects));
        }

        // Only running `on_accept` shows which order it places, so a refusal rolls back.
        let rollback = refusable.map(|_| self.clone());

        // The id is not recorded: a retry must not get `repeated`, which would look like a success.
        let stock =
            if void_reason.is_none() { self.stock_taken_by(response, &target, turn) } else { Vec::new() };
        if stock.iter().any(|taken| turn.is_exhausted(&taken.unit)) {
            return Ok(self.refuse_purchase(response, &target, OUT_OF_STOCK, turn, effects));
        }

        if let Some(hash) = keys.by_id {
            self.recent_mut().record_response(hash, turn.now);
            self.recent_mut().record_fingerprint(hash, keys.fingerprint, turn.now);
        }
        if let Some(void_reason) = void_reason
            && response.kind == ResponseKind::Accepted
        {
            return Ok(self.on_void_acceptance(response, &target, void_reason, turn, effects));
        }
        if let Some(hash) = keys.by_content {
            self.recent_mut().record_response(hash, turn.now);
        }

        let judged = JudgedResponse { void_reason, purchase, reached_target, stock };
        let (outcome, mut applied) = self.apply_response(response, &target, judged, turn);
        applied.changed |= keys.by_id.or(keys.by_content).is_some();

        if let Some(unchanged) = rollback {
            let is_plan_refused = outcome.plan.as_ref().is_some_and(|plan| !plan.issued);
            let exceeded = self.find_exceeded_bound(&applied).map(OrderBound::as_str);
            if let Some(code) = is_plan_refused.then_some(PLAN_NOT_ISSUED).or(exceeded) {
                self.roll_back(unchanged);
                return Ok(self.refuse_purchase(response, &target, code, turn, effects));
            }
        }
        effects.absorb(applied);
        Ok(outcome)
    }

    /// Issues the plan, records the response and the sale, and moves the journeys that await it.
    fn apply_response(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        judged: JudgedResponse<'_>,
        turn: Turn<'_>,
    ) -> (ResponseOutcome, Effects) {
        let offer = &target.subject.offer;
        let at = response.at.unwrap_or(turn.now);

        let (plan, ledger_entry) = match self.response_decision_id(response, target) {
            Some(decision_id) if response.kind == ResponseKind::Accepted => {
                let decision_id = decision_id.to_owned();
                self.as_offers().accept_plan(&decision_id, offer, (at, response.by), &turn.active.playbook)
            }
            _ => (None, None),
        };

        // If the plan was not issued, no order is placed either.
        let may_buy = response.kind == ResponseKind::Accepted && plan.as_ref().is_none_or(|plan| plan.issued);
        let purchase = if may_buy { judged.purchase } else { None };
        let sale_id = purchase.as_ref().and_then(Purchase::releasable_sale_id);
        let RecordedResponse { effect, suppressed, mut effects } =
            self.as_sending().record_response(response, target, judged.void_reason, sale_id, turn);

        let code = if effect == ReceiptEffect::Duplicate { Some(REPEATED) } else { judged.void_reason };
        let mut outcome = ResponseOutcome {
            applied: code.is_none(),
            contact_state: self.contact_state(target, turn),
            suppressed,
            code,
            detail: code.map(not_applied_detail),
            plan,
            order: None,
        };

        effects.changed |= ledger_entry.is_some();
        effects.plans.extend(ledger_entry);
        self.as_orders().enqueue_billing(turn, &mut effects);
        if effect != ReceiptEffect::First {
            return (outcome, effects);
        }

        if may_buy {
            effects.units.taken = judged.stock;
            if let Some(product) = turn.active.offer_or_removed(offer).filter(|offer| offer.is_product()) {
                let awaits_order = purchase.is_some() && judged.reached_target.is_none();
                self.as_profile().record_sale(
                    offer,
                    at,
                    if awaits_order { 0 } else { product.lasts_ms() },
                    turn,
                );
            }
        }
        if let Some(purchase) = purchase {
            self.as_orders().record_sale(purchase, judged.reached_target, turn, &mut effects);
        }
        if let Some(contact_id) = target.contact.as_ref().filter(|_| may_buy) {
            self.as_journeys().record_late_acceptance(contact_id, at, turn, &mut effects);
        }
        let trigger = may_buy.then_some(Trigger::new(at));
        self.as_journeys().advance_journeys_on_response(
            offer,
            response.kind,
            Turn { trigger, ..turn },
            &mut effects,
        );
        if may_buy && self.pending_changes.products {
            self.as_journeys().advance_journeys(turn, &mut effects);
        }

        if may_buy {
            outcome.order = self.previous_order(response, target);
        }
        (outcome, effects)
    }

    /// Refuses an acceptance that would place an order or take stock. Its id is not recorded, so a retry is judged again; the fact is emitted once.
    fn refuse_purchase(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        code: InternedStr,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> ResponseOutcome {
        let at = response.at.unwrap_or(turn.now);
        let offer = &target.subject.offer;
        let answer = self.on_void_acceptance(response, target, code, turn, effects);

        let decision_id = self.response_decision_id(response, target).unwrap_or_default();
        let hash = IdHash::response_without_id(decision_id, offer, code);
        if !self.recent.contains_response(hash) {
            self.recent_mut().record_response(hash, turn.now);
            let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
            effects.emit(facts::from_response(response, offer, contact, at, Some(code)));
        }
        answer
    }

    /// A duplicate, late or refused acceptance only proves that the message arrived.
    fn on_void_acceptance(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        void_reason: InternedStr,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> ResponseOutcome {
        let at = response.at.unwrap_or(turn.now);
        let mut proof = Effects::default();
        if let Some(id) = &target.contact {
            let seen = Response { by: response.by, ..Response::to_contact(id, ResponseKind::Seen, at) };
            proof = self.as_sending().record_response(&seen, target, None, None, turn).effects;
        } else if void_reason == NEEDS_EVENT {
            self.as_offers().update_target_windows(
                &Response { kind: ResponseKind::Seen, ..response.clone() },
                target,
                turn.now,
            );
            proof.changed = true;
        }

        // Keep the implied `seen` fact only if it is the first proof of a delivery stage.
        let proves_new_stage =
            |fact: &Fact| fact.body.names(REACHED).is_some_and(|stages| !stages.is_empty());
        proof.facts.retain(|fact| proves_new_stage(fact) || fact.kind == FactKind::Delivery);

        if void_reason == EXPIRED
            && let Some(id) = &target.contact
            && let Some(contact) = self.as_policy().record_late_acceptance(id)
        {
            let mut fact =
                facts::from_response(response, &target.subject.offer, Some(&contact), at, Some(void_reason));
            if let Some(seen) = proof.facts.pop() {
                fact.body =
                    fact.body.with_fields_from(seen.body, &[REACHED, "counts", "decided_on", "impressions"]);
            }
            proof.emit(fact);
            proof.contacts = vec![contact];
        }
        proof.changed |= response.response_id.is_some();
        if void_reason != REPEATED {
            proof.metrics.refused_acceptances.push(void_reason);
        }
        effects.absorb(proof);

        let mut outcome = self.not_applied(response, target, void_reason, turn);
        if void_reason != OUT_OF_STOCK && refusal_detail(void_reason).is_none() {
            outcome.plan = self.previous_acceptance(response, target).map(|acceptance| Acceptance {
                reason: (!acceptance.issued).then_some("too_late"),
                ..acceptance
            });
        }
        outcome
    }
}

impl Customer {
    /// Whether the response was received before. Fails if its id was used for another.
    fn is_repeated(&self, response: &Response, keys: &DedupeKeys) -> Result<bool, CommandError> {
        if let (Some(hash), Some(id)) = (keys.by_id, &response.response_id)
            && self.recent.contains_response(hash)
        {
            if self.recent.compare_fingerprint(hash, keys.fingerprint) == FingerprintMatch::Different {
                return Err(idempotency::id_taken("response_id", id));
            }
            return Ok(true);
        }
        Ok(keys.by_content.is_some_and(|hash| self.recent.contains_response(hash)))
    }

    /// The reason why a response does not count, if any.
    fn void_reason(
        &self,
        response: &Response,
        target: &ResponseTarget,
        purchase: Option<&Purchase>,
        turn: Turn<'_>,
    ) -> Option<InternedStr> {
        if response.kind == ResponseKind::Accepted
            && turn.active.offer_or_removed(&target.subject.offer).and_then(Offer::accepted_by).is_some()
        {
            return Some(NEEDS_EVENT);
        }

        let at = response.at.unwrap_or(turn.now);
        let repeat = purchase.and_then(|purchase| self.find_repeat(purchase));
        repeat.or_else(|| self.ignored_response_reason(response, target, at, &turn.active.playbook))
    }

    fn not_applied(
        &self,
        response: &Response,
        target: &ResponseTarget,
        code: InternedStr,
        turn: Turn<'_>,
    ) -> ResponseOutcome {
        ResponseOutcome {
            contact_state: self.contact_state(target, turn),
            code: Some(code),
            detail: Some(not_applied_detail(code)),
            order: self.previous_order(response, target),
            ..ResponseOutcome::default()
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

    /// Resolves the contact and offer that a response refers to. A decision id is trusted only if it is in the customer's state or was
    /// found in the log.
    fn resolve_response_target(
        &self,
        response: &Response,
        playbook: &Playbook,
    ) -> Result<ResponseTarget, ResponseError> {
        let refused = |code, detail: String| Err(CommandError { code, detail }.into());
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
                return Err(ResponseError::DecisionNotRemembered(customer_ids));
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
        Some(contact.state(turn.now).as_str())
    }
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

/// A response's deduplication keys. A receipt with an id uses only the id.
struct DedupeKeys {
    by_id: Option<IdHash>,
    /// Without a contact: its kind, offer and decision.
    by_content: Option<IdHash>,
    fingerprint: CallFingerprint,
}

impl DedupeKeys {
    fn new(response: &Response, target: &ResponseTarget) -> Self {
        let by_id = response.response_id.as_deref().map(IdHash::response);
        let decision = response.decision_id.as_deref().filter(|_| target.contact.is_none());
        let by_content = decision.filter(|_| by_id.is_none() || is_verdict(response.kind)).map(|decision| {
            let kind_label = match response.by {
                ResponseBy::Customer => response.kind.as_str().to_owned(),
                ResponseBy::Agent => format!("{} by agent", response.kind.as_str()),
            };
            IdHash::response_without_id(decision, &target.subject.offer, &kind_label)
        });
        DedupeKeys { by_id, by_content, fingerprint: idempotency::response_fingerprint(response, target) }
    }
}

/// A new response that has passed its checks.
struct JudgedResponse<'a> {
    void_reason: Option<InternedStr>,
    purchase: Option<Purchase>,
    reached_target: Option<&'a Target>,
    /// The units that it takes if it is an acceptance.
    stock: Vec<TakenUnit>,
}

/// Why a response changed nothing.
pub(crate) enum ResponseError {
    Refused(CommandError),
    /// The decision may be in the log, under one of these ids.
    DecisionNotRemembered(Vec<CustomerId>),
}

impl From<CommandError> for ResponseError {
    fn from(refusal: CommandError) -> Self {
        ResponseError::Refused(refusal)
    }
}
