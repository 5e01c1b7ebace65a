//! Customer identity: aliases, merges and erasure requests.

use crate::enums::{EnumStr, LinkStateWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, SOURCE_BYTES_MAX};
use crate::time::Time;
use engine::turn::view::MergeView;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{Link, LinkState};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Another id of a customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LinkAnswer {
    /// The id.
    pub alias: String,
    /// The line it belongs to.
    pub line: Option<Name>,
    /// When the alias was added.
    pub since: Time,
    /// active, or pending or ending if a change was interrupted and should be repeated.
    #[schemars(with = "LinkStateWord")]
    pub state: EnumStr,
    /// Whether the id was a separate customer before a merge.
    pub merged: bool,
}

/// The customers that match an id, a phone number or an e-mail address.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MatchesAnswer {
    /// Their ids; empty if no customer matches.
    pub customers: Vec<String>,
}

/// Open erasure requests.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ErasureRequestsAnswer {
    /// The oldest first; at most 1,000.
    pub requests: Vec<ErasureRequest>,
    /// The open requests beyond these.
    #[serde(default)]
    pub omitted: usize,
}

/// A customer's request to be erased.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErasureRequest {
    /// The customer's id. A caller who may not see customers gets the id that it sent.
    pub customer: String,
    /// When it was recorded.
    pub at: Time,
    /// The user who recorded the request.
    pub by: String,
    /// Whether it has been open for longer than the node option `erasure_due_days`.
    #[serde(default)]
    pub overdue: bool,
}

impl LinkAnswer {
    /// Converts a link to its API form.
    pub fn from_link(link: &Link) -> Self {
        LinkAnswer {
            alias: link.alias.as_str().to_owned(),
            line: link.pointer.line.clone(),
            since: Time(link.since),
            state: link.state.as_str().into(),
            merged: link.merged,
        }
    }
}

/// The aliases whose links are active, excluding pending and ending ones.
pub fn active_aliases(links: &[Link]) -> Vec<String> {
    let active = links.iter().filter(|link| link.state == LinkState::Active);
    active.map(|link| link.alias.as_str().to_owned()).collect()
}

/// Options for a new alias.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AliasBody {
    /// The line it belongs to, such as a SIM or a fixed line, at most 64 bytes.
    #[schemars(length(min = 1, max = 64))]
    pub line: Option<String>,
}

impl AliasBody {
    /// Validates and returns the line.
    pub fn into_line(self) -> Result<Option<Name>, FieldError> {
        limits::check_optional_name("line", self.line.as_deref(), SOURCE_BYTES_MAX)?;
        Ok(self.line.as_deref().map(Name::from))
    }
}

/// The result of an alias change.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AliasAnswer {
    /// The customer, under its own id.
    pub customer: String,
    /// The alias.
    pub alias: String,
    /// False when there was nothing to remove.
    pub applied: bool,
}

/// A request to merge two customers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MergeBody {
    /// Any id of the customer to merge in.
    #[schemars(length(min = 1, max = 128))]
    pub from: String,
    /// The merge's id, 1 to 128 bytes. It makes the request idempotent, and is needed to undo the merge.
    #[schemars(length(min = 1, max = 128))]
    pub merge_id: String,
}

/// A request to undo a merge.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnmergeBody {
    /// The merge's name.
    #[schemars(length(min = 1, max = 128))]
    pub merge_id: String,
}

impl MergeBody {
    /// Validates and returns the customer to merge in and the merge's id.
    ///
    /// # Errors
    /// `bad_request` for an invalid `from`; `bad_text` or `text_too_long` for an invalid `merge_id`.
    pub fn into_merge(self) -> Result<(CustomerId, Name), FieldError> {
        let from = CustomerId::new(&self.from).ok_or_else(|| {
            FieldError::new("bad_request", "from must be 1 to 128 bytes without control characters")
        })?;
        Ok((from, parse_merge_id(&self.merge_id)?))
    }
}

impl UnmergeBody {
    /// Validates and returns the merge's id.
    pub fn into_merge_id(self) -> Result<Name, FieldError> {
        parse_merge_id(&self.merge_id)
    }
}

fn parse_merge_id(text: &str) -> Result<Name, FieldError> {
    limits::check_name("merge_id", text, NAME_BYTES_MAX)?;
    Ok(text.into())
}

/// The outcome of a merge.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MergeAnswer {
    /// The survivor, under its own id.
    pub customer: String,
    /// The customer that was merged in, or separated again.
    pub from: String,
    /// The merge's name.
    pub merge_id: Name,
    /// False when it had been done before.
    pub applied: bool,
}

/// A customer that was merged in.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MergedAnswer {
    /// The merge's name.
    pub merge_id: Name,
    /// The id of the customer that was merged in.
    pub from: String,
    /// When the customers were merged.
    pub at: Time,
}

impl MergedAnswer {
    /// Converts a merge to its API form.
    pub fn from_view(merge: &MergeView) -> Self {
        MergedAnswer {
            merge_id: merge.merge_id.clone(),
            from: merge.from.as_str().to_owned(),
            at: Time(merge.at),
        }
    }
}
