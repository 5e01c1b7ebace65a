//! `campaign_approvals`, through the API.

use super::team::Team;
use crate::{Json, json};
use tests::harness::until;

const DRAFT: &str = "/v1/campaign-drafts/d";
const FOUR_EYES: &str = "campaign_approvals: 1\n";

fn campaign(changes: &Json) -> Json {
    let mut body =
        json!({"run": "spring", "channel": "sms", "offers": ["sale"], "audience": "target", "budget": 9});
    body.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    body
}

fn act(team: &Team, name: &str, verb: &str) -> Json {
    team.call(name, "POST", &format!("{DRAFT}/{verb}"), &json!({}))
}

/// The error's code; null if Ann could launch it.
fn launch(team: &Team, body: &Json) -> Json {
    team.call("ann", "POST", "/v1/campaigns", body)["code"].take()
}

fn approve(team: &Team, body: &Json) {
    team.ok("ann", "PUT", DRAFT, body);
    assert_eq!(act(team, "pat", "approve")["approvals_missing"], 0);
}

#[test]
fn a_campaign_needs_another_person_for_exactly_its_settings_texts_and_audience() {
    let team = Team::with_links(FOUR_EYES);
    let body = campaign(&json!({"start": "2100-01-01T10:00"}));
    let with = |changes: Json| {
        let mut changed = body.clone();
        changed.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        changed
    };
    assert_eq!(launch(&team, &body), "not_approved");
    assert_eq!(team.ok("ann", "PUT", DRAFT, &body)["approvals_missing"], 1);
    act(&team, "mia", "submit");
    assert_eq!(
        [&act(&team, "ann", "approve")["code"], &act(&team, "mia", "approve")["code"]],
        ["own_campaign", "forbidden"]
    );
    assert_eq!(act(&team, "pat", "approve?version=old")["code"], "draft_conflict");
    assert_eq!(launch(&team, &body), "not_approved");
    act(&team, "pat", "approve");
    assert_eq!(act(&team, "pat", "approve")["approved_by"], json!(["pat"]));
    let changes = [
        json!({"budget": 10}),
        json!({"audience": "adults"}),
        json!({"start": null}),
        json!({"run": "other"}),
    ];
    for change in &changes {
        assert_eq!(launch(&team, &with(change.clone())), "not_approved", "{change}");
    }
    for (from, to) in [("Hallo", "Servus"), ("t.age >= 18", "t.age >= 16")] {
        team.publish_with(from, to);
        assert_eq!(launch(&team, &body), "not_approved", "{to}");
        assert_eq!(team.get("/v1/campaign-drafts")["drafts"][0]["approvals_missing"], 1);
    }
    team.publish_with("cost: 0.05", "cost: 0.06");
    team.ok("pat", "POST", &format!("{DRAFT}/reject"), &json!({"reason": "Not yet"}));
    assert_eq!(launch(&team, &body), "not_approved");
    approve(&team, &body);
    assert_eq!([launch(&team, &body), launch(&team, &body)], [Json::Null, Json::Null]);
    assert_eq!(team.get("/v1/campaign-drafts")["drafts"], json!([]), "an approval is used once");

    assert_eq!(launch(&team, &with(json!({"rate": 5, "title": "Spring"}))), Json::Null);
    assert_eq!(launch(&team, &with(json!({"budget": 10}))), "not_approved");
    assert_eq!(
        team.call("ann", "POST", "/v1/campaigns?replace=true", &campaign(&json!({})))["code"],
        "not_approved"
    );
    approve(&team, &with(json!({"budget": 10})));
    assert_eq!(team.ok("ann", "POST", "/v1/campaigns", &with(json!({"budget": 10})))["budget"], 10);
    for verb in ["pause", "resume", "end"] {
        team.ok("ann", "POST", &format!("/v1/campaigns/spring/{verb}"), &json!({}));
    }
    team.stop();
}

#[test]
fn a_run_waits_while_its_text_differs_from_the_approved_one() {
    let team = Team::with_links(FOUR_EYES);
    let body = campaign(&json!({}));
    approve(&team, &body);
    team.ok("ann", "POST", "/v1/holds", &json!({"scope": "channel", "id": "sms", "reason": "a test"}));
    assert_eq!(launch(&team, &body), Json::Null);
    assert_eq!(team.publish_with("Hello", "Hi")["breaks"][0]["code"], "needs_approval");
    team.ok("ann", "DELETE", "/v1/holds/channel:sms", &Json::Null);
    let run = until("the run is blocked", || {
        Some(team.get("/v1/campaigns/spring")).filter(|run| !run["trouble"].is_null())
    });
    assert_eq!([&run["warnings"][0]["code"], &run["counts"]["asked"]], [&json!("needs_approval"), &json!(0)]);
    assert_eq!(team.ok("ann", "POST", "/v1/campaigns", &body)["warnings"][1]["code"], "needs_approval");

    let review = team.open("ann", "/console/campaigns/new?draft=spring&step=4");
    team.press("ann", review.lacks("Apply changes"), &[("do", "submit")]);
    let review = team.open("pat", &review.path);
    team.press("pat", review.has("Hi Kim").has("Approve and"), &[("do", "launch")]);
    assert_eq!(team.received(4)[1], "+491705550101 Hi Kim");
    team.stop();
}

#[test]
fn tests_go_only_to_test_recipients_and_a_rollback_does_not_lift_the_requirement() {
    let team = Team::with_links("");
    let test = |name: &str, to: &str| {
        let body = json!({"offer": "sale", "channel": "sms", "to": to});
        team.call(name, "POST", "/v1/customers/preview/test-messages", &body)
    };
    assert_eq!(test("ann", "+491705550199")["result"], "sent");
    let first = team.get("/v1/playbooks/active")["id"].take();
    team.publish_with("explore:", "campaign_approvals: 1\nexplore:");
    team.ok("admin", "POST", "/v1/test-recipients", &json!({"name": "Ann", "to": "+491705550198"}));
    assert_eq!(test("ann", "+491705550198")["result"], "sent");
    team.open("ann", "/console/offers/id/sale").lacks("Send test to");
    team.ok("ann", "POST", &format!("/v1/playbooks/{}/activate", first.as_str().unwrap()), &json!({}));
    for name in ["ann", "admin"] {
        assert_eq!(test(name, "+491705550199")["code"], "forbidden");
    }
    assert_eq!(launch(&team, &campaign(&json!({}))), "not_approved");
    team.stop();
}
