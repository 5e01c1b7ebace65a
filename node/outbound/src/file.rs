//! The file adapter, for tests and pilots: one line of JSON per message or fact, flushed to disk before it counts as sent.
//!
//! Other programs may rename or remove the file at any time. The next message then creates a new one.

use engine::sending::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use rustix::fs::{Access, access};
use serde_json::{Deserializer, Value};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Serialises writes, so that lines do not interleave.
pub(crate) static WRITE_LOCK: Mutex<()> = Mutex::new(());
/// The start of the line that replaces an erased customer's line. Spaces pad it to the original length.
const ERASED: &str = "{\"erased\":true";

/// Appends one or more lines, and a final newline.
pub fn append_line(path: &Path, body: &[u8]) -> DispatchResult {
    let _guard = WRITE_LOCK.lock();
    let describe = |error: io::Error| format!("{}: {error}", path.display());
    match open(path) {
        Ok((folder, file)) => match write_line(&file, body).and_then(|()| sync_folder(&folder)) {
            Ok(()) => DispatchResult::Sent,
            // Part of the data may have been written.
            Err(error) => DispatchResult::Doubtful { reason: describe(error) },
        },
        Err(error) => DispatchResult::NotSent { reason: describe(error), not_before: None },
    }
}

/// Appends newline-terminated lines. A torn line at the end of the file is truncated first: a reader may be waiting for its rest, and the
/// whole line is about to be written again.
pub fn append_whole_lines(path: &Path, lines: &[u8]) -> DispatchResult {
    let _guard = WRITE_LOCK.lock();
    match append_after_last_line(path, lines) {
        Ok(()) => DispatchResult::Sent,
        Err(error) => DispatchResult::Doubtful { reason: format!("{}: {error}", path.display()) },
    }
}

/// The caller holds [`WRITE_LOCK`].
pub(crate) fn append_after_last_line(path: &Path, lines: &[u8]) -> io::Result<()> {
    let (folder, file) = open(path)?;
    let length = file.metadata()?.len();
    let intact_length = end_of_last_line(&file)?;
    if intact_length < length {
        file.set_len(intact_length)?;
    }
    append_and_flush(&file, lines)?;
    sync_folder(&folder)
}

/// If the flush fails, the bytes are removed again. Linux never writes their pages later, so they would turn into a run of zeros that
/// swallows the next line.
fn append_and_flush(mut file: &File, bytes: &[u8]) -> io::Result<()> {
    let length = file.metadata()?.len();
    file.write_all(bytes)?;
    let Err(error) = file.sync_data() else { return Ok(()) };

    // Another node may have appended to a shared file since.
    if file.metadata()?.len() == length + bytes.len() as u64 {
        file.set_len(length)?;
    }
    Err(error)
}

/// Opens or creates the file as a writer would, and adds nothing.
pub fn check_writable(path: &Path, _: &[u8]) -> DispatchResult {
    match open(path) {
        Ok(_) => DispatchResult::Sent,
        Err(error) => DispatchResult::NotSent { reason: error.to_string(), not_before: None },
    }
}

/// Like [`check_writable`], but creates nothing.
pub fn check_permission(path: &Path) -> io::Result<()> {
    let target = match path.metadata() {
        Ok(metadata) if metadata.is_dir() => return Err(ErrorKind::IsADirectory.into()),
        Ok(_) => path,
        Err(error) if error.kind() == ErrorKind::NotFound => path.parent().unwrap_or(path),
        Err(error) => return Err(error),
    };
    Ok(access(target, Access::READ_OK | Access::WRITE_OK)?)
}

/// The offset after the last newline.
pub(crate) fn end_of_last_line(file: &File) -> io::Result<u64> {
    let mut end = file.metadata()?.len();
    let mut buffer = [0; 4096];
    while end > 0 {
        let begin = end.saturating_sub(buffer.len() as u64);
        let chunk = &mut buffer[..(end - begin) as usize];
        file.read_exact_at(chunk, begin)?;
        if let Some(index) = chunk.iter().rposition(|byte| *byte == b'\n') {
            return Ok(begin + index as u64 + 1);
        }
        end = begin;
    }
    Ok(0)
}

/// Overwrites the lines of erased customers, and returns their number. Other lines keep their offsets, for readers that tail the
/// file. A missing file is not an error. `is_erased` gets each id and its line, which is null if it is torn.
pub fn erase_lines(path: &Path, is_erased: &dyn Fn(&str, &Value) -> bool) -> io::Result<usize> {
    let _guard = WRITE_LOCK.lock();
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        Err(error) => return Err(error),
    };
    let mut lines = BufReader::new(&file);
    let mut offset = 0;
    let mut erased = Vec::new();
    let mut line = Vec::new();
    while lines.read_until(b'\n', &mut line)? > 0 {
        let text = line.strip_suffix(b"\n").unwrap_or(&line);
        let should_erase = match serde_json::from_slice(text) {
            Ok(value) => refers_to(&value, &|id| is_erased(id, &value)),
            // A torn line, left by a full disk.
            Err(_) => quoted_strings(text).any(|id| is_erased(&id, &Value::Null)),
        };
        if should_erase {
            file.write_all_at(&erased_line(text.len()), offset)?;
            erased.push((offset, text.to_vec()));
        }
        offset += line.len() as u64;
        line.clear();
    }
    flush_or_restore(&file, &erased)?;
    Ok(erased.len())
}

/// Flushes overwritten lines, given by offset and former contents. If that fails, the disk still has those contents. They are then
/// written back, because a retry would otherwise read the page cache, find nothing to erase, and succeed.
pub(crate) fn flush_or_restore(file: &File, overwritten: &[(u64, Vec<u8>)]) -> io::Result<()> {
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

/// Opens the parent directory and the file.
pub(crate) fn open(path: &Path) -> io::Result<(File, File)> {
    let folder = File::open(path.parent().unwrap_or(path))?;
    Ok((folder, OpenOptions::new().create(true).read(true).append(true).open(path)?))
}

fn write_line(file: &File, body: &[u8]) -> io::Result<()> {
    let mut line = Vec::with_capacity(body.len() + 2);
    if ends_within_a_line(file)? {
        line.push(b'\n');
    }
    line.extend_from_slice(body);
    line.push(b'\n');
    append_and_flush(file, &line)
}

/// A full disk or a power cut may have left half a line: the next one must not continue it.
fn ends_within_a_line(file: &File) -> io::Result<bool> {
    let mut last = [b'\n'];
    if let Some(offset) = file.metadata()?.len().checked_sub(1) {
        file.read_exact_at(&mut last, offset)?;
    }
    Ok(last != *b"\n")
}

/// Flushes the directory, so that a power cut can't lose a new file's entry and all its lines. Done on every write, because there is no way
/// to tell whether the entry is already durable.
pub fn sync_folder(folder: &File) -> io::Result<()> {
    match folder.sync_all() {
        // Some network file systems neither support nor need this.
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn lines_stay_separate_after_a_rename_or_a_torn_line() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("pilot.ndjson");
        let rotated = dir.path().join("pilot.1");
        let append = |body: &str| assert_eq!(append_line(&path, body.as_bytes()), DispatchResult::Sent);
        append("1");
        append("2");
        fs::rename(&path, &rotated).expect("renamed");
        append("3");
        fs::write(&path, "3\n{\"cut o").expect("written");
        append("4");
        assert_eq!(fs::read_to_string(&rotated).expect("text"), "1\n2\n");
        assert_eq!(fs::read_to_string(&path).expect("text"), "3\n{\"cut o\n4\n");
    }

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
        assert_eq!(erase_lines(&path, &is_erased).expect("erased"), 5);
        let after = fs::read_to_string(&path).expect("text");
        assert_eq!(after.len(), before.len());
        let lines_after: Vec<&str> = after.lines().collect();
        assert_eq!(lines_after[1], lines[1]);
        for index in [0, 2, 3, 4, 5] {
            assert_eq!(lines_after[index].len(), lines[index].len());
            let line: Value = serde_json::from_str(lines_after[index]).expect("a line of JSON");
            assert_eq!(line, serde_json::json!({"erased": true}));
        }
        assert_eq!(erase_lines(&path, &is_erased).expect("erased"), 0, "already erased");
        assert_eq!(
            erase_lines(&dir.path().join("missing"), &is_erased).expect("a missing file is not an error"),
            0
        );
    }

    #[test]
    fn a_torn_line_is_cut_off_before_whole_ones_follow() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("facts.ndjson");
        let append =
            |lines: &str| assert_eq!(append_whole_lines(&path, lines.as_bytes()), DispatchResult::Sent);
        let text = || fs::read_to_string(&path).expect("text");
        append("1\n2\n");
        append("3\n");
        assert_eq!(text(), "1\n2\n3\n");
        let torn = "x".repeat(9_000);
        fs::write(&path, format!("1\n{torn}")).expect("written");
        append("2\n");
        assert_eq!(text(), "1\n2\n");
        fs::write(&path, torn).expect("written");
        append("1\n");
        assert_eq!(text(), "1\n");
    }

    #[test]
    fn without_a_file_nothing_was_sent() {
        let dir = tempfile::tempdir().expect("a directory");
        match append_line(&dir.path().join("missing/pilot.ndjson"), b"1") {
            DispatchResult::NotSent { reason, .. } => {
                assert!(reason.contains("pilot.ndjson: No such file"), "{reason}");
            }
            other => panic!("{other:?}"),
        }
    }
}
