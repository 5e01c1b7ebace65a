//! Trains predictions from files of events, and writes their trees into the playbook's directory.
//!
//! No file of tags is read. Its values are of today, and would tell an earlier cut-off what happened after it.

use super::PredictArgs;
use super::coverage::Coverage;
use super::rows::{self, PlayedPart};
use crate::clock;
use crate::cmd::playbook::files;
use crate::cmd::sample_files::{ProfileFiles, compile_directory};
use crate::error::{Failure, file_failure};
use crate::output::{Show, format_count, print_status};
use engine::measurement::predictions::row_tags;
use engine::state::measurement::frozen_rows::FrozenRow;
use learning::binary_features::value_of;
use node_analytics::predictions::report::{Findings, trees_edit};
use node_api::playbook_edit::ItemEdit;
use node_api::prediction::{PredictionAnswer, PredictionsAnswer, TreesAnswer};
use node_playbooks::files::edits::apply_all;
use node_simulator::playback::Sample;
use playbook::outcomes::OutcomeSource;
use playbook::predictions::{Prediction, TrainedModel};
use playbook::{Playbook, Timestamp};
use std::collections::BTreeMap;
use std::path::Path;
use training::prediction::{Example, Period, TrainingSet, Trees, train as train_trees};

/// A prediction after its training.
struct Trained<'a> {
    prediction: &'a Prediction,
    /// Where its files end.
    end: Timestamp,
    findings: Findings,
    trees: Option<Trees>,
}

pub fn train(dir: &Path, args: &PredictArgs) -> Result<PredictionsAnswer, Failure> {
    let playbook = compile_directory(dir)?;
    let is_chosen = |prediction: &&Prediction| args.model.as_ref().is_none_or(|id| **id == *prediction.id);
    if !playbook.predictions.iter().any(|prediction| is_chosen(&prediction)) {
        let example = "models: [{id: lapse_risk, predicts: lapsed}]";
        return Err(Failure::Usage(format!(
            "{} has no such model with predicts; add one, as in `{example}`",
            dir.display()
        )));
    }

    let profiles = ProfileFiles { consents: args.consents.clone(), ..ProfileFiles::default() };
    let sample = args.files.read(&playbook, args.sample as usize, &profiles)?;
    if !args.consents.is_empty() && !sample.has_consents {
        return Err(Failure::Usage(
            "the files of --consents have no rows, so nobody consents to profiling".to_owned(),
        ));
    }
    let playbook = sample.adapt(playbook);
    let coverage = Coverage::new(&sample, &playbook);
    let chosen = Vec::from_iter(playbook.predictions.iter().filter(is_chosen));
    describe_files(&sample, &coverage, &chosen, &playbook);

    let end_of = |prediction| coverage.outcome_days(prediction)[1].start(&playbook.tenant.zone);
    let with_end =
        |prediction| (prediction, [coverage.cut_offs(prediction), vec![end_of(prediction)]].concat());
    let parts = rows::play(&playbook, &sample, &Vec::from_iter(chosen.iter().copied().map(with_end)));
    warn_of_rejected_rows(&sample, &parts);

    let train_one = |prediction| train_one(prediction, end_of(prediction), &parts, &coverage, &playbook);
    let trained = Vec::from_iter(chosen.into_iter().map(train_one));
    let edits = trained
        .iter()
        .filter_map(|trained| Some(trees_edit(&trained.prediction.id, trained.trees.as_ref()?)));
    write_trees(dir, &Vec::from_iter(edits))?;
    if let Some(path) = &args.scores {
        std::fs::write(path, scores_csv(&trained, &parts))
            .map_err(|error| file_failure("write", path, &error))?;
    }
    Ok(PredictionsAnswer {
        predictions: trained.into_iter().map(|trained| trained.into_answer(&playbook)).collect(),
    })
}

fn describe_files(sample: &Sample, coverage: &Coverage<'_>, chosen: &[&Prediction], playbook: &Playbook) {
    let [first, last] =
        [sample.first_event_at, sample.last_event_at].map(|at| at.local_date(&playbook.tenant.zone));
    print_status(&format_args!(
        "learning from {} customers, {first} to {last}",
        format_count(sample.customers.len() as u64)
    ));
    if !sample.has_consents {
        print_status(
            &"note: everybody in the files is taken to consent to profiling; --consents leaves out those who do not",
        );
    }

    for prediction in chosen {
        let (id, outcome) = (&prediction.id, &prediction.target.outcome);
        for kind in coverage.missing_events(prediction) {
            print_status(&format_args!(
                "warning: {id}: the files have no event {kind}, on which {outcome} depends"
            ));
        }
        for tag in coverage.missing_tags(prediction) {
            print_status(&format_args!(
                "note: {id} depends on the imported tag {tag}, which counts as missing"
            ));
        }
        let source = playbook.results.outcome(outcome).map(|outcome| &outcome.source);
        if matches!(source, Some(OutcomeSource::Purchases | OutcomeSource::Refunds)) {
            print_status(&format_args!(
                "warning: {id}: {outcome} counts imported purchases, so only the node can train it"
            ));
        }
    }
}

fn warn_of_rejected_rows(sample: &Sample, parts: &[PlayedPart]) {
    let mut by_code: BTreeMap<&str, (u64, &str)> = BTreeMap::new();
    for (code, count, example) in
        parts.iter().map(|part| &part.rejected).chain([&sample.rejected]).flat_map(|rejected| rejected.iter())
    {
        by_code.entry(code).or_insert((0, example)).0 += count;
    }
    for (code, (count, example)) in by_code {
        print_status(&format_args!(
            "warning: {} rows were rejected as {code}, such as {}",
            format_count(count),
            example.show()
        ));
    }
}

fn train_one<'a>(
    prediction: &'a Prediction,
    end: Timestamp,
    parts: &[PlayedPart],
    coverage: &Coverage<'_>,
    playbook: &Playbook,
) -> Trained<'a> {
    let gaps = Vec::from_iter(
        row_tags(prediction, playbook).into_iter().map(|tag| (tag, coverage.gap(tag, prediction))),
    );
    let inputs = Vec::from_iter(gaps.iter().filter(|(_, gap)| gap.is_none()).map(|(tag, _)| *tag));

    let examples = |at: Timestamp| {
        let rows =
            parts.iter().flat_map(|part| part.rows.values().filter_map(|rows| row_at(rows, prediction, at)));
        let example = |row: &FrozenRow| {
            Some(Example { label: row.label(prediction.target.measure)?, tags: row.tags.clone() })
        };
        Vec::from_iter(rows.filter_map(example))
    };
    let is_covered =
        |at: &Timestamp| inputs.iter().all(|tag| coverage.gap_at(*tag, *at, prediction).is_none());
    let cut_offs = coverage.cut_offs(prediction).into_iter().filter(is_covered);
    let set = TrainingSet {
        periods: cut_offs.map(|cut_off| Period { cut_off, examples: examples(cut_off) }).collect(),
        present: examples(end).into_iter().map(|example| example.tags).collect(),
        inputs,
    };

    let training = train_trees(prediction, playbook, set);
    let mut findings = Findings::new(&training, prediction, playbook);
    for (tag, gap) in gaps {
        gap.iter().for_each(|gap| findings.leave_out(tag, gap.explanation(), playbook));
    }
    Trained { prediction, end, findings, trees: training.trees }
}

fn row_at<'a>(rows: &'a [FrozenRow], prediction: &Prediction, at: Timestamp) -> Option<&'a FrozenRow> {
    rows.iter().find(|row| row.cut_off == at && row.model == prediction.id)
}

fn write_trees(dir: &Path, edits: &[ItemEdit]) -> Result<(), Failure> {
    if edits.is_empty() {
        return Ok(());
    }
    let before = files::read(dir)?;
    let after = apply_all(before.clone(), edits).map_err(|problem| Failure::Failed(problem.to_string()))?;
    for (name, text) in after.iter().filter(|file| !before.contains(file)) {
        let path = dir.join(name);
        std::fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
        print_status(&format_args!("wrote {}", path.display()));
    }
    print_status(&format_args!("next: rapport playbook apply {}", dir.display()));
    Ok(())
}

/// A column for each model. A customer who has reached the predicted stage has no score.
fn scores_csv(trained: &[Trained<'_>], parts: &[PlayedPart]) -> String {
    let line = |cells: Vec<String>| node_tables::cells::csv_line(&cells.into()) + "\n";
    let ids = trained.iter().map(|trained| trained.prediction.id.to_string());
    let mut text = line(std::iter::once("customer".to_owned()).chain(ids).collect());

    for (customer, rows) in parts.iter().flat_map(|part| &part.rows).filter(|(_, rows)| !rows.is_empty()) {
        let score = |trained: &Trained<'_>| {
            let row = row_at(rows, trained.prediction, trained.end).filter(|row| row.earlier_moves <= 0)?;
            trained.model()?.score(|tag| value_of(&row.tags, tag))
        };
        let scores =
            trained.iter().map(|trained| score(trained).map(|score| score.to_string()).unwrap_or_default());
        text += &line(std::iter::once(customer.as_str().to_owned()).chain(scores).collect());
    }
    text
}

impl Trained<'_> {
    /// The new trees, or else those that the directory has.
    fn model(&self) -> Option<&TrainedModel> {
        self.trees.as_ref().map(|trees| &trees.model).or(self.prediction.trained.as_ref())
    }

    fn into_answer(self, playbook: &Playbook) -> PredictionAnswer {
        let trees = self.model().map(TreesAnswer::from_model);
        let findings = match self.trees {
            Some(_) => {
                self.findings.concluded("written", "They were trained again with that period, and written.")
            }
            None => self.findings,
        };
        PredictionAnswer {
            trees,
            training: Some(findings.into_answer(clock::now())),
            ..PredictionAnswer::new(self.prediction, playbook)
        }
    }
}
