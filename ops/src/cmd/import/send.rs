//! From a file to the node, and the account of all rows at the end.

use super::opened_file::{OpenedFile, Rows};
use super::preview::preview_rows;
use super::rejects::Rejects;
use super::transfer::{self, ChunkAnswer, RejectedRow, RowCounts};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, format_count, print, print_json, say};
use crate::text_file::read_text;
use clap::Args;
use node_api::event::EventsAnswer;
use node_api::import::ImportAnswer;
use node_api::normalisation::UnderstoodWord;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use parking_lot::Mutex;
use serde_json::json;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

/// How a table is read.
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
                .map_err(|what| Failure::Usage(format!("{}: {what}", path.display())))
        };
        let mapping = self.mapping.as_ref().map(read).transpose()?.unwrap_or_default();
        Ok(Mapping { sheet: self.sheet.clone().or(mapping.sheet), ..mapping })
    }
}

/// How a file is read, how its rows travel and where rejected ones go.
#[derive(Clone, Debug, Args)]
pub struct TransferArgs {
    #[command(flatten)]
    pub table: TableArgs,
    /// Only show the first rows as they would be stored
    #[arg(long)]
    pub dry_run: bool,
    /// File for rejected rows as they came, with line, code and detail: a table when it ends in .csv, else
    /// JSON lines
    #[arg(long, value_name = "FILE")]
    pub rejects: Option<PathBuf>,
    #[command(flatten)]
    pub call: CallArgs,
}

impl TransferArgs {
    /// The mapping, or an empty one.
    pub fn read_mapping(&self) -> Result<Mapping, Failure> {
        self.table.read_mapping()
    }
}

/// Where rows go, and what the answer calls those that changed something and those that did not.
#[derive(Clone, Copy, Debug)]
pub struct ImportRoute {
    /// The route.
    pub path: &'static str,
    /// The two words.
    pub outcomes: [&'static str; 2],
}

impl ImportRoute {
    /// The route of events.
    pub const EVENTS: Self = ImportRoute { path: "/v1/imports/events", outcomes: ["accepted", "duplicate"] };

    /// A route for imports.
    pub fn import(path: &'static str) -> Self {
        ImportRoute { path, outcomes: ["applied", "unchanged"] }
    }
}

/// Says what was found, and sends all rows or shows the first.
pub fn send(mut file: OpenedFile, to: ImportRoute, args: &TransferArgs) -> Result<(), Failure> {
    say(&file);
    if args.dry_run {
        return preview_rows(&mut file, Shape::of(args.call.json));
    }
    send_and_count(&mut file, to, args, |rows| rows).1
}

/// Sends all rows, and prints their results and then the totals. `watch` observes the rows.
pub fn send_and_count<R: Iterator<Item = std::io::Result<Row>>>(
    file: &mut OpenedFile,
    to: ImportRoute,
    args: &TransferArgs,
    watch: impl FnOnce(Rows) -> R,
) -> (RowCounts, Result<(), Failure>) {
    let ImportRoute { path, outcomes } = to;
    let header = file.write_by_position().map(|header| header + "\n");
    let begun = Rejects::open(args.rejects.as_deref(), file.path(), file.rejects_format());
    let ((rows, bar), mut rejects) = match begun.and_then(|rejects| Ok((file.rows()?, rejects))) {
        Ok(begun) => begun,
        Err(failure) => return (RowCounts::default(), Err(failure)),
    };
    let (client, shape) = args.call.client_and_format();
    let understood = Mutex::new(UnderstoodWords::default());
    let (unmatched, created) = (AtomicU64::new(0), AtomicU64::new(0));
    let deliver = |rows: &[u8]| {
        let lines = &[header.as_deref().unwrap_or_default().as_bytes(), rows].concat();
        let row = |index: u64, code, detail, retryable| RejectedRow {
            index: (index as usize).wrapping_sub(usize::from(header.is_some())),
            code,
            detail,
            retryable,
        };
        if path == ImportRoute::EVENTS.path {
            let EventsAnswer { accepted, duplicate, rejected, created: new, .. } =
                client.post_lines::<EventsAnswer>(path, lines)?.into_inner();
            created.fetch_add(new.unwrap_or(0), Ordering::Relaxed);
            let rejected =
                rejected.into_iter().map(|one| row(one.index, one.code, one.detail, one.retryable));
            return Ok(ChunkAnswer { changed: accepted, unchanged: duplicate, rejected: rejected.collect() });
        }
        let answer = client.post_lines::<ImportAnswer>(path, lines)?.into_inner();
        unmatched.fetch_add(answer.unmatched, Ordering::Relaxed);
        created.fetch_add(answer.created, Ordering::Relaxed);
        understood.lock().add(&answer);
        let rejected =
            answer.rejected.into_iter().map(|one| row(one.index, one.code, one.detail, one.retryable));
        Ok(ChunkAnswer { changed: answer.applied, unchanged: answer.unchanged, rejected: rejected.collect() })
    };
    let (counts, ended) = transfer::run(watch(rows), &deliver, &mut rejects);
    bar.finish_and_clear();
    let ended = ended.and(rejects.finish());
    let understood = understood.into_inner();
    let (unmatched, created) = (unmatched.into_inner(), created.into_inner());
    if unmatched > 0 {
        say(&format_args!(
            "{} opt-outs match no known customer, and are stored under their ids. If the file names \
             addresses rather than customer ids, use `rapport import blocklist`",
            format_count(unmatched)
        ));
    }
    match shape {
        Shape::Text => {
            print(&summary(&counts, outcomes));
            say(&format_args!("customers created: {}", format_count(created)));
            if understood.rows > 0 {
                say(&understood);
            }
        }
        Shape::Json => {
            let mut told = json!({
                "in": counts.rows, outcomes[0]: counts.changed, outcomes[1]: counts.unchanged,
                "rejected": counts.rejected, "unanswered": counts.unanswered(), "created": created,
            });
            if understood.rows > 0 {
                told["understood_count"] = understood.rows.into();
                told["understood"] = json!(understood.examples);
            }
            if unmatched > 0 {
                told["unmatched"] = unmatched.into();
            }
            if file.assumes_utc() {
                told["assumed_zone"] = "UTC".into();
            }
            print_json(&told);
        }
    }
    let ended = ended.map_err(|failure| {
        Failure::Failed(format!(
            "{failure}\nthe import stopped at row {}; {} rows sent were not acknowledged and may or may \
             not be applied. Run it again{}: what was applied already will not be applied twice",
            format_count(counts.rows),
            format_count(counts.unanswered()),
            match path {
                "/v1/imports/events" => " within 48 hours, with --again if it is refused",
                _ => "",
            },
        ))
    });
    (counts, ended)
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
    if counts.unanswered() > 0 {
        text.push_str(&format!(" + {} without an answer", format_count(counts.unanswered())));
    }
    text
}

/// Rows with words that the node understood differently than they are written.
#[derive(Debug, Default)]
struct UnderstoodWords {
    rows: u64,
    /// Each once.
    examples: Vec<UnderstoodWord>,
}

/// Maximum examples printed.
const EXAMPLES_MAX: usize = 10;

impl UnderstoodWords {
    fn add(&mut self, answer: &ImportAnswer) {
        self.rows += answer.understood_count;
        for word in &answer.understood {
            if self.examples.len() < EXAMPLES_MAX && !self.examples.contains(word) {
                self.examples.push(word.clone());
            }
        }
    }
}

/// `3 rows have words that count otherwise than written: channel "SMS" as sms`
impl fmt::Display for UnderstoodWords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let example =
            |word: &UnderstoodWord| format!("{} {} as {}", word.field, json!(word.written), word.counts_as);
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
    fn the_account_adds_up_in_words() {
        let counts = RowCounts { rows: 1_003, changed: 990, unchanged: 8, rejected: 2 };
        let text = summary(&counts, ["applied", "unchanged"]);
        assert_eq!(text, "1,003 in = 990 applied + 8 unchanged + 2 rejected + 3 without an answer");
    }

    #[test]
    fn words_understood_otherwise_are_counted_with_each_example_once() {
        let mut understood = UnderstoodWords::default();
        let sms = json!({"field": "channel", "written": "SMS ", "as": "sms"});
        understood.add(&fixture(json!({"applied": 3})));
        understood.add(&fixture(json!({"understood_count": 2, "understood": [sms]})));
        understood.add(&fixture(json!({"understood_count": 1, "understood": [sms]})));
        let expected = "3 rows have values that were interpreted as other values: channel \"SMS \" as sms";
        assert_eq!(understood.to_string(), expected);
    }
}
