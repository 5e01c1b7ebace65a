//! The in-process half of `benches/models/acceptance --in-process`: plays a table of customers through the engine and the learner, without HTTP
//! or a store, in simulated time.
//!
//! Decisions, exploration, training and its schedule are a node's own code. This file stands in for the learner's sample: it keeps all
//! examples, or a pseudo-random part of them where a node's memory limit would.
//!
//! Arguments: a playbook, a table and the customers per second. The table has a header of tag ids, and tab-separated lines: a digit for
//! each offer, 1 if the customer would accept it, and then the tags as JSON. Prints the offer, its propensity and the probability of
//! showing it.

use compiler::compile::compile;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::Command;
use learning::active::PlaybookState;
use learning::supplement::TableSupplement;
use learning::{
    InteractionTable, OutcomeChange, OutcomeCounts, OutcomeCountsTable, Outcomes, TrainingExample,
};
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Timestamp, Value};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use training::round::{ChallengerChecks, Training, challenger_models};
use training::sampling::TAGS_MAX;
use training::schedule::{self, TRAINING_INTERVAL_MIN};

/// The offers' `answer_within`.
const RESPONSE_WINDOW_MS: i64 = 1_000;
const SAMPLE_PLAYBOOK: &str = "tags: [{id: age, type: number}]\noffers: [{id: o0, value: {clv: 1}}]";

struct Node {
    active: PlaybookState,
    counts: OutcomeCounts,
    /// Decisions not yet used for training, and whether each is accepted.
    waiting: VecDeque<(CustomerId, LoggedDecision, bool)>,
    training_examples: Vec<TrainingExample>,
    /// A node's sample has an entry for each impression, and another for each acceptance.
    entries: u64,
    outcomes: u64,
    challenger_checks: ChallengerChecks,
    next_read: Timestamp,
    learned_at: Timestamp,
    pause: Duration,
    /// The time and change count of the last evidence table.
    evidence: (Timestamp, u64),
    /// A model that is still being trained, and when it is ready.
    pending_model: Option<(Timestamp, Arc<InteractionTable>)>,
}

fn main() {
    let arguments: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let read = |path: &String| std::fs::read_to_string(path).expect("a readable file");
    let (playbook, table, rate) = match &arguments[..] {
        [playbook, table, rate] => (read(playbook), read(table), rate.parse().expect("customers per second")),
        _ => (SAMPLE_PLAYBOOK.to_owned(), "age\n1\t20\n0\t60\n1\t25\n".to_owned(), 1),
    };
    let compiled = compile(&[("playbook.yaml".to_owned(), playbook)], &Dictionary::default());
    let start = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let mut node = Node {
        active: PlaybookState::new(Arc::new(compiled.expect("a valid playbook").playbook), start),
        counts: OutcomeCounts::default(),
        waiting: VecDeque::new(),
        training_examples: Vec::new(),
        entries: 0,
        outcomes: 0,
        challenger_checks: ChallengerChecks::new(None),
        next_read: start,
        learned_at: start,
        pause: TRAINING_INTERVAL_MIN,
        evidence: (start, 0),
        pending_model: None,
    };
    let mut lines = table.lines();
    let ids: Vec<&str> = lines.next().expect("a header").split('\t').collect();
    for (line, number) in lines.zip(0..) {
        let now = start.plus_ms(number * 1_000 / rate);
        let (accepts, values) = line.split_once('\t').expect("responses and tags");
        let value = |text: &str| match (text.parse(), text.parse()) {
            (Ok(number), _) => Value::Number(number),
            (_, Ok(flag)) => Value::Bool(flag),
            _ => Value::Text(text.trim_matches('"').into()),
        };
        let tags = ids.iter().zip(values.split('\t')).filter(|(_, text)| *text != "null");
        node.learn(now);
        node.serve(number, tags.map(|(id, text)| ((*id).to_owned(), value(text))).collect(), accepts, now);
    }
}

impl Node {
    fn serve(&mut self, number: i64, set: Vec<(String, Value)>, accepts: &str, now: Timestamp) {
        let consent = |purpose: &str| ConsentRecord {
            purpose: purpose.into(),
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
        let id = CustomerId::new(&format!("c{number}")).expect("an id");
        let turn = Turn::new(&self.active, now, ClusterVersion::active());
        let mut customer = Customer::new(&id);
        let patch = TagPatch { source: "bench".into(), as_of: None, set, unset: Vec::new() };
        for command in [
            Command::PutConsents(vec![consent("marketing"), consent("profiling")]),
            Command::PatchTags(patch),
        ] {
            let outcome = customer.apply(&command, turn);
            assert!(outcome.effects.changed, "{:?}", outcome.reply);
        }
        let request = DecisionRequest { limit: 1, ..DecisionRequest::new("app", Direction::Inbound) };
        let snapshot = customer.snapshot();
        let command = Command::Decide(Box::new(request));
        let mut outcome = customer.apply(&command, Turn { before: snapshot.bytes(), ..turn });
        let logged = outcome.effects.decisions.pop().expect("a decision");
        let item = &logged.decision.items[0];
        let offer: usize = item.offer[1..].parse().expect("offers are named o0, o1 and so on");
        let accepted = accepts.as_bytes()[offer] == b'1';
        println!("{offer} {} {}", item.propensity, item.shown_probability);
        for change in outcome.effects.count_changes {
            self.counts.add(&change);
            if accepted {
                self.counts.add(&OutcomeChange { outcomes: Outcomes::new(0, 0, 1), ..change });
            }
        }
        self.waiting.push_back((id, logged, accepted));
    }

    fn learn(&mut self, now: Timestamp) {
        let changes = self.counts.changes();
        if schedule::table_is_due(now.since_ms(self.evidence.0) as u64, changes - self.evidence.1, changes, 0)
        {
            self.counts.close_response_windows(now);
            self.active = self
                .active
                .clone()
                .with_outcome_counts(Arc::new(OutcomeCountsTable::freeze(self.counts.clone())));
            self.evidence = (now, changes);
        }
        if let Some((_, table)) = self.pending_model.take_if(|(ready_at, _)| *ready_at <= now) {
            self.active = self.active.clone().with_models(table);
        }
        if now < self.next_read {
            return;
        }
        let matured =
            self.waiting.partition_point(|pending| now.since_ms(pending.1.decision.at) >= RESPONSE_WINDOW_MS);
        let new_entries =
            self.waiting.iter().take(matured).map(|pending| 1 + u64::from(pending.2)).sum::<u64>();
        self.next_read =
            now.plus_ms(schedule::pause_after_reading(self.entries + new_entries).as_millis() as i64);
        let waited = Duration::from_millis(now.since_ms(self.learned_at).max(0) as u64);
        if waited >= self.pause
            && schedule::is_worth_training(new_entries, self.entries + new_entries, waited)
        {
            (self.entries, self.outcomes) = (self.entries + new_entries, self.outcomes + matured as u64);
            self.train(matured, now);
        }
    }

    fn train(&mut self, matured: usize, now: Timestamp) {
        let cpu_before = benches::cpu_seconds();
        let PlaybookState { playbook, interactions, .. } = &self.active;
        let models = interactions.as_ref().map_or_else(Vec::new, |table| challenger_models(playbook, table));
        for (id, logged, accepted) in self.waiting.drain(..matured) {
            let scored =
                logged.example(&id, &self.active, &models, accepted).expect("readable").expect("an example");
            self.challenger_checks.record(
                &scored.example,
                scored.base_prediction,
                &scored.learned_predictions,
            );
            self.training_examples.push(scored.example);
        }
        self.training_examples
            .sort_by_cached_key(|example| CustomerId::hash_of(&example.at.ms().to_string()));
        self.training_examples.truncate(TAGS_MAX / self.training_examples[0].tags.len().max(1));
        let training_examples = &self.training_examples[..];
        let outcomes = self.outcomes;
        let before = interactions.as_deref();
        let table = Training {
            training_examples,
            online: None,
            outcomes,
            previous: before,
            playbook,
            now,
            supplement: TableSupplement::default(),
        }
        .run(&mut self.challenger_checks);
        let elapsed = Duration::from_secs_f64(benches::cpu_seconds() - cpu_before);
        (self.learned_at, self.pause) =
            (now.plus_ms(elapsed.as_millis() as i64), schedule::pause_after_training(elapsed));
        self.pending_model = Some((self.learned_at, Arc::new(table)));
    }
}
