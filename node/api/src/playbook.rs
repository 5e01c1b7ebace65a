//! Playbooks, for operators.

use crate::enums::{EnumStr, MistakeWord, OfferKindWord};
use crate::playbook_edit::{ItemChange, Rejection};
use crate::strict;
use crate::time::Time;
use crate::uses::Breakage;
use compiler::source::Source;
use playbook::offer::Offer;
use playbook::{Diagnostic, Name, Playbook, Severity};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A playbook to store.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaybookUpload {
    /// Its files.
    #[serde(deserialize_with = "strict::objects")]
    pub files: Vec<PlaybookFile>,
    /// Activate it as well.
    #[serde(default)]
    pub activate: bool,
    /// Activate it at this time: RFC 3339, or without an offset as local time in the playbook's zone.
    pub at: Option<String>,
    /// The version that the author started from. Activation is refused if it would overwrite a version that
    /// the author has not seen.
    #[schemars(length(min = 1, max = 256))]
    pub began_from: Option<String>,
    /// A summary of the change, for the list of versions.
    #[schemars(length(min = 1, max = 256))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Proceed even if a protection is lost, which is otherwise refused with `loses_protection`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_breaks: bool,
}

/// A playbook's files as their author sent them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookFilesAnswer {
    /// The playbook.
    pub id: String,
    /// The version that its author started from; null if not given.
    pub began_from: Option<String>,
    /// The files. Uploading them again yields the same id.
    pub files: Vec<SentFileAnswer>,
}

/// One file as it was sent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SentPlaybookFile")]
pub struct SentFileAnswer {
    /// Its name.
    pub name: String,
    /// Its text, comments included.
    pub text: String,
}

/// Selects the baseline of a comparison.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangesQuery {
    /// The baseline playbook; default: the version on which the first draft that led to this playbook was based.
    pub from: Option<String>,
}

/// The changes from a baseline to a playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChangesAnswer {
    /// The playbook.
    pub id: String,
    /// The baseline playbook.
    pub from: String,
    /// Sections that differ, each with the ids of added, changed or removed items.
    pub changed: Vec<String>,
    /// The diff of the files, for `git apply`; null if either playbook is stored only in canonical form.
    pub patch: Option<String>,
    /// The first 100 items that differ, before and after; empty without a patch.
    #[serde(default)]
    pub items: Vec<ItemChange>,
}

/// A request body that includes a playbook's files.
pub trait HasPlaybookFiles {
    /// The playbook's files.
    fn files(&self) -> &[PlaybookFile];
}

/// One file of a playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaybookFile {
    /// Its name, for messages.
    pub name: String,
    /// YAML or JSON.
    pub text: String,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// Options for an upload.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadQuery {
    /// Only validate the playbook; store nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// Also activate a bare playbook object.
    #[serde(default)]
    pub activate: bool,
    /// Proceed even if a protection is lost, which is otherwise refused with `loses_protection`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_breaks: bool,
}

/// An accepted playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookAnswer {
    /// SHA-256 of its canonical form.
    pub id: String,
    /// Whether it was stored (not for a dry run).
    pub stored: bool,
    /// Whether it is active now.
    pub active: bool,
    /// When it will be activated; omitted when it is not scheduled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduled_at: Option<Time>,
    /// How many people besides its author have to approve it before it can be activated; omitted when nobody
    /// has to.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub approvals_missing: usize,
    /// How many offers it has.
    pub offers: usize,
    /// How many tags it declares.
    pub tags: usize,
    /// Warnings.
    pub warnings: Vec<MistakeAnswer>,
    /// What it breaks. Only a lost protection can prevent its activation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<Breakage>,
    /// After an activation: the preflight that checks it in the background. `GET /v1/playbooks/preflight` has its findings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preflight: Option<String>,
    /// After activating or scheduling it: the other playbooks that are scheduled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled: Vec<ScheduledEntry>,
    /// After an activation: the members that had not compiled it in time. Other nodes serve their customers until they have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub late_members: Vec<String>,
}

/// When to activate a playbook.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ActivateQuery {
    /// RFC 3339, or without an offset as local time in the playbook's zone; default: now.
    pub at: Option<String>,
    /// Proceed even if a protection is lost, which is otherwise refused with `loses_protection`.
    #[serde(default)]
    pub accept_breaks: bool,
    /// For an immediate rollback: the playbook that the caller has seen as active. If another is, the call is refused with `newer_playbook`.
    pub replaces: Option<String>,
    /// Publish the upload that waits with this content, under its approvals, even if the playbook was active before.
    #[serde(default)]
    pub submitted: bool,
}

/// Selects the change to approve or reject, if several lead to one playbook.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReviewQuery {
    /// The draft's id; empty for the upload.
    pub draft: Option<String>,
}

/// Playbooks that are to be activated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScheduledAnswer {
    /// The entries, in chronological order.
    pub scheduled: Vec<ScheduledEntry>,
}

/// A playbook that is to be activated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScheduledEntry {
    /// The playbook.
    pub id: String,
    /// The scheduled time.
    pub at: Time,
    /// The reason that the scheduled activation failed; omitted while it is pending.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The number of approvals still required before that time; omitted if none is.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub approvals_missing: usize,
    /// Changes published since scheduling that this playbook would overwrite. If there are any, it is not activated unless it is scheduled
    /// again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overwrites: Vec<String>,
}

/// A diagnostic for a playbook.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MistakeAnswer {
    /// error or warning.
    #[schemars(with = "MistakeWord")]
    pub severity: EnumStr,
    /// The file, as named by its author.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
    /// The diagnostic message.
    pub what: String,
    /// The suggested fix.
    pub fix: String,
    /// The keys that lead to the value, such as `offers.data-m.price`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// See [`Diagnostic::tag`].
    #[serde(skip)]
    pub tag: Option<String>,
    /// Its cause, such as `unknown_key` or `no_value`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub code: String,
    /// `SECTION/ID`, or only a section whose entries have no ids. Omitted if it concerns a whole file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<String>,
}

impl MistakeAnswer {
    /// Converts a diagnostic to its API form.
    pub fn from_diagnostic(diagnostic: &Diagnostic) -> Self {
        MistakeAnswer {
            severity: match diagnostic.severity {
                Severity::Error => "error",
                Severity::Warning => "warning",
            }
            .into(),
            file: diagnostic.file.clone(),
            line: diagnostic.line,
            what: diagnostic.message.clone(),
            fix: diagnostic.fix.clone(),
            path: diagnostic.path.clone(),
            code: diagnostic.code.clone(),
            item: diagnostic.item.clone(),
            tag: diagnostic.tag.clone(),
        }
    }
}

/// All playbooks ever accepted.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybooksAnswer {
    /// The id of the active playbook.
    pub active: Option<String>,
    /// The number of approvals, besides the author's, that a playbook needs to replace the active one.
    pub approvals: usize,
    /// Oldest first.
    pub playbooks: Vec<PlaybookEntry>,
    /// The publications and rollbacks, oldest first.
    pub activations: Vec<ActivationEntry>,
}

/// A stored playbook, described by the change that waits with this content, or else by its last publication.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookEntry {
    /// SHA-256 of its canonical form.
    pub id: String,
    /// When it was first stored.
    pub stored_at: Time,
    /// Whether it is active.
    pub active: bool,
    /// Whether a change with this content is submitted and not published.
    #[serde(default)]
    pub is_waiting: bool,
    /// The submitter; omitted if no token was used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handed_in_by: Option<Name>,
    /// Approvals by users other than the submitter.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approved_by: Vec<ApprovalEntry>,
    /// How many more people have to approve it before it can be activated.
    pub approvals_missing: usize,
    /// When the change that waits was last submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_at: Option<Time>,
    /// The author's summary of the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The version on which the change that waits is based, if known. It can replace only that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_from: Option<String>,
    /// Omitted unless it was rejected since it was last submitted or approved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
    /// The draft that it is, or was, a version of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
}

/// An approval of a playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ApprovalEntry {
    /// The approver's name.
    pub who: Name,
    /// The time of the approval.
    pub at: Time,
}

/// A publication or a rollback. Names are omitted if no token was used, or if an earlier release did not record them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ActivationEntry {
    /// Its position in the history, from 1.
    #[serde(default)]
    pub number: usize,
    /// The playbook's id.
    pub id: String,
    /// When it was activated.
    pub at: Time,
    /// The playbook that was active before; null for the first.
    pub replaced: Option<String>,
    /// Whether it returned to an earlier playbook without a review.
    #[serde(default)]
    pub is_rollback: bool,
    /// Who published it, scheduled it or rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published_by: Option<Name>,
    /// Who wrote the change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub authors: Vec<Name>,
    /// Who approved that change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approved_by: Vec<ApprovalEntry>,
    /// The authors' summary of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The id that its draft had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    /// When it was submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_at: Option<Time>,
    /// The playbook that its authors began from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_from: Option<String>,
}

/// A stored playbook, summarised.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(bound = "")]
pub struct PlaybookSummary<Document = Source> {
    /// SHA-256 of its canonical form.
    pub id: String,
    /// Whether it is active on this node.
    pub active: bool,
    /// The KPI in whose units values are given.
    pub kpi: String,
    /// ISO 4217 code.
    pub currency: String,
    /// Ids of its tags, sorted.
    pub tags: Vec<String>,
    /// Types of its events, sorted.
    pub events: Vec<String>,
    /// Its offers, sorted by id.
    pub offers: Vec<OfferSummary>,
    /// Ids of its caps.
    pub caps: Vec<String>,
    /// Names of its channels.
    pub channels: Vec<String>,
    /// The source document, by section.
    #[schemars(with = "Json")]
    pub document: Document,
    /// After activating or scheduling it: the campaigns and journeys that it breaks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<Breakage>,
    /// After an activation: the preflight that checks it in the background. `GET /v1/playbooks/preflight` has its findings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preflight: Option<String>,
    /// After activating or scheduling it: the other playbooks that are scheduled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled: Vec<ScheduledEntry>,
    /// After an activation: the members that had not compiled it in time. Other nodes serve their customers until they have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub late_members: Vec<String>,
}

/// An offer, summarised.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferSummary {
    /// Its id.
    pub id: String,
    /// Short plain name.
    pub title: String,
    /// offer, service, retention, info or survey.
    #[schemars(with = "OfferKindWord")]
    pub kind: EnumStr,
    /// Its family.
    pub family: String,
    /// Its purpose.
    pub purpose: String,
}

impl PlaybookSummary {
    /// Summarises a compiled playbook and its source.
    pub fn new(playbook: &Playbook, source: Source, active: bool) -> Self {
        let mut tags: Vec<_> = playbook.tag_numbers.keys().map(ToString::to_string).collect();
        let mut events: Vec<_> = playbook.events.keys().map(ToString::to_string).collect();
        tags.sort();
        events.sort();
        PlaybookSummary {
            id: playbook.id.to_string(),
            active,
            kpi: playbook.kpi.to_string(),
            currency: playbook.tenant.currency.to_string(),
            tags,
            events,
            offers: playbook.offers.iter().map(OfferSummary::from_offer).collect(),
            caps: playbook.caps.iter().map(|cap| cap.id.to_string()).collect(),
            channels: playbook.channels.keys().map(ToString::to_string).collect(),
            document: source,
            breaks: Vec::new(),
            preflight: None,
            scheduled: Vec::new(),
            late_members: Vec::new(),
        }
    }
}

impl OfferSummary {
    fn from_offer(offer: &Offer) -> Self {
        OfferSummary {
            id: offer.id.to_string(),
            title: offer.title.to_string(),
            kind: offer.kind.as_str().into(),
            family: offer.family.to_string(),
            purpose: offer.purpose.to_string(),
        }
    }
}

impl From<SentFileAnswer> for PlaybookFile {
    fn from(SentFileAnswer { name, text }: SentFileAnswer) -> Self {
        PlaybookFile { name, text }
    }
}
