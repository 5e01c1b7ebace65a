//! A customer's paginated history of contacts and decisions, and the full export.

use crate::consent::ConsentAnswer;
use crate::cursor::read_row_cursor;
use crate::customer::{ContactAnswer, CustomerAnswer};
use crate::decision::DecisionAnswer;
use crate::fact::FactAnswer;
use crate::limits::{FieldError, check_limit};
use crate::plan::LedgerEntryAnswer;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The default page size.
pub const PAGE_ROWS: usize = 50;
/// The maximum page size; a decision takes about 10 KB.
pub const PAGE_ROWS_MAX: usize = 500;

/// The time range and page.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PageQuery {
    /// Only at or after this time.
    pub from: Option<Time>,
    /// Only before this time.
    pub to: Option<Time>,
    /// Rows of the page, 1 to 500; default: 50.
    #[schemars(range(min = 1, max = 500))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// Selects the offer to explain.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OfferQuery {
    /// Explain only why this offer was or was not selected.
    pub offer: Option<String>,
}

impl PageQuery {
    /// The page for the store.
    ///
    /// # Errors
    /// `bad_limit`, `bad_cursor`, or `bad_query` if `to` is before `from`.
    pub fn page(&self) -> Result<storage::Page, FieldError> {
        let rows_max = check_limit(self.limit.unwrap_or(PAGE_ROWS as i64), PAGE_ROWS_MAX)?;
        let after = self.cursor.as_deref().map(read_row_cursor).transpose()?;
        let from_ms = self.from.map_or(i64::MIN, |at| at.0.ms());
        let to_ms = self.to.map_or(i64::MAX, |at| at.0.ms());
        if to_ms < from_ms {
            return Err(FieldError::new("bad_query", "to is before from"));
        }
        Ok(storage::Page { from_ms, to_ms, after, rows_max })
    }
}

/// A page of contacts, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ContactsPage {
    /// Newest first.
    pub contacts: Vec<ContactAnswer>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A page of decisions, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DecisionsPage {
    /// Newest first.
    pub decisions: Vec<DecisionAnswer>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// All data about a customer, in one document.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportAnswer {
    /// The customer's current state.
    #[serde(flatten)]
    pub head: ExportHead,
    /// All contacts, newest first.
    pub contacts: Vec<ContactAnswer>,
    /// All decisions, newest first.
    pub decisions: Vec<ExportedDecision>,
    /// The ledger of plans issued to the customer.
    pub plans: Vec<LedgerEntryAnswer>,
    /// The customer's retained facts, grouped by customer id, newest first. Empty for callers who may not see all tags.
    pub facts: Vec<FactAnswer>,
}

/// The part of an export that precedes its lists.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportHead {
    /// The customer's id.
    pub customer: String,
    /// The time of the export.
    pub exported_at: Time,
    /// The customer's current 360-degree view.
    pub view: CustomerAnswer,
    /// All consents ever recorded, oldest first.
    pub consent_history: Vec<ConsentAnswer>,
    /// Further stored state, in an internal format that may change between releases: tags of earlier playbooks, the inputs of derived tags,
    /// responses that may add up to a refusal, hashes of ids seen before, stages, links and merges. Null for callers who may not see all
    /// tags.
    pub state: Json,
    /// The data that each adapter stores about the customer: `tmf` has the TM Forum resources as their clients sent them. Empty for callers
    /// who may not see all tags.
    pub adapters: serde_json::Map<String, Json>,
}

/// A decision with its decision request.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportedDecision {
    /// The decision.
    #[serde(flatten)]
    pub decision: DecisionAnswer,
    /// The placement in the request.
    pub placement: Option<Name>,
    /// The context in the request.
    pub context: Json,
    /// The caller's id of the request.
    pub request_id: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_1_to_500_rows() {
        let check = |limit: Option<i64>, expected: Option<usize>| {
            let page = PageQuery { limit, ..PageQuery::default() }.page();
            assert_eq!(page.map(|page| page.rows_max).ok(), expected, "{limit:?}");
        };
        check(None, Some(50));
        check(Some(1), Some(1));
        check(Some(500), Some(500));
        for invalid in [0, -1, 501, i64::MAX] {
            check(Some(invalid), None);
        }
    }
}
