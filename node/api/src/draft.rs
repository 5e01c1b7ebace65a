//! Drafts: named sets of edits that are reviewed and published together.

use crate::playbook_edit::{ItemEdit, Rejection};
use crate::strict;
use crate::time::Time;
use crate::uses::Breakage;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Edits to add to a draft, which is created if it does not exist.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DraftEdit {
    /// The draft's name; default: its current name, or else its id.
    #[schemars(length(min = 1, max = 256))]
    pub name: Option<String>,
    /// A draft holds one edit for each item, and 50 at most.
    #[schemars(length(min = 1, max = 50))]
    #[serde(deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
    /// The version in which the author read the items: the draft's `version`, or a published one. Later changes of other fields are
    /// kept; one of the same field is a conflict. Omitted: the edits replace their items, whoever has changed them.
    #[schemars(length(min = 1, max = 256))]
    pub began_from: Option<String>,
}

/// How to resolve a draft's conflicts. Fields that only one side has changed keep that change.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DraftResolution {
    /// The active playbook, whose changes the caller has seen.
    #[schemars(length(min = 1, max = 256))]
    pub began_from: String,
    /// The items, as `SECTION/ID`, in which the draft's values win. In the others, the published ones do.
    #[serde(default)]
    pub keep: Vec<String>,
}

/// Options for publishing a draft.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishQuery {
    /// RFC 3339, or without an offset in the playbook's time zone; now when left out.
    pub at: Option<String>,
    /// The draft's `version` that the publisher has reviewed. The call is refused if the draft has changed since.
    pub version: Option<String>,
    /// Proceed even if a protection is lost, which is otherwise refused with `loses_protection`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_breaks: bool,
}

/// The status of a draft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DraftState {
    /// Its authors are working on it.
    Open,
    /// It waits for a publisher.
    Submitted,
    /// A publisher has sent it back.
    Rejected,
    /// It will be published at `scheduled_at`.
    Scheduled,
    /// Appears only in the response to publishing, which removes the draft.
    Published,
}

/// A draft.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DraftAnswer {
    /// The id, chosen by the draft's creator.
    pub id: String,
    /// The display name.
    pub name: String,
    /// Its status.
    pub state: DraftState,
    /// The authenticated users who have edited the draft. None of them can approve it.
    pub authors: Vec<Name>,
    /// When it was last edited or submitted.
    pub updated_at: Time,
    /// The playbook that was active when edits were last added.
    pub began_from: String,
    /// The id of `began_from` with the edits applied. Approvals and rejections refer to this id.
    pub version: String,
    /// One edit per item, combining the changes of all authors.
    #[schemars(with = "Vec<serde_json::Value>")]
    pub edits: Vec<ItemEdit>,
    /// The users who have approved this version.
    pub approved_by: Vec<Name>,
    /// How many more people have to approve it.
    pub approvals_missing: usize,
    /// Null unless it is rejected.
    pub rejection: Option<Rejection>,
    /// Null unless it is scheduled.
    pub scheduled_at: Option<Time>,
    /// The reason that scheduled publishing failed.
    pub error: Option<String>,
    /// Only from `GET /v1/drafts/{id}`: the items in which a later version has changed a field differently, as `SECTION/ID`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<String>,
    /// The campaigns and journeys that the draft breaks. Returned by publishing, and by `GET /v1/drafts/{id}` with the right `report`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<Breakage>,
}

/// All drafts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DraftsAnswer {
    /// The most recently updated first.
    pub drafts: Vec<DraftAnswer>,
}
