//! `rapport export facts`: what happened, a line of JSON each, for a warehouse or a report.
//!
//! Each line has the position from which its reader goes on, so a file needs no progress beside it: an export that was killed
//! cuts off a line that was begun, and goes on behind the last whole one. Leaves out what facts say.

use crate::client::{Client, Lines};
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{format_count, print_raw, say};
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

/// How often new facts are asked for.
const FOLLOW_EVERY: Duration = Duration::from_millis(500);
/// The end of a file in which its last line is looked for: lines take a few kilobytes.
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
    let (client, _) = args.call.open();
    let interrupt = Interrupt::listen()?;
    let mut out = args.out.as_deref().map(open_out).transpose()?;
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
        let page = page(&client, position.as_deref(), args.types.as_deref())?;
        match (&mut out, &args.out) {
            (Some((file, _)), Some(path)) => {
                let written = file.write_all(&page.lines).and_then(|()| file.sync_data());
                written.map_err(|error| file_failure("write", path, &error))?;
            }
            _ if print_raw(&page.lines) => {}
            // Nobody reads on.
            _ => return Ok(()),
        }
        count += page.lines.iter().filter(|byte| **byte == b'\n').count() as u64;
        let is_end = page.position == position || page.position.is_none();
        position = page.position.or(position);
        if is_end && !args.follow {
            break;
        }
        if is_end {
            std::thread::sleep(FOLLOW_EVERY);
        }
    }
    say(&format!("{} facts", format_count(count)));
    Ok(())
}

pub fn page(client: &Client, after: Option<&str>, types: Option<&str>) -> Result<Lines, Failure> {
    let (after, types) = (after.map(str::to_owned), types.map(str::to_owned));
    Ok(client.get_lines(&with_query(
        "/v1/facts",
        &FactsQuery { after, types, limit: Some(10_000), follow: None },
    ))?)
}

/// The file, without a line that was begun and not ended, and the position of its last line.
fn open_out(path: &Path) -> Result<(File, Option<String>), Failure> {
    let trouble = |error: std::io::Error| file_failure("write", path, &error);
    let opened = OpenOptions::new().create(true).read(true).write(true).truncate(false).open(path);
    let mut file = opened.map_err(trouble)?;
    let length = file.seek(SeekFrom::End(0)).map_err(trouble)?;
    let from = length.saturating_sub(TAIL_BYTES);
    file.seek(SeekFrom::Start(from)).map_err(trouble)?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail).map_err(trouble)?;
    let (whole, position) = last_position(&tail);
    if length > 0 && position.is_none() && (whole > 0 || from > 0) {
        return Err(Failure::Usage(format!(
            "{} does not end with a fact: name another file, or a new one",
            path.display()
        )));
    }
    file.set_len(from + whole as u64).map_err(trouble)?;
    file.seek(SeekFrom::End(0)).map_err(trouble)?;
    Ok((file, position))
}

/// How much of the end of a file is whole lines, and the position that the last of them names.
fn last_position(tail: &[u8]) -> (usize, Option<String>) {
    let whole = tail.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let lines = tail[..whole].trim_ascii_end();
    let last = lines.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let fact: Option<Value> = serde_json::from_slice(last).ok();
    (whole, fact.and_then(|fact| fact["position"].as_str().map(str::to_owned)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_continued_behind_its_last_whole_line() {
        let check = |text: &str, whole: usize, position: Option<&str>| {
            assert_eq!(last_position(text.as_bytes()), (whole, position.map(str::to_owned)), "{text:?}");
        };
        check("", 0, None);
        check("{\"position\":\"a\"}\n{\"position\":\"b\"}\n", 34, Some("b"));
        check("{\"position\":\"a\"}\n{\"posi", 17, Some("a"));
        check("{\"posi", 0, None);
        check("name;age\n", 9, None);
    }
}
