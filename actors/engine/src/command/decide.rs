//! Handles a decision request: decides, reserves, records and logs in one turn.

use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::PendingRequest;
use crate::command::{Reply, facts, repeats};
use crate::customer::Customer;
use crate::customer::contact_history::ContactHistory;
use crate::customer::dedupe::{IdHash, UsedFor};
use crate::customer::snapshot::logged::read_by_decision;
use crate::decision::blocklists::{BLOCKLISTED, NO_ADDRESS};
use crate::decision::log::LoggedDecision;
use crate::decision::open_experiment::experiment_states;
use crate::decision::reserve::contact_id;
use crate::decision::totals::{CONTACT_CAPACITY, UnitMoves, UnitsLeft};
use crate::decision::trial::Trial;
use crate::decision::{Decision, DecisionEffects, Moment, QuietHold, Revision, best_hour, central, decide};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::version::ClusterVersion;
use playbook::base::zones::zones_in_use;
use playbook::channels::PREFERRED;
use playbook::contact_rules::OnQuiet;
use std::sync::Arc;

impl Customer {
    pub(crate) fn on_decide(&mut self, request: &DecisionRequest, turn: Turn<'_>) -> Outcome {
        let named =
            request.request_id.as_deref().map(|id| (id, IdHash::request(id), repeats::question(request)));
        if let Some((id, hash, asked)) = named
            && let Some(decision_id) = self.recent.answer(hash)
        {
            if self.recent.used_for(hash, asked) == UsedFor::Other {
                return repeats::id_taken("request_id", id);
            }
            let decision_id = decision_id.to_owned();
            return Outcome::unchanged(Reply::DecidedBefore { decision_id });
        }
        let mut request = match turn.active.playbook.vocabulary.question(request) {
            Ok(request) => request,
            Err(unknown) => {
                let refusal = self.check_delivery_channel(request, &turn.active.playbook);
                return Outcome::unchanged(Reply::Refused(refusal.unwrap_or(unknown)));
            }
        };
        if let Some(refusal) = self.check_delivery_channel(&request, &turn.active.playbook) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        if request.direction == Direction::Outbound {
            // Asked for first, so that the decision is not taken twice.
            self.check_address(&request.channel, turn);
            if turn.has_missing_lookups() {
                return Outcome::unchanged(Reply::TimerFired { next_at: None });
            }
        }
        if let Some(origin) = self.run_from_request_id(&request) {
            request.to_mut().made_by = Some(Box::new(origin));
        }
        let asked = PendingRequest { question: &request, since: turn.now, give_up_at: None };
        let outcome = self.decide_and_reserve(&asked, turn.before, turn);
        if let Some((_, hash, asked)) = named {
            self.recent.record_contents(hash, asked, turn.now);
        }
        outcome
    }

    /// Decides, takes the slots, and puts into the outbox what is to be delivered. `before` is the customer as it is now.
    pub(crate) fn decide_and_reserve(
        &mut self,
        asked: &PendingRequest<'_>,
        before: &[u8],
        turn: Turn<'_>,
    ) -> Outcome {
        self.free_contact_capacity(turn);
        let mut moment = self.moment(turn);
        let (request, decided) = self.decide_in_turn(asked.question, turn, &mut moment);
        self.record_decision(asked, request, decided, moment, before, turn)
    }

    /// The moment of the customer's next decision.
    pub(crate) fn moment(&self, turn: Turn<'_>) -> Moment {
        let is_full = !self.has_contact_room(turn.active);
        let no_room = is_full.then(|| UnitsLeft { name: CONTACT_CAPACITY.into(), units: 0 });
        Moment {
            now: turn.now,
            decision_id: self.next_decision_id(turn.now),
            learning_since: turn.active.learning_since,
            left: turn.left.iter().cloned().chain(no_room).chain(experiment_states(turn.active)).collect(),
            priors: Arc::clone(&turn.active.priors),
            holds: Arc::clone(&turn.active.holds),
            address: None,
            revision: Revision::active(),
        }
    }

    /// Records a decision's cap slots, top recommendation and outbound messages.
    pub(crate) fn record_decision(
        &mut self,
        asked: &PendingRequest<'_>,
        request: DecisionRequest,
        decided: DecisionEffects,
        moment: Moment,
        before: &[u8],
        turn: Turn<'_>,
    ) -> Outcome {
        let Some(terms) = &asked.question.run else {
            return self.record_effects(asked, request, decided, moment, before, turn);
        };
        let (terms, units) = match self.charge_run(asked.question, terms, &decided, turn) {
            Ok(charged) => charged,
            Err(refusal) if terms.parts_paid == 0 => return Outcome::unchanged(Reply::Refused(refusal)),
            Err(refusal) => {
                let mut outcome = Outcome::changed(Reply::Refused(refusal.clone()));
                self.give_up_request(asked.question, refusal.code, &refusal.detail, turn, &mut outcome);
                return outcome;
            }
        };
        let (parts, run) = (terms.parts_paid, Some(Box::new(terms)));
        let question = DecisionRequest { run: run.clone(), ..asked.question.clone() };
        let asked = PendingRequest { question: &question, ..*asked };
        let mut outcome =
            self.record_effects(&asked, DecisionRequest { run, ..request }, decided, moment, before, turn);
        outcome.units.taken.extend(units);
        if let Reply::Decision(decision) = &outcome.reply {
            outcome.reply = Reply::RunDecision { decision: Arc::clone(decision), parts };
        }
        outcome
    }

    fn record_effects(
        &mut self,
        asked: &PendingRequest<'_>,
        request: DecisionRequest,
        mut decided: DecisionEffects,
        moment: Moment,
        before: &[u8],
        turn: Turn<'_>,
    ) -> Outcome {
        let playbook = &turn.active.playbook;
        let origin = self.attribute_contacts(&mut decided, &request, turn);
        // Before the decision changes the customer.
        let trial = Trial::of(self, playbook, &request, &moment, &decided);
        let counts = self.record_decision_exposures(&decided.decision, asked, &moment, turn);
        *self.decision_count += 1;
        if ClusterVersion::TEST.is_active() {
            *self.test_release = true;
        }
        for contact in &decided.contacts {
            self.contacts.add(contact.clone());
        }
        if let Some(standing) = decided.standing {
            self.stand(standing);
        }
        self.present_plans(&decided.decision);
        self.set_targets(&decided.decision, &request, turn);
        if let Some(hash) = request.request_id.as_deref().map(IdHash::request) {
            self.recent.answered(hash, &moment.decision_id, turn.now);
        }
        let decision = Arc::new(decided.decision);
        let found = decided.found.map(ContactHistory::of_findings);
        // What may be shown later is no evidence of having been shown.
        let shows = request.delivery != Delivery::Later;
        let evidence = if shows { self.exposed(&decision, playbook) } else { None };
        let reserved =
            decided.contacts.iter().map(|contact| facts::of_contact(contact, "reserved", turn.now));
        let mut told = facts::of_decision(&decision, &request);
        told.body = facts::with_origin(told.body, Some(&origin));
        told.body = told.body.with_some("state", self.repeats_offer(asked, &decision).then_some("repeated"));
        let window_ms = playbook.objective.window_ms().unwrap_or(0);
        let trial =
            trial.filter(|trial| self.trials.results.open_trials.begin(&trial.offer, turn.now, window_ms));
        if let Some(trial) = &trial {
            let group = if trial.is_treated { "treated" } else { "untreated" };
            told.body = told.body.with("trial", group).with("trial_offer", &trial.offer);
        }
        let told = std::iter::once(told.counting(counts)).chain(reserved).collect();
        let required =
            decision.items.iter().flat_map(|item| self.stock_of(&item.offer, &request, turn)).collect();
        let logged = LoggedDecision {
            decision: Arc::clone(&decision),
            request,
            snapshot: read_by_decision(before, found.as_ref()),
            learning_since: turn.active.learning_since,
            evidence: moment.priors.evidence().cloned(),
            left: moment.left,
            time_zones: Some(zones_in_use().into()),
            interactions: moment.priors.learned_name().cloned(),
            fallback: moment.priors.fallback_text(),
            address: moment.address,
            trial,
            revision: moment.revision.0,
            inputs_expired: false,
        };
        let mut outcome = Outcome {
            facts: told,
            contacts: decided.contacts,
            decisions: vec![logged],
            evidence: evidence.into_iter().collect(),
            units: UnitMoves { taken: decided.taken, required, ..UnitMoves::default() },
            ..Outcome::changed(Reply::Decision(Arc::clone(&decision)))
        };
        if asked.question.delivery.leaves() {
            self.put_into_outbox(asked, &decision, decided.rest, turn, &mut outcome);
        } else if let Some(contact) =
            outcome.contacts.first().filter(|one| one.direction == Direction::Outbound).cloned()
        {
            // The caller sends it.
            self.use_address(&contact, turn, &mut outcome);
        }
        outcome
    }

    /// Whether a queued message was cancelled to be decided again, and has the same offer as before.
    fn repeats_offer(&self, asked: &PendingRequest<'_>, decision: &Decision) -> bool {
        let Some(first) = decision.items.first().filter(|_| asked.give_up_at.is_some()) else { return false };
        let mut same_offer = self.contacts.about(|contact| contact.offer == first.offer);
        same_offer.any(|one| one.progress.reserved_at == asked.since && !one.progress.holds_slot())
    }

    /// Tries channels in order, where the request or quiet hours allow a fallback. Returns the effective request, which the log
    /// replays with the address left in `moment`.
    pub(crate) fn decide_in_turn(
        &self,
        question: &DecisionRequest,
        turn: Turn<'_>,
        moment: &mut Moment,
    ) -> (DecisionRequest, DecisionEffects) {
        let playbook = &*turn.active.playbook;
        let mut channels = self.channels_for(question, playbook).into_iter();
        let mut empty = Vec::new();
        let mut may_switch = *question.channel != *PREFERRED;
        let contact_key = question.contact_key.map(|key| self.unused_contact_key(key));
        while let Some(channel) = channels.next() {
            let request = DecisionRequest { channel, contact_key, ..question.clone() };
            let is_outbound = request.direction == Direction::Outbound;
            moment.address = is_outbound.then(|| self.check_address(&request.channel, turn)).flatten();
            let decided = decide(self, playbook, &request, moment);
            let switches = decided.rest.is_some_and(|rest| rest.on_hit == OnQuiet::SwitchChannel);
            if may_switch && switches {
                channels = self.channels_instead_of(&request.channel, playbook).into_iter();
                may_switch = false;
            }
            let waits = decided.decision.withheld.iter().any(|one| &*one.code == best_hour::CODE);
            if waits || central::silence_of(&decided.decision).is_some() || !decided.decision.items.is_empty()
            {
                return (request, decided);
            }
            empty.push((request, decided, moment.address.take()));
        }
        // The first channel answers, but one that waits for a blocklist comes before it, and one that can't reach the customer last.
        let rank = |decision: &Decision| {
            let is_unreachable =
                decision.withheld.iter().any(|one| [NO_ADDRESS, BLOCKLISTED].contains(&&*one.code));
            (QuietHold::for_blocklist(decision).is_none(), is_unreachable)
        };
        let first = empty.into_iter().min_by_key(|(_, decided, _)| rank(&decided.decision));
        let (request, decided, address) = first.expect("a question names a channel");
        moment.address = address;
        (request, decided)
    }

    /// A request that is decided again, after its contact was cancelled or failed, takes the next key of a fixed sequence.
    fn unused_contact_key(&self, mut key: u64) -> u64 {
        while self.contacts.get(&contact_id(key)).is_some() {
            key = key.wrapping_add(1);
        }
        key
    }

    /// Unique: no two decisions of a customer share both count and time, even after an erasure.
    pub(crate) fn next_decision_id(&self, now: Timestamp) -> String {
        let text = format!("{}\n{}\n{}", self.id.as_str(), *self.decision_count, now.ms());
        format!("d-{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes()))
    }
}
