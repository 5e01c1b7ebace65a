//! A feed of kind `parquet`: complete files in a directory for each day, with every fact in exactly one of them.
//!
//! A file is written in three steps: store its number of facts, write it under a temporary name and rename it, and store the position after
//! it. A sender that resumes between the first step and the last, on any node, reads the same facts and rewrites the same file.

use super::{Backoff, FACTS_MAX, FeedRun, Interruption, TURNS_PER_READ};
use crate::feed_state::FeedState;
use crate::metrics;
use node_api::fact::{FactAnswer, FactPosition};
use node_api::time::Time;
use node_outbound::GatewayOptions;
use node_outbound::parquet::{self, Column, ColumnKind, RowGroup};
use node_runtime::blocking::spawn_blocking;
use node_web::journal::SubjectKey;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::day::{Day, TimeZone};
use serde_json::{Value as Json, json};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::LazyLock;

/// The columns of every fact.
const ENVELOPE: [(&str, ColumnKind); 9] = [
    ("id", ColumnKind::Text),
    ("type", ColumnKind::Text),
    ("subject", ColumnKind::Text),
    ("subject_hash", ColumnKind::Text),
    ("revision", ColumnKind::Int),
    ("time", ColumnKind::Time),
    ("day", ColumnKind::Date),
    ("recorded_at", ColumnKind::Time),
    ("data", ColumnKind::Text),
];
/// Fields of `data` that have a column too. None is personal, so counts survive when a warehouse clears `data` after an erasure.
const FIELDS: [(&str, ColumnKind); 14] = [
    ("offer", ColumnKind::Text),
    ("channel", ColumnKind::Text),
    ("purpose", ColumnKind::Text),
    ("state", ColumnKind::Text),
    ("response", ColumnKind::Text),
    ("applied", ColumnKind::Bool),
    ("outcome", ColumnKind::Text),
    ("amount", ColumnKind::Float),
    ("cost", ColumnKind::Float),
    ("experiment", ColumnKind::Text),
    ("experiment_arm", ColumnKind::Text),
    ("segments", ColumnKind::TextList),
    ("reached", ColumnKind::TextList),
    ("withheld", ColumnKind::TextList),
];

static COLUMNS: LazyLock<Vec<Column>> =
    LazyLock::new(|| ENVELOPE.iter().chain(&FIELDS).map(|(name, kind)| Column::new(name, *kind)).collect());
/// Guards the node's single temporary file per directory. With only one, the next write replaces whatever a crash left behind.
static TEMP_FILE_LOCK: Mutex<()> = Mutex::new(());

/// The facts of one file.
struct Batch {
    rows: RowGroup,
    count: usize,
    /// The UTC day on which the facts were recorded.
    date: Day,
    first_id: String,
    last_id: String,
    /// The position after the last fact.
    position: String,
}

impl FeedRun<'_> {
    /// Writes files below `path`, each once its first fact has waited for `every_ms`.
    pub(super) async fn write_files(
        &mut self,
        path: &str,
        every_ms: i64,
        backoff: &mut Backoff,
    ) -> Result<!, Interruption> {
        let sender = self.sender;
        let key = SubjectKey::load_or_create(&*sender.core.store).await?;
        loop {
            self.seek_to_stored_position()?;
            let first = self.wait_for_due_facts(every_ms).await?;
            let Some(batch) = self.read_batch(first, &key).await? else { continue };
            if self.stored.state.pending_file_facts != Some(batch.count) {
                self.save_state(FeedState {
                    pending_file_facts: Some(batch.count),
                    ..self.stored.state.clone()
                })
                .await?;
            }
            let Batch { rows, count, date, first_id, last_id, position } = batch;
            let log = sender.log.map_or_else(|| "all".to_owned(), |log| log.to_string());
            let feed = sender.feed.id.replace(|char: char| !char.is_ascii_alphanumeric(), "-");
            let name = format!("date={date}/facts-{first_id}-{last_id}-{log}-{feed}.parquet");
            let options = sender.transport.options().clone();
            let node = sender.core.node.ownership().node().to_string();
            let path = path.to_owned();
            let write_task = spawn_blocking(move || {
                write_file(&options, &path, (&node, &name), rows).map_err(|error| format!("{path}: {error}"))
            });
            match write_task.await.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(()) => {
                    self.save_state(FeedState { after: Some(position), ..FeedState::default() }).await?;
                    metrics::count_feed_facts(&sender.feed.id, count);
                    *backoff = sender.new_backoff();
                }
                Err(reason) => {
                    self.record_failure(reason, false).await?;
                    self.wait(backoff.next()).await?;
                }
            }
        }
    }

    /// Waits until there are facts, and the first of them is due. Only this page is held meanwhile; the others wait in the log.
    async fn wait_for_due_facts(&mut self, every_ms: i64) -> Result<Vec<FactAnswer>, Interruption> {
        let (facts, since) = loop {
            let facts = self.reader.read_next(TURNS_PER_READ, FACTS_MAX).await?;
            self.is_at_end = self.reader.is_at_end();
            if let Some(since) = facts.first().map(recorded_at) {
                // Offsets stay in the future after a wrong clock.
                break (facts, since.min((self.sender.core.clock)()));
            }
            self.update_waiting_since();
            self.idle().await?;
        };
        *self.sender.waiting_since.lock() = Some(since);
        while (self.sender.core.clock)().since_ms(since) < every_ms && !self.sender.job.is_awaited() {
            self.check_position_unchanged().await?;
            self.sender.job.idle().await;
        }
        Ok(facts)
    }

    /// Reads the facts of one file: those of an interrupted write if there is one, or else up to the current time, the end of the day or a
    /// full row group.
    async fn read_batch(
        &mut self,
        mut facts: Vec<FactAnswer>,
        key: &SubjectKey,
    ) -> Result<Option<Batch>, Interruption> {
        let active = self
            .sender
            .core
            .node
            .playbook()
            .ok_or_else(|| Interruption::Transient("no playbook is active".into()))?;
        let zone = &active.playbook.tenant.zone;
        let now = (self.sender.core.clock)();
        let resumed_count = self.stored.state.pending_file_facts;
        let mut batch = None::<Batch>;
        loop {
            for fact in facts {
                let date = Day::from_timestamp(recorded_at(&fact), &TimeZone::UTC);
                let is_complete = |batch: &Batch| {
                    batch.date != date
                        || resumed_count.map_or(batch.rows.is_full(), |count| batch.count == count)
                };
                if batch.as_ref().is_some_and(is_complete) {
                    return Ok(batch);
                }
                let batch = batch.get_or_insert_with(|| {
                    let first_id = fact.id.clone();
                    let last_id = String::new();
                    let position = String::new();
                    Batch { rows: RowGroup::new(&COLUMNS), count: 0, date, first_id, last_id, position }
                });
                batch.count += 1;
                (batch.last_id, batch.position) = (fact.id.clone(), fact.position.clone());
                batch.rows.push(&COLUMNS, &row(fact, zone, key));
            }
            let is_caught_up =
                self.reader.is_at_end() || self.reader.position().is_some_and(|position| position.at() > now);
            if resumed_count
                .map_or(is_caught_up, |count| batch.as_ref().is_some_and(|batch| batch.count == count))
            {
                return Ok(batch);
            }
            if self.reader.is_at_end() {
                // This node does not see all facts of the interrupted file yet.
                self.check_position_unchanged().await?;
                self.sender.job.idle().await;
            }
            facts = self.reader.read_next(TURNS_PER_READ, FACTS_MAX).await?;
        }
    }
}

fn recorded_at(fact: &FactAnswer) -> Timestamp {
    FactPosition::parse(&fact.position).unwrap_or_default().at()
}

fn row(fact: FactAnswer, zone: &TimeZone, key: &SubjectKey) -> Json {
    let mut row = json!({
        "id": fact.id, "type": fact.kind, "subject": fact.subject, "subject_hash": fact.subject.as_deref().map(|id| key.hash(id)),
        "revision": fact.revision, "time": fact.time, "day": Day::from_timestamp(fact.time.0, zone).to_string(), "recorded_at": Time(recorded_at(&fact)),
    });
    let data = Json::Object(fact.data);
    for (name, _) in FIELDS.iter().filter(|(name, _)| !data[*name].is_null()) {
        row[*name] = data[*name].clone();
    }
    if fact.kind == "rapport.decision" {
        row["offer"] = data["offers"][0]["offer"].clone();
    }
    if let Some(booked_at) = data["booked_at"].as_str().and_then(Timestamp::parse) {
        row["day"] = Day::from_timestamp(booked_at, zone).to_string().into();
    }
    row["data"] = data;
    row
}

fn write_file(
    options: &GatewayOptions,
    path: &str,
    (node, name): (&str, &str),
    rows: RowGroup,
) -> io::Result<()> {
    let root = options.allowlist.usable_path(path).map_err(io::Error::other)?;
    let _guard = TEMP_FILE_LOCK.lock();
    let temporary = root.join(format!(".{node}.tmp"));
    let target = root.join(name);
    let day = target.parent().unwrap_or(&root);
    fs::create_dir_all(day)?;
    parquet::write(&File::create(&temporary)?, &COLUMNS, &mut std::iter::once(rows))?;
    fs::rename(&temporary, &target)?;
    // Each of these directories may have gained an entry.
    let sync = |directory: &Path| node_outbound::file::sync_folder(&File::open(directory)?);
    day.ancestors().take(3).filter(|directory| directory.is_dir()).try_for_each(sync)
}
