//! Hubs: callback addresses that clients of the TM Forum APIs register for notifications.
//!
//! A hub is a feed created by a request instead of the playbook. It gets a notification for each fact since its creation. The
//! list of hubs is one shared document in the store.

use crate::delivery::FactLine;
use engine::state::policy::contact_state::ContactState;
use node_api::fact::{FactAnswer, FactPosition};
use node_api::time::Time;
use node_outbound::allowlist;
pub use node_outbound::oauth::percent_encoded;
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::base::timestamp::Timestamp;
use playbook::{Destination, Feed};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use storage::{FactOffset, Store, StoreError};

/// Bounded, because each hub is a sender that occasionally needs a thread on one of the nodes.
pub const HUBS_MAX: usize = 32;
pub(crate) const KEY: &str = "tmf-hubs";
/// How long a client may take for a notification.
const TIMEOUT_MS: i64 = 5_000;
const RETRY_FIRST_MS: i64 = 1_000;
const RETRY_MAX_MS: i64 = 60_000;

/// The kinds of change to a resource.
pub const CHANGES: [&str; 4] = ["Create", "AttributeValueChange", "StateChange", "Delete"];
/// The available notifications: API, resource and kinds of change.
const EVENT_TYPES: [(&str, &str, &[&str]); 10] = [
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
/// Event types backed by a kind of fact. A hub gets each fact once, as the first of these that it subscribes to.
const FACT_EVENT_TYPES: [(&str, &str); 4] = [
    ("QueryProductRecommendationCreateEvent", "decision"),
    ("QueryProductRecommendationStateChangeEvent", "decision"),
    ("PartyPrivacyProfileAttributeValueChangeEvent", "consent"),
    ("CommunicationMessageStateChangeEvent", "contact"),
];

/// A subscription to notifications.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hub {
    /// The id that the client uses.
    pub id: String,
    /// A slot number, under which the hub's position is stored.
    pub slot: usize,
    /// The API subscribed to.
    pub api: String,
    /// The event types subscribed to.
    pub event_types: Vec<String>,
    /// Where notifications are posted.
    pub callback: String,
    /// The scheme and host by which the client reaches the node.
    pub origin: String,
    /// When it was registered: it gets no earlier facts. `None` for hubs of earlier releases, which set the feed's position instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
}

/// The event types of an API; empty for an unknown API.
pub fn event_types(api: &str) -> Vec<String> {
    let resources = EVENT_TYPES.iter().filter(|(name, ..)| *name == api);
    resources
        .flat_map(|(_, resource, changes)| {
            changes.iter().map(move |change| format!("{resource}{change}Event"))
        })
        .collect()
}

pub async fn all(store: &dyn Store) -> Result<Vec<Hub>, StoreError> {
    Document::new(store, KEY).get_or_default().await
}

/// Registers a hub for events from now on, and assigns its slot. Returns `None` if there are too many.
pub async fn add(store: &dyn Store, hub: Hub, now: Timestamp) -> Result<Option<Hub>, StoreError> {
    let add = |hubs: &mut Vec<Hub>| {
        let slot = (0..HUBS_MAX).find(|slot| hubs.iter().all(|hub| hub.slot != *slot))?;
        hubs.push(Hub { slot, since: Some(now), ..hub.clone() });
        hubs.last().cloned()
    };
    Document::new(store, KEY).update(add).await
}

/// Removes and returns a hub, optionally only if it belongs to `api`. Its pending notifications expire.
pub async fn remove(store: &dyn Store, api: Option<&str>, id: &str) -> Result<Option<Hub>, StoreError> {
    let take = |hubs: &mut Vec<Hub>| {
        let index = hubs.iter().position(|hub| hub.id == id && api.is_none_or(|api| hub.api == api));
        index.map(|index| hubs.remove(index))
    };
    Document::new(store, KEY).update(take).await
}

impl Hub {
    /// The callback, as shown in lists and in the audit log.
    pub fn address(&self) -> String {
        allowlist::address(&self.feed().destination)
    }

    /// The hub with the callback that this node calls; `None` if `staging` or `allowed_hosts` forbids any.
    pub(crate) fn with_endpoint(&self, core: &Core) -> Option<Hub> {
        let endpoints = &core.options.endpoints.hubs;
        let callback = match endpoints.get(&self.id).or_else(|| endpoints.get(&self.callback)) {
            Some(endpoint) => endpoint.url.clone(),
            None if core.options.staging => return None,
            None => self.callback.clone(),
        };
        // It may have been registered before the option was set.
        core.require_allowed_host(&callback).ok()?;
        Some(Hub { callback, ..self.clone() })
    }

    /// Where its feed resumes. The stored position may be that of an earlier hub in the same slot.
    pub fn resume_at(&self, stored: Option<FactPosition>) -> Option<FactPosition> {
        let since = self.since.map(|since| FactOffset { at_us: since.ms() * 1_000, log: 0 });
        if since > stored.map(FactPosition::after) { since.map(FactPosition::after_turn) } else { stored }
    }

    /// The feed configuration with which this hub's facts are sent.
    pub fn feed(&self) -> Feed {
        let kind = self.fact_subscription().map(|(_, kind)| kind.into());
        Feed {
            id: format!("tmf-hub-{}", self.slot).into(),
            types: kind.into_iter().collect(),
            destination: Destination::Webhook { url: self.callback.as_str().into() },
            timeout_ms: TIMEOUT_MS,
            retry_first_ms: RETRY_FIRST_MS,
            retry_max_ms: RETRY_MAX_MS,
            is_parallel: false,
            parquet_every_ms: None,
        }
    }

    /// The notification for a fact. A fact without one, such as that of an erased customer, is marked as acknowledged.
    pub fn line(&self, fact: &FactAnswer) -> Result<FactLine, serde_json::Error> {
        let line = FactLine::from_fact(fact)?;
        Ok(match self.notification(fact) {
            Some(payload) => FactLine { json: serde_json::to_vec(&payload)?, ..line },
            None => FactLine { is_acknowledged: true, ..line },
        })
    }

    /// Whether it also subscribes to notifications that are not facts ([`crate::notices`]).
    pub fn receives_notices(&self) -> bool {
        !matches!(self.fact_subscription(), Some((_, "decision" | "consent")))
    }

    /// The event type and the kind of fact that it subscribes to.
    fn fact_subscription(&self) -> Option<(&'static str, &'static str)> {
        FACT_EVENT_TYPES
            .into_iter()
            .find(|(name, _)| self.event_types.iter().any(|subscribed| subscribed == name))
    }

    fn notification(&self, fact: &FactAnswer) -> Option<Json> {
        let customer = fact.subject.as_deref()?;
        let (event_type, kind) = self.fact_subscription()?;
        let text = |name: &str| fact.data.get(name)?.as_str();
        let (resource, name, state) = match kind {
            "consent" => ("partyPrivacyProfile", "consent", ("status", "agreed")),
            "decision" => ("queryProductRecommendation", text("decision_id")?, ("state", "done")),
            _ if text("direction")? == "inbound" => return None,
            _ => ("communicationMessage", text("contact_id")?, ("state", message_state(text("state")?))),
        };
        let id = format!("{customer}.{name}");
        let href = format!("{}/tmf-api/{}/v4/{resource}/{}", self.origin, self.api, percent_encoded(&id));
        let mut payload = json!({"id": id, "href": href, (state.0): state.1});
        if kind == "consent" {
            payload["agreedByParty"] = json!({"id": customer, "@referredType": "Customer"});
        }
        Some(notification((&fact.id, fact.time.0), event_type, (resource, &payload)))
    }
}

/// Builds the body that is posted to a hub, from the event's id and time, its type, and the resource with its kind.
pub fn notification((id, at): (&str, Timestamp), event_type: &str, (kind, resource): (&str, &Json)) -> Json {
    json!({
        "eventId": id,
        "eventTime": Time(at),
        "eventType": event_type,
        "correlationId": resource["id"],
        "event": {(kind): resource},
    })
}

/// Maps a contact's state to that of a TM Forum communication message.
pub fn message_state(state: &str) -> &'static str {
    match ContactState::from_name(state) {
        Some(ContactState::Reserved) => "inProgress",
        Some(ContactState::Failed) => "failed",
        Some(state) if state.is_withdrawn() => "cancelled",
        _ => "completed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{KeyValueStore, Memory};

    fn hub() -> Hub {
        let legacy_json =
            json!({"id": "h", "slot": 0, "api": "a", "event_types": [], "callback": "c", "origin": "o"});
        serde_json::from_value(legacy_json).unwrap()
    }

    #[tokio::test]
    async fn a_new_hub_gets_no_facts_from_before_its_registration() {
        let added = add(&Memory::new(), hub(), Timestamp::from_ms(5)).await.unwrap().unwrap();
        let at = |at_us| Some(FactPosition::after_turn(FactOffset { at_us, log: 0 }));
        assert_eq!(
            [None, at(1), at(9_000)].map(|stored| added.resume_at(stored)),
            [at(5_000), at(5_000), at(9_000)]
        );
        assert_eq!(hub().resume_at(at(1)), at(1));
    }

    #[tokio::test]
    async fn an_unreadable_list_of_hubs_is_not_overwritten() {
        let store = Memory::new();
        store.compare_and_set(KEY, None, "[{").await.unwrap();
        assert!(all(&store).await.is_err() && remove(&store, None, "h").await.is_err());
        assert!(add(&store, hub(), Timestamp::from_ms(0)).await.is_err());
        assert_eq!(store.value(KEY).await.unwrap().as_deref(), Some("[{"));
    }
}
