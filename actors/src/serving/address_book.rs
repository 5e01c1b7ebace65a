//! What shards need to know of addresses. The node implements it over the store.

use engine::decision::blocklists::Listing;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use std::fmt::Debug;
use storage::StoreFuture;

/// What is known of an address.
#[derive(Clone, Debug, Default)]
pub struct AddressRecord {
    /// What the blocklists say.
    pub listing: Listing,
    /// The customer last sent to.
    pub recipient: Option<CustomerId>,
    /// The highest version among its entries. The next write uses a higher one, whatever the node's clock says.
    pub version: i64,
}

/// The blocklists, and the index from addresses to customers. Addresses are normalized.
pub trait AddressBook: Debug + Send + Sync {
    /// Looks an address up, in one read of the store.
    fn look_up<'a>(&'a self, address: &'a str, playbook: &'a Playbook) -> StoreFuture<'a, AddressRecord>;

    /// Notes the customer last sent to. `known_version` is that of the address's record.
    fn set_recipient<'a>(
        &'a self,
        address: &'a str,
        customer: &'a CustomerId,
        known_version: i64,
    ) -> StoreFuture<'a, ()>;

    /// Removes the address from the index if it leads to one of these ids. Its blocklist entries stay.
    fn forget_recipient<'a>(&'a self, address: &'a str, ids: &'a [CustomerId]) -> StoreFuture<'a, ()>;
}
