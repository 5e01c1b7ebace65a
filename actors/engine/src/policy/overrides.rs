//! Manual pins and blocks of offers.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::policy::PolicyMut;
use crate::state::Override;
use crate::state::policy::overrides::{OVERRIDE_DURATION_MS_MAX, OVERRIDES_MAX};
use playbook::base::command_error::CommandError;

impl PolicyMut<'_> {
    pub(crate) fn on_override(
        &mut self,
        requested: &Override,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<(), CommandError> {
        if turn.active.playbook.offer(&requested.offer).is_none() {
            let detail = format!("the active playbook has no offer {}", requested.offer);
            return Err(CommandError::new("unknown_offer", detail));
        }
        let duration_ms = requested.expires_at.since_ms(turn.now);
        if !(1..=OVERRIDE_DURATION_MS_MAX).contains(&duration_ms) {
            let detail =
                format!("expires_at is {}; an override lasts up to 90 days from now", requested.expires_at);
            return Err(CommandError::new("bad_override", detail));
        }
        let new_override = Override { at: turn.now, ..requested.clone() };
        let mut overrides = (*self.overrides).clone();
        overrides.remove_expired(turn.now);
        let fact = facts::from_override(&new_override);
        overrides.put(new_override);
        if overrides.all().len() > OVERRIDES_MAX {
            let detail = format!("a customer has at most {OVERRIDES_MAX} overrides; remove one");
            return Err(CommandError::new("too_many_overrides", detail));
        }
        **self.overrides_mut() = overrides;
        self.invalidate_recommendations();
        effects.emit(fact);
        Ok(())
    }

    /// Returns whether there was one.
    pub(crate) fn on_override_removed(&mut self, offer: &str, turn: Turn<'_>, effects: &mut Effects) -> bool {
        if !self.overrides.all().iter().any(|existing| *existing.offer == *offer) {
            return false;
        }
        self.overrides_mut().remove(offer);
        self.invalidate_recommendations();

        effects.emit(facts::from_override_removal(offer, turn.now));
        true
    }
}
