//! The console's wizard: a message that is written in it, its approval, and changes of a scheduled campaign.

use super::team::{Page, Team};
use crate::{Json, json};

const NEXT: (&str, &str) = ("go", "next");

/// Goes from a new campaign to its review, and writes a message in two languages on the way.
fn write(team: &Team, name: &str, start: &str) -> Page {
    let page = team.press(name, &team.open(name, "/console/campaigns/new"), &[("name", "Spring news"), NEXT]);
    let page = team.press(name, page.has("Write a message"), &[("channel", "sms"), ("go", "write")]);
    let settings = [("purpose", "marketing"), ("languages", "de"), NEXT];
    team.press(name, page.has("SMS text (German)"), &settings).has("Write the message.");
    let with_text = |text| {
        [&settings[..], &[("content.sms.text", text), ("variants.0.content.sms.text", "Neues")]].concat()
    };
    team.press(name, &page, &with_text("News {{ t.nme }}")).has("Please correct").has("nme");
    let page = team.press(name, &page, &with_text("News"));
    let page = team.press(name, page.has("When does it run?"), &[("start", start), NEXT]);
    team.press(name, &page, &[("control", "0"), NEXT])
}

fn open_drafts(team: &Team) -> Json {
    json!([team.get("/v1/drafts")["drafts"], team.get("/v1/campaign-drafts")["drafts"]])
}

#[test]
fn a_message_is_published_at_launch_and_only_its_campaign_sends_it() {
    let team = Team::with_links("");
    let review = write(&team, "ann", "");
    assert_eq!(team.get("/v1/playbooks/active/items/offers/spring-news")["status"], 404);
    team.press("ann", review.has("Neues").has("Edit the message"), &[("do", "launch")]);
    assert_eq!(team.received(4)[..2], ["+491705550100 Neues", "+491705550101 News"]);
    assert_eq!(open_drafts(&team), json!([[], []]));
    team.add_customer("late", &json!({"name": "Kim"}), &["marketing", "profiling"]);
    let decision =
        team.ok("ann", "POST", "/v1/customers/late/decisions", &json!({"channel": "sms", "limit": 5}));
    assert_eq!(
        json!([decision["items"][0]["offer"], decision["items"][1]]),
        json!(["sale", null]),
        "{decision}"
    );
    let best = team.ok("ann", "POST", "/v1/campaign-checks", &json!({"run": "best", "channel": "sms"}));
    let examples = best["examples"].to_string();
    assert!(examples.contains("Hello Kim") && !examples.contains("News"), "nobody gets it again: {best}");

    // A duplicate starts from the message, and leaves the original's as it is.
    let page = team.open("ann", "/console/campaigns/new?from=spring-news");
    let page = team.press("ann", &page, &[("name", "Autumn"), NEXT]);
    let page = team.press("ann", &page, &[("channel", "sms"), ("offer", "spring-news"), ("go", "write")]);
    team.press(
        "ann",
        page.has("Neues"),
        &[("purpose", "marketing"), ("content.sms.text", "Leaves"), ("go", "close")],
    );
    let drafts = open_drafts(&team);
    assert_eq!(
        [&drafts[0][0]["edits"][0]["id"], &drafts[1][0]["campaign"]["offers"][0]],
        ["autumn", "autumn"]
    );
    let list = team.open("ann", "/console/campaigns");
    team.press("ann", &list, &[("draft", drafts[1][0]["id"].as_str().unwrap()), ("confirmed", "true")]);
    assert_eq!(open_drafts(&team), json!([[], []]));
    team.stop();
}

#[test]
fn one_press_of_another_publisher_approves_the_message_and_the_campaign() {
    let team = Team::with_links("approvals: 1\ncampaign_approvals: 1\n");
    let review = write(&team, "ann", "");
    team.press("ann", review.has("1 approval by somebody else").lacks("Launch now"), &[("do", "submit")]);
    team.open("ann", &review.path).lacks("Approve and launch");
    let seen = team.open("pat", &review.path);
    let composer = team.open("ann", &review.path.replace("step=4", "step=5"));
    team.press("ann", &composer, &[("purpose", "marketing"), ("content.sms.text", "Other news"), NEXT]);
    let seen = team.press("pat", seen.has("Approve and launch"), &[("do", "launch")]);
    team.press("pat", seen.has("has changed since you reviewed it").has("Other news"), &[("do", "launch")]);
    assert_eq!(team.received(4)[1], "+491705550101 Other news");

    // The budget is spent, and raising it needs approval too.
    let small = json!({"run": "small", "channel": "sms", "offers": ["sale"], "budget_amount": 0.05});
    team.ok("ann", "PUT", "/v1/campaign-drafts/small", &small);
    let review = team.open("pat", "/console/campaigns/new?draft=small&step=4");
    team.press("pat", &review, &[("do", "launch")]);
    super::until("the budget is spent", || {
        (team.get("/v1/campaigns/small")["resumable"] == true).then_some(())
    });
    team.press("ann", &team.open("ann", "/console/campaigns/id/small/budget"), &[("amount", "1")]);
    assert_eq!(team.get("/v1/campaigns/small")["budget"], 1);
    team.press("pat", team.open("pat", &review.path).has("Approve and apply"), &[("do", "launch")]);
    assert_eq!(team.received(8).len(), 8);
    team.stop();
}

#[test]
fn a_launch_publishes_nothing_that_its_review_does_not_show() {
    let team = Team::with_links("");
    let review = write(&team, "mia", "");
    let id = team.get("/v1/drafts")["drafts"][0]["id"].take();
    let edit =
        json!({"section": "audiences", "id": "adults", "action": "replace", "item": {"match": "t.age > 1"}});
    team.ok("mia", "POST", &format!("/v1/drafts/{}/edits", id.as_str().unwrap()), &json!({"edits": [edit]}));
    team.open("ann", &review.path).has("Review and publish that draft first").lacks("Launch now");
    team.stop();
}

#[test]
fn save_and_close_applies_a_new_date_and_takes_other_changes_to_the_review() {
    let team = Team::with_links("");
    team.press("ann", &write(&team, "ann", "2100-01-01T10:00"), &[("do", "launch")]);
    let step = |name: &str, step: u8| {
        team.open(name, &format!("/console/campaigns/new?draft=spring-news&step={step}"))
    };
    let start = || team.get("/v1/campaigns/spring-news")["next_start"].take();
    let page = team.press("ann", &step("ann", 2), &[("start", "2100-01-04T10:00"), ("go", "close")]);
    assert_eq!((&*page.path, start()), ("/console/campaigns/id/spring-news", json!("2100-01-04T10:00:00Z")));
    assert_eq!(open_drafts(&team), json!([[], []]));
    team.press("mia", &step("mia", 2), &[("start", "2100-01-05T10:00"), ("go", "close")])
        .has("take effect only when");
    assert_eq!(start(), "2100-01-04T10:00:00Z");
    team.stop();
}

#[test]
fn the_review_of_a_change_names_a_stricter_cap_gives_advice_once_and_collapses_a_long_text() {
    let team = Team::with_links(
        "caps: [{id: weekly, match: \"c.purpose == 'marketing'\", limit: 2, window: {rolling: 7d}}]\n",
    );
    let with_cap = |limit: u32| {
        let cap = json!({"match": "c.channel == 'sms'", "limit": limit, "window": {"calendar": "week"}});
        let edit = json!({"section": "caps", "id": "texts", "action": "replace", "item": cap});
        team.ok("mia", "POST", "/v1/drafts/caps/edits", &json!({"edits": [edit]}));
        team.open("mia", "/console/drafts/id/caps")
    };
    with_cap(3).has("A stricter cap overrides").has("at most 2 in 7 days");
    with_cap(1).lacks("A stricter cap");
    let long = "{{ t.name }} and more\n".repeat(99);
    let fields = [("channels", "sms"), ("content.sms.text", &long), ("do", "review")];
    let review = team.press("mia", &team.open("mia", "/console/offers/id/sale/edit"), &fields);
    review.has("<summary>Show 2,177 characters").lacks("content of sms");
    assert_eq!(review.has("t.name | default: ").html.matches("Add a fallback").count(), 1);
    team.stop();
}
