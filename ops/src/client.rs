//! The HTTP client for one node, with typed requests and responses, and errors classified by what the operator can do.
//!
//! Blocking, with one connection per thread. Each call has a deadline, and transient errors are retried a limited number of
//! times. A retry may deliver a request twice, so callers make writes idempotent with an id or a timestamp.

use crate::output::{OutputFormat, print, print_json, print_status};
use node_api::cluster::{ClusterChangeAnswer, ClusterChangeQuery};
use node_api::event::EventsAnswer;
use node_api::page::Page;
use node_api::problem::ProblemAnswer;
use node_api::url::with_query;
use node_outbound::authorities::CertificateAuthorities;
use node_outbound::authorities::crypto_provider;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use std::fmt::Display;
use std::ops::Deref;
use std::time::Duration;
use ureq::http::request::Builder as RequestBuilder;
use ureq::http::{Method, Request, Response};
use ureq::tls::{Certificate, TlsConfig};

/// The call timeout. Longer than the node's own deadline, so that the node's error arrives first.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A node on the same continent accepts a connection in a tenth of this time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Matches the concurrency of a load generator or an import.
const IDLE_CONNECTIONS_MAX: usize = 256;
/// Retries after status 429 or 503. With backoff, they span about a minute.
const RETRIES_MAX: u32 = 12;
/// Retries after a broken or refused connection, if enabled. With backoff, they span about 30 seconds, enough for a node to restart.
const RECONNECTS_MAX: u32 = 9;
/// The maximum delay between attempts, even if `Retry-After` is longer.
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// The response size limit. An export of one customer is far smaller.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;
/// The response size limit for playbooks: up to 128 MiB of files, as a document that also spells out omitted settings.
const PLAYBOOK_RESPONSE_BYTES_MAX: u64 = 1 << 30;
/// Allows a minute to transfer a large playbook over a slow link, a minute for the node to process it, and two for the other members.
const PLAYBOOK_CALL_TIMEOUT: Duration = Duration::from_secs(240);
/// Error codes that are not retried despite a retryable status, because the node has already waited for its cluster.
const FINAL_CODES: [&str; 3] = ["no_leader", "unconfirmed", "members_late"];

/// A string that is redacted in logs and messages.
#[derive(Clone)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: &str) -> Self {
        Secret(text.trim().to_owned())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a secret")
    }
}

/// The credentials with which client and node authenticate each other.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// The bearer token sent with every call.
    pub token: Option<Secret>,
    /// The certificate authorities trusted for TLS.
    pub authorities: CertificateAuthorities,
}

/// A node's address and the connections to it.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    server: String,
    token: Option<Secret>,
    call_timeout: Duration,
    response_bytes_max: u64,
    retries_max: u32,
    reconnects_max: u32,
}

/// The failure of a call to a node.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection could not be established, so the call was certainly not applied.
    #[error(
        "no node answers at {server} ({detail}); start one with `rapport demo` or `rapport node`, or name it with --server"
    )]
    NoNode {
        server: String,
        /// The transport error.
        detail: String,
    },
    /// The connection broke or timed out, so the call may have been applied. Retry it, or read before writing again.
    #[error("{server} stopped answering in the middle of a call: {detail}")]
    Interrupted {
        server: String,
        /// The transport error.
        detail: String,
    },
    /// The node rejected the call with a problem document.
    #[error("{0}")]
    Refused(Box<ProblemAnswer>),
    /// The response does not match the API. The server is another program or an incompatible version.
    #[error("{server} returned a response that is not from the Rapport API: {detail}")]
    NotRapport {
        server: String,
        /// A description of the mismatch.
        detail: String,
    },
}

/// A deserialised response together with its original JSON.
#[derive(Debug)]
pub struct TypedResponse<T> {
    typed: T,
    body: Vec<u8>,
}

impl<T> TypedResponse<T> {
    pub fn into_inner(self) -> T {
        self.typed
    }

    /// The raw response, including fields that `T` does not know.
    pub fn json(&self) -> Value {
        parse_json(&self.body)
    }

    /// Prints `text`, or the raw response with `--json`.
    pub fn print(&self, format: OutputFormat, text: &dyn Display) {
        match format {
            OutputFormat::Json => print_json(&self.json()),
            OutputFormat::Text => print(text),
        }
    }
}

impl<T> Deref for TypedResponse<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.typed
    }
}

fn parse_json(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_default()
}

/// The raw JSON items of a list in a [`TypedResponse`]: `raw_items!(page.entries)`. The compiler checks the field names.
macro_rules! raw_items {
    ($response:ident $(.$field:ident)+) => {{
        let mut items = Vec::with_capacity($response$(.$field)+.len());
        if let serde_json::Value::Array(received) = &mut $response.json()$([stringify!($field)])+ {
            items.append(received);
        }
        items
    }};
}
pub(crate) use raw_items;

/// Iterates over the pages of a response, up to the first error. `fetch` gets the cursor, which is `None` for the first page.
pub fn pages<T: Page>(
    mut fetch: impl FnMut(Option<String>) -> Result<TypedResponse<T>, CallError>,
) -> impl Iterator<Item = Result<TypedResponse<T>, CallError>> {
    let mut next = Some(None);
    std::iter::from_fn(move || {
        let page = fetch(next.take()?);
        next = page.as_ref().ok().and_then(|page| page.next_cursor()).map(Some);
        Some(page)
    })
}

/// A request body.
#[derive(Clone, Copy)]
pub enum Body<'a> {
    None,
    /// One serialised JSON value.
    Json(&'a [u8]),
    /// Newline-delimited JSON.
    Lines(&'a [u8]),
    /// One CloudEvent in structured mode.
    Event(&'a [u8]),
}

/// A raw line-delimited response.
pub struct Lines {
    /// The body. Every line ends with a line break.
    pub lines: Vec<u8>,
    /// The offset to resume from, if the node returned one.
    pub position: Option<String>,
}

struct RawResponse {
    status: u16,
    position: Option<String>,
    retry_after: Option<Duration>,
    body: Vec<u8>,
}

impl RawResponse {
    /// Whether a retry would only wait for the same error again.
    fn is_final(&self) -> bool {
        serde_json::from_slice::<ProblemAnswer>(&self.body)
            .is_ok_and(|problem| FINAL_CODES.contains(&problem.code.as_str()))
    }
}

fn tls_config(authorities: &CertificateAuthorities) -> TlsConfig {
    let roots = authorities.certificates().iter().map(|der| Certificate::from_der(der).to_owned());
    let provider = crypto_provider().into();
    TlsConfig::builder().root_certs(roots.into()).unversioned_rustls_crypto_provider(provider).build()
}

impl Client {
    /// Creates a client for `server`, such as `http://127.0.0.1:8080`. Connects on the first call.
    #[cfg(test)]
    pub fn new(server: &str) -> Self {
        Client::with_credentials(server, Credentials::default())
    }

    /// Creates a client for `server` with an optional token and certificate authorities.
    pub fn with_credentials(server: &str, credentials: Credentials) -> Self {
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .max_idle_connections(IDLE_CONNECTIONS_MAX)
            .max_idle_connections_per_host(IDLE_CONNECTIONS_MAX)
            .user_agent(concat!("rapport/", env!("CARGO_PKG_VERSION")))
            .tls_config(tls_config(&credentials.authorities))
            .build()
            .new_agent();
        Client {
            agent,
            server: server.trim_end_matches('/').to_owned(),
            token: credentials.token,
            call_timeout: CALL_TIMEOUT,
            response_bytes_max: RESPONSE_BYTES_MAX,
            retries_max: RETRIES_MAX,
            reconnects_max: 0,
        }
    }

    /// Raises the timeout and response size limit to fit a whole playbook.
    pub fn for_playbooks(self) -> Self {
        Client {
            call_timeout: PLAYBOOK_CALL_TIMEOUT,
            response_bytes_max: PLAYBOOK_RESPONSE_BYTES_MAX,
            ..self
        }
    }

    /// A client for another node, with the same settings and connection pool.
    pub fn for_server(&self, server: &str) -> Self {
        Client { server: server.to_owned(), ..self.clone() }
    }

    /// Disables retries, for benchmarks.
    pub fn without_retries(self) -> Self {
        Client { retries_max: 0, ..self }
    }

    /// Also retries broken and refused connections, to survive a node restart. Calls must be idempotent, and the node must be
    /// reachable now.
    pub fn with_reconnects(self) -> Result<Self, CallError> {
        self.get::<IgnoredAny>("/healthz")?;
        Ok(Client { reconnects_max: RECONNECTS_MAX, ..self })
    }

    /// The node's base URL.
    pub fn server(&self) -> &str {
        &self.server
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<TypedResponse<T>, CallError> {
        self.parse_response(self.fetch_raw(&Method::GET, path, Body::None))
    }

    /// Reads `path` with a query.
    pub fn query<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<TypedResponse<T>, CallError> {
        self.get(&with_query(path, query))
    }

    /// Reads lines of `path`.
    pub fn get_lines(&self, path: &str) -> Result<Lines, CallError> {
        let response = self.fetch_raw(&Method::GET, path, Body::None)?;
        match response.status {
            200 => Ok(Lines { lines: response.body, position: response.position }),
            _ => Err(self.error_from_response(&response)),
        }
    }

    /// Posts one JSON value.
    pub fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<TypedResponse<T>, CallError> {
        self.parse_response(self.fetch_raw(&Method::POST, path, Body::Json(&to_body(body))))
    }

    /// Posts to a route that takes no fields.
    pub fn post_empty<T: DeserializeOwned>(&self, path: &str) -> Result<TypedResponse<T>, CallError> {
        self.parse_response(self.fetch_raw(&Method::POST, path, Body::Json(b"{}")))
    }

    /// Requests a change that needs consensus, without retries. The node itself waits several seconds for a leader, and a retry could be
    /// refused because of the first request's effect.
    pub fn post_cluster_change(
        &self,
        path: &str,
        query: &ClusterChangeQuery,
    ) -> Result<TypedResponse<ClusterChangeAnswer>, CallError> {
        self.parse_response(self.call_once(&Method::POST, &with_query(path, query), Body::Json(b"{}")))
    }

    /// Puts one JSON value.
    pub fn put<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<TypedResponse<T>, CallError> {
        self.parse_response(self.fetch_raw(&Method::PUT, path, Body::Json(&to_body(body))))
    }

    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<TypedResponse<T>, CallError> {
        self.parse_response(self.fetch_raw(&Method::DELETE, path, Body::None))
    }

    pub fn post_event(&self, event: &Value) -> Result<TypedResponse<EventsAnswer>, CallError> {
        self.parse_response(self.fetch_raw(&Method::POST, "/v1/events", Body::Event(&to_body(event))))
    }

    /// Posts NDJSON. Every line must be idempotent, through an id or an `as_of`.
    pub fn post_lines<T: DeserializeOwned>(
        &self,
        path: &str,
        lines: &[u8],
    ) -> Result<TypedResponse<T>, CallError> {
        let send = || self.fetch_raw(&Method::POST, path, Body::Lines(lines));
        self.parse_response(match send() {
            Err(CallError::Interrupted { .. }) => send(),
            other => other,
        })
    }

    /// Makes a call, retrying while the node reports overload.
    fn fetch_raw(&self, method: &Method, path: &str, body: Body<'_>) -> Result<RawResponse, CallError> {
        for attempt in 0.. {
            let response = self.call_with_reconnects(method, path, body)?;
            match response.status {
                429 | 503 if attempt < self.retries_max && !response.is_final() => {
                    std::thread::sleep(retry_delay(attempt, response.retry_after));
                }
                _ => return Ok(response),
            }
        }
        unreachable!("the loop returns at the last attempt")
    }

    /// Makes a call, retrying after connection errors if reconnects are enabled.
    fn call_with_reconnects(
        &self,
        method: &Method,
        path: &str,
        body: Body<'_>,
    ) -> Result<RawResponse, CallError> {
        let mut reconnects = 0;
        loop {
            match self.call_once(method, path, body) {
                Err(CallError::Interrupted { .. } | CallError::NoNode { .. })
                    if reconnects < self.reconnects_max =>
                {
                    std::thread::sleep(retry_delay(reconnects, None));
                    reconnects += 1;
                }
                response => return response,
            }
        }
    }

    fn call_once(&self, method: &Method, path: &str, body: Body<'_>) -> Result<RawResponse, CallError> {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.server));
        let request = match &self.token {
            Some(Secret(token)) => request.header("authorization", format!("Bearer {token}")),
            None => request,
        };
        let response = match body {
            Body::None => request.body(()).map_err(ureq::Error::from).and_then(|request| self.run(request)),
            Body::Json(bytes) => self.send(request.header("content-type", "application/json"), bytes),
            Body::Lines(bytes) => self.send(request.header("content-type", "application/x-ndjson"), bytes),
            Body::Event(bytes) => {
                self.send(request.header("content-type", "application/cloudevents+json"), bytes)
            }
        };
        let mut response = response.map_err(|error| self.call_error(&error))?;
        let retry_after =
            response.headers().get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
        let position = response.headers().get("x-rapport-position");
        let position = position.and_then(|value| value.to_str().ok().map(str::to_owned));
        if response.headers().contains_key("x-rapport-incomplete") {
            print_status(&"warning: unreadable records were omitted; see the node's log");
        }
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(self.response_bytes_max).read_to_vec();
        let body = body.map_err(|error| self.call_error(&error))?;
        Ok(RawResponse { status, position, retry_after: retry_after.map(Duration::from_secs), body })
    }

    fn send(&self, request: RequestBuilder, body: &[u8]) -> Result<Response<ureq::Body>, ureq::Error> {
        self.run(request.body(body)?)
    }

    fn run(&self, request: Request<impl ureq::AsSendBody>) -> Result<Response<ureq::Body>, ureq::Error> {
        let request = self.agent.configure_request(request).timeout_global(Some(self.call_timeout)).build();
        self.agent.run(request)
    }

    /// The only place where responses are deserialized, so that the code for each type is generated once.
    fn parse_response<T: DeserializeOwned>(
        &self,
        response: Result<RawResponse, CallError>,
    ) -> Result<TypedResponse<T>, CallError> {
        let response = response?;
        let body = match response.status {
            200..300 if response.body.is_empty() => b"null".to_vec(),
            200..300 => response.body,
            _ => return Err(self.error_from_response(&response)),
        };
        let typed =
            serde_json::from_slice(&body).map_err(|error| self.unexpected_response(error.to_string()))?;
        Ok(TypedResponse { typed, body })
    }

    fn error_from_response(&self, response: &RawResponse) -> CallError {
        match serde_json::from_slice::<ProblemAnswer>(&response.body) {
            Ok(problem) => CallError::Refused(Box::new(ProblemAnswer { status: response.status, ..problem })),
            Err(_) => {
                self.unexpected_response(format!("HTTP {} without a problem document", response.status))
            }
        }
    }

    fn unexpected_response(&self, detail: String) -> CallError {
        CallError::NotRapport { server: self.server.clone(), detail }
    }

    fn call_error(&self, error: &ureq::Error) -> CallError {
        let server = self.server.clone();
        let detail = error.to_string();
        let never_connected = match error {
            ureq::Error::HostNotFound | ureq::Error::ConnectionFailed | ureq::Error::BadUri(_) => true,
            ureq::Error::Io(error) => error.kind() == std::io::ErrorKind::ConnectionRefused,
            ureq::Error::Timeout(phase) => matches!(phase, ureq::Timeout::Connect | ureq::Timeout::Resolve),
            _ => false,
        };
        if never_connected {
            CallError::NoNode { server, detail }
        } else {
            CallError::Interrupted { server, detail }
        }
    }
}

/// Uses the node's `Retry-After`, or else exponential backoff from 100 ms.
fn retry_delay(attempt: u32, retry_after: Option<Duration>) -> Duration {
    retry_after.unwrap_or_else(|| Duration::from_millis(100 << attempt.min(10))).min(BACKOFF_MAX)
}

fn to_body(request: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(request).expect("request maps have only string keys")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::scan::EngagedPage;
    use serde_json::json;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    #[test]
    fn retry_delay_honours_retry_after_up_to_a_limit() {
        let check = |attempt, retry_after_s: Option<u64>, expected_ms: u128| {
            assert_eq!(retry_delay(attempt, retry_after_s.map(Duration::from_secs)).as_millis(), expected_ms);
        };
        check(0, None, 100);
        check(3, None, 800);
        check(11, None, 10_000);
        check(0, Some(2), 2_000);
        check(0, Some(3_600), 10_000);
    }

    #[test]
    fn connection_error_explains_how_to_start_a_node() {
        let error = Client::new("http://127.0.0.1:1/")
            .get::<Value>("/healthz")
            .expect_err("nobody listens on port 1");
        assert!(matches!(error, CallError::NoNode { .. }), "{error:?}");
        assert!(error.to_string().starts_with("no node answers at http://127.0.0.1:1 ("), "{error}");
    }

    #[test]
    fn cluster_timeouts_are_not_retried() {
        let check = |code: &str, expected: bool| {
            let body = format!("{{\"code\":\"{code}\"}}").into_bytes();
            assert_eq!(
                RawResponse { status: 503, position: None, retry_after: None, body }.is_final(),
                expected,
                "{code}"
            );
        };
        check("no_leader", true);
        check("unconfirmed", true);
        check("unavailable", false);
    }

    #[test]
    fn playbook_responses_have_a_higher_size_limit() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let client = Client::new(&format!("http://{}", listener.local_addr().expect("an address")));
        let text_len = usize::try_from(RESPONSE_BYTES_MAX).expect("fits");
        let server_thread = std::thread::spawn(move || {
            for _ in 0..2 {
                let (mut stream, _) = listener.accept().expect("a call");
                let _ = stream.read(&mut [0; 4_096]).expect("a request");
                let head = format!(
                    "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n\"",
                    text_len + 2
                );
                // The client disconnects if the response exceeds its limit.
                let _ = stream.write_all(&[head.as_bytes(), &vec![b'a'; text_len], b"\""].concat());
            }
        });
        assert!(client.get::<Value>("/").is_err());
        let response = client.for_playbooks().get::<Value>("/").expect("a response");
        assert_eq!(response.as_str().map(str::len), Some(text_len));
        server_thread.join().expect("the server should not panic");
    }

    #[test]
    fn cluster_changes_are_not_retried() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = format!("http://{}", listener.local_addr().expect("an address"));
        let node = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a call");
            let mut request = [0; 4096];
            assert!(stream.read(&mut request).expect("a request") > 0);
            let body = r#"{"detail":"no leader is known here","code":"no_leader"}"#;
            let head = "HTTP/1.1 503 Service Unavailable\r\nretry-after: 1\r\nconnection: close";
            write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
                .expect("the response is written");
            // Closing with a part of the request unread would reset the connection.
            stream.set_read_timeout(Some(Duration::from_secs(30))).expect("a deadline");
            let _ = stream.read_to_end(&mut Vec::new());
            // A retry would fail with "connection refused".
        });
        let error = Client::new(&server)
            .post_cluster_change("/v1/cluster/freeze", &ClusterChangeQuery::default())
            .expect_err("no leader");
        node.join().expect("no panic");
        assert!(error.to_string().contains("no leader is known here (code no_leader, HTTP 503)"), "{error}");
    }

    #[test]
    fn pages_follow_the_cursor_and_keep_unknown_fields() {
        let client = Client::new("http://h");
        let fetch = |cursor: Option<String>| {
            let next = cursor.is_none().then_some("2");
            let item = json!({"customer": "c", "engaged_until": "2026-03-01T09:00:00Z", "newer": cursor});
            let body = to_body(&json!({"engaged": [item], "walked": 1, "next_cursor": next}));
            client.parse_response::<EngagedPage>(Ok(RawResponse {
                status: 200,
                position: None,
                retry_after: None,
                body,
            }))
        };
        let items: Vec<Value> = pages(fetch).flatten().flat_map(|page| raw_items!(page.engaged)).collect();
        assert_eq!(items.iter().map(|item| item["newer"].as_str()).collect::<Vec<_>>(), [None, Some("2")]);
        assert_eq!(pages::<EngagedPage>(|_| Err(client.unexpected_response(String::new()))).count(), 1);
    }

    #[test]
    fn a_problem_is_shown_with_its_code() {
        let response = RawResponse {
            status: 422,
            position: None,
            retry_after: None,
            body: br#"{"title":"Invalid","detail":"tag x is unknown","code":"unknown_tag","newer":[1]}"#
                .to_vec(),
        };
        let Err(CallError::Refused(problem)) = Client::new("http://h").parse_response::<Value>(Ok(response))
        else {
            panic!("a problem")
        };
        assert_eq!(problem.to_string(), "tag x is unknown (code unknown_tag, HTTP 422)");
    }
}
