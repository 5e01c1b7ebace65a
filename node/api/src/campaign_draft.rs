//! Campaign drafts: settings that are saved and reviewed before a publisher launches them.

use crate::campaign::CampaignBody;
use crate::playbook_edit::Rejection;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A campaign that has not been launched, or changes to one that has not started.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignDraft {
    /// Chosen by its author. A draft that has the name of a run as its id holds changes to that run.
    pub id: String,
    /// The request for `POST /v1/campaigns` that launches it.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub campaign: CampaignBody,
    /// The user who last changed or submitted the draft.
    pub author: String,
    /// The time of the last change or submission.
    pub updated_at: Time,
    /// Whether it waits for a publisher. A change withdraws it.
    pub submitted: bool,
    /// Why a publisher sent it back, until it is submitted again.
    pub rejection: Option<Rejection>,
    /// The authenticated users who have changed or submitted it. None of them can approve it.
    #[serde(default)]
    pub authors: Vec<Name>,
    /// The users who have approved it with its current settings, texts and audience.
    #[serde(default)]
    pub approved_by: Vec<Name>,
    /// How many more people have to approve it, under the playbook's `campaign_approvals`.
    #[serde(default)]
    pub approvals_missing: usize,
}

/// Options for approving a campaign draft.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApprovalQuery {
    /// The `version` of the launch check that the approver has reviewed. The call is refused if the campaign has changed since.
    pub version: Option<String>,
}

/// All campaign drafts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignDrafts {
    /// The most recently updated first.
    pub drafts: Vec<CampaignDraft>,
}

/// The id of the playbook draft that holds a campaign draft's unpublished message. An approval of the campaign covers its texts.
pub fn message_draft_id(campaign_draft: &str) -> String {
    format!("campaign-{campaign_draft}")
}
