//! Secret keys shared by all nodes of a store. The first node that needs a key generates it.

use crate::random::random;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use storage::{Store, StoreError};
use tokio::sync::OnceCell;

/// The record of the key that signs links.
pub const LINKS: &str = "links/key";
/// The record of the key that hashes addresses.
pub const ADDRESSES: &str = "addresses/key";
/// The record of the key from which campaign message ids are derived.
pub const CAMPAIGNS: &str = "campaigns/key";
/// The record of the key that hashes customer ids for a warehouse.
pub const SUBJECTS: &str = "subjects/key";

/// A key in a record of the store, read once.
pub struct SecretKey {
    record: &'static str,
    key: OnceCell<Vec<u8>>,
}

impl SecretKey {
    pub fn new(record: &'static str) -> Self {
        SecretKey { record, key: OnceCell::new() }
    }

    pub async fn get(&self, store: &dyn Store) -> Result<&[u8], StoreError> {
        let read = async || {
            if let Some(stored) = store.value(self.record).await? {
                return Ok(stored.into_bytes());
            }
            let generated = BASE64_URL_SAFE_NO_PAD.encode(random::<32>().map_err(StoreError::Unavailable)?);
            store.compare_and_set(self.record, None, &generated).await?;
            // If two nodes race, the first write wins.
            let stored = store.value(self.record).await?.map(String::into_bytes);
            stored.ok_or_else(|| StoreError::Unavailable(format!("the record {:?} is gone", self.record)))
        };
        Ok(self.key.get_or_try_init(read).await?)
    }
}
