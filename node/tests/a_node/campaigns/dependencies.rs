//! What uses the playbook's items, and what changing them breaks.

use super::DAY;
use super::tenant::Tenant;
use crate::opt_outs::site::ok;
use crate::{Json, json};

const START: &str = "2031-04-07T10:00";

fn edit(section: &str, id: &str, item: &Json) -> Json {
    json!({"section": section, "id": id, "action": "replace", "item": item})
}

fn publish(tenant: &Tenant, edits: &[Json]) -> Json {
    tenant.post("/v1/playbooks/edits", &json!({"edits": edits, "activate": true}))["playbook"].take()
}

/// `KIND ID CODE` of each entry, as far as it has them.
fn summary(list: &Json) -> String {
    let describe = |usage: &Json| {
        Vec::from_iter(["kind", "id", "code"].iter().filter_map(|key| usage[*key].as_str())).join(" ")
    };
    Vec::from_iter(list.as_array().into_iter().flatten().map(describe)).join(", ")
}

fn page(tenant: &Tenant, path: &str) -> String {
    String::from_utf8_lossy(&ok(&tenant.client().get(&format!("/console/{path}"))).body).into_owned()
}

fn offer() -> Json {
    json!({"purpose": "marketing", "value": {"clv": 1}, "rules": {"eligible": "t.score > 1"}, "content": {"sms": {"text": "New"}}})
}

/// Publishes an offer, an audience and a journey, and schedules runs that use them. Returns the version before that.
fn with_scheduled_runs() -> (Tenant, String) {
    let tenant = Tenant::start(1, DAY, "");
    let first = tenant.client().get("/v1/playbooks").json()["active"].as_str().unwrap().to_owned();
    let ignored = json!({"after": "3d", "then": "end"});
    let step = json!({"id": "pitch", "offer": "extra", "on_accept": "end", "on_reject": "end", "on_ignore": ignored});
    let journey = json!({"entry": {"on": "renewal.due", "when": "in_audience('top')"}, "steps": [step]});
    let audience = edit("audiences", "top", &json!({"match": "t.score > 2"}));
    publish(&tenant, &[edit("offers", "extra", &offer()), audience, edit("journeys", "upsell", &journey)]);
    tenant.begin("only", &json!({"start": START, "offers": ["extra"]}));
    tenant.begin("both", &json!({"start": START, "offers": ["sale", "extra"]}));
    tenant.begin("few", &json!({"start": START, "audience": "top"}));
    tenant.post("/v1/campaigns", &json!({"run": "enter", "start": START, "journey": "upsell"}));
    (tenant, first)
}

#[test]
fn offers_audiences_journeys_and_channels_list_what_uses_them() {
    let (tenant, _) = with_scheduled_runs();
    let users = |section: &str, id: &str| {
        summary(
            &tenant.client().get(&format!("/v1/playbooks/active/uses?section={section}&id={id}")).json()["uses"]
                [0]["used_by"],
        )
    };
    assert_eq!(users("offers", "extra"), "campaign only, campaign both, journey upsell");
    assert_eq!(users("offers", "linked"), "");
    assert_eq!(users("audiences", "top"), "campaign few, journey upsell");
    assert_eq!(users("journeys", "upsell"), "campaign enter");
    tenant.change("only", "end");
    assert_eq!(
        users("channels", "sms"),
        "campaign both, campaign few, journey renewal, offer extra, offer linked, offer sale"
    );
    for (path, run) in [
        ("offers/id/extra", "both"),
        ("audiences/id/top", "few"),
        ("journeys/id/upsell", "enter"),
        ("settings/channels", "few"),
    ] {
        assert!(page(&tenant, path).contains(&format!("/campaigns/id/{run}")), "{path}");
    }
    tenant.stop();
}

#[test]
fn archiving_an_offer_names_the_campaigns_and_journeys_that_it_breaks() {
    let (tenant, _) = with_scheduled_runs();
    tenant.populate([1.0, 2.0, 3.0]);
    let mut archived = offer();
    archived["valid"] = json!({"to": DAY});
    let edits = json!({"edits": [edit("offers", "extra", &archived)]});
    let expected =
        "campaign only cannot_send, campaign both offer_unavailable, journey upsell offer_unavailable";
    let review = tenant.post("/v1/playbooks/edits/check", &edits);
    assert_eq!(summary(&review["playbook"]["breaks"]), expected);
    assert_eq!(review["impact"]["offers"], json!([{"offer": "extra", "gains": 0, "loses": 2}]));

    tenant.post("/v1/drafts/tidy/edits", &edits);
    let unrelated = [edit("offers", "other", &offer())];
    let review = tenant.post("/v1/playbooks/edits/check", &json!({"edits": unrelated}));
    assert_eq!(review["impact"]["offers"], json!([{"offer": "other", "gains": 2, "loses": 0}]));
    publish(&tenant, &unrelated);
    assert!(page(&tenant, "drafts/id/tidy").contains("/campaigns/id/only"));
    assert_eq!(summary(&tenant.post("/v1/drafts/tidy/publish", &json!({}))["breaks"]), expected);
    assert_eq!(summary(&tenant.show("only")["warnings"]), "cannot_send");
    assert!(page(&tenant, "campaigns/id/only").contains("Offer extra is archived"));

    // A later change is not blamed, and restoring the offer repairs the run.
    assert_eq!(summary(&publish(&tenant, &[edit("offers", "third", &offer())])["breaks"]), "");
    publish(&tenant, &[edit("offers", "extra", &offer())]);
    assert_eq!(summary(&tenant.show("only")["warnings"]), "");
    tenant.stop();
}

#[test]
fn a_rollback_names_what_it_breaks_and_scheduled_campaigns_show_it() {
    let (tenant, first) = with_scheduled_runs();
    let expected = "campaign only cannot_send, campaign both offer_unavailable, campaign few cannot_send, \
        campaign enter cannot_send, journey upsell offer_unavailable";
    assert_eq!(
        summary(&tenant.client().get(&format!("/v1/playbooks/{first}/breaks")).json()["breaks"]),
        expected
    );
    assert!(page(&tenant, "settings/versions/1").contains("/campaigns/id/few"));
    assert_eq!(
        summary(&tenant.post(&format!("/v1/playbooks/{first}/activate"), &json!({}))["breaks"]),
        expected
    );
    for (run, missing) in [("only", "extra"), ("both", "extra"), ("few", "top"), ("enter", "upsell")] {
        let run = tenant.show(run);
        assert!(run["state"] == "waiting" && run["warnings"].to_string().contains(missing), "{run}");
    }
    tenant.stop();
}

#[test]
fn a_recurring_run_warns_of_a_cap_that_would_skip_its_rounds() {
    let tenant = Tenant::start(1, DAY, "");
    let cases = json!([
        [{"every": "week"}, 1, {"rolling": "7d"}, true],
        [{"every": "week"}, 1, {"rolling": "6d"}, false],
        [{"every": "week"}, 2, {"rolling": "7d"}, false],
        [{"every": "week"}, 1, {"calendar": "week"}, false],
        [{"every": "week"}, 4, {"calendar": "month"}, true],
        [{"every": "week", "end": "2031-05-31"}, 4, {"calendar": "month"}, false],
        [{"every": "month"}, 1, {"rolling": "30d"}, true],
        [{"every": "week", "offers": ["linked"]}, 1, {"rolling": "7d"}, false],
        [{}, 1, {"rolling": "7d"}, false]
    ]);
    let cap = |limit: &Json, window: &Json| {
        [edit("caps", "pressure", &json!({"match": "c.offer == 'sale'", "limit": limit, "window": window}))]
    };
    for case in cases.as_array().unwrap() {
        publish(&tenant, &cap(&case[1], &case[2]));
        let mut body = Tenant::body("weekly", &case[0]);
        body["start"] = START.into();
        let run = tenant.post("/v1/campaigns?dry_run=true", &body);
        assert_eq!(summary(&run["warnings"]).contains("cap_collision"), case[3], "{case}");
    }
    tenant.begin("fortnightly", &json!({"start": START, "every": "14d"}));
    let stricter = publish(&tenant, &cap(&json!(1), &json!({"rolling": "14d"})));
    assert_eq!(summary(&stricter["breaks"]), "campaign fortnightly cap_collision");
    tenant.stop();
}
