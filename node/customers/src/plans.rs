//! Price plans of customers: how to rate at a moment, cancellation, and the ledger of all of them.
//!
//! What counts now is answered by the customer. A moment before what it still remembers is answered from its
//! ledger, by the same function.

use actix_web::{HttpRequest, HttpResponse, web};
use engine::command::plans::entries_due;
use engine::command::{Command, Reply};
use engine::customer::plans::{IssuedPlans, issued_by, rates};
use node_api::cursor::{read_scan_cursor, write_scan_cursor};
use node_api::plan::{
    BillingAnswer, CancelAnswer, CancelQuery, LedgerEntryAnswer, LedgerPage, LedgerQuery, RateAnswer,
    RateQuery, RatesAnswer,
};
use node_api::time::Time;
use node_runtime::routing::Priority;
use node_web::customer::load_view;
use node_web::customer_rows::CustomerRows;
use node_web::error::Problem;
use node_web::reply;
use node_web::reply::Origin;
use node_web::{Core, request};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use storage::{Store, StoredCustomer};

/// Customers looked at for one page of the ledger, a hundred at a time: some ten milliseconds of work.
const CUSTOMERS_AT_ONCE: usize = 100;
const BATCHES_MAX: usize = 10;

/// `GET /v1/customers/{id}/plans`
pub async fn rate(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<RateQuery>,
) -> Result<HttpResponse, Problem> {
    let customer = request::customer_id(&request)?;
    let answer = core.router.call(&customer, Command::Plans, Priority::Event).await?;
    let (origin, customer) = (Origin::from(&answer), answer.customer);
    let plans = match answer.reply {
        Reply::Plans(plans) => plans,
        Reply::Refused(refusal) => return Err(refusal.into()),
        _ => return Err(reply::unexpected_reply()),
    };
    let IssuedPlans { issued, complete_since, billing } = *plans;
    let billing = BillingAnswer::of(billing);
    let at = query.at.map_or_else(|| (core.clock)(), |at| at.0);
    let issued = match complete_since {
        Some(since) if at < since => {
            let (_, view) = load_view(&core, &customer).await?;
            issued_by(
                CustomerRows::of_customer(&view)
                    .ledger(&*core.store)
                    .await?
                    .into_iter()
                    .map(|(_, entry)| entry),
            )
        }
        _ => issued,
    };
    let rates = rates(&issued, at).iter().map(RateAnswer::of).collect();
    Ok(reply::customer_json(
        origin,
        &RatesAnswer { customer: customer.as_str().to_owned(), at: Time(at), rates, billing },
    ))
}

/// `DELETE /v1/customers/{id}/plans/{instance}`
///
/// # Errors
/// Those of the call, and a refusal of the customer's: `unknown_plan`.
pub async fn cancel(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CancelQuery>,
) -> Result<HttpResponse, Problem> {
    let customer = request::customer_id(&request)?;
    let instance: Name = request::path_id(&request, 5, "instance")?.as_str().into();
    let cancel = query.into_inner().into_cancel(instance.clone());
    let cancel = cancel?;
    let answer = core.router.call(&customer, Command::CancelPlan(cancel), Priority::Event).await?;
    let origin = Origin::from(&answer);
    match answer.reply {
        Reply::PlanCancelled { applied } => {
            Ok(reply::customer_json(origin, &CancelAnswer { instance, applied }))
        }
        Reply::Refused(refusal) => Err(refusal.into()),
        _ => Err(reply::unexpected_reply()),
    }
}

/// `GET /v1/plans`: the ledger of all customers, a part at a time. Also says where a customer has made
/// entries that its ledger does not hold.
pub async fn ledger(core: web::Data<Core>, query: web::Query<LedgerQuery>) -> Result<HttpResponse, Problem> {
    let mut after = query.cursor.as_deref().map(read_scan_cursor).transpose()?;
    let mut ledger_page = LedgerPage::default();
    for _ in 0..BATCHES_MAX {
        let page = core.store.walk(after, CUSTOMERS_AT_ONCE).await?;
        for (id, stored) in &page.customers {
            add_entries(&*core.store, id, stored, &mut ledger_page).await?;
        }
        ledger_page.next_cursor = page.next.as_ref().map(write_scan_cursor);
        after = page.next;
        if after.is_none() || !ledger_page.entries.is_empty() {
            break;
        }
    }
    Ok(reply::json(&ledger_page))
}

/// Adds the entries of one customer to the page.
async fn add_entries(
    store: &dyn Store,
    id: &str,
    stored: &StoredCustomer,
    ledger_page: &mut LedgerPage,
) -> Result<(), Problem> {
    ledger_page.customers += 1;
    let due = CustomerId::new(id).map(|id| (entries_due(&id, &stored.snapshot), id));
    let Some((Ok(due), id)) = due else {
        ledger_page.unreadable += 1;
        return Ok(());
    };
    if due == 0 {
        return Ok(());
    }
    let entries = CustomerRows::of_id(id).ledger(store).await?;
    ledger_page.missing += due.saturating_sub(entries.len() as u64);
    ledger_page.entries.extend(entries.iter().map(|(id, entry)| LedgerEntryAnswer::of(id, entry)));
    Ok(())
}
