//! Reads a customer's stored rows under all their ids. After a merge, the absorbed customer's rows stay under its original id.
//!
//! Pages of several ids are merged into one sequence, newest first.

use crate::error::Problem;
use actors::serving::history;
use engine::effects::logged_decision::LoggedDecision;
use engine::state::offers::plans::LedgerEntry;
use engine::turn::view::CustomerView;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use storage::{ContactRow, CustomerKey, DecisionRow, Page, Store, StoreError};

/// The ids under which a customer's rows are kept, its own first.
#[derive(Clone, Debug)]
pub struct CustomerRows {
    ids: Vec<CustomerId>,
}

/// A page of rows, with the cursor for the next page.
#[derive(Debug)]
pub struct RowPage<R> {
    /// Newest first.
    pub rows: Vec<R>,
    /// `(at_ms, id)` of the last row when there may be more.
    pub next: Option<(i64, String)>,
}

/// A row that has a position in the order of pages.
trait PagedRow {
    fn position(&self) -> (i64, &str);
}

impl PagedRow for ContactRow {
    fn position(&self) -> (i64, &str) {
        (self.at_ms, &self.contact_id)
    }
}

impl PagedRow for DecisionRow {
    fn position(&self) -> (i64, &str) {
        (self.at_ms, &self.decision_id)
    }
}

impl CustomerRows {
    /// The rows of a customer, those of merged customers included.
    pub fn from_view(view: &CustomerView) -> Self {
        let merged = view.links.iter().filter(|link| link.merged).map(|link| link.alias.clone());
        CustomerRows { ids: std::iter::once(view.customer.clone()).chain(merged).collect() }
    }

    /// The rows under several ids.
    pub fn from_ids(ids: Vec<CustomerId>) -> Self {
        CustomerRows { ids }
    }

    /// A page of contacts. A contact changed after a merge has a newer row under the customer's own id.
    pub async fn contacts(&self, store: &dyn Store, page: &Page) -> Result<RowPage<ContactRow>, StoreError> {
        let mut pages = Vec::with_capacity(self.ids.len());
        for id in &self.ids {
            pages.push(history::contacts(store, &self.ids[0], id, page).await?);
        }
        Ok(merge_pages(pages, page.rows_max))
    }

    /// A page of decisions, without the unavailable ones.
    pub async fn decisions(
        &self,
        store: &dyn Store,
        page: &Page,
    ) -> Result<RowPage<DecisionRow>, StoreError> {
        let mut pages = Vec::with_capacity(self.ids.len());
        for id in &self.ids {
            pages.push(store.decisions(&storage_key(id), page.clone()).await?);
        }
        let mut merged = merge_pages(pages, page.rows_max);
        merged.rows.retain(DecisionRow::is_available);
        Ok(merged)
    }

    /// The full price plan ledger, with each entry's customer id. Entries are grouped by id, newest first.
    ///
    /// # Errors
    /// A store error, or 500 for an unreadable entry.
    pub async fn ledger(&self, store: &dyn Store) -> Result<Vec<(CustomerId, LedgerEntry)>, Problem> {
        let mut entries = Vec::new();
        for id in &self.ids {
            let mut page = first_page();
            loop {
                let rows = history::plans(store, &self.ids[0], id, &page).await?;
                for row in &rows {
                    entries.push((id.clone(), LedgerEntry::from_row(&row.body)?));
                }
                match rows.last().filter(|_| rows.len() >= page.rows_max) {
                    Some(last) => page.after = Some((last.at_ms, last.entry_id.clone())),
                    None => break,
                }
            }
        }
        Ok(entries)
    }

    /// One decision, and the id it was taken for.
    ///
    /// # Errors
    /// A store error, or 500 for an unreadable decision.
    pub async fn decision(
        &self,
        store: &dyn Store,
        decision_id: &str,
    ) -> Result<Option<(CustomerId, LoggedDecision)>, Problem> {
        for id in &self.ids {
            if let Some(row) = store.decision(&storage_key(id), decision_id).await? {
                if !row.is_available() {
                    let detail = format!("decision {decision_id} builds on an earlier one that is missing");
                    return Err(Problem::not_found("decision_unavailable", detail));
                }
                return Ok(Some((id.clone(), LoggedDecision::decode(&row.body)?)));
            }
        }
        Ok(None)
    }
}

/// Merges pages into one. If rows have the same position, the earlier page wins.
fn merge_pages<R: PagedRow>(pages: Vec<Vec<R>>, rows_max: usize) -> RowPage<R> {
    let mut has_more = pages.iter().any(|rows| rows.len() >= rows_max);
    let mut rows: Vec<R> = pages.into_iter().flatten().collect();
    rows.sort_by(|a, b| b.position().cmp(&a.position()));
    rows.dedup_by(|later, earlier| later.position() == earlier.position());
    has_more |= rows.len() > rows_max;
    rows.truncate(rows_max);
    let last = rows.last().filter(|_| has_more).map(PagedRow::position);
    let next = last.map(|(at_ms, id)| (at_ms, id.to_owned()));
    RowPage { rows, next }
}

/// The page size for reading a customer's full history.
const HISTORY_PAGE_ROWS: usize = 100;

/// The first page of the full history.
pub fn first_page() -> Page {
    let last = Timestamp::from_ms(i64::MAX).ms();
    Page { from_ms: i64::MIN, to_ms: last, after: None, rows_max: HISTORY_PAGE_ROWS }
}

/// A customer's storage key.
pub fn storage_key(customer: &CustomerId) -> CustomerKey {
    CustomerKey { hash: customer.hash64(), id: customer.to_arc() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(at_ms: i64, id: &str, body: u8) -> ContactRow {
        ContactRow { contact_id: id.into(), at_ms, body: [body].as_slice().into() }
    }

    #[test]
    fn pages_of_several_ids_merge_without_gaps_or_duplicates() {
        let rows_by_id = [
            vec![row(9, "a", 0), row(7, "b", 0), row(3, "c", 0), row(1, "d", 0)],
            vec![row(8, "e", 1), row(7, "b", 1), row(2, "f", 1)],
        ];
        for rows_max in 1..8 {
            let mut after = None::<(i64, String)>;
            let mut collected = Vec::new();
            loop {
                let page = |rows: &Vec<ContactRow>| -> Vec<ContactRow> {
                    let is_after_cursor = |row: &&ContactRow| {
                        after.as_ref().is_none_or(|(at_ms, id)| row.position() < (*at_ms, id.as_str()))
                    };
                    rows.iter().filter(is_after_cursor).take(rows_max).cloned().collect()
                };
                let merged = merge_pages(rows_by_id.iter().map(page).collect(), rows_max);
                assert!(merged.rows.len() <= rows_max);
                collected.extend(merged.rows.iter().map(|row| (row.contact_id.clone(), row.body[0])));
                match merged.next {
                    Some(next) => after = Some(next),
                    None => break,
                }
            }
            let collected: Vec<(&str, u8)> =
                collected.iter().map(|(id, body)| (id.as_str(), *body)).collect();
            let expected = [("a", 0), ("e", 1), ("b", 0), ("c", 0), ("f", 1), ("d", 0)];
            assert_eq!(collected, expected, "{rows_max} rows a page");
        }
    }
}
