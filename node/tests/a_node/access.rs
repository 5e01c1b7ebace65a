//! Who may do what: every route for every role, and nothing for nobody.

use crate::client::{RawClient, Reply};
use crate::{PLAYBOOK, event, start_with_playbook};
use node::ROUTES;
use node::{AccessMode, BackgroundNode};
use node_web::access::rights::{ROLES, Right, Role};
use node_web::routes::Route;
use serde_json::{Value as Json, json};
use std::path::Path;

pub const ADMIN: &str = "the-admins-own-secret-of-this-test";

/// A node that asks everybody for a token.
pub fn start_with_auth(
    dir: &Path,
    playbook: &str,
    more: impl FnOnce(&mut node::NodeOptions),
) -> (BackgroundNode, RawClient) {
    let playbook_dir = dir.join("playbook");
    let token = dir.join("admin-token");
    std::fs::create_dir_all(&playbook_dir).unwrap();
    std::fs::write(playbook_dir.join("all.yaml"), playbook).unwrap();
    std::fs::write(&token, ADMIN).unwrap();
    crate::start(dir, |options| {
        options.playbook_dir = Some(playbook_dir);
        options.admin_token_file = Some(token);
        options.access = AccessMode::Tokens;
        more(options);
    })
}

pub fn call_with_token(client: &RawClient, token: &str, method: &str, path: &str, body: &Json) -> Reply {
    let bearer = format!("Bearer {token}");
    let headers = [("content-type", "application/json"), ("authorization", &*bearer)];
    let body = if body.is_null() { String::new() } else { body.to_string() };
    client.send(method, path, &headers, body.as_bytes())
}

/// Makes a token: its id and its secret.
pub fn token(client: &RawClient, body: &Json) -> (String, String) {
    let made = call_with_token(client, ADMIN, "POST", "/v1/access/tokens", body);
    assert_eq!(made.status, 200, "{}", String::from_utf8_lossy(&made.body));
    let text = |key: &str| made.json()[key].as_str().unwrap().to_owned();
    (text("id"), text("token"))
}

pub fn code(reply: &Reply) -> String {
    reply.json()["code"].as_str().unwrap_or_default().to_owned()
}

/// A path of a route, about things that are not there.
fn example_path(route: &Route) -> String {
    let filled = route.path.split('/').map(|part| if part.starts_with('{') { "x" } else { part });
    filled.collect::<Vec<_>>().join("/")
}

#[test]
fn a_role_that_presents_offers_may_record_opt_outs_but_no_grants() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let consent = |state| json!({"purpose": "marketing", "channel": "any", "state": state});
    for role in ["channel", "gateway", "publisher"] {
        let (_, secret) = token(&client, &json!({"name": role, "role": role}));
        let put = |customer: &str, records: Json| {
            let path = format!("/v1/customers/{role}-{customer}/consents");
            let status = call_with_token(&client, &secret, "PUT", &path, &records).status;
            let history = call_with_token(&client, ADMIN, "GET", &path, &Json::Null).json()["history"].take();
            (
                status,
                history.as_array().unwrap().iter().map(|consent| consent["state"].clone()).collect::<Json>(),
            )
        };
        assert_eq!(put("a", json!([consent("withdrawn")])), (200, json!(["withdrawn"])), "{role}");
        assert_eq!(put("b", json!([consent("granted")])), (403, json!([])), "{role}");
        assert_eq!(
            put("c", json!([consent("granted"), consent("denied")])),
            (403, json!(["denied"])),
            "{role}"
        );
    }
    node.stop().unwrap();
}

#[test]
fn roles_have_the_expected_rights() {
    let check = |operation: &str, expected: &[&str]| {
        let route = ROUTES.iter().find(|route| route.operation == operation).unwrap();
        let may = |role: &&str| {
            Role::parse(if *role == "partner" { "partner:acme" } else { role })
                .unwrap()
                .has_right(route.right)
        };
        assert_eq!(
            ROLES.iter().copied().filter(|role| may(role)).collect::<Vec<_>>(),
            expected,
            "{operation}"
        );
    };
    check("postEvents", &["ingest", "admin"]);
    check("decide", &["channel", "agent", "publisher", "admin"]);
    check("clearContact", &["gateway", "admin"]);
    check("listPlans", &["billing", "admin"]);
    check("showCustomer", &["agent", "reader", "admin"]);
    check("checkCluster", &["operator", "admin"]);
    check("collectSupportBundle", &["operator", "admin"]);
    check("activatePlaybook", &["publisher", "admin"]);
    check("holdSending", &["agent", "marketer", "publisher", "operator", "admin"]);
    check("releaseSending", &["publisher", "operator", "admin"]);
    check("changeNode", &["operator", "admin"]);
    check("eraseCustomer", &["admin"]);
    check("createToken", &["admin"]);
    let open = ROUTES.iter().filter(|route| route.right == Right::Health).map(|route| route.operation);
    assert_eq!(open.collect::<Vec<_>>(), ["health", "ready"], "they say nothing of anybody");
}

#[test]
fn loopback_node_admits_local_callers_but_not_proxied_ones() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_playbook(dir.path());
    let status = |headers: &[(&str, &str)]| client.send("GET", "/v1/cluster", headers, b"").status;
    assert_eq!(status(&[]), 200);
    assert_eq!(status(&[("x-forwarded-for", "10.0.0.7")]), 401);
    assert_eq!(
        status(&[("authorization", "Bearer rapport_made_up")]),
        401,
        "a token that is shown has to be good"
    );
    assert_eq!(status(&[("origin", "https://evil.example")]), 403);
    assert_eq!(client.get("/v1/cluster").json()["access"], "loopback");
    // Tokens are handed out before anybody needs one.
    let made = client.json("POST", "/v1/access/tokens", &json!({"name": "crm", "role": "ingest"})).json();
    let bearer = format!("Bearer {}", made["token"].as_str().unwrap());
    let with_token = [("authorization", &*bearer), ("x-forwarded-for", "10.0.0.7")];
    assert_eq!(status(&with_token), 403, "it is known, and may not see the cluster");
    assert_eq!(
        client.send("POST", "/v1/events", &with_token, event("e1", "ann", 1.0).to_string().as_bytes()).status,
        200
    );
    node.stop().unwrap();
}

#[test]
fn channel_token_is_limited_to_its_channel() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, app) = token(&client, &json!({"name": "app", "role": "channel", "channels": ["APP"]}));
    let (_, desk) = token(&client, &json!({"name": "desk", "role": "channel", "channels": ["desk"]}));
    call_with_token(
        &client,
        ADMIN,
        "PATCH",
        "/v1/customers/ann/tags",
        &json!({"source": "crm", "set": {"age": 31}}),
    );
    let consents = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
    call_with_token(&client, ADMIN, "PUT", "/v1/customers/ann/consents", &consents);
    let decide = |token: &str, channel: &str| {
        call_with_token(&client, token, "POST", "/v1/customers/ann/decisions", &json!({"channel": channel}))
    };
    assert_eq!(decide(&app, "desk").status, 403);
    let decision = decide(&app, "app").json();
    let seen = json!({"decision_id": decision["decision_id"], "offer": "data-xl", "response": "seen"});
    let respond = |token: &str| call_with_token(&client, token, "POST", "/v1/customers/ann/responses", &seen);
    let refused = respond(&desk);
    assert_eq!((refused.status, code(&refused)), (403, "forbidden".to_owned()));
    assert_eq!(respond(&app).status, 200, "{decision}");
    let wrong = json!({"name": "x", "role": "channel", "channels": ["appp"]});
    assert_eq!(
        code(&call_with_token(&client, ADMIN, "POST", "/v1/access/tokens", &wrong)),
        "unknown_channel"
    );
    let wrong =
        call_with_token(&client, ADMIN, "POST", "/v1/access/tokens", &json!({"name": "x", "role": "agnet"}));
    assert!(wrong.json()["detail"].as_str().unwrap().contains("did you mean agent?"), "{}", wrong.json());
    node.stop().unwrap();
}

#[test]
fn private_tags_are_visible_to_admins_and_the_owning_team() {
    let dir = tempfile::tempdir().unwrap();
    let playbook = PLAYBOOK.replace(
        "  - {id: usage_mb_30d, type: number}",
        "  - {id: usage_mb_30d, type: number}\n  - {id: income, type: int, private: true, owner_team: finance}",
    );
    let (node, client) = start_with_auth(dir.path(), &playbook, |_| {});
    call_with_token(
        &client,
        ADMIN,
        "PATCH",
        "/v1/customers/ann/tags",
        &json!({"source": "crm", "set": {"age": 31, "income": 4711}}),
    );
    let (_, agent) = token(&client, &json!({"name": "desk", "role": "agent"}));
    let (_, finance) = token(&client, &json!({"name": "desk", "role": "agent", "team": "finance"}));
    let (_, publisher) = token(&client, &json!({"name": "pub", "role": "publisher"}));
    let (_, marketer) = token(&client, &json!({"name": "mia", "role": "marketer"}));
    for (token, sees) in [(ADMIN, true), (&agent, false), (&finance, true)] {
        for path in ["/v1/customers/ann", "/v1/customers/ann/export"] {
            let reply = call_with_token(&client, token, "GET", path, &Json::Null);
            let text = String::from_utf8_lossy(&reply.body).into_owned();
            assert_eq!(reply.status, 200, "{text}");
            assert_eq!(text.contains("4711"), sees, "{path}: {text}");
            assert!(text.contains("31"), "{path}: other tags are shown");
        }
    }
    let view = call_with_token(&client, &agent, "GET", "/v1/customers/ann", &Json::Null).json();
    assert_eq!(
        (&view["tags"]["income"]["value"], &view["tags"]["income"]["hidden"]),
        (&Json::Null, &json!(true))
    );
    // Segment membership would reveal the tag.
    let segment = |token: &str, rule: &str| {
        call_with_token(&client, token, "GET", &format!("/v1/customers?segment={rule}"), &Json::Null)
    };
    assert_eq!(code(&segment(&publisher, "t.income%20%3E%204000")), "forbidden");
    assert_eq!(segment(ADMIN, "t.income%20%3E%204000").status, 200);
    let listed = segment(&publisher, "true").json();
    let counted = segment(&marketer, "true").json();
    assert_eq!((&listed["customers"], &listed["count"]), (&json!(["ann"]), &json!(1)));
    assert_eq!(
        (&counted["customers"], &counted["count"]),
        (&json!([]), &json!(1)),
        "marketers count, and see nobody"
    );
    node.stop().unwrap();
}

#[test]
fn a_marketer_stores_a_draft_and_a_publisher_activates_it() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, marketer) = token(&client, &json!({"name": "mia", "role": "marketer"}));
    let (_, publisher) = token(&client, &json!({"name": "pub", "role": "publisher"}));
    let file = json!({"name": "all.yaml", "text": PLAYBOOK.replace("\"240\"", "\"250\"")});
    let post = |token: &str, activate: bool| {
        call_with_token(
            &client,
            token,
            "POST",
            "/v1/playbooks",
            &json!({"files": [file], "activate": activate}),
        )
    };
    assert_eq!(code(&post(&marketer, true)), "forbidden");
    let id = post(&marketer, false).json()["id"].as_str().unwrap().to_owned();
    let path = format!("/v1/playbooks/{id}/activate");
    assert_eq!(call_with_token(&client, &marketer, "POST", &path, &Json::Null).status, 403);
    assert_eq!(call_with_token(&client, &publisher, "POST", &path, &Json::Null).status, 200);

    // Who did it, what was there before, and what did not happen.
    let audit = call_with_token(&client, ADMIN, "GET", "/v1/audit", &Json::Null).json();
    let entries = audit["entries"].as_array().unwrap();
    let done = &entries[0];
    let refused = &entries[1];
    assert_eq!(
        (&done["who"], &done["role"], &done["what"]),
        (&json!("pub"), &json!("publisher"), &json!("activatePlaybook"))
    );
    assert_eq!(
        (&done["after"], &done["status"], &done["from"]),
        (&json!(id), &json!(200), &json!("127.0.0.1")),
        "{done}"
    );
    assert!(done["before"].as_str().is_some_and(|before| before.len() == id.len()), "{done}");
    assert_eq!((&refused["who"], &refused["code"]), (&json!("mia"), &json!("forbidden")), "{refused}");
    let of_mia = call_with_token(&client, ADMIN, "GET", "/v1/audit?who=mia&limit=1", &Json::Null).json();
    assert_eq!(of_mia["entries"].as_array().unwrap().len(), 1);
    assert!(of_mia["next_cursor"].is_string());
    node.stop().unwrap();
}

#[test]
fn user_reads_are_audited_and_erasure_leaves_no_id() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, agent) = token(&client, &json!({"name": "desk-7", "role": "agent"}));
    let (_, channel) = token(&client, &json!({"name": "app", "role": "channel"}));
    const CUSTOMER: &str = "subscriber-49170555";
    let of_customer = |rest: &str| format!("/v1/customers/{CUSTOMER}{rest}");
    call_with_token(&client, &channel, "POST", &of_customer("/decisions"), &json!({"channel": "app"}));
    call_with_token(&client, &agent, "GET", &of_customer(""), &Json::Null);
    assert_eq!(call_with_token(&client, ADMIN, "DELETE", &of_customer(""), &Json::Null).status, 200);
    let audit =
        call_with_token(&client, ADMIN, "GET", &format!("/v1/audit?customer={CUSTOMER}"), &Json::Null);
    let audit_page = audit.json();
    let what: Vec<_> = audit_page["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| (&entry["who"], &entry["what"]))
        .collect();
    let expected =
        [(&json!("admin_token_file"), &json!("eraseCustomer")), (&json!("desk-7"), &json!("showCustomer"))];
    assert_eq!(what, expected, "programs don't look");
    assert!(!String::from_utf8_lossy(&audit.body).contains(CUSTOMER));
    node.stop().unwrap();
}

#[test]
fn token_calls_are_counted_and_cors_can_be_allowed() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with_auth(dir.path(), PLAYBOOK, |options| options.web_origins = "https://app.example".into());
    let (_, slow) = token(&client, &json!({"name": "slow", "role": "operator", "rate": 2}));
    let replies: Vec<Reply> =
        (0..20).map(|_| call_with_token(&client, &slow, "GET", "/v1/cluster", &Json::Null)).collect();
    assert_eq!(replies[0].headers["ratelimit-limit"], "2");
    assert_eq!(replies[0].headers["ratelimit-remaining"], "1");
    let refused = replies.iter().find(|reply| reply.status == 429).expect("twenty calls are more than two");
    assert_eq!(code(refused), "rate_limited");
    assert!(refused.headers["retry-after"].parse::<u64>().unwrap() >= 1);

    let bearer = format!("Bearer {ADMIN}");
    let page = |origin: &str| [("origin", origin.to_owned()), ("authorization", bearer.clone())];
    let send = |method: &str, headers: &[(&str, String)]| {
        let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (*name, &**value)).collect();
        client.send(method, "/v1/cluster", &headers, b"")
    };
    let allowed = send("GET", &page("https://app.example"));
    assert_eq!(
        (allowed.status, &*allowed.headers["access-control-allow-origin"]),
        (200, "https://app.example")
    );
    let foreign = send("GET", &page("https://evil.example"));
    assert_eq!((foreign.status, code(&foreign)), (403, "foreign_origin".to_owned()));
    assert!(!foreign.headers.contains_key("access-control-allow-origin"));
    let asks_first =
        [("origin", "https://app.example".to_owned()), ("access-control-request-method", "GET".to_owned())];
    let cors_reply = send("OPTIONS", &asks_first);
    assert_eq!(cors_reply.status, 204);
    assert!(cors_reply.headers["access-control-allow-headers"].contains("authorization"));
    node.stop().unwrap();
}

#[test]
fn a_stream_ends_with_the_token_that_began_it() {
    use std::io::{Read, Write};
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (id, reader) = token(&client, &json!({"name": "dwh", "role": "reader"}));
    let mut stream = std::net::TcpStream::connect(client.0).unwrap();
    stream.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
    let request =
        format!("GET /v1/facts?follow=true HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {reader}\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut head = [0; 12];
    stream.read_exact(&mut head).unwrap();
    assert_eq!(&head, b"HTTP/1.1 200");
    assert_eq!(
        call_with_token(&client, ADMIN, "DELETE", &format!("/v1/access/tokens/{id}"), &Json::Null).status,
        200
    );
    // It would go on for ever.
    let _ = stream.read_to_end(&mut Vec::new()).map_err(|error| {
        assert_ne!(error.kind(), std::io::ErrorKind::WouldBlock, "the stream goes on");
    });
    node.stop().unwrap();
}

mod slow {
    use super::*;

    #[test]
    fn every_route_admits_exactly_the_roles_with_its_right() {
        let dir = tempfile::tempdir().unwrap();
        let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
        // The partner is the one that `filled` paths name.
        for role in ROLES.map(|role| if role == "partner" { "partner:x" } else { role }) {
            let (_, secret) = token(&client, &json!({"name": role, "role": role}));
            let known = Role::parse(role).unwrap();
            for route in ROUTES.iter() {
                let reply = call_with_token(
                    &client,
                    &secret,
                    route.method.as_str(),
                    &example_path(route),
                    &Json::Null,
                );
                let is_refused = reply.status == 403 && code(&reply) == "forbidden";
                let at = format!("{role}: {} {}: {}", route.method.as_str(), route.path, reply.status);
                assert_ne!(reply.status, 401, "{at}");
                assert_eq!(is_refused, !known.has_right(route.right), "{at}");
                if is_refused {
                    let response_body = reply.json();
                    let detail =
                        response_body["detail"].as_str().or(response_body["reason"].as_str()).unwrap();
                    assert!(
                        detail.contains(route.right.as_str()) && detail.contains("admin"),
                        "{at}: {detail}"
                    );
                }
            }
        }
        node.stop().unwrap();
    }

    #[test]
    fn only_health_sign_in_and_signed_links_work_without_a_token() {
        let dir = tempfile::tempdir().unwrap();
        let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
        let check = |method: &str, path: &str, headers: &[(&str, &str)]| {
            let reply = client.send(method, path, headers, b"");
            let is_health =
                ROUTES.iter().any(|route| route.right == Right::Health && example_path(route) == path);
            assert_eq!(reply.status == 401, !is_health, "{method} {path} {headers:?}: {}", reply.status);
            assert_eq!(reply.headers.contains_key("www-authenticate"), !is_health, "{method} {path}");
        };
        for route in ROUTES.iter() {
            for method in ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"] {
                check(method, &example_path(route), &[]);
            }
        }
        for path in ["/", "/v1", "/v1/facts?follow=true", "/healthz/..", "//healthz", "/HEALTHZ"] {
            check("GET", path, &[]);
        }
        for path in
            ["/console", "/console/customers/ann", "/console/operations", "/console/settings/versions"]
        {
            let reply = client.send("GET", path, &[], b"");
            let leads_to = reply.headers.get("location").map_or("", String::as_str);
            assert!(
                reply.status == 303 && leads_to.starts_with("/console/sign-in"),
                "{path}: {} {leads_to}",
                reply.status
            );
        }
        assert_eq!(client.send("GET", "/console/sign-in", &[], b"").status, 200);
        assert_eq!(client.send("GET", "/l/made-up", &[], b"").status, 404);
        check("GET", "/v1/cluster", &[("authorization", "Basic YWRtaW46YWRtaW4=")]);
        check("GET", "/v1/cluster", &[("authorization", "Bearer ")]);
        check("GET", "/v1/cluster", &[("authorization", "Bearer rapport_made_up")]);
        assert_eq!(
            call_with_token(&client, ADMIN, "GET", "/v1/cluster", &Json::Null).json()["access"],
            "tokens"
        );
        node.stop().unwrap();
    }
}
