//! Gives each new contact its origin and its cost. For how reports are credited with them, see [`super::results`].

use crate::command::outcome::Turn;
use crate::customer::Customer;
use crate::customer::contact_history::{Charge, Contact};
use crate::decision::DecisionEffects;
use crate::decision::open_experiment::is_budget;
use crate::links::{link_chars, parts_sent};
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::{Origin, RunRound};
use playbook::base::value::{Name, Value};
use playbook::offer::Offer;

impl Customer {
    /// Completes a decision's contacts, and returns the origin of the decision.
    pub(super) fn attribute(
        &self,
        decided: &mut DecisionEffects,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Origin {
        let playbook = &*turn.active.playbook;
        let Some(first) = decided.decision.items.first() else { return request.origin() };
        for contact in &mut decided.contacts {
            contact.origin = Some(self.origin_of(&contact.offer, request.origin(), playbook));
        }
        if let Some(message) = decided.contacts.first_mut().filter(|one| one.direction == Direction::Outbound)
        {
            let charge = if request.delivery.leaves() {
                self.charge_for(message, &first.content, turn)
            } else {
                // The caller sends it, without short links.
                let parts = parts_sent(&message.channel, &first.content, &message.offer, 0, turn.active);
                Charge::of(parts, &message.channel, playbook)
            };
            let offer_cost = acceptance_cost(playbook.offer(&message.offer), None);
            message.charge = Some(Charge { offer_cost, ..charge });
            // The decision has charged an experiment's budget for one part.
            let of_part = Vec::from_iter(decided.taken.iter().filter(|one| is_budget(&one.unit)).cloned());
            for _ in 1..charge.parts {
                message.units.extend(of_part.iter().map(|one| one.unit.clone()));
                decided.taken.extend_from_slice(&of_part);
            }
        }
        self.origin_of(&first.offer, request.origin(), playbook)
    }

    /// The origin of an offer that a request has selected. A caller's request gives way to what made the offer a candidate.
    pub(super) fn origin_of(&self, offer: &Name, of_request: Origin, playbook: &Playbook) -> Origin {
        let trigger = || playbook.offer(offer)?.extras.as_ref()?.trigger.as_ref();
        match (of_request, self.journeys.offering(offer)) {
            (Origin::Request | Origin::Inbound, Some(instance)) => instance.origin(),
            (Origin::Request, None) if trigger().is_some() => Origin::Trigger,
            (origin, _) => origin,
        }
    }

    /// The run of a caller that drives a campaign itself, with request ids of the form `campaign:RUN[:ROUND]:CUSTOMER`.
    pub(super) fn run_named_by(&self, request: &DecisionRequest) -> Option<Origin> {
        let id = request.request_id.as_deref().filter(|_| request.made_by.is_none())?;
        let named = id.strip_prefix("campaign:")?.strip_suffix(self.id())?.strip_suffix(':')?;
        let (run, round) = named.split_once(':').unwrap_or((named, ""));
        (!run.is_empty())
            .then(|| Origin::Campaign(RunRound { run: run.into(), round: round.parse().unwrap_or(1) }))
    }

    /// The cost of sending this content from the outbox, with its short links.
    pub(super) fn charge_for(&self, contact: &Contact, content: &Value, turn: Turn<'_>) -> Charge {
        let link_chars = link_chars(turn.active.link_prefix_chars, self.id());
        let parts = parts_sent(&contact.channel, content, &contact.offer, link_chars, turn.active);
        Charge::of(parts, &contact.channel, &turn.active.playbook)
    }
}

/// The cost of an acceptance: that of the offer or, if the node no longer knows it, the one recorded with the message.
pub(super) fn acceptance_cost(offer: Option<&Offer>, contact: Option<&Contact>) -> Option<f64> {
    match offer {
        Some(offer) => offer.extras.as_ref()?.cost,
        None => contact?.charge?.offer_cost,
    }
}

impl Charge {
    /// So many parts at the channel's price.
    pub fn of(parts: u32, channel: &str, playbook: &Playbook) -> Self {
        Charge {
            parts,
            cost: f64::from(parts) * playbook.results.contact_cost(channel, Direction::Outbound),
            offer_cost: None,
        }
    }

    /// A contact's own, or one part if its text is not known.
    pub fn of_contact(contact: &Contact, playbook: &Playbook) -> Self {
        contact.charge.unwrap_or_else(|| Charge::of(1, &contact.channel, playbook))
    }
}
