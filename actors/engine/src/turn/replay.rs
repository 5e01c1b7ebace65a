//! Logs decisions, and replays them on the customer as the turn saw it.

use crate::decision::experiments::open_experiment::stopped_marker;
use crate::decision::log::frames::{Frame, append};
use crate::decision::reasons::explanation::{Explanation, explain};
use crate::decision::{DecisionEnv, decide};
use crate::effects::{Decision, Item, LoggedDecision};
use crate::state::encoding::log_chain::LogChain;
use crate::state::{Customer, Revision, Section};
use learning::PriorTable;
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::arms::is_in_holdout;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::hold::Holds;
use playbook::base::limits::ITEMS_MAX;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;

impl LoggedDecision {
    /// Replays the decision with its playbook and outcome counts, and explains the result for every offer.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read, or the priors are from other outcome counts.
    pub fn explain(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Explanation, Unreadable> {
        if priors.counts_table_id() != self.evidence.as_ref() {
            let expected = self.evidence.as_deref().unwrap_or("none");
            return Err(Unreadable::new(
                "priors",
                format!("the decision was taken with evidence {expected}"),
            ));
        }
        if priors.learned_name() != self.interactions.as_ref() {
            let expected = self.interactions.as_deref().unwrap_or("none");
            let detail = format!("the decision was taken with the interaction model {expected}");
            return Err(Unreadable::new("priors", detail));
        }
        let (customer, env) = self.restore_inputs(customer, playbook, priors)?;
        let replayed = decide(&customer, playbook, &self.request, &env).decision;
        let replay_matches = is_same_choice(&replayed, &self.decision);
        let explanation =
            explain(&customer, playbook, &self.request, &env, (*self.decision).clone(), replay_matches);
        Ok(Explanation { fallback: self.fallback.clone(), ..explanation })
    }

    /// Replays the decision. The release that logged it produces the same bytes (invariant I11).
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn replay(
        &self,
        customer: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Decision, Unreadable> {
        let (customer, env) = self.restore_inputs(customer, playbook, priors)?;
        Ok(decide(&customer, playbook, &self.request, &env).decision)
    }

    /// Replays the decision under another playbook and revision, and returns all items however few were requested. A top recommendation is
    /// kept only by the playbook that chose it, so it is dropped here for every playbook alike.
    ///
    /// # Errors
    /// [`Unreadable`] when the logged customer can't be read.
    pub fn replay_under(
        &self,
        customer: &CustomerId,
        active: &PlaybookState,
        revision: Revision,
    ) -> Result<Decision, Unreadable> {
        let (customer, env) = self.inputs_under(customer, active, revision)?;
        let request = DecisionRequest { limit: ITEMS_MAX, ..self.request.clone() };
        Ok(decide(&customer, &active.playbook, &request, &env).decision)
    }

    pub(crate) fn inputs_under(
        &self,
        customer: &CustomerId,
        active: &PlaybookState,
        revision: Revision,
    ) -> Result<(Customer, DecisionEnv), Unreadable> {
        let (mut customer, mut env) = self.restore_inputs(customer, &active.playbook, &active.priors)?;
        env.revision = revision;
        customer.arithmetic = env.revision.arithmetic();
        if !active.playbook.widened_tags.is_empty() {
            customer.refresh(&active.playbook, self.decision.at);
        }
        customer.as_offers().invalidate_recommendations();
        Ok((customer, env))
    }

    pub(crate) fn restore_inputs(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<(Customer, DecisionEnv), Unreadable> {
        let mut units_left = self.units_left.clone();
        // Earlier releases excluded the members of any holdout from all experiments.
        if self.decision.experiment.is_none()
            && self.decision.playbook == playbook.id
            && playbook.holdouts.iter().any(|holdout| is_in_holdout(holdout, id.as_str()))
        {
            units_left.extend(
                playbook.experiments.iter().filter(|experiment| !experiment.overlaps).map(stopped_marker),
            );
        }
        let env = DecisionEnv {
            now: self.decision.at,
            decision_id: self.decision.decision_id.clone(),
            learning_since: self.learning_since,
            units_left,
            priors: Arc::clone(priors),
            holds: Arc::new(Holds::new(self.decision.holds.clone())),
            address: self.address.clone(),
            revision: Revision(self.revision),
            assumes_full_rollout: false,
        };
        Ok((self.customer(id, playbook)?, env))
    }

    pub(crate) fn customer(&self, id: &CustomerId, playbook: &Playbook) -> Result<Customer, Unreadable> {
        if self.inputs_expired {
            return Err(Unreadable::new("logged decision", "its inputs have expired (decision_inputs_days)"));
        }
        let mut customer =
            if self.snapshot.is_empty() { Customer::new(id) } else { Customer::decode(id, &self.snapshot)? };
        customer.arithmetic = Revision(self.revision).arithmetic();
        customer.refresh_under(Revision(self.revision), playbook, self.decision.at);
        Ok(customer)
    }
}

/// Whether two decisions agree in arm, offers, ranks, priorities, probabilities and prices.
///
/// Texts, expiry and the list of withheld offers are left out: they may change between releases without changing the choice.
pub(crate) fn is_same_choice(decision: &Decision, other: &Decision) -> bool {
    let figures = |item: &Item| {
        let scores = [item.priority, item.propensity, item.shown_probability].map(f64::to_bits);
        (item.rank, scores, item.price.map(f64::to_bits))
    };
    decision.arm == other.arm
        && decision.experiment == other.experiment
        && decision.overlapping == other.overlapping
        && decision.items.len() == other.items.len()
        && decision
            .items
            .iter()
            .zip(&other.items)
            .all(|(a, b)| a.offer == b.offer && figures(a) == figures(b))
}

impl Customer {
    /// Encodes the decisions of a turn, and records which tags the turn wrote. Every turn that is saved must end with this.
    pub fn log_decisions(&mut self, decisions: &[LoggedDecision]) -> Vec<Frame> {
        let has_written = !Section::is_untouched(&self.tags);
        let has_derived = !Section::is_untouched(&self.derivations);
        if decisions.is_empty() {
            if has_written && self.log_chain.frames > 0 && !self.log_chain.tags.covers(&self.tags) {
                self.log_chain.tags.add_writes(&self.tags);
            }
            if has_derived
                && self.log_chain.derivations.as_ref().is_some_and(|dirty| !dirty.covers(&self.derivations))
            {
                let dirty = self.log_chain.derivations.take();
                self.log_chain.derivations = dirty.and_then(|dirty| dirty.with_writes(&self.derivations));
            }
            return Vec::new();
        }
        let chain = &mut *self.log_chain;
        let tags = has_written.then(|| &*self.tags);
        // A decision may have seen the tags before or after any write of this turn.
        let add_writes = |chain: &mut LogChain| {
            tags.into_iter().for_each(|tags| chain.tags.add_writes(tags));
            if has_derived {
                chain.derivations =
                    chain.derivations.take().and_then(|dirty| dirty.with_writes(&self.derivations));
            }
        };
        add_writes(chain);
        let serials = self.decision_count.saturating_sub(decisions.len() as u64)..;
        let log = |(logged, serial)| {
            let frame = append(chain, logged, serial);
            add_writes(chain);
            frame
        };
        decisions.iter().zip(serials).map(log).collect()
    }

    /// Makes the next decision start a new chain.
    pub fn end_log_chain(&mut self) {
        self.log_chain = Section::default();
    }
}
