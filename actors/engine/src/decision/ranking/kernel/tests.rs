//! The kernel's memory: it is sized by the catalogue, once.

use super::*;
use crate::decision::{DecisionEnv, decide};
use crate::inputs::Turn;
use crate::profile::tags::TagPatch;
use crate::state::{Customer, Revision};
use crate::turn::Command;
use compiler::compile::compile;
use learning::active::PlaybookState;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Timestamp, Value};
use std::sync::Arc;

fn active(offers: usize) -> PlaybookState {
    let mut text = String::from("tags:\n");
    for n in 0..40 {
        text.push_str(&format!("  - {{id: t{n}, type: number}}\n"));
    }
    text.push_str("offers:\n");
    for n in 0..offers {
        text.push_str(&format!(
            "  - {{id: o{n}, purpose: service, value: {{clv: \"{}\"}}, rules: {{eligible: \"t.t{} < {}\"}}, \
             affinity: [{{tag: t{}, weight: 1, center: 5, scale: 3}}]}}\n",
            1 + n % 7,
            n % 40,
            n % 11,
            n * 7 % 40
        ));
    }
    let compiled = compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()).expect("sound");
    PlaybookState::new(Arc::new(compiled.playbook), Timestamp::from_ms(0))
}

fn capacities() -> Vec<usize> {
    SCRATCH.with_borrow(|scratch| {
        let sets = scratch.fail.iter().chain(&scratch.unknown);
        let sets = sets.chain([&scratch.survivors, &scratch.held_out, &scratch.marked]);
        let lists = [
            scratch.has_value.capacity(),
            scratch.strengths.capacity(),
            scratch.row_strengths.capacity(),
            scratch.active.capacity(),
            scratch.members.capacity(),
            scratch.values.capacity(),
            scratch.posting_sums.capacity(),
            scratch.context.capacity(),
            scratch.candidates.capacity(),
            scratch.scored.capacity(),
            scratch.floors.capacity(),
        ];
        sets.map(Bits::capacity).chain(lists).collect()
    })
}

#[test]
fn buffers_do_not_grow_after_the_first_decision() {
    let active = active(300);
    let request = DecisionRequest::new("app", Direction::Inbound);
    let id = CustomerId::new("ann").expect("an id");
    let mut sized = None;
    for round in 0..60u64 {
        let now = Timestamp::from_ms(round as i64);
        let mut customer = Customer::new(&id);
        // The first one knows nothing; later ones know more and more.
        let set =
            (0..round % 41).map(|n| (format!("t{n}"), Value::Number((n * round % 10) as f64))).collect();
        let patch = TagPatch { source: "t".into(), as_of: Some(now), set, unset: vec![] };
        let turn = Turn::new(&active, now, ClusterVersion::active());
        assert!(
            round == 0 || customer.apply(&Command::PatchTags(patch), turn).effects.changed || round % 41 == 0
        );
        let env = DecisionEnv {
            units_left: Vec::new(),
            now,
            decision_id: format!("d-{round}"),
            learning_since: now,
            priors: Arc::clone(&active.priors),
            holds: Arc::default(),
            address: None,
            revision: Revision::for_version(ClusterVersion::active()),
            assumes_full_rollout: false,
        };
        let decided = decide(&customer, &active.playbook, &request, &env);
        assert!(decided.decision.items.len() <= 13);
        assert_eq!(*sized.get_or_insert_with(capacities), capacities(), "decision {round}");
    }
}
