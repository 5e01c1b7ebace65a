//! A stopped offer can't be accepted. After the release, neither can what was presented until then with another price or text.
//!
//! The second rule is the point of a stop: a wrong price is still on customers' screens and in their messages.

use super::OffersMut;
use crate::inputs::{Response, ResponseTarget, Turn};
use crate::policy::holds::OFFER_STOPPED;
use crate::state::{Customer, PresentedOffer};
use learning::active::PlaybookState;
use playbook::Timestamp;
use playbook::base::hold::StoppedTerms;
use playbook::base::word::InternedStr;

/// `price` is `None` if it was not stored, which it is for every offer that can place an order.
fn is_void(offer: &str, presented_at: Timestamp, price: Option<Option<f64>>, active: &PlaybookState) -> bool {
    let was_stopped_since = active.holds.stop_released_at(offer).is_some_and(|at| presented_at <= at);
    // The price of a plan is computed for each customer, so it can't be compared.
    let has_other_terms = || {
        active.playbook.offer(offer).is_none_or(|offer| {
            let has_changed = |terms: StoppedTerms| {
                terms.void_until.is_some_and(|at| presented_at <= at) || terms.digest != offer.terms_digest()
            };
            offer.price_plan().is_some()
                || price.is_some_and(|price| price != offer.price)
                || active.holds.stopped_terms(&offer.id).is_some_and(has_changed)
        })
    };
    active.holds.stop_of(offer).is_some() || was_stopped_since && has_other_terms()
}

fn is_void_presentation(presented: &PresentedOffer, active: &PlaybookState) -> bool {
    is_void(&presented.original.offer, presented.original.at, Some(presented.price), active)
}

impl Customer {
    /// The code with which a stop refuses this acceptance.
    pub(crate) fn find_stop(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<InternedStr> {
        if !turn.active.holds.knows_stops() {
            return None;
        }

        let presented_at = match &target.contact {
            Some(id) => self.contacts.get(id).map(|contact| contact.reserved_at),
            None => self.presentation(response).map(|presentation| presentation.at),
        };
        let price = self.presented_price(response, target).map(|price| price.amount);
        is_void(&target.subject.offer, presented_at.unwrap_or(Timestamp::MIN), price, turn.active)
            .then_some(OFFER_STOPPED)
    }
}

impl OffersMut<'_> {
    /// Ends the presentations that a stop has voided. Otherwise the next decision would repeat them, at their old price.
    /// Returns whether there were any.
    pub fn end_stopped_presentations(&mut self, turn: Turn<'_>) -> bool {
        let is_void = |presented: &PresentedOffer| is_void_presentation(presented, turn.active);
        let has_any =
            turn.active.holds.knows_stops() && self.recommendations.presented(turn.now).any(is_void);
        if has_any {
            self.recommendations_mut().end(is_void);
            self.invalidate_recommendations();
        }
        has_any
    }
}
