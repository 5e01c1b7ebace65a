//! No role learns a private tag or a person's name through examples, counts, scores or drafts.

use crate::access::{ADMIN, call_with_token, code, start_with_auth, token};
use crate::client::{RawClient, Reply};
use node::BackgroundNode;
use node_api::url::encode;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use tests::harness::wait_until;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
learning: {enabled: false}
tags:
  - {id: age, type: int}
  - {id: msisdn, type: string}
  - {id: income, type: int, private: true, owner_team: finance}
channels: {sms: {kind: file, path: sms.ndjson}, desk: {kind: inbound}}
audiences: [{id: rich, match: "t.income > 4710"}]
context_weights: [{when: "t.income > 4500", offer: gold, weight: 30}]
offers:
  - id: gold
    title: Gold
    purpose: service
    value: {clv: "t.income / 10"}
    prior: {default: 0.03}
    affinity: [{tag: income, weight: 0.8, center: 3000, scale: 2000}, {tag: age, weight: 0.2, center: 10, scale: 50}]
    rules: {eligible: "t.income > 1000"}
    channels: [desk, sms]
    content: {desk: {title: "Gold for you"}, sms: {text: "Gold"}}
  - {id: plain, purpose: service, value: {clv: "1"}, rules: {eligible: "t.age > 500"}, channels: [desk]}
"#;
const CUSTOMERS: u64 = 61;

struct Population {
    _node: BackgroundNode,
    client: RawClient,
    _dir: tempfile::TempDir,
}

/// Customer `cN` is N years old and earns 4,001 + 10 N. The twin is as old as `c0`, and earns 4,711.
fn start() -> Population {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let people = (0..CUSTOMERS - 1).map(|n| (format!("c{n}"), n, 4_001 + 10 * n));
    for (id, age, income) in people.chain([("twin".to_owned(), 0, 4_711)]) {
        let tags = json!({"source": "crm", "set": {"age": age, "msisdn": format!("+49170555{age}"), "income": income}});
        let consents = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
        assert_eq!(
            call_with_token(&client, ADMIN, "PATCH", &format!("/v1/customers/{id}/tags"), &tags).status,
            200
        );
        assert_eq!(
            call_with_token(&client, ADMIN, "PUT", &format!("/v1/customers/{id}/consents"), &consents).status,
            200
        );
    }
    Population { _node: node, client, _dir: dir }
}

impl Population {
    fn token(&self, role: &str, team: Option<&str>) -> String {
        token(&self.client, &json!({"name": role, "role": role, "team": team})).1
    }

    fn post(&self, token: &str, path: &str, body: &Json) -> Reply {
        call_with_token(&self.client, token, "POST", path, body)
    }

    fn get(&self, token: &str, path: &str) -> Reply {
        call_with_token(&self.client, token, "GET", path, &Json::Null)
    }

    fn count(&self, token: &str, rule: &str) -> Reply {
        self.get(token, &format!("/v1/customers?segment={}", encode(rule)))
    }

    fn reach(&self, token: &str, rule: &str) -> Reply {
        self.post(token, "/v1/reach", &json!({"segment": rule, "channel": "sms", "purpose": "service"}))
    }
}

fn text(reply: &Reply) -> String {
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    assert_eq!(reply.status, 200, "{text}");
    text
}

/// The playbook with some changes, as the files of a request.
fn draft(changes: &[(&str, &str)]) -> Json {
    let change = |text: String, (from, to): &(&str, &str)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    };
    json!([{"name": "all.yaml", "text": changes.iter().fold(PLAYBOOK.to_owned(), change)}])
}

#[test]
fn a_rounded_dry_run_has_counts_only_when_it_is_complete() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let body = json!({"segment": "t.income > 4580", "channel": "sms", "purpose": "service"});
    let begun = setup.post(&marketer, "/v1/reach/counts", &body).json();
    assert!(begun["job"]["state"] == "running" && begun["reach"].is_null(), "{begun}");
    let path = format!("/v1/reach/counts/{}", begun["job"]["id"].as_str().unwrap());
    wait_until("it is complete", || setup.get(ADMIN, &path).json()["job"]["state"] == "complete");
    assert_eq!(setup.get(ADMIN, &path).json()["reach"]["customers"], 3);
    let masked = setup.get(&marketer, &path).json()["reach"].take();
    assert!(masked["customers"] == 0 && masked["rounded"] == true, "{masked}");
}

#[test]
fn a_dry_run_is_rounded_for_a_private_tag_in_an_entry_rule() {
    let setup = start();
    let journey = r#"
events: [{type: joined}]
journeys:
  - {id: vip, purpose: service, entry: {on: joined, when: "t.income > 4710"}, steps: [{id: rest, wait: {for: 9d}, then: end}]}
kpi:"#;
    text(&setup.post(
        ADMIN,
        "/v1/playbooks",
        &json!({"files": draft(&[("kpi:", journey)]), "activate": true}),
    ));
    let body = json!({"segment": "t.msisdn == '+491705550'", "channel": "sms", "journey": "vip"});
    let exact = setup.post(ADMIN, "/v1/reach", &body).json();
    assert!(exact["customers"] == 2 && exact["would_get"] == 1, "{exact}");
    let masked = setup.post(&setup.token("marketer", None), "/v1/reach", &body).json();
    assert!(masked["would_get"] == 0 && masked["rounded"] == true, "{masked}");
}

#[test]
fn an_exact_count_is_masked_per_reader() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let read = |token: &str, rule: &str| {
        let id = setup.post(ADMIN, "/v1/counts", &json!({"segment": rule})).json()["job"]["id"].take();
        let path = format!("/v1/counts/{}", id.as_str().unwrap());
        wait_until("it is complete", || setup.get(ADMIN, &path).json()["job"]["state"] == "complete");
        setup.get(token, &path)
    };
    assert_eq!(read(ADMIN, "t.income > 4580").json()["count"], 3);
    let masked = read(&marketer, "t.income > 4580").json();
    assert_eq!((&masked["count"], &masked["rounded"]), (&json!(0), &json!(true)));
    let named = "t.msisdn == '+491705557' && t.income > 4000";
    assert_eq!(code(&read(&marketer, named)), "forbidden");
    assert_eq!(code(&setup.post(&marketer, "/v1/counts", &json!({"segment": named}))), "forbidden");
}

#[test]
fn examples_and_counts_single_out_nobody_for_a_marketer() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let named = "t.msisdn != '' && t.age >= 0";
    let page = setup.reach(&marketer, named);
    assert!(!text(&page).contains("+49170"), "{}", text(&page));
    assert_eq!(
        (&page.json()["customers"], page.json()["examples"][0]["tags"]["age"].is_u64()),
        (&json!(CUSTOMERS), true)
    );
    assert!(text(&setup.reach(&setup.token("reader", None), named)).contains("+49170"));
    assert_eq!(setup.count(&marketer, "t.age < 37").json()["count"], 38, "other counts are exact");

    // One person by name, alone and as the difference of two counts.
    for rule in ["t.msisdn == '+491705557' && t.income > 4000", "t.msisdn != '+491705557' && t.income > 4000"]
    {
        assert_eq!(
            [code(&setup.count(&marketer, rule)), code(&setup.reach(&marketer, rule))],
            ["forbidden"; 2]
        );
    }
    assert_eq!(
        setup.reach(&marketer, "t.msisdn == '+491705557'").json()["could_get"],
        0,
        "gold reads the income"
    );

    // The same by an age that only one has, and by pages of one customer.
    let page = setup.reach(&marketer, "t.age == 7 && t.income > 4000").json();
    assert_eq!(
        (&page["customers"], &page["examples"], &page["out"]),
        (&json!(0), &json!([]), &json!({})),
        "{page}"
    );
    let page =
        setup.get(&marketer, &format!("/v1/customers?limit=1&segment={}", encode("t.income > 0"))).json();
    assert_eq!((&page["walked"], &page["rounded"]), (&json!(CUSTOMERS), &json!(true)));

    // A difference: 24 others, and one whose income is asked for. Either answer occurs whatever that income is.
    let counts = |least: u64| -> BTreeSet<u64> {
        let rule = |n| format!("t.age < 23 && t.age != {} || t.age == 50 && t.income > {least}", 1_000 + n);
        (0..50).map(|n| setup.count(&marketer, &rule(n)).json()["count"].as_u64().unwrap()).collect()
    };
    assert_eq!([counts(4_500), counts(4_501)], [BTreeSet::from([20, 30]), BTreeSet::from([20, 30])]);

    let audit = text(&setup.get(ADMIN, "/v1/audit?who=marketer&limit=200"));
    assert_eq!(audit.matches("private tags: income").count(), 108, "refused ones too: {audit}");
    assert!(!audit.contains("+49170"));
    let of_team = setup.count(&setup.token("marketer", Some("finance")), "t.age == 7 && t.income > 4000");
    assert_eq!(of_team.json()["count"], 1);
}

#[test]
fn scores_are_the_same_for_two_who_differ_only_in_a_hidden_tag() {
    let setup = start();
    let request = json!({"channel": "desk"});
    let scores = |token: &str, customer: &str| {
        let path = format!("/v1/customers/{customer}");
        let decision = setup.post(token, &format!("{path}/decisions"), &request).json();
        let id = decision["decision_id"].as_str().unwrap();
        let explained = [
            setup.get(token, &format!("{path}/decisions/{id}")).json(),
            setup.get(token, &format!("{path}/explain/{id}")).json()["decision"].take(),
            setup.post(token, &format!("{path}/looks"), &request).json(),
        ];
        let decided = [
            setup.post(token, &format!("{path}/decisions"), &json!({"channel": "desk", "look": true})).json(),
            setup.get(token, &format!("{path}/decisions")).json()["decisions"][0].take(),
            setup.get(token, &format!("{path}/export")).json()["decisions"][0].take(),
            decision,
        ];
        let factors = |scored: &Json| {
            json!(
                ["propensity", "context_weight", "value", "priority"]
                    .map(|key| scored["items"][0][key].as_f64().unwrap())
            )
        };
        let mut scores: Vec<Json> =
            explained.iter().map(|explanation| explanation["candidates"][0]["score"].clone()).collect();
        scores.extend(explained.iter().chain(&decided).map(factors));
        let asked = json!({"relatedParty": {"id": customer}, "channel": [{"id": "desk"}]});
        let tmf = setup
            .post(token, "/tmf-api/recommendationManagement/v4/queryProductRecommendation", &asked)
            .json();
        scores.push(json!(
            tmf["recommendationItem"][0]["product"]["productCharacteristic"].as_array().unwrap()[..3]
        ));
        scores
    };
    let agent = setup.token("agent", None);
    let masked = scores(&agent, "twin");
    assert_eq!(masked, scores(&agent, "c0"));
    assert_eq!(masked[0]["hidden"], json!(["propensity", "context_weight", "value"]));
    let number = |value: &Json| value.as_f64().unwrap();
    let logit = number(&masked[0]["prior_logit"]) + number(&masked[0]["contributions"][0]["contribution"]);
    assert!((number(&masked[0]["propensity"]) - 1.0 / (1.0 + (-logit).exp())).abs() < 1e-9, "{}", masked[0]);

    let finance = setup.token("agent", Some("finance"));
    assert!(
        scores(&finance, "twin").iter().zip(scores(&finance, "c0")).all(|(score, other)| *score != other)
    );
    let of_channel =
        setup.post(&setup.token("channel", None), "/v1/customers/twin/decisions", &request).json();
    assert_eq!(of_channel["items"][0]["value"], 471.1);
}

#[test]
fn a_draft_neither_prints_nor_tests_a_hidden_tag() {
    let setup = start();
    let publisher = setup.token("publisher", None);
    let marketer = setup.token("marketer", None);
    let look = |token: &str, changes: &[(&str, &str)]| {
        setup.post(token, "/v1/customers/twin/looks", &json!({"channel": "desk", "files": draft(changes)}))
    };
    let printed = [("private: true, ", ""), ("Gold for you", "{{ t.income }}")];
    let shows = |reply: Reply| ["4711\"", "4,711", "471.1"].iter().any(|value| text(&reply).contains(value));
    assert!(shows(look(ADMIN, &printed)) && !shows(look(&publisher, &printed)));
    for tag in ["t.income", r"t // a comment\n .income"] {
        let shown = |token: &str, least: u64| {
            let reply = look(token, &[("t.age > 500", &format!("{tag} > {least}"))]);
            reply.json()["items"].as_array().unwrap().len()
        };
        assert_ne!(shown(ADMIN, 4_710), shown(ADMIN, 4_711));
        assert_eq!(shown(&publisher, 4_710), shown(&publisher, 4_711), "{tag}");
    }
    let shown = |token: &str, rule: &str| {
        look(token, &[("t.age > 500", rule)]).json()["items"].as_array().unwrap().len()
    };
    assert_ne!(shown(ADMIN, "in_audience('rich')"), shown(ADMIN, "!in_audience('rich')"));
    assert_eq!(shown(&publisher, "in_audience('rich')"), shown(&publisher, "!in_audience('rich')"));
    let retitled = look(&publisher, &[("title: Gold\n", "title: Platinum\n")]).json();
    assert_eq!(retitled["items"][0]["title"], "Platinum", "rules that are active work in a preview");

    let send = |path: &str, rule: &str| {
        setup.post(&marketer, path, &json!({"files": draft(&[("t.age > 500", rule)])}))
    };
    for path in ["/v1/playbooks/impact", "/v1/playbooks/preflight", "/v1/backtests"] {
        assert_eq!(code(&send(path, "t.msisdn == '+491705557' && t.income > 4000")), "forbidden", "{path}");
    }
    let single = "t.age == 7 && t.income > 4000";
    assert_eq!(send("/v1/playbooks/impact", "t.age == 7").json()["offers"][0]["gains"], 1);
    assert_eq!(send("/v1/playbooks/impact", single).json()["offers"][0]["gains"], 0);
    assert_eq!(code(&send("/v1/backtests", single)), "forbidden");
    text(&send("/v1/playbooks/preflight", single));
    let is_rounded = |path: &str| {
        let eligible = |token: &str| {
            let offers = setup.get(token, path).json()["report"]["offers"].take();
            offers.as_array()?.iter().find(|offer| offer["offer"] == "plain")?["eligible"].as_u64()
        };
        wait_until("the preflight ends", || eligible(ADMIN) > Some(0));
        eligible(&marketer) == Some(0)
    };
    assert!(is_rounded("/v1/playbooks/preflight"));
    let activation = json!({"files": draft(&[("t.age > 500", single)]), "activate": true});
    assert_eq!(setup.post(ADMIN, "/v1/playbooks", &activation).json()["active"], true);
    assert!(is_rounded("/v1/playbooks/preflight?activation=true"));
}

#[test]
fn a_what_if_is_rounded_and_only_for_its_author() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let begin = |token: &str, rule: &str| {
        let item = json!({"purpose": "service", "value": {"clv": "1000000"}, "rules": {"eligible": rule}, "channels": ["desk"]});
        let edit = json!({"section": "offers", "id": "plain", "action": "replace", "item": item});
        setup.post(token, "/v1/what-ifs", &json!({"edits": [edit]}))
    };
    let changed = |token: &str, other: &str| {
        let path = format!("/v1/what-ifs/{}", begin(token, "t.age == 7").json()["what_if"].as_str().unwrap());
        assert_eq!(setup.get(other, &path).status, 404);
        wait_until("the what-if ends", || setup.get(token, &path).json()["state"] == "done");
        setup.get(token, &path).json()["sample"]["changed"].take()
    };
    assert_eq!([changed(ADMIN, &marketer), changed(&marketer, ADMIN)], [1, 0]);
    assert_eq!(code(&begin(&marketer, "t.age == 7 && t.income > 4000")), "forbidden");
}

#[test]
fn a_preflight_shows_the_groups_of_a_private_tag_only_to_those_who_may_see_it() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let path = "/v1/playbooks/preflight";
    // The draft also tries to make the tag public.
    let draft =
        PLAYBOOK.replace("private: true", "learn: false").replace("type: int}", "type: int, learn: false}");
    assert_eq!(setup.post(ADMIN, path, &json!({"files": [{"name": "p.yaml", "text": draft}]})).status, 200);
    wait_until("the preflight ends", || setup.get(ADMIN, path).json()["state"] == "done");
    let bias = |token: &str| setup.get(token, path).json()["report"]["bias"].take();
    let all = bias(ADMIN);
    let masked = bias(&marketer);
    assert_eq!(
        (&all[1]["tag"], &all[0]["groups"][0]["offers"][0]["offer"]),
        (&json!("income"), &json!("gold"))
    );
    assert_eq!(masked[0]["tag"], "age");
    assert!(!masked.to_string().contains("income") && !masked.to_string().contains("gold"), "{masked}");
}

#[test]
fn a_run_over_a_private_tag_has_rounded_counts_cost_and_report() {
    let setup = start();
    let marketer = setup.token("marketer", None);
    let publish = |rule: &str| {
        let counted = "events: [{type: bought}]\noutcomes: [{id: purchase, on: bought}]\nkpi:";
        let files =
            draft(&[("kpi:", counted), ("sms.ndjson", "sms.ndjson, cost: 0.5"), ("t.income > 4710", rule)]);
        text(&setup.post(ADMIN, "/v1/playbooks", &json!({"files": files, "activate": true})));
    };
    let show = |token: &str, run: &str| setup.get(token, &format!("/v1/campaigns/{run}")).json();
    let report = |run: &str| setup.get(&marketer, &format!("/v1/reports/campaign/{run}")).json();
    let runs =
        [("none", "t.income > 9000", 0), ("one", "t.income > 4710", 1), ("many", "t.income < 4230", 23)];
    for (run, rule, size) in runs {
        publish(rule);
        let body = json!({"run": run, "audience": "rich", "channel": "sms", "purpose": "service"});
        text(&setup.post(ADMIN, "/v1/campaigns", &body));
        wait_until("the run has ended", || show(ADMIN, run)["state"] == "ended");
        assert_eq!(show(ADMIN, run)["counts"]["asked"], size);
    }
    wait_until("its messages are counted", || {
        let exact = setup.get(ADMIN, "/v1/reports/campaign/many").json();
        show(ADMIN, "many")["messages"]["sent"] == 23 && exact["groups"][0]["cost"] == 11.5
    });
    // The runs remember what the audience has read.
    publish("t.age > 5");
    for field in ["counts", "messages", "asked_per_minute"] {
        assert_eq!(show(&marketer, "one")[field], show(&marketer, "none")[field], "{field}");
    }
    assert_eq!([report("one")["groups"].take(), report("none")["groups"].take()], [json!([]), json!([])]);
    let many = show(&marketer, "many");
    let group = report("many")["groups"][0].take();
    let asked = many["counts"]["asked"].as_f64().unwrap();
    assert!([20.0, 30.0].contains(&asked) && many["rounded"] == true, "{many}");
    let figures = [&many["counts"]["parts"], &group["customers"], &many["messages"]["cost"], &group["cost"]];
    assert_eq!(figures.map(Json::as_f64), [asked, asked, asked / 2.0, asked / 2.0].map(Some));
    assert!(!text(&setup.get(&marketer, "/v1/campaigns")).contains(r#""asked":23"#));
    let has_row = |token: &str| text(&setup.get(token, "/v1/kpis?by=origin")).contains("campaign:one");
    assert_eq!((has_row(ADMIN), has_row(&marketer)), (true, false));
}
