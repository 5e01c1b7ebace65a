//! Addresses over CQL: a partition each, and plain writes that the server orders by their timestamps.

use super::{Scylla, outcome};
use crate::{AddressEntry, AddressKey, AddressStore, StoreError, StoreFuture};
use futures_util::future::try_join_all;

/// Requests of one call in flight: enough to keep the servers busy, and few beside the turns.
const WRITES_AT_ONCE: usize = 32;

impl Scylla {
    async fn write_address(&self, (key, entry): &(AddressKey, AddressEntry)) -> Result<(), StoreError> {
        let AddressEntry { name, version, value } = entry;
        match value.is_empty() {
            true => self.link.write(&self.statements.delete_address, (version, &key[..], name)).await,
            false => self.link.write(&self.statements.put_address, (&key[..], name, value, version)).await,
        }
    }
}

impl AddressStore for Scylla {
    fn address(&self, key: AddressKey) -> StoreFuture<'_, Vec<AddressEntry>> {
        Box::pin(async move {
            let answer = self.link.read(&self.statements.address, (&key[..],)).await?;
            let rows = answer.rows::<(String, i64, String)>().map_err(|error| outcome::of_shape(&error))?;
            let entry = |(name, version, value)| AddressEntry { name, version, value };
            rows.map(|row| row.map(entry).map_err(|error| outcome::of_shape(&error))).collect()
        })
    }

    fn write_addresses(&self, entries: Vec<(AddressKey, AddressEntry)>) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            for part in entries.chunks(WRITES_AT_ONCE) {
                try_join_all(part.iter().map(|entry| self.write_address(entry))).await?;
            }
            Ok(())
        })
    }

    fn scan_addresses(&self, after: Option<AddressKey>, limit: usize) -> StoreFuture<'_, Vec<AddressKey>> {
        Box::pin(async move {
            let limit = i32::try_from(limit).unwrap_or(i32::MAX);
            let answer = match after {
                None => self.link.read(&self.statements.first_addresses, (limit,)).await?,
                Some(key) => self.link.read(&self.statements.next_addresses, (&key[..], limit)).await?,
            };
            let mut keys = Vec::new();
            for row in answer.rows::<(&[u8],)>().map_err(|error| outcome::of_shape(&error))? {
                let (key,) = row.map_err(|error| outcome::of_shape(&error))?;
                keys.push(AddressKey::try_from(key).map_err(|error| outcome::of_shape(&error))?);
            }
            Ok(keys)
        })
    }
}
