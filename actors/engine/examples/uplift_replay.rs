//! The in-process half of `benches/models/uplift`: plays customers through the engine and the learner, one a minute, without HTTP or a store.
//!
//! Decisions, control groups, trials and training use production code. This file replaces the learner's sample, which at this size holds
//! every example, and trains after every 500 customers.
//!
//! Takes a playbook and a table with a header of tag ids. Each tab-separated line has the worth without a contact, then whether each
//! offer would be accepted and the worth with it, then the tags. Prints the offer's number or -1, and the arm.

use compiler::compile::compile;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::Command;
use learning::TrainingExample;
use learning::active::PlaybookState;
use learning::supplement::TableSupplement;
use learning::uplift::TrialExample;
use playbook::Dictionary;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::collections::VecDeque;
use std::sync::Arc;
use training::round::{ChallengerChecks, Training, challenger_models};
use training::uplift::with_effects;

/// Customers per training round. Responses and outcomes mature after one round.
const CUSTOMERS_PER_ROUND: usize = 500;

fn main() {
    let read_file_arg = |arg_ix| {
        std::fs::read_to_string(std::env::args().nth(arg_ix).expect("a playbook and a table"))
            .expect("readable")
    };
    let compiled = compile(&[("playbook.yaml".to_owned(), read_file_arg(1))], &Dictionary::default());
    let start = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let mut active = PlaybookState::new(Arc::new(compiled.expect("a valid playbook").playbook), start);
    let table = read_file_arg(2);
    let playbook = Arc::clone(&active.playbook);
    let mut lines = table.lines().map(|line| line.split('\t').collect::<Vec<_>>());
    let tag_ids = lines.next().expect("a header");
    let mut pending = VecDeque::<(CustomerId, LoggedDecision, bool, f64)>::new();
    let mut challenger_checks = ChallengerChecks::new(None);
    let mut training_examples = Vec::<TrainingExample>::new();
    let mut trials = Vec::<TrialExample>::new();
    for (number, fields) in lines.enumerate() {
        let now = start.plus_ms(number as i64 * MINUTE_MS);
        if pending.len() == 2 * CUSTOMERS_PER_ROUND {
            let previous_table = active.interactions.as_deref();
            let models = active
                .interactions
                .as_ref()
                .map_or_else(Vec::new, |table| challenger_models(&playbook, table));
            for (id, logged, accepted, worth) in pending.drain(..CUSTOMERS_PER_ROUND) {
                if let Some(labelled) = logged.example(&id, &active, &models, accepted).expect("readable") {
                    challenger_checks.record(
                        &labelled.example,
                        labelled.base_prediction,
                        &labelled.learned_predictions,
                    );
                    training_examples.push(labelled.example);
                }
                let trial = logged.trial_example(&id, &playbook).expect("readable");
                trials.extend(trial.map(|example| TrialExample {
                    worth,
                    has_outcome: worth != 0.0,
                    ..example
                }));
            }
            let outcomes = training_examples.len() as u64;
            let supplement = TableSupplement::default();
            let table = Training {
                training_examples: &training_examples,
                online: None,
                outcomes,
                previous: previous_table,
                playbook: &playbook,
                now,
                supplement,
            }
            .run(&mut challenger_checks);
            let effects = previous_table.and_then(|table| table.supplement.effects.as_ref());
            let effects = (!trials.is_empty()).then(|| training::uplift::train(&trials, effects, now));
            let table = with_effects(Some(table), previous_table, effects).expect("a table");
            active = active.with_models(Arc::new(table));
        }
        let (results, tags) = fields.split_at(fields.len() - tag_ids.len());
        let parse_value =
            |text: &str| text.parse().map_or_else(|_| Value::Bool(text == "True"), Value::Number);
        let set = tag_ids.iter().zip(tags).map(|(id, text)| ((*id).to_owned(), parse_value(text))).collect();
        let id = CustomerId::new(&format!("c{number}")).expect("an id");
        let logged = decide(&id, set, Turn::new(&active, now, ClusterVersion::active()));
        let offer = logged
            .decision
            .items
            .first()
            .map(|item| item.offer[1..].parse::<usize>().expect("offers o0, o1, ..."));
        println!("{} {}", offer.map_or(-1, |offer| offer as i64), logged.decision.arm.as_str());
        let accepted = offer.is_some_and(|offer| results[1 + 2 * offer] == "1");
        let worth = results[offer.map_or(0, |offer| 2 + 2 * offer)].parse().expect("a worth");
        pending.push_back((id, logged, accepted, worth));
    }
}

fn decide(id: &CustomerId, set: Vec<(String, Value)>, turn: Turn<'_>) -> LoggedDecision {
    let consent = |purpose: &str| ConsentRecord {
        purpose: purpose.into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: turn.now,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    };
    let mut customer = Customer::new(id);
    let _ = customer.apply(&Command::PutConsents(vec![consent("marketing"), consent("profiling")]), turn);
    let _ = customer.apply(
        &Command::PatchTags(TagPatch { source: "bench".into(), as_of: None, set, unset: vec![] }),
        turn,
    );
    let request = DecisionRequest { limit: 1, ..DecisionRequest::new("sms", Direction::Outbound) };
    let before = customer.encode();
    let mut outcome = customer.apply(&Command::Decide(Box::new(request)), Turn { before: &before, ..turn });
    outcome.effects.decisions.pop().expect("a decision")
}
