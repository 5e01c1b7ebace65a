//! Address lookups for shards. The node implements them over the store.

use async_trait::async_trait;
use engine::inputs::addresses::BlocklistStatus;
use playbook::base::customer_id::CustomerId;
use playbook::{Playbook, Timestamp};
use std::fmt::Debug;
use storage::StoreError;

/// The blocklist status and latest recipient of an address.
#[derive(Clone, Debug, Default)]
pub struct AddressRecord {
    pub blocklist_status: BlocklistStatus,
    /// The customer who was last sent a message at this address.
    pub recipient: Option<CustomerId>,
    /// Whether the recipient is stored under a form that not every spelling of the address finds.
    pub is_under_old_form: bool,
    /// The highest version among its entries. The next write uses a higher one, whatever the node's clock says.
    pub version: i64,
    /// When the address was last taken from a customer.
    pub retired_at: Option<Timestamp>,
}

/// The blocklists, and the index from addresses to customers. Writes take normalized addresses.
#[async_trait]
pub trait AddressBook: Debug + Send + Sync {
    /// Looks an address up as it is written, in one read of the store for each form that it may be stored under.
    async fn look_up(&self, address: &str, playbook: &Playbook) -> Result<AddressRecord, StoreError>;

    /// Whether any erased customer may have left an objection.
    fn has_objections(&self) -> bool;

    /// Records the address's latest recipient. `known_version` is the version of its record.
    async fn set_recipient(
        &self,
        address: &str,
        customer: &CustomerId,
        known_version: i64,
    ) -> Result<(), StoreError>;

    /// Removes the address from the index if it maps to one of `ids`. Its blocklist entries stay.
    async fn forget_recipient(&self, address: &str, ids: &[CustomerId]) -> Result<(), StoreError>;
}
