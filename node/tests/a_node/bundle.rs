//! The support bundle has no secrets, customer data or pseudonyms.

use crate::access::{ADMIN, token};
use crate::fixture::{Setup, empty_site};
use crate::pages::sources::sources;
use crate::{Json, json};
use futures_util::FutureExt;
use node::harness::test_options;
use playbook::base::customer_id::CustomerId;
use std::cell::RefCell;
use storage::faulty::Fault;
use storage::{CustomerKey, CustomerStore, Fence, Save, StoreError};
use tests::harness::wait_until;

const NUMBER: &str = "4915112345678";
/// A part of every planted secret.
const SECRET: &str = "planted-secret";

#[test]
fn planted_secrets_and_a_customers_number_and_pseudonym_are_not_in_the_bundle() {
    tests::isolate!();
    let dir = tempfile::tempdir().unwrap();
    let token_file = dir.path().join("token");
    std::fs::write(&token_file, ADMIN).unwrap();
    let options = format!(
        "
        admin_token_file: {}
        journal_key: {SECRET}-of-the-journal
        journal_old_keys: {SECRET}-of-the-old-journal
        scylla_user: {SECRET}-user
        scylla_password: {SECRET}-password
        oidc_client_secret: {SECRET}-of-the-client
        attention_webhook: http://127.0.0.1:1/{SECRET}
        log: warn
        console_banner: Call {NUMBER}
        endpoints:
          channels: {{{SECRET}: {{url: 'http://127.0.0.1:1/?key={SECRET}'}}}}
          hubs: {{'http://127.0.0.1:1/{SECRET}': {{url: 'http://127.0.0.1:1/?key={SECRET}'}}}}
        ",
        token_file.display()
    );
    let setup = Setup::start(
        empty_site(test_options().with_yaml(&options, "options").unwrap()).with_playbook(crate::PLAYBOOK),
        2,
    );
    let client = &setup.clients[0];
    let (_, operator_token) =
        token(client, &json!({"name": format!("owner of {NUMBER}"), "role": "operator"}));

    // The status quotes an operator's note, and a warning whose message names an endpoint.
    let hold = json!({"scope": "all", "reason": format!("complaint of {NUMBER}"), "by": SECRET});
    client.json("POST", "/v1/holds", &hold).ok();
    let status = client.get("/v1/cluster").ok();
    assert!(status["holds"].to_string().contains(NUMBER), "{status}");
    assert!(status["configuration_warnings"].to_string().contains(SECRET), "{status}");
    setup.cluster.catch_up().unwrap();

    // An unreadable customer is logged with its pseudonym.
    let customer = CustomerId::new(NUMBER).unwrap();
    setup.site.store.save(unreadable_customer(&customer)).now_or_never().unwrap().unwrap();
    wait_until("the customer is found to be corrupt", || {
        let request = json!({"channel": "app"});
        client.json("POST", &format!("/v1/customers/{NUMBER}/decisions"), &request).json()["code"]
            == "corrupt"
    });

    // A job's error is logged and kept.
    let error = StoreError::Unavailable(format!("{NUMBER} ({}) for {SECRET}", customer.pseudonym()));
    let store = setup.cluster.handles[1].clone().unwrap();
    store.set_fault_policy(move |_| Fault::FailBefore(error.clone()));
    wait_until("a job has failed", || setup.clients[1].get("/v1/jobs").ok().to_string().contains(NUMBER));

    let bundle = RefCell::new(Json::Null);
    wait_until("all members report", || {
        bundle.replace(client.get("/v1/cluster/bundle").ok());
        bundle.borrow()["missing"] == json!([])
    });
    let bundle = bundle.into_inner();
    let text = bundle.to_string();
    for planted in [SECRET, ADMIN, operator_token.as_str(), NUMBER, customer.pseudonym().as_str()] {
        assert!(!text.contains(planted), "{planted} is in {text}");
    }

    for (member, node) in bundle["members"].as_array().unwrap().iter().zip(["n0", "n1"]) {
        let options = &member["options"];
        assert_eq!((&options["node_id"], &options["shard_count"]), (&json!(node), &json!(16)));
        assert_eq!((&options["journal_key"], &options["zone"]), (&json!("(withheld)"), &Json::Null));
        assert_eq!(member["status"]["agreed"]["members"][1]["node"], "n1");
        assert!(member["metrics"].as_str().unwrap().contains("node_http_requests_total{"));

        let warnings = member["warnings"].as_array().unwrap();
        for message in ["can't read a stored customer", "a job failed and will be restarted"] {
            assert!(warnings.iter().any(|warning| warning["message"] == message), "{message}: {warnings:?}");
        }
        let about_endpoints = warnings
            .iter()
            .find(|warning| warning["source"].as_str().unwrap().starts_with("node::configuration:"));
        assert_eq!(about_endpoints.unwrap()["message"], Json::Null);
    }
    assert_eq!(bundle["members"][0]["status"]["holds"][0]["scope"], "all");

    store.heal();
    setup.cluster.stop().unwrap();
}

fn unreadable_customer(customer: &CustomerId) -> Save {
    Save {
        customer: CustomerKey { hash: customer.hash64(), id: customer.to_arc() },
        fence: Fence(1),
        revision: 1,
        snapshot: format!("not a snapshot of {NUMBER}").into_bytes().into(),
        before: None,
        contacts: Vec::new(),
        decisions: Vec::new(),
        plans: Vec::new(),
        facts: None,
    }
}

/// The bundle includes these messages.
#[test]
fn the_message_of_every_warning_and_error_is_a_constant() {
    assert!(
        is_variable(r#"node, "lost {shard}")"#)
            && is_variable("%message)")
            && is_variable("message = ?error)")
    );
    assert!(
        !is_variable(r#"key = format!("{a}"), "a (b)"); format!("{c}")"#) && !is_variable("message = text)")
    );

    let mut count = 0;
    for (file, text) in ["actors", "cluster", "node", "storage"].into_iter().flat_map(sources) {
        for call in ["warn!(", "error!(", " event!(", ":event!("]
            .into_iter()
            .flat_map(|name| text.split(name).skip(1))
        {
            count += 1;
            assert!(
                !is_variable(call),
                "{}: move the variable parts into fields, or write `message = text`: {call:.120}",
                file.display()
            );
        }
    }
    assert!(count > 100);
}

/// Takes the source that follows the opening parenthesis of a macro.
fn is_variable(call: &str) -> bool {
    let mut arguments = String::new();
    let mut depth = 0;
    let mut is_quoted = false;
    for character in call.replace("\\\"", "").chars() {
        match character {
            '"' => is_quoted = !is_quoted,
            '{' if is_quoted && depth == 0 => return true,
            _ if is_quoted => {}
            ')' if depth == 0 => break,
            '(' => depth += 1,
            ')' => depth -= 1,
            _ if depth == 0 && !character.is_whitespace() => arguments.push(character),
            _ => {}
        }
    }

    let is_formatted = |argument: &str| {
        let openings = ["message=%", "message=?", "message=format_args"];
        ["%message", "?message"].contains(&argument)
            || openings.iter().any(|opening| argument.starts_with(opening))
    };
    arguments.split(',').any(is_formatted)
}
