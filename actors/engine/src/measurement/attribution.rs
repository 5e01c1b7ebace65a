//! Gives each new contact its origin and its cost. For how reports are credited with them, see [`super::results`].

use crate::decision::DecisionEffects;
use crate::decision::experiments::open_experiment::is_budget;
use crate::inputs::Turn;
use crate::rendering::links::{link_chars, parts_sent};
use crate::state::{Charge, Contact, Customer};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::{Origin, RunRound};
use playbook::offer::Offer;
use playbook::{Name, Playbook, Value};

impl Customer {
    /// Sets the origin and cost of a decision's contacts, and returns the decision's origin.
    pub(crate) fn attribute_contacts(
        &self,
        decided: &mut DecisionEffects,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Origin {
        let playbook = &*turn.active.playbook;
        let Some(first) = decided.decision.items.first() else { return request.origin() };
        for contact in &mut decided.contacts {
            contact.origin = Some(self.offer_origin(&contact.offer, request.origin(), playbook));
        }
        if let Some(message) =
            decided.contacts.first_mut().filter(|contact| contact.direction == Direction::Outbound)
        {
            let charge = if request.delivery.uses_outbox() {
                self.charge_for(message, &first.content, turn)
            } else {
                // The caller sends it, without short links.
                let parts = parts_sent(&message.channel, &first.content, &message.offer, 0, turn.active);
                Charge::new(parts, &message.channel, playbook)
            };
            let offer_cost = acceptance_cost(playbook.offer(&message.offer), None);
            message.charge = Some(Charge { offer_cost, ..charge });
            // The decision has charged an experiment's budget for one part.
            let units_per_part =
                Vec::from_iter(decided.taken_units.iter().filter(|taken| is_budget(&taken.unit)).cloned());
            for _ in 1..charge.parts {
                message.units.extend(units_per_part.iter().map(|taken| taken.unit.clone()));
                decided.taken_units.extend_from_slice(&units_per_part);
            }
        }
        self.offer_origin(&first.offer, request.origin(), playbook)
    }

    /// The origin of a selected offer. A journey or trigger that made the offer a candidate takes precedence over a caller's request.
    pub(crate) fn offer_origin(&self, offer: &Name, request_origin: Origin, playbook: &Playbook) -> Origin {
        let trigger = || playbook.offer(offer)?.extras.as_ref()?.trigger.as_ref();
        match (request_origin, self.journeys.offering(offer)) {
            (Origin::Request | Origin::Inbound, Some(instance)) => instance.origin(),
            (Origin::Request, None) if trigger().is_some() => Origin::Trigger,
            (origin, _) => origin,
        }
    }

    /// The run of a caller that drives a campaign itself, with request ids of the form `campaign:RUN[:ROUND]:CUSTOMER`.
    pub(crate) fn run_from_request_id(&self, request: &DecisionRequest) -> Option<Origin> {
        let id = request.request_id.as_deref().filter(|_| request.explicit_origin.is_none())?;
        let run_and_round = id.strip_prefix("campaign:")?.strip_suffix(self.id())?.strip_suffix(':')?;
        let (run, round) = run_and_round.split_once(':').unwrap_or((run_and_round, ""));
        (!run.is_empty())
            .then(|| Origin::Campaign(RunRound { run: run.into(), round: round.parse().unwrap_or(1) }))
    }

    /// The cost of sending this content from the outbox, with its short links.
    pub(crate) fn charge_for(&self, contact: &Contact, content: &Value, turn: Turn<'_>) -> Charge {
        let link_chars = link_chars(turn.active.playbook.links_url(), self.id());
        let parts = parts_sent(&contact.channel, content, &contact.offer, link_chars, turn.active);
        Charge::new(parts, &contact.channel, &turn.active.playbook)
    }
}

/// The cost of an acceptance: that of the offer or, if the node no longer knows it, the one recorded with the message.
pub(crate) fn acceptance_cost(offer: Option<&Offer>, contact: Option<&Contact>) -> Option<f64> {
    match offer {
        Some(offer) => offer.extras.as_ref()?.cost,
        None => contact?.charge?.offer_cost,
    }
}

impl Charge {
    /// The charge for `parts` message parts at the channel's price.
    pub fn new(parts: u32, channel: &str, playbook: &Playbook) -> Self {
        Charge {
            parts,
            cost: f64::from(parts) * playbook.results.contact_cost(channel, Direction::Outbound),
            offer_cost: None,
        }
    }

    /// The contact's recorded charge, or the charge for one part if its text is unknown.
    pub fn from_contact(contact: &Contact, playbook: &Playbook) -> Self {
        contact.charge.unwrap_or_else(|| Charge::new(1, &contact.channel, playbook))
    }
}
