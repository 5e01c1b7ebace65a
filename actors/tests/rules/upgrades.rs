//! A plan that replaces another is worth the difference, and the report of a training tests the list that is served.

use crate::fixture::{ExplainExactly, Subject, playbook_of, request, response};
use crate::history::{TODAY, buy, decide, owner, published, train};
use engine::inputs::response::{Presentation, Response};
use engine::profile::products::ImportedPurchase;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::Command;
use learning::active::PlaybookState;
use learning::history::ServedReport;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::{Name, Playbook, Timestamp};
use std::fmt::Write;
use std::sync::Arc;
use training::history::CustomerHistory;

const PLAYBOOK: &str = "
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
events: [{type: bought}]
outcomes: [{id: purchase, on: bought}]
channels: {app: {kind: inbound}, sms: {kind: file, path: sms.ndjson}}
offers:
  - {id: old, family: mobile, price: 25, value: {clv: 25.1, cash: 2}, valid: {to: 2020-01-01}}
  - {id: odd, family: mobile, price: 5, value: {clv: t.age, cash: 1}, valid: {to: 2020-01-01}}
  - {id: s, title: S, family: mobile, price: 20, value: {clv: 26, cash: 1}, replaces: family}
  - {id: m, title: M, family: mobile, price: 30, value: {clv: 24, cash: 3}, replaces: family}
  - {id: l, title: L, family: mobile, price: 35, value: {clv: 35.3, cash: 9}, replaces: family}
  - {id: music, title: Music, price: 10, value: {clv: 10, cash: 1}}
";

fn customer_with(text: &str, products: &[&str]) -> Subject {
    let mut ann = Subject::consenting(playbook_of(text));
    products.iter().for_each(|product| buy(&mut ann, product, TODAY - 400));
    ann
}

#[test]
fn a_plan_is_worth_what_it_adds_and_its_explanation_names_the_owned_one() {
    let check = |owned: &[&str], expected: &str, (withheld, found): (&str, &str)| {
        let mut ann = customer_with(PLAYBOOK, owned);
        let items = decide(&mut ann).items;
        let listed = Vec::from_iter(items.iter().map(|item| format!("{} {}", item.offer, item.value)));
        assert_eq!(listed.join(", "), expected, "{owned:?}");

        let active = &ann.active;
        let explanation = ann.logged[0].explain_exactly(&ann.id, &active.playbook, &active.priors).unwrap();
        let result = explanation.offer_results.iter().find(|result| *result.offer == *withheld).unwrap();
        assert!(format!("{result:?}").contains(found), "{result:?}");
    };

    check(&["music"], "l 35.3, s 26, m 24, music 10", ("old", "no_longer_valid"));
    check(&["old"], "l 10.2, music 10", ("s", "old is owned, and it costs as much or more"));
    check(&["old"], "l 10.2, music 10", ("m", "old is owned, and it is worth as much or more"));
    check(&["m", "s"], "music 10, l 9.3", ("m", "no_upgrade"));
    check(&["odd"], "music 10", ("l", "odd is owned, and its value is unknown"));
}

/// Sends Ann, who has the plan `old`, the plan `l`. Returns its contact.
fn send_upgrade(ann: &mut Subject) -> String {
    let request = DecisionRequest { delivery: Delivery::OutboxNow, ..request("sms", Direction::Outbound) };
    let message = ann.apply(&Command::Decide(Box::new(request))).effects.dispatches.remove(0);
    assert_eq!(&*message.offer, "l");
    ann.report_result(&message, DispatchResult::Sent);
    message.contact_id
}

/// Billing reports that the customer has changed from the plan `old` to `l`.
fn switch_plan(ann: &mut Subject) {
    ann.wait(MINUTE_MS);
    let start = Timestamp::from_ms(i64::from(TODAY - 400) * DAY_MS);
    let rows = [("old", start, Some(ann.now)), ("l", ann.now, None)];
    let rows = rows.map(|(product, at, end)| ImportedPurchase::new(product.into(), at, end));
    ann.apply(&Command::ImportPurchases(rows.into()));
    ann.wait(MINUTE_MS);
    assert!(ann.owns("l") && !ann.owns("old"));
}

fn booked_value(ann: &mut Subject, acceptance: Response) -> Option<f64> {
    let facts = ann.apply(&Command::Respond(acceptance)).effects.facts;
    let counts = crate::results::count_entries(&facts).into_iter().flat_map(|fact| fact.counts);
    counts.into_iter().find(|count| count.what.starts_with("kpi:"))?.total
}

#[test]
fn an_acceptance_books_the_presented_difference_although_the_customer_has_switched() {
    let mut ann = customer_with(PLAYBOOK, &["old"]);
    let contact_id = Some(send_upgrade(&mut ann));
    switch_plan(&mut ann);
    assert_eq!(ann.top_offer("app"), "music", "the presented plan no longer leads");
    assert_eq!(
        booked_value(&mut ann, Response { contact_id, ..response(ResponseKind::Accepted) }),
        Some(10.2)
    );

    let mut ann = customer_with(PLAYBOOK, &["old"]);
    let decision_id = Some(ann.decide("app", Direction::Inbound).decision_id);
    let presentation = Some(Presentation::from(&ann.logged[0]));
    switch_plan(&mut ann);
    let acceptance = Response {
        decision_id,
        presentation,
        offer: Some("l".into()),
        shown: Some(vec!["l".into()]),
        ..response(ResponseKind::Accepted)
    };
    assert_eq!(booked_value(&mut ann, acceptance), Some(10.2));
}

#[test]
fn after_a_change_of_kpi_the_difference_is_computed_anew() {
    for (has_switched, expected) in [(false, Some(7.0)), (true, None)] {
        let mut ann = customer_with(PLAYBOOK, &["old"]);
        let contact_id = Some(send_upgrade(&mut ann));
        ann.active =
            PlaybookState::new(playbook_of(&PLAYBOOK.replace("active: clv", "active: cash")), ann.now);
        if has_switched {
            switch_plan(&mut ann);
        }
        assert_eq!(
            booked_value(&mut ann, Response { contact_id, ..response(ResponseKind::Accepted) }),
            expected
        );
    }
}

/// The prices of an operator's plans, and then of its add-ons.
const PRICES: [f64; 8] = [10.0, 25.0, 30.0, 50.0, 55.0, 10.0, 6.0, 4.0];
const PLANS: usize = 5;
const CUSTOMERS: u64 = 6_000;

/// The true probability that a customer on this plan buys a product within a year.
fn true_rate(plan: usize, product: usize) -> f64 {
    match product {
        PLANS.. => 0.15,
        _ if product == plan + 1 => 0.2,
        _ if product == plan + 2 => 0.04,
        _ => 0.0,
    }
}

fn added_revenue(plan: usize, product: usize) -> f64 {
    PRICES[product] - if product < PLANS { PRICES[plan] } else { 0.0 }
}

fn operator(replaces: &str) -> Arc<Playbook> {
    let mut text =
        "tags: [{id: age, type: int}]\nexplore: {start: 0, steady: 0, ramp: 1d}\noffers:\n".to_owned();
    for (n, price) in PRICES.into_iter().enumerate() {
        let keys = match n {
            PLANS.. => "prior: {default: 0.15}".to_owned(),
            _ => format!("prior: {{default: 0.2}}, family: mobile, replaces: {replaces}"),
        };
        writeln!(text, "  - {{id: p{n}, price: {price}, value: {{clv: {price}}}, lasts: forever, {keys}}}")
            .expect("text");
    }
    playbook_of(&text)
}

fn history_of(purchases: impl IntoIterator<Item = (usize, i32)>) -> CustomerHistory {
    let purchases = purchases.into_iter().map(|(product, day)| (format!("p{product}").into(), vec![day]));
    CustomerHistory { purchases: purchases.collect(), ..CustomerHistory::default() }
}

/// Has had a plan for over a year, and changes it at most once.
fn subscriber(rng: &mut SplitMix64) -> CustomerHistory {
    let plan = rng.below(PLANS as u64) as usize;
    let mut purchases = vec![(plan, TODAY - 366 - rng.below(700) as i32)];
    for product in 0..PRICES.len() {
        if rng.random_bool(true_rate(plan, product)) && (product >= PLANS || purchases.len() == 1) {
            purchases.push((product, TODAY - 1 - rng.below(365) as i32));
        }
    }
    history_of(purchases)
}

fn number_of(offer: &Name) -> usize {
    offer[1..].parse().expect("a number")
}

#[test]
fn first_offers_earn_nine_tenths_of_the_possible_added_revenue() {
    let share = |replaces: &str| {
        let playbook = operator(replaces);
        let table = published(train(&playbook, CUSTOMERS, &[], subscriber).0);
        let (mut earned, mut possible) = (0.0, 0.0);
        for plan in 0..PLANS {
            let expected = |product: usize| true_rate(plan, product) * added_revenue(plan, product);
            let mut ann = owner("ann", &playbook, &table, &[]);
            buy(&mut ann, &format!("p{plan}"), TODAY - 500);
            earned += expected(number_of(&decide(&mut ann).items[0].offer));
            possible += (0..PRICES.len()).map(expected).fold(0.0, f64::max);
        }
        earned / possible
    };

    let [with_key, without] = ["family", "nothing"].map(share);
    println!("share of the possible added revenue: {with_key:.2} with the key, {without:.2} without");
    assert!(with_key >= 0.9 && without < with_key - 0.1, "{with_key} {without}");
}

#[test]
fn the_served_figures_agree_with_decisions_as_of_the_cut_off() {
    let playbook = operator("family");
    let mut customers = Vec::new();
    let (_, report) = train(&playbook, CUSTOMERS, &[], |rng| {
        customers.push(subscriber(rng));
        customers[customers.len() - 1].clone()
    });
    let cut_off = report.held_out.unwrap().from.utc_day();
    let served = report.served.unwrap().model;

    // The same histories until the cut-off, moved so that it is today.
    let split = |customer: &CustomerHistory| -> (Vec<_>, Vec<_>) {
        let purchases =
            customer.purchases.iter().map(|(product, days)| (number_of(product), days[0] - cut_off + TODAY));
        purchases.partition(|(_, day)| *day < TODAY)
    };
    let mut earlier = customers.iter().map(|customer| history_of(split(customer).0));
    let table = published(train(&playbook, CUSTOMERS, &[], |_| earlier.next().unwrap()).0);

    let held_out =
        Vec::from_iter(customers.iter().map(split).filter(|(_, later)| !later.is_empty()).take(600));
    let mut actual = [0.0; 3];
    for (earlier, later) in &held_out {
        let mut ann = owner("ann", &playbook, &table, &[]);
        earlier.iter().for_each(|(product, day)| buy(&mut ann, &format!("p{product}"), *day));
        let items = ann.decide("app", Direction::Inbound).items;
        for item in
            items.iter().filter(|item| later.iter().any(|(product, _)| *product == number_of(&item.offer)))
        {
            let is_first = f64::from(item.rank == 1);
            let shares =
                [is_first, is_first * item.value, item.value].map(|figure| figure / held_out.len() as f64);
            actual.iter_mut().zip(shares).for_each(|(sum, share)| *sum += share);
        }
    }

    // Three standard errors of 600 customers.
    let reported = [served.rates.first, served.first_revenue, served.listed_revenue];
    for ((reported, actual), tolerance) in reported.into_iter().zip(actual).zip([0.06, 0.9, 0.9]) {
        assert!((reported - actual).abs() < tolerance, "{served:?}: {actual}");
    }
}

/// Thirty products in one family, of which a customer buys two. `second` chooses the later one.
fn shop_report(family_max: usize, second: fn(usize, &mut SplitMix64) -> usize) -> ServedReport {
    let mut text = format!("family_max: {family_max}\ntags: [{{id: age, type: int}}]\noffers:\n");
    for n in 0..30 {
        writeln!(text, "  - {{id: p{n}, family: all, price: 9, value: {{clv: 9}}, lasts: forever}}")
            .expect("text");
    }
    let (_, report) = train(&playbook_of(&text), 3_000, &[], |rng| {
        let first = rng.below(15) as usize;
        history_of([
            (first, TODAY - 400 - rng.below(100) as i32),
            (15 + second(first, rng), TODAY - 1 - rng.below(300) as i32),
        ])
    });
    report.served.expect("a test")
}

#[test]
fn the_report_says_when_best_sellers_are_as_good_and_what_the_family_limit_costs() {
    let by_chance = shop_report(3, |_, rng| rng.below(15) as usize);
    assert!(!by_chance.is_better, "{by_chance:?}");
    assert!((by_chance.family_max_cost() - 10.0 / 13.0).abs() < 0.05, "{by_chance:?}");

    let predictable = shop_report(13, |first, _| first);
    assert!(predictable.is_better && predictable.family_max_cost() == 0.0, "{predictable:?}");
    assert!((predictable.model.first_revenue - 9.0).abs() < 0.01, "{predictable:?}");
    assert!((predictable.best_sellers.rates.first - 1.0 / 15.0).abs() < 0.03, "{predictable:?}");
}
