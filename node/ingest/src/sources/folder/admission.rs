//! Takes a folder's file through the guards, and carries out an operator's decision about one that they have stopped.

use super::file::{Failure, apply_opt_outs, refused, transient};
use super::history::{IncomingFile, Progress};
use crate::imports::hold::narrow_hold;
use crate::imports::pipeline::Arrival;
use crate::imports::read::rows::ImportRows;
use crate::imports::read::sample::{self, is_guarded};
use crate::imports::record::files;
use engine::inputs::event::EventHistory;
use node_api::import_checks::{CheckQuery, ImportSample};
use node_api::import_history::import_name;
use node_api::import_problems::FileDecision;
use node_runtime::blocking::spawn_blocking;
use node_tables::fields::RowKind;
use node_web::import_problems::stopped_files;

/// A file that may be applied.
pub struct Admitted {
    pub rows: ImportRows,
    pub arrival: Arrival,
    pub hold: Option<String>,
    pub history: Option<EventHistory>,
}

/// `None` if the file was discarded.
pub async fn admit(
    file: &IncomingFile<'_>,
    id: &str,
    progress: &Progress,
    whole_lines: u64,
) -> Result<Option<Admitted>, Failure> {
    let core = file.core;
    let (rows, truncation) = file.reader.open_rows(whole_lines).await?;
    let mut arrival = describe(file, truncation).await?;

    let listed_id = arrival.id(core);
    let listed =
        stopped_files(core).peek_or_default().await?.into_iter().find(|stopped| stopped.id == listed_id);
    let decision = listed.as_ref().and_then(|stopped| stopped.decision);
    if decision == Some(FileDecision::Discard) {
        file.advance(id, &Progress { is_done: true, ..progress.clone() }).await?;
        arrival.finish(core, None, 0).await.map_err(transient)?;
        return Ok(None);
    }

    // A file that was begun has passed, and would now be compared with its own rows.
    arrival.options.force = decision == Some(FileDecision::Force) || progress.rows > 0;
    let verdict = arrival.admit(core).await.map_err(transient)?;
    if let Some(hold) = verdict.hold.as_ref().filter(|_| listed.is_none() || verdict.stopped.is_none()) {
        narrow_hold(core, hold, file.reader.open_rows(whole_lines).await?.0).await.map_err(transient)?;
    }

    if let Some(stopped) = verdict.stopped {
        if arrival.kind == RowKind::Consents && stopped.hold.is_none() {
            apply_opt_outs(file, id, rows).await?;
        }
        return Err(Failure::Refused(stopped.refusal()));
    }
    if arrival.kind == RowKind::Events {
        files::remember(core, &arrival.sample.content, (core.clock)()).await?;
    }
    Ok(Some(Admitted {
        rows,
        arrival,
        hold: verdict.hold,
        history: verdict.is_history.then(EventHistory::default),
    }))
}

async fn describe(file: &IncomingFile<'_>, truncation: Option<String>) -> Result<Arrival, Failure> {
    let kind = file.reader.schema.kind;
    let mut sample = ImportSample::default();
    if is_guarded(kind) {
        let opened = file.reader.open_file().await?;
        let mapping = file.reader.mapping.clone();
        let taken = spawn_blocking(move || sample::of_file(&opened, kind, &mapping)).await;
        sample = taken.map_err(transient)?.map_err(refused)?;
    }

    sample.name = import_name(&file.name);
    sample.source = file.reader.mapping.source.clone().unwrap_or_else(|| file.source.id.to_string());
    if kind != RowKind::Events {
        sample.content.clone_from(&file.reader.body.content_hash);
    }
    let folder = Some(file.source.id.to_string());
    Ok(Arrival {
        kind,
        sample,
        options: CheckQuery::default(),
        folder,
        mask: None,
        truncation,
        is_brief: false,
    })
}
