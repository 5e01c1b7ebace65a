//! `rapport store replay`: applies the files of the journal to a restored store, through a node.
//!
//! The files are read twice. The first pass collects the erasures. The second sends all other facts, except consents that an erasure
//! followed: they would bring the customer back. Then one scan of the store finds the erased customers by their hashes.

use crate::client::{Client, pages};
use crate::cmd::flags::{CallArgs, optional_time};
use crate::cmd::node::{node_failure, options_without_flags};
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, print, print_json, print_status};
use clap::Args;
use engine::turn::journal::Erasure;
use node::JournalKey;
use node_api::fact::{FactAnswer, FactPosition};
use node_api::journal::{JournalAnswer, JournalLines, LINES_MAX};
use node_api::scan::{SegmentPage, SegmentQuery};
use node_api::time::Time;
use playbook::{Name, Timestamp};
use serde_json::{Value as Json, json};
use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

/// Approximate maximum size of a request.
const REQUEST_BYTES_MAX: usize = 256 << 10;
/// As many as a node runs at once, so that they share their passes over its files.
const ERASURES_PER_REQUEST: usize = 16;
/// Rejected lines that are printed; the rest is counted.
const SHOWN_MAX: usize = 20;
/// The fact types that are forwarded unchanged.
const FORWARDED_TYPES: [&str; 5] = [
    "rapport.consent",
    "rapport.erasure_request",
    "rapport.revocation",
    "rapport.blocklist",
    "rapport.voucher",
];

/// `rapport store replay`.
#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// The journal: files with one fact per line, in any order
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Skip what was recorded before this time; choose one some minutes before the backup began
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// The nodes' configuration file, for its `journal_key` and `journal_old_keys`
    #[arg(long, env = "RAPPORT_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

/// A fact with its file and line number.
#[derive(Clone)]
struct Line<'a> {
    fact: FactAnswer,
    /// When it was written to the log.
    recorded_at: Timestamp,
    location: (&'a Path, usize),
}

/// Batches journal lines into requests, and accumulates the results.
struct Replay<'a> {
    client: Client,
    since: Option<Time>,
    lines: Vec<String>,
    locations: Vec<(&'a Path, usize)>,
    totals: JournalAnswer,
    rejected: usize,
}

pub fn run(args: &ReplayArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let since = optional_time("--since", args.since.as_deref())?;
    let options = options_without_flags(args.config.as_deref(), std::env::vars());
    let options = options.map_err(|error| node_failure(&error))?;
    let keys = JournalKey::all(&options);
    let erasures = latest_erasures(args, since, &keys)?;
    let erasure_of = |id: &str| {
        keys.iter().filter_map(|key| erasures.get(&key.hash(id))).max_by_key(|line| line.recorded_at)
    };
    let (lines, locations, totals) = Default::default();
    let mut replay = Replay { client: client.clone(), since, lines, locations, totals, rejected: 0 };
    // Consents of customers who registered again under an erased id.
    let mut after_erasure = Vec::new();
    let mut ends_at = None;
    for_each_line(args, since, &mut |line| {
        ends_at = ends_at.max(line.as_ref().ok().map(|line| line.recorded_at));
        match line {
            Ok(line) if !FORWARDED_TYPES.contains(&&*line.fact.kind) => {}
            Ok(line) => match line.fact.subject.as_deref().and_then(erasure_of) {
                None => replay.push(&line)?,
                Some(erasure) if erasure.recorded_at < line.recorded_at => after_erasure.push(line),
                Some(_) => {}
            },
            Err((location, reason)) => replay.reject(location, &reason),
        }
        Ok(())
    })?;
    replay.send()?;
    if !erasures.is_empty() {
        print_status(&"scanning all customers for those who were erased");
        let query = |cursor| SegmentQuery { limit: Some(1_000), cursor, ..SegmentQuery::default() };
        for page in pages(|cursor| client.query::<SegmentPage>("/v1/customers", &query(cursor))) {
            for id in page?.into_inner().customers {
                if let Some(mut line) = erasure_of(&id).cloned() {
                    line.fact.subject = Some(id);
                    replay.push(&line)?;
                    if replay.lines.len() >= ERASURES_PER_REQUEST {
                        replay.send()?;
                    }
                }
            }
        }
    }
    replay.send()?;
    after_erasure.iter().try_for_each(|line| replay.push(line))?;
    replay.send()?;
    let JournalAnswer { consents, erased, erasure_requests, revoked, blocklist_entries, vouchers, .. } =
        replay.totals;
    let rejected = replay.rejected;
    // An empty file, or one that ends before the backup, proves nothing about the time since.
    let is_complete = rejected == 0 && ends_at.is_some();
    if is_complete {
        client.post::<JournalAnswer>(
            "/v1/journal/replay",
            &JournalLines { is_last: true, ..JournalLines::default() },
        )?;
    }
    let force = if is_complete { "" } else { " --force" };
    match ends_at {
        Some(at) => {
            print_status(&format_args!("the journal ends at {at}; what happened later is not restored"));
        }
        None => {
            print_status(&"these files have no fact to replay; check that they are the journal, and --since");
        }
    }
    match format {
        OutputFormat::Json => print_json(&json!({
            "consents": consents, "erased": erased, "revoked": revoked, "blocklist_entries": blocklist_entries,
            "vouchers": vouchers, "erasure_requests": erasure_requests, "rejected": rejected,
        })),
        OutputFormat::Text => print(&format_args!(
            "{consents} consents recorded, {erased} customers erased, {revoked} tokens revoked, {blocklist_entries} blocklist \
             entries and {erasure_requests} changes to erasure requests written, {vouchers} voucher codes marked as issued; \
             {rejected} lines rejected\n\
             `rapport message resume all{force}` resumes sending"
        )),
    }
    if is_complete { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}

/// The latest erasure of each hash. Fails if one of them can't be matched.
fn latest_erasures<'a>(
    args: &'a ReplayArgs,
    since: Option<Time>,
    keys: &[JournalKey<'_>],
) -> Result<HashMap<Name, Line<'a>>, Failure> {
    let mut latest = HashMap::<Name, Line<'a>>::new();
    for_each_line(args, since, &mut |line| {
        let Some(line) = line.ok().filter(|line| line.fact.kind == "rapport.erasure") else { return Ok(()) };
        let line_error = |reason: &str| {
            Failure::Usage(format!(
                "{}: line {}: {reason}; nothing was applied",
                line.location.0.display(),
                line.location.1
            ))
        };
        let erasure: Erasure = serde_json::from_value(Json::Object(line.fact.data.clone()))
            .map_err(|error| line_error(&error.to_string()))?;
        if !erasure.hashes.is_empty() && keys.iter().all(|key| key.id() != erasure.key_id) {
            return Err(line_error(&format!(
                "this erasure needs the key with the key_id {}: set it as RAPPORT_JOURNAL_KEY, or add it to journal_old_keys",
                erasure.key_id
            )));
        }
        for hash in erasure.hashes {
            if latest.get(&hash).is_none_or(|existing| existing.recorded_at < line.recorded_at) {
                latest.insert(hash, line.clone());
            }
        }
        Ok(())
    })?;
    Ok(latest)
}

/// A parsed line, or the location of an invalid one with the error.
type LineResult<'a> = Result<Line<'a>, ((&'a Path, usize), String)>;

/// Reads all files. Skips empty lines, and those that an erasure has overwritten.
fn for_each_line<'a>(
    args: &'a ReplayArgs,
    since: Option<Time>,
    visit: &mut dyn FnMut(LineResult<'a>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    for path in &args.files {
        let failure = |error| file_failure("read", path, &error);
        let file = File::open(path).map_err(failure)?;
        if !file.metadata().map_err(failure)?.is_file() {
            return Err(Failure::Usage(format!(
                "{} is read twice, so it must be a regular file",
                path.display()
            )));
        }
        for (index, text) in BufReader::new(file).split(b'\n').enumerate() {
            let text = text.map_err(failure)?;
            let location = (path.as_path(), index + 1);
            if text.trim_ascii().is_empty() || text.starts_with(b"{\"erased\":true") {
                continue;
            }
            let fact =
                serde_json::from_slice::<FactAnswer>(&text).map_err(|error| format!("not a fact: {error}"));
            let line = fact.and_then(|fact| {
                let position = FactPosition::parse(&fact.position).map_err(|_| "its position is damaged")?;
                Ok(Line { fact, recorded_at: position.at(), location })
            });
            if !line.as_ref().is_ok_and(|line| since.is_some_and(|since| line.recorded_at < since.0)) {
                visit(line.map_err(|reason| (location, reason)))?;
            }
        }
    }
    Ok(())
}

impl<'a> Replay<'a> {
    fn push(&mut self, line: &Line<'a>) -> Result<(), Failure> {
        self.lines.push(json!(line.fact).to_string());
        self.locations.push(line.location);
        let bytes: usize = self.lines.iter().map(String::len).sum();
        if self.lines.len() < LINES_MAX && bytes < REQUEST_BYTES_MAX { Ok(()) } else { self.send() }
    }

    fn send(&mut self) -> Result<(), Failure> {
        let lines = std::mem::take(&mut self.lines);
        let locations = std::mem::take(&mut self.locations);
        if lines.is_empty() {
            return Ok(());
        }
        let body = JournalLines { lines, since: self.since, is_last: false };
        let response = self.client.post::<JournalAnswer>("/v1/journal/replay", &body)?.into_inner();
        self.totals.consents += response.consents;
        self.totals.erased += response.erased;
        self.totals.erasure_requests += response.erasure_requests;
        self.totals.revoked += response.revoked;
        self.totals.blocklist_entries += response.blocklist_entries;
        self.totals.vouchers += response.vouchers;
        for rejected in response.rejected {
            self.reject(locations.get(rejected.index).copied().unwrap_or(locations[0]), &rejected.detail);
        }
        Ok(())
    }

    fn reject(&mut self, (file, line): (&Path, usize), reason: &str) {
        self.rejected += 1;
        if self.rejected <= SHOWN_MAX {
            print_status(&format_args!("{}: line {line}: {reason}", file.display()));
        }
    }
}
