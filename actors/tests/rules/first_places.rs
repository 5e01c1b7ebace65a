//! Who takes first place, and for how long: context weights with `first`, and suppression with `on: shown`.

use crate::fixture::{ExplainExactly, Subject, map, playbook_of, request, response};
use compiler::compile::compile;
use engine::decision::{Arm, Decision};
use engine::inputs::response::Response;
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::state::section::SectionFormat;
use engine::turn::Command;
use learning::active::PlaybookState;
use playbook::Dictionary;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags: [{id: wants_fibre, type: bool}, {id: may_stay, type: bool}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {app: {kind: inbound}, desk: {kind: inbound}, sms: {kind: file, path: s}}
context_weights: [{when: "c.reason == 'cancel'", group: retention, first: true}]
offers:
  - {id: fibre, title: Fibre, family: home, price: 30, value: {clv: 900}, rules: {suitable: t.wants_fibre}}
  - {id: tv, title: TV, family: home, value: {clv: 500}}
  - {id: save, title: Save, group: retention, price: 9, value: {clv: 2}, rules: {eligible: t.may_stay}}
  - {id: pause, title: Pause, group: retention, value: {clv: 1}, rules: {eligible: t.may_stay}}
"#;
const REST: &str = "suppress: [{on: shown, count: 3, scope: offer, then: 14d}]";

fn customer(name: &str, playbook: &str) -> Subject {
    let mut subject = Subject::named(name, playbook_of(playbook));
    subject.consent_all();
    subject.tag("wants_fibre", Value::Bool(true));
    subject.tag("may_stay", Value::Bool(true));
    subject
}

/// Also checks that the decision replays, and that its explanation has each offer once.
fn call_to_cancel(ann: &mut Subject, limit: usize) -> Decision {
    let context = map(&[("reason", Value::Text("cancel".into()))]);
    let decision = ann.decide_with(DecisionRequest { context, limit, ..request("desk", Direction::Inbound) });
    let logged = ann.logged.last().expect("a decision");
    let explanation =
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("an explanation");
    assert_eq!(explanation.offer_results.len(), 4);
    decision
}

fn offers(decision: &Decision) -> Vec<&str> {
    decision.items.iter().map(|item| &*item.offer).collect()
}

fn react(ann: &mut Subject, decision: &Decision, kind: ResponseKind) {
    let offer = Some(decision.items[0].offer.to_string());
    assert!(
        ann.respond(Response { decision_id: Some(decision.decision_id.clone()), offer, ..response(kind) })
            .applied
    );
}

fn text_best_offer(ann: &mut Subject) {
    let contact_id = ann.decide("sms", Direction::Outbound).items[0].contact_id.clone().expect("a contact");
    ann.receipt(&contact_id, ResponseKind::Sent);
}

fn top_offers<const N: usize>(ann: &mut Subject, channel: &str) -> [String; N] {
    [(); N].map(|()| ann.top_offer(channel))
}

#[test]
fn first_precedes_a_presented_offer_which_keeps_its_price() {
    let mut ann = customer("ann", PLAYBOOK);
    text_best_offer(&mut ann);
    ann.active = PlaybookState::new(playbook_of(&PLAYBOOK.replace("price: 30", "price: 45")), ann.now);
    ann.tag("wants_fibre", Value::Bool(false));

    let decision = call_to_cancel(&mut ann, 13);
    assert_eq!(offers(&decision), ["save", "pause", "fibre", "tv"]);
    assert_eq!((decision.items[2].price, &decision.withheld[..]), (Some(30.0), &[][..]));

    let decision = call_to_cancel(&mut ann, 2);
    assert_eq!((offers(&decision), decision.items[1].price), (vec!["save", "fibre"], Some(30.0)));
    assert_eq!(offers(&call_to_cancel(&mut ann, 1)), ["save"]);
    assert_eq!(ann.top_offer("desk"), "fibre", "on another call");

    ann.tag("may_stay", Value::Bool(false));
    assert_eq!(offers(&call_to_cancel(&mut ann, 13)), ["fibre", "tv"]);
}

#[test]
fn a_first_offer_that_was_read_out_keeps_its_price_too() {
    let mut ann = customer("ann", PLAYBOOK);
    text_best_offer(&mut ann);
    let decision = call_to_cancel(&mut ann, 13);
    react(&mut ann, &decision, ResponseKind::Seen);
    ann.active = PlaybookState::new(playbook_of(&PLAYBOOK.replace("price: ", "price: 1")), ann.now);

    let prices = Vec::from_iter(call_to_cancel(&mut ann, 3).items.iter().map(|item| item.price));
    assert_eq!(prices, [Some(9.0), None, Some(30.0)]);
}

#[test]
fn a_pin_precedes_first() {
    let mut ann = customer("ann", PLAYBOOK);
    let (by, reason) = ("agent".into(), "asked for it".into());
    let expires_at = ann.now.plus_ms(DAY_MS);
    let pin =
        Override { offer: "tv".into(), action: OverrideAction::Pin, reason, by, at: ann.now, expires_at };
    ann.apply(&Command::PutOverride(pin));
    assert_eq!(offers(&call_to_cancel(&mut ann, 13)), ["tv", "save", "pause", "fibre"]);
}

#[test]
fn exploration_never_displaces_first_and_the_probabilities_say_so() {
    // A condition on the channel leaves the explored top recommendation of the app current.
    let playbook = PLAYBOOK
        .replace("start: 0, steady: 0", "start: 0.9, steady: 0.9")
        .replace("c.reason == 'cancel'", "c.channel == 'desk'");
    let mut explored = 0;
    for number in 0..40 {
        let mut ann = customer(&format!("c{number}"), &playbook);
        if number % 2 == 0 {
            explored += usize::from(ann.decide("app", Direction::Inbound).arm == Arm::Test);
        }

        let decision = call_to_cancel(&mut ann, 13);
        assert_eq!((offers(&decision), decision.arm), (vec!["save", "pause", "fibre", "tv"], Arm::Optimised));
        assert!(decision.items.iter().all(|item| item.shown_probability.to_bits() == 1f64.to_bits()));
    }
    assert!(explored > 10, "{explored}");
}

#[test]
fn an_offer_rests_after_three_first_places_and_is_then_counted_anew() {
    let mut ann = customer("ann", &format!("{PLAYBOOK}{REST}"));
    ann.decide("sms", Direction::Outbound);
    ann.decide_with(DecisionRequest { delivery: Delivery::Prefetch, ..request("app", Direction::Inbound) });
    assert_eq!(top_offers(&mut ann, "app"), ["fibre", "fibre", "fibre", "tv"]);
    assert_eq!(ann.top_offer("desk"), "tv");

    ann.wait(14 * DAY_MS);
    assert_eq!(top_offers(&mut ann, "app"), ["fibre", "fibre", "fibre", "tv"]);
    for logged in &ann.logged {
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).unwrap();
    }
}

#[test]
fn a_reaction_resets_the_count_even_after_the_last_place() {
    for (places, kind, expected) in [
        (2, ResponseKind::Clicked, 3),
        (3, ResponseKind::Clicked, 3),
        (3, ResponseKind::Accepted, 3),
        (2, ResponseKind::Rejected, 3),
        (3, ResponseKind::Rejected, 0),
        (2, ResponseKind::Ignored, 1),
        (2, ResponseKind::Seen, 1),
    ] {
        let mut ann = customer("ann", &format!("{PLAYBOOK}{REST}"));
        let decisions = Vec::from_iter((0..places).map(|_| ann.decide("app", Direction::Inbound)));
        react(&mut ann, &decisions[places - 1], kind);
        let more = top_offers::<4>(&mut ann, "app").iter().filter(|offer| *offer == "fibre").count();
        assert_eq!(more, expected, "{kind:?} after {places}");
    }
}

#[test]
fn the_rule_counts_within_its_scope_window_channels_and_match() {
    let with_rule = |keys: &str| {
        customer("ann", &format!("{PLAYBOOK}suppress: [{{on: shown, count: 2, then: 1d, {keys}}}]"))
    };
    assert_eq!(top_offers(&mut with_rule("scope: family"), "app"), ["fibre", "fibre", "save"]);
    assert_eq!(top_offers(&mut with_rule("scope: offer, match: \"c.offer == 'tv'\""), "app"), ["fibre"; 3]);

    let mut ann = with_rule("scope: offer, channels: [app]");
    assert_eq!(top_offers(&mut ann, "desk"), ["fibre"; 3]);
    assert_eq!(top_offers(&mut ann, "app"), ["fibre", "fibre", "tv"]);

    let mut ann = with_rule("scope: offer, within: 1h");
    ann.top_offer("app");
    ann.wait(2 * HOUR_MS);
    assert_eq!(top_offers(&mut ann, "app"), ["fibre", "fibre", "tv"]);
}

#[test]
fn a_merge_adds_the_counts_and_the_section_keeps_its_bytes() {
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| customer(name, &format!("{PLAYBOOK}{REST}")));
    ann.top_offer("app");
    let mut bytes = Vec::new();
    ann.customer().first_places.encode_section(&mut bytes);
    assert_eq!(
        bytes.escape_ascii().to_string(),
        r"\x91\x94\xce\xbd\x85\xbf<\xa5Offer\xa5fibre\x91\xcf\x00\x00\x01\xa1\xc5TR\x00"
    );

    bob.wait(1);
    bob.top_offer("app");
    ann.absorb(&bob);
    assert_eq!(top_offers(&mut ann, "app"), ["fibre", "tv"]);
}

#[test]
fn the_compiler_reports_what_would_never_work() {
    let journey = "events: [{type: begin}]
offers: [{id: free, value: {clv: 0}}]
journeys: [{id: j, entry: {on: begin}, steps: [{id: s, offer: free, on_ignore: {after: 1d, then: end}}]}]";
    for (text, expected) in [
        ("context_weights: [{when: true, group: retention}]", "lacks weight"),
        ("context_weights: [{when: true, group: retention, first: false}]", "lacks weight"),
        ("context_weights: [{when: true, first: true}]", "first applies to every offer"),
        ("suppress: [{on: shown, by: agent, scope: offer, then: 1d}]", "by does not apply"),
        (journey, "journey j, step s: offer free has a value of 0, so it is never made"),
    ] {
        let files = [("a.yaml".to_owned(), PLAYBOOK.to_owned()), ("b.yaml".to_owned(), text.to_owned())];
        let diagnostics = compile(&files, &Dictionary::default())
            .map_or_else(|errors| errors, |compiled| compiled.warnings);
        assert!(diagnostics.iter().any(|found| found.message.contains(expected)), "{text}: {diagnostics:?}");
    }
}
