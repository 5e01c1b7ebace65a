//! Data that the console keeps for one browser, where all nodes can read it. It is encrypted with a key that only that browser has.

use crate::Core;
use crate::personal_rows::RowWrites;
use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hmac::Tag;
use playbook::base::customer_id::CustomerId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use storage::StoreError;
use storage::row_store::RowRange;
use tokio::time::timeout;

/// How long a row is stored: a working day.
pub const RETENTION_MS: i64 = 12 * 3_600_000;
const BRIEF_RETENTION_MS: i64 = 10 * 60_000;
/// How long the console waits for the store.
pub const STORE_TIMEOUT: Duration = Duration::from_secs(5);
const ROW_KEY: &str = "response";
const TIMED_OUT: &str = "the store did not answer in time";

/// An encrypted row. Each key encrypts one value, so the nonce can be constant.
pub struct SealedRow<'a> {
    core: &'a Core,
    partition: String,
    key: LessSafeKey,
    customers: Vec<CustomerId>,
    retention_ms: i64,
}

impl<'a> SealedRow<'a> {
    /// The row with a new, random id. Its key is the partition's name, signed with the browser's secret.
    pub fn new(core: &'a Core, id: &str, sign: impl FnOnce(&[u8]) -> Tag) -> Self {
        let partition = format!("console/{id}");
        let key = UnboundKey::new(&CHACHA20_POLY1305, sign(partition.as_bytes()).as_ref());
        let key = LessSafeKey::new(key.expect("a signature has 32 bytes"));
        SealedRow { core, partition, key, customers: Vec::new(), retention_ms: RETENTION_MS }
    }

    /// Makes an erasure of one of these customers delete the row.
    #[must_use]
    pub fn naming(self, customers: Vec<CustomerId>) -> Self {
        SealedRow { customers, ..self }
    }

    /// For a row whose customers are unknown, so that no erasure finds it.
    #[must_use]
    pub fn brief(self) -> Self {
        SealedRow { retention_ms: BRIEF_RETENTION_MS, ..self }
    }

    pub async fn write(self, value: &impl Serialize) -> Result<(), StoreError> {
        let mut value = serde_json::to_vec(value).expect("texts can be serialised");
        self.key
            .seal_in_place_append_tag(nonce(), Aad::empty(), &mut value)
            .expect("a page is within the cipher's limit");

        let mut writes = RowWrites::new(self.core, 0);
        writes.expires_at_ms = Some((self.core.clock)().ms() + self.retention_ms);
        writes.put_shared(&self.customers, &self.partition, ROW_KEY, value);
        let written = timeout(STORE_TIMEOUT, writes.commit()).await;
        written.map_err(|_| StoreError::MaybeApplied(TIMED_OUT.to_owned()))?
    }

    /// Returns `None` if the row has expired, or was written with another key.
    pub async fn read<T: DeserializeOwned>(self) -> Result<Option<T>, StoreError> {
        let range = RowRange::single(&self.partition, ROW_KEY);
        let read = timeout(STORE_TIMEOUT, self.core.store.rows(range, (self.core.clock)().ms())).await;
        let mut rows = read.map_err(|_| StoreError::Unavailable(TIMED_OUT.to_owned()))??;
        let Some(row) = rows.first_mut() else { return Ok(None) };

        let text = self.key.open_in_place(nonce(), Aad::empty(), &mut row.value).ok();
        Ok(text.and_then(|text| serde_json::from_slice(text).ok()))
    }
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}
