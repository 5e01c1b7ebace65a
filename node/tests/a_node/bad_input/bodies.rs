//! A body that is right for every route that takes one, with every field there is.

use crate::client::{RawClient, Reply};
use serde_json::{Value as Json, json};

pub const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin, currency: EUR}
kpi: {active: clv}
audiences: [{id: gold, list: true}]
tags:
  - {id: age, type: int}
  - {id: usage, type: number}
  - {id: vip, type: bool}
  - {id: plan, type: enum, values: [prepaid, postpaid]}
  - {id: city, type: string}
  - {id: since, type: time}
  - {id: old, type: int}
  - {id: will_be_seen, type: number}
events:
  - type: test.seen
    data: {mb: number, n: int, roaming: bool, note: string, at: time}
    updates: [{tag: usage, sum: data.mb, window: 30d}]
call_reasons: [{id: cancel, title: Cancel}]
outcomes: [{id: seen, on: test.seen}]
models: [{id: will_be_seen, predicts: seen}]
offers:
  - id: data-xl
    owner: own
    family: data-plan
    group: growth
    kind: offer
    purpose: service
    value: {clv: "240"}
    prior: {default: 0.03}
    channels: [app, sms]
    order: book
    content: {app: {title: "More data"}}
orders: [{id: book, to: crm}, {id: ticket, voucher: cinema}]
vouchers: [{id: cinema}]
experiments: [{id: x, salt: x, enabled: false, arms: [{id: a, share: 1}]}]
partners: [{id: beans, tags: [age]}]
feeds: [{id: pilot, kind: file, path: facts.ndjson}]
channels: {app: {kind: inbound}, sms: {kind: file, path: sms.ndjson}, crm: {kind: file, path: crm.ndjson}}
journeys:
  - {id: rest, entry: {on: test.seen}, steps: [{id: wait, wait: {for: 30d}, then: end}]}
"#;

/// Fields that stand in the place of others.
pub const NEVER_SENT: &[&str] = &["data_base64", "playbook"];

const OF_A_CAMPAIGN: &[&str] = &[
    "control_share",
    "notice",
    "budget_amount",
    "title",
    "segment",
    "purpose",
    "offers",
    "use_case",
    "rate",
    "start",
    "end",
    "every",
    "budget",
    "hours",
    "days",
    "after",
    "best_first",
    "audience",
    "journey",
    "outcome",
];
const OF_AN_EDIT: &[&str] = &["began_from", "summary", "activate", "accept_breaks"];

const OF_A_SAMPLE: &[&str] = &[
    "name",
    "content",
    "row_count",
    "rows",
    "unreadable",
    "is_table",
    "doubt",
    "has_only_grants",
    "source",
    "meanings",
    "events_per_customer_max",
    "median_time",
];

fn import_check(operation: &'static str, kind: &str) -> Body {
    let sample = json!({
        "name": "night.csv", "content": "0123456789abcdef", "row_count": 2, "rows": ["{}"], "unreadable": ["age"], "is_table": true,
        "doubt": "its ids count the rows", "has_only_grants": false, "source": "crm", "meanings": {"ja": "granted"},
        "events_per_customer_max": 1, "median_time": "2026-01-01T00:00:00Z"
    });
    let path = format!("/v1/imports/{kind}/check?dry_run=true");
    Body {
        operation,
        method: "POST",
        path,
        right: sample,
        sent: vec![BodyFormat::Object],
        optional: OF_A_SAMPLE.to_vec(),
    }
}

/// How a body is sent.
pub enum BodyFormat {
    Object,
    /// As an event of this content type.
    Event(&'static str),
    /// The same to a sink, which answers by its status.
    Sink(&'static str),
    Lines,
}

/// A body that is right.
pub struct Body {
    /// The route's name.
    pub operation: &'static str,
    pub method: &'static str,
    pub path: String,
    pub right: Json,
    pub sent: Vec<BodyFormat>,
    /// Fields that may be left out, by their paths.
    pub optional: Vec<&'static str>,
}

impl BodyFormat {
    pub fn send(&self, client: &RawClient, body: &Body, text: &str) -> Reply {
        let (kind, text) = match self {
            BodyFormat::Object => ("application/json", text.to_owned()),
            BodyFormat::Event(kind) | BodyFormat::Sink(kind) if kind.contains("batch") => {
                (*kind, format!("[{text}]"))
            }
            BodyFormat::Event(kind) | BodyFormat::Sink(kind) => (*kind, text.to_owned()),
            BodyFormat::Lines => ("application/x-ndjson", text.to_owned()),
        };
        client.send(body.method, &body.path, &[("content-type", kind)], text.as_bytes())
    }
}

/// An event that is right.
pub fn event() -> Json {
    json!({
        "specversion": "1.0", "id": "e1", "source": "test", "type": "test.seen", "subject": "ann",
        "time": "2026-10-01T09:00:00Z", "datacontenttype": "application/json",
        "data": {"mb": 2.5, "n": 3, "roaming": true, "note": "hello", "at": "2026-10-01T09:00:00Z"}
    })
}

/// All bodies, after the customer they are about is known and has a contact.
pub fn all(client: &RawClient) -> Vec<Body> {
    let tags = |client: &RawClient, customer: &str| {
        let path = format!("/v1/customers/{customer}/tags");
        let set = json!({"source": "crm", "set": {"age": 31, "old": 1}});
        assert_eq!(client.json("PATCH", &path, &set).status, 200);
    };
    tags(client, "ann");
    tags(client, "bob");
    let active = client.get("/v1/playbooks/active").json()["id"].clone();
    let item = json!({"match": "t.age < 30"});
    let edits = json!([{"section": "audiences", "id": "young", "action": "create", "item": item}]);
    let edit = json!({"edits": edits, "began_from": active, "summary": "Young", "activate": false, "accept_breaks": false});
    let submitted = client.json("POST", "/v1/playbooks/edits", &edit).json();
    let ask = json!({"channel": "sms", "direction": "outbound", "request_id": "first"});
    let decision = client.json("POST", "/v1/customers/ann/decisions", &ask).json();
    let contact = &decision["items"][0]["contact_id"];
    assert!(contact.is_string(), "{decision}");
    let asked = client.json("POST", "/v1/customers/eve/decisions", &ask).json();
    let yes = json!({"decision_id": asked["decision_id"], "offer": "data-xl", "response": "accepted"});
    let bought = client.json("POST", "/v1/customers/eve/responses", &yes).json();
    let order = bought["order"]["order_id"].as_str().expect("an order").to_owned();
    let import =
        json!({"scope": "marketing", "id": "import", "reason": "consents are being imported", "by": "crm"});
    let held = client.json("POST", "/v1/holds", &import).json();
    let hold = held["hold"].as_str().expect("a hold");
    let facts = client.get("/v1/facts");
    let facts = String::from_utf8_lossy(&facts.body);
    let fact: Json = serde_json::from_str(facts.lines().next().expect("a fact")).expect("JSON");
    let position = &fact["position"];
    let of_ann = |rest: &str| format!("/v1/customers/ann/{rest}");
    let object = |operation, method, path: String, right: Json, optional: &[&'static str]| Body {
        operation,
        method,
        path,
        right,
        sent: vec![BodyFormat::Object],
        optional: optional.to_vec(),
    };
    let set = json!({"age": 32, "usage": 1.5, "vip": true, "plan": "prepaid", "city": "Ulm", "since": "2020-01-01T00:00:00Z"});
    let patch = json!({"source": "crm", "as_of": "2026-10-01T09:00:00Z", "set": set, "unset": ["old"]});
    let mut line = patch.clone();
    line["customer"] = json!("ann");
    line["set"].as_object_mut().expect("tags").remove("city");
    line["cells"] = json!({"city": "Ulm"});
    let sample_body = json!({
        "source": "classic", "id": "k-1", "campaign": "spring", "channel": "sms", "purpose": "marketing",
        "at": decision["at"], "line": "l1"
    });
    let mut contact_line = sample_body.clone();
    contact_line["customer"] = json!("ann");
    let file = json!({"name": "all.yaml", "text": PLAYBOOK});
    let purchases = |operation: &'static str, action: &str| Body {
        sent: vec![BodyFormat::Lines],
        ..object(
            operation,
            "POST",
            format!("/v1/imports/purchases{action}"),
            json!({
                "customer": "ann", "product": "router", "at": "2020-01-01T00:00:00Z",
                "ended_at": "2021-01-01T00:00:00Z", "state": "done", "ends": "complete", "amount": 9.5,
                "order": "A-1", "line": "1", "quantity": 1.5, "returns": "any", "discount": 0.5
            }),
            &[
                "product", "at", "ended_at", "state", "ends", "amount", "order", "line", "quantity",
                "returns", "discount",
            ],
        )
    };

    vec![
        Body {
            sent: vec![
                BodyFormat::Event("application/cloudevents+json"),
                BodyFormat::Event("application/cloudevents-batch+json"),
                BodyFormat::Event("application/x-ndjson"),
            ],
            ..object("postEvents", "POST", "/v1/events".into(), event(), &["time"])
        },
        Body {
            sent: vec![
                BodyFormat::Sink("application/cloudevents+json"),
                BodyFormat::Sink("application/cloudevents-batch+json"),
            ],
            ..object("postCloudEvents", "POST", "/v1/cloudevents".into(), event(), &["time"])
        },
        Body {
            sent: vec![BodyFormat::Event("application/x-ndjson")],
            ..object("importEvents", "POST", "/v1/imports/events".into(), event(), &["time"])
        },
        Body {
            sent: vec![BodyFormat::Lines],
            ..object(
                "importTags",
                "POST",
                "/v1/imports/tags".into(),
                line,
                &["as_of", "set", "cells", "unset"],
            )
        },
        Body {
            sent: vec![BodyFormat::Lines],
            ..object(
                "importAliases",
                "POST",
                "/v1/imports/aliases".into(),
                json!({"customer": "ann", "alias": "sim-of-ann", "line": "l1"}),
                &["line"],
            )
        },
        Body {
            sent: vec![BodyFormat::Lines],
            ..object(
                "importContacts",
                "POST",
                "/v1/imports/contacts".into(),
                contact_line,
                &["purpose", "line"],
            )
        },
        Body {
            sent: vec![BodyFormat::Lines],
            ..object(
                "importResponses",
                "POST",
                "/v1/imports/responses".into(),
                json!({
                    "customer": "ann", "contact_id": contact, "offer": "data-xl", "response": "clicked",
                    "at": decision["at"], "reason": "liked it", "by": "customer"
                }),
                &["contact_id", "offer", "at", "reason", "by"],
            )
        },
        purchases("importPurchases", ""),
        purchases("removePurchases", "/remove"),
        purchases("replacePurchases", "/replace"),
        Body {
            sent: vec![BodyFormat::Lines],
            ..object(
                "importConsents",
                "POST",
                "/v1/imports/consents".into(),
                json!({
                    "customer": "ann", "purpose": "profiling", "channel": "any", "state": "granted", "basis": "consent",
                    "source": "shop", "text_version": "3", "at": "2026-01-01T00:00:00Z", "expires_at": "2130-01-01T00:00:00Z",
                    "utc_assumed": true
                }),
                &["basis", "source", "text_version", "at", "expires_at", "utc_assumed"],
            )
        },
        object("noteContact", "POST", of_ann("contacts"), sample_body, &["purpose", "line"]),
        object(
            "decide",
            "POST",
            of_ann("decisions"),
            json!({
                "channel": "sms", "placement": "home", "direction": "outbound", "purpose": "service",
                "context": {"place": {"lat": 48.1, "lon": 11.5}, "session": {"page": "plans"}, "line": "l1"},
                "limit": 3, "request_id": "r1", "line": "l1", "deliver": false, "precomputed": false,
                "fallback": false, "deadline_ms": 60_000, "look": false, "explore": true, "offers": ["data-xl"]
            }),
            &[
                "offers",
                "placement",
                "direction",
                "purpose",
                "context",
                "context.line",
                "limit",
                "request_id",
                "line",
                "deliver",
                "precomputed",
                "fallback",
                "deadline_ms",
                "look",
                "explore",
            ],
        ),
        object(
            "lookAhead",
            "POST",
            of_ann("looks"),
            json!({
                "channel": "sms", "placement": "home", "direction": "outbound", "purpose": "service",
                "context": {"place": {"lat": 48.1, "lon": 11.5}, "session": {"page": "plans"}, "line": "l1"},
                "limit": 3, "line": "l1", "offer": "data-xl", "explore": false, "files": [file]
            }),
            &[
                "explore",
                "placement",
                "direction",
                "purpose",
                "context",
                "context.line",
                "limit",
                "line",
                "offer",
                "files",
            ],
        ),
        object(
            "addTestRecipient",
            "POST",
            "/v1/test-recipients".into(),
            json!({"name": "Ann", "to": "+491705550123", "customer": "ann"}),
            &["customer"],
        ),
        object(
            "sendTestMessage",
            "POST",
            of_ann("test-messages"),
            json!({"offer": "data-xl", "to": "+49 170 1", "channel": "sms", "language": "de", "edits": edits, "arm": "x/a"}),
            &["channel", "language", "edits", "arm"],
        ),
        object(
            "previewMessages",
            "POST",
            "/v1/message-previews".into(),
            json!({"offer": "data-xl", "customer": "ann", "channel": "sms", "language": "de", "edits": edits, "arm": "x/a"}),
            &["customer", "channel", "language", "edits", "arm"],
        ),
        object(
            "previewJourney",
            "POST",
            "/v1/journey-previews".into(),
            json!({
                "journey": "rest", "customer": "ann", "set": {"age": 30}, "data": {}, "accepts": true,
                "events_arrive": true, "orders_fail": true, "edits": edits,
            }),
            &["customer", "set", "data", "accepts", "events_arrive", "orders_fail", "edits"],
        ),
        object(
            "testChannel",
            "POST",
            "/v1/channel-tests".into(),
            json!({"channel": "sms", "edits": edits}),
            &["edits"],
        ),
        object("editPlaybook", "POST", "/v1/playbooks/edits".into(), edit.clone(), OF_AN_EDIT),
        object(
            "editDraft",
            "POST",
            "/v1/drafts/spring/edits".into(),
            json!({"name": "Spring", "edits": edits, "began_from": active}),
            &["name", "began_from"],
        ),
        object(
            "resolveDraft",
            "POST",
            "/v1/drafts/spring/resolve".into(),
            json!({"began_from": active, "keep": []}),
            &["keep"],
        ),
        object("checkLaunch", "POST", "/v1/launch-checks".into(), json!({"edits": edits}), &[]),
        object("checkPlaybookEdit", "POST", "/v1/playbooks/edits/check".into(), edit, OF_AN_EDIT),
        object(
            "rejectPlaybook",
            "POST",
            format!("/v1/playbooks/{}/reject", submitted["playbook"]["id"].as_str().unwrap()),
            json!({"reason": "too young"}),
            &[],
        ),
        object(
            "postResponse",
            "POST",
            of_ann("responses"),
            json!({
                "contact_id": contact, "decision_id": decision["decision_id"], "offer": "data-xl",
                "response": "clicked", "at": decision["at"], "response_id": "s1", "reason": "liked it",
                "by": "customer", "address": "ann", "channel": "sms", "permanent": null
            }),
            &[
                "contact_id",
                "decision_id",
                "offer",
                "at",
                "response_id",
                "reason",
                "by",
                "address",
                "channel",
                "permanent",
            ],
        ),
        object(
            "postResponseByAddress",
            "POST",
            "/v1/responses".into(),
            json!({
                "contact_id": contact, "decision_id": decision["decision_id"], "offer": "data-xl",
                "response": "bounced", "at": decision["at"], "response_id": "s2", "reason": "mailbox full",
                "by": "customer", "address": "ann", "channel": "sms", "permanent": false
            }),
            &[
                "contact_id",
                "decision_id",
                "offer",
                "at",
                "response_id",
                "reason",
                "by",
                "channel",
                "permanent",
            ],
        ),
        object(
            "reportOrder",
            "POST",
            format!("/v1/customers/eve/orders/{order}"),
            json!({"state": "done", "reason": "booked", "at": decision["at"], "code": "K-1"}),
            &["reason", "at", "code"],
        ),
        object(
            "moveJourney",
            "POST",
            of_ann("journeys"),
            json!({"journey": "rest", "steps": {"wait": "end"}}),
            &[],
        ),
        object(
            "postReply",
            "POST",
            of_ann("replies"),
            json!({
                "reply_id": "t1", "channel": "sms", "text": "yes", "at": decision["at"], "contact_id": contact,
                "language": "en", "line": "l1", "address": null
            }),
            &["at", "contact_id", "language", "line", "address"],
        ),
        object(
            "postReplyByAddress",
            "POST",
            "/v1/replies".into(),
            json!({
                "reply_id": "t2", "channel": "sms", "text": "yes", "at": decision["at"], "contact_id": contact,
                "language": "en", "line": "l1", "address": "ann"
            }),
            &["at", "contact_id", "language", "line"],
        ),
        object(
            "changeBlocklist",
            "POST",
            "/v1/blocklists/suppression".into(),
            json!({"add": ["+491701234567"], "remove": ["bob@example.com"], "load": null}),
            &["add", "remove", "load"],
        ),
        object(
            "changeAudience",
            "POST",
            "/v1/audiences/gold".into(),
            json!({"add": ["nobody-1"], "remove": ["nobody-2"], "load": null, "staged": false}),
            &["add", "remove", "load", "staged"],
        ),
        object(
            "replayJournal",
            "POST",
            "/v1/journal/replay".into(),
            json!({"lines": ["{}"], "since": "2026-01-01T00:00:00Z", "is_last": false}),
            &["since", "is_last"],
        ),
        object(
            "liftSuppressions",
            "POST",
            "/v1/blocklists/suppression/lifts".into(),
            json!({"cause": "bounced", "from": "2020-01-01T00:00:00Z", "to": "2020-01-02T00:00:00Z"}),
            &["to"],
        ),
        object(
            "lookUpAddress",
            "POST",
            "/v1/blocklists/suppression/lookup".into(),
            json!({"address": "+491701234567"}),
            &[],
        ),
        object(
            "putConsents",
            "PUT",
            of_ann("consents"),
            json!([
                {"purpose": "marketing", "channel": "any", "state": "granted"},
                {"purpose": "profiling", "channel": "any", "state": "granted", "basis": "consent", "source": "shop",
                 "text_version": "3", "at": "2026-01-01T00:00:00Z", "expires_at": "2130-01-01T00:00:00Z"}
            ]),
            &["basis", "source", "text_version", "at", "expires_at"],
        ),
        object("patchTags", "PATCH", of_ann("tags"), patch, &["as_of", "set", "unset"]),
        object(
            "putOverride",
            "PUT",
            of_ann("overrides"),
            json!({"offer": "data-xl", "action": "pin", "reason": "asked for it", "by": "desk-7",
                   "expires_at": decision["expires_at"]}),
            &[],
        ),
        object("addAlias", "PUT", of_ann("aliases/ann-2"), json!({"line": "l1"}), &["line"]),
        object("mergeCustomer", "POST", of_ann("merge"), json!({"from": "bob", "merge_id": "m1"}), &[]),
        object("unmergeCustomer", "POST", of_ann("unmerge"), json!({"merge_id": "m1"}), &[]),
        object(
            "postPlaybook",
            "POST",
            "/v1/playbooks".into(),
            json!({"files": [file], "activate": true, "at": "2026-01-01T00:00:00Z", "began_from": active, "summary": "All", "accept_breaks": false}),
            &["activate", "at", "began_from", "summary", "accept_breaks"],
        ),
        object(
            "beginPreflight",
            "POST",
            "/v1/playbooks/preflight".into(),
            json!({"files": [file], "customers_max": 1, "customers_per_second": 100, "reach_min": 1, "starved_max": 1,
                   "decision_us_max": 1_000_000, "compare_by": "age"}),
            &[
                "customers_max",
                "customers_per_second",
                "reach_min",
                "starved_max",
                "decision_us_max",
                "compare_by",
            ],
        ),
        object(
            "importModel",
            "POST",
            "/v1/learning/models".into(),
            json!({"model": "tree\nobjective=cross_entropy\nfeature_names=age\nTree=0\nnum_cat=0\nleaf_value=1\nend of trees",
                   "tag": "risk", "for": "data-xl", "map": {"age": "old"}, "dry_run": true, "zero_is_missing": false,
                   "best_iteration": false, "categories": {}, "check": "age,score\n30,0.7310586"}),
            &[
                "tag",
                "for",
                "map",
                "map.age",
                "dry_run",
                "zero_is_missing",
                "best_iteration",
                "categories",
                "check",
            ],
        ),
        object(
            "learnFromHistory",
            "POST",
            "/v1/learning/history".into(),
            json!({"dry_run": true, "keep_tags": ["age"]}),
            &["dry_run", "keep_tags"],
        ),
        object(
            "trainPredictions",
            "POST",
            "/v1/learning/predictions".into(),
            json!({"model": "will_be_seen"}),
            &["model"],
        ),
        object(
            "findAlike",
            "POST",
            "/v1/learning/alike".into(),
            json!({"segment": "t.age < 30", "customers": ["ann"]}),
            &["segment", "customers"],
        ),
        object(
            "discoverAudiences",
            "POST",
            "/v1/audiences/discoveries".into(),
            json!({"offer": "data-xl", "reuse_sample": true}),
            &["reuse_sample"],
        ),
        object(
            "discoverAudiences",
            "POST",
            "/v1/audiences/discoveries".into(),
            json!({"underserved": true, "threshold": 0.02, "channel": "app"}),
            &["threshold", "channel"],
        ),
        object("showPlaybookImpact", "POST", "/v1/playbooks/impact".into(), json!({"files": [file]}), &[]),
        object("beginCampaign", "POST", "/v1/campaigns".into(), campaign(), OF_A_CAMPAIGN),
        object("checkCampaign", "POST", "/v1/campaign-checks".into(), campaign(), OF_A_CAMPAIGN),
        object("saveCampaignDraft", "PUT", "/v1/campaign-drafts/d".into(), campaign(), OF_A_CAMPAIGN),
        object(
            "rejectCampaignDraft",
            "POST",
            "/v1/campaign-drafts/d/reject".into(),
            json!({"reason": "Too early"}),
            &[],
        ),
        object(
            "countReach",
            "POST",
            "/v1/reach".into(),
            json!({
                "segment": "t.age < 30", "channel": "sms", "purpose": "service", "offers": ["data-xl"], "use_case": null,
                "limit": 3, "cursor": "42", "audience": null, "run": "spring", "control_share": null, "journey": null, "notice": false,
                "lists_only": false
            }),
            &[
                "segment",
                "purpose",
                "offers",
                "use_case",
                "limit",
                "cursor",
                "audience",
                "run",
                "control_share",
                "notice",
                "journey",
                "lists_only",
            ],
        ),
        object(
            "beginReachCount",
            "POST",
            "/v1/reach/counts".into(),
            json!({
                "segment": "t.age < 30", "channel": "sms", "purpose": "service", "offers": ["data-xl"], "use_case": null,
                "limit": null, "cursor": null, "audience": null, "run": "spring", "control_share": null, "journey": null, "notice": false,
                "lists_only": false
            }),
            &[
                "segment",
                "purpose",
                "offers",
                "use_case",
                "limit",
                "cursor",
                "audience",
                "run",
                "control_share",
                "notice",
                "journey",
                "lists_only",
            ],
        ),
        object(
            "beginCount",
            "POST",
            "/v1/counts".into(),
            json!({"segment": "t.age < 30", "channel": "sms"}),
            &["segment", "channel"],
        ),
        object(
            "beginJourneyMigration",
            "POST",
            "/v1/journey-migrations".into(),
            json!({"journey": "dunning", "steps": {"remind": "end"}, "rate": 100}),
            &["steps", "steps.remind"],
        ),
        object(
            "beginRetry",
            "POST",
            "/v1/unsent/retries".into(),
            json!({"dry_run": true, "filter": {
                "channel": "sms", "run": "spring", "journey": "dunning", "reason": "expired",
                "from": "2026-03-01T00:00:00Z", "to": "2026-03-02T00:00:00Z",
            }}),
            &[
                "dry_run",
                "filter",
                "filter.channel",
                "filter.run",
                "filter.journey",
                "filter.reason",
                "filter.from",
                "filter.to",
            ],
        ),
        object(
            "reportCallReason",
            "POST",
            "/v1/customers/ann/calls".into(),
            json!({"reason": "cancel", "call_id": "1"}),
            &[],
        ),
        object(
            "beginDiagnosis",
            "POST",
            "/v1/diagnoses".into(),
            json!({"offer": "data-xl", "from": "2026-01-01", "to": "2026-01-07", "earlier_from": "2025-12-01"}),
            &["from", "to", "earlier_from"],
        ),
        object(
            "dismissAttention",
            "POST",
            "/v1/attention/dismissals".into(),
            json!({"item": "offer/data-xl//fell", "reason": "Seasonal"}),
            &[],
        ),
        object("beginWhatIf", "POST", "/v1/what-ifs".into(), json!({"edits": edits}), &[]),
        object(
            "beginBacktest",
            "POST",
            "/v1/backtests".into(),
            json!({"files": [file], "from": "2026-01-01T00:00:00Z", "to": "2027-01-01T00:00:00Z", "decisions_max": 1}),
            &["from", "to", "decisions_max"],
        ),
        object(
            "nameHeldCustomers",
            "POST",
            format!("/v1/holds/{hold}/customers"),
            json!({"after": 0, "customers": ["ann"], "last": true}),
            &["last"],
        ),
        object("countRefusedValues", "POST", "/v1/tags/refused".into(), json!({"values": {"age": 1}}), &[]),
        object("reportImport", "POST", "/v1/imports".into(), import_summary(), &["counts.opt_outs_undone"]),
        object(
            "reportConsentImport",
            "POST",
            "/v1/imports/consents/totals".into(),
            import_summary(),
            &["counts.opt_outs_undone"],
        ),
        object(
            "checkTagDrift",
            "POST",
            "/v1/imports/tags/drift".into(),
            json!({"rows": [{"customer": "ann", "source": "crm", "as_of": "2026-03-01T09:00:00Z",
                "set": {"age": 1}, "cells": {"city": "Bonn"}, "unset": ["vip"]}]}),
            &["rows[0].as_of", "rows[0].set", "rows[0].cells", "rows[0].unset"],
        ),
        import_check("checkTagsImport", "tags"),
        import_check("checkConsentsImport", "consents"),
        import_check("checkEventsImport", "events"),
        object(
            "groupEventSubjects",
            "POST",
            "/v1/imports/events/groups".into(),
            json!({"subjects": ["ann"]}),
            &[],
        ),
        object(
            "checkpointEventImport",
            "POST",
            "/v1/imports/events/checkpoint".into(),
            json!({"import": "0a1b", "position": "0 1", "files": ["2c3d"], "only": "age"}),
            &["position", "files", "only"],
        ),
        object("replayFeed", "POST", "/v1/feeds/pilot/replay".into(), json!({"after": position}), &["after"]),
        object(
            "createToken",
            "POST",
            "/v1/access/tokens".into(),
            json!({"name": "crm", "role": "channel", "channels": ["sms"], "events": ["opened"], "team": "crm", "rate": 100,
                   "expires_at": decision["expires_at"]}),
            &["channels", "events", "team", "rate", "expires_at"],
        ),
        object("addVoucherCodes", "POST", "/v1/vouchers/cinema/codes".into(), json!({"codes": ["C-1"]}), &[]),
        object(
            "putProposal",
            "PUT",
            "/v1/proposals/beans".into(),
            json!({"files": [{"name": "all.yaml", "text": "offers: [{id: tea, owner: \"partner:beans\", value: {clv: 1}}]"}]}),
            &[],
        ),
        object(
            "refuseProposal",
            "POST",
            "/v1/proposals/beans/refusal".into(),
            json!({"reason": "too cheap"}),
            &[],
        ),
        object(
            "proposeOffer",
            "PUT",
            "/v1/proposals/beans/offers/mocha".into(),
            json!({"item": {"title": "Mocha"}}),
            &[],
        ),
        object(
            "refuseOffer",
            "POST",
            "/v1/proposals/beans/offers/mocha/refusal".into(),
            json!({"reason": "too cheap"}),
            &[],
        ),
        // Last: nothing goes by the channel after it.
        object(
            "holdSending",
            "POST",
            "/v1/holds".into(),
            json!({"scope": "channel", "id": "sms", "reason": "a wrong price", "by": "desk-7", "orders": true, "stop": false}),
            &["by", "orders", "stop"],
        ),
    ]
}

fn campaign() -> Json {
    json!({
        "run": "spring", "segment": "t.age < 30", "channel": "sms", "purpose": "service", "offers": ["data-xl"],
        "use_case": null, "rate": 10, "start": "2130-12-24T10:00", "end": "2130-12-31T10:00", "every": "7d",
        "budget": 1000, "hours": ["09:00-18:00"], "days": ["mon"], "after": "42", "best_first": true,
        "audience": null, "journey": null, "title": "Spring", "control_share": 0.0, "budget_amount": null, "notice": false,
        "outcome": null
    })
}

fn import_summary() -> Json {
    let counts = json!({"applied": 1, "unchanged": 1, "rejected": 1, "created": 1, "older_than_stored": 1, "granted": 1, "withdrawn": 1, "opt_outs_undone": 1});
    json!({"kind": "consents", "name": "crm.csv", "started_at": "2026-03-01T09:00:00Z", "finished": true, "counts": counts})
}
