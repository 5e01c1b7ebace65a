//! Access tokens by the OAuth 2.0 client credentials grant (RFC 6749, section 4.4).

use super::template::percent_encoded;
use crate::kinds::Outgoing;
use base64::prelude::{BASE64_STANDARD, Engine};
use node_api::value::text_at;
use node_outbound::http_client::Request;
use playbook::Timestamp;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The lifetime of a token that comes without one.
const LIFETIME_S: i64 = 300;
/// A token is renewed after a day at the latest.
const LIFETIME_S_MAX: i64 = 86_400;

/// A client of an authorization server.
pub(super) struct Client<'a> {
    pub token_url: &'a str,
    pub id: &'a str,
    pub secret: &'a str,
    pub scope: Option<&'a str>,
}

/// A channel's token, and when to renew it. One attempt fetches it while the others wait.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<Option<(String, Timestamp)>>);

impl TokenCache {
    /// Takes half of the attempt's timeout at most.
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
        token.map_err(|why| format!("no access token from token_url: {why}"))
    }

    /// Drops a token that the gateway has rejected.
    pub async fn forget(&self, token: &str) {
        self.0.lock().await.take_if(|(cached, _)| cached == token);
    }
}

async fn fetch(client: &Client<'_>, outgoing: &Outgoing<'_>) -> Result<(String, i64), String> {
    let login = format!("{}:{}", percent_encoded(client.id), percent_encoded(client.secret));
    let request = Request::post(client.token_url)
        .header("authorization", format!("Basic {}", BASE64_STANDARD.encode(login)))
        .header("content-type", "application/x-www-form-urlencoded")
        .header("accept", "application/json");
    let scope = client.scope.map(|scope| format!("&scope={}", percent_encoded(scope))).unwrap_or_default();
    let form = format!("grant_type=client_credentials{scope}");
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
    Ok((token, lifetime_s.unwrap_or(LIFETIME_S).clamp(0, LIFETIME_S_MAX)))
}
