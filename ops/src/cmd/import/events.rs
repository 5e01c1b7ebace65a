//! `rapport import events`: imports CloudEvents from NDJSON or a table.
//!
//! Rows are sent in parts, with a checkpoint before each. No customer has more events in a part than a node deduplicates, so an
//! interrupted part can be sent again. History is [grouped](grouping) by customer first, across its files.

mod checkpoint;
mod event_counts;
mod grouping;

use super::check::{self, check_with, require_pass};
use super::opened_file::OpenedFile;
use super::preview::preview_rows;
use super::rejects::{Rejects, check_is_other_file};
use super::send::{ImportRoute, RowSource, SendPart, TransferArgs, send_parts};
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, print_status};
use checkpoint::{Checkpoint, Position};
use clap::Args;
use event_counts::{EventCounts, events_per_customer_max};
use grouping::RowsBySubject;
use node_api::import_checks::{ImportCheckAnswer, ImportSample};
use node_api::import_parts::LIST_LEN_MAX;
use node_api::url::encode;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use playbook::base::limits::EVENT_IDS_MAX;
use std::path::{Path, PathBuf};

pub const EVENTS_HELP: &str = "\
Ends with `N in = A accepted + D duplicate + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous.

A table has the columns subject (the customer), id, type, source and time; every other one is a field of \
the event's data.

Repeating an import is harmless: a node deduplicates events for 48 hours, and after that stops a file that it has \
imported before. With --force, its events count twice. An interrupted import resumes if you repeat its command.";

/// The event ids that a part may add to one customer. The rest of what a node keeps is for live events and the customer's other ids.
const PART_IDS_MAX: usize = EVENT_IDS_MAX / 4;
const ROUTE: ImportRoute = ImportRoute::EVENTS;

/// `rapport import events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// JSON lines (.ndjson) or a table (.csv, .tsv, .txt, .xlsx, .parquet), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path(), value_name = "FILE", required = true)]
    pub files: Vec<PathBuf>,
    /// The events enter no journey. Default: for each file, whether most of its rows are over 35 days old
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub history: Option<bool>,
    /// Fill only these tags from the events, and touch nothing else
    #[arg(long, value_name = "TAG,...")]
    pub only: Option<String>,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

/// Sends the files in order, and stops at the first that fails.
pub fn run(args: &EventsArgs) -> Result<(), Failure> {
    let mapping = args.transfer.table.read_mapping()?;
    if args.transfer.dry_run {
        let format = OutputFormat::from_json_flag(args.transfer.call.json);
        return args.files.iter().try_for_each(|path| preview_rows(&mut open(path, &mapping, args)?, format));
    }
    if let Some(rejects) = &args.transfer.rejects {
        args.files.iter().try_for_each(|path| check_is_other_file(rejects, path))?;
    }

    let checkpoint = Checkpoint::read(args)?;
    let first_file = checkpoint.found.map_or(0, |position| position.first_file);
    let mut import =
        Import { args, mapping, checkpoint, rejects: None, next_file: first_file, checked_ahead: None };
    while import.next_file < args.files.len() {
        let file = import.take_file()?;
        if file.is_history && file.sample.is_some() {
            import.send_grouped(file)?;
        } else {
            import.send_in_order(file)?;
        }
    }
    import.checkpoint.delete()
}

fn open(path: &Path, mapping: &Mapping, args: &EventsArgs) -> Result<OpenedFile, Failure> {
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = vec![("specversion", "1.0".to_owned()), ("source", source)];
    let schema = TableSchema { defaults, ..TableSchema::plain(RowKind::Events) };
    let file = args.transfer.open_declared(path, mapping, schema)?;
    print_status(&file);
    Ok(file)
}

/// One run of the command.
struct Import<'a> {
    args: &'a EventsArgs,
    mapping: Mapping,
    checkpoint: Checkpoint,
    /// Of all files, in the format of the first.
    rejects: Option<Rejects>,
    next_file: usize,
    /// That file, if it was checked to find the end of the history.
    checked_ahead: Option<Result<CheckedFile, Failure>>,
}

/// A file that has passed its check.
struct CheckedFile {
    ix: usize,
    file: OpenedFile,
    /// `None` for a pipe.
    sample: Option<ImportSample>,
    is_history: bool,
    /// Whether it was imported before, other than by the run that this one resumes.
    is_repeat: bool,
    /// What is added to its line numbers.
    line_offset: u64,
}

impl Import<'_> {
    fn take_file(&mut self) -> Result<CheckedFile, Failure> {
        let file = self.checked_ahead.take().unwrap_or_else(|| self.check_file(self.next_file));
        self.next_file += 1;
        file
    }

    /// Takes the next file if it belongs to the same history.
    fn take_history_after(&mut self, position: Position, contents: &[String]) -> Option<CheckedFile> {
        let count_max =
            self.checkpoint.resumed_at(position.first_file).map_or(LIST_LEN_MAX, |found| found.file_count);
        if self.next_file == self.args.files.len() || contents.len() == count_max {
            return None;
        }

        let is_new = |sample: &ImportSample| !contents.contains(&sample.content);
        match self.check_file(self.next_file) {
            Ok(file) if file.is_history && file.sample.as_ref().is_some_and(is_new) => {
                self.next_file += 1;
                Some(file)
            }
            other => {
                self.checked_ahead = Some(other);
                None
            }
        }
    }

    fn check_file(&mut self, ix: usize) -> Result<CheckedFile, Failure> {
        let EventsArgs { files, history, only, transfer } = self.args;
        let file = open(&files[ix], &self.mapping, self.args)?;
        let sample = file.sample(RowKind::Events, &self.mapping)?;
        let answer =
            sample.as_ref().map(|sample| self.check(sample, file.path())).transpose()?.unwrap_or_default();

        // Files age between two runs, and their parts must stay the same.
        let resumed = self.checkpoint.resumed_at(ix);
        let is_old = resumed.map_or(answer.is_history, |position| position.is_history);
        if is_old && history.is_none() && only.is_none() {
            print_status(
                &"note: most rows are over 35 days old, so the file is history and enters no journey",
            );
        }

        let rejects = match &mut self.rejects {
            Some(rejects) => rejects,
            none => {
                none.insert(Rejects::open(transfer.rejects.as_deref(), file.path(), file.rejects_format())?)
            }
        };
        let line_offset =
            if files.len() > 1 { rejects.add_file(file.path(), &file.rejects_format())? } else { 0 };
        let is_repeat = answer.first_imported_at.is_some() && resumed.is_none() && !transfer.force;
        let is_history = only.is_some() || history.unwrap_or(is_old);
        Ok(CheckedFile { ix, file, sample, is_history, is_repeat, line_offset })
    }

    fn check(&self, sample: &ImportSample, path: &Path) -> Result<ImportCheckAnswer, Failure> {
        let answer = check_with(sample, ROUTE, &self.args.transfer, &self.only_parameter())?;
        require_pass(&answer, path).map(|()| answer)
    }

    /// A new part begins whenever a customer has filled one.
    fn send_in_order(&mut self, mut checked: CheckedFile) -> Result<(), Failure> {
        // Counting reads the whole file, and matters only for a repeat.
        if let Some(sample) = checked.sample.as_mut().filter(|_| checked.is_repeat) {
            sample.events_per_customer_max = events_per_customer_max(&mut checked.file)?;
            self.check(sample, checked.file.path())?;
        }

        let position = self.first_position(&checked);
        let source = RowSource::from_file(&checked.file);
        let part_events_max = self.part_events_max();
        let (rows, bar) = checked.file.rows()?;
        let mut rows = rows.map(|row| row.map(|row| row.with_line_offset(checked.line_offset))).peekable();

        self.send(&source, checked.sample.as_ref(), position, |checkpoint, send| {
            let mut part = 0;
            let mut result = Ok(());
            while result.is_ok() && rows.peek().is_some() {
                let mut counts = EventCounts::default();
                let fits = &mut |row: &std::io::Result<Row>| counts.add(row) <= part_events_max;
                let mut rows_of_part = std::iter::from_fn(|| rows.next_if(&mut *fits));
                if Some(part) < position.part {
                    rows_of_part.for_each(drop);
                } else {
                    let saved = checkpoint.save(Position { part: Some(part), ..position });
                    result = saved.and_then(|()| send(&mut rows_of_part));
                }
                part += 1;
            }
            bar.finish_and_clear();
            result
        })
    }

    /// Sends this file and the history that follows it as one import.
    fn send_grouped(&mut self, first: CheckedFile) -> Result<(), Failure> {
        let mut position = self.first_position(&first);
        let mut source = RowSource::from_file(&first.file);
        let first_sample = first.sample.clone();
        let mut by_subject = RowsBySubject::default();
        let mut contents = Vec::new();
        let mut repeat = None;

        let mut next = Some(first);
        while let Some(mut checked) = next {
            source.assumes_utc |= checked.file.assumes_utc();
            source.rejected_count += self.spill(&mut checked, &mut by_subject)?;
            let sample = checked.sample.unwrap_or_default();
            contents.push(sample.content.clone());
            repeat = repeat.or(checked.is_repeat.then_some((sample, checked.ix)));
            next = self.take_history_after(position, &contents);
        }
        if contents.len() < position.file_count {
            let missing =
                Failure::Failed("the interrupted import can't resume without all of its files".to_owned());
            return self.take_file().and(Err(missing));
        }

        let grouped = by_subject.group(&self.args.transfer.call.client())?;
        if let Some((sample, ix)) = repeat {
            let events_per_customer_max = grouped.events_per_subject_max;
            self.check(&ImportSample { events_per_customer_max, ..sample }, &self.args.files[ix])?;
        }
        position = Position { file_count: contents.len(), part: position.part.or(Some(0)), ..position };
        // First, or the next run would take these files for a repeat.
        self.checkpoint.save(position)?;
        if contents.len() > 1 {
            source.name = format!("{} and {} more", source.name, contents.len() - 1);
            self.checkpoint.remember_files(contents, self.args.only.clone())?;
        }

        let part_events_max = self.part_events_max();
        self.send(&source, first_sample.as_ref(), position, |checkpoint, send| {
            let begin = |part| checkpoint.save(Position { part: Some(part), ..position });
            grouped.send(part_events_max, position.part.unwrap_or(0), begin, send)
        })
    }

    /// Returns how many rows it has rejected.
    fn spill(&mut self, checked: &mut CheckedFile, by_subject: &mut RowsBySubject) -> Result<u64, Failure> {
        let rejects = self.rejects.as_mut().expect("the check of a file opens it");
        let (rows, bar) = checked.file.rows()?;
        let mut rejected_count = 0;
        for row in rows {
            let row = row.map_err(|error| file_failure("read", checked.file.path(), &error))?;
            match row.with_line_offset(checked.line_offset) {
                Row::Ready(row) => by_subject.add(&row)?,
                Row::Rejected(reject) => {
                    rejects.record(&reject)?;
                    rejected_count += 1;
                }
            }
        }
        bar.finish_and_clear();
        Ok(rejected_count)
    }

    fn send(
        &mut self,
        source: &RowSource,
        sample: Option<&ImportSample>,
        position: Position,
        feed: impl FnOnce(&Checkpoint, &mut SendPart<'_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let EventsArgs { history, transfer, .. } = self.args;
        let history = history.or(position.is_history.then_some(true));
        let history = history.map_or_else(String::new, |history| format!("&history={history}"));
        let query = check::query(sample, transfer) + &history + &self.only_parameter();

        let rejects = self.rejects.as_mut().expect("the check of a file opens it");
        let (counts, result) =
            send_parts(source, ROUTE, &query, transfer, rejects, |send| feed(&self.checkpoint, send));
        result?;

        // Its rejected rows are in all of its parts, so the next run begins with the first.
        let restart = |failure| self.checkpoint.save(Position { part: None, ..position }).and(Err(failure));
        transfer.check_rejected(&counts).or_else(restart)
    }

    fn first_position(&self, file: &CheckedFile) -> Position {
        let new = Position { first_file: file.ix, file_count: 1, is_history: file.is_history, part: None };
        self.checkpoint.resumed_at(file.ix).unwrap_or(new)
    }

    /// An event takes an id for each tag that it fills.
    fn part_events_max(&self) -> u32 {
        let tag_count = self.args.only.as_ref().map_or(1, |tags| tags.split(',').count());
        (PART_IDS_MAX / tag_count).max(1) as u32
    }

    fn only_parameter(&self) -> String {
        self.args.only.as_ref().map_or_else(String::new, |tags| format!("&only={}", encode(tags)))
    }
}
