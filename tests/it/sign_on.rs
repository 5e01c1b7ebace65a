//! People who sign in at an OpenID provider: a real one, on loopback.

use crate::console::browser::Browser;
use crate::harness::node::free_port;
use crate::harness::wait::Deadline;
use crate::harness::{Client, Home, Node, Reply, tools, until};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// A provider at work. Ends with the test.
struct Provider {
    child: Child,
    client: Client,
}

impl Drop for Provider {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Provider {
    /// Starts one that signs with a key of its own.
    fn start(port: u16) -> Provider {
        Provider::start_for(port, "")
    }

    /// The same for people who sign in to the console of the node at this address.
    fn start_for(port: u16, node: &str) -> Provider {
        let child = Command::new("node")
            .arg(tools::npm_install("servers/sign-on").join("provider.js"))
            .arg(port.to_string())
            .arg(node)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("Node.js runs");
        let client = Client::new(&format!("http://127.0.0.1:{port}"));
        let mut provider = Provider { child, client };
        until("the provider to answer", || match provider.child.try_wait().expect("our own child") {
            Some(ended) => panic!("the provider ended by itself, {ended}"),
            None => provider.client.try_get("/.well-known/openid-configuration").ok(),
        });
        provider
    }

    /// Signs somebody in, for an audience.
    fn token(&self, user: &str, audience: &str) -> String {
        let form = format!(
            "grant_type=client_credentials&client_id={user}&client_secret=a-secret-of-the-tests&resource=urn:{audience}"
        );
        let kind = ("content-type", "application/x-www-form-urlencoded");
        let signed = self.client.send("POST", "/token", &[kind], form.as_bytes()).ok();
        signed["access_token"].as_str().expect("a token").to_owned()
    }
}

fn get_with_token(node: &Node, path: &str, token: &str) -> Reply {
    node.client().send("GET", path, &[("authorization", &format!("Bearer {token}"))], b"")
}

fn detail(reply: &Reply) -> String {
    reply.json()["detail"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn people_sign_in_at_a_provider_whose_keys_may_change() {
    tests::needs!("npm");
    let port = free_port();
    let provider = Provider::start(port);
    let issuer = provider.client.server().to_owned();
    let home = Home::with(&[("RAPPORT_ACCESS", "tokens"), ("RAPPORT_OIDC_ISSUER", &issuer)]);
    let node = home.start();

    let ann = provider.token("ann", "rapport");
    assert_eq!(get_with_token(&node, "/v1/customers/c-1", &ann).status, 200, "an agent sees customers");
    let refused = get_with_token(&node, "/v1/cluster", &ann);
    assert!(refused.status == 403 && detail(&refused).contains("operate"), "{refused}");
    // Of several roles the last of ours counts.
    let otto = provider.token("otto", "rapport");
    assert_eq!(get_with_token(&node, "/v1/cluster", &otto).status, 403);
    assert_eq!(get_with_token(&node, "/v1/audit", &otto).status, 200);
    assert_eq!(get_with_token(&node, "/v1/cluster", &provider.token("nobody", "rapport")).status, 403);

    let other = get_with_token(&node, "/v1/cluster", &provider.token("otto", "billing"));
    assert!(other.status == 401 && detail(&other).contains("for another service"), "{other}");
    let (head, _) = otto.rsplit_once('.').expect("a signature");
    let (_, signature) = ann.rsplit_once('.').expect("a signature");
    let forged = get_with_token(&node, "/v1/cluster", &format!("{head}.{signature}"));
    assert!(forged.status == 401 && detail(&forged).contains("signature"), "{forged}");

    let audit = get_with_token(&node, "/v1/audit?who=ann", &otto).ok();
    let looked = &audit["entries"].as_array().expect("a list")[0];
    assert_eq!(
        (&looked["what"], &looked["role"]),
        (&Json::from("showCustomer"), &Json::from("agent")),
        "{audit}"
    );

    // The provider begins to sign with another key, and the old one is gone.
    drop(provider);
    let provider = Provider::start(port);
    let next = provider.token("ann", "rapport");
    until("the new key to be known", || {
        (get_with_token(&node, "/v1/customers/c-1", &next).status == 200).then_some(())
    });
    assert_eq!(
        get_with_token(&node, "/v1/customers/c-1", &ann).status,
        401,
        "signed with a key that was withdrawn"
    );
}

#[test]
fn people_sign_in_to_the_console_at_their_provider() {
    tests::needs!("npm", "browser");
    let port = free_port();
    let http = format!("127.0.0.1:{}", free_port());
    let provider = Provider::start_for(port, &http);
    let settings = [("RAPPORT_ACCESS", "tokens"), ("RAPPORT_OIDC_ISSUER", provider.client.server())];
    let home = Home::with(&settings).listening_at(http);
    let node = home.start();
    let browser = Browser::start(node.server());

    browser.open("/console/customers?from=mail");
    browser.press("Sign in with 127.0.0.1");
    browser.fill_selected("[name=login]", "ann");
    browser.fill_selected("[name=password]", "any");
    browser.click("[type=submit]");
    browser.click("[type=submit]");
    browser.see("Sign out");
    assert_eq!(browser.current_path(), "/console/customers?from=mail");
    browser.go("Sign out");
    browser.see("Your token");
    browser.open("/console/customers/c-1");
    browser.see("Your token");
}

/// A browser without a window: it keeps the cookies of one site.
#[derive(Default)]
struct CookieJar(BTreeMap<String, String>);

impl CookieJar {
    /// Status, `location` and text of the response. With a form it posts.
    fn open(&mut self, url: &str, form: Option<&str>) -> (u16, String, String) {
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).max_redirects(0);
        let agent = config.timeout_global(Some(Duration::from_secs(60))).build().new_agent();
        let cookies: Vec<String> = self.0.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let response = match form {
            None => agent.get(url).header("cookie", cookies.join("; ")).call(),
            Some(form) => agent
                .post(url)
                .header("cookie", cookies.join("; "))
                .content_type("application/x-www-form-urlencoded")
                .send(form),
        };
        let mut response = response.unwrap();
        for cookie in response.headers().get_all("set-cookie") {
            let (name, value) = cookie.to_str().unwrap().split(';').next().unwrap().split_once('=').unwrap();
            self.0.insert(name.to_owned(), value.to_owned());
        }
        let location =
            response.headers().get("location").map_or("", |location| location.to_str().unwrap()).to_owned();
        (response.status().as_u16(), location, response.body_mut().read_to_string().unwrap())
    }
}

#[test]
#[ignore = "long"]
fn the_steps_for_keycloak_work_with_a_real_one() {
    tests::needs!("java", "mvn");
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let port = free_port();
    let mut serve = Command::new(tests.join("servers/keycloak/serve"));
    let child = serve
        .arg(tests.join("../target/keycloak"))
        .arg(port.to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let mut keycloak =
        Provider { child, client: Client::new(&format!("http://127.0.0.1:{port}/realms/telco")) };
    let deadline = Deadline::after_s(900);
    while !keycloak.client.try_get("/.well-known/openid-configuration").is_ok_and(|reply| reply.status == 200)
    {
        assert!(keycloak.child.try_wait().unwrap().is_none(), "Keycloak ended by itself");
        deadline.pause("Keycloak to start");
    }
    let home = Home::with(&[
        ("RAPPORT_ACCESS", "tokens"),
        ("RAPPORT_OIDC_ISSUER", keycloak.client.server()),
        ("RAPPORT_OIDC_CLIENT_SECRET", "a-secret-of-the-tests"),
        ("RAPPORT_OIDC_ROLE_CLAIM", "realm_access.roles"),
    ]);
    let node = home.start();
    let page = |path: &str| format!("{}/console/{path}", node.server());
    let mut ours = CookieJar::default();
    let mut theirs = CookieJar::default();

    let (_, to_provider, _) = ours.open(&page("sign-in/provider"), None);
    let (_, _, login) = theirs.open(&to_provider, None);
    let action = login.split("action=\"").nth(1).and_then(|rest| rest.split('"').next());
    let action = action.unwrap_or_else(|| panic!("no form: {login}")).replace("&amp;", "&");
    let (_, back, _) = theirs.open(&action, Some("username=ann&password=any"));
    let (status, _, text) = ours.open(&back, None);
    assert_eq!(status, 303, "{text}");
    assert_eq!(
        get_with_token(&node, "/v1/customers/c-1", &ours.0["rapport_session"]).status,
        401,
        "no token"
    );

    // The realm accepts each refresh token once.
    for _ in 0..2 {
        let before = ours.0["rapport_session"].clone();
        until("the session to be refreshed", || {
            assert_eq!(ours.open(&page("customers"), None).0, 200);
            (ours.0["rapport_session"] != before).then_some(())
        });
    }
    let mut copied = CookieJar(ours.0.clone());
    let form = format!("form={}", ours.0["rapport_form"]);
    assert_eq!(ours.open(&page("sign-out"), Some(&form)).0, 303);
    until("the revoked session to end", || (copied.open(&page("customers"), None).0 == 303).then_some(()));
}
