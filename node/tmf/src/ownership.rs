//! Turns a change of a product into events of the playbook, which say what a customer owns and which tags move.
//!
//! A customer owns an offering, and may have several products of it. So each product that is in use has a small row under its
//! offering, sorted by status, and an event says whether another product keeps the offering owned.

use super::ids;
use super::party::Party;
use super::resource_store::{PRODUCTS, Resource, is_customer};
use actix_web::http::StatusCode;
use engine::command::event::{Event, INVENTORY};
use node_api::event::EventData;
use node_api::strict;
use node_ingest::events::apply_each;
use node_ingest::sources::EventStatus;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowWrites, decode, digest, encode};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::{RowRange, customer_partition};

/// The type of the playbook's event.
const EVENT: &str = "tmf637.product";
/// Statuses by rank. All others rank as the first.
const RANKED: [&str; 4] = ["terminated", "suspended", "pendingTerminate", "active"];
/// The key of the row with the time of the latest change among an offering's products. It sorts after their rows.
const CHANGED: &str = "~";
/// The offering of a product that names none.
pub const NO_OFFERING: &str = "none";

/// What a change means for one offering of one customer.
struct Effect<'a> {
    party: &'a Party,
    resource: &'a Resource,
    offering: &'a str,
    status: &'a str,
    /// The product whose price and term the event has.
    terms: &'a Json,
    event_id: String,
}

/// A customer's other products of an offering.
#[derive(Default, PartialEq)]
struct Others {
    /// The keys of those with the highest ranks, the highest first.
    keys: Vec<String>,
    changed_ms: i64,
}

/// Whose a product is: the party that is its customer, else the first.
pub fn customer_of(product: &Json) -> Result<Option<CustomerId>, Problem> {
    let parties = product.get("relatedParty");
    let is_customer =
        |party: &&Json| party["role"].as_str().is_some_and(|role| role.eq_ignore_ascii_case("customer"));
    let named = parties.and_then(Json::as_array).and_then(|parties| parties.iter().find(is_customer));
    ids::party(named.or(parties), "relatedParty")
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
/// 422 for an event that is refused, 503 `unavailable` for one that has to come again, those of the store.
pub async fn change(
    core: &Core,
    mut writes: RowWrites<'_>,
    (before, after): (Option<&Resource>, &Resource),
    (owner, product): (Option<&Party>, &Json),
    event_id: &str,
) -> Result<(), Problem> {
    let mut effects = Vec::new();
    if let (Some(party), Some(offering)) = (owner, offering_of(product)) {
        let (status, event_id) = (status_of(product), event_id.to_owned());
        effects.push(Effect { party, resource: after, offering, status, terms: product, event_id });
    }
    let previous_owner;
    if let Some(before) = before.filter(|before| is_customer(&before.holder) && !has_ended(&before.body))
        && let Some(offering) = offering_of(&before.body)
    {
        let (status, event_id) = (RANKED[0], format!("{event_id}-l"));
        match owner.filter(|owner| owner.ids.contains(&before.holder)) {
            Some(_) if offering_of(product) == Some(offering) => {}
            // With the new terms, so that a playbook refuses both events or neither.
            Some(party) => {
                effects.insert(
                    0,
                    Effect { party, resource: before, offering, status, terms: product, event_id },
                );
            }
            None => {
                previous_owner = Party::of(core, &before.holder).await?;
                let (party, terms) = (&previous_owner, &before.body);
                effects.push(Effect { party, resource: before, offering, status, terms, event_id });
            }
        }
    }
    let mut seen = Vec::new();
    for effect in &effects {
        let mut others = effect.others(core).await?;
        others.changed_ms = others.changed_ms.max(after.at_ms);
        effect.send(core, &effect.event_id, effect.status, Timestamp::from_ms(after.at_ms), &others).await?;
        seen.push(others);
    }
    let (old_row, new_row) = (before.and_then(row_of), row_of(after));
    if let Some((holder, key)) = old_row.filter(|old| Some(old) != new_row.as_ref()) {
        writes.put(holder, key, Vec::new());
    }
    PRODUCTS.stage(core, &mut writes, after.clone(), before);
    writes.expires_at_ms = None;
    if let Some((holder, key)) = new_row {
        writes.put(holder, key, vec![1]);
    }
    for (effect, others) in effects.iter().zip(&seen) {
        writes.put(&effect.resource.holder, prefix(effect.offering) + CHANGED, encode(&others.changed_ms));
    }
    PRODUCTS.commit(core, writes).await?;
    for (effect, seen) in effects.iter().zip(&seen) {
        effect.repair(core, seen).await?;
    }
    Ok(())
}

/// Adds the rows under its offering for a product that an earlier release stored.
pub fn stage_released(writes: &mut RowWrites<'_>, product: &Resource) {
    if let Some((holder, key)) = row_of(product) {
        writes.put(holder, key, vec![1]);
    }
    if let Some(offering) = offering_of(&product.body).filter(|_| is_customer(&product.holder)) {
        writes.put(&product.holder, prefix(offering) + CHANGED, encode(&product.at_ms));
    }
}

/// Hands the products of an id that ends, the first of `ids`, to its customer, the second.
pub async fn hand_over(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    let [_, customer] = ids else { return Ok(()) };
    for before in PRODUCTS.of_holders(core, &ids[..1], usize::MAX).await?.iter().filter(|one| one.exists()) {
        let mut after = Resource { holder: customer.clone(), ..before.clone() };
        after.body["relatedParty"] = json!([ids::reference(customer)]);
        let mut writes = RowWrites::new(core, before.version);
        if let Some((holder, key)) = row_of(&after) {
            writes.put(holder, key, vec![1]);
        }
        PRODUCTS.stage(core, &mut writes, after, Some(before));
        PRODUCTS.commit(core, writes).await?;
    }
    Ok(())
}

impl Effect<'_> {
    async fn others(&self, core: &Core) -> Result<Others, Problem> {
        let (from, own, mut others) = (prefix(self.offering), digest(&self.resource.name), Others::default());
        let to = format!("{from}\u{7f}");
        for id in &self.party.ids {
            let partition = customer_partition(id.as_str());
            let range =
                RowRange { partition: &partition, from: &from, to: Some(&to), descending: true, limit: 4 };
            for row in core.store.rows(range, (core.clock)().ms()).await? {
                match &row.key[from.len()..] {
                    CHANGED => others.changed_ms = others.changed_ms.max(decode(&row)?),
                    key if key.ends_with(&own) => {}
                    key => others.keys.push(key.to_owned()),
                }
            }
        }
        others.keys.sort_unstable_by(|a, b| b.cmp(a));
        others.keys.truncate(2);
        Ok(others)
    }

    /// Two changes of one offering at once may each have missed the other. At least one of them sees the other afterwards.
    async fn repair(&self, core: &Core, seen: &Others) -> Result<(), Problem> {
        let others = self.others(core).await?;
        let best = others.rank().max(rank(self.status));
        // This change disowned nothing, and the products that still have rows may be in the middle of ending.
        let is_left_to_others = best > 0 && seen.rank() > rank(self.status);
        if others.keys == seen.keys || is_left_to_others {
            return Ok(());
        }
        let owned = Party::of(core, &self.resource.holder).await?.view.products;
        if owned.iter().any(|name| **name == *self.offering) == (best > 0) {
            return Ok(());
        }
        self.send(core, &format!("{}-r", self.event_id), RANKED[best], (core.clock)(), &others).await
    }

    /// The event has offering, status, first price and end of the first term.
    async fn send(
        &self,
        core: &Core,
        id: &str,
        status: &str,
        at: Timestamp,
        others: &Others,
    ) -> Result<(), Problem> {
        let inventory = json!({"still_owned": others.rank() > rank(status), "as_of": others.changed_ms});
        let mut data = json!({"offer": self.offering, "status": status, (INVENTORY): inventory});
        let amount = |kind: &str| self.terms["productPrice"][0]["price"][kind]["value"].as_f64();
        if let Some(price) = amount("taxIncludedAmount").or_else(|| amount("dutyFreeAmount")) {
            data["price"] = json!(price);
        }
        if let Some(end) = self.terms["productTerm"][0]["validFor"].get("endDateTime") {
            data["ends_at"] = end.clone();
        }
        let data = strict::read::<EventData>(data.to_string().as_bytes())?.0;
        let event = Event {
            id: id.to_owned().into(),
            source: "tmf637".into(),
            kind: EVENT.into(),
            at: Some(at),
            data,
        };
        match apply_each(core, vec![(self.party.view.customer.clone(), event)]).await.0.into_iter().next() {
            Some(EventStatus::Accepted | EventStatus::Duplicate) | None => Ok(()),
            Some(EventStatus::Refused(unfit)) => Err(Problem::invalid(unfit.code, unfit.detail)),
            Some(EventStatus::Retry(why)) => {
                let detail = format!("retry the call: {why}");
                Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", detail))
            }
        }
    }
}

impl Others {
    fn rank(&self) -> usize {
        self.keys.first().and_then(|key| key.get(..1)?.parse().ok()).unwrap_or(0)
    }
}

/// Holder and key of a product's row under its offering, if it is in use.
fn row_of(product: &Resource) -> Option<(&CustomerId, String)> {
    let (offering, rank) = (offering_of(&product.body)?, rank(status_of(&product.body)));
    let key = format!("{}{rank}{}", prefix(offering), digest(&product.name));
    (rank > 0 && is_customer(&product.holder)).then_some((&product.holder, key))
}

fn prefix(offering: &str) -> String {
    format!("tmf/in-use/{}/", digest(offering))
}

fn status_of(product: &Json) -> &str {
    product["status"].as_str().map_or(RANKED[0], str::trim)
}

fn rank(status: &str) -> usize {
    RANKED.iter().position(|ranked| *ranked == status).unwrap_or(0)
}
