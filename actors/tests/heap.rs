//! Heap usage of a decision, measured in the allocator. The counters are global, so each test is isolated.

use compiler::compile::compile;
use engine::decision::context::DecisionContext;
use engine::decision::ranking::full_scan::FullScan;
use engine::decision::ranking::kernel::Kernel;
use engine::decision::{DecisionEnv, Ranker, Revision, decide_with};
use engine::inputs::Turn;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::Command;
use learning::active::PlaybookState;
use peak_alloc::PeakAlloc;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Timestamp};
use std::sync::Arc;

#[global_allocator]
static HEAP: PeakAlloc = PeakAlloc;

const TAGS: usize = 40;
/// More than two decisions may differ by for other reasons: numbers in the answer that are a digit longer.
const SLACK_BYTES: usize = 256;

/// The first hundred offers are worth more than all others, so that every catalogue gives the same answer.
fn active(offers: usize) -> PlaybookState {
    let mut text = String::from("tags:\n");
    for n in 0..TAGS {
        text.push_str(&format!("  - {{id: t{n}, type: number}}\n"));
    }
    text.push_str("context_weights:\n  - {when: \"c.channel == 'app'\", family: o00001, weight: 10}\n");
    text.push_str("offers:\n");
    for n in 0..offers {
        text.push_str(&format!(
            "  - {{id: o{n:05}, purpose: service, value: {{clv: \"{}\"}}, rules: {{eligible: \"t.t{} < {}\"}}, \
             affinity: [{{tag: t{}, weight: 0.1, center: 5, scale: 3}}]}}\n",
            if n < 100 { 1_000 + n } else { 1 },
            n % TAGS,
            3 + n % 11,
            n * 7 % TAGS
        ));
    }
    let compiled = compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()).expect("sound");
    PlaybookState::new(Arc::new(compiled.playbook), Timestamp::from_ms(0))
}

/// A customer with all tags and consent to use them, and a moment.
fn sample_customer(active: &PlaybookState) -> (Customer, DecisionEnv) {
    let now = Timestamp::from_ms(1);
    let mut customer = Customer::new(&CustomerId::new("ann").expect("an id"));
    let set = (0..TAGS).map(|n| (format!("t{n}"), Value::Number((n % 10) as f64))).collect();
    let patch = TagPatch { source: "t".into(), as_of: Some(now), set, unset: vec![] };
    // Without it no tag would be looked at.
    let profiling = ConsentRecord {
        purpose: "profiling".into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: now,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    };
    for command in [Command::PutConsents(vec![profiling]), Command::PatchTags(patch)] {
        assert!(customer.apply(&command, Turn::new(active, now, ClusterVersion::active())).effects.changed);
    }
    let moment = DecisionEnv {
        units_left: Vec::new(),
        now,
        decision_id: "d-1".into(),
        learning_since: now,
        priors: Arc::clone(&active.priors),
        holds: Arc::default(),
        address: None,
        revision: Revision::for_version(ClusterVersion::active()),
        assumes_full_rollout: false,
    };
    (customer, moment)
}

/// The most bytes that a decision over so many offers holds at once, its answer included.
fn allocated_bytes<W: Ranker>(offers: usize, new_ranker: impl Fn() -> W) -> usize {
    let active = active(offers);
    let (customer, moment) = sample_customer(&active);
    let newcomer = Customer::new(&CustomerId::new(customer.id()).expect("an id"));
    let request = DecisionRequest::new("app", Direction::Inbound);
    let decided = |customer: &Customer| {
        decide_with(&mut new_ranker(), customer, &active.playbook, &request, &moment).decision.items.len()
    };
    // Makes what is made once: words, and what is decoded of the customer.
    drop(decide_with(&mut FullScan, &customer, &active.playbook, &request, &moment));
    // Makes the thread's memory as large as the catalogue needs, though nothing is known of this one.
    assert_eq!(decided(&newcomer), 0);
    let before = HEAP.current_usage();
    HEAP.reset_peak_usage();
    assert_eq!(decided(&customer), 13);
    assert_eq!(HEAP.current_usage(), before, "a decision leaves nothing behind but its answer");
    HEAP.peak_usage() - before
}

#[test]
fn a_decision_takes_no_more_memory_where_there_are_more_offers() {
    tests::isolate!();
    let [few, many] = [200, 4_000].map(|offers| allocated_bytes(offers, Kernel::for_current_thread));
    assert!(many.abs_diff(few) <= SLACK_BYTES, "{few} bytes of 200 offers, {many} of 4,000");
    // The reference scan does grow with the number of offers, and the allocator detects it.
    let [few, many] = [200, 4_000].map(|offers| allocated_bytes(offers, || FullScan));
    assert!(many > few + SLACK_BYTES, "{few} bytes of 200 offers, {many} of 4,000");
}

#[test]
fn ranking_does_not_allocate_after_the_first_decision() {
    tests::isolate!();
    let active = active(4_000);
    let (customer, moment) = sample_customer(&active);
    let request = DecisionRequest::new("app", Direction::Inbound);
    let case = DecisionContext::new(&customer, &active.playbook, &request, &moment);
    let taken = |way: &mut dyn FnMut() -> usize| {
        way();
        let before = HEAP.current_usage();
        HEAP.reset_peak_usage();
        assert_eq!(way(), 13);
        HEAP.peak_usage() - before
    };
    let mut rank_by_kernel = || {
        let mut kernel = Kernel::for_current_thread();
        kernel.prepare(&case);
        kernel.rank(&case, None).list.len()
    };
    assert_eq!(taken(&mut rank_by_kernel), 0);
    assert!(
        taken(&mut || FullScan.rank(&case, None).list.len()) > 0,
        "the allocator sees what the plain walk takes"
    );
}
