//! Blocklists and the address index, in plain rows. The node keeps no address in memory.
//!
//! An address has a partition, named by its keyed hash, with these entries:
//!
//! | key | value | |
//! |---|---|---|
//! | `recipient` | a customer's id | the customer last sent to |
//! | `a/LIST`, `b/LIST` | `listed` | it was in a whole file; the version is the number of that load |
//! | `change/LIST` | `listed`, `removed` or a [`Cause`] | a single change, which counts unless a later load is active |
//!
//! A load writes to the side, `a` or `b`, that is not active, and one write of the record `blocklists` makes it active. Entries of
//! earlier loads have lower versions and no longer count, so nothing has to be deleted.

pub(crate) mod lists;

use actors::base::customer_id::CustomerId;
use actors::decision::blocklists::Listing;
use actors::playbook::Playbook;
use actors::playbook::addresses::SUPPRESSION;
use actors::serving::address_book::{AddressBook, AddressRecord};
use actors::serving::options::Clock;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use lists::{ListState, Lists};
use node_outbound::signature::hmac_sha256;
use node_runtime::store::secret_key::SecretKey;
use node_web::Core;
use node_web::customer::load_customer;
use node_web::error::Problem;
use serde_json::{Value as Json, json};
use std::fmt;
use std::sync::Arc;
use storage::{Row, RowRange, Store, StoreError, StoreFuture, Versions};

const RECIPIENT: &str = "recipient";
const LISTED: &str = "listed";
const REMOVED: &str = "removed";

/// Why an address is on the built-in list. A cause does not replace one that stands before it here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A hard bounce: nothing is sent there.
    Bounced,
    /// A spam complaint: no marketing is.
    Complained,
    /// A STOP from an address that belongs to no customer. START lifts it.
    Stopped,
}

impl Cause {
    fn word(self) -> &'static str {
        match self {
            Cause::Bounced => "bounced",
            Cause::Complained => "complained",
            Cause::Stopped => "stopped",
        }
    }
}

/// One thing that is known of an address.
#[derive(Clone)]
struct AddressEntry {
    name: String,
    version: i64,
    /// Empty to delete the entry.
    value: String,
}

impl AddressEntry {
    fn into_row(self, partition: String) -> Row {
        Row {
            partition,
            key: self.name,
            version: self.version,
            value: self.value.into(),
            expires_at_ms: None,
        }
    }
}

/// The blocklists and the address index of a store. Addresses are given in their normalized form.
pub struct Addresses {
    store: Arc<dyn Store>,
    clock: Clock,
    key: SecretKey,
    pub(crate) lists: Lists,
    versions: Versions,
}

impl Addresses {
    pub(crate) fn new(store: &Arc<dyn Store>, clock: &Clock) -> Self {
        Addresses {
            store: Arc::clone(store),
            clock: Arc::clone(clock),
            key: SecretKey::new("addresses/key"),
            lists: Lists::new(Arc::clone(store)),
            versions: Versions::default(),
        }
    }

    /// Those of a node.
    #[must_use]
    pub fn of(core: &Core) -> &Addresses {
        core.state::<Arc<Addresses>>()
    }

    /// Puts an address on the built-in list. Returns whether that was news.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn suppress(&self, address: &str, cause: Cause) -> Result<bool, StoreError> {
        let (key, known) = self.suppression_of(address).await?;
        let stays = |known: &AddressEntry| match cause {
            Cause::Bounced => known.value == cause.word(),
            Cause::Complained => ![REMOVED, Cause::Stopped.word()].contains(&&*known.value),
            Cause::Stopped => known.value != REMOVED,
        };
        if known.as_ref().is_some_and(stays) {
            return Ok(false);
        }
        self.write(key, change_name(SUPPRESSION), cause.word(), known.map_or(0, |known| known.version))
            .await?;
        Ok(true)
    }

    /// Takes an address off the built-in list if a STOP put it there. Returns whether it did.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn lift_stop(&self, address: &str) -> Result<bool, StoreError> {
        let (key, known) = self.suppression_of(address).await?;
        let Some(stop) = known.filter(|known| known.value == Cause::Stopped.word()) else { return Ok(false) };
        self.write(key, stop.name, REMOVED, stop.version).await?;
        Ok(true)
    }

    /// Adds addresses to a list, and removes others. An address in both stays on the list.
    pub(crate) async fn change(
        &self,
        list: &str,
        state: &ListState,
        add: &[String],
        remove: &[String],
    ) -> Result<(), StoreError> {
        let latest_load = state.loading.unwrap_or(state.active);
        let removed = AddressEntry {
            name: change_name(list),
            version: self.next_version(latest_load),
            value: REMOVED.into(),
        };
        let listed =
            AddressEntry { version: self.next_version(latest_load), value: LISTED.into(), ..removed.clone() };
        self.write_all(add, &listed).await?;
        self.write_all(remove, &removed).await
    }

    /// Adds addresses to a load that is not active yet.
    pub(crate) async fn load(
        &self,
        list: &str,
        state: &ListState,
        load: i64,
        add: &[String],
    ) -> Result<(), StoreError> {
        let name = side_name(list, !state.is_side_b);
        self.write_all(add, &AddressEntry { name, version: load, value: LISTED.into() }).await
    }

    /// A version above `known` and above every version that this node has given.
    pub(crate) fn next_version(&self, known: i64) -> i64 {
        self.versions.next((self.clock)().ms(), known)
    }

    async fn entries(&self, key: &str) -> Result<Vec<AddressEntry>, StoreError> {
        let rows = self.store.rows(RowRange::all(key), (self.clock)().ms()).await?;
        let entry = |row: Row| AddressEntry {
            name: row.key,
            version: row.version,
            value: String::from_utf8_lossy(&row.value).into(),
        };
        Ok(rows.into_iter().map(entry).collect())
    }

    async fn write_all(&self, addresses: &[String], entry: &AddressEntry) -> Result<(), StoreError> {
        let secret = self.key.get(&*self.store).await?;
        let entries =
            addresses.iter().map(|address| entry.clone().into_row(partition(secret, address))).collect();
        self.store
            .for_bulk()
            .unwrap_or_else(|| Arc::clone(&self.store))
            .write_rows(entries, (self.clock)().ms())
            .await
    }

    async fn write(
        &self,
        key: String,
        name: String,
        value: &str,
        known_version: i64,
    ) -> Result<(), StoreError> {
        let entry = AddressEntry { name, version: self.next_version(known_version), value: value.into() };
        self.store.write_rows(vec![entry.into_row(key)], (self.clock)().ms()).await
    }

    async fn key_of(&self, address: &str) -> Result<String, StoreError> {
        Ok(partition(self.key.get(&*self.store).await?, address))
    }

    async fn suppression_of(&self, address: &str) -> Result<(String, Option<AddressEntry>), StoreError> {
        let (key, name) = (self.key_of(address).await?, change_name(SUPPRESSION));
        let entry = self.entries(&key).await?.into_iter().find(|entry| entry.name == name);
        Ok((key, entry))
    }

    async fn read(&self, address: &str, playbook: &Playbook) -> Result<AddressRecord, StoreError> {
        let states = self.lists.cached().await?;
        let entries = self.entries(&self.key_of(address).await?).await?;
        let state = |list: &str| states.get(list).copied().unwrap_or_default();
        let suppressed = status(&entries, SUPPRESSION, &state(SUPPRESSION));
        let mut listing =
            Listing { has_bounced: suppressed == Some(Cause::Bounced.word()), ..Listing::default() };
        listing.lists.extend(suppressed.map(|_| SUPPRESSION.into()));
        for list in &playbook.blocklists {
            let state = state(&list.id);
            listing.lists.extend(status(&entries, &list.id, &state).map(|_| list.id.clone()));
            listing.stale.extend(state.is_stale(list, (self.clock)()).then(|| list.id.clone()));
        }
        let recipient = entries.iter().find(|entry| entry.name == RECIPIENT);
        Ok(AddressRecord {
            listing,
            recipient: recipient.and_then(|entry| CustomerId::new(&entry.value)),
            version: recipient.map_or(0, |entry| entry.version),
        })
    }
}

impl AddressBook for Addresses {
    fn look_up<'a>(&'a self, address: &'a str, playbook: &'a Playbook) -> StoreFuture<'a, AddressRecord> {
        Box::pin(async move {
            let record = self.read(address, playbook).await;
            record.inspect_err(|_| crate::metrics::count_failed_lookup())
        })
    }

    fn set_recipient<'a>(
        &'a self,
        address: &'a str,
        customer: &'a CustomerId,
        known_version: i64,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.write(self.key_of(address).await?, RECIPIENT.into(), customer.as_str(), known_version).await
        })
    }

    fn forget_recipient<'a>(&'a self, address: &'a str, ids: &'a [CustomerId]) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let key = self.key_of(address).await?;
            let is_theirs = |entry: &AddressEntry| {
                entry.name == RECIPIENT && ids.iter().any(|id| id.as_str() == entry.value)
            };
            match self.entries(&key).await?.into_iter().find(is_theirs) {
                // The next version and no higher, so that another customer's entry written meanwhile stays.
                Some(entry) => {
                    let deletion = AddressEntry { version: entry.version + 1, value: String::new(), ..entry };
                    self.store.write_rows(vec![deletion.into_row(key)], (self.clock)().ms()).await
                }
                None => Ok(()),
            }
        })
    }
}

impl fmt::Debug for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Addresses")
    }
}

/// Why an address is on a list; `None`: it is not.
fn status<'a>(entries: &'a [AddressEntry], list: &str, state: &ListState) -> Option<&'a str> {
    let counts =
        |name: String| entries.iter().find(|entry| entry.name == name && entry.version >= state.active);
    let loaded = || counts(side_name(list, state.is_side_b));
    counts(change_name(list)).or_else(loaded).map(|entry| &*entry.value).filter(|value| *value != REMOVED)
}

fn change_name(list: &str) -> String {
    format!("change/{list}")
}

fn side_name(list: &str, is_side_b: bool) -> String {
    format!("{}/{list}", if is_side_b { 'b' } else { 'a' })
}

fn partition(secret: &[u8], address: &str) -> String {
    format!("address/{}", URL_SAFE_NO_PAD.encode(&hmac_sha256(secret, &[address.as_bytes()]).as_ref()[..16]))
}

/// The addresses that a customer's messages went to, and its present ones. `ids` are those of a hook.
///
/// # Errors
/// Those of the store.
pub async fn addresses_of(core: &Core, ids: &[CustomerId]) -> Result<Vec<String>, Problem> {
    let (active, mut found) = (core.node.playbook(), Vec::new());
    // The other ids only point to this one, which has taken in the addresses of merged customers.
    if let Some(id) = ids.last() {
        let customer = load_customer(core, id).await?;
        found.extend(customer.addresses.0.iter().map(|used| used.address.clone()));
        for playbook in active.iter().map(|active| &active.playbook).filter(|_| customer.is_known()) {
            let present = playbook
                .channels
                .keys()
                .filter_map(|channel| customer.address(channel, playbook, (core.clock)()));
            found.extend(present.map(|address| address.normalized));
        }
    }
    found.sort_unstable();
    found.dedup();
    Ok(found)
}

/// Removes a customer from the address index. Blocklist entries stay: they name nobody, and keep protecting the address.
pub(crate) async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    for address in addresses_of(core, ids).await? {
        Addresses::of(core).forget_recipient(&address, ids).await?;
    }
    Ok(())
}

/// A customer's addresses, each with the blocklists that it is on.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let (playbook, mut exported) = (core.node.require_playbook()?.playbook, Vec::new());
    for address in addresses_of(core, ids).await? {
        let lists = Addresses::of(core).read(&address, &playbook).await?.listing.lists;
        exported.push(json!({"address": address, "blocklists": lists}));
    }
    Ok(Json::Array(exported))
}
