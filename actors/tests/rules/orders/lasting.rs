//! A sale makes an owner, and an owner buys nothing twice.

use super::purchasable::{accept, buy, customer, shows_pack};
use super::{fire_timer, last, outcome_of, report};
use crate::fixture::{ExplainExactly, Subject, at, response};
use engine::inputs::response::Response;
use engine::profile::products::ImportedPurchase;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Timestamp;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};

const NOT_OWNED: &str = "order: sale, rules: {applicable: \"!owns('pack')\"}";

fn buyer(keys: &str) -> Subject {
    let mut ann = customer(keys, "", "");
    buy(&mut ann, "pack");
    ann
}

fn settle(ann: &mut Subject, is_done: bool) -> Outcome {
    ann.wait(MINUTE_MS);
    report(ann, &last(ann).key, is_done, Some(ann.now))
}

fn import(ann: &mut Subject, at: Timestamp, ended_at: Option<Timestamp>) {
    ann.apply(&Command::ImportPurchases(vec![ImportedPurchase::new("pack".into(), at, ended_at)]));
}

fn purchase_count(ann: &Subject) -> usize {
    ann.customer().latest_purchases().get("pack").map_or(0, |purchase| purchase.days().len())
}

fn check_replays(ann: &Subject) {
    for logged in &ann.logged {
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("the same decision");
    }
}

#[test]
fn an_owner_is_neither_shown_nor_sold_the_offer() {
    for keys in [
        "lasts: forever, order: sale",
        "lasts: forever",
        "lasts: 7d, rules: {applicable: 'true || t.is_young'}",
    ] {
        let mut ann = customer(keys, "", "");
        let [app, desk] = ["app", "desk"].map(|channel| ann.decide(channel, Direction::Inbound));
        assert!(outcome_of(&accept(&mut ann, &app, "pack")).applied);
        assert!(ann.owns("pack") && !shows_pack(&mut ann), "{keys}");

        assert_eq!(outcome_of(&accept(&mut ann, &app, "pack")).code, Some("repeated"));
        let second = Response {
            decision_id: Some(desk.decision_id),
            shown: Some(vec!["pack".into()]),
            ..response(ResponseKind::Accepted)
        };
        assert_eq!(ann.respond(second).code, Some("already_owned"), "{keys}");
        check_replays(&ann);
    }
}

#[test]
fn doubt_keeps_the_holding_a_failure_takes_it_back_and_a_late_success_restores_it() {
    let mut ann = buyer("lasts: forever, order: sale");
    fire_timer(&mut ann);
    assert!(last(&ann).is_in_doubt() && ann.owns("pack"));

    for is_done in [false, true] {
        settle(&mut ann, is_done);
        assert_eq!(
            (ann.owns("pack"), shows_pack(&mut ann), purchase_count(&ann)),
            (is_done, !is_done, is_done.into())
        );
    }
}

#[test]
fn a_pass_leads_again_once_it_has_ended_and_its_order_is_settled() {
    let mut ann = buyer("lasts: 1h, order: sale");
    ann.wait(2 * HOUR_MS);
    assert!(!ann.owns("pack") && !shows_pack(&mut ann));
    settle(&mut ann, true);

    buy(&mut ann, "pack");
    settle(&mut ann, true);
    assert_eq!(ann.top_offer("desk"), "rival");
    ann.wait(HOUR_MS);
    assert_eq!(ann.top_offer("desk"), "pack");
    check_replays(&ann);
}

#[test]
fn a_late_feed_confirms_its_own_sale_and_neither_extends_nor_ends_another() {
    let mut ann = customer("lasts: 7d, order: sale", "", "tenant: {zone: Europe/Berlin}");
    let date = at("2030-05-01T00:00:00+02:00");
    ann.now = date.plus_ms(10 * HOUR_MS);
    buy(&mut ann, "pack");
    settle(&mut ann, true);

    import(&mut ann, date.plus_ms(-9 * DAY_MS), Some(date));
    import(&mut ann, date, None);
    assert_eq!((ann.owns("pack"), purchase_count(&ann)), (true, 2));

    ann.wait(7 * DAY_MS);
    buy(&mut ann, "pack");
    ann.wait(DAY_MS);
    import(&mut ann, date, Some(date.plus_ms(8 * DAY_MS)));
    assert!(ann.owns("pack"));
    import(&mut ann, date.plus_ms(7 * DAY_MS), Some(date.plus_ms(8 * DAY_MS)));
    assert!(!ann.owns("pack"));
}

#[test]
fn without_the_key_an_offer_that_excludes_owners_waits_for_the_feed() {
    let mut ann = buyer(NOT_OWNED);
    assert!(!shows_pack(&mut ann));
    settle(&mut ann, true);

    ann.wait(7 * DAY_MS - 1);
    assert!(!ann.owns("pack") && !shows_pack(&mut ann));
    ann.wait(1);
    assert!(shows_pack(&mut ann));
    check_replays(&ann);

    let mut bob = buyer(NOT_OWNED);
    settle(&mut bob, true);
    let now = bob.now;
    import(&mut bob, now, Some(now));
    assert!(shows_pack(&mut bob));

    assert!(shows_pack(&mut buyer("order: sale")), "a repeated purchase");
    assert!(shows_pack(&mut buyer("order: sale, lasts: 0s")));
}

#[test]
fn a_sale_does_not_end_the_journey_that_orders_and_confirms_it() {
    let journey = "journeys: [{id: sell, entry: {on: begin}, exit_on: [{when: \"owns('pack')\"}], steps: [
        {id: ask, offer: pack, on_accept: book, on_ignore: {after: 1d, then: end}}, {id: book, order: sale, then: thank},
        {id: thank, message: {channel: sms, purpose: service, content: {text: Thanks}}, then: end}]}]";
    let mut ann = customer("lasts: forever, journey_only: true", "", journey);
    ann.event("begin", &[]);
    buy(&mut ann, "pack");
    assert!(ann.owns("pack"));
    assert_eq!(settle(&mut ann, true).effects.dispatches.len(), 1);
}

#[test]
fn an_exit_that_time_has_made_true_comes_before_the_offer() {
    let journey = "journeys: [{id: sell, entry: {on: begin}, exit_on: [{when: \"!owns('pack')\"}], steps: [
        {id: ask, offer: pack, on_ignore: {after: 3d, then: end}}]}]";
    let mut ann = customer("order: sale, journey_only: true", "", journey);
    let now = ann.now;
    import(&mut ann, now, Some(now.plus_ms(HOUR_MS)));
    ann.event("begin", &[]);
    assert!(shows_pack(&mut ann));

    ann.wait(HOUR_MS);
    assert!(!shows_pack(&mut ann) && ann.customer().journeys.is_idle());
    check_replays(&ann);
}
