//! Offers that partners propose for a publisher to activate.

use crate::playbook::{HasPlaybookFiles, MistakeAnswer, PlaybookFile};
use crate::playbook_edit::ItemEdit;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The offer keys that a partner can read and set. Values, costs and levers are reserved for the operator.
pub const PARTNER_KEYS: [&str; 9] =
    ["title", "price", "partner_pays", "repeat_after", "valid", "rules", "channels", "content", "variants"];

/// Offers that a partner would like to make.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProposalBody {
    /// All of the partner's offers, in playbook files with only the section `offers`. They replace its current offers.
    #[schemars(length(min = 1))]
    #[serde(deserialize_with = "strict::objects")]
    pub files: Vec<PlaybookFile>,
}

impl HasPlaybookFiles for ProposalBody {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// The rejection of a proposal or a submitted playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefusalBody {
    /// The reason, for the author; 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub reason: Name,
}

/// The outcome of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProposalState {
    /// Awaiting review.
    Waiting,
    /// A publisher rejected it.
    Refused,
    /// These are the partner's active offers.
    InForce,
}

/// A partner's proposal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProposalAnswer {
    /// The partner's name, as it follows `partner:` in its offers.
    pub partner: Name,
    /// When it was proposed.
    pub at: Time,
    /// Its status.
    pub state: ProposalState,
    /// The reason for rejection; null unless it is refused.
    pub reason: Option<Name>,
    /// Its offers.
    pub offers: Vec<Name>,
    /// Its files, as they were sent.
    pub files: Vec<ProposedFile>,
    /// Warnings; returned when it is proposed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<MistakeAnswer>,
    /// For the operator's staff, while it waits: the edits that would publish it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<Json>")]
    pub edits: Vec<ItemEdit>,
}

/// A file of a proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProposedFile {
    /// Its name.
    pub name: String,
    /// Its text.
    pub text: String,
}

/// The proposals of all partners.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProposalsAnswer {
    /// The proposals, ordered by partner.
    pub proposals: Vec<ProposalAnswer>,
    /// Offers that were proposed one by one, and are waiting or refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offers: Vec<PartnerOffer>,
}

/// One offer that a partner would like to add or change.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OfferProposalBody {
    /// The offer with the keys of a playbook file: `title`, `price`, `partner_pays`, `repeat_after`, `valid`, `rules`, `channels`, `content`, `variants`.
    #[serde(deserialize_with = "crate::playbook_edit::item")]
    #[schemars(with = "serde_json::Map<String, Json>")]
    pub item: Option<Json>,
}

/// A partner's offer, published or proposed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartnerOffer {
    /// The partner.
    pub partner: Name,
    /// The offer's id.
    pub id: String,
    /// The keys that the partner sets: as proposed, or else as published.
    pub item: Json,
    /// Whether the active playbook has a version of it.
    pub is_published: bool,
    /// Whether the operator defined its rules, in which case the partner can neither read nor change them.
    pub has_locked_rules: bool,
    /// The state of the proposal; `in_force` if no change is proposed.
    pub state: ProposalState,
    /// The time of the proposal; null if no change is proposed.
    pub proposed_at: Option<Time>,
    /// Why it was refused.
    pub reason: Option<Name>,
    /// For the operator's staff, in the list of one partner: the edit that approves the proposal when a draft with it is published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Json>")]
    pub edit: Option<ItemEdit>,
}

/// A partner's offers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartnerOffersAnswer {
    /// The offers, ordered by id.
    pub offers: Vec<PartnerOffer>,
}

/// The acceptances that a partner pays for, in the last 30 days.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartnerLeadsAnswer {
    /// Leads per offer, rounded down to a multiple of `step`. Offers with fewer than `step` are omitted.
    pub leads: std::collections::BTreeMap<String, u64>,
    /// The rounding step, since smaller counts could identify a customer.
    pub step: u64,
}

/// The audience that a partner wants to size.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AudienceQuery {
    /// A rule over the tags that the partner may read.
    #[serde(rename = "match")]
    pub matches: String,
}

/// The number of customers who match a rule, without their identities.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AudienceAnswer2")]
pub struct AudienceAnswer {
    /// The approximate count, to two significant digits; null: fewer than `smallest`.
    pub customers: Option<u64>,
    /// Counts below this are never disclosed.
    pub smallest: u64,
    /// The share of all customers that were scanned, 0 to 1.
    pub looked_at: f64,
}
