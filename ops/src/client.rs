//! Calls to a node: one address, JSON in and out, problems told apart by what the operator can do.
//!
//! Blocking, one connection per thread that uses it. Waits are bounded: a call has a deadline, and a node that says
//! "not now" is asked again a limited number of times. A repeated call may be heard twice, so callers put an id or a
//! time into whatever must have one effect. Leaves out what the answers mean.

use node::gateway::authorities::Authorities;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;
use tokio_rustls::rustls::crypto::ring;
use ureq::http::request::Builder as RequestBuilder;
use ureq::http::{Method, Request, Response};
use ureq::tls::{Certificate, TlsConfig};

/// How long one call may take. Larger than the node's own deadline, so that its answer is the one we hear.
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
    /// One line of text.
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
    pub authorities: Authorities,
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
    Refused(Box<Problem>),
    /// An answer that is not the API's: another program listens there, or another version.
    #[error("{server} answered something else than rapport's API: {detail}")]
    NotRapport {
        /// The address asked.
        server: String,
        /// What was wrong with the answer.
        detail: String,
    },
}

/// problem+json (RFC 9457) as the node sends it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Problem {
    /// HTTP status.
    pub status: u16,
    /// What kind of problem.
    pub title: String,
    /// This problem.
    pub detail: String,
    /// One of a closed list.
    pub code: String,
    /// What comes with it: `mistakes`...
    #[serde(flatten)]
    pub more: serde_json::Map<String, Value>,
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = if self.detail.is_empty() { &self.title } else { &self.detail };
        write!(f, "{text} (code {}, HTTP {})", self.code, self.status)
    }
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
        serde_json::from_slice::<Problem>(&self.body)
            .is_ok_and(|problem| FINAL_CODES.contains(&problem.code.as_str()))
    }
}

fn tls_config(authorities: &Authorities) -> TlsConfig {
    let roots = authorities.certificates().iter().map(|der| Certificate::from_der(der).to_owned());
    let provider = ring::default_provider().into();
    TlsConfig::builder().root_certs(roots.into()).unversioned_rustls_crypto_provider(provider).build()
}

impl Client {
    /// Talks to the node at `server`, such as `http://127.0.0.1:8080`. Connects with the first call.
    pub fn new(server: &str) -> Self {
        Client::with_credentials(server, Credentials::default())
    }

    /// The same, for a node that asks who calls or speaks TLS.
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

    /// The same node, heard at its first word: "not now" is an answer. For those who measure.
    pub fn without_repeats(self) -> Self {
        Client { repeats_max: 0, ..self }
    }

    /// The same node, which may be started anew in the middle: calls that broke off or found nobody are repeated, so they have to be
    /// safe to hear twice. Somebody has to be there now.
    pub fn surviving_restarts(self) -> Result<Self, CallError> {
        self.get("/healthz")?;
        Ok(Client { interruptions_max: INTERRUPTIONS_MAX, ..self })
    }

    /// The address as given.
    pub fn server(&self) -> &str {
        &self.server
    }

    /// Reads `path`.
    pub fn get(&self, path: &str) -> Result<Value, CallError> {
        self.call(&Method::GET, path, Body::None)
    }

    /// Reads `path` into a type, which may leave out most of a large answer.
    pub fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        self.parse_answer(&self.hear(&Method::GET, path, Body::None)?)
    }

    /// Reads lines of `path`.
    pub fn get_lines(&self, path: &str) -> Result<Lines, CallError> {
        let heard = self.hear(&Method::GET, path, Body::None)?;
        match heard.status {
            200 => Ok(Lines { lines: heard.body, position: heard.position }),
            _ => Err(self.refusal(&heard)),
        }
    }

    /// Posts one JSON value.
    pub fn post(&self, path: &str, body: &Value) -> Result<Value, CallError> {
        self.call(&Method::POST, path, Body::Json(body.to_string().as_bytes()))
    }

    /// Asks for a change that a cluster has to agree on, and takes the first word for an answer: the node itself waits some seconds
    /// for a leader, and a second wish could be refused for what the first one did.
    pub fn ask_cluster(&self, path: &str) -> Result<Value, CallError> {
        self.parse_answer(&self.call_once(&Method::POST, path, Body::Json(b"{}"))?)
    }

    /// Puts one JSON value.
    pub fn put(&self, path: &str, body: &Value) -> Result<Value, CallError> {
        self.call(&Method::PUT, path, Body::Json(body.to_string().as_bytes()))
    }

    /// Deletes `path`.
    pub fn delete(&self, path: &str) -> Result<Value, CallError> {
        self.call(&Method::DELETE, path, Body::None)
    }

    /// Posts one event.
    pub fn post_event(&self, event: &Value) -> Result<Value, CallError> {
        self.call(&Method::POST, "/v1/events", Body::Event(event.to_string().as_bytes()))
    }

    /// Posts lines of JSON. The caller has made them safe to hear twice: ids or an `as_of` in every line.
    pub fn post_lines(&self, path: &str, lines: &[u8]) -> Result<Value, CallError> {
        let once_more = |error: &CallError| matches!(error, CallError::Interrupted { .. });
        match self.call(&Method::POST, path, Body::Lines(lines)) {
            Err(error) if once_more(&error) => self.call(&Method::POST, path, Body::Lines(lines)),
            other => other,
        }
    }

    fn call(&self, method: &Method, path: &str, body: Body<'_>) -> Result<Value, CallError> {
        self.parse_answer(&self.hear(method, path, body)?)
    }

    /// The answer to one call, repeated while the node says that it has too much to do.
    fn hear(&self, method: &Method, path: &str, body: Body<'_>) -> Result<RawAnswer, CallError> {
        for attempt in 0.. {
            let heard = self.call_despite_interruptions(method, path, body)?;
            match heard.status {
                429 | 503 if attempt < self.repeats_max && !heard.is_final() => {
                    std::thread::sleep(wait_before(attempt, heard.retry_after));
                }
                _ => return Ok(heard),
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
                heard => return heard,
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

    fn parse_answer<T: DeserializeOwned>(&self, heard: &RawAnswer) -> Result<T, CallError> {
        if (200..300).contains(&heard.status) {
            let body: &[u8] = if heard.body.is_empty() { b"null" } else { &heard.body };
            return serde_json::from_slice(body).map_err(|error| self.foreign(error.to_string()));
        }
        Err(self.refusal(heard))
    }

    fn refusal(&self, heard: &RawAnswer) -> CallError {
        match serde_json::from_slice::<Problem>(&heard.body) {
            Ok(problem) => CallError::Refused(Box::new(Problem { status: heard.status, ..problem })),
            Err(_) => self.foreign(format!("HTTP {} without a problem document", heard.status)),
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

/// A customer's place in the API, whatever is in the id: `/v1/customers/a%2Fb` + `rest`.
pub fn customer_path(customer: &str, rest: &str) -> String {
    format!("/v1/customers/{}{rest}", percent_encoded(customer))
}

/// Percent-encodes all but RFC 3986's unreserved characters.
pub fn percent_encoded(text: &str) -> String {
    let mut path = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                path.push(char::from(byte));
            }
            _ => path.push_str(&format!("%{byte:02X}")),
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    #[test]
    fn an_id_with_any_characters_stays_one_segment_of_the_path() {
        let check = |id: &str, expected: &str| assert_eq!(customer_path(id, "/export"), expected);
        check("c-1", "/v1/customers/c-1/export");
        check("a/b?c", "/v1/customers/a%2Fb%3Fc/export");
        check("+49 é", "/v1/customers/%2B49%20%C3%A9/export");
    }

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
        let error = Client::new("http://127.0.0.1:1/").get("/healthz").expect_err("nobody listens on port 1");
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
        assert!(client.get("/").is_err());
        let answer = client.for_playbooks().get("/").expect("an answer");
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
            drop(asked);
            // Whoever asks again is refused by the system, and says so.
        });
        let refused = Client::new(&server).ask_cluster("/v1/cluster/freeze").expect_err("no leader");
        node.join().expect("no panic");
        assert!(
            refused.to_string().contains("no leader is known here (code no_leader, HTTP 503)"),
            "{refused}"
        );
    }

    #[test]
    fn a_problem_is_shown_with_its_code() {
        let heard = RawAnswer {
            status: 422,
            position: None,
            retry_after: None,
            body: br#"{"title":"Invalid","detail":"tag x is unknown","code":"unknown_tag","mistakes":[1]}"#
                .to_vec(),
        };
        let Err(CallError::Refused(problem)) = Client::new("http://h").parse_answer::<Value>(&heard) else {
            panic!("a problem")
        };
        assert_eq!(problem.to_string(), "tag x is unknown (code unknown_tag, HTTP 422)");
        assert!(problem.more.contains_key("mistakes"));
    }
}
