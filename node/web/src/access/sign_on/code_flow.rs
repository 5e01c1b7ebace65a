//! The OAuth authorization code flow: the browser visits the provider and returns with a code, which the node exchanges for a token.
//!
//! PKCE (RFC 7636) ensures that only the browser that started a sign-in can finish it. The client is public, or has `oidc_client_secret`. A
//! refresh token then extends the session. For cookies, see [`crate::page_session`].

use super::{LIMITS, SignOn, endpoint, read_json};
use crate::access::token::{SecretHash, hash_secret};
use crate::access::token_registry::TokenError;
use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use node_api::url::encode;
use node_outbound::http_client::{HttpResponse, Request};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use tracing::debug;

/// How long the result of a refresh serves other requests of the same browser. A provider may accept each refresh token only once.
const REFRESH_SHARED_FOR: Duration = Duration::from_secs(10);
/// Maximum number of cached refresh results.
const REFRESHES_MAX: usize = 1_000;

/// Recent refreshes, by the hash of the session that they replace.
pub(super) type Refreshes = HashMap<SecretHash, (Instant, Arc<OnceCell<Session>>)>;

/// The tokens that a signed-in browser stores. The default is signed out. Long ones are kept in the store.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Session {
    /// The token that authenticates requests.
    pub token: String,
    /// Empty if the provider issued none.
    pub refresh_token: String,
}

/// An authorization code, with the values needed to redeem it.
pub struct AuthorizationCode {
    pub code: String,
    /// The PKCE verifier.
    pub verifier: String,
    /// The redirect URI of the authorization request.
    pub redirect_uri: String,
}

/// The PKCE `S256` challenge for a verifier.
fn challenge(verifier: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, verifier.as_bytes()))
}

impl SignOn {
    /// The provider's host name, for display.
    pub fn host(&self) -> &str {
        let rest = self.issuer.split_once("://").map_or(self.issuer.as_str(), |(_, rest)| rest);
        rest.split(['/', ':']).next().unwrap_or_default()
    }

    /// The provider's authorization URL.
    pub async fn sign_in_url(
        &self,
        redirect_uri: &str,
        state: &str,
        verifier: &str,
    ) -> Result<String, String> {
        let discovery = self.discover().await?;
        // Keycloak issues refresh tokens without this scope. With it, they would outlive the user's Keycloak session.
        let is_offline = array_contains(&discovery["scopes_supported"], "offline_access")
            && !self.issuer.contains("/realms/");
        let default_scopes =
            if is_offline { "openid profile email offline_access" } else { "openid profile email" };
        let query = [
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", redirect_uri),
            ("scope", self.scopes.as_deref().unwrap_or(default_scopes)),
            ("state", state),
            ("code_challenge", &challenge(verifier)),
            ("code_challenge_method", "S256"),
        ]
        .map(|(name, value)| format!("{name}={}", encode(value)));
        let url = endpoint(&discovery, "authorization_endpoint")?;
        Ok(format!("{url}{}{}", if url.contains('?') { '&' } else { '?' }, query.join("&")))
    }

    /// Exchanges an authorization code for a session.
    ///
    /// # Errors
    /// [`TokenError::Refused`] with the reason, or [`TokenError::Unavailable`] if the provider is unreachable.
    pub async fn exchange_code(&self, authorization: &AuthorizationCode) -> Result<Session, TokenError> {
        self.request_tokens(&[
            ("grant_type", "authorization_code"),
            ("code", &authorization.code),
            ("redirect_uri", &authorization.redirect_uri),
            ("code_verifier", &authorization.verifier),
        ])
        .await
    }

    /// Renews an expired session. Errors are as for [`SignOn::exchange_code`].
    pub(crate) async fn refresh(&self, expired: &Session) -> Result<Session, TokenError> {
        let shared = {
            let mut recent = self.refreshes.lock();
            recent.retain(|_, (at, _)| at.elapsed() < REFRESH_SHARED_FOR);
            if recent.len() >= REFRESHES_MAX {
                recent.clear();
            }
            let key = hash_secret(&format!("{} {}", expired.token, expired.refresh_token));
            Arc::clone(&recent.entry(key).or_insert_with(|| (Instant::now(), Arc::default())).1)
        };
        let form = [("grant_type", "refresh_token"), ("refresh_token", &expired.refresh_token)];
        let mut next = shared.get_or_try_init(|| self.request_tokens(&form)).await?.clone();
        if next.refresh_token.is_empty() {
            next.refresh_token.clone_from(&expired.refresh_token);
        }
        Ok(next)
    }

    /// Revokes a refresh token, where the provider offers that (RFC 7009). Signing out does not depend on it.
    pub async fn revoke(&self, refresh_token: &str) {
        let form = [("token", refresh_token), ("token_type_hint", "refresh_token")];
        if let Err(error) = self.post("revocation_endpoint", &form).await {
            debug!(why = error, "could not revoke a refresh token");
        }
    }

    /// Requests tokens, and takes the first that names a role: Keycloak's access token, or Entra's ID token.
    async fn request_tokens(&self, form: &[(&str, &str)]) -> Result<Session, TokenError> {
        let response = self.post("token_endpoint", form).await.map_err(TokenError::Unavailable)?;
        if response.status.is_client_error() && response.status != 429 {
            let body: Json = serde_json::from_slice(&response.body).unwrap_or_default();
            let error = body["error"].as_str().unwrap_or(response.status.as_str());
            return Err(TokenError::Refused(describe_error(error, body["error_description"].as_str())));
        }
        let tokens = read_json("its token endpoint", &response).map_err(TokenError::Unavailable)?;
        let refresh_token = tokens["refresh_token"].as_str().unwrap_or_default();
        let mut reasons = Vec::new();
        for kind in ["access_token", "id_token"] {
            let Some(token) = tokens[kind].as_str() else { continue };
            let reason = match self.authenticate(token).await {
                Ok(verified) if verified.role.is_none() => {
                    format!("its claim {} (oidc_role_claim) names no role of this node", self.role_claim)
                }
                Ok(_) => {
                    return Ok(Session { token: token.to_owned(), refresh_token: refresh_token.to_owned() });
                }
                Err(TokenError::Refused(reason)) => reason,
                Err(TokenError::Unknown | TokenError::Expired(_)) => "it is not a JWT".to_owned(),
                Err(outage @ TokenError::Unavailable(_)) => return Err(outage),
            };
            reasons.push(format!("{kind}: {reason}"));
        }
        Err(TokenError::Refused(if reasons.is_empty() {
            "it issued no token".to_owned()
        } else {
            reasons.join("; ")
        }))
    }

    /// Posts a form as our client to an endpoint of the discovery document.
    async fn post(&self, field: &str, fields: &[(&str, &str)]) -> Result<HttpResponse, String> {
        let discovery = self.discover().await?;
        let url = endpoint(&discovery, field)?;
        let fields = [fields, &[("client_id", &self.client_id)]].concat();
        let Some(secret) = &self.client_secret else { return self.post_form(url, &fields, None).await };
        // Discovery lists the supported methods, but not which one this client is registered with. The default is Basic (OpenID Connect
        // Core, section 9).
        let supports = |method| array_contains(&discovery["token_endpoint_auth_methods_supported"], method);
        let supports_post = supports("client_secret_post");
        if supports("client_secret_basic") || !supports_post {
            let credentials =
                BASE64_STANDARD.encode(format!("{}:{}", encode(&self.client_id), encode(secret)));
            let response = self.post_form(url, &fields, Some(&credentials)).await?;
            let body: Json = serde_json::from_slice(&response.body).unwrap_or_default();
            let is_client_refused = response.status == 401 || body["error"] == "invalid_client";
            if !is_client_refused || !supports_post {
                return Ok(response);
            }
        }
        self.post_form(url, &[&fields[..], &[("client_secret", secret.as_str())]].concat(), None).await
    }

    async fn post_form(
        &self,
        url: &str,
        fields: &[(&str, &str)],
        basic: Option<&str>,
    ) -> Result<HttpResponse, String> {
        let mut request = Request::post(url).header("content-type", "application/x-www-form-urlencoded");
        if let Some(credentials) = basic {
            request = request.header("authorization", format!("Basic {credentials}"));
        }
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        self.http.send(request, form.as_bytes(), LIMITS).await.map_err(|error| format!("{url}: {error}"))
    }
}

/// An OAuth error with the provider's description of it.
pub fn describe_error(error: &str, description: Option<&str>) -> String {
    description.map_or_else(|| error.to_owned(), |description| format!("{description} ({error})"))
}

fn array_contains(list: &Json, needle: &str) -> bool {
    list.as_array().is_some_and(|items| items.iter().any(|item| item == needle))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pkce_challenge_follows_rfc_7636() {
        // The example of RFC 7636, appendix B.
        let actual = challenge("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
        assert_eq!(actual, "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }
}
