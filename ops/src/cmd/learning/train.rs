//! `rapport learning train-policy`: runs the central policy's training algorithm on an external log.
//!
//! The algorithm itself is [`training::fitted_q`].

use crate::error::{Failure, file_failure};
use crate::output::{format_count, print_status};
use clap::Args;
use learning::binary_features::{active_features_of, derive_features};
use learning::boosting::{FEATURE_SET_MAX, FeatureSet};
use playbook::{TagNumber, TagValue};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use training::fitted_q::{ACTIONS_MAX, Transition, TransitionBatch, best_action};

pub const TRAIN_HELP: &str = "Each line of the log is JSON: {\"episode\": 7, \"step\": 0, \"state\": \
 {\"tired\": 2}, \"action\": \"wait\", \"reward\": 1.5}. An episode ends with its last step; the longest \
 ones count as truncated there. \"done\": true or false on a last step says which it is. The result has \
 a line for each state of the log: {\"state\": {..}, \"action\": .., \"value\": ..}.";

/// `rapport learning train-policy`.
#[derive(Debug, Args)]
pub struct TrainArgs {
    /// The steps, in any order
    #[arg(long, value_name = "FILE")]
    log: PathBuf,
    /// Discount factor: at least 0 and below 1
    #[arg(long, value_name = "D", value_parser = parse_discount)]
    discount: f64,
    /// Where to write the best action of each state
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

#[derive(Deserialize)]
struct StepLine {
    episode: Value,
    step: i64,
    state: Map<String, Value>,
    action: Value,
    reward: f64,
    done: Option<bool>,
}

struct LoggedStep {
    state: usize,
    action: usize,
    reward: f64,
    done: Option<bool>,
}

#[derive(Default)]
struct StepLog {
    states: Interner,
    actions: Interner,
    episodes: BTreeMap<String, BTreeMap<i64, LoggedStep>>,
}

/// Assigns consecutive indexes to distinct values, in order of first appearance.
#[derive(Default)]
struct Interner {
    values: Vec<Value>,
    indexes: HashMap<String, usize>,
}

pub fn run(args: &TrainArgs) -> Result<(), Failure> {
    if args.out.canonicalize().is_ok_and(|out| args.log.canonicalize().is_ok_and(|log| log == out)) {
        return Err(Failure::Usage("--out is the log itself; name another file".to_owned()));
    }
    let log = StepLog::read(&args.log)?;
    let (states, feature_count) = log.encode_states();
    let steps = log.transitions(&states);
    if steps.is_empty() {
        return Err(Failure::Usage(format!("{} has no step with a known next state", args.log.display())));
    }
    let experience = TransitionBatch::new(&steps, feature_count, log.actions.values.len());
    let policy = experience.iterate(args.discount);
    let values = experience.cross_fitted_values(args.discount, &states);
    let line = |((state, features), value): ((&Value, &FeatureSet), f64)| {
        let action = best_action(&policy.predict(features), u64::MAX).0;
        json!({"state": state, "action": log.actions.values[action], "value": value}).to_string() + "\n"
    };
    let lines: String = log.states.values.iter().zip(&states).zip(values).map(line).collect();
    std::fs::write(&args.out, lines).map_err(|error| file_failure("write", &args.out, &error))?;
    let [steps, states] = [steps.len(), states.len()].map(|count| format_count(count as u64));
    print_status(&format_args!(
        "trained on {steps} steps, with a policy for {states} states: {}",
        args.out.display()
    ));
    Ok(())
}

impl StepLog {
    fn read(path: &Path) -> Result<StepLog, Failure> {
        let read_failure = |error| file_failure("read", path, &error);
        let mut log = StepLog::default();
        for (line, number) in BufReader::new(File::open(path).map_err(read_failure)?).lines().zip(1..) {
            log.add(line.map_err(read_failure)?.trim_start_matches('\u{feff}').trim()).map_err(|error| {
                Failure::Usage(format!("{}, line {number}: {error}; --help shows a line", path.display()))
            })?;
        }
        Ok(log)
    }

    fn add(&mut self, line: &str) -> Result<(), String> {
        if line.is_empty() {
            return Ok(());
        }
        let StepLine { episode, step, state, action, reward, done } =
            serde_json::from_str(line).map_err(|error| error.to_string().replace("line 1 ", ""))?;
        let state = self.states.intern(state.into());
        let action = self.actions.intern(action);
        if action >= ACTIONS_MAX {
            return Err(format!("there are more than {ACTIONS_MAX} actions"));
        }
        match self
            .episodes
            .entry(episode.to_string())
            .or_default()
            .insert(step, LoggedStep { state, action, reward, done })
        {
            Some(_) => Err(format!("episode {episode} has step {step} twice")),
            None => Ok(()),
        }
    }

    /// Returns the binary features of each state, and the total number of features.
    fn encode_states(&self) -> (Vec<FeatureSet>, usize) {
        let mut names = Interner::default();
        let as_tags = |state: &Value| {
            let fields = state.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
            // An integer may be a quantity or a category, so it is encoded as both.
            let tags = fields.flat_map(|(name, value)| {
                let first = 2 * names.intern(name.as_str().into()) as u32;
                let amount = value.as_f64().map(|number| (TagNumber(first), TagValue::Number(number)));
                let category = (!value.is_f64())
                    .then(|| (TagNumber(first + 1), TagValue::Text(value.to_string().into())));
                amount.into_iter().chain(category)
            });
            Vec::from_iter(BTreeMap::from_iter(tags))
        };
        let states: Vec<_> = self.states.values.iter().map(as_tags).collect();
        let mut visits: Vec<usize> =
            self.episodes.values().flat_map(BTreeMap::values).map(|step| step.state).collect();
        // Large logs are sampled at a fixed stride. Sorting keeps it from hitting the first step of every episode.
        visits.sort_unstable();
        let features = derive_features(
            &Vec::from_iter(visits.iter().map(|state| (None, &states[*state][..]))),
            FEATURE_SET_MAX,
        );
        (
            states.iter().map(|tags| active_features_of(&features, "", tags).into_iter().collect()).collect(),
            features.len(),
        )
    }

    fn transitions(&self, states: &[FeatureSet]) -> Vec<Transition> {
        let longest = self.episodes.values().map(BTreeMap::len).max().filter(|longest| *longest > 1);
        let mut transitions = Vec::new();
        for episode in self.episodes.values() {
            let following =
                episode.values().skip(1).map(|next| Some((states[next.state], u64::MAX))).chain([None]);
            for (step, next) in episode.values().zip(following) {
                if next.is_some() || step.done.unwrap_or(Some(episode.len()) != longest) {
                    transitions.push(Transition {
                        state: states[step.state],
                        action: step.action,
                        reward: step.reward,
                        next,
                    });
                }
            }
        }
        transitions
    }
}

impl Interner {
    fn intern(&mut self, value: Value) -> usize {
        *self.indexes.entry(value.to_string()).or_insert_with(|| {
            self.values.push(value);
            self.values.len() - 1
        })
    }
}

fn parse_discount(text: &str) -> Result<f64, &'static str> {
    text.parse()
        .ok()
        .filter(|number| (0.0..1.0).contains(number))
        .ok_or("expected a number from 0 to below 1, such as 0.95")
}
