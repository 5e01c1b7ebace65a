//! Takes the totals and the sample by which a file is judged. The command does so too, so that every door gets the same verdict.

use crate::lines::Line;
use aws_lc_rs::digest::{Context, SHA256};
use node_api::import_checks::{ImportSample, SAMPLE_ROWS_MAX};
use node_api::time::Time;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::{ImportLine, Reject};
use node_tables::row_file::RowFile;
use node_tables::sample::sample;
use node_tables::source::{NO_ID, state_meanings};
use node_tables::table::Table;
use playbook::Timestamp;
use serde::Deserialize;
use serde_json::Value as Json;
use std::io::{self, Read};
use xxhash_rust::xxh3::Xxh3;

/// Keeps the sample of a wide table within a node's default limit for a body.
const SAMPLE_BYTES_MAX: usize = 400 << 10;
const HASH_BUFFER_BYTES: usize = 512 << 10;
/// A file of events is known by this many of its first ones, whatever its format and however it grows.
pub(crate) const IDENTIFYING_EVENTS: usize = 1_000;

/// What makes two rows the same event.
#[derive(Deserialize)]
struct EventKey {
    id: Json,
    source: Json,
    subject: Json,
    #[serde(default)]
    time: Json,
}

#[derive(Deserialize)]
struct StatedConsent {
    state: String,
}

/// Whether files of this kind are judged.
pub fn is_guarded(kind: RowKind) -> bool {
    matches!(kind, RowKind::Tags | RowKind::Consents | RowKind::Events)
}

/// Lacks its name, and except for events its `content`. Blocks.
pub fn of_file(file: &RowFile, kind: RowKind, mapping: &Mapping) -> io::Result<ImportSample> {
    let mut taken = ImportSample { is_table: file.table().is_some(), ..ImportSample::default() };
    if kind == RowKind::Events {
        let head =
            file.lines((file.text.open)()?).take(IDENTIFYING_EVENTS).collect::<io::Result<Vec<_>>>()?;
        taken.row_count = head.len() as u64;
        taken.content = hash_events(head.iter().flatten().map(|row| &row.json[..]));
        // A file that breaks off is reported when its rows are read.
        let is_whole = head.len() < IDENTIFYING_EVENTS;
        let sampled = if is_whole { None } else { file.sample_lines(SAMPLE_ROWS_MAX).ok() };
        let rows = sampled.map_or(head, |(rows, _)| rows);
        taken.median_time = median_time(rows.iter().flatten().map(|row| &row.json[..]));
        return Ok(taken);
    }

    let mut file = file.clone();
    taken.rows.extend(file.write_by_position(SAMPLE_BYTES_MAX));
    let rows;
    (rows, taken.row_count) = file.sample_lines(SAMPLE_ROWS_MAX)?;
    add_rows(&mut taken, rows.iter().map(|row| row.as_ref().map(|row| &row.json[..])));

    if kind == RowKind::Consents {
        taken.doubt = file.table().and_then(Table::consent_doubt);
        taken.has_only_grants = has_only_grants(&file)?;
        taken.source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
        taken.meanings = state_meanings(mapping);
    }
    Ok(taken)
}

/// The hash that identifies a file. Blocks.
pub fn hash_of(bytes: &mut dyn Read) -> io::Result<String> {
    let mut hash = Context::new(&SHA256);
    let mut buffer = vec![0; HASH_BUFFER_BYTES];
    loop {
        match bytes.read(&mut buffer)? {
            0 => return Ok(hex::encode(&hash.finish().as_ref()[..16])),
            read => hash.update(&buffer[..read]),
        }
    }
}

/// Like [`of_file`], for the first rows of a stream, which is never one of consents.
pub(crate) fn of_stream<'a>(
    head: impl Iterator<Item = &'a Result<Line, Reject>>,
    kind: RowKind,
    is_table: bool,
) -> ImportSample {
    let rows =
        Vec::from_iter(head.map(|row| row.as_ref().map(|line| line.text.as_deref().unwrap_or_default())));
    let mut taken = ImportSample { is_table, row_count: rows.len() as u64, ..ImportSample::default() };

    if kind == RowKind::Events {
        taken.median_time = median_time(rows.iter().copied().take(IDENTIFYING_EVENTS).flatten());
        taken.content = hash_events(rows.into_iter().take(IDENTIFYING_EVENTS).flatten());
    } else if let Some((first, rest)) = rows.split_first() {
        let sampled = sample(rest.iter().copied().map(Ok), SAMPLE_ROWS_MAX - 1).unwrap_or_default();
        add_rows(&mut taken, [*first].into_iter().chain(sampled));
    }
    taken
}

fn add_rows<'a>(taken: &mut ImportSample, rows: impl Iterator<Item = Result<&'a [u8], &'a Reject>>) {
    let mut size_bytes = 0;
    for row in rows {
        match row {
            Ok(json) => {
                size_bytes += json.len();
                if size_bytes > SAMPLE_BYTES_MAX {
                    return;
                }
                taken.rows.push(String::from_utf8_lossy(json).into_owned());
            }
            Err(reject) if reject.code == Reject::FILTERED => {}
            Err(reject) => taken.unreadable.push(reject.tag().map(str::to_owned)),
        }
    }
}

/// Empty if there is no event, or if they have no ids: those of two days can then be equal.
fn hash_events<'a>(lines: impl Iterator<Item = &'a [u8]>) -> String {
    let mut hash = None;
    for EventKey { id, source, subject, time } in lines.filter_map(|line| serde_json::from_slice(line).ok()) {
        if id == NO_ID {
            return String::new();
        }
        hash.get_or_insert_with(Xxh3::new).update(format!("{id} {source} {subject} {time}\n").as_bytes());
    }
    hash.map_or_else(String::new, |hash| format!("{:032x}", hash.digest128()))
}

/// An event without a time is happening now.
fn median_time<'a>(lines: impl Iterator<Item = &'a [u8]>) -> Option<Time> {
    let keys = lines.filter_map(|line| serde_json::from_slice::<EventKey>(line).ok());
    let mut times = Vec::from_iter(
        keys.map(|key| key.time.as_str().and_then(Timestamp::parse).unwrap_or(Timestamp::MAX)),
    );
    times.sort_unstable();
    times.get(times.len() / 2).copied().filter(|time| *time < Timestamp::MAX).map(Time)
}

/// Stops at the first other row.
fn has_only_grants(file: &RowFile) -> io::Result<bool> {
    let is_grant = |row: &ImportLine| {
        serde_json::from_slice::<StatedConsent>(&row.json).is_ok_and(|consent| consent.state == "granted")
    };
    for row in file.lines((file.text.open)()?) {
        if row?.is_ok_and(|row| !is_grant(&row)) {
            return Ok(false);
        }
    }
    Ok(true)
}
