//! Access tokens and their restrictions. A secret is shown once, and only its hash is stored.
//!
//! Secrets are long and random, so a single round of SHA-256 suffices. For storage, see [`super::token_registry`].

use crate::access::rights::Role;
use crate::access::write_key::SiteSecret;
use actors::serving::rate_limiter::{RateLimitResult, RateLimiter};
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use node_runtime::random::random;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use subtle::ConstantTimeEq;

/// Makes a leaked secret recognisable.
const SECRET_PREFIX: &str = "rapport_";
/// A rate-limited token may use this period's allowance in one burst.
const BURST: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// The public identifier.
    pub id: String,
    /// The holder's name, as given at creation.
    pub name: Name,
    /// The role's name. A role that only newer releases know has no rights here.
    pub role: String,
    /// SHA-256 of its secret, in hexadecimal.
    pub hash: String,
    /// The channels that the token is restricted to, or `None` for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<Vec<Name>>,
    /// For the role `channel`: the event types that it may send.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<Name>>,
    /// The holder's team, matched against tags' `owner_team`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Name>,
    /// Maximum calls per second on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    pub created_at: Timestamp,
    pub created_by: Name,
    /// `None` if the token is valid until revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<Timestamp>,
    /// For the role `web`: the key of the proofs that its site signs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_secret: Option<SiteSecret>,
    /// For the role `ingest`: when a browser first used it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_in_browser_at: Option<Timestamp>,
}

impl StoredToken {
    /// Whether the token is neither revoked nor expired.
    pub fn is_valid(&self, now: Timestamp) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|end| end > now)
    }

    pub fn is_valid_admin(&self, now: Timestamp) -> bool {
        self.role == Role::admin().to_string() && self.is_valid(now)
    }
}

/// SHA-256 of a secret.
pub type SecretHash = [u8; 32];

/// A stored token with its parsed role and this node's runtime state.
#[derive(Debug)]
pub struct LoadedToken {
    pub stored: StoredToken,
    /// `None` if this release does not know the role.
    pub role: Option<Role>,
    /// With single sign-on: the other roles that the token names, which do not apply.
    pub unused_roles: Vec<String>,
    hash: SecretHash,
    state: Arc<TokenState>,
}

/// A token's per-node state, which survives changes to the stored record.
#[derive(Debug)]
struct TokenState {
    limiter: RateLimiter,
    is_invalidated: AtomicBool,
    /// Unix time in milliseconds, or 0 if the token is unused since the node started.
    used_at_ms: AtomicI64,
}

impl LoadedToken {
    /// Loads a stored token, carrying over the state of its `previous` version. Returns `None` if its hash is corrupt.
    pub fn new(stored: StoredToken, previous: Option<&LoadedToken>) -> Option<Self> {
        let fresh = || {
            let limiter = RateLimiter::full(BURST);
            Arc::new(TokenState {
                limiter,
                is_invalidated: AtomicBool::new(false),
                used_at_ms: AtomicI64::new(0),
            })
        };
        let state = previous.map_or_else(fresh, |token| Arc::clone(&token.state));
        Some(LoadedToken {
            role: Role::parse(&stored.role).ok(),
            unused_roles: Vec::new(),
            hash: decode_hash(&stored.hash)?,
            stored,
            state,
        })
    }

    /// The token's key in lookup tables.
    pub fn key(&self) -> u64 {
        lookup_key(&self.hash)
    }

    /// Compares the hash of the secret in constant time.
    pub fn has_hash(&self, hash: &SecretHash) -> bool {
        self.hash.ct_eq(hash).into()
    }

    /// Counts a call against the token's rate limit on this node. `None` if it has no limit.
    pub fn limit_rate(&self, uptime_ms: u64) -> Option<RateLimitResult> {
        Some(self.state.limiter.try_acquire(Duration::from_millis(uptime_ms), self.stored.rate?))
    }

    pub fn record_use(&self, now: Timestamp) {
        self.state.used_at_ms.store(now.ms(), Ordering::Relaxed);
    }

    /// When it was last used on this node.
    pub fn used_at(&self) -> Option<Timestamp> {
        Some(self.state.used_at_ms.load(Ordering::Relaxed)).filter(|ms| *ms != 0).map(Timestamp::from_ms)
    }

    /// Marks the token as revoked or expired, which aborts its in-flight requests.
    pub fn invalidate(&self) {
        self.state.is_invalidated.store(true, Ordering::Release);
    }

    pub fn is_invalidated(&self) -> bool {
        self.state.is_invalidated.load(Ordering::Acquire)
    }
}

/// Generates a secret of 256 random bits.
pub fn new_secret() -> Result<String, String> {
    Ok(format!("{SECRET_PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(random::<32>()?)))
}

/// Generates a random token id.
pub fn new_id() -> Result<String, String> {
    Ok(format!("t-{}", hex::encode(random::<6>()?)))
}

pub fn hash_secret(secret: &str) -> SecretHash {
    let mut hash = SecretHash::default();
    hash.copy_from_slice(digest(&SHA256, secret.as_bytes()).as_ref());
    hash
}

/// Encodes a hash for storage.
pub fn encode_hash(hash: &SecretHash) -> String {
    hex::encode(hash)
}

fn decode_hash(text: &str) -> Option<SecretHash> {
    hex::decode(text).ok()?.try_into().ok()
}

/// The first eight bytes of a hash. A collision among a thousand tokens is vanishingly unlikely.
pub fn lookup_key(hash: &SecretHash) -> u64 {
    hash.iter().take(8).fold(0, |key, byte| (key << 8) | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_unique_and_match_only_their_own_hash() {
        let first = new_secret().expect("randomness");
        let second = new_secret().expect("randomness");
        assert!(first.starts_with(SECRET_PREFIX) && first.len() > 40);
        assert_ne!(first, second);
        let stored = StoredToken {
            id: new_id().expect("randomness"),
            name: "crm".into(),
            role: "ingest".into(),
            hash: encode_hash(&hash_secret(&first)),
            channels: None,
            team: None,
            rate: None,
            created_at: Timestamp::from_ms(0),
            created_by: "ann".into(),
            expires_at: Some(Timestamp::from_ms(10)),
            revoked_at: None,
            site_secret: None,
            events: None,
            seen_in_browser_at: None,
        };
        assert!(stored.is_valid(Timestamp::from_ms(9)) && !stored.is_valid(Timestamp::from_ms(10)));
        let loaded = LoadedToken::new(stored.clone(), None).expect("a hash");
        assert!(loaded.has_hash(&hash_secret(&first)) && !loaded.has_hash(&hash_secret(&second)));
        assert!(!format!("{loaded:?}").contains(&first));
        for corrupt in ["", "00", &"g".repeat(64), &"0".repeat(65), &"é".repeat(32)] {
            let corrupt = StoredToken { hash: corrupt.to_owned(), ..stored.clone() };
            assert!(LoadedToken::new(corrupt, None).is_none());
        }
    }
}
