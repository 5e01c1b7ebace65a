//! `rapport learning predict`: trains the models that predict an outcome, from files or from a node's stored rows.

mod coverage;
mod from_files;
mod rows;

use crate::clock::Stopwatch;
use crate::cmd::flags::CallArgs;
use crate::cmd::sample_files::EventFiles;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, format_count, format_percent, print, print_json};
use clap::Args;
use indicatif::ProgressBar;
use node_api::prediction::{PredictionAnswer, PredictionRunRequest, PredictionsAnswer, ScoresAnswer};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;
use training::prediction::CUSTOMERS_MAX;

pub const PREDICT_HELP: &str = "Examples:
    rapport learning predict playbook --events exports/*.csv --consents consents.csv
    rapport learning predict

Exits with 1 if a model is left without trees.";

pub const PATH: &str = "/v1/learning/predictions";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A training that is slower continues without the command.
const WAIT_MAX: Duration = Duration::from_secs(3_600);

#[derive(Debug, Args)]
#[command(mut_arg("events", |events| events.requires("dir")))]
pub struct PredictArgs {
    /// Learn from files without a node, and write the trees into this playbook directory
    #[arg(requires = "events")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    files: EventFiles,
    /// Files of consents, as for `rapport import consents` [default: everybody consents to profiling]
    #[arg(long, value_name = "FILE", num_args = 1.., requires = "dir")]
    consents: Vec<PathBuf>,
    /// The customers of the files to learn from, at most
    #[arg(long, value_name = "N", default_value_t = CUSTOMERS_MAX as u32, value_parser = clap::value_parser!(u32).range(200..=1_000_000))]
    sample: u32,
    /// Write the sampled customers' scores at the end of the files into this CSV file
    #[arg(long, value_name = "FILE", requires = "dir")]
    scores: Option<PathBuf>,
    /// Only this model
    #[arg(long, value_name = "ID")]
    model: Option<String>,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &PredictArgs) -> Result<(), Failure> {
    let answer = match &args.dir {
        Some(dir) => from_files::train(dir, args)?,
        None => train_at_node(args)?,
    };
    match OutputFormat::from_json_flag(args.call.json) {
        OutputFormat::Json => print_json(&serde_json::json!(answer)),
        OutputFormat::Text => print(&render(&answer)),
    }

    let is_used = |prediction: &PredictionAnswer| {
        prediction.trees.is_some()
            || prediction.training.as_ref().is_some_and(|last| last.result == "submitted")
    };
    if answer.predictions.iter().all(is_used) { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}

fn train_at_node(args: &PredictArgs) -> Result<PredictionsAnswer, Failure> {
    let client = args.call.client();
    client.post::<PredictionsAnswer>(PATH, &PredictionRunRequest { model: args.model.clone() })?;

    let stopwatch = Stopwatch::start();
    let bar = ProgressBar::new_spinner().with_message("training");
    while stopwatch.elapsed() < WAIT_MAX {
        let mut answer = client.get::<PredictionsAnswer>(PATH)?.into_inner();
        answer.predictions.retain(|prediction| args.model.as_ref().is_none_or(|id| **id == *prediction.id));
        if !answer.predictions.iter().any(|prediction| prediction.is_training) {
            bar.finish_and_clear();
            return Ok(answer);
        }
        bar.tick();
        sleep(POLL_INTERVAL);
    }
    let detail = "the training has not ended after an hour, and continues; check the job `predictions` with `rapport job list`";
    Err(Failure::Failed(detail.into()))
}

pub fn render(answer: &PredictionsAnswer) -> String {
    Vec::from_iter(answer.predictions.iter().map(render_prediction)).join("\n\n")
}

fn render_prediction(prediction: &PredictionAnswer) -> String {
    let PredictionAnswer { id, predicts, days, .. } = prediction;
    let what = if prediction.is_rate() { "probability" } else { "amount" };
    let mut lines = vec![format!("{}: the {what} of {} within {days} days", id.show(), predicts.show())];

    if let Some(training) = &prediction.training {
        lines.push(training.summary.show());
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        training
            .left_out
            .iter()
            .for_each(|input| by_reason.entry(&input.reason).or_default().push(&input.tag));
        lines.extend(
            by_reason
                .iter()
                .map(|(reason, tags)| format!("Left out, as {reason}: {}", tags.join(", ")).show()),
        );
    }

    match &prediction.trees {
        Some(trees) => {
            let shares =
                trees.importance.iter().map(|input| format!("{} {:.0} %", input.tag, input.share * 100.0));
            lines.push(format!("What matters: {}", Vec::from_iter(shares).join(", ")).show());
            lines.extend(trees.check.as_ref().map(|check| render_check(check, prediction)));
        }
        None => lines.push("It has no trees, so nobody has a score.".to_owned()),
    }
    lines.extend(prediction.next_training_at.map(|at| format!("The node trains it next at {}.", at.show())));
    lines.join("\n")
}

fn render_check(check: &ScoresAnswer, prediction: &PredictionAnswer) -> String {
    let format =
        |value: f64| if prediction.is_rate() { format_percent(value) } else { format!("{value:.2}") };
    let mut table = Table::new(&["decile>", "predicted>", "observed>", "lift>"]).indented(2);
    for (ix, decile) in check.deciles.iter().enumerate().rev() {
        table.row([
            (ix + 1).to_string(),
            format(decile.predicted),
            format(decile.observed),
            format!("{:.2}", decile.lift),
        ]);
    }
    format!("Checked on {} customers:\n{table}", format_count(check.customers))
}
