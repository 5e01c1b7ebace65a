//! Reads a customer's contacts and ledger entries, including those whose rows an uncommitted turn has overwritten.
//!
//! A row keeps its key when a receipt changes it, and a retried turn may write the same key again. If such a write is superseded, it
//! still replaces the committed row, and the store hides it. The customer's state has the committed version.

use crate::serving::shard::turn::customer_key;
use engine::state::Customer;
use engine::state::offers::plans::LedgerEntry;
use engine::state::sending::trace::{TraceStep, read_row_with_steps, row_with_steps};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::origin::Origin;
use storage::{ContactRow, Page, PlanRow, RawPage, Store, StoreError};

/// A page of the contacts that are stored under `id`, which is `customer` or was merged into it.
pub async fn contacts(
    store: &dyn Store,
    customer: &CustomerId,
    id: &CustomerId,
    page: &Page,
) -> Result<Vec<ContactRow>, StoreError> {
    let raw = store.raw_contacts(&customer_key(id), page.clone()).await?;
    let mut rows = with_overwritten(store, customer, raw, committed_contact).await?;
    rows.sort_by(|a, b| (b.at_ms, &b.contact_id).cmp(&(a.at_ms, &a.contact_id)));
    rows.truncate(page.rows_max);
    Ok(rows)
}

/// Like [`contacts`], for the ledger of price plans.
pub async fn plans(
    store: &dyn Store,
    customer: &CustomerId,
    id: &CustomerId,
    page: &Page,
) -> Result<Vec<PlanRow>, StoreError> {
    let raw = store.raw_plans(&customer_key(id), page.clone()).await?;
    let mut rows = with_overwritten(store, customer, raw, committed_plan).await?;
    rows.sort_by(|a, b| (b.at_ms, &b.entry_id).cmp(&(a.at_ms, &a.entry_id)));
    rows.truncate(page.rows_max);
    Ok(rows)
}

/// Adds the rows that the uncommitted ones have overwritten. Loads the customer only if there are any.
async fn with_overwritten<R>(
    store: &dyn Store,
    id: &CustomerId,
    raw: RawPage<R>,
    committed_version: fn(&Customer, R) -> Option<R>,
) -> Result<Vec<R>, StoreError> {
    let mut rows = raw.committed;
    if raw.uncommitted.is_empty() {
        return Ok(rows);
    }

    let stored = store.load(&customer_key(id)).await?;
    // An alias is no customer.
    if let Some(customer) = stored.and_then(|stored| Customer::decode(id, &stored.snapshot).ok()) {
        rows.extend(raw.uncommitted.into_iter().filter_map(|row| committed_version(&customer, row)));
    }
    Ok(rows)
}

/// The contact that an uncommitted row has overwritten, if any.
pub fn committed_contact(customer: &Customer, uncommitted: ContactRow) -> Option<ContactRow> {
    if let Some(contact) = customer.contacts.get(&uncommitted.contact_id) {
        // Under another time, it is a retry's contact, which has its own row.
        if contact.reserved_at.ms() != uncommitted.at_ms {
            return None;
        }
        let steps: Vec<TraceStep> = customer.feedback.trace.steps_for(&contact.id).cloned().collect();
        return Some(ContactRow { body: row_with_steps(contact, &steps).into(), ..uncommitted });
    }

    // The state drops old contacts. Only a committed turn sends a message, so that contact existed, perhaps without its last receipt.
    let (contact, _) = read_row_with_steps(&uncommitted.body).ok()?;
    let is_own_message = contact.direction == Direction::Outbound && contact.origin != Some(Origin::External);
    (is_own_message && contact.sent_at.is_some()).then_some(uncommitted)
}

/// An uncommitted ledger entry, if a committed turn wrote the same one. Entries never change.
pub fn committed_plan(customer: &Customer, uncommitted: PlanRow) -> Option<PlanRow> {
    let entry = LedgerEntry::from_row(&uncommitted.body).ok()?;
    let is_committed = customer.plans.issued().iter().any(|plan| match &entry {
        LedgerEntry::Issued(issued) => {
            plan.terms.instance == issued.terms.instance && plan.accepted_at == issued.accepted_at
        }
        LedgerEntry::Cancelled(cancelled) => {
            plan.terms.instance == cancelled.instance && plan.cancelled_at == Some(cancelled.at)
        }
    });
    is_committed.then_some(uncommitted)
}
