//! Determines whether a file is new, a repeat, or an earlier file that has grown.
//!
//! A file is identified by its decompressed content. A file of events takes the id of the first one with the same cells.
//!
//! That is not enough for *undated* rows, which have neither id nor time: those of two days can be equal. The dates in the files'
//! names then decide, and a file that remains ambiguous is refused, because a wrong guess either loses events or applies them twice.

use super::cells::{CellHashes, LinesHash, hash_cells};
use super::file::{Failure, FileReader, refused, transient};
use crate::imports::read::sample::hash_of;
use crate::imports::record::files::RETENTION_MS;
use node_runtime::blocking::spawn_blocking;
use node_runtime::store::kv::Document;
use node_tables::TableError;
use node_tables::input::NODE_BYTES_MAX;
use node_tables::text_format::{check_decompressed_size, open_decompressed};
use node_web::Core;
use playbook::base::timestamp::HOUR_MS;
use playbook::sources::{FolderSource, SourceRows};
use serde::{Deserialize, Serialize};
use std::io::{self, BufReader, Read};
use std::sync::Arc;
use storage::StoreError;
use storage::key_value::Ttl;
use tokio::sync::OnceCell;

/// Files written at least this far apart may belong to different days.
const OTHER_DAY_MS: i64 = 12 * HOUR_MS;

/// The checkpoint of a file.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// The file's name when it was first read.
    pub name: String,
    /// The number of leading rows that are applied or rejected.
    pub rows: u64,
    pub rejected: u64,
    /// The number of customers created.
    #[serde(default)]
    pub created: u64,
    /// The length of the rejects file.
    pub rejects_bytes: u64,
    pub is_done: bool,
    /// Distinguishes the ids of undated rows from those of earlier files with the same name.
    #[serde(default)]
    pub salt: String,
    /// The file's modification time. `None` in records written before timestamps were tracked (see [`ensure_tracking_start`]).
    pub modified_ms: Option<i64>,
    /// For purchases: the lines that the file had when it was first read to its end. Later ones were appended. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whole_lines: Option<u64>,
}

/// The latest file with a given name.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct LatestFile {
    /// The id of its [`Progress`].
    id: String,
    /// The length and hash of its content, without the trailer.
    rows_bytes: u64,
    rows_hash: String,
    /// The same for its cells. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cells: Option<LinesHash>,
}

/// A complete file in a source's folder.
pub struct IncomingFile<'a> {
    pub core: &'a Core,
    pub source: &'a FolderSource,
    pub name: String,
    pub modified_ms: i64,
    /// The creation time, or the modification time if the file system does not record it.
    pub created_ms: i64,
    pub reader: FileReader<'a>,
    /// Computed when they are first needed.
    pub cells: OnceCell<CellHashes>,
}

/// The time from which a source has recorded its files' timestamps. The first call stores it.
pub async fn ensure_tracking_start(core: &Core, source: &FolderSource) -> Result<i64, StoreError> {
    let key = format!("folder history {}", source.id);
    let now_ms = (core.clock)().ms();
    Document::<Option<i64>>::new(&*core.store, &key).update(|at_ms| *at_ms.get_or_insert(now_ms)).await
}

impl IncomingFile<'_> {
    /// Returns the id of the file's progress record, with the stored record or a new one.
    pub async fn identify(&self) -> Result<(String, Progress), Failure> {
        let mut id = self.hash(u64::MAX).await?;
        // Rows other than events do no harm when repeated, and the same content may restore what a file in between has changed.
        if self.source.reading.rows != SourceRows::Events {
            id = format!("{id} {}", self.modified_ms);
        }
        let mut existing = self.record(&id).get().await?;
        if existing.is_none()
            && self.source.reading.rows == SourceRows::Events
            && id != self.reader.body.content_hash
        {
            // Earlier releases identified a compressed file by its compressed bytes.
            existing = self.record(&self.reader.body.content_hash).get().await?;
        }
        if self.is_known_by_cells() {
            let first_id = self.id_by_cells(&id, existing.is_some()).await?;
            if first_id != id {
                id = first_id;
                existing = self.record(&id).get().await?;
            }
        }

        if let Some(first) = existing.clone().filter(|first| first.rows > 0) {
            let first_ms = self.modified_ms_of(&first).await?;
            let first_dates = dates_in(&first.name);
            let dates = dates_in(&self.name);
            let was_skipped = first.modified_ms.is_none() && self.modified_ms <= first_ms;
            let is_archive = self.name != first.name && stem(&self.name) == stem(&first.name);
            let is_repeat = was_skipped || is_archive || dates.iter().any(|date| first_dates.contains(date));
            let are_dated = !first_dates.is_empty() && !dates.is_empty();
            let is_later = self.modified_ms - first_ms >= OTHER_DAY_MS;
            if !is_repeat && (are_dated || is_later) && self.reader.has_undated_rows().await? {
                // An archive's name may add a later date.
                let date = dates.iter().min().filter(|_| are_dated).ok_or_else(|| ambiguous(&first))?;
                id = format!("{id} {date}");
                existing = self.record(&id).get().await?;
            }
        }
        let progress = match existing {
            Some(progress) => progress,
            None => self.new_progress(&id).await?,
        };
        Ok((id, progress))
    }

    /// Stores the record of a file that is not refused, and returns what is stored. Safe to repeat.
    pub async fn register(&self, id: &str, progress: &Progress) -> Result<Progress, Failure> {
        let progress = self.advance(id, progress).await?;
        let is_incomplete =
            |latest: LatestFile| latest.id == id && latest.cells.is_none() && self.is_known_by_cells();
        if !progress.is_done || self.latest().get().await?.is_none_or(is_incomplete) {
            self.record_as_latest(id).await?;
        }
        Ok(progress)
    }

    /// Stores progress, and returns the stored value. Two nodes may read a file while its source moves; the greater progress wins.
    pub async fn advance(&self, id: &str, progress: &Progress) -> Result<Progress, StoreError> {
        let edit = |stored: &mut Progress| {
            if stored.name.is_empty() || (progress.rows, progress.is_done) > (stored.rows, stored.is_done) {
                *stored = progress.clone();
            }
            stored.clone()
        };
        self.record(id).update(edit).await
    }

    pub fn counts_whole_lines(&self) -> bool {
        self.source.reading.rows == SourceRows::Purchases
    }

    fn is_known_by_cells(&self) -> bool {
        self.source.reading.rows == SourceRows::Events
    }

    /// The id of the first file with the same cells, or else `own_id`. A file that `was_read` before keeps its own.
    async fn id_by_cells(&self, own_id: &str, was_read: bool) -> Result<String, Failure> {
        // Saves parsing the folder's old files at every start.
        if self.first_with(own_id).get().await?.is_some() {
            return Ok(own_id.to_owned());
        }
        let Some(cells) = self.readable_cells().await? else { return Ok(own_id.to_owned()) };

        let claim = |first: &mut Option<String>| first.get_or_insert_with(|| own_id.to_owned()).clone();
        let first_id = self.first_with(&cells.all.hash).update(claim).await?;
        let is_meant_twice =
            |first: Progress| cells.ends_with_empty_line && stem(&first.name) != stem(&self.name);
        if first_id != own_id && !was_read && !self.record(&first_id).get().await?.is_some_and(is_meant_twice)
        {
            return Ok(first_id);
        }
        Ok(self.first_with(own_id).update(claim).await?)
    }

    /// `None` if the file is refused, which does not matter for one that was applied under an earlier mapping.
    async fn readable_cells(&self) -> Result<Option<&CellHashes>, Failure> {
        match self.cells.get_or_try_init(|| self.hash_cells(u64::MAX)).await {
            Err(Failure::Refused(_)) => Ok(None),
            cells => cells.map(Some),
        }
    }

    async fn hash_cells(&self, lines_max: u64) -> Result<CellHashes, Failure> {
        let file = self.reader.open_file().await?;
        spawn_blocking(move || hash_cells(&file, lines_max)).await.map_err(transient)?.map_err(refused)
    }

    /// Whether the file begins with all rows of an earlier one.
    async fn continues(&self, earlier: &LatestFile) -> Result<bool, Failure> {
        if self.hash(earlier.rows_bytes).await? == earlier.rows_hash {
            return Ok(true);
        }
        let Some(cells) = &earlier.cells else { return Ok(false) };
        Ok(self.hash_cells(cells.count).await?.all == *cells)
    }

    /// Creates the progress record for new content. A file that has grown keeps the ids of its rows.
    async fn new_progress(&self, id: &str) -> Result<Progress, Failure> {
        let new =
            Progress { name: self.name.clone(), modified_ms: Some(self.modified_ms), ..Progress::default() };
        let Some(latest) = self.latest().get().await? else { return Ok(new) };
        let previous = self.record(&latest.id).get_or_default().await?;
        let was_empty = previous.is_done && previous.rows == 0;
        if was_empty || !self.continues(&latest).await? {
            return Ok(Progress { salt: id.to_owned(), ..new });
        }
        let is_later = self.created_ms - self.modified_ms_of(&previous).await? >= OTHER_DAY_MS;
        if is_later && dates_in(&self.name).is_empty() && self.reader.has_undated_rows().await? {
            return Err(ambiguous(&previous));
        }
        let whole_lines = self.counts_whole_lines().then(|| previous.whole_lines.unwrap_or(0));
        Ok(Progress { name: previous.name, salt: previous.salt, whole_lines, ..new })
    }

    async fn record_as_latest(&self, id: &str) -> Result<(), Failure> {
        let (length, last_line_at) = self.read(measure).await?;
        let rows_bytes = if self.source.trailer.is_some() { last_line_at } else { length };
        let cells = if self.is_known_by_cells() { self.readable_cells().await? } else { None };
        let cells =
            cells.map(|cells| if self.source.trailer.is_some() { &cells.without_last } else { &cells.all });

        let rows_hash = self.hash(rows_bytes).await?;
        let file = LatestFile { id: id.to_owned(), rows_bytes, rows_hash, cells: cells.cloned() };
        Ok(self.latest().update(|latest| latest.clone_from(&file)).await?)
    }

    async fn modified_ms_of(&self, progress: &Progress) -> Result<i64, StoreError> {
        match progress.modified_ms {
            Some(at_ms) => Ok(at_ms),
            None => ensure_tracking_start(self.core, self.source).await,
        }
    }

    async fn hash(&self, bytes_max: u64) -> Result<String, Failure> {
        self.read(move |content| hash_of(&mut content.take(bytes_max))).await
    }

    /// Reads the decompressed content on another thread.
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(Box<dyn Read + Send>) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Failure> {
        let body = Arc::clone(&self.reader.body);
        let read = move || -> Result<T, TableError> {
            check_decompressed_size(&*body.open, NODE_BYTES_MAX)?;
            let content = open_decompressed(&*body.open)?;
            Ok(read(content)?)
        };
        spawn_blocking(read).await.map_err(transient)?.map_err(refused)
    }

    fn ttl(&self) -> Ttl {
        Ttl { now_ms: (self.core.clock)().ms(), duration_ms: RETENTION_MS }
    }

    fn record(&self, id: &str) -> Document<'_, Progress> {
        Document::new(&*self.core.store, &format!("folder file {} {id}", self.source.id)).with_ttl(self.ttl())
    }

    /// The id of the first file with a hash of cells or bytes. Since `ClusterVersion::V6`.
    fn first_with(&self, hash: &str) -> Document<'_, Option<String>> {
        Document::new(&*self.core.store, &format!("folder content {} {hash}", self.source.id))
            .with_ttl(self.ttl())
    }

    fn latest(&self) -> Document<'_, LatestFile> {
        Document::new(&*self.core.store, &format!("folder name {} {}", self.source.id, stem(&self.name)))
            .with_ttl(self.ttl())
    }
}

/// A file's name before it was compressed.
pub fn stem(name: &str) -> &str {
    name.strip_suffix(".gz").unwrap_or(name)
}

fn ambiguous(earlier: &Progress) -> Failure {
    refused(format!(
        "it repeats all rows of the earlier file {}, and they have no id or time. If they are new events, give it a \
         new name and append an empty line (save a workbook as CSV first), and have the sender put the date in its file names",
        earlier.name
    ))
}

/// The dates in a name, as `YYYYMMDD`. Their parts may be separated by one character.
fn dates_in(name: &str) -> Vec<String> {
    let numbers: Vec<&str> = name.split(|ch: char| !ch.is_ascii_digit()).collect();
    let is_separated = |parts: &&[&str]| parts.iter().map(|part| part.len()).eq([4, 2, 2]);
    let separated = numbers.windows(3).filter(is_separated).map(|parts| parts.concat());
    let compact = numbers.iter().filter_map(|number| number.get(..8)).map(str::to_owned);
    let is_date = |date: &String| {
        date.starts_with("20") && ("01"..="12").contains(&&date[4..6]) && ("01"..="31").contains(&&date[6..])
    };
    compact.chain(separated).filter(is_date).collect()
}

/// The length of a text, and where its last line that is not blank begins. Blocks.
fn measure(content: Box<dyn Read + Send>) -> io::Result<(u64, u64)> {
    let mut length = 0;
    let mut line_at = 0;
    let mut last_line_at = 0;
    for byte in BufReader::new(content).bytes() {
        length += 1;
        match byte? {
            b'\n' | b'\r' => line_at = length,
            b' ' | b'\t' | 0 => {}
            _ => last_line_at = line_at,
        }
    }
    Ok((length, last_line_at))
}
