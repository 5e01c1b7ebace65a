//! Price plans made for one customer: from usage to terms, from terms to the ledger, and how to rate at any moment.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, at, playbook_of, request, response};
use actors::serving::history::committed_plan;
use engine::decision::{Decision, Item, PlanTerms};
use engine::inputs::response::Response;
use engine::offers::plans::PlanCancel;
use engine::state::offers::plans::{
    IssuedPlan, IssuedPlans, LedgerEntry, NoPlan, Rate, issued_from_ledger, rates,
};
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::{Playbook, Timestamp};
use proptest::prelude::*;
use std::sync::Arc;
use storage::PlanRow;

const PLAYBOOK: &str = "
tenant: {zone: Europe/Berlin, currency: EUR}
tags:
  - {id: gb_1, type: number}
  - {id: gb_2, type: number}
  - {id: gb_3, type: number}
  - {id: base, type: number}
events:
  - type: used
    data: {gb: number}
    updates:
      - {tag: gb_1, sum: data.gb, month: 1}
      - {tag: gb_2, sum: data.gb, month: 2}
      - {tag: gb_3, sum: data.gb, month: 3}
price_plans:
  - id: own-size
    unit: GB
    volume: {formula: \"(t.gb_1 + t.gb_2 + t.gb_3) / 3\", step: 0.1, min: 0.5, max: 50}
    price: {formula: \"t.base + 2.5 * c.volume\", step: 0.1, round: up, min: 4.99}
    lasts: 30d
    accept_within: 7d
offers:
  - id: own-size
    family: data
    value: {clv: 100}
    price_plan: own-size
    content:
      app: {title: \"{{ plan.volume }} {{ plan.unit }} for {{ plan.price }} {{ plan.currency }} until {{ plan.valid_to }}\"}
      desk: {script: \"You used {{ t.gb_1 }} GB last month. {{ plan.volume }} {{ plan.unit }} cost {{ plan.price }}.\"}
  - {id: four, family: data, value: {clv: 90}, volume: 4}
  - {id: plain, value: {clv: 1}}
fit: [{usage: \"(t.gb_1 + t.gb_2 + t.gb_3) / 3\"}]
";

fn playbook() -> Arc<Playbook> {
    playbook_of(PLAYBOOK)
}

fn playbook_with(from: &str, to: &str) -> Arc<Playbook> {
    assert!(PLAYBOOK.contains(from), "the fixture has no {from}");
    playbook_of(&PLAYBOOK.replace(from, to))
}

/// A customer who used so much in each month up to the last one; the first of them is the oldest.
fn with_months(playbook: Arc<Playbook>, months: &[f64]) -> Subject {
    let mut subject = Subject::consenting(playbook);
    let today = subject.now;
    for (back, gb) in months.iter().rev().enumerate() {
        subject.now = today.plus_ms(-(30 * (back as i64 + 1)) * DAY_MS);
        subject.event("used", &[("gb", Value::Number(*gb))]);
    }
    subject.now = today;
    subject.tag("base", Value::Number(3.0));
    subject
}

fn light_user() -> Subject {
    with_months(playbook(), &[2.2, 2.3, 2.4])
}

fn plan_item(decision: &Decision) -> Option<&Item> {
    decision.items.iter().find(|item| &*item.offer == "own-size")
}

fn present(subject: &mut Subject, channel: &str) -> (String, PlanTerms) {
    let decision = subject.decide(channel, Direction::Inbound);
    let plan = plan_item(&decision).and_then(|item| item.plan.clone());
    (decision.decision_id, plan.expect("a plan is told"))
}

fn why_not(subject: &mut Subject) -> Vec<String> {
    let decision = subject.decide("app", Direction::Inbound);
    assert!(plan_item(&decision).is_none(), "{:?}", decision.items);
    decision.withheld.iter().map(|withheld| withheld.code.to_string()).collect()
}

fn accepted(decision_id: &str, when: Timestamp) -> Response {
    Response {
        decision_id: Some(decision_id.to_owned()),
        offer: Some("own-size".to_owned()),
        at: Some(when),
        ..response(ResponseKind::Accepted)
    }
}

/// What the ledger holds of a customer, fed by every turn of a test.
#[derive(Default)]
struct Ledger(Vec<LedgerEntry>);

impl Ledger {
    fn accept(&mut self, subject: &mut Subject, decision_id: &str) -> Option<(bool, Option<&'static str>)> {
        self.accept_at(subject, decision_id, subject.now)
    }

    fn accept_at(
        &mut self,
        subject: &mut Subject,
        decision_id: &str,
        when: Timestamp,
    ) -> Option<(bool, Option<&'static str>)> {
        let outcome = subject.apply(&Command::Respond(accepted(decision_id, when)));
        self.0.extend(outcome.effects.plans);
        match outcome.reply {
            Reply::Response(response_outcome) => response_outcome.plan.map(|plan| (plan.issued, plan.reason)),
            other => panic!("{other:?}"),
        }
    }

    fn cancel(&mut self, subject: &mut Subject, instance: &str, when: Timestamp) -> Reply {
        let cancel =
            PlanCancel { instance: instance.into(), at: Some(when), reason: None, by: ResponseBy::Agent };
        let outcome = subject.apply(&Command::CancelPlan(cancel));
        self.0.extend(outcome.effects.plans);
        outcome.reply
    }
}

fn shown(subject: &mut Subject) -> IssuedPlans {
    match subject.apply(&Command::Plans).reply {
        Reply::Plans(plans) => *plans,
        other => panic!("{other:?}"),
    }
}

/// The instance that counts for GB, or why none does.
fn rated(plans: &[IssuedPlan], when: Timestamp) -> Option<Result<String, NoPlan>> {
    let rates: Vec<Rate<'_>> = rates(plans, when);
    let gb = rates.iter().find(|rate| &**rate.unit == "GB" && rate.line.is_none())?;
    Some(gb.plan.map(|plan| plan.terms.instance.to_string()))
}

/// A month without events is not a month of zero usage.
#[test]
fn without_the_usage_of_one_month_there_is_no_plan() {
    let with_usage = |months: &[(i64, f64)]| {
        let mut subject = with_months(playbook(), &[]);
        let today = subject.now;
        for (back, gb) in months {
            subject.now = today.plus_ms(-30 * back * DAY_MS);
            subject.event("used", &[("gb", Value::Number(*gb))]);
        }
        subject.now = today;
        subject
    };
    let mut gap = with_usage(&[(3, 2.4), (1, 2.4)]);
    assert!(why_not(&mut gap).contains(&"missing_tag".to_owned()));
    let logged = gap.logged.last().expect("logged").clone();
    let explanation =
        logged.explain_exactly(&gap.id, &gap.active.playbook, &gap.active.priors).expect("explained");
    let candidate =
        explanation.offer_results.iter().find(|candidate| &*candidate.offer == "own-size").expect("an offer");
    assert!(candidate.actual.as_ref().is_some_and(|text| text.contains("a month of it")), "{candidate:?}");
    assert!(explanation.replay_matches);
    let mut none = with_usage(&[(3, 2.4), (2, 0.0), (1, 2.4)]);
    assert_eq!(self::present(&mut none, "app").1.volume, 1.6, "told to be nothing");
}

#[test]
fn three_months_of_about_2_3_gb_become_a_plan_of_2_3_gb() {
    let mut subject = light_user();
    let decision = subject.decide("app", Direction::Inbound);
    let item = plan_item(&decision).expect("the plan is shown");
    let plan = item.plan.as_ref().expect("with its terms");
    assert_eq!((plan.volume, &*plan.unit), (2.3, "GB"));
    // 3.00 + 2.5 x 2.3 = 8.75, rounded up to a tenth.
    assert_eq!((plan.price_minor, &*plan.currency, item.price), (880, "EUR", Some(8.8)));
    assert_eq!(plan.valid_from, subject.now);
    assert_eq!(plan.valid_to, subject.now.plus_ms(30 * DAY_MS));
    assert_eq!(plan.accept_until, subject.now.plus_ms(7 * DAY_MS));
    assert_eq!(plan.playbook, subject.active.playbook.id);
    assert_eq!(item.content.at("title"), Some(&Value::Text("2.3 GB for 8.80 EUR until 2026-12-10".into())));
    let desk = subject.decide("desk", Direction::Inbound);
    let script = &plan_item(&desk).expect("at the desk, too").script;
    assert!(script.starts_with("You used 2.4 GB last month. 2.3 GB cost 8.80."), "{script}");
}

#[test]
fn offer_value_may_depend_on_its_plan() {
    let by_plan = playbook_with("value: {clv: 100}", "value: {clv: \"c.price * 10 + c.volume\"}");
    let mut subject = with_months(by_plan, &[2.2, 2.3, 2.4]);
    let decision = subject.decide("app", Direction::Inbound);
    let item = plan_item(&decision).expect("the plan is shown");
    assert!((item.value - (8.8 * 10.0 + 2.3)).abs() < 1e-9, "{}", item.value);
    let mut heavy = with_months(Arc::clone(&subject.active.playbook), &[20.0, 20.0, 20.0]);
    let decision = heavy.decide("app", Direction::Inbound);
    assert!((plan_item(&decision).expect("shown").value - (53.0 * 10.0 + 20.0)).abs() < 1e-9);
    // An offer without a plan has its own volume.
    let without = playbook_with("value: {clv: 90}", "value: {clv: \"c.volume\"}");
    let decision = with_months(without, &[4.0, 4.0, 4.0]).decide("app", Direction::Inbound);
    assert!(
        decision.items.iter().any(|item| item.plan.is_none() && item.value == 4.0),
        "{:?}",
        decision.items
    );
}

#[test]
fn a_volume_that_is_not_used_is_not_offered_while_the_fit_rule_is_on() {
    let mut subject = light_user();
    let decision = subject.decide("app", Direction::Inbound);
    assert!(decision.items.iter().all(|item| &*item.offer != "four"), "4 GB for one who uses 2.3");
    assert!(decision.withheld.iter().any(|withheld| &*withheld.code == "oversized"));
    // The rule holds for plans as well: sold by 2 GB, rounded up, this one would hold 4.
    let coarse = playbook_with("step: 0.1, min: 0.5", "step: 2, round: up, min: 2");
    let mut subject = with_months(coarse, &[2.2, 2.3, 2.4]);
    assert!(why_not(&mut subject).contains(&"oversized".to_owned()));
}

#[test]
fn unknown_or_out_of_range_inputs_give_no_plan() {
    let check = |playbook: Arc<Playbook>, months: &[f64], code: &str| {
        let mut subject = with_months(playbook, months);
        let codes = why_not(&mut subject);
        assert!(codes.contains(&code.to_owned()), "{months:?}: {codes:?}, not {code}");
        // And the explanation says so.
        let logged = subject.logged.last().expect("logged");
        let explanation = logged
            .explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors)
            .expect("explained");
        assert!(explanation.replay_matches);
        let candidate = explanation
            .offer_results
            .iter()
            .find(|candidate| &*candidate.offer == "own-size")
            .expect("its fate");
        assert_eq!(candidate.code, code);
        assert!(candidate.needed.is_some() && candidate.actual.is_some(), "{candidate:?}");
    };
    check(playbook(), &[2.3, 2.4], "missing_tag");
    check(playbook(), &[], "missing_tag");
    check(playbook(), &[0.1, 0.2, 0.3], "plan_volume");
    check(playbook(), &[60.0, 60.0, 60.0], "plan_volume");
    let by_zero = playbook_with("t.base + 2.5 * c.volume", "2.5 * c.volume / (t.base - 3)");
    check(by_zero, &[2.2, 2.3, 2.4], "plan_not_finite");
    let cheap = playbook_with("t.base + 2.5 * c.volume", "c.volume");
    check(cheap, &[2.2, 2.3, 2.4], "plan_price");
}

#[test]
fn a_price_below_the_floor_is_the_floor_where_the_plan_says_so() {
    let cheap = playbook_of(
        &PLAYBOOK
            .replace("t.base + 2.5 * c.volume", "c.volume")
            .replace("min: 4.99", "min: 4.99, outside: clamp"),
    );
    let mut subject = with_months(cheap, &[2.2, 2.3, 2.4]);
    assert_eq!(present(&mut subject, "app").1.price_minor, 499);
}

/// The terms of the top recommendation are fixed: neither the channel nor time-dependent tags change them.
#[test]
fn every_channel_presents_the_same_terms_while_the_decision_stands() {
    let mut subject = light_user();
    let (first, terms) = present(&mut subject, "app");
    subject.wait(5 * 3_600_000);
    for channel in ["desk", "web", "ivr", "sms"] {
        let (decision_id, again) = present(&mut subject, channel);
        assert_ne!(decision_id, first);
        assert_eq!(again, terms, "{channel}");
    }
    let outbound = subject.decide("sms", Direction::Outbound);
    assert_eq!(plan_item(&outbound).and_then(|item| item.plan.clone()), Some(terms.clone()));
    for logged in &subject.logged {
        let explanation =
            logged.explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors);
        assert!(explanation.expect("explained").replay_matches);
    }
    // Something that matters changed: what stood stands no longer, and the terms are new ones.
    subject.tag("base", Value::Number(5.0));
    let (_, fresh) = present(&mut subject, "desk");
    assert!(fresh.instance != terms.instance && fresh.price_minor == 1080, "{fresh:?}");
}

/// A new month begins while the decision stands. The formulas would now give other terms, but the presented ones stay.
#[test]
fn a_new_month_does_not_change_presented_terms() {
    let mut subject = light_user();
    subject.event("used", &[("gb", Value::Number(0.5))]);
    subject.now = at("2026-11-30T20:00:00Z");
    let (_, terms) = present(&mut subject, "app");
    // In Berlin it is December, and October is the last month but one.
    subject.now = at("2026-12-01T10:00:00Z");
    assert_eq!(present(&mut subject, "desk").1, terms);
}

#[test]
fn an_accepted_plan_is_issued_once_as_presented() {
    let mut subject = light_user();
    let mut ledger = Ledger::default();
    let (decision_id, terms) = present(&mut subject, "app");
    subject.wait(DAY_MS / 2);
    let (elsewhere, _) = present(&mut subject, "desk");
    assert_eq!(ledger.accept(&mut subject, &decision_id), Some((true, None)));
    // The same word again, and the same plan accepted at the desk: one plan.
    assert_eq!(ledger.accept(&mut subject, &decision_id), Some((true, None)));
    assert_eq!(ledger.accept(&mut subject, &elsewhere), Some((true, None)));
    assert_eq!(ledger.0.len(), 1);
    let LedgerEntry::Issued(issued) = &ledger.0[0] else { panic!("{:?}", ledger.0) };
    assert_eq!((&issued.terms, issued.accepted_at, &issued.holder), (&terms, subject.now, &subject.id));
    assert_eq!(ledger.0[0].id(), *terms.instance);
    let row = ledger.0[0].to_row();
    assert_eq!(LedgerEntry::from_row(&row).expect("readable"), ledger.0[0]);
    assert!(LedgerEntry::from_row(&row[1..]).is_err());
    assert_eq!(shown(&mut subject).issued, issued_from_ledger(ledger.0.clone()));
}

/// Every decision presents 13 plans, 12 of them new.
fn with_many_plans() -> Subject {
    let more = (1..=12).map(|n| format!("  - {{id: plan-{n}, value: {{clv: 50}}, price_plan: own-size}}\n"));
    let offers = more.collect::<String>() + "  - {id: plain, value: {clv: 1}}";
    with_months(playbook_with("  - {id: plain, value: {clv: 1}}", &offers), &[2.2, 2.3, 2.4])
}

#[test]
fn current_plan_offer_can_be_accepted_after_any_number_of_repeats() {
    for by_first in [true, false] {
        let mut subject = with_many_plans();
        let (first, terms) = present(&mut subject, "app");
        assert_eq!(subject.logged[0].decision.items.len(), 13);
        let mut last = String::new();
        for _ in 0..20 {
            subject.wait(60_000);
            let again = present(&mut subject, "web");
            assert_eq!(again.1, terms);
            last = again.0;
        }
        let mut ledger = Ledger::default();
        let decision_id = if by_first { &first } else { &last };
        assert_eq!(ledger.accept(&mut subject, decision_id), Some((true, None)), "by the first: {by_first}");
        assert_eq!(ledger.0[0].id(), *terms.instance);
    }
}

#[test]
fn sent_plan_can_be_accepted_after_later_impressions() {
    let mut subject = with_many_plans();
    let sent = subject.decide("sms", Direction::Outbound);
    let contact_id = sent.items[0].contact_id.clone().expect("a contact");
    for base in 4..8 {
        // Nothing stands any more.
        subject.tag("base", Value::Number(f64::from(base)));
        present(&mut subject, "app");
    }
    let yes = Response { contact_id: Some(contact_id), ..response(ResponseKind::Accepted) };
    let issued = subject.apply(&Command::Respond(yes)).effects.plans;
    let terms = sent.items[0].plan.as_ref().expect("its terms");
    assert_eq!(issued.first().map(LedgerEntry::id).as_deref(), Some(&*terms.instance));
}

#[test]
fn an_outbound_plan_is_accepted_by_its_contact() {
    let mut subject = light_user();
    let decision = subject.decide("sms", Direction::Outbound);
    let contact_id = decision.items[0].contact_id.clone().expect("a contact");
    let yes = Response { contact_id: Some(contact_id), ..response(ResponseKind::Accepted) };
    let outcome = subject.apply(&Command::Respond(yes));
    assert_eq!(outcome.effects.plans.len(), 1);
}

#[test]
fn unpresented_and_expired_plans_are_not_issued() {
    let mut subject = light_user();
    let mut ledger = Ledger::default();
    let (decision_id, terms) = present(&mut subject, "app");
    let forgotten = Response { shown: Some(vec!["own-size".into()]), ..accepted("d-old", subject.now) };
    let Reply::Response(late_outcome) = subject.apply(&Command::Respond(forgotten)).reply else {
        panic!("not heard")
    };
    assert_eq!(late_outcome.plan.map(|plan| (plan.issued, plan.reason)), Some((false, Some("not_told"))));
    let plain = Response { offer: Some("plain".into()), ..accepted(&decision_id, subject.now) };
    let outcome = subject.apply(&Command::Respond(plain));
    assert!(outcome.effects.plans.is_empty());
    assert!(
        matches!(outcome.reply, Reply::Response(response_outcome) if response_outcome.plan.is_none()),
        "no plan, no word of one"
    );
    // An acceptance is judged by when it happened, not by when it arrives.
    subject.now = terms.accept_until.plus_ms(2 * DAY_MS);
    let late = terms.accept_until;
    assert_eq!(ledger.accept_at(&mut subject, &decision_id, late), Some((false, Some("too_late"))));
    let named = Response { response_id: Some("r1".into()), ..accepted(&decision_id, late.plus_ms(-1)) };
    let outcome = subject.apply(&Command::Respond(named));
    assert_eq!(outcome.effects.plans.len(), 1, "{outcome:?}");
}

#[test]
fn billing_can_determine_the_applicable_plan_at_any_time() {
    let mut subject = light_user();
    let mut ledger = Ledger::default();
    let start = subject.now;
    let day = |days: i64| start.plus_ms(days * DAY_MS);
    let (first, first_terms) = present(&mut subject, "app");
    subject.now = day(1);
    ledger.accept(&mut subject, &first);
    // A newer one replaces it on day 10, and is cancelled on day 15: the older does not come back.
    subject.now = day(9);
    subject.tag("base", Value::Number(4.0));
    let (second, second_terms) = present(&mut subject, "app");
    subject.now = day(10);
    ledger.accept(&mut subject, &second);
    subject.now = day(15);
    let again = ledger.cancel(&mut subject, &second_terms.instance, day(15));
    assert_eq!(again, Reply::PlanCancelled { applied: true });
    assert_eq!(
        ledger.cancel(&mut subject, &second_terms.instance, day(14)),
        Reply::PlanCancelled { applied: false },
        "cancelled once"
    );
    assert!(matches!(ledger.cancel(&mut subject, "p-nobody", day(15)), Reply::Refused(_)));
    let plans = shown(&mut subject).issued;
    assert_eq!(plans, issued_from_ledger(ledger.0.clone()), "the ledger tells the same");
    let check = |when: Timestamp, expected: Result<&PlanTerms, NoPlan>| {
        let expected = expected.map(|terms| terms.instance.to_string());
        assert_eq!(rated(&plans, when), Some(expected), "{when}");
    };
    check(day(0), Err(NoPlan::NotBegun(day(1))));
    check(day(1).plus_ms(-1), Err(NoPlan::NotBegun(day(1))));
    check(day(1), Ok(&first_terms));
    check(day(10).plus_ms(-1), Ok(&first_terms));
    check(day(10), Ok(&second_terms));
    check(day(15).plus_ms(-1), Ok(&second_terms));
    check(day(15), Err(NoPlan::Cancelled(day(15))));
    check(day(29), Err(NoPlan::Cancelled(day(15))));
    let alone = [plans[0].clone()];
    let instance = first_terms.instance.to_string();
    assert_eq!(rated(&alone, day(30).plus_ms(-1)), Some(Ok(instance)));
    assert_eq!(rated(&alone, day(30)), Some(Err(NoPlan::Expired(day(30)))));
    assert_eq!(rated(&[], day(3)), None);
}

#[test]
fn lines_and_units_are_rated_apart() {
    let mut subject = light_user();
    let mut ledger = Ledger::default();
    let (whole, _) = present(&mut subject, "app");
    ledger.accept(&mut subject, &whole);
    subject.wait(DAY_MS * 2);
    let asked = playbook::base::decision_request::DecisionRequest {
        line: Some("tablet".into()),
        ..request("app", Direction::Inbound)
    };
    let decision = subject.decide_with(asked);
    assert_eq!(plan_item(&decision).and_then(|item| item.plan.as_ref()?.line.clone()), Some("tablet".into()));
    ledger.accept(&mut subject, &decision.decision_id);
    let plans = shown(&mut subject).issued;
    let both: Vec<Option<String>> =
        rates(&plans, subject.now).iter().map(|rate| rate.line.map(ToString::to_string)).collect();
    assert_eq!(both, [None, Some("tablet".to_owned())]);
    assert!(rates(&plans, subject.now).iter().all(|rate| rate.plan.is_ok()));
}

/// Many plans, and few that are kept: the kept ones answer exactly for the time they say they are complete for.
#[test]
fn evicted_plans_stay_in_the_ledger_and_the_cutoff_is_recorded() {
    let by_base = playbook_of(&PLAYBOOK.replace("(t.gb_1 + t.gb_2 + t.gb_3) / 3", "t.base"));
    let mut subject = with_months(by_base, &[]);
    let mut ledger = Ledger::default();
    for n in 0..40 {
        subject.wait(DAY_MS * 2);
        subject.tag("base", Value::Number(3.0 + f64::from(n % 7)));
        let (decision_id, _) = present(&mut subject, "app");
        assert_eq!(ledger.accept(&mut subject, &decision_id), Some((true, None)), "plan {n}");
    }
    let kept = shown(&mut subject);
    let since = kept.complete_since.expect("some were let go");
    let all = issued_from_ledger(ledger.0.clone());
    assert_eq!((kept.issued.len(), all.len()), (24, 40));
    for hours in 0..90 * 24 {
        let when = at("2026-11-10T12:00:00Z").plus_ms(hours * 3_600_000);
        if when >= since {
            assert_eq!(rated(&kept.issued, when), rated(&all, when), "{when}");
        }
    }
    assert!(
        rated(&all, since.plus_ms(-1)).is_some_and(|plan| plan.is_ok()),
        "before it only the ledger knows"
    );
    assert_eq!(subject.customer().plans.ledger_entry_count(), 40);
}

fn issued(n: u8, begins_day: i64, lasts_days: i64, cancelled_day: Option<i64>) -> IssuedPlan {
    let day = |days: i64| Timestamp::from_ms(days * DAY_MS);
    let mut subject = light_user();
    let (_, terms) = present(&mut subject, "app");
    IssuedPlan {
        terms: PlanTerms {
            instance: format!("p-{n}").into(),
            valid_from: day(begins_day),
            valid_to: day(begins_day + lasts_days),
            ..terms
        },
        holder: subject.id.clone(),
        accepted_at: day(begins_day),
        by: ResponseBy::Customer,
        cancelled_at: cancelled_day.map(day),
    }
}

/// The plainest possible account: go through time day by day and keep who counts.
fn account(plans: &[IssuedPlan], until_day: i64) -> Vec<Option<String>> {
    let day = |days: i64| Timestamp::from_ms(days * DAY_MS);
    let mut counting: Option<&IssuedPlan> = None;
    let mut account = Vec::new();
    for now in 0..until_day {
        let mut beginning: Vec<&IssuedPlan> = plans
            .iter()
            .filter(|plan| plan.begins_at() == day(now))
            .filter(|plan| plan.cancelled_at.is_none_or(|at| at > plan.begins_at()))
            .collect();
        beginning.sort_by_key(|plan| plan.terms.instance.clone());
        if let Some(last) = beginning.last() {
            counting = Some(last);
        }
        let over = |plan: &&IssuedPlan| {
            plan.terms.valid_to <= day(now) || plan.cancelled_at.is_some_and(|at| at <= day(now))
        };
        if counting.as_ref().is_some_and(over) {
            counting = None;
        }
        account.push(counting.map(|plan| plan.terms.instance.to_string()));
    }
    account
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]
    /// With overlapping, replaced and cancelled plans, reordered and duplicated, each day is rated as in the reference model.
    #[test]
    fn every_day_is_rated_by_the_plan_that_began_last(
        drawn in prop::collection::vec((0..30i64, 1..15i64, prop::option::of(0..40i64)), 1..8),
        order in any::<u64>(),
    ) {
        let plans: Vec<IssuedPlan> = drawn
            .iter()
            .enumerate()
            .map(|(n, (begins, lasts, cancelled))| issued(n as u8, *begins, *lasts, *cancelled))
            .collect();
        let mut entries: Vec<LedgerEntry> = plans
            .iter()
            .flat_map(|plan| {
                let cancelled = plan.cancelled_at.map(|at| {
                    let instance = plan.terms.instance.clone();
                    let by = ResponseBy::Agent;
                    LedgerEntry::Cancelled(engine::state::offers::plans::CancelledPlan { instance, at, reason: None, by })
                });
                let open = IssuedPlan { cancelled_at: None, ..plan.clone() };
                [Some(LedgerEntry::Issued(open.clone())), cancelled, Some(LedgerEntry::Issued(open))]
            })
            .flatten()
            .collect();
        let turns = entries.len().max(1);
        entries.rotate_left((order % turns as u64) as usize);
        let from_ledger = issued_from_ledger(entries);
        let rated: Vec<Option<String>> = (0..60)
            .map(|day| rated(&from_ledger, Timestamp::from_ms(day * DAY_MS)).and_then(Result::ok))
            .collect();
        prop_assert_eq!(rated, account(&plans, 60));
    }
}

const SAME_PLAN: &str = "  - {id: plain, value: {clv: 1}}
  - {id: bigger-bundle, family: bundles, value: {clv: 95}, price_plan: own-size}
suppress: [{on: rejected, count: 1, scope: offer, then: forever}]";

/// A customer who was sent an SMS with a plan that two offers share. Also returns the contact and the terms.
fn presented_by_text() -> (Subject, String, PlanTerms) {
    let two = playbook_with("  - {id: plain, value: {clv: 1}}", SAME_PLAN);
    let mut subject = with_months(two, &[2.2, 2.3, 2.4]);
    let decision = subject.decide("sms", Direction::Outbound);
    let first = &decision.items[0];
    let contact = first.contact_id.clone().expect("a contact");
    subject.receipt(&contact, ResponseKind::Sent);
    (subject, contact, first.plan.clone().expect("a plan is told"))
}

#[test]
fn a_presented_plan_is_the_same_for_every_offer_that_makes_it() {
    let (mut subject, contact, terms) = presented_by_text();
    subject.tag("base", Value::Number(9.0));
    let desk = subject.decide("desk", Direction::Inbound);
    let plans: Vec<_> = desk.items.iter().filter_map(|item| item.plan.as_ref()).collect();
    assert_eq!(plans, [&terms, &terms]);
    let by_other = Response {
        decision_id: Some(desk.decision_id.clone()),
        offer: Some("bigger-bundle".to_owned()),
        ..response(ResponseKind::Accepted)
    };
    let entered = subject.apply(&Command::Respond(by_other)).effects.plans;
    assert_eq!(entered.iter().map(LedgerEntry::id).collect::<Vec<_>>(), [terms.instance.to_string()]);
    let again = Response::to_contact(&contact, ResponseKind::Accepted, subject.now);
    assert!(
        subject.apply(&Command::Respond(again)).effects.plans.is_empty(),
        "one plan, however often it is accepted"
    );
}

#[test]
fn a_plan_refused_with_one_offer_is_refused_with_all_that_make_it() {
    let (mut subject, contact, _) = presented_by_text();
    subject.receipt(&contact, ResponseKind::Rejected);
    for channel in ["app", "desk"] {
        let decision = subject.decide(channel, Direction::Inbound);
        let offers: Vec<&str> = decision.items.iter().map(|item| &*item.offer).collect();
        assert_eq!(offers, ["plain"], "{channel}");
    }
}

#[test]
fn accepting_the_same_plan_in_two_decisions_issues_it_once() {
    let mut subject = light_user();
    let (earlier, _) = present(&mut subject, "app");
    subject.tag("base", Value::Number(9.0));
    let (later, terms) = present(&mut subject, "web");
    let mut ledger = Ledger::default();
    assert_eq!(ledger.accept(&mut subject, &later), Some((true, None)));
    assert_eq!(ledger.accept(&mut subject, &earlier), Some((true, None)));
    assert_eq!(ledger.0.iter().map(LedgerEntry::id).collect::<Vec<_>>(), [terms.instance.to_string()]);
    subject.wait(DAY_MS);
    let (next, _) = present(&mut subject, "app");
    assert_eq!(ledger.accept(&mut subject, &next), Some((true, None)));
    assert_eq!(ledger.0.len(), 2, "who asks again afterwards can buy again");
}

#[test]
fn a_ledger_entry_that_a_superseded_retry_has_overwritten_is_recovered() {
    let mut ann = light_user();
    let (decision_id, terms) = present(&mut ann, "app");
    let before = ann.customer();
    let mut ledger = Ledger::default();
    ledger.accept(&mut ann, &decision_id);
    let issued = ann.customer();
    let tomorrow = ann.now.plus_ms(DAY_MS);
    ann.wait(DAY_MS);
    ledger.cancel(&mut ann, &terms.instance, tomorrow);

    for (customer, expected) in
        [(before, [false, false]), (issued, [true, false]), (ann.customer(), [true, true])]
    {
        let rows = ledger.0.iter().map(|entry| PlanRow {
            entry_id: entry.id(),
            at_ms: entry.at().ms(),
            body: entry.to_row().into(),
        });
        assert_eq!(Vec::from_iter(rows.map(|row| committed_plan(&customer, row).is_some())), expected);
    }
}
