//! Signing in to the console at a provider that issues tokens in the shapes of Keycloak and of Microsoft Entra ID.

use crate::access::call_with_token;
use crate::client::{RawClient, Reply};
use crate::fixture::Setup;
use actors::serving::options::Clock;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use node::harness::{Site, test_options};
use node::{AccessMode, Environment, NodeOptions};
use node_web::request::percent_decoded;
use serde_json::{Value as Json, json};
use std::collections::HashMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tests::harness::wait_until;

const SECRET: &str = "s3cret~of/the+client";
const CLIENT: &str = "rapport";
const PAGE: &str = "/console/settings";
/// Longer than a token lives, with the minute by which clocks may differ.
const LATER: Duration = Duration::from_secs(400);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Shape {
    /// The roles are in the access token, whose audience is `account`. The ID token has none.
    Keycloak,
    /// The roles are in the ID token. The access token is for Microsoft Graph, and others can't verify it.
    Entra,
}

struct Provider {
    shape: Shape,
    issuer: String,
    key: EcdsaKeyPair,
    added_key: EcdsaKeyPair,
    clock: Clock,
    /// The number of the only refresh token that is valid.
    issued: AtomicUsize,
    is_down: AtomicBool,
    /// The number of directory groups that each token lists.
    groups: AtomicUsize,
    /// The keys that it publishes instead of its own.
    keys: Mutex<Option<Json>>,
}

impl Provider {
    fn start(shape: Shape, clock: Clock) -> Arc<Provider> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let path = if shape == Shape::Keycloak { "realms/telco" } else { "tenant/v2.0" };
        let issuer = format!("http://{}/{path}", listener.local_addr().unwrap());
        let provider = Arc::new(Provider {
            shape,
            issuer,
            key: new_key(),
            added_key: new_key(),
            clock,
            issued: 0.into(),
            is_down: false.into(),
            groups: 0.into(),
            keys: Mutex::default(),
        });
        let serving = Arc::clone(&provider);
        std::thread::spawn(move || {
            listener.incoming().flatten().take(1_000).for_each(|stream| serving.serve(stream));
        });
        provider
    }

    fn serve(&self, stream: TcpStream) {
        let mut stream = BufReader::new(stream);
        let head: Vec<String> =
            stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name));
        let mut form = String::new();
        let length = header("content-length: ").map_or(0, |length| length.parse().unwrap());
        stream.by_ref().take(length).read_to_string(&mut form).unwrap();
        let Some(path) = head.first().and_then(|line| line.split(' ').nth(1)) else { return };
        let (status, body) = self.respond(path, &fields(&form), header("authorization: Basic "));
        let body = body.to_string();
        let _ = write!(
            stream.get_mut(),
            "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
    }

    fn respond(&self, path: &str, form: &HashMap<String, String>, basic: Option<&str>) -> (u16, Json) {
        let field = |name: &str| form.get(name).map_or("", String::as_str);
        let basic = basic
            .and_then(|pair| percent_decoded(&String::from_utf8(BASE64_STANDARD.decode(pair).ok()?).ok()?));
        // Both methods are offered, and a client is registered for one of them.
        let is_client = match self.shape {
            Shape::Keycloak => basic == Some(format!("{CLIENT}:{SECRET}")),
            Shape::Entra => field("client_secret") == SECRET && basic.is_none(),
        };
        let is_valid =
            field("code") == "the-code" || field("refresh_token") == refresh_token(self.issued.load(SeqCst));
        let url = |name: &str| format!("{}/{name}", self.issuer);
        match path.rsplit('/').next().unwrap() {
            _ if self.is_down.load(SeqCst) => (502, Json::Null),
            "openid-configuration" => {
                let methods = ["client_secret_post", "client_secret_basic"];
                let document = json!({
                    "issuer": self.issuer, "jwks_uri": url("keys"), "authorization_endpoint": url("authorize"),
                    "token_endpoint": url("token"), "revocation_endpoint": url("revoke"),
                    "scopes_supported": ["openid", "offline_access"], "token_endpoint_auth_methods_supported": methods,
                });
                (200, document)
            }
            "keys" => {
                let own = || json!([public_key("k", &self.key)]);
                (200, json!({"keys": self.keys.lock().unwrap().clone().unwrap_or_else(own)}))
            }
            _ if !is_client => {
                (401, json!({"error": "invalid_client", "error_description": "The secret is wrong"}))
            }
            "revoke" => (200, json!(self.issued.fetch_add(1, SeqCst))),
            _ if !is_valid => {
                (400, json!({"error": "invalid_grant", "error_description": "Session not active"}))
            }
            _ => {
                let (access, id) = match self.shape {
                    Shape::Keycloak => (
                        json!({"typ": "Bearer", "aud": "account", "azp": CLIENT, "realm_access": {"roles": ["offline_access", "agent"]}}),
                        json!({"typ": "ID", "aud": CLIENT, "azp": CLIENT}),
                    ),
                    Shape::Entra => (
                        json!({"aud": "00000003-0000-0000-c000-000000000000"}),
                        json!({"aud": CLIENT, "roles": ["agent"]}),
                    ),
                };
                let access = self.sign(access) + if self.shape == Shape::Entra { "AA" } else { "" };
                let refresh = refresh_token(self.issued.fetch_add(1, SeqCst) + 1);
                (200, json!({"access_token": access, "id_token": self.sign(id), "refresh_token": refresh}))
            }
        }
    }

    fn sign(&self, claims: Json) -> String {
        self.sign_with("k", &self.key, claims)
    }

    /// A token that lives five minutes.
    fn sign_with(&self, key_id: &str, key: &EcdsaKeyPair, mut claims: Json) -> String {
        (claims["iss"], claims["sub"]) = (json!(self.issuer), json!("ann"));
        claims["groups"] = (0..self.groups.load(SeqCst)).map(|group| format!("{group:036}")).collect();
        claims["exp"] = json!((self.clock)().ms() / 1_000 + 300);
        let parts = [json!({"alg": "ES256", "kid": key_id}), claims]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()));
        let signature = key.sign(&SystemRandom::new(), parts.join(".").as_bytes()).unwrap();
        format!("{}.{}", parts.join("."), BASE64_URL_SAFE_NO_PAD.encode(signature))
    }
}

fn new_key() -> EcdsaKeyPair {
    EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap()
}

fn public_key(id: &str, key: &EcdsaKeyPair) -> Json {
    let point = |at: usize| BASE64_URL_SAFE_NO_PAD.encode(&key.public_key().as_ref()[at..at + 32]);
    json!({"kty": "EC", "crv": "P-256", "kid": id, "x": point(1), "y": point(33)})
}

/// With signs that a cookie can't hold as they are.
fn refresh_token(number: usize) -> String {
    format!("0.A;r*{number}")
}

fn fields(form: &str) -> HashMap<String, String> {
    let pairs = form.split('&').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), percent_decoded(value).unwrap())).collect()
}

/// A browser's cookies, with the node and the identity provider that it visits.
struct Visitor {
    provider: Arc<Provider>,
    cookies: HashMap<String, String>,
    nodes: Setup,
}

impl Visitor {
    fn start(shape: Shape, change: impl FnOnce(&mut NodeOptions, &Provider)) -> Visitor {
        Visitor::with_nodes(1, shape, change)
    }

    fn with_nodes(count: usize, shape: Shape, change: impl FnOnce(&mut NodeOptions, &Provider)) -> Visitor {
        let mut site = Site::new((Environment::system().clock)(), test_options());
        let provider = Provider::start(shape, site.clock.clock());
        site.options = NodeOptions {
            access: AccessMode::Tokens,
            oidc_issuer: Some(provider.issuer.clone()),
            oidc_client_secret: Some(SECRET.into()),
            oidc_role_claim: if shape == Shape::Keycloak { "realm_access.roles" } else { "roles" }.into(),
            ..test_options()
        };
        change(&mut site.options, &provider);

        // Without a token, `Setup::start` can't read the cluster's status.
        let site = site.with_playbook(crate::PLAYBOOK);
        let cluster = site.start(count);
        let clients = Vec::from_iter(cluster.nodes.iter().map(|node| RawClient(node.address())));
        wait_until("all nodes are ready", || {
            clients.iter().all(|client| client.get("/readyz").status == 200)
        });

        let nodes = Setup { cluster, clients, site };
        Visitor { provider, cookies: HashMap::new(), nodes }
    }

    fn send(&mut self, method: &str, path: &str, form: &str) -> Reply {
        let cookies: Vec<String> =
            self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let reply =
            self.nodes.client().send(method, path, &[("cookie", &cookies.join("; "))], form.as_bytes());
        for cookie in reply.headers.get("set-cookie").into_iter().flat_map(|cookies| cookies.lines()) {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        reply
    }

    fn open(&mut self, path: &str) -> Reply {
        self.send("GET", path, "")
    }

    /// The scopes that were requested, and the node's response when the browser comes back with this query.
    fn sign_in(&mut self, query: &str) -> (String, Reply) {
        let departure = self.open("/console/sign-in/provider");
        let mut asked = fields(departure.headers["location"].split_once('?').unwrap().1);
        (
            asked.remove("scope").unwrap(),
            self.open(&format!("/console/sign-in/back?state={}&{query}", asked["state"])),
        )
    }

    fn call(&self, token: &str) -> Reply {
        self.nodes.client().send(
            "GET",
            "/v1/playbooks",
            &[("authorization", &format!("Bearer {token}"))],
            b"",
        )
    }
}

#[track_caller]
fn assert_reply_contains(reply: &Reply, status: u16, expected: &str) {
    let text = String::from_utf8_lossy(&reply.body);
    assert!(reply.status == status && text.contains(expected), "{}: {text}", reply.status);
}

#[test]
fn a_session_outlives_its_token_until_the_provider_ends_it() {
    for shape in [Shape::Keycloak, Shape::Entra] {
        let mut setup = Visitor::start(shape, |_, _| {});
        let (scopes, back) = setup.sign_in("code=the-code");
        assert_reply_contains(&back, 303, "");
        assert_eq!(scopes.contains("offline_access"), shape == Shape::Entra);
        let first = setup
            .provider
            .sign(json!({"aud": CLIENT, "roles": ["agent"], "realm_access": {"roles": ["agent"]}}));
        assert_eq!(setup.call(&setup.cookies["rapport_session"]).status, 401, "the cookie is no token");
        assert_eq!((setup.open(PAGE).status, setup.call(&first).status), (200, 200), "{shape:?}");

        for refreshes in 1..=2 {
            setup.nodes.site.clock.advance(LATER);
            let before = setup.cookies.clone();
            assert_eq!(setup.open(PAGE).status, 200);
            // Another tab sent its request before the new cookies arrived.
            setup.cookies = before;
            assert_eq!([setup.open(PAGE).status, setup.open(PAGE).status], [200; 2]);
            assert_eq!(setup.provider.issued.load(SeqCst), 1 + refreshes);
        }
        assert_reply_contains(&setup.call(&first), 401, "expired");

        setup.nodes.site.clock.advance(LATER);
        setup.provider.is_down.store(true, SeqCst);
        assert_reply_contains(&setup.open(PAGE), 503, "unavailable");
        setup.provider.is_down.store(false, SeqCst);
        assert_eq!(setup.open(PAGE).status, 200, "an outage ends no session");

        setup.nodes.site.clock.advance(LATER);
        setup.provider.issued.fetch_add(1, SeqCst);
        assert!(setup.open(PAGE).headers["location"].starts_with("/console/sign-in"));
        assert_eq!(setup.cookies["rapport_refresh"], "");
    }
}

#[test]
fn a_session_does_not_depend_on_the_size_of_its_token() {
    for (shape, groups) in [(Shape::Entra, 80), (Shape::Keycloak, 1_000)] {
        let mut setup = Visitor::start(shape, |_, provider| provider.groups.store(groups, SeqCst));
        assert_reply_contains(&setup.sign_in("code=the-code").1, 303, "");

        for refreshes in 0..=2 {
            assert_eq!(setup.open(PAGE).status, 200);
            assert_eq!(setup.provider.issued.load(SeqCst), 1 + refreshes);
            assert!(setup.cookies.values().all(|value| value.len() < 300), "{:?}", setup.cookies);
            setup.nodes.site.clock.advance(LATER);
        }

        let own = setup.cookies["rapport_session"].clone();
        setup.cookies.insert("rapport_session".to_owned(), format!("{own}x"));
        assert_eq!(setup.open(PAGE).status, 303);

        setup.cookies.insert("rapport_session".to_owned(), own);
        let copied = setup.cookies.clone();
        setup.send("POST", "/console/sign-out", &format!("form={}", copied["rapport_form"]));
        assert_eq!(setup.cookies["rapport_session"], "");
    }
}

#[test]
fn an_import_ends_only_if_the_provider_withdraws_the_key_of_its_token() {
    for is_withdrawn in [false, true] {
        let setup = Visitor::with_nodes(3, Shape::Entra, |_, _| {});
        let statuses = |token: &str| {
            let call = |client| call_with_token(client, token, "GET", "/v1/playbooks", &Json::Null).status;
            Vec::from_iter(setup.nodes.clients.iter().map(call))
        };
        let token = setup.provider.sign(json!({"aud": CLIENT, "roles": ["admin"]}));
        assert_eq!(statuses(&token), [200; 3]);

        let chunk = |id: &str| {
            let line = format!("{}\n", crate::event(id, id, 1.0));
            format!("{:x}\r\n{line}\r\n", line.len())
        };
        let mut import = TcpStream::connect(setup.nodes.client().0).unwrap();
        import.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let head = format!(
            "POST /v1/events HTTP/1.1\r\nhost: x\r\nconnection: close\r\nauthorization: Bearer {token}\r\n\
             content-type: application/x-ndjson\r\ntransfer-encoding: chunked\r\n\r\n"
        );
        import.write_all((head + &chunk("a")).as_bytes()).unwrap();

        // Only a fetch of the keys makes a token of the added one valid.
        let mut keys = vec![public_key("added", &setup.provider.added_key)];
        keys.extend((!is_withdrawn).then(|| public_key("k", &setup.provider.key)));
        *setup.provider.keys.lock().unwrap() = Some(keys.into());
        let claims = json!({"aud": CLIENT, "roles": ["admin"]});
        let later = setup.provider.sign_with("added", &setup.provider.added_key, claims);
        wait_until("all nodes have the added key", || statuses(&later) == [200; 3]);

        // The node may have closed the connection.
        let _ = import.write_all((chunk("b") + "0\r\n\r\n").as_bytes());
        let mut response = String::new();
        let _ = import.read_to_string(&mut response);
        assert_eq!(response.contains(r#""accepted":2"#), !is_withdrawn, "{response}");
        assert_eq!(statuses(&token), [if is_withdrawn { 401 } else { 200 }; 3]);
    }
}

#[test]
fn a_refusal_names_the_role_that_applied_and_the_others() {
    let setup = Visitor::start(Shape::Entra, |_, _| {});
    let token = setup.provider.sign(json!({"aud": CLIENT, "roles": ["agent", "staff", "partner:acme"]}));
    assert_reply_contains(
        &setup.call(&token),
        403,
        "role is partner:acme: it also names agent, but only one",
    );
}

#[test]
fn a_token_in_use_is_reported_before_it_expires() {
    const DAY: Duration = Duration::from_secs(86_400);

    let setup = Visitor::start(Shape::Entra, |_, _| {});
    let as_admin = |method: &str, path: &str, body: &str| {
        let token = format!("Bearer {}", setup.provider.sign(json!({"aud": CLIENT, "roles": ["admin"]})));
        let headers = [("authorization", &*token), ("content-type", "application/json")];
        String::from_utf8(setup.nodes.client().send(method, path, &headers, body.as_bytes()).body.to_vec())
            .unwrap()
    };
    let create = |name: &str| -> Json {
        let expires_at = setup.nodes.site.clock.clock()().plus_ms(40 * 86_400_000).to_string();
        let spec = json!({"name": name, "role": "gateway", "expires_at": expires_at});
        serde_json::from_str(&as_admin("POST", "/v1/access/tokens", &spec.to_string())).unwrap()
    };
    let check = |expected: Option<&str>| {
        let status: Json = serde_json::from_str(&as_admin("GET", "/v1/cluster", "")).unwrap();
        let warnings = status["token_warnings"].as_array().cloned().unwrap_or_default();
        assert_eq!(warnings.len(), usize::from(expected.is_some()), "{status}");
        assert!(expected.is_none_or(|text| warnings[0].to_string().contains(text)), "{warnings:?}");
    };

    create("unused");
    let gateway = create("sms");
    let secret = gateway["token"].as_str().unwrap_or_else(|| panic!("{gateway}"));
    assert_eq!(setup.call(secret).status, 403);
    check(None);

    setup.nodes.site.clock.advance(11 * DAY);
    check(Some("is in use, and expires at"));

    setup.nodes.site.clock.advance(30 * DAY);
    check(None);
    assert_eq!(setup.call(secret).status, 401);
    check(Some("was refused at"));

    setup.nodes.site.clock.advance(DAY);
    create("sms");
    check(None);
}

#[test]
fn signing_out_revokes_the_refresh_token() {
    let mut setup = Visitor::start(Shape::Keycloak, |_, _| {});
    setup.sign_in("code=the-code");
    setup.open(PAGE);
    let copied = setup.cookies.clone();
    assert_eq!(
        setup.send("POST", "/console/sign-out", &format!("form={}", copied["rapport_form"])).status,
        303
    );
    assert_eq!([&setup.cookies["rapport_session"], &setup.cookies["rapport_refresh"]], ["", ""]);
    setup.cookies = copied;
    setup.nodes.site.clock.advance(LATER);
    assert_eq!(setup.open(PAGE).status, 303);
}

#[test]
fn a_failed_sign_in_gives_the_real_reason() {
    let mut setup = Visitor::start(Shape::Keycloak, |options, _| options.oidc_role_claim = "role".into());
    assert_reply_contains(
        &setup.sign_in("code=the-code").1,
        401,
        "its claim role (oidc_role_claim) names no role",
    );
    assert_reply_contains(&setup.sign_in("code=another").1, 401, "Session not active (invalid_grant)");
    assert_reply_contains(
        &setup.sign_in("error=access_denied&error_description=Not+assigned").1,
        401,
        "Not assigned",
    );
    for claims in [
        json!({"typ": "Bearer", "aud": "account", "azp": "billing"}),
        json!({"aud": "account", "azp": CLIENT}),
    ] {
        assert_reply_contains(&setup.call(&setup.provider.sign(claims)), 401, "account");
    }
    assert_reply_contains(&setup.call(&setup.provider.sign(json!({"aud": CLIENT}))), 403, "oidc_role_claim");

    let mut setup =
        Visitor::start(Shape::Entra, |options, _| options.oidc_client_secret = Some("wrong".into()));
    assert_reply_contains(&setup.sign_in("code=the-code").1, 401, "The secret is wrong");

    let mut setup = Visitor::start(Shape::Entra, |_, provider| provider.is_down.store(true, SeqCst));
    let token = setup.provider.sign(json!({"aud": CLIENT, "roles": ["agent"]}));
    assert_eq!([setup.call(&token).status, setup.call(&token).status], [503; 2]);
    assert_reply_contains(&setup.open("/console/sign-in/provider"), 503, "HTTP 502");
}
