//! A turn's contribution to the outcome counts of offers.

use crate::decision::objectives::best_hour::local_hour;
use crate::decision::ranking::propensity::{affinities, history_features};
use crate::effects::{Basis, Decision, Trial};
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::measurement::MeasurementMut;
use crate::profile::context::DecisionInputs;
use crate::state::{Contact, Customer};
use learning::active::PlaybookState;
use learning::impressions::Impression;
use learning::prediction_counts::LoggedPrediction;
use learning::{OutcomeChange, Outcomes};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::{Name, Playbook, Timestamp};

impl MeasurementMut<'_> {
    /// Counts an inbound top recommendation as an impression. An outbound one counts when it is sent.
    pub(crate) fn record_inbound_impression(
        &mut self,
        decision: &Decision,
        logit_shift: f64,
        active: &PlaybookState,
    ) -> Option<OutcomeChange> {
        let playbook = &*active.playbook;
        let first = decision.items.first().filter(|_| decision.direction == Direction::Inbound)?;
        if !is_learning_channel(playbook, &decision.channel) {
            return None;
        }
        let window_ms =
            playbook.offer(&first.offer).and_then(|offer| offer.response_window_ms(&decision.channel));
        let outcomes = self.impressions_mut().record_impression(
            &first.offer,
            &decision.channel,
            &decision.decision_id,
            decision.at,
            window_ms,
        );
        debug_assert_eq!(
            logit_shift.to_bits(),
            self.affinity_log_odds(&first.offer, &decision.channel, active, decision.at).to_bits()
        );
        let impression = Impression {
            logit_shift,
            window_closes_at: no_response_at(playbook, &first.offer, &decision.channel, decision.at),
            decided_at: Some(decision.at),
            is_outbound: false,
            matures_at: Some(inbound_maturity(decision.at, window_ms)),
            prediction: decision.lineage.is_none().then(|| {
                LoggedPrediction::new(first.propensity, active.priors.learned_name().map(|name| &**name))
            }),
        };
        outcome_change(&first.offer, &decision.channel, outcomes)
            .map(|change| OutcomeChange { impression, ..change })
    }

    /// The response's change to the outcome counts: an outbound contact's transition, or a new response to an inbound top
    /// recommendation.
    pub(crate) fn count_response_outcome(
        &mut self,
        response: &Response,
        target: &ResponseTarget,
        contact: Option<(&Contact, Outcomes)>,
        active: &PlaybookState,
    ) -> Option<OutcomeChange> {
        let playbook = &*active.playbook;
        if let Some((contact, before)) =
            contact.filter(|(contact, _)| contact.direction == Direction::Outbound)
        {
            let outcomes = contact.outcomes().since(before);
            let is_learning = is_learning_channel(playbook, &contact.channel);
            let change =
                outcome_change(&contact.offer, &contact.channel, outcomes).filter(|_| is_learning)?;
            let affinity_log_odds = match outcomes.signed()[0] {
                0 => 0.0,
                _ => self.affinity_log_odds(&contact.offer, &contact.channel, active, contact.reserved_at),
            };
            let impression = Impression {
                logit_shift: affinity_log_odds,
                window_closes_at: None,
                decided_at: Some(contact.reserved_at),
                is_outbound: true,
                // Without a send time, the window may start as late as the message expires.
                matures_at: Some(contact.response_deadline()),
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
        let (shown_at, window_ms) = self.impressions_mut().window(offer, decision_id)?;
        let (channel, outcomes) = self.impressions_mut().record(offer, decision_id, response.kind)?;
        let no_response_time = no_response_at(playbook, offer, &channel, shown_at);
        let impression = Impression {
            logit_shift: 0.0,
            window_closes_at: no_response_time,
            decided_at: Some(shown_at),
            is_outbound: false,
            matures_at: Some(inbound_maturity(shown_at, window_ms)),
            prediction: None,
        };
        let change =
            outcome_change(offer, &channel, outcomes).filter(|_| is_learning_channel(playbook, &channel))?;
        Some(OutcomeChange { impression, ..change })
    }

    /// Notes the local hour at which the customer reacted, for the best hour to send.
    pub(crate) fn record_engagement(&mut self, response: &Response, turn: Turn<'_>) {
        let playbook = &turn.active.playbook;
        let is_engagement =
            matches!(response.kind, ResponseKind::Seen | ResponseKind::Clicked | ResponseKind::Accepted);
        if is_engagement && response.by == ResponseBy::Customer && playbook.best_hour.is_some() {
            let hour = local_hour(response.at.unwrap_or(turn.now), &self.zone(playbook, turn.now));
            self.hours_mut().record(hour);
        }
    }

    /// Returns false if the trial may not start, because an earlier one is still open.
    pub(crate) fn start_trial(&mut self, trial: &Trial, turn: Turn<'_>) -> bool {
        let window_ms = turn.active.playbook.objective.window_ms().unwrap_or(0);
        self.experiments_mut().results.open_trials.try_start(&trial.offer, turn.now, window_ms)
    }
}

impl Customer {
    /// Which customer data may be used in a channel, outside a decision request.
    pub(crate) fn basis_at(&self, channel: &str, playbook: &Playbook, now: Timestamp) -> Basis {
        if self.consents.permits_profiling(channel, playbook, now) { Basis::Full } else { Basis::ContextOnly }
    }

    /// The contribution of the customer's affinities and the history to an offer's log-odds.
    pub(crate) fn affinity_log_odds(
        &self,
        offer: &Name,
        channel: &Name,
        active: &PlaybookState,
        now: Timestamp,
    ) -> f64 {
        let playbook = &*active.playbook;
        let Some(ix) = playbook.offer_ix(offer) else { return 0.0 };
        let basis = self.basis_at(channel, playbook, now);
        let request = DecisionRequest::new(&**channel, Direction::Inbound);
        let inputs = DecisionInputs::new(self, playbook, &request, basis, now);
        let mut log_odds = 0.0;
        affinities(&playbook.index.affinity, ix, &inputs, |_, contribution| log_odds += contribution);
        if let Some(history) = &active.priors.ranking().history {
            log_odds += history.logit(ix, &history_features(history, &inputs));
        }
        log_odds
    }
}

/// Whether outcomes in a channel are counted. An undeclared channel is treated as a caller's error.
pub(crate) fn is_learning_channel(playbook: &Playbook, channel: &str) -> bool {
    playbook.learning.strength().is_some()
        && (playbook.channels.is_empty() || playbook.channels.contains_key(channel))
}

/// When a missing response to an inbound impression starts to count; `None`: at once, as there is no response window.
pub(crate) fn no_response_at(
    playbook: &Playbook,
    offer: &str,
    channel: &str,
    at: Timestamp,
) -> Option<Timestamp> {
    Some(Impression::rounded_window_end(at, playbook.offer(offer)?.response_window_ms(channel)?))
}

/// The [`Impression::matures_at`] of an inbound impression with this configured response window.
pub(crate) fn inbound_maturity(shown_at: Timestamp, window_ms: Option<i64>) -> Timestamp {
    let window_ms = window_ms.unwrap_or(Direction::Inbound.default_response_window_ms());
    shown_at.plus_ms(window_ms)
}

pub(crate) fn outcome_change(offer: &Name, channel: &Name, outcomes: Outcomes) -> Option<OutcomeChange> {
    let change = || OutcomeChange {
        offer: Name::clone(offer),
        channel: Name::clone(channel),
        outcomes,
        impression: Impression::default(),
        is_repeat: false,
    };
    (!outcomes.is_zero()).then(change)
}
