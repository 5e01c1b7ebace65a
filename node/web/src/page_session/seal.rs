//! Encrypts the values of a session's cookies, so that a copy of one yields no token and ends with its session.

use crate::Core;
use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use node_runtime::random::random;
use node_runtime::store::secret_key::{LINKS, SecretKey};
use playbook::Timestamp;
use serde::{Deserialize, Serialize};
use std::sync::OnceLock;
use storage::StoreError;

/// Marks a sealed value. No token starts like it.
pub(super) const PREFIX: &str = "sealed~";

/// Since `ClusterVersion::V7`.
#[derive(Serialize, Deserialize)]
pub(super) struct Sealed {
    pub session: String,
    pub renewed_at: Timestamp,
    pub value: String,
}

/// The key of all nodes. It is read at the start, so that an outage of the store signs nobody out.
#[derive(Default)]
pub struct SessionKey(OnceLock<LessSafeKey>);

/// Derives the key from that of the links, which every store and backup has.
pub async fn load_key(core: &Core) -> Result<(), StoreError> {
    let secret = hmac::Key::new(hmac::HMAC_SHA256, SecretKey::new(LINKS).get(&*core.store).await?);
    let key = UnboundKey::new(&CHACHA20_POLY1305, hmac::sign(&secret, b"console sessions").as_ref());
    core.session_key.0.get_or_init(|| LessSafeKey::new(key.expect("a signature has 32 bytes")));
    Ok(())
}

impl SessionKey {
    pub(super) fn seal(&self, content: &Sealed) -> Result<String, String> {
        let key = self.0.get().ok_or("the node is still starting")?;
        let nonce = random::<NONCE_LEN>()?;
        let mut bytes = serde_json::to_vec(content).expect("texts can be serialised");
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
            .expect("a token is within the cipher's limit");
        Ok(format!("{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode([&nonce[..], &bytes].concat())))
    }

    /// `None` unless a node of this store has sealed it.
    pub(super) fn open(&self, cookie: &str) -> Option<Sealed> {
        let mut bytes = BASE64_URL_SAFE_NO_PAD.decode(cookie.strip_prefix(PREFIX)?).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk_mut()?;
        let text =
            self.0.get()?.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;
        serde_json::from_slice(text).ok()
    }
}
