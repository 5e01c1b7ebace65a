//! The file adapter: one line of JSON a message or a fact, on the disk before it counts as sent. For tests and pilots.
//!
//! Others may rename or remove the file at any time: the next message begins a new one.

use engine::command::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use playbook::base::customer_id::CustomerId;
use serde_json::Value;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Two lines written at once could mix.
static WRITING: Mutex<()> = Mutex::new(());
/// What stands where an erased customer's line was, filled up with blanks.
const ERASED: &str = "{\"erased\":true";

/// Adds one or more lines and the end of the last, after all that were added before.
pub fn append_line(path: &Path, body: &[u8]) -> DispatchResult {
    let _alone = WRITING.lock();
    let why = |error: io::Error| format!("{}: {error}", path.display());
    match open(path) {
        Ok((folder, file)) => match write_line(&file, body).and_then(|()| sync_folder(&folder)) {
            Ok(()) => DispatchResult::Sent,
            // Some of it may be there.
            Err(error) => DispatchResult::Doubtful { reason: why(error) },
        },
        Err(error) => DispatchResult::NotSent { reason: why(error), not_before: None },
    }
}

/// Adds whole lines, after all that were added before. What a torn line left at the end is cut off: its reader may have waited for the rest,
/// and all of it comes again.
pub fn append_whole_lines(path: &Path, lines: &[u8]) -> DispatchResult {
    let _alone = WRITING.lock();
    let append = || {
        let (folder, mut file) = open(path)?;
        let (length, whole) = (file.metadata()?.len(), end_of_last_line(&file)?);
        if whole < length {
            file.set_len(whole)?;
        }
        file.write_all(lines)?;
        file.sync_data()?;
        sync_folder(&folder)
    };
    match append() {
        Ok(()) => DispatchResult::Sent,
        Err(error) => DispatchResult::Doubtful { reason: format!("{}: {error}", path.display()) },
    }
}

/// Opens or creates the file as a writer would, and adds nothing.
pub fn test(path: &Path, _: &[u8]) -> DispatchResult {
    match open(path) {
        Ok(_) => DispatchResult::Sent,
        Err(error) => DispatchResult::NotSent { reason: error.to_string(), not_before: None },
    }
}

/// Where the last whole line ends.
fn end_of_last_line(file: &File) -> io::Result<u64> {
    let (mut end, mut piece) = (file.metadata()?.len(), [0; 4096]);
    while end > 0 {
        let begin = end.saturating_sub(piece.len() as u64);
        let read = &mut piece[..(end - begin) as usize];
        file.read_exact_at(read, begin)?;
        if let Some(place) = read.iter().rposition(|byte| *byte == b'\n') {
            return Ok(begin + place as u64 + 1);
        }
        end = begin;
    }
    Ok(0)
}

/// Overwrites the lines of erased customers, and returns their number. Other lines keep their offsets, for readers that tail the
/// file. A missing file is not an error.
pub fn erase_lines(path: &Path, customers: &[CustomerId]) -> io::Result<usize> {
    let _alone = WRITING.lock();
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(0),
        Err(error) => return Err(error),
    };
    let mut lines = BufReader::new(&file);
    let (mut place, mut count, mut line) = (0, 0, Vec::new());
    while lines.read_until(b'\n', &mut line)? > 0 {
        let text = line.strip_suffix(b"\n").unwrap_or(&line);
        let is_meant = match serde_json::from_slice(text) {
            Ok(value) => names_any(&value, customers),
            // Half a line, after a full disk.
            Err(_) => customers.iter().any(|one| contains(text, format!("{:?}", one.as_str()).as_bytes())),
        };
        if is_meant {
            file.write_all_at(&erased_line(text.len()), place)?;
            count += 1;
        }
        place += line.len() as u64;
        line.clear();
    }
    file.sync_data()?;
    Ok(count)
}

/// As long as the line was.
fn erased_line(bytes: usize) -> Vec<u8> {
    match bytes.checked_sub(ERASED.len() + 1) {
        Some(blanks) => format!("{ERASED}{:blanks$}}}", "").into_bytes(),
        None => vec![b' '; bytes],
    }
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

/// Whether a message, a fact, or an instruction to billing, is about one of these customers.
fn names_any(value: &Value, customers: &[CustomerId]) -> bool {
    let Value::Object(fields) = value else { return false };
    let named = ["customer", "subject", "filled_for"].map(|field| fields.get(field).and_then(Value::as_str));
    named.into_iter().flatten().any(|id| customers.iter().any(|one| one.as_str() == id))
        || fields.get("instruction").is_some_and(|instruction| names_any(instruction, customers))
}

/// The file with the folder that holds its name.
fn open(path: &Path) -> io::Result<(File, File)> {
    let folder = File::open(path.parent().unwrap_or(path))?;
    Ok((folder, OpenOptions::new().create(true).read(true).append(true).open(path)?))
}

fn write_line(mut file: &File, body: &[u8]) -> io::Result<()> {
    let mut line = Vec::with_capacity(body.len() + 2);
    if ends_within_a_line(file)? {
        line.push(b'\n');
    }
    line.extend_from_slice(body);
    line.push(b'\n');
    file.write_all(&line)?;
    file.sync_data()
}

/// A full disk or a power cut may have left half a line: the next one must not continue it.
fn ends_within_a_line(file: &File) -> io::Result<bool> {
    let mut last = [b'\n'];
    if let Some(place) = file.metadata()?.len().checked_sub(1) {
        file.read_exact_at(&mut last, place)?;
    }
    Ok(last != *b"\n")
}

/// Without this a power cut may take a new file's name, and all its lines with it. Done for each write: whether
/// the name is on the disk already can't be seen.
pub fn sync_folder(folder: &File) -> io::Result<()> {
    match folder.sync_all() {
        // Some network file systems can't, and need not.
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn every_line_stands_alone_though_the_file_is_renamed_or_ends_within_a_line() {
        let dir = tempfile::tempdir().expect("a directory");
        let (path, former) = (dir.path().join("pilot.ndjson"), dir.path().join("pilot.1"));
        let append = |body: &str| assert_eq!(append_line(&path, body.as_bytes()), DispatchResult::Sent);
        append("1");
        append("2");
        fs::rename(&path, &former).expect("renamed");
        append("3");
        fs::write(&path, "3\n{\"cut o").expect("written");
        append("4");
        assert_eq!(fs::read_to_string(&former).expect("text"), "1\n2\n");
        assert_eq!(fs::read_to_string(&path).expect("text"), "3\n{\"cut o\n4\n");
    }

    #[test]
    fn an_erased_customer_leaves_a_line_of_the_same_length_that_names_nobody() {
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
        let gone = ["ann", "msisdn:1"].map(|id| CustomerId::new(id).expect("an id"));
        assert_eq!(erase_lines(&path, &gone).expect("erased"), 5);
        let after = fs::read_to_string(&path).expect("text");
        assert_eq!(after.len(), before.len());
        let left: Vec<&str> = after.lines().collect();
        assert_eq!(left[1], lines[1]);
        for place in [0, 2, 3, 4, 5] {
            assert_eq!(left[place].len(), lines[place].len());
            let line: Value = serde_json::from_str(left[place]).expect("a line of JSON");
            assert_eq!(line, serde_json::json!({"erased": true}));
        }
        assert_eq!(erase_lines(&path, &gone).expect("erased"), 0, "done before");
        assert_eq!(erase_lines(&dir.path().join("missing"), &gone).expect("nobody"), 0);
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
