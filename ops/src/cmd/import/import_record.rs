//! A record of an event import, kept next to the file, that prevents a repeated import from counting events twice.
//!
//! A node deduplicates an event for 48 hours, unless its customer gets thousands of others meanwhile. Within that window a file
//! can be resent safely; afterwards all its events would count as new.

use crate::clock;
use crate::error::{Failure, file_failure};
use crate::output::say;
use node_tables::row::Row;
use playbook::base::limits::{EVENT_ID_RETENTION_MS, EVENT_IDS_MAX};
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::Xxh3;

/// Events of one customer in one file that a node surely knows again: half of what it remembers, for others come as well.
const KNOWN_AGAIN_MAX: u32 = EVENT_IDS_MAX as u32 / 2;
/// How much of the file is hashed at once.
const READ_BYTES: usize = 256 << 10;

/// What was sent of a file, and when first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportRecord {
    /// Names what is in the file.
    content: String,
    /// When it was first sent.
    at: String,
    /// Where to.
    server: String,
    /// Events of the customer with most of them, or a few more.
    most_of_one: u32,
    /// What there was before this import.
    #[serde(skip)]
    before: Option<Box<ImportRecord>>,
}

impl ImportRecord {
    /// The record to keep of an import that begins now.
    ///
    /// # Errors
    /// [`Failure::Failed`] when the file was sent before and the node may have forgotten its events, unless it is to be sent
    /// `again`.
    pub fn begin(file: &Path, server: &str, now: Timestamp, again: Again) -> Result<ImportRecord, Failure> {
        let content = content_hash(file).map_err(|error| super::input_file::open_failure(file, &error))?;
        let (at, server) = (now.to_string(), server.to_owned());
        let is_same = |before: &ImportRecord| {
            before.content == content && (again != Again::Continue || before.server == server)
        };
        let before = ImportRecord::read(file)?.filter(is_same).map(Box::new);
        let new = ImportRecord { content, at, server, most_of_one: 0, before: before.clone() };
        let Some(before) = before else { return Ok(new) };
        match before.why_forgotten(now) {
            // What a node knows again it does not remember for longer.
            None => Ok(ImportRecord { before: new.before, ..*before }),
            Some(_) if again == Again::Continue => Ok(ImportRecord { before: new.before, ..*before }),
            Some(_) if again == Again::Send => Ok(new),
            Some(why) => Err(Failure::Failed(format!(
                "{} was sent to {} on {}, and {why}: its events would count twice. Nothing was sent. \
                 Send what is new as a file of its own, or all of it with --again",
                file.display(),
                before.server,
                before.at,
            ))),
        }
    }

    /// When the file was first sent.
    pub fn first_sent(&self) -> Timestamp {
        Timestamp::parse(&self.at).unwrap_or_else(clock::now)
    }

    /// Names what is in the file, in a few letters.
    pub fn short_name(&self) -> &str {
        self.content.get(..12).unwrap_or(&self.content)
    }

    /// Keeps the record; without one the import goes on.
    pub fn keep(&self, file: &Path) {
        let path = record_path(file);
        let written = serde_json::to_vec_pretty(self).map_err(io::Error::from);
        if let Err(error) = written.and_then(|text| fs::write(&path, text)) {
            let path = path.display();
            say(&format_args!(
                "can't keep a record in {path} ({error}): don't send this file again after 48 hours"
            ));
        }
    }

    /// Ends the import. If no event reached a customer, the previous state is kept.
    pub fn end(mut self, file: &Path, busiest: &BusiestCustomer, heard: u64) {
        if heard == 0 {
            match self.before {
                Some(before) => before.keep(file),
                None => drop(fs::remove_file(record_path(file))),
            }
            return;
        }
        self.most_of_one = self.most_of_one.max(busiest.most);
        if self.most_of_one > KNOWN_AGAIN_MAX {
            say(&format_args!(
                "a customer has more than {KNOWN_AGAIN_MAX} events in this file: sent again, some would count twice"
            ));
        }
        self.keep(file);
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

    /// Why a node may not know all of the file's events again.
    fn why_forgotten(&self, now: Timestamp) -> Option<String> {
        if self.most_of_one > KNOWN_AGAIN_MAX {
            return Some(format!("one customer has more than {KNOWN_AGAIN_MAX} events in it"));
        }
        let remembered =
            Timestamp::parse(&self.at).is_some_and(|at| now.since_ms(at) < EVENT_ID_RETENTION_MS);
        (!remembered)
            .then(|| format!("a node deduplicates events for {} hours", EVENT_ID_RETENTION_MS / HOUR_MS))
    }
}

/// What to do with a file whose events a node may have forgotten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Again {
    /// Not send it.
    Refuse,
    /// Send it all the same.
    Send,
    /// Send it as a part of its first import: its rows carry the time of that, and have one effect.
    Continue,
}

/// Counts events by customer in always the same memory: customers may share a counter, which only counts too many.
pub struct BusiestCustomer {
    counts: Vec<u32>,
    most: u32,
}

impl BusiestCustomer {
    /// A million counters, 4 MB.
    pub fn new() -> Self {
        BusiestCustomer { counts: vec![0; 1 << 20], most: 0 }
    }

    /// Counts a row that is sent.
    pub fn count(&mut self, row: &Row) {
        let Row::Ready(entry) = row else { return };
        let place = entry.customer.hash64() % self.counts.len() as u64;
        if let Some(count) = self.counts.get_mut(place as usize) {
            *count += 1;
            self.most = self.most.max(*count);
        }
    }
}

fn record_path(file: &Path) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(".imported");
    name.into()
}

fn content_hash(file: &Path) -> io::Result<String> {
    let mut file = File::open(file)?;
    let (mut hasher, mut bytes) = (Xxh3::new(), vec![0; READ_BYTES]);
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
    fn a_file_is_sent_again_only_while_its_events_are_known() {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        let first = Timestamp::from_ms(1_800_000_000_000);
        let begin = |after_ms: i64, again: Again| {
            ImportRecord::begin(&file, "http://n1", first.plus_ms(after_ms), again)
        };
        begin(0, Again::Refuse).expect("never sent").keep(&file);
        begin(EVENT_ID_RETENTION_MS - 1, Again::Refuse).expect("still known").keep(&file);
        let refused =
            begin(EVENT_ID_RETENTION_MS, Again::Refuse).expect_err("sending it twice put nothing off");
        assert!(
            refused.to_string().contains("48 hours") && refused.to_string().contains("--again"),
            "{refused}"
        );
        begin(EVENT_ID_RETENTION_MS, Again::Send).expect("wanted").keep(&file);
        let record = begin(EVENT_ID_RETENTION_MS + 1, Again::Refuse).expect("known since then");

        let mut busiest = BusiestCustomer::new();
        (0..=KNOWN_AGAIN_MAX).for_each(|n| busiest.count(&validated_row(n.into(), Some("ann"), Vec::new())));
        record.end(&file, &busiest, 1);
        let refused = begin(EVENT_ID_RETENTION_MS + 2, Again::Refuse).expect_err("too many of one customer");
        assert!(refused.to_string().contains("2048 events"), "{refused}");
        fs::write(&file, "another").expect("written");
        begin(EVENT_ID_RETENTION_MS + 2, Again::Refuse).expect("another file of the same name");
    }

    #[test]
    fn an_import_that_applied_nothing_leaves_no_record() {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        for (at_ms, heard, first_heard) in [(1, 0, None), (2, 1, Some(2)), (3, 0, Some(2)), (4, 1, Some(2))] {
            let record = ImportRecord::begin(&file, "http://n1", Timestamp::from_ms(at_ms), Again::Send)
                .expect("sent");
            record.keep(&file);
            record.end(&file, &BusiestCustomer::new(), heard);
            let kept = ImportRecord::read(&file).expect("readable").map(|record| record.at);
            assert_eq!(
                kept,
                first_heard.map(|ms| Timestamp::from_ms(ms).to_string()),
                "{heard} heard at {at_ms}"
            );
        }
    }

    #[test]
    fn what_is_no_record_is_left_alone() {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("events.ndjson");
        fs::write(&file, "one").expect("written");
        fs::write(record_path(&file), "somebody's notes").expect("written");
        let refused = ImportRecord::begin(&file, "http://n1", Timestamp::from_ms(0), Again::Refuse)
            .expect_err("not ours");
        assert!(refused.to_string().contains("move it away"), "{refused}");
        assert_eq!(fs::read(record_path(&file)).expect("there"), b"somebody's notes");
    }
}
