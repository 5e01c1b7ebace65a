//! Manual pins and blocks of offers.

use crate::effects::facts;
use crate::inputs::Turn;
use crate::state::Customer;
use crate::state::policy::overrides::{OVERRIDE_DURATION_MS_MAX, OVERRIDES_MAX, Override};
use crate::turn::Reply;
use crate::turn::outcome::Outcome;

impl Customer {
    pub(crate) fn on_override(&mut self, requested: &Override, turn: Turn<'_>) -> Outcome {
        if turn.active.playbook.offer(&requested.offer).is_none() {
            let detail = format!("the active playbook has no offer {}", requested.offer);
            return Outcome::refused("unknown_offer", detail);
        }
        let duration_ms = requested.expires_at.since_ms(turn.now);
        if !(1..=OVERRIDE_DURATION_MS_MAX).contains(&duration_ms) {
            let detail =
                format!("expires_at is {}; an override lasts up to 90 days from now", requested.expires_at);
            return Outcome::refused("bad_override", detail);
        }
        let new_override = Override { at: turn.now, ..requested.clone() };
        let mut overrides = (*self.overrides).clone();
        overrides.remove_expired(turn.now);
        let fact = facts::from_override(&new_override);
        overrides.put(new_override);
        if overrides.all().len() > OVERRIDES_MAX {
            let detail = format!("a customer has at most {OVERRIDES_MAX} overrides; remove one");
            return Outcome::refused("too_many_overrides", detail);
        }
        *self.overrides = overrides;
        self.invalidate_recommendations();
        let mut outcome = Outcome::changed(Reply::Overridden { applied: true });
        outcome.emit(fact);
        outcome
    }

    pub(crate) fn on_override_removed(&mut self, offer: &str, turn: Turn<'_>) -> Outcome {
        if !self.overrides.all().iter().any(|existing| *existing.offer == *offer) {
            return Outcome::unchanged(Reply::Overridden { applied: false });
        }
        self.overrides.remove(offer);
        self.invalidate_recommendations();
        let mut outcome = Outcome::changed(Reply::Overridden { applied: true });
        outcome.emit(facts::from_override_removal(offer, turn.now));
        outcome
    }
}
