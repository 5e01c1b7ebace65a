//! Keys that all nodes of a store share. The first node that needs one makes it.

use crate::random::random;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use storage::{Store, StoreError};
use tokio::sync::OnceCell;

/// The record of the key that signs links.
pub const LINKS: &str = "links/key";
/// That of the key under which addresses are hashed.
pub const ADDRESSES: &str = "addresses/key";
/// That of the key from which the ids of campaign messages derive.
pub const CAMPAIGNS: &str = "campaigns/key";
/// That of the key under which a warehouse gets hashes of customers' ids.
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
            if let Some(known) = store.value(self.record).await? {
                return Ok(known.into_bytes());
            }
            let made = BASE64_URL_SAFE_NO_PAD.encode(random::<32>().map_err(StoreError::Unavailable)?);
            store.compare_and_set(self.record, None, &made).await?;
            // Of two nodes that made one, the first has written it.
            let known = store.value(self.record).await?.map(String::into_bytes);
            known.ok_or_else(|| StoreError::Unavailable(format!("the record {:?} is gone", self.record)))
        };
        Ok(self.key.get_or_try_init(read).await?)
    }
}
