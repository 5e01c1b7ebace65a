//! Adds the fields to a receipt or response by which reports match it with its impression.

use crate::inputs::{Response, Turn};
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::{Contact, Customer, FactFields};
use playbook::base::day::Day;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::{Name, Timestamp};

/// Where a response belongs in the funnel.
#[derive(Clone, Copy)]
pub(crate) struct FunnelPosition {
    decided_at: Option<Timestamp>,
    /// Whether it is about a decision's top recommendation. Only those count as impressions.
    is_top: bool,
    /// Whether its message was known to be unsent before.
    was_unsent: bool,
}

impl Customer {
    /// Call this before the response changes the contact or ends the top recommendation.
    pub(crate) fn funnel_position(
        &self,
        response: &Response,
        offer: &Name,
        contact_id: Option<&str>,
    ) -> FunnelPosition {
        let Some(contact) = contact_id.and_then(|id| self.contacts.get(id)) else {
            return FunnelPosition {
                decided_at: self.presentation(response).map(|presentation| presentation.at),
                // The log is consulted unless the offer is the top recommendation.
                is_top: response.shown.as_ref().is_none_or(|shown| shown.first() == Some(offer)),
                was_unsent: false,
            };
        };
        let is_first = || {
            self.contacts.for_decision(&contact.decision_id, None).is_none_or(|first| first.offer == *offer)
        };
        FunnelPosition {
            decided_at: Some(contact.reserved_at),
            is_top: ![MESSAGE, EXTERNAL].contains(&&*contact.kind)
                && (contact.direction == Direction::Outbound || is_first()),
            was_unsent: is_unsent(contact),
        }
    }
}

impl FunnelPosition {
    /// Adds the fields that differ from their defaults. `contact` is in its state after the response.
    pub(crate) fn add_to(
        self,
        body: FactFields,
        response: &Response,
        contact: Option<&Contact>,
        turn: Turn<'_>,
    ) -> FactFields {
        let day_of = |at| Day::from_timestamp(at, &turn.active.playbook.tenant.zone);
        let decided_on =
            self.decided_at.map(day_of).filter(|day| *day != day_of(response.at.unwrap_or(turn.now)));
        let is_reaction =
            matches!(response.kind, ResponseKind::Clicked | ResponseKind::Accepted | ResponseKind::Rejected);
        let impressions = f64::from(self.was_unsent) - f64::from(contact.is_some_and(is_unsent));
        body.with_optional_field("decided_on", decided_on.map(|day| day.to_string()).as_ref())
            .with_optional_field("top", (is_reaction && !self.is_top).then_some(false))
            .with_optional_field("impressions", (self.is_top && impressions != 0.0).then_some(impressions))
    }
}

/// Whether a message failed, expired or was cancelled before it was sent.
fn is_unsent(contact: &Contact) -> bool {
    contact.direction == Direction::Outbound && contact.sent_at.is_none() && !contact.holds_slot()
}
