//! Reads the learner's inputs: offer-related facts, and decision rows.

use engine::effects::logged_decision::LoggedDecision;
use engine::state::fact::{DecodedFact, decode};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use serde::Deserialize;
use storage::{CustomerKey, FactOffset, Store, StoreError, StoredFacts};
use tracing::{debug, warn};

/// A fact about an offer.
#[derive(Debug)]
pub enum OfferEvent {
    Decided(DecisionEvent),
    /// An offer was presented to the customer.
    Presented {
        offer: Name,
        is_accepted: bool,
    },
    Outcome(OutcomeFact),
}

/// The fields read from an outcome fact.
#[derive(Debug)]
pub struct OutcomeFact {
    id: Name,
    at: Timestamp,
    worth: f64,
}

impl OfferEvent {
    /// This event's contribution to the net value of a contact made at `since`: positive for an outcome within its window, negative for the
    /// cost of acceptances and later messages. It is the reward of the incremental model and, under that objective, of the central policy.
    pub fn reward(&self, since: Timestamp, playbook: &Playbook) -> f64 {
        match self {
            OfferEvent::Decided(decision) => -decision.cost,
            OfferEvent::Presented { offer, is_accepted } => {
                let accepted = playbook.offer(offer).filter(|_| *is_accepted);
                accepted.and_then(|offer| offer.extras.as_ref()?.cost).map_or(0.0, |cost| -cost)
            }
            OfferEvent::Outcome(OutcomeFact { id, at, worth }) => {
                let rule = playbook
                    .results
                    .outcome(id)
                    .filter(|rule| (0..=rule.within_ms).contains(&at.since_ms(since)));
                rule.map_or(0.0, |_| *worth)
            }
        }
    }
}

/// The fields read from a decision fact.
#[derive(Clone, Debug)]
pub struct DecisionEvent {
    pub decision_id: String,
    pub at: Timestamp,
    pub direction: Direction,
    /// The top offer; `None` if there was none or it has left the playbook.
    pub offer: Option<Name>,
    /// When the response window closes.
    pub matures_at: Timestamp,
    /// The cost of the message.
    pub cost: f64,
    /// The offer that was randomised, if the decision is a trial under the incremental objective.
    pub trial_offer: Option<Name>,
}

/// The fields read from facts about an impression.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ImpressionFact {
    pub(super) decision_id: Option<String>,
    pub(super) trial: Option<String>,
    pub(super) trial_offer: Option<Name>,
    pub(super) trials: Vec<TrialRef>,
    outcome: Option<Name>,
    worth: Option<f64>,
    channel: Option<Name>,
    direction: Option<String>,
    offers: Vec<ShownOffer>,
    offer: Option<Name>,
    response: Option<String>,
    applied: Option<bool>,
    state: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ShownOffer {
    offer: Name,
}

/// A trial for which this fact is the first outcome.
#[derive(Deserialize)]
pub(super) struct TrialRef {
    pub offer: Name,
    pub at: String,
}

impl ImpressionFact {
    /// The fact's offer, or a decision's top offer.
    pub(super) fn first_offer(&self) -> Option<&Name> {
        self.offer.as_ref().or(self.offers.first().map(|shown| &shown.offer))
    }

    fn direction(&self) -> Direction {
        let is_inbound = self.direction.as_deref() == Some(Direction::Inbound.as_str());
        if is_inbound { Direction::Inbound } else { Direction::Outbound }
    }

    /// Converts a contact or response fact, if it shows that the offer was presented.
    pub fn into_presented(self) -> Option<OfferEvent> {
        let is_sent = matches!(self.state.as_deref(), Some("sent" | "delivered" | "seen" | "clicked"));
        let is_accepted = self.response.as_deref() == Some("accepted");
        (is_sent || self.applied == Some(true))
            .then_some(OfferEvent::Presented { offer: self.offer?, is_accepted })
    }
}

/// Extracts the offer-related facts of a turn.
pub fn offer_events(turn: &StoredFacts, playbook: &Playbook) -> Vec<OfferEvent> {
    let facts = decode::<ImpressionFact>(&turn.body, &turn.personal);
    let facts =
        facts.inspect_err(|_| debug!("a turn's facts can't be used for training")).unwrap_or_default();
    let to_event = |fact: DecodedFact<ImpressionFact>| match &*fact.kind {
        "decision" => to_decision_event(fact, playbook).map(OfferEvent::Decided),
        "contact" | "response" => fact.body.into_presented(),
        "outcome" => Some(OfferEvent::Outcome(OutcomeFact {
            id: fact.body.outcome?,
            at: fact.at,
            worth: fact.body.worth?,
        })),
        _ => None,
    };
    facts.into_iter().filter_map(to_event).collect()
}

/// When an offer's response window closes.
pub fn response_window_end(
    offer: &Offer,
    channel: &str,
    direction: Direction,
    shown_at: Timestamp,
) -> Timestamp {
    shown_at.plus_ms(offer.response_window_ms(channel).unwrap_or(direction.default_response_window_ms()))
}

/// Reads a decision's row. Returns `None` if the row or its inputs have expired, the customer was erased, or the row is unreadable, which
/// must not stop training.
pub async fn load_decision(
    store: &dyn Store,
    customer: &str,
    decision_id: &str,
) -> Result<Option<(CustomerId, LoggedDecision)>, StoreError> {
    let Some(row) = store.decision(&customer_key(customer), decision_id).await? else { return Ok(None) };
    let logged = LoggedDecision::decode(&row.body)
        .inspect_err(|error| warn!(%error, "a decision can't be used as a training example"));
    if logged.as_ref().is_ok_and(|logged| logged.inputs_expired) {
        crate::metrics::count_expired_inputs();
        return Ok(None);
    }
    Ok(CustomerId::new(customer).zip(logged.ok()))
}

pub(super) fn customer_key(customer: &str) -> CustomerKey {
    CustomerKey { hash: CustomerId::hash_of(customer), id: customer.into() }
}

/// The turn at a log position; `None` if it has expired.
pub(super) async fn turn_at(
    store: &dyn Store,
    position: FactOffset,
) -> Result<Option<StoredFacts>, StoreError> {
    let page = store.facts_of_log(position.log, Some(position.at_us - 1), 1).await?;
    Ok(page.turns.into_iter().find(|turn| turn.offset == position))
}

fn to_decision_event(fact: DecodedFact<ImpressionFact>, playbook: &Playbook) -> Option<DecisionEvent> {
    let direction = fact.body.direction();
    let offer = fact.body.offers.first().and_then(|shown| playbook.offer(&shown.offer));
    let at = fact.at;
    let channel = fact.body.channel?;
    Some(DecisionEvent {
        decision_id: fact.personal?.decision_id?,
        at,
        direction,
        offer: offer.map(|offer| Name::clone(&offer.id)),
        matures_at: offer.map_or(at, |offer| response_window_end(offer, &channel, direction, at)),
        cost: offer.map_or(0.0, |_| playbook.results.contact_cost(&channel, direction)),
        trial_offer: fact.body.trial_offer,
    })
}
