//! `rapport export facts`: exports the outbound event log as JSON lines, for a warehouse or a report.
//!
//! Each line carries the position to resume from, so no progress file is needed: a killed export truncates a partial line and resumes after
//! the last complete one.

use crate::client::{Client, Lines};
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{format_count, print_raw, print_status};
use clap::Args;
use node_api::fact::FactsQuery;
use node_api::url::with_query;
use serde_json::Value;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub const FACTS_HELP: &str = "With --out, the export resumes after the last line of the file. Without \
 it, keep the `position` of the last line, and pass it to --after the next time.";

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How much of a file's end is searched for its last line. Lines are a few kilobytes long.
const TAIL_BYTES: u64 = 1 << 20;

/// `rapport export facts`.
#[derive(Debug, Args)]
pub struct ExportFactsArgs {
    /// Start after this offset: the `position` of a line already read [default: the oldest retained fact]
    #[arg(long, value_name = "POSITION")]
    pub after: Option<String>,
    /// Only these kinds, separated by commas: decision, contact, response, consent, journey, override, plan, order
    #[arg(long, value_name = "KINDS")]
    pub types: Option<String>,
    /// Keep streaming new facts until Ctrl-C
    #[arg(long)]
    pub follow: bool,
    /// File to append to [default: stdout]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub call: CallArgs,
}

pub fn run(args: &ExportFactsArgs) -> Result<(), Failure> {
    let client = args.call.client();
    let interrupt = Interrupt::listen()?;
    let mut out = args.out.as_deref().map(open_output).transpose()?;
    let last = out.as_mut().and_then(|(_, position)| position.take());
    if let (Some(last), Some(after)) = (&last, &args.after)
        && last != after
    {
        return Err(Failure::Usage(format!(
            "the file contains facts up to {last}: omit --after to resume, or name another file"
        )));
    }
    let mut position = args.after.clone().or(last);
    let client = client.with_reconnects()?;
    let mut count = 0;
    while !interrupt.is_raised() {
        let page = fetch_page(&client, position.as_deref(), args.types.as_deref())?;
        match (&mut out, &args.out) {
            (Some((file, _)), Some(path)) => {
                let written = file.write_all(&page.lines).and_then(|()| file.sync_data());
                written.map_err(|error| file_failure("write", path, &error))?;
            }
            _ if print_raw(&page.lines) => {}
            // The reader has closed stdout.
            _ => return Ok(()),
        }
        count += page.lines.iter().filter(|byte| **byte == b'\n').count() as u64;
        let is_end = page.position == position || page.position.is_none();
        position = page.position.or(position);
        if is_end && !args.follow {
            break;
        }
        if is_end {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    print_status(&format!("{} facts", format_count(count)));
    Ok(())
}

pub fn fetch_page(client: &Client, after: Option<&str>, types: Option<&str>) -> Result<Lines, Failure> {
    let after = after.map(str::to_owned);
    let types = types.map(str::to_owned);
    Ok(client.get_lines(&with_query(
        "/v1/facts",
        &FactsQuery { after, types, limit: Some(10_000), follow: None },
    ))?)
}

/// Opens the file for appending, truncates a partial last line, and returns the position of the last fact.
fn open_output(path: &Path) -> Result<(File, Option<String>), Failure> {
    let write_failure = |error: std::io::Error| file_failure("write", path, &error);
    let opened = OpenOptions::new().create(true).read(true).write(true).truncate(false).open(path);
    let mut file = opened.map_err(write_failure)?;
    let length = file.seek(SeekFrom::End(0)).map_err(write_failure)?;
    let tail_start = length.saturating_sub(TAIL_BYTES);
    file.seek(SeekFrom::Start(tail_start)).map_err(write_failure)?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail).map_err(write_failure)?;
    let (complete_len, position) = last_position(&tail);
    if length > 0 && position.is_none() && (complete_len > 0 || tail_start > 0) {
        return Err(Failure::Usage(format!(
            "{} does not end with a fact: name another file, or a new one",
            path.display()
        )));
    }
    file.set_len(tail_start + complete_len as u64).map_err(write_failure)?;
    file.seek(SeekFrom::End(0)).map_err(write_failure)?;
    Ok((file, position))
}

/// Returns the length of the complete lines in `tail`, and the position in the last of them.
fn last_position(tail: &[u8]) -> (usize, Option<String>) {
    let complete_len = tail.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let lines = tail[..complete_len].trim_ascii_end();
    let last = lines.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let fact: Option<Value> = serde_json::from_slice(last).ok();
    (complete_len, fact.and_then(|fact| fact["position"].as_str().map(str::to_owned)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resumes_after_the_last_complete_line() {
        let check = |text: &str, complete_len: usize, position: Option<&str>| {
            assert_eq!(
                last_position(text.as_bytes()),
                (complete_len, position.map(str::to_owned)),
                "{text:?}"
            );
        };
        check("", 0, None);
        check("{\"position\":\"a\"}\n{\"position\":\"b\"}\n", 34, Some("b"));
        check("{\"position\":\"a\"}\n{\"posi", 17, Some("a"));
        check("{\"posi", 0, None);
        check("name;age\n", 9, None);
    }
}
