//! What happens to every file between its reading and its rows, and after them, whichever door it came through.

use super::event_history;
use super::guard::{self, Finding, NOT_COMPARED, Severity};
use super::hold::{hold_marketing, release_hold};
use super::record::files::KnownFile;
use super::record::stopped::settle;
use super::record::{files, words};
use node_api::import_checks::{CheckQuery, ImportCheckAnswer, ImportSample};
use node_api::import_problems::StoppedFile;
use node_api::time::Time;
use node_tables::fields::RowKind;
use node_web::Core;
use node_web::error::Problem;
use node_web::import_problems::{self, stopped_files};
use node_web::masks::TagMask;

/// Of one severity. A shifted table has one for each of its columns.
const FINDINGS_LISTED_MAX: usize = 10;
/// A feed that keeps sending broken files must leave room for other holds.
const STOPPED_HOLDS_MAX: usize = 32;

/// A file at a door.
pub(crate) struct Arrival {
    pub kind: RowKind,
    pub sample: ImportSample,
    pub options: CheckQuery,
    /// The source in whose folder it lies.
    pub folder: Option<String>,
    /// `None`: nobody learns the verdict who may not see private tags.
    pub mask: Option<TagMask>,
    /// Why the door knows that it is incomplete.
    pub truncation: Option<String>,
    /// Whether it is applied so quickly that a hold would take longer.
    pub is_brief: bool,
}

impl Arrival {
    /// Judges the file, and places the hold under which it is applied or waits. The door narrows that hold to the file's customers.
    pub async fn admit(&self, core: &Core) -> Result<ImportCheckAnswer, Problem> {
        let Arrival { kind, sample, options, .. } = self;
        let only = options.only.as_deref().filter(|_| *kind == RowKind::Events);
        event_history::requested(core, None, only)?;
        let mut known = None;
        for key in event_history::file_keys(&sample.content, only) {
            if *kind != RowKind::Tags
                && let Some(file) = files::find(core, &key).await?
                && known
                    .as_ref()
                    .is_none_or(|other: &KnownFile| file.first_imported_at < other.first_imported_at)
            {
                known = Some(file);
            }
        }
        let mut findings = guard::judge(core, *kind, sample, self.mask.as_ref(), options.strict).await?;
        let is_in_doubt = findings.iter().any(|finding| finding.severity == Severity::Broken);

        let repeat = known.as_ref().filter(|_| *kind == RowKind::Events);
        findings.extend(repeat.and_then(|known| guard::judge_repeat(core, known, sample)));
        findings.extend(
            self.truncation.iter().map(|reason| Finding::new(Severity::Broken, "", "truncated", reason)),
        );

        let (reasons, notes) = self.split(findings);
        let stopped = (!reasons.is_empty()).then(|| self.stopped_file(core, reasons.join("; ")));
        let first_imported_at = known.map(|known| Time(known.first_imported_at));
        let is_history = event_history::is_mostly_old(core, sample);
        let mut answer = ImportCheckAnswer { stopped, notes, hold: None, first_imported_at, is_history };
        if options.dry_run {
            return Ok(answer);
        }

        let is_consents = *kind == RowKind::Consents;
        if let Some(file) = &mut answer.stopped {
            // The opt-outs of a file that is merely incomplete are applied, so nobody has to wait for them.
            if is_consents && is_in_doubt {
                self.make_room_for_hold(core).await?;
                file.hold =
                    Some(hold_marketing(core, &sample.content, "a file of consents is stopped").await?);
            }
            answer.hold.clone_from(&file.hold);
            import_problems::stop(core, file).await?;
        } else if is_consents {
            words::apply_meanings(core, &sample.source, &sample.meanings).await?;
            if !self.is_brief && !sample.has_only_grants {
                answer.hold =
                    Some(hold_marketing(core, &sample.content, "consents are being imported").await?);
            }
        }
        Ok(answer)
    }

    /// Call it once every row has its outcome. Until then, and after a failure, marketing keeps waiting.
    pub async fn finish(&self, core: &Core, hold: Option<&str>, row_count: u64) -> Result<(), Problem> {
        if let Some(hold) = hold {
            release_hold(core, hold).await?;
        }
        settle(core, |file| self.replaces(file, row_count)).await
    }

    /// The id under which the file is listed if it is stopped.
    pub fn id(&self, core: &Core) -> String {
        self.stopped_file(core, String::new()).id
    }

    /// The descriptions of what stops the file, and of the rest.
    fn split(&self, mut findings: Vec<Finding>) -> (Vec<String>, Vec<String>) {
        let CheckQuery { force, strict, .. } = self.options;
        findings.retain(|finding| strict || finding.code != NOT_COMPARED);
        let stops = |finding: &Finding| {
            !force
                && (finding.severity == Severity::Broken || strict && finding.severity == Severity::Unusual)
        };

        let (stopping, others) = findings.into_iter().partition(stops);
        let describe = |findings: Vec<Finding>| {
            let more = findings.len().checked_sub(FINDINGS_LISTED_MAX).filter(|count| *count > 0);
            let listed = findings.iter().take(FINDINGS_LISTED_MAX).map(Finding::describe);
            listed.chain(more.map(|count| format!("{count} more findings"))).collect()
        };
        (describe(stopping), describe(others))
    }

    fn stopped_file(&self, core: &Core, reason: String) -> StoppedFile {
        let ImportSample { name, content, row_count, .. } = &self.sample;
        let content = format!("{content} {}", self.folder.as_deref().unwrap_or_default());
        let file = StoppedFile::new(kind_name(self.kind), name, &content, *row_count, reason, (core.clock)());
        StoppedFile { folder: self.folder.clone(), ..file }
    }

    fn replaces(&self, file: &StoppedFile, row_count: u64) -> bool {
        match self.folder {
            Some(_) => file.folder == self.folder && file.name == self.sample.name,
            None => file.is_replaced_by(kind_name(self.kind), &self.sample.name, row_count),
        }
    }

    async fn make_room_for_hold(&self, core: &Core) -> Result<(), Problem> {
        let files = stopped_files(core).peek_or_default().await?;
        let is_full = files.iter().filter(|file| file.hold.is_some()).count() >= STOPPED_HOLDS_MAX;
        settle(core, |file| is_full && self.replaces(file, u64::MAX)).await
    }
}

/// The last segment of its route.
fn kind_name(kind: RowKind) -> &'static str {
    match kind {
        RowKind::Consents => "consents",
        RowKind::Events => "events",
        RowKind::Aliases => "aliases",
        RowKind::Purchases => "purchases",
        _ => "tags",
    }
}
