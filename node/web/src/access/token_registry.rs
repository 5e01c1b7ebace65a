//! The registry of a store's tokens, shared by all its nodes.
//!
//! The tokens are one document, updated by compare-and-set. Every node polls it, so a revocation takes effect everywhere within seconds.
//! For permissions, see [`super::rights`].

use crate::access::auth_mode::AuthMode;
use crate::access::signed_out::SignedOut;
use crate::access::token::{
    LoadedToken, SecretHash, StoredToken, encode_hash, hash_secret, lookup_key, new_id, new_secret,
};
use crate::access::write_key::SiteSecret;
use actors::serving::options::Clock;
use node_api::access::TokenSpec;
use node_runtime::options::AccessMode;
use node_runtime::store::ACCESS_KEY;
use node_runtime::store::kv::Document;
use parking_lot::RwLock;
use playbook::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;
use storage::{Store, StoreError};
use tracing::info;

/// Maximum tokens, including expired and revoked ones. Keeps the document that all nodes poll below half a megabyte.
const TOKENS_MAX: usize = 1_000;
/// How long a rotated token stays valid, so that clients have a day to switch.
pub const ROTATION_OVERLAP_MS: i64 = 24 * 3_600_000;
/// How long before its expiry a token in use gets a warning, as a certificate does.
const EXPIRY_WARNING_MS: i64 = 30 * 24 * 3_600_000;

/// An error of the token registry.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// No token has this id.
    #[error("there is no token {0}; `rapport access token list` shows them")]
    Unknown(String),
    /// The token limit is reached.
    #[error("there are {TOKENS_MAX} tokens in use already: revoke some that nobody needs")]
    TooMany,
    /// Revoking this token would leave no admin to issue tokens.
    #[error("{0} is the last admin token: create another one first, or nobody can issue tokens any more")]
    LastAdmin(String),
    /// The operating system's random number generator failed.
    #[error("{0}")]
    NoRandomness(String),
    /// The store failed. A retry may create a second token.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A newly created token. Its secret can't be retrieved again.
#[derive(Debug)]
pub struct NewToken {
    pub stored: StoredToken,
    /// The credential that the holder presents.
    pub secret: String,
}

/// Why authentication failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// The token was never issued, or was revoked.
    Unknown,
    /// The token expired at this time.
    Expired(Timestamp),
    /// A single sign-on token was rejected for this reason.
    Refused(String),
    /// The token can't be verified now, because the provider failed with this error.
    Unavailable(String),
}

/// The stored document.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct TokenList {
    /// Incremented by every change.
    version: u64,
    /// False for a store that predates tokens, until a node starts with `access: tokens`.
    #[serde(rename = "is_closed")]
    requires_tokens: bool,
    tokens: Vec<StoredToken>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "SignedOut::is_empty")]
    signed_out: SignedOut,
}

/// A node's indexed copy of the token list.
#[derive(Default)]
struct TokenSnapshot {
    list: TokenList,
    by_key: HashMap<u64, Arc<LoadedToken>>,
}

/// The tokens of a store.
pub struct TokenRegistry {
    store: Arc<dyn Store>,
    clock: Clock,
    mode: AccessMode,
    is_loopback: bool,
    snapshot: RwLock<Arc<TokenSnapshot>>,
}

impl TokenRegistry {
    /// Creates a registry, which is empty until [`TokenRegistry::init`].
    pub fn new(store: Arc<dyn Store>, clock: Clock, mode: AccessMode, is_loopback: bool) -> TokenRegistry {
        TokenRegistry { store, clock, mode, is_loopback, snapshot: RwLock::default() }
    }

    /// Loads the tokens, and records that a new store, or one with `access: tokens`, requires them.
    pub async fn init(&self) -> Result<(), AccessError> {
        if self.mode == AccessMode::Tokens || !Self::has_served_without_tokens(&*self.store).await? {
            let require = &mut |list: &mut TokenList, _| {
                list.requires_tokens = true;
                Ok(())
            };
            return self.update(require).await;
        }
        self.refresh().await
    }

    /// Whether the store's clients may lack tokens: it predates them, or has lost their record.
    pub async fn has_served_without_tokens(store: &dyn Store) -> Result<bool, StoreError> {
        // In this order, since the first node writes the record before any playbook.
        let is_new = store.playbooks().await?.is_empty();
        let list = Document::<TokenList>::new(store, ACCESS_KEY).get().await?;
        Ok(list.map_or(!is_new, |list| !list.requires_tokens))
    }

    pub fn auth_mode(&self) -> AuthMode {
        AuthMode::new(self.mode, self.is_loopback)
    }

    /// A warning for operators about the auth mode, if any.
    pub fn warning(&self) -> Option<&'static str> {
        self.auth_mode().warning()
    }

    /// Reloads the tokens from the store.
    pub(crate) async fn refresh(&self) -> Result<(), AccessError> {
        self.install(self.document().peek_or_default().await?);
        self.invalidate_expired_and_revoked();
        Ok(())
    }

    /// Finds the valid token with this secret, and records its use.
    pub fn authenticate(&self, secret: &str) -> Result<Arc<LoadedToken>, TokenError> {
        let hash = hash_secret(secret);
        let snapshot = self.snapshot();
        let found = snapshot.by_key.get(&lookup_key(&hash)).filter(|token| token.has_hash(&hash));
        let token = found.filter(|token| token.stored.revoked_at.is_none()).ok_or(TokenError::Unknown)?;
        let now = (self.clock)();
        token.record_use(now);
        match token.stored.expires_at.filter(|expires_at| *expires_at <= now) {
            Some(expires_at) => Err(TokenError::Expired(expires_at)),
            None => Ok(Arc::clone(token)),
        }
    }

    /// All tokens, oldest first, each with its last use on this node.
    pub async fn list(&self) -> Result<Vec<(StoredToken, Option<Timestamp>)>, AccessError> {
        self.refresh().await?;
        let snapshot = self.snapshot();
        let used_at = |token: &StoredToken| {
            let loaded = snapshot.by_key.values().find(|loaded| loaded.stored.id == token.id);
            loaded.and_then(|loaded| loaded.used_at())
        };
        Ok(snapshot.list.tokens.iter().map(|token| (token.clone(), used_at(token))).collect())
    }

    /// Whether a valid admin token exists.
    pub fn has_admin(&self) -> bool {
        let now = (self.clock)();
        self.snapshot().list.tokens.iter().any(|token| token.is_valid_admin(now))
    }

    pub async fn create(&self, spec: TokenSpec, created_by: &str) -> Result<NewToken, AccessError> {
        let secret = new_secret().map_err(AccessError::NoRandomness)?;
        let stored = self.stored_token(spec, created_by, &hash_secret(&secret))?;
        self.update(&mut |list, now| list.add(stored.clone(), now)).await?;
        info!(token = stored.id, role = stored.role, "created a token");
        Ok(NewToken { stored, secret })
    }

    /// Creates a token with the same settings and lifetime as another. The old one stays valid for [`ROTATION_OVERLAP_MS`], so that clients
    /// can switch.
    ///
    /// # Errors
    /// [`AccessError::Unknown`] also for an expired or revoked token, and the errors of [`TokenRegistry::create`].
    pub async fn rotate(&self, id: &str, created_by: &str) -> Result<NewToken, AccessError> {
        self.refresh().await?;
        let now = (self.clock)();
        let found =
            self.snapshot().list.tokens.iter().find(|token| token.id == id && token.is_valid(now)).cloned();
        let old = found.ok_or_else(|| AccessError::Unknown(id.to_owned()))?;
        let StoredToken { name, role, channels, events, team, rate, .. } = old;
        let expires_at = old.expires_at.map(|end| now.plus_ms(end.since_ms(old.created_at)));
        let secret = new_secret().map_err(AccessError::NoRandomness)?;
        let spec = TokenSpec { name, role, channels, events, team, rate, expires_at };
        let stored = self.stored_token(spec, created_by, &hash_secret(&secret))?;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            list.add(stored.clone(), now)?;
            let end = now.plus_ms(ROTATION_OVERLAP_MS);
            for old in list.tokens.iter_mut().filter(|token| token.id == id) {
                old.expires_at = Some(old.expires_at.map_or(end, |before| before.min(end)));
            }
            Ok(())
        };
        self.update(&mut change).await?;
        info!(token = stored.id, replaced = id, "rotated a token");
        Ok(NewToken { stored, secret })
    }

    fn stored_token(
        &self,
        spec: TokenSpec,
        created_by: &str,
        hash: &SecretHash,
    ) -> Result<StoredToken, AccessError> {
        let TokenSpec { name, role, channels, events, team, rate, expires_at } = spec;
        let site_secret = SiteSecret::for_role(&role).map_err(AccessError::NoRandomness)?;
        Ok(StoredToken {
            id: new_id().map_err(AccessError::NoRandomness)?,
            name,
            role,
            hash: encode_hash(hash),
            channels,
            events,
            team,
            rate,
            created_at: (self.clock)(),
            created_by: created_by.into(),
            expires_at,
            revoked_at: None,
            site_secret,
            seen_in_browser_at: None,
        })
    }

    /// Revokes a token: immediately on this node, and within seconds on the others. Idempotent.
    pub async fn revoke(&self, id: &str) -> Result<StoredToken, AccessError> {
        let mut revoked = None;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            let is_other_admin = |token: &StoredToken| token.id != id && token.is_valid_admin(now);
            let has_other_admin = list.tokens.iter().any(is_other_admin);
            let found = list.tokens.iter_mut().find(|token| token.id == id);
            let token = found.ok_or_else(|| AccessError::Unknown(id.to_owned()))?;
            if token.is_valid_admin(now) && !has_other_admin {
                return Err(AccessError::LastAdmin(id.to_owned()));
            }
            token.revoked_at.get_or_insert(now);
            revoked = Some(token.clone());
            Ok(())
        };
        self.update(&mut change).await?;
        info!(token = id, "revoked a token");
        revoked.ok_or_else(|| AccessError::Unknown(id.to_owned()))
    }

    /// Records for all nodes that a browser has used a token. Returns `false` if it was already flagged, or is a single sign-on token,
    /// which is not stored.
    pub(super) async fn flag_browser_use(&self, id: &str) -> Result<bool, AccessError> {
        let is_unflagged = |token: &StoredToken| token.id == id && token.seen_in_browser_at.is_none();
        if !self.snapshot().list.tokens.iter().any(is_unflagged) {
            return Ok(false);
        }
        let mut flag = |list: &mut TokenList, now: Timestamp| {
            for token in list.tokens.iter_mut().filter(|token| is_unflagged(token)) {
                token.seen_in_browser_at = Some(now);
            }
            Ok(())
        };
        self.update(&mut flag).await.map(|()| true)
    }

    /// A warning for each valid token that a browser has used although it should be secret.
    pub fn exposure_warnings(&self) -> Vec<String> {
        let snapshot = self.snapshot();
        let now = (self.clock)();
        let warning = |token: &StoredToken| {
            let at = token.seen_in_browser_at?;
            let StoredToken { id, name, role, .. } = token;
            Some(format!(
                "the {role} token {name} ({id}) was used from a browser at {at}, where anybody can read it: give the page a token \
                 of the role web, and revoke this one"
            ))
        };
        snapshot.list.tokens.iter().filter(|token| token.is_valid(now)).filter_map(warning).collect()
    }

    /// A warning for each token in use on this node that expires soon, or has been sent since it expired.
    ///
    /// A token is no longer in use once it is revoked, or if it was last sent before a successor with its name and role was created.
    pub fn expiry_warnings(&self) -> Vec<String> {
        let snapshot = self.snapshot();
        let now = (self.clock)();

        let mut warnings = Vec::new();
        for token in snapshot.by_key.values() {
            let StoredToken { id, name, role, expires_at, revoked_at, .. } = &token.stored;
            let (Some(expires_at), Some(used_at), None) = (*expires_at, token.used_at(), revoked_at) else {
                continue;
            };
            let is_successor = |other: &StoredToken| {
                (&other.name, &other.role) == (name, role) && other.id != *id && other.created_at > used_at
            };
            if expires_at.since_ms(now) >= EXPIRY_WARNING_MS || snapshot.list.tokens.iter().any(is_successor)
            {
                continue;
            }

            if expires_at > now {
                warnings.push(format!(
                    "the {role} token {name} ({id}) is in use, and expires at {expires_at}: give its clients a new one, \
                     which `rapport access token rotate {id}` creates"
                ));
            } else if used_at >= expires_at {
                warnings.push(format!(
                    "the {role} token {name} ({id}) expired at {expires_at}, and was refused at {used_at}: give its clients a \
                     new one, and revoke this one"
                ));
            }
        }
        warnings.sort();
        warnings
    }

    /// Ends a console session on this node at once, and on the others within seconds.
    pub(crate) async fn sign_out(&self, session: &str) -> Result<(), AccessError> {
        self.update(&mut |list, now| {
            list.signed_out.add(session, now);
            Ok(())
        })
        .await
    }

    /// Whether a session with this id, which was last renewed at `renewed_at`, has ended.
    pub(crate) fn has_session_ended(&self, session: &str, renewed_at: Timestamp) -> bool {
        self.snapshot().list.signed_out.has_ended(session, renewed_at, (self.clock)())
    }

    /// Registers this secret as an admin token, unless it was revoked; with `only_first`, only if no other admin token exists.
    /// Returns whether the secret is now valid.
    pub(super) async fn register_admin(
        &self,
        secret: &str,
        name: &str,
        only_first: bool,
    ) -> Result<bool, AccessError> {
        let hash = hash_secret(secret);
        let name = name.into();
        let role = super::rights::Role::admin().to_string();
        let spec =
            TokenSpec { name, role, channels: None, events: None, team: None, rate: None, expires_at: None };
        let stored = self.stored_token(spec, "the start of a node", &hash)?;
        let mut is_valid = false;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            let existing = list.tokens.iter().find(|token| token.hash == stored.hash);
            is_valid = match existing {
                Some(existing) => existing.is_valid_admin(now),
                None => !(only_first && list.tokens.iter().any(|token| token.is_valid_admin(now))),
            };
            if existing.is_none() && is_valid { list.add(stored.clone(), now) } else { Ok(()) }
        };
        self.update(&mut change).await?;
        Ok(is_valid)
    }

    /// Updates the stored list by compare-and-set, so `edit` may run several times.
    async fn update(
        &self,
        edit: &mut (dyn FnMut(&mut TokenList, Timestamp) -> Result<(), AccessError> + Send),
    ) -> Result<(), AccessError> {
        let change = |tokens: &mut TokenList| {
            let before = tokens.clone();
            edit(tokens, (self.clock)())?;
            tokens.version += u64::from(*tokens != before);
            Ok::<_, AccessError>(tokens.clone())
        };
        self.install(self.document().try_update(change).await?);
        self.invalidate_expired_and_revoked();
        Ok(())
    }

    fn document(&self) -> Document<'_, TokenList> {
        Document::new(&*self.store, ACCESS_KEY)
    }

    /// Installs a list, unless this node already has the same or a newer version.
    fn install(&self, list: TokenList) {
        let mut snapshot = self.snapshot.write();
        if list.version <= snapshot.list.version {
            return;
        }
        let previous: HashMap<&str, &Arc<LoadedToken>> =
            snapshot.by_key.values().map(|token| (&*token.stored.id, token)).collect();
        let token = |stored: &StoredToken| {
            LoadedToken::new(stored.clone(), previous.get(&*stored.id).map(|loaded| &***loaded)).map(Arc::new)
        };
        let by_key: HashMap<u64, Arc<LoadedToken>> =
            list.tokens.iter().filter_map(token).map(|token| (token.key(), token)).collect();
        snapshot
            .by_key
            .iter()
            .filter(|(key, _)| !by_key.contains_key(key))
            .for_each(|(_, removed)| removed.invalidate());
        *snapshot = Arc::new(TokenSnapshot { list, by_key });
    }

    /// Aborts the in-flight requests of expired and revoked tokens.
    fn invalidate_expired_and_revoked(&self) {
        let now = (self.clock)();
        self.snapshot()
            .by_key
            .values()
            .filter(|token| !token.stored.is_valid(now))
            .for_each(|token| token.invalidate());
    }

    fn snapshot(&self) -> Arc<TokenSnapshot> {
        Arc::clone(&self.snapshot.read())
    }
}

impl TokenList {
    fn add(&mut self, token: StoredToken, now: Timestamp) -> Result<(), AccessError> {
        if self.tokens.len() >= TOKENS_MAX {
            let evictable = self.tokens.iter().position(|existing| !existing.is_valid(now));
            self.tokens.remove(evictable.ok_or(AccessError::TooMany)?);
        }
        self.tokens.push(token);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::faulty::{Fault, Faulty, Operation};
    use storage::{Memory, PlaybookRow};

    fn clock() -> Clock {
        Arc::new(|| Timestamp::from_ms(1_000_000))
    }

    async fn open(store: &Arc<dyn Store>, mode: AccessMode, is_loopback: bool) -> TokenRegistry {
        let registry = TokenRegistry::new(Arc::clone(store), clock(), mode, is_loopback);
        registry.init().await.expect("read");
        registry
    }

    fn spec(role: &str) -> TokenSpec {
        let name = "crm".into();
        let role = role.to_owned();
        TokenSpec { name, role, channels: None, events: None, team: None, rate: None, expires_at: None }
    }

    #[tokio::test]
    async fn a_revocation_reaches_other_nodes() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let first = open(&store, AccessMode::Auto, true).await;
        let second = open(&store, AccessMode::Auto, true).await;
        let created = first.create(spec("ingest"), "ann").await.expect("created");
        assert_eq!(
            second.authenticate(&created.secret).err(),
            Some(TokenError::Unknown),
            "the second node has not refreshed yet"
        );
        second.refresh().await.expect("read");
        let loaded = second.authenticate(&created.secret).expect("a valid token");
        assert_eq!(loaded.role.as_ref().map(ToString::to_string).as_deref(), Some("ingest"));
        first.revoke(&created.stored.id).await.expect("revoked");
        first.revoke(&created.stored.id).await.expect("revoked already");
        assert_eq!(first.authenticate(&created.secret).err(), Some(TokenError::Unknown));
        assert!(!loaded.is_invalidated());
        second.refresh().await.expect("read");
        assert!(loaded.is_invalidated(), "in-flight requests are aborted too");
        assert_eq!(second.authenticate(&created.secret).err(), Some(TokenError::Unknown));
        assert!(matches!(first.revoke("t-0").await, Err(AccessError::Unknown(_))));
    }

    #[tokio::test]
    async fn the_secret_is_nowhere_in_the_store() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let created =
            open(&store, AccessMode::Auto, true).await.create(spec("admin"), "ann").await.expect("created");
        let list = store.value(ACCESS_KEY).await.expect("read").expect("a list");
        assert!(list.contains(&created.stored.id) && !list.contains(&created.secret));
    }

    #[tokio::test]
    async fn a_token_is_replaced_without_a_gap_and_the_last_admin_stays() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let registry = open(&store, AccessMode::Auto, true).await;
        let old = registry.create(spec("admin"), "ann").await.expect("created");
        assert!(matches!(registry.revoke(&old.stored.id).await, Err(AccessError::LastAdmin(_))));
        let new = registry.rotate(&old.stored.id, "ann").await.expect("created");
        assert!(registry.authenticate(&old.secret).is_ok() && registry.authenticate(&new.secret).is_ok());
        let tokens = registry.list().await.expect("read");
        assert_eq!(tokens[0].0.expires_at, Some(clock()().plus_ms(ROTATION_OVERLAP_MS)));
        assert!(tokens[1].0.expires_at.is_none() && tokens[1].1.is_some(), "it was used");
        registry.revoke(&old.stored.id).await.expect("another admin token exists");
        assert!(matches!(registry.rotate(&old.stored.id, "ann").await, Err(AccessError::Unknown(_))));
    }

    #[tokio::test]
    async fn an_old_store_is_known_as_such_until_a_node_requires_tokens() {
        let old: Arc<dyn Store> = Arc::new(Memory::default());
        let is_old = async || TokenRegistry::has_served_without_tokens(&*old).await.expect("read");
        assert!(!is_old().await);

        let playbook = PlaybookRow { id: "p".into(), stored_at_ms: 0, body: b"p".as_slice().into() };
        old.put_playbook(playbook).await.expect("stored");
        open(&old, AccessMode::Auto, true).await.create(spec("ingest"), "ann").await.expect("created");
        open(&old, AccessMode::Open, false).await;
        assert!(is_old().await);

        open(&old, AccessMode::Tokens, false).await;
        assert!(!is_old().await);
    }

    #[tokio::test]
    async fn an_unconfirmed_write_stores_the_token_once() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let registry = open(&(Arc::clone(&store) as Arc<dyn Store>), AccessMode::Auto, true).await;
        for fault in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            store.queue(Operation::WriteRecord, fault);
            let created = registry.create(spec("ingest"), "ann").await.expect("created");
            assert!(registry.authenticate(&created.secret).is_ok());
        }
        assert_eq!(registry.list().await.expect("read").len(), 2);
    }
}
