//! The campaign calendar at decision time: while one campaign has a segment to itself, nothing else is sold to it.

use crate::fixture::{Subject, at, playbook_with};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Value;

const BEGINS: &str = "2026-12-19T23:00:00Z";
const ENDS: &str = "2026-12-27T23:00:00Z";

/// Prepaid customers belong to the Christmas campaign for a week; the fair is noted, and excludes nobody.
fn prepaid() -> Subject {
    prepaid_with(
        "calendar:
  - {id: xmas, segment: \"t.contract == 'prepaid'\", from: 2026-12-20, to: 2026-12-27, exclusive: true}
  - {id: fair, from: 2026-11-01, to: 2027-01-31}",
    )
}

fn prepaid_with(calendar: &str) -> Subject {
    let mut ann = Subject::consenting(playbook_with(&[
        ("holdouts: []", &format!("holdouts: []\n{calendar}")),
        ("  - id: coupon\n", "  - id: coupon\n    campaign: xmas\n"),
        ("c.purpose == 'marketing'\", local", "c.purpose == 'telesales'\", local"),
    ]));
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann.tag("contract", Value::Text("prepaid".into()));
    ann
}

fn offered(subject: &mut Subject, direction: Direction) -> Vec<String> {
    let decision = subject.decide("app", direction);
    let mut offered: Vec<String> = decision.items.iter().map(|item| item.offer.to_string()).collect();
    offered.sort_unstable();
    offered
}

const ALL: [&str; 5] = ["bill-help", "coupon", "data-s", "data-xl", "phone"];

#[test]
fn an_exclusive_campaign_has_its_segment_to_itself_from_its_first_to_its_last_day() {
    let check = |now: Timestamp, expected: &[&str]| {
        let mut ann = prepaid();
        ann.now = now;
        assert_eq!(offered(&mut ann, Direction::Inbound), expected, "{now}");
    };
    check(at(BEGINS).plus_ms(-1), &ALL);
    check(at(BEGINS), &["bill-help", "coupon"]);
    check(at(ENDS).plus_ms(-1), &["bill-help", "coupon"]);
    check(at(ENDS), &ALL);
}

#[test]
fn exclusivity_applies_outbound_and_is_named_in_the_decision() {
    let mut ann = prepaid();
    ann.now = at(BEGINS).plus_ms(DAY_MS);
    let decision = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*decision.items[0].offer, "coupon", "the campaign's own offer");
    assert!(decision.withheld.iter().any(|withheld| &*withheld.code == "calendar"));
    let logged = ann.logged.last().expect("logged");
    let explanation = logged.explain(&ann.id, &ann.active.playbook, &ann.active.priors).expect("explained");
    let suppressed =
        explanation.offer_results.iter().find(|candidate| candidate.code == "calendar").expect("kept away");
    assert_eq!(
        (suppressed.next_free_at, suppressed.actual.as_deref()),
        (Some(at(ENDS)), Some("xmas has it"))
    );
}

#[test]
fn exclusivity_skips_customers_outside_the_segment_or_not_known_to_be_in_it() {
    let mut bob = prepaid();
    bob.now = at(BEGINS).plus_ms(DAY_MS);
    bob.tag("contract", Value::Text("postpaid".into()));
    assert_eq!(offered(&mut bob, Direction::Inbound), ALL);
    bob.tag("contract", Value::Text("prepaid".into()));
    bob.wait(1);
    bob.consent("profiling", "any", ConsentState::Withdrawn);
    // Without profiling nobody knows of what segment she is, and the offers that need no tag remain.
    assert_eq!(offered(&mut bob, Direction::Inbound), ["bill-help", "coupon", "phone"]);
}

#[test]
fn overlapping_campaigns_keep_their_own_offers() {
    let both = "calendar:
  - {id: xmas, from: 2026-12-20, to: 2026-12-27, exclusive: true}
  - {id: advent, from: 2026-12-01, to: 2026-12-24, exclusive: true}";
    let mut ann = prepaid_with(both);
    for (now, expected) in [
        ("2026-12-10T12:00:00Z", &["bill-help"][..]),
        ("2026-12-22T12:00:00Z", &["bill-help", "coupon"]),
        ("2026-12-26T12:00:00Z", &["bill-help", "coupon"]),
        ("2026-12-28T12:00:00Z", &ALL),
    ] {
        ann.now = at(now);
        assert_eq!(offered(&mut ann, Direction::Inbound), expected, "{now}");
    }
}
