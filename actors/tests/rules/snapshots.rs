//! Snapshots of every version ever written stay fully readable.
//!
//! The golden file of version 1 is frozen. Releases add sections to version 2, and `tests/data/released` has what each of them wrote.
//! To add a section, populate it in `golden_sample.rs`, check it in `check_newer_sections`, and regenerate the file:
//! `RAPPORT_WRITE_FORMATS=1 ./tests/run --long write_the_golden`.

use crate::fixture::{Subject, at, id, map};
use crate::golden_sample::{golden_playbook, with_history};
use engine::inputs::event::{Event, EventOutcome};
use engine::state::Customer;
use engine::state::policy::overrides::OverrideAction;
use engine::state::snapshot::{SECTIONS, Snapshot, VERSION};
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use proptest::prelude::*;
use std::path::PathBuf;

/// The version whose golden file may still be regenerated.
const EXTENSIBLE: u8 = 2;

fn golden(version: u8) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/customer-v{version}.bin"))
}

fn view(subject: &mut Subject) -> CustomerView {
    match subject.apply(&Command::View).reply {
        Reply::View(view) => *view,
        other => panic!("{other:?}"),
    }
}

/// Checks the golden customer's state, independently of its encoding.
fn check_past(snapshot: Vec<u8>) {
    let mut ann = Subject::new(golden_playbook());
    ann.wait(DAY_MS);
    ann.snapshot = snapshot;
    let seen = view(&mut ann);
    let tag = |id: &str| seen.tags.iter().find(|tag| &*tag.id == id).map(|tag| tag.value.clone());
    let expected = [
        ("age", Value::Int(34)),
        ("contract", Value::Text("postpaid".into())),
        ("income", Value::Number(3120.55)),
        ("open_complaints", Value::Int(0)),
        ("zone", Value::Text("Asia/Kolkata".into())),
        ("usage_mb_30d", Value::Number(200.25)),
        ("calls", Value::Int(2)),
        ("largest_mb", Value::Number(120.25)),
        ("last_seen_at", Value::Text("2026-11-10T12:00:00Z".into())),
    ];
    for (id, value) in &expected {
        assert_eq!(tag(id).as_ref(), Some(value), "{id}");
    }
    let of_version_1 = seen.tags.iter().filter(|tag| &*tag.id != "stage").count();
    assert_eq!(of_version_1, expected.len() + 1, "and one that fades");
    let crm = seen.tags.iter().find(|tag| &*tag.id == "age").expect("there");
    assert_eq!((&*crm.source, crm.as_of), ("crm", at("2026-11-10T12:00:00Z")));
    assert_eq!(seen.products, ["phone-case".into()]);
    assert_eq!(seen.consent_history.len(), 4);
    let [contact] = &seen.contacts[..] else { panic!("{:?}", seen.contacts) };
    assert_eq!((&*contact.offer, contact.state), ("data-s", "seen"));
    assert_eq!((seen.caps[0].used, seen.caps[0].limit), (1, 4));
    assert!(seen.refusals.iter().any(|refusal| &*refusal.id == "data-s" && refusal.until.is_none()));
    assert_eq!(seen.open_decisions.len(), 1);
    let again = Event {
        id: "e1".into(),
        source: "/test".into(),
        kind: "usage".into(),
        at: None,
        data: map(&[("mb", Value::Int(1))]),
    };
    assert_eq!(ann.record(again), EventOutcome::Duplicate, "ids heard are remembered");
    assert_eq!(ann.customer().decision_count, 2);
}

/// What version 1 did not have.
fn check_newer_sections(snapshot: &[u8]) {
    let customer = Customer::decode(&id("ann"), snapshot).expect("readable");
    let links: Vec<_> =
        customer.identity.links(&id("ann")).map(|link| (link.alias, link.pointer.line)).collect();
    assert_eq!(links, [(id("msisdn:1"), Some("mobile".into()))]);
    let [word] = customer.feedback.all() else { panic!("{:?}", customer.feedback) };
    assert_eq!((&*word.offer, word.reason.as_deref()), ("phone", Some("too_dear")));
    assert_eq!(customer.lifecycle.stage().map(|stage| stage.name), Some("active".into()));
    assert!(!customer.impressions.is_empty());
    let [plan] = customer.plans.issued() else { panic!("{:?}", customer.plans) };
    assert_eq!((&*plan.terms.instance, plan.terms.volume, plan.terms.price()), ("p-1", 2.3, 8.8));
    assert_eq!(plan.cancelled_at, Some(plan.accepted_at.plus_ms(DAY_MS)));
    assert_eq!(customer.plans.acceptance("d-2", "own").map(|acceptance| acceptance.issued), Some(false));
    assert_eq!(customer.plans.ledger_entry_count(), 2);
    let waiting: Vec<u32> = customer.outbox.waiting().map(|message| message.attempts).collect();
    assert_eq!(waiting, [1]);
    let [word] = customer.overrides.all() else { panic!("{:?}", customer.overrides) };
    assert_eq!((&*word.offer, word.action, &*word.by), ("coupon", OverrideAction::Block, "desk-7"));
    assert_eq!(customer.addresses.0.first().map(|used| &*used.address), Some("+491701234567"));
    assert_eq!(customer.targets.0.first().map(|target| (target.sum(), target.at_least)), Some((5.0, 15.0)));
    assert_eq!(customer.hours.by_engagement(1).first(), Some(&18));
    let journeys: Vec<_> =
        customer.journeys.running().map(|instance| (&*instance.journey, &*instance.step)).collect();
    assert_eq!(journeys, [("after-call", "rest")]);
    let [instruction] = customer.billing.waiting() else { panic!("{:?}", customer.billing) };
    assert_eq!(instruction.instruction.entry.id(), "p-1/cancelled");
    let [trial] = &customer.experiments.experiments.0[..] else { panic!("{:?}", customer.experiments) };
    assert_eq!((&*trial.arm, trial.shown, trial.accepted), ("as-is", 2, 1));
}

/// A section that no golden file holds would be one that a later change makes unreadable without anybody seeing it.
fn check_holds_every_section(description: &str, snapshot: Vec<u8>) {
    let sections = Snapshot::check(snapshot.into()).expect("readable").sections();
    // `purchases`, `first_places.rs` and `future_dated.rs` pin the bytes of all but the first and the last three.
    let exempt = [
        "retirements",
        "holdings",
        "order_lines",
        "purchases",
        "past_responses",
        "ownership_times",
        "first_places",
        "future_contacts",
        "round_moves",
        "promises",
        "frozen_rows",
    ];
    let missing: Vec<_> =
        SECTIONS.iter().filter(|name| !sections.contains(name) && !exempt.contains(name)).collect();
    assert!(
        missing.is_empty(),
        "{description} has nothing in {missing:?}. Let the customer of `with_history` in actors/tests/rules/golden_sample.rs do \
         something that fills it, check in `check_newer_sections` that it is read, then write the file of the version anew: \
         RAPPORT_WRITE_FORMATS=1 ./tests/run --long write_the_golden"
    );
}

/// The sample's products are in its holdings, and the golden file's in the section that precedes them.
fn with_legacy_product() -> Customer {
    let mut customer = with_history().customer();
    customer.products.insert("phone-case".into());
    customer
}

#[test]
fn the_newest_golden_file_holds_every_section_there_is() {
    check_holds_every_section("the sample", with_legacy_product().encode());
    check_holds_every_section("the golden file", std::fs::read(golden(VERSION)).expect("a golden file"));
}

#[test]
#[should_panic(expected = "has nothing in [\"feedback\"]")]
fn check_detects_a_section_missing_from_the_golden_files() {
    let mut without = with_legacy_product();
    *without.feedback = engine::state::sending::feedback::Feedback::default();
    check_holds_every_section("a customer", without.encode());
}

#[test]
fn snapshots_of_every_version_are_readable() {
    let files = std::fs::read_dir(golden(0).parent().expect("a folder")).expect("golden files").count();
    assert_eq!(files, usize::from(VERSION), "one golden file for each version written so far");
    for version in 1..=VERSION {
        let snapshot = std::fs::read(golden(version)).expect("a golden file");
        if version > 1 {
            check_newer_sections(&snapshot);
        }
        check_past(snapshot);
    }
}

#[test]
fn packed_snapshots_of_0_3_0_have_the_state_of_their_plain_form() {
    for name in ["sample-playbook", "impressions"] {
        let path = |form| format!("../tests/data/released/old-customers-0.3.0/{name}.{form}.bin");
        let [plain, packed] = ["plain", "packed"].map(|form| std::fs::read(path(form)).expect("a snapshot"));
        assert!(packed.len() < plain.len(), "{name}");
        let decode = |snapshot| Customer::decode(&id("ann"), snapshot).expect("readable");
        assert_eq!(decode(&packed), decode(&plain), "{name}");
    }
}

#[test]
fn current_format_round_trips() {
    check_newer_sections(&with_history().snapshot);
    check_past(with_history().snapshot);
}

/// Re-encoding only the modified sections gives the same customer as re-encoding all of them.
#[test]
fn sections_left_alone_are_copied_as_they_were() {
    let ann = with_history();
    assert_eq!(Customer::decode(&id("ann"), &ann.snapshot).expect("readable").encode(), ann.snapshot);
    let checked = Snapshot::check(ann.snapshot.clone().into()).expect("whole");
    assert_eq!(checked.open(&id("ann")), ann.customer());
    assert_eq!(checked.open(&id("ann")).encode(), ann.snapshot);
}

#[test]
fn version_1_snapshot_is_saved_in_the_current_format() {
    let old = std::fs::read(golden(1)).expect("a golden file");
    let new = Customer::decode(&id("ann"), &old).expect("readable").encode();
    assert_eq!(new[0], VERSION);
    check_past(new);
}

#[test]
fn a_snapshot_of_a_newer_version_is_refused() {
    let mut newer = with_history().snapshot;
    newer[0] = VERSION + 1;
    let refused = Customer::decode(&id("ann"), &newer).expect_err("newer");
    assert!(refused.to_string().contains("upgrade this node"), "{refused}");
}

#[test]
fn a_section_of_a_newer_version_is_refused_by_its_number() {
    let mut newer = with_history().snapshot;
    newer[2] = 0;
    let refused = Customer::decode(&id("ann"), &sealed(newer)).expect_err("newer");
    assert!(refused.to_string().contains("section 0 is of a newer version; upgrade this node"), "{refused}");
}

#[test]
fn damage_anywhere_is_found_before_anything_is_used() {
    let ann: CustomerId = id("ann");
    let whole = with_history().snapshot;
    for cut in 0..whole.len() {
        assert!(Customer::decode(&ann, &whole[..cut]).is_err(), "cut at {cut}");
    }
    for place in 1..whole.len() {
        for bit in 0..8 {
            let mut damaged = whole.clone();
            damaged[place] ^= 1 << bit;
            let refused = Customer::decode(&ann, &damaged).expect_err("damaged");
            assert!(refused.to_string().contains("checksum"), "{refused}");
        }
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(
        version in 0..4u8, bytes in proptest::collection::vec(any::<u8>(), 0..300)
    ) {
        let mut snapshot = vec![version];
        snapshot.extend(bytes);
        let _ = Customer::decode(&id("ann"), &snapshot);
        snapshot.extend([0; 8]);
        try_all(&id("ann"), sealed(snapshot));
    }
}

/// What is accepted can be used: looked at, changed and written.
fn try_all(ann: &CustomerId, snapshot: Vec<u8>) {
    if let Ok(checked) = Snapshot::check(snapshot.into()) {
        let customer = checked.open(ann);
        let again = Customer::decode(ann, &customer.encode()).expect("what we write we read");
        assert_eq!(format!("{again:?}"), format!("{customer:?}"));
    }
}

/// With the checksum put right.
fn sealed(mut snapshot: Vec<u8>) -> Vec<u8> {
    let end = snapshot.len().saturating_sub(8);
    snapshot.truncate(end);
    let sum = xxhash_rust::xxh3::xxh3_64(&snapshot);
    snapshot.extend(sum.to_le_bytes());
    snapshot
}

/// How to use it: see the top of this file.
#[test]
#[ignore = "long"]
fn write_the_golden_file_of_this_version() {
    tests::needs!("RAPPORT_WRITE_FORMATS");
    let file = golden(VERSION);
    assert!(VERSION == EXTENSIBLE || !file.exists(), "{} stays as it is", file.display());
    std::fs::write(file, with_history().snapshot).expect("written");
}

mod slow {
    use super::*;

    /// The same with a checksum that is right: what the checksum guards is not trusted either.
    #[test]
    fn corrupt_snapshot_never_panics() {
        let ann: CustomerId = id("ann");
        let whole = with_history().snapshot;
        for cut in 2..whole.len() {
            try_all(&ann, sealed(whole[..cut].to_vec()));
        }
        for place in 1..whole.len() {
            let values = [0, 1, 0x7f, 0x80, 0xc1, 0xdd, 0xdf, 0xff, whole[place] ^ 1];
            for value in values.into_iter().cycle().skip(3 * (place % 3)).take(3 * crate::fixture::effort()) {
                let mut damaged = whole.clone();
                damaged[place] = value;
                try_all(&ann, sealed(damaged));
            }
        }
    }
}
