//! Edits that would lose a protection are named, and are activated only once that is accepted.

mod generated;

use crate::{Json, RawClient, Reply, counts, json};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const PHONE: &str = "+491705550100";
const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin}
tags: [{id: phone, type: string}, {id: due_on, type: time}, {id: in_debt, type: bool}]
events: [{type: overdue}, {type: payment}, {type: spare_event}]
audiences: [{id: exempt, list: true}]
pauses: [{id: debtors, when: "has(t.in_debt) && t.in_debt"}]
channels: {sms: {kind: file, path: sent.ndjson, to: t.phone}, app: {kind: inbound}}
blocklists: [{id: dnd, kind: phone, channels: [sms]}]
suppress: [{on: rejected, scope: offer, then: forever}]
offers:
  - {id: pack, title: Data, value: {clv: 9}, content: {app: {title: More data}, sms: {text: More data}}}
  - {id: spare_offer, title: Spare, value: {clv: 1}, channels: [app], rules: {eligible: "false"}, content: {app: {title: Spare}}}
journeys:
  - id: dunning
    purpose: service
    entry: {on: overdue}
    exit_on: [{on: payment}]
    steps:
      - {id: rest, wait: {for: 1d}, then: check}
      - {id: check, branch: [{when: "in_audience('exempt')", then: end}, {then: remind}]}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: Please pay}}, then: end}
"#;

#[test]
fn a_renamed_blocklist_is_refused_and_keeps_blocking() {
    let operator = Operator::start();
    let renamed = PLAYBOOK.replace("id: dnd", "id: register");
    assert_eq!(operator.check(&renamed), "", "nothing is imported yet");
    operator.client.json("POST", "/v1/blocklists/dnd", &json!({"add": [PHONE]})).ok();
    let is_listed = |list: &str| {
        operator
            .client
            .json("POST", &format!("/v1/blocklists/{list}/lookup"), &json!({"address": PHONE}))
            .ok()["listed"]
            == true
    };

    assert_eq!(operator.check(&renamed), "blocklist dnd values_hidden lost");
    assert!(operator.refusal(&renamed).contains("blocks nobody"));
    assert!(is_listed("dnd"));

    operator.publish(&renamed, &json!({"accept_breaks": true})).ok();
    assert!(!is_listed("register"));
    operator.stop();
}

#[test]
fn pauses_and_quiet_hours_use_their_audience_and_protect_their_tag() {
    let operator = Operator::start();
    let text = PLAYBOOK.replace("has(t.in_debt) && t.in_debt", "in_audience('exempt')")
        + "quiet_hours: [{match: \"t.in_debt || in_audience('exempt')\", local: ['20:00-08:00']}]\n";
    operator.publish(&text, &json!({})).ok();

    let uses = operator.client.get("/v1/playbooks/active/uses?section=audiences&id=exempt").ok().to_string();
    assert!(uses.contains("debtors") && uses.contains("quiet_hours"), "{uses}");
    assert!(operator.refusal(&text.replace("in_debt", "owes")).contains("in_debt"));
    operator.stop();
}

#[test]
fn a_new_formula_and_a_life_cycle_that_moves_nobody_break_nothing() {
    let operator = Operator::start();
    operator.send_event("payment");
    let text = PLAYBOOK.replace("tags: [", "tags: [{id: has_bill, type: bool, formula: has(t.due_on)}, {id: stage, type: enum, values: [good, late]}, ")
        + "lifecycle: {tag: stage, stages: [good, late], moves: [{from: good, to: late, when: days_since(t.due_on) > 30}]}\n";

    assert_eq!(operator.check(&text), "");
    operator.stop();
}

#[test]
fn a_renamed_stock_is_refused() {
    let operator = Operator::start();
    let text = format!(
        "{PLAYBOOK}caps: [{{id: stock, match: \"c.offer == 'pack'\", subject: offer_total, counts: accepted, limit: 1, window: {{calendar: month}}}}]\n"
    );
    operator.publish(&text, &json!({})).ok();

    assert!(operator.refusal(&text.replace("id: stock", "id: units")).contains("stock"));
    operator.stop();
}

#[test]
fn a_price_of_zero_and_a_kpi_that_stops_a_journey_are_named() {
    let operator = Operator::start();
    let text = PLAYBOOK
        .replace("title: Data,", "title: Data, price: 10,")
        .replace("{clv: 1}", "{clv: 1, reach: 1}")
        + "  - {id: save, entry: {on: spare_event}, steps: [{id: offer, offer: pack, on_ignore: {after: 1d, then: end}}]}\n"
        + "kpi: {active: clv}\n";
    operator.publish(&text, &json!({})).ok();

    assert_eq!(operator.check(&text.replace("price: 10", "price: 11")), "");
    assert_eq!(operator.check(&text.replace("price: 10", "price: 0")), "offer pack large_price_change");
    let switched = operator.check(&text.replace("active: clv", "active: reach"));
    assert!(switched.contains("journey save"), "{switched}");
    operator.stop();
}

#[test]
fn a_renamed_event_is_refused_while_a_journey_waits_for_it() {
    let operator = Operator::start();
    let renamed = PLAYBOOK.replace("payment", "paid");
    assert_eq!(operator.check(&renamed), "", "nobody is in the journey yet");
    operator.send_event("overdue");

    assert_eq!(operator.check(&renamed), "event payment still_used lost");
    assert!(operator.refusal(&renamed).contains("journey dunning"));
    operator.send_event("payment");
    assert_eq!(operator.reminders_after_a_day(), 0);
    assert_eq!(operator.check(&renamed), "", "the customer has left");
    operator.stop();
}

#[test]
fn a_deleted_list_is_refused_while_an_older_journey_version_reads_it() {
    let operator = Operator::start();
    operator.client.json("POST", "/v1/audiences/exempt", &json!({"add": ["ann"]})).ok();
    operator.send_event("overdue");
    let without_rule = PLAYBOOK.replace("in_audience('exempt')", "has(t.due_on)");
    assert_eq!(operator.publish(&without_rule, &json!({})).ok()["breaks"], Json::Null);

    let deleted = without_rule.replace("audiences: [{id: exempt, list: true}]", "");
    let reused = without_rule.replace("list: true", "match: has(t.due_on)");
    for text in [&deleted, &reused] {
        assert_eq!(operator.check(text), "audience exempt values_hidden lost");
        assert!(operator.refusal(text).contains("journey dunning"));
    }
    assert_eq!(operator.reminders_after_a_day(), 0);

    operator.publish(&deleted, &json!({"accept_breaks": true})).ok();
    assert_eq!(operator.check(&without_rule), "audience exempt values_revived");
    operator.stop();
}

#[test]
fn a_renamed_offer_is_refused_but_withdrawing_it_is_not() {
    let operator = Operator::start();
    operator.reject_pack();
    let renamed = PLAYBOOK.replace("id: pack, title: Data", "id: bundle, title: Bundle");
    assert_eq!(operator.check(&renamed), "offer pack values_hidden lost");
    let refusal = operator.refusal(&renamed);
    assert!(
        refusal.contains("refusals") && refusal.contains("titles and texts can change freely"),
        "{refusal}"
    );
    assert_eq!(operator.decide()["items"], json!([]));

    let replaced = renamed.replace("More data", "More calls");
    assert_eq!(summary(&operator.publish(&replaced, &json!({})).ok()["breaks"]), "offer pack values_hidden");
    assert_eq!(operator.decide()["items"][0]["offer"], "bundle");
    operator.stop();
}

#[test]
fn a_corrected_zone_is_refused_once_dates_are_stored() {
    let operator = Operator::start();
    let corrected = PLAYBOOK.replace("Europe/Berlin", "Europe/Lisbon");
    assert_eq!(operator.check(&corrected), "");
    operator.set_tags(&json!({"due_on": "2031-01-31T00:00:00+01:00"}));

    assert_eq!(operator.check(&corrected), "tenant zone values_hidden lost");
    assert!(operator.refusal(&corrected).contains("import the dates again"));
    operator.stop();
}

#[test]
fn only_used_ids_break_and_only_protections_need_acceptance() {
    let operator = Operator::start();
    operator.reject_pack();
    operator.send_event("overdue");
    operator.set_tags(&json!({"in_debt": true, "due_on": "2031-01-31T00:00:00Z"}));
    for (from, to, expected) in [
        ("title: Data", "title: Bundle", ""),
        ("Please pay", "Kindly pay", ""),
        ("spare_offer", "other", ""),
        ("spare_event", "other", ""),
        ("debtors", "other", ""),
        ("due_on", "due_at", "tag due_on values_hidden"),
        ("in_debt", "owes", "tag in_debt values_hidden lost"),
        ("dunning", "other", "journey dunning values_hidden lost"),
        ("exempt", "other", "audience exempt still_used lost"),
    ] {
        assert_eq!(operator.check(&PLAYBOOK.replace(from, to)), expected, "{from}");
    }
    operator.stop();
}

#[test]
fn rollbacks_are_never_refused() {
    let operator = Operator::start();
    let first = operator.client.get("/v1/playbooks").ok()["active"].as_str().unwrap().to_owned();
    let renamed = PLAYBOOK.replace("id: dnd", "id: register");
    operator.publish(&renamed, &json!({})).ok();
    operator.client.json("POST", "/v1/blocklists/register", &json!({"add": [PHONE]})).ok();
    let response = operator.client.json("POST", &format!("/v1/playbooks/{first}/activate"), &json!({}));
    assert_eq!(summary(&response.ok()["breaks"]), "blocklist register values_hidden lost");
    operator.stop();
}

#[test]
fn every_way_to_publish_asks_for_acceptance() {
    let operator = Operator::start();
    let client = &operator.client;
    client.json("POST", "/v1/blocklists/dnd", &json!({"add": [PHONE]})).ok();
    let edits = json!([{"section": "blocklists", "id": "dnd", "action": "remove"}]);
    let version =
        client.json("POST", "/v1/drafts/tidy/edits", &json!({"edits": edits})).ok()["version"].take();
    let stored =
        client.json("POST", "/v1/playbooks/edits", &json!({"edits": edits})).ok()["playbook"]["id"].take();
    let stored = stored.as_str().unwrap();
    let renamed = PLAYBOOK.replace("id: dnd", "id: register");
    for refused in [
        client.json("POST", "/v1/playbooks/edits", &json!({"edits": edits, "activate": true})),
        client.json("POST", "/v1/drafts/tidy/publish", &json!({})),
        client.json("POST", "/v1/drafts/tidy/publish?at=2031-04-01T00:00", &json!({})),
        client.json("POST", &format!("/v1/playbooks/{stored}/activate"), &json!({})),
        operator.publish(&renamed, &json!({"at": "2031-04-01T00:00"})),
    ] {
        assert_eq!((refused.status, &refused.json()["code"]), (409, &json!("loses_protection")));
    }

    for path in ["drafts/id/tidy".to_owned(), format!("settings/versions/id/{stored}")] {
        let page = String::from_utf8(client.get(&format!("/console/{path}")).body).unwrap();
        assert!(page.contains("Protection lost") && page.contains("name=\"accept_breaks\""), "{page}");
    }
    let press_publish = |once: u32, more: &str| {
        let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
        let form = format!("form=f&once={once}&do=publish&version={}{more}", version.as_str().unwrap());
        client.send("POST", "/console/drafts/id/tidy", &headers, form.as_bytes());
        client.get("/v1/playbooks").ok()["active"] == version
    };
    assert!(!press_publish(1, ""));
    assert!(press_publish(2, "&accept_breaks=true"));
    operator.stop();
}

/// `KIND ID CODE` of each break, and `lost` if it loses a protection.
fn summary(breaks: &Json) -> String {
    let describe = |breakage: &Json| {
        let words =
            Vec::from_iter(["kind", "id", "code"].map(|key| breakage[key].as_str().unwrap())).join(" ");
        if breakage["loses_protection"] == true { format!("{words} lost") } else { words }
    };
    Vec::from_iter(breaks.as_array().into_iter().flatten().map(describe)).join(", ")
}

/// A node with [`PLAYBOOK`] and the consenting customer `ann`.
struct Operator {
    client: RawClient,
    cluster: TestCluster,
    site: Site,
}

impl Operator {
    fn start() -> Operator {
        let options = NodeOptions { shard_count: 4, ..test_options() };
        let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options);
        let cluster = site.start(1);
        let operator = Operator { client: RawClient(cluster.nodes[0].address()), cluster, site };
        operator.publish(PLAYBOOK, &json!({})).ok();
        let consents = ["marketing", "profiling"]
            .map(|purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"}));
        operator.client.json("PUT", "/v1/customers/ann/consents", &json!(consents)).ok();
        operator.set_tags(&json!({"phone": PHONE, "in_debt": false}));
        operator
    }

    fn publish(&self, text: &str, fields: &Json) -> Reply {
        let mut upload = fields.clone();
        upload["files"] = json!([{"name": "all.yaml", "text": text}]);
        self.client.json("POST", "/v1/playbooks?activate=true", &upload)
    }

    fn check(&self, text: &str) -> String {
        let upload = json!({"files": [{"name": "all.yaml", "text": text}]});
        summary(&self.client.json("POST", "/v1/playbooks?dry_run=true", &upload).ok()["breaks"])
    }

    #[track_caller]
    fn refusal(&self, text: &str) -> String {
        let problem = self.publish(text, &json!({})).json();
        assert_eq!(problem["code"], "loses_protection", "{problem}");
        problem["detail"].to_string()
    }

    fn set_tags(&self, tags: &Json) {
        self.client.json("PATCH", "/v1/customers/ann/tags", &json!({"source": "crm", "set": tags})).ok();
    }

    fn send_event(&self, kind: &str) {
        let event =
            json!({"specversion": "1.0", "id": kind, "source": "test", "type": kind, "subject": "ann"});
        assert_eq!(counts(&self.client.json("POST", "/v1/events", &event)), (1, 0, 0));
    }

    fn decide(&self) -> Json {
        self.client.json("POST", "/v1/customers/ann/decisions", &json!({"channel": "app"})).ok()
    }

    fn reject_pack(&self) {
        let response =
            json!({"decision_id": self.decide()["decision_id"], "offer": "pack", "response": "rejected"});
        self.client.json("POST", "/v1/customers/ann/responses", &response).ok();
    }

    fn reminders_after_a_day(&self) -> usize {
        self.site.clock.advance(DAY);
        self.cluster.settle().unwrap();
        std::fs::read_to_string(self.site.dir.path().join("n0/sent.ndjson"))
            .unwrap_or_default()
            .lines()
            .count()
    }

    fn stop(self) {
        self.cluster.stop().unwrap();
    }
}
