//! Overwrites the lines of erased customers in JSON and CSV files. Other lines keep their offsets, for readers that tail the file.
//!
//! Writers never change a complete line, so those are searched without blocking them.

use crate::file::{WRITE_LOCK, end_of_last_line};
use playbook::channels::CSV_ID_COLUMNS;
use serde::Deserialize;
use serde_json::{Deserializer, Value};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// The start of the line that replaces an erased customer's line. Spaces pad it to the original length.
const ERASED: &str = "{\"erased\":true";
const BUFFER_BYTES: usize = 1 << 16;

/// Whether a line with this id is erased. Given null instead of the line, it tells whether any such line may be. An id of a CSV file has
/// the quotes of its cell.
pub type IsErased<'a> = &'a dyn Fn(&str, &Value) -> bool;

/// The fields that [`refers_to`] reads. Parsing them copies nothing, and fails for an escaped id.
#[derive(Deserialize)]
struct IdFields<'a> {
    customer: Option<&'a str>,
    subject: Option<&'a str>,
    filled_for: Option<&'a str>,
    #[serde(borrow)]
    instruction: Option<Box<IdFields<'a>>>,
}

/// Returns the number of lines that it has erased. A missing file is not an error.
pub fn erase(path: &Path, is_erased: IsErased<'_>) -> io::Result<usize> {
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        result => result?,
    };
    let complete_end = {
        let _guard = WRITE_LOCK.lock();
        end_of_last_line(&file)?
    };
    let mut lines = find_lines(&file, 0..complete_end, is_erased)?;

    let _guard = WRITE_LOCK.lock();
    lines.extend(find_lines(&file, complete_end..u64::MAX, is_erased)?);
    let is_csv = has_csv_header(&file)?;
    let mut overwritten = Vec::new();
    for (offset, line) in lines {
        // Another program may have truncated the file meanwhile.
        if contains_at(&file, offset, &line)? {
            let replacement = if is_csv { vec![b'\n'; line.len()] } else { erased_line(line.len()) };
            file.write_all_at(&replacement, offset)?;
            overwritten.push((offset, line));
        }
    }

    flush_or_restore(&file, &overwritten)?;
    Ok(overwritten.len())
}

/// The offsets and contents of the lines to erase.
fn find_lines(
    mut file: &File,
    bytes: Range<u64>,
    is_erased: IsErased<'_>,
) -> io::Result<Vec<(u64, Vec<u8>)>> {
    let is_csv = has_csv_header(file)?;
    let mut offset = file.seek(SeekFrom::Start(bytes.start))?;
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, file.take(bytes.end - bytes.start));

    let mut found = Vec::new();
    let mut line = Vec::new();
    while reader.read_until(b'\n', &mut line)? > 0 {
        let text = line.strip_suffix(b"\n").unwrap_or(&line);
        let is_match = if is_csv {
            offset > 0 && is_erased(&String::from_utf8_lossy(first_cell(text)), &Value::Null)
        } else {
            is_erased_json(text, is_erased)
        };
        if is_match {
            found.push((offset, text.to_vec()));
        }

        offset += line.len() as u64;
        line.clear();
    }
    Ok(found)
}

fn has_csv_header(file: &File) -> io::Result<bool> {
    contains_at(file, 0, CSV_ID_COLUMNS.join(",").as_bytes())
}

fn contains_at(file: &File, offset: u64, expected: &[u8]) -> io::Result<bool> {
    let mut actual = vec![0; expected.len()];
    match file.read_exact_at(&mut actual, offset) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        result => result.map(|()| actual == expected),
    }
}

fn is_erased_json(text: &[u8], is_erased: IsErased<'_>) -> bool {
    let ids = str::from_utf8(text).ok().and_then(|text| serde_json::from_str::<IdFields<'_>>(text).ok());
    if ids.is_some_and(|ids| !ids.may_be_erased(is_erased)) {
        return false;
    }

    match serde_json::from_slice(text) {
        Ok(value) => refers_to(&value, &|id| is_erased(id, &value)),
        // A torn line, left by a full disk.
        Err(_) => quoted_strings(text).any(|id| is_erased(&id, &Value::Null)),
    }
}

impl IdFields<'_> {
    fn may_be_erased(&self, is_erased: IsErased<'_>) -> bool {
        [self.customer, self.subject, self.filled_for]
            .into_iter()
            .flatten()
            .any(|id| is_erased(id, &Value::Null))
            || self.instruction.as_ref().is_some_and(|instruction| instruction.may_be_erased(is_erased))
    }
}

/// Flushes overwritten lines, given by offset and former contents. If that fails, the disk still has those contents. They are then
/// written back, because a retry would otherwise read the page cache, find nothing to erase, and succeed.
fn flush_or_restore(file: &File, overwritten: &[(u64, Vec<u8>)]) -> io::Result<()> {
    let Err(error) = file.sync_data() else { return Ok(()) };
    for (offset, line) in overwritten {
        file.write_all_at(line, *offset)?;
    }
    Err(error)
}

/// A replacement line of exactly `bytes` bytes.
fn erased_line(bytes: usize) -> Vec<u8> {
    match bytes.checked_sub(ERASED.len() + 1) {
        Some(blanks) => format!("{ERASED}{:blanks$}}}", "").into_bytes(),
        None => vec![b' '; bytes],
    }
}

/// Every JSON string that may begin in a text.
fn quoted_strings(text: &[u8]) -> impl Iterator<Item = String> {
    let starts =
        (0..text.len()).filter(move |index| text[*index] == b'"' && !text[..*index].ends_with(b"\\"));
    starts
        .filter_map(move |start| Deserializer::from_slice(&text[start..]).into_iter::<String>().next()?.ok())
}

/// Whether a message, a fact, or an instruction to billing, is about a matching customer.
fn refers_to(value: &Value, is_match: &dyn Fn(&str) -> bool) -> bool {
    let Value::Object(fields) = value else { return false };
    let ids = ["customer", "subject", "filled_for"].map(|field| fields.get(field).and_then(Value::as_str));
    ids.into_iter().flatten().any(is_match)
        || fields.get("instruction").is_some_and(|instruction| refers_to(instruction, is_match))
}

fn first_cell(row: &[u8]) -> &[u8] {
    let mut is_quoted = false;
    let is_end = |byte: &u8| {
        is_quoted ^= *byte == b'"';
        *byte == b',' && !is_quoted
    };
    row.split(is_end).next().unwrap_or(row)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::append_line;
    use std::cell::Cell;
    use std::fs;
    use std::time::Duration;

    #[test]
    fn erased_lines_are_replaced_by_markers_of_the_same_length() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("pilot.ndjson");
        let lines = [
            r#"{"customer":"ann","content":{"text":"Hello ann"}}"#,
            r#"{"customer":"bob","content":{"text":"Say hello to ann"}}"#,
            r#"{"key":"b-1","instruction":{"customer":"msisdn:1"}}"#,
            r#"{"customer":"+49 1","filled_for":"ann","content":{"text":"Hello ann"}}"#,
            r#"{"id":"1.0.0","subject":"ann","data":{}}"#,
            r#"{"customer":"ann","cut o"#,
        ];
        let before = lines.join("\n");
        fs::write(&path, &before).expect("written");
        let is_erased = |id: &str, _: &Value| ["ann", "msisdn:1"].contains(&id);
        assert_eq!(erase(&path, &is_erased).expect("erased"), 5);
        let after = fs::read_to_string(&path).expect("text");
        assert_eq!(after.len(), before.len());
        let lines_after: Vec<&str> = after.lines().collect();
        assert_eq!(lines_after[1], lines[1]);
        for index in [0, 2, 3, 4, 5] {
            assert_eq!(lines_after[index].len(), lines[index].len());
            let line: Value = serde_json::from_str(lines_after[index]).expect("a line of JSON");
            assert_eq!(line, serde_json::json!({"erased": true}));
        }
        assert_eq!(erase(&path, &is_erased).expect("erased"), 0, "already erased");
        assert_eq!(
            erase(&dir.path().join("missing"), &is_erased).expect("a missing file is not an error"),
            0
        );
    }

    #[test]
    fn writers_go_on_during_the_search_and_their_lines_are_erased_too() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pilot.ndjson");
        fs::write(&path, "{\"customer\":\"bob\"}\n{\"customer\": \"\\u0061nn\"}\n").unwrap();

        let is_erased = |id: &str, line: &Value| {
            if id == "bob" {
                assert!(line.is_null(), "the lines of other customers are not parsed");
                assert!(WRITE_LOCK.try_lock_for(Duration::from_secs(30)).is_some());
                append_line(&path, br#"{"customer":"ann"}"#);
            }
            id == "ann"
        };
        assert_eq!(erase(&path, &is_erased).unwrap(), 2);
        assert!(!fs::read_to_string(&path).unwrap().contains("nn"));
    }

    #[test]
    fn a_file_that_is_truncated_during_the_search_keeps_its_new_lines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pilot.ndjson");
        fs::write(&path, "{\"customer\":\"ann\"}\n").unwrap();

        let new_line = "{\"customer\":\"bob\"}\n";
        let is_truncated = Cell::new(false);
        let is_erased = |id: &str, _: &Value| {
            if !is_truncated.replace(true) {
                fs::write(&path, new_line).unwrap();
            }
            id == "ann"
        };
        assert_eq!(erase(&path, &is_erased).unwrap(), 0);
        assert_eq!(fs::read_to_string(&path).unwrap(), new_line);
    }
}
