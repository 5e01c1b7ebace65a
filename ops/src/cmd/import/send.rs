//! Sends an import file to the node and prints the row totals.

use super::declared_types::{self, built_in_schema};
use super::history;
use super::opened_file::{OpenedFile, Rows};
use super::preview::preview_rows;
use super::rejects::Rejects;
use super::transfer::{self, ChunkResponse, RejectedRow, RowCounts};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use crate::text_file::read_text;
use clap::Args;
use node_api::event::EventsAnswer;
use node_api::import::ImportAnswer;
use node_api::import_history::{ImportCounts, ImportSummary};
use node_api::normalisation::UnderstoodWord;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use parking_lot::Mutex;
use serde_json::json;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Flags that control how a table is parsed.
#[derive(Clone, Debug, Default, Args)]
pub struct TableArgs {
    /// Mapping file (YAML) that describes the table's format and columns; anything omitted is detected
    #[arg(long, value_name = "FILE")]
    pub mapping: Option<PathBuf>,
    /// The sheet of a workbook [default: the only visible one that matches]
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
}

impl TableArgs {
    /// The mapping, or an empty one.
    pub fn read_mapping(&self) -> Result<Mapping, Failure> {
        let read = |path: &PathBuf| {
            Mapping::parse(&read_text(path)?)
                .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
        };
        let mapping = self.mapping.as_ref().map(read).transpose()?.unwrap_or_default();
        Ok(Mapping { sheet: self.sheet.clone().or(mapping.sheet), ..mapping })
    }

    /// Like [`Self::read_mapping`], for a file that may have several.
    pub fn read_mappings(&self) -> Result<Vec<Mapping>, Failure> {
        let Some(path) = &self.mapping else { return Ok(vec![self.read_mapping()?]) };
        let mappings = Mapping::parse_all(&read_text(path)?)
            .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
        Ok(mappings
            .into_iter()
            .map(|mapping| Mapping { sheet: self.sheet.clone().or(mapping.sheet), ..mapping })
            .collect())
    }
}

/// Flags shared by the streaming imports.
#[derive(Clone, Debug, Args)]
pub struct TransferArgs {
    #[command(flatten)]
    pub table: TableArgs,
    /// Only show the first rows as they would be stored
    #[arg(long)]
    pub dry_run: bool,
    /// Import the file although a guard would stop it
    #[arg(long)]
    pub force: bool,
    /// File for rejected rows as they came, with line, code and detail: a table when it ends in .csv, else
    /// JSON lines
    #[arg(long, value_name = "FILE")]
    pub rejects: Option<PathBuf>,
    /// Exit with 1 if more than this share of the rows is rejected, such as 0.01 or 1%; the others are still applied [default: only if all are]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub max_rejected: Option<f64>,
    #[command(flatten)]
    pub call: CallArgs,
}

impl TransferArgs {
    /// Opens a file whose rows have fields that the playbook declares.
    pub fn open_declared(
        &self,
        path: &Path,
        mapping: &Mapping,
        schema: TableSchema,
    ) -> Result<OpenedFile, Failure> {
        let client = self.call.client();
        OpenedFile::open_declared(path, mapping, schema, &|schema| {
            Ok(declared_types::schema(&client, schema.kind)?)
        })
    }

    /// Applies `--max-rejected` to a completed import.
    pub fn check_rejected(&self, counts: &RowCounts) -> Result<(), Failure> {
        if self.max_rejected.is_none() && counts.rows > 0 && counts.rejected == counts.rows {
            let message = "every row was rejected; correct the file or its mapping, or accept that with --max-rejected 100%";
            return Err(Failure::Failed(message.to_owned()));
        }
        if self.max_rejected.is_some_and(|share| share < counts.rejected as f64 / counts.rows.max(1) as f64) {
            return Err(Failure::Failed(format!(
                "{} of {} rows were rejected, more than --max-rejected allows; the others were imported",
                format_count(counts.rejected),
                format_count(counts.rows)
            )));
        }
        Ok(())
    }
}

fn parse_share(text: &str) -> Result<f64, &'static str> {
    let (number, whole) = text.strip_suffix('%').map_or((text, 1.0), |percent| (percent, 100.0));
    let share = number.parse::<f64>().ok().map(|number| number / whole);
    share.filter(|share| (0.0..=1.0).contains(share)).ok_or("write a share from 0 to 1, such as 0.01 or 1%")
}

/// An import endpoint.
#[derive(Clone, Copy, Debug)]
pub struct ImportRoute {
    pub path: &'static str,
    /// The labels for changed and for unchanged rows.
    pub outcomes: [&'static str; 2],
}

impl ImportRoute {
    /// The endpoint for events.
    pub const EVENTS: Self = ImportRoute { path: "/v1/imports/events", outcomes: ["accepted", "duplicate"] };

    /// An endpoint that reports rows as applied or unchanged.
    pub const fn import(path: &'static str) -> Self {
        ImportRoute { path, outcomes: ["applied", "unchanged"] }
    }
}

/// Opens a file whose rows have built-in fields only, and no defaults.
pub fn open_built_in(path: &Path, kind: RowKind, args: &TransferArgs) -> Result<OpenedFile, Failure> {
    let mapping = args.table.read_mapping()?;
    OpenedFile::open_declared(path, &mapping, TableSchema::plain(kind), &|_| Ok(built_in_schema(args, kind)?))
}

/// Prints the detected format and sends all rows, or previews the first rows in a dry run.
pub fn send(mut file: OpenedFile, route: ImportRoute, args: &TransferArgs) -> Result<(), Failure> {
    print_status(&file);
    if args.dry_run {
        return preview_rows(&mut file, OutputFormat::from_json_flag(args.call.json));
    }
    let (counts, result) = send_and_count(&mut file, route, "", args, |rows| rows);
    result.and_then(|()| args.check_rejected(&counts))
}

/// Sends all rows, and prints their results and then the totals. `watch` observes the rows.
pub fn send_and_count<R: Iterator<Item = std::io::Result<Row>>>(
    file: &mut OpenedFile,
    route: ImportRoute,
    query: &str,
    args: &TransferArgs,
    watch: impl FnOnce(Rows) -> R,
) -> (RowCounts, Result<(), Failure>) {
    let header = file.write_by_position().map(|header| header + "\n");
    let opened = Rejects::open(args.rejects.as_deref(), file.path(), file.rejects_format());
    let ((rows, bar), mut rejects) = match opened.and_then(|rejects| Ok((file.rows()?, rejects))) {
        Ok(opened) => opened,
        Err(failure) => return (RowCounts::default(), Err(failure)),
    };

    let source = RowSource { header, ..RowSource::from_file(file) };
    send_parts(&source, route, query, args, &mut rejects, |send| {
        let result = send(&mut watch(rows));
        bar.finish_and_clear();
        result
    })
}

/// Where the rows of one import come from.
pub struct RowSource {
    /// For the list of imports.
    pub name: String,
    /// The line that precedes the rows of each request.
    pub header: Option<String>,
    pub assumes_utc: bool,
    /// The rows that were rejected before any was sent.
    pub rejected_count: u64,
}

impl RowSource {
    pub fn from_file(file: &OpenedFile) -> RowSource {
        let name = history::name_of(file.path());
        RowSource { name, header: None, assumes_utc: file.assumes_utc(), rejected_count: 0 }
    }
}

/// Sends some rows, and returns once all have their response.
pub type SendPart<'a> = dyn FnMut(&mut dyn Iterator<Item = std::io::Result<Row>>) -> Result<(), Failure> + 'a;

/// Like [`send_and_count`], for the rows that `feed` sends, one part after the other.
pub fn send_parts(
    source: &RowSource,
    route: ImportRoute,
    query: &str,
    args: &TransferArgs,
    rejects: &mut Rejects,
    feed: impl FnOnce(&mut SendPart<'_>) -> Result<(), Failure>,
) -> (RowCounts, Result<(), Failure>) {
    let ImportRoute { path, outcomes } = route;
    let url = format!("{path}?{query}");
    let header = &source.header;
    let (client, format) = args.call.client_and_format();
    let normalized = Mutex::new(NormalizedValues::default());
    let unmatched = AtomicU64::new(0);
    let waiting = Mutex::new(WaitingReturns::default());
    let totals = Mutex::new(ImportCounts::default());
    let started = history::report_start(&client, route, &source.name);

    let deliver = |rows: &[u8]| {
        let lines = &[header.as_deref().unwrap_or_default().as_bytes(), rows].concat();
        let row = |index: u64, code, detail, retryable| RejectedRow {
            index: (index as usize).wrapping_sub(usize::from(header.is_some())),
            code,
            detail,
            retryable,
        };

        if path == ImportRoute::EVENTS.path {
            let response = client.post_lines::<EventsAnswer>(&url, lines)?.into_inner();
            totals.lock().merge(ImportCounts::from(&response));
            let EventsAnswer { accepted, duplicate, rejected, .. } = response;
            let rejected = rejected
                .into_iter()
                .map(|reject| row(reject.index, reject.code, reject.detail, reject.retryable));
            return Ok(ChunkResponse {
                changed: accepted,
                unchanged: duplicate,
                rejected: rejected.collect(),
            });
        }

        let response = client.post_lines::<ImportAnswer>(&url, lines)?.into_inner();
        unmatched.fetch_add(response.unmatched, Ordering::Relaxed);
        totals.lock().merge(ImportCounts::from(&response));
        normalized.lock().add(&response);
        waiting.lock().add(&response, lines);
        let rejected = response
            .rejected
            .into_iter()
            .map(|reject| row(reject.index, reject.code, reject.detail, reject.retryable));
        Ok(ChunkResponse {
            changed: response.applied,
            unchanged: response.unchanged,
            rejected: rejected.collect(),
        })
    };

    let mut counts =
        RowCounts { rows: source.rejected_count, rejected: source.rejected_count, ..RowCounts::default() };
    let result = feed(&mut |rows| {
        let (part, result) = transfer::run(rows, &deliver, rejects);
        counts.add(part);
        result
    });
    let result = result.and(rejects.finish());

    let normalized = normalized.into_inner();
    let unmatched = unmatched.into_inner();
    // The node counts retried rows again, and never sees those rejected here.
    let totals = ImportCounts { rejected: counts.rejected, ..totals.into_inner() };
    history::report(&client, &ImportSummary { finished: result.is_ok(), counts: totals, ..started });

    if let Some(advice) = rejects.causes.advice(counts.rows) {
        print_status(&advice);
    }
    if unmatched > 0 {
        print_status(&format_args!(
            "{} opt-outs match no known customer, and are stored under their ids. If the file names \
             addresses rather than customer ids, use `rapport import blocklist`",
            format_count(unmatched)
        ));
    }
    let waiting = waiting.into_inner();
    if waiting.count > 0 {
        print_status(&waiting);
    }
    match format {
        OutputFormat::Text => {
            print(&summary(&counts, outcomes));
            print_effects(&totals);
            print_status(&format_args!("customers created: {}", format_count(totals.created)));
            if normalized.rows > 0 {
                print_status(&normalized);
            }
        }
        OutputFormat::Json => {
            let mut report = json_report(&counts, outcomes, &totals, &normalized, unmatched);
            if waiting.count > 0 {
                report["waiting_count"] = waiting.count.into();
            }
            if source.assumes_utc {
                report["assumed_zone"] = "UTC".into();
            }
            print_json(&report);
        }
    }

    let result = result.map_err(|failure| {
        Failure::Failed(format!(
            "{failure}\nthe import stopped at row {}; {} rows sent were not acknowledged and may or may \
             not be applied. Run it again{}: what was applied already will not be applied twice",
            format_count(counts.rows),
            format_count(counts.unacknowledged()),
            match path {
                "/v1/imports/events" => " within 48 hours",
                _ => "",
            },
        ))
    });
    (counts, result)
}

/// The returns that match no purchase.
#[derive(Default)]
struct WaitingReturns {
    count: u64,
    /// The first ones, as they were sent.
    shown: Vec<String>,
}

impl WaitingReturns {
    const SHOWN_MAX: usize = 20;

    fn add(&mut self, response: &ImportAnswer, lines: &[u8]) {
        self.count += response.waiting_count;
        let listed = response.waiting.iter().take(Self::SHOWN_MAX - self.shown.len());
        let sent = listed.filter_map(|line| lines.split(|byte| *byte == b'\n').nth(line.index as usize));
        self.shown.extend(sent.map(|line| String::from_utf8_lossy(line).into_owned()));
    }
}

impl fmt::Display for WaitingReturns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "returns that match no purchase, and wait for it: {}", format_count(self.count))?;
        self.shown.iter().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

/// The totals as JSON. Counts that most imports lack are left out when they are zero.
fn json_report(
    counts: &RowCounts,
    outcomes: [&str; 2],
    totals: &ImportCounts,
    normalized: &NormalizedValues,
    unmatched: u64,
) -> serde_json::Value {
    let mut report = json!({
        "in": counts.rows, outcomes[0]: counts.changed, outcomes[1]: counts.unchanged,
        "rejected": counts.rejected, "unanswered": counts.unacknowledged(), "created": totals.created,
    });
    if normalized.rows > 0 {
        report["understood_count"] = normalized.rows.into();
        report["understood"] = json!(normalized.examples);
    }

    let subsets = [
        ("unmatched", unmatched),
        ("older_than_stored", totals.older_than_stored),
        ("granted", totals.granted),
        ("withdrawn", totals.withdrawn),
        ("opt_outs_undone", totals.opt_outs_undone),
    ];
    for (name, count) in subsets {
        if count > 0 {
            report[name] = count.into();
        }
    }
    report
}

/// Prints the subsets of the applied and unchanged rows.
fn print_effects(totals: &ImportCounts) {
    if totals.granted + totals.withdrawn > 0 {
        print_status(&format_args!(
            "consents: {} granted, {} withdrawn",
            format_count(totals.granted),
            format_count(totals.withdrawn)
        ));
    }
    if totals.granted + totals.opt_outs_undone > 0 {
        print_status(&format_args!(
            "opt-outs undone by a later grant: {}",
            format_count(totals.opt_outs_undone)
        ));
    }
    if totals.older_than_stored > 0 {
        print_status(&format_args!(
            "older than stored: {}. The stored values still apply; to replace them, import these rows with a later time",
            format_count(totals.older_than_stored)
        ));
    }
}

/// `1,000 in = 990 applied + 8 unchanged + 2 rejected`
fn summary(counts: &RowCounts, outcomes: [&str; 2]) -> String {
    let mut text = format!(
        "{} in = {} {} + {} {} + {} rejected",
        format_count(counts.rows),
        format_count(counts.changed),
        outcomes[0],
        format_count(counts.unchanged),
        outcomes[1],
        format_count(counts.rejected),
    );
    if counts.unacknowledged() > 0 {
        text.push_str(&format!(" + {} without an answer", format_count(counts.unacknowledged())));
    }
    text
}

/// Counts rows with values that the node normalised, such as channel `SMS` to `sms`.
#[derive(Debug, Default)]
struct NormalizedValues {
    rows: u64,
    /// Distinct examples.
    examples: Vec<UnderstoodWord>,
}

/// Maximum examples printed.
const EXAMPLES_MAX: usize = 10;

impl NormalizedValues {
    fn add(&mut self, response: &ImportAnswer) {
        self.rows += response.understood_count;
        for normalized in &response.understood {
            if self.examples.len() < EXAMPLES_MAX && !self.examples.contains(normalized) {
                self.examples.push(normalized.clone());
            }
        }
    }
}

/// `3 rows have values that were interpreted as other values: channel "SMS" as sms`
impl fmt::Display for NormalizedValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let example = |normalized: &UnderstoodWord| {
            format!("{} {} as {}", normalized.field, json!(normalized.written), normalized.counts_as)
        };
        let examples: Vec<String> = self.examples.iter().map(example).collect();
        write!(
            f,
            "{} rows have values that were interpreted as other values: {}",
            format_count(self.rows),
            examples.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn summary_accounts_for_all_rows() {
        let counts = RowCounts { rows: 1_003, changed: 990, unchanged: 8, rejected: 2 };
        let text = summary(&counts, ["applied", "unchanged"]);
        assert_eq!(text, "1,003 in = 990 applied + 8 unchanged + 2 rejected + 3 without an answer");
    }

    #[test]
    fn normalized_values_are_counted_with_distinct_examples() {
        let mut normalized = NormalizedValues::default();
        let sms = json!({"field": "channel", "written": "SMS ", "as": "sms"});
        normalized.add(&fixture(json!({"applied": 3})));
        normalized.add(&fixture(json!({"understood_count": 2, "understood": [sms]})));
        normalized.add(&fixture(json!({"understood_count": 1, "understood": [sms]})));
        let expected = "3 rows have values that were interpreted as other values: channel \"SMS \" as sms";
        assert_eq!(normalized.to_string(), expected);
    }
}
