//! Caches a channel's OAuth 2.0 access token.

use crate::kinds::Outgoing;
use playbook::Timestamp;
use playbook::http_channel::OAuthClient;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// A channel's token, and when to renew it. One attempt fetches it while the others wait.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<Option<(String, Timestamp)>>);

impl TokenCache {
    /// Returns the cached token or fetches a new one, within half of the attempt's timeout.
    pub async fn get(
        &self,
        client: &OAuthClient,
        secret: &str,
        outgoing: &Outgoing<'_>,
    ) -> Result<String, String> {
        let cached_or_new = async {
            let mut cached = self.0.lock().await;
            if let Some((token, _)) = cached.as_ref().filter(|(_, renew_at)| outgoing.now < *renew_at) {
                return Ok(token.clone());
            }
            let token =
                outgoing.transport.fetch_token(client, secret, outgoing.now, outgoing.timeout()).await?;
            *cached = Some((token.value.clone(), outgoing.now.plus_ms(token.lifetime_s * 900)));
            Ok(token.value)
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
