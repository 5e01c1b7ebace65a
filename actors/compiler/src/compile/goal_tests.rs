//! The goals that offers, journeys and runs declare, or that are derived for them.

use super::compile;
use playbook::base::decision_request::OfferFilter;
use playbook::goals::{Goal, RunContent};
use playbook::{Dictionary, Playbook};

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: started}, {type: bought}, {type: topped-up}, {type: left}]
outcomes:
  - {id: purchase, on: bought, worth: "10"}
  - {id: top-up, on: topped-up}
  - {id: churn, on: left, better: less, worth: "-100"}
offers:
  - {id: plain, value: {clv: 1}}
  - {id: mail, value: {clv: 1}, campaign_only: true}
  - {id: bonus, value: {clv: 1}, accepted_by: {event: topped-up, within: 3d}}
  - {id: stay, value: {clv: 1}, kind: retention, outcome: churn}
"#;
const WAIT: &str = "steps: [{id: rest, wait: {for: 1d}, then: end}]";
const TWO_GOALS: &str = "steps: [{id: a, goal: tried, then: b}, {id: b, goal: kept, then: end}]";

fn compiled(text: &str) -> Result<Playbook, String> {
    let result = compile(&[("p.yaml".to_owned(), text.to_owned())], &Dictionary::default());
    result.map(|compiled| compiled.playbook).map_err(|errors| format!("{errors:?}"))
}

fn with_journey(keys: &str) -> Result<Playbook, String> {
    compiled(&format!("{PLAYBOOK}journeys: [{{id: j, entry: {{on: started}}, {keys}}}]"))
}

fn outcome(id: &str) -> Goal {
    Goal::Outcome(id.into())
}

#[test]
fn an_offers_goal_is_acceptance_unless_it_declares_one_or_is_a_campaigns_message() {
    let playbook = compiled(PLAYBOOK).unwrap();
    for (id, goal) in [("plain", Goal::Accepted), ("mail", outcome("purchase")), ("stay", outcome("churn"))] {
        assert_eq!(playbook.offer_goal(playbook.offer(id).unwrap()), goal, "{id}");
    }

    let error = compiled(&PLAYBOOK.replace("outcome: churn", "outcome: chrun")).unwrap_err();
    assert!(
        error.contains("offer stay: unknown outcome chrun") && error.contains("did you mean churn"),
        "{error}"
    );
}

#[test]
fn a_journeys_goal_is_declared_or_follows_from_its_exits_and_steps() {
    let own = |id: &str| Some(Goal::Journey(id.into()));
    for (keys, goal) in [
        (WAIT.to_owned(), None),
        (format!("{WAIT}, exit_on: [{{on: left}}]"), None),
        (format!("{WAIT}, exit_on: [{{on: bought}}]"), Some(outcome("purchase"))),
        (
            "steps: [{id: sell, offer: plain, on_accept: end, on_reject: end}]".to_owned(),
            Some(Goal::Accepted),
        ),
        (TWO_GOALS.to_owned(), own("kept")),
        (format!("{TWO_GOALS}, exit_on: [{{on: bought, goal: paid}}]"), own("paid")),
        (format!("{TWO_GOALS}, outcome: tried"), own("tried")),
        (format!("{TWO_GOALS}, outcome: top-up"), Some(outcome("top-up"))),
    ] {
        let playbook = with_journey(&keys).unwrap();
        assert_eq!(playbook.journey_goal(playbook.journeys.get("j").unwrap()), goal, "{keys}");
    }

    assert!(with_journey(&format!("{WAIT}, outcome: kept")).unwrap_err().contains("unknown outcome kept"));
}

#[test]
fn another_goal_is_no_new_version_of_a_journey() {
    let version = |keys: &str| with_journey(keys).unwrap().journeys.get("j").unwrap().version.clone();
    assert_eq!(version(WAIT), version(&format!("{WAIT}, outcome: churn")));
}

#[test]
fn a_runs_goal_is_declared_or_follows_from_what_it_sends() {
    let playbook = with_journey(TWO_GOALS).unwrap();
    let any = RunContent { outcome: None, journey: None, offers: None, purpose: "marketing" };
    for (ids, goal) in [
        (&["plain"][..], outcome("purchase")),
        (&["bonus"], Goal::Accepted),
        (&["stay"], outcome("churn")),
        (&["stay", "bonus"], outcome("purchase")),
    ] {
        let offers = OfferFilter::Offers(ids.iter().map(|id| (*id).into()).collect());
        assert_eq!(playbook.run_goal(RunContent { offers: Some(&offers), ..any }), Some(goal), "{ids:?}");
    }

    for (run, goal) in [
        (RunContent { outcome: Some("accepted"), ..any }, Some(Goal::Accepted)),
        (RunContent { outcome: Some("removed"), ..any }, Some(outcome("purchase"))),
        (RunContent { journey: Some("j"), ..any }, Some(Goal::Journey("kept".into()))),
        (RunContent { purpose: "service", ..any }, None),
    ] {
        assert_eq!(playbook.run_goal(run), goal, "{run:?}");
    }

    let ambiguous = compiled(&PLAYBOOK.replace("on: topped-up}", "on: topped-up, worth: '1'}")).unwrap();
    assert_eq!(ambiguous.run_goal(any), Some(Goal::Accepted));
}
