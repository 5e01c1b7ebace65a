//! Decisions that are logged as differences come back exactly, whatever happened between them, and whatever has expired since.

use crate::fixture::{ExplainExactly, Subject, at, id, map};
use crate::replays::{ReplayRng, playbook, random_request};
use crate::timers::Bench;
use crate::turns::unavailable;
use ::playbook::base::decision_request::DecisionRequest;
use ::playbook::base::timestamp::{DAY_MS, HOUR_MS};
use ::playbook::base::value::Value;
use cluster::Epoch;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::event::Event;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::base::version::ClusterVersion;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use storage::faulty::{Fault, Operation};
use storage::{CustomerKey, Fence, Memory, Page, RetentionCutoffs, Save, Store, StoreError, TimerRow};

const ALL: Page = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1_000 };

fn change(rng: &mut ReplayRng) -> Command {
    let (tag, value) = match rng.below(5) {
        0 => ("a", Value::Number(rng.below(1_000) as f64 / 10.0)),
        1 => ("b", Value::Int(rng.below(3) as i64 * 40)),
        2 => ("plan", Value::Text(rng.pick(&["x", "y"]).into())),
        3 => ("language", Value::Text(rng.pick(&["de", "en"]).into())),
        _ => {
            let data = map(&[("what", Value::Text(rng.pick(&["o1", "o2", "o5"]).into()))]);
            let id = format!("e{}", rng.below(1 << 40));
            let event = Event {
                id: id.as_str().into(),
                source: "/test".into(),
                kind: "bought".into(),
                at: None,
                data,
            };
            return Command::Events(vec![event]);
        }
    };
    let (set, unset) =
        if rng.below(5) == 0 { (vec![], vec![tag.into()]) } else { (vec![(tag.into(), value)], vec![]) };
    Command::PatchTags(TagPatch { source: rng.pick(&["crm", "dwh"]).into(), as_of: None, set, unset })
}

#[actix::test]
async fn decisions_replay_after_failed_saves_retention_and_a_transfer() {
    let mut rng = ReplayRng(0x5eed_7e7e);
    let playbook = playbook(&mut rng);
    let start = at("2026-11-10T12:00:00Z");
    let ann = id("ann");
    let stored = Arc::new(Memory::default()) as Arc<dyn Store>;
    let key = CustomerKey { hash: ann.hash64(), id: ann.to_arc() };
    let snapshot = Subject::consenting(Arc::clone(&playbook)).snapshot.into();
    let first = Save { snapshot, ..empty_save(&key) };
    stored.save(first).await.expect("saved");
    let bench = Bench::over(Arc::clone(&stored), Arc::clone(&playbook), start, Epoch(1));
    let mut answered = Vec::new();
    for day in 0..60 {
        bench.wait(DAY_MS);
        bench.call("ann", change(&mut rng)).await.expect("applied");
        let request = DecisionRequest { request_id: Some(format!("r{day}")), ..random_request(&mut rng) };
        let decide = || bench.call("ann", Command::Decide(Box::new(request.clone())));
        if day % 2 == 0 {
            let faults = [unavailable(), Fault::ApplyThenUnknown, Fault::SkipThenUnknown];
            bench.store.queue(Operation::Save, faults.into_iter().nth(day % 3).expect("a fault"));
            assert!(decide().await.is_err());
        }
        let decision_id = match decide().await.expect("decided").reply {
            Reply::Decision(decision) => decision.decision_id.clone(),
            Reply::DecidedBefore { decision_id } => decision_id,
            other => panic!("{other:?}"),
        };
        answered.push((bench.now_ms.load(Ordering::Relaxed), decision_id));
    }
    // In the middle of a chain.
    let decisions_ms = answered[37].0;
    let before = RetentionCutoffs {
        contacts_ms: 0,
        decisions_ms,
        inputs_ms: 0,
        plans_ms: 0,
        facts_ms: 0,
        records_ms: 0,
    };
    assert!(stored.purge_expired(before).await.expect("purged").decisions > 0);
    let copy: Arc<dyn Store> = Arc::new(Memory::default());
    storage::transfer::copy(&*stored, &*copy, &NobodyDue, 0, |_| {}).await.expect("copied");
    copy.purge_expired(before).await.expect("purged");

    let active = PlaybookState::new(playbook, start);
    for store in [stored, copy] {
        assert_eq!(store.decisions(&key, ALL).await.expect("read").len(), 60 - 37);
        for (at_ms, decision_id) in &answered {
            let row = store.decision(&key, decision_id).await.expect("read");
            assert_eq!(row.is_some(), *at_ms >= decisions_ms);
            let Some(row) = row else { continue };
            let logged = LoggedDecision::decode(&row.body).expect("readable");
            assert_eq!(logged.decision.decision_id, *decision_id);
            assert!(
                logged
                    .explain_exactly(&ann, &active.playbook, &active.priors)
                    .expect("replayed")
                    .replay_matches
            );
        }
    }
}

fn empty_save(key: &CustomerKey) -> Save {
    Save {
        customer: key.clone(),
        fence: Fence(1),
        revision: 1,
        snapshot: Arc::new([]),
        before: None,
        contacts: Vec::new(),
        decisions: Vec::new(),
        plans: Vec::new(),
        facts: None,
    }
}

struct NobodyDue;

impl storage::transfer::CustomerDecoder for NobodyDue {
    fn hash_of(&self, customer: &str) -> u64 {
        id(customer).hash64()
    }

    fn due(&self, _: &Arc<str>, _: &[u8]) -> Result<Vec<TimerRow>, StoreError> {
        Ok(Vec::new())
    }
}

mod slow {
    use super::*;

    #[test]
    fn a_chain_of_frames_decodes_to_the_decisions_that_were_taken() {
        let mut rng = ReplayRng(0x5eed_c4a1);
        let mut continued = 0;
        for _ in 0..12 {
            let mut ann = Subject::consenting(playbook(&mut rng));
            let mut chain = Vec::new();
            let mut results = Vec::new();
            for step in 0..100 {
                // The clock also stands still and steps back.
                ann.wait((rng.below(12) as i64 - 1) * HOUR_MS);
                let request_id = (rng.below(3) == 0).then(|| format!("r{step}"));
                let command = match rng.below(2) {
                    0 => change(&mut rng),
                    _ => {
                        Command::Decide(Box::new(DecisionRequest { request_id, ..random_request(&mut rng) }))
                    }
                };
                let mut customer = ann.customer();
                let turn = engine::inputs::Turn {
                    before: &ann.snapshot,
                    ..engine::inputs::Turn::new(&ann.active, ann.now, ClusterVersion::active())
                };
                let outcome = customer.apply(&command, turn);
                for (frame, taken) in
                    customer.log_decisions(&outcome.effects.decisions).iter().zip(&outcome.effects.decisions)
                {
                    if frame.index == 0 {
                        chain.clear();
                        results.clear();
                    }
                    continued += usize::from(frame.index > 0);
                    chain.extend_from_slice(&frame.bytes);
                    results.extend(frame.bytes[..frame.inputs_at].iter().copied().chain([0]));
                    let expired = LoggedDecision::decode(&results).expect("readable");
                    assert_eq!(
                        expired,
                        LoggedDecision { snapshot: Vec::new(), inputs_expired: true, ..taken.clone() }
                    );
                    assert!(expired.features(&ann.id, &ann.active.playbook).is_err());
                    let read = LoggedDecision::decode(&chain).expect("readable");
                    let state = |logged: &LoggedDecision| {
                        Customer::decode(&ann.id, &logged.snapshot).expect("readable")
                    };
                    assert_eq!(state(&read), state(taken));
                    assert_eq!(
                        LoggedDecision { snapshot: taken.snapshot.clone(), ..read }.encode(),
                        taken.encode()
                    );
                }
                if outcome.effects.changed {
                    ann.snapshot = customer.encode();
                }
            }
            // Damage is an error or another decision, never a panic.
            for _ in 0..30 {
                let mut damaged = chain.clone();
                damaged[rng.below(chain.len() as u64) as usize] = rng.below(256) as u8;
                let _ = LoggedDecision::decode(&damaged);
            }
        }
        assert!(continued > 300, "only {continued} decisions continued a chain");
    }
}
