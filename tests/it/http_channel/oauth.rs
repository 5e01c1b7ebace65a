//! OAuth 2.0 with a posted secret, and the recipe for FCM against a server that verifies its assertion.

use super::system::System;
use super::{AWKWARD, add, contact_state, deliver, home, recipe, response_with};
use crate::harness::until;
use aws_lc_rs::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::{Value as Json, json};
use std::fs;
use std::process::Command;

const TOKEN: &str = r#"{"access_token": "granted", "expires_in": 3600}"#;

#[test]
fn a_client_secret_can_be_posted() {
    let system = System::start(|_| response_with(200, TOKEN));
    let channel = format!(
        "  sms: {{kind: http, url: '{0}/send', auth: {{kind: oauth2, token_url: '{0}/token', client_id: me, client_auth: client_secret_post}}}}",
        system.url
    );
    let home = home(&channel, "");
    fs::write(home.path().join("secrets/sms"), "a&b").unwrap();
    let node = home.start();
    add(&node, "ann", "+491701234567", "Hi");
    deliver(&node, "ann", "sms");
    assert_eq!(system.request_with("/send").header("authorization"), "Bearer granted");
    let request = system.request_with("/token");
    assert_eq!(
        [&*request.body, request.header("authorization")],
        ["grant_type=client_credentials&client_id=me&client_secret=a%26b", ""]
    );
}

#[test]
fn the_fcm_recipe_signs_its_assertion_and_drops_only_unregistered_tokens() {
    tests::needs!("openssl");
    let dir = tempfile::tempdir().unwrap();
    let openssl = |words: &str| {
        Command::new("openssl").args(words.split(' ')).current_dir(&dir).output().unwrap().stdout
    };
    openssl("genpkey -algorithm RSA -out key.pem");
    let public_key = openssl("rsa -in key.pem -RSAPublicKey_out -outform DER");
    let key = public_key.clone();
    let system = System::start(move |request| match () {
        () if request.line == "POST /token" && verified(&request.body, &key).is_some() => {
            response_with(200, TOKEN)
        }
        () if request.header("authorization") != "Bearer granted" => response_with(401, ""),
        () if request.body.contains("uninstalled:") => {
            response_with(404, r#"{"error": {"details": [{"errorCode": "UNREGISTERED"}]}}"#)
        }
        () if request.body.contains("foreign:") => response_with(403, "SENDER_ID_MISMATCH"),
        () if request.body.contains("apple:") => response_with(401, "THIRD_PARTY_AUTH_ERROR"),
        () if request.body.contains("misrouted:") => response_with(404, "no such project"),
        () => response_with(200, "{}"),
    });
    let channel = recipe("### Push through Firebase", "yaml")
        .replace("https://fcm.googleapis.com", &system.url)
        .replace("https://oauth2.googleapis.com", &system.url)
        .replace("  push:", "  sms:")
        .replace("t.push_token", "t.msisdn");
    assert_eq!(
        channel.matches(&format!("url: \"{}", system.url)).count(),
        2,
        "nothing may leave this machine"
    );
    let home = home(&channel, "");
    let account = json!({"private_key_id": "k1", "private_key": fs::read_to_string(dir.path().join("key.pem")).unwrap()});
    fs::write(home.path().join("secrets/sms"), format!("{account:#}")).unwrap();
    let node = home.start();
    let device = |name: &str| format!("{name}:{}", "Xy".repeat(80));
    for name in ["ann", "foreign", "apple", "uninstalled", "misrouted"] {
        add(&node, name, &device(name), AWKWARD);
        deliver(&node, name, "sms");
    }

    let [header, claims] = verified(&system.request_with("/token").body, &public_key).unwrap();
    assert_eq!(header, json!({"alg": "RS256", "typ": "JWT", "kid": "k1"}));
    assert_eq!(claims["aud"], format!("{}/token", system.url));
    assert_eq!(claims["iss"], "rapport@PROJECT.iam.gserviceaccount.com");
    assert_eq!(claims["scope"], "https://www.googleapis.com/auth/firebase.messaging");
    assert_eq!(claims["exp"], claims["iat"].as_i64().unwrap() + 600);
    let push: Json = serde_json::from_str(&system.request_with(&device("ann")).body).unwrap();
    assert_eq!(push["message"]["notification"]["body"], AWKWARD);
    contact_state(&node, "ann", "sent");
    let ttl = push["message"]["android"]["ttl"].as_str().unwrap().trim_end_matches('s');
    assert!((1..=7 * 86_400).contains(&ttl.parse::<i64>().unwrap()), "{push}");
    for name in ["foreign", "apple", "uninstalled"] {
        contact_state(&node, name, "failed");
    }
    until("a retry", || {
        node.client().view("misrouted")["outbox"]["waiting"][0]["last_error"].is_string().then_some(())
    });
    let is_listed = |name: &str| {
        node.client()
            .json("POST", "/v1/blocklists/suppression/lookup", &json!({"address": device(name)}))
            .ok()["listed"]
            == true
    };
    assert_eq!(["ann", "uninstalled", "misrouted"].map(is_listed), [false, true, false]);
    assert_eq!(["foreign", "apple"].map(is_listed), [false; 2]);

    let test = json!({"offer": "note", "to": device("tester")});
    assert_eq!(node.client().json("POST", "/v1/customers/ann/test-messages", &test).ok()["result"], "sent");
    system.request_with(&device("tester"));
}

/// The header and the claims of the assertion in a form, if this key has signed it.
fn verified(form: &str, public_key: &[u8]) -> Option<[Json; 2]> {
    let jwt =
        form.strip_prefix("grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=")?;
    let decode = |part: &str| BASE64_URL_SAFE_NO_PAD.decode(part).unwrap();
    let (signed, signature) = jwt.rsplit_once('.')?;
    UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, public_key)
        .verify(signed.as_bytes(), &decode(signature))
        .ok()?;
    let (header, claims) = signed.split_once('.')?;
    Some([header, claims].map(|part| serde_json::from_slice(&decode(part)).unwrap()))
}
