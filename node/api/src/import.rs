//! The line formats and results of imports of tags, aliases, contacts and consents.

use crate::consent::{ConsentBody, ConsentWord};
use crate::external_contact::ContactReport;
use crate::normalisation::UnderstoodWord;
use crate::strict;
use crate::time::Time;
use playbook::{Name, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Options for reading a body. They apply to tables, workbooks and JSON lines alike.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportQuery {
    /// A mapping, as `rapport import --mapping` reads it from a file.
    pub mapping: Option<String>,
    /// The source, for rows that have none.
    pub source: Option<String>,
    /// The observation time, for rows that have none; default: the time of arrival. Without it, such opt-outs end every grant.
    pub as_of: Option<Time>,
    /// Apply the rows although a guard would stop them.
    #[serde(default)]
    pub force: bool,
    /// Only run the guards.
    #[serde(default)]
    pub dry_run: bool,
    /// The `content` of the sample by which these rows have passed a check. They are not judged again.
    pub checked: Option<String>,
    /// A random number that the requests with the consents of one file share. Its opt-outs then beat its undated grants.
    pub part_of: Option<u64>,
    /// Events: they enter no journey. Default: whether most are over 35 days old; with `checked`, false.
    pub history: Option<bool>,
    /// Events: fill only these tags, separated by commas, and touch nothing else.
    pub only: Option<String>,
}

/// One line of a tag import.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TagLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// The source, at most 64 bytes.
    pub source: String,
    /// The time at which the values were observed; default: the time of arrival.
    pub as_of: Option<Time>,
    /// Tags to set.
    #[serde(default, deserialize_with = "strict::map")]
    #[schemars(with = "serde_json::Map<String, Json>")]
    pub set: BTreeMap<String, Value>,
    /// Tags to set, as cells of a table: text that is read as each tag's type.
    #[serde(default, deserialize_with = "strict::typed_map")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub cells: BTreeMap<Name, Name>,
    /// Tags to remove.
    #[serde(default)]
    pub unset: Vec<String>,
}

/// The optional first line of a tag import. Lines after it may be lists: the customer, `as_of` or null, and a value for each column.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TagHeader {
    /// The ids of the tags.
    pub columns: Vec<String>,
    /// The source of all rows, at most 64 bytes.
    pub source: String,
}

/// One line of an import of aliases.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AliasLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// Another id of the customer, 1 to 128 bytes.
    pub alias: String,
    /// The line that the alias belongs to, at most 64 bytes.
    pub line: Option<String>,
}

/// One line of an import of contacts.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ContactLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// The tool that made it, at most 64 bytes.
    pub source: Name,
    /// The contact's id in that tool, by which reports are deduplicated.
    pub id: String,
    /// The campaign it belongs to.
    pub campaign: Name,
    /// The channel.
    pub channel: Name,
    /// The purpose; default: marketing.
    pub purpose: Option<Name>,
    /// When it was sent; a report may come late.
    pub at: Time,
    /// The customer's line that it goes to.
    pub line: Option<Name>,
}

impl ContactLine {
    /// Splits the line into the customer's id and the contact.
    pub fn split(self) -> (String, ContactReport) {
        let ContactLine { customer, source, id, campaign, channel, purpose, at, line } = self;
        (customer, ContactReport { source, id, campaign, channel, purpose, at, line })
    }
}

/// One line of an import of consents.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConsentLine {
    /// The customer's id, 1 to 128 bytes.
    pub customer: String,
    /// marketing, telesales, location, profiling, ...
    pub purpose: Name,
    /// A channel, or `any`.
    pub channel: Name,
    /// The customer's choice.
    pub state: ConsentWord,
    /// Lawful basis.
    pub basis: Option<String>,
    /// The system or person that recorded the consent.
    pub source: Option<String>,
    /// Version of the text the customer saw.
    pub text_version: Option<String>,
    /// When the customer made the choice; default: now. A grant without `at` undoes no withdrawal.
    pub at: Option<Time>,
    /// The expiry time.
    pub expires_at: Option<Time>,
    /// The source gave `at` without an offset, and UTC was assumed. A grant then undoes a withdrawal only if it is later in the
    /// tenant's zone too.
    pub utc_assumed: Option<bool>,
}

impl ConsentLine {
    /// Splits the line into the customer's id and the consent.
    pub fn split(self) -> (String, ConsentBody) {
        let ConsentLine {
            customer,
            purpose,
            channel,
            state,
            basis,
            source,
            text_version,
            at,
            expires_at,
            ..
        } = self;
        (customer, ConsentBody { purpose, channel, state, basis, source, text_version, at, expires_at })
    }
}

/// The outcome of an import. `applied + unchanged + rejected_count` is the number of lines.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ImportAnswer {
    /// Lines that changed something, durably.
    pub applied: u64,
    /// Lines that changed nothing.
    pub unchanged: u64,
    /// Customers that did not exist before.
    #[serde(default)]
    pub created: u64,
    /// Applied or unchanged opt-outs whose id matches no known customer. They are still stored.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unmatched: u64,
    /// The number of rejected lines.
    pub rejected_count: u64,
    /// The first 1,000 rejected lines.
    pub rejected: Vec<RejectedLine>,
    /// The number of lines with names that were normalised to the playbook's spelling.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub understood_count: u64,
    /// Distinct examples of normalised names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub understood: Vec<UnderstoodWord>,
    /// The detected format of the body, if it was a table or not in UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
    /// The hold that remains because some consents could not be recorded. Repeating the import releases it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
    /// Applied or unchanged lines with a value or a consent that is not in effect, because a stored one is newer.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub older_than_stored: u64,
    /// Applied lines whose grant is in effect.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub granted: u64,
    /// Applied lines whose withdrawal or denial is in effect.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub withdrawn: u64,
    /// Applied grants that have overridden an opt-out. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub opt_outs_undone: u64,
    /// The import's parameters and mapping keys that have no meaning for this body. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    /// What is unusual about the rows, but may be real. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The number of applied or unchanged returns that match no purchase. They are stored, and wait for it. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub waiting_count: u64,
    /// The first 1,000 of them. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<RejectedLine>,
    /// In a dry run of purchases: the customers that do not exist yet. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unknown_customers: u64,
}

pub(crate) fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A line that was not applied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RejectedLine {
    /// The line, from 0.
    pub index: u64,
    /// The customer, if it could be read.
    pub customer: Option<String>,
    /// The error code.
    pub code: String,
    /// The error message.
    pub detail: String,
    /// Whether a retry can succeed.
    pub retryable: bool,
}
