//! The pseudonyms by which the audit and the recent events name customers: 128 bits of an HMAC under a key of the store.

use node_runtime::store::secret_key::SecretKey;
use playbook::base::customer_id::CustomerId;
use ring::hmac;
use std::sync::Arc;
use storage::{Store, StoreError};

/// Gives the key of a store's pseudonyms.
pub struct Pseudonyms {
    store: Arc<dyn Store>,
    key: SecretKey,
}

/// Makes pseudonyms.
pub struct PseudonymKey(hmac::Key);

impl Pseudonyms {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        Pseudonyms { store, key: SecretKey::new("pseudonyms/key") }
    }

    /// The key. Only the first call asks the store.
    pub async fn key(&self) -> Result<PseudonymKey, StoreError> {
        Ok(PseudonymKey(hmac::Key::new(hmac::HMAC_SHA256, self.key.get(&*self.store).await?)))
    }
}

impl PseudonymKey {
    /// The pseudonym of a customer's id.
    pub fn of(&self, id: &str) -> String {
        hex::encode(&hmac::sign(&self.0, id.as_bytes()).as_ref()[..16])
    }

    /// What replaces an unkeyed pseudonym of release 0.1, whose id is not known. No id has a line break.
    pub(crate) fn rekeyed(&self, old: &str) -> String {
        self.of(&format!("\n{old}"))
    }

    /// Both pseudonyms under which the audit may have entries of a customer.
    pub(crate) fn all_of(&self, id: &CustomerId) -> [String; 2] {
        [self.of(id.as_str()), self.rekeyed(&id.pseudonym())]
    }
}
