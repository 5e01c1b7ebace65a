//! The contract for what is known of addresses: blocklist entries, and the customer last sent to.
//!
//! An address arrives as a keyed hash. All its entries are read in one request, and written without comparison: of two writes of one
//! entry the higher version stays, in whichever order they arrive. Leaves out what an entry means.

use crate::StoreFuture;

/// The keyed hash of an address.
pub type AddressKey = [u8; 16];

/// One thing that is known of an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressEntry {
    /// Unique within the address.
    pub name: String,
    /// Positive. Over CQL it is the write's timestamp.
    pub version: i64,
    /// As written. Writing an empty value deletes the entry.
    pub value: String,
}

/// Stores entries by address.
pub trait AddressStore: Send + Sync {
    /// The entries of an address, sorted by name.
    fn address(&self, key: AddressKey) -> StoreFuture<'_, Vec<AddressEntry>>;

    /// Writes or deletes entries, except where a higher version is stored.
    ///
    /// Errors: any of the entries may have been written. The call is safe to repeat.
    fn write_addresses(&self, entries: Vec<(AddressKey, AddressEntry)>) -> StoreFuture<'_, ()>;

    /// The next `limit` addresses after `after`, in an order of the store's own. An empty page is the end. For transfers.
    fn scan_addresses(&self, after: Option<AddressKey>, limit: usize) -> StoreFuture<'_, Vec<AddressKey>>;
}
