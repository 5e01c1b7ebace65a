//! Customer pseudonyms for the audit log and the recent events: 128 bits of an HMAC under a per-store key.

use aws_lc_rs::hmac;
use node_runtime::store::secret_key::SecretKey;
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;
use storage::{Store, StoreError};

/// Loads and caches a store's pseudonym key.
pub struct Pseudonyms {
    store: Arc<dyn Store>,
    key: SecretKey,
}

/// The HMAC key from which pseudonyms are derived.
pub struct PseudonymKey(hmac::Key);

impl Pseudonyms {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        Pseudonyms { store, key: SecretKey::new("pseudonyms/key") }
    }

    /// Returns the key. Only the first call reads the store.
    pub async fn key(&self) -> Result<PseudonymKey, StoreError> {
        Ok(PseudonymKey(hmac::Key::new(hmac::HMAC_SHA256, self.key.get(&*self.store).await?)))
    }
}

impl PseudonymKey {
    /// The pseudonym of a customer's id.
    pub fn pseudonym(&self, id: &str) -> String {
        hex::encode(&hmac::sign(&self.0, id.as_bytes()).as_ref()[..16])
    }

    /// Rekeys an unkeyed pseudonym of release 0.1, whose id is unknown. The prefix prevents collisions, since no id contains a line break.
    pub(crate) fn rekeyed(&self, old: &str) -> String {
        self.pseudonym(&format!("\n{old}"))
    }

    /// Both pseudonyms under which the audit may have entries of a customer.
    pub(crate) fn all_pseudonyms(&self, id: &CustomerId) -> [String; 2] {
        [self.pseudonym(id.as_str()), self.rekeyed(&id.pseudonym())]
    }
}
