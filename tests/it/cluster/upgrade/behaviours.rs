//! What a release does differently once the upgrade is finalised. Unlike a [feature](super::features), none of this is refused before.

use super::features::publish_file;
use super::wait_for_playbook;
use crate::cluster::fleet::Fleet;
use crate::harness::{Client, Reply};
use crate::playbooks::active;
use playbook::base::version::ClusterVersion;
use serde_json::{Value as Json, json};

/// Add a row for each new behaviour, and delete it once its release is the previous one.
const BEHAVIOURS: &[Behaviour] = &[
    Behaviour { since: ClusterVersion::V7, name: "an erasure keeps an objection", is_seen: keeps_objection },
    Behaviour { since: ClusterVersion::V7, name: "a stopped file is listed", is_seen: lists_stopped_file },
    Behaviour { since: ClusterVersion::V7, name: "an unreadable word is listed", is_seen: lists_word },
    Behaviour { since: ClusterVersion::V7, name: "an import has a checkpoint", is_seen: keeps_checkpoint },
    Behaviour { since: ClusterVersion::V7, name: "an undone line stays so", is_seen: keeps_line_undone },
    Behaviour { since: ClusterVersion::V7, name: "a promise reserves its cost", is_seen: reserves_reward },
    Behaviour { since: ClusterVersion::V7, name: "older files are published", is_seen: records_publication },
    Behaviour { since: ClusterVersion::V7, name: "the cookie is sealed", is_seen: seals_cookie },
];

struct Behaviour {
    since: ClusterVersion,
    name: &'static str,
    /// Takes a node of the new release, and a name that nothing has yet.
    is_seen: fn(&Client, &str) -> bool,
}

/// `node` must run the new release.
pub fn assert_absent(fleet: &Fleet, node: usize, version: ClusterVersion) {
    let client = fleet.node(node).client();
    publish_bonus(fleet, client, "mixed");
    for Behaviour { name, is_seen, .. } in added_in(version) {
        assert!(!is_seen(client, "mixed"), "{name}, although the upgrade is not finalised");
    }
}

pub fn assert_present(fleet: &Fleet, version: ClusterVersion) {
    let client = fleet.node(0).client();
    publish_bonus(fleet, client, "finalised");
    for Behaviour { name, is_seen, .. } in added_in(version) {
        assert!(is_seen(client, "finalised"), "expected that {name}");
    }
}

fn added_in(version: ClusterVersion) -> impl Iterator<Item = &'static Behaviour> {
    BEHAVIOURS.iter().filter(move |behaviour| behaviour.since == version)
}

fn keeps_objection(client: &Client, name: &str) -> bool {
    let path = format!("/v1/customers/{name}-objector");
    let opt_out = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    client.json("PUT", &format!("{path}/consents"), &opt_out).ok();
    client.send("DELETE", &path, &[], b"").ok()["keeps_objection"] == true
}

/// The file is stopped in either case.
fn lists_stopped_file(client: &Client, name: &str) -> bool {
    let rows = String::from_iter((0..50).map(|number| format!("{name}-{number},old\n")));
    let refusal = import(client, "tags", &format!("customer,age\n{rows}"));
    assert_eq!(refusal.json()["code"], "import_stopped", "{refusal}");
    client.get("/v1/imports").ok()["stopped"][0]["kind"] == "tags"
}

fn lists_word(client: &Client, name: &str) -> bool {
    let row = |number, state| format!("{name}-chooser{number},marketing,any,{state}\n");
    let rows = [row(0, "granted"), row(1, "granted"), row(2, "perhaps")].concat();
    import(client, "consents", &format!("customer,purpose,channel,state\n{rows}")).ok();
    client.get("/v1/imports").ok()["unreadable_words"][0]["word"] == "perhaps"
}

fn keeps_checkpoint(client: &Client, name: &str) -> bool {
    let post = |body: Json| client.json("POST", "/v1/imports/events/checkpoint", &body).ok();
    post(json!({"import": "a1", "position": name}));
    post(json!({"import": "a1"}))["position"] == name
}

fn keeps_line_undone(client: &Client, name: &str) -> bool {
    let customer = format!("{name}-buyer");
    for state in ["done", "undone", "done"] {
        let table = format!("customer,product,at,state\n{customer},cable,2025-06-10,{state}\n");
        assert_eq!(import(client, "purchases", &table).ok()["rejected_count"], 0);
    }
    client.view(&customer)["holdings"][0].is_null()
}

/// The budget has room for one promise.
fn publish_bonus(fleet: &Fleet, client: &Client, name: &str) {
    let text = format!(
        "events: [{{type: {name}.paid}}]
orders: [{{id: {name}-reward, to: fulfilment, cost: '2', budget: {{amount: 3}}}}]
offers:
  - {{id: {name}-bonus, value: {{clv: 1}}, channels: [showroom], rules: {{eligible: \"t.mobile == '{name}'\"}},
     accepted_by: {{event: {name}.paid, within: 1d}}, order: {name}-reward}}"
    );
    publish_file(client, &format!("{name}-bonus.yaml"), &text).ok();
    wait_for_playbook(fleet);
}

fn reserves_reward(client: &Client, name: &str) -> bool {
    let is_promised = |number: &usize| {
        let customer = format!("{name}-payer{number}");
        client.grant(&customer);
        client.tag(&customer, &json!({"mobile": name})).ok();
        let request = json!({"channel": "showroom", "offers": [format!("{name}-bonus")]});
        client.decide(&customer, &request).ok()["items"][0].is_object()
    };
    let promises = (0..4).filter(is_promised).count();
    assert!([1, 4].contains(&promises), "{promises} promises");
    promises == 1
}

fn records_publication(client: &Client, name: &str) -> bool {
    let files = client.get(&format!("/v1/playbooks/{}/files", active(client))).ok()["files"].take();
    publish_file(client, "undone.yaml", &format!("tags: [{{id: {name}, type: int}}]")).ok();
    client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();

    let history = client.get("/v1/playbooks").ok();
    history["activations"].as_array().unwrap().last().unwrap()["is_rollback"] == false
}

fn seals_cookie(client: &Client, name: &str) -> bool {
    let created = client.json("POST", "/v1/access/tokens", &json!({"name": name, "role": "reader"})).ok();
    let token = created["token"].as_str().unwrap();
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    let reply = client.send("POST", "/console/sign-in", &headers, format!("form=f&token={token}").as_bytes());

    let cookie = reply.header("set-cookie");
    assert!(cookie.starts_with("rapport_session="), "{:?}", reply.headers);
    !cookie.contains(token)
}

fn import(client: &Client, kind: &str, table: &str) -> Reply {
    client.send("POST", &format!("/v1/imports/{kind}"), &[("content-type", "text/csv")], table.as_bytes())
}
