//! Fetches access tokens by the OAuth 2.0 client credentials grant (RFC 6749, section 4.4), or by a JWT assertion (RFC 7523). Callers
//! cache and renew them.

use crate::http_client::{HttpClient, Request, RequestLimits};
use crate::signature::sign_rs256;
use crate::webhook::RESPONSE_BYTES_MAX;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use playbook::Timestamp;
use playbook::http_channel::{Grant, OAuthClient};
use serde_json::{Value as Json, json};
use std::time::Duration;

/// The assumed lifetime of a token without `expires_in`.
const DEFAULT_LIFETIME_S: i64 = 300;
/// A token is renewed after a day at the latest.
const LIFETIME_S_MAX: i64 = 86_400;
/// How long an assertion is valid: long enough to tolerate clock skew.
const ASSERTION_LIFETIME_S: i64 = 600;
/// Everything but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub struct AccessToken {
    /// Printable ASCII without spaces.
    pub value: String,
    pub lifetime_s: i64,
}

/// Requests one token.
///
/// # Errors
/// The message quotes neither the secret nor the response.
pub(crate) async fn fetch_token(
    http: &HttpClient,
    client: &OAuthClient,
    secret: &str,
    now: Timestamp,
    timeout: Duration,
) -> Result<AccessToken, String> {
    let mut request = Request::post(&*client.token_url)
        .header("content-type", "application/x-www-form-urlencoded")
        .header("accept", "application/json");
    let scope =
        client.scope.as_deref().map(|scope| format!("&scope={}", percent_encoded(scope))).unwrap_or_default();
    let [id, encoded_secret] = [&*client.id, secret].map(percent_encoded);
    let form = match client.grant {
        Grant::SecretBasic => {
            let login = BASE64_STANDARD.encode(format!("{id}:{encoded_secret}"));
            request = request.header("authorization", format!("Basic {login}"));
            format!("grant_type=client_credentials{scope}")
        }
        Grant::SecretPost => {
            format!("grant_type=client_credentials{scope}&client_id={id}&client_secret={encoded_secret}")
        }
        Grant::Jwt => {
            let grant = percent_encoded("urn:ietf:params:oauth:grant-type:jwt-bearer");
            format!("grant_type={grant}&assertion={}", assertion(client, secret, now)?)
        }
    };

    let limits = RequestLimits { timeout, body_bytes_max: RESPONSE_BYTES_MAX };
    let response = http.send(request, form.as_bytes(), limits).await.map_err(|error| error.to_string())?;
    if !response.status.is_success() {
        let status = response.status.as_u16();
        return Err(format!("it answered {status}; check client_id, scope and the secret"));
    }

    let json: Json = serde_json::from_slice(&response.body).unwrap_or_default();
    let is_usable = |token: &&str| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    let token = json["access_token"].as_str().filter(is_usable).ok_or("its response has no access_token")?;
    // Some servers write the number as a text, or with a fraction.
    let expires_in = json["expires_in"].to_string();
    let lifetime_s = expires_in.trim_matches('"').split('.').next().and_then(|seconds| seconds.parse().ok());
    let lifetime_s = lifetime_s.unwrap_or(DEFAULT_LIFETIME_S).clamp(0, LIFETIME_S_MAX);
    Ok(AccessToken { value: token.to_owned(), lifetime_s })
}

/// Encodes a text for a form, a query or a segment of a path.
pub fn percent_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// The client's secret is an RSA key in PEM form, or a service account's key file that holds one.
fn assertion(client: &OAuthClient, secret: &str, now: Timestamp) -> Result<String, String> {
    let account: Json = serde_json::from_str(secret).unwrap_or_default();
    let mut header = json!({"alg": "RS256", "typ": "JWT"});
    if let Some(key_id) = account["private_key_id"].as_str() {
        header["kid"] = key_id.into();
    }
    let now_s = now.ms() / 1_000;
    let mut claims = json!({
        "iss": &*client.id, "sub": &*client.id, "aud": &*client.token_url, "iat": now_s, "exp": now_s + ASSERTION_LIFETIME_S,
    });
    if let Some(scope) = client.scope.as_deref() {
        claims["scope"] = scope.into();
    }
    let signing_input =
        [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = sign_rs256(account["private_key"].as_str().unwrap_or(secret), signing_input.as_bytes())
        .ok_or(
        "the secret must be a service account's key file, or an RSA key of 2048 to 4096 bits in PEM form",
    )?;
    Ok(format!("{signing_input}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)))
}
