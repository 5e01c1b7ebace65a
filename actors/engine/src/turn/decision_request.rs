//! A caller's decision request, and its dry run.

use crate::effects::{Effects, UnitChanges};
use crate::inputs::{Turn, idempotency};
use crate::policy::blocklists::BLOCKLIST_UNAVAILABLE;
use crate::sending::send_and_retry::PendingRequest;
use crate::state::{Customer, FingerprintMatch, IdHash};
use crate::turn::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Direction};

/// The id prefix of dry runs. Decisions use `d-`.
pub const DRY_RUN_ID_PREFIX: &str = "look-";

impl Customer {
    pub(super) fn on_decide(
        &mut self,
        request: &DecisionRequest,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Reply, CommandError> {
        let playbook = &turn.active.playbook;
        let dedupe_key = request
            .request_id
            .as_deref()
            .map(|id| (id, IdHash::request(id), idempotency::request_fingerprint(request)));
        if let Some((id, hash, fingerprint)) = dedupe_key
            && let Some(decision_id) = self.recent.decision_for(hash)
        {
            if self.recent.compare_fingerprint(hash, fingerprint) == FingerprintMatch::Different {
                return Err(idempotency::id_taken("request_id", id));
            }
            return Ok(Reply::DecidedBefore { decision_id: decision_id.to_owned() });
        }

        let normalized = playbook.vocabulary.normalize_request(request);
        if let Some(refusal) = self.check_delivery_channel(normalized.as_deref().unwrap_or(request), playbook)
        {
            return Err(refusal);
        }
        let mut request = normalized?;

        // Request the address lookup first, to avoid computing the decision twice. The caller then discards this turn.
        if request.direction == Direction::Outbound {
            self.check_address(&request.channel, turn);
            if turn.has_missing_lookups() {
                return Err(CommandError::new(BLOCKLIST_UNAVAILABLE, "the address has not been looked up"));
            }
        }

        if let Some(origin) = self.run_from_request_id(&request) {
            request.to_mut().explicit_origin = Some(Box::new(origin));
        }

        // The decision is logged with the state that it reads.
        self.end_outdated_offers(turn, effects);
        let changed_state = effects.changed.then(|| self.encode());
        let before = changed_state.as_deref().unwrap_or(turn.before);

        let pending = PendingRequest { request: &request, since: turn.now, give_up_at: None };
        let recorded = self.as_sending().decide_and_reserve(&pending, before, turn);
        if effects.changed {
            effects.absorb(recorded.effects);
        } else {
            *effects = recorded.effects;
        }
        if let Some((_, hash, fingerprint)) = dedupe_key {
            self.recent.record_fingerprint(hash, fingerprint, turn.now);
        }

        let decision = recorded.result?;
        Ok(match recorded.parts {
            Some(parts) => Reply::RunDecision { decision, parts },
            None => Reply::Decision(decision),
        })
    }

    /// Catches up with what has changed without a turn: the exits of journeys, stops, and holdings that have begun or run out.
    fn end_outdated_offers(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.start_upcoming_rows(turn, effects);
        self.as_journeys().apply_exits_before_offer(turn, effects);
        effects.changed |= self.as_offers().end_stopped_presentations(turn);

        let chosen_at = self.recommendations.iter().map(|recommendation| recommendation.at).min();
        if chosen_at.is_some_and(|at| self.holdings.has_lapsed_since(at, turn.now)) {
            self.as_offers().invalidate_recommendations();
            effects.changed = true;
        }
    }

    /// Decides for a copy of the customer. The decision's inputs are returned instead of logged, so that it can still be explained.
    pub(super) fn on_dry_run(
        &self,
        request: &DecisionRequest,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Reply, CommandError> {
        // A request id would return an earlier decision.
        let request = DecisionRequest { request_id: None, ..request.clone() };
        let mut discarded = Effects::default();
        self.clone().on_decide(&request, turn, &mut discarded)?;
        let logged = discarded.decisions.pop().expect("a request without an id is decided or refused");

        // Global caps and budgets are checked as in a decision, so that exhausted offers are hidden. The units are released at once.
        let UnitChanges { taken, required, spent, .. } = discarded.units;
        let released = taken.iter().map(|taken| taken.unit.clone()).collect();
        effects.units = UnitChanges {
            taken,
            required,
            released,
            refunded: spent.clone(),
            spent,
            ..UnitChanges::default()
        };
        Ok(Reply::DryRun(Box::new(logged)))
    }
}
