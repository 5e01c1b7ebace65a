//! Applies one file of a folder source exactly once.
//!
//! A progress record, keyed by the content hash, is advanced after each round of rows, while the next is read. A round that is repeated after a crash has the same event
//! ids. A row without an id gets a hash of the file's original name and of all rows up to itself, so a file that grows after it was read
//! adds only its new rows. For a row without a time, the hash includes the file's salt.

use super::FileStamp;
use super::admission::{self, Admitted};
use super::history::{IncomingFile, Progress, stem};
use crate::events::EventStatus;
use crate::events::read_line;
use crate::imports::apply::source_lines::QUEUES_MAX;
use crate::imports::apply::subjects::{self, RowContext, SourceRow};
use crate::imports::read::body::BufferedBody;
use crate::imports::read::rows::{BATCH_BYTES, ImportRows, RowBatch, RowResult};
use crate::lines::Line;
use crate::metrics;
use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use node_runtime::blocking::spawn_blocking;
use node_tables::column_plan::TableSchema;
use node_tables::consent_line::may_be_opt_out;
use node_tables::frame;
use node_tables::input::{Input, Resources};
use node_tables::mapping::Mapping;
use node_tables::row::Reject;
use node_tables::row_file::RowFile;
use node_tables::source::{NO_ID, folder_mapping};
use node_web::Core;
use playbook::Timestamp;
use playbook::sources::{FolderSource, SourceRows};
use serde_json::{Value as Json, json};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use storage::StoreError;
use tokio::sync::OnceCell;
use tracing::{info, warn};
use xxhash_rust::xxh3::xxh3_64;

/// The subfolder for rejected rows.
pub const REJECTS: &str = "rejects";
/// Attempts for events that fail transiently (no owner, overload), before the file is deferred to the next pass.
const ATTEMPTS_MAX: u32 = 5;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The result of processing a complete file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FileOutcome {
    Applied,
    /// Its content was applied before.
    Duplicate,
}

/// The reason that a file was not fully applied.
pub enum Failure {
    /// The file has changed or disappeared since it was listed.
    Changed,
    /// The file ends in the middle of a line.
    Unterminated,
    /// The file needs an operator's attention.
    Refused(String),
    /// A temporary failure of the store or the cluster.
    Transient(String),
}

pub async fn apply(
    core: &Core,
    source: &FolderSource,
    path: &Path,
    stamp: FileStamp,
    needs_line_end: bool,
) -> Result<FileOutcome, Failure> {
    let folder = core.options.data_dir.join(&*source.path);
    let name = path.strip_prefix(&folder).unwrap_or(path).to_string_lossy().into_owned();
    let allowlist = &core.outbound.options().allowlist;
    allowlist.usable_path(&format!("{}/{name}", source.path)).map_err(Failure::Refused)?;
    let playbook = core.node.require_playbook().map_err(transient)?.playbook;
    let (mapping, mut schema) = folder_mapping(source, &playbook).map_err(Failure::Refused)?;

    let owned_path = path.to_owned();
    let (body, created_ms) =
        spawn_blocking(move || open(&owned_path, stamp, needs_line_end)).await.map_err(transient)??;
    let modified_ms = stamp.modified.0.saturating_mul(1_000);
    let created_ms = created_ms.unwrap_or(modified_ms);
    let kind = source.reading.rows;
    // A file that arrives late must not replace newer values.
    if kind == SourceRows::Tags {
        schema.defaults.push(("as_of", Timestamp::from_ms(modified_ms).min((core.clock)()).to_string()));
    }

    let reader = FileReader { core, source, mapping, schema, body: Arc::new(body) };
    let file = IncomingFile { core, source, name, modified_ms, created_ms, reader, cells: OnceCell::new() };
    let (id, mut progress) = Box::pin(file.identify()).await?;
    if progress.is_done {
        file.register(&id, &progress).await?;
        // Files without rows have identical content, but still show that their sender is alive.
        let is_heartbeat = progress.rows == 0 && stem(&progress.name) != stem(&file.name);
        return Ok(if is_heartbeat { FileOutcome::Applied } else { FileOutcome::Duplicate });
    }

    let whole_lines = if file.counts_whole_lines() { progress.whole_lines.unwrap_or(u64::MAX) } else { 0 };
    let Some(admitted) = Box::pin(admission::admit(&file, &id, &progress, whole_lines)).await? else {
        return Ok(FileOutcome::Duplicate);
    };
    let Admitted { mut rows, arrival, hold, history } = admitted;
    progress = file.register(&id, &progress).await?;
    let rejects =
        folder.join(REJECTS).join(format!("{}.{}.ndjson", progress.name.replace('/', "_"), &id[..8]));
    let mut chain = Context::new(&SHA256);
    let mut rows_read = 0;
    let mut last_line = 0;
    chain.update(progress.name.as_bytes());

    let context = RowContext { history, ..row_context(source, &mut rows, &id) };
    let round_bytes = if kind == SourceRows::Events { BATCH_BYTES } else { QUEUES_MAX * BATCH_BYTES };
    let mut next = rows.next_batch(round_bytes);
    while !progress.is_done {
        let (RowBatch { rows: batch, is_last }, rest) = next.await.map_err(refused)?;
        next = rest.next_batch(round_bytes);

        // Rows that an earlier run has applied are still hashed, because the ids of later rows depend on them.
        let settled = progress.rows.saturating_sub(rows_read);
        let bytes_max = core.options.line_bytes_max;
        rows_read += batch.len() as u64;
        let lines = batch.iter().map(|row| row.as_ref().map_or_else(|reject| reject.line, |row| row.line));
        last_line = lines.fold(last_line, u64::max);
        let salt = progress.salt.clone();
        let parsed;
        (parsed, chain) =
            spawn_blocking(move || (parse_rows(kind, batch, settled, bytes_max, &salt, &mut chain), chain))
                .await
                .map_err(transient)?;
        if rows_read <= progress.rows && !is_last {
            continue;
        }

        let (rejected, created) = apply_rows(core, &context, parsed).await?;
        progress.created += created;
        progress.rejected += rejected.len() as u64;
        if !rejected.is_empty() {
            let path = rejects.clone();
            let offset = progress.rejects_bytes;
            let result =
                spawn_blocking(move || write_rejects(&path, offset, &rejected)).await.map_err(transient)?;
            progress.rejects_bytes =
                result.map_err(|error| refused(format!("can't write {}: {error}", rejects.display())))?;
        }

        if is_last && file.counts_whole_lines() {
            progress.whole_lines.get_or_insert(last_line);
        }
        // Before the last checkpoint, after which a crash would leave marketing paused.
        if is_last {
            arrival.finish(core, hold.as_deref(), rows_read).await.map_err(transient)?;
        }
        progress = file.advance(&id, &Progress { rows: rows_read, is_done: is_last, ..progress }).await?;
    }

    let Progress { rows, rejected, created, .. } = progress;
    info!(source = &*source.id, file = %path.display(), rows, rejected, created, "a file is applied");
    Ok(FileOutcome::Applied)
}

/// Applies only the opt-outs of a file that is stopped. They need no checkpoint, since a repeat changes nothing.
pub async fn apply_opt_outs(file: &IncomingFile<'_>, id: &str, mut rows: ImportRows) -> Result<(), Failure> {
    let context = row_context(file.source, &mut rows, id);
    let is_opt_out = |row: &RowResult| {
        let fields = row.as_ref().ok().and_then(|row| serde_json::from_slice::<Json>(&row.json).ok());
        fields.is_some_and(|fields| fields["state"].as_str().is_some_and(may_be_opt_out))
    };

    loop {
        let mut batch;
        (batch, rows) = rows.next_batch(BATCH_BYTES).await.map_err(refused)?;
        batch.rows.retain(is_opt_out);
        let bytes_max = file.core.options.line_bytes_max;
        let parsed = parse_rows(context.kind, batch.rows, 0, bytes_max, "", &mut Context::new(&SHA256));
        apply_rows(file.core, &context, parsed).await?;
        if batch.is_last {
            return Ok(());
        }
    }
}

fn row_context<'a>(source: &'a FolderSource, rows: &mut ImportRows, id: &str) -> RowContext<'a> {
    RowContext {
        source: &source.id,
        kind: source.reading.rows,
        policy: source.unknown_subjects,
        header: rows.header.take().map(Arc::from),
        file: xxh3_64(id.as_bytes()),
        history: None,
    }
}

/// Reads a file from its start, as often as needed.
pub struct FileReader<'a> {
    core: &'a Core,
    source: &'a FolderSource,
    pub mapping: Mapping,
    pub schema: TableSchema,
    pub body: Arc<BufferedBody>,
}

impl FileReader<'_> {
    pub async fn open_file(&self) -> Result<RowFile, Failure> {
        let options = &self.core.options;
        let resources = Resources { threads: options.thread_count, ..Resources::on_node(&options.data_dir) };
        let open = Arc::clone(&self.body.open);
        let mapping = self.mapping.clone();
        // The pool bounds how many workbooks are in memory.
        let detect = move || Input::detect(open, &mapping, &resources).map(|input| (input, mapping));
        let (input, mapping) =
            self.core.blocking_pool.run(detect).await.map_err(transient)?.map_err(refused)?;

        let schema = self.schema.clone();
        spawn_blocking(move || RowFile::open(&input, &mapping, &schema))
            .await
            .map_err(transient)?
            .map_err(refused)
    }

    /// Also returns how the file contradicts its trailer.
    pub async fn open_rows(&self, whole_lines: u64) -> Result<(ImportRows, Option<String>), Failure> {
        let file = self.open_file().await?;
        let source = self.source.clone();
        spawn_blocking(move || open_checked_rows(file, &source, whole_lines)).await.map_err(transient)?
    }

    pub async fn has_undated_rows(&self) -> Result<bool, Failure> {
        let (batch, _) = self.open_rows(0).await?.0.next_batch(BATCH_BYTES).await.map_err(refused)?;
        let first = batch.rows.into_iter().flatten().find_map(|line| read_line(line.into()).ok());
        Ok(first.is_some_and(|(_, event)| event.id.as_str() == NO_ID && event.at.is_none()))
    }
}

/// Opens the file if it is unchanged since it was listed. Also returns its creation time, if known. Blocks.
fn open(path: &Path, stamp: FileStamp, needs_line_end: bool) -> Result<(BufferedBody, Option<i64>), Failure> {
    let file = File::open(path).map_err(|error| {
        if error.kind() == io::ErrorKind::NotFound { Failure::Changed } else { refused(error) }
    })?;
    let is_unchanged =
        |file: &File| file.metadata().is_ok_and(|metadata| FileStamp::from_metadata(&metadata) == stamp);
    if !is_unchanged(&file) {
        return Err(Failure::Changed);
    }
    let mut first = [0];
    let mut last = [0];
    file.read_exact_at(&mut first, 0)
        .and_then(|()| file.read_exact_at(&mut last, stamp.length - 1))
        .map_err(refused)?;
    // UTF-16 text may end in a zero byte, and gzip has its own end marker.
    if needs_line_end && !b"\n\r\0".contains(&last[0]) && first != [0x1f] {
        return Err(Failure::Unterminated);
    }
    let body =
        file.try_clone().and_then(|file| BufferedBody::from_file(file, stamp.length)).map_err(refused)?;
    let created = file.metadata().and_then(|metadata| metadata.created()).ok();
    let created_ms =
        created.and_then(|at| i64::try_from(at.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok());
    if is_unchanged(&file) { Ok((body, created_ms)) } else { Err(Failure::Changed) }
}

/// Opens the rows between the skipped lines and the trailer, and checks the trailer's row count. Blocks.
fn open_checked_rows(
    mut file: RowFile,
    source: &FolderSource,
    whole_lines: u64,
) -> Result<(ImportRows, Option<String>), Failure> {
    file.set_whole_lines(whole_lines).map_err(refused)?;
    if source.reading.rows == SourceRows::Purchases {
        file.add_up_json_purchases().map_err(refused)?;
    }
    if !file.ignored_keys.is_empty() || !file.text.warnings.is_empty() {
        warn!(source = &*source.id, ignored = ?file.ignored_keys, warnings = ?file.text.warnings, "a file is read with warnings");
    }

    let truncation = frame::remove(&mut file, source).map_err(refused)?;
    Ok((ImportRows::open(&mut file).map_err(refused)?, truncation))
}

type ParsedRow = Result<(Origin, SourceRow), Reject>;

/// A row as the file has it.
struct Origin {
    line: u64,
    raw: Bytes,
}

impl Origin {
    fn reject(&self, code: &str, detail: String) -> Reject {
        Reject {
            raw: String::from_utf8_lossy(&self.raw).into_owned(),
            ..Reject::new(self.line, code, detail)
        }
    }
}

/// Parses rows, skipping the first `settled`. `chain` is the running hash of all earlier rows.
fn parse_rows(
    kind: SourceRows,
    rows: Vec<RowResult>,
    settled: u64,
    bytes_max: usize,
    salt: &str,
    chain: &mut Context,
) -> Vec<ParsedRow> {
    let mut parsed = Vec::new();
    for (ix, row) in (0..).zip(rows) {
        if let (SourceRows::Events, Ok(row)) = (kind, &row) {
            chain.update(&row.json);
        }
        if ix < settled {
            continue;
        }
        parsed.push(row.and_then(|row| {
            let json = Bytes::from(row.json);
            let origin = Origin { line: row.line, raw: row.raw.map_or_else(|| json.clone(), Bytes::from) };
            if json.len() > bytes_max {
                return Err(
                    origin.reject("line_too_long", format!("the row is longer than {bytes_max} bytes"))
                );
            }
            if kind != SourceRows::Events {
                return Ok((origin, SourceRow::Line(json)));
            }
            let (customer, mut event) = read_line(Line { index: row.line - 1, text: Ok(json) })
                .map_err(|error| origin.reject(error.code, error.detail))?;
            if event.id.as_str() == NO_ID {
                let mut hash = chain.clone();
                if event.at.is_none() {
                    hash.update(salt.as_bytes());
                }
                event.id = hex::encode(&hash.finish().as_ref()[..12]).as_str().into();
            }
            Ok((origin, SourceRow::Event(customer, event)))
        }));
    }
    parsed
}

/// Applies rows durably. Returns the permanently rejected rows and the number of customers created.
async fn apply_rows(
    core: &Core,
    context: &RowContext<'_>,
    rows: Vec<ParsedRow>,
) -> Result<(Vec<Reject>, u64), Failure> {
    let mut waiting = Vec::new();
    let mut rejected = Vec::new();
    let mut created = 0;
    let mut filtered = 0;
    for row in rows {
        match row {
            Ok(ready) => waiting.push(ready),
            Err(reject) if reject.code == Reject::FILTERED => filtered += 1,
            Err(reject) => rejected.push(reject),
        }
    }
    for attempt in 1..=ATTEMPTS_MAX {
        let rows = waiting.iter().map(|(_, row)| row.clone()).collect();
        let (statuses, newly_created) = subjects::apply(core, context, rows).await;
        created += newly_created;
        let mut accepted = 0;
        let mut duplicate = 0;
        let mut retry_reason = None;
        for (row, status) in std::mem::take(&mut waiting).into_iter().zip(statuses) {
            match status {
                EventStatus::Accepted => accepted += 1,
                EventStatus::Duplicate => duplicate += 1,
                EventStatus::Refused(error) => rejected.push(row.0.reject(error.code, error.detail)),
                EventStatus::Retry(reason) => {
                    retry_reason = Some(reason);
                    waiting.push(row);
                }
            }
        }
        metrics::count_source_records(context.source, "accepted", accepted);
        metrics::count_source_records(context.source, "duplicate", duplicate);
        match retry_reason {
            None => break,
            Some(reason) if attempt == ATTEMPTS_MAX => return Err(Failure::Transient(reason)),
            Some(_) => tokio::time::sleep(RETRY_PAUSE).await,
        }
    }
    metrics::count_source_records(context.source, "refused", rejected.len() as u64);
    metrics::count_source_records(context.source, "filtered", filtered);
    rejected.sort_by_key(|reject| reject.line);
    Ok((rejected, created))
}

/// Writes rejected rows at an offset, overwriting those of an interrupted attempt. Returns the new length. Blocks.
fn write_rejects(path: &Path, offset: u64, rejected: &[Reject]) -> io::Result<u64> {
    let line = |Reject { line, code, detail, raw, .. }: &Reject| {
        json!({"line": line, "code": code, "detail": detail, "row": raw}).to_string() + "\n"
    };
    let text: String = rejected.iter().map(line).collect();
    let folder = path.parent().unwrap_or(path);
    // A writer to the folder could plant a symlink to the node's own files.
    if folder.is_symlink() || path.is_symlink() {
        return Err(io::Error::other("it is a symbolic link"));
    }
    fs::create_dir_all(folder)?;
    let file = File::options().create(true).write(true).truncate(false).open(path)?;
    let offset = offset.min(file.metadata()?.len());
    let end = offset + text.len() as u64;
    file.write_all_at(text.as_bytes(), offset)?;
    file.set_len(end)?;
    file.sync_data().map(|()| end)
}

pub fn refused(reason: impl std::fmt::Display) -> Failure {
    Failure::Refused(format!("{reason}. Correct or remove it"))
}

pub fn transient(reason: impl std::fmt::Display) -> Failure {
    Failure::Transient(reason.to_string())
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        transient(error)
    }
}
