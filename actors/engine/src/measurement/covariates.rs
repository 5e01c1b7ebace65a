//! Freezes the values of `adjust_by` tags before a treatment can change them.
//!
//! The moment must not depend on the customer's group. For a holdout it is the first decision or marketing step, whatever that selects:
//! an offer lower in a list is a treatment too, although it is no exposure. For an experiment it is the exposure.

use crate::effects::Basis;
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::measurement::results::AMOUNT_MAX;
use crate::state::Customer;
use crate::state::measurement::results::{Covariate, FrozenValue};
use playbook::base::consent::ANY_CHANNEL;
use playbook::experiments::Holdout;
use playbook::{Name, Playbook, TagValue};

impl MeasurementMut<'_> {
    pub(super) fn freeze_holdout_covariates(&mut self, turn: Turn<'_>) {
        for holdout in &turn.active.playbook.holdouts {
            if let Some(tag) = turn.active.phases.holdouts.adjusted_by(holdout) {
                self.freeze_covariate(&holdout.id, tag, turn);
            }
        }
    }

    /// Does nothing if the value is frozen already.
    pub(super) fn freeze_covariate(&mut self, owner: &Name, tag: &Name, turn: Turn<'_>) {
        if self.experiments.results.frozen_value(owner, tag).is_some() {
            return;
        }

        let value = self.current_covariate(tag, turn);
        let frozen = FrozenValue { owner: Name::clone(owner), tag: Name::clone(tag), value };
        self.experiments_mut().results.freeze(frozen, &|stored| is_declared(stored, &turn.active.playbook));
    }
}

impl Customer {
    pub(super) fn holdout_covariate(&self, holdout: &Holdout, turn: Turn<'_>) -> Option<Covariate> {
        self.covariate(&holdout.id, turn.active.phases.holdouts.adjusted_by(holdout)?, turn)
    }

    /// The frozen value, or the current one of a customer who has not been treated or held out yet.
    pub(super) fn covariate(&self, owner: &Name, tag: &Name, turn: Turn<'_>) -> Option<Covariate> {
        let frozen = self.experiments.results.frozen_value(owner, tag);
        let value = frozen.map_or_else(|| self.current_covariate(tag, turn), |frozen| frozen.value)?;
        Some(Covariate { owner: Name::clone(owner), value })
    }

    /// Without consent to profiling the value is missing, as it is for models.
    fn current_covariate(&self, tag: &str, turn: Turn<'_>) -> Option<f64> {
        let playbook = &*turn.active.playbook;
        let tag = playbook.tag(tag).filter(|tag| tag.can_be_covariate())?;
        if self.basis_at(ANY_CHANNEL, playbook, turn.now) != Basis::Full {
            return None;
        }

        let value = match *self.declared_tag(tag, turn.now)? {
            TagValue::Int(int) => int as f64,
            TagValue::Number(number) => number,
            TagValue::Bool(flag) => f64::from(flag),
            _ => return None,
        };
        Some(value.clamp(-AMOUNT_MAX, AMOUNT_MAX))
    }
}

fn is_declared(frozen: &FrozenValue, playbook: &Playbook) -> bool {
    let holdouts = playbook.holdouts.iter().map(|holdout| (&holdout.id, &holdout.adjust_by));
    let experiments = playbook.experiments.iter().map(|experiment| (&experiment.id, &experiment.adjust_by));
    holdouts.chain(experiments).any(|(id, tag)| *id == frozen.owner && tag.as_ref() == Some(&frozen.tag))
}
