//! Named drafts, and partners' proposals.

use crate::access::{ADMIN, call_with_token, code, start_with_auth, token};
use crate::{Json, RawClient, Reply, json};
use tests::harness::until;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags:
  - {id: age, type: int, text: Age}
  - {id: spend, type: int, text: Spend}
  - {id: arrears, type: enum, values: [settled, overdue], private: true}
partners: [{id: beans, tags: [age]}, {id: leaves, tags: [age, arrears]}]
offers:
  - {id: data-m, title: M, value: {clv: 140}} # our best seller
  - {id: data-s, title: S, value: {clv: 90}}
  - {id: coffee, title: Coffee, owner: "partner:beans", value: {clv: 777}}
  - {id: oolong, title: Oolong, owner: "partner:leaves", value: {clv: 1}, rules: {eligible: "t.arrears == 'settled'"}}
"#;

/// Somebody with a token.
struct User<'a>(&'a RawClient, String);

impl<'a> User<'a> {
    fn new(client: &'a RawClient, name: &str, role: &str) -> Self {
        User(client, token(client, &json!({"name": name, "role": role})).1)
    }

    fn admin(client: &'a RawClient) -> Self {
        User(client, ADMIN.to_owned())
    }

    fn call(&self, method: &str, path: &str) -> Reply {
        self.send(method, path, &Json::Null)
    }

    fn send(&self, method: &str, path: &str, body: &Json) -> Reply {
        call_with_token(self.0, &self.1, method, &format!("/v1/{path}"), body)
    }

    fn offer(&self, id: &str) -> Json {
        self.call("GET", &format!("playbooks/active/items/offers/{id}")).json()["item"].take()
    }

    fn rename(&self, draft: &str, offer: &str, title: &str) -> Json {
        let mut item = self.offer(offer);
        item["title"] = title.into();
        let edit = json!({"section": "offers", "id": offer, "action": "replace", "item": item});
        self.send("POST", &format!("drafts/{draft}/edits"), &json!({"edits": [edit]})).json()
    }

    fn publish(&self, draft: &str) -> Json {
        self.call("POST", &format!("drafts/{draft}/publish")).json()
    }

    fn approve(&self, draft: &Json) -> Reply {
        self.call("POST", &format!("playbooks/{}/approve", draft["version"].as_str().unwrap()))
    }
}

#[test]
fn drafts_of_different_items_are_both_published_and_those_of_one_item_conflict() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let admin = User::admin(&client);
    admin.rename("one", "data-m", "Middle");
    assert_eq!(admin.rename("one", "data-m", "Medium")["edits"].as_array().unwrap().len(), 1);
    admin.rename("two", "data-s", "Small");
    admin.rename("three", "data-m", "Mid");
    admin.rename("three", "coffee", "Espresso");
    admin.rename("four", "coffee", "Latte");
    admin.rename("five", "oolong", "Tea");
    assert_eq!(admin.offer("data-m")["title"], "M");

    assert_eq!([&admin.publish("one")["state"], &admin.publish("two")["state"]], ["published"; 2]);
    assert_eq!([&admin.offer("data-m")["title"], &admin.offer("data-s")["title"]], ["Medium", "Small"]);
    let active = admin.call("GET", "playbooks").json()["active"].take();
    let files = admin.call("GET", &format!("playbooks/{}/files", active.as_str().unwrap())).json();
    assert!(files.to_string().contains("# our best seller"), "{files}");
    assert_eq!(admin.publish("one")["code"], "unknown_draft");

    let refused = admin.publish("three");
    assert_eq!(refused["code"], "draft_conflict");
    assert!(refused["detail"].as_str().unwrap().contains("offers/data-m"), "{refused}");
    assert_eq!(admin.call("GET", "drafts/three").json()["conflicts"], json!(["offers/data-m"]));
    assert_eq!(admin.call("GET", "playbooks").json()["active"], active);
    assert_eq!(admin.call("DELETE", "drafts/three/items/offers/data-m").status, 200);
    assert_eq!(admin.publish("three")["state"], "published");
    assert_eq!([&admin.offer("data-m")["title"], &admin.offer("coffee")["title"]], ["Medium", "Espresso"]);

    // An older draft takes an edit of an item that was published since.
    assert_eq!(admin.rename("five", "data-s", "Tiny")["state"], "open");
    assert_eq!(admin.publish("five")["state"], "published");
    // A draft that changes nothing leaves no mark on the active version.
    let before = admin.call("GET", "playbooks").json();
    assert_eq!(admin.rename("same", "data-s", "Tiny")["version"], before["active"]);
    assert_eq!(admin.call("DELETE", "drafts/same").status, 200);
    assert_eq!(admin.call("GET", "playbooks").json()["playbooks"], before["playbooks"]);
    assert_eq!(admin.call("DELETE", "drafts/four").json()["drafts"], json!([]));
    node.stop().unwrap();
}

#[test]
fn two_editors_of_a_draft_merge_different_fields_and_conflict_on_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let admin = User::admin(&client);
    let edit = |seen: &Json, key: &str, value: Json| {
        let path = format!("playbooks/{}/items/offers/data-m", seen.as_str().unwrap());
        let mut item = admin.call("GET", &path).json()["item"].take();
        item[key] = value;
        json!({"began_from": seen, "edits": [{"section": "offers", "id": "data-m", "action": "replace", "item": item}]})
    };
    let save = |edit: &Json| admin.send("POST", "drafts/sale/edits", edit).json();
    let fields = |item: &Json| json!([item["title"], item["price"], item["lever"], item["family"]]);
    let active = admin.call("GET", "playbooks").json()["active"].take();
    // An author may correct their own edit of a published version, but not somebody else's.
    save(&edit(&active, "price", json!(0.99)));
    let mia = User::new(&client, "mia", "marketer");
    assert_eq!(
        code(&mia.send("POST", "drafts/sale/edits", &edit(&active, "price", json!(5)))),
        "draft_conflict"
    );
    let seen = save(&edit(&active, "price", json!(1.99)))["version"].take();
    save(&edit(&seen, "price", json!(19.9)));

    let rename = edit(&seen, "title", json!("Medium"));
    let review = admin.send("POST", "playbooks/edits/check?draft=sale", &rename).json();
    assert_eq!(fields(&review["items"][0]["after"]), json!(["Medium", 19.9, null, null]), "{review}");
    for _repeat in 0..2 {
        assert_eq!(fields(&save(&rename)["edits"][0]["item"]), json!(["Medium", 19.9, null, null]));
    }
    let refused = save(&edit(&seen, "price", json!(2.99)));
    assert_eq!(refused["code"], "draft_conflict");
    assert!(refused["detail"].as_str().unwrap().contains("offers.data-m.price"), "{refused}");

    std::thread::scope(|scope| {
        scope.spawn(|| save(&edit(&seen, "lever", json!(5))));
        scope.spawn(|| save(&edit(&active, "family", json!("data"))));
    });
    admin.publish("sale");
    assert_eq!(fields(&admin.offer("data-m")), json!(["Medium", 19.9, 5, "data"]));
    let late = admin.send("POST", "playbooks/edits", &edit(&active, "group", json!("growth"))).json();
    assert_eq!(fields(&late["items"][0]["after"]), json!(["Medium", 19.9, 5, "data"]), "{late}");
    node.stop().unwrap();
}

#[test]
fn an_approval_outlasts_other_drafts_but_no_edit_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), &format!("{PLAYBOOK}approvals: 1\n"), |_| {});
    let mia = User::new(&client, "mia", "marketer");
    let [ann, pat] = ["ann", "pat"].map(|name| User::new(&client, name, "publisher"));
    let first_draft = ann.rename("one", "data-m", "Medium");
    let second_draft = mia.rename("two", "data-s", "Small");
    assert_eq!([&mia.publish("two")["code"], &pat.publish("two")["code"]], ["forbidden", "not_approved"]);
    assert_eq!([pat.approve(&first_draft).status, pat.approve(&second_draft).status], [200; 2]);

    let grown = mia.rename("one", "coffee", "Espresso");
    assert_eq!((&grown["approvals_missing"], &grown["authors"]), (&json!(1), &json!(["ann", "mia"])));
    assert_eq!(code(&ann.approve(&grown)), "own_playbook");
    assert_eq!(pat.publish("one")["code"], "not_approved");
    pat.approve(&grown);
    let late = mia.rename("late", "oolong", "Tea");
    let unseen = format!("drafts/one/publish?version={}", first_draft["version"].as_str().unwrap());
    assert_eq!(code(&pat.call("POST", &unseen)), "draft_conflict");
    assert_eq!([&pat.publish("one")["state"], &pat.publish("two")["state"]], ["published"; 2]);
    assert_eq!([&pat.offer("coffee")["title"], &pat.offer("data-s")["title"]], ["Espresso", "Small"]);
    let refused = pat.publish("late").to_string();
    assert!(refused.contains(&late["version"].as_str().unwrap()[..12]), "{refused}");
    node.stop().unwrap();
}

#[test]
fn scheduled_drafts_survive_a_restart_and_keep_later_changes() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let admin = User::admin(&client);
    for (draft, offer) in [("sale", "data-m"), ("stale", "data-s")] {
        admin.rename(draft, offer, "Sale");
        assert_eq!(
            admin.call("POST", &format!("drafts/{draft}/publish?at=2999-01-01T00:00")).json()["state"],
            "scheduled"
        );
    }
    assert_eq!(admin.rename("sale", "coffee", "Free")["code"], "draft_conflict");
    admin.rename("fix", "data-s", "Fixed");
    admin.publish("fix");
    node.stop().unwrap();

    let clock = node_runtime::clock::wall();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let admin = User::admin(&client);
    let listed = admin.call("GET", "playbooks/scheduled").json()["scheduled"].take();
    let overwrites = listed.as_array().unwrap().iter().map(|scheduled| scheduled["overwrites"].clone());
    assert_eq!(overwrites.collect::<Json>(), json!([null, ["offers/data-s"]]));
    let soon =
        |draft: &str| admin.call("POST", &format!("drafts/{draft}/publish?at={}", clock().plus_ms(1_500)));
    assert_eq!((code(&soon("stale")), soon("sale").status), ("draft_conflict".to_owned(), 200));
    until("the draft is gone", || (admin.call("GET", "drafts/sale").status == 404).then_some(()));
    assert_eq!([&admin.offer("data-m")["title"], &admin.offer("data-s")["title"]], ["Sale", "Fixed"]);
    node.stop().unwrap();
}

#[test]
fn a_proposed_offer_is_refused_withdrawn_or_published_with_the_operators_terms() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let beans = User::new(&client, "beans", "partner:beans");
    let pat = User::new(&client, "pat", "publisher");
    let propose = |id: &str, item: Json| {
        beans.send("PUT", &format!("proposals/beans/offers/{id}"), &json!({"item": item}))
    };
    let first = |user: &User<'_>| user.call("GET", "proposals/beans/offers").json()["offers"][0].take();
    assert_eq!(code(&propose("data-m", json!({"title": "Mine"}))), "item_exists");
    assert_eq!(code(&propose("coffee", json!({"lever": 100}))), "bad_request");
    assert_eq!(propose("coffee", json!({"title": "Cheap"})).json()["state"], "waiting");
    pat.send("POST", "proposals/beans/offers/coffee/refusal", &json!({"reason": "Too cheap"}));
    assert_eq!(first(&beans)["reason"], "Too cheap");
    beans.call("DELETE", "proposals/beans/offers/coffee");
    assert_eq!(first(&beans)["item"], json!({"title": "Coffee"}));

    propose("coffee", json!({"title": "Espresso", "rules": {"eligible": "t.age > 17"}}));
    assert!(first(&beans)["edit"].is_null());
    pat.send("POST", "drafts/approved/edits", &json!({"edits": [first(&pat)["edit"]]}));
    pat.publish("approved");
    assert_eq!(
        (&pat.offer("coffee")["title"], &pat.offer("coffee")["value"]),
        (&json!("Espresso"), &json!({"clv": 777}))
    );
    assert_eq!(first(&beans)["state"], "in_force");

    let files =
        json!({"files": [{"name": "a.yaml", "text": "offers: [{id: mocha, owner: \"partner:beans\"}]"}]});
    beans.send("PUT", "proposals/beans", &files);
    let edits = pat.call("GET", "proposals").json()["proposals"][0]["edits"].take();
    assert_eq!([&edits[0]["action"], &edits[1]["action"]], ["remove", "create"]);
    assert_eq!(beans.call("DELETE", "proposals/beans").json()["proposals"], json!([]));
    node.stop().unwrap();
}

#[test]
fn a_partner_learns_nothing_of_private_tags_or_other_partners() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let [beans, leaves] =
        ["beans", "leaves"].map(|name| User::new(&client, name, &format!("partner:{name}")));
    let check = |reply: Reply, status: u16| {
        let text = String::from_utf8_lossy(&reply.body).to_lowercase();
        assert_eq!(reply.status, status, "{text}");
        for secret in ["arrears", "overdue", "spend", "oolong", "leaves", "data-m"] {
            assert!(!text.contains(secret), "{secret}: {text}");
        }
    };
    let as_file = |more: &str| {
        let text = format!("offers: [{{id: new, owner: \"partner:beans\", {more}}}]");
        beans.send("PUT", "proposals/beans", &json!({"files": [{"name": "a.yaml", "text": text}]}))
    };
    for rule in ["t.arrear == 'x'", "t.arrears == 'x'", "t.arrears == 'settled'", "t.spent > 1"] {
        check(as_file(&format!("rules: {{eligible: \"{rule}\"}}")), 422);
        check(
            beans.send("PUT", "proposals/beans/offers/new", &json!({"item": {"rules": {"eligible": rule}}})),
            422,
        );
        check(
            beans.call("GET", &format!("proposals/beans/audience?match={}", node_api::url::encode(rule))),
            422,
        );
    }
    check(as_file("affinity: [{tag: arrear, weight: 1}]"), 422);
    check(as_file("requires: [oolonk]"), 200);
    for path in ["offers", "offers/new", "offers/id/coffee", "offers/id/coffee/edit"] {
        check(call_with_token(&client, &beans.1, "GET", &format!("/console/{path}"), &Json::Null), 200);
    }
    for path in ["proposals/leaves/offers", "proposals/leaves/leads", "drafts"] {
        assert_eq!(beans.call("GET", path).status, 403, "{path}");
    }
    assert_eq!(
        call_with_token(&client, &beans.1, "GET", "/console/offers/id/oolong/edit", &Json::Null).status,
        404
    );

    // A rule that reads a private tag stays with the operator, also for the offer's own partner.
    let own = leaves.send("PUT", "proposals/leaves/offers/oolong", &json!({"item": {"title": "Tea"}})).json();
    assert_eq!((&own["item"], &own["has_locked_rules"]), (&json!({"title": "Tea"}), &json!(true)));
    let edit = User::admin(&client).call("GET", "proposals/leaves/offers").json()["offers"][0]["edit"].take();
    assert_eq!(edit["item"]["rules"]["eligible"], "t.arrears == 'settled'");
    node.stop().unwrap();
}

/// No case names a private tag, which alone would cause redaction.
#[test]
fn diagnostics_about_unknown_or_ungranted_tags_read_the_same_to_a_partner() {
    let dir = tempfile::tempdir().unwrap();
    let source =
        PLAYBOOK.replace("\ntags:\n", "\ntags:\n  - {id: tariff, type: enum, values: [prepaid, postpaid]}\n");
    let (node, client) = start_with_auth(dir.path(), &source, |_| {});
    let beans = User::new(&client, "beans", "partner:beans");
    let check = |phrase: &str, reply: Reply| {
        let text = String::from_utf8_lossy(&reply.body);
        assert_eq!(reply.status, 422, "{phrase}: {text}");
        assert!(text.contains("may not read this tag, or it does not exist"), "{phrase}: {text}");
        for secret in ["prepaid", "postpaid"] {
            assert!(!text.contains(secret), "{phrase}: {text}");
        }
    };
    let propose_file = |keys: &str| {
        let text = format!("offers: [{{id: new, owner: \"partner:beans\", {keys}}}]");
        beans.send("PUT", "proposals/beans", &json!({"files": [{"name": "a.yaml", "text": text}]}))
    };
    for (phrase, rule) in [
        ("unknown tag", "t.undeclared > 1"),
        ("did you mean", "t.tariff == 'prepayd'"),
        ("values are", "t.tariff == 'x'"),
        ("one of", "t.tariff == 1"),
    ] {
        check(phrase, propose_file(&format!("rules: {{eligible: \"{rule}\"}}")));
        let offer = json!({"item": {"rules": {"eligible": rule}}});
        check(phrase, beans.send("PUT", "proposals/beans/offers/new", &offer));
        let audience = format!("proposals/beans/audience?match={}", node_api::url::encode(rule));
        check(phrase, beans.call("GET", &audience));
    }
    // Outside rules, the compiler has a separate diagnostic for an unknown tag.
    check("unknown tag", propose_file("affinity: [{tag: undeclared, weight: 1}]"));
    check("misspelt value", propose_file("affinity: [{tag: tariff, equals: prepayd, weight: 1}]"));
    node.stop().unwrap();
}

#[test]
fn only_the_current_version_of_a_draft_is_listed_and_it_can_be_activated_by_its_id() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let admin = User::admin(&client);
    let [.., last] = ["A", "B", "C"].map(|title| admin.rename("one", "data-m", title)["version"].take());
    let listed = admin.call("GET", "playbooks").json()["playbooks"].take();
    assert_eq!((listed.as_array().unwrap().len(), &listed[1]["id"]), (2, &last));
    assert_eq!(admin.call("POST", &format!("playbooks/{}/activate", last.as_str().unwrap())).status, 200);
    assert_eq!(admin.offer("data-m")["title"], "C");
    node.stop().unwrap();
}

#[test]
#[ignore = "long"]
fn a_playbook_with_megabytes_of_files_is_editable() {
    // Hashes, so that more than 4 MB remain after compression.
    let hash = |n: u32| playbook::base::customer_id::CustomerId::hash_of(&n.to_string());
    let comments = Vec::from_iter((0..500_000).map(|n| format!("# {:x}\n", hash(n)))).concat();
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), &format!("{PLAYBOOK}{comments}"), |_| {});
    let admin = User::admin(&client);
    admin.rename("one", "data-m", "Middle");
    assert_eq!(admin.publish("one")["state"], "published");
    assert_eq!(admin.offer("data-m")["title"], "Middle");
    node.stop().unwrap();
}
