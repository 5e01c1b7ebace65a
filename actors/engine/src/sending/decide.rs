//! Handles a decision request: decides, reserves, records and logs in one turn.

use crate::decision::experiments::open_experiment::experiment_states;
use crate::decision::objectives::{best_hour, central};
use crate::decision::reasons::main_reason::main_reason;
use crate::decision::reserve::contact_id;
use crate::decision::{DecisionEffects, DecisionEnv, decide};
use crate::effects::regulatory::MissedMessage;
use crate::effects::{Decision, Effects, LoggedDecision, Trial, TurnMetrics, UnitChanges, facts};
use crate::inputs::{Turn, UnitsLeft};
use crate::measurement::outcome_counting::is_learning_channel;
use crate::offers::presented_price::record_prices;
use crate::policy::blocklists::{BLOCKLISTED, NO_ADDRESS};
use crate::policy::quiet_hours::Delay;
use crate::policy::totals::CONTACT_CAPACITY;
use crate::sending::SendingMut;
use crate::sending::send_and_retry::PendingRequest;
use crate::state::sending::outbox::predictions::PendingPrediction;
use crate::state::snapshot::logged::decision_inputs;
use crate::state::{Contact, ContactHistory, Customer, IdHash, Revision};
use playbook::Timestamp;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, RunParams};
use playbook::base::origin::Origin;
use playbook::base::zones::active_tzdb_version;
use playbook::channels::PREFERRED;
use playbook::contact_rules::OnQuiet;
use std::sync::Arc;

/// A decision that has been applied to the customer.
pub(crate) struct RecordedDecision {
    /// The error is the refusal of a run's request, which its budget or a hold stops.
    pub result: Result<Arc<Decision>, CommandError>,
    /// For a run's request: the message parts charged so far.
    pub parts: Option<u32>,
    pub effects: Effects,
}

impl SendingMut<'_> {
    /// Decides, reserves cap slots, and queues any message in the outbox. `before` is the customer's current encoded state.
    pub(crate) fn decide_and_reserve(
        &mut self,
        pending: &PendingRequest<'_>,
        before: &[u8],
        turn: Turn<'_>,
    ) -> RecordedDecision {
        self.as_policy().free_contact_capacity(turn);
        let mut env = self.decision_env(turn);
        let (request, decided) = self.decide_across_channels(pending.request, turn, &mut env);
        self.record_decision(pending, request, decided, env, before, turn)
    }

    /// Records a decision's cap slots, top recommendation and outbound messages.
    pub(crate) fn record_decision(
        &mut self,
        pending: &PendingRequest<'_>,
        request: DecisionRequest,
        decided: DecisionEffects,
        env: DecisionEnv,
        before: &[u8],
        turn: Turn<'_>,
    ) -> RecordedDecision {
        // A resent notice has run parameters, but belongs to no run.
        let Some(params) =
            pending.request.run.as_ref().filter(|_| pending.request.origin() != Origin::Resend)
        else {
            return self.record_effects(pending, request, decided, env, before, turn);
        };
        let (params, units) = match self.charge_run(pending.request, params, &decided, turn) {
            Ok(charged) => charged,
            Err(refusal) => {
                let mut effects = Effects::default();
                // A deferred request was accepted earlier, so its end is recorded.
                if params.parts_charged > 0 {
                    self.abandon_request(
                        pending.request,
                        refusal.code.into(),
                        &refusal.detail,
                        turn,
                        &mut effects,
                    );
                }
                return RecordedDecision { result: Err(refusal), parts: None, effects };
            }
        };
        let parts = params.parts_charged;
        // No decision reads the audience's rule, so the log omits it.
        let run = Some(Box::new(RunParams { audience: None, ..params.clone() }));
        let charged_request = DecisionRequest { run: Some(Box::new(params)), ..pending.request.clone() };
        let pending = PendingRequest { request: &charged_request, ..*pending };
        let mut recorded =
            self.record_effects(&pending, DecisionRequest { run, ..request }, decided, env, before, turn);
        recorded.effects.units.taken.extend(units);
        RecordedDecision { parts: Some(parts), ..recorded }
    }

    fn record_effects(
        &mut self,
        pending: &PendingRequest<'_>,
        request: DecisionRequest,
        mut decided: DecisionEffects,
        env: DecisionEnv,
        before: &[u8],
        turn: Turn<'_>,
    ) -> RecordedDecision {
        let playbook = &turn.active.playbook;
        record_prices(&mut decided, playbook);
        let origin = self.attribute_contacts(&mut decided, &request, turn);

        // Must run before the decision changes the customer.
        let trial = Trial::from_decision(self, playbook, &request, &env, &decided);
        let counts =
            self.as_measurement().record_decision_exposures(&decided.decision, pending.request, &env, turn);

        **self.decision_count_mut() += 1;
        for contact in &decided.contacts {
            self.as_policy().reserve_contact(contact.clone());
        }
        if let Some(recommendation) = decided.top_recommendation {
            self.as_offers().set_recommendation(recommendation);
        }
        self.as_offers().present_plans(&decided.decision);
        let mut promised = Effects::default();
        self.as_offers().set_targets(&decided.decision, &request, &origin, turn, &mut promised);
        if let Some(hash) = request.request_id.as_deref().map(IdHash::request) {
            self.recent_mut().record_request(hash, &env.decision_id, turn.now);
        }

        let decision = Arc::new(decided.decision);
        let contact_summary = decided.contact_summary.map(ContactHistory::from_summary);
        // A decision for later display is not an impression yet.
        let is_shown = request.delivery != Delivery::Prefetch;
        let count_change = if is_shown {
            self.as_policy().record_first_place(&decision, playbook);
            self.as_measurement().record_inbound_impression(&decision, decided.logit_shift, turn.active)
        } else {
            None
        };

        let reserved =
            decided.contacts.iter().map(|contact| facts::from_contact(contact, "reserved", turn.now));
        let mut decision_fact = facts::from_decision(&decision, &request, env.revision);
        decision_fact.body = facts::with_origin(decision_fact.body, Some(&origin));

        // A request that waits is recorded when it is given up.
        let may_wait =
            pending.give_up_at.is_some() || decided.delay.is_some_and(|hold| hold.on_hit == OnQuiet::Defer);
        let is_withheld = request.delivery.uses_outbox() && decision.items.is_empty() && !may_wait;
        let code = is_withheld.then(|| main_reason(&decision.withheld, decision.basis));
        let missed_messages = Vec::from_iter(code.map(|code| MissedMessage::from_request(&request, code)));
        decision_fact.body = decision_fact.body.with_optional_field("code", code);

        if self.repeats_offer(pending, &decision) {
            // Cancelling the earlier message took its impression back.
            decision_fact.body = decision_fact.body.with("state", "repeated").with("impressions", 1.0);
        }

        let trial = trial.filter(|trial| self.as_measurement().start_trial(trial, turn));
        if let Some(trial) = &trial {
            let group = if trial.is_treated { "treated" } else { "untreated" };
            decision_fact.body = decision_fact.body.with("trial", group).with("trial_offer", &trial.offer);
        }

        let new_facts = std::iter::once(decision_fact.with_counts(counts)).chain(reserved).collect();
        let required =
            decision.items.iter().flat_map(|item| self.stock_units(&item.offer, &request, turn)).collect();

        let logged = LoggedDecision {
            decision: Arc::clone(&decision),
            request,
            snapshot: decision_inputs(before, contact_summary.as_ref()),
            learning_since: turn.active.learning_since,
            evidence: env.priors.counts_table_id().cloned(),
            units_left: env.units_left,
            time_zones: Some(active_tzdb_version().into()),
            interactions: env.priors.learned_name().cloned(),
            fallback: env.priors.fallback_text(),
            address: env.address,
            trial,
            revision: env.revision.0,
            inputs_expired: false,
        };
        if let Some(contact) = decided.contacts.first() {
            self.keep_prediction(contact, &logged, turn);
        }

        let mut effects = Effects {
            facts: new_facts,
            metrics: TurnMetrics { missed_messages, ..TurnMetrics::default() },
            contacts: decided.contacts,
            decisions: vec![logged],
            count_changes: count_change.into_iter().collect(),
            units: UnitChanges { taken: decided.taken_units, required, ..UnitChanges::default() },
            ..Effects::changed()
        };
        effects.absorb(promised);

        if pending.request.delivery.uses_outbox() {
            self.enqueue_decision(pending, &decision, decided.delay, turn, &mut effects);
        } else if let Some(contact) =
            effects.contacts.first().filter(|contact| contact.direction == Direction::Outbound).cloned()
        {
            // The caller sends it.
            self.use_address(&contact, turn, &mut effects);
        }
        RecordedDecision { result: Ok(decision), parts: None, effects }
    }

    /// Keeps the prediction of an outbound contact for the turn that counts it as an impression.
    fn keep_prediction(&mut self, contact: &Contact, logged: &LoggedDecision, turn: Turn<'_>) {
        if contact.direction != Direction::Outbound
            || !is_learning_channel(&turn.active.playbook, &contact.channel)
        {
            return;
        }

        self.outbox_mut().predictions.insert(PendingPrediction {
            contact_id: contact.id.clone(),
            prediction: logged.prediction(),
            until: contact.expires_at.plus_ms(contact.response_window_ms.unwrap_or(0)),
        });
    }
}

impl Customer {
    /// The environment of the customer's next decision.
    pub(crate) fn decision_env(&self, turn: Turn<'_>) -> DecisionEnv {
        let is_full = !self.has_contact_capacity(turn.active);
        let no_capacity = is_full.then(|| UnitsLeft { name: CONTACT_CAPACITY.into(), units: 0 });
        DecisionEnv {
            now: turn.now,
            decision_id: self.next_decision_id(turn.now),
            learning_since: turn.active.learning_since,
            units_left: turn
                .units_left
                .iter()
                .cloned()
                .chain(no_capacity)
                .chain(experiment_states(turn.active))
                .chain(self.refused_purchases(turn))
                .collect(),
            priors: Arc::clone(&turn.active.priors),
            holds: Arc::clone(&turn.active.holds),
            address: None,
            revision: Revision::for_version(turn.version),
            assumes_full_rollout: turn.active.assumes_full_rollout,
        }
    }

    /// Whether a queued message was cancelled to be decided again, and has the same offer as before.
    fn repeats_offer(&self, pending: &PendingRequest<'_>, decision: &Decision) -> bool {
        let Some(first) = decision.items.first().filter(|_| pending.give_up_at.is_some()) else {
            return false;
        };
        let mut same_offer = self.contacts.filter_by_subject(|contact| contact.offer == first.offer);
        same_offer
            .any(|contact| contact.progress.reserved_at == pending.since && !contact.progress.holds_slot())
    }

    /// Tries channels in order, where the request or quiet hours allow a fallback. Returns the effective request, which the log
    /// replays with the address left in `env`.
    pub(crate) fn decide_across_channels(
        &self,
        original: &DecisionRequest,
        turn: Turn<'_>,
        env: &mut DecisionEnv,
    ) -> (DecisionRequest, DecisionEffects) {
        let playbook = &*turn.active.playbook;
        let mut channels = self.channels_for(original, playbook).into_iter();
        let mut empty_results = Vec::new();
        let mut may_switch = *original.channel != *PREFERRED;
        let contact_key = original.contact_key.map(|key| self.unused_contact_key(key));
        while let Some(channel) = channels.next() {
            let request = DecisionRequest { channel, contact_key, ..original.clone() };
            let is_outbound = request.direction == Direction::Outbound;
            env.address = is_outbound.then(|| self.check_address(&request.channel, turn)).flatten();
            let decided = decide(self, playbook, &request, env);
            let should_switch = decided.delay.is_some_and(|delay| delay.on_hit == OnQuiet::SwitchChannel);
            if may_switch && should_switch {
                channels = self.channels_instead_of(&request.channel, playbook).into_iter();
                may_switch = false;
            }
            let awaits_best_hour =
                decided.decision.withheld.iter().any(|withheld| &*withheld.code == best_hour::CODE);
            if awaits_best_hour
                || central::silence_reason(&decided.decision).is_some()
                || !decided.decision.items.is_empty()
            {
                return (request, decided);
            }
            empty_results.push((request, decided, env.address.take()));
        }
        // Return the first channel's result, but prefer one that awaits a blocklist, and rank unreachable channels last.
        let rank = |decision: &Decision| {
            let is_unreachable =
                decision.withheld.iter().any(|withheld| [NO_ADDRESS, BLOCKLISTED].contains(&&*withheld.code));
            (Delay::for_blocklist(decision).is_none(), is_unreachable)
        };
        let first = empty_results.into_iter().min_by_key(|(_, decided, _)| rank(&decided.decision));
        let (request, decided, address) = first.expect("a request has at least one channel");
        env.address = address;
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
