//! Nobody is paid for, or credited with, the same thing twice.

use crate::fixture::{ExplainExactly, Subject, playbook_of, response};
use engine::decision::Decision;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Direction, OfferFilter, RunParams};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::base::version::ClusterVersion;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: begin}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {app: {kind: inbound}, web: {kind: inbound}, sms: {kind: file, path: sms}}
partners: [{id: cafe, tags: []}]
offers:
  - {id: coffee, owner: "partner:cafe", partner_pays: 2, value: {clv: 9}, channels: [app, web]}
  - {id: gift, journey_only: true, value: {clv: 5}, content: {sms: {text: Gift}}}
  - {id: plain, value: {clv: 1}, content: {sms: {text: Plain}}}
journeys: [{id: give, entry: {on: begin}, steps: [{id: ask, offer: gift, on_accept: end, on_ignore: {after: 7d, then: end}}]}]
"#;

/// Returns whether the partner pays for the acceptance.
fn is_lead(ann: &mut Subject, decision: &Decision) -> bool {
    ann.wait(MINUTE_MS);
    let decision_id = Some(decision.decision_id.clone());
    let acceptance =
        Response { decision_id, offer: Some("coffee".into()), ..response(ResponseKind::Accepted) };
    let facts = ann.apply(&Command::Respond(acceptance)).effects.facts;
    facts.iter().any(|fact| fact.body.text("partner").is_some())
}

#[test]
fn a_partner_pays_for_one_lead_unless_its_offer_allows_repeats() {
    for (keys, expected) in [("partner_pays: 2", "plain"), ("partner_pays: 2, repeat_after: 30d", "coffee")] {
        let mut ann = Subject::consenting(playbook_of(&PLAYBOOK.replace("partner_pays: 2", keys)));
        let shown = ["app", "web"].map(|channel| ann.decide(channel, Direction::Inbound));
        assert_eq!(shown.each_ref().map(|decision| is_lead(&mut ann, decision)), [true, false]);
        assert_eq!(ann.top_offer("app"), "plain");

        ann.wait(31 * DAY_MS);
        let later = ann.decide("app", Direction::Inbound);
        assert_eq!(&*later.items[0].offer, expected);
        assert!(expected == "plain" || is_lead(&mut ann, &later));
    }
}

#[test]
fn a_run_takes_a_journeys_offer_only_if_it_names_it_and_earlier_decisions_replay() {
    let named = Some(OfferFilter::Offers(vec!["gift".into()]));
    for (version, offer_filter, expected) in [
        (ClusterVersion::V7, None, "plain"),
        (ClusterVersion::V7, named, "gift"),
        (ClusterVersion::V6, None, "gift"),
    ] {
        let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
        ann.version = Some(version);
        ann.event("begin", &[]);
        let run = Some(Box::new(RunParams { run: "daily".into(), ..RunParams::default() }));
        let request = DecisionRequest { run, offer_filter, ..crate::delivery::to_deliver("sms") };
        let Reply::RunDecision { decision, .. } = ann.apply(&Command::Decide(Box::new(request))).reply else {
            panic!("no decision of a run");
        };
        assert_eq!(&*decision.items[0].offer, expected);
        ann.logged
            .last()
            .unwrap()
            .explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors)
            .unwrap();
    }
}
