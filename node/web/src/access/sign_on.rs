//! Single sign-on: an OpenID provider issues tokens that carry a user's identity and role.
//!
//! Such a token is a JWT signed by the provider. The provider's keys are fetched when a token names an unknown key, and periodically, so
//! that withdrawn keys stop working. Programs present a token directly; browsers get theirs through [`code_flow`].

pub mod code_flow;

use crate::Core;
use crate::access::rights::{ROLES, Role};
use crate::access::token::{LoadedToken, SecretHash, StoredToken, encode_hash, hash_secret, lookup_key};
use crate::access::token_registry::TokenError;
use actors::serving::options::Clock;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{AlgorithmParameters, JwkSet};
use jsonwebtoken::{DecodingKey, Header, Validation, decode, decode_header};
use node_outbound::http_client::{HttpClient, HttpResponse, Request, RequestLimits};
use node_outbound::proxy::Proxies;
use node_runtime::error::NodeError;
use node_runtime::jobs::{Job, StopPhase};
use node_runtime::options::NodeOptions;
use parking_lot::{Mutex, RwLock};
use playbook::{Name, Timestamp};
use serde_json::{Map, Value as Json};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tracing::info;

/// The tolerated clock skew between the provider and this machine, in seconds.
const CLOCK_SKEW_S: u64 = 60;
/// Bounds of a request to the provider.
const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(5), body_bytes_max: 1 << 20 };
/// The minimum interval between key fetches triggered by unknown key ids, so that forged ids can't flood the provider.
const KEY_FETCH_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// The interval of the periodic key refresh.
const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(300);
/// How often expired tokens are evicted.
const EVICTION_INTERVAL: Duration = Duration::from_secs(5);
/// The capacity of the cache that saves verifying a token again.
const CACHE_CAPACITY: usize = 10_000;

/// The role of a user whose token names no known role.
pub(crate) const NO_ROLE: &str = "unknown";

/// The claims of a JWT.
type Claims = Map<String, Json>;

/// A client for the configured OpenID provider.
pub struct SignOn {
    issuer: String,
    audience: String,
    client_id: String,
    client_secret: Option<String>,
    scopes: Option<String>,
    role_claim: String,
    team_claim: String,
    http: HttpClient,
    clock: Clock,
    keys: RwLock<Arc<JwkSet>>,
    /// The time and result of the last key fetch.
    last_fetch: tokio::sync::Mutex<Option<(Instant, Result<(), String>)>>,
    refreshes: Mutex<code_flow::Refreshes>,
    cache: Mutex<HashMap<u64, Verified>>,
}

/// A token, and the key that has signed it.
struct Verified {
    token: Arc<LoadedToken>,
    key: AlgorithmParameters,
}

impl SignOn {
    /// Returns `None` if no provider is configured.
    pub fn from_options(options: &NodeOptions, clock: &Clock) -> Result<Option<SignOn>, NodeError> {
        let Some(issuer) = options.oidc_issuer.clone() else { return Ok(None) };
        let authorities = crate::authorities(options).map_err(NodeError::Options)?;
        Ok(Some(SignOn {
            issuer,
            audience: options.oidc_audience.clone(),
            client_id: options.oidc_client_id.clone().unwrap_or_else(|| options.oidc_audience.clone()),
            client_secret: options.oidc_client_secret.clone().filter(|secret| !secret.is_empty()),
            scopes: options.oidc_scopes.clone(),
            role_claim: options.oidc_role_claim.clone(),
            team_claim: options.oidc_team_claim.clone(),
            http: HttpClient::new(&authorities, Proxies::from_env()),
            clock: Arc::clone(clock),
            keys: RwLock::new(Arc::new(JwkSet { keys: Vec::new() })),
            last_fetch: tokio::sync::Mutex::default(),
            refreshes: Mutex::default(),
            cache: Mutex::default(),
        }))
    }

    /// Verifies a token, or finds it in the cache, and returns its identity.
    pub async fn authenticate(&self, token: &str) -> Result<Arc<LoadedToken>, TokenError> {
        let hash = hash_secret(token);
        let now = (self.clock)();
        if let Some(cached) = self.get_cached(&hash, now) {
            cached.record_use(now);
            return Ok(cached);
        }
        let (claims, key) = self.verify(token).await?;
        let stored = self.token_from_claims(&claims, &hash, now);
        if !stored.is_valid(now) {
            return Err(TokenError::Refused("it has expired; sign in again".to_owned()));
        }

        let mut unused_roles = claim_values(&claims, &self.role_claim);
        unused_roles.retain(|role| *role != stored.role && Role::parse(role).is_ok());
        let mut verified = LoadedToken::new(stored, None).ok_or(TokenError::Unknown)?;
        verified.unused_roles = unused_roles;
        verified.record_use(now);
        Ok(self.insert_cached(verified, &hash, key, now))
    }

    /// Whether the provider issued this token and it has expired.
    pub(crate) async fn needs_refresh(&self, token: &str) -> bool {
        let hash = hash_secret(token);
        let now = (self.clock)();
        let expires_at = match self.get_cached(&hash, now) {
            Some(cached) => cached.stored.expires_at,
            None => self
                .verify(token)
                .await
                .ok()
                .and_then(|(claims, _)| self.token_from_claims(&claims, &hash, now).expires_at),
        };
        expires_at.is_some_and(|at| at <= now.plus_ms(CLOCK_SKEW_S as i64 * 1_000))
    }

    /// The claims of a token that the provider has issued for this node, expired or not, and its key.
    async fn verify(&self, token: &str) -> Result<(Claims, AlgorithmParameters), TokenError> {
        let header = decode_header(token).map_err(|_| TokenError::Unknown)?;
        let (key, parameters) = match self.key(&header) {
            Some(key) => key,
            None => {
                self.refresh_keys(KEY_FETCH_INTERVAL_MIN).await.map_err(TokenError::Unavailable)?;
                let unknown_key = || {
                    TokenError::Refused("it is signed with a key that the provider does not have".to_owned())
                };
                self.key(&header).ok_or_else(unknown_key)?
            }
        };
        let mut validation = Validation::new(header.alg);
        validation.leeway = CLOCK_SKEW_S;
        validation.validate_nbf = true;
        (validation.validate_exp, validation.validate_aud) = (false, false);
        validation.set_required_spec_claims(&["exp", "iss"]);
        let claims =
            decode::<Claims>(token, &key, &validation).map_err(|error| token_error(error.kind()))?.claims;
        self.check_issuer_and_audience(&claims).map(|()| (claims, parameters)).map_err(TokenError::Refused)
    }

    fn check_issuer_and_audience(&self, claims: &Claims) -> Result<(), String> {
        let text = |name: &str| claims.get(name).and_then(Json::as_str).unwrap_or_default();
        if text("iss") != self.issuer {
            return Err(format!("its issuer is {}, and oidc_issuer is {}", text("iss"), self.issuer));
        }
        let audiences = claim_values(claims, "aud");
        let is_for_us =
            audiences.iter().any(|audience| [&self.audience, &self.client_id].contains(&audience));
        // Keycloak's access tokens, of type `Bearer`, name their client as `azp` and leave it out of `aud`.
        if is_for_us || text("typ") == "Bearer" && text("azp") == self.client_id {
            Ok(())
        } else {
            Err(format!(
                "it was issued for another service: its audience (aud) is {audiences:?}, and oidc_audience \
                 is {}",
                self.audience
            ))
        }
    }

    /// Starts the jobs that refresh the provider's keys and evict expired tokens.
    pub(crate) fn start_jobs(core: &Arc<Core>) {
        core.on_every_node(Job::periodic("sign_on_keys", KEY_REFRESH_INTERVAL), async |core, _| {
            let Some(sign_on) = &core.sign_on else { return Ok(()) };
            let result = sign_on.refresh_keys(KEY_REFRESH_INTERVAL / 2).await;
            Ok(result.map_err(|error| format!("{} did not return its keys: {error}", sign_on.issuer))?)
        });
        let expiry = Job::periodic("sign_on_expiry", EVICTION_INTERVAL).stops(StopPhase::AfterRequests);
        core.on_every_node(expiry, async |core, _| {
            if let Some(sign_on) = &core.sign_on {
                let now = (core.clock)();
                sign_on.evict(|verified| !verified.token.stored.is_valid(now));
            }
            Ok(())
        });
    }

    fn key(&self, header: &Header) -> Option<(DecodingKey, AlgorithmParameters)> {
        let keys = Arc::clone(&self.keys.read());
        let mut matching = keys.keys.iter().filter(|key| {
            // Symmetric keys are not accepted for signatures.
            !matches!(key.algorithm, AlgorithmParameters::OctetKey(_))
                && (header.kid.is_none() || key.common.key_id == header.kid)
        });
        matching.next().and_then(|key| Some((DecodingKey::from_jwk(key).ok()?, key.algorithm.clone())))
    }

    /// Fetches the provider's keys. Within `min_interval` of the last fetch, returns that result instead.
    async fn refresh_keys(&self, min_interval: Duration) -> Result<(), String> {
        let mut last_fetch = self.last_fetch.lock().await;
        if let Some((_, result)) = last_fetch.as_ref().filter(|(at, _)| at.elapsed() < min_interval) {
            return result.clone();
        }
        let fetched = self.fetch_keys().await;
        *last_fetch = Some((Instant::now(), fetched.as_ref().map(drop).map_err(String::clone)));
        let keys = fetched?;
        let previous = std::mem::replace(&mut *self.keys.write(), Arc::new(keys.clone()));
        if *previous != keys {
            info!(issuer = self.issuer, keys = keys.keys.len(), "the single sign-on provider has new keys");
            self.evict(|verified| keys.keys.iter().all(|key| key.algorithm != verified.key));
        }
        Ok(())
    }

    /// The provider's current signing keys.
    async fn fetch_keys(&self) -> Result<JwkSet, String> {
        let mut keys = self.get_json(endpoint(&self.discover().await?, "jwks_uri")?).await?;
        // Skip keys of unknown types, so that they don't invalidate the whole set.
        if let Some(Json::Array(jwks)) = keys.get_mut("keys") {
            jwks.retain(|key| serde_json::from_value::<jsonwebtoken::jwk::Jwk>(key.clone()).is_ok());
        }
        serde_json::from_value(keys).map_err(|error| format!("its keys can't be read: {error}"))
    }

    /// The provider's discovery document.
    async fn discover(&self) -> Result<Json, String> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let document = self.get_json(&url).await?;
        if document["issuer"] == self.issuer {
            Ok(document)
        } else {
            Err(format!("it identifies itself as {}: set oidc_issuer to that value", document["issuer"]))
        }
    }

    async fn get_json(&self, url: &str) -> Result<Json, String> {
        let response = self.http.send(Request::get(url), &[], LIMITS).await;
        read_json(url, &response.map_err(|error| format!("{url}: {error}"))?)
    }

    fn get_cached(&self, hash: &SecretHash, now: Timestamp) -> Option<Arc<LoadedToken>> {
        let cache = self.cache.lock();
        cache
            .get(&lookup_key(hash))
            .map(|verified| &verified.token)
            .filter(|token| token.has_hash(hash) && token.stored.is_valid(now))
            .cloned()
    }

    fn insert_cached(
        &self,
        verified: LoadedToken,
        hash: &SecretHash,
        key: AlgorithmParameters,
        now: Timestamp,
    ) -> Arc<LoadedToken> {
        let verified = Arc::new(verified);
        let mut cache = self.cache.lock();
        // Another request may have verified it meanwhile, and an eviction must reach both.
        if let Some(cached) = cache.get(&verified.key()).filter(|cached| cached.token.has_hash(hash)) {
            return Arc::clone(&cached.token);
        }

        if cache.len() >= CACHE_CAPACITY {
            cache.retain(|_, verified| verified.token.stored.is_valid(now));
        }
        if cache.len() < CACHE_CAPACITY {
            cache.insert(verified.key(), Verified { token: Arc::clone(&verified), key });
        }
        verified
    }

    /// Evicts matching tokens and aborts their in-flight requests.
    fn evict(&self, should_evict: impl Fn(&Verified) -> bool) {
        let mut cache = self.cache.lock();
        cache.retain(|_, verified| {
            let should_evict = should_evict(verified);
            if should_evict {
                verified.token.invalidate();
            }
            !should_evict
        });
    }

    /// Converts claims to a token record. Of several roles, the last in `ROLES` wins.
    fn token_from_claims(&self, claims: &Claims, hash: &SecretHash, now: Timestamp) -> StoredToken {
        let text = |name: &str| claims.get(name).and_then(Json::as_str).filter(|text| !text.is_empty());
        let subject = text("sub").unwrap_or("somebody");
        let name = ["preferred_username", "email", "name", "client_id"].into_iter().find_map(text);
        let roles = claim_values(claims, &self.role_claim);
        let rank = |role: &String| {
            Role::parse(role).ok()?;
            ROLES.iter().position(|role_name| role.split(':').next() == Some(*role_name))
        };
        let role = roles.iter().filter(|role| rank(role).is_some()).max_by_key(|role| rank(role));
        let expires_s = claims.get("exp").and_then(Json::as_i64).unwrap_or_default();
        let expires_ms = expires_s.saturating_add(CLOCK_SKEW_S as i64).saturating_mul(1_000);
        StoredToken {
            id: format!("sign-on {subject}"),
            name: name.unwrap_or(subject).into(),
            role: role.cloned().unwrap_or_else(|| NO_ROLE.to_owned()),
            hash: encode_hash(hash),
            channels: None,
            team: claim_values(claims, &self.team_claim).first().map(|team| Name::from(team.as_str())),
            rate: None,
            created_at: now,
            created_by: self.issuer.as_str().into(),
            expires_at: Some(Timestamp::from_ms(expires_ms)),
            revoked_at: None,
            site_secret: None,
            events: None,
            seen_in_browser_at: None,
        }
    }
}

fn token_error(kind: &ErrorKind) -> TokenError {
    TokenError::Refused(match kind {
        ErrorKind::ImmatureSignature => "it is not valid yet: compare the clocks of both machines".to_owned(),
        ErrorKind::MissingRequiredClaim(claim) => format!("it has no claim {claim}"),
        _ => "its signature is invalid".to_owned(),
    })
}

/// A URL from the discovery document.
fn endpoint<'a>(discovery: &'a Json, field: &str) -> Result<&'a str, String> {
    discovery[field].as_str().ok_or_else(|| format!("its discovery document has no {field}"))
}

fn read_json(url: &str, response: &HttpResponse) -> Result<Json, String> {
    if !response.status.is_success() {
        return Err(format!("{url}: HTTP {}", response.status.as_u16()));
    }
    match &response.body_error {
        None => serde_json::from_slice(&response.body).map_err(|error| format!("{url}: {error}")),
        Some(error) => Err(format!("{url}: {error}")),
    }
}

/// The values of a string or list claim, found by its full name or by a path such as `realm_access.roles`.
fn claim_values(claims: &Claims, name: &str) -> Vec<String> {
    let by_path = || {
        let mut segments = name.split('.');
        let first = claims.get(segments.next()?)?;
        segments.try_fold(first, |value, segment| value.get(segment))
    };
    match claims.get(name).or_else(by_path) {
        Some(Json::String(text)) => vec![text.clone()],
        Some(Json::Array(values)) => values.iter().filter_map(Json::as_str).map(str::to_owned).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_claim_is_found_by_its_name_or_by_a_path_to_it() {
        let Json::Object(claims) = json!({
            "role": "agent", "https://telco.example/role": ["marketer", 7, "publisher"], "realm_access": {"roles": ["operator"]}
        }) else {
            panic!("an object")
        };
        let check =
            |name: &str, expected: &[&str]| assert_eq!(claim_values(&claims, name), expected, "{name}");
        check("role", &["agent"]);
        check("https://telco.example/role", &["marketer", "publisher"]);
        check("realm_access.roles", &["operator"]);
        check("realm_access.groups", &[]);
        check("nothing", &[]);
    }
}
