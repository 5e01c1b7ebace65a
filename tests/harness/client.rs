//! An HTTP client for the node under test.

pub use super::reply::Reply;

use serde_json::{Value as Json, json};
use std::time::Duration;
use ureq::http::Request;

/// Far longer than the node's own deadlines.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// A larger response indicates a bug in the test.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;

const JSON: (&str, &str) = ("content-type", "application/json");

/// A node's address and connections to it.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    server: String,
}

/// Event counts from a response of `/v1/events`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Applied.
    pub accepted: u64,
    pub duplicate: u64,
    /// Not applied.
    pub rejected: u64,
}

impl Client {
    /// Creates a client for `server`, such as `http://127.0.0.1:4711`.
    pub fn new(server: &str) -> Self {
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            // Tests assert on redirects, so they are not followed.
            .max_redirects(0)
            .max_redirects_will_error(false)
            .timeout_global(Some(REQUEST_TIMEOUT))
            .build()
            .new_agent();
        Client { agent, server: server.to_owned() }
    }

    /// The node's base URL.
    pub fn server(&self) -> &str {
        &self.server
    }

    /// `127.0.0.1:4711`, for raw sockets.
    pub fn address(&self) -> &str {
        self.server.trim_start_matches("http://")
    }

    /// Sends a request. An error means that no complete response arrived, so the request may or may not have been applied.
    pub fn try_send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<Reply, ureq::Error> {
        let request = Request::builder().method(method).uri(format!("{}{path}", self.server));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        read_reply(match method {
            "GET" | "DELETE" => self.agent.run(request.body(())?)?,
            _ => self.agent.run(request.body(body)?)?,
        })
    }

    /// Sends a request and returns the response with any status. Panics on a transport error.
    pub fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Reply {
        let sent = self.try_send(method, path, headers, body);
        sent.unwrap_or_else(|error| panic!("{method} {path}: {error}"))
    }

    pub fn try_get(&self, path: &str) -> Result<Reply, ureq::Error> {
        self.try_send("GET", path, &[], b"")
    }

    pub fn try_get_within(&self, path: &str, timeout: Duration) -> Result<Reply, ureq::Error> {
        let request = Request::builder().method("GET").uri(format!("{}{path}", self.server)).body(())?;
        let request = self.agent.configure_request(request).timeout_global(Some(timeout)).build();
        read_reply(self.agent.run(request)?)
    }

    pub fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &[], b"")
    }

    /// Sends a JSON body, returning any transport error.
    pub fn try_json(&self, method: &str, path: &str, body: &Json) -> Result<Reply, ureq::Error> {
        self.try_send(method, path, &[JSON], body.to_string().as_bytes())
    }

    /// Sends JSON.
    pub fn json(&self, method: &str, path: &str, body: &Json) -> Reply {
        self.send(method, path, &[JSON], body.to_string().as_bytes())
    }

    /// Posts one event.
    pub fn send_event(&self, event: &Json) -> Counts {
        counts(&self.json("POST", "/v1/events", event).ok())
    }

    /// Streams lines to a route.
    pub fn lines(&self, path: &str, lines: &str) -> Reply {
        self.send("POST", path, &[("content-type", "application/x-ndjson")], lines.as_bytes())
    }

    /// Grants consent to marketing and profiling on all channels.
    pub fn grant(&self, customer: &str) {
        let response = self.json("PUT", &format!("/v1/customers/{customer}/consents"), &grants()).ok();
        assert_eq!(response["noted"], 2, "{response}");
    }

    pub fn tag(&self, customer: &str, set: &Json) -> Reply {
        let patch = json!({"source": "test", "set": set});
        self.json("PATCH", &format!("/v1/customers/{customer}/tags"), &patch)
    }

    /// Requests a decision.
    pub fn decide(&self, customer: &str, decision_request: &Json) -> Reply {
        self.json("POST", &format!("/v1/customers/{customer}/decisions"), decision_request)
    }

    /// Posts a customer's response.
    pub fn respond(&self, customer: &str, response: &Json) -> Reply {
        self.json("POST", &format!("/v1/customers/{customer}/responses"), response)
    }

    /// The 360-degree view.
    pub fn view(&self, customer: &str) -> Json {
        self.get(&format!("/v1/customers/{customer}")).ok()
    }

    /// A tag's value now; null when there is none.
    pub fn value(&self, customer: &str, tag: &str) -> Json {
        self.view(customer)["tags"][tag]["value"].clone()
    }

    /// Fetches all pages of a customer's contacts.
    pub fn contacts(&self, customer: &str) -> Vec<Json> {
        self.fetch_all(customer, "contacts", 3)
    }

    /// Fetches all pages of a customer's decisions.
    pub fn decisions(&self, customer: &str) -> Vec<Json> {
        self.fetch_all(customer, "decisions", 500)
    }

    fn fetch_all(&self, customer: &str, list: &str, page_rows: usize) -> Vec<Json> {
        let mut rows = Vec::new();
        let mut cursor = String::new();
        loop {
            let page = self.get(&format!("/v1/customers/{customer}/{list}?limit={page_rows}{cursor}")).ok();
            rows.extend(page[list].as_array().expect("a list").iter().cloned());
            match page["next_cursor"].as_str() {
                Some(next) => cursor = format!("&cursor={next}"),
                None => return rows,
            }
        }
    }
}

fn read_reply(mut response: ureq::http::Response<ureq::Body>) -> Result<Reply, ureq::Error> {
    let headers = response.headers().iter();
    let headers = headers
        .map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()))
        .collect();
    let status = response.status().as_u16();
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
    Ok(Reply { status, headers, body })
}

/// The two consents that the test offers need. Their time is fixed, so repeating them has no effect.
pub fn grants() -> Json {
    let granted = |purpose: &str| {
        json!({"purpose": purpose, "channel": "any", "state": "granted", "basis": "consent", "source": "test",
               "at": "2026-01-01T00:00:00Z"})
    };
    json!([granted("marketing"), granted("profiling")])
}

/// An event that sets the tag `step` and is counted in `heard`.
pub fn event(id: &str, customer: &str, step: i64) -> Json {
    json!({"specversion": "1.0", "id": id, "source": "/test", "type": "test.step", "subject": customer,
           "data": {"n": step}})
}

/// Extracts the counts from a response of `/v1/events`.
pub fn counts(response: &Json) -> Counts {
    let count = |key: &str| response[key].as_u64().unwrap_or_else(|| panic!("{key} in {response}"));
    let rejected = response["rejected"].as_array().expect("a list").len() as u64;
    assert_eq!(count("rejected_count"), rejected, "{response}");
    Counts { accepted: count("accepted"), duplicate: count("duplicate"), rejected }
}
