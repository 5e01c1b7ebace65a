//! Blocklists and the address index, in plain rows. The node keeps no address in memory.
//!
//! An address has a partition, named by its keyed hash, with these entries:
//!
//! | key | value | |
//! |---|---|---|
//! | `recipient` | a customer's id | the last customer messaged at this address |
//! | `holder` | a hash of the address and a customer's id | whose request has last set this push token |
//! | `retired` | a time in milliseconds | when the address was last taken from a customer |
//! | `a/LIST`, `b/LIST` | `listed` | added by a full load of the list; the version is the load's number |
//! | `change/LIST` | `listed`, `removed` or [causes](SuppressionCause) | a single change, which counts unless a later load is active |
//!
//! A load writes to the side, `a` or `b`, that is not active, and one write of the record `blocklists` makes it active. Entries of
//! earlier loads have lower versions and no longer count, so nothing has to be deleted.
//!
//! Versions are times, but no clock decides their order: a change is above the entries that it replaces, and a load above all changes.
//!
//! New entries go to the partition of the address's [`comparison_key`]. Older ones may be under any of its [`Playbook::stored_forms`], so
//! look-ups and removals cover all of them.

pub(crate) mod lists;
pub mod objections;
pub mod push_tokens;
mod retirement;
mod suppression;

pub use suppression::{SuppressionCause, SuppressionLift};

use actors::serving::address_book::{AddressBook, AddressRecord};
use actors::serving::options::Clock;
use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use engine::inputs::addresses::{AddressLookups, BlocklistStatus, ID_PREFIX};
use engine::state::Customer;
use engine::turn::journal::{BlocklistEntries, JournalRecord};
use futures_util::future::try_join_all;
use lists::{ListState, ListStateStore};
use node_outbound::signature::hmac_sha256;
use node_runtime::routing::Router;
use node_runtime::store::secret_key::{self, SecretKey};
use node_web::customer::load_customer;
use node_web::error::Problem;
use node_web::{Core, journal};
use playbook::address_forms::{comparison_key, equivalent_forms};
use playbook::addresses::SUPPRESSION;
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Timestamp};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use storage::{Row, RowRange, RowVersions, Store, StoreError};
use suppression::SuppressionCauses;

/// Precedes the hash of an address in the name of its partition.
const PARTITION_PREFIX: &str = "address/";
const RECIPIENT: &str = "recipient";
/// Since `ClusterVersion::V7`.
const HOLDER: &str = "holder";
const LISTED: &str = "listed";
const REMOVED: &str = "removed";
/// The number of addresses in one journal fact, which makes about 12 KB.
const ADDRESSES_PER_FACT: usize = 500;

/// Concurrent reads of the entries that a change replaces.
const READS_IN_FLIGHT_MAX: usize = 64;
/// The version of an entry is a time in microseconds.
const VERSIONS_PER_MS: i64 = 1_000;

/// The name of a partition, and its entries.
type Partition = (String, Vec<AddressEntry>);

/// One entry in the partition of an address.
#[derive(Clone, PartialEq)]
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

/// The blocklists and the address index of a store.
pub struct Addresses {
    store: Arc<dyn Store>,
    clock: Clock,
    key: SecretKey,
    pub(crate) lists: ListStateStore,
    versions: RowVersions,
}

impl Addresses {
    pub(crate) fn new(store: &Arc<dyn Store>, clock: &Clock) -> Self {
        Addresses {
            store: Arc::clone(store),
            clock: Arc::clone(clock),
            key: SecretKey::new(secret_key::ADDRESSES),
            lists: ListStateStore::new(Arc::clone(store)),
            versions: RowVersions::default(),
        }
    }

    pub fn from_core(core: &Core) -> &Addresses {
        core.state::<Arc<Addresses>>()
    }

    /// Looks up a customer's address on every channel, for a decision outside a turn.
    pub async fn look_up_all(
        &self,
        customer: &Customer,
        playbook: &Playbook,
        now: Timestamp,
    ) -> AddressLookups {
        let addresses =
            playbook.channels.keys().filter_map(|channel| customer.address(channel, playbook, now));
        let mut lookups = AddressLookups::default();
        lookups.has_objections = self.has_objections();
        let ids =
            customer.ids().filter(|_| lookups.has_objections).map(|id| format!("{ID_PREFIX}{}", id.as_str()));
        for address in BTreeSet::from_iter(addresses.map(|address| address.raw).chain(ids)) {
            let record = self.look_up(&address, playbook).await;
            lookups.insert(address, record.ok().map(|record| record.blocklist_status));
        }
        lookups
    }

    /// Adds addresses to a list, and removes others. An address in both stays on the list. Returns the highest version written.
    pub(crate) async fn change(
        &self,
        router: &Router,
        list: &str,
        state: &ListState,
        add: &[String],
        remove: &[String],
    ) -> Result<i64, Problem> {
        let secret = self.key.get(&*self.store).await?;
        let add: Vec<String> =
            add.iter().map(|address| partition(secret, &comparison_key(address))).collect();
        let forms = remove.iter().flat_map(|address| stored_forms(router, address));
        let remove: Vec<String> = forms.map(|form| partition(secret, &form)).collect();

        let mut floor = state.loading.unwrap_or(state.active);
        for keys in [&add, &remove] {
            floor = floor.max(self.latest_change(list, keys).await?);
        }
        let removal_version = self.next_version(floor);
        let addition_version = self.next_version(floor);

        self.write_change(router, list, LISTED, addition_version, &add).await?;
        self.write_change(router, list, REMOVED, removal_version, &remove).await?;
        Ok(addition_version)
    }

    /// The highest version of a change of this list in these partitions, or 0.
    async fn latest_change(&self, list: &str, keys: &[String]) -> Result<i64, StoreError> {
        let store = self.store_for(keys);
        let name = change_name(list);
        let now_ms = (self.clock)().ms();

        let mut latest = 0;
        for keys in keys.chunks(READS_IN_FLIGHT_MAX) {
            let reads = keys.iter().map(|key| store.rows(RowRange::single(key, &name), now_ms));
            let rows = try_join_all(reads).await?;
            latest = rows.iter().flatten().map(|row| row.version).fold(latest, i64::max);
        }
        Ok(latest)
    }

    /// Writes entries that the journal has recorded.
    pub async fn replay(&self, entries: &BlocklistEntries) -> Result<(), Problem> {
        let version =
            entries.version.parse().ok().filter(|version| *version > 0 && !entries.state.is_empty());
        let version = version
            .ok_or_else(|| Problem::bad_request("bad_request", "it lacks a valid version or state"))?;
        let entry =
            AddressEntry { name: change_name(&entries.list), version, value: entries.state.to_string() };
        Ok(self
            .write_all(
                entries.hashes.iter().map(|hash| format!("{PARTITION_PREFIX}{hash}")).collect(),
                &entry,
            )
            .await?)
    }

    /// Writes the journal before the entries, because the retry of a failed call may find nothing left to change.
    async fn write_change(
        &self,
        router: &Router,
        list: &str,
        value: &str,
        version: i64,
        keys: &[String],
    ) -> Result<(), Problem> {
        for keys in keys.chunks(ADDRESSES_PER_FACT) {
            let hashes = keys.iter().map(|key| key[PARTITION_PREFIX.len()..].into()).collect();
            let entries = BlocklistEntries {
                list: list.into(),
                state: value.into(),
                version: version.to_string().into(),
                hashes,
            };
            journal::record(router, JournalRecord::Blocklist(entries)).await?;
        }
        let entry = AddressEntry { name: change_name(list), version, value: value.into() };
        Ok(self.write_all(keys.to_vec(), &entry).await?)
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
        let secret = self.key.get(&*self.store).await?;
        let keys = add.iter().map(|address| partition(secret, &comparison_key(address))).collect();
        self.write_all(keys, &AddressEntry { name, version: load, value: LISTED.into() }).await
    }

    /// A version above `floor` and above every version that this node has issued.
    pub(crate) fn next_version(&self, floor: i64) -> i64 {
        self.versions.next((self.clock)().ms(), floor)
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

    /// More than one partition is accessed at bulk priority, behind customers' requests.
    fn store_for(&self, keys: &[String]) -> Arc<dyn Store> {
        let bulk_store = if keys.len() > 1 { self.store.for_bulk() } else { None };
        bulk_store.unwrap_or_else(|| Arc::clone(&self.store))
    }

    /// Writes an entry to each partition.
    async fn write_all(&self, keys: Vec<String>, entry: &AddressEntry) -> Result<(), StoreError> {
        self.store_for(&keys)
            .write_rows(
                keys.into_iter().map(|key| entry.clone().into_row(key)).collect(),
                (self.clock)().ms(),
            )
            .await
    }

    async fn write(
        &self,
        key: String,
        name: String,
        value: &str,
        current_version: i64,
    ) -> Result<(), StoreError> {
        let entry = AddressEntry { name, version: self.next_version(current_version), value: value.into() };
        self.store.write_rows(vec![entry.into_row(key)], (self.clock)().ms()).await
    }

    async fn partition_key(&self, address: &str) -> Result<String, StoreError> {
        Ok(partition(self.key.get(&*self.store).await?, &comparison_key(address)))
    }

    /// The partition of each form of an address, with its entries.
    async fn read_partitions(&self, forms: &[String]) -> Result<Vec<Partition>, StoreError> {
        let secret = self.key.get(&*self.store).await?;
        let keys: Vec<String> = forms.iter().map(|form| partition(secret, form)).collect();
        let reads: Vec<_> = keys.iter().map(|key| self.entries(key)).collect();
        let entries = try_join_all(reads).await?;
        Ok(keys.into_iter().zip(entries).collect())
    }

    async fn read(&self, address: &str, playbook: &Playbook) -> Result<AddressRecord, StoreError> {
        let states = self.lists.cached().await?;
        let partitions = self.read_partitions(&forms_under(Some(playbook), address)).await?;
        let state = |list: &str| states.get(list).copied().unwrap_or_default();
        let causes = SuppressionCauses::from_partitions(&partitions, &states.lifts);
        let mut listing = BlocklistStatus {
            has_bounced: causes.has(SuppressionCause::Bounced),
            stopped_at: causes.added_at(SuppressionCause::Stopped),
            erased_at: causes.added_at(SuppressionCause::Erased),
            holder: partitions[0]
                .1
                .iter()
                .find(|entry| entry.name == HOLDER)
                .and_then(|entry| entry.value.parse().ok()),
            ..BlocklistStatus::default()
        };
        listing.lists.extend((!causes.is_empty()).then(|| SUPPRESSION.into()));
        for list in playbook.blocklists.iter().filter(|_| !address.starts_with(ID_PREFIX)) {
            let state = state(&list.id);
            let is_listed = partitions.iter().any(|(_, entries)| status(entries, &list.id, &state).is_some());
            listing.lists.extend(is_listed.then(|| list.id.clone()));
            listing.stale.extend(state.is_stale(list, (self.clock)()).then(|| list.id.clone()));
        }
        let entries = partitions.iter().flat_map(|(_, entries)| entries);
        let recipient = entries.filter(|entry| entry.name == RECIPIENT).max_by_key(|entry| entry.version);
        Ok(AddressRecord {
            blocklist_status: listing,
            recipient: recipient.and_then(|entry| CustomerId::new(&entry.value)),
            retired_at: retirement::retired_at(&partitions[0].1),
            is_under_old_form: recipient.is_some_and(|latest| !partitions[0].1.contains(latest)),
            version: recipient.map_or(0, |entry| entry.version),
        })
    }
}

#[async_trait]
impl AddressBook for Addresses {
    async fn look_up(&self, address: &str, playbook: &Playbook) -> Result<AddressRecord, StoreError> {
        let record = self.read(address, playbook).await;
        record.inspect_err(|_| crate::metrics::count_failed_lookup())
    }

    fn has_objections(&self) -> bool {
        self.lists.last_read().is_none_or(|states| states.has_objections())
    }

    async fn set_recipient(
        &self,
        address: &str,
        customer: &CustomerId,
        current_version: i64,
    ) -> Result<(), StoreError> {
        self.write(self.partition_key(address).await?, RECIPIENT.into(), customer.as_str(), current_version)
            .await
    }

    async fn forget_recipient(&self, address: &str, ids: &[CustomerId]) -> Result<(), StoreError> {
        let belongs_to_customer =
            |entry: &AddressEntry| entry.name == RECIPIENT && ids.iter().any(|id| id.as_str() == entry.value);
        for (key, entries) in self.read_partitions(&equivalent_forms(address)).await? {
            let Some(entry) = entries.into_iter().find(belongs_to_customer) else { continue };
            // Increment the version by exactly one, so that a concurrent write for another customer survives.
            let deletion = AddressEntry { version: entry.version + 1, value: String::new(), ..entry };
            self.store.write_rows(vec![deletion.into_row(key)], (self.clock)().ms()).await?;
        }
        Ok(())
    }
}

impl fmt::Debug for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Addresses")
    }
}

/// The value of the entry that puts an address on a list, or `None` if it is not listed.
fn status<'a>(entries: &'a [AddressEntry], list: &str, state: &ListState) -> Option<&'a str> {
    let effective_entry =
        |name: String| entries.iter().find(|entry| entry.name == name && entry.version >= state.active);
    let loaded = || effective_entry(side_name(list, state.is_side_b));
    let change = effective_entry(change_name(list));
    let is_stopped_load = |entry: &&AddressEntry| {
        state.stopped_load.is_some_and(|load| entry.version >= load)
            && change.is_none_or(|change| change.version < entry.version)
    };
    effective_entry(side_name(list, !state.is_side_b))
        .filter(is_stopped_load)
        .or(change)
        .or_else(loaded)
        .map(|entry| &*entry.value)
        .filter(|value| *value != REMOVED)
}

fn stored_forms(router: &Router, address: &str) -> Vec<String> {
    forms_under(router.node().playbook().as_ref().map(|active| &*active.playbook), address)
}

fn forms_under(playbook: Option<&Playbook>, address: &str) -> Vec<String> {
    if address.starts_with(ID_PREFIX) {
        return vec![address.to_owned()];
    }
    playbook.map_or_else(|| equivalent_forms(address), |playbook| playbook.stored_forms(address))
}

fn change_name(list: &str) -> String {
    format!("change/{list}")
}

fn side_name(list: &str, is_side_b: bool) -> String {
    format!("{}/{list}", if is_side_b { 'b' } else { 'a' })
}

fn partition(secret: &[u8], address: &str) -> String {
    format!(
        "{PARTITION_PREFIX}{}",
        URL_SAFE_NO_PAD.encode(&hmac_sha256(secret, &[address.as_bytes()]).as_ref()[..16])
    )
}

/// A customer's current addresses, and those that earlier messages went to. `ids` are the ids passed to a privacy hook.
pub async fn customer_addresses(core: &Core, ids: &[CustomerId]) -> Result<Vec<String>, Problem> {
    let active = core.node.playbook();
    let mut addresses = Vec::new();
    // The other ids are only aliases of this one, which has absorbed the addresses of merged customers.
    if let Some(id) = ids.last() {
        let customer = load_customer(core, id).await?;
        addresses.extend(customer.addresses.0.iter().map(|used| used.address.clone()));
        for playbook in active.iter().map(|active| &active.playbook).filter(|_| customer.is_known()) {
            let current = playbook
                .channels
                .keys()
                .filter_map(|channel| customer.address(channel, playbook, (core.clock)()));
            addresses.extend(current.map(|address| address.normalized));
        }
    }
    addresses.sort_unstable();
    addresses.dedup();
    Ok(addresses)
}

/// Removes a customer from the address index. Blocklist entries stay: they identify no customer, and must keep blocking the address.
pub(crate) async fn erase(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    for address in customer_addresses(core, ids).await? {
        Addresses::from_core(core).forget_recipient(&address, ids).await?;
    }
    Ok(())
}

/// A customer's addresses, each with the blocklists that it is on.
pub(crate) async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let mut exported = Vec::new();
    for address in customer_addresses(core, ids).await? {
        let lists = Addresses::from_core(core).read(&address, &playbook).await?.blocklist_status.lists;
        exported.push(json!({"address": address, "blocklists": lists}));
    }
    Ok(Json::Array(exported))
}
