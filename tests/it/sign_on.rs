//! People who sign in at an OpenID provider: a real one, on loopback.

use crate::console::browser::Browser;
use crate::harness::node::free_port;
use crate::harness::{Client, Home, Node, Reply, tools, until};
use serde_json::Value as Json;
use std::process::{Child, Command, Stdio};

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
            .arg(tools::npm_install("sign-on").join("provider.js"))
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
    fn token(&self, who: &str, audience: &str) -> String {
        let form = format!(
            "grant_type=client_credentials&client_id={who}&client_secret=a-secret-of-the-tests&resource=urn:{audience}"
        );
        let kind = ("content-type", "application/x-www-form-urlencoded");
        let signed = self.client.send("POST", "/token", &[kind], form.as_bytes()).ok();
        signed["access_token"].as_str().expect("a token").to_owned()
    }
}

fn ask(node: &Node, path: &str, token: &str) -> Reply {
    node.client().send("GET", path, &[("authorization", &format!("Bearer {token}"))], b"")
}

fn detail(reply: &Reply) -> String {
    reply.json()["detail"].as_str().unwrap_or_default().to_owned()
}

#[test]
#[ignore = "needs npm"]
fn people_sign_in_at_a_provider_whose_keys_may_change() {
    let port = free_port();
    let provider = Provider::start(port);
    let issuer = provider.client.server().to_owned();
    let home = Home::with(&[("RAPPORT_ACCESS", "tokens"), ("RAPPORT_OIDC_ISSUER", &issuer)]);
    let node = home.start();

    let ann = provider.token("ann", "rapport");
    assert_eq!(ask(&node, "/v1/customers/c-1", &ann).status, 200, "an agent sees customers");
    let refused = ask(&node, "/v1/cluster", &ann);
    assert!(refused.status == 403 && detail(&refused).contains("operate"), "{refused}");
    // Of several roles the last of ours counts.
    let otto = provider.token("otto", "rapport");
    assert_eq!(ask(&node, "/v1/cluster", &otto).status, 403);
    assert_eq!(ask(&node, "/v1/audit", &otto).status, 200);
    assert_eq!(ask(&node, "/v1/cluster", &provider.token("nobody", "rapport")).status, 403);

    let other = ask(&node, "/v1/cluster", &provider.token("otto", "billing"));
    assert!(other.status == 401 && detail(&other).contains("for somebody else"), "{other}");
    let (head, _) = otto.rsplit_once('.').expect("a signature");
    let (_, signature) = ann.rsplit_once('.').expect("a signature");
    let forged = ask(&node, "/v1/cluster", &format!("{head}.{signature}"));
    assert!(forged.status == 401 && detail(&forged).contains("signature"), "{forged}");

    let audit = ask(&node, "/v1/audit?who=ann", &otto).ok();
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
    until("the new key to be known", || (ask(&node, "/v1/customers/c-1", &next).status == 200).then_some(()));
    assert_eq!(ask(&node, "/v1/customers/c-1", &ann).status, 401, "signed with a key that was withdrawn");
}

#[test]
#[ignore = "needs npm, browser"]
fn people_sign_in_to_the_console_at_their_provider() {
    let (port, http) = (free_port(), format!("127.0.0.1:{}", free_port()));
    let provider = Provider::start_for(port, &http);
    let settings = [("RAPPORT_ACCESS", "tokens"), ("RAPPORT_OIDC_ISSUER", provider.client.server())];
    let home = Home::with(&settings).listening_at(http);
    let node = home.start();
    let browser = Browser::start(node.server());

    browser.open("/console/customers/c-1");
    browser.press("Sign in with 127.0.0.1");
    browser.fill("[name=login]", "ann");
    browser.fill("[name=password]", "any");
    browser.click("[type=submit]");
    browser.click("[type=submit]");
    browser.until_says("What to offer");
    assert_eq!(browser.place(), "/console/customers/c-1");
    browser.click(".who button");
    browser.until_says("Your token");
    browser.open("/console/customers/c-1");
    browser.until_says("Your token");
}
