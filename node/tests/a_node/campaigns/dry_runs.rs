//! A dry run as a partitioned scan.

use super::{DAY, Tenant, json};
use tests::harness::until;

#[test]
fn all_nodes_count_what_the_paged_route_and_the_run_find_with_its_control_group() {
    let tenant = Tenant::start(3, DAY, "");
    tenant.populate((0..150).map(f64::from));
    let body = json!({"run": "spring", "channel": "sms", "offers": ["sale"], "segment": "t.score < 60", "control_share": 0.3});
    let id = tenant.post("/v1/reach/counts", &body)["job"]["id"].take();
    let path = format!("/v1/reach/counts/{}", id.as_str().unwrap());
    let count = until("the count is complete", || {
        Some(tenant.nodes.clients[2].get(&path).json()).filter(|count| count["job"]["state"] == "complete")
    });
    let reach = &count["reach"];
    let by_node = count["job"]["walked_by_node"].as_object().unwrap();
    assert!(by_node.values().all(|scanned| scanned.as_u64() <= Some(150 * 45 / 100)), "{count}");
    assert!(reach["customers"] == 60 && reach["out"]["holdout"].as_u64() > Some(5), "{count}");
    let mut page = tenant.post("/v1/reach", &body);
    page["examples"] = json!([]);
    assert_eq!(&page, reach);
    tenant.begin("spring", &body);
    let counts = tenant.ended("spring")["counts"].take();
    assert_eq!(
        ["delivered", "parts", "reasons"].map(|name| &counts[name]),
        ["gets_now", "parts", "out"].map(|name| &reach[name])
    );
    tenant.stop();
}

#[test]
fn a_dry_run_for_a_journey_applies_its_entry_rule_its_reentry_and_the_control_group() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.populate((0..20).map(f64::from));
    let mut body =
        json!({"run": "renew", "channel": "sms", "journey": "renewal", "offers": null, "control_share": 0.3});
    let reach = tenant.post("/v1/reach", &body);
    assert!(reach["could_get"] == 17 && reach["out"]["entry_condition"] == 3, "{reach}");
    tenant.begin("renew", &body);
    let counts = tenant.ended("renew")["counts"].take();
    assert_eq!([&reach["gets_now"], &reach["out"]], [&counts["entered"], &counts["reasons"]]);
    assert_eq!(tenant.post("/v1/reach", &body)["out"]["entered_before"], counts["entered"]);
    body["journey"] = json!("renewl");
    assert_eq!(tenant.client().json("POST", "/v1/reach", &body).json()["code"], "unknown_journey");
    tenant.stop();
}

#[test]
fn dry_runs_are_audited_but_not_listed_as_changes() {
    let tenant = Tenant::start(1, DAY, "");
    let body = json!({"run": "spring", "channel": "sms"});
    tenant.post("/v1/campaigns?dry_run=true", &body);
    tenant.client().json(
        "POST",
        "/v1/playbooks?dry_run=true",
        &json!({"files": [{"name": "a.yaml", "text": "tags: []"}]}),
    );
    tenant.client().json("PUT", "/v1/campaign-drafts/spring", &body);
    let entries = |query: &str| tenant.client().get(&format!("/v1/audit{query}")).json()["entries"].take();
    let all = entries("");
    let changes = entries("?changes=true");
    assert_eq!(all.as_array().unwrap().iter().filter(|entry| entry["dry_run"] == true).count(), 2, "{all}");
    assert!(changes[0]["what"] == "saveCampaignDraft" && changes[1].is_null(), "{changes}");
    tenant.stop();
}
