//! Supplies librdkafka with the access tokens of a login by OAuth.
//!
//! The library asks for one when a client starts, after four fifths of its lifetime, and 10 seconds after a failure. It asks on the thread
//! that polls the client, whose other events wait meanwhile.

use super::ClientSettings;
use crate::http_client::HttpClient;
use crate::oauth::{AccessToken, fetch_token};
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::http_channel::OAuthClient;
use rdkafka::client::OAuthToken;
use rdkafka::util::current_time_millis;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

/// Less than half of an attempt's default timeout, so that a token endpoint that hangs leaves time for delivery reports.
const FETCH_TIMEOUT: Duration = Duration::from_secs(4);

/// A part of every client's context. The default is for clients without OAuth, which never ask for a token.
#[derive(Clone, Default)]
pub struct TokenSource(Option<Arc<TokenEndpoint>>);

struct TokenEndpoint {
    client: OAuthClient,
    secret: String,
    settings: ClientSettings,
    last_error: Mutex<Option<String>>,
}

impl TokenSource {
    pub(super) fn new(client: &OAuthClient, secret: &str, settings: &ClientSettings) -> TokenSource {
        TokenSource(Some(Arc::new(TokenEndpoint {
            client: client.clone(),
            secret: secret.to_owned(),
            settings: settings.clone(),
            last_error: Mutex::default(),
        })))
    }

    /// Fetches a new token, for `ClientContext::generate_oauth_token`.
    pub fn generate(&self) -> Result<OAuthToken, Box<dyn Error>> {
        let endpoint = self.0.as_ref().ok_or("the client has no login by OAuth")?;
        // A client is also polled when it is dropped, possibly within a runtime, where no other runtime may start.
        let result = std::thread::scope(|scope| scope.spawn(|| endpoint.fetch()).join());
        let result = result
            .unwrap_or_else(|_| Err("the request panicked".to_owned()))
            .map_err(|reason| format!("no access token from token_url: {reason}"));
        *endpoint.last_error.lock() = result.as_ref().err().cloned();

        let token = result?;
        Ok(OAuthToken {
            token: token.value,
            principal_name: endpoint.client.id.to_string(),
            // librdkafka compares it with the system's clock, and refuses a token without a lifetime.
            lifetime_ms: current_time_millis() + token.lifetime_s.max(1) * 1_000,
        })
    }

    /// Why the latest request for a token failed, if it did.
    pub(super) fn last_error(&self) -> Option<String> {
        self.0.as_ref()?.last_error.lock().clone()
    }
}

impl TokenEndpoint {
    fn fetch(&self) -> Result<AccessToken, String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| format!("no runtime: {error}"))?;
        let http = HttpClient::new(&self.settings.http_authorities, self.settings.proxies.clone());
        let now = Timestamp::from_ms(current_time_millis());
        runtime.block_on(fetch_token(&http, &self.client, &self.secret, now, FETCH_TIMEOUT))
    }
}
