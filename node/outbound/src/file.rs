//! The file adapter, for tests and pilots: one line of JSON per message or fact, flushed to disk before it counts as sent.
//!
//! Other programs may rename or remove the file at any time. The next message then creates a new one.

use engine::sending::dispatch_report::DispatchResult;
use parking_lot::Mutex;
use rustix::fs::{Access, access};
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Serialises writes, so that lines do not interleave.
pub(crate) static WRITE_LOCK: Mutex<()> = Mutex::new(());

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
    let mut last = *b"\n";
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
