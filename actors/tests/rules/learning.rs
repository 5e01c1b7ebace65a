//! Responses as evidence: what counts, that nothing counts twice, and that decisions taken with it replay.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook, playbook_with, request, response};
use ::playbook::Timestamp;
use ::playbook::affinity::logit;
use ::playbook::base::decision_request::Direction;
use ::playbook::base::response::ResponseKind;
use ::playbook::base::timestamp::{DAY_MS, HOUR_MS};
use ::playbook::base::value::Value;
use ::playbook::{Playbook, TagValue};
use engine::decision::Decision;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use learning::challenger::ChallengerResult;
use learning::impressions::Impression;
use learning::interactions::InteractionBody;
use learning::supplement::TableSupplement;
use learning::{
    InteractionTable, OutcomeChange, OutcomeCounts, OutcomeCountsTable, Outcomes, PriorTable, TrainingExample,
};
use proptest::prelude::*;
use std::sync::Arc;

fn learning() -> Arc<Playbook> {
    playbook_with(&[("learning: {enabled: false}", "learning: {enabled: true, strength: 10}")])
}

/// A customer whose evidence is counted as a shard would.
struct Counted {
    subject: Subject,
    counts: OutcomeCounts,
}

impl Counted {
    fn new(playbook: Arc<Playbook>) -> Self {
        let mut subject = Subject::consenting(playbook);
        subject.tag("age", Value::Int(40));
        subject.tag("open_complaints", Value::Int(0));
        Counted { subject, counts: OutcomeCounts::default() }
    }

    fn apply(&mut self, command: &Command) -> Reply {
        let outcome = self.subject.apply(command);
        for change in &outcome.effects.count_changes {
            assert!(outcome.effects.changed, "evidence comes with a save");
            self.counts.add(change);
        }
        outcome.reply
    }

    fn decide(&mut self, channel: &str, direction: Direction) -> Decision {
        match self.apply(&Command::Decide(Box::new(request(channel, direction)))) {
            Reply::Decision(decision) => (*decision).clone(),
            other => panic!("{other:?}"),
        }
    }

    fn respond(&mut self, decision: &Decision, offer: Option<&str>, kind: ResponseKind) {
        let response = Response {
            decision_id: Some(decision.decision_id.clone()),
            offer: offer.map(str::to_owned),
            at: Some(self.subject.now),
            ..response(kind)
        };
        self.apply(&Command::Respond(response));
    }

    #[track_caller]
    fn check(&self, offer: &str, channel: &str, expected: (i64, i64, i64)) {
        let expected = Outcomes::new(expected.0, expected.1, expected.2);
        assert_eq!(self.counts.get(offer, channel), expected, "{offer} {channel}");
    }
}

#[test]
fn top_impression_counts_once_a_day_and_its_acceptance_once() {
    let mut ann = Counted::new(learning());
    let first = ann.decide("app", Direction::Inbound);
    assert_eq!(&*first.items[0].offer, "data-xl");
    ann.check("data-xl", "app", (1, 0, 0));
    let again = ann.decide("app", Direction::Inbound);
    ann.check("data-xl", "app", (1, 0, 0));
    ann.decide("web", Direction::Inbound);
    ann.check("data-xl", "web", (1, 0, 0));
    for _ in 0..3 {
        ann.respond(&again, Some("data-xl"), ResponseKind::Clicked);
        ann.respond(&again, Some("data-xl"), ResponseKind::Accepted);
        ann.respond(&first, Some("data-xl"), ResponseKind::Accepted);
    }
    // `again` repeated the offer of `first`, so `first` now matches either impression and neither is credited.
    ann.check("data-xl", "app", (1, 1, 1));
    ann.check("data-xl", "web", (1, 0, 0));
    ann.subject.wait(DAY_MS);
    ann.decide("app", Direction::Inbound);
    ann.check("data-xl", "app", (2, 1, 1));
}

#[test]
fn lower_ranked_and_unshown_offers_are_not_counted() {
    let mut ann = Counted::new(learning());
    let decision = ann.decide("app", Direction::Inbound);
    let second = decision.items[1].offer.to_string();
    ann.respond(&decision, Some(&second), ResponseKind::Accepted);
    ann.check(&second, "app", (0, 0, 0));
    let made_up = Decision { decision_id: "d-made-up".into(), ..decision };
    ann.respond(&made_up, Some("phone"), ResponseKind::Accepted);
    ann.check("phone", "app", (0, 0, 0));
    assert_eq!(ann.counts.len(), 1, "only what was shown");
}

#[test]
fn outbound_contact_counts_when_sent_and_not_when_failed() {
    let mut ann = Counted::new(learning());
    let decision = ann.decide("sms", Direction::Outbound);
    let offer = decision.items[0].offer.to_string();
    ann.check(&offer, "sms", (0, 0, 0));
    for (kind, expected) in [
        (ResponseKind::Sent, (1, 0, 0)),
        (ResponseKind::Sent, (1, 0, 0)),
        (ResponseKind::Failed, (0, 0, 0)),
        (ResponseKind::Delivered, (1, 0, 0)),
        (ResponseKind::Clicked, (1, 1, 0)),
        (ResponseKind::Accepted, (1, 1, 1)),
        (ResponseKind::Accepted, (1, 1, 1)),
    ] {
        ann.respond(&decision, None, kind);
        ann.check(&offer, "sms", expected);
    }
}

#[test]
fn nothing_is_counted_where_priors_are_frozen() {
    let mut ann = Counted::new(playbook());
    let decision = ann.decide("app", Direction::Inbound);
    ann.respond(&decision, Some("data-xl"), ResponseKind::Accepted);
    let decision = ann.decide("sms", Direction::Outbound);
    ann.respond(&decision, None, ResponseKind::Sent);
    assert!(ann.counts.is_empty() && ann.subject.customer().impressions.is_empty());
}

fn table(pairs: &[(&str, &str, i64, i64)]) -> Arc<OutcomeCountsTable> {
    let mut counts = OutcomeCounts::default();
    for (offer, channel, shown, accepted) in pairs {
        let outcomes = Outcomes::new(*shown, 0, *accepted);
        counts.add(&OutcomeChange {
            offer: (*offer).into(),
            channel: (*channel).into(),
            outcomes,
            impression: Impression::default(),
            is_repeat: false,
        });
    }
    Arc::new(OutcomeCountsTable::freeze(counts))
}

#[test]
fn evidence_changes_the_order_and_only_in_its_channel() {
    let mut ann = Counted::new(learning());
    // data-xl is worth 240 x 0.03 = 7.2 and data-s 60 x 0.05 = 3. After 90 unanswered impressions of data-xl its prior is 0.3 /
    // 100: 0.72.
    let evidence = table(&[("data-xl", "app", 90, 0)]);
    ann.subject.active = ann.subject.active.clone().with_outcome_counts(evidence);
    assert_eq!(&*ann.decide("app", Direction::Inbound).items[0].offer, "data-s");
    let mut bob = Counted::new(learning());
    bob.subject.active = ann.subject.active.clone();
    assert_eq!(&*bob.decide("web", Direction::Inbound).items[0].offer, "data-xl");
}

#[test]
fn another_playbook_keeps_what_was_learned() {
    let evidence = table(&[("data-xl", "app", 90, 0)]);
    let now = Timestamp::from_ms(0);
    let active_playbook = ActivePlaybook::new(PlaybookState::new(learning(), now));
    active_playbook.replace_outcome_counts(&evidence);
    let next = playbook_with(&[("learning: {enabled: false}", "learning: {strength: 90}")]);
    active_playbook.switch(PlaybookState::new(Arc::clone(&next), now));
    let current = active_playbook.current();
    assert_eq!(*current.priors, PriorTable::from_outcome_counts(&next, &evidence));
    assert_eq!(current.priors.counts_table_id(), Some(evidence.id()));
    active_playbook.switch(PlaybookState::new(playbook(), now));
    assert_eq!(active_playbook.current().priors.counts_table_id(), None, "frozen");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    #[test]
    fn a_decision_taken_with_evidence_replays_with_that_evidence_and_no_other(
        shown in 1..500i64, rate in 0.0..1.0f64, steps in proptest::collection::vec((0..3u8, 1..48i64), 1..12),
    ) {
        let accepted = (shown as f64 * rate) as i64;
        let evidence = table(&[("data-xl", "app", shown, accepted), ("coupon", "sms", shown, accepted)]);
        let mut ann = Counted::new(learning());
        ann.subject.active = ann.subject.active.clone().with_outcome_counts(Arc::clone(&evidence));
        for (step, hours) in steps {
            ann.subject.wait(hours * HOUR_MS);
            match step {
                0 => { ann.decide("app", Direction::Inbound); }
                1 => { ann.decide("sms", Direction::Outbound); }
                _ => { ann.subject.event("usage", &[("mb", Value::Int(hours * 500))]); }
            }
        }
        let active = &ann.subject.active;
        let other = Arc::new(PriorTable::from_playbook(&active.playbook));
        for logged in &ann.subject.logged {
            let logged = LoggedDecision::decode(&logged.encode()).expect("readable");
            prop_assert_eq!(logged.evidence.as_ref(), Some(evidence.id()));
            let explained = logged.explain_exactly(&ann.subject.id, &active.playbook, &active.priors).expect("readable");
            prop_assert!(explained.replay_matches);
            prop_assert_eq!(&explained.models, &["affinity-1".to_owned(), format!("evidence:{}", evidence.id())]);
            prop_assert!(logged.explain(&ann.subject.id, &active.playbook, &other).is_err());
        }
    }
}

/// Customers over 30 take data-s, all others nothing.
fn trained() -> Arc<InteractionTable> {
    let playbook = learning();
    let age = playbook.tag("age").expect("declared").number;
    let example = |n: i64| TrainingExample {
        customer: n as u64,
        offer: if n % 2 == 0 { "data-s" } else { "data-xl" }.into(),
        channel: "app".into(),
        prior_logit: -3.0,
        tags: vec![(age, TagValue::Int(n % 60))],
        shown_probability: 0.5,
        value: 1.0,
        accepted: n % 2 == 0 && n % 60 > 30,
        ..TrainingExample::default()
    };
    let training_examples: Vec<TrainingExample> = (0..1_200).map(example).collect();
    let training_examples: Vec<&TrainingExample> = training_examples.iter().collect();
    Arc::new(training::interactions::train(
        &training_examples,
        1_200,
        Timestamp::from_ms(0),
        ChallengerResult::default(),
        TableSupplement::default(),
    ))
}

#[test]
fn interaction_model_decides_replays_and_adds_up() {
    let first = |age: i64| {
        let mut ann = Counted::new(learning());
        ann.subject.tag("age", Value::Int(age));
        ann.subject.active = ann.subject.active.clone().with_models(trained());
        let decision = ann.decide("app", Direction::Inbound);
        let logged = LoggedDecision::decode(&ann.subject.logged[0].encode()).expect("readable");
        assert_eq!(logged.interactions.as_ref(), Some(trained().id()));
        let active = &ann.subject.active;
        let explained =
            logged.explain_exactly(&ann.subject.id, &active.playbook, &active.priors).expect("readable");
        assert!(explained.replay_matches);
        assert_eq!(
            explained.models,
            ["interactions-1".to_owned(), format!("interactions:{}", trained().id())]
        );
        for score in explained.offer_results.iter().filter_map(|candidate| candidate.score.as_ref()) {
            let sum = score.prior_logit + score.contributions.iter().map(|(_, part)| part).sum::<f64>();
            assert!((sum - logit(score.propensity)).abs() < 1e-6, "{score:?}");
        }
        let without = Arc::new(PriorTable::from_playbook(&active.playbook));
        assert!(logged.explain(&ann.subject.id, &active.playbook, &without).is_err(), "another model");
        decision.items[0].clone()
    };
    let old = first(50);
    let young = first(20);
    assert_eq!(&*old.offer, "data-s");
    assert!(old.propensity > 0.7, "{old:?}");
    assert!(young.propensity < 0.2, "{young:?}");
}

#[test]
fn playbook_or_model_status_can_disable_a_model() {
    let decides = |model: &str, leads: bool| {
        let playbook = playbook_with(&[("learning: {enabled: false}", &format!("learning: {{{model}}}"))]);
        let body = InteractionBody {
            check_result: ChallengerResult { passes_check: leads, ..ChallengerResult::default() },
            ..trained().body.clone()
        };
        let active = PlaybookState::new(playbook, Timestamp::from_ms(0));
        active
            .with_models(Arc::new(InteractionTable::freeze(body, TableSupplement::default())))
            .priors
            .model()
            .is_some()
    };
    assert!(decides("model: auto", true) && !decides("model: auto", false));
    assert!(decides("model: interactions", false) && !decides("model: bayes", true));
    assert!(!decides("enabled: false", true));
}

#[test]
fn no_response_counts_when_the_response_window_closes() {
    let within = ("prior: {default: 0.03, sms", "answer_within: 1h\n    prior: {default: 0.03, sms");
    let playbook = playbook_with(&[("learning: {enabled: false}", "learning: {strength: 10}"), within]);
    let mut ann = Counted::new(Arc::clone(&playbook));
    let shown = ann.decide("app", Direction::Inbound);
    let ix = playbook.offer_ix(&shown.items[0].offer).expect("an offer");
    let learned = |counts: &OutcomeCounts, now: Timestamp| {
        let mut counts = counts.clone();
        counts.close_response_windows(now);
        PriorTable::from_outcome_counts(&playbook, &OutcomeCountsTable::freeze(counts)).prior_logit(ix, "app")
    };
    let written = PriorTable::from_playbook(&playbook).prior_logit(ix, "app");
    let now = ann.subject.now;
    assert!((learned(&ann.counts, now) - written).abs() < 1e-6, "nobody has been silent yet");
    assert!(learned(&ann.counts, now.plus_ms(2 * HOUR_MS)) < written, "silence counts");
    ann.respond(&shown, None, ResponseKind::Accepted);
    assert!(learned(&ann.counts, now) > written, "a yes counts at once");
}
