//! The customer state that outlives expired history rows.

use crate::fixture::{at, grant, request, response};
use crate::turns::{Bench, bench, bench_over};
use actors::serving::options::RegionOptions;
use cluster::Epoch;
use engine::decision::Decision;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use storage::{CustomerKey, DecisionLog, Page, RetentionCutoffs};

async fn decide(bench: &Bench, channel: &str, direction: Direction) -> Decision {
    let mut decision_request = request(channel, direction);
    decision_request.purpose = Some("marketing".into());
    match bench.call("ann", Command::Decide(Box::new(decision_request))).await.expect("decided").reply {
        Reply::Decision(decision) => (*decision).clone(),
        other => panic!("{other:?}"),
    }
}

async fn consent(bench: &Bench) {
    for purpose in ["marketing", "profiling"] {
        let record = grant(purpose, at("2026-11-01T00:00:00Z"));
        bench.call("ann", Command::PutConsents(vec![record])).await.expect("noted");
    }
}

/// Whether the coupon is offered in the app, and whether cap and refusal hold an outbound contact back.
async fn protected(bench: &Bench) -> (bool, Vec<String>) {
    let shown = decide(bench, "app", Direction::Inbound).await;
    let sent = decide(bench, "sms", Direction::Outbound).await;
    assert!(sent.items.is_empty(), "{:?}", sent.items);
    let mut codes: Vec<String> = sent.withheld.iter().map(|withheld| withheld.code.to_string()).collect();
    codes.retain(|code| code == "cap" || code == "refused");
    codes.sort_unstable();
    codes.dedup();
    (shown.items.iter().any(|item| &*item.offer == "coupon"), codes)
}

#[actix::test]
async fn state_needed_by_rules_outlives_row_retention() {
    let first = bench();
    consent(&first).await;
    for _ in 0..4 {
        assert_eq!(decide(&first, "sms", Direction::Outbound).await.items.len(), 1);
    }
    let decision = decide(&first, "app", Direction::Inbound).await;
    let no = Response {
        decision_id: Some(decision.decision_id.clone()),
        offer: Some("coupon".into()),
        shown: Some(vec!["coupon".into()]),
        ..response(ResponseKind::Rejected)
    };
    first.call("ann", Command::Respond(no)).await.expect("heard");
    let before = protected(&first).await;
    assert_eq!(before, (false, vec!["refused".to_owned()]));
    let all = RetentionCutoffs {
        contacts_ms: i64::MAX,
        decisions_ms: i64::MAX,
        inputs_ms: 0,
        plans_ms: i64::MAX,
        facts_ms: i64::MAX,
        records_ms: 0,
    };
    let gone = first.store.purge_expired(all).await.expect("let go");
    assert!(gone.contacts == 4 && gone.decisions >= 6, "{gone:?}");
    let ann = crate::fixture::id("ann");
    let key = CustomerKey { hash: ann.hash64(), id: ann.to_arc() };
    let page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 10 };
    assert_eq!(first.store.contacts(&key, page).await, Ok(vec![]));
    // Another owner loads the customer from the store.
    let second = bench_over(RegionOptions::default(), first.store.clone(), Epoch(2));
    assert_eq!(protected(&second).await, before);
}
