//! Which changes start a phase of an experiment, and which control groups exclude from it.

use crate::fixture::{Subject, playbook_of, request};
use engine::turn::Command;
use playbook::arms::is_in_holdout;
use playbook::base::decision_request::Direction;
use playbook::phases::{PhaseCause, Phases};
use playbook::{Playbook, Timestamp};
use std::sync::Arc;

const PLAYBOOK: &str = r#"
kpi: {active: clv}
tags: [{id: age, type: int}]
offers:
  - {id: xl, value: {clv: "9"}, content: {sms: {text: Old}, app: {title: Banner}}}
  - {id: other, value: {clv: "1"}, content: {sms: {text: Other}}}
  - {id: expired, value: {clv: "1"}, valid: {to: 2020-01-01}, content: {sms: {text: Expired}}}
holdouts: []
experiments:
  - id: test
    salt: one
    ramp: 100
    arms: [{id: a, share: 0.9}, {id: b, share: 0.1, content: {xl: {sms: {text: New}}}}]
"#;

fn changed(changes: &[(&str, &str)]) -> Arc<Playbook> {
    playbook_of(&changes.iter().fold(PLAYBOOK.to_owned(), |text, (from, to)| text.replace(from, to)))
}

/// The phases after the playbook and then each of these variants was activated, a millisecond apart.
fn phases_after(variants: &[&[(&str, &str)]]) -> Phases {
    let mut phases = Phases::default();
    phases.activate("p", &changed(&[]), Timestamp::from_ms(0));
    for (ms, changes) in (1..).zip(variants) {
        phases.activate("p", &changed(changes), Timestamp::from_ms(ms));
    }
    phases
}

#[test]
fn only_a_change_of_the_definition_starts_a_phase() {
    use PhaseCause::{OfferContent, Participants, Reused, Salt, Shares, Treatment};
    let check = |variants: &[&[(&str, &str)]], expected: &[PhaseCause]| {
        let causes =
            Vec::from_iter(phases_after(variants).for_experiment("test").iter().map(|phase| phase.cause));
        assert_eq!(&causes[1..], expected, "{variants:?}");
    };
    check(&[&[], &[("Banner", "Tile"), ("Other", "Else"), ("ramp: 100", "kpi: clicked")]], &[]);
    check(&[&[("salt: one", "salt: two")], &[]], &[Salt, Salt]);
    check(&[&[("0.9", "0.5"), ("0.1", "0.5")]], &[Shares]);
    check(&[&[("New", "Newer")]], &[Treatment]);
    check(&[&[("0.9", "0.9, levers: [{offer: xl, lever: 5}]")]], &[Treatment]);
    check(&[&[("Old", "Older")]], &[OfferContent]);
    check(&[&[("ramp: 100", "ramp: 10")], &[], &[("ramp: 100", "ramp: 0")]], &[Participants]);
    check(&[&[("id: test", "id: another")], &[]], &[Reused]);
    let winner = [("Old", "New"), ("ramp: 100", "enabled: false")];
    check(&[&winner], &[]);
    check(&[&winner, &winner[..1]], &[OfferContent]);
}

#[test]
fn a_late_event_counts_in_the_phase_of_its_own_time() {
    let phases = phases_after(&[&[("New", "Newer")], &[]]);
    let counted =
        |ms| ["test", "test#phase2", "test#phase3"].map(|id| phases.includes(id, Timestamp::from_ms(ms)));
    assert_eq!([0, 1, 9].map(counted), [[true, false, false], [false, true, false], [false, false, true]]);
}

#[test]
fn the_stored_definition_of_a_phase_never_changes() {
    let text = format!("{:?}", phases_after(&[]).for_experiment("test")[0]);
    // Other hashes would restart every experiment after an upgrade.
    let released = "salt: 10457265594366419360, shares: 8206903531999630220, segment: 3244421341483603138, \
                    ramp_buckets: 10000, treatment: 7496516736511158592, offer_content: 10580517957501998610";
    assert!(text.contains(released), "{text}");
}

#[test]
fn only_a_reused_name_renews_the_budget() {
    let total_after = |variants: &[&[(&str, &str)]]| {
        let mut ann = Subject::consenting(changed(&[("ramp: 100", "contacts_max: 5")]));
        ann.active.phases = Arc::new(phases_after(variants));
        let outcome = ann.apply(&Command::Decide(Box::new(request("sms", Direction::Outbound))));
        outcome.effects.units.taken[0].unit.name()
    };
    assert_eq!(total_after(&[&[("New", "Newer")]]), total_after(&[]));
    assert_ne!(total_after(&[&[("id: test", "id: another")], &[]]), total_after(&[]));
}

/// The playbook with twenty control groups of 10 % for one offer.
fn with_holdouts(offer: &str, treatment: &str) -> Arc<Playbook> {
    let holdout = |n| format!("{{id: h{n}, share: 0.1, salt: h{n}, match: \"c.offer == '{offer}'\"}}");
    let holdouts = format!("holdouts: [{}]", Vec::from_iter((0..20).map(holdout)).join(", "));
    changed(&[("holdouts: []", &holdouts), ("share: 0.9", &format!("share: 0.9{treatment}"))])
}

fn decided(n: usize, playbook: &Arc<Playbook>) -> (Subject, bool) {
    let name = format!("c{n}");
    let mut subject = Subject::named(&name, Arc::clone(playbook));
    subject.consent_all();
    subject.decide("sms", Direction::Inbound);
    (subject, playbook.holdouts.iter().any(|holdout| is_in_holdout(holdout, &name)))
}

#[test]
fn a_holdout_excludes_only_from_experiments_whose_treatment_it_can_withhold() {
    for (offer, treatment, excludes) in [
        ("xl", "", true),
        ("other", "", false),
        ("other", ", list: [other]", true),
        ("other", ", levers: [{offer: other, lever: 5}]", true),
        ("other", ", levers: [{offer: xl, lever: 5}]", false),
        ("other", ", explore: 0.5", true),
        ("expired", ", explore: 0.5", false),
    ] {
        let playbook = with_holdouts(offer, treatment);
        for (subject, is_member) in (0..40).map(|n| decided(n, &playbook)) {
            let logged = &subject.logged[0];
            assert_eq!(logged.decision.experiment.is_none(), is_member && excludes, "{offer}{treatment}");
            assert!(!is_member || logged.decision.items.iter().all(|item| *item.offer != *offer));
            assert_eq!(
                logged.replay(&subject.id, &playbook, &subject.active.priors).as_ref(),
                Ok(&*logged.decision)
            );
        }
    }
}

#[test]
fn a_decision_that_any_holdout_kept_out_of_experiments_replays_unchanged() {
    let playbook = with_holdouts("other", "");
    let is_in_baseline = |subject: &Subject| {
        subject.logged[0].decision.experiment.as_ref().is_some_and(|assignment| &*assignment.arm == "a")
    };
    let mut subjects = (0..40).map(|n| decided(n, &playbook));
    let (subject, _) =
        subjects.find(|(subject, is_member)| *is_member && is_in_baseline(subject)).expect("a member");
    let mut earlier = subject.logged[0].clone();
    Arc::make_mut(&mut earlier.decision).experiment = None;
    assert_eq!(
        earlier.replay(&subject.id, &playbook, &subject.active.priors).as_ref(),
        Ok(&*earlier.decision)
    );
}
