//! Campaign drafts: settings that are saved and reviewed before a publisher launches them.

use crate::campaign::CampaignBody;
use crate::playbook_edit::Rejection;
use crate::time::Time;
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
}

/// All campaign drafts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignDrafts {
    /// The most recently updated first.
    pub drafts: Vec<CampaignDraft>,
}
