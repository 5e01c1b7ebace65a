//! The tokens of a store, as all its nodes know them.
//!
//! They are one document that is replaced by compare-and-set. Every node looks at it again and again, so that a token that is revoked at
//! one of them ends everywhere within seconds. Leaves out what a token may do ([`super::rights`]).

use crate::access::auth_mode::AuthMode;
use crate::access::token::{
    KnownToken, SecretHash, StoredToken, hash_of, key_of, new_id, new_secret, write_hash,
};
use crate::access::write_key::SiteSecret;
use actors::serving::options::Clock;
use node_api::access::TokenWish;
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

/// Tokens at most, over ones included: what all nodes read every second stays below half a megabyte.
const TOKENS_MAX: usize = 1_000;
/// How long a token that is replaced goes on beside its successor: a working day for every program to take the new one.
pub const OVERLAP_MS: i64 = 24 * 3_600_000;

/// Why tokens were not changed or read.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// There is none of this id.
    #[error("there is no token {0}; `rapport access token list` shows them")]
    Unknown(String),
    /// There are as many as there can be.
    #[error("there are {TOKENS_MAX} tokens in use already: revoke some that nobody needs")]
    TooMany,
    /// Nobody could hand out tokens any more.
    #[error("{0} is the last admin token: create another one first, or nobody can issue tokens any more")]
    LastAdmin(String),
    /// The system gives no random numbers.
    #[error("{0}")]
    NoRandomness(String),
    /// The store did not answer. The same again may make a second token.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A token that was just made. Nobody can read its secret again.
#[derive(Debug)]
pub struct NewToken {
    pub stored: StoredToken,
    /// What its owner shows.
    pub secret: String,
}

/// Why a secret opens nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// Nobody was given it, or it was revoked.
    Unknown,
    /// It has ended, at this time.
    Expired(Timestamp),
    /// Another's token: what speaks against it.
    Refused(String),
    /// Nobody can say at this moment, and why.
    NotNow(String),
}

/// What all nodes share.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct TokenList {
    /// Counts the changes.
    version: u64,
    /// Whether remote callers need a token. False for a store that predates tokens.
    is_closed: bool,
    tokens: Vec<StoredToken>,
}

/// The tokens as a node applies them.
#[derive(Default)]
struct KnownTokens {
    list: TokenList,
    by_key: HashMap<u64, Arc<KnownToken>>,
}

/// The tokens of a store.
pub struct TokenRegistry {
    store: Arc<dyn Store>,
    clock: Clock,
    mode: AccessMode,
    is_loopback: bool,
    known: RwLock<Arc<KnownTokens>>,
}

impl TokenRegistry {
    /// The tokens of this store; none is known before [`TokenRegistry::begin`].
    pub fn new(store: Arc<dyn Store>, clock: Clock, mode: AccessMode, is_loopback: bool) -> TokenRegistry {
        TokenRegistry { store, clock, mode, is_loopback, known: RwLock::default() }
    }

    /// Reads the tokens. A store without any playbook has never served anybody, and asks for tokens from the first day.
    pub async fn begin(&self) -> Result<(), AccessError> {
        let is_new = self.document().get().await?.is_none() && self.store.playbooks().await?.is_empty();
        match is_new || self.mode == AccessMode::Tokens {
            true => self.close().await,
            false => self.look().await,
        }
    }

    /// Whether a node with this mode asks anybody for a token once it has started on a store. Writes nothing.
    pub async fn will_ask_for_tokens(store: &dyn Store, mode: AccessMode) -> Result<bool, StoreError> {
        let is_closed = match Document::<TokenList>::new(store, ACCESS_KEY).get().await? {
            Some(list) => list.is_closed,
            None => store.playbooks().await?.is_empty(),
        };
        Ok(AuthMode::new(mode, is_closed, false) != AuthMode::Open)
    }

    /// Who may come without a token.
    pub fn auth_mode(&self) -> AuthMode {
        AuthMode::new(self.mode, self.known().list.is_closed, self.is_loopback)
    }

    /// A warning for operators about the auth mode, if any.
    pub fn warning(&self) -> Option<&'static str> {
        self.auth_mode().warning(self.mode)
    }

    /// Reads the tokens and goes by them.
    pub(crate) async fn look(&self) -> Result<(), AccessError> {
        self.go_by(self.document().peek_or_default().await?);
        self.end_those_over();
        Ok(())
    }

    /// Whose secret this is.
    pub fn check(&self, secret: &str) -> Result<Arc<KnownToken>, TokenError> {
        let hash = hash_of(secret);
        let known = self.known();
        let found = known.by_key.get(&key_of(&hash)).filter(|token| token.has_hash(&hash));
        let token = found.filter(|token| token.stored.revoked_at.is_none()).ok_or(TokenError::Unknown)?;
        let now = (self.clock)();
        match token.stored.expires_at.filter(|end| *end <= now) {
            Some(end) => Err(TokenError::Expired(end)),
            None => {
                token.note_use(now);
                Ok(Arc::clone(token))
            }
        }
    }

    /// All tokens, oldest first, each with its last use on this node.
    pub async fn list(&self) -> Result<Vec<(StoredToken, Option<Timestamp>)>, AccessError> {
        self.look().await?;
        let known = self.known();
        let used_at = |token: &StoredToken| {
            let known = known.by_key.values().find(|known| known.stored.id == token.id);
            known.and_then(|known| known.used_at())
        };
        Ok(known.list.tokens.iter().map(|token| (token.clone(), used_at(token))).collect())
    }

    /// Whether somebody can hand out tokens.
    pub fn has_admin(&self) -> bool {
        let now = (self.clock)();
        self.known().list.tokens.iter().any(|token| token.is_good_admin(now))
    }

    pub async fn create(&self, wish: TokenWish, by: &str) -> Result<NewToken, AccessError> {
        let secret = new_secret().map_err(AccessError::NoRandomness)?;
        let stored = self.stored_token(wish, by, &hash_of(&secret))?;
        self.change(&mut |list, now| list.add(stored.clone(), now)).await?;
        info!(token = stored.id, role = stored.role, "created a token");
        Ok(NewToken { stored, secret })
    }

    /// Makes a token like another one, for as long as that was made for. The old one goes on beside it for [`OVERLAP_MS`]: every
    /// program has time to change over.
    ///
    /// # Errors
    /// [`AccessError::Unknown`] too for one that is over, and those of [`TokenRegistry::create`].
    pub async fn rotate(&self, id: &str, by: &str) -> Result<NewToken, AccessError> {
        self.look().await?;
        let now = (self.clock)();
        let found =
            self.known().list.tokens.iter().find(|token| token.id == id && token.is_good(now)).cloned();
        let old = found.ok_or_else(|| AccessError::Unknown(id.to_owned()))?;
        let StoredToken { name, role, channels, events, team, rate, .. } = old;
        let expires_at = old.expires_at.map(|end| now.plus_ms(end.since_ms(old.created_at)));
        let secret = new_secret().map_err(AccessError::NoRandomness)?;
        let wish = TokenWish { name, role, channels, events, team, rate, expires_at };
        let stored = self.stored_token(wish, by, &hash_of(&secret))?;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            list.add(stored.clone(), now)?;
            let end = now.plus_ms(OVERLAP_MS);
            for old in list.tokens.iter_mut().filter(|token| token.id == id) {
                old.expires_at = Some(old.expires_at.map_or(end, |before| before.min(end)));
            }
            Ok(())
        };
        self.change(&mut change).await?;
        info!(token = stored.id, replaced = id, "rotated a token");
        Ok(NewToken { stored, secret })
    }

    fn stored_token(&self, wish: TokenWish, by: &str, hash: &SecretHash) -> Result<StoredToken, AccessError> {
        let TokenWish { name, role, channels, events, team, rate, expires_at } = wish;
        let site_secret = SiteSecret::for_role(&role).map_err(AccessError::NoRandomness)?;
        Ok(StoredToken {
            id: new_id().map_err(AccessError::NoRandomness)?,
            name,
            role,
            hash: write_hash(hash),
            channels,
            events,
            team,
            rate,
            created_at: (self.clock)(),
            created_by: by.into(),
            expires_at,
            revoked_at: None,
            site_secret,
            seen_in_browser_at: None,
        })
    }

    /// Ends a token: here at once, on every other node within seconds. Repeated, it does nothing more.
    pub async fn revoke(&self, id: &str) -> Result<StoredToken, AccessError> {
        let mut revoked = None;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            let is_other_admin = |token: &StoredToken| token.id != id && token.is_good_admin(now);
            let has_other_admin = list.tokens.iter().any(is_other_admin);
            let found = list.tokens.iter_mut().find(|token| token.id == id);
            let token = found.ok_or_else(|| AccessError::Unknown(id.to_owned()))?;
            if token.is_good_admin(now) && !has_other_admin {
                return Err(AccessError::LastAdmin(id.to_owned()));
            }
            token.revoked_at.get_or_insert(now);
            revoked = Some(token.clone());
            Ok(())
        };
        self.change(&mut change).await?;
        info!(token = id, "revoked a token");
        revoked.ok_or_else(|| AccessError::Unknown(id.to_owned()))
    }

    /// Records for all nodes that a browser has used a token. Returns whether that is news; a token of single sign-on is not listed.
    pub(super) async fn flag_browser_use(&self, id: &str) -> Result<bool, AccessError> {
        let is_unflagged = |token: &StoredToken| token.id == id && token.seen_in_browser_at.is_none();
        if !self.known().list.tokens.iter().any(is_unflagged) {
            return Ok(false);
        }
        let mut flag = |list: &mut TokenList, now: Timestamp| {
            for token in list.tokens.iter_mut().filter(|token| is_unflagged(token)) {
                token.seen_in_browser_at = Some(now);
            }
            Ok(())
        };
        self.change(&mut flag).await.map(|()| true)
    }

    /// A warning for each valid token that a browser has used although it should be secret.
    pub fn exposure_warnings(&self) -> Vec<String> {
        let (known, now) = (self.known(), (self.clock)());
        let warning = |token: &StoredToken| {
            let (at, StoredToken { id, name, role, .. }) = (token.seen_in_browser_at?, token);
            Some(format!(
                "the {role} token {name} ({id}) was used from a browser at {at}, where anybody can read it: give the page a token \
                 of the role web, and revoke this one"
            ))
        };
        known.list.tokens.iter().filter(|token| token.is_good(now)).filter_map(warning).collect()
    }

    /// Has every node ask for tokens from now on, as its options say.
    pub async fn close(&self) -> Result<(), AccessError> {
        self.change(&mut |list, _| {
            list.is_closed = true;
            Ok(())
        })
        .await
    }

    /// Registers this secret as an admin token, unless it was revoked; with `only_first`, only if no other admin token exists.
    /// Returns whether the secret is now valid.
    pub(super) async fn admit_admin(
        &self,
        secret: &str,
        name: &str,
        only_first: bool,
    ) -> Result<bool, AccessError> {
        let hash = hash_of(secret);
        let (name, role) = (name.into(), super::rights::Role::admin().to_string());
        let wish =
            TokenWish { name, role, channels: None, events: None, team: None, rate: None, expires_at: None };
        let stored = self.stored_token(wish, "the start of a node", &hash)?;
        let mut is_good = false;
        let mut change = |list: &mut TokenList, now: Timestamp| {
            let known = list.tokens.iter().find(|token| token.hash == stored.hash);
            is_good = match known {
                Some(known) => known.is_good_admin(now),
                None => !(only_first && list.tokens.iter().any(|token| token.is_good_admin(now))),
            };
            match known.is_none() && is_good {
                true => list.add(stored.clone(), now),
                false => Ok(()),
            }
        };
        self.change(&mut change).await?;
        Ok(is_good)
    }

    /// `edit` may be asked several times.
    async fn change(
        &self,
        edit: &mut (dyn FnMut(&mut TokenList, Timestamp) -> Result<(), AccessError> + Send),
    ) -> Result<(), AccessError> {
        let change = |tokens: &mut TokenList| {
            let before = tokens.clone();
            edit(tokens, (self.clock)())?;
            tokens.version += u64::from(*tokens != before);
            Ok::<_, AccessError>(tokens.clone())
        };
        self.go_by(self.document().try_update(change).await?);
        self.end_those_over();
        Ok(())
    }

    fn document(&self) -> Document<'_, TokenList> {
        Document::new(&*self.store, ACCESS_KEY)
    }

    /// What was read earlier and arrives later changes nothing.
    fn go_by(&self, list: TokenList) {
        let mut known = self.known.write();
        if list.version <= known.list.version {
            return;
        }
        let before: HashMap<&str, &Arc<KnownToken>> =
            known.by_key.values().map(|token| (&*token.stored.id, token)).collect();
        let token = |stored: &StoredToken| {
            KnownToken::of(stored.clone(), before.get(&*stored.id).map(|known| &***known)).map(Arc::new)
        };
        let by_key: HashMap<u64, Arc<KnownToken>> =
            list.tokens.iter().filter_map(token).map(|token| (token.key(), token)).collect();
        known.by_key.iter().filter(|(key, _)| !by_key.contains_key(key)).for_each(|(_, gone)| gone.end());
        *known = Arc::new(KnownTokens { list, by_key });
    }

    /// What is under way by a token that is over ends.
    fn end_those_over(&self) {
        let now = (self.clock)();
        self.known().by_key.values().filter(|token| !token.stored.is_good(now)).for_each(|token| token.end());
    }

    fn known(&self) -> Arc<KnownTokens> {
        Arc::clone(&self.known.read())
    }
}

impl TokenList {
    fn add(&mut self, token: StoredToken, now: Timestamp) -> Result<(), AccessError> {
        if self.tokens.len() >= TOKENS_MAX {
            let over = self.tokens.iter().position(|known| !known.is_good(now));
            self.tokens.remove(over.ok_or(AccessError::TooMany)?);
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
        registry.begin().await.expect("read");
        registry
    }

    fn wish(role: &str) -> TokenWish {
        let (name, role) = ("crm".into(), role.to_owned());
        TokenWish { name, role, channels: None, events: None, team: None, rate: None, expires_at: None }
    }

    #[tokio::test]
    async fn a_token_that_is_revoked_at_one_node_ends_at_the_others() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let (first, second) =
            (open(&store, AccessMode::Auto, true).await, open(&store, AccessMode::Auto, true).await);
        let made = first.create(wish("ingest"), "ann").await.expect("made");
        assert_eq!(second.check(&made.secret).err(), Some(TokenError::Unknown), "not heard of yet");
        second.look().await.expect("read");
        let known = second.check(&made.secret).expect("known");
        assert_eq!(known.role.as_ref().map(ToString::to_string).as_deref(), Some("ingest"));
        first.revoke(&made.stored.id).await.expect("revoked");
        first.revoke(&made.stored.id).await.expect("revoked already");
        assert_eq!(first.check(&made.secret).err(), Some(TokenError::Unknown));
        assert!(!known.is_over());
        second.look().await.expect("read");
        assert!(known.is_over(), "what is under way ends too");
        assert_eq!(second.check(&made.secret).err(), Some(TokenError::Unknown));
        assert!(matches!(first.revoke("t-0").await, Err(AccessError::Unknown(_))));
    }

    #[tokio::test]
    async fn the_secret_is_nowhere_in_the_store() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let made =
            open(&store, AccessMode::Auto, true).await.create(wish("admin"), "ann").await.expect("made");
        let list = store.value(ACCESS_KEY).await.expect("read").expect("a list");
        assert!(list.contains(&made.stored.id) && !list.contains(&made.secret));
    }

    #[tokio::test]
    async fn a_token_is_replaced_without_a_gap_and_the_last_admin_stays() {
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let registry = open(&store, AccessMode::Auto, true).await;
        let old = registry.create(wish("admin"), "ann").await.expect("made");
        assert!(matches!(registry.revoke(&old.stored.id).await, Err(AccessError::LastAdmin(_))));
        let new = registry.rotate(&old.stored.id, "ann").await.expect("made");
        assert!(registry.check(&old.secret).is_ok() && registry.check(&new.secret).is_ok());
        let all = registry.list().await.expect("read");
        assert_eq!(all[0].0.expires_at, Some(clock()().plus_ms(OVERLAP_MS)));
        assert!(all[1].0.expires_at.is_none() && all[1].1.is_some(), "it was used");
        registry.revoke(&old.stored.id).await.expect("another one is there");
        assert!(matches!(registry.rotate(&old.stored.id, "ann").await, Err(AccessError::Unknown(_))));
    }

    #[tokio::test]
    async fn a_store_from_before_stays_open_until_somebody_closes_it() {
        let old: Arc<dyn Store> = Arc::new(Memory::default());
        let playbook = PlaybookRow { id: "p".into(), stored_at_ms: 0, body: b"p".as_slice().into() };
        old.put_playbook(playbook).await.expect("stored");
        for is_loopback in [true, false] {
            let registry = open(&old, AccessMode::Auto, is_loopback).await;
            assert_eq!(registry.auth_mode(), AuthMode::Open);
            // Tokens are issued before authentication is enabled.
            registry.create(wish("ingest"), "ann").await.expect("made");
            assert_eq!(open(&old, AccessMode::Auto, is_loopback).await.auth_mode(), AuthMode::Open);
        }
        let (one, other) =
            (open(&old, AccessMode::Auto, false).await, open(&old, AccessMode::Auto, false).await);
        one.close().await.expect("closed");
        other.look().await.expect("read");
        assert_eq!((one.auth_mode(), other.auth_mode()), (AuthMode::Required, AuthMode::Required));

        let new: Arc<dyn Store> = Arc::new(Memory::default());
        assert_eq!(open(&new, AccessMode::Auto, true).await.auth_mode(), AuthMode::Loopback);
        assert_eq!(open(&new, AccessMode::Auto, false).await.auth_mode(), AuthMode::Required);
    }

    #[tokio::test]
    async fn a_token_whose_writing_nobody_confirmed_is_there_once() {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let registry = open(&(Arc::clone(&store) as Arc<dyn Store>), AccessMode::Auto, true).await;
        for fault in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            store.queue(Operation::WriteRecord, fault);
            let made = registry.create(wish("ingest"), "ann").await.expect("made");
            assert!(registry.check(&made.secret).is_ok());
        }
        assert_eq!(registry.list().await.expect("read").len(), 2);
    }
}
