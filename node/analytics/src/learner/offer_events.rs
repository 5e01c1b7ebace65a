//! What learning reads of the log: facts about offers, and the rows of decisions.

use engine::customer::fact::{DecodedFact, decode};
use engine::decision::log::LoggedDecision;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use serde::Deserialize;
use storage::{CustomerKey, FactPlace, Store, StoreError, StoredFacts};
use tracing::{debug, warn};

/// A fact about an offer.
#[derive(Debug)]
pub enum OfferNews {
    /// A question was answered.
    Decided(DecidedFact),
    /// An offer has reached its customer.
    Reached {
        offer: Name,
        /// Whether the customer took it.
        is_yes: bool,
    },
    /// An outcome has happened.
    Outcome(OutcomeFact),
}

/// The fields read from an outcome fact.
#[derive(Debug)]
pub struct OutcomeFact {
    id: Name,
    at: Timestamp,
    worth: f64,
}

impl OfferNews {
    /// What it adds to the net worth of a contact at `since`: an outcome's worth if it is in time, less what acceptances and later
    /// messages cost. The reward of the incremental model and, under that objective, of the central policy.
    pub fn worth(&self, since: Timestamp, playbook: &Playbook) -> f64 {
        match self {
            OfferNews::Decided(decided) => -decided.cost,
            OfferNews::Reached { offer, is_yes } => {
                let accepted = playbook.offer(offer).filter(|_| *is_yes);
                accepted.and_then(|offer| offer.extras.as_ref()?.cost).map_or(0.0, |cost| -cost)
            }
            OfferNews::Outcome(OutcomeFact { id, at, worth }) => {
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
pub struct DecidedFact {
    pub decision_id: String,
    pub at: Timestamp,
    /// Who began.
    pub direction: Direction,
    /// What it put first; `None`: nothing that the playbook has.
    pub offer: Option<Name>,
    /// When the time to answer is over.
    pub ripe_at: Timestamp,
    /// What its message costs.
    pub cost: f64,
    /// The offer of its trial, under the incremental objective.
    pub trial_offer: Option<Name>,
}

/// The fields read from facts about an impression.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ImpressionFact {
    pub(super) decision_id: Option<String>,
    pub(super) trial: Option<String>,
    pub(super) trial_offer: Option<Name>,
    pub(super) trials: Vec<FollowedTrial>,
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

/// A trial whose first outcome a fact is.
#[derive(Deserialize)]
pub(super) struct FollowedTrial {
    pub offer: Name,
    pub at: String,
}

impl ImpressionFact {
    /// The offer that it is about, or a decision's first.
    pub(super) fn first_offer(&self) -> Option<&Name> {
        self.offer.as_ref().or(self.offers.first().map(|shown| &shown.offer))
    }

    fn direction(&self) -> Direction {
        let is_inbound = self.direction.as_deref() == Some(Direction::Inbound.as_str());
        if is_inbound { Direction::Inbound } else { Direction::Outbound }
    }

    /// Of a contact or a response: that the offer has reached its customer, if it says so.
    pub fn reached(self) -> Option<OfferNews> {
        let is_out = matches!(self.state.as_deref(), Some("sent" | "delivered" | "seen" | "clicked"));
        let is_yes = self.response.as_deref() == Some("accepted");
        (is_out || self.applied == Some(true)).then_some(OfferNews::Reached { offer: self.offer?, is_yes })
    }
}

/// Extracts the offer-related facts of a turn.
pub fn news_of(turn: &StoredFacts, playbook: &Playbook) -> Vec<OfferNews> {
    let facts = decode::<ImpressionFact>(&turn.body, &turn.personal);
    let facts =
        facts.inspect_err(|_| debug!("a turn's facts can't be used for training")).unwrap_or_default();
    let news = |fact: DecodedFact<ImpressionFact>| match &*fact.kind {
        "decision" => decided(fact, playbook).map(OfferNews::Decided),
        "contact" | "response" => fact.body.reached(),
        "outcome" => Some(OfferNews::Outcome(OutcomeFact {
            id: fact.body.outcome?,
            at: fact.at,
            worth: fact.body.worth?,
        })),
        _ => None,
    };
    facts.into_iter().filter_map(news).collect()
}

/// When the time to answer an offer is over.
pub fn ripe_at(offer: &Offer, channel: &str, direction: Direction, shown_at: Timestamp) -> Timestamp {
    shown_at.plus_ms(offer.response_window_ms(channel).unwrap_or(direction.default_response_window_ms()))
}

/// A decision's row; `None`: it or its inputs have expired, its customer was erased, or it is unreadable, which must not end learning.
pub async fn logged(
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

/// The turn at a place; `None`: it has expired.
pub(super) async fn turn_at(store: &dyn Store, place: FactPlace) -> Result<Option<StoredFacts>, StoreError> {
    let page = store.facts_of_log(place.log, Some(place.at_us - 1), 1).await?;
    Ok(page.turns.into_iter().find(|turn| turn.place == place))
}

fn decided(fact: DecodedFact<ImpressionFact>, playbook: &Playbook) -> Option<DecidedFact> {
    let direction = fact.body.direction();
    let offer = fact.body.offers.first().and_then(|shown| playbook.offer(&shown.offer));
    let (at, channel) = (fact.at, fact.body.channel?);
    Some(DecidedFact {
        decision_id: fact.personal?.decision_id?,
        at,
        direction,
        offer: offer.map(|offer| Name::clone(&offer.id)),
        ripe_at: offer.map_or(at, |offer| ripe_at(offer, &channel, direction, at)),
        cost: offer.map_or(0.0, |_| playbook.results.contact_cost(&channel, direction)),
        trial_offer: fact.body.trial_offer,
    })
}
