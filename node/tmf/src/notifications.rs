//! Notifies an API's hubs that a request has changed a resource.
//!
//! A hub's owner may lack permission to see customers, so notifications about their resources carry only id, href and state.

use super::ids;
use node_facts::hubs;
use node_facts::hubs::notification;
use node_facts::notices;
use node_facts::notices::HubNotice;
use node_playbooks::catalogue::resource::type_name;
use node_web::Core;
use node_web::error::Problem;
use playbook::base::customer_id::CustomerId;
use serde_json::Value as Json;
use tracing::warn;

/// The attributes that hold a resource's state in the various APIs.
const STATE_ATTRIBUTES: [&str; 3] = ["status", "state", "lifecycleStatus"];

/// The creation, update or deletion of a resource.
pub struct ResourceChange<'a> {
    /// The collection path, such as `productInventory/v4/product`.
    pub collection: &'a str,
    /// The customers concerned.
    pub customers: &'a [CustomerId],
    /// `None` for a creation.
    pub before: Option<&'a Json>,
    /// `None` for a deletion.
    pub after: Option<&'a Json>,
}

impl ResourceChange<'_> {
    /// Notifies the hubs if anything changed.
    pub async fn notify(&self, core: &Core) {
        let (before, after) = match (self.before, self.after) {
            (None, _) => return self.notify_as(core, "Create").await,
            (_, None) => return self.notify_as(core, "Delete").await,
            (Some(before), Some(after)) => (before, after),
        };
        let names =
            [before, after].into_iter().filter_map(Json::as_object).flat_map(|attributes| attributes.keys());
        let differs = |name: &&str| !["href", "lastUpdate"].contains(name) && before[name] != after[name];
        let (states, others): (Vec<&str>, Vec<&str>) =
            names.map(String::as_str).filter(differs).partition(|name| STATE_ATTRIBUTES.contains(name));
        for (changed, action) in [(others, "AttributeValueChange"), (states, "StateChange")] {
            if !changed.is_empty() {
                self.notify_as(core, action).await;
            }
        }
    }

    /// Notifies with this event type. The change is already applied, so failures are not returned.
    pub async fn notify_as(&self, core: &Core, action: &str) {
        if let Err(error) = Box::pin(self.enqueue(core, action)).await {
            warn!(collection = self.collection, %error, "could not notify hubs of a change");
        }
    }

    async fn enqueue(&self, core: &Core, action: &str) -> Result<(), Problem> {
        let (Some((api, kind)), Some(resource)) =
            (self.collection.split_once("/v4/"), self.after.or(self.before))
        else {
            return Ok(());
        };
        let event_type = format!("{}{action}Event", type_name(kind));
        let is_visible = |name: &str| {
            api == ids::CATALOGUE || ["id", "href"].contains(&name) || STATE_ATTRIBUTES.contains(&name)
        };
        for hub in hubs::all(&*core.store).await?.iter().filter(|hub| hub.event_types.contains(&event_type)) {
            let payload = resource.as_object().into_iter().flatten().filter(|(name, _)| is_visible(name));
            let payload: Json = payload.map(|(name, value)| (name.clone(), value.clone())).collect();
            let id = ids::generate("e")?;
            let at = (core.clock)();
            let notice = HubNotice {
                hub: hub.id.clone(),
                resource: resource["id"].as_str().unwrap_or_default().to_owned(),
                customers: self.customers.to_vec(),
                json: notification((&id, at), &event_type, (kind, &payload)).to_string(),
                id,
                at,
            };
            notices::add(core, hub, notice).await?;
        }
        Ok(())
    }
}
