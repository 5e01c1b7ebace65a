//! Converts product changes to playbook events, which update a customer's owned offerings and tags.
//!
//! A customer owns an offering, and may have several products of it. So each product that is in use has a small row under its
//! offering, sorted by status, and an event says whether another product keeps the offering owned.

use super::ids;
use super::party::Party;
use super::resource_store::{PRODUCTS, Resource, is_customer};
use actix_web::http::StatusCode;
use engine::inputs::event::Event;
use engine::profile::products::INVENTORY;
use node_api::event::EventData;
use node_api::strict;
use node_ingest::events::EventStatus;
use node_ingest::events::apply_each;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::{RowRange, customer_partition};

/// The type of the playbook's event.
const EVENT_TYPE: &str = "tmf637.product";
/// Statuses in ascending rank. Unlisted statuses rank lowest.
const STATUSES_BY_RANK: [&str; 4] = ["terminated", "suspended", "pendingTerminate", "active"];
/// The key of the row with the time of the latest change among an offering's products. It sorts after their rows.
const LAST_CHANGE_KEY: &str = "~";
/// The placeholder id for a product without an offering.
pub const NO_OFFERING: &str = "none";

/// The effect of a change on one offering of one customer.
struct Effect<'a> {
    party: &'a Party,
    resource: &'a Resource,
    offering: &'a str,
    status: &'a str,
    /// The product that supplies the event's price and term.
    pricing_product: &'a Json,
    event_id: String,
    /// Whether the inventory had reported the product. Otherwise its end concerns what other sources have reported.
    is_own: bool,
    /// Whether the inventory has sent the same product before, as in a nightly synchronisation.
    is_repeat: bool,
}

/// A customer's other products of an offering.
#[derive(Default, PartialEq)]
struct SiblingProducts {
    /// The row keys of the highest-ranked products, in descending order.
    keys: Vec<String>,
    changed_ms: i64,
}

/// Returns a product's owner: the related party with the role `customer`, or else the first.
pub fn customer_of(product: &Json) -> Result<Option<CustomerId>, Problem> {
    let parties = product.get("relatedParty");
    let is_customer =
        |party: &&Json| party["role"].as_str().is_some_and(|role| role.eq_ignore_ascii_case("customer"));
    let customer_party =
        parties.and_then(Json::as_array).and_then(|parties| parties.iter().find(is_customer));
    ids::parse_party(customer_party.or(parties), "relatedParty")
}

/// The last dot separates customer and product, so dots in the product name are replaced.
pub fn product_id(customer: &CustomerId, product: &str) -> String {
    ids::resource_id(customer, &product.replace('.', "~"))
}

pub fn offering_of(product: &Json) -> Option<&str> {
    product["productOffering"]["id"].as_str().filter(|id| *id != NO_OFFERING)
}

/// Whether a product was deleted, or will never be in use again.
pub fn has_ended(product: &Json) -> bool {
    matches!(status_of(product), "terminated" | "cancelled" | "aborted")
}

/// Applies a change to the customers, and then stores it. `owner` is the customer of `after`, and `product` its body even if deleted.
///
/// # Errors
/// 422 if the event is rejected, or 503 `unavailable` if it must be retried.
pub async fn apply_change(
    core: &Core,
    mut writes: RowWrites<'_>,
    (before, after): (Option<&Resource>, &Resource),
    (owner, product): (Option<&Party>, &Json),
    event_id: &str,
) -> Result<(), Problem> {
    let is_own = before.is_some_and(|before| {
        let is_generated = offering_of(&before.body)
            .is_some_and(|offering| before.name == product_id(&before.holder, offering));
        !before.is_partial && (!is_generated || before.fingerprint.is_some())
    });

    let mut effects = Vec::new();
    if let (Some(party), Some(offering)) = (owner, offering_of(product)) {
        let status = status_of(product);
        let event_id = event_id.to_owned();
        effects.push(Effect {
            party,
            resource: after,
            offering,
            status,
            pricing_product: product,
            event_id,
            is_own,
            is_repeat: before.is_some_and(|before| before.body == *product),
        });
    }
    let previous_owner;
    if let Some(before) = before.filter(|before| is_customer(&before.holder) && !has_ended(&before.body))
        && let Some(offering) = offering_of(&before.body)
    {
        let ending = |party, pricing_product| Effect {
            party,
            resource: before,
            offering,
            status: STATUSES_BY_RANK[0],
            pricing_product,
            event_id: format!("{event_id}-l"),
            is_own,
            is_repeat: false,
        };
        match owner.filter(|owner| owner.ids.contains(&before.holder)) {
            Some(_) if offering_of(product) == Some(offering) => {}
            // Use the new product's price and term, so that the playbook rejects both events or neither.
            Some(party) => effects.insert(0, ending(party, product)),
            None => {
                previous_owner = Party::resolve(core, &before.holder).await?;
                effects.push(ending(&previous_owner, &before.body));
            }
        }
    }
    let mut observed = Vec::new();
    for effect in &effects {
        let mut siblings = effect.load_siblings(core).await?;
        siblings.changed_ms = siblings.changed_ms.max(after.at_ms);
        effect
            .send(core, &effect.event_id, effect.status, Timestamp::from_ms(after.at_ms), &siblings)
            .await?;
        observed.push(siblings);
    }
    let old_row = before.and_then(in_use_row);
    let new_row = in_use_row(after);
    if let Some((holder, key)) = old_row.filter(|old| Some(old) != new_row.as_ref()) {
        writes.put(holder, key, Vec::new());
    }
    PRODUCTS.stage(core, &mut writes, after.clone(), before);
    writes.expires_at_ms = None;
    if let Some((holder, key)) = new_row {
        writes.put(holder, key, vec![1]);
    }
    for (effect, siblings) in effects.iter().zip(&observed) {
        writes.put(
            &effect.resource.holder,
            prefix(effect.offering) + LAST_CHANGE_KEY,
            encode(&siblings.changed_ms),
        );
    }
    PRODUCTS.commit(core, writes).await?;
    for (effect, observed) in effects.iter().zip(&observed) {
        effect.repair(core, observed).await?;
    }
    Ok(())
}

/// Adds the rows under its offering for a product that an earlier release stored.
pub fn stage_legacy(writes: &mut RowWrites<'_>, product: &Resource) {
    if let Some((holder, key)) = in_use_row(product) {
        writes.put(holder, key, vec![1]);
    }
    if let Some(offering) = offering_of(&product.body).filter(|_| is_customer(&product.holder)) {
        writes.put(&product.holder, prefix(offering) + LAST_CHANGE_KEY, encode(&product.at_ms));
    }
}

/// Transfers the products of `ids[0]`, an id that is being retired, to its customer `ids[1]`.
pub async fn transfer_products(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let [_, customer] = ids else { return Ok(()) };
    for before in PRODUCTS
        .list_for_holders(core, &ids[..1], usize::MAX)
        .await?
        .iter()
        .filter(|product| product.exists())
    {
        let mut after = Resource { holder: customer.clone(), ..before.clone() };
        after.body["relatedParty"] = json!([ids::reference(customer)]);
        let mut writes = RowWrites::new(core, before.version);
        if let Some((holder, key)) = in_use_row(&after) {
            writes.put(holder, key, vec![1]);
        }
        PRODUCTS.stage(core, &mut writes, after, Some(before));
        PRODUCTS.commit(core, writes).await?;
    }
    Ok(())
}

impl Effect<'_> {
    async fn load_siblings(&self, core: &Core) -> Result<SiblingProducts, Problem> {
        let from = prefix(self.offering);
        let own_digest = digest(&self.resource.name);
        let mut siblings = SiblingProducts::default();
        let to = format!("{from}\u{7f}");
        for id in &self.party.ids {
            let partition = customer_partition(id.as_str());
            let range =
                RowRange { partition: &partition, from: &from, to: Some(&to), descending: true, limit: 4 };
            for row in core.store.rows(range, (core.clock)().ms()).await? {
                match &row.key[from.len()..] {
                    LAST_CHANGE_KEY => siblings.changed_ms = siblings.changed_ms.max(decode(&row)?),
                    key if key.ends_with(&own_digest) => {}
                    key => siblings.keys.push(key.to_owned()),
                }
            }
        }
        siblings.keys.sort_unstable_by(|a, b| b.cmp(a));
        siblings.keys.truncate(2);
        Ok(siblings)
    }

    /// Corrects ownership after concurrent changes to one offering. Each may have missed the other, but at least one sees both after
    /// committing.
    async fn repair(&self, core: &Core, observed: &SiblingProducts) -> Result<(), Problem> {
        let siblings = self.load_siblings(core).await?;
        let best = siblings.rank().max(rank(self.status));
        // This change did not end the ownership, and the remaining products may be terminating concurrently.
        let defers_to_siblings = best > 0 && observed.rank() > rank(self.status);
        if siblings.keys == observed.keys || defers_to_siblings {
            return Ok(());
        }
        let owned = Party::resolve(core, &self.resource.holder).await?.view.products;
        if owned.iter().any(|name| **name == *self.offering) == (best > 0) {
            return Ok(());
        }
        self.send(core, &format!("{}-r", self.event_id), STATUSES_BY_RANK[best], (core.clock)(), &siblings)
            .await
    }

    /// Applies an event with the offering, the status, the first price and the end of the first term.
    async fn send(
        &self,
        core: &Core,
        id: &str,
        status: &str,
        at: Timestamp,
        siblings: &SiblingProducts,
    ) -> Result<(), Problem> {
        let inventory = json!({"still_owned": siblings.rank() > rank(status), "as_of": siblings.changed_ms,
                               "is_own": self.is_own, "is_repeat": self.is_repeat});
        let mut data = json!({"offer": self.offering, "status": status, (INVENTORY): inventory});
        let amount = |kind: &str| self.pricing_product["productPrice"][0]["price"][kind]["value"].as_f64();
        if let Some(price) = amount("taxIncludedAmount").or_else(|| amount("dutyFreeAmount")) {
            data["price"] = json!(price);
        }
        if let Some(end) = self.pricing_product["productTerm"][0]["validFor"].get("endDateTime") {
            data["ends_at"] = end.clone();
        }
        let data = strict::read::<EventData>(data.to_string().as_bytes())?.0;
        let event = Event {
            id: id.to_owned().into(),
            source: "tmf637".into(),
            kind: EVENT_TYPE.into(),
            at: Some(at),
            data,
        };
        match apply_each(core, vec![(self.party.view.customer.clone(), event)], None)
            .await
            .0
            .into_iter()
            .next()
        {
            Some(EventStatus::Accepted | EventStatus::Duplicate) | None => Ok(()),
            Some(EventStatus::Refused(rejection)) => Err(Problem::invalid(rejection.code, rejection.detail)),
            Some(EventStatus::Retry(reason)) => {
                let detail = format!("retry the call: {reason}");
                Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail))
            }
        }
    }
}

impl SiblingProducts {
    fn rank(&self) -> usize {
        self.keys.first().and_then(|key| key.get(..1)?.parse().ok()).unwrap_or(0)
    }
}

/// Holder and key of a product's row under its offering, if it is in use.
fn in_use_row(product: &Resource) -> Option<(&CustomerId, String)> {
    let offering = offering_of(&product.body)?;
    let rank = rank(status_of(&product.body));
    let key = format!("{}{rank}{}", prefix(offering), digest(&product.name));
    (rank > 0 && is_customer(&product.holder)).then_some((&product.holder, key))
}

fn prefix(offering: &str) -> String {
    format!("tmf/in-use/{}/", digest(offering))
}

fn status_of(product: &Json) -> &str {
    product["status"].as_str().map_or(STATUSES_BY_RANK[0], str::trim)
}

fn rank(status: &str) -> usize {
    STATUSES_BY_RANK.iter().position(|ranked| *ranked == status).unwrap_or(0)
}
