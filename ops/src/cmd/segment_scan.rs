//! Shared by counts, campaign runs and exports: following a scan, and progress and reject files that survive a kill.

use crate::client::{CallError, Client, TypedResponse};
use crate::error::{Failure, file_failure};
use crate::output::print_status;
use indicatif::{ProgressBar, ProgressStyle};
use node_api::job::{ScanAnswer, ScanState};
use node_api::sample::{SEARCH_SECONDS, SampleStatus};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The initial and the maximum interval between polls of a count.
const POLL_INTERVAL_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// Starts or joins a count, and waits until it is complete.
pub fn run_count<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    body: &impl Serialize,
    job: fn(&T) -> &ScanAnswer,
) -> Result<TypedResponse<T>, Failure> {
    follow_scan(client, path, client.post::<T>(path, body)?, job)
}

/// Waits until a scan that was started at `path` is complete.
pub fn follow_scan<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    mut response: TypedResponse<T>,
    job: fn(&T) -> &ScanAnswer,
) -> Result<TypedResponse<T>, Failure> {
    let id = job(&response).id.clone();
    let bar = spinner(&id);
    let mut pause = POLL_INTERVAL_RANGE.0;
    while job(&response).state == ScanState::Running {
        bar.set_message(format!("{:.0} %", job(&response).progress * 100.0));
        std::thread::sleep(pause);
        pause = (pause * 2).min(POLL_INTERVAL_RANGE.1);
        response = client.get(&format!("{path}/{id}"))?;
    }
    bar.finish_and_clear();
    if job(&response).state != ScanState::Complete {
        return Err(Failure::Failed(format!("{id} was cancelled; repeat the command to start again")));
    }
    Ok(response)
}

/// Repeats a preview with longer searches, until its sample is large enough or at its limit.
pub fn search_sample<T: DeserializeOwned>(
    client: &Client,
    path: impl Fn(Option<i64>) -> String,
    body: &impl Serialize,
    progress: fn(&T) -> (u64, SampleStatus),
) -> Result<TypedResponse<T>, CallError> {
    let client = client.clone().for_playbooks();
    let mut response = client.post::<T>(&path(None), body)?;
    for _ in SEARCH_SECONDS {
        let (found, SampleStatus { next_search_seconds: Some(seconds), .. }) = progress(&response) else {
            break;
        };
        print_status(&format!("the sample has {found} of them so far; searching for up to {seconds} s"));
        response = client.post(&path(Some(seconds)), body)?;
    }
    Ok(response)
}

/// A terminal spinner for a run's progress.
pub fn spinner(run: &str) -> ProgressBar {
    let bar = ProgressBar::new_spinner().with_prefix(run.to_owned());
    if let Ok(style) = ProgressStyle::with_template("{prefix} {spinner} {msg}") {
        bar.set_style(style);
    }
    bar
}

/// Reads a progress file; `None` if it does not exist.
pub fn read_progress<T: DeserializeOwned>(file: &Path) -> Result<Option<T>, Failure> {
    let text = match fs::read_to_string(file) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(file_failure("read", file, &error)),
    };
    let parse_failure =
        |error| Failure::Failed(format!("{}: {error}; name another --progress", file.display()));
    serde_json::from_str(&text).map(Some).map_err(parse_failure)
}

/// Replaces the progress file atomically, so that a kill leaves the previous version.
pub fn write_progress(file: &Path, progress: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(progress)
        .map_err(|error| Failure::Failed(format!("the progress can't be written: {error}")))?;
    let temp_path = file.with_extension("new");
    let written = File::create(&temp_path).and_then(|mut out| {
        out.write_all(&text)?;
        out.sync_all()?;
        fs::rename(&temp_path, file)
    });
    written.map_err(|error| file_failure("write", file, &error))
}

/// A file of rejected and failed customers, one JSON line each.
///
/// The progress file records its length, so that a retried page lists no customer twice.
pub struct RejectedCustomers(PathBuf);

impl RejectedCustomers {
    /// The file is created on the first write.
    pub fn new(file: PathBuf) -> Self {
        RejectedCustomers(file)
    }

    /// Discards everything after `offset`, since that page will be retried.
    pub fn truncate(&self, offset: u64) -> Result<(), Failure> {
        if self.0.exists() { self.write(offset, &[]) } else { Ok(()) }
    }

    /// Writes the lines at `offset`, and returns the file's new length.
    pub fn append_at(&self, offset: u64, lines: &[u8]) -> Result<u64, Failure> {
        if !lines.is_empty() {
            self.write(offset, lines)?;
        }
        Ok(offset + lines.len() as u64)
    }

    /// Prints the location of the rejects, if there are any.
    pub fn print_location(&self, file_len: u64) {
        if file_len > 0 {
            print_status(&format_args!("rejected and failed customers are listed in {}", self.0.display()));
        }
    }

    fn write(&self, offset: u64, lines: &[u8]) -> Result<(), Failure> {
        let opened = OpenOptions::new().create(true).write(true).truncate(false).open(&self.0);
        let written = opened.and_then(|mut out| {
            out.set_len(offset)?;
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
    fn retried_page_lists_no_customer_twice() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("r.ndjson");
        let rejects = RejectedCustomers::new(file.clone());
        rejects.truncate(0).expect("a missing file needs no truncation");
        assert!(!file.exists(), "the file is created only for the first reject");
        let bytes = rejects.append_at(0, b"ann\n").expect("written");
        rejects.append_at(bytes, b"bob\n").expect("the page that will be retried is written");
        rejects.truncate(bytes).expect("truncated");
        assert_eq!(std::fs::read_to_string(&file).expect("lines"), "ann\n");
    }
}
