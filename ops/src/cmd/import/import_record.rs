//! A record of an event import, kept next to the file, that prevents a repeated import from counting events twice.
//!
//! A node deduplicates an event for 48 hours, unless its customer gets thousands of others meanwhile. Within that window a file
//! can be resent safely; afterwards all its events would count as new.

use crate::clock;
use crate::error::{Failure, file_failure};
use crate::output::print_status;
use node_tables::row::Row;
use playbook::base::limits::{EVENT_ID_RETENTION_MS, EVENT_IDS_MAX};
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::Xxh3;

/// Events per customer and file that a node reliably deduplicates: half of the ids that it remembers, to allow for other events.
const DEDUPLICATED_EVENTS_MAX: u32 = EVENT_IDS_MAX as u32 / 2;
const HASH_BUFFER_BYTES: usize = 256 << 10;

/// The contents of `FILE.imported`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportRecord {
    /// The hash of the file's content.
    content: String,
    /// When the file was first sent.
    at: String,
    /// The URL of the node that received the file.
    server: String,
    /// An upper bound on the number of events of any one customer.
    #[serde(rename = "most_of_one")]
    events_per_customer_max: u32,
    /// The earlier record, restored if this import delivers nothing.
    #[serde(skip)]
    previous: Option<Box<ImportRecord>>,
}

impl ImportRecord {
    /// Creates the record for an import that starts now.
    ///
    /// # Errors
    /// [`Failure::Failed`] if the file was sent before, the node may no longer deduplicate its events, and `resend` is `Refuse`.
    pub fn begin(
        file: &Path,
        server: &str,
        now: Timestamp,
        resend: ResendPolicy,
    ) -> Result<ImportRecord, Failure> {
        let content = content_hash(file).map_err(|error| super::input_file::open_failure(file, &error))?;
        let at = now.to_string();
        let server = server.to_owned();
        let is_same = |previous: &ImportRecord| {
            previous.content == content && (resend != ResendPolicy::Continue || previous.server == server)
        };
        let previous = ImportRecord::read(file)?.filter(is_same).map(Box::new);
        let new =
            ImportRecord { content, at, server, events_per_customer_max: 0, previous: previous.clone() };
        let Some(previous) = previous else { return Ok(new) };
        match previous.resend_risk(now).filter(|_| resend != ResendPolicy::Continue) {
            // Resending an event does not extend its deduplication window.
            None => Ok(ImportRecord { previous: new.previous, ..*previous }),
            Some(_) if resend == ResendPolicy::Send => Ok(new),
            Some(reason) => Err(Failure::Failed(format!(
                "{} was sent to {} on {}, and {reason}: its events would count twice. Nothing was sent. \
                 Send what is new as a file of its own, or all of it with --again",
                file.display(),
                previous.server,
                previous.at,
            ))),
        }
    }

    /// When the file was first sent.
    pub fn first_sent(&self) -> Timestamp {
        Timestamp::parse(&self.at).unwrap_or_else(clock::now)
    }

    /// A short prefix of the content hash.
    pub fn short_hash(&self) -> &str {
        self.content.get(..12).unwrap_or(&self.content)
    }

    /// Writes the record. A failure only prints a warning.
    pub fn save(&self, file: &Path) {
        let path = record_path(file);
        let written = serde_json::to_vec_pretty(self).map_err(io::Error::from);
        if let Err(error) = written.and_then(|text| fs::write(&path, text)) {
            let path = path.display();
            print_status(&format_args!(
                "can't keep a record in {path} ({error}): don't send this file again after 48 hours"
            ));
        }
    }

    /// Ends the import. If no event reached a customer, the previous state is kept.
    pub fn finish(mut self, file: &Path, busiest: &BusiestCustomer, delivered: u64) {
        if delivered == 0 {
            match self.previous {
                Some(previous) => previous.save(file),
                None => drop(fs::remove_file(record_path(file))),
            }
            return;
        }
        self.events_per_customer_max = self.events_per_customer_max.max(busiest.max_count);
        if self.events_per_customer_max > DEDUPLICATED_EVENTS_MAX {
            print_status(&format_args!(
                "a customer has more than {DEDUPLICATED_EVENTS_MAX} events in this file: sent again, some would count twice"
            ));
        }
        self.save(file);
    }

    fn read(file: &Path) -> Result<Option<ImportRecord>, Failure> {
        let path = record_path(file);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(file_failure("read", &path, &error)),
        };
        serde_json::from_slice(&text).map(Some).map_err(|error| {
            Failure::Usage(format!("{} is not an import record ({error}); move it away", path.display()))
        })
    }

    /// Explains why a node may no longer deduplicate all of the file's events; `None` if resending is safe.
    fn resend_risk(&self, now: Timestamp) -> Option<String> {
        if self.events_per_customer_max > DEDUPLICATED_EVENTS_MAX {
            return Some(format!("one customer has more than {DEDUPLICATED_EVENTS_MAX} events in it"));
        }
        let is_within_window =
            Timestamp::parse(&self.at).is_some_and(|at| now.since_ms(at) < EVENT_ID_RETENTION_MS);
        (!is_within_window)
            .then(|| format!("a node deduplicates events for {} hours", EVENT_ID_RETENTION_MS / HOUR_MS))
    }
}

/// How to treat a file whose events the node may no longer deduplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResendPolicy {
    /// Fail without sending.
    Refuse,
    /// Send the file anyway.
    Send,
    /// Resume the first import: the rows carry its time, so resending them is idempotent.
    Continue,
}

/// Estimates the highest event count of any customer in constant memory. Hash collisions can only overestimate it.
pub struct BusiestCustomer {
    counts: Vec<u32>,
    max_count: u32,
}

impl BusiestCustomer {
    /// A million counters, 4 MB.
    pub fn new() -> Self {
        BusiestCustomer { counts: vec![0; 1 << 20], max_count: 0 }
    }

    /// Counts a row that is sent.
    pub fn count(&mut self, row: &Row) {
        let Row::Ready(entry) = row else { return };
        let slot = entry.customer.hash64() % self.counts.len() as u64;
        if let Some(count) = self.counts.get_mut(slot as usize) {
            *count += 1;
            self.max_count = self.max_count.max(*count);
        }
    }
}

fn record_path(file: &Path) -> PathBuf {
    file.with_added_extension("imported")
}

fn content_hash(file: &Path) -> io::Result<String> {
    let mut file = File::open(file)?;
    let mut hasher = Xxh3::new();
    let mut bytes = vec![0; HASH_BUFFER_BYTES];
    loop {
        match file.read(&mut bytes)? {
            0 => return Ok(format!("{:032x}", hasher.digest128())),
            read => hasher.update(&bytes[..read]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_tables::row::validated_row;

    #[test]
    fn file_is_resent_only_within_the_deduplication_window() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        let first = Timestamp::from_ms(1_800_000_000_000);
        let begin = |after_ms: i64, policy: ResendPolicy| {
            ImportRecord::begin(&file, "http://n1", first.plus_ms(after_ms), policy)
        };
        begin(0, ResendPolicy::Refuse).expect("never sent").save(&file);
        begin(EVENT_ID_RETENTION_MS - 1, ResendPolicy::Refuse)
            .expect("within the deduplication window")
            .save(&file);
        let error = begin(EVENT_ID_RETENTION_MS, ResendPolicy::Refuse)
            .expect_err("resending does not extend the window");
        assert!(error.to_string().contains("48 hours") && error.to_string().contains("--again"), "{error}");
        begin(EVENT_ID_RETENTION_MS, ResendPolicy::Send).expect("the resend is forced").save(&file);
        let record = begin(EVENT_ID_RETENTION_MS + 1, ResendPolicy::Refuse)
            .expect("the forced resend started a new window");

        let mut busiest = BusiestCustomer::new();
        (0..=DEDUPLICATED_EVENTS_MAX)
            .for_each(|n| busiest.count(&validated_row(n.into(), Some("ann"), Vec::new())));
        record.finish(&file, &busiest, 1);
        let error = begin(EVENT_ID_RETENTION_MS + 2, ResendPolicy::Refuse)
            .expect_err("one customer has too many events");
        assert!(error.to_string().contains("2048 events"), "{error}");
        fs::write(&file, "another").expect("written");
        begin(EVENT_ID_RETENTION_MS + 2, ResendPolicy::Refuse).expect("another file of the same name");
    }

    #[test]
    fn an_import_that_applied_nothing_leaves_no_record() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        for (at_ms, delivered, first_delivered) in
            [(1, 0, None), (2, 1, Some(2)), (3, 0, Some(2)), (4, 1, Some(2))]
        {
            let record =
                ImportRecord::begin(&file, "http://n1", Timestamp::from_ms(at_ms), ResendPolicy::Send)
                    .expect("sent");
            record.save(&file);
            record.finish(&file, &BusiestCustomer::new(), delivered);
            let recorded_at = ImportRecord::read(&file).expect("readable").map(|record| record.at);
            assert_eq!(
                recorded_at,
                first_delivered.map(|ms| Timestamp::from_ms(ms).to_string()),
                "{delivered} delivered at {at_ms}"
            );
        }
    }

    #[test]
    fn unrelated_file_is_not_overwritten() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        fs::write(record_path(&file), "somebody's notes").expect("written");
        let error = ImportRecord::begin(&file, "http://n1", Timestamp::from_ms(0), ResendPolicy::Refuse)
            .expect_err("the file is not an import record");
        assert!(error.to_string().contains("move it away"), "{error}");
        assert_eq!(fs::read(record_path(&file)).expect("the file still exists"), b"somebody's notes");
    }
}
