//! The facts that a restore needs besides consents: erasures and requests for them, token revocations, blocklist changes and issued vouchers.
//!
//! Only a turn writes facts. Those without a customer are written by a few reserved entries, stored as aliases so that scans skip
//! them. For replay, see `node_recovery`.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::profile::alias::Alias;
use crate::state::{Customer, Fact, FactFields, FactKind};
use crate::turn::Reply;
use crate::turn::entry::{EntryUpdate, StoredEntry};
use crate::turn::outcome::Outcome;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::IdentityReply;
use playbook::feeds::has_subscriber;
use playbook::vouchers::voucher_pool_name;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Reserved entries: enough to spread the bounces of a large campaign over a cluster.
const ENTRY_COUNT: u64 = 64;

/// A change that belongs to no customer. Replay reads the `data` of its fact by the same field names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalRecord {
    /// A customer is erased.
    Erasure(Erasure),
    /// A token is revoked.
    Revocation(Revocation),
    /// Addresses change their state on a blocklist.
    Blocklist(BlocklistEntries),
}

/// An erased customer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// Identifies the key of the hashes.
    pub key_id: Name,
    /// A keyed hash of each of the customer's ids. Empty without a journal.
    pub hashes: Vec<Name>,
    /// The `subject_hash` that each of its ids has in a warehouse; none without a Parquet feed.
    #[serde(default)]
    pub subject_hashes: Vec<Name>,
}

/// A token revocation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The token's id.
    pub token: Name,
    /// When the token becomes invalid, in RFC 3339.
    pub ends_at: Name,
}

/// Entries of a blocklist, as they are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlocklistEntries {
    pub list: Name,
    /// `listed`, `removed`, or the causes of a suppression.
    pub state: Name,
    /// An integer. The entry with the higher version wins.
    pub version: Name,
    /// A keyed hash of each address.
    pub hashes: Vec<Name>,
}

/// A customer's request for erasure is recorded or withdrawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureRequestChange {
    /// False if the request was withdrawn.
    pub open: bool,
    /// Microseconds since 1970, as an integer. The change with the higher version wins.
    pub version: Name,
    /// The id under which the request is stored. After a merge it differs from the fact's subject.
    pub customer: Name,
    /// The caller who made the change.
    pub by: Name,
}

impl ErasureRequestChange {
    /// The fact, which belongs to the customer.
    pub(crate) fn fact(&self, at: Timestamp) -> Fact {
        let body = FactFields::new().with("open", self.open).with("version", &self.version);
        let personal = FactFields::new().with("customer", &self.customer).with("by", &self.by);
        Fact { kind: FactKind::ErasureRequest, at, body, personal }
    }
}

impl JournalRecord {
    pub fn kind(&self) -> FactKind {
        match self {
            JournalRecord::Erasure(_) => FactKind::Erasure,
            JournalRecord::Revocation(_) => FactKind::Revocation,
            JournalRecord::Blocklist(_) => FactKind::Blocklist,
        }
    }

    /// The id of the reserved entry that writes this record.
    pub fn entry(&self) -> CustomerId {
        let first = match self {
            JournalRecord::Erasure(erasure) => erasure.hashes.first().or(erasure.subject_hashes.first()),
            JournalRecord::Blocklist(BlocklistEntries { hashes, .. }) => hashes.first(),
            JournalRecord::Revocation(_) => None,
        };
        let number = first.map_or(0, |hash| CustomerId::hash_of(hash) % ENTRY_COUNT);
        CustomerId::new(&format!("rapport:journal:{number}")).expect("a short id")
    }

    /// Emits the fact, leaving the stored entry unchanged.
    pub(crate) fn write(&self, entry: StoredEntry, turn: Turn<'_>) -> (Outcome, EntryUpdate) {
        let snapshot = match entry {
            StoredEntry::Alias(alias) => alias.encode(),
            StoredEntry::Customer(customer) if !turn.before.is_empty() => customer.snapshot(),
            StoredEntry::Customer(_) => {
                let customer = CustomerId::new("rapport:journal").expect("a short id");
                Alias { customer, line: None, link_number: 0, since: turn.now, merged: None }.encode()
            }
        };
        let body = match self {
            JournalRecord::Erasure(erasure) => {
                let subject_hashes =
                    (!erasure.subject_hashes.is_empty()).then(|| erasure.subject_hashes.clone());
                let body =
                    FactFields::new().with("key_id", &erasure.key_id).with("hashes", erasure.hashes.clone());
                body.with_optional_field("subject_hashes", subject_hashes)
            }
            JournalRecord::Revocation(revocation) => {
                FactFields::new().with("token", &revocation.token).with("ends_at", &revocation.ends_at)
            }
            JournalRecord::Blocklist(entries) => FactFields::new()
                .with("list", &entries.list)
                .with("state", &entries.state)
                .with("version", &entries.version)
                .with("hashes", entries.hashes.clone()),
        };
        let mut outcome = Outcome::unchanged(Reply::Identity(IdentityReply::Done));
        outcome.effects.emit(fact(self.kind(), turn.now, body));
        (outcome, EntryUpdate::Save(snapshot))
    }
}

impl Customer {
    /// Adds the facts and fields that only a journal replay needs.
    pub(crate) fn add_journal_facts(&self, turn: Turn<'_>, effects: &mut Effects) {
        let feeds = &turn.active.playbook.feeds;
        if effects.facts.is_empty() {
            return;
        }
        // In a restored store, customers merged since the backup are separate again.
        for consent in effects.facts.iter_mut().filter(|fact| fact.kind == FactKind::Consent) {
            let merged = self.identity.links(&self.id).filter(|link| link.merged);
            let ids: Vec<Name> = merged.map(|link| link.alias.as_str().into()).collect();
            if !ids.is_empty() && has_subscriber(feeds, FactKind::Erasure.as_str()) {
                consent.personal = std::mem::take(&mut consent.personal).with("merged", ids);
            }
        }
        // A separate fact, because the order's fact loses its code when the customer is erased.
        for order in effects.orders.iter().filter(|_| has_subscriber(feeds, FactKind::Voucher.as_str())) {
            if let (Some(pool), Some(code)) = (voucher_pool_name(&order.channel), &order.code) {
                let body = FactFields::new().with("pool", pool).with("code", code);
                effects.facts.push(fact(FactKind::Voucher, turn.now, body));
            }
        }
    }
}

fn fact(kind: FactKind, at: Timestamp, body: FactFields) -> Fact {
    Fact { kind, at, body, personal: FactFields::new() }
}
