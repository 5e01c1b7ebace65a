//! The history of publications, and approvals that belong to one change.

use crate::campaigns::team::{Page, Team};
use crate::{Json, json};
use tests::harness::until;
use tests::rng::Rng;

const APPROVALS: &str = "approvals: 1\n";
const FIELDS: [&str; 2] = ["price", "lever"];

fn offer(team: &Team) -> Json {
    team.get("/v1/playbooks/active/items/offers/sale")["item"].take()
}

fn active(team: &Team) -> String {
    team.get("/v1/playbooks")["active"].as_str().unwrap().to_owned()
}

/// Saves a draft that sets a field of the offer, or removes it.
fn save(team: &Team, author: &str, draft: &str, field: &str, value: &Json) -> Json {
    let mut item = offer(team);
    item[field] = value.clone();
    item.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    let edits = json!([{"section": "offers", "id": "sale", "action": "replace", "item": item}]);
    team.ok(author, "POST", &format!("/v1/drafts/{draft}/edits"), &json!({"edits": edits}))
}

fn approve(team: &Team, approver: &str, version: &Json) -> Json {
    team.call(approver, "POST", &format!("/v1/playbooks/{}/approve", version.as_str().unwrap()), &Json::Null)
}

fn publish(team: &Team, publisher: &str, draft: &str) -> Json {
    team.call(publisher, "POST", &format!("/v1/drafts/{draft}/publish"), &Json::Null)
}

/// Mia writes it, Pat approves it and Ann publishes it.
fn change(team: &Team, draft: &str, field: &str, value: &Json) {
    approve(team, "pat", &save(team, "mia", draft, field, value)["version"]);
    assert_eq!(publish(team, "ann", draft)["state"], "published");
}

fn open(team: &Team, reader: &str, number: usize) -> Page {
    team.open(reader, &format!("/console/settings/versions/{number}"))
}

fn files_of(team: &Team, version: &str) -> Json {
    team.get(&format!("/v1/playbooks/{version}/files"))["files"].take()
}

/// A publication as the test expects it, with the offer's fields after it.
struct Expected {
    entry: Json,
    id: String,
    fields: [Json; 2],
}

#[test]
fn after_random_changes_undos_and_rollbacks_versions_equals_the_tests_own_list() {
    let mut rng = Rng::for_test("after_random_changes_undos_and_rollbacks");
    let team = Team::with_links(APPROVALS);
    let first = json!({"is_rollback": false, "by": null, "authors": null, "approver": null, "summary": null});
    let mut history = vec![Expected { entry: first, id: active(&team), fields: Default::default() }];

    for step in 0..30 {
        let present = history.last().unwrap().fields.clone();
        let mut fields = present.clone();
        let [publisher, approver] = if rng.below(2) == 0 { ["ann", "pat"] } else { ["pat", "ann"] };
        let author = if rng.below(2) == 0 { "mia" } else { publisher };
        let earlier = rng.below(history.len() as u64) as usize;
        let page = open(&team, publisher, earlier + 1);

        // Few values, so that most changes restore an earlier version.
        let draft = match rng.below(4) {
            0 if history[earlier].fields != present => {
                team.press(publisher, &page, &[("do", "roll-back"), ("replaces", &active(&team))]);
                fields = history[earlier].fields.clone();
                None
            }
            1 if earlier > 0 => {
                let [before, after] = [earlier - 1, earlier].map(|ix| &history[ix].fields);
                let changed = Vec::from_iter((0..2).filter(|ix| before[*ix] != after[*ix]));
                let has_conflict =
                    changed.iter().any(|ix| ![&before[*ix], &after[*ix]].contains(&&present[*ix]));
                changed.iter().for_each(|ix| fields[*ix] = before[*ix].clone());

                let result = team.press(author, &page, &[("do", "undo")]);
                if has_conflict || fields == present {
                    result.has("be undone");
                    continue;
                }
                Some(team.get("/v1/drafts")["drafts"][0].take())
            }
            _ => {
                let ix = rng.below(2) as usize;
                let others =
                    [Json::Null, json!(5), json!(6)].into_iter().filter(|value| *value != present[ix]);
                fields[ix] = others.cycle().nth(rng.below(2) as usize).unwrap();
                Some(save(&team, author, &format!("step-{step}"), FIELDS[ix], &fields[ix]))
            }
        };

        let entry = match draft {
            Some(draft) => {
                let id = draft["id"].as_str().unwrap();
                assert_eq!(
                    (&draft["approved_by"], &draft["approvals_missing"]),
                    (&json!([]), &json!(1)),
                    "{draft}"
                );
                assert_eq!(publish(&team, publisher, id)["code"], "not_approved");
                approve(&team, approver, &draft["version"]);
                assert_eq!(publish(&team, publisher, id)["state"], "published");
                json!({"is_rollback": false, "by": publisher, "authors": [author], "approver": approver, "summary": draft["name"]})
            }
            None => {
                json!({"is_rollback": true, "by": publisher, "authors": null, "approver": null, "summary": null})
            }
        };
        assert_eq!(FIELDS.map(|field| offer(&team)[field].take()), fields, "step {step}");
        history.push(Expected { entry, id: active(&team), fields });

        let listed = team.get("/v1/playbooks")["activations"].take();
        assert_eq!(listed.as_array().unwrap().len(), history.len());
        for (ix, (listed, expected)) in listed.as_array().unwrap().iter().zip(&history).enumerate() {
            let entry = json!({
                "is_rollback": listed["is_rollback"], "by": listed["published_by"], "authors": listed["authors"],
                "approver": listed["approved_by"][0]["who"], "summary": listed["summary"],
            });
            let replaced = json!(ix.checked_sub(1).map(|ix| &history[ix].id));
            assert_eq!(
                (&entry, &listed["id"], &listed["replaced"]),
                (&expected.entry, &json!(expected.id), &replaced)
            );
        }
        team.open("mia", "/console/settings/versions").has(&format!("/versions/{}\"", history.len()));
    }
    assert!(history.len() > 15 && history.iter().any(|expected| expected.entry["is_rollback"] == true));
    team.stop();
}

#[test]
fn a_rollback_is_refused_if_somebody_has_published_since_its_page_was_opened() {
    let team = Team::with_links(APPROVALS);
    change(&team, "Five", "price", &json!(5));
    let seen = active(&team);
    let page = open(&team, "ann", 1);
    page.has(&format!("name=\"replaces\" value=\"{seen}\""));
    change(&team, "Lever", "lever", &json!(10));

    team.press("ann", &page, &[("do", "roll-back"), ("replaces", &seen)]).has("would revert it too");
    assert_eq!(offer(&team)["lever"], 10);
    team.press("ann", &page, &[("do", "roll-back"), ("replaces", &active(&team))])
        .has("Rollback to “Uploaded files");
    open(&team, "mia", 4)
        .has("restored")
        .has("by <bdi>ann</bdi>")
        .has("What it changed")
        .lacks("rolling back");
    team.stop();
}

#[test]
fn older_files_need_approval_and_the_active_ones_do_not() {
    let team = Team::with_links(APPROVALS);
    let first = active(&team);
    let apply =
        |files: &Json| team.call("ann", "POST", "/v1/playbooks", &json!({"files": files, "activate": true}));
    let with_title = |title: &str| {
        serde_json::from_str::<Json>(&files_of(&team, &first).to_string().replace("title: Sale", title))
            .unwrap()
    };
    let waiting = || {
        let listed = team.get("/v1/playbooks")["playbooks"].take();
        listed.as_array().unwrap().iter().rfind(|entry| entry["is_waiting"] == true).unwrap()["id"].clone()
    };
    let [old, new, other] = ["title: Sale", "title: New", "title: Other"].map(with_title);

    // The second round applies files whose approval has been used once.
    for files in [&new, &old, &new] {
        assert_eq!(apply(files)["code"], "not_approved");
        approve(&team, "pat", &waiting());
        assert_eq!([&apply(files)["active"], &apply(files)["active"]], [true; 2]);
    }

    // These were approved as a change of another version than they would now replace.
    apply(&other);
    approve(&team, "pat", &waiting());
    team.ok("ann", "POST", &format!("/v1/playbooks/{first}/activate"), &Json::Null);
    assert_eq!(apply(&other)["code"], "not_approved");
    team.stop();
}

#[test]
fn the_approved_end_of_a_promotion_survives_its_start() {
    let team = Team::with_links(APPROVALS);
    let usual = files_of(&team, &active(&team));
    let promotion: Json =
        serde_json::from_str(&usual.to_string().replace("title: Sale", "title: Promotion")).unwrap();
    let schedule = |files: &Json, at: String| {
        team.ok("ann", "POST", "/v1/playbooks", &json!({"files": files, "at": at}))
    };
    let soon = || node_runtime::clock::wall()().plus_ms(3_000).to_string();

    for files in [&promotion, &usual] {
        let scheduled = schedule(files, "2999-01-01T00:00:00Z".to_owned());
        assert_eq!(scheduled["approvals_missing"], 1);
        approve(&team, "pat", &scheduled["id"]);
    }
    team.ok("ann", "POST", "/v1/playbooks", &json!({"files": usual, "activate": true}));
    for (files, title) in [(&promotion, "Promotion"), (&usual, "Sale")] {
        assert_eq!(schedule(files, soon())["approvals_missing"], Json::Null);
        until(title, || (offer(&team)["title"] == title).then_some(()));
    }

    let last = team.get("/v1/playbooks")["activations"][2].take();
    assert_eq!(
        json!([last["is_rollback"], last["published_by"], last["approved_by"][0]["who"]]),
        json!([false, "ann", "pat"])
    );
    team.stop();
}

#[test]
fn an_approval_does_not_pass_to_another_draft_with_the_same_result() {
    let team = Team::with_links(APPROVALS);
    let first = save(&team, "mia", "first", "price", &json!(5));
    approve(&team, "pat", &first["version"]);
    change(&team, "Lever", "lever", &json!(10));

    // This one also takes the lever away, which nobody has approved.
    let edits = json!({"edits": first["edits"]});
    let second = team.ok("mia", "POST", "/v1/drafts/second/edits", &edits);
    assert_eq!((&second["version"], &second["approved_by"]), (&first["version"], &json!([])));
    assert_eq!(approve(&team, "ann", &first["version"])["code"], "draft_conflict");
    assert_eq!(publish(&team, "ann", "second")["code"], "not_approved");

    assert_eq!(publish(&team, "ann", "first")["state"], "published");
    assert_eq!(FIELDS.map(|field| offer(&team)[field].take()), [5, 10]);
    team.stop();
}

#[test]
fn a_conflict_is_resolved_on_the_drafts_page_and_needs_a_new_approval() {
    for (side, price) in [("draft", 5), ("published", 7)] {
        let team = Team::with_links(APPROVALS);
        let mut item = offer(&team);
        (item["price"], item["title"]) = (json!(5), json!("Mine"));
        let edits = json!([{"section": "offers", "id": "sale", "action": "replace", "item": item}]);
        approve(
            &team,
            "pat",
            &team.ok("mia", "POST", "/v1/drafts/mine/edits", &json!({"edits": edits}))["version"],
        );
        change(&team, "Seven", "price", &json!(7));
        let seen = active(&team);
        change(&team, "Lever", "lever", &json!(10));

        let page = team.open("mia", "/console/drafts/id/mine");
        page.has("Published since this draft was saved").has("name=\"keep.offers/sale\"");
        let resolve = |seen: &str| {
            team.press("mia", &page, &[("do", "resolve"), ("began_from", seen), ("keep.offers/sale", side)])
        };
        resolve(&seen).has("look at the conflicts again");
        resolve(&active(&team)).lacks("Published since");

        assert_eq!(publish(&team, "ann", "mine")["code"], "not_approved");
        approve(&team, "pat", &team.get("/v1/drafts/mine")["version"]);
        publish(&team, "ann", "mine");
        let offer = offer(&team);
        assert_eq!(json!([offer["price"], offer["title"], offer["lever"]]), json!([price, "Mine", 10]));
        team.stop();
    }
}
