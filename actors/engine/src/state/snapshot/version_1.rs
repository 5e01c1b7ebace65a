//! The reader for version 1 snapshots, a single MessagePack array. It stays supported; writes use the current version.

mod tags;

use crate::state::Customer;
use crate::state::dedupe::{RecentIds, RecentIdsV1};
use crate::state::encoding::records::Records;
use crate::state::offers::recommendations::{TopRecommendation, TopRecommendations};
use crate::state::policy::contact_history::{Contact, ContactHistory, PlainContacts};
use crate::state::policy::suppression::Refusals;
use crate::state::profile::consent::Consents;
use crate::state::profile::derived_tags::{Derivations, DerivationsV1};
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use serde_bytes::ByteBuf;
use std::collections::BTreeSet;

#[derive(Deserialize)]
struct Version1 {
    tags: ByteBuf,
    derivations: DerivationsV1,
    consents: Consents,
    contacts: PlainContacts<Vec<Contact>>,
    refusals: Refusals,
    products: BTreeSet<Name>,
    recent: RecentIdsV1,
    #[serde(rename = "standing")]
    recommendations: Vec<TopRecommendation>,
    decision_count: u64,
}

/// Decodes the body after the version byte.
pub(super) fn decode(id: &CustomerId, body: &[u8]) -> Result<Customer, Unreadable> {
    let body: Version1 =
        msgpack::from_slice(body).map_err(|error| Unreadable::new("customer snapshot", error))?;
    let derivations = Derivations::from(body.derivations);
    let mut tags = tags::decode(&body.tags)?;
    for number in derivations.time_dependent_tags() {
        // Version 1 stored the derived value beside its state.
        tags.remove(number, Timestamp::from_ms(i64::MAX));
    }
    Ok(Customer {
        tags: tags.into(),
        derivations: derivations.into(),
        consents: body.consents.into(),
        contacts: ContactHistory::from(body.contacts).into(),
        refusals: Records(body.refusals).into(),
        products: body.products.into(),
        recent: RecentIds::from(body.recent).into(),
        recommendations: TopRecommendations::from(body.recommendations).into(),
        decision_count: body.decision_count.into(),
        ..Customer::new(id)
    })
}
