//! Publishing from the console: recipes and their launch check, a channel's address, approvals, the review of a journey, and undo.

use crate::campaigns::team::{Page, Team};
use crate::{Json, json};

const NEW_CHANNEL: &str = "/console/settings/new/channels?kind=webhook";

fn item(team: &Team, path: &str) -> Json {
    team.get(&format!("/v1/playbooks/active/items/{path}"))["item"].take()
}

fn recipe(team: &Team, name: &str) -> Page {
    team.open("ann", &format!("/console/journeys/new/{name}"))
}

/// Nothing is sent through it. Its host is new, so it takes an admin.
fn add_webhook(team: &Team, name: &str, carries: &str) -> Page {
    let fields = [
        ("do", "publish"),
        ("kind", "webhook"),
        ("url", "http://127.0.0.1:9/"),
        ("name", name),
        ("carries", carries),
    ];
    team.press("admin", &team.open("admin", NEW_CHANNEL), &fields)
}

fn publish(team: &Team, summary: &str, section: &str, id: &str, item: &Json) -> String {
    let edits = json!([{"section": section, "id": id, "action": "replace", "item": item}]);
    let body = json!({"edits": edits, "summary": summary, "activate": true});
    team.ok("ann", "POST", "/v1/playbooks/edits", &body)["playbook"]["id"].as_str().unwrap().to_owned()
}

#[test]
fn a_recipe_whose_orders_nobody_delivers_is_not_published_beside_a_real_gateway() {
    let team = Team::with_links("");
    team.add_customer("no-number", &json!({}), &["marketing", "profiling"]);
    team.add_customer("no-consent", &json!({"phone": "+491705550110"}), &["profiling"]);
    let form = recipe(&team, "low-balance");

    team.press("ann", &form, &[("do", "review")])
        .has("something that nobody delivers")
        .has("name=charging&amp;carries=orders")
        .has("starts by “prepaid balance”, which no sampled customer has")
        .has("No address on this channel")
        .lacks("value=\"publish\"");
    team.press("ann", &form, &[("do", "publish")]).has("faults of its launch check");

    let draft = team.press("ann", &form, &[("do", "draft")]);
    let version = team.get("/v1/drafts")["drafts"][0]["version"].take();
    draft.has("something that nobody delivers").lacks("value=\"publish\"");
    team.press("ann", &draft, &[("do", "publish"), ("version", version.as_str().unwrap())]);
    assert_eq!(item(&team, "journeys/low-balance"), Json::Null);

    let edits = team.get("/v1/drafts")["drafts"][0]["edits"].take();
    let check = team.ok("mia", "POST", "/v1/launch-checks", &json!({"edits": edits}));
    let reach =
        json!([{"journey": "low-balance", "reachable": 4, "excluded": {"consent": 1, "no_address": 1}}]);
    assert_eq!(check["journeys"], reach, "{check}");

    add_webhook(&team, "OCS", "orders");
    let form = recipe(&team, "low-balance");
    team.press("ann", &form, &[("do", "publish"), ("use.channels.charging", "sms")])
        .has("Choose one from the list");
    team.press("ann", &form, &[("do", "publish"), ("use.channels.charging", "ocs")]).has("Low balance");
    assert_eq!(item(&team, "orders/add-bundle")["to"], "ocs");

    // The next recipe's orders follow.
    team.press("ann", &recipe(&team, "birthday"), &[("do", "publish")]);
    assert_eq!(item(&team, "orders/add-birthday-gift")["to"], "ocs");
    assert_eq!(item(&team, "channels/channels")["charging"], Json::Null);
    team.stop();
}

#[test]
fn a_recipe_does_not_confirm_an_order_that_is_only_written_to_a_file() {
    let team = Team::with_links(
        "  charging: {kind: file, path: charging.ndjson}\norders: [{id: add-bundle, to: charging, done_when: taken}]",
    );
    let form = recipe(&team, "low-balance");
    team.press("ann", &form, &[("do", "review")]).has("as soon as it is written").lacks("value=\"publish\"");

    let fixed = [("do", "review"), ("fix.order-add-bundle", "true")];
    team.press("ann", &form, &fixed).has("unless a system reads it").has("value=\"publish\"");
    team.stop();
}

#[test]
fn a_recipe_uses_existing_attributes_and_channels_and_lifts_a_suppression() {
    let team = Team::with_links(
        "  charging: {kind: webhook, url: 'http://127.0.0.1:9/'}\nsuppress: [{on: accepted, scope: offer, then: 90d}]",
    );
    publish(&team, "Upload", "tags", "dob", &json!({"type": "time", "text": "Date of birth"}));
    publish(&team, "Upload", "tags", "credit", &json!({"type": "number"}));

    let fields = [("do", "publish"), ("use.tags.first_name", "name"), ("use.channels.sms", "smsc")];
    // The SMSC has no address, and would get the customers' ids.
    team.press("ann", &recipe(&team, "birthday"), &fields).has("faults of its launch check");
    add_webhook(&team, "Texts", "sms");
    let fields = [("do", "publish"), ("use.tags.first_name", "name"), ("use.channels.sms", "texts")];
    team.press("ann", &recipe(&team, "birthday"), &fields);
    let journey = item(&team, "journeys/birthday");
    let message = &journey["steps"][1]["message"];
    assert_eq!(journey["entry"]["when"], "days_to_anniversary(t.dob) == 0");
    assert!(
        message["content"]["text"].as_str().unwrap().contains("{% if t.name %}, {{ t.name }}"),
        "{message}"
    );
    assert_eq!(message["channel"], "texts");

    let form = recipe(&team, "low-balance");
    form.has("name=\"fix.repeat-bundles\" value=\"true\" checked").lacks("c.family");
    team.press(
        "ann",
        &form,
        &[("do", "publish"), ("use.tags.balance", "credit"), ("fix.repeat-bundles", "true")],
    );
    assert_eq!(item(&team, "events/balance.changed")["updates"][0]["tag"], "credit");
    assert_eq!(item(&team, "suppress/suppress")["entries"][0]["match"], "c.family != 'bundle'");

    for id in ["born_on", "first_name", "balance"] {
        assert_eq!(item(&team, &format!("tags/{id}")), Json::Null, "{id}");
    }
    team.stop();
}

#[test]
fn a_webhook_for_sms_gets_the_phone_number() {
    let team = Team::with_links("");
    add_webhook(&team, "Gateway", "").has("Choose what it carries");

    for (name, carries, expected) in [
        ("gateway", "sms", json!(["t.phone", true])),
        ("letters", "email", json!([{"alias": "email"}, null])),
        ("sms-credits", "orders", json!([null, false])),
    ] {
        add_webhook(&team, name, carries);
        let channel = item(&team, "channels/channels")[name].take();
        assert_eq!(json!([channel["kind"], [channel["to"], channel["sms"]]]), json!(["webhook", expected]));
    }

    let edit = |fields: &[(&str, &str)]| {
        team.press("ann", &team.open("ann", "/console/settings/edit/channels/gateway"), fields);
        item(&team, "channels/channels")["gateway"]["to"].take()
    };
    assert_eq!(edit(&[("do", "publish"), ("to", "t.language")]), "t.language");
    assert_eq!(edit(&[("do", "publish"), ("rate", "5")]), "t.language");
    assert_eq!(edit(&[("do", "publish"), ("carries", "other")]), Json::Null);
    team.stop();
}

#[test]
fn the_launch_check_warns_of_an_sms_webhook_that_gets_customer_ids() {
    let team = Team::with_links("  sms-old: {kind: webhook, url: 'http://127.0.0.1:9/'}");
    team.publish_with("currency: EUR", "currency: EUR, phone_tag: phone");

    let check =
        team.ok("ann", "POST", "/v1/campaign-checks", &json!({"run": "spring", "channel": "sms-old"}));
    let finding = &check["findings"][0];
    assert_eq!(json!([finding["code"], finding["blocks"]]), json!(["id_is_no_address", false]), "{check}");
    team.stop();
}

#[test]
fn approvals_are_turned_on_under_general() {
    let team = Team::with_links("");
    let form = team.open("ann", "/console/settings/general");
    team.press("ann", &form, &[("do", "publish"), ("approvals.count", "9")]).has("from 0 to 5");

    let fields = [("do", "publish"), ("approvals.count", "1"), ("campaign_approvals.count", "2")];
    team.press("ann", &form, &fields);
    assert_eq!(team.get("/v1/playbooks")["approvals"], 1);
    assert_eq!(item(&team, "campaign_approvals/campaign_approvals")["count"], 2);

    team.press("ann", &form, &[("do", "review"), ("approvals.count", "")])
        .has("Approvals for a change")
        .has("Somebody else has to approve");
    team.stop();
}

#[test]
fn the_review_of_a_journey_counts_those_who_are_on_their_way_to_a_changed_step() {
    let team = Team::with_links("events: [{type: joined}, {type: next}]");
    let journey = |text: &str| {
        let wait = |id: &str, then: &str| json!({"id": id, "wait": {"event": "next", "timeout": "9d"}, "then": then, "else": "end"});
        let message = json!({"channel": "sms", "purpose": "service", "content": {"text": text}});
        let greet = json!({"id": "greet", "message": message, "then": "after"});
        json!({"entry": {"on": "joined"}, "steps": [wait("before", "greet"), greet, wait("after", "end")]})
    };
    publish(&team, "Welcome", "journeys", "welcome", &journey("Hello there"));
    for (number, kind) in [(0, "joined"), (1, "joined"), (2, "joined"), (3, "joined"), (3, "next")] {
        let event = json!({"specversion": "1.0", "id": kind, "source": "/crm", "type": kind, "subject": format!("410020030{number}")});
        team.ok("admin", "POST", "/v1/events", &event);
    }

    let edits =
        json!([{"section": "journeys", "id": "welcome", "action": "replace", "item": journey("Good day")}]);
    let draft = team.ok("ann", "POST", "/v1/drafts/text/edits", &json!({"edits": edits}));
    assert_eq!(draft["id"], "text");
    team.open("ann", "/console/drafts/id/text").has("<strong>3 people</strong>").has("with the new texts");
    team.stop();
}

#[test]
fn undoing_one_publication_makes_a_draft_that_keeps_the_later_ones() {
    let team = Team::with_links("");
    let mut offer = item(&team, "offers/sale");
    offer["price"] = json!(5);
    let priced = publish(&team, "Set the price", "offers", "sale", &offer);
    offer["title"] = json!("Spring sale");
    let renamed = publish(&team, "Rename", "offers", "sale", &offer);
    offer["title"] = json!("Summer sale");
    publish(&team, "Rename again", "offers", "sale", &offer);

    let undo = |version: &str| {
        let page = team.open("mia", &format!("/console/settings/versions/id/{version}"));
        team.press("mia", page.has("Undo this change"), &[("do", "undo")])
    };
    undo(&renamed).has("a later publication has changed offers.sale.title too");
    undo(&priced).has("Undo: Set the price");
    assert_eq!(item(&team, "offers/sale")["price"], 5);

    let id = team.get("/v1/drafts")["drafts"][0]["id"].take();
    team.ok("ann", "POST", &format!("/v1/drafts/{}/publish", id.as_str().unwrap()), &Json::Null);
    let offer = item(&team, "offers/sale");
    assert_eq!(json!([offer["price"], offer["title"]]), json!([null, "Summer sale"]));
    undo(&priced).has("undone already");
    team.stop();
}
