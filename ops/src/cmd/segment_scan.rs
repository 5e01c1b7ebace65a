//! Shared by counts, campaign runs and exports: following a scan, and progress and reject files that survive a kill.

use crate::client::{Client, TypedResponse};
use crate::error::{Failure, file_failure};
use crate::output::say;
use indicatif::{ProgressBar, ProgressStyle};
use node_api::job::{ScanAnswer, ScanState};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The first and the longest pause before a count is read again.
const PAUSE_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// Starts or joins a count, and waits until it is complete.
pub fn run_count<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    body: &impl Serialize,
    job: fn(&T) -> &ScanAnswer,
) -> Result<TypedResponse<T>, Failure> {
    let mut answer = client.post::<T>(path, body)?;
    let id = job(&answer).id.clone();
    let (bar, mut pause) = (spinner(&id), PAUSE_RANGE.0);
    while job(&answer).state == ScanState::Running {
        bar.set_message(format!("{:.0} %", job(&answer).progress * 100.0));
        std::thread::sleep(pause);
        pause = (pause * 2).min(PAUSE_RANGE.1);
        answer = client.get(&format!("{path}/{id}"))?;
    }
    bar.finish_and_clear();
    if job(&answer).state != ScanState::Complete {
        return Err(Failure::Failed(format!("{id} was cancelled; repeat the command to count again")));
    }
    Ok(answer)
}

/// A line on a terminal that says how far a run has come.
pub fn spinner(run: &str) -> ProgressBar {
    let bar = ProgressBar::new_spinner().with_prefix(run.to_owned());
    if let Ok(style) = ProgressStyle::with_template("{prefix} {spinner} {msg}") {
        bar.set_style(style);
    }
    bar
}

/// Progress as it was written down; `None`: nothing was.
pub fn read_progress<T: DeserializeOwned>(file: &Path) -> Result<Option<T>, Failure> {
    let text = match fs::read_to_string(file) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(file_failure("read", file, &error)),
    };
    let unread = |error| Failure::Failed(format!("{}: {error}; name another --progress", file.display()));
    serde_json::from_str(&text).map(Some).map_err(unread)
}

/// Writes progress whole or not at all: a kill leaves the page before.
pub fn write_progress(file: &Path, progress: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(progress)
        .map_err(|error| Failure::Failed(format!("the progress can't be written: {error}")))?;
    let new = file.with_extension("new");
    let written = File::create(&new).and_then(|mut out| {
        out.write_all(&text)?;
        out.sync_all()?;
        fs::rename(&new, file)
    });
    written.map_err(|error| file_failure("write", file, &error))
}

/// Customers whom the node refused or could not decide for: a line of JSON each.
///
/// The progress says how long the file is, so that a page that is asked again names nobody twice.
pub struct RejectedCustomers(PathBuf);

impl RejectedCustomers {
    /// Into this file, which is made with the first of them.
    pub fn of(file: PathBuf) -> Self {
        RejectedCustomers(file)
    }

    /// Cuts off what was written after so many bytes: its page is asked again.
    pub fn cut(&self, bytes: u64) -> Result<(), Failure> {
        if self.0.exists() { self.write(bytes, &[]) } else { Ok(()) }
    }

    /// Adds lines after so many bytes; how long it is now.
    pub fn add(&self, bytes: u64, lines: &[u8]) -> Result<u64, Failure> {
        if !lines.is_empty() {
            self.write(bytes, lines)?;
        }
        Ok(bytes + lines.len() as u64)
    }

    /// Prints the location of the rejects, if there are any.
    pub fn print_location(&self, bytes: u64) {
        if bytes > 0 {
            say(&format_args!("rejected and failed customers are listed in {}", self.0.display()));
        }
    }

    fn write(&self, bytes: u64, lines: &[u8]) -> Result<(), Failure> {
        let opened = OpenOptions::new().create(true).write(true).truncate(false).open(&self.0);
        let written = opened.and_then(|mut out| {
            out.set_len(bytes)?;
            out.seek(SeekFrom::End(0))?;
            out.write_all(lines)?;
            out.sync_data()
        });
        written.map_err(|error| file_failure("write", &self.0, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_is_asked_again_names_nobody_twice() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("r.ndjson");
        let rejects = RejectedCustomers::of(file.clone());
        rejects.cut(0).expect("nothing to cut");
        assert!(!file.exists(), "nobody was refused");
        let bytes = rejects.add(0, b"ann\n").expect("written");
        rejects.add(bytes, b"bob\n").expect("written, and then killed");
        rejects.cut(bytes).expect("cut");
        assert_eq!(std::fs::read_to_string(&file).expect("lines"), "ann\n");
    }
}
