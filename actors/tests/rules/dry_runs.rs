//! A dry run previews the next decision and stores nothing.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_with, request, response};
use engine::command::respond::Response;
use engine::command::{Command, Reply};
use engine::decision::log::LoggedDecision;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use proptest::prelude::*;

/// Something that happens to a customer before somebody looks.
#[derive(Clone, Debug)]
enum Happening {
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

fn happenings() -> impl Strategy<Value = Happening> {
    let said =
        prop_oneof![Just(ResponseKind::Sent), Just(ResponseKind::Accepted), Just(ResponseKind::Rejected)];
    prop_oneof![
        (0..20_000u16).prop_map(Happening::Usage),
        (10..70u8).prop_map(Happening::Age),
        (1..60u8).prop_map(Happening::Wait),
        (channels(), directions()).prop_map(|(channel, direction)| Happening::Asks(channel, direction)),
        said.prop_map(Happening::Says),
    ]
}

fn live(ann: &mut Subject, happening: &Happening) {
    match happening {
        Happening::Usage(mb) => {
            ann.event("usage", &[("mb", Value::Number(f64::from(*mb)))]);
        }
        Happening::Age(age) => {
            ann.tag("age", Value::Int(i64::from(*age)));
        }
        Happening::Wait(hours) => ann.wait(i64::from(*hours) * HOUR_MS),
        Happening::Asks(channel, direction) => {
            ann.decide(channel, *direction);
        }
        Happening::Says(kind) => {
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

fn look(ann: &mut Subject, question: &DecisionRequest) -> LoggedDecision {
    let outcome = ann.apply(&Command::DryRun(Box::new(question.clone())));
    assert!(!outcome.changed && outcome.contacts.is_empty() && outcome.decisions.is_empty());
    assert!(outcome.evidence.is_empty() && outcome.dispatches.is_empty() && outcome.plans.is_empty());
    match outcome.reply {
        Reply::DryRun(looked) => *looked,
        other => panic!("{other:?}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, max_shrink_iters: 100, ..ProptestConfig::default() })]
    #[test]
    fn a_look_is_the_next_decision_and_leaves_no_trace(
        past in proptest::collection::vec(happenings(), 0..12), channel in channels(), direction in directions()
    ) {
        let playbook = playbook_with(&[("explore: {start: 0, steady: 0", "explore: {start: 0.5, steady: 0.5")]);
        let mut ann = Subject::consenting(playbook);
        past.iter().for_each(|happening| live(&mut ann, happening));
        let question = DecisionRequest { request_id: Some("r-1".into()), ..request(channel, direction) };
        let before = ann.snapshot.clone();
        let looked = look(&mut ann, &question);
        prop_assert_eq!(&look(&mut ann, &question), &looked, "a look changes not even the next look");
        prop_assert_eq!(&ann.snapshot, &before);
        let decided = ann.ask(question);
        prop_assert_eq!(&*looked.decision, &decided, "the request's id was not kept, and nothing was taken");
        let replayed = looked.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        prop_assert!(replayed.replay_matches);
    }
}

#[test]
fn what_a_decision_refuses_a_look_refuses() {
    let mut ann = Subject::consenting(playbook_with(&[]));
    let question =
        DecisionRequest { purpose: Some("marketting".into()), ..request("app", Direction::Inbound) };
    let mut refused = |command: Command| match ann.apply(&command).reply {
        Reply::Refused(refusal) => refusal,
        other => panic!("{other:?}"),
    };
    let looked = refused(Command::DryRun(Box::new(question.clone())));
    assert_eq!(looked.code, "unknown_purpose");
    assert_eq!(looked, refused(Command::Decide(Box::new(question))));
}
