//! A customer's past, in pages: contacts, decisions, and the export of everything.

use crate::consent::ConsentAnswer;
use crate::cursor::read_row_cursor;
use crate::customer::{ContactAnswer, CustomerAnswer};
use crate::decision::DecisionAnswer;
use crate::fact::FactAnswer;
use crate::limits::FieldError;
use crate::plan::LedgerEntryAnswer;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// Rows of a page when the caller does not say.
pub const PAGE_ROWS: usize = 50;
/// Most rows of a page: a decision takes some 10 KB.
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
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// Which offer to explain.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OfferQuery {
    /// Only this offer: why it, or why not.
    pub offer: Option<String>,
}

impl PageQuery {
    /// The page for the store.
    ///
    /// # Errors
    /// `bad_limit`, `bad_cursor`, `bad_query` for a time that ends before it begins.
    pub fn page(&self) -> Result<storage::Page, FieldError> {
        let rows_max = usize::try_from(self.limit.unwrap_or(PAGE_ROWS as i64)).unwrap_or(0);
        if !(1..=PAGE_ROWS_MAX).contains(&rows_max) {
            return Err(FieldError::new("bad_limit", format!("limit must be 1 to {PAGE_ROWS_MAX}")));
        }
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

/// Everything known of a customer, in one document.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportAnswer {
    /// What is known now.
    #[serde(flatten)]
    pub head: ExportHead,
    /// All contacts, newest first.
    pub contacts: Vec<ContactAnswer>,
    /// All decisions, newest first.
    pub decisions: Vec<ExportedDecision>,
    /// The ledger of plans issued to the customer.
    pub plans: Vec<LedgerEntryAnswer>,
    /// The customer's facts that are still kept, id by id, newest first. Empty for callers who may not see all tags.
    pub facts: Vec<FactAnswer>,
}

/// An export up to its lists.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportHead {
    /// The customer's id.
    pub customer: String,
    /// When it was written.
    pub exported_at: Time,
    /// What is known now.
    pub view: CustomerAnswer,
    /// All consents ever recorded, oldest first.
    pub consent_history: Vec<ConsentAnswer>,
    /// What is kept beyond that, in the program's own form, which may change with it: tags of earlier
    /// playbooks, what derived tags are made of, responses that may add up to a refusal, hashes of ids seen
    /// before, stages, links and merges. Null for callers who may not see all tags.
    pub state: Json,
    /// What adapters store about the customer, by adapter: `tmf` has the TM Forum resources as their clients sent them. Empty for
    /// callers who may not see all tags.
    pub adapters: serde_json::Map<String, Json>,
}

/// A decision with its decision request.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ExportedDecision {
    /// The answer.
    #[serde(flatten)]
    pub decision: DecisionAnswer,
    /// Where it was asked for.
    pub placement: Option<Name>,
    /// What was known of the moment.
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
        for wrong in [0, -1, 501, i64::MAX] {
            check(Some(wrong), None);
        }
    }
}
