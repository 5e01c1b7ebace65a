//! Access tokens by the OAuth 2.0 client credentials grant (RFC 6749, section 4.4), or by a JWT assertion (RFC 7523).

use super::template::percent_encoded;
use crate::kinds::Outgoing;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use node_api::value::text_at;
use node_outbound::http_client::Request;
use node_outbound::signature::sign_rs256;
use playbook::Timestamp;
use playbook::http_channel::Grant;
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The assumed lifetime of a token without `expires_in`.
const DEFAULT_LIFETIME_S: i64 = 300;
/// A token is renewed after a day at the latest.
const LIFETIME_S_MAX: i64 = 86_400;
/// How long an assertion is valid: long enough to tolerate clock skew.
const ASSERTION_LIFETIME_S: i64 = 600;

/// A client of an authorization server.
pub(super) struct Client<'a> {
    pub token_url: &'a str,
    pub id: &'a str,
    pub secret: &'a str,
    pub scope: Option<&'a str>,
    pub grant: Grant,
}

/// A channel's token, and when to renew it. One attempt fetches it while the others wait.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<Option<(String, Timestamp)>>);

impl TokenCache {
    /// Returns the cached token or fetches a new one, within half of the attempt's timeout.
    pub async fn get(&self, client: &Client<'_>, outgoing: &Outgoing<'_>) -> Result<String, String> {
        let cached_or_new = async {
            let mut cached = self.0.lock().await;
            if let Some((token, _)) = cached.as_ref().filter(|(_, renew_at)| outgoing.now < *renew_at) {
                return Ok(token.clone());
            }
            let (token, lifetime_s) = fetch(client, outgoing).await?;
            *cached = Some((token.clone(), outgoing.now.plus_ms(lifetime_s * 900)));
            Ok(token)
        };
        let token: Result<String, String> = timeout(outgoing.timeout() / 2, cached_or_new)
            .await
            .unwrap_or_else(|_| Err("no response in time".to_owned()));
        token.map_err(|reason| format!("no access token from token_url: {reason}"))
    }

    /// Drops a token that the gateway has rejected.
    pub async fn invalidate(&self, token: &str) {
        self.0.lock().await.take_if(|(cached, _)| cached == token);
    }
}

async fn fetch(client: &Client<'_>, outgoing: &Outgoing<'_>) -> Result<(String, i64), String> {
    let mut request = Request::post(client.token_url)
        .header("content-type", "application/x-www-form-urlencoded")
        .header("accept", "application/json");
    let scope = client.scope.map(|scope| format!("&scope={}", percent_encoded(scope))).unwrap_or_default();
    let [id, secret] = [client.id, client.secret].map(percent_encoded);
    let form = match client.grant {
        Grant::SecretBasic => {
            let login = BASE64_STANDARD.encode(format!("{id}:{secret}"));
            request = request.header("authorization", format!("Basic {login}"));
            format!("grant_type=client_credentials{scope}")
        }
        Grant::SecretPost => {
            format!("grant_type=client_credentials{scope}&client_id={id}&client_secret={secret}")
        }
        Grant::Jwt => {
            let grant = percent_encoded("urn:ietf:params:oauth:grant-type:jwt-bearer");
            format!("grant_type={grant}&assertion={}", assertion(client, outgoing.now)?)
        }
    };
    let response = outgoing.transport.request(request, form.as_bytes(), outgoing.timeout()).await;
    let response = response.map_err(|error| error.to_string())?;
    if !response.status.is_success() {
        let status = response.status.as_u16();
        return Err(format!("it answered {status}; check client_id, scope and the channel's secret"));
    }
    let json = serde_json::from_slice(&response.body).unwrap_or_default();
    let is_usable = |token: &String| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    let token = text_at(&json, "access_token").filter(is_usable).ok_or("its response has no access_token")?;
    let lifetime_s = text_at(&json, "expires_in").and_then(|seconds| seconds.parse().ok());
    Ok((token, lifetime_s.unwrap_or(DEFAULT_LIFETIME_S).clamp(0, LIFETIME_S_MAX)))
}

/// The client's secret is an RSA key in PEM form, or a service account's key file that holds one.
fn assertion(client: &Client<'_>, now: Timestamp) -> Result<String, String> {
    let account: Json = serde_json::from_str(client.secret).unwrap_or_default();
    let mut header = json!({"alg": "RS256", "typ": "JWT"});
    if let Some(key_id) = account["private_key_id"].as_str() {
        header["kid"] = key_id.into();
    }
    let now_s = now.ms() / 1_000;
    let mut claims = json!({
        "iss": client.id, "sub": client.id, "aud": client.token_url, "iat": now_s, "exp": now_s + ASSERTION_LIFETIME_S,
    });
    if let Some(scope) = client.scope {
        claims["scope"] = scope.into();
    }
    let signing_input =
        [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = sign_rs256(account["private_key"].as_str().unwrap_or(client.secret), signing_input.as_bytes())
        .ok_or("the channel's secret must be a service account's key file, or an RSA key of 2048 to 4096 bits in PEM form")?;
    Ok(format!("{signing_input}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)))
}
