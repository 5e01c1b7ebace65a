//! Playbooks, for operators.

use crate::enums::{MistakeWord, OfferKindWord, Word};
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
}

/// A playbook's files as their author sent them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookFilesAnswer {
    /// The playbook.
    pub id: String,
    /// The version that its author started from; null if not given.
    pub began_from: Option<String>,
    /// Its files. Sent again they have the same id.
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

/// What to compare a playbook with.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangesQuery {
    /// Another playbook. Omitted: the one of whose files the first draft was made that led to this one.
    pub from: Option<String>,
}

/// What a playbook changed in another one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChangesAnswer {
    /// The playbook.
    pub id: String,
    /// The other one.
    pub from: String,
    /// Sections that differ, each with the ids of what is new, changed or gone.
    pub changed: Vec<String>,
    /// The change of the files, as `git apply` takes it; null: of one of them only the canonical form is kept.
    pub patch: Option<String>,
    /// The first 100 items that differ, before and after; empty without a patch.
    #[serde(default)]
    pub items: Vec<ItemChange>,
}

/// A question about a playbook that comes with it.
pub trait BringsPlaybook {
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

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// Options for an upload.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UploadQuery {
    /// Only say whether it is valid; store nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// Also activate a bare playbook object.
    #[serde(default)]
    pub activate: bool,
}

/// A playbook was accepted.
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
    /// The campaigns and journeys that it breaks. They do not prevent its activation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<Breakage>,
    /// After an activation: the preflight that checks it in the background. `GET /v1/playbooks/preflight` has its findings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preflight: Option<String>,
    /// After activating or scheduling it: the other playbooks that are scheduled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scheduled: Vec<ScheduledEntry>,
}

/// When to activate a playbook.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ActivateQuery {
    /// RFC 3339, or without an offset as local time in the playbook's zone; default: now.
    pub at: Option<String>,
}

/// Playbooks that are to be activated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScheduledAnswer {
    /// In the order of time.
    pub scheduled: Vec<ScheduledEntry>,
}

/// A playbook that is to be activated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScheduledEntry {
    /// The playbook.
    pub id: String,
    /// When.
    pub at: Time,
    /// Why it could not be activated at its time; omitted while it waits for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// How many people have to approve it until then; omitted when nobody has to.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub approvals_missing: usize,
    /// What was changed since it was scheduled, and it lacks. It is not activated unless it is scheduled again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overwrites: Vec<String>,
}

/// Something wrong with a playbook.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MistakeAnswer {
    /// error or warning.
    #[schemars(with = "MistakeWord")]
    pub severity: Word,
    /// The file, as named by its author.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub fix: String,
    /// In the answer to an edit: the place in an edited item, such as `offers.data-m.price`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

impl MistakeAnswer {
    /// As JSON.
    pub fn of(mistake: &Diagnostic) -> Self {
        MistakeAnswer {
            severity: match mistake.severity {
                Severity::Error => "error",
                Severity::Warning => "warning",
            }
            .into(),
            file: mistake.file.clone(),
            line: mistake.line,
            what: mistake.message.clone(),
            fix: mistake.fix.clone(),
            path: None,
        }
    }
}

/// All playbooks ever accepted.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybooksAnswer {
    /// The active one.
    pub active: Option<String>,
    /// How many people besides its author have to approve a playbook before it can follow that one.
    pub approvals: usize,
    /// Oldest first.
    pub playbooks: Vec<PlaybookEntry>,
    /// The activation history, oldest first.
    pub activations: Vec<ActivationEntry>,
}

/// A stored playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaybookEntry {
    /// SHA-256 of its canonical form.
    pub id: String,
    /// When it was first stored.
    pub stored_at: Time,
    /// Whether it is active.
    pub active: bool,
    /// Who submitted it; omitted if no token was used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handed_in_by: Option<Name>,
    /// Who else has approved it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approved_by: Vec<ApprovalEntry>,
    /// How many more people have to approve it before it can be activated.
    pub approvals_missing: usize,
    /// When it was last submitted. Undoing a change submits an earlier version again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_at: Option<Time>,
    /// What its author said the change is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The version that it was made from, if that is known. It can follow that one only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub began_from: Option<String>,
    /// Omitted unless it was rejected since it was last submitted or approved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
    /// The draft that it is, or was, a version of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
}

/// Who has approved a playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ApprovalEntry {
    /// The name.
    pub who: Name,
    /// When.
    pub at: Time,
}

/// When a playbook was activated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ActivationEntry {
    /// The playbook's id.
    pub id: String,
    /// When it was activated.
    pub at: Time,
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
    /// What its author wrote, section by section.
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
    pub kind: Word,
    /// Its family.
    pub family: String,
    /// Its purpose.
    pub purpose: String,
}

impl PlaybookSummary {
    /// As JSON.
    pub fn of(playbook: &Playbook, written: Source, active: bool) -> Self {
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
            offers: playbook.offers.iter().map(OfferSummary::of).collect(),
            caps: playbook.caps.iter().map(|cap| cap.id.to_string()).collect(),
            channels: playbook.channels.keys().map(ToString::to_string).collect(),
            document: written,
            breaks: Vec::new(),
            preflight: None,
            scheduled: Vec::new(),
        }
    }
}

impl OfferSummary {
    fn of(offer: &Offer) -> Self {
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
