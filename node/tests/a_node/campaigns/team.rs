//! A node with authentication, on which the marketer Mia and the publishers Ann and Pat use the API and the console.

use crate::access::{ADMIN, call_with_token, start_with_auth, token};
use crate::opt_outs::site::{GatewayState, LINKS, ok, start_gateway};
use crate::{BackgroundNode, Json, RawClient, json};
use node_api::url::encode;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tests::harness::until;

/// Nothing is sent through `smsc` and `relay`.
const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
languages: {tag: language}
tags: [{id: phone, type: string}, {id: language, type: string}, {id: name, type: string}, {id: age, type: int}]
audiences: [{id: adults, match: "t.age >= 18"}, {id: target, match: "in_audience('adults')"}]
explore: {start: 0, steady: 0, ramp: 1d}
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
offers:
  - id: sale
    title: Sale
    value: {clv: 9}
    content: {sms: {text: "Hello {{ t.name }}"}}
    variants: [{language: de, content: {sms: {text: "Hallo {{ t.name }}"}}}]
channels:
  sms: {kind: webhook, url: "GATEWAY", to: t.phone, cost: 0.05}
  smsc: {kind: smpp, host: 127.0.0.1, port: PORT, system_id: rapport, sender: Telco}
  relay: {kind: smtp, host: 127.0.0.1, port: PORT, tls: none, from: news@telco.example, to: t.name}
"#;

pub struct Team {
    node: BackgroundNode,
    client: RawClient,
    tokens: BTreeMap<&'static str, String>,
    playbook: String,
    gateway: Arc<Mutex<GatewayState>>,
    _resources: (tempfile::TempDir, std::net::TcpListener),
}

/// A console page, after all redirects.
pub struct Page {
    pub path: String,
    pub html: String,
}

impl Team {
    /// `more` is added to the playbook. The customers `4100200300` to `4100200303` are adults with a name, a number and all consents;
    /// the first speaks German.
    pub fn start(more: &str, links_url: Option<&str>) -> Team {
        let dir = tempfile::tempdir().unwrap();
        let (url, gateway) = start_gateway();
        let silent_server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = silent_server.local_addr().unwrap().port().to_string();
        let playbook = format!("{PLAYBOOK}{more}").replace("GATEWAY", &url).replace("PORT", &port);
        let (node, client) =
            start_with_auth(dir.path(), &playbook, |options| options.links_url = links_url.map(Into::into));
        let people = [("mia", "marketer"), ("ann", "publisher"), ("pat", "publisher")];
        let tokens =
            people.map(|(name, role)| (name, token(&client, &json!({"name": name, "role": role})).1));
        let tokens = tokens.into_iter().chain([("admin", ADMIN.to_owned())]).collect();
        let team = Team { node, client, tokens, playbook, gateway, _resources: (dir, silent_server) };
        for number in 0..4 {
            let language = if number == 0 { "de" } else { "en" };
            let tags = json!({"phone": format!("+49170555010{number}"), "language": language, "name": "Kim", "age": 30});
            team.add_customer(&format!("410020030{number}"), &tags, &["marketing", "profiling"]);
        }
        team
    }

    pub fn with_links(more: &str) -> Team {
        Team::start(more, Some(LINKS))
    }

    pub fn add_customer(&self, id: &str, tags: &Json, purposes: &[&str]) {
        let grant = |purpose: &&str| json!({"purpose": purpose, "channel": "any", "state": "granted"});
        self.ok(
            "admin",
            "PUT",
            &format!("/v1/customers/{id}/consents"),
            &purposes.iter().map(grant).collect(),
        );
        self.ok(
            "admin",
            "PATCH",
            &format!("/v1/customers/{id}/tags"),
            &json!({"source": "crm", "set": tags}),
        );
    }

    /// The response, or its problem document.
    pub fn call(&self, name: &str, method: &str, path: &str, body: &Json) -> Json {
        call_with_token(&self.client, &self.tokens[name], method, path, body).json()
    }

    #[track_caller]
    pub fn ok(&self, name: &str, method: &str, path: &str, body: &Json) -> Json {
        ok(&call_with_token(&self.client, &self.tokens[name], method, path, body)).json()
    }

    pub fn get(&self, path: &str) -> Json {
        self.call("admin", "GET", path, &Json::Null)
    }

    /// Activates the first playbook with a text replaced.
    #[track_caller]
    pub fn publish_with(&self, from: &str, to: &str) -> Json {
        assert!(self.playbook.contains(from), "the playbook has no {from}");
        let files = json!([{"name": "all.yaml", "text": self.playbook.replace(from, to)}]);
        let active = self.get("/v1/playbooks/active")["id"].take();
        self.ok(
            "ann",
            "POST",
            "/v1/playbooks",
            &json!({"files": files, "activate": true, "began_from": active}),
        )
    }

    /// Waits for this many messages, and returns them as sorted `ADDRESS TEXT`.
    pub fn received(&self, count: usize) -> Vec<String> {
        let taken = || Some(self.gateway.lock().unwrap().taken.clone()).filter(|taken| taken.len() >= count);
        let describe =
            |message: Json| format!("{} {}", message["to"], message["content"]["text"]).replace('"', "");
        let mut messages = Vec::from_iter(until("the messages arrive", taken).into_iter().map(describe));
        messages.sort();
        messages
    }

    pub fn open(&self, name: &str, path: &str) -> Page {
        self.request(name, "GET", path, "")
    }

    /// Posts fields to a page's own address, with the digest of its review.
    pub fn press(&self, name: &str, page: &Page, fields: &[(&str, &str)]) -> Page {
        let reviewed =
            page.html.split_once("name=\"reviewed\" value=\"").and_then(|(_, rest)| rest.split('"').next());
        let fields =
            fields.iter().copied().chain([("form", "f"), ("reviewed", reviewed.unwrap_or_default())]);
        let body = Vec::from_iter(fields.map(|(name, value)| format!("{name}={}", encode(value)))).join("&");
        self.request(name, "POST", &page.path, &body)
    }

    pub fn stop(self) {
        self.node.stop().unwrap();
    }

    fn request(&self, name: &str, method: &str, path: &str, body: &str) -> Page {
        let bearer = format!("Bearer {}", self.tokens[name]);
        let kind = ("content-type", "application/x-www-form-urlencoded");
        let headers = [kind, ("authorization", &bearer), ("cookie", "rapport_form=f")];
        let mut path = path.to_owned();
        let mut reply = self.client.send(method, &path, &headers, body.as_bytes());
        for _ in 0..5 {
            let Some(next) = reply.headers.get("location").cloned() else { break };
            reply = self.client.send("GET", &next, &headers, b"");
            // The result of a submission is shown under the form's address, with one more parameter.
            next.split("&submitted=").next().unwrap().clone_into(&mut path);
        }
        Page { path, html: String::from_utf8(reply.body).unwrap() }
    }
}

impl Page {
    #[track_caller]
    pub fn has(&self, text: &str) -> &Page {
        assert!(self.html.contains(text), "{} lacks {text}: {}", self.path, self.main());
        self
    }

    #[track_caller]
    pub fn lacks(&self, text: &str) -> &Page {
        assert!(!self.html.contains(text), "{} has {text}: {}", self.path, self.main());
        self
    }

    fn main(&self) -> &str {
        self.html.split_once("<main").map_or(&self.html, |(_, main)| main)
    }
}
