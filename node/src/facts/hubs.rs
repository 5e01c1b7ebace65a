//! Hubs: addresses of clients of the TM Forum's APIs that want to be told of what happens.
//!
//! To the sender of facts a hub is a feed, which a request has made and not the playbook: it gets a notification for each fact, from its
//! beginning on. All nodes share the list, which is a note of the store. Leaves out who may have one.

use crate::facts::delivery::FactLine;
use crate::facts::feed_state::replay;
use crate::facts::notices;
use crate::store::note_list;
use crate::wire::fact::{FactAnswer, FactPosition};
use crate::wire::time::Time;
use actors::base::timestamp::Timestamp;
use actors::playbook::{Destination, Feed};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use storage::{FactPlace, Store, StoreError};

/// Each is a sender with a thread now and then, on one of the nodes.
pub const HUBS_MAX: usize = 32;
const NOTE: &str = "tmf-hubs";
/// How often the list is written anew when others were faster.
const TRIES: usize = 50;
/// How long a client may take for a notification.
const TIMEOUT_MS: i64 = 5_000;
const RETRY_FIRST_MS: i64 = 1_000;
const RETRY_MOST_MS: i64 = 60_000;

/// What may become of a resource.
pub const CHANGES: [&str; 4] = ["Create", "AttributeValueChange", "StateChange", "Delete"];
/// What can be told: the API, a resource, and what becomes of it.
const TOLD: [(&str, &str, &[&str]); 10] = [
    ("recommendationManagement", "QueryProductRecommendation", &["Create", "StateChange"]),
    ("privacyManagement", "PartyPrivacyProfile", &["AttributeValueChange"]),
    ("communicationManagement", "CommunicationMessage", &CHANGES),
    ("customerManagement", "Customer", &CHANGES),
    ("productInventory", "Product", &CHANGES),
    ("productCatalogManagement", "ProductOffering", &CHANGES),
    ("productCatalogManagement", "ProductOfferingPrice", &CHANGES),
    ("productCatalogManagement", "ProductSpecification", &CHANGES),
    ("productCatalogManagement", "Category", &CHANGES),
    ("productCatalogManagement", "Catalog", &["Batch"]),
];
/// Events that tell a kind of fact. A hub is told a fact once, as the first of these that it wants.
const OF_FACTS: [(&str, &str); 4] = [
    ("QueryProductRecommendationCreateEvent", "decision"),
    ("QueryProductRecommendationStateChangeEvent", "decision"),
    ("PartyPrivacyProfileAttributeValueChangeEvent", "consent"),
    ("CommunicationMessageStateChangeEvent", "contact"),
];

/// An address that wants to be told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hub {
    /// Names it to its client.
    pub id: String,
    /// Its place in the list, under which its position is kept.
    pub slot: usize,
    /// Of which API it is told.
    pub api: String,
    /// The events that it wants.
    pub event_types: Vec<String>,
    /// Where notifications are posted.
    pub callback: String,
    /// Scheme and host under which its client knows the node.
    pub origin: String,
}

/// The names of the events that an API tells; none: there is no such API.
#[must_use]
pub fn event_types(api: &str) -> Vec<String> {
    let told = TOLD.iter().filter(|(known, ..)| *known == api);
    told.flat_map(|(_, resource, changes)| changes.iter().map(move |what| format!("{resource}{what}Event")))
        .collect()
}

/// All hubs.
///
/// # Errors
/// Those of the store.
pub async fn all(store: &dyn Store) -> Result<Vec<Hub>, StoreError> {
    Ok(read(store.note(NOTE).await?.as_deref()))
}

/// Adds a hub that is told of what happens from now on. `None`: there are too many. Its slot is found here.
///
/// # Errors
/// Those of the store.
pub async fn add(store: &dyn Store, hub: Hub, now: Timestamp) -> Result<Option<Hub>, StoreError> {
    for _ in 0..TRIES {
        let text = store.note(NOTE).await?;
        let mut hubs = read(text.as_deref());
        let Some(slot) = (0..HUBS_MAX).find(|slot| hubs.iter().all(|hub| hub.slot != *slot)) else {
            return Ok(None);
        };
        let hub = Hub { slot, ..hub.clone() };
        let begin = FactPosition::behind(FactPlace { at_us: now.ms() * 1_000, log: 0 });
        replay(store, &hub.feed().id, Some(begin)).await?;
        hubs.push(hub.clone());
        if replace(store, text.as_deref(), &hubs).await? {
            return Ok(Some(hub));
        }
    }
    Ok(None)
}

/// Ends a hub. Whether there was one.
///
/// # Errors
/// Those of the store.
pub async fn remove(store: &dyn Store, api: &str, id: &str) -> Result<bool, StoreError> {
    let take = |hubs: &mut Vec<Hub>| {
        hubs.iter().position(|hub| hub.id == id && hub.api == api).map(|place| hubs.remove(place))
    };
    let Some(hub) = note_list::change(store, NOTE, take).await? else { return Ok(false) };
    notices::remove(store, &hub, |notice| notice.hub == id).await.map(|()| true)
}

fn read(text: Option<&str>) -> Vec<Hub> {
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

async fn replace(store: &dyn Store, from: Option<&str>, hubs: &[Hub]) -> Result<bool, StoreError> {
    store.replace_note(NOTE, from, &serde_json::to_string(hubs).unwrap_or_default()).await
}

impl Hub {
    /// The same to the sender of facts.
    #[must_use]
    pub fn feed(&self) -> Feed {
        let kind = self.facts().map(|(_, kind)| kind.into());
        Feed {
            id: format!("tmf-hub-{}", self.slot).into(),
            types: kind.into_iter().collect(),
            reach: Destination::Webhook { url: self.callback.as_str().into() },
            timeout_ms: TIMEOUT_MS,
            retry_first_ms: RETRY_FIRST_MS,
            retry_most_ms: RETRY_MOST_MS,
        }
    }

    /// The notification of a fact. There is none of a customer who was erased since.
    ///
    /// # Errors
    /// As [`FactLine::of`].
    pub fn line(&self, fact: &FactAnswer) -> Result<FactLine, serde_json::Error> {
        let line = FactLine::of(fact)?;
        Ok(match self.notification(fact) {
            Some(told) => FactLine { json: serde_json::to_vec(&told)?, ..line },
            None => FactLine { is_taken: true, ..line },
        })
    }

    /// Whether it is also told of what is no fact ([`notices`]).
    #[must_use]
    pub fn gets_notices(&self) -> bool {
        !matches!(self.facts(), Some((_, "decision" | "consent")))
    }

    /// As which event it is told which kind of fact.
    fn facts(&self) -> Option<(&'static str, &'static str)> {
        OF_FACTS.into_iter().find(|(name, _)| self.event_types.iter().any(|wanted| wanted == name))
    }

    fn notification(&self, fact: &FactAnswer) -> Option<Json> {
        let (customer, (event_type, kind)) = (fact.subject.as_deref()?, self.facts()?);
        let text = |name: &str| fact.data.get(name)?.as_str();
        let (resource, name, state) = match kind {
            "consent" => ("partyPrivacyProfile", "consent", ("status", "agreed")),
            "decision" => ("queryProductRecommendation", text("decision_id")?, ("state", "done")),
            _ if text("direction")? == "inbound" => return None,
            _ => ("communicationMessage", text("contact_id")?, ("state", message_state(text("state")?))),
        };
        let id = format!("{customer}.{name}");
        let href = format!("{}/tmf-api/{}/v4/{resource}/{}", self.origin, self.api, percent_encoded(&id));
        let mut told = json!({"id": id, "href": href, (state.0): state.1});
        if kind == "consent" {
            told["agreedByParty"] = json!({"id": customer, "@referredType": "Customer"});
        }
        Some(notification((&fact.id, fact.time.0), event_type, (resource, &told)))
    }
}

/// What is posted to a hub: an event with its id and time, about a resource of a kind.
#[must_use]
pub fn notification((id, at): (&str, Timestamp), event_type: &str, (kind, resource): (&str, &Json)) -> Json {
    json!({
        "eventId": id,
        "eventTime": Time(at),
        "eventType": event_type,
        "correlationId": resource["id"],
        "event": {(kind): resource},
    })
}

/// The state of a contact as that of a message.
#[must_use]
pub fn message_state(state: &str) -> &'static str {
    match state {
        "reserved" => "inProgress",
        "failed" => "failed",
        "expired" | "cancelled" => "cancelled",
        _ => "completed",
    }
}

/// Text as a part of an address.
#[must_use]
pub fn percent_encoded(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}
