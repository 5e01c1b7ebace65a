//! `rapport backtest`: what another policy would have brought, from a log of what was shown by chance. A playbook is tried by the node on
//! its own decisions ([`playbook`]).
//!
//! A log of any system is lines of `{id, arm, probability, reward, ..features}`: what was shown, how likely that was, what came of it,
//! and whatever the policy goes by. A policy is lines of `{arm, probability, ..features}`: how likely it shows each arm where the
//! features are these, and perhaps the `reward` that is expected of it. Leaves out the formulas ([`::playbook::statistics::off_policy`]).

mod playbook;

use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{Shape, Table, format_count, format_number, print, print_json};
use ::playbook::statistics::off_policy::{PolicyValue, WeightedRow, evaluate_policy};
use clap::Args;
use node_api::backtest::EstimateAnswer;
use serde_json::{Map, Value, json};
use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

/// Rows that a guess of a reward starts from, each with the log's mean: what was rarely shown is guessed to be like the rest.
const PRIOR_ROWS: f64 = 100.0;
/// So far the probabilities of a policy may be from 1: tables are rounded.
const SUM_OFF_MAX: f64 = 0.01;

/// What to judge, and by which log.
#[derive(Debug, Args)]
pub struct BacktestArgs {
    /// The playbook to try on the node's logged decisions: a directory of YAML or JSON files
    #[arg(value_name = "DIR", required_unless_present = "log", conflicts_with_all = ["log", "policy"])]
    dir: Option<PathBuf>,
    /// Decisions from this time on [default: 30 days ago]
    #[arg(long, value_name = "TIME", requires = "dir")]
    from: Option<String>,
    /// Decisions before this time [default: until now]
    #[arg(long, value_name = "TIME", requires = "dir")]
    to: Option<String>,
    /// Maximum number of decisions, sampled uniformly [default: 20000]
    #[arg(long, value_name = "N", requires = "dir")]
    decisions_max: Option<u64>,
    /// Logged impressions and rewards: lines of {"id", "arm", "probability", "reward", ..features}
    #[arg(long, value_name = "FILE", requires = "policy")]
    log: Option<PathBuf>,
    /// The policy to evaluate: lines of {"arm", "probability", ..features}, optionally with the expected
    /// "reward"
    #[arg(long, value_name = "FILE", requires = "log")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

/// Judges the policy.
pub fn run(args: &BacktestArgs) -> Result<(), Failure> {
    let (log, policy) = match (&args.log, &args.policy, &args.dir) {
        (Some(log), Some(policy), _) => (log, policy),
        (_, _, Some(dir)) => return playbook::run(dir, args),
        _ => return Err(Failure::Usage("name a directory, or --log and --policy".to_owned())),
    };
    let policy = Policy::read(policy)?;
    let rows = read_log(log, &policy)?;
    let value = evaluate_policy(&weighed(&rows, &policy))
        .ok_or_else(|| Failure::Usage(format!("{} has no rows", log.display())))?;
    match Shape::of(args.call.json) {
        Shape::Json => print_json(&document(&value)),
        Shape::Text => print(&table(&value)),
    }
    Ok(())
}

/// How likely each arm is shown, by the features that the policy goes by.
#[derive(Debug)]
struct Policy {
    features: Vec<String>,
    /// Numbers of contexts by the values of their features.
    contexts: HashMap<Vec<String>, usize>,
    arms: HashMap<String, usize>,
    /// By context and arm.
    choices: HashMap<(usize, usize), Choice>,
}

#[derive(Clone, Copy, Debug)]
struct Choice {
    probability: f64,
    reward: Option<f64>,
}

/// A row of the log, as the policy sees it.
struct LogRow {
    context: usize,
    arm: usize,
    probability: f64,
    reward: f64,
}

const OF_POLICY: [&str; 3] = ["arm", "probability", "reward"];

impl Policy {
    fn read(path: &Path) -> Result<Self, Failure> {
        let lines = lines_of(path)?;
        let mut policy = Policy {
            features: Vec::new(),
            contexts: HashMap::new(),
            arms: HashMap::new(),
            choices: HashMap::new(),
        };
        for line in lines {
            let line = line?;
            let features: BTreeSet<String> =
                line.fields.keys().filter(|name| !OF_POLICY.contains(&name.as_str())).cloned().collect();
            let features = Vec::from_iter(features);
            if policy.choices.is_empty() {
                policy.features = features;
            } else if policy.features != features {
                let expected = policy.features.join(", ");
                return Err(
                    line.wrong(&format!("has different features from the previous lines ({expected})"))
                );
            }
            let (context, arm) = (policy.context_of(&line)?, line.name("arm")?);
            let next = policy.contexts.len();
            let context = *policy.contexts.entry(context).or_insert(next);
            let next = policy.arms.len();
            let arm = *policy.arms.entry(arm).or_insert(next);
            let reward = line.fields.get("reward").map(|_| line.number("reward")).transpose()?;
            let choice = Choice { probability: line.share("probability")?, reward };
            if policy.choices.insert((context, arm), choice).is_some() {
                return Err(line.wrong("lists the same arm twice"));
            }
        }
        policy.check_sums(path)?;
        Ok(policy)
    }

    fn check_sums(&self, path: &Path) -> Result<(), Failure> {
        let mut sums = vec![0.0; self.contexts.len()];
        self.choices.iter().for_each(|((context, _), choice)| sums[*context] += choice.probability);
        for (values, context) in &self.contexts {
            if (sums[*context] - 1.0).abs() > SUM_OFF_MAX {
                let named = self.features.iter().zip(values).map(|(name, value)| format!("{name}={value}"));
                let named: Vec<String> = named.collect();
                let place =
                    if named.is_empty() { String::new() } else { format!(" where {}", named.join(", ")) };
                let what =
                    format!("the probabilities add up to {:.4}{place}; they must sum to 1", sums[*context]);
                return Err(Failure::Usage(format!("{}: {what}", path.display())));
            }
        }
        Ok(())
    }

    fn context_of(&self, line: &Line) -> Result<Vec<String>, Failure> {
        self.features.iter().map(|feature| line.name(feature)).collect()
    }
}

fn read_log(path: &Path, policy: &Policy) -> Result<Vec<LogRow>, Failure> {
    let mut rows = Vec::new();
    // An arm that the policy never shows has a number as well.
    let mut others: HashMap<String, usize> = HashMap::new();
    for line in lines_of(path)? {
        let line = line?;
        let values = policy.context_of(&line)?;
        let Some(context) = policy.contexts.get(&values) else {
            let named = policy.features.iter().zip(&values).map(|(name, value)| format!("{name}={value}"));
            let named = Vec::from_iter(named).join(", ");
            return Err(line.wrong(&format!("has {named}, which the policy does not cover")));
        };
        let arm = line.name("arm")?;
        let arm = policy.arms.get(&arm).copied().unwrap_or_else(|| {
            let next = policy.arms.len() + others.len();
            *others.entry(arm).or_insert(next)
        });
        let probability = line.share("probability")?;
        if probability == 0.0 {
            return Err(
                line.wrong("was shown with probability 0; give the probability with which it was sampled")
            );
        }
        rows.push(LogRow { context: *context, arm, probability, reward: line.number("reward")? });
    }
    Ok(rows)
}

/// Each row under the policy, with what is guessed of rewards: as the policy says, else as the log does.
fn weighed(rows: &[LogRow], policy: &Policy) -> Vec<WeightedRow> {
    let mean = rows.iter().map(|row| row.reward).sum::<f64>() / rows.len().max(1) as f64;
    let mut seen: HashMap<(usize, usize), (f64, f64)> = HashMap::new();
    for row in rows {
        let (count, sum) = seen.entry((row.context, row.arm)).or_default();
        (*count, *sum) = (*count + 1.0, *sum + row.reward);
    }
    let guess = |place: (usize, usize)| {
        let of_policy = policy.choices.get(&place).and_then(|choice| choice.reward);
        of_policy.unwrap_or_else(|| {
            let (count, sum) = seen.get(&place).copied().unwrap_or_default();
            (sum + PRIOR_ROWS * mean) / (count + PRIOR_ROWS)
        })
    };
    let mut expected = vec![0.0; policy.contexts.len()];
    // In order: sums of the same numbers are the same.
    let places: std::collections::BTreeMap<_, _> = policy.choices.iter().collect();
    for (place, choice) in places {
        expected[place.0] += choice.probability * guess(*place);
    }
    let row = |row: &LogRow| {
        let place = (row.context, row.arm);
        let chosen = policy.choices.get(&place).map_or(0.0, |choice| choice.probability);
        WeightedRow {
            weight: chosen / row.probability,
            reward: row.reward,
            predicted_reward: guess(place),
            policy_estimate: expected[row.context],
        }
    };
    rows.iter().map(row).collect()
}

/// A line of a file, as an object.
struct Line {
    place: String,
    fields: Map<String, Value>,
}

impl Line {
    fn wrong(&self, what: &str) -> Failure {
        Failure::Usage(format!("{} {what}", self.place))
    }

    /// A word or a number that names something.
    fn name(&self, key: &str) -> Result<String, Failure> {
        match self.fields.get(key) {
            Some(Value::String(text)) => Ok(text.clone()),
            Some(value @ (Value::Number(_) | Value::Bool(_))) => Ok(value.to_string()),
            Some(_) => Err(self.wrong(&format!("has no text or number as {key}"))),
            None => Err(self.wrong(&format!("lacks {key}"))),
        }
    }

    fn number(&self, key: &str) -> Result<f64, Failure> {
        match self.fields.get(key) {
            Some(Value::Bool(yes)) => Ok(f64::from(u8::from(*yes))),
            Some(value) => {
                let number = value.as_f64().filter(|number| number.is_finite());
                number.ok_or_else(|| self.wrong(&format!("has no number as {key}")))
            }
            None => Err(self.wrong(&format!("lacks {key}"))),
        }
    }

    fn share(&self, key: &str) -> Result<f64, Failure> {
        let share = self.number(key)?;
        match (0.0..=1.0).contains(&share) {
            true => Ok(share),
            false => Err(self.wrong(&format!("has {share} as {key}; give a number from 0 to 1"))),
        }
    }
}

fn lines_of(path: &Path) -> Result<impl Iterator<Item = Result<Line, Failure>>, Failure> {
    let file = File::open(path).map_err(|error| file_failure("read", path, &error))?;
    let path = path.to_owned();
    let lines = BufReader::new(file).lines().enumerate().filter_map(move |(at, line)| {
        let place = format!("{}, line {}", path.display(), at + 1);
        let text = match line {
            Ok(text) if text.trim().is_empty() => return None,
            Ok(text) => text,
            Err(error) => return Some(Err(file_failure("read", &path, &error))),
        };
        let read = serde_json::from_str(text.trim_start_matches('\u{feff}'));
        let read = read.map_err(|error| Failure::Usage(format!("{place} is not a JSON object: {error}")));
        Some(read.map(|fields| Line { place, fields }))
    });
    Ok(lines)
}

fn document(value: &PolicyValue) -> Value {
    let estimate = EstimateAnswer::from;
    json!({
        "rows": value.rows,
        "logged": estimate(value.logged),
        "estimates": {
            "ips": estimate(value.ips),
            "snips": estimate(value.snips),
            "dr": estimate(value.doubly_robust),
            "dm": estimate(value.direct),
        },
        "gain": estimate(value.gain),
        "effective_sample_size": value.effective_rows,
        "largest_weight": value.weight_max,
        "mean_weight": value.weight_mean,
        "enough": value.has_enough_data,
        "told": describe(value),
    })
}

fn table(value: &PolicyValue) -> String {
    let mut table = Table::new(&["estimate", "reward>", "95 % interval"]);
    for (name, one) in [
        ("as logged", value.logged),
        ("IPS", value.ips),
        ("SNIPS", value.snips),
        ("doubly robust", value.doubly_robust),
        ("direct (biased)", value.direct),
    ] {
        let interval = one.interval();
        let range = format!("{} to {}", short(interval.low), short(interval.high));
        table.row([name.to_owned(), short(one.value), range]);
    }
    format!(
        "{table}\n\n{} rows, effective sample size {}; the largest weight is {}, the mean {}\n{}",
        format_count(value.rows as u64),
        format_count(value.effective_rows.round() as u64),
        format_number(value.weight_max),
        format_number(value.weight_mean),
        describe(value)
    )
}

/// Rewards are often shares of a percent.
fn short(number: f64) -> String {
    format!("{number:.5}")
}

fn describe(value: &PolicyValue) -> String {
    let interval = value.gain.interval();
    if !value.has_enough_data {
        return "not enough data: the log rarely contains the actions that this policy would choose"
            .to_owned();
    }
    let words = match (interval.low > 0.0, interval.high < 0.0) {
        (true, _) => "this policy would have performed better than the logged one",
        (_, true) => "this policy would have performed worse than the logged one",
        _ => "no significant difference from the logged policy",
    };
    format!("{words}: {:+.5} per decision ({:+.5} to {:+.5})", value.gain.value, interval.low, interval.high)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    fn file(lines: &[&str]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().expect("a file");
        file.write_all(lines.join("\n").as_bytes()).expect("written");
        file
    }

    fn value(log: &[&str], policy: &[&str]) -> Result<PolicyValue, String> {
        let (log, policy) = (file(log), file(policy));
        let read = || {
            let policy = Policy::read(policy.path())?;
            let rows = read_log(log.path(), &policy)?;
            Ok(evaluate_policy(&weighed(&rows, &policy)).expect("rows"))
        };
        read().map_err(|failure: Failure| failure.to_string())
    }

    const LOG: [&str; 4] = [
        r#"{"id": 1, "arm": "a", "probability": 0.5, "reward": 1, "place": 1}"#,
        r#"{"id": 2, "arm": "b", "probability": 0.5, "reward": 0, "place": 1}"#,
        r#"{"id": 3, "arm": "a", "probability": 0.25, "reward": 0, "place": 2}"#,
        r#"{"id": 4, "arm": "c", "probability": 0.5, "reward": 1, "place": 2}"#,
    ];

    /// Weights 2, 0, 2 and 0; guesses of one half.
    #[test]
    fn a_policy_is_judged_by_the_rows_that_it_would_have_made() {
        let policy = [
            r#"{"arm": "a", "probability": 1, "reward": 0.5, "place": 1}"#,
            r#"{"arm": "a", "probability": 0.5, "reward": 0.5, "place": 2}"#,
            r#"{"arm": "b", "probability": 0.5, "reward": 0.5, "place": 2}"#,
        ];
        let value = value(&LOG, &policy).expect("readable");
        assert_eq!((value.ips.value, value.snips.value, value.direct.value), (0.5, 0.5, 0.5));
        assert_eq!((value.weight_max, value.effective_rows, value.doubly_robust.value), (2.0, 2.0, 0.5));
        assert!(describe(&value).starts_with("not enough data"));
        assert_eq!(document(&value)["estimates"]["ips"]["value"], 0.5);
    }

    #[test]
    fn what_is_wrong_is_named_with_its_line() {
        let check = |log: &[&str], policy: &[&str], expected: &str| {
            let error = value(log, policy).expect_err("wrong");
            assert!(error.contains(expected), "{error}");
        };
        let whole = r#"{"arm": "a", "probability": 1}"#;
        check(&["{"], &[whole], "line 1 is not a JSON object");
        check(&[r#"{"arm": "a", "reward": 1}"#], &[whole], "line 1 lacks probability");
        check(&[r#"{"arm": "a", "probability": 0, "reward": 1}"#], &[whole], "with probability 0");
        check(&LOG, &[r#"{"arm": "a", "probability": 0.5}"#], "add up to 0.5");
        check(&LOG, &[r#"{"arm": "a", "probability": 1, "place": 1}"#], "line 3 has place=2");
        check(&LOG, &[whole, r#"{"arm": "b", "probability": 0, "place": 1}"#], "different features");
    }
}
