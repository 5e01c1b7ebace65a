//! A dry run previews the next decision and stores nothing.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_with, request, response};
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use proptest::prelude::*;

/// Something that happens to a customer before somebody looks.
#[derive(Clone, Debug)]
enum Activity {
    Usage(u16),
    Age(u8),
    Wait(u8),
    Asks(&'static str, Direction),
    Says(ResponseKind),
}

fn directions() -> impl Strategy<Value = Direction> {
    prop_oneof![Just(Direction::Inbound), Just(Direction::Outbound)]
}

fn channels() -> impl Strategy<Value = &'static str> {
    prop_oneof![Just("app"), Just("sms"), Just("desk")]
}

fn activities() -> impl Strategy<Value = Activity> {
    let response_kinds =
        prop_oneof![Just(ResponseKind::Sent), Just(ResponseKind::Accepted), Just(ResponseKind::Rejected)];
    prop_oneof![
        (0..20_000u16).prop_map(Activity::Usage),
        (10..70u8).prop_map(Activity::Age),
        (1..60u8).prop_map(Activity::Wait),
        (channels(), directions()).prop_map(|(channel, direction)| Activity::Asks(channel, direction)),
        response_kinds.prop_map(Activity::Says),
    ]
}

fn apply_activity(ann: &mut Subject, activity: &Activity) {
    match activity {
        Activity::Usage(mb) => {
            ann.event("usage", &[("mb", Value::Number(f64::from(*mb)))]);
        }
        Activity::Age(age) => {
            ann.tag("age", Value::Int(i64::from(*age)));
        }
        Activity::Wait(hours) => ann.wait(i64::from(*hours) * HOUR_MS),
        Activity::Asks(channel, direction) => {
            ann.decide(channel, *direction);
        }
        Activity::Says(kind) => {
            let Some(last) = ann.logged.last().map(|logged| logged.decision.clone()) else { return };
            let Some(first) = last.items.first() else { return };
            ann.respond(Response {
                decision_id: Some(last.decision_id.clone()),
                offer: Some(first.offer.to_string()),
                at: Some(ann.now),
                ..response(*kind)
            });
        }
    }
}

fn dry_run(ann: &mut Subject, decision_request: &DecisionRequest) -> LoggedDecision {
    let outcome = ann.apply(&Command::DryRun(Box::new(decision_request.clone())));
    assert!(
        !outcome.effects.changed
            && outcome.effects.contacts.is_empty()
            && outcome.effects.decisions.is_empty()
    );
    assert!(
        outcome.effects.count_changes.is_empty()
            && outcome.effects.dispatches.is_empty()
            && outcome.effects.plans.is_empty()
    );
    match outcome.reply {
        Reply::DryRun(looked) => *looked,
        other => panic!("{other:?}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, max_shrink_iters: 100, ..ProptestConfig::default() })]
    #[test]
    fn dry_run_equals_the_next_decision_and_changes_nothing(
        past in proptest::collection::vec(activities(), 0..12), channel in channels(), direction in directions()
    ) {
        let playbook = playbook_with(&[("explore: {start: 0, steady: 0", "explore: {start: 0.5, steady: 0.5")]);
        let mut ann = Subject::consenting(playbook);
        past.iter().for_each(|happening| apply_activity(&mut ann, happening));
        let decision_request = DecisionRequest { request_id: Some("r-1".into()), ..request(channel, direction) };
        let before = ann.snapshot.clone();
        let looked = dry_run(&mut ann, &decision_request);
        prop_assert_eq!(&dry_run(&mut ann, &decision_request), &looked, "a look changes not even the next look");
        prop_assert_eq!(&ann.snapshot, &before);
        let decided = ann.decide_with(decision_request);
        prop_assert_eq!(&*looked.decision, &decided, "the request's id was not kept, and nothing was taken");
        let replayed = looked.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        prop_assert!(replayed.replay_matches);
    }
}

#[test]
fn dry_run_rejects_the_same_requests_as_a_decision() {
    let mut ann = Subject::consenting(playbook_with(&[]));
    let decision_request =
        DecisionRequest { purpose: Some("marketting".into()), ..request("app", Direction::Inbound) };
    let mut refused = |command: Command| match ann.apply(&command).reply {
        Reply::Refused(refusal) => refusal,
        other => panic!("{other:?}"),
    };
    let looked = refused(Command::DryRun(Box::new(decision_request.clone())));
    assert_eq!(looked.code, "unknown_purpose");
    assert_eq!(looked, refused(Command::Decide(Box::new(decision_request))));
}
