//! `rapport backtest`: estimates a policy's reward from a log of randomised impressions. A playbook is instead evaluated by the node, on
//! its logged decisions ([`playbook`]).
//!
//! The log may come from any system. Each line is `{id, arm, probability, reward, ..features}`: the arm shown, its sampling probability,
//! the observed reward and the features that the policy uses. Each policy line is `{arm, probability, ..features}`: the probability of
//! showing the arm given these features, optionally with its expected `reward`. The estimators are in
//! [`::playbook::statistics::off_policy`].

mod playbook;

use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, Table, format_count, format_number, print, print_json};
use ::playbook::statistics::off_policy::{PolicyValue, WeightedRow, evaluate_policy};
use clap::Args;
use node_api::backtest::EstimateAnswer;
use serde_json::{Map, Value, json};
use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

/// Weight of the prior, in rows: the predicted reward of a rarely shown arm shrinks towards the log's mean.
const PRIOR_ROWS: f64 = 100.0;
/// How far the sum of a policy's probabilities may be from 1, to allow for rounding.
const SUM_TOLERANCE: f64 = 0.01;

/// `rapport backtest`.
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

/// Evaluates the policy or playbook and prints the estimates.
pub fn run(args: &BacktestArgs) -> Result<(), Failure> {
    let (log, policy) = match (&args.log, &args.policy, &args.dir) {
        (Some(log), Some(policy), _) => (log, policy),
        (_, _, Some(dir)) => return playbook::run(dir, args),
        _ => return Err(Failure::Usage("name a directory, or --log and --policy".to_owned())),
    };
    let policy = Policy::read(policy)?;
    let rows = read_log(log, &policy)?;
    let value = evaluate_policy(&weighted_rows(&rows, &policy))
        .ok_or_else(|| Failure::Usage(format!("{} has no rows", log.display())))?;
    match OutputFormat::from_json_flag(args.call.json) {
        OutputFormat::Json => print_json(&to_json(&value)),
        OutputFormat::Text => print(&render_table(&value)),
    }
    Ok(())
}

/// The probability of each arm, given the feature values.
#[derive(Debug, Default)]
struct Policy {
    features: Vec<String>,
    /// Maps feature values to a context index.
    contexts: HashMap<Vec<String>, usize>,
    arms: HashMap<String, usize>,
    /// Keyed by context index and arm index.
    choices: HashMap<(usize, usize), Choice>,
}

#[derive(Clone, Copy, Debug)]
struct Choice {
    probability: f64,
    reward: Option<f64>,
}

/// A log row, with its context and arm resolved to the policy's indexes.
struct LogRow {
    context: usize,
    arm: usize,
    probability: f64,
    reward: f64,
}

const RESERVED_FIELDS: [&str; 3] = ["arm", "probability", "reward"];

impl Policy {
    fn read(path: &Path) -> Result<Self, Failure> {
        let lines = read_lines(path)?;
        let mut policy = Policy::default();
        for line in lines {
            let line = line?;
            let features: BTreeSet<String> = line
                .fields
                .keys()
                .filter(|name| !RESERVED_FIELDS.contains(&name.as_str()))
                .cloned()
                .collect();
            let features = Vec::from_iter(features);
            if policy.choices.is_empty() {
                policy.features = features;
            } else if policy.features != features {
                let expected = policy.features.join(", ");
                return Err(
                    line.error(&format!("has different features from the previous lines ({expected})"))
                );
            }
            let context = policy.context_of(&line)?;
            let arm = line.label("arm")?;
            let next_ix = policy.contexts.len();
            let context = *policy.contexts.entry(context).or_insert(next_ix);
            let next_ix = policy.arms.len();
            let arm = *policy.arms.entry(arm).or_insert(next_ix);
            let reward = line.fields.get("reward").map(|_| line.number("reward")).transpose()?;
            let choice = Choice { probability: line.probability("probability")?, reward };
            if policy.choices.insert((context, arm), choice).is_some() {
                return Err(line.error("lists the same arm twice"));
            }
        }
        policy.check_sums(path)?;
        Ok(policy)
    }

    fn check_sums(&self, path: &Path) -> Result<(), Failure> {
        let mut sums = vec![0.0; self.contexts.len()];
        self.choices.iter().for_each(|((context, _), choice)| sums[*context] += choice.probability);
        for (values, context) in &self.contexts {
            if (sums[*context] - 1.0).abs() > SUM_TOLERANCE {
                let conditions = self.describe_context(values);
                let where_clause =
                    if conditions.is_empty() { String::new() } else { format!(" where {conditions}") };
                let message = format!(
                    "the probabilities add up to {:.4}{where_clause}; they must sum to 1",
                    sums[*context]
                );
                return Err(Failure::Usage(format!("{}: {message}", path.display())));
            }
        }
        Ok(())
    }

    fn context_of(&self, line: &Line) -> Result<Vec<String>, Failure> {
        self.features.iter().map(|feature| line.label(feature)).collect()
    }

    fn describe_context(&self, values: &[String]) -> String {
        let conditions = self.features.iter().zip(values).map(|(name, value)| format!("{name}={value}"));
        Vec::from_iter(conditions).join(", ")
    }
}

fn read_log(path: &Path, policy: &Policy) -> Result<Vec<LogRow>, Failure> {
    let mut rows = Vec::new();
    // Arms that the policy never shows need indexes too.
    let mut unlisted_arms: HashMap<String, usize> = HashMap::new();
    for line in read_lines(path)? {
        let line = line?;
        let values = policy.context_of(&line)?;
        let Some(context) = policy.contexts.get(&values) else {
            let conditions = policy.describe_context(&values);
            return Err(line.error(&format!("has {conditions}, which the policy does not cover")));
        };
        let arm = line.label("arm")?;
        let arm = policy.arms.get(&arm).copied().unwrap_or_else(|| {
            let next_ix = policy.arms.len() + unlisted_arms.len();
            *unlisted_arms.entry(arm).or_insert(next_ix)
        });
        let probability = line.probability("probability")?;
        if probability == 0.0 {
            return Err(
                line.error("was shown with probability 0; give the probability with which it was sampled")
            );
        }
        rows.push(LogRow { context: *context, arm, probability, reward: line.number("reward")? });
    }
    Ok(rows)
}

/// Adds importance weights and predicted rewards to the rows. A prediction comes from the policy if it has one, otherwise from the log.
fn weighted_rows(rows: &[LogRow], policy: &Policy) -> Vec<WeightedRow> {
    let mean = rows.iter().map(|row| row.reward).sum::<f64>() / rows.len().max(1) as f64;
    let mut observed: HashMap<(usize, usize), (f64, f64)> = HashMap::new();
    for row in rows {
        let (count, sum) = observed.entry((row.context, row.arm)).or_default();
        (*count, *sum) = (*count + 1.0, *sum + row.reward);
    }
    let predict_reward = |key: (usize, usize)| {
        let declared = policy.choices.get(&key).and_then(|choice| choice.reward);
        declared.unwrap_or_else(|| {
            let (count, sum) = observed.get(&key).copied().unwrap_or_default();
            (sum + PRIOR_ROWS * mean) / (count + PRIOR_ROWS)
        })
    };
    let mut expected = vec![0.0; policy.contexts.len()];
    // Sorted, so that the floating-point sums are deterministic.
    let sorted_choices: std::collections::BTreeMap<_, _> = policy.choices.iter().collect();
    for (key, choice) in sorted_choices {
        expected[key.0] += choice.probability * predict_reward(*key);
    }
    let weigh_row = |row: &LogRow| {
        let key = (row.context, row.arm);
        let policy_probability = policy.choices.get(&key).map_or(0.0, |choice| choice.probability);
        WeightedRow {
            weight: policy_probability / row.probability,
            reward: row.reward,
            predicted_reward: predict_reward(key),
            policy_estimate: expected[row.context],
        }
    };
    rows.iter().map(weigh_row).collect()
}

/// An input line, parsed as a JSON object.
struct Line {
    location: String,
    fields: Map<String, Value>,
}

impl Line {
    fn error(&self, message: &str) -> Failure {
        Failure::Usage(format!("{} {message}", self.location))
    }

    /// Reads a string, number or boolean field as a categorical label.
    fn label(&self, key: &str) -> Result<String, Failure> {
        match self.fields.get(key) {
            Some(Value::String(text)) => Ok(text.clone()),
            Some(value @ (Value::Number(_) | Value::Bool(_))) => Ok(value.to_string()),
            Some(_) => Err(self.error(&format!("has no text or number as {key}"))),
            None => Err(self.error(&format!("lacks {key}"))),
        }
    }

    fn number(&self, key: &str) -> Result<f64, Failure> {
        match self.fields.get(key) {
            Some(Value::Bool(flag)) => Ok(f64::from(u8::from(*flag))),
            Some(value) => {
                let number = value.as_f64().filter(|number| number.is_finite());
                number.ok_or_else(|| self.error(&format!("has no number as {key}")))
            }
            None => Err(self.error(&format!("lacks {key}"))),
        }
    }

    fn probability(&self, key: &str) -> Result<f64, Failure> {
        let probability = self.number(key)?;
        if (0.0..=1.0).contains(&probability) {
            Ok(probability)
        } else {
            Err(self.error(&format!("has {probability} as {key}; give a number from 0 to 1")))
        }
    }
}

fn read_lines(path: &Path) -> Result<impl Iterator<Item = Result<Line, Failure>>, Failure> {
    let file = File::open(path).map_err(|error| file_failure("read", path, &error))?;
    let path = path.to_owned();
    let lines = BufReader::new(file).lines().enumerate().filter_map(move |(ix, line)| {
        let location = format!("{}, line {}", path.display(), ix + 1);
        let text = match line {
            Ok(text) if text.trim().is_empty() => return None,
            Ok(text) => text,
            Err(error) => return Some(Err(file_failure("read", &path, &error))),
        };
        let parsed = serde_json::from_str(text.trim_start_matches('\u{feff}'));
        let parsed =
            parsed.map_err(|error| Failure::Usage(format!("{location} is not a JSON object: {error}")));
        Some(parsed.map(|fields| Line { location, fields }))
    });
    Ok(lines)
}

fn to_json(value: &PolicyValue) -> Value {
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

fn render_table(value: &PolicyValue) -> String {
    let mut table = Table::new(&["estimate", "reward>", "95 % interval"]);
    for (name, estimate) in [
        ("as logged", value.logged),
        ("IPS", value.ips),
        ("SNIPS", value.snips),
        ("doubly robust", value.doubly_robust),
        ("direct (biased)", value.direct),
    ] {
        let interval = estimate.interval();
        let range = format!("{} to {}", format_reward(interval.low), format_reward(interval.high));
        table.row([name.to_owned(), format_reward(estimate.value), range]);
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

/// Uses five decimals, because rewards are often fractions of a percent.
fn format_reward(number: f64) -> String {
    format!("{number:.5}")
}

fn describe(value: &PolicyValue) -> String {
    let interval = value.gain.interval();
    if !value.has_enough_data {
        return "not enough data: the log rarely contains the actions that this policy would choose"
            .to_owned();
    }
    let verdict = match (interval.low > 0.0, interval.high < 0.0) {
        (true, _) => "this policy would have performed better than the logged one",
        (_, true) => "this policy would have performed worse than the logged one",
        _ => "no significant difference from the logged policy",
    };
    format!(
        "{verdict}: {:+.5} per decision ({:+.5} to {:+.5})",
        value.gain.value, interval.low, interval.high
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    fn temp_file(lines: &[&str]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().expect("a file");
        file.write_all(lines.join("\n").as_bytes()).expect("written");
        file
    }

    fn evaluate(log: &[&str], policy: &[&str]) -> Result<PolicyValue, String> {
        let log = temp_file(log);
        let policy = temp_file(policy);
        let read = || {
            let policy = Policy::read(policy.path())?;
            let rows = read_log(log.path(), &policy)?;
            Ok(evaluate_policy(&weighted_rows(&rows, &policy)).expect("rows"))
        };
        read().map_err(|failure: Failure| failure.to_string())
    }

    const LOG: [&str; 4] = [
        r#"{"id": 1, "arm": "a", "probability": 0.5, "reward": 1, "place": 1}"#,
        r#"{"id": 2, "arm": "b", "probability": 0.5, "reward": 0, "place": 1}"#,
        r#"{"id": 3, "arm": "a", "probability": 0.25, "reward": 0, "place": 2}"#,
        r#"{"id": 4, "arm": "c", "probability": 0.5, "reward": 1, "place": 2}"#,
    ];

    /// The importance weights are 2, 0, 2 and 0, and the policy predicts a reward of 0.5.
    #[test]
    fn policy_is_evaluated_on_rows_that_match_its_choices() {
        let policy = [
            r#"{"arm": "a", "probability": 1, "reward": 0.5, "place": 1}"#,
            r#"{"arm": "a", "probability": 0.5, "reward": 0.5, "place": 2}"#,
            r#"{"arm": "b", "probability": 0.5, "reward": 0.5, "place": 2}"#,
        ];
        let value = evaluate(&LOG, &policy).expect("readable");
        assert_eq!((value.ips.value, value.snips.value, value.direct.value), (0.5, 0.5, 0.5));
        assert_eq!((value.weight_max, value.effective_rows, value.doubly_robust.value), (2.0, 2.0, 0.5));
        assert!(describe(&value).starts_with("not enough data"));
        assert_eq!(to_json(&value)["estimates"]["ips"]["value"], 0.5);
    }

    #[test]
    fn errors_include_the_line_number() {
        let check = |log: &[&str], policy: &[&str], expected: &str| {
            let error = evaluate(log, policy).expect_err("the input is invalid");
            assert!(error.contains(expected), "{error}");
        };
        let always_a = r#"{"arm": "a", "probability": 1}"#;
        check(&["{"], &[always_a], "line 1 is not a JSON object");
        check(&[r#"{"arm": "a", "reward": 1}"#], &[always_a], "line 1 lacks probability");
        check(&[r#"{"arm": "a", "probability": 0, "reward": 1}"#], &[always_a], "with probability 0");
        check(&LOG, &[r#"{"arm": "a", "probability": 0.5}"#], "add up to 0.5");
        check(&LOG, &[r#"{"arm": "a", "probability": 1, "place": 1}"#], "line 3 has place=2");
        check(&LOG, &[always_a, r#"{"arm": "b", "probability": 0, "place": 1}"#], "different features");
    }
}
