//! Calls to sell: only to those who opted in, so many a week, at hours at which one may call.

use crate::clearance::objections;
use crate::fixture::{Subject, at, playbook_with, request};
use engine::decision::Decision;
use engine::turn::Command;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use proptest::prelude::*;
use proptest::sample::select;

/// At most two calls a week, one of them about devices; on working days from nine to eight, on Saturdays until four.
fn ann() -> Subject {
    let offers = "offers:
  - {id: call-plan, purpose: telesales, family: calls, group: calls, value: {clv: \"90\", cash: \"1\"}, prior: {default: 0.2}, channels: [desk]}
  - {id: call-phone, purpose: telesales, family: phones, group: devices, value: {clv: \"95\", cash: \"1\"}, prior: {default: 0.2}, channels: [desk]}
";
    let caps = "caps:
  - {id: calls2, match: \"c.purpose == 'telesales'\", limit: 2, window: {calendar: week}}
  - {id: phone-calls, match: \"c.purpose == 'telesales' && c.group == 'devices'\", limit: 1, window: {rolling: 14d}}
";
    let hours = "quiet_hours:
  - {match: \"c.purpose == 'telesales'\", local: [\"20:00-09:00\"], on_hit: defer}
  - {match: \"c.purpose == 'telesales'\", local: [\"16:00-24:00\"], days: [sat], on_hit: defer}
  - {match: \"c.purpose == 'telesales'\", local: [\"00:00-24:00\"], days: [sun], holidays: [2026-12-25], on_hit: defer}
  - {match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}
";
    let night =
        "quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}]\n";
    Subject::new(playbook_with(&[("offers:\n", offers), ("caps:\n", caps), (night, hours)]))
}

fn opted_in() -> Subject {
    let mut ann = ann();
    ann.now = at("2026-11-01T12:00:00Z");
    ann.consent("telesales", "any", ConsentState::Granted);
    ann
}

fn call_request() -> DecisionRequest {
    let mut decision_request = request("desk", Direction::Outbound);
    decision_request.purpose = Some("telesales".into());
    decision_request
}

/// The call that was decided, or the codes of what held it back.
fn call(subject: &mut Subject) -> Result<String, Vec<String>> {
    outcome(&subject.decide_with(call_request()))
}

fn outcome(decision: &Decision) -> Result<String, Vec<String>> {
    match decision.items.first() {
        Some(item) => Ok(item.offer.to_string()),
        None => Err(decision
            .withheld
            .iter()
            .map(|withheld| withheld.code.to_string())
            .filter(|code| code != "purpose")
            .collect()),
    }
}

fn called(subject: &mut Subject) -> Result<String, Vec<String>> {
    let decision = subject.decide_with(call_request());
    if let Some(contact) = decision.items.first().and_then(|item| item.contact_id.clone()) {
        subject.receipt(&contact, ResponseKind::Sent);
    }
    outcome(&decision)
}

#[test]
fn nobody_is_called_who_did_not_opt_in_to_calls() {
    let mut ann = ann();
    for purpose in ["marketing", "profiling", "location"] {
        ann.consent(purpose, "any", ConsentState::Granted);
    }
    assert_eq!(call(&mut ann), Err(vec!["consent".to_owned()]));
    for (state, expected) in [
        (ConsentState::Unknown, false),
        (ConsentState::Granted, true),
        (ConsentState::Denied, false),
        (ConsentState::Granted, true),
        (ConsentState::Withdrawn, false),
    ] {
        ann.wait(HOUR_MS / 2);
        ann.consent("telesales", "desk", state);
        assert_eq!(call(&mut ann).is_ok(), expected, "{state:?}");
    }
}

#[test]
fn a_third_call_of_a_week_waits_for_monday_and_a_second_about_phones_for_two_weeks() {
    let mut ann = opted_in();
    ann.now = at("2026-11-10T12:00:00Z");
    assert_eq!(called(&mut ann), Ok("call-phone".to_owned()));
    assert_eq!(called(&mut ann), Ok("call-plan".to_owned()));
    let refused = ann.decide_with(call_request());
    let mut full: Vec<&str> =
        refused.withheld.iter().filter_map(|withheld| withheld.cap.as_ref()).map(|cap| &*cap.id).collect();
    full.sort_unstable();
    full.dedup();
    assert_eq!((outcome(&refused).is_err(), full), (true, vec!["calls2", "phone-calls"]));
    assert_eq!(
        refused.next_free_at,
        Some(at("2026-11-16T08:00:00Z")),
        "the week ends before the fortnight does, and one may call from nine on"
    );
    ann.now = at("2026-11-16T12:00:00Z");
    assert_eq!(called(&mut ann), Ok("call-plan".to_owned()), "phones rest for a fortnight");
    ann.now = at("2026-11-24T12:00:00Z");
    assert_eq!(called(&mut ann), Ok("call-plan".to_owned()), "told on the 16th, and not answered yet");
    ann.now = at("2026-12-08T12:00:00Z");
    assert_eq!(called(&mut ann), Ok("call-phone".to_owned()));
}

#[test]
fn calls_are_allowed_on_weekdays_from_nine_to_eight_and_saturdays_until_four() {
    let check = |now: &str, expected: Option<&str>| {
        let mut ann = opted_in();
        ann.now = at(now);
        let decision = ann.decide_with(call_request());
        assert_eq!(outcome(&decision).is_err(), expected.is_some(), "{now}");
        assert_eq!(decision.next_free_at, expected.map(at), "{now}");
    };
    check("2026-11-10T08:00:00Z", None);
    check("2026-11-10T18:59:59Z", None);
    check("2026-11-10T19:00:00Z", Some("2026-11-11T08:00:00Z"));
    check("2026-11-14T14:59:59Z", None);
    // From Saturday afternoon to Monday morning it is quiet in one stretch.
    check("2026-11-14T15:00:00Z", Some("2026-11-16T08:00:00Z"));
    check("2026-11-15T12:00:00Z", Some("2026-11-16T08:00:00Z"));
    check("2026-12-25T12:00:00Z", Some("2026-12-26T08:00:00Z"));
}

#[test]
fn a_call_decided_in_time_is_not_made_at_night_nor_without_the_consent() {
    let mut ann = opted_in();
    ann.now = at("2026-11-10T18:30:00Z");
    let contact = ann.decide_with(call_request()).items[0].contact_id.clone().expect("reserved");
    assert_eq!(objections(&mut ann, &contact), []);
    ann.now = at("2026-11-10T19:30:00Z");
    let found = objections(&mut ann, &contact);
    assert_eq!((found[0].code, found[0].until), ("quiet_hours", Some(at("2026-11-11T08:00:00Z"))));
    ann.now = at("2026-11-11T08:30:00Z");
    ann.consent("telesales", "any", ConsentState::Withdrawn);
    assert_eq!(objections(&mut ann, &contact)[0].code, "consent");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_call_requires_a_valid_opt_in_to_calls(
        reported in proptest::collection::vec(
            (0..20i64, select(vec!["telesales", "marketing", "profiling"]), select(vec!["any", "desk", "sms"]),
             select(vec![ConsentState::Granted, ConsentState::Granted, ConsentState::Denied, ConsentState::Withdrawn, ConsentState::Unknown])),
            0..10),
    ) {
        let mut ann = ann();
        let began = at("2026-11-02T12:00:00Z");
        for (day, purpose, channel, state) in &reported {
            ann.apply(&Command::PutConsents(vec![ConsentRecord {
                purpose: (*purpose).into(), channel: (*channel).into(), state: *state, basis: None, source: None,
                text_version: None, at: began.plus_ms(day * DAY_MS - 40 * DAY_MS), expires_at: None,
zone_shift_ms: 0, dating: Dating::Stated,
            }]));
        }
        ann.now = began;
        let is_relevant = |record: &&(i64, &str, &str, ConsentState)| record.1 == "telesales" && record.2 != "sms";
        let latest = reported.iter().filter(is_relevant).map(|record| record.0).max();
        let at_last: Vec<_> = reported.iter().filter(is_relevant).filter(|record| Some(record.0) == latest).collect();
        let expected = !at_last.is_empty() && at_last.iter().all(|record| record.3 == ConsentState::Granted);
        prop_assert_eq!(call(&mut ann).is_ok(), expected);
    }
}
