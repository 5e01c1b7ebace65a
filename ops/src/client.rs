//! The HTTP client for one node, with typed requests and responses, and errors classified by what the operator can do.
//!
//! Blocking, with one connection per thread. Each call has a deadline, and transient errors are retried a limited number of
//! times. A retry may deliver a request twice, so callers make writes idempotent with an id or a timestamp.

use crate::output::{Shape, print, print_json, say};
use node_api::cluster::{ClusterChangeAnswer, ClusterChangeQuery};
use node_api::event::EventsAnswer;
use node_api::page::Page;
use node_api::problem::ProblemAnswer;
use node_api::url::with_query;
use node_outbound::authorities::CertificateAuthorities;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use std::fmt::Display;
use std::ops::Deref;
use std::time::Duration;
use tokio_rustls::rustls::crypto::ring;
use ureq::http::request::Builder as RequestBuilder;
use ureq::http::{Method, Request, Response};
use ureq::tls::{Certificate, TlsConfig};

/// The call timeout. Longer than the node's own deadline, so that the node's error arrives first.
const CALL_MAX: Duration = Duration::from_secs(30);
/// How long connecting may take; a node on the same continent answers in a tenth of that.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// Connections kept open between calls: as many as a load generator or an import uses at once.
const CONNECTIONS_KEPT: usize = 256;
/// How often a call is repeated when the node says 429 or 503: with the waits below, for about a minute.
const REPEATS_MAX: u32 = 12;
/// How often a patient caller repeats a call that broke off or found nobody: with the waits below, for about half a minute, in which
/// a node has started again.
const INTERRUPTIONS_MAX: u32 = 9;
/// The longest wait between two tries, whatever `Retry-After` says.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// An answer larger than this is not read: an export of one customer stays far below.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// The same for a playbook: 128 MiB of files, as a document that also names what they leave out.
const PLAYBOOK_ANSWER_BYTES_MAX: u64 = 1 << 30;
/// How long a call with such a playbook may take: a minute on a slow line, and as long again for the node's work.
const PLAYBOOK_CALL_MAX: Duration = Duration::from_secs(120);
/// Answers that are final although their status says "not now": the node has waited for its cluster before it gave them.
const FINAL_CODES: [&str; 2] = ["no_leader", "unconfirmed"];

/// Something that nobody may read in a log or a message.
#[derive(Clone)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: &str) -> Self {
        Secret(text.trim().to_owned())
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a secret")
    }
}

/// By what a node knows its caller, and the caller the node.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// What is shown with every call.
    pub token: Option<Secret>,
    /// Who vouches for a node that speaks TLS.
    pub authorities: CertificateAuthorities,
}

/// A node's address and the connections to it.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    server: String,
    token: Option<Secret>,
    call_max: Duration,
    answer_bytes_max: u64,
    repeats_max: u32,
    interruptions_max: u32,
}

/// Why a call gave no answer to work with.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// Certainly not applied: nobody listens there. Start a node, or name another with `--server`.
    #[error(
        "no node answers at {server} ({detail}); start one with `rapport demo` or `rapport node`, or name it with --server"
    )]
    NoNode {
        /// The address asked.
        server: String,
        /// What the connection said.
        detail: String,
    },
    /// May or may not be applied: the connection broke or time ran out. Repeat the call, or read before writing again.
    #[error("{server} stopped answering in the middle of a call: {detail}")]
    Interrupted {
        /// The address asked.
        server: String,
        /// What the connection said.
        detail: String,
    },
    /// The node answered that it won't; the problem says why.
    #[error("{0}")]
    Refused(Box<ProblemAnswer>),
    /// An answer that is not the API's: another program listens there, or another version.
    #[error("{server} returned a response that is not from the Rapport API: {detail}")]
    NotRapport {
        /// The address asked.
        server: String,
        /// What was wrong with the answer.
        detail: String,
    },
}

/// A typed answer, and the JSON that it was read from.
#[derive(Debug)]
pub struct Answer<T> {
    typed: T,
    body: Vec<u8>,
}

impl<T> Answer<T> {
    /// The typed answer alone.
    pub fn into_inner(self) -> T {
        self.typed
    }

    /// The answer as the node sent it, including fields that `T` does not know.
    pub fn json(&self) -> Value {
        json_of(&self.body)
    }

    /// Prints `text`, or with `--json` the answer as the node sent it.
    pub fn print(&self, shape: Shape, text: &dyn Display) {
        match shape {
            Shape::Json => print_json(&self.json()),
            Shape::Text => print(text),
        }
    }
}

impl<T> Deref for Answer<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.typed
    }
}

fn json_of(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_default()
}

/// The items of a list in an [`Answer`] as the node sent them: `raw_items!(page.entries)`. The compiler checks the field names.
macro_rules! raw_items {
    ($answer:ident $(.$field:ident)+) => {{
        let mut items = Vec::with_capacity($answer$(.$field)+.len());
        if let serde_json::Value::Array(sent) = &mut $answer.json()$([stringify!($field)])+ {
            items.append(sent);
        }
        items
    }};
}
pub(crate) use raw_items;

/// Every page of a paginated answer, up to the first error. `fetch` gets the cursor, which is `None` for the first page.
pub fn pages<T: Page>(
    mut fetch: impl FnMut(Option<String>) -> Result<Answer<T>, CallError>,
) -> impl Iterator<Item = Result<Answer<T>, CallError>> {
    let mut next = Some(None);
    std::iter::from_fn(move || {
        let page = fetch(next.take()?);
        next = page.as_ref().ok().and_then(|page| page.next_cursor()).map(Some);
        Some(page)
    })
}

/// What is sent along with a call.
#[derive(Clone, Copy)]
pub enum Body<'a> {
    /// Nothing.
    None,
    /// One JSON value, already written.
    Json(&'a [u8]),
    /// One JSON value a line.
    Lines(&'a [u8]),
    /// One CloudEvent, structured.
    Event(&'a [u8]),
}

/// Lines as the node sent them.
pub struct Lines {
    /// Each ends with a line break.
    pub lines: Vec<u8>,
    /// Where to go on, where the node says so.
    pub position: Option<String>,
}

struct RawAnswer {
    status: u16,
    position: Option<String>,
    retry_after: Option<Duration>,
    body: Vec<u8>,
}

impl RawAnswer {
    /// Whether the same call would only wait for the same answer again.
    fn is_final(&self) -> bool {
        serde_json::from_slice::<ProblemAnswer>(&self.body)
            .is_ok_and(|problem| FINAL_CODES.contains(&problem.code.as_str()))
    }
}

fn tls_config(authorities: &CertificateAuthorities) -> TlsConfig {
    let roots = authorities.certificates().iter().map(|der| Certificate::from_der(der).to_owned());
    let provider = ring::default_provider().into();
    TlsConfig::builder().root_certs(roots.into()).unversioned_rustls_crypto_provider(provider).build()
}

impl Client {
    /// Talks to the node at `server`, such as `http://127.0.0.1:8080`. Connects with the first call.
    #[cfg(test)]
    pub fn new(server: &str) -> Self {
        Client::with_credentials(server, Credentials::default())
    }

    /// Calls the node at `server`, with a token and certificate authorities where it needs them.
    pub fn with_credentials(server: &str, credentials: Credentials) -> Self {
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .timeout_connect(Some(CONNECT_MAX))
            .max_idle_connections(CONNECTIONS_KEPT)
            .max_idle_connections_per_host(CONNECTIONS_KEPT)
            .user_agent(concat!("rapport/", env!("CARGO_PKG_VERSION")))
            .tls_config(tls_config(&credentials.authorities))
            .build()
            .new_agent();
        Client {
            agent,
            server: server.trim_end_matches('/').to_owned(),
            token: credentials.token,
            call_max: CALL_MAX,
            answer_bytes_max: ANSWER_BYTES_MAX,
            repeats_max: REPEATS_MAX,
            interruptions_max: 0,
        }
    }

    /// The same node, with time and room for a whole playbook.
    pub fn for_playbooks(self) -> Self {
        Client { call_max: PLAYBOOK_CALL_MAX, answer_bytes_max: PLAYBOOK_ANSWER_BYTES_MAX, ..self }
    }

    /// Disables retries, for benchmarks.
    pub fn without_repeats(self) -> Self {
        Client { repeats_max: 0, ..self }
    }

    /// Also retries broken and refused connections, to survive a node restart. Calls must be idempotent, and the node must be
    /// reachable now.
    pub fn surviving_restarts(self) -> Result<Self, CallError> {
        self.get::<IgnoredAny>("/healthz")?;
        Ok(Client { interruptions_max: INTERRUPTIONS_MAX, ..self })
    }

    /// The address as given.
    pub fn server(&self) -> &str {
        &self.server
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Answer<T>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::GET, path, Body::None))
    }

    /// Reads `path` with a query.
    pub fn query<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<Answer<T>, CallError> {
        self.get(&with_query(path, query))
    }

    /// Reads lines of `path`.
    pub fn get_lines(&self, path: &str) -> Result<Lines, CallError> {
        let response = self.fetch_raw(&Method::GET, path, Body::None)?;
        match response.status {
            200 => Ok(Lines { lines: response.body, position: response.position }),
            _ => Err(self.refusal(&response)),
        }
    }

    /// Posts one JSON value.
    pub fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Answer<T>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::POST, path, Body::Json(&to_body(body))))
    }

    /// Posts to a route that takes no fields.
    pub fn post_empty<T: DeserializeOwned>(&self, path: &str) -> Result<Answer<T>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::POST, path, Body::Json(b"{}")))
    }

    /// Asks for a change that a cluster has to agree on, and takes the first word for an answer: the node itself waits some seconds
    /// for a leader, and a second wish could be refused for what the first one did.
    pub fn ask_cluster(
        &self,
        path: &str,
        query: &ClusterChangeQuery,
    ) -> Result<Answer<ClusterChangeAnswer>, CallError> {
        self.parse_answer(self.call_once(&Method::POST, &with_query(path, query), Body::Json(b"{}")))
    }

    /// Puts one JSON value.
    pub fn put<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Answer<T>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::PUT, path, Body::Json(&to_body(body))))
    }

    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<Answer<T>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::DELETE, path, Body::None))
    }

    pub fn post_event(&self, event: &Value) -> Result<Answer<EventsAnswer>, CallError> {
        self.parse_answer(self.fetch_raw(&Method::POST, "/v1/events", Body::Event(&to_body(event))))
    }

    /// Posts NDJSON. Every line must be idempotent, through an id or an `as_of`.
    pub fn post_lines<T: DeserializeOwned>(&self, path: &str, lines: &[u8]) -> Result<Answer<T>, CallError> {
        let send = || self.fetch_raw(&Method::POST, path, Body::Lines(lines));
        self.parse_answer(match send() {
            Err(CallError::Interrupted { .. }) => send(),
            other => other,
        })
    }

    /// The answer to one call, repeated while the node says that it has too much to do.
    fn fetch_raw(&self, method: &Method, path: &str, body: Body<'_>) -> Result<RawAnswer, CallError> {
        for attempt in 0.. {
            let response = self.call_despite_interruptions(method, path, body)?;
            match response.status {
                429 | 503 if attempt < self.repeats_max && !response.is_final() => {
                    std::thread::sleep(wait_before(attempt, response.retry_after));
                }
                _ => return Ok(response),
            }
        }
        unreachable!("the loop returns at the last attempt")
    }

    /// One answer, asked for again where a call may be interrupted.
    fn call_despite_interruptions(
        &self,
        method: &Method,
        path: &str,
        body: Body<'_>,
    ) -> Result<RawAnswer, CallError> {
        let mut interruptions = 0;
        loop {
            match self.call_once(method, path, body) {
                Err(CallError::Interrupted { .. } | CallError::NoNode { .. })
                    if interruptions < self.interruptions_max =>
                {
                    std::thread::sleep(wait_before(interruptions, None));
                    interruptions += 1;
                }
                response => return response,
            }
        }
    }

    fn call_once(&self, method: &Method, path: &str, body: Body<'_>) -> Result<RawAnswer, CallError> {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.server));
        let request = match &self.token {
            Some(Secret(token)) => request.header("authorization", format!("Bearer {token}")),
            None => request,
        };
        let answer = match body {
            Body::None => request.body(()).map_err(ureq::Error::from).and_then(|request| self.run(request)),
            Body::Json(bytes) => self.send(request.header("content-type", "application/json"), bytes),
            Body::Lines(bytes) => self.send(request.header("content-type", "application/x-ndjson"), bytes),
            Body::Event(bytes) => {
                self.send(request.header("content-type", "application/cloudevents+json"), bytes)
            }
        };
        let mut answer = answer.map_err(|error| self.call_error(&error))?;
        let retry_after =
            answer.headers().get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
        let position = answer.headers().get("x-rapport-position");
        let position = position.and_then(|value| value.to_str().ok().map(str::to_owned));
        if answer.headers().contains_key("x-rapport-incomplete") {
            say(&"warning: unreadable records were omitted; see the node's log");
        }
        let status = answer.status().as_u16();
        let body = answer.body_mut().with_config().limit(self.answer_bytes_max).read_to_vec();
        let body = body.map_err(|error| self.call_error(&error))?;
        Ok(RawAnswer { status, position, retry_after: retry_after.map(Duration::from_secs), body })
    }

    fn send(&self, request: RequestBuilder, body: &[u8]) -> Result<Response<ureq::Body>, ureq::Error> {
        self.run(request.body(body)?)
    }

    fn run(&self, request: Request<impl ureq::AsSendBody>) -> Result<Response<ureq::Body>, ureq::Error> {
        let request = self.agent.configure_request(request).timeout_global(Some(self.call_max)).build();
        self.agent.run(request)
    }

    /// The only place where answers are deserialized, so that the code of each type is generated once.
    fn parse_answer<T: DeserializeOwned>(
        &self,
        answer: Result<RawAnswer, CallError>,
    ) -> Result<Answer<T>, CallError> {
        let body = self.success_body(answer?)?;
        let typed = serde_json::from_slice(&body).map_err(|error| self.foreign(error.to_string()))?;
        Ok(Answer { typed, body })
    }

    fn success_body(&self, answer: RawAnswer) -> Result<Vec<u8>, CallError> {
        match answer.status {
            200..300 if answer.body.is_empty() => Ok(b"null".to_vec()),
            200..300 => Ok(answer.body),
            _ => Err(self.refusal(&answer)),
        }
    }

    fn refusal(&self, response: &RawAnswer) -> CallError {
        match serde_json::from_slice::<ProblemAnswer>(&response.body) {
            Ok(problem) => CallError::Refused(Box::new(ProblemAnswer { status: response.status, ..problem })),
            Err(_) => self.foreign(format!("HTTP {} without a problem document", response.status)),
        }
    }

    fn foreign(&self, detail: String) -> CallError {
        CallError::NotRapport { server: self.server.clone(), detail }
    }

    fn call_error(&self, error: &ureq::Error) -> CallError {
        let server = self.server.clone();
        let detail = error.to_string();
        let unreached = match error {
            ureq::Error::HostNotFound | ureq::Error::ConnectionFailed | ureq::Error::BadUri(_) => true,
            ureq::Error::Io(error) => error.kind() == std::io::ErrorKind::ConnectionRefused,
            ureq::Error::Timeout(at) => matches!(at, ureq::Timeout::Connect | ureq::Timeout::Resolve),
            _ => false,
        };
        if unreached {
            CallError::NoNode { server, detail }
        } else {
            CallError::Interrupted { server, detail }
        }
    }
}

/// What the node asked for; else twice as long each time, from a tenth of a second.
fn wait_before(attempt: u32, asked: Option<Duration>) -> Duration {
    asked.unwrap_or_else(|| Duration::from_millis(100 << attempt.min(10))).min(WAIT_MAX)
}

fn to_body(request: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(request).expect("a request has only text as keys")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::scan::EngagedPage;
    use serde_json::json;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    #[test]
    fn waiting_follows_the_node_and_is_bounded() {
        let check = |attempt, asked: Option<u64>, expected_ms: u128| {
            assert_eq!(wait_before(attempt, asked.map(Duration::from_secs)).as_millis(), expected_ms);
        };
        check(0, None, 100);
        check(3, None, 800);
        check(11, None, 10_000);
        check(0, Some(2), 2_000);
        check(0, Some(3_600), 10_000);
    }

    #[test]
    fn nobody_there_says_how_to_start_one() {
        let error = Client::new("http://127.0.0.1:1/")
            .get::<Value>("/healthz")
            .expect_err("nobody listens on port 1");
        assert!(matches!(error, CallError::NoNode { .. }), "{error:?}");
        assert!(error.to_string().starts_with("no node answers at http://127.0.0.1:1 ("), "{error}");
    }

    #[test]
    fn a_node_that_has_waited_for_its_cluster_is_not_asked_again() {
        let check = |code: &str, expected: bool| {
            let body = format!("{{\"code\":\"{code}\"}}").into_bytes();
            assert_eq!(
                RawAnswer { status: 503, position: None, retry_after: None, body }.is_final(),
                expected,
                "{code}"
            );
        };
        check("no_leader", true);
        check("unconfirmed", true);
        check("unavailable", false);
    }

    #[test]
    fn a_playbook_may_be_larger_than_other_answers() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let client = Client::new(&format!("http://{}", listener.local_addr().expect("an address")));
        let letters = usize::try_from(ANSWER_BYTES_MAX).expect("fits");
        let answering = std::thread::spawn(move || {
            for _ in 0..2 {
                let (mut stream, _) = listener.accept().expect("a call");
                let _ = stream.read(&mut [0; 4_096]).expect("a request");
                let head = format!(
                    "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n\"",
                    letters + 2
                );
                // Who finds it too large hangs up.
                let _ = stream.write_all(&[head.as_bytes(), &vec![b'a'; letters], b"\""].concat());
            }
        });
        assert!(client.get::<Value>("/").is_err());
        let answer = client.for_playbooks().get::<Value>("/").expect("an answer");
        assert_eq!(answer.as_str().map(str::len), Some(letters));
        answering.join().expect("both answered");
    }

    #[test]
    fn a_cluster_that_can_not_agree_is_asked_once() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let server = format!("http://{}", listener.local_addr().expect("an address"));
        let node = std::thread::spawn(move || {
            let (mut asked, _) = listener.accept().expect("a call");
            let mut request = [0; 4096];
            assert!(asked.read(&mut request).expect("a request") > 0);
            let body = r#"{"detail":"no leader is known here","code":"no_leader"}"#;
            let head = "HTTP/1.1 503 Service Unavailable\r\nretry-after: 1\r\nconnection: close";
            write!(asked, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).expect("an answer");
            // Closing with a part of the request unread would reset the connection.
            asked.set_read_timeout(Some(Duration::from_secs(30))).expect("a deadline");
            let _ = asked.read_to_end(&mut Vec::new());
            // A retry would fail with "connection refused".
        });
        let refused = Client::new(&server)
            .ask_cluster("/v1/cluster/freeze", &ClusterChangeQuery::default())
            .expect_err("no leader");
        node.join().expect("no panic");
        assert!(
            refused.to_string().contains("no leader is known here (code no_leader, HTTP 503)"),
            "{refused}"
        );
    }

    #[test]
    fn pages_follow_the_cursor_and_keep_unknown_fields() {
        let client = Client::new("http://h");
        let fetch = |cursor: Option<String>| {
            let next = cursor.is_none().then_some("2");
            let item = json!({"customer": "c", "engaged_until": "2026-03-01T09:00:00Z", "newer": cursor});
            let body = to_body(&json!({"engaged": [item], "walked": 1, "next_cursor": next}));
            client.parse_answer::<EngagedPage>(Ok(RawAnswer {
                status: 200,
                position: None,
                retry_after: None,
                body,
            }))
        };
        let items: Vec<Value> = pages(fetch).flatten().flat_map(|page| raw_items!(page.engaged)).collect();
        assert_eq!(items.iter().map(|item| item["newer"].as_str()).collect::<Vec<_>>(), [None, Some("2")]);
        assert_eq!(pages::<EngagedPage>(|_| Err(client.foreign(String::new()))).count(), 1);
    }

    #[test]
    fn a_problem_is_shown_with_its_code() {
        let response = RawAnswer {
            status: 422,
            position: None,
            retry_after: None,
            body: br#"{"title":"Invalid","detail":"tag x is unknown","code":"unknown_tag","newer":[1]}"#
                .to_vec(),
        };
        let Err(CallError::Refused(problem)) = Client::new("http://h").parse_answer::<Value>(Ok(response))
        else {
            panic!("a problem")
        };
        assert_eq!(problem.to_string(), "tag x is unknown (code unknown_tag, HTTP 422)");
    }
}
