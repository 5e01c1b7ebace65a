//! Scans of all stored customers, page by page.

use crate::cursor::parse_store_cursor;
use crate::lenient;
use crate::limits::{FieldError, check_limit};
use crate::outbound::UnsentAnswer;
use crate::strict;
use crate::time::Time;
use playbook::TagNumber;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{ScanCursor, TokenRange, token_range};

/// The default sample size. It estimates a proportion to within 0.3 percentage points at 95 % confidence.
pub const SAMPLE_CUSTOMERS: u64 = 100_000;
/// The default number of customers per page.
const PAGE_ROWS_DEFAULT: i64 = 200;
/// Maximum customers per page: a few megabytes, and tens of milliseconds of CPU time.
const PAGE_ROWS_MAX: usize = 1_000;
/// Maximum parts into which a caller may split a scan.
const PARTS_MAX: i64 = 4_096;

/// Selects a segment and a page of customers.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SegmentQuery {
    /// A rule over the customer; default: all customers.
    pub segment: Option<String>,
    /// The channel: tags are not read for customers without consent to profiling on it.
    pub channel: Option<String>,
    /// Also count the members of each audience among the scanned customers.
    pub audiences: Option<bool>,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// Read only this part of the customers, from 0 to `parts` - 1. Parts can be read in parallel, from any node.
    #[schemars(range(min = 0, max = 4095))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub part: Option<i64>,
    /// The number of parts to split the customers into, 1 to 4096. Needs `part`.
    #[schemars(range(min = 1, max = 4096))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub parts: Option<i64>,
}

/// Selects a page of customers.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EngagedQuery {
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// A page to read.
pub struct ScanPage {
    /// The range that is scanned.
    pub tokens: TokenRange,
    /// The end of the previous page.
    pub after: Option<ScanCursor>,
    /// The maximum number of customers.
    pub rows_max: usize,
    /// Who may be skipped.
    pub filter: ListFilter,
}

/// Permits a scan to skip the customers who are on none of some lists. The reader must still check each customer.
#[derive(Clone, Default)]
pub struct ListFilter {
    /// The lists' reserved tags. Empty: nobody is skipped.
    pub lists: Vec<TagNumber>,
    /// Customers who left a list after this time are still read.
    pub since_ms: i64,
}

impl ScanPage {
    /// A page of all customers.
    pub fn full_range(after: Option<ScanCursor>, rows_max: usize) -> ScanPage {
        ScanPage { tokens: token_range(0, 1), after, rows_max, filter: ListFilter::default() }
    }
}

impl SegmentQuery {
    /// The page to read.
    pub fn page(&self) -> Result<ScanPage, FieldError> {
        parse_part_page(self.limit, self.cursor.as_ref(), self.part, self.parts)
    }
}

impl EngagedQuery {
    /// The page to read.
    pub fn page(&self) -> Result<ScanPage, FieldError> {
        parse_page(self.limit, self.cursor.as_ref())
    }
}

/// Validates a limit and a cursor.
pub(super) fn parse_page(limit: Option<i64>, cursor: Option<&String>) -> Result<ScanPage, FieldError> {
    let rows_max = check_limit(limit.unwrap_or(PAGE_ROWS_DEFAULT), PAGE_ROWS_MAX)?;
    let after = cursor.map(|cursor| parse_store_cursor(cursor)).transpose()?;
    Ok(ScanPage::full_range(after, rows_max))
}

/// Validates paging parameters. Without `part` and `parts`, the page covers the full token range.
pub fn parse_part_page(
    limit: Option<i64>,
    cursor: Option<&String>,
    part: Option<i64>,
    parts: Option<i64>,
) -> Result<ScanPage, FieldError> {
    let page = parse_page(limit, cursor)?;
    let tokens = match (part, parts) {
        (None, None) => return Ok(page),
        (Some(part), Some(parts @ 1..=PARTS_MAX)) if (0..parts).contains(&part) => {
            token_range(part as usize, parts as usize)
        }
        _ => {
            let detail = format!("give both parts, 1 to {PARTS_MAX}, and part, 0 to parts - 1");
            return Err(FieldError::new("bad_query", detail));
        }
    };
    match page.after.as_ref().and_then(ScanCursor::token) {
        Some(token) if !tokens.contains(&token) => {
            Err(FieldError::new("bad_cursor", "cursor must be the next_cursor of a page of the same part"))
        }
        _ => Ok(ScanPage { tokens, ..page }),
    }
}

/// Customers of a segment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SegmentPage {
    /// The members' ids; empty for callers who may only count them.
    pub customers: Vec<String>,
    /// The number of members on this page.
    pub count: usize,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Scanned customers whose tags the rule may not read, because they have not consented to profiling.
    pub not_looked_at: usize,
    /// True if the counts depend on a private tag that the caller may not see: they are rounded to tens, and small ones are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounded: bool,
    /// With `audiences`: the members of each audience that has a rule, unless that reads a tag that the caller may not see.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub audiences: BTreeMap<String, u64>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// Customers who count as engaged because Rapport has contacted them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EngagedPage {
    /// The customers, each with the end of their engagement.
    pub engaged: Vec<EngagedCustomer>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A customer who counts as engaged because Rapport has contacted them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Engaged")]
pub struct EngagedCustomer {
    /// The customer's id.
    pub customer: String,
    /// The end of the engagement, exclusive.
    pub engaged_until: Time,
}

/// Customers with the normalised forms of their ids. Customers who share a form, on any page, are duplicates.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SpellingsPage {
    /// Customers who have an id of a kind that the playbook declares.
    pub customers: Vec<CustomerSpellings>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A customer's ids and their normalised forms.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CustomerSpellings {
    /// The customer's id, as it is stored.
    pub customer: String,
    /// Maps the customer's id and each alias to its normalised e-mail address or phone number, such as `ann@example.com` or
    /// `+491701234567`.
    pub spellings: BTreeMap<String, String>,
}

/// Messages that were abandoned.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnsentPage {
    /// The messages, each with its customer.
    pub unsent: Vec<UnsentMessage>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A message that was abandoned.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnsentMessage {
    /// The customer's id.
    pub customer: String,
    /// The message, and the reason that it was abandoned.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub unsent: UnsentAnswer,
}
