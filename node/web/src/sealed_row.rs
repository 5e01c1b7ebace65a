//! Data that the console keeps for one browser, where all nodes can read it. It is encrypted with a key that only that browser has.

use crate::Core;
use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hmac::Tag;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use storage::StoreError;
use storage::row_store::{Row, RowRange};
use tokio::time::timeout;

/// How long a row is stored: a working day.
pub const RETENTION_MS: i64 = 12 * 3_600_000;
/// How long the console waits for the store.
pub const STORE_TIMEOUT: Duration = Duration::from_secs(5);
const ROW_KEY: &str = "response";
const TIMED_OUT: &str = "the store did not answer in time";

/// An encrypted row. Each key encrypts one value, so the nonce can be constant.
pub struct SealedRow<'a> {
    core: &'a Core,
    partition: String,
    key: LessSafeKey,
}

impl<'a> SealedRow<'a> {
    /// The row with a new, random id. Its key is the partition's name, signed with the browser's secret.
    pub fn new(core: &'a Core, id: &str, sign: impl FnOnce(&[u8]) -> Tag) -> Self {
        let partition = format!("console/{id}");
        let key = UnboundKey::new(&CHACHA20_POLY1305, sign(partition.as_bytes()).as_ref());
        SealedRow { core, partition, key: LessSafeKey::new(key.expect("a signature has 32 bytes")) }
    }

    pub async fn write(self, value: &impl Serialize) -> Result<(), StoreError> {
        let mut value = serde_json::to_vec(value).expect("texts can be serialised");
        self.key
            .seal_in_place_append_tag(nonce(), Aad::empty(), &mut value)
            .expect("a page is within the cipher's limit");

        let now_ms = (self.core.clock)().ms();
        let row = Row {
            partition: self.partition,
            key: ROW_KEY.to_owned(),
            version: now_ms * 1_000,
            value,
            expires_at_ms: Some(now_ms + RETENTION_MS),
        };
        let written = timeout(STORE_TIMEOUT, self.core.store.write_rows(vec![row], now_ms)).await;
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
