//! Purchases and imported responses: their import, their bounds, merges, and the playbook keys that read them.

mod holdings;
mod lines;

use crate::fixture::{ExplainExactly, Subject, at, id, playbook_of, response};
use compiler::compile::compile;
use engine::inputs::event::EventOutcome;
use engine::inputs::response::Response;
use engine::policy::imported_response::ImportedResponse;
use engine::profile::products::{ImportedPurchase, RowMeaning};
use engine::state::Customer;
use engine::state::profile::holdings::ENDED_PRODUCTS_MAX;
use engine::state::profile::ownership_times::{ChangeTime, Precedence};
use engine::state::profile::purchases::{DAYS_MAX, PRODUCTS_MAX};
use engine::state::section::SectionFormat;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::{Dictionary, Name, Timestamp};
use proptest::prelude::*;

const PLAYBOOK: &str = r#"
tags: [{id: debt, type: int, private: true}, {id: language, type: string}]
audiences: [{id: indebted, match: "t.debt > 0"}]
languages: {tag: language, words: {de: {because_bought: "Weil Sie {{ product }} gekauft haben"}}}
learning: {enabled: false}
explore: {start: 0, steady: 0, ramp: 60d}
events:
  - {type: bought, data: {product: string}, updates: [{own: data.product}]}
  - {type: ended, data: {product: string}, updates: [{disown: data.product}]}
offers:
  - {id: tv, title: Family TV, value: {clv: 10}, channels: [app], rules: {applicable: "!owns('tv')"}, variants: [{language: de, title: Familien-TV}]}
  - {id: sports, value: {clv: 1}, channels: [app], variants: [{language: de, title: Sport}]}
  - {id: survey, kind: survey, value: {clv: 1}, channels: [desk]}
  - {id: dating, learn: false, value: {clv: 1}, channels: [shop]}
  - {id: loan, value: {clv: 1}, channels: [shop], rules: {eligible: "in_audience('indebted')"}}
journeys:
  - {id: welcome, entry: {when: "owns('tv')"}, steps: [{id: rest, wait: {for: 30d}, then: end}]}
"#;
const OLD: &str = "2015-01-01T00:00:00Z";

fn subject(name: &str) -> Subject {
    let mut subject = Subject::named(name, playbook_of(PLAYBOOK));
    subject.consent_all();
    subject
}

/// The start of a day that is counted from [`OLD`].
fn day(number: i64) -> Timestamp {
    at(OLD).plus_ms(number * DAY_MS)
}

fn row(product: &str, from: i64, to: Option<i64>) -> ImportedPurchase {
    ImportedPurchase::new(product.into(), day(from), to.map(day))
}

/// Returns how many rows changed something.
fn import(subject: &mut Subject, rows: &[ImportedPurchase]) -> usize {
    let outcome = subject.apply(&Command::ImportPurchases(rows.to_vec()));
    let Reply::Events(outcomes) = outcome.reply else { panic!("{:?}", outcome.reply) };
    outcomes.iter().filter(|outcome| **outcome == EventOutcome::Accepted).count()
}

/// Stores a product as release 0.4 did, with the days of its purchases and its last change. It is owned if that is a start.
fn store_legacy(subject: &mut Subject, product: &str, days: &[i64], at: Timestamp, precedence: Precedence) {
    let product = Name::from(product);
    let mut customer = subject.customer();
    for number in days {
        customer.purchases.record(&product, day(*number).utc_day());
    }
    customer.ownership_times.record(&product, ChangeTime { at, precedence });
    if precedence == Precedence::Start {
        customer.products.insert(product);
    }
    subject.snapshot = customer.encode();
}

fn import_response(subject: &mut Subject, kind: ResponseKind, number: i64) -> bool {
    let response = ImportedResponse { offer: "tv".into(), kind, by: ResponseBy::Customer, at: day(number) };
    subject.apply(&Command::ImportResponse(response)).effects.changed
}

fn event(subject: &mut Subject, kind: &str, product: &str) {
    assert_eq!(subject.event(kind, &[("product", Value::Text(product.into()))]), EventOutcome::Accepted);
}

fn bought(subject: &Subject) -> Vec<String> {
    subject.customer().latest_purchases().iter().map(|(product, _)| product.to_string()).collect()
}

fn many(prefix: &str, count: usize, from: i64, to: Option<i64>) -> Vec<ImportedPurchase> {
    (0..count).map(|number| row(&format!("{prefix}{number}"), from, to)).collect()
}

#[test]
fn any_row_that_covers_the_present_makes_an_owner_in_any_order() {
    let check = |rows: &[(i64, Option<i64>)], is_owned: bool| {
        let mut rows = Vec::from_iter(rows.iter().map(|(from, to)| row("tv", *from, *to)));
        for _ in 0..2 {
            let mut ann = subject("ann");
            import(&mut ann, &rows);
            assert_eq!(ann.owns("tv"), is_owned, "{rows:?}");
            assert_eq!(import(&mut ann, &rows), 0, "{rows:?}");
            rows.reverse();
        }
    };
    check(&[(1, None)], true);
    check(&[(1, Some(5))], false);
    check(&[(1, Some(100_000))], true);
    check(&[(1, None), (1, Some(5))], false);
    check(&[(1, None), (1, Some(1))], false);
    check(&[(1, Some(5)), (5, None)], true);
    check(&[(1, Some(5)), (3, None)], true);
    check(&[(1, None), (3, Some(5))], true);
    check(&[(1, Some(5)), (9, None)], true);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn the_order_of_rows_and_their_repeats_change_nothing(
        rows in prop::collection::vec((0..400, 0..60_i64, prop::option::of(0..3_i64)), 700)
    ) {
        let to_row = |(product, from, length): (i32, i64, Option<i64>)| {
            row(&format!("p{product}"), from, length.map(|length| from + length))
        };
        let mut rows = Vec::from_iter(rows.into_iter().map(to_row));
        let mut ann = subject("ann");
        import(&mut ann, &rows);
        prop_assert_eq!(import(&mut ann, &rows), 0);

        rows.sort_by_key(|row| row.at);
        let mut twin = subject("ann");
        import(&mut twin, &rows);
        prop_assert_eq!(ann.customer(), twin.customer());
    }
}

#[test]
fn ownership_is_never_evicted_and_the_list_keeps_the_latest_products_and_days() {
    let mut ann = subject("ann");
    import(&mut ann, &Vec::from_iter((0..1188).map(|number| row(&format!("p{number}"), number, None))));
    import(&mut ann, &Vec::from_iter((2000..2040).map(|number| row("p1000", number, None))));

    let customer = ann.customer();
    assert_eq!(
        (
            customer.owned_products(&ann.active.playbook, ann.now).count(),
            customer.latest_purchases().iter().count()
        ),
        (1188, PRODUCTS_MAX)
    );
    assert!(
        customer.latest_purchases().get("p931").is_none()
            && customer.latest_purchases().get("p932").is_some()
    );
    let days = customer.latest_purchases().get("p1000").unwrap().days();
    assert_eq!((days.len(), days[0]), (DAYS_MAX, day(2008).utc_day()));
}

#[test]
fn an_import_never_undoes_a_later_removal() {
    for has_tombstones in [false, true] {
        let mut ann = subject("ann");
        event(&mut ann, "ended", "tv");
        event(&mut ann, "bought", "fibre");
        let simultaneous = ImportedPurchase { at: ann.now, ..row("tv", 0, None) };

        if has_tombstones {
            // The state that cluster version 2 left.
            let mut customer = ann.customer();
            customer.holdings = Default::default();
            customer.products.insert("fibre".into());
            for product in ["tv", "fibre"] {
                customer.derivations.tombstones.record_product(&product.into(), ann.now);
            }
            ann.snapshot = customer.encode();
        }

        // The tombstones expire.
        ann.wait(400 * DAY_MS);
        event(&mut ann, "bought", "router");
        import(&mut ann, &many("p", 600, 1, Some(2)));
        import(&mut ann, &[row("tv", 1, None), simultaneous, row("fibre", 1, Some(2))]);
        assert_eq!(["tv", "fibre"].map(|product| ann.owns(product)), [false, true], "{has_tombstones}");
    }
}

#[test]
fn a_removal_holds_after_its_time_is_evicted() {
    let mut ann = subject("ann");
    import(&mut ann, &[row("tv", 1, Some(2))]);
    import(&mut ann, &many("p", ENDED_PRODUCTS_MAX, 1, Some(3)));
    import(&mut ann, &[row("tv", 1, None)]);
    assert!(!ann.owns("tv"));
    import(&mut ann, &[row("tv", 4, None)]);
    assert!(ann.owns("tv"));
}

#[test]
fn an_import_changes_the_next_decision_but_enters_no_journey_and_emits_nothing() {
    let mut ann = subject("ann");
    assert_eq!(ann.top_offer("app"), "tv");
    let effects = ann.apply(&Command::ImportPurchases(vec![row("tv", 1, None)])).effects;
    assert!(effects.facts.is_empty() && effects.orders.is_empty() && effects.count_changes.is_empty());
    assert!(ann.customer().journeys.is_idle());
    assert_eq!(ann.top_offer("app"), "sports");

    let logged = ann.logged.last().unwrap();
    assert!(Customer::decode(&ann.id, &logged.snapshot).unwrap().latest_purchases().get("tv").is_some());
    logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).unwrap();

    let mut bob = subject("bob");
    event(&mut bob, "bought", "tv");
    assert!(!bob.customer().journeys.is_idle(), "an event does enter the journey");
}

#[test]
fn events_and_acceptances_join_the_list() {
    let mut ann = subject("ann");
    for channel in ["app", "desk"] {
        event(&mut ann, "bought", "router");
        let decision_id = Some(ann.decide(channel, Direction::Inbound).decision_id);
        assert!(ann.respond(Response { decision_id, ..response(ResponseKind::Accepted) }).applied);
        ann.wait(DAY_MS);
    }
    import_response(&mut ann, ResponseKind::Rejected, 1);

    assert_eq!(bought(&ann), ["router", "tv"]);
    assert_eq!(ann.customer().latest_purchases().get("router").unwrap().days().len(), 2);
}

#[test]
fn imported_responses_are_kept_however_old_with_one_for_each_day() {
    use ResponseKind::{Accepted, Clicked, Ignored, Rejected};
    let mut ann = subject("ann");
    let changes = [(Ignored, 1), (Accepted, 1), (Ignored, 1), (Accepted, 1), (Rejected, 2), (Clicked, 3)]
        .map(|(kind, number)| import_response(&mut ann, kind, number));
    assert_eq!(changes, [true, true, false, false, true, false]);
    let customer = ann.customer();
    let responses = Vec::from_iter(customer.past_responses.iter().map(|(_, day, accepted)| (day, accepted)));
    assert_eq!(responses, [(day(1).utc_day(), true), (day(2).utc_day(), false)]);
    assert!(customer.latest_purchases().is_empty());

    for number in 10..80 {
        import_response(&mut ann, Ignored, number);
    }
    assert!(!import_response(&mut ann, Ignored, 15));
    assert_eq!(ann.customer().past_responses.iter().count(), 64);

    ann.decide("app", Direction::Inbound);
    assert!(Customer::decode(&ann.id, &ann.logged[0].snapshot).unwrap().past_responses.is_empty());
}

#[test]
fn an_unmerge_takes_back_the_merged_history_and_restores_what_it_evicted() {
    let mut ann = subject("ann");
    import(&mut ann, &[row("tv", 1, None), row("shared", 20, None)]);
    import_response(&mut ann, ResponseKind::Ignored, 1);
    let mut bob = subject("bob");
    import(&mut bob, &many("p", 300, 9, None));
    import(&mut bob, &[row("shared", 20, None)]);
    import_response(&mut bob, ResponseKind::Accepted, 1);
    let before = ann.customer();

    let proof = ann.absorb(&bob);
    assert_eq!(bought(&ann), bought(&bob));
    assert_eq!(ann.customer().past_responses, bob.customer().past_responses);

    ann.release(proof);
    let after = ann.customer();
    assert_eq!((&after.holdings, &after.past_responses), (&before.holdings, &before.past_responses));
}

#[test]
fn a_purchase_made_while_merged_stays_with_the_survivor() {
    let mut ann = subject("ann");
    let mut bob = subject("bob");
    import(&mut bob, &[row("tv", 1, None)]);
    let proof = ann.absorb(&bob);
    event(&mut ann, "bought", "router");
    ann.release(proof);
    assert_eq!(bought(&ann), ["router"]);
}

#[test]
fn the_sections_keep_their_bytes() {
    let mut ann = subject("ann");
    store_legacy(&mut ann, "tv-l", &[1, 4], day(4), Precedence::Start);
    store_legacy(&mut ann, "tv-s", &[2], day(3), Precedence::End);
    import_response(&mut ann, ResponseKind::Accepted, 1);
    let customer = Customer::decode(&id("ann"), &ann.snapshot).unwrap();
    let mut sections = [Vec::new(), Vec::new(), Vec::new()];
    customer.purchases.encode_section(&mut sections[0]);
    customer.past_responses.encode_section(&mut sections[1]);
    customer.ownership_times.encode_section(&mut sections[2]);
    assert_eq!(
        sections.map(|bytes| bytes.escape_ascii().to_string()),
        [
            r"\x02Atv-l\x01\xf0\x80\x02\x02\x13\x03s\x00\x03",
            r"\x91\x93\xa2tv\xcd@5\xc3",
            r"\x02Atv-l\xf0\x80\x02\x01\x13\x03s\x01\x00"
        ]
    );
}

#[test]
fn a_sensitive_product_is_not_learnable() {
    let playbook = playbook_of(PLAYBOOK);
    let learnable =
        ["tv", "no-offer", "dating", "loan"].map(|product| playbook.is_learnable_product(product));
    assert_eq!(learnable, [true, true, false, false]);
}

#[test]
fn an_affinity_may_name_only_a_product_that_its_offer_may_read() {
    let check = |keys: &str, expected: &str| {
        let text =
            PLAYBOOK.replace("id: sports,", &format!("id: sports, {keys},")) + "partners: [{id: club}]\n";
        let diagnostics = compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default()).err();
        let errors = String::from_iter(diagnostics.iter().flatten().map(ToString::to_string));
        assert!(errors.contains(expected) && errors.is_empty() == expected.is_empty(), "{keys}: {errors}");
    };
    check("affinity: [{bought: tv, weight: 1}, {bought: 85123, weight: 1}]", "");
    check("affinity: [{bought: dating, weight: 1}]", "that offer has learn: false");
    check("affinity: [{bought: loan, weight: 1}]", "rules read a private tag");
    check("affinity: [{bought: tv, tag: debt, weight: 1}]", "keep only bought and weight");
    check("affinity: [{weight: 1}]", "tag");
    check("owner: 'partner:club', affinity: [{bought: sports, weight: 1}]", "");
    check("owner: 'partner:club', affinity: [{bought: tv, weight: 1}]", "its own offers");
}

#[test]
fn a_purchase_is_a_reason_in_the_customers_language_and_only_with_consent() {
    let affinities = "id: sports, affinity: [{bought: tv, weight: 2}, {bought: router, weight: 1}],";
    let mut ann = Subject::consenting(playbook_of(&PLAYBOOK.replace("id: sports,", affinities)));
    import(&mut ann, &[row("tv", 1, None), row("router", 1, Some(2))]);
    let script = |ann: &mut Subject| {
        ann.wait(2 * DAY_MS);
        ann.decide("app", Direction::Inbound).items.remove(0).script
    };

    let english = script(&mut ann);
    assert!(english.contains("you bought Family TV") && english.contains("you bought router"), "{english}");
    ann.tag("language", Value::Text("de".into()));
    let german = script(&mut ann);
    assert!(german.contains("Sie Familien-TV gekauft haben"), "{german}");
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    let unprofiled = script(&mut ann);
    assert!(!unprofiled.contains("TV"), "{unprofiled}");
}

#[test]
fn a_row_that_starts_ahead_is_neither_owned_nor_learned_until_its_timer() {
    let mut ann = subject("ann");
    let start = ann.now.plus_ms(3 * DAY_MS);
    let partial = ImportedPurchase::new("tv".into(), start, None);
    assert_eq!(import(&mut ann, std::slice::from_ref(&partial)), 0);

    let complete = ImportedPurchase { meaning: RowMeaning::Complete, ..partial };
    assert_eq!(import(&mut ann, std::slice::from_ref(&complete)), 1);
    // A later report must not take the row for a wrong clock.
    event(&mut ann, "ended", "tv");
    assert_eq!((ann.owns("tv"), bought(&ann), ann.customer().next_due()), (false, vec![], Some(start)));

    ann.wait(3 * DAY_MS);
    ann.apply(&Command::Timer(start));
    assert_eq!((ann.owns("tv"), bought(&ann)), (true, vec!["tv".to_owned()]));
    assert_eq!(import(&mut ann, &[complete]), 0);
}

#[test]
fn only_a_complete_row_takes_an_end_back_and_an_undone_one_removes_its_purchase() {
    let mut ann = subject("ann");
    import(&mut ann, &[row("tv", 1, Some(5))]);
    let mut owns_after = |meaning| {
        import(&mut ann, &[ImportedPurchase { meaning, ..row("tv", 1, None) }]);
        (ann.owns("tv"), bought(&ann).len())
    };
    assert_eq!(owns_after(RowMeaning::Partial), (false, 1));
    assert_eq!(owns_after(RowMeaning::Complete), (true, 1));
    assert_eq!(owns_after(RowMeaning::Undone), (false, 0));
}
