//! What three nodes prevent without any option.

use crate::PLAYBOOK;
use crate::access::{call_with_token, code};
use crate::client::{RawClient, Reply};
use crate::fixture::{self, Setup};
use node::process::authentication::check_store;
use node::{AccessMode, NodeOptions};
use node_runtime::store::ACCESS_KEY;
use serde_json::{Value as Json, json};
use storage::StoreError;
use storage::faulty::{Fault, Operation};
use tests::harness::wait_until;

const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

/// A token that all nodes know.
fn token_of(setup: &Setup, role: &str) -> String {
    let made = setup.client().json("POST", "/v1/access/tokens", &json!({"name": role, "role": role})).json();
    let token = made["token"].as_str().unwrap().to_owned();
    wait_until("all nodes know the token", || {
        setup
            .clients
            .iter()
            .all(|it| call_with_token(it, &token, "GET", "/v1/cluster", &Json::Null).status != 401)
    });
    token
}

#[test]
fn only_an_admin_sends_data_or_a_secret_to_a_new_host() {
    let setup = fixture::start(3);
    let [admin, publisher, operator] = ["admin", "publisher", "operator"].map(|role| token_of(&setup, role));
    let upload = |token: &str, channels: &str, activate: bool| {
        let text =
            format!("{PLAYBOOK}channels: {{app: {{kind: inbound}}, desk: {{kind: inbound}}, {channels}}}\n");
        let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": activate});
        call_with_token(&setup.clients[1], token, "POST", "/v1/playbooks", &upload)
    };
    let activate = |version: &Reply| {
        let path = format!("/v1/playbooks/{}/activate", version.json()["id"].as_str().unwrap());
        call_with_token(&setup.clients[1], &publisher, "POST", &path, &Json::Null)
    };
    let hook = |name: &str, host: &str| format!("{name}: {{kind: webhook, url: 'http://{host}:9/{name}'}}");
    let sms = hook("sms", "127.0.0.1");

    assert_eq!(code(&upload(&publisher, &sms, true)), "forbidden");
    assert_eq!(code(&activate(&upload(&publisher, &sms, false))), "forbidden");
    let first = upload(&admin, &sms, true);
    assert_eq!(first.status, 200, "{}", first.json());

    let same_host = format!("{sms}, {}", hook("push", "127.0.0.1"));
    assert_eq!(upload(&publisher, &same_host, true).status, 200);
    let with_secret =
        format!("{sms}, mail: {{kind: http, url: 'http://127.0.0.1:9/', auth: {{kind: bearer}}}}");
    let refused = upload(&publisher, &with_secret, true).json();
    assert!(refused["detail"].to_string().contains("channel mail would send its secret"), "{refused}");

    let moved = hook("sms", "127.0.0.2");
    assert_eq!(code(&upload(&publisher, &moved, true)), "forbidden");
    assert_eq!(upload(&admin, &moved, true).status, 200);
    assert_eq!(activate(&first).status, 200, "a rollback");

    let hub = |token: &str, host: &str| {
        let body = json!({"callback": format!("http://{host}:9/hub")});
        call_with_token(&setup.clients[1], token, "POST", "/tmf-api/customerManagement/v4/hub", &body).status
    };
    assert_eq!(
        [hub(&operator, "127.0.0.3"), hub(&admin, "127.0.0.3"), hub(&operator, "127.0.0.3")],
        [403, 201, 201]
    );
    setup.cluster.stop().unwrap();
}

#[test]
fn a_store_that_has_lost_its_tokens_is_not_served_beyond_loopback_until_an_option_decides() {
    let Setup { cluster, site, .. } = fixture::start(3);
    cluster.stop().unwrap();
    let store = site.shared_store();
    // Tests listen on loopback alone, so the other address is only named.
    let check = async |access, address: &str| {
        let options = NodeOptions { access, ..NodeOptions::default() };
        check_store(&options, address.parse().unwrap(), &*store).await.map_err(|error| error.to_string())
    };

    actix_web::rt::System::new().block_on(async {
        assert_eq!(check(AccessMode::Auto, "192.0.2.1:8080").await, Ok(()));
        let record = store.value(ACCESS_KEY).await.unwrap().unwrap();
        assert!(store.compare_and_delete(ACCESS_KEY, &record).await.unwrap());

        let refusal = check(NodeOptions::default().access, "192.0.2.1:8080").await.unwrap_err();
        let advice = ["under 0.7", "access: tokens", "access: open"];
        assert!(advice.iter().all(|words| refusal.contains(words)), "{refusal}");
        assert_eq!(check(AccessMode::Auto, "127.0.0.1:8080").await, Ok(()));
        for access in [AccessMode::Tokens, AccessMode::Open] {
            assert_eq!(check(access, "192.0.2.1:8080").await, Ok(()));
        }
    });
}

#[test]
fn sending_resumes_after_a_restore_only_with_a_replay_or_by_force() {
    for is_forced in [false, true] {
        let mut site = fixture::site(PLAYBOOK);
        site.options.start_paused = true;
        let setup = Setup::start(site, 3);
        let resume =
            |query: &str| setup.clients[2].send("DELETE", &format!("/v1/holds/all{query}"), &[], b"");
        let replay = |lines: Json| {
            setup.clients[1].json("POST", "/v1/journal/replay", &json!({"lines": lines, "is_last": true}))
        };

        let refused = resume("").json();
        assert_eq!(refused["code"], "replay_needed");
        assert!(refused["detail"].to_string().contains("import the opt-outs"), "{refused}");
        replay(json!([{"kind": "consent"}]));
        assert_eq!(code(&resume("")), "replay_needed", "a line was rejected");

        if !is_forced {
            assert_eq!(replay(json!([])).status, 200);
        }
        assert_eq!(resume(if is_forced { "?force=true" } else { "" }).status, 200);
        setup.cluster.stop().unwrap();
    }
}

#[test]
fn signing_out_ends_every_copy_of_the_session_and_nothing_else() {
    let mut site = fixture::site(PLAYBOOK);
    let file = site.dir.path().join("admin-token");
    std::fs::write(&file, crate::access::ADMIN).unwrap();
    site.options = NodeOptions { access: AccessMode::Tokens, admin_token_file: Some(file), ..site.options };
    let cluster = site.start(3);
    let clients = Vec::from_iter(cluster.nodes.iter().map(|node| RawClient(node.address())));
    let sign_in = || {
        let form = format!("form=f&token={}", crate::access::ADMIN);
        let reply = clients[0].send(
            "POST",
            "/console/sign-in",
            &[FORM, ("cookie", "rapport_form=f")],
            form.as_bytes(),
        );
        let session = reply.headers["set-cookie"].lines().find(|line| line.starts_with("rapport_session="));
        format!("{}; rapport_form=f", session.unwrap().split(';').next().unwrap())
    };
    let is_signed_in = |client: &RawClient, cookies: &str| {
        let reply = client.send("GET", "/console/customers", &[("cookie", cookies)], b"");
        !reply.headers.get("location").is_some_and(|location| location.starts_with("/console/sign-in"))
    };

    let [left, other] = [sign_in(), sign_in()];
    assert!(!left.contains(crate::access::ADMIN), "{left}");
    site.store.set_fault_policy(|call| match call.operation {
        Operation::Record | Operation::Rows => Fault::FailBefore(StoreError::Unavailable("down".into())),
        _ => Fault::Pass,
    });
    assert!(clients.iter().all(|client| is_signed_in(client, &left)), "an outage signs nobody out");
    site.store.heal();

    clients[1].send("POST", "/console/sign-out", &[FORM, ("cookie", &left)], b"form=f");
    assert!(!is_signed_in(&clients[1], &left));
    wait_until("all nodes refuse the copy", || clients.iter().all(|client| !is_signed_in(client, &left)));
    assert!(clients.iter().all(|client| is_signed_in(client, &other)));
    assert_eq!(
        call_with_token(&clients[2], crate::access::ADMIN, "GET", "/v1/cluster", &Json::Null).status,
        200
    );
    cluster.stop().unwrap();
}

#[test]
fn an_erasure_deletes_the_stored_pages_of_its_customer() {
    let setup = fixture::start(3);
    let headers = [FORM, ("cookie", "rapport_form=f")];
    let pages = ["ann", "bob"].map(|id| {
        let tags = json!({"source": "crm", "set": {"age": 30}});
        setup.client().json("PATCH", &format!("/v1/customers/{id}/tags"), &tags);
        let question =
            setup.client().send("POST", &format!("/console/customers/{id}"), &headers, b"form=f&do=erase");
        question.headers["location"].clone()
    });
    let statuses = || pages.each_ref().map(|page| setup.clients[1].send("GET", page, &headers, b"").status);

    assert_eq!(statuses(), [200, 200]);
    assert_eq!(setup.clients[2].send("DELETE", "/v1/customers/ann", &[], b"").status, 200);
    assert_eq!(statuses(), [410, 200]);
    setup.cluster.stop().unwrap();
}
