//! The kind `http`, and its preset `webhook`: one request for each message.
//!
//! URLs, headers and responses may contain secrets. Errors therefore never quote a URL or header, and quote a response only if it contains
//! no secret.

mod oauth;
mod template;

use super::{ChannelKind, FailureCause, Outgoing, Probe, SendOutcome};
use crate::gateway_ids;
use actors::serving::span::split_state;
use base64::prelude::{BASE64_STANDARD, Engine};
use engine::sending::dispatch_report::DispatchResult;
use futures_util::future::LocalBoxFuture;
use node_api::value::text_at;
use node_outbound::http_client::{HttpResponse, Request};
use node_outbound::secret;
use node_outbound::webhook::{classify_error, classify_status, retry_after};
use node_web::Core;
use oauth::TokenCache;
use playbook::http_channel::{Auth, Grant, HttpChannel, IdSource, ResponseRule};
use playbook::{Destination, Name};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use template::PlaceholderValues;
use tokio::time::Instant;

/// The maximum length of a response excerpt in an error.
const EXCERPT_CHARS_MAX: usize = 120;

struct Http {
    core: Arc<Core>,
    channel: Arc<HttpChannel>,
    tokens: TokenCache,
}

pub(super) fn open(core: &Arc<Core>, _: &Name, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
    let Destination::Http(channel) = destination else { return None };
    Some(Rc::new(Http {
        core: Arc::clone(core),
        channel: Arc::clone(channel),
        tokens: TokenCache::default(),
    }))
}

impl ChannelKind for Http {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome> {
        Box::pin(async move { self.call(outgoing).await.unwrap_or_else(|failed| failed) })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let secret_placeholders = self.channel.placeholders().filter(|name| name.starts_with("secret"));
            for placeholder in secret_placeholders.chain(self.channel.auth.as_ref().map(|_| "secret")) {
                let name = placeholder.replacen("secret", &probe.channel, 1);
                probe.transport.secret(&name).await?.ok_or_else(|| secret::missing_message(&name))?;
            }
            for url in self.channel.addresses() {
                probe.transport.test_url(url, probe.timeout).await.map_err(|error| error.to_string())?;
            }
            Ok("connected; only a test message shows whether it accepts requests".to_owned())
        })
    }
}

impl Http {
    async fn call(&self, outgoing: &Outgoing<'_>) -> Result<SendOutcome, SendOutcome> {
        let channel = &*self.channel;
        let started = Instant::now();
        let json = outgoing.json()?;
        let mut values = PlaceholderValues::default();
        if channel.placeholders().next().is_some() {
            values = PlaceholderValues::from_message(outgoing.message, &json, outgoing.now);
            values.country = self
                .core
                .node
                .playbook()
                .and_then(|active| active.playbook.phone_country().map(str::to_owned));
        }
        for name in channel.placeholders().filter(|name| name.starts_with("secret")) {
            values.secrets.insert(name.to_owned(), read_secret(outgoing, name).await?);
        }
        let signing_secret = if channel.sends_secret() {
            None
        } else {
            outgoing.secret().await.map_err(SendOutcome::not_sent)?
        };
        let body = match &channel.body {
            Some(body) => values.render(body).map_err(SendOutcome::refused)?.into_bytes(),
            None if matches!(channel.method, "GET" | "DELETE") => Vec::new(),
            None => json,
        };
        let url = values.render(&channel.url).map_err(SendOutcome::refused)?;
        let mut headers: BTreeMap<&str, String> = BTreeMap::new();
        for (name, value) in outgoing.delivery_attempt(&body, signing_secret.as_deref()).http_headers() {
            headers.extend((name != "content-type" || !body.is_empty()).then_some((name, value)));
        }
        if let Some((parent, state)) = outgoing.message.traceparent.as_deref().map(split_state) {
            headers.insert("traceparent", parent.to_owned());
            headers.extend(state.map(|state| ("tracestate", state.to_owned())));
        }
        for (name, value) in &channel.headers {
            headers.insert(name, values.render(value).map_err(SendOutcome::refused)?);
        }
        let credential = self.credential(outgoing, &mut values).await?;
        headers.extend(
            credential.as_ref().map(|(scheme, value)| ("authorization", format!("{scheme} {value}"))),
        );
        let request = Request::builder().method(channel.method).uri(url);
        let request = headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        let timeout = outgoing.timeout().saturating_sub(started.elapsed());
        let response = outgoing.transport.request(request, &body, timeout).await;
        let response = response.map_err(|error| classify_error(&error))?;
        let credential = credential.map(|(_, credential)| credential);
        if let Some(token) =
            credential.as_deref().filter(|_| response.status == 401 && !matches_fail(channel, &response))
        {
            self.tokens.invalidate(token).await;
        }
        if channel.opt_out.as_ref().is_some_and(|rule| matches(rule, &response) == Some(true)) {
            let refusal = SendOutcome::refused("the recipient has opted out at the provider");
            return Err(refusal.with_cause(FailureCause::OptOut));
        }
        if channel.bounce.as_ref().is_some_and(|rule| matches(rule, &response) == Some(true)) {
            let status = response.status.as_u16();
            return Err(SendOutcome::hard_bounce(format!(
                "the gateway answered {status}, which matches bounce"
            )));
        }
        if let Some(reason) = find_limit(channel, &response, outgoing) {
            let not_before = retry_after(&response.headers, outgoing.now);
            let outcome = SendOutcome::from(DispatchResult::NotSent { reason, not_before });
            return Err(outcome.with_cause(FailureCause::Throttled));
        }

        let mut result = classify(channel, &response, outgoing);
        if let DispatchResult::Refused { reason } = &mut result
            && (channel.body.is_some() || channel.success != ResponseRule::default())
        {
            let secrets = values.secrets.values().chain(&credential);
            reason.extend(excerpt(&response.body, secrets).map(|text| format!(": {text}")));
        }
        if result == DispatchResult::Sent && !outgoing.is_test() {
            self.store_message_id(outgoing, &response.body).await;
        }
        Ok(SendOutcome { response: response.body, ..result.into() })
    }

    /// The scheme and the credential of the header `authorization`. Adds the secret to those that errors must not quote.
    async fn credential(
        &self,
        outgoing: &Outgoing<'_>,
        values: &mut PlaceholderValues,
    ) -> Result<Option<(&'static str, String)>, SendOutcome> {
        let Some(auth) = &self.channel.auth else { return Ok(None) };
        let secret = match auth {
            Auth::OAuth2(client) if client.grant == Grant::Jwt => {
                read_secret_text(outgoing, &outgoing.message.channel).await?
            }
            _ => read_secret(outgoing, "secret").await?,
        };
        let secret = &*values.secrets.entry("secret".to_owned()).or_insert(secret);
        Ok(Some(match auth {
            Auth::Basic { user } => ("Basic", BASE64_STANDARD.encode(format!("{user}:{secret}"))),
            Auth::Bearer => ("Bearer", secret.clone()),
            Auth::OAuth2(client) => {
                ("Bearer", self.tokens.get(client, secret, outgoing).await.map_err(SendOutcome::not_sent)?)
            }
        }))
    }

    async fn store_message_id(&self, outgoing: &Outgoing<'_>, body: &[u8]) {
        let Some(source) = &self.channel.message_id else { return };
        let failure = match message_id(source, body) {
            Some(id) => gateway_ids::record(&self.core, outgoing.message, &[id]).await.err(),
            None => return crate::metrics::count_message("no_message_id"),
        };
        if let Some(error) = failure {
            tracing::debug!(%error, "could not store a gateway's message id");
            crate::metrics::count_message("no_message_id");
        }
    }
}

/// Resolves a secret placeholder: `secret` is the channel's main secret, and `secret.NAME` an additional one.
async fn read_secret(outgoing: &Outgoing<'_>, placeholder: &str) -> Result<String, SendOutcome> {
    let name = placeholder.replacen("secret", &outgoing.message.channel, 1);
    let line = Some(read_secret_text(outgoing, &name).await?).filter(|text| !text.contains(char::is_control));
    line.ok_or_else(|| SendOutcome::not_sent(format!("the secret {name} must be one line of UTF-8")))
}

async fn read_secret_text(outgoing: &Outgoing<'_>, name: &str) -> Result<String, SendOutcome> {
    let bytes = outgoing.transport.secret(name).await.map_err(SendOutcome::not_sent)?;
    let bytes = bytes.ok_or_else(|| SendOutcome::not_sent(secret::missing_message(name)))?;
    String::from_utf8(bytes).map_err(|_| SendOutcome::not_sent(format!("the secret {name} must be UTF-8")))
}

/// The error, if the response says that the account has reached a limit of rate or credit.
fn find_limit(channel: &HttpChannel, response: &HttpResponse, outgoing: &Outgoing<'_>) -> Option<String> {
    if matches_fail(channel, response) {
        return None;
    }

    let status = response.status.as_u16();
    if let Some(rule) = channel.retry.iter().find(|rule| matches(rule, response) == Some(true)) {
        let text = rule.body_contains.as_ref().map(|text| format!(": {text}")).unwrap_or_default();
        return Some(format!("the gateway answered {status}, which matches retry{text}"));
    }

    // A charging system means the customer's balance by 402. Its retry would charge them hours later, unasked.
    let is_message = outgoing.message.order.is_none() && outgoing.message.instruction.is_none();
    let is_limit = status == 429 || status == 402 && is_message;
    (is_limit && matches(&channel.success, response) == Some(false))
        .then(|| format!("the gateway answered {status}"))
}

fn classify(channel: &HttpChannel, response: &HttpResponse, outgoing: &Outgoing<'_>) -> DispatchResult {
    let status = response.status.as_u16();
    let now = outgoing.now;
    let reason = format!("the gateway answered {status}");
    if matches_fail(channel, response) {
        return DispatchResult::Refused { reason: format!("{reason}, which matches fail") };
    }
    match (matches(&channel.success, response), classify_status(status, &response.headers, now)) {
        (Some(true), _) => DispatchResult::Sent,
        (None, _) => DispatchResult::Doubtful { reason: format!("{reason} with an incomplete body") },
        (_, DispatchResult::Sent) => {
            DispatchResult::Refused { reason: format!("{reason}, which does not match success") }
        }
        // A server may redirect after it has acted.
        _ if matches!(status, 302 | 303) && outgoing.message.is_at_most_once => {
            DispatchResult::Doubtful { reason }
        }
        (_, result) => result,
    }
}

fn matches_fail(channel: &HttpChannel, response: &HttpResponse) -> bool {
    channel.fail.iter().any(|rule| matches(rule, response) == Some(true))
}

/// Whether the response matches the rule. `None` if that depends on a part of the body that did not arrive.
fn matches(rule: &ResponseRule, response: &HttpResponse) -> Option<bool> {
    let has_status = if rule.statuses.is_empty() {
        response.status.is_success()
    } else {
        rule.statuses.contains(&response.status.as_u16())
    };
    if !has_status {
        return Some(false);
    }
    let contains = |text: &Name| {
        let is_found = String::from_utf8_lossy(&response.body).contains(&**text);
        (is_found || response.body_error.is_none()).then_some(is_found)
    };
    let has_forbidden = rule.body_lacks.as_ref().map_or(Some(false), contains)?;
    Some(!has_forbidden && rule.body_contains.as_ref().map_or(Some(true), contains)?)
}

fn message_id(source: &IdSource, body: &[u8]) -> Option<String> {
    let id = match source {
        IdSource::Field(path) => text_at(&serde_json::from_slice(body).ok()?, path)?,
        IdSource::After(marker) => {
            let body = String::from_utf8_lossy(body);
            let is_delimiter = |ch: char| ch.is_whitespace() || "\"'<,;&".contains(ch);
            body.split_once(&**marker)?.1.trim_start().split(is_delimiter).next()?.to_owned()
        }
    };
    Some(id).filter(|id| !id.is_empty())
}

/// The beginning of a response, without markup. A server may echo a secret with any escaping, which leaves its runs of letters and
/// digits as they are, so a body with the longest such run is not quoted.
fn excerpt<'a>(body: &[u8], mut secrets: impl Iterator<Item = &'a String>) -> Option<String> {
    let body = String::from_utf8_lossy(body);
    let is_echoed = |secret: &String| {
        let runs = secret.split(|ch: char| !ch.is_ascii_alphanumeric());
        body.contains(runs.max_by_key(|run| run.len()).unwrap_or_default())
    };
    if secrets.any(is_echoed) {
        return None;
    }
    let texts = body.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    let words: Vec<&str> = texts.flat_map(str::split_whitespace).take(EXCERPT_CHARS_MAX).collect();
    let text: String =
        words.join(" ").chars().filter(|ch| !ch.is_control()).take(EXCERPT_CHARS_MAX).collect();
    Some(text).filter(|text| !text.is_empty())
}
