//! Named audiences in rules, and the members of lists.

use crate::fixture::{ExplainExactly, Subject, playbook_of, response};
use compiler::compile::compile;
use engine::profile::audiences::{Membership, MembershipChange};
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use playbook::Dictionary;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}, {id: welcomed, type: bool}]
audiences:
  - {id: vip, list: true}
  - {id: a-young-vip, match: "in_audience('young') && in_audience('vip')"}
  - {id: young, match: "t.age < 30"}
segments: [{id: vips, match: "in_audience('vip')"}]
offers:
  - {id: both, value: {clv: 3}, rules: {eligible: "in_audience('a-young-vip')"}}
  - {id: listed, value: {clv: 2}, rules: {eligible: "in_audience('vip')"}}
  - {id: others, value: {clv: 1}, rules: {eligible: "!in_audience('vip')"}}
"#;

pub fn join(audience: &str, load: i64) -> Command {
    Command::SetMembership(Membership { audience: audience.into(), change: MembershipChange::Add(load) })
}

fn leave_before(load: i64) -> Command {
    Command::SetMembership(Membership {
        audience: "vip".into(),
        change: MembershipChange::RemoveBefore(load),
    })
}

fn offers(subject: &mut Subject) -> Vec<String> {
    let decision = subject.decide("app", Direction::Inbound);
    let mut offers: Vec<String> = decision.items.iter().map(|item| item.offer.to_string()).collect();
    offers.retain(|offer| ["both", "listed", "others"].contains(&offer.as_str()));
    offers.sort();
    offers
}

#[test]
fn decisions_follow_membership_at_once_and_replay_after_it_has_changed() {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.tag("age", Value::Int(25));
    assert_eq!(offers(&mut ann), ["others"]);
    ann.apply(&join("vip", 2));
    assert_eq!(offers(&mut ann), ["both", "listed"]);
    assert!(!ann.apply(&join("vip", 2)).effects.changed && !ann.apply(&leave_before(2)).effects.changed);
    ann.apply(&leave_before(3));
    assert_eq!(offers(&mut ann), ["others"]);
    assert_eq!(ann.logged.len(), 3);
    for logged in &ann.logged {
        let explained = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        assert!(explained.expect("readable").replay_matches);
    }
}

#[test]
fn without_consent_to_profiling_a_member_does_not_pass_for_an_outsider() {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    ann.consent("marketing", "any", ConsentState::Granted);
    ann.apply(&join("vip", 1));
    assert_eq!(offers(&mut ann), [""; 0]);
}

#[test]
fn joining_a_list_can_start_a_journey() {
    let journey = "journeys: [{id: welcome, entry: {when: \"in_audience('vip')\"}, steps: [{id: rest, wait: {for: 1d}, then: stop}, {id: stop, exit: done}]}]";
    let mut ann = Subject::consenting(playbook_of(&format!("{PLAYBOOK}{journey}")));
    let journeys = |ann: &Subject| ann.customer().view(&ann.active.playbook, ann.now).journeys.len();
    assert_eq!(journeys(&ann), 0);
    ann.apply(&join("vip", 1));
    assert_eq!(journeys(&ann), 1);
}

#[test]
fn a_past_response_counts_for_its_days_and_only_with_consent_to_profiling() {
    let playbook = PLAYBOOK
        .replace("t.age < 30", "responded('rejected', 'listed', 1) || responded('accepted', '*', 9)")
        .replace("in_audience('a-young-vip')", "in_audience('young')")
        .replace("!in_audience('vip')", "!responded('rejected', '*', 3)");
    let mut ann = Subject::consenting(playbook_of(&playbook));
    ann.apply(&join("vip", 1));
    assert_eq!(offers(&mut ann), ["listed", "others"]);
    let mut rejection = response(ResponseKind::Rejected);
    rejection.offer = Some("listed".into());
    rejection.decision_id = Some(ann.decide("app", Direction::Inbound).decision_id);
    assert!(ann.respond(rejection).applied);
    ann.apply(&leave_before(2));
    assert_eq!(offers(&mut ann), ["both"]);
    ann.wait(2 * DAY_MS);
    assert_eq!(offers(&mut ann), [""; 0]);
    ann.wait(2 * DAY_MS);
    assert_eq!(offers(&mut ann), ["others"]);
    for logged in &ann.logged {
        let explained = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        assert!(explained.expect("readable").replay_matches);
    }
    let mut bob = Subject::new(playbook_of(&playbook));
    bob.consent("marketing", "any", ConsentState::Granted);
    assert_eq!(offers(&mut bob), [""; 0]);
}

#[test]
fn a_list_creates_no_customer() {
    let outcome = Subject::new(playbook_of(PLAYBOOK)).apply(&join("vip", 1));
    assert_eq!(
        (outcome.reply, outcome.effects.changed),
        (Reply::Membership { matched: false, changed: false }, false)
    );
}

#[test]
fn wrong_audiences_are_refused_once_and_by_name() {
    let check = |from: &str, to: &str, expected: &str| {
        let files = [("all.yaml".to_owned(), PLAYBOOK.replace(from, to))];
        let found = compile(&files, &Dictionary::default()).expect_err(to);
        let found: Vec<String> =
            found.iter().map(|diagnostic| format!("{}; {}", diagnostic.message, diagnostic.fix)).collect();
        assert!(found.len() == 1 && found[0].contains(expected), "{to}: {found:?}");
    };
    check("t.age < 30", "in_audience('a-young-vip')", "cycle: a-young-vip -> young -> a-young-vip");
    check("t.age < 30", "in_audience('young')", "cycle: young -> young");
    check("!in_audience('vip')", "in_audience('yuong')", "unknown audience yuong; did you mean young?");
    check("!in_audience('vip')", "in_audience(c.channel)", "takes one id in quotes");
    check("t.age < 30", "c.channel == 'app'", "c.channel is not a property of a customer");
    check("t.age < 30", "responded('sent', '*', 30)", "'sent' is not a response");
    check("t.age < 30", "responded('accepted', '*', 367)", "use 1 to 366");
    check("t.age < 30", "responded('accepted')", "takes a response, an offer and a number of days");
    check("list: true", "list: false", "lacks match or list");
    let doubling =
        |n: u32| format!("  - {{id: d{n}, match: \"in_audience('d{0}') || in_audience('d{0}')\"}}\n", n - 1);
    let doubling: String = (1..9).map(doubling).collect();
    check(
        "audiences:\n",
        &format!("audiences:\n  - {{id: d0, list: true}}\n{doubling}"),
        "more than 400 parts",
    );
}

#[test]
fn the_same_tags_again_change_nothing_and_a_later_time_is_a_small_change() {
    let declared: Vec<String> = (0..200).map(|n| format!("{{id: t{n}, type: int, max_age: 3h}}")).collect();
    let playbook =
        playbook_of(&format!("tags: [{}]\noffers: [{{id: a, value: {{clv: 1}}}}]", declared.join(", ")));
    let mut ann = Subject::new(playbook);
    let import = |ann: &mut Subject, hours_ago: i64| {
        let set = (0..200).map(|n| (format!("t{n}"), Value::Int(n * 7_919))).collect();
        let as_of = Some(ann.now.plus_ms(-hours_ago * HOUR_MS));
        ann.apply(&Command::PatchTags(TagPatch { source: "dwh".into(), as_of, set, unset: Vec::new() }))
            .effects
            .changed
    };
    let is_fresh = |ann: &Subject| {
        let playbook = &ann.active.playbook;
        ann.customer().fresh_tag(playbook.tag_numbers["t7"], playbook, ann.now).is_some()
    };
    assert!(import(&mut ann, 4) && !import(&mut ann, 4) && !import(&mut ann, 5) && !is_fresh(&ann));
    let before = ann.snapshot.clone();
    assert!(import(&mut ann, 1) && is_fresh(&ann));
    let change = storage::delta::diff(&before, &ann.snapshot);
    assert!(change.len() * 8 < before.len(), "{} of {} bytes", change.len(), before.len());
}
