//! A token: who may use it for what. Its secret is shown once, and only its hash is stored.
//!
//! The secret is random and long, so one round of SHA-256 is as good as many. Leaves out where tokens are kept.

use crate::access::rights::Role;
use crate::access::write_key::SiteSecret;
use actors::serving::rate_limiter::{Allowance, RateLimiter};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use node_runtime::random::random;
use playbook::{Name, Timestamp};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use subtle::ConstantTimeEq;

/// Makes a leaked secret recognisable.
const SECRET_PREFIX: &str = "rapport_";
/// A token with a rate limit may make the calls of this much time at once.
const BURST: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// Names it in lists; not secret.
    pub id: String,
    /// The holder's name, as given at creation.
    pub name: Name,
    /// Its role, as written. One that only newer programs know has no right here.
    pub role: String,
    /// SHA-256 of its secret, in hexadecimal.
    pub hash: String,
    /// The channels for which it may ask and report; `None`: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<Vec<Name>>,
    /// For the role `channel`: the event types that it may send.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<Name>>,
    /// The team of its owner, as tags name it with `owner_team`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Name>,
    /// Calls in a second at most, on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    /// When it was made.
    pub created_at: Timestamp,
    /// Who made it.
    pub created_by: Name,
    /// When it ends; `None`: when it is revoked.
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
    /// Whether it can be used.
    pub fn is_good(&self, now: Timestamp) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|end| end > now)
    }

    /// Whether it may do everything, now.
    pub fn is_good_admin(&self, now: Timestamp) -> bool {
        self.role == Role::admin().to_string() && self.is_good(now)
    }
}

/// SHA-256 of a secret.
pub type SecretHash = [u8; 32];

/// A token as a node goes by it.
#[derive(Debug)]
pub struct KnownToken {
    pub stored: StoredToken,
    /// `None`: a role that this program does not know.
    pub role: Option<Role>,
    hash: SecretHash,
    life: Arc<TokenLife>,
}

/// What a node remembers of a token, also while what is stored of it changes.
#[derive(Debug)]
struct TokenLife {
    limiter: RateLimiter,
    is_over: AtomicBool,
    /// Milliseconds since 1970; 0: not since the node started.
    used_at_ms: AtomicI64,
}

impl KnownToken {
    /// A stored token, and how it was known `before`. `None`: its hash is damaged.
    pub fn of(stored: StoredToken, before: Option<&KnownToken>) -> Option<Self> {
        let fresh = || {
            let limiter = RateLimiter::full(BURST);
            Arc::new(TokenLife { limiter, is_over: AtomicBool::new(false), used_at_ms: AtomicI64::new(0) })
        };
        let life = before.map_or_else(fresh, |known| Arc::clone(&known.life));
        Some(KnownToken {
            role: Role::parse(&stored.role).ok(),
            hash: read_hash(&stored.hash)?,
            stored,
            life,
        })
    }

    /// Its place in a table of tokens.
    pub fn key(&self) -> u64 {
        key_of(&self.hash)
    }

    /// Whether this is the hash of its secret. Takes the same time however much of it is right.
    pub fn has_hash(&self, hash: &SecretHash) -> bool {
        self.hash.ct_eq(hash).into()
    }

    /// Counts a call against the token's rate limit on this node. `None` if it has no limit.
    pub fn limit_rate(&self, uptime_ms: u64) -> Option<Allowance> {
        Some(self.life.limiter.try_acquire(Duration::from_millis(uptime_ms), self.stored.rate?))
    }

    /// It is used at this moment.
    pub fn note_use(&self, now: Timestamp) {
        self.life.used_at_ms.store(now.ms(), Ordering::Relaxed);
    }

    /// When it was last used on this node.
    pub fn used_at(&self) -> Option<Timestamp> {
        Some(self.life.used_at_ms.load(Ordering::Relaxed)).filter(|ms| *ms != 0).map(Timestamp::from_ms)
    }

    /// It was revoked or has expired: what is still under way by it ends.
    pub fn end(&self) {
        self.life.is_over.store(true, Ordering::Release);
    }

    /// Whether it has ended.
    pub fn is_over(&self) -> bool {
        self.life.is_over.load(Ordering::Acquire)
    }
}

/// A secret that nobody can guess.
pub fn new_secret() -> Result<String, String> {
    Ok(format!("{SECRET_PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(random::<32>()?)))
}

/// A name for a token that no other has.
pub fn new_id() -> Result<String, String> {
    Ok(format!("t-{}", hex::encode(random::<6>()?)))
}

/// The hash under which a secret is known.
pub fn hash_of(secret: &str) -> SecretHash {
    let mut hash = SecretHash::default();
    hash.copy_from_slice(digest(&SHA256, secret.as_bytes()).as_ref());
    hash
}

/// A hash as it is stored.
pub fn write_hash(hash: &SecretHash) -> String {
    hex::encode(hash)
}

fn read_hash(text: &str) -> Option<SecretHash> {
    hex::decode(text).ok()?.try_into().ok()
}

/// Two of a thousand hashes that begin with the same eight bytes are not met in a lifetime.
pub fn key_of(hash: &SecretHash) -> u64 {
    hash.iter().take(8).fold(0, |key, byte| (key << 8) | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_secrets_are_alike_and_each_is_found_by_its_hash_alone() {
        let (one, other) = (new_secret().expect("chance"), new_secret().expect("chance"));
        assert!(one.starts_with(SECRET_PREFIX) && one.len() > 40);
        assert_ne!(one, other);
        let stored = StoredToken {
            id: new_id().expect("chance"),
            name: "crm".into(),
            role: "ingest".into(),
            hash: write_hash(&hash_of(&one)),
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
        assert!(stored.is_good(Timestamp::from_ms(9)) && !stored.is_good(Timestamp::from_ms(10)));
        let known = KnownToken::of(stored.clone(), None).expect("a hash");
        assert!(known.has_hash(&hash_of(&one)) && !known.has_hash(&hash_of(&other)));
        assert!(!format!("{known:?}").contains(&one));
        for damaged in ["", "00", &"g".repeat(64), &"0".repeat(65), &"é".repeat(32)] {
            let damaged = StoredToken { hash: damaged.to_owned(), ..stored.clone() };
            assert!(KnownToken::of(damaged, None).is_none());
        }
    }
}
