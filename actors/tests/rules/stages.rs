//! Rarely used offer settings, each tested with a table of customer, context and expected result.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, at, map, playbook_of, request};
use engine::decision::reasons::explanation::{DecisionStage, OfferExplanation};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;

const TAGS: &str = "tenant: {zone: Europe/Berlin}
tags:
  - {id: usage_mb, type: number}
  - {id: landed_at, type: time}
  - {id: age, type: int}
events:
  - {type: bought, data: {what: string}, updates: [{own: data.what}]}
  - {type: landed, data: {}, updates: [{tag: landed_at, set: event.time}]}
explore: {start: 0, steady: 0, ramp: 1d}
";

fn playbook(offers: &str) -> Arc<Playbook> {
    playbook_of(&format!("{TAGS}offers:\n{offers}"))
}

/// `id` with a value and a prior, so that 100 x value is its priority for everybody.
fn offer(id: &str, value: u32, extras: &str) -> String {
    format!("  - {{id: {id}, value: {{clv: {value}}}, prior: {{default: 0.1}}, family: {id}, {extras}}}\n")
}

fn owner_of(playbook: &Arc<Playbook>, products: &[&str]) -> Subject {
    let mut ann = Subject::consenting(Arc::clone(playbook));
    for product in products {
        ann.event("bought", &[("what", Value::Text((*product).into()))]);
    }
    ann
}

fn explain_offer(subject: &mut Subject, decision_request: DecisionRequest, offer: &str) -> OfferExplanation {
    subject.decide_with(decision_request);
    let logged = subject.logged.last().expect("logged");
    let explanation = logged
        .explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors)
        .expect("readable");
    assert!(explanation.replay_matches);
    explanation
        .offer_results
        .into_iter()
        .find(|candidate| &*candidate.offer == offer)
        .expect("every offer has one")
}

fn inbound() -> DecisionRequest {
    request("app", Direction::Inbound)
}

#[test]
fn offer_relations_apply_to_owned_products() {
    let offers = [
        offer("tv", 10, "requires: [line, box], excludes: [cable]"),
        offer("insurance", 10, "follows: [phone-a, phone-b]"),
        offer("home", 10, "components: [line, tv-pack]"),
        offer("tv-pack", 10, "components: [sport, film]"),
        offer("sport", 10, ""),
        offer("film", 10, ""),
    ];
    let playbook = playbook(&offers.concat());
    let check = |owned: &[&str], offer: &str, code: &str, actual: Option<&str>| {
        let candidate = explain_offer(&mut owner_of(&playbook, owned), inbound(), offer);
        assert_eq!(
            (candidate.code, candidate.actual.as_deref()),
            (code, actual),
            "{offer} for an owner of {owned:?}"
        );
        assert!(code == "shown" || candidate.stage == DecisionStage::Applicable, "{candidate:?}");
    };
    check(&[], "tv", "requires", Some("line is not owned"));
    check(&["line"], "tv", "requires", Some("box is not owned"));
    check(&["line", "box"], "tv", "shown", None);
    check(&["line", "box", "cable"], "tv", "excluded", Some("cable is owned"));
    check(&[], "insurance", "follows", Some("none of them was taken"));
    check(&["phone-b"], "insurance", "shown", None);
    check(&["line"], "home", "component_owned", Some("line is owned"));
    check(&["film"], "home", "component_owned", Some("film is owned"));
    check(&["film"], "tv-pack", "component_owned", Some("film is owned"));
    check(&["home"], "film", "in_owned_bundle", Some("home is owned"));
    check(&["tv-pack"], "sport", "in_owned_bundle", Some("tv-pack is owned"));
    check(&["sport"], "film", "shown", None);
}

#[test]
fn an_accepted_contact_counts_as_taken() {
    let playbook = playbook(&(offer("phone", 10, "") + &offer("insurance", 90, "follows: [phone]")));
    let mut ann = Subject::consenting(playbook);
    let sent = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*sent.items[0].offer, "phone");
    assert_eq!(explain_offer(&mut ann, inbound(), "insurance").code, "follows");
    ann.receipt(sent.items[0].contact_id.as_deref().expect("a contact"), ResponseKind::Accepted);
    assert_eq!(explain_offer(&mut ann, inbound(), "insurance").rank, Some(1));
}

#[test]
fn rivals_and_a_bundle_with_its_parts_never_share_a_list() {
    let offers = [
        offer("home", 90, "components: [line, tv]"),
        offer("line", 80, ""),
        offer("tv", 70, ""),
        offer("solo", 60, "excludes: [duo]"),
        offer("duo", 50, ""),
        offer("trio", 40, "excludes: [solo]"),
    ];
    let playbook = playbook(&offers.concat());
    let check = |owned: &[&str], expected: &[&str]| {
        let decision = owner_of(&playbook, owned).decide_with(inbound());
        let shown: Vec<&str> = decision.items.iter().map(|item| &*item.offer).collect();
        assert_eq!(shown, expected, "{owned:?}");
    };
    check(&[], &["home", "solo"]);
    // Without the bundle its parts come forward; without solo its rivals.
    check(&["line"], &["line", "tv", "solo"]);
    check(&["duo"], &["home", "duo", "trio"]);
    let candidate = explain_offer(&mut owner_of(&playbook, &[]), inbound(), "tv");
    assert_eq!((candidate.stage, candidate.code), (DecisionStage::Diversity, "rival_in_list"));
    assert_eq!(candidate.actual.as_deref(), Some("home is in the list"));
}

#[test]
fn rules_and_fit_read_each_bundle_s_own_figures() {
    let bundle = |id, figures: &str| offer(id, 10, &format!("price: 5, lasts: 7d, specs: {{{figures}}}"));
    let bundles = bundle("small", "mb: 100, minutes: 10")
        + &bundle("wordy", "mb: 100, minutes: 900")
        + &bundle("large", "mb: 900, minutes: 10");
    let listed = |text: String| {
        let mut ann = Subject::consenting(playbook(&text));
        ann.tag("usage_mb", Value::Int(100));
        let mut ids =
            Vec::from_iter(ann.decide_with(inbound()).items.iter().map(|item| item.offer.to_string()));
        ids.sort();
        ids.join(" ")
    };

    let fit = "fit: [{spec: mb, usage: t.usage_mb}, {spec: minutes, usage: t.usage_mb / 10}, {spec: mb, usage: '0'}]\n";
    assert_eq!(listed(bundles.clone() + fit), "small");
    for (rule, expected) in [
        ("c.specs.mb <= t.usage_mb", "small wordy"),
        ("has(c.specs.minutes) && c.specs.minutes < t.usage_mb", "large small"),
        ("c.price * 20 <= t.usage_mb && c.lasts == 7", "large small wordy"),
        ("c.price * 21 <= t.usage_mb", ""),
    ] {
        assert_eq!(
            listed(bundles.replace("price: 5", &format!("rules: {{suitable: '{rule}'}}, price: 5"))),
            expected,
            "{rule}"
        );
    }
}

#[test]
fn a_volume_fits_the_usage_or_is_not_offered() {
    let plans = offer("plan-4gb", 90, "volume: 4096") + &offer("plan-3gb", 10, "volume: 3072");
    let rule = "fit: [{usage: t.usage_mb, min: 1, max: 1.5}]\n";
    let check = |text: &str, usage_mb: Option<f64>, code: &str| {
        let mut ann = Subject::consenting(playbook(text));
        if let Some(usage_mb) = usage_mb {
            ann.tag("usage_mb", Value::Number(usage_mb));
        }
        let candidate = explain_offer(&mut ann, inbound(), "plan-4gb");
        assert_eq!(candidate.code, code, "{usage_mb:?}");
        assert!(code == "shown" || candidate.stage == DecisionStage::Suitable);
    };
    let on = format!("{plans}{rule}");
    // 2.3 GB a month never gets 4 GB while the rule is on, however much it is worth.
    check(&on, Some(2.3 * 1024.0), "oversized");
    check(&plans, Some(2.3 * 1024.0), "shown");
    check(&on, Some(4096.0 / 1.5), "shown");
    check(&on, Some(4096.0), "shown");
    check(&on, Some(4097.0), "undersized");
    check(&on, None, "missing_tag");
}

fn at_place(lat: f64, lon: f64) -> DecisionRequest {
    let place = map(&[("lat", Value::Number(lat)), ("lon", Value::Number(lon))]);
    DecisionRequest { context: map(&[("place", place)]), ..inbound() }
}

#[test]
fn a_shop_is_in_reach_and_open_or_not_offered() {
    let shop =
        "place: {lat: 52.52, lon: 13.405, within_m: 2000}, hours: [{days: [tue], local: [\"10:00-20:00\"]}]";
    let playbook = playbook(&(offer("shop", 90, shop) + &offer("online", 10, "")));
    let check = |now: &str, ask: DecisionRequest, code: &str, free_at: Option<&str>| {
        let mut ann = Subject::consenting(Arc::clone(&playbook));
        ann.now = at(now);
        let candidate = explain_offer(&mut ann, ask, "shop");
        assert_eq!((candidate.code, candidate.next_free_at), (code, free_at.map(at)), "{now}");
    };
    let tuesday_noon = "2026-11-10T13:00:00Z";
    let tuesday_night = "2026-11-10T19:00:00Z";
    check(tuesday_noon, at_place(52.53, 13.405), "shown", None);
    check(tuesday_noon, at_place(52.54, 13.405), "out_of_reach", None);
    check(tuesday_noon, at_place(91.0, 13.405), "place_unknown", None);
    check(tuesday_noon, inbound(), "place_unknown", None);
    check(tuesday_night, at_place(52.52, 13.405), "closed", Some("2026-11-17T09:00:00Z"));
}

#[test]
fn location_changes_the_ranking_and_the_top_recommendation() {
    let shops = offer("mitte", 50, "place: {lat: 52.52, lon: 13.405, within_m: 2000}")
        + &offer("potsdam", 60, "place: {lat: 52.39, lon: 13.065, within_m: 2000}")
        + &offer("online", 10, "");
    let mut ann = Subject::consenting(playbook(&shops));
    let mut first = |ask: DecisionRequest| ann.decide_with(ask).items[0].offer.to_string();
    assert_eq!(first(inbound()), "online");
    assert_eq!(first(at_place(52.52, 13.40)), "mitte");
    assert_eq!(first(at_place(52.39, 13.06)), "potsdam");
    assert_eq!(first(inbound()), "online");
}

#[test]
fn a_late_trigger_is_dropped() {
    let roaming = offer("roaming", 90, "trigger: {at: t.landed_at, lives: 30m}");
    let cart = offer("cart", 80, "trigger: {at: c.cart.left_at, lives: 1h}");
    let playbook = playbook(&format!("{roaming}{cart}{}", offer("news", 1, "")));
    let check = |waited_ms: i64, code: &str| {
        let mut ann = Subject::consenting(Arc::clone(&playbook));
        assert_eq!(explain_offer(&mut ann, inbound(), "roaming").code, "no_trigger");
        ann.event("landed", &[]);
        ann.wait(waited_ms);
        let candidate = explain_offer(&mut ann, inbound(), "roaming");
        assert_eq!(candidate.code, code, "after {waited_ms} ms");
        assert!(code == "shown" || candidate.stage == DecisionStage::Validity);
    };
    check(0, "shown");
    check(30 * MINUTE_MS - 1, "shown");
    check(30 * MINUTE_MS, "expired");
    let check = |left_at: &str, code: &str| {
        let cart = map(&[("left_at", Value::Text(left_at.into()))]);
        let ask = DecisionRequest { context: map(&[("cart", cart)]), ..inbound() };
        let mut ann = Subject::consenting(Arc::clone(&playbook));
        assert_eq!(explain_offer(&mut ann, ask, "cart").code, code, "{left_at}");
    };
    check("2026-11-10T11:00:00.001Z", "shown");
    check("2026-11-10T11:00:00Z", "expired");
    check("2026-11-10T12:00:00.001Z", "no_trigger");
    check("an hour ago", "no_trigger");
}

#[test]
fn triggered_offer_is_sent_before_the_trigger_expires() {
    let roaming = offer("roaming", 90, "trigger: {at: t.landed_at, lives: 30m}");
    let mut ann = Subject::consenting(playbook(&(roaming + &offer("news", 1, ""))));
    ann.event("landed", &[]);
    ann.wait(10 * MINUTE_MS);
    let decision = ann.decide("sms", Direction::Outbound);
    let ends: Timestamp = ann.now.plus_ms(20 * MINUTE_MS);
    assert_eq!((&*decision.items[0].offer, decision.expires_at), ("roaming", ends));
    assert_eq!(ann.customer().contacts.iter().next().expect("a contact").expires_at, ends);
    // It does not stand any longer than that.
    ann.wait(20 * MINUTE_MS);
    assert_eq!(&*ann.decide("app", Direction::Inbound).items[0].offer, "news");
}

#[test]
fn nothing_that_was_decided_outlives_the_validity_of_its_offer() {
    let ends = at("2026-11-10T13:00:00Z");
    let deal = |value| offer("deal", value, "valid: {to: \"2026-11-10T13:00:00Z\"}") + &offer("news", 50, "");
    let mut ann = Subject::consenting(playbook(&deal(90)));
    let decision = ann.decide("sms", Direction::Outbound);
    assert_eq!((&*decision.items[0].offer, decision.expires_at), ("deal", ends));
    assert_eq!(ann.customer().contacts.iter().next().expect("a contact").expires_at, ends);
    // Who is asked again shows what is true then; who shows the answer later relies on all of it.
    let mut bob = Subject::consenting(playbook(&deal(10)));
    let precomputed = DecisionRequest { delivery: Delivery::Prefetch, ..inbound() };
    assert_eq!(bob.decide_with(precomputed).expires_at, ends);
    let mut eve = Subject::consenting(playbook(&deal(10)));
    assert_eq!(eve.decide_with(inbound()).expires_at, eve.now.plus_ms(24 * HOUR_MS));
}

#[test]
fn future_offer_reports_when_it_becomes_valid() {
    let soon = offer("soon", 90, "valid: {from: \"2026-11-10T13:00:00Z\"}") + &offer("news", 50, "");
    let candidate = explain_offer(&mut Subject::consenting(playbook(&soon)), inbound(), "soon");
    assert_eq!((candidate.code, candidate.next_free_at), ("not_yet_valid", Some(at("2026-11-10T13:00:00Z"))));
}

/// Everything that an explanation says in words is read by agents.
#[test]
fn no_explanation_reveals_a_private_tag_or_its_value() {
    let private = "  - {id: secret, type: number, private: true}\nevents:";
    let plan = |volume: &str| {
        format!(
            "{{formula: \"{volume}\", step: 1, min: 1, max: 9}}, price: {{formula: \"c.volume\", min: 1}}, lasts: 30d"
        )
    };
    let offers = [
        offer("worthless", 1, "").replace("clv: 1", "clv: \"0 - t.secret\""),
        offer("by-zero", 1, "").replace("clv: 1", "clv: \"1 / (t.secret - 7411)\""),
        offer("large", 1, "volume: 99999"),
        offer("unbounded", 1, "price_plan: sized"),
        offer("odd", 1, "price_plan: odd"),
        offer("resting", 1, "purpose: retention"),
        offer("ruled", 1, "rules: {eligible: \"t.secret < 5\"}"),
    ];
    let rules = format!(
        "fit: [{{usage: t.secret}}]
pauses: [{{id: calm, when: \"t.secret > 7000\", purposes: [retention]}}]
price_plans:
  - {{id: sized, unit: GB, volume: {}}}
  - {{id: odd, unit: GB, volume: {}}}
",
        plan("t.secret"),
        plan("1 / (t.secret - 7411)"),
    );
    let text = format!("{TAGS}offers:\n{}{rules}", offers.concat()).replace("events:", private);
    let mut ann = Subject::consenting(playbook_of(&text));
    ann.tag("secret", Value::Number(7411.0));
    ann.consent("retention", "any", ConsentState::Granted);
    let check = |subject: &mut Subject, offer: &str, code: &str| {
        let candidate = explain_offer(subject, inbound(), offer);
        assert_eq!(candidate.code, code, "{offer}");
        let details = format!("{:?} {:?}", candidate.needed, candidate.actual);
        assert!(details.contains("private tag"), "{offer}: {details}");
        assert!(!details.contains("secret") && !details.contains("7411"), "{offer}: {details}");
    };
    check(&mut ann, "worthless", "no_value");
    check(&mut ann, "by-zero", "not_finite");
    check(&mut ann, "large", "oversized");
    check(&mut ann, "unbounded", "plan_volume");
    check(&mut ann, "odd", "plan_not_finite");
    check(&mut ann, "resting", "paused");
    check(&mut ann, "ruled", "not_eligible");
    let mut bob = Subject::consenting(Arc::clone(&ann.active.playbook));
    check(&mut bob, "large", "missing_tag");
    check(&mut bob, "unbounded", "missing_tag");
}

/// Two weights of -100 must not make a good offer's priority negative, nor the worse one better.
#[test]
fn weights_push_an_offer_to_the_end_and_no_further() {
    let weights = "context_weights: [{when: \"true\", family: a, weight: -100}, {when: \"true\", offer: a, weight: -100}]\n";
    let offers = offer("a", 90, "") + &offer("b", 1, "");
    let mut ann = Subject::consenting(playbook(&format!("{offers}{weights}")));
    let decision = ann.decide_with(inbound());
    let weights: Vec<_> = decision.items.iter().map(|item| (&*item.offer, item.context_weight)).collect();
    assert_eq!(weights, [("b", 1.0), ("a", 0.0)]);
    assert_eq!(decision.items[1].priority, 0.0);
}

#[test]
fn the_last_slot_is_kept_for_something_worth_it() {
    let offers = offer("cheap", 20, "") + &offer("dear", 90, "rules: {eligible: \"t.age > 60\"}");
    let cap = "caps: [{id: two, match: \"true\", limit: 2, window: {calendar: month}, reserve: 5}]\n";
    let mut ann = Subject::consenting(playbook(&format!("{offers}{cap}")));
    // 0.1 x 20 = 2: enough while two slots are free, too little for the last.
    assert_eq!(&*ann.decide("sms", Direction::Outbound).items[0].offer, "cheap");
    ann.wait(25 * HOUR_MS);
    let held = ann.decide("sms", Direction::Outbound);
    assert!(held.items.is_empty());
    let reserve = held.withheld.iter().find(|it| &*it.code == "reserve_price").expect("it says why");
    assert_eq!(reserve.cap.as_ref().map(|cap| (&*cap.id, cap.used, cap.limit)), Some(("two", 1, 2)));
    assert_eq!(ann.customer().contacts.iter().count(), 1, "the slot is not burnt");
    ann.tag("age", Value::Int(61));
    let decision = ann.decide("sms", Direction::Outbound);
    assert_eq!((&*decision.items[0].offer, decision.items.len()), ("dear", 1));
    let candidate = explain_offer(&mut ann, inbound(), "cheap");
    assert_eq!(candidate.code, "shown", "where the customer came to us no slot is taken");
}

/// A probability is never beyond its bounds, whatever its parts come to.
#[test]
fn the_parts_of_a_probability_at_its_bound_add_up_to_it() {
    let sure = offer("sure", 1, "affinity: [{tag: age, weight: 50, center: 0, scale: 1}]");
    let mut ann = Subject::consenting(playbook(&sure));
    ann.tag("age", Value::Int(30));
    let score = explain_offer(&mut ann, inbound(), "sure").score.expect("it is shown");
    let sum = score.prior_logit + score.contributions.iter().map(|(_, part)| part).sum::<f64>();
    let logit = (score.propensity / (1.0 - score.propensity)).ln();
    assert!((sum - logit).abs() < 1e-6 && score.propensity > 0.999_998, "{score:?}");
}

#[test]
fn silence_outranks_lower_value_offers() {
    let silence = offer("silence", 50, "kind: nothing, purpose: service");
    let offers = offer("dear", 90, "rules: {eligible: \"t.age > 60\"}") + &silence + &offer("cheap", 20, "");
    let mut ann = Subject::consenting(playbook(&offers));
    let decision = ann.decide("sms", Direction::Outbound);
    assert!(decision.items.is_empty());
    assert_eq!(decision.withheld.iter().filter(|it| &*it.code == "silence").count(), 1);
    assert_eq!(ann.customer().contacts.iter().count(), 0);
    assert_eq!(explain_offer(&mut ann, inbound(), "silence").code, "silence");
    assert_eq!(explain_offer(&mut ann, inbound(), "cheap").code, "outranked");
    ann.tag("age", Value::Int(61));
    let shown = ann.decide_with(inbound()).items;
    assert_eq!(shown.iter().map(|item| &*item.offer).collect::<Vec<_>>(), ["dear"]);
}

#[test]
fn last_impression_slot_is_reserved_too() {
    let offers = offer("cheap", 20, "") + &offer("dear", 90, "") + &offer("middle", 60, "");
    let cap = "caps: [{id: shown, match: \"true\", limit: 2, window: {calendar: day}, counts: shown, reserve: 7}]\n";
    let mut ann = Subject::consenting(playbook(&format!("{offers}{cap}")));
    let decision = ann.decide_with(inbound());
    let shown: Vec<&str> = decision.items.iter().map(|item| &*item.offer).collect();
    assert_eq!(shown, ["dear"], "middle is worth 6, and the last place is kept for 7");
}

#[test]
fn a_partners_payment_is_reported_with_its_offer() {
    let offers = offer("coupon", 90, "owner: \"partner:cafe\", partner_pays: 0.8") + &offer("own", 10, "");
    let mut ann = Subject::consenting(playbook(&offers));
    let decision = ann.decide_with(inbound());
    let pays: Vec<_> = decision.items.iter().map(|item| (&*item.offer, item.partner_pays)).collect();
    assert_eq!(pays, [("coupon", Some(0.8)), ("own", None)], "a partner's offer can win");
}

#[test]
fn nan_score_drops_its_offer_but_not_the_decision() {
    let playbook = playbook(
        "  - {id: by-zero, value: {clv: 1 / t.age}, prior: {default: 0.1}}
  - {id: beyond, value: {clv: 1e308 * t.usage_mb}, prior: {default: 0.1}}
  - {id: heavy, value: {clv: 1e307}, prior: {default: 0.9}, lever: 100000}
  - {id: sound, value: {clv: 1}, prior: {default: 0.1}}
",
    );
    let mut ann = Subject::consenting(playbook);
    ann.tag("age", Value::Int(0));
    ann.tag("usage_mb", Value::Number(100.0));
    let decision = ann.decide_with(inbound());
    let shown: Vec<&str> = decision.items.iter().map(|item| &*item.offer).collect();
    assert_eq!(shown, ["sound"]);
    for offer in ["by-zero", "beyond", "heavy"] {
        let candidate = explain_offer(&mut ann, inbound(), offer);
        assert_eq!((candidate.stage, candidate.code), (DecisionStage::Score, "not_finite"), "{offer}");
        assert!(candidate.actual.is_some());
    }
    let withheld = decision.withheld.iter().find(|it| &*it.code == "not_finite").expect("told");
    assert_eq!(withheld.offers, 3);
}

#[test]
fn a_use_case_reaches_nobody_then_few_then_all() {
    let with = |use_case: &str| {
        let offers = [offer("sports", 90, "use_case: sports"), offer("plain", 1, "")].concat();
        playbook_of(&format!("{TAGS}use_cases: [{{id: sports, {use_case}}}]\noffers:\n{offers}"))
    };
    let reached = |use_case: &str| -> Vec<usize> {
        let playbook = with(use_case);
        let gets = |n: &usize| {
            let mut subject = Subject::named(&format!("customer {n}"), Arc::clone(&playbook));
            subject.consent_all();
            let candidate = explain_offer(&mut subject, inbound(), "sports");
            assert!(matches!(candidate.code, "shown" | "not_rolled_out"), "{candidate:?}");
            assert_eq!(candidate.code == "not_rolled_out", candidate.needed.is_some(), "{candidate:?}");
            candidate.code == "shown"
        };
        (0..200).filter(gets).collect()
    };
    assert!(reached("stage: draft").is_empty());
    let few = reached("stage: pilot, share: 0.1");
    let more = reached("stage: scale, share: 0.5");
    assert!((5..40).contains(&few.len()) && (70..130).contains(&more.len()), "{} {}", few.len(), more.len());
    assert!(few.iter().all(|n| more.contains(n)), "who is in stays in");
    assert_eq!(reached("stage: scale").len(), 200);
}
