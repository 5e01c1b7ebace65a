//! People who sign in elsewhere: their tokens come from an OpenID provider, which says who they are and in which role.
//!
//! Such a token is a JWT that the provider has signed for us. Its keys are asked for when a token names an unknown one, and now and then,
//! so that a key that the provider withdraws ends here as well. Programs bring a token; browsers get theirs by [`code_flow`].

pub mod code_flow;

use crate::Core;
use crate::access::rights::{ROLES, Role};
use crate::access::token::{KnownToken, SecretHash, StoredToken, hash_of, key_of, write_hash};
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

/// By how much the clocks of the provider and of this machine may differ, in seconds.
const CLOCKS_APART_S: u64 = 60;
/// Bounds of a request to the provider.
const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(5), body_bytes_max: 1 << 20 };
/// How soon the provider is asked again because a token names an unknown key: made-up ones must not make us a nuisance.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// How often the provider's keys are looked at anyway.
const LOOK_EVERY: Duration = Duration::from_secs(300);
/// How often tokens that are over are let go.
const END_EVERY: Duration = Duration::from_secs(5);
/// Tokens remembered at most, so that each is checked once.
const REMEMBERED_MAX: usize = 10_000;

/// The role of somebody whose token names none of ours.
pub(crate) const NO_ROLE: &str = "unknown";

/// What a provider's token says of its owner.
type Claims = Map<String, Json>;

/// An OpenID provider, as the options name it.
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
    /// When the keys were last requested, and why that failed.
    asked: tokio::sync::Mutex<Option<(Instant, Result<(), String>)>>,
    refreshes: Mutex<code_flow::Refreshes>,
    remembered: Mutex<HashMap<u64, Arc<KnownToken>>>,
}

impl SignOn {
    /// The provider of the options; `None`: there is none.
    pub fn of(options: &NodeOptions, clock: &Clock) -> Result<Option<SignOn>, NodeError> {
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
            asked: tokio::sync::Mutex::default(),
            refreshes: Mutex::default(),
            remembered: Mutex::default(),
        }))
    }

    /// Whose token this is.
    pub async fn check(&self, token: &str) -> Result<Arc<KnownToken>, TokenError> {
        let (hash, now) = (hash_of(token), (self.clock)());
        if let Some(known) = self.recall(&hash, now) {
            known.note_use(now);
            return Ok(known);
        }
        let stored = self.describe(&self.verify(token).await?, &hash, now);
        if !stored.is_good(now) {
            return Err(TokenError::Refused("it has expired; sign in again".to_owned()));
        }
        let known = KnownToken::of(stored, None).ok_or(TokenError::Unknown)?;
        known.note_use(now);
        Ok(self.remember(known, now))
    }

    /// Whether the provider issued this token, and its time is over.
    pub(crate) async fn needs_refresh(&self, token: &str) -> bool {
        let (hash, now) = (hash_of(token), (self.clock)());
        let expires_at = match self.recall(&hash, now) {
            Some(known) => known.stored.expires_at,
            None => {
                self.verify(token).await.ok().and_then(|claims| self.describe(&claims, &hash, now).expires_at)
            }
        };
        expires_at.is_some_and(|at| at <= now.plus_ms(CLOCKS_APART_S as i64 * 1_000))
    }

    /// The claims of a token that the provider has issued for this node, expired or not.
    async fn verify(&self, token: &str) -> Result<Claims, TokenError> {
        let head = decode_header(token).map_err(|_| TokenError::Unknown)?;
        let key = match self.key(&head) {
            Some(key) => key,
            None => {
                self.ask_for_keys(ASK_AGAIN_AFTER).await.map_err(TokenError::NotNow)?;
                let why = || {
                    TokenError::Refused("it is signed with a key that the provider does not have".to_owned())
                };
                self.key(&head).ok_or_else(why)?
            }
        };
        let mut rules = Validation::new(head.alg);
        rules.leeway = CLOCKS_APART_S;
        rules.validate_nbf = true;
        (rules.validate_exp, rules.validate_aud) = (false, false);
        rules.set_required_spec_claims(&["exp", "iss"]);
        let claims = decode::<Claims>(token, &key, &rules).map_err(|error| refusal(error.kind()))?.claims;
        self.check_parties(&claims).map(|()| claims).map_err(TokenError::Refused)
    }

    fn check_parties(&self, claims: &Claims) -> Result<(), String> {
        let text = |name: &str| claims.get(name).and_then(Json::as_str).unwrap_or_default();
        if text("iss") != self.issuer {
            return Err(format!("its issuer is {}, and oidc_issuer is {}", text("iss"), self.issuer));
        }
        let audiences = words(claims, "aud");
        let is_for_us =
            audiences.iter().any(|audience| [&self.audience, &self.client_id].contains(&audience));
        // Keycloak's access tokens, of type `Bearer`, name their client as `azp` and leave it out of `aud`.
        match is_for_us || text("typ") == "Bearer" && text("azp") == self.client_id {
            true => Ok(()),
            false => Err(format!(
                "it was issued for another service: its audience (aud) is {audiences:?}, and oidc_audience \
                 is {}",
                self.audience
            )),
        }
    }

    /// Keeps the provider's keys fresh, and ends tokens that have expired.
    pub(crate) fn start_jobs(core: &Arc<Core>) {
        core.on_every_node(Job::periodic("sign_on_keys", LOOK_EVERY), async |core, _| {
            let Some(sign_on) = &core.sign_on else { return Ok(()) };
            let asked = sign_on.ask_for_keys(LOOK_EVERY / 2).await;
            Ok(asked.map_err(|why| format!("{} did not return its keys: {why}", sign_on.issuer))?)
        });
        let expiry = Job::periodic("sign_on_expiry", END_EVERY).stops(StopPhase::AfterRequests);
        core.on_every_node(expiry, async |core, _| {
            if let Some(sign_on) = &core.sign_on {
                let now = (core.clock)();
                sign_on.forget(|token| !token.stored.is_good(now));
            }
            Ok(())
        });
    }

    fn key(&self, head: &Header) -> Option<DecodingKey> {
        let keys = Arc::clone(&self.keys.read());
        let mut fitting = keys.keys.iter().filter(|key| {
            // A shared secret is no signature.
            !matches!(key.algorithm, AlgorithmParameters::OctetKey(_))
                && (head.kid.is_none() || key.common.key_id == head.kid)
        });
        fitting.next().and_then(|key| DecodingKey::from_jwk(key).ok())
    }

    /// Asks the provider, unless that was done a moment ago: then the result is that of the last time.
    async fn ask_for_keys(&self, not_within: Duration) -> Result<(), String> {
        let mut asked = self.asked.lock().await;
        if let Some((_, result)) = asked.as_ref().filter(|(at, _)| at.elapsed() < not_within) {
            return result.clone();
        }
        let fetched = self.fetch_keys().await;
        *asked = Some((Instant::now(), fetched.as_ref().map(drop).map_err(String::clone)));
        let keys = fetched?;
        let before = std::mem::replace(&mut *self.keys.write(), Arc::new(keys.clone()));
        if *before != keys {
            info!(issuer = self.issuer, keys = keys.keys.len(), "the single sign-on provider has new keys");
            // Who signed them may be gone: they are checked again.
            self.forget(|_| true);
        }
        Ok(())
    }

    /// The provider's current signing keys.
    async fn fetch_keys(&self) -> Result<JwkSet, String> {
        let mut keys = self.get_json(endpoint(&self.discover().await?, "jwks_uri")?).await?;
        // One key of an unknown type must not cost the others.
        if let Some(Json::Array(all)) = keys.get_mut("keys") {
            all.retain(|key| serde_json::from_value::<jsonwebtoken::jwk::Jwk>(key.clone()).is_ok());
        }
        serde_json::from_value(keys).map_err(|error| format!("its keys can't be read: {error}"))
    }

    /// The provider's discovery document.
    async fn discover(&self) -> Result<Json, String> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let document = self.get_json(&url).await?;
        match document["issuer"] == self.issuer {
            true => Ok(document),
            false => {
                Err(format!("it identifies itself as {}: set oidc_issuer to that value", document["issuer"]))
            }
        }
    }

    async fn get_json(&self, url: &str) -> Result<Json, String> {
        let response = self.http.send(Request::get(url), &[], LIMITS).await;
        read_json(url, &response.map_err(|error| format!("{url}: {error}"))?)
    }

    fn recall(&self, hash: &SecretHash, now: Timestamp) -> Option<Arc<KnownToken>> {
        let remembered = self.remembered.lock();
        remembered
            .get(&key_of(hash))
            .filter(|token| token.has_hash(hash) && token.stored.is_good(now))
            .cloned()
    }

    fn remember(&self, known: KnownToken, now: Timestamp) -> Arc<KnownToken> {
        let known = Arc::new(known);
        let mut remembered = self.remembered.lock();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.retain(|_, token| token.stored.is_good(now));
        }
        if remembered.len() < REMEMBERED_MAX {
            remembered.insert(known.key(), Arc::clone(&known));
        }
        known
    }

    /// Ends tokens: what is under way by them is broken off.
    fn forget(&self, is_over: impl Fn(&KnownToken) -> bool) {
        let mut remembered = self.remembered.lock();
        remembered.retain(|_, token| {
            let is_over = is_over(token);
            if is_over {
                token.end();
            }
            !is_over
        });
    }

    /// The person as a token of ours. Of several roles the one counts that stands last in the list of roles.
    fn describe(&self, claims: &Claims, hash: &SecretHash, now: Timestamp) -> StoredToken {
        let text = |name: &str| claims.get(name).and_then(Json::as_str).filter(|text| !text.is_empty());
        let subject = text("sub").unwrap_or("somebody");
        let name = ["preferred_username", "email", "name", "client_id"].into_iter().find_map(text);
        let roles = words(claims, &self.role_claim);
        let place = |role: &String| {
            Role::read(role).ok()?;
            ROLES.iter().position(|known| role.split(':').next() == Some(*known))
        };
        let role = roles.iter().filter(|role| place(role).is_some()).max_by_key(|role| place(role));
        let ends = claims.get("exp").and_then(Json::as_i64).unwrap_or_default();
        let ends = ends.saturating_add(CLOCKS_APART_S as i64).saturating_mul(1_000);
        StoredToken {
            id: format!("sign-on {subject}"),
            name: name.unwrap_or(subject).into(),
            role: role.cloned().unwrap_or_else(|| NO_ROLE.to_owned()),
            hash: write_hash(hash),
            channels: None,
            team: words(claims, &self.team_claim).first().map(|team| Name::from(team.as_str())),
            rate: None,
            created_at: now,
            created_by: self.issuer.as_str().into(),
            expires_at: Some(Timestamp::from_ms(ends)),
            revoked_at: None,
            site_secret: None,
            events: None,
            seen_in_browser_at: None,
        }
    }
}

fn refusal(why: &ErrorKind) -> TokenError {
    TokenError::Refused(match why {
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

/// What a claim says, a text or a list of them. It is found by its whole name, or by a path such as `realm_access.roles`.
fn words(claims: &Claims, name: &str) -> Vec<String> {
    let by_path = || {
        let mut steps = name.split('.');
        let first = claims.get(steps.next()?)?;
        steps.try_fold(first, |value, step| value.get(step))
    };
    match claims.get(name).or_else(by_path) {
        Some(Json::String(text)) => vec![text.clone()],
        Some(Json::Array(all)) => all.iter().filter_map(Json::as_str).map(str::to_owned).collect(),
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
        let check = |name: &str, expected: &[&str]| assert_eq!(words(&claims, name), expected, "{name}");
        check("role", &["agent"]);
        check("https://telco.example/role", &["marketer", "publisher"]);
        check("realm_access.roles", &["operator"]);
        check("realm_access.groups", &[]);
        check("nothing", &[]);
    }
}
