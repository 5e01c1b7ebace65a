//! Responses to offers that another tool made. They count in suppression rules and in `responded()`, at their own time.
//!
//! They have no contact, so they place no order, take no stock, move no journey, and enter no report. Verdicts are kept for learning
//! from history, however old they are.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::inputs::event::check_timestamp;
use crate::inputs::response::is_verdict;
use crate::policy::PolicyMut;
use crate::state::{Refusals, ResponseSubject, SuppressionInput};
use playbook::base::command_error::CommandError;
use playbook::base::nearest::suggest;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::{Name, Timestamp};

#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ImportedResponse {
    pub offer: Name,
    pub kind: ResponseKind,
    pub by: ResponseBy,
    pub at: Timestamp,
}

impl PolicyMut<'_> {
    /// Returns whether anything changed, which a repeat never does.
    pub(crate) fn on_imported_response(
        &mut self,
        response: &ImportedResponse,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<bool, CommandError> {
        let playbook = &turn.active.playbook;
        // A permanent refusal counts however old it is.
        check_timestamp("at", response.at.max(turn.now), turn.now)?;
        let Some(offer) = playbook.offer(&response.offer) else {
            let offers = playbook.offers.iter().map(|offer| &*offer.id);
            let fix = suggest(&response.offer, offers, "publish it first, or map the name to an offer's id");
            return Err(CommandError::new(
                "unknown_offer",
                format!("the playbook has no offer {}; {fix}", response.offer),
            ));
        };
        let input = SuppressionInput { kind: response.kind, by: response.by, at: response.at };
        self.refusals_mut().remove_expired(turn.now);
        let before = Refusals::clone(&self.refusals);
        if !self.refusals.contains(input, &offer.id) {
            self.record_for_suppression(input, &ResponseSubject::from(offer), None, playbook);
            self.refusals_mut().remove_expired(turn.now);
        }
        let mut applied = self.refusals.0 != before;
        if applied {
            self.invalidate_recommendations();
        }

        if is_verdict(response.kind) {
            let accepted = response.kind == ResponseKind::Accepted;
            applied |= self.past_responses_mut().record(&offer.id, response.at.utc_day(), accepted);
        }
        effects.changed |= applied;
        Ok(applied)
    }
}
