//! The launch check, in the API and in the console's review.

use super::team::Team;
use super::tenant::Tenant;
use super::{DAY, NIGHT, with_customers};
use crate::{Json, json};

const CHECK: &str = "/v1/campaign-checks";

fn campaign(channel: &str) -> Json {
    json!({"run": "spring", "channel": channel, "offers": ["sale"]})
}

/// The codes of the findings that block, or of those that only warn.
fn codes(check: &Json, blocks: bool) -> Vec<&str> {
    let findings = check["findings"].as_array().unwrap().iter().filter(|finding| finding["blocks"] == blocks);
    findings.map(|finding| finding["code"].as_str().unwrap()).collect()
}

#[test]
fn the_check_counts_what_the_run_then_sends_and_shows_addresses_only_to_those_who_may_see_customers() {
    let team = Team::with_links("");
    let both = ["marketing", "profiling"];
    team.add_customer("no-number", &json!({"name": "Kim"}), &both);
    team.add_customer("no-name", &json!({"phone": "+491705550110"}), &both);
    team.add_customer("no-profiling", &json!({"phone": "+491705550111", "name": "Kim"}), &["marketing"]);
    team.ok("ann", "POST", "/v1/blocklists/dnd", &json!({"add": ["+491705550103"]}));
    let check = team.ok("ann", "POST", CHECK, &campaign("sms"));
    assert_eq!(check["languages"], json!({"de": 1, "default": 2}), "{check}");
    assert_eq!(check["excluded"], json!({"blocklisted": 1, "no_address": 1, "no_text": 1, "profiling": 1}));
    assert!(codes(&check, true).is_empty(), "{check}");
    let german =
        check["examples"].as_array().unwrap().iter().find(|example| example["language"] == "de").unwrap();
    assert_eq!([&german["to"], &german["content"]["text"]], ["+491705550100", "Hallo Kim"]);
    let of_marketer = team.ok("mia", "POST", CHECK, &campaign("sms"));
    assert_eq!([&of_marketer["examples"], &of_marketer["languages"]], [&json!([]), &check["languages"]]);
    assert_eq!(team.ok("mia", "POST", "/v1/reach", &campaign("sms"))["out"]["no_address"], 1);

    team.ok("mia", "PUT", "/v1/campaign-drafts/d", &campaign("sms"));
    let review = "/console/campaigns/new?draft=d&step=4";
    team.open("mia", review).has("German").has("No consent to profiling").lacks("+4917055501");
    let page = team.open("ann", review);
    team.press("ann", page.has("+491705550100"), &[("do", "launch")]);
    assert_eq!(
        team.received(3),
        ["+491705550100 Hallo Kim", "+491705550101 Hello Kim", "+491705550102 Hello Kim"]
    );
    let run = super::until("the run ends", || {
        Some(team.get("/v1/campaigns/spring")).filter(|run| run["state"] == "ended")
    });
    assert_eq!([&run["counts"]["reasons"], &run["counts"]["parts"]], [&check["excluded"], &check["parts"]]);

    super::until("the report has the run", || {
        team.open("ann", "/console/reports?csv=programmes").html.contains("Spring,Campaign,3,").then_some(())
    });
    team.stop();
}

#[test]
fn the_node_refuses_a_launch_with_a_fault_unless_it_is_forced() {
    let without_link = [
        ("  sms: {kind", "  email: {kind: file, path: mail.ndjson}\n  sms: {kind"),
        ("sms: {text: Hi}", "email: {subject: Hi, html: Hi}"),
    ];
    let expired = [("{id: sale,", "{id: sale, valid: {to: 2031-01-01},")];
    for (changes, channel, fault) in
        [(&without_link[..], "email", "no unsubscribe link"), (&expired, "sms", "sale")]
    {
        let tenant = with_customers(DAY, 1);
        tenant.publish_with(changes);
        let problem = tenant.client().json("POST", "/v1/campaigns", &campaign(channel)).json();
        assert_eq!(problem["code"], "launch_blocked", "{problem}");
        assert!(problem["detail"].as_str().unwrap().contains(fault), "{problem}");
        assert_eq!(tenant.show("spring")["code"], "unknown_run");

        tenant.post("/v1/campaigns?force=true", &campaign(channel));
        tenant.post("/v1/campaigns", &campaign(channel));
        tenant.stop();
    }
}

#[test]
fn the_check_counts_the_customers_whom_only_a_missing_value_excludes() {
    let team = Team::with_links("");
    team.add_customer("no-name", &json!({"phone": "+491705550110"}), &["marketing", "profiling"]);
    let warning = |segment: &str| {
        let mut campaign = campaign("sms");
        campaign["segment"] = json!(segment);
        let check = team.ok("ann", "POST", CHECK, &campaign);
        let finding =
            check["findings"].as_array().unwrap().iter().find(|found| found["code"] == "missing_values");
        finding.map(|finding| finding["text"].as_str().unwrap().to_owned())
    };

    assert!(warning("t.name != 'Jo'").unwrap().starts_with("1 of 5 sampled"));
    assert_eq!(warning("!has(t.name) || t.name != 'Jo'"), None);
    assert_eq!(warning("t.name != 'Jo' && t.phone != '+491705550110'"), None);
    team.stop();
}

#[test]
fn the_check_names_the_attributes_that_texts_lose_without_consent_to_profiling() {
    let team = Team::with_links("");
    team.add_customer(
        "jo",
        &json!({"phone": "+491705550111", "name": "Jo", "language": "de"}),
        &["marketing"],
    );
    let warning = |campaign: &Json, code: &str| {
        let check = team.ok("ann", "POST", CHECK, campaign);
        let finding = check["findings"].as_array().unwrap().iter().find(|finding| finding["code"] == code);
        finding.map(|finding| finding["text"].as_str().unwrap().to_owned())
    };

    team.publish_with("{{ t.name }}", "{{ t.name | 'you' }}");
    let text = warning(&campaign("sms"), "no_profiling").unwrap();
    assert!(text.starts_with("1 of 5 sampled") && text.contains("can't use language, name;"), "{text}");

    let mut nobody = campaign("sms");
    nobody["segment"] = json!("t.name == 'Jo'");
    assert!(warning(&nobody, "empty_audience").unwrap().ends_with("1 have not consented to profiling"));

    let tags = "{id: language, type: string}, {id: name, type: string}";
    team.publish_with(tags, &tags.replace('}', ", personalises: true}"));
    assert_eq!(warning(&campaign("sms"), "no_profiling"), None);
    assert_eq!(team.ok("ann", "POST", CHECK, &campaign("sms"))["languages"], json!({"de": 2, "default": 3}));
    team.stop();
}

#[test]
fn a_fault_of_configuration_blocks_the_console_and_an_empty_audience_only_warns() {
    let team = Team::start("", None);
    let check = |channel: &str, expected: &[&str], fix: &str| {
        assert_eq!(codes(&team.ok("mia", "POST", CHECK, &campaign(channel)), true), expected, "{channel}");
        team.ok("ann", "PUT", "/v1/campaign-drafts/d", &campaign(channel));
        let review = team.open("ann", "/console/campaigns/new?draft=d&step=4");
        team.press("ann", review.has(fix).lacks("Launch now"), &[("do", "launch")]).has("has found a fault");
    };
    check("relay", &["no_links_url", "no_unsubscribe_link"], "/console/offers/id/sale/edit");
    check("smsc", &["id_is_no_address"], "/console/settings/edit/channels/smsc");
    team.publish_with("Hello", "{{ unsubscribe_url }}");
    check("sms", &["no_links_url"], "/console/settings/general");
    team.publish_with("languages: {tag: language}", "");
    check("sms", &["no_language_tag"], "Choose the language attribute");
    assert_eq!(team.get("/v1/campaigns")["campaigns"], json!([]));

    team.publish_with("Hello", "Hi");
    let mut nobody = campaign("sms");
    nobody["segment"] = json!("t.age > 99");
    let check = team.ok("mia", "POST", CHECK, &nobody);
    assert_eq!(codes(&check, false), ["empty_audience", "no_control_group"]);
    team.ok("ann", "PUT", "/v1/campaign-drafts/d", &nobody);
    team.open("ann", "/console/campaigns/new?draft=d&step=4")
        .has("No customer is in the audience")
        .has("Launch now");
    team.stop();
}

#[test]
fn a_launch_warns_if_its_control_group_has_nothing_to_be_compared_on() {
    let holdout = "holdouts: [{id: all, share: 0.1, salt: a}]";
    let outcome = "outcomes: [{id: purchase, from: purchases}]";
    for (more, share, expected) in
        [("", 0.1, true), (holdout, 0.0, true), ("", 0.0, false), (outcome, 0.1, false)]
    {
        let tenant = Tenant::start(1, DAY, more);
        let mut body = campaign("sms");
        body["control_share"] = json!(share);
        let is_found = codes(&tenant.post(CHECK, &body), false).contains(&"no_outcome");
        let is_warned = tenant.post("/v1/campaigns", &body)["warnings"][0]["code"] == "no_outcome";
        assert_eq!([is_found, is_warned], [expected; 2], "{more}, {share}");
        tenant.stop();
    }
}

#[test]
fn messages_that_wait_for_the_morning_count_as_sent_and_journeys_count_their_entries() {
    let tenant = with_customers(NIGHT, 5);
    let check = tenant.post(CHECK, &campaign("sms"));
    assert_eq!([&check["recipients"], &check["deferred"], &check["parts"]], [5, 5, 5], "{check}");
    let check = tenant.post(CHECK, &json!({"run": "renew", "journey": "renewal"}));
    assert_eq!([&check["recipients"], &check["excluded"]["entry_condition"]], [3, 2], "{check}");
    assert_eq!(tenant.outbox(0)["deferred"], json!([]));
    tenant.stop();
}

#[test]
fn a_scheduled_campaign_is_checked_against_the_caps_at_its_start() {
    let tenant = Tenant::start(1, DAY, "caps: [{id: week, match: 'true', limit: 1, window: {rolling: 7d}}]");
    tenant.populate([1.0, 2.0, 3.0]);
    tenant.begin("first", &json!({}));
    tenant.ended("first");

    for (start, recipients) in [(None, 0), (Some("2031-03-12T12:00"), 0), (Some("2031-03-19T12:00"), 3)] {
        let mut body = campaign("sms");
        body["start"] = json!(start);
        let check = tenant.post(CHECK, &body);
        assert_eq!([&check["customers"], &check["recipients"]], [3, recipients], "{check}");
        assert_eq!(check["starts_at"].is_string(), start.is_some(), "{check}");
    }
    tenant.stop();
}

#[test]
fn a_private_tag_rounds_the_counts_and_hides_the_examples_and_a_private_address() {
    let team = Team::with_links("");
    team.publish_with("{id: age, type: int}", "{id: age, type: int, private: true}");
    let mut adults = campaign("sms");
    adults["audience"] = json!("adults");
    let check = team.ok("ann", "POST", CHECK, &adults);
    assert_eq!(
        json!([check["rounded"], check["recipients"], check["languages"], check["examples"]]),
        json!([true, 0, {}, []])
    );
    team.publish_with("{id: phone, type: string}", "{id: phone, type: string, private: true}");
    let example = team.ok("ann", "POST", CHECK, &campaign("sms"))["examples"][0].take();
    assert!(example["to"].is_null() && example["content"].is_object(), "{example}");
    team.stop();
}
